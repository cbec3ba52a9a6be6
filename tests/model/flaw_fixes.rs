//! A flaw has a fix that works, or it is a residual risk, or the proof says that no fix is known.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rollproof::results::Risk;
use rollproof::{Outcome, Proof, ProveOptions, Verdict};

use crate::common::{by_tier, is_sample, load_with_strategy, owned_strings, parse, scaled, set_indices};

const POD_TARGETS: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy.name = "eks-managed"
node_pool = [{ name = "workers", count = 4 }]

[app.edge]
replicas = 3
spread = "one-per-host"
readiness.period = "5s"
pre_stop = "150s"
grace = "170s"
on_sigterm = "drain"
pdb.max_unavailable = 1
service = "LoadBalancer"
load_balancer = { preset = "nlb-ip", readiness_gate = true }
traffic.users = { from = "outside", rps = 20 }
"#;

const PAIR: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.35.4" }
cluster.control_plane.managed = "gke"
strategy.name = "kured"
node_pool = [{ name = "workers", count = 2 }, { name = "clients", count = 1, upgrade = false, runs_apps = false }]

[app.web]
replicas = 2
spread = "hosts"
readiness.period = "5s"
pre_stop = "10s"
on_sigterm = "drain"
pdb.max_unavailable = 1
traffic.users = { from = "pool:clients", rps = 5 }
"#;

fn prove(text: &str, overrides: &[String], kind: &str) -> Proof {
    let overrides: Vec<_> = overrides.iter().map(String::as_str).collect();
    let options = ProveOptions::default().kinds(&[kind]).expect("a kind").bound(0.5);
    parse("plan.toml", text, &overrides).prove(&options).expect("a proof")
}

fn with_fault(text: &str, fault: &str) -> Outcome {
    parse("plan.toml", text, &[&format!("fault=[{fault}]")]).run(1).expect("a run")
}

#[test]
fn a_pod_stays_ready_when_its_kubelet_has_missed_the_opening_of_its_gate() {
    let outcome = with_fault(POD_TARGETS, "{ kind = 'etcd-member-stop', target = 'master-3', at = '27m' }");
    assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0));
}

#[test]
fn a_shutdown_that_is_cut_on_a_flapping_node_is_not_the_tools_doing() {
    let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\ncluster.control_plane.replicas = 5\n\
                strategy.name = 'cluster-api'\nnode_pool = [{ name = 'workers', count = 3 }]\n\
                [app.cache]\nkind = 'StatefulSet'\nreplicas = 3\nreadiness.period = '5s'\non_sigterm = 'drain'\n\
                pre_stop = '30s'\ngrace = '60s'\nstart_up = '10s'\nvolume = {}\npdb.max_unavailable = 1\n";
    let fault = "{ kind = 'node-flapping', target = 'workers-1', at = 'master-3:surge-wait', offset = '2m51s999ms' }";
    let findings = with_fault(text, fault).findings;
    assert!(findings.iter().all(|finding| finding.invariant != "task-completion"), "{findings:#?}");
}

#[test]
fn a_failed_cordon_is_blamed_if_kops_stops_the_node_anyway() {
    let fault = "fault=[{ kind = 'api-server-crash', target = 'master-3', at = 'workers-2:cordoned' }]";
    let killed = |overrides: &[&str]| {
        let findings = load_with_strategy("fault-tolerant", "kops", overrides).run(1).expect("a run").findings;
        findings.into_iter().find(|finding| finding.invariant == "task-completion").map(|finding| finding.cause)
    };
    assert_eq!(killed(&[fault]), Some("drain-aborted"));
    assert_eq!(killed(&[fault, "strategy.fail_on_drain_error=true"]), None);
}

#[test]
fn a_start_up_that_outlasts_the_drain_is_named_in_the_fix() {
    let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'gke-surge'\n\
                node_pool = [{ name = 'workers', count = 3 }]\n\
                app.store = { replicas = 3, start_up = '70m', readiness.period = '10s', pdb.max_unavailable = 1 }";
    let findings = parse("plan.toml", text, &[]).run(1).expect("a run").findings;
    assert!(findings.iter().any(|finding| finding.fix.contains("strategy.drain_limit")), "{findings:#?}");
}

/// Whether `after` does no less harm than `before`, which is the same flaw.
fn is_as_bad(after: &Risk, before: &Risk) -> bool {
    let added = |flaw: &Risk| flaw.worst.harm_s - flaw.worst.control_s.unwrap_or_default();
    after.id == before.id && added(after) >= added(before) * 0.95
}

#[test]
fn no_flaw_is_given_a_fix_that_leaves_its_harm_as_it_was() {
    let mut unknown = 0;
    for index in set_indices(by_tier(1, scaled(6, 60))) {
        let mut rng = ChaCha8Rng::seed_from_u64(index);
        let varied = vec![
            format!("strategy.name={}", ["kured", "gke-surge", "kubeadm"].choose(&mut rng).unwrap()),
            format!("node_pool.workers.count={}", rng.random_range(2..=4)),
            format!("app.web.replicas={}", rng.random_range(2..=4)),
            format!("app.web.start_up={}s", [2, 40].choose(&mut rng).unwrap()),
        ];
        let kind = ["pod-crash", "node-power-off", "kube-proxy-restart", "pod-delete"].choose(&mut rng).unwrap();
        // With two nodes, no number of replicas survives the loss of one while the other is drained.
        let (settings, kind) = if index == 0 { (owned_strings(&[]), "node-power-off") } else { (varied, *kind) };
        for flaw in prove(PAIR, &settings, kind).risks.flaws {
            let Some(fix) = &flaw.fix else { continue };
            unknown += usize::from(fix.unknown);
            if !fix.set.is_empty() {
                let remaining = prove(PAIR, &[&settings[..], &fix.set].concat(), kind).risks.flaws;
                assert!(!remaining.iter().any(|after| is_as_bad(after, &flaw)), "set {index}: {}: {fix:?}", flaw.id);
            }
        }
    }
    assert!(unknown > 0 || is_sample());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_crash_during_the_pods_own_eviction_is_a_residual_risk() {
        for preset in ["nlb-ip", "alb-ip"] {
            let proof = prove(POD_TARGETS, &[format!("app.edge.load_balancer.preset={preset}")], "pod-crash");
            let residual: Vec<_> = proof.risks.residual_risks.iter().map(|risk| risk.id.as_str()).collect();
            assert_eq!((proof.verdict, residual), (Verdict::Holds, vec!["unavoidable/pod-crash"]), "{preset}");
        }
    }

    #[test]
    fn a_crash_loop_behind_a_proxy_that_retries_is_a_residual_risk_too() {
        let web = "[app.web]\nreplicas = 3\nspread = 'one-per-host'\nreadiness = {}\npre_stop = '10s'\n\
                   on_sigterm = 'drain'\npdb.max_unavailable = 1\ntraffic.users = { from = 'outside', via = 'edge' }";
        let text = POD_TARGETS.replace("traffic.users = { from = \"outside\", rps = 20 }", "router = 'nginx'") + web;
        assert_eq!(prove(&text, &[], "memory-kill").verdict, Verdict::Holds);
    }

    #[test]
    fn a_crash_while_another_pod_is_evicted_stays_a_flaw() {
        let proof = prove(POD_TARGETS, &owned_strings(&["app.edge.replicas=2"]), "pod-crash");
        assert_eq!(proof.verdict, Verdict::Refuted);
    }
}
