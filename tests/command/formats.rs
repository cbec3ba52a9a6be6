//! Parses each output format with a third-party parser, and checks that names are escaped in all of them.

use rollproof::internals::{Format, RenderedResult, ResultOrigin, Trace, formats};
use rollproof::results::Share;
use rollproof::{Outcome, Scenario};

use crate::common::{TestDir, load, repository_root};
use crate::harness::{first_subdirectory, output_of, rollproof};

const SAMPLE_SCENARIO_PATH_AND_COMMAND: ResultOrigin<'_> =
    ResultOrigin { path: "plans/no pre stop.toml", command: "rollproof run 'no pre stop.toml' --seed 2" };

/// Renders a run in every output format, as (format name, text).
fn render_all_formats(scenario: &Scenario, seed: u64) -> Vec<(&'static str, String)> {
    let watch = rollproof::internals::RunOptions { trace: true, ..Default::default() };
    let finished = rollproof::internals::review::run(scenario, seed, watch).expect("the scenario runs");
    let found = RenderedResult::Run(&finished.outcome, finished.trace.as_ref());
    let one = |format: &&Format| {
        (format.name, (format.render)(found, SAMPLE_SCENARIO_PATH_AND_COMMAND).expect("the format renders"))
    };
    formats::CATALOG.iter().map(one).collect()
}

fn render_format(name: &str) -> String {
    let all = render_all_formats(&load("no-prestop", &[]), 2);
    all.into_iter().find(|(form, _)| *form == name).expect("the format is in the catalog").1
}

#[test]
fn junit_has_a_case_per_invariant_and_fails_the_violated_ones() {
    let read = junit_parser::from_reader(render_format("junit").as_bytes()).expect("the output is JUnit XML");
    let suite = &read.suites[0];
    assert_eq!((suite.name.as_str(), suite.tests, suite.failures), ("no-prestop", suite.cases.len() as u64, 2));
    let failed: Vec<&str> = suite
        .cases
        .iter()
        .filter(|case| case.status.is_failure())
        .filter_map(|case| case.name.strip_prefix("no-prestop.run::"))
        .collect();
    assert_eq!(failed, ["no-exposure", "no-loss"]);
    let workloads = &read.suites[1];
    assert_eq!(workloads.failures, 1);
    assert_eq!(workloads.cases[0].name, "no-prestop.workloads::Deployment web (errors:web)");
}

#[test]
fn csv_files_parse_and_losses_by_cause_sum_to_the_total() {
    let rows = |name| {
        let text = render_format(name);
        let mut reader = csv::Reader::from_reader(text.as_bytes());
        reader.records().map(|row| row.expect("the row matches the header")).collect::<Vec<_>>()
    };
    let steps = rows("csv-steps");
    assert!(steps.iter().any(|row| &row[0] == "master-1" && &row[1] == "transition"));
    let requests = rows("csv-requests");
    let lost = |row: &csv::StringRecord| row[3].parse::<u64>().expect("a count");
    let (whole, parts): (Vec<_>, Vec<_>) = requests.iter().partition(|row| row[1].is_empty());
    assert!(whole.iter().map(|row| lost(row)).sum::<u64>() > 0);
    assert_eq!(whole.iter().map(|row| lost(row)).sum::<u64>(), parts.iter().map(|row| lost(row)).sum::<u64>());
}

/// Source: "Trace Event Format": each event has a one-letter phase, a process id and, unless it is metadata, a time in
/// microseconds.
#[test]
fn chrome_trace_has_all_event_types_and_valid_times() {
    let read: serde_json::Value = serde_json::from_str(&render_format("trace")).expect("the output is JSON");
    let events = read["traceEvents"].as_array().expect("a list");
    let of = |phase: &str| events.iter().filter(|event| event["ph"] == phase).count();
    assert!(
        of("X") > 20 && of("C") > 20 && of("i") > 0 && of("M") > 6,
        "{} {} {} {}",
        of("X"),
        of("C"),
        of("i"),
        of("M")
    );
    for event in events.iter().filter(|event| event["ph"] != "M") {
        assert!(event["ts"].as_i64().is_some_and(|at| at >= 0), "{event}");
        assert!(event["ph"] != "X" || event["dur"].as_i64().is_some_and(|lasting| lasting >= 0), "{event}");
    }
}

#[test]
fn markdown_summary_has_the_violation_and_reproduce_command() {
    let text = render_format("markdown");
    assert!(text.starts_with("### no-prestop: ❌ refuted, but minor\n"), "{text}");
    assert!(
        text.contains("- **no-loss** at ") && text.ends_with("    rollproof run 'no pre stop.toml' --seed 2\n"),
        "{text}"
    );
}

/// Names that a spreadsheet, browser, terminal or Markdown renderer would interpret.
const NAMES_THAT_NEED_ESCAPING: [&str; 7] =
    ["=cmd()", "+1|x", "<script>alert(1)</script>", "a|b`*[x](http://x)", "@everyone", "\u{1b}[31mred", "\"'&"];

/// A run in which every name is replaced by `name`. The scenario parser rejects most such names, but the formats must
/// not rely on that.
fn run_with_every_name_set_to(name: &str) -> (Outcome, Trace) {
    let watch = rollproof::internals::RunOptions { trace: true, ..Default::default() };
    let finished = rollproof::internals::review::run(&load("no-prestop", &[]), 2, watch).expect("the scenario runs");
    let (mut outcome, mut trace) = (finished.outcome, finished.trace.expect("a trace was requested"));
    let whose = |share: &Share| std::iter::once((name.to_owned(), share.clone())).collect();
    outcome.scenario.name = name.to_owned();
    outcome.requests.by_app = outcome.requests.by_app.values().map(whose).next().expect("the run has a workload");
    outcome.requests.by_client = outcome.requests.by_client.values().map(whose).next().expect("a client");
    outcome.upgrade.steps.iter_mut().for_each(|step| step.unit = name.to_owned());
    outcome.reasons.iter_mut().for_each(|reason| {
        reason.message = name.to_owned();
        reason.cause.iter_mut().for_each(|line| line.text = name.to_owned());
    });
    for finding in &mut outcome.findings {
        let texts = [&mut finding.object.name, &mut finding.problem, &mut finding.fix];
        texts
            .into_iter()
            .chain(finding.chain.iter_mut().map(|line| &mut line.text))
            .chain(&mut finding.location)
            .for_each(|text| *text = name.to_owned());
    }
    let names = &mut trace.names;
    let all = names.nodes.iter_mut().chain(names.pods.iter_mut()).chain(names.apps.iter_mut());
    all.chain(names.groups.iter_mut()).for_each(|one| *one = name.to_owned());
    (outcome, trace)
}

fn all_strings_in(value: &serde_json::Value) -> Vec<&str> {
    match value {
        serde_json::Value::String(text) => vec![text],
        serde_json::Value::Array(all) => all.iter().flat_map(all_strings_in).collect(),
        serde_json::Value::Object(all) => all.values().flat_map(all_strings_in).collect(),
        _ => Vec::new(),
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn write_flag_creates_the_files_and_rejects_unsupported_formats() {
        let out = TestDir::new();
        let run = |arguments: &[&str]| {
            output_of(rollproof(arguments).arg("--out").arg(out.path()).current_dir(repository_root()))
        };
        let names: Vec<&str> = formats::CATALOG.iter().map(|format| format.name).collect();
        run(&["run", "scenarios/book-ch18.toml", "--write", &names.join(",")]).assert_code(0);
        let folder = first_subdirectory(&out.join("book-ch18"));
        assert!(formats::CATALOG.iter().all(|format| folder.join(format.file).is_file()));
        let refused = run(&["prove", "scenarios/book-ch18.toml", "--write", "trace"]);
        refused.assert_error(2, "valid formats for this command: html, markdown, junit, sarif");
        let proved = ["prove", "scenarios/book-ch18.toml", "--faults", "0", "--seeds", "20", "--bound", "0.3"];
        run(&[&proved[..], &["--write", "markdown,junit,sarif"]].concat()).assert_code(0);
    }

    #[test]
    fn sarif_results_of_a_proof_point_at_the_affected_workload() {
        let cases = [
            ("no-prestop", "--faults 0", "errors:web"),
            (
                "fault-tolerant",
                "--kinds pod-crash --set app.web.replicas=2 --set app.web.pre_stop=5s",
                "total-outage/web",
            ),
        ];
        for (name, options, id) in cases {
            let (out, file) = (TestDir::new(), format!("scenarios/{name}.toml"));
            let mut command = rollproof(&["prove", &file, "--bound", "0.3", "--write", "sarif"]);
            command.args(options.split(' ')).arg("--out").arg(out.path()).current_dir(repository_root());
            output_of(&mut command).assert_code(1);
            let sarif = out.read(first_subdirectory(&out.join(name)).join("result.sarif"));
            let result = &serde_json::from_str::<serde_json::Value>(&sarif).unwrap()["runs"][0]["results"][0];
            assert_eq!(result["partialFingerprints"]["rollproofFinding/v1"], id);
            let text = rollproof::internals::shipped::find(name).unwrap().text;
            let place = &result["locations"][0]["physicalLocation"];
            assert_eq!(place["artifactLocation"]["uri"], file);
            assert_eq!(place["region"]["startLine"], text.lines().position(|line| line == "[app.web]").unwrap() + 1);
        }
    }

    #[test]
    fn junit_cases_have_distinct_names_and_their_message_in_their_text() {
        let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, \
                   selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, \
                   spec: {containers: [{name: web, image: web, ports: [{containerPort: 80}]}]}}}}\n---\n\
                   {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}";
        let home = TestDir::with_files(&[("web.yaml", web)]);
        home.run("run web.yaml --strategy kubectl-drain --seeds 2 --write junit --out out").assert_code(1);
        let xml = home.read(first_subdirectory(&first_subdirectory(&home.join("out"))).join("junit.xml"));
        let read = junit_parser::from_reader(xml.as_bytes()).expect("the output is JUnit XML");
        assert_eq!(read.suites[1].failures, 2, "{xml}");
        let mut names = std::collections::BTreeSet::new();
        for case in read.suites.iter().flat_map(|suite| &suite.cases) {
            assert!(names.insert(&case.name), "{xml}");
            if case.status.is_failure() {
                let failure = case.status.failure_as_ref();
                assert!(failure.text.starts_with(&failure.message), "{xml}");
            }
        }
    }

    #[test]
    fn names_are_escaped_in_every_output_format() {
        for name in NAMES_THAT_NEED_ESCAPING {
            let (outcome, trace) = run_with_every_name_set_to(name);
            let origin = ResultOrigin { path: name, command: name };
            let render = |format: &Format| (format.render)(RenderedResult::Run(&outcome, Some(&trace)), origin);
            let all: Vec<_> =
                formats::CATALOG.iter().map(|one| (one.name, render(one).expect("the format renders"))).collect();
            for (form, text) in &all {
                assert!(!text.contains('\u{1b}'), "{form}: {text}");
                let acts =
                    |line: &str| form.starts_with("csv") && (line.starts_with(['=', '+', '@']) || line.contains(",="));
                assert!(!text.lines().any(acts), "{form}: {text}");
            }
            let of = |name: &str| &all.iter().find(|(form, _)| *form == name).expect("the format exists").1;
            let junit = junit_parser::from_reader(of("junit").as_bytes()).expect("the output is JUnit XML");
            assert!(name.contains('\u{1b}') || junit.suites[0].name == name, "{}", junit.suites[0].name);
            let (page, _) = of("markdown").split_once("Reproduce:\n\n").expect("the report ends with the command");
            assert!(!page.contains("<script>") && !page.contains("[x](") && !page.contains(" @everyone"), "{page}");
            assert!(!of("html").contains("<script>alert"), "{name}");
            for json in ["sarif", "trace"] {
                let read: serde_json::Value = serde_json::from_str(of(json)).expect("the output is JSON");
                let safe = name.replace('\u{1b}', "\\u{1b}");
                assert!(
                    all_strings_in(&read).iter().any(|text| text.contains(name) || text.contains(&safe)),
                    "{json}: {name}"
                );
            }
        }
    }
}
