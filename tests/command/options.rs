//! Tests the CLI's help text, option aliases and environment variables.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::TestDir;
use crate::harness::{CommandOutput, first_subdirectory, output_with_stdin, reproduce_arguments};

const SCENARIO_TOML: &str = r#"schema = 1
[cluster]
version = { from = "1.32.0", to = "1.33.0" }
[[node_pool]]
name = "workers"
count = 2
[app.web]
replicas = 2
[app.web.traffic.users]
from = "pool:workers"
rps = 10
[strategy]
name = "kubeadm"
"#;

const MANIFESTS_WITHOUT_PRESTOP: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: nginx, readinessProbe: {httpGet: {path: /, port: 80}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
";

/// A `rollproof prove` command line that needs only a few simulation runs.
const SHORT_PROOF_COMMAND: &str = "prove plan.toml --faults 0 --bound 0.5 --seeds 8";

/// A working directory that contains `plan.toml` and `web.yaml`.
struct WorkingDir(TestDir);

impl WorkingDir {
    fn new() -> WorkingDir {
        WorkingDir(TestDir::with_files(&[("plan.toml", SCENARIO_TOML), ("web.yaml", MANIFESTS_WITHOUT_PRESTOP)]))
    }

    fn run(&self, line: &str, variables: &[(&str, &str)]) -> CommandOutput {
        self.run_with_stdin(line, variables, "")
    }

    /// `variables` are named without the `ROLLPROOF_` prefix.
    fn run_with_stdin(&self, line: &str, variables: &[(&str, &str)], stdin: &str) -> CommandOutput {
        let variables = variables.iter().map(|(name, value)| (format!("ROLLPROOF_{name}"), value));
        output_with_stdin(self.0.command(line).envs(variables), stdin)
    }

    /// The stdout of a command that must succeed or reach a verdict.
    fn stdout(&self, line: &str, variables: &[(&str, &str)]) -> String {
        let finished = self.run(line, variables);
        assert!(matches!(finished.code, Some(0 | 1 | 3)), "{line} with {variables:?}: {}", finished.stderr);
        finished.stdout
    }

    fn read_first_file_named(&self, dir: &str, name: &str) -> Option<String> {
        fn find_path_named(path: &Path, name: &str) -> Option<PathBuf> {
            let mut entries = std::fs::read_dir(path).ok()?.map(|entry| entry.unwrap().path());
            entries.find_map(|path| if path.ends_with(name) { Some(path) } else { find_path_named(&path, name) })
        }
        find_path_named(&self.0.join(dir), name).map(|path| std::fs::read_to_string(path).unwrap())
    }
}

fn help_section_lines<'h>(help: &'h str, heading: &str) -> Vec<&'h str> {
    let lines = help.lines().skip_while(|line| *line != heading).skip(1);
    lines.take_while(|line| line.is_empty() || line.starts_with(' ')).collect()
}

fn command_and_subcommands(workspace: &WorkingDir, command: &str) -> Vec<String> {
    let help = workspace.stdout(&format!("{command} --help"), &[]);
    let headings = help.lines().take_while(|line| *line != "Global options:");
    let is_list = |line: &&str| line.ends_with(':') && command.is_empty() || *line == "Commands:";
    let rows = headings.filter(is_list).flat_map(|heading| help_section_lines(&help, heading));
    let rows = rows.filter(|line| !line.starts_with("   "));
    let names = rows.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help");
    let below = names.flat_map(|name| command_and_subcommands(workspace, format!("{command} {name}").trim()));
    std::iter::once(command.to_owned()).chain(below).collect()
}

/// The arguments of each rollproof invocation in the examples, without pipes and redirections.
fn example_arguments(help: &str) -> Vec<&str> {
    let lines = help_section_lines(help, "Examples:").into_iter().map(str::trim);
    let mut found = Vec::new();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let before = found.len();
        found.extend(line.split(['|', '>', '(', ')']).filter_map(|part| part.trim().strip_prefix("rollproof ")));
        assert!(found.len() > before, "neither a comment nor a command; was it wrapped? {line}");
    }
    found
}

/// Whether a command line parses, without running it. An invalid `ROLLPROOF_COLOR` stops the command after its
/// arguments are parsed and before it does anything.
fn is_valid_command_line(workspace: &WorkingDir, line: &str) -> bool {
    let finished = workspace.run(line, &[("COLOR", "invalid")]);
    assert_eq!(finished.code, Some(2), "{line}");
    finished.stderr.contains("check these environment variables: ROLLPROOF_COLOR")
}

#[test]
fn only_the_long_help_lists_the_advanced_commands() {
    let dir = WorkingDir::new();
    let short = dir.stdout("-h", &[]);
    let long = dir.stdout("--help", &[]);
    for command in ["verify", "merge", "rare", "fidelity", "schema", "man"] {
        let row = format!("\n  {command} ");
        assert!(long.contains(&row) && !short.contains(&row), "{command}");
    }
    assert!(short.contains("\n  explain ") && short.contains("`rollproof --help`"), "{short}");
}

#[test]
fn short_help_has_only_the_usual_options() {
    let dir = WorkingDir::new();
    let (short, long) = (dir.stdout("prove -h", &[]), dir.stdout("help prove", &[]));
    assert!(short.contains("--kinds") && !short.contains("--shard") && !short.contains("[env:"), "{short}");
    assert!(long.contains("--shard"), "{long}");
}

#[test]
fn long_option_lists_are_grouped_under_headings() {
    let help = WorkingDir::new().stdout("prove --help", &[]);
    for (heading, option) in [
        ("Scenario options:", "--set"),
        ("Fault injection options:", "--kinds"),
        ("Verdict options:", "--invariants"),
        ("Execution options:", "--shard"),
        ("Output file options:", "--out"),
        ("Global options:", "--quiet"),
    ] {
        assert!(help_section_lines(&help, heading).concat().contains(option), "{option} under {heading}\n{help}");
    }
}

#[test]
fn long_help_states_the_rule_for_variables_and_lists_only_its_exception() {
    let dir = WorkingDir::new();
    for (command, exceptions) in [("", &[][..]), ("prove", &[]), ("run", &["[env: ROLLPROOF_RUNS]"])] {
        let help = dir.stdout(&format!("{command} --help"), &[]);
        let listed: Vec<&str> = help.lines().map(str::trim).filter(|line| line.contains("[env:")).collect();
        assert_eq!(listed, exceptions, "{help}");
        assert_eq!(help.matches("\nEnvironment:\n").count(), 1, "{help}");
    }
}

#[test]
fn short_help_of_run_offers_a_search_and_facts_but_no_single_seed() {
    let help = WorkingDir::new().stdout("run -h", &[]);
    assert!(help.contains("--seeds <N>") && help.contains("--facts <FILE>") && !help.contains("--seed <N>"), "{help}");
}

#[test]
fn an_option_has_the_same_heading_in_each_command_that_searches() {
    let dir = WorkingDir::new();
    for command in ["run", "advise", "compare", "prove"] {
        let help = dir.stdout(&format!("{command} --help"), &[]);
        assert!(help_section_lines(&help, "Execution options:").concat().contains("--seeds <N>"), "{help}");
        let charts = help_section_lines(&help, "Helm chart options:").concat();
        for option in ["--charts <DIR>", "--pull-charts", "--values <FILE>", "--release-name <NAME>"] {
            assert!(charts.contains(option), "{option} in {help}");
        }
    }
}

/// The long options in a command's help.
fn options_in_help(dir: &WorkingDir, command: &str) -> Vec<String> {
    let help = dir.stdout(&format!("{command} --help"), &[]);
    // Descriptions are indented further than the options themselves.
    let rows = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    let names = rows.filter_map(|line| line.split_once("--")?.1.split([' ', '.']).next());
    names.filter(|name| !["help", "version"].contains(name)).map(str::to_owned).collect()
}

/// Those of the `variables` that a command reads. An invalid `ROLLPROOF_COLOR` makes it list them and stop.
fn variables_read(dir: &WorkingDir, command: &str, variables: &[String]) -> Vec<String> {
    let lines = ["", "x", "bash", "--port 1 -- x"].map(|operands| format!("{command} {operands}"));
    let line = lines.iter().find(|line| is_valid_command_line(dir, line)).expect("one of the command lines is valid");
    let values: Vec<_> = variables.iter().map(|name| (name.as_str(), "1")).chain([("COLOR", "invalid")]).collect();
    let stderr = dir.run(line, &values).stderr;
    let (_, listed) = stderr.split_once("check these environment variables:").expect("the variables are listed");
    listed.split([',', ' ', '\n']).filter_map(|name| name.strip_prefix("ROLLPROOF_")).map(str::to_owned).collect()
}

#[test]
fn overrides_from_the_environment_are_applied_before_the_flags() {
    let workspace = WorkingDir::new();
    let set = "name = \"renamed\"; app.web.replicas=3\napp.web.pdb={ max_unavailable = 1 }";
    let resolved = workspace.stdout("check plan.toml --resolved --set app.web.replicas=4", &[("SET", set)]);
    for expected in ["name = \"renamed\"", "replicas = 4", "max_unavailable = 1"] {
        assert!(resolved.contains(expected), "{expected} in:\n{resolved}");
    }
    let quoted = workspace.run("check plan.toml", &[("SET", "name='a; b, c'")]);
    assert!(quoted.stderr.contains("\"a; b, c\"") && !quoted.stderr.contains("--set #2"), "{}", quoted.stderr);
    for command in ["run", "prove", "advise", "compare", "rare", "check"] {
        let refused = workspace.run(&format!("{command} plan.toml"), &[("SET", "no_such_key=1")]);
        assert!(refused.code == Some(2) && refused.stderr.contains("no_such_key"), "{command}: {}", refused.stderr);
        assert!(refused.stderr.contains("ROLLPROOF_SET"), "{command}: {}", refused.stderr);
    }
}

#[test]
fn an_invalid_env_var_is_named_in_the_error() {
    let workspace = WorkingDir::new();
    for (name, value) in [("LOAD", "lots"), ("QUIET", "maybe"), ("WRITE", "pdf"), ("TO", "latest")] {
        let refused = workspace.run("run plan.toml", &[(name, value)]);
        assert!(refused.code == Some(2) && refused.stderr.contains(&format!("ROLLPROOF_{name}")), "{}", refused.stderr);
    }
}

#[test]
fn the_reproduce_command_includes_values_from_the_environment() {
    let workspace = WorkingDir::new();
    let variables = [("TO", "1.33.4"), ("SET", "app.web.replicas=3"), ("LOAD", "2"), ("SEED", "7")];
    let report = workspace.stdout("run plan.toml --no-out --full", &variables);
    let command = reproduce_arguments(&report).replace('\'', "");
    assert_eq!(workspace.stdout(&format!("{command} --no-out --full"), &[]), report, "{command}");
}

#[test]
fn clap_definitions_are_consistent() {
    // Generating shell completions builds every clap subcommand, which runs the same checks as
    // `clap::Command::debug_assert`.
    WorkingDir::new().run("completions bash", &[]).assert_code(0);
}

#[test]
fn run_options_are_parsed() {
    let dir = WorkingDir::new();
    let line =
        "run plan.toml --seed 7 --set app.web.replicas=3 --set name=\"x\" --strategy kops -o json --out o --jobs 2";
    let quiet = dir.run(&format!("{line} -q"), &[]);
    assert_eq!(quiet.stderr, "");
    let result: Value = serde_json::from_str(&quiet.stdout).unwrap();
    assert_eq!((&result["seed"], &result["strategy"]), (&7.into(), &"kops".into()));
    let saved: toml::Table = dir.read_first_file_named("o", "scenario.toml").unwrap().parse().unwrap();
    assert_eq!((saved["name"].as_str(), saved["app"]["web"]["replicas"].as_integer()), (Some("x"), Some(3)));
    let verbose = dir.run(&format!("{line} -v"), &[]).stderr;
    assert!(verbose.contains("(2 requested;"), "{verbose}");
}

#[test]
fn run_writes_its_result_files_reproducibly() {
    let dir = WorkingDir::new();
    let run = || dir.run("run plan.toml --seed 7 --out o --set name='plan' --set limits.horizon='2m'", &[]);
    run().assert_code(3);
    let folder = first_subdirectory(&dir.0.join("o/plan"));
    let read = |name: &str| std::fs::read(folder.join(name)).unwrap();
    let files = ["result.json", "report.txt", "timeline.svg", "timeline.png", "scenario.toml"];
    let first = files.map(read);
    run().assert_code(3);
    assert!(first == files.map(read));
    let back: Value = serde_json::from_slice(&first[0]).unwrap();
    assert_eq!((&back["seed"], &back["verdict"]), (&7.into(), &"undecided".into()));
    assert!(first[1].starts_with("? UNDECIDED: ".as_bytes()));
    assert!(first[2].starts_with(b"<svg") && first[3].starts_with(b"\x89PNG"));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn every_help_fits_80_columns_and_has_examples_that_parse() {
        let workspace = WorkingDir::new();
        for invalid in ["run", "run x --nope", "prove x --faults 99", "prove x --update-baseline", "list nothing"] {
            assert!(!is_valid_command_line(&workspace, invalid), "{invalid}");
        }
        let commands = command_and_subcommands(&workspace, "");
        assert!(commands.len() >= 25 && commands.contains(&"lab answers".to_owned()), "{commands:?}");
        for command in commands {
            let helps = ["-h", "--help"].map(|flag| workspace.stdout(&format!("{command} {flag}"), &[]));
            for line in helps.iter().flat_map(|help| help.lines()) {
                assert!(line.chars().count() <= 80, "{command}: {line}");
            }
            assert!(helps[0].lines().count() <= if command.is_empty() { 40 } else { 50 }, "{}", helps[0]);
            let mut shown: Vec<&str> = helps.iter().flat_map(|help| example_arguments(help)).collect();
            shown.retain(|example| !example.ends_with("-h") && !example.ends_with("--help"));
            assert!(shown.iter().any(|example| example.starts_with(&command)), "{command} has no example");
            for example in shown {
                assert!(is_valid_command_line(&workspace, example), "rollproof {example}");
            }
        }
    }

    #[test]
    fn the_help_lists_every_command_and_starts_with_the_main_ones() {
        let dir = WorkingDir::new();
        let mut listed = command_and_subcommands(&dir, "");
        assert_eq!(listed[1..5], ["run", "advise", "compare", "prove"]);
        listed.push("help".to_owned());
        let script = dir.stdout("completions bash", &[]);
        for command in script.lines().filter_map(|line| line.trim().strip_prefix("rollproof,")?.strip_suffix(')')) {
            assert!(listed.iter().any(|name| name == command), "`{command}` is in no group of the help");
        }
        assert_eq!(dir.run("", &[]).assert_code(2).stderr, dir.stdout("-h", &[]));
        assert!(dir.stdout("--help", &[]).contains("--color"));
    }

    #[test]
    fn provider_names_and_usual_terms_mean_the_real_names() {
        let dir = WorkingDir::new();
        for (alias, real) in [
            ("--strategy AKS", "--strategy aks-rolling"),
            ("--strategy eks", "--strategy eks-managed"),
            ("--set workload.web.preStop=7s", "--set app.web.pre_stop=7s"),
            ("--set workload.*.clients.users.rps=3", "--set app.web.traffic.users.rps=3"),
            ("--set pool.workers.count=3", "--set node_pool.workers.count=3"),
        ] {
            let resolved = |flags: &str| dir.stdout(&format!("check plan.toml --resolved {flags}"), &[]);
            assert_eq!(resolved(alias), resolved(real), "{alias}");
        }
        // A name that the user chose is never an alias.
        let named = dir.stdout("check plan.toml --resolved", &[("SET", "workload.clients.replicas=1")]);
        assert!(named.contains("app.clients"), "{named}");
        assert_eq!(
            dir.stdout("import web.yaml --strategy gke", &[]),
            dir.stdout("import web.yaml --strategy gke-surge", &[])
        );
    }

    #[test]
    fn the_shop_example_is_built_in_unless_a_path_has_its_name() {
        let dir = WorkingDir::new();
        let built_in = dir.stdout("import shop", &[]);
        dir.run("run shop --seed 1 --no-out", &[]).assert_code(1).assert_stdout_has("shop/search.yaml");
        assert!(dir.stdout("list scenarios", &[]).contains("\n  shop "));
        dir.run("init --from shop", &[]).assert_code(0);
        assert_eq!(dir.stdout("import shop", &[]), built_in);
        dir.run("init --from shop", &[]).assert_error(2, "already exists");
        std::fs::remove_file(dir.0.join("shop/search.yaml")).unwrap();
        assert!(built_in.contains("app.search") && !dir.stdout("import shop", &[]).contains("app.search"));
    }

    #[test]
    fn option_aliases_give_the_same_output_as_the_original_names() {
        let workspace = WorkingDir::new();
        for (alias, released) in [
            ("list invariants", "list laws"),
            ("list Invariants -o json", "list laws -o json"),
            ("show pdb", "show budget"),
            ("show PodDisruptionBudget", "show budget"),
            ("show poddisruptionbudget -o json", "show budget -o json"),
            ("show HPA", "show hpa-frozen"),
            ("show preStop", "show no-prestop"),
            ("show control-plane", "show five-masters"),
            ("show kOps", "show kops"),
            ("guide laws", "guide objective"),
        ] {
            assert_eq!(workspace.stdout(alias, &[]), workspace.stdout(released, &[]), "{alias}");
        }
        let listed: Value = serde_json::from_str(&workspace.stdout("list invariants -o json", &[])).unwrap();
        assert!(listed["laws"].is_array(), "{listed}");
    }

    #[test]
    fn an_invariant_alias_is_stored_under_the_invariants_canonical_name() {
        let workspace = WorkingDir::new();
        for (dir, option) in [("alias", "--invariants PDB,quorum"), ("released", "--laws budget,etcd-quorum")] {
            workspace.stdout(&format!("{SHORT_PROOF_COMMAND} {option} --out {dir}"), &[]);
            workspace.stdout(&format!("{SHORT_PROOF_COMMAND} {option} --out {dir} --shard 1/2"), &[]);
        }
        for file in ["certificate.json", "result.json", "part.json"] {
            assert_eq!(
                workspace.read_first_file_named("alias", file).unwrap(),
                workspace.read_first_file_named("released", file).unwrap(),
                "{file}"
            );
        }
        let refused = workspace.run("prove plan.toml --invariants hpa", &[]);
        assert!(refused.code == Some(2) && refused.stderr.contains("unknown invariant `hpa`"), "{}", refused.stderr);
    }

    #[test]
    fn an_env_var_acts_like_its_flag_unless_it_is_empty_or_the_flag_is_given() {
        let workspace = WorkingDir::new();
        let resolved =
            |flags: &str, variables: &[_]| workspace.stdout(&format!("check plan.toml --resolved {flags}"), variables);
        let unchanged = resolved("", &[]);
        for (name, value, other) in [
            ("TO", "1.33.4", "1.33.2"),
            ("LOAD", "3", "2"),
            ("STRATEGY", "kops", "kubespray"),
            ("SET", "app.web.replicas=3", "app.web.replicas=4"),
        ] {
            let flag = format!("--{} {value}", name.to_lowercase());
            let changed = resolved(&flag, &[]);
            assert_ne!(changed, unchanged, "{flag}");
            assert_eq!(resolved("", &[(name, value)]), changed, "{name}");
            assert_eq!(resolved(&flag, &[(name, other)]), changed, "{name}");
        }
        assert_eq!(resolved("--to 1.33.4", &[("SET", "cluster.version.to='1.33.2'")]), resolved("--to 1.33.4", &[]));
        let names = "TO SET STRATEGY LOAD SEED JOBS WRITE OUT NO_OUT OUTPUT COLOR QUIET VERBOSE";
        let empty: Vec<(&str, &str)> = names.split(' ').map(|name| (name, "")).collect();
        assert_eq!(workspace.stdout("run plan.toml", &empty), workspace.stdout("run plan.toml", &[]));
        assert_eq!(
            workspace.stdout("import web.yaml", &[("TO", "1.30")]),
            workspace.stdout("import web.yaml --to 1.30", &[])
        );
    }

    #[test]
    fn a_flag_wins_over_a_conflicting_env_var() {
        let workspace = WorkingDir::new();
        let stderr = |line: &str, variables: &[_]| {
            let finished = workspace.run(&format!("{line} --seed 1"), variables);
            assert!(matches!(finished.code, Some(0 | 1)), "{line}: {}", finished.stderr);
            finished.stderr
        };
        assert_eq!(stderr("run plan.toml", &[("NO_OUT", "1"), ("QUIET", "true"), ("VERBOSE", "0")]), "");
        assert!(stderr("-v run plan.toml --no-out", &[("QUIET", "1"), ("WRITE", "junit")]).contains("digest"));
        assert_eq!(stderr("run plan.toml --no-out -q", &[("VERBOSE", "1")]), "");
        assert_eq!(workspace.read_first_file_named("output", "result.json"), None);
        stderr("run plan.toml --out kept", &[("NO_OUT", "1")]);
        assert!(workspace.read_first_file_named("kept", "result.json").is_some());
        stderr("run plan.toml", &[("WRITE", "junit,markdown")]);
        assert!(workspace.read_first_file_named("output", "junit.xml").is_some());
    }

    #[test]
    fn shards_record_the_environment_and_merge_ignores_it() {
        let workspace = WorkingDir::new();
        let recorded = [("SET", "app.web.replicas=3"), ("LOAD", "2")];
        let other =
            [("SET", "no_such_key=1"), ("LOAD", "lots"), ("STRATEGY", "kops"), ("SEEDS", "x"), ("WRITE", "junit")];
        for (dir, line) in [
            ("proof", SHORT_PROOF_COMMAND),
            ("comparison", "compare plan.toml --vary app.web.pre_stop=0s,5s --seeds 4"),
        ] {
            for shard in ["1/2", "2/2"] {
                workspace.stdout(&format!("{line} --shard {shard} --out {dir}"), &recorded);
            }
            let note: Value =
                serde_json::from_str(&workspace.read_first_file_named(dir, "part.json").unwrap()).unwrap();
            let words = note["words"].to_string();
            assert!(words.contains(r#""--set","app.web.replicas=3","--load","2""#), "{words}");
            let whole = workspace.stdout(&format!("{line} -o json"), &recorded);
            assert_eq!(workspace.stdout(&format!("merge {dir} --out merged -o json"), &other), whole);
        }
        assert_eq!(workspace.read_first_file_named("merged", "junit.xml"), None);
    }

    #[test]
    fn advise_patches_manifests_read_from_stdin() {
        let workspace = WorkingDir::new();
        workspace.stdout("advise web.yaml --seeds 2 --patch from-file --accept assumed", &[]);
        workspace
            .run_with_stdin("advise - --seeds 2 --patch from-stdin --accept assumed", &[], MANIFESTS_WITHOUT_PRESTOP)
            .assert_code(0);
        let patch = workspace.read_first_file_named("from-stdin", "deployment-web.yaml").unwrap();
        assert!(patch.contains("preStop"), "{patch}");
        assert_eq!(Some(patch), workspace.read_first_file_named("from-file", "deployment-web.yaml"));
        let refused = workspace.run_with_stdin("advise - --patch refused", &[], SCENARIO_TOML);
        assert!(refused.code == Some(2) && refused.stderr.contains("the input is a scenario"), "{}", refused.stderr);
    }

    #[test]
    fn every_alias_resolves_to_its_own_existing_name() {
        // Parse the private tables from their source files. A row is `(Show, "NAME", &["ALIAS", ...]),`, or lacks
        // `Show`.
        let rows_of = |source: &'static str, start: &str| {
            source.split_once(start).unwrap().1.lines().skip(1).take_while(|line| *line != "];")
        };
        let strategies = rows_of(include_str!("../../src/strategy/catalog.rs"), "SHORT_NAMES: &[");
        let rows: Vec<&str> =
            rows_of(include_str!("../../src/scenario/settings/aliases.rs"), "ALIASES: &[").chain(strategies).collect();
        assert!(rows.len() > 25, "{rows:?}");
        let dir = WorkingDir::new();
        for row in rows {
            let command = if row.contains("(List, ") { "list" } else { "show" };
            let names: Vec<&str> = row.split('"').skip(1).step_by(2).collect();
            let by_name = dir.run(&format!("{command} {}", names[0]), &[]);
            // Resolving an alias prints a note on stderr, so empty stderr shows that this name is not itself an alias.
            assert_eq!((by_name.code, by_name.stderr.as_str()), (Some(0), ""), "{row}");
            for alias in &names[1..] {
                let aliased = dir.run(&format!("{command} {alias}"), &[]);
                assert!(
                    aliased.code == Some(0) && aliased.stdout == by_name.stdout,
                    "{command} {alias}: {}",
                    aliased.stderr
                );
            }
        }
    }

    #[test]
    fn every_run_option_has_an_env_var_in_each_command_that_shares_it() {
        // `import --strict` fails on any assumed value, so `ROLLPROOF_STRICT` must not turn it on. `compare --write` takes
        // different formats from `run --write`, as does the merge of a comparison.
        // `ROLLPROOF_SEEDS` sizes proofs, and not `run`. `measure --facts` writes the
        // file, so a variable must not select it. `init --from` names a scenario. `ROLLPROOF_FAIL_ON`, set for `run`, must
        // not change the exit code of a job's `compare`.
        let exempt = [
            ("import", "strict"),
            ("compare", "write"),
            ("merge", "write"),
            ("run", "seeds"),
            ("measure", "facts"),
            ("init", "from"),
            ("compare", "fail-on"),
        ];
        let dir = WorkingDir::new();
        let options = options_in_help(&dir, "run");
        assert!(options.len() >= 13, "{options:?}");
        // The completion script has a case label for every subcommand, wherever the help lists it.
        let script = dir.stdout("completions bash", &[]);
        let labels = script.lines().filter_map(|line| line.trim().strip_prefix("rollproof,")?.strip_suffix(')'));
        let commands: Vec<&str> = labels.filter(|command| *command != "help").collect();
        assert!(commands.len() >= 20, "{commands:?}");
        for command in commands {
            let mut shared = options_in_help(&dir, command);
            shared.retain(|long| options.contains(long) && !exempt.contains(&(command, long)));
            let variables: Vec<String> = shared.iter().map(|long| long.to_uppercase().replace('-', "_")).collect();
            let read = variables_read(&dir, command, &variables);
            assert!(variables.iter().all(|name| read.contains(name)), "{command} reads {read:?} of {variables:?}");
        }
    }
}
