//! Every shipped scenario behaves as its opening comment says, over several seeds.

use std::collections::BTreeSet;

use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{load, load_with_strategy, run, scenario_names_on_disk};

const SEED_RANGE: std::ops::RangeInclusive<u64> = 1..=10;

/// Runs a scenario from `scenarios/` with overrides, once for each seed in `SEED_RANGE`.
fn run_shipped_on_all_seeds(name: &str, overrides: &[&str]) -> Vec<Outcome> {
    let scenario = load(name, overrides);
    SEED_RANGE.map(|seed| run(&scenario, seed)).collect()
}

fn violated_invariants(outcome: &Outcome) -> BTreeSet<&str> {
    outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect()
}

fn loss_causes(outcomes: &[Outcome]) -> BTreeSet<&str> {
    outcomes.iter().flat_map(|outcome| outcome.requests.by_cause.keys().map(String::as_str)).collect()
}

fn assert_completed(outcomes: &[Outcome]) {
    for outcome in outcomes {
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "seed {}", outcome.seed);
    }
}

#[test]
fn each_shipped_scenario_is_tested_here() {
    let own = include_str!("shipped.rs");
    for name in scenario_names_on_disk().into_iter().filter(|name| !name.contains('/')) {
        assert!(own.contains(&format!("run_shipped_on_all_seeds(\"{name}\"")), "{name} has no test in this file");
    }
}

#[test]
fn custom_upgrade_plan_loses_no_requests() {
    let outcomes = run_shipped_on_all_seeds("own-plan", &[]);
    assert_completed(&outcomes);
    assert!(outcomes.iter().all(|outcome| outcome.verdict == Verdict::Holds && outcome.requests.lost == 0));
}

#[test]
fn reference_upgrade_loses_no_requests_and_keeps_two_etcd_members() {
    for outcome in run_shipped_on_all_seeds("book-ch18", &[]) {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "seed {}", outcome.seed);
        assert_eq!(outcome.requests.exposed_s, 0.0, "seed {}", outcome.seed);
        assert!(outcome.etcd.is_some_and(|etcd| etcd.min_members == 2));
    }
}

/// A Classic ELB retries on another instance, so only the requests in flight through a terminated node are lost.
#[test]
fn clients_behind_a_classic_elb_lose_almost_no_requests() {
    let found = run_shipped_on_all_seeds("book-ch18-external", &[]);
    assert_completed(&found);
    for outcome in &found {
        let (new, kept) = (&outcome.requests.by_client["web/new"], &outcome.requests.by_client["web/kept"]);
        assert!(new.lost <= 3 && new.exposed_s < 0.1, "seed {}: {new:?}", outcome.seed);
        assert!(kept.lost <= 20, "seed {}: {}", outcome.seed, kept.lost);
    }
}

#[test]
fn external_clients_lose_requests_to_terminated_nodes_behind_an_nlb() {
    let found = run_shipped_on_all_seeds("book-ch18-external", &["app.web.load_balancer=\"nlb\""]);
    assert_completed(&found);
    let exposed = found.iter().filter(|outcome| outcome.requests.exposed_s > 1.0).count();
    assert!(exposed * 10 >= found.len() * 8, "only {exposed} upgrades put requests at risk; expected at least 80%");
    let lost: u64 = found.iter().map(|outcome| outcome.requests.by_client["web/new"].lost).sum();
    assert!(lost > 100 * found.len() as u64, "{lost} new connections lost");
    assert_eq!(loss_causes(&found), BTreeSet::from(["black-hole"]), "a terminated instance never responds");
}

#[test]
fn book_manifest_deployment_resets_connections_at_sigkill() {
    let outcomes = run_shipped_on_all_seeds("book-ch18-manifest", &[]);
    assert_completed(&outcomes);
    for outcome in &outcomes {
        assert!(violated_invariants(outcome).contains("no-exposure"), "seed {}", outcome.seed);
        assert!(
            outcome.pods.min_ready["sleep"] <= 2,
            "nothing prevents two simultaneous evictions, seed {}",
            outcome.seed
        );
        let drains = outcome.upgrade.steps.iter().filter(|step| step.phase == "draining");
        let longest = drains.filter_map(|step| Some(step.end_s? - step.start_s)).fold(0.0, f64::max);
        assert!(longest >= 30.0, "a drain takes the full grace period, seed {}: {longest}", outcome.seed);
    }
    // Besides resets, `no-endpoint` losses are allowed: if all four pods are on one node, its drain leaves the Service
    // without endpoints until replacements are Ready.
    let causes = loss_causes(&outcomes);
    assert!(causes.contains("reset") && causes.is_subset(&BTreeSet::from(["reset", "no-endpoint"])), "{causes:?}");
}

#[test]
fn replicas_on_one_node_go_down_together() {
    for outcome in run_shipped_on_all_seeds("all-on-one-node", &[]) {
        assert_eq!(outcome.pods.min_ready["web"], 0, "seed {}", outcome.seed);
        assert!(outcome.requests.by_cause.contains_key("no-endpoint"), "seed {}", outcome.seed);
        assert!(outcome.requests.longest_outage_s > 3.0, "seed {}", outcome.seed);
    }
}

#[test]
fn five_control_plane_nodes_keep_etcd_tolerance_and_lose_no_requests() {
    for outcome in run_shipped_on_all_seeds("five-masters", &[]) {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "seed {}", outcome.seed);
        assert!(outcome.etcd.is_some_and(|etcd| etcd.min_margin == 1 && etcd.min_members == 4));
    }
}

/// Only about one run in 100,000 loses quorum. `tests/command/rare.rs` tests how that is estimated.
#[test]
fn rare_etcd_crashes_do_no_harm_in_typical_runs() {
    for outcome in run_shipped_on_all_seeds("rare-quorum", &[]) {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "seed {}", outcome.seed);
        assert!(outcome.etcd.is_some_and(|etcd| etcd.min_margin >= 0 && etcd.quorum_breaks == 0));
    }
}

#[test]
fn measured_cluster_loses_few_requests_and_degrades_the_api_briefly() {
    let found = run_shipped_on_all_seeds("measured-cluster", &[]);
    assert_completed(&found);
    for outcome in &found {
        assert!(outcome.requests.lost <= 5, "seed {}: {}", outcome.seed, outcome.requests.lost);
        assert!(outcome.api.degraded_s > 2.0 && outcome.api.longest_gap_s < 10.0, "{:?}", outcome.api);
    }
}

#[test]
fn without_pre_stop_requests_are_lost_in_three_ways() {
    let found = run_shipped_on_all_seeds("no-prestop", &[]);
    assert_completed(&found);
    assert!(found.iter().all(|outcome| outcome.requests.lost > 0 && outcome.verdict == Verdict::Refuted));
    assert_eq!(loss_causes(&found), BTreeSet::from(["black-hole", "refused", "reset"]));
}

#[test]
fn single_control_plane_node_has_an_api_outage_but_no_request_loss() {
    for outcome in run_shipped_on_all_seeds("single-master", &[]) {
        assert!(outcome.api.longest_gap_s > 90.0, "seed {}: {:?}", outcome.seed, outcome.api);
        assert_eq!(violated_invariants(&outcome), BTreeSet::from(["etcd-quorum"]), "seed {}", outcome.seed);
        assert_eq!(outcome.requests.lost, 0, "seed {}", outcome.seed);
    }
}

#[test]
fn single_replica_has_an_outage_despite_its_prestop_hook() {
    for outcome in run_shipped_on_all_seeds("single-replica", &[]) {
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "seed {}", outcome.seed);
        assert_eq!(outcome.pods.min_ready["web"], 0, "seed {}", outcome.seed);
        let outage = outcome.requests.longest_outage_s;
        assert!((1.0..60.0).contains(&outage), "seed {}: {outage}", outcome.seed);
        assert!(outcome.requests.by_cause.contains_key("no-endpoint"), "seed {}", outcome.seed);
    }
}

#[test]
fn blocking_pdb_stalls_the_upgrade_without_request_loss() {
    for outcome in run_shipped_on_all_seeds("stuck-pdb", &[]) {
        assert_eq!(outcome.upgrade.result, UpgradeResult::Stalled, "seed {}", outcome.seed);
        assert!(outcome.upgrade.blocker.as_ref().is_some_and(|blocker| blocker.contains("PodDisruptionBudget web")));
        assert_eq!((violated_invariants(&outcome), outcome.requests.lost), (BTreeSet::from(["completion"]), 0));
    }
    let newer = load_with_strategy("stuck-pdb", "kops-1.30", &[]);
    let failed = run(&newer, 1);
    assert_eq!((failed.upgrade.result, failed.requests.lost), (UpgradeResult::Failed, 0));
}

#[test]
fn a_webhook_without_a_backend_stops_the_upgrade_unless_its_own_pods_are_exempt() {
    for outcome in run_shipped_on_all_seeds("webhook-deadlock", &[]) {
        assert_eq!(outcome.upgrade.result, UpgradeResult::Stalled, "seed {}", outcome.seed);
        let blocker = outcome.upgrade.blocker.unwrap_or_default();
        assert!(blocker.contains("webhook policy"), "seed {}: {blocker}", outcome.seed);
    }
    assert_completed(&run_shipped_on_all_seeds("webhook-deadlock", &["webhook[0].exempt=[\"policy\"]"]));
}

#[test]
fn canary_analysis_limits_the_errors_of_a_bad_version() {
    let stopped = run_shipped_on_all_seeds("canary-abort", &[]);
    for outcome in &stopped {
        assert_eq!(outcome.verdict, Verdict::Holds, "seed {}: {:?}", outcome.seed, outcome.reasons);
        assert!((900..1_500).contains(&outcome.requests.lost), "seed {}: {}", outcome.seed, outcome.requests.lost);
    }
    assert_eq!(loss_causes(&stopped), BTreeSet::from(["server-error"]));
    for outcome in run_shipped_on_all_seeds("canary-abort", &["rollout=[]", "app.web.restart_at=\"2m\""]) {
        assert_eq!(outcome.verdict, Verdict::Refuted, "seed {}", outcome.seed);
        assert!(outcome.requests.lost > 50_000, "seed {}: {}", outcome.seed, outcome.requests.lost);
    }
}

#[test]
fn control_plane_zone_without_capacity_leaves_no_etcd_tolerance() {
    for outcome in run_shipped_on_all_seeds("master-capacity", &[]) {
        assert_eq!((outcome.upgrade.result, outcome.requests.lost), (UpgradeResult::Failed, 0));
        let etcd = outcome.etcd.expect("the result has etcd metrics");
        assert_eq!((etcd.quorum_breaks, etcd.min_margin, etcd.min_members), (0, 0, 2));
        let blocker = outcome.upgrade.blocker.expect("the blocker is reported");
        assert!(
            blocker
                .contains("cannot launch a node for the control plane in zone 2: the zone has insufficient capacity"),
            "{blocker}"
        );
    }
}

#[test]
fn cluster_autoscaler_removes_new_nodes_without_request_loss() {
    let (alone, fought) = (
        run_shipped_on_all_seeds("autoscaler-fights-roll", &["actor=[]"]),
        run_shipped_on_all_seeds("autoscaler-fights-roll", &[]),
    );
    assert_completed(&alone);
    assert_completed(&fought);
    let removes =
        |outcome: &Outcome| outcome.upgrade.remarks.iter().any(|remark| remark.text.contains("unneeded since"));
    for (alone, fought) in alone.iter().zip(&fought) {
        assert!(!removes(alone), "seed {}", alone.seed);
        assert_eq!((fought.requests.lost, fought.pdb_violations), (0, 0), "seed {}", fought.seed);
        assert_eq!(alone.pods.moves, 12, "seed {}: each of six pods moves twice", alone.seed);
        let moves = if removes(fought) { 13..=18 } else { 12..=12 };
        assert!(moves.contains(&fought.pods.moves), "seed {}: {}", fought.seed, fought.pods.moves);
    }
    let fights = fought.iter().filter(|outcome| removes(outcome)).count();
    assert!(fights >= 8, "EKS pauses long enough for the autoscaler in nearly every run: {fights}");
}

#[test]
fn cluster_api_with_a_surge_keeps_three_voters_and_loses_nothing() {
    let found = run_shipped_on_all_seeds("kcp-surge", &[]);
    assert_completed(&found);
    for outcome in found {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "{:?}", outcome.reasons);
        assert!(outcome.etcd.is_some_and(|etcd| etcd.min_members == 3), "seed {}", outcome.seed);
    }
}

#[test]
fn one_failure_breaks_etcd_quorum_only_without_a_control_plane_surge() {
    for outcome in run_shipped_on_all_seeds("kcp-scale-in", &[]) {
        assert!(violated_invariants(&outcome).contains("etcd-quorum"), "seed {}: {:?}", outcome.seed, outcome.reasons);
    }
    for outcome in run_shipped_on_all_seeds("kcp-scale-in", &["strategy.control_plane_max_surge=1"]) {
        assert!(outcome.etcd.is_some_and(|etcd| etcd.quorum_breaks == 0), "seed {}", outcome.seed);
    }
}

#[test]
fn upgrade_across_three_minor_versions_loses_no_requests() {
    let found = run_shipped_on_all_seeds("hops", &[]);
    assert_completed(&found);
    assert!(found.iter().all(|outcome| outcome.verdict == Verdict::Holds && outcome.skew_violations == 0));
}

#[test]
fn etcd_restore_recovers_the_cluster_but_loses_later_writes() {
    let found = run_shipped_on_all_seeds("restore", &[]);
    assert_completed(&found);
    for outcome in found {
        let [restore] = &outcome.restores[..] else { panic!("seed {}: {:?}", outcome.seed, outcome.restores) };
        assert!(restore.lost_writes > 0 && restore.snapshot_age_s > 600.0, "seed {}: {restore:?}", outcome.seed);
        assert!(restore.nodes_gone >= 1, "seed {}: a control-plane node is newer than the snapshot", outcome.seed);
        assert!(outcome.api.longest_gap_s >= 720.0, "seed {}: {:?}", outcome.seed, outcome.api);
        assert!(violated_invariants(&outcome).contains("etcd-quorum"), "seed {}", outcome.seed);
    }
}

#[test]
fn recreate_loses_every_request_of_the_gap_and_a_rolling_update_none() {
    for outcome in run_shipped_on_all_seeds("recreate", &[]) {
        assert_eq!(outcome.pods.min_ready["web"], 0, "seed {}", outcome.seed);
        assert!(outcome.requests.longest_outage_s > 2.0 && outcome.requests.lost > 100, "seed {}", outcome.seed);
    }
    for outcome in run_shipped_on_all_seeds("recreate", &["app.web.rollout.type=\"RollingUpdate\""]) {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "seed {}", outcome.seed);
    }
    let bad = "app.web.rollout.image=\"never-ready\"";
    for outcome in run_shipped_on_all_seeds("recreate", &[bad]) {
        assert!(violated_invariants(&outcome).contains("rollout-progress") && outcome.requests.exposed_s > 600.0);
    }
    for outcome in run_shipped_on_all_seeds("recreate", &[bad, "app.web.rollout.type=\"RollingUpdate\""]) {
        assert_eq!((outcome.pods.min_ready["web"], outcome.requests.lost), (3, 0), "seed {}", outcome.seed);
    }
}

#[test]
fn ingress_daemon_set_loses_requests_when_its_nodes_are_terminated() {
    let found = run_shipped_on_all_seeds("ingress-daemonset", &[]);
    assert_completed(&found);
    for outcome in &found {
        assert!(outcome.requests.lost > 500, "seed {}", outcome.seed);
    }
    for outcome in run_shipped_on_all_seeds("ingress-daemonset", &["strategy={ name = \"kops\" }"]) {
        assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "{:?}", outcome.reasons);
    }
}

#[test]
fn pods_with_zonal_volumes_are_unavailable_one_at_a_time() {
    let found = run_shipped_on_all_seeds("stateful-zones", &[]);
    assert_completed(&found);
    for outcome in &found {
        assert_eq!((outcome.pods.min_ready["db"], outcome.pdb_violations), (2, 0), "seed {}", outcome.seed);
    }
}

#[test]
fn the_fault_tolerant_scenario_always_has_a_spare_pod_and_a_spare_etcd_member() {
    for outcome in run_shipped_on_all_seeds("fault-tolerant", &[]) {
        assert_eq!((outcome.verdict, outcome.pods.min_ready["web"]), (Verdict::Holds, 2));
    }
    let stop = "fault=[{kind='etcd-member-stop',target='master-5',at='10s',lasting='10m'}]";
    assert!(
        run_shipped_on_all_seeds("fault-tolerant", &[stop])
            .iter()
            .all(|outcome| !violated_invariants(outcome).contains("etcd-quorum"))
    );
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// The blocker must name a workload, pod, node or node pool of the scenario, unless it is about something else.
    #[test]
    fn an_upgrade_that_does_not_complete_names_what_it_waits_for() {
        let other_subjects = [
            ("quota-surge", "instance quota"),
            ("flaws/surge-without-quota", "instance quota"),
            ("flaws/no-backup", "API server"),
            ("strategies/cluster-api-worst", "etcd on control-plane node 3"),
            ("strategies/talos-k8s-worst", "kube-apiserver on control-plane node 2"),
        ];
        let mut names = scenario_names_on_disk();
        names.retain(|name| !name.starts_with("perf/") && !name.starts_with("public/"));
        let mut blocked = 0;
        for name in names {
            let scenario = load(&name, &[]);
            let upgrade = run(&scenario, 1).upgrade;
            if !matches!(upgrade.result, UpgradeResult::Stalled | UpgradeResult::Failed) {
                continue;
            }
            blocked += 1;
            let blocker = upgrade.blocker.unwrap_or_default();
            if let Some((_, subject)) = other_subjects.iter().find(|(other, _)| *other == name) {
                assert!(blocker.contains(subject), "{name}: `{blocker}`");
                continue;
            }
            let apps = scenario.spec().apps.iter().map(|app| app.name.as_str());
            let pools = scenario.spec().pools.iter().map(|pool| pool.name.as_str());
            let objects: Vec<&str> = apps.chain(pools).chain(["master"]).collect();
            let is_object = |word: &str| {
                let numbered = word.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok());
                objects.contains(&word) || numbered.is_some_and(|(owner, _)| objects.contains(&owner))
            };
            assert!(blocker.split([' ', ':', ',', ';']).any(is_object), "{name}: `{blocker}`");
        }
        assert!(blocked >= 30, "{blocked}");
    }

    #[test]
    fn webhook_on_leases_makes_nodes_unknown_while_its_only_pod_is_down() {
        let alone = run_shipped_on_all_seeds("webhook-leases", &[]);
        assert_completed(&alone);
        let lost: Vec<u64> = alone.iter().map(|outcome| outcome.requests.lost).collect();
        assert!(lost.iter().filter(|lost| **lost > 0).count() >= 3 && lost.contains(&0), "{lost:?}");
        assert!(loss_causes(&alone).contains("no-endpoint"), "{:?}", loss_causes(&alone));
        let two = ["app.policy.replicas=2", "app.policy.pool=\"workers\""];
        for harmless in [&two[..], &["webhook[0].failure_policy=\"Ignore\""]] {
            let outcomes = run_shipped_on_all_seeds("webhook-leases", harmless);
            assert_completed(&outcomes);
            assert!(outcomes.iter().all(|outcome| outcome.requests.lost == 0), "{:?}", loss_causes(&outcomes));
        }
        // If the webhook also rejects Node status updates, no node is marked Unknown and no new node becomes Ready.
        for outcome in run_shipped_on_all_seeds(
            "webhook-leases",
            &["webhook[0].rules=[\"UPDATE leases\", \"UPDATE nodes/status\"]"],
        ) {
            assert_eq!(
                (outcome.upgrade.result, outcome.requests.lost),
                (UpgradeResult::Failed, 0),
                "seed {}",
                outcome.seed
            );
            let blocker = outcome.upgrade.blocker.unwrap_or_default();
            assert!(blocker.contains("tools-1.1 is not ready"), "seed {}: {blocker}", outcome.seed);
            assert!(
                blocker.contains("webhook policy (failurePolicy: Fail) rejects UPDATE"),
                "seed {}: {blocker}",
                outcome.seed
            );
        }
    }

    #[test]
    fn draining_the_metrics_server_delays_hpa_scale_up() {
        let (frozen, free) = (
            run_shipped_on_all_seeds("hpa-frozen", &[]),
            run_shipped_on_all_seeds("hpa-frozen", &["app.web.hpa.metrics=\"always\""]),
        );
        assert_completed(&frozen);
        assert_completed(&free);
        let lost = |found: &[Outcome]| found.iter().filter(|outcome| outcome.requests.lost > 0).count();
        assert!(lost(&frozen) >= 5, "most upgrades evict the metrics pod while load rises: {}", lost(&frozen));
        assert_eq!(lost(&free), 0);
        assert_eq!(loss_causes(&frozen), BTreeSet::from(["overload"]));
    }

    #[test]
    fn three_pools_miss_their_window_at_a_surge_of_one() {
        for outcome in run_shipped_on_all_seeds("three-pools", &[]) {
            assert_eq!(violated_invariants(&outcome), BTreeSet::from(["duration"]), "seed {}", outcome.seed);
        }
    }

    #[test]
    fn ingress_controller_needs_its_own_prestop_hook() {
        let careful = run_shipped_on_all_seeds("ingress-drained", &[]);
        assert_completed(&careful);
        assert!(careful.iter().all(|outcome| outcome.requests.lost == 0), "{:?}", loss_causes(&careful));
        let abrupt = run_shipped_on_all_seeds(
            "ingress-drained",
            &["app.ingress.pre_stop=\"0s\"", "app.ingress.on_sigterm=\"exit\""],
        );
        assert_completed(&abrupt);
        assert!(abrupt.iter().all(|outcome| outcome.requests.lost > 0));
        assert!(loss_causes(&abrupt).contains("refused"));
        // If the backend exits abruptly, the ingress controller retries refused connections, but requests to its stale
        // endpoints are still black-holed.
        let abrupt_backend =
            run_shipped_on_all_seeds("ingress-drained", &["app.web.pre_stop=\"0s\"", "app.web.on_sigterm=\"exit\""]);
        assert!(!loss_causes(&abrupt_backend).contains("refused"), "{:?}", loss_causes(&abrupt_backend));
        assert!(loss_causes(&abrupt_backend).contains("black-hole"), "{:?}", loss_causes(&abrupt_backend));
    }

    #[test]
    fn waiting_for_lb_deregistration_before_termination_protects_new_external_connections() {
        let quick = "{ preset = \"elb-classic\", next_tries = 0, on_deregistered = \"keep\" }";
        for (balancer, delay) in [(quick, "2m"), (quick, "5m"), ("\"nlb\"", "5m")] {
            let balancer = format!("app.web.load_balancer={balancer}");
            let found = run_shipped_on_all_seeds(
                "book-ch18-external",
                &[&balancer, &format!("strategy.post_drain_delay=\"{delay}\"")],
            );
            assert_completed(&found);
            for outcome in &found {
                let new = &outcome.requests.by_client["web/new"];
                assert_eq!((new.lost, new.exposed_s), (0, 0.0), "{delay}, seed {}", outcome.seed);
                // Each keep-alive connection through a terminated node breaks silently and loses one request.
                let kept = &outcome.requests.by_client["web/kept"];
                assert!(kept.lost <= 20, "{delay}, seed {}: {}", outcome.seed, kept.lost);
            }
            assert!(found.iter().any(|outcome| outcome.requests.lost > 0), "{delay}");
        }
    }

    /// GKE waits for its surge node, and EKS fails with NodeCreationFailure. The scenario file cites the sources.
    #[test]
    fn surge_without_quota_stalls_gke_fails_eks_and_drains_no_node() {
        for (strategy, ended) in [("gke-surge", UpgradeResult::Stalled), ("eks-managed", UpgradeResult::Failed)] {
            let name = format!("strategy.name=\"{strategy}\"");
            for outcome in run_shipped_on_all_seeds("quota-surge", &[&name]) {
                let seed = outcome.seed;
                assert_eq!(
                    (outcome.upgrade.result, outcome.pods.moves, outcome.requests.lost),
                    (ended, 0, 0),
                    "seed {seed}"
                );
                let blocker = outcome.upgrade.blocker.expect("the blocker is reported");
                assert!(blocker.contains("instance quota is exhausted"), "{blocker}");
            }
            assert_completed(&run_shipped_on_all_seeds("quota-surge", &[&name, "cluster.cloud.quota=\"unlimited\""]));
        }
    }
}
