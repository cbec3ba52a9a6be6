//! `merge`, `verify` and `explain` on the folders that other commands have written.

use crate::common::{TestDir, files_under};
use crate::harness::first_subdirectory;

const PLAN: &str = "schema = 1
cluster.version = { from = '1.35.4', to = '1.35.4' }
cluster.control_plane.replicas = 1
strategy.name = 'none'
node_pool = [{ name = 'workers', count = 1 }]
";
const PROVE: &str = "prove plan.toml --faults 0 --bound 0.5";

fn project() -> TestDir {
    TestDir::with_files(&[("plan.toml", PLAN)])
}

fn result_folder(dir: &TestDir) -> String {
    first_subdirectory(&dir.join("output/plan")).to_string_lossy().into_owned()
}

fn has_file(dir: &TestDir, folder: &str, extension: &str) -> bool {
    let files = files_under(&first_subdirectory(&dir.join(folder).join("plan")));
    files.iter().any(|file| file.extension().is_some_and(|it| it == extension))
}

#[test]
fn verify_takes_the_folder_of_a_proof() {
    let dir = project();
    dir.run(PROVE).assert_code(0);
    dir.run_args(&["verify", &result_folder(&dir)]).assert_code(0).assert_says("CERTIFICATE CONFIRMED");
}

#[test]
fn explain_points_from_a_comparison_to_its_variants() {
    let dir = project();
    dir.run("compare plan.toml --vary node_pool.workers.count=1,2 --seeds 2");
    dir.run_args(&["explain", &result_folder(&dir)]).assert_code(2).assert_says("this is a comparison");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn merge_writes_the_formats_of_the_shards_or_its_own() {
        let dir = project();
        dir.run(&format!("{PROVE} --shard 1/1 --write html --out shards")).assert_code(0);
        dir.run("merge shards --out first").assert_code(0);
        assert!(has_file(&dir, "first", "html"));
        dir.run("merge shards --write junit --out second").assert_code(0);
        assert!(has_file(&dir, "second", "xml") && !has_file(&dir, "second", "html"));
        dir.run("merge shards --write csv-seeds").assert_error(2, "unknown format `csv-seeds`");
    }
}
