//! Tests the comparison with measured clusters: matching measurements fit, and distorted measurements or models are
//! rejected.

use rollproof::internals::experiments::{CATALOG, find};
use rollproof::internals::fidelity::{bundled, compare, known_cases};
use rollproof::internals::judge::test_metrics;
use rollproof::internals::line::read;
use rollproof::internals::{
    FAMILY_ERROR, FidelityOptions, FidelityReport, MeasuredValue, Measurement, MeasurementErrors, MetricCategory,
    MetricResult, MetricSamples, MetricVerdict, Unit,
};
use serde_json::Value;

use crate::common::scaled;

/// Seeds to simulate for each measured configuration: few enough to be fast, but enough to detect a mismatch with only
/// four measurements.
const SEEDS_PER_CONFIGURATION: u64 = 60;

fn read_measurements(files: &[&str]) -> Vec<Measurement> {
    let texts = bundled().filter(|(name, _)| files.contains(name));
    texts.flat_map(|(name, text)| read(name, text).expect("the measurements parse")).collect()
}

fn compare_with_measurements(measurements: Vec<Measurement>, seeds: u64, jobs: usize) -> FidelityReport {
    let (cases, unknown) = known_cases(measurements).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!(unknown, []);
    compare(&cases, false, FidelityOptions { seeds, jobs, progress: &|_, _| {}, stop: None })
        .unwrap_or_else(|failed| panic!("{failed}"))
}

fn all_metrics(report: &FidelityReport) -> impl Iterator<Item = &MetricResult> {
    report.families.iter().flat_map(|family| &family.settings).flat_map(|setting| &setting.rows)
}

fn min_p_value(report: &FidelityReport, metric_name: &str) -> f64 {
    all_metrics(report).filter(|row| row.name == metric_name).filter_map(|row| row.p).fold(1.0, f64::min)
}

/// Multiplies every time and duration in a measured result by three. Counts are unchanged.
fn triple_measured_durations(value: &mut Value, parent_key: &str) {
    /// The JSON keys in a measurement whose values are counts, not durations.
    const MEASUREMENT_KEYS_HOLDING_COUNTS: [&str; 14] = [
        "counts",
        "sent",
        "pods_drained",
        "retries429",
        "failed",
        "slow",
        "api_sent",
        "api_failed",
        "api_slow",
        "lost",
        "lost_before",
        "lost_on_repeated_port",
        "failed_before",
        "sockets_with_loss",
    ];
    match value {
        Value::Number(number) if !MEASUREMENT_KEYS_HOLDING_COUNTS.contains(&parent_key) => {
            *value = serde_json::json!(number.as_f64().expect("a number") * 3.0);
        }
        Value::Array(items) => items.iter_mut().for_each(|item| triple_measured_durations(item, parent_key)),
        Value::Object(entries) => {
            let drained = entries.contains_key("retries429");
            for (key, item) in
                entries.iter_mut().filter(|(key, _)| !MEASUREMENT_KEYS_HOLDING_COUNTS.contains(&key.as_str()))
            {
                // Skip the other keys that hold no duration. `pods` holds a count only in the measurement of a drain.
                if !(drained && key == "pods") && key != "endpoints" && key != "api_bad" {
                    triple_measured_durations(item, key);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Swaps the measurements of two request outcomes, such as `refused` and `timeout`.
fn swap_measured_request_outcomes(line: &mut Measurement, one: &str, other: &str) {
    let Some(load) = line.result.get_mut("load").and_then(Value::as_object_mut) else { return };
    for part in ["counts", "first", "last"] {
        let Some(kinds) = load.get_mut(part).and_then(Value::as_object_mut) else { continue };
        let (first, second) = (kinds.remove(one), kinds.remove(other));
        kinds.extend(first.map(|value| (other.to_owned(), value)));
        kinds.extend(second.map(|value| (one.to_owned(), value)));
    }
}

#[test]
fn bundled_measurements_parse_and_cover_every_experiment() {
    let all = read_measurements(&bundled().map(|(name, _)| name).collect::<Vec<_>>());
    assert_eq!(all.len(), 123);
    for experiment in CATALOG {
        assert!(all.iter().any(|line| line.experiment == experiment.name), "{}", experiment.name);
    }
    let (cases, unknown) = known_cases(all).unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!((cases.len(), unknown), (32, Vec::new()));
    assert!(find("rollout").is_some() && find("rolout").is_none());
}

#[test]
fn values_calibrated_on_1_36_do_not_apply_to_older_versions() {
    let unready = |version: &str| {
        let result = r#"{"pods": [{"deleting": 1.0, "unready": 1.3}]}"#;
        let line = format!(r#"{{"experiment": "rollout", "version": "{version}", "result": {result}}}"#);
        let report = compare_with_measurements(read("x", &line).expect("the measurement parses"), 10, 2);
        let row = all_metrics(&report).find(|row| row.name == "deleted to unready (mid)").expect("the metric");
        (row.verdict == MetricVerdict::Fitted, row.median.expect("the pods become unready"))
    };
    let (older, calibrated) = (unready("1.34.3"), unready("1.36.2"));
    assert!(!older.0 && calibrated.0);
    // The calibration makes the removal of a sandbox 125 ms slower on average.
    assert!(calibrated.1 - older.1 > 0.05, "{older:?} against {calibrated:?}");
}

#[test]
fn simulation_fits_measured_failover_times_but_not_those_times_tripled() {
    let measured = read_measurements(&["leasekill.jsonl"]);
    assert!(compare_with_measurements(measured.clone(), SEEDS_PER_CONFIGURATION, 2).fits);
    let mut late = measured;
    for line in &mut late {
        line.result.iter_mut().for_each(|(key, value)| triple_measured_durations(value, key));
    }
    let late = compare_with_measurements(late, SEEDS_PER_CONFIGURATION, 2);
    assert!(!late.fits);
    assert!(late.first.is_some_and(|first| first.starts_with("leasekill: \"fail-over\"")));
}

/// `count` synthetic metrics, each with three measurements from a uniform distribution that is 10 s wide. The simulated
/// distribution is `width_factor` times as wide.
fn synthetic_samples(width_factor: f64, count: usize) -> Vec<MetricSamples> {
    let row = |number: usize| {
        let value = |place: f64| 20.0 + (place - 0.5) * 10.0;
        let measured = (0..3).map(|rep| MeasuredValue {
            repetition: number * 3 + rep,
            judged: true,
            // Spread the measured values of all metrics evenly over the distribution's quantiles. Multiplying by 37
            // scrambles their order.
            value: Some(value(((number * 3 + rep) * 37 % (3 * count)) as f64 / (3 * count) as f64)),
        });
        let simulated = (0..400).map(|seed| Some(20.0 + (value(f64::from(seed) / 400.0) - 20.0) * width_factor));
        MetricSamples {
            name: format!("row {number}"),
            unit: Unit::Seconds,
            aspect: MetricCategory::Pods,
            fitted: None,
            act: None,
            measured: measured.collect(),
            simulated: simulated.collect(),
        }
    };
    (0..count).map(row).collect()
}

#[test]
fn too_wide_a_simulated_distribution_fails_the_coverage_check_and_if_extreme_each_metric() {
    let (true_model, wide, endless) = (
        test_metrics(&synthetic_samples(1.0, 20)),
        test_metrics(&synthetic_samples(2.5, 20)),
        test_metrics(&synthetic_samples(10.0, 20)),
    );
    assert!(true_model.figures.iter().all(|row| row.verdict == MetricVerdict::Fits));
    assert!(true_model.coverage.iter().all(|test| test.fits), "{:?}", true_model.coverage);
    // A simulated distribution that is 2.5 times too wide fits each metric. Only the coverage test detects it.
    assert!(wide.figures.iter().all(|row| row.verdict == MetricVerdict::Fits));
    let half = wide.coverage.iter().find(|test| test.percent == 50).expect("the interval's coverage is tested");
    assert!(!half.fits && half.p_many < FAMILY_ERROR && half.p_few > 0.5, "{half:?}");
    assert!(endless.figures.iter().all(|row| row.verdict == MetricVerdict::TooWide));
}

#[test]
fn too_narrow_a_simulated_distribution_fails_the_coverage_check() {
    let narrow = test_metrics(&synthetic_samples(0.3, 20));
    let most = narrow.coverage.iter().find(|test| test.percent == 90).expect("the interval's coverage is tested");
    assert!(!most.fits && most.p_few < FAMILY_ERROR, "{most:?}");
}

/// Synthetic metrics whose measurements are `delay_secs` seconds behind a simulated timer that varies by less than 1
/// ms.
fn samples_with_late_timers(delay_secs: f64) -> Vec<MetricSamples> {
    let mut samples = synthetic_samples(1.0, 20);
    for sample in &mut samples {
        sample.simulated = (0..400).map(|seed| Some(7.0 + f64::from(seed % 4) / 4000.0)).collect();
        sample.measured.iter_mut().for_each(|measured| measured.value = Some(7.0 + delay_secs));
    }
    samples
}

#[test]
fn deviations_within_the_measurement_resolution_are_tolerated() {
    let within = test_metrics(&samples_with_late_timers(0.05));
    assert!(within.coverage.iter().all(|test| test.fits && test.inside == 0 && test.near == test.of), "{within:?}");
    let beyond = test_metrics(&samples_with_late_timers(0.06));
    assert!(beyond.coverage.iter().all(|test| !test.fits && test.near == 0), "{beyond:?}");
}

#[test]
fn metrics_measured_on_a_busy_host_or_used_for_calibration_are_shown_but_not_compared() {
    let mut samples = synthetic_samples(10.0, 2);
    samples[0].measured.iter_mut().for_each(|value| value.judged = false);
    samples[1].fitted = Some("a parameter");
    let judged = test_metrics(&samples);
    let verdicts: Vec<MetricVerdict> = judged.figures.iter().map(|row| row.verdict).collect();
    assert_eq!(verdicts, [MetricVerdict::NotJudged, MetricVerdict::Fitted]);
    assert!(judged.coverage.is_empty());
}

fn simulated_medians<const N: usize>(experiment: &str, params: &str, metric_names: [&str; N]) -> [f64; N] {
    let result = r#"{"load": {"counts": {"ok": 1, "refused": 0, "reset": 0, "timeout": 0}, "sent": 1},
        "members": {"m1": {"longest_ok_gap": [1.0, 0.0], "failed": 1, "failed_sent": [0.0, 1.0], "fail_after": 7}}}"#;
    let line = format!(r#"{{"experiment": "{experiment}", "params": {params}, "result": {result}}}"#);
    let found = compare_with_measurements(read("x", &line.replace('\n', " ")).expect("the measurements parse"), 60, 2);
    metric_names.map(|name| all_metrics(&found).find(|row| row.name == name).and_then(|row| row.median).expect(name))
}

fn rollout_params(prestop: u32, keepalive: bool, mode: &str) -> String {
    format!(
        r#"{{"rps": 200, "secs": 28, "replicas": 4, "mode": "{mode}", "keepalive": {keepalive}, "prestop": {prestop}}}"#
    )
}

#[test]
fn simulation_uses_the_parameters_recorded_with_each_measurement() {
    let slow = r#"{"rps": 50, "secs": 20, "replicas": 4, "keepalive": false, "pdb": "maxUnavailable:25%"}"#;
    let [ok] = simulated_medians("rollout", slow, ["ok"]);
    assert!((900.0..=1000.0).contains(&ok), "{ok} of 1000");
}

#[test]
fn a_false_flag_in_a_measurement_equals_an_absent_one() {
    let metrics = |key: &str, value: Option<bool>| {
        let has_key = |line: &Measurement| line.params.contains_key(key) && line.params.contains_key("version");
        let opens = |line: &Measurement| key == "staged" || line.params.get("keepalive") == Some(&false.into());
        let files = read_measurements(&["masters.jsonl", "rollout.jsonl"]);
        let mut line = files.into_iter().find(|line| has_key(line) && opens(line)).expect("a line has the flag");
        line.params.remove(key);
        line.params.extend(value.map(|value| (key.to_owned(), value.into())));
        all_metrics(&compare_with_measurements(vec![line], 2, 1)).count()
    };
    for key in ["staged", "ctflush"] {
        assert_eq!(metrics(key, Some(false)), metrics(key, None), "{key}");
        assert!(metrics(key, Some(true)) > metrics(key, None), "{key}");
    }
}

// On keep-alive connections, a real cluster refused 2 to 6 requests and black-holed none. On new connections, it
// refused 21 to 38 and black-holed 48 to 140.
#[test]
fn new_connections_lose_over_five_times_as_much_as_kept_alive_ones() {
    let names = ["refused", "cut", "black hole"];
    let kept = simulated_medians("rollout", &rollout_params(0, true, "abrupt"), names);
    let new = simulated_medians("rollout", &rollout_params(0, false, "abrupt"), names);
    assert!(kept[0] <= 10.0 && kept[2] == 0.0 && new[0] >= 15.0 && new[2] >= 40.0, "{kept:?} against {new:?}");
    assert!(kept.iter().sum::<f64>() * 5.0 < new.iter().sum::<f64>(), "{kept:?} against {new:?}");
}

#[test]
fn measurements_with_null_or_empty_fields_are_accepted() {
    let lines = [
        r#"{"experiment":"rollout","params":{},"result":{"load":null,"pods":null,"rollout_secs":null}}"#,
        r#"{"experiment":"rollout","params":{},"result":{"pods":[],"load":{}}}"#,
        r#"{"experiment":"rollout","params":{},"result":{"load":{"counts":{"ok":5,"strange":2},"first":{},"last":{}}}}"#,
        r#"{"experiment":"drainone","params":{},"result":{"drain":{"secs":null},"pods":[{"node":"w1"}]}}"#,
        r#"{"experiment":"upgradeworkers","params":{},"result":{"steps":[{"node":"w1","drain":null}]}}"#,
        r#"{"experiment":"masters","params":{},"result":{"api_bad":[],"etcd_leader_at_start":[]}}"#,
        r#"{"experiment":"nodekill","params":{},"result":{"notready":null,"endpoints":[]}}"#,
        r#"{"experiment":"leasekill","params":{},"result":{"failover_secs":null}}"#,
        r#"{"experiment":"etcdkill","params":{},"result":{"members":{"m1":{"fail_after":null,"longest_ok_gap":null}}}}"#,
        r#"{"experiment":"etcdkill","params":{},"result":{"members":{}}}"#,
        r#"{"experiment":"coredns","params":{},"result":{"fresh":null,"reused":null}}"#,
        r#"{"experiment":"etcdset","params":{},"result":{"gap_secs":null,"steps":[]}}"#,
    ];
    let found = compare_with_measurements(read("x", &lines.join("\n")).expect("the text is JSON"), 3, 2);
    assert_eq!(found.families.len(), CATALOG.len());
}

#[test]
fn invalid_experiment_parameters_are_reported_with_their_line() {
    let bad = [
        (r#"{"experiment":"rollout","params":{"prestopp":5},"result":{"pods":[]}}"#, "no parameter `prestopp`"),
        (r#"{"experiment":"rollout","params":{"mode":"rude"},"result":{"pods":[]}}"#, "`mode` cannot be \"rude\""),
        (r#"{"experiment":"drainone","params":{"pdb":"5"},"result":{"pods":[]}}"#, "`pdb` cannot be \"5\""),
        (r#"{"experiment":"drainone","params":{"node":"x"},"result":{"pods":[]}}"#, "`node` cannot be \"x\""),
        (
            r#"{"experiment":"leasekill","params":{"what":"etcd"},"result":{"failover_secs":1}}"#,
            "`what` cannot be \"etcd\"",
        ),
        (r#"{"experiment":"etcdset","params":{"replicas":5},"result":{"steps":[]}}"#, "simulated only with 3"),
        (r#"{"experiment":"etcdset","params":{"prestop":5},"result":{"steps":[]}}"#, "simulated only with 0"),
        (r#"{"experiment":"etcdset","params":{"etcd":"3.6.1"},"result":{"steps":[]}}"#, "only with \"3.4.16\""),
        (r#"{"experiment":"etcdset","params":{"kubelet":"1.30.0"},"result":{"steps":[]}}"#, "only with \"1.34.3\""),
        (r#"{"experiment":"coredns","params":{"retries":2},"result":{"exited":1}}"#, "simulated only with 0"),
        (r#"{"experiment":"etcdkil","result":{}}"#, "did you mean \"etcdkill\"?"),
        (
            r#"{"experiment":"rollout","params":{},"result":{"load":{"counts":{"ok":-1}}}}"#,
            "`result.load` cannot be read",
        ),
    ];
    let text: String = bad.iter().map(|(line, _)| format!("{line}\n")).collect();
    let lines = read("x.jsonl", &text).expect("the text is JSON");
    let Err(MeasurementErrors(mut problems)) = known_cases(lines.clone()) else { panic!("some lines are invalid") };
    // A line that is only unknown is reported once the invalid ones are gone.
    let unknown = lines.into_iter().filter_map(|line| known_cases(vec![line]).ok());
    problems.extend(unknown.flat_map(|(_, skipped)| skipped));
    problems.sort_by_key(|problem| (problem.place.len(), problem.place.clone()));
    assert_eq!(problems.len(), bad.len());
    for (number, (problem, (_, says))) in problems.iter().zip(bad).enumerate() {
        assert_eq!(problem.place, format!("x.jsonl:{}", number + 1));
        let told = format!("{}; {}", problem.what, problem.help);
        assert!(told.contains(says), "{told}");
    }
}

mod page {
    use super::{compare_with_measurements, read_measurements};
    use crate::common::assert_contains;
    use rollproof::internals::judge::test_metrics;
    use rollproof::internals::{
        ConfigResult, ExperimentResult, FidelityReport, PublishedResult, Repetition, TerminalStyle, Totals,
        fidelity_plot, fidelity_text,
    };
    use rollproof::to_json;

    /// A `rollproof fidelity` report of made-up values, so that it does not change with the simulator.
    fn synthetic_fidelity_report() -> FidelityReport {
        let mut samples = super::synthetic_samples(1.0, 3);
        samples[1].simulated.iter_mut().for_each(|value| *value = value.map(|value| value - 15.0));
        samples[2].measured.iter_mut().for_each(|value| value.judged = false);
        let judged = test_metrics(&samples);
        let repetition = |rep| Repetition { rep, place: format!("x.jsonl:{rep}"), load: Some(1.5), judged: true };
        let setting = ConfigResult {
            params: "mode abrupt, replicas 4".to_owned(),
            repetitions: (0..3).map(repetition).collect(),
            rows: judged.figures,
        };
        FidelityReport {
            schema: 1,
            model_version: "1",
            seeds: 400,
            fits: false,
            first: Some("rollout: \"row 1\" is elsewhere than measured (mode abrupt, replicas 4)".to_owned()),
            rows: Totals { judged: 2, fit: 1, off: 1, not_judged: 1, ..Totals::default() },
            coverage: judged.coverage,
            families: vec![ExperimentResult { name: "rollout", about: "A rolling restart.", settings: vec![setting] }],
            public_cases: vec![PublishedResult {
                name: "a process that ignores SIGTERM".to_owned(),
                expected: "killed after 30 s".to_owned(),
                source: "Kubernetes documentation, \"Pod Lifecycle\"".to_owned(),
                simulated: "30.0 s".to_owned(),
                asked: "29 to 31 s".to_owned(),
                fits: true,
            }],
        }
    }

    #[test]
    fn fidelity_report_matches_its_snapshot() {
        let page = fidelity_text::render(&synthetic_fidelity_report(), false);
        insta::assert_snapshot!(page);
        let colored = fidelity_text::render(&synthetic_fidelity_report(), true);
        assert!(colored.contains("\u{1b}[") && colored.len() > page.len());
        let small = fidelity_text::render(&synthetic_fidelity_report(), TerminalStyle { color: false, columns: 60 });
        assert!(small.lines().all(|line| line.chars().count() <= 60) && !small.contains('…'), "{small}");
    }

    #[test]
    fn fidelity_json_keeps_its_stable_keys() {
        let found = compare_with_measurements(read_measurements(&["leasekill.jsonl"]), 20, 1);
        let value: serde_json::Value = serde_json::from_str(&to_json(&found)).expect("the text is JSON");
        let keys =
            |value: &serde_json::Value| value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>();
        let mut all =
            vec!["schema", "model_version", "seeds", "fits", "first", "rows", "coverage", "families", "public_cases"];
        all.sort_unstable();
        assert_eq!(keys(&value), all);
        let row = &value["families"][0]["settings"][0]["rows"][0];
        assert_eq!(
            (&row["name"], &row["unit"], &row["verdict"]),
            (&"fail-over".into(), &"seconds".into(), &"fits".into())
        );
        assert_eq!((row["measured"].as_array().map(Vec::len), &row["judged"][3]), (Some(5), &false.into()));
    }

    #[test]
    fn fidelity_plot_has_its_result_in_the_title_and_is_deterministic() {
        let found = compare_with_measurements(read_measurements(&["leasekill.jsonl"]), 20, 1);
        let svg = fidelity_plot::draw(&found.families[0]).svg().expect("the chart renders");
        assert_contains(&svg, "leasekill: simulation fits the measurements for all 2 metrics");
        assert_contains(&svg, "fail-over");
        assert_eq!(svg, fidelity_plot::draw(&found.families[0]).svg().expect("the chart renders"));
        assert!(fidelity_plot::draw(&found.families[0]).png().expect("the chart renders").starts_with(b"\x89PNG"));
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    // `.ci/soak fidelity` repeats the comparison with the default of 1,000 seeds.
    #[test]
    fn every_experiment_keeps_its_number_of_metrics_that_fit() {
        /// With 100 seeds, sampling noise alone makes one metric of `rollout` too wide.
        const SEEDS: u64 = 300;
        const VERDICTS: [MetricVerdict; 3] = [MetricVerdict::Fits, MetricVerdict::Fitted, MetricVerdict::NotJudged];
        // The metrics that fit, that calibrated a parameter, and that were measured only on an overloaded host.
        let pinned = [
            ("etcdkill", [20, 4, 0]),
            ("leasekill", [2, 0, 0]),
            ("masters", [72, 4, 26]),
            ("nodekill", [42, 0, 0]),
            ("rollout", [158, 64, 21]),
            ("drainone", [84, 6, 0]),
            ("coredns", [14, 0, 0]),
            ("upgradeworkers", [74, 6, 0]),
            ("etcdset", [10, 0, 0]),
        ];
        let all = read_measurements(&bundled().map(|(name, _)| name).collect::<Vec<_>>());
        let report = compare_with_measurements(all, SEEDS, 0);
        let counts = report.families.iter().map(|family| {
            let metrics = || family.settings.iter().flat_map(|setting| &setting.rows);
            (family.name, VERDICTS.map(|verdict| metrics().filter(|row| row.verdict == verdict).count()))
        });
        assert_eq!(counts.collect::<Vec<_>>(), pinned, "{:?}", report.first);
        assert!(report.fits, "{:?}", report.first);
    }

    #[test]
    fn measurements_with_tripled_times_fail_the_fidelity_check_in_every_experiment() {
        for (name, _) in bundled() {
            let mut late = read_measurements(&[name]);
            for line in &mut late {
                line.result.iter_mut().for_each(|(key, value)| triple_measured_durations(value, key));
            }
            let is_rejected = |seeds| {
                let report = compare_with_measurements(late.clone(), seeds, 0);
                !report.fits && all_metrics(&report).any(|row| row.verdict == MetricVerdict::Off)
            };
            // An experiment with few measurements may need more seeds to reach a significant p-value.
            assert!(is_rejected(SEEDS_PER_CONFIGURATION) || is_rejected(scaled(200, 600)), "{name}");
        }
    }

    #[test]
    fn swapped_loss_causes_are_rejected_by_the_affected_metrics() {
        let honest = compare_with_measurements(read_measurements(&["drainone.jsonl"]), 200, 0);
        let mut wrong = read_measurements(&["drainone.jsonl"]);
        wrong.iter_mut().for_each(|line| swap_measured_request_outcomes(line, "refused", "timeout"));
        let wrong = compare_with_measurements(wrong, 200, 0);
        for name in ["refused", "black hole"] {
            let (before, after) = (min_p_value(&honest, name), min_p_value(&wrong, name));
            assert!(before > 1e-4 && after < 1e-6, "{name}: {before} before, {after} after");
        }
        let mut wrong = read_measurements(&["rollout.jsonl"]);
        wrong.iter_mut().for_each(|line| swap_measured_request_outcomes(line, "refused", "reset"));
        assert!(!compare_with_measurements(wrong, 200, 0).fits);
    }

    #[test]
    fn threads_and_the_order_of_experiments_change_nothing() {
        let all = || read_measurements(&["rollout.jsonl", "leasekill.jsonl"]);
        let mut turned = all();
        turned.reverse();
        turned.sort_by_key(|line| line.experiment != "rollout");
        let one = compare_with_measurements(all(), 20, 1);
        assert_eq!(one, compare_with_measurements(all(), 20, 3));
        let names = |found: &FidelityReport| found.families.iter().map(|family| family.name).collect::<Vec<_>>();
        assert_eq!(names(&one), names(&compare_with_measurements(turned, 20, 2)));
    }

    // On a real cluster, etcd writes paused for 1.05 to 1.59 s after SIGKILL of the leader, and 0.04 to 0.07 s after
    // SIGTERM. `model/probes.rs` tests the effect of pre-vote.
    #[test]
    fn etcd_leader_outage_after_sigterm_is_a_twentieth_of_that_after_sigkill() {
        let names = ["longest gap", "puts failed"];
        let kill = simulated_medians("etcdkill", r#"{"sig": "kill"}"#, names);
        let term = simulated_medians("etcdkill", r#"{"sig": "term"}"#, names);
        assert!((1.0..1.6).contains(&kill[0]) && (40.0..80.0).contains(&kill[1]), "{kill:?}");
        assert!((0.02..0.08).contains(&term[0]) && term[1] <= 1.0, "{term:?}");
    }

    #[test]
    fn fidelity_report_fits_80_columns_without_truncation() {
        let all =
            read_measurements(&rollproof::internals::fidelity::bundled().map(|(name, _)| name).collect::<Vec<_>>());
        let page = rollproof::internals::fidelity_text::render(&compare_with_measurements(all, 20, 0), false);
        assert!(page.lines().all(|line| line.chars().count() <= 80), "{page}");
        assert!(!page.contains('…'), "no line is truncated:\n{page}");
    }

    // On a real cluster, 2 to 29 requests were reset if the process exited immediately, and 0 to 5 if it finished them
    // first. Equally many were refused.
    #[test]
    fn graceful_exit_resets_fewer_requests_but_refuses_as_many() {
        let names = ["refused", "cut"];
        let abrupt = simulated_medians("rollout", &rollout_params(0, false, "abrupt"), names);
        let graceful = simulated_medians("rollout", &rollout_params(0, false, "graceful"), names);
        assert!(abrupt[1] >= 1.5 * graceful[1] && abrupt[1] >= 2.0, "{abrupt:?} against {graceful:?}");
        assert!((graceful[0] / abrupt[0] - 1.0).abs() < 0.35, "{abrupt:?} against {graceful:?}");
    }

    // Without a preStop hook, a real cluster refused 21 to 38 requests and black-holed 48 to 140; with a 5 s hook, none.
    #[test]
    fn five_second_prestop_hook_prevents_loss_in_a_rolling_restart() {
        let names = ["ok", "refused", "black hole"];
        let [ok, refused, hole] = simulated_medians("rollout", &rollout_params(0, false, "abrupt"), names);
        assert!((15.0..=40.0).contains(&refused) && (40.0..=150.0).contains(&hole) && ok < 5550.0);
        assert_eq!(simulated_medians("rollout", &rollout_params(5, false, "abrupt"), names), [5600.0, 0.0, 0.0]);
    }
}
