//! Progressive delivery: how Argo Rollouts, Flagger and a Service switch handle healthy and faulty versions.
//!
//! A version that never becomes Ready leaves the availability that the rollout guarantees. Flagger rolls back after
//! interval x threshold, and Argo aborts once more measurements have failed than its limit allows.

use rollproof::extend::Time;
use rollproof::internals::{Fact, FinishedRun, LossCause, RolloutStage, scenario};
use rollproof::{Scenario, Span};

use crate::common::{self, client_pool_toml, finished, parse};

/// A scenario without an upgrade: ten `web` pods, 200 requests per second on new connections, and a rollout.
fn scenario_text(rollout: &str, app: &str) -> String {
    let client_pool = client_pool_toml(2);
    format!(
        r#"
schema = 1
cluster.version = {{ from = "1.30.2", to = "1.30.2" }}
strategy = {{ name = "none" }}
objective = {{ max_lost = "any", max_exposed = "any" }}
limits = {{ horizon = "40m" }}

[[node_pool]]
name = "workers"
count = 5

{client_pool}

[app.web]
replicas = 10
readiness = {{ period = "1s", failure_threshold = 1 }}
pre_stop = "10s"
on_sigterm = "drain"
{app}

[app.web.traffic.users]
from = "pool:clients"
rps = 200

{rollout}
"#
    )
}

fn rollout_scenario(rollout_toml: &str, app_toml: &str) -> Scenario {
    parse("delivery", &scenario_text(rollout_toml, app_toml), &[])
}

fn run_rollout(rollout_toml: &str, app_toml: &str) -> FinishedRun {
    finished(&rollout_scenario(rollout_toml, app_toml), 1, true)
}

fn rollout_stages(finished: &FinishedRun) -> Vec<(Time, RolloutStage, u32)> {
    let trace = finished.trace.as_ref().expect("a trace was requested");
    let stage = |record: &rollproof::internals::ObservedEvent| match record.fact {
        Fact::RolloutIs { stage, percent, .. } => Some((record.at, stage, percent)),
        _ => None,
    };
    trace.records.iter().filter_map(stage).collect()
}

fn time_of_stage(finished: &FinishedRun, wanted: RolloutStage) -> Option<Time> {
    rollout_stages(finished).into_iter().find(|(_, stage, _)| *stage == wanted).map(|(at, _, _)| at)
}

fn canary_weights(finished: &FinishedRun) -> Vec<u32> {
    let weighted = rollout_stages(finished).into_iter().filter(|(_, stage, _)| *stage == RolloutStage::Weighted);
    weighted.map(|(_, _, percent)| percent).collect()
}

fn lost_requests(finished: &FinishedRun, loss: LossCause) -> u64 {
    finished.outcome.requests.by_cause.get(loss.name()).copied().unwrap_or_default()
}

fn rollout_toml_table(name: &str, extra_toml: &str) -> String {
    format!("[[rollout]]\napp = \"web\"\nat = \"2m\"\ntool = \"{name}\"\n{extra_toml}\n")
}

const HALF_OF_REQUESTS_FAIL_TOML: &str = "flaw = { errors = \"50%\" }";
const NEVER_READY_VERSION_TOML: &str = "flaw = { never_ready = true }";

/// Source: kubernetes `pkg/controller/deployment/rolling.go`; progressDeadlineSeconds only sets a condition.
#[test]
fn never_ready_deployment_update_keeps_75_percent_of_replicas() {
    let finished = run_rollout("", &format!("{NEVER_READY_VERSION_TOML}\nrestart_at = \"2m\""));
    assert_eq!(finished.outcome.pods.min_ready["web"], 8, "10 - floor(25 % of 10)");
    assert_eq!(finished.outcome.requests.lost, 0);
}

/// Source: flagger `pkg/controller/scheduler.go`: each tick with a failed check counts one failure, and the tick that
/// finds the threshold reached rolls back.
#[test]
fn flagger_rolls_back_after_interval_times_threshold() {
    for (interval, threshold) in [(60, 1), (30, 3), (10, 2)] {
        let settings = format!("interval = \"{interval}s\"\nthreshold = {threshold}\nwindow = \"10s\"");
        let finished = run_rollout(&rollout_toml_table("flagger", &settings), HALF_OF_REQUESTS_FAIL_TOML);
        let weighted = time_of_stage(&finished, RolloutStage::Weighted).expect("the canary gets its first weight");
        let first_failed = weighted + Span::secs(interval);
        let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("the rollout is rolled back");
        assert_eq!(aborted.since(first_failed), Span::secs(interval) * threshold);
        assert_eq!(canary_weights(&finished), [10]);
        // Until the rollback, the canary gets 10% of 200 requests per second and fails half: 10 errors per second.
        let expected_errors = 10.0 * (interval * (1 + threshold)) as f64;
        let errors = lost_requests(&finished, LossCause::ServerError) as f64;
        assert!(
            (errors - expected_errors).abs() < 6.0 * expected_errors.sqrt() + 60.0,
            "{errors} errors, expected about {expected_errors}"
        );
        assert!(finished.outcome.upgrade.remarks.iter().any(|it| it.text.contains("Flagger is rolling back web")));
    }
}

/// Source: argo-rollouts `analysis/analysis.go`, `assessMetricStatus`: failed > failureLimit.
#[test]
fn argo_aborts_when_failed_measurements_exceed_the_limit() {
    for limit in [0, 1, 3] {
        let steps = "steps = \"weight 20, pause 1m, analysis, weight 60, pause 1m\"\nrouter = \"mesh\"";
        let more = format!("{steps}\ninterval = \"20s\"\ncount = 6\nfailure_limit = {limit}");
        let finished = run_rollout(&rollout_toml_table("argo-canary", &more), HALF_OF_REQUESTS_FAIL_TOML);
        let weighted = time_of_stage(&finished, RolloutStage::Weighted).expect("the canary gets its first weight");
        let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("the rollout aborts");
        let first = weighted + Span::mins(1);
        let late = aborted.since(first + Span::secs(20) * limit);
        assert!(late < Span::secs(1), "limit {limit}: aborted {late:?} after the measurement");
        assert_eq!(canary_weights(&finished), [20]);
        assert_eq!(time_of_stage(&finished, RolloutStage::Completed), None);
    }
}

#[test]
fn an_argo_rollout_completes_if_its_analysis_stays_within_the_failure_limit() {
    let more = "steps = \"weight 20, pause 1m, analysis\"\nrouter = \"mesh\"\ninterval = \"20s\"\ncount = 3\n\
                failure_limit = 3";
    let finished = run_rollout(&rollout_toml_table("argo-canary", more), HALF_OF_REQUESTS_FAIL_TOML);
    assert_eq!(canary_weights(&finished), [20, 100]);
    assert!(time_of_stage(&finished, RolloutStage::Completed).is_some());
}

/// Source: argo-rollouts docs/features/scaledown-aborted-rs.md: 30 s after an abort, with a router.
#[test]
fn an_aborted_argo_canary_with_a_router_is_scaled_down_thirty_seconds_later() {
    let more = "steps = \"weight 20, pause 1m, analysis\"\nrouter = \"mesh\"";
    let finished = run_rollout(&rollout_toml_table("argo-canary", more), HALF_OF_REQUESTS_FAIL_TOML);
    let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("the rollout aborts");
    let trace = finished.trace.as_ref().expect("a trace was requested");
    let deleted = |record: &&rollproof::internals::ObservedEvent| {
        matches!(record.fact, Fact::PodDeleting { .. }) && record.at > aborted
    };
    let first = trace.records.iter().find(deleted).expect("the canary pods are deleted").at;
    let after = first.since(aborted);
    assert!(after >= Span::secs(30) && after < Span::secs(31), "{after:?}");
    assert_eq!(finished.outcome.requests.lost, lost_requests(&finished, LossCause::ServerError));
}

/// Source: argo-rollouts `utils/replicaset/canary.go`: without a traffic router, a weight is a share of the pods,
/// within maxSurge 25% and maxUnavailable 25%.
#[test]
fn without_a_router_argo_sets_weights_by_pod_count_and_keeps_most_pods_ready() {
    let finished =
        run_rollout(&rollout_toml_table("argo-canary", "steps = \"weight 20, pause 1m, weight 50, pause 1m\""), "");
    assert_eq!(canary_weights(&finished), [20, 50, 100]);
    assert!(time_of_stage(&finished, RolloutStage::Completed).is_some());
    assert!(finished.outcome.pods.min_ready["web"] >= 8, "{:?}", finished.outcome.pods.min_ready);
    assert_eq!(finished.outcome.requests.lost, 0);
}

#[test]
fn an_argo_canary_that_is_never_ready_is_degraded_at_its_deadline_and_loses_nothing() {
    let finished = run_rollout(&rollout_toml_table("argo-canary", "router = \"mesh\""), NEVER_READY_VERSION_TOML);
    let late = time_of_stage(&finished, RolloutStage::Late).expect("the progress deadline passes");
    let began = time_of_stage(&finished, RolloutStage::Began).expect("the rollout starts");
    assert!(late.since(began) < Span::secs(602), "{:?}", late.since(began));
    assert_eq!((canary_weights(&finished), finished.outcome.requests.lost), (vec![], 0));
    assert_eq!(time_of_stage(&finished, RolloutStage::Aborted), None, "progressDeadlineAbort is false");
    let aborts = run_rollout(
        &rollout_toml_table("argo-canary", "router = \"mesh\"\nprogress_deadline_abort = true"),
        NEVER_READY_VERSION_TOML,
    );
    assert!(time_of_stage(&aborts, RolloutStage::Aborted).is_some());
}

/// Source: flagger docs/gitbook/usage/how-it-works.md: fastest promotion interval x (maxWeight / stepWeight).
#[test]
fn flagger_promotes_a_healthy_version_after_one_interval_per_weight_step() {
    let finished = run_rollout(&rollout_toml_table("flagger", ""), "");
    let weighted = time_of_stage(&finished, RolloutStage::Weighted).expect("the canary gets its first weight");
    let promoted = time_of_stage(&finished, RolloutStage::Promoted).expect("the rollout is promoted");
    assert_eq!(promoted.since(weighted), Span::mins(5));
    assert_eq!(canary_weights(&finished), [10, 20, 30, 40, 50, 0]);
    assert!(time_of_stage(&finished, RolloutStage::Completed).is_some());
    assert_eq!(finished.outcome.requests.lost, 0);
}

#[test]
fn flagger_rolls_a_canary_that_is_never_ready_back_at_its_deadline() {
    let finished = run_rollout(&rollout_toml_table("flagger", ""), NEVER_READY_VERSION_TOML);
    let began = time_of_stage(&finished, RolloutStage::Began).expect("the rollout starts");
    let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("the rollout is rolled back");
    let after = aborted.since(began);
    assert!(after >= Span::mins(10) && after <= Span::mins(12), "{after:?}");
    assert_eq!(finished.outcome.requests.lost, 0);
}

/// Source: argo-rollouts `utils/analysis/helpers.go`, `ValidateMetric`: more than one measurement needs an interval.
#[test]
fn analysis_interval_under_one_second_is_rejected() {
    for (name, more, said) in [
        ("argo-canary", "background = true", "`background` requires a non-zero `interval`"),
        ("argo-canary", "interval = \"20ms\"", "at least 1s"),
        ("argo-blue-green", "interval = \"20ms\"", "at least 1s"),
        ("service-switch", "interval = \"999ms\"", "at least 1s"),
    ] {
        let refused = scenario::parse("delivery", &scenario_text(&rollout_toml_table(name, more), ""), &[], None).err();
        let refused = refused.unwrap_or_else(|| panic!("{name} takes {more}")).to_string();
        assert!(refused.contains(said), "{refused}");
    }
}

/// Source: argo-rollouts `utils/conditions/conditions.go`: the end of a pause counts as progress, and so does each new
/// pod.
#[test]
fn progress_deadline_is_reset_by_pauses_and_new_ready_pods() {
    let aborts = "progress_deadline = \"5m\"\nprogress_deadline_abort = true";
    let steps = "steps = \"weight 20, pause 12m, weight 60\"\nrouter = \"mesh\"";
    let canary = run_rollout(&rollout_toml_table("argo-canary", &format!("{steps}\n{aborts}")), "");
    assert_eq!(time_of_stage(&canary, RolloutStage::Aborted), None, "{:?}", canary.outcome.upgrade.remarks);
    assert!(time_of_stage(&canary, RolloutStage::Completed).is_some());
    // With this setting, the new pods become Ready over 90 s, but less than 30 s apart.
    let slow_start_up = "start_up = { uniform = [\"5s\", \"90s\"] }";
    let aborts = "progress_deadline = \"40s\"\nprogress_deadline_abort = true";
    let switch = run_rollout(&rollout_toml_table("argo-blue-green", aborts), slow_start_up);
    let (began, switched) =
        (time_of_stage(&switch, RolloutStage::Began), time_of_stage(&switch, RolloutStage::Weighted));
    let took = switched.expect("traffic is switched").since(began.expect("the rollout starts"));
    assert!(took > Span::secs(50), "{took:?}");
}

/// Source: argo-rollouts `rollout/trafficrouting.go`, `reconcileTrafficRouting`; scaledown-aborted-rs.md.
#[test]
fn abort_shifts_traffic_back_as_the_stable_replica_set_scales_up() {
    let steps = "steps = \"weight 80, pause 1m, analysis\"\nrouter = \"mesh\"\ndynamic_stable_scale = true";
    let finished = run_rollout(
        &rollout_toml_table("argo-canary", steps),
        &format!("{HALF_OF_REQUESTS_FAIL_TOML}\nstart_up = {{ uniform = [\"5s\", \"60s\"] }}"),
    );
    let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("the rollout aborts");
    let back: Vec<(Time, RolloutStage, u32)> = rollout_stages(&finished)
        .into_iter()
        .filter(|(at, stage, _)| *stage == RolloutStage::Weighted && *at > aborted)
        .collect();
    let weights: Vec<u32> = back.iter().map(|(_, _, percent)| *percent).collect();
    assert!(weights.len() > 2 && weights.is_sorted_by(|one, next| one > next), "{weights:?}");
    assert_eq!(weights.last(), Some(&0));
    assert!(back[0].0.since(aborted) > Span::secs(5), "traffic waits for the first stable pod to start");
    assert_eq!(final_pod_count(&finished), 10);
}

/// The number of pods at the end of the run. The ten initial pods have no binding event in the trace.
fn final_pod_count(finished: &FinishedRun) -> usize {
    let trace = finished.trace.as_ref().expect("a trace was requested");
    let count = |of: fn(&Fact) -> bool| trace.records.iter().filter(|record| of(&record.fact)).count();
    10 + count(|fact| matches!(fact, Fact::PodBound { .. })) - count(|fact| matches!(fact, Fact::PodDeleting { .. }))
}

/// Source: flagger `pkg/controller/scheduler.go`, `rollback` (`ScaleToZero`); argo-rollouts `rollout/bluegreen.go`,
/// `reconcileBlueGreenReplicaSets`: an aborted version's ReplicaSet is scaled down after abortScaleDownDelaySeconds.
#[test]
fn a_version_that_was_rolled_back_has_no_pods_in_the_end() {
    let deadline = "progress_deadline = \"1m\"\nprogress_deadline_abort = true";
    for (name, more, app) in [
        ("flagger", "", HALF_OF_REQUESTS_FAIL_TOML),
        ("flagger", "progress_deadline = \"1m\"", NEVER_READY_VERSION_TOML),
        ("argo-blue-green", "post_analysis = true", HALF_OF_REQUESTS_FAIL_TOML),
        ("argo-blue-green", deadline, NEVER_READY_VERSION_TOML),
        ("argo-canary", deadline, NEVER_READY_VERSION_TOML),
        ("service-switch", "", HALF_OF_REQUESTS_FAIL_TOML),
    ] {
        let finished = run_rollout(&rollout_toml_table(name, more), app);
        assert!(time_of_stage(&finished, RolloutStage::Aborted).is_some(), "{name} {more}");
        // Only the ten pods of the old version remain.
        assert_eq!(final_pod_count(&finished), 10, "{name} {more}: {:?}", rollout_stages(&finished));
    }
}

#[test]
fn flagger_stops_a_version_that_is_too_slow() {
    let slow = "latency = \"50ms\"\nflaw = { slower = 20 }";
    let finished = run_rollout(&rollout_toml_table("flagger", ""), slow);
    assert!(time_of_stage(&finished, RolloutStage::Aborted).is_some());
    assert_eq!(canary_weights(&finished), [10]);
}

/// Source: argo-rollouts docs/features/bluegreen.md: the old ReplicaSet stays for scaleDownDelaySeconds, 30.
#[test]
fn a_blue_green_switch_moves_all_traffic_at_once_and_loses_no_requests() {
    let finished = run_rollout(&rollout_toml_table("argo-blue-green", ""), "");
    let switched = time_of_stage(&finished, RolloutStage::Weighted).expect("traffic is switched");
    let completed = time_of_stage(&finished, RolloutStage::Completed).expect("the rollout completes");
    let kept = completed.since(switched);
    assert!(kept >= Span::secs(30) && kept < Span::secs(31), "{kept:?}");
    assert_eq!((canary_weights(&finished), finished.outcome.requests.lost), (vec![100], 0));
}

#[test]
fn service_is_switched_back_if_the_new_version_returns_errors() {
    let finished = run_rollout(&rollout_toml_table("service-switch", ""), HALF_OF_REQUESTS_FAIL_TOML);
    let switched = time_of_stage(&finished, RolloutStage::Weighted).expect("traffic is switched");
    let aborted = time_of_stage(&finished, RolloutStage::Aborted).expect("traffic is switched back");
    // The abort comes within one metric window of the switch.
    assert!(aborted.since(switched) < Span::secs(61), "{:?}", aborted.since(switched));
    // Half of 200 requests per second fail, for one minute.
    let errors = lost_requests(&finished, LossCause::ServerError);
    assert!(errors.abs_diff(6_000) < 600, "{errors}");
    assert_eq!(finished.outcome.requests.lost, errors);
}

#[test]
fn unpromoted_blue_green_preview_gets_no_traffic() {
    let finished =
        run_rollout(&rollout_toml_table("argo-blue-green", "auto_promotion = false"), HALF_OF_REQUESTS_FAIL_TOML);
    assert_eq!((canary_weights(&finished), finished.outcome.requests.lost), (vec![], 0));
}

/// A canary rollout that overlaps with node drains must keep track of its ReplicaSets and not deadlock.
#[test]
fn canary_rollout_completes_during_a_node_upgrade() {
    let text = rollout_toml_table("flagger", "interval = \"30s\"");
    let mut upgrade = scenario::resolved(&rollout_scenario(&text, "")).to_owned();
    upgrade = upgrade.replace("to = \"1.30.2\"", "to = \"1.30.3\"");
    let scenario = parse("both", &upgrade, &["strategy={name = \"kops\"}"]);
    let finished = finished(&scenario, 1, true);
    assert!(time_of_stage(&finished, RolloutStage::Completed).is_some(), "{:?}", rollout_stages(&finished));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn aggregated_and_per_request_traffic_models_agree_on_server_errors() {
        let of = |mode: &str| {
            let text =
                scenario::resolved(&rollout_scenario(&rollout_toml_table("flagger", ""), HALF_OF_REQUESTS_FAIL_TOML))
                    .to_owned();
            let scenario = parse("mode", &text, &[&format!("app.web.traffic.users.mode=\"{mode}\"")]);
            let outcome = common::run(&scenario, 3);
            (outcome.requests.lost as f64, outcome.requests.expected_lost)
        };
        let (interval_mode, per_request_mode) = (of("interval"), of("per-request"));
        // Arrivals are random in per-request mode, so its expected loss may differ by 3% from that of interval mode.
        assert!(
            (interval_mode.1 - per_request_mode.1).abs() < 0.03 * interval_mode.1,
            "{interval_mode:?} {per_request_mode:?}"
        );
        for (lost, expected) in [interval_mode, per_request_mode] {
            assert!((lost - expected).abs() < 5.0 * expected.sqrt(), "{lost} of {expected}");
        }
    }
}
