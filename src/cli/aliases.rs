//! Common Kubernetes terms that the command line accepts in place of rollproof's own names.
//!
//! An alias is resolved as soon as it is read, so results, certificates and baselines contain only the real names.

use AliasedArgument::{GuideArg, ListArg, ShowArg};

/// The command-line argument in which an alias is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AliasedArgument {
    ListArg,
    /// The argument of `show`. For an invariant, also a value of `--invariants`.
    ShowArg,
    GuideArg,
}

/// For each name that the command line accepts: the argument it belongs to, the canonical name and its aliases.
/// `tests/command/options.rs` reads the rows from this file, so each row must stay on one line.
const CLI_NAME_ALIASES: &[(AliasedArgument, &str, &[&str])] = &[
    (ListArg, "invariants", &["laws", "law", "invariant", "properties"]),
    (ListArg, "strategies", &["strategy", "tools", "providers"]),
    (ListArg, "scenarios", &["scenario", "examples"]),
    (ListArg, "rollouts", &["rollout"]),
    (ListArg, "faults", &["fault", "failures", "chaos"]),
    (ListArg, "actors", &["actor", "autoscalers"]),
    (ListArg, "formats", &["format", "reports"]),
    (ShowArg, "budget", &["pdb", "pdbs", "PodDisruptionBudget", "PodDisruptionBudgets"]),
    (ShowArg, "etcd-quorum", &["etcd", "quorum"]),
    (ShowArg, "version-skew", &["skew"]),
    (ShowArg, "api-path", &["api-server", "kube-apiserver"]),
    (ShowArg, "identity", &["StatefulSet"]),
    (ShowArg, "rollout-progress", &["progressDeadlineSeconds"]),
    (ShowArg, "hpa-frozen", &["hpa", "HorizontalPodAutoscaler"]),
    (ShowArg, "no-prestop", &["preStop", "preStop-hook"]),
    (ShowArg, "five-masters", &["control-plane"]),
    (ShowArg, "single-master", &["single-control-plane"]),
    (ShowArg, "webhook-deadlock", &["webhook", "admission-webhook"]),
    (ShowArg, "memory-kill", &["oom", "OOMKilled"]),
    (ShowArg, "image-crash-loop", &["CrashLoopBackOff"]),
    (ShowArg, "registry-down", &["ErrImagePull", "ImagePullBackOff"]),
    (ShowArg, "dns-down", &["dns", "CoreDNS"]),
    (ShowArg, "kubectl-drain", &["drain"]),
    (ShowArg, "eks-managed", &["eks"]),
    (ShowArg, "gke-surge", &["gke"]),
    (ShowArg, "aks-rolling", &["aks"]),
    (ShowArg, "cluster-api", &["capi"]),
    (ShowArg, "karpenter-drift", &["karpenter"]),
    (ShowArg, "openshift-mco", &["openshift"]),
    (GuideArg, "first", &["getting-started", "quickstart", "tutorial"]),
    (GuideArg, "import", &["manifests", "helm", "kustomize"]),
    (GuideArg, "model", &["control-plane", "etcd", "hpa", "pdb", "PodDisruptionBudget", "preStop"]),
    (GuideArg, "objective", &["objectives", "invariants", "laws", "slo"]),
    (GuideArg, "faults", &["fault-injection", "chaos"]),
    (GuideArg, "ci", &["baseline", "github-actions", "gitlab-ci"]),
    (GuideArg, "scale", &["shard", "sharding"]),
];

pub(super) fn category_aliases(name: &str) -> impl Iterator<Item = &'static str> {
    let rows = CLI_NAME_ALIASES.iter().filter(move |(scope, real, _)| *scope == ListArg && *real == name);
    rows.flat_map(|(_, _, aliases)| aliases.iter().copied())
}

/// The one of `names` that `term` stands for, ignoring case, hyphens, underscores and spaces. A real name wins over an
/// alias, so a user's own scenario is never hidden.
pub(super) fn resolve_name_or_alias<'n>(scope: AliasedArgument, term: &str, names: &[&'n str]) -> Option<&'n str> {
    let wanted = normalize_term(term);
    let matches = |name: &&str| normalize_term(name) == wanted;
    let exact = |real: &str| names.iter().copied().find(|name| *name == real);
    let aliased = || CLI_NAME_ALIASES.iter().find(|(of, _, aliases)| *of == scope && aliases.iter().any(matches));
    exact(term).or_else(|| names.iter().copied().find(matches)).or_else(|| exact(aliased()?.1))
}

fn normalize_term(term: &str) -> String {
    term.replace(['-', '_', ' '], "").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_canonical_name_wins_over_an_alias() {
        assert_eq!(resolve_name_or_alias(ShowArg, "PDB", &["budget", "pdb"]), Some("pdb"));
        assert_eq!(resolve_name_or_alias(ShowArg, "hpa", &["budget"]), None);
    }
}
