//! The built-in scenarios: the files in `scenarios/`, embedded so that they are available without the repository.

use crate::config::{Diagnostics, Sources, Value, nearest, parse};

/// A built-in scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuiltinScenario {
    /// The path below `scenarios/`, without `.toml`, such as `book-ch18` or `flaws/no-pre-stop`.
    pub name: &'static str,
    /// The scenario's TOML text.
    pub text: &'static str,
}

impl BuiltinScenario {
    /// The built-in scenario's name without its directory, such as `no-pre-stop` for `flaws/no-pre-stop`.
    pub fn short(&self) -> &'static str {
        self.name.rsplit('/').next().unwrap_or(self.name)
    }
}

/// Extracts the `about` key from TOML text without validating the scenario. `None` if the text has no `schema` key.
pub fn about(text: &str) -> Option<String> {
    let mut sources = Sources::new();
    let id = sources.add("", text);
    let table = parse(&sources, id, &Diagnostics::new());
    table.get("schema")?;
    Some(table.get("about").and_then(Value::as_str).unwrap_or_default().to_owned())
}

/// Looks up a built-in scenario by its name, its path in the repository, or its short name if that is unique.
pub fn find(name: &str) -> Option<&'static BuiltinScenario> {
    let name = bare_name(name);
    let mut short = ALL.iter().filter(|one| one.short() == name);
    let only = short.next().filter(|_| short.next().is_none());
    ALL.iter().find(|one| one.name == name).or(only)
}

/// The built-in scenario name closest to a misspelled one.
pub fn closest_name(name: &str) -> Option<&'static str> {
    let names = ALL.iter().flat_map(|one| [one.name, one.short()]);
    nearest(bare_name(name), names.filter(|name| find(name).is_some()))
}

/// Strips the `scenarios/` prefix and the `.toml` suffix, if present.
fn bare_name(name: &str) -> &str {
    let name = name.strip_prefix("scenarios/").unwrap_or(name);
    name.strip_suffix(".toml").unwrap_or(name)
}

/// The built-in runbooks: the files in `scenarios/runbooks/`, by their names without `.sh`.
static BUILTIN_RUNBOOKS: [BuiltinScenario; 2] = [
    BuiltinScenario { name: "book-ch18", text: include_str!("../../../scenarios/runbooks/book-ch18.sh") },
    BuiltinScenario { name: "kubeadm", text: include_str!("../../../scenarios/runbooks/kubeadm.sh") },
];

pub(crate) fn find_runbook(name: &str) -> Option<&'static BuiltinScenario> {
    let name = name.strip_prefix("scenarios/runbooks/").and_then(|file| file.strip_suffix(".sh")).unwrap_or(name);
    BUILTIN_RUNBOOKS.iter().find(|runbook| runbook.name == name)
}

/// The built-in example that consists of manifests: the folder `scenarios/shop/`.
#[cfg(feature = "cli")]
pub(crate) mod shop {
    pub(crate) const NAME: &str = "shop";
    pub(crate) const ABOUT: &str = "Manifests of three Deployments, each with a common flaw";
    /// The name and the text of each file.
    pub(crate) const FILES: [(&str, &str); 3] = [
        ("cart.yaml", include_str!("../../../scenarios/shop/cart.yaml")),
        ("search.yaml", include_str!("../../../scenarios/shop/search.yaml")),
        ("web.yaml", include_str!("../../../scenarios/shop/web.yaml")),
    ];

    /// Whether an argument means the example. An existing path of that name takes precedence.
    pub(crate) fn is_named_by(path: &std::path::Path) -> bool {
        path.strip_prefix("scenarios").unwrap_or(path) == std::path::Path::new(NAME) && path.symlink_metadata().is_err()
    }
}

macro_rules! files {
    ($($name:literal,)*) => {
        &[$(BuiltinScenario { name: $name, text: include_str!(concat!("../../../scenarios/", $name, ".toml")) },)*]
    };
}

/// All built-in scenarios. A test fails if a scenario in `scenarios/` is missing from this list.
pub static ALL: &[BuiltinScenario] = files![
    "book-ch18",
    "book-ch18-external",
    "book-ch18-manifest",
    "single-master",
    "five-masters",
    "fault-tolerant",
    "rare-quorum",
    "single-replica",
    "no-prestop",
    "all-on-one-node",
    "own-plan",
    "kcp-surge",
    "kcp-scale-in",
    "hops",
    "restore",
    "stuck-pdb",
    "three-pools",
    "ingress-drained",
    "webhook-deadlock",
    "webhook-leases",
    "canary-abort",
    "recreate",
    "ingress-daemonset",
    "stateful-zones",
    "quota-surge",
    "autoscaler-fights-roll",
    "hpa-frozen",
    "master-capacity",
    "measured-cluster",
    "perf/roll-500",
    "perf/linear",
    "perf/fleet-5000",
    "public/node-loss",
    "public/sandbox-crash",
    "public/keep-alive-exit",
    "public/endpoint-lag",
    "public/prestop-grace",
    "public/pinned-master",
    "public/cordon-ingress",
    "public/drain-deadlock",
    "public/drain-table",
    "public/api-cut",
    "public/balancer-restart",
    "public/balancer-local",
    "measured/etcdkill",
    "measured/leasekill",
    "measured/rollout",
    "measured/drainone",
    "measured/coredns",
    "measured/nodekill",
    "measured/masters",
    "measured/upgradeworkers",
    "measured/etcdset",
    "strategies/aks-auto-upgrade-best",
    "strategies/aks-auto-upgrade-worst",
    "strategies/aks-blue-green-best",
    "strategies/aks-blue-green-worst",
    "strategies/aks-rolling-best",
    "strategies/aks-rolling-worst",
    "strategies/asg-instance-refresh-best",
    "strategies/asg-instance-refresh-worst",
    "strategies/big-bang-worst",
    "strategies/blue-green-manual-best",
    "strategies/blue-green-manual-worst",
    "strategies/canary-pool-best",
    "strategies/canary-pool-worst",
    "strategies/cluster-api-best",
    "strategies/cluster-api-worst",
    "strategies/delete-drain-best",
    "strategies/delete-drain-worst",
    "strategies/eks-auto-best",
    "strategies/eks-auto-worst",
    "strategies/eks-managed-best",
    "strategies/eks-managed-minimal-best",
    "strategies/eks-managed-minimal-worst",
    "strategies/eks-managed-worst",
    "strategies/eksctl-best",
    "strategies/eksctl-worst",
    "strategies/gardener-mcm-best",
    "strategies/gardener-mcm-worst",
    "strategies/gke-autopilot-best",
    "strategies/gke-autopilot-worst",
    "strategies/gke-blue-green-best",
    "strategies/gke-blue-green-worst",
    "strategies/gke-surge-best",
    "strategies/gke-surge-worst",
    "strategies/in-place-no-drain-best",
    "strategies/in-place-no-drain-worst",
    "strategies/k0s-autopilot-best",
    "strategies/k0s-autopilot-worst",
    "strategies/karpenter-drift-best",
    "strategies/karpenter-drift-worst",
    "strategies/karpenter-expiration-best",
    "strategies/karpenter-expiration-worst",
    "strategies/kops-1-15-best",
    "strategies/kops-1-15-worst",
    "strategies/kops-1-30-best",
    "strategies/kops-1-30-worst",
    "strategies/kops-2018-best",
    "strategies/kops-2018-worst",
    "strategies/kops-best",
    "strategies/kops-worst",
    "strategies/kubeadm-best",
    "strategies/kubeadm-worst",
    "strategies/kubeone-best",
    "strategies/kubeone-worst",
    "strategies/kubespray-best",
    "strategies/kubespray-worst",
    "strategies/kured-best",
    "strategies/kured-worst",
    "strategies/masters-parallel-best",
    "strategies/masters-parallel-worst",
    "strategies/microk8s-best",
    "strategies/microk8s-worst",
    "strategies/openshift-mco-best",
    "strategies/openshift-mco-worst",
    "strategies/rancher-best",
    "strategies/rancher-worst",
    "strategies/second-cluster-best",
    "strategies/second-cluster-worst",
    "strategies/system-upgrade-controller-best",
    "strategies/system-upgrade-controller-worst",
    "strategies/talos-k8s-best",
    "strategies/talos-k8s-worst",
    "strategies/talos-os-1-12-best",
    "strategies/talos-os-1-12-worst",
    "strategies/talos-os-best",
    "strategies/talos-os-worst",
    "flaws/all-on-one-node",
    "flaws/all-on-one-node-repaired",
    "flaws/budget-equals-replicas",
    "flaws/budget-equals-replicas-repaired",
    "flaws/deaf-to-sigterm",
    "flaws/deaf-to-sigterm-repaired",
    "flaws/drained-without-controllers",
    "flaws/drained-without-controllers-repaired",
    "flaws/exits-at-sigterm",
    "flaws/exits-at-sigterm-repaired",
    "flaws/ingress-exits",
    "flaws/ingress-exits-repaired",
    "flaws/ingress-on-host-ports",
    "flaws/ingress-on-host-ports-repaired",
    "flaws/kubelets-before-masters",
    "flaws/kubelets-before-masters-repaired",
    "flaws/leader-killed",
    "flaws/leader-killed-repaired",
    "flaws/masters-at-once",
    "flaws/masters-at-once-repaired",
    "flaws/masters-without-surge",
    "flaws/masters-without-surge-repaired",
    "flaws/metrics-drained",
    "flaws/metrics-drained-repaired",
    "flaws/no-backup",
    "flaws/no-backup-repaired",
    "flaws/no-drain",
    "flaws/no-drain-repaired",
    "flaws/no-pre-stop",
    "flaws/no-pre-stop-repaired",
    "flaws/no-spare-voter",
    "flaws/no-spare-voter-repaired",
    "flaws/one-node-less",
    "flaws/one-node-less-repaired",
    "flaws/pools-share-a-budget",
    "flaws/pools-share-a-budget-repaired",
    "flaws/pre-stop-fills-grace",
    "flaws/pre-stop-fills-grace-repaired",
    "flaws/ready-before-warm",
    "flaws/ready-before-warm-repaired",
    "flaws/recreate",
    "flaws/recreate-repaired",
    "flaws/short-post-drain-delay",
    "flaws/short-post-drain-delay-repaired",
    "flaws/single-replica",
    "flaws/single-replica-repaired",
    "flaws/surge-in-another-zone",
    "flaws/surge-in-another-zone-repaired",
    "flaws/surge-without-quota",
    "flaws/surge-without-quota-repaired",
    "flaws/tcp-health-check",
    "flaws/tcp-health-check-repaired",
    "flaws/too-short-pre-stop",
    "flaws/too-short-pre-stop-repaired",
    "flaws/webhook-on-lost-node",
    "flaws/webhook-on-lost-node-repaired",
    "flaws/workers-at-once",
    "flaws/workers-at-once-repaired",
];
