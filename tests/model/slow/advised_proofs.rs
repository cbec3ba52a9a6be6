//! A cluster of the usual production shape passes a default proof once it has what `advise --faults 1` says.

use rollproof::{AdviseOptions, ProveOptions, Verdict};

use crate::common::{parse, scaled};

/// An ingress controller behind a load balancer, two services and a store with a quorum, all with common flaws.
const SITE: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
node_pool = [{ name = "workers", count = 6, zones = 3 }]

[app.ingress]
replicas = 2
readiness.period = "5s"
on_sigterm = "drain"
router = "nginx"
service = "LoadBalancer"

[app.web]
replicas = 2
on_sigterm = "drain"
traffic.users = { from = "outside", via = "ingress", rps = 20 }

[app.api]
replicas = 1
readiness.period = "5s"
on_sigterm = "drain"
traffic.web = { from = "app:web", rps = 10 }

[app.store]
kind = "StatefulSet"
replicas = 3
readiness.period = "5s"
on_sigterm = "drain"
volume = {}
replication = { quorum = "majority", catch_up = "10s" }
traffic.api = { from = "app:api", rps = 10 }
"#;
const MAX_ROUNDS: usize = 2;

/// The scenario with the advice of at most two rounds.
fn advised(text: &str, tool: &str) -> rollproof::Scenario {
    let mut scenario = parse("site.toml", text, &[&format!("strategy.name={tool}")]);
    for _ in 0..MAX_ROUNDS {
        let advice = scenario.advise(&AdviseOptions::default().faults(1)).expect("advice");
        scenario = parse("site.toml", &advice.document, &[]);
        if advice.holds() {
            break;
        }
    }
    scenario
}

/// Source for EKS: its user guide, "Simplify node lifecycle with managed node groups". When a group shrinks, a node is
/// stopped after 15 minutes despite PodDisruptionBudgets, and a stuck volume keeps a pod of the store down for longer.
const REMAINING_FLAWS: [(&str, &[&str]); 7] = [
    ("aks-rolling", &[]),
    ("karpenter-drift", &[]),
    ("gke-surge", &[]),
    ("kops", &[]),
    ("kubeadm", &[]),
    ("cluster-api", &[]),
    ("eks-managed", &["time-at-risk/store"]),
];

/// Each tool takes minutes, so only `THOROUGH=1` tests more than the first.
#[test]
fn each_tool_passes_a_default_proof_after_two_rounds_of_advice() {
    for (tool, remaining) in &REMAINING_FLAWS[..scaled(1, REMAINING_FLAWS.len())] {
        let proof = advised(SITE, tool).prove(&ProveOptions::default()).expect("a proof");
        let flaws: Vec<_> = proof.risks.flaws.iter().map(|flaw| flaw.id.as_str()).collect();
        assert_eq!(flaws, *remaining, "{tool}");
        assert_eq!(proof.verdict == Verdict::Holds, remaining.is_empty(), "{tool}");
    }
}
