//! Control-plane upgrades: version skew, etcd membership changes, kOps validation, and upgrades across several minor
//! versions. The expected behaviour comes from the upgrade tools' source code.

use rollproof::extend::{MasterId, Membership, NodeId, StrategyEntry, TargetVersionUse};
use rollproof::internals::strategy::CATALOG;
use rollproof::internals::{Fact, FinishedRun, ObservedEvent};
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{self, assert_contains, finished, load_with_strategy, try_load};
use crate::strategies::strategy_names;

fn trace_records(finished: &FinishedRun) -> &[ObservedEvent] {
    &finished.trace.as_ref().expect("a trace was requested").records
}

/// The original control-plane nodes that were shut down, in order, numbered from 1.
fn stopped_control_plane_nodes(finished: &FinishedRun) -> Vec<u32> {
    let stops = trace_records(finished).iter().filter_map(|record| match record.fact {
        Fact::MachineStopping { node: NodeId(node) } if node < 3 => Some(node + 1),
        _ => None,
    });
    stops.collect()
}

/// Only Kubespray violates the skew policy, at every minor upgrade: it restarts a control-plane node's kubelet before
/// its API server (kubespray playbooks/upgrade_cluster.yml: roles kubernetes/node, then kubernetes/control-plane).
fn breaks_the_skew_policy(name: &str) -> bool {
    name == "kubespray"
}

#[test]
fn listed_intermediate_versions_must_include_every_minor_version() {
    let load =
        |hops: &str| try_load("hops", &[&format!("strategy.hops={hops}")], None).map_err(|refused| refused.to_string());
    assert!(load(r#"["1.15.7", "1.16.9"]"#).is_ok());
    assert!(load(r#"["1.15.7", "1.16.9", "1.17.17"]"#).is_ok());
    let refused = load(r#"["1.16.9"]"#).expect_err("the upgrade skips 1.15");
    assert_contains(&refused, "from 1.14.10 to 1.16.9");
    assert_contains(&refused, "add a 1.15 version to `hops`");
    assert!(load(r#""all""#).is_err());
}

#[test]
fn etcd_is_upgraded_step_by_step_with_the_control_plane() {
    let run = finished(&common::load("hops", &[]), 1, true);
    assert_eq!((run.outcome.verdict, run.outcome.requests.lost), (Verdict::Holds, 0), "{:?}", run.outcome.reasons);
    assert!(!trace_records(&run).iter().any(|record| matches!(record.fact, Fact::MemberRefused { .. })));
    let hops: Vec<&str> = run.outcome.upgrade.remarks.iter().map(|remark| remark.text.as_str()).collect();
    assert!(
        hops.contains(&"upgrade step 1 of 3 finished at version 1.15.12")
            && hops.contains(&"upgrade step 2 of 3 finished at version 1.16.15"),
        "{hops:?}"
    );
}

// Clients of a removed API version get HTTP 404. Source: Kubernetes documentation, "Deprecated API Migration Guide".
#[test]
fn workload_using_a_removed_api_version_cannot_start_new_pods() {
    let uses = r#"app.web.uses_apis=["extensions/v1beta1/Deployment"]"#;
    let scenario = common::load("hops", &[uses]);
    assert!(scenario.warnings.to_string().contains("removed in Kubernetes 1.16"), "{}", scenario.warnings);
    let run = finished(&scenario, 1, true);
    assert!(trace_records(&run).iter().any(|record| matches!(record.fact, Fact::ApiMissed { .. })));
    assert_ne!(run.outcome.verdict, Verdict::Holds);
    let blocker = run.outcome.upgrade.blocker.expect("the PDB blocks further evictions");
    assert!(blocker.contains("web"), "{blocker}");
    let served = finished(&common::load("book-ch18", &[uses]), 1, true).outcome;
    assert_eq!(served.verdict, Verdict::Holds, "1.15 still serves the API version");
}

#[test]
fn kops_takes_down_one_etcd_member_at_a_time_and_honours_its_intervals() {
    let outcome = finished(&load_with_strategy("book-ch18", "kops", &[]), 1, true).outcome;
    let etcd = outcome.etcd.as_ref().expect("kops reports etcd metrics");
    assert_eq!((etcd.min_members, etcd.quorum_breaks), (2, 0));
    let begins = |unit: &str| {
        let step = outcome.upgrade.steps.iter().find(|step| step.unit == unit && step.phase == "cordoned");
        step.unwrap_or_else(|| panic!("{unit} is never cordoned")).start_s
    };
    for (one, next) in [("master-1", "master-2"), ("master-2", "master-3")] {
        assert!(begins(next) - begins(one) >= 5.0 + 15.0 + 10.0, "{one}");
    }
}

/// Runs `book-ch18` with control-plane nodes that take twelve minutes to boot. `faults` is a TOML array.
fn run_with_slow_boot(strategy: &str, faults: &str) -> FinishedRun {
    let faults = format!("fault={faults}");
    let machine = r#"cluster.control_plane.machine={ preset = "ec2", boot = "12m" }"#;
    finished(&load_with_strategy("book-ch18", strategy, &[machine, &faults]), 1, true)
}

/// A fault that makes kOps's cluster validation pass for eight seconds although the cluster is unhealthy. Tests replace
/// `OFFSET` so that it covers the second validation attempt, 30 s after the wait that follows a node's termination.
const FALSELY_PASSING_VALIDATION_FAULT: &str =
    r#"[{ kind = "false-health", at = "master-1:soak", offset = "OFFSET" }]"#;

// Source: kops pkg/instancegroups at 1.9 and at HEAD; kops issues 4665, 5227, 8070, 9983.
#[test]
fn failed_validation_stops_kops_before_the_second_control_plane_node() {
    let old = run_with_slow_boot("kops-2018", "[]");
    assert_eq!(old.outcome.upgrade.result, UpgradeResult::Failed);
    assert_eq!(stopped_control_plane_nodes(&old), [1], "the second control-plane node is not stopped");
    assert_eq!(old.outcome.etcd.expect("the result has etcd metrics").quorum_breaks, 0);
    let new = finished(
        &load_with_strategy(
            "book-ch18",
            "kops",
            &[r#"cluster.control_plane.machine={ preset = "ec2", boot = "40m" }"#],
        ),
        1,
        true,
    );
    assert_eq!((new.outcome.upgrade.result, stopped_control_plane_nodes(&new)), (UpgradeResult::Failed, vec![1]));
}

#[test]
fn false_positive_validation_breaks_quorum_only_in_kops_2018() {
    let old = run_with_slow_boot("kops-2018", &FALSELY_PASSING_VALIDATION_FAULT.replace("OFFSET", "5m26s"));
    assert!(stopped_control_plane_nodes(&old).starts_with(&[1, 2]), "{:?}", stopped_control_plane_nodes(&old));
    assert!(old.outcome.etcd.expect("the result has etcd metrics").quorum_breaks > 0);
    let new = run_with_slow_boot("kops", &FALSELY_PASSING_VALIDATION_FAULT.replace("OFFSET", "41s"));
    assert_eq!(new.outcome.etcd.expect("the result has etcd metrics").quorum_breaks, 0);
    assert_eq!(new.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", new.outcome.upgrade.blocker);
}

/// The etcd leader at the time when each original control-plane node was shut down.
fn etcd_leaders_at_node_shutdowns(run: &FinishedRun) -> Vec<(u32, Option<MasterId>)> {
    let (mut leader, mut found) = (None, Vec::new());
    for record in trace_records(run) {
        match record.fact {
            Fact::MemberLeads { member, .. } => leader = Some(member),
            Fact::MachineStopping { node: NodeId(node) } if node < 3 => found.push((node, leader)),
            _ => {}
        }
    }
    found
}

// With a surge, Cluster API adds the new etcd member before it removes an old one. Source: cluster-api
// controlplane/kubeadm/reconcilers/kubeadmcontrolplane.
#[test]
fn cluster_api_with_surge_keeps_three_healthy_etcd_voters() {
    for seed in 1..=10 {
        let run = finished(&common::load("kcp-surge", &[]), seed, true);
        let etcd = run.outcome.etcd.as_ref().expect("the result has etcd metrics");
        assert_eq!(run.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", run.outcome.upgrade.blocker);
        assert_eq!((etcd.min_members, etcd.quorum_breaks), (3, 0), "seed {seed}");
        let stops = etcd_leaders_at_node_shutdowns(&run);
        assert_eq!(stops.len(), 3, "seed {seed}: each old control-plane node stops once");
        for (master, leader) in stops {
            assert_ne!(leader, Some(MasterId(master)), "seed {seed}: the etcd leader's machine is never deleted");
        }
        let standing = |of: Membership| {
            trace_records(&run)
                .iter()
                .filter(|r| matches!(r.fact, Fact::MemberIs { standing, .. } if standing == of))
                .count()
        };
        assert_eq!((standing(Membership::Learner), standing(Membership::Voter)), (3, 3), "seed {seed}");
        assert_eq!(standing(Membership::Removed), 3, "seed {seed}");
    }
}

#[test]
fn cluster_api_without_surge_drops_to_two_etcd_voters() {
    for seed in 1..=10 {
        let run = finished(&common::load("kcp-surge", &["strategy.control_plane_max_surge=0"]), seed, true);
        let etcd = run.outcome.etcd.as_ref().expect("the result has etcd metrics");
        assert_eq!(run.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", run.outcome.upgrade.blocker);
        assert_eq!((etcd.min_members, etcd.quorum_breaks), (2, 0), "seed {seed}");
        assert!(etcd_leaders_at_node_shutdowns(&run).iter().all(|(master, leader)| *leader != Some(MasterId(*master))));
    }
}

#[test]
fn cluster_api_delays_an_etcd_member_removal_that_would_break_quorum() {
    let fault =
        r#"fault=[{ kind = "etcd-member-stop", target = "master-2", at = "master-1:cordoned", lasting = "5m" }]"#;
    let run = finished(&common::load("kcp-surge", &["strategy.control_plane_max_surge=0", fault]), 1, true);
    let removed =
        trace_records(&run).iter().find(|r| matches!(r.fact, Fact::MemberIs { standing: Membership::Removed, .. }));
    let struck = trace_records(&run)
        .iter()
        .find(|r| matches!(r.fact, Fact::FaultRepaired { .. }))
        .expect("the fault is repaired");
    assert!(removed.expect("the member is eventually removed").at > struck.at);
    assert_eq!(run.outcome.etcd.as_ref().expect("the result has etcd metrics").quorum_breaks, 0);
    assert_eq!(run.outcome.upgrade.result, UpgradeResult::Completed);
}

#[test]
fn up_to_1_28_new_etcd_members_join_as_voters_not_learners() {
    let run =
        finished(&common::load("kcp-surge", &["cluster.version={ from = \"1.27.9\", to = \"1.28.4\" }"]), 1, true);
    assert!(
        !trace_records(&run).iter().any(|r| matches!(r.fact, Fact::MemberIs { standing: Membership::Learner, .. }))
    );
    assert!(trace_records(&run).iter().any(|r| matches!(r.fact, Fact::QuorumIs { up: 3, voters: 4 })));
    let etcd = run.outcome.etcd.expect("the result has etcd metrics");
    assert_eq!((etcd.min_margin, etcd.quorum_breaks), (0, 0), "three of four members are up, exactly a quorum");
}

#[test]
fn zero_control_plane_surge_requires_three_nodes() {
    let overrides = ["strategy.control_plane_max_surge=0", "cluster.control_plane.replicas=1"];
    let refused = try_load("kcp-surge", &overrides, None).expect_err("one control-plane node is too few").to_string();
    assert!(refused.contains("requires at least 3 control-plane nodes"), "{refused}");
    let single = common::load("kcp-surge", &["cluster.control_plane.replicas=1"]);
    let outcome: Outcome = finished(&single, 1, true).outcome;
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
}

/// The API server that the upgrade tool uses stops, and the load balancer sends the tool's next connection to the same
/// server. The tool must try again at its next poll, even if nothing else changes in the cluster.
#[test]
fn upgrade_tool_reconnects_after_a_refused_connection() {
    let outcome = common::run(&common::load("flaws/masters-without-surge-repaired", &[]), 23);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
}

#[test]
fn restarted_tool_finishes_removing_a_node_that_has_left_etcd() {
    for master in 1..=3 {
        let crash = format!("fault=[{{ kind = \"orchestrator-crash\", at = \"master-{master}:gate\" }}]");
        let outcome = finished(&load_with_strategy("kcp-surge", "eks-managed", &[&crash]), 1, true).outcome;
        assert_eq!(outcome.faults_not_fired, [""; 0]);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn strategies_keep_the_skew_policy_and_reject_skipping_a_minor_version() {
        for name in strategy_names() {
            let run = finished(&load_with_strategy("book-ch18", name, &[]), 1, true).outcome;
            assert_eq!(run.skew_violations > 0, breaks_the_skew_policy(name), "{name}: {}", run.skew_violations);
            let skip = ["cluster.version.to=\"1.16.0\""];
            let refused =
                try_load("book-ch18", &skip, Some(name)).expect_err("the upgrade skips a minor version").to_string();
            assert!(refused.contains("does not allow kube-apiserver to skip a minor version"), "{name}: {refused}");
            assert!(refused.contains("strategy.hops") && refused.contains("except kOps"), "{name}: {refused}");
        }
    }

    #[test]
    fn strategies_upgrade_three_minor_versions_within_the_skew_policy() {
        // Test only strategies that need a target version. The others upgrade nothing, or only what a user's script
        // says.
        let needs_target_version = |strategy: &&&StrategyEntry| strategy.target == TargetVersionUse::Needed;
        for name in CATALOG.iter().filter(needs_target_version).map(|strategy| strategy.entry.name) {
            for nodes in ["walk", "jump"] {
                let nodes = format!("strategy.hop_nodes=\"{nodes}\"");
                let mut overrides = vec![nodes.as_str(), "app.web.traffic.new.rps=1"];
                // It cordons every node first, so a PDB would block it.
                overrides.extend((name == "eks-managed-minimal").then_some("app.*.pdb=none"));
                let run = finished(&load_with_strategy("hops", name, &overrides), 1, true).outcome;
                assert_eq!(
                    run.skew_violations > 0,
                    breaks_the_skew_policy(name),
                    "{name}, {nodes}: {}",
                    run.skew_violations
                );
                assert_eq!(run.upgrade.result, UpgradeResult::Completed, "{name}, {nodes}: {:?}", run.upgrade.blocker);
            }
        }
    }
}

/// Only a node with clients has a simulated kube-proxy. In this run, no kubelet watches an API server that shuts down.
#[test]
fn clients_do_not_change_what_the_control_plane_does() {
    const SEED: u64 = 16_468_700_616_703_686_278;
    let text = format!(
        "schema = 1\nstrategy = {{ name = 'kured', concurrency = 3, end_time = '1h' }}\napp.a0.replicas = 0\n\
         cluster.version = {{ from = '1.21.3', to = '1.21.9' }}\n\
         cluster.control_plane = {{ replicas = 2, load_balancer = 'elb-classic' }}\n\
         [[node_pool]]\nname = 'p0'\ncount = 1\nzones = 1\nmachine = 'ec2'\n{}",
        common::client_pool_toml(2)
    );
    let run = |overrides: &[&str]| common::run(&common::parse("plan.toml", &text, overrides), SEED);
    let idle = run(&[]);
    let busy = run(&["app.a0.traffic.added={ from = 'pool:clients', rps = 20 }"]);
    assert_eq!((idle.etcd, idle.api), (busy.etcd, busy.api));
}

/// A kube-proxy adds events. In this run kOps loses the API, and each further poll would draw another API server.
#[test]
fn the_events_of_clients_do_not_change_when_a_tool_polls() {
    const SEED: u64 = 14_224_021_180_271_820_436;
    let text = format!(
        "schema = 1\nstrategy = {{ name = 'kops-2018', control_plane_interval = '15s', cloudonly = true }}\n\
         cluster.version = {{ from = '1.24.3', to = '1.24.9' }}\n\
         cluster.control_plane = {{ replicas = 4, load_balancer = 'nlb', schedulable = true }}\n\
         app.a0 = {{ replicas = 0, restart_at = '3m' }}\napp.a1 = {{ replicas = 0, restart_at = '3m' }}\n\
         app.a2 = {{ replicas = 0, restart_at = '3m' }}\n\
         [[node_pool]]\nname = 'p0'\ncount = 1\nzones = 1\nmachine = 'ec2-image'\n\
         [[node_pool]]\nname = 'p1'\ncount = 5\nzones = 2\nmachine = 'ec2'\n{}",
        common::client_pool_toml(2)
    );
    let steps = |overrides: &[&str]| common::run(&common::parse("plan.toml", &text, overrides), SEED).upgrade.steps;
    assert_eq!(steps(&[]), steps(&["app.a2.traffic.g0={ from = 'app:a0', rps = 2 }"]));
}
