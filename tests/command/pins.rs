//! Pins the output of `import`, `check --resolved` and `schema`, the JSON of each command with a verdict, and the export
//! formats. A refactoring moves no pin, and a commit that moves one says why. Update them with
//! `INSTA_UPDATE=always cargo test-slow pins`.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use crate::common::{TestDir, files_under, repository_root, scenario_names_on_disk, short_hash};
use crate::harness::{output_with_stdin, rollproof};

/// The exit code and stdout of a command in the repository, without the version numbers that each release changes.
fn output(command_line: &str, stdin: &[u8]) -> String {
    let words: Vec<_> = command_line.split_whitespace().collect();
    let output = output_with_stdin(rollproof(&words).current_dir(repository_root()), stdin);
    format!("{:?}\n{}", output.code, without_versions(&output.stdout))
}

fn without_versions(text: &str) -> String {
    let model_key = format!("\"model_version\": \"{}\"", rollproof::MODEL_VERSION);
    let model_phrase = format!("and model version {}", rollproof::MODEL_VERSION);
    text.replace(env!("CARGO_PKG_VERSION"), "").replace(&model_key, "").replace(&model_phrase, "")
}

fn pin(command_line: &str) -> String {
    format!("{} {command_line}", short_hash(output(command_line, &[])))
}

/// The sorted paths, relative to the repository, of the files under `dir` that end in `suffix`.
fn inputs(dir: &str, suffix: &str) -> Vec<String> {
    let files = files_under(&repository_root().join(dir));
    let relative = files.iter().filter_map(|path| path.strip_prefix(repository_root()).ok()?.to_str());
    let mut paths: Vec<_> = relative.filter(|path| path.ends_with(suffix)).map(|it| it.replace('\\', "/")).collect();
    paths.sort();
    paths
}

/// The path of a snapshot follows the module that asserts it, so the tests of both tiers call this.
fn assert_pins(name: &str, lines: &[String]) {
    insta::assert_snapshot!(name, lines.join("\n"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn schemas_and_resolved_scenarios_keep_their_output() {
        let mut by_folder: BTreeMap<String, String> = BTreeMap::new();
        for name in scenario_names_on_disk() {
            let folder = name.rsplit_once('/').map_or_else(String::new, |(folder, _)| format!("{folder}/"));
            *by_folder.entry(folder).or_default() += &output(&format!("check --resolved scenarios/{name}.toml"), &[]);
        }
        let resolved =
            by_folder.iter().map(|(dir, all)| format!("{} check --resolved scenarios/{dir}*", short_hash(all)));
        let lines: Vec<_> = ["schema", "schema result"].map(pin).into_iter().chain(resolved).collect();
        assert_pins("schema", &lines);
    }

    #[test]
    fn advice_keeps_its_output() {
        let flawed = inputs("scenarios/flaws", ".toml").into_iter().filter(|path| !path.ends_with("-repaired.toml"));
        let shop =
            ["eks-managed", "gke-surge", "kubeadm"].map(|it| format!("scenarios/shop --to 1.36 --strategy {it}"));
        let lines: Vec<_> = flawed.chain(shop).map(|input| pin(&format!("advise {input} --seeds 2 -o json"))).collect();
        assert_pins("advise", &lines);
    }

    /// The commands with a verdict, on the manifests in `tests/released/gate`.
    const RUN: &str = "run base.yaml safe.yaml --to 1.34 --seeds 12";
    const PROVE: &str = "prove base.yaml safe.yaml --to 1.34 --kinds pod-crash --bound 0.5";
    const COMPARE: &str = "compare base.yaml safe.yaml --to 1.34 --strategies eks,gke --seeds 4";
    const ACCEPT: &str = "--accept outage:default/admin,errors:default/web";

    fn gate_manifests() -> TestDir {
        let home = TestDir::new();
        for name in ["base.yaml", "blocker.yaml", "safe.yaml"] {
            home.write(name, std::fs::read(repository_root().join("tests/released/gate").join(name)).expect("a file"));
        }
        home
    }

    #[test]
    fn verdicts_and_gates_keep_their_json() {
        let home = gate_manifests();
        let commands = [
            RUN.to_owned(),
            format!("{RUN} {ACCEPT}"),
            format!("{RUN} blocker.yaml --accept blocks:default/batch"),
            format!("{RUN} --fail-on blocks"),
            format!("{RUN} --baseline known.json --update-baseline"),
            format!("{RUN} blocker.yaml --baseline known.json"),
            format!("{RUN} {ACCEPT} --baseline known.json"),
            PROVE.to_owned(),
            format!("{PROVE} {ACCEPT}"),
            format!("{PROVE} --baseline known.json"),
            COMPARE.to_owned(),
            format!("{COMPARE} {ACCEPT}"),
        ];
        let mut lines = Vec::new();
        for command in commands {
            let output = home.run(&format!("{command} -o json"));
            let code = output.code.expect("the command exits");
            lines.push(format!("{} exit {code}: {command}", short_hash(without_versions(&output.stdout))));
        }
        assert_pins("verdicts", &lines);
    }

    /// The HTML page is left out, because it embeds its scripts and has browser tests.
    #[test]
    fn exports_keep_their_output() {
        let commands = [
            format!("{RUN} --write junit,markdown,sarif,openmetrics,trace,csv-requests,csv-steps"),
            format!("{RUN} --accept outage:default/admin --fail-on outage --write junit,markdown,sarif"),
            format!("{PROVE} --write junit,markdown,sarif"),
            format!("{COMPARE} --write markdown,csv-seeds"),
        ];
        let mut lines = Vec::new();
        for command in commands {
            let home = gate_manifests();
            home.run(&format!("{command} --out out"));
            // The title of a summary is the name of the directory, which differs in each run.
            let read = |file: &Path| {
                let text = without_versions(&home.read(file));
                if file.ends_with("summary.md") { text.lines().skip(1).collect::<Vec<_>>().join("\n") } else { text }
            };
            lines.push(command);
            let mut files = files_under(&home.join("out"));
            files.sort();
            for file in files {
                let name = file.file_name().expect("a file").to_string_lossy();
                if [".xml", "summary.md", ".sarif", "metrics.txt", ".csv", "trace.json"]
                    .iter()
                    .any(|suffix| name.ends_with(suffix))
                {
                    lines.push(format!("  {} {name}", short_hash(read(&file))));
                }
            }
        }
        assert_pins("exports", &lines);
    }

    #[test]
    fn imports_keep_their_output() {
        let mut manifests = vec!["scenarios/shop".to_owned(), "scenarios/shop-fixed".to_owned()];
        manifests
            .extend(inputs("tests/conformance/patch_cases", ".yaml").into_iter().filter(|it| !it.contains("kustom")));
        let mut lines: Vec<_> = manifests.iter().map(|path| pin(&format!("import {path} --to 1.35"))).collect();
        for dump in inputs("tests/conformance/recorded/dumps", ".json.gz") {
            let (file, mut json) = (std::fs::File::open(repository_root().join(&dump)).expect("a dump"), Vec::new());
            flate2::read::GzDecoder::new(file).read_to_end(&mut json).expect("the dump is gzip");
            lines.push(format!("{} import {dump}", short_hash(output("import -", &json))));
        }
        assert_pins("import", &lines);
    }
}
