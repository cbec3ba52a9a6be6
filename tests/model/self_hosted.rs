//! What each self-hosted tool does to etcd and to the nodes, by its upstream source.

use std::collections::BTreeSet;

use rollproof::internals::strategy::CATALOG;
use rollproof::internals::{Fact, scenario};
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Scenario, Verdict};

use crate::common::{assert_contains, by_tier, chain_text, owned_strings, run, run_traced};

const CLUSTER: &str = r#"schema = 1
cluster.version = { from = "1.34.9", to = "1.35.6" }
cluster.control_plane.replicas = 3
strategy.name = "kubeadm"
node_pool = [{ name = "workers", count = 2 }]
accept = ["violation:version-skew"]
app.web = { replicas = 2, pre_stop = "30s", grace = "60s", on_sigterm = "drain", pdb = { max_unavailable = 1 } }
"#;
const PATCH: &str = "cluster.version.to='1.34.10'";
const EXTERNAL: &str = "cluster.etcd.topology='external'";

/// The upgrades in which a tool does something.
#[derive(Clone, Copy, PartialEq)]
enum When {
    Never,
    Always,
}
use When::{Always, Never};

struct Tool {
    name: &'static str,
    /// It restarts or replaces all members of stacked etcd.
    stacked: When,
    /// It restarts those of external etcd, which is a gap.
    external: When,
    /// It drains the control-plane nodes, and the workers.
    drains: [bool; 2],
    source: &'static str,
}

const fn tool(name: &'static str, stacked: When, external: When, drains: [bool; 2], source: &'static str) -> Tool {
    Tool { name, stacked, external, drains, source }
}

const BOTH: [bool; 2] = [true, true];
const NEITHER: [bool; 2] = [false, false];
const KOPS: &str = "kops pkg/instancegroups/instancegroups.go";
const TALOS_OS: &str = "siderolabs/talos cmd/talosctl/cmd/talos/upgrade.go";

const TOOLS: &[Tool] = &[
    tool("kops", Always, Never, BOTH, KOPS),
    tool("kops-1.30", Always, Never, BOTH, KOPS),
    tool("kops-1.15", Always, Never, BOTH, KOPS),
    tool("kops-2018", Always, Never, BOTH, KOPS),
    tool("kubeadm", Always, Never, BOTH, "kubeadm app/phases/upgrade/staticpods.go"),
    tool("kubeone", Always, Never, BOTH, "kubermatic/kubeone pkg/tasks/upgrade_leader.go"),
    tool("kubespray", Always, Always, BOTH, "kubespray roles/etcd/handlers/main.yml"),
    tool("cluster-api", Always, Never, BOTH, "cluster-api controlplane/kubeadm"),
    tool("rancher", Always, Always, NEITHER, "rancher/rancher pkg/capr/planner/planner.go"),
    tool(
        "system-upgrade-controller",
        Always,
        Never,
        [false, true],
        "system-upgrade-controller examples/k3s-upgrade.yaml",
    ),
    tool("k0s-autopilot", Always, Never, BOTH, "k0s pkg/autopilot/controller/signal/k0s/cordon.go"),
    tool("microk8s", Always, Never, BOTH, "MicroK8s documentation, \"Upgrading a MicroK8s cluster\""),
    tool("talos-k8s", Never, Never, NEITHER, "siderolabs/talos pkg/cluster/kubernetes/talos_managed.go"),
    tool("talos-os", Always, Never, BOTH, TALOS_OS),
    tool("talos-os-1.12", Always, Never, BOTH, TALOS_OS),
    tool("openshift-mco", Always, Never, BOTH, "openshift/machine-config-operator pkg/daemon/update.go"),
    tool("kured", Always, Never, BOTH, "kubereboot/kured cmd/kured/main.go"),
];

/// The strategies that are no tool's procedure for a control plane: the user's own steps, and examples of bad ones.
const OTHERS: &str = "by-hand kubectl-drain none plan runbook blue-green-manual canary-pool in-place-no-drain big-bang \
    masters-parallel delete-drain";

fn cluster(strategy: &str, overrides: &[&str]) -> Scenario {
    scenario::parse("cluster.toml", CLUSTER, &owned_strings(overrides), Some(strategy))
        .unwrap_or_else(|refused| panic!("{strategy}: {refused}"))
}

fn judged(strategy: &str, overrides: &[&str]) -> Outcome {
    cluster(strategy, overrides).run(1).expect("the run ends")
}

fn gaps(outcome: &Outcome) -> Vec<&str> {
    outcome.caveats.open_gaps().map(|gap| gap.id.as_str()).collect()
}

/// The number of original members that stop, and whether all control-plane nodes and all workers are drained.
fn observe(scenario: &Scenario) -> (usize, [bool; 2]) {
    let (outcome, trace) = run_traced(scenario, 1);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{}", outcome.strategy);
    let mut stopped = BTreeSet::new();
    for record in &trace.records {
        if let Fact::MemberStopped { member } = record.fact {
            stopped.insert(member);
        }
    }
    let is_drained = |node: &&str| outcome.upgrade.steps.iter().any(|it| it.unit == *node && it.phase == "draining");
    let masters = ["master-1", "master-2", "master-3"].iter().all(is_drained);
    (stopped.len(), [masters, ["workers-1", "workers-2"].iter().all(is_drained)])
}

#[test]
fn every_self_hosted_strategy_has_a_row() {
    let names = CATALOG.iter().filter(|strategy| !strategy.hides_etcd).map(|strategy| strategy.entry.name);
    let is_known = |name: &&str| TOOLS.iter().any(|tool| tool.name == *name) || OTHERS.split(' ').any(|it| it == *name);
    let missing: Vec<_> = names.filter(|name| !is_known(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn kubespray_leaves_a_pinned_etcd_alone() {
    let pinned = "cluster.etcd.version={from='3.5.26',to='3.5.26'}";
    assert_eq!(observe(&cluster("kubespray", &[PATCH, pinned])).0, 0);
    assert_eq!(judged("kubespray", &[PATCH, pinned, EXTERNAL]).verdict, Verdict::Holds);
}

#[test]
fn kubespray_leaves_five_members_no_tolerance() {
    let etcd = run(&cluster("kubespray", &["cluster.control_plane.replicas=5"]), 1).etcd.unwrap();
    assert_eq!((etcd.min_margin, etcd.quorum_breaks), (0, 0));
}

#[test]
fn a_target_without_a_patch_release_has_the_health_check_of_current_releases() {
    let fault = "fault=[{kind='etcd-member-stop',target='master-3',at='70s',lasting='30m'}]";
    for (target, loses_quorum) in [("1.35", true), ("1.35.8", true), ("1.35.0", false)] {
        let outcome = run(&cluster("kubeadm", &[fault, &format!("cluster.version.to='{target}'")]), 1);
        assert_eq!(outcome.etcd.unwrap().quorum_breaks > 0, loses_quorum, "{target}");
    }
}

#[test]
fn a_stated_etcd_version_that_no_member_reaches_is_a_gap() {
    let version = "cluster.etcd.version={from='3.6.4',to='3.6.12'}";
    for (strategy, setting) in [("talos-k8s", PATCH), ("kubeadm", "strategy.etcd_upgrade=false"), ("kubeadm", EXTERNAL)]
    {
        let outcome = judged(strategy, &[version, setting]);
        assert_eq!((outcome.verdict, gaps(&outcome)), (Verdict::Undecided, vec!["etcd:version"]), "{setting}");
        assert_eq!(judged(strategy, &[version, setting, "accept=['etcd:version']"]).verdict, Verdict::Holds);
    }
    assert_eq!(judged("kubeadm", &[version]).verdict, Verdict::Holds);
    assert_eq!(judged("talos-k8s", &[]).verdict, Verdict::Holds);
}

#[test]
fn an_upgrade_that_brings_another_etcd_image_restarts_etcd() {
    let tolerance = |strategy, from: &str, to: &str| {
        let versions = format!("cluster.version={{from='{from}',to='{to}'}}");
        run(&cluster(strategy, &[&versions]), 1).etcd.unwrap().min_margin
    };
    assert_eq!(tolerance("kubespray", "1.35.4", "1.36.2"), 0);
    assert_eq!(tolerance("kubeadm", "1.30.0", "1.30.14"), 0);
    assert_eq!(tolerance("kubeadm", "1.30.1", "1.30.2"), 1);
}

#[test]
fn systemd_delays_the_restart_of_k3s_and_k0s() {
    for (strategy, delay_s) in [("system-upgrade-controller", 5.0), ("k0s-autopilot", 10.0)] {
        let lost_s = run(&cluster(strategy, &["cluster.control_plane.replicas=1"]), 1).etcd.unwrap().quorum_lost_s;
        assert!((delay_s..delay_s + 5.0).contains(&lost_s), "{strategy}: {lost_s}");
    }
}

/// Each fault delays the exit of an old API server, which needs etcd to leave the `kubernetes` Service.
#[test]
fn the_new_controllers_of_a_single_binary_never_reach_its_old_api_server() {
    for (strategy, node, at, settings) in [
        ("microk8s", "master-1", "75s", &[][..]),
        ("k0s-autopilot", "master-3", "master-3:transition", &[]),
        ("system-upgrade-controller", "master-1", "50s", &[]),
        ("rancher", "master-1", "105s", &["strategy.distribution='k3s'"]),
    ] {
        let fault = format!("fault=[{{kind='etcd-member-stop',target='{node}',at='{at}'}}]");
        let outcome = run(&cluster(strategy, &[settings, &[fault.as_str()]].concat()), 1);
        assert_eq!((outcome.upgrade.result, outcome.skew_violations), (UpgradeResult::Completed, 0), "{strategy}");
    }
}

#[test]
fn more_microk8s_nodes_than_voters_are_a_gap() {
    assert_eq!(gaps(&judged("microk8s", &["cluster.control_plane.replicas=5"])), ["etcd:voters"]);
    assert_eq!(judged("microk8s", &[]).verdict, Verdict::Holds);
}

#[test]
fn kubeone_goes_on_without_a_node_and_talosctl_fails() {
    let early = "fault=[{kind='node-power-off',target='master-3',at='10s',lasting='20m'}]";
    assert_eq!(run(&cluster("talos-k8s", &[early]), 1).upgrade.result, UpgradeResult::Failed);
    let fault = "fault=[{kind='node-power-off',target='master-1',at='master-1:booting'}]";
    assert!(run(&cluster("kubeone", &[fault]), 1).etcd.unwrap().quorum_breaks > 0);
}

#[test]
fn the_chain_of_a_lost_quorum_names_each_absent_member() {
    for (kind, state) in [("node-link-cut", "became unreachable"), ("node-power-off", "stopped")] {
        let fault = format!("fault=[{{kind='{kind}',target='master-3',at='master-2:transition'}}]");
        let run = crate::common::finished(&cluster("kubeadm", &[&fault]), 1, true);
        let reason = run.outcome.reasons.iter().find(|reason| reason.invariant() == "etcd-quorum").unwrap();
        let chain = chain_text(&reason.cause);
        for part in [&format!("{kind} at master-3"), &format!("etcd on master-3 {state}"), "etcd on master-2 stopped"] {
            assert_contains(&chain, part);
        }
        let explained = rollproof::internals::explain::steps(&run, reason).into_iter().map(|step| step.line);
        assert_eq!(explained.collect::<Vec<_>>(), reason.cause);
    }
}

#[test]
fn lost_etcd_data_is_answered_with_its_restore_and_not_with_more_members() {
    let outcome = crate::common::load("restore", &[]).run(1).unwrap();
    let finding = outcome.findings.iter().find(|finding| finding.id == "outage:etcd-quorum").unwrap();
    assert_eq!(finding.cause, "etcd-data-lost");
    assert_contains(finding.details.as_deref().unwrap(), "restored from a snapshot");
}

#[test]
fn a_drain_that_an_api_error_ends_is_not_advised_more_time() {
    let fault = "fault=[{kind='api-cut',at='workers-1:draining',offset='2s',lasting='2m'}]";
    for (strategy, cause) in [("kubeadm", "upgrade-stopped"), ("kops", "drain-aborted")] {
        let findings = judged(strategy, &[fault, "app.web.task_time=12m", "app.web.grace=13m"]).findings;
        assert_eq!(findings.iter().map(|finding| finding.cause).collect::<Vec<_>>(), [cause], "{strategy}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn each_tool_restarts_and_drains_what_its_source_says() {
        for tool in TOOLS {
            for overrides in [&[][..], &[PATCH]].into_iter().take(by_tier(1, 2)) {
                let about = format!("{} {overrides:?}; see {}", tool.name, tool.source);
                let members = if tool.stacked == Always { 3 } else { 0 };
                assert_eq!(observe(&cluster(tool.name, overrides)), (members, tool.drains), "{about}");
                let external = [overrides, &[EXTERNAL]].concat();
                assert_eq!(observe(&cluster(tool.name, &external)), (0, tool.drains), "external: {about}");
                assert_eq!(
                    gaps(&judged(tool.name, &external)) == ["etcd:external"],
                    tool.external == Always,
                    "{about}"
                );
            }
        }
    }
}
