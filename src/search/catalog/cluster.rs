//! Rules for the control plane, the nodes and the upgrade as a whole.

use super::rule::Check::{Preflight, Scenario};
use super::rule::Signal::{Stop, Violation};
use super::rule::{Fix, Hit, Property, rules};
use crate::base::Collect;
use crate::observe::invariants;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::outcome::{DURATION, Reason};
use crate::world::behaviour::host::{HOST_REQUIREMENTS, HostRequirement};
use crate::world::behaviour::preflight::PreflightRule;
use crate::world::spec::cluster::HealthCheck;

const ETCD_FAQ: &str = "etcd documentation, FAQ: \"What is failure tolerance?\"";

rules! {
    SingleControlPlane "single-control-plane" Outage {
        explanation: "The cluster has only one control-plane node, so the API stops while that node is upgraded.",
        fix: "run three control-plane nodes, or accept the outage",
        source: ETCD_FAQ,
        signal: Violation(stops_only_plane_node),
        remedy: Fix::Cluster(|index| index.single_plane_remedy()),
    }
    QuorumLost "quorum-lost" Outage {
        explanation: "Without quorum, etcd commits no writes: no pod is scheduled and no endpoint changes.",
        fix: "take down one etcd member at a time, only while the others are healthy, and wait until it has rejoined. \
              Five members also tolerate a failure meanwhile. Take an etcd snapshot first",
        source: ETCD_FAQ,
        signal: Violation(|_, reason| reason.invariant == invariants::ETCD_QUORUM),
        remedy: Fix::Cluster(|index| index.control_plane_remedy()),
    }
    NoSpareEtcdMember "no-spare-member" Outage {
        explanation: "While a control-plane node is upgraded, etcd has too few spare members.",
        fix: "run five control-plane nodes, and upgrade one at a time",
        source: ETCD_FAQ,
        checks: &[("no-spare-voter", Scenario(no_spare_member))],
        remedy: Fix::Cluster(|index| index.etcd_quorum_loss_remedy()),
    }
    EtcdHalfRestarted "etcd-half-restarted" Outage {
        explanation: "Kubespray restarts half of the etcd members at once, rounded down, so none is spare, however \
                      many there are.",
        fix: "upgrade etcd beforehand, one member at a time, and pin that version (cluster.etcd.version)",
        source: "kubespray roles/etcd/handlers/main.yml",
        remedy: Fix::Cluster(|index| index.half_restarted_etcd_remedy()),
    }
    EtcdZones "etcd-zones" Outage {
        explanation: "The etcd members are in too few zones to keep a majority when one zone fails.",
        fix: "spread the etcd members over at least three zones. With fewer, one zone holds half or more of any number \
              of members",
        source: "Kubernetes documentation, \"Running in multiple zones\"",
        remedy: Fix::Cluster(|index| index.etcd_zones_remedy()),
    }
    EtcdDataLost "etcd-data-lost" Outage {
        explanation: "All etcd members lose their data, so only a restore brings the cluster back.",
        fix: "take a snapshot just before the upgrade, and rehearse its restore. More members do not help",
        source: "etcd documentation, \"Disaster recovery\"",
    }
    ApiDown "api-down" Outage {
        explanation: "Controllers and kubelets cannot act while the Kubernetes API is unavailable.",
        fix: "upgrade one control-plane node at a time, wait until its API server is ready, and make the API load \
              balancer check /readyz",
        source: "kubernetes staging/src/k8s.io/apiserver/pkg/server/genericapiserver.go",
        checks: &[("tcp-check-and-shutdown-delay", Scenario(tcp_check))],
        signal: Violation(|_, reason| reason.invariant == invariants::API_PATH),
        remedy: Fix::Cluster(|index| index.control_plane_remedy()),
        remaining_fix: |index, _| remaining_api_fix(index),
    }
    KubeletsOnFailedApiServer "stranded-kubelets" Outage {
        explanation: "Kubelets stay connected to a failed API server, so their pods become unready.",
        fix: "make the API load balancer check /readyz often, and close connections to unhealthy API servers",
        source: "kubernetes pkg/controller/nodelifecycle/node_lifecycle_controller.go",
        remedy: Fix::Cluster(|index| index.api_failover_remedy()),
    }
    VersionSkew "version-skew" Violation {
        explanation: "Components with incompatible versions connect to each other.",
        fix: "upgrade the control plane before the nodes, one minor version at a time (strategy.hops)",
        source: "Kubernetes documentation, \"Version Skew Policy\"",
        signal: Violation(|_, reason| reason.invariant == invariants::VERSION_SKEW),
        remedy: Fix::Cluster(|index| index.version_skew_remedy()),
    }
    NodeRequirements "node-requirements" Blocks {
        explanation: "The upgrade reaches a Kubernetes version that has new requirements for nodes.",
        fix: "update the nodes' operating system, container runtime and kubelet flags before the upgrade",
        source: "Kubernetes changelogs; kubernetes pkg/kubelet/apis/config/v1beta1/defaults.go",
        level: Some(
            "refutes if the kubelet cannot run; a gap if it runs after a change that a Node does not show, such \
             as cgroup v2; a warning for a recommendation",
        ),
        checks: &[
            ("host-of-another-age", Scenario(node_requirements)),
            ("node-requirements", Preflight(PreflightRule::NodeRequirements)),
        ],
    }
    SubnetFull "subnet-full" Blocks {
        explanation: "The subnet has no IP addresses for the new nodes.",
        fix: "enlarge the subnet, lower the maximum number of pods per node, or upgrade without surge nodes",
        source: "rollproof guide import-reference, \"Subnets\"",
        signal: Stop(|causes| causes.full_subnet.is_some()),
        remedy: Fix::Cluster(|index| index.full_subnet_remedy()),
        properties: &[Property::DependsOnPace],
    }
    CloudQuota "cloud-quota" Blocks {
        explanation: "The cloud account has no quota for the new nodes.",
        fix: "raise the cloud account's instance quota, or add fewer nodes at a time",
        source: "rollproof guide scenarios, \"Completion\"",
        signal: Stop(|causes| causes.lacks_quota),
        remedy: Fix::Cluster(|index| index.fewer_nodes_remedy()),
        remaining_fix: |index, _| index.upgrades_one_at_a_time().then_some("raise the cloud account's instance quota"),
        properties: &[Property::DependsOnPace],
    }
    NoSpareHost "no-spare-host" Blocks {
        explanation: "A surge on bare metal needs a spare host, and all are in use.",
        fix: "add a spare host, or roll without a surge: maxSurge: 0, and for workers maxUnavailable: 1",
        source: "cluster-api-provider-metal3 baremetal/metal3machine_manager.go, chooseHost",
        signal: Stop(|causes| causes.lacks_host),
        remedy: Fix::Cluster(|index| index.no_surge_remedy()),
    }
    PdbCheckFailed "pdb-check-failed" Blocks {
        explanation: "The upgrade tool rejects any PodDisruptionBudget with maxUnavailable: 0, whatever it selects.",
        fix: "set maxUnavailable: 1 in that PodDisruptionBudget, or delete it for the upgrade",
        source: "rollproof guide scenarios, \"Completion\"",
        signal: Stop(|causes| causes.fails_pdb_check),
    }
    UpgradeStopped "upgrade-stopped" Blocks {
        explanation: "The upgrade tool cannot continue.",
        fix: "resolve the error that the finding quotes, then run the upgrade again",
        source: "rollproof guide scenarios, \"Completion\"",
        signal: Stop(|_| true),
        remedy: Fix::Cluster(|index| index.stopped_upgrade_remedy()),
    }
    TooSlow "too-slow" Violation {
        explanation: "The upgrade does not fit into its window.",
        fix: "upgrade more nodes at a time, shorten long grace periods and PodDisruptionBudget waits, or raise \
              objective.max_duration",
        source: "rollproof guide scenarios, \"Completion\"",
        signal: Violation(|_, reason| reason.invariant == DURATION),
        properties: &[Property::DependsOnPace],
    }
    RolloutStalled "rollout-stalled" Violation {
        explanation: "The new pods do not become Ready, so the rollout does not finish.",
        fix: "correct the pod template or make room for its pods, or use `kubectl rollout undo`",
        source: "kubernetes pkg/controller/deployment/progress.go",
        signal: Violation(|_, reason| reason.invariant == invariants::ROLLOUT_PROGRESS),
    }
    OtherInvariant "invariant" Violation {
        explanation: "The scenario requires this invariant.",
        fix: "change the upgrade plan, or relax the invariant",
        source: "rollproof guide scenarios, \"Invariants\"",
    }
}

fn stops_only_plane_node(index: &ScenarioIndex<'_>, reason: &Reason) -> bool {
    let scenario = index.scenario;
    let is_of_plane = reason.invariant == invariants::API_PATH || reason.invariant == invariants::ETCD_QUORUM;
    let is_alone = scenario.spec.control_plane.replicas == 1 && scenario.spec.layout.etcd_pool.is_none();
    is_of_plane && is_alone && scenario.faults.is_empty()
}

fn remaining_api_fix(index: &ScenarioIndex<'_>) -> Option<&'static str> {
    let plane = &index.scenario.spec.control_plane;
    if plane.managed {
        return Some("make API clients retry, because the provider decides how the control plane is upgraded");
    }
    let may_overlap = index.scenario.runbook().is_some() || index.control_plane_remedy().changes().next().is_some();
    match (may_overlap, plane.load_balancer.check == HealthCheck::Readyz) {
        (true, false) => None,
        (true, true) => Some("upgrade one control-plane node at a time, and wait until its API server is ready"),
        (false, false) => Some("make the API load balancer check /readyz, and keep an API server ready at all times"),
        (false, true) => Some("keep another API server ready and in the load balancer whenever one stops"),
    }
}

fn no_spare_member(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let plane = &index.scenario.spec.control_plane;
    let message = match plane.replicas {
        _ if plane.managed || index.scenario.spec.layout.etcd_pool.is_some() => return Vec::new(),
        1 => "etcd has only 1 voting member, so it loses quorum whenever one member is down".to_owned(),
        2 => "etcd has only 2 voting members, so it loses quorum whenever one member is down".to_owned(),
        voters @ (3 | 4) => format!(
            "etcd has {voters} voting members, so one more failure while a control-plane node is being replaced \
             breaks quorum"
        ),
        0 | 5.. => return Vec::new(),
    };
    let fix = match index.restarts_half_of_etcd() {
        true => "use five members, and upgrade etcd beforehand, because the tool restarts half of them at once",
        false => "use five control-plane nodes, so that etcd tolerates one failure during the upgrade",
    };
    vec![Hit::new(message, fix)]
}

fn tcp_check(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let plane = &index.scenario.spec.control_plane;
    let delay = plane.api_server.shutdown_delay;
    if plane.load_balancer.check != HealthCheck::Tcp || delay.is_zero() {
        return Vec::new();
    }
    let message = format!(
        "the API server load balancer uses a TCP health check, so it keeps routing to an API server during its \
         shutdown delay ({delay})"
    );
    vec![Hit::new(message, "make the API load balancer check /readyz: load_balancer = { check = \"readyz\" }")]
}

/// Skipped for a managed control plane, whose provider also supplies the node images.
fn node_requirements(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let plane = &index.scenario.spec.control_plane;
    let target = index.scenario.final_version();
    let crossed =
        HOST_REQUIREMENTS.iter().filter(|need| !plane.from.at_least(1, need.minor) && target.at_least(1, need.minor));
    let found = |need: &HostRequirement| {
        Hit::new(format!("starting with Kubernetes 1.{}, {}", need.minor, need.what), need.help)
    };
    crossed.filter(|_| !plane.managed).map(found).collect_vec()
}
