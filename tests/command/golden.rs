//! Snapshots of the text report, JSON result and SVG timeline of one run with a fixed seed.
//!
//! Update them with `INSTA_UPDATE=always cargo test golden`.

use crate::common::{TestDir, repository_root};
use crate::harness::{first_subdirectory, output_of, rollproof};

#[test]
fn fixed_seed_run_matches_the_text_json_and_svg_snapshots() {
    let out = TestDir::new();
    let mut command = rollproof(&["run", "--seed", "1", "--quiet", "--out"]);
    command.arg(out.path()).arg("scenarios/single-replica.toml").current_dir(repository_root());
    output_of(&mut command).assert_code(1);
    let folder = first_subdirectory(&out.join("single-replica"));
    let read = |name: &str| out.read(folder.join(name));
    insta::assert_snapshot!("text", read("report.txt"));
    insta::assert_snapshot!("json", read("result.json"));
    insta::assert_snapshot!("svg", read("timeline.svg"));
}
