//! A Service is one unit, however many workloads run its pods.

use std::collections::BTreeSet;

use rollproof::{Outcome, Verdict};

use super::{RUNS, import, search, sets};
use crate::common::{flow_style_manifest, is_sample, parse};
use crate::sets::ManifestSet;

/// Enough for six pods that avoid each other, and one replacement.
const NODES: &str = "[pool.workers]\ncount = 7\n";

/// The verdict and the causes. A default search gets no number of `runs`.
fn answer(set: &ManifestSet, runs: Option<u64>) -> (Verdict, BTreeSet<&'static str>) {
    let scenario = import(&set.yaml(), NODES, set.strategy, &[]);
    let outcome = runs.map_or_else(|| scenario.search().expect("the search ends"), |runs| search(&scenario, runs));
    let mut causes: BTreeSet<_> = outcome.findings.iter().map(|finding| finding.cause).collect();
    // The Pending pod that a PDB waits for is part of the blocker's finding. If it belongs to another Deployment, that
    // one is unavailable, and has a finding that tells the user whose constraints to relax.
    if causes.contains("pdb-awaits-pending") {
        causes.remove("unschedulable");
    }
    (outcome.verdict, causes)
}

/// One run of the split form of a set.
fn run_split(index: u64, seed: u64, condition: &str) -> Outcome {
    let [_, set] = ManifestSet::whole_and_split(index);
    import(&set.yaml(), NODES, set.strategy, &[condition]).run(seed).expect("the run ends")
}

fn ids_and_causes(outcome: &Outcome) -> Vec<(&str, &str)> {
    outcome.findings.iter().map(|finding| (finding.id.as_str(), finding.cause)).collect()
}

/// kube-proxy drops connections for a moment when a Service gets its first endpoint. No node has stopped.
#[test]
fn the_end_of_an_outage_has_the_cause_of_that_outage() {
    let outcome = run_split(83, 4, "cluster.slow_start=true");
    assert_eq!(ids_and_causes(&outcome), [("outage:shop/web-b", "no-pdb"), ("errors:shop/web-a", "no-pdb")]);
}

/// The rerun behind the blocker takes `web-b` out of the PDB that it shares with `web-a`.
#[test]
fn a_workload_is_not_said_to_lack_the_pdb_that_only_a_rerun_removes() {
    let outcome = run_split(88, 18, "cluster.placement=packed");
    let expected = [("blocks:shop/web-b", "pdb-awaits-pending"), ("outage:shop/web-a", "unschedulable")];
    assert_eq!(ids_and_causes(&outcome), expected);
    assert!(outcome.findings.iter().all(|finding| finding.affects.is_empty()), "{:#?}", outcome.findings);
}

/// The replicas of the stable pods and the canary after the advice, which must hold.
fn advised_replicas(stable: u32, more_yaml: &str) -> Vec<u32> {
    let [_, set] = ManifestSet::whole_and_split(1);
    let counts = [&format!("app.web-a.replicas={stable}"), "app.web-b.replicas=1"];
    let scenario = import(&(set.yaml() + more_yaml), NODES, "kubeadm", &counts);
    let advice = scenario.advise(&Default::default()).expect("advice");
    assert!(advice.holds(), "{advice:#?}");
    parse("advised.toml", &advice.document, &[]).spec().apps.iter().map(|app| app.replicas).collect()
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn advice_keeps_a_canarys_share_of_the_traffic() {
        assert_eq!(advised_replicas(4, ""), [4, 1]);
        assert_eq!(advised_replicas(1, ""), [2, 2]);
        let spec = "spec: {selector: {app: web, part: b}, ports: [{port: 8080}]}";
        let preview = flow_style_manifest("v1", "Service", "name: preview, namespace: shop", spec);
        assert_eq!(advised_replicas(4, &preview), [8, 2]);
    }

    /// Each new pod is Ready a second or two before the last old one stops, which a busy kube-proxy can exceed.
    #[test]
    fn pods_without_a_pdb_that_only_just_hand_over_are_refuted_in_both_forms() {
        for set in ManifestSet::whole_and_split(50_343) {
            assert_eq!(answer(&set, Some(RUNS)), (Verdict::Refuted, BTreeSet::from(["no-pdb"])));
        }
    }

    #[test]
    fn splitting_a_deployment_keeps_the_verdict_and_the_cause() {
        let mut refuted = 0;
        let mut changed = Vec::new();
        for index in sets(4) {
            let pair = ManifestSet::whole_and_split(index);
            let [mut whole, mut split] = pair.each_ref().map(|set| answer(set, Some(RUNS)));
            // A few runs can miss an order of the nodes.
            if whole != split {
                [whole, split] = pair.each_ref().map(|set| answer(set, None));
            }
            refuted += u32::from(whole.0 == Verdict::Refuted);
            changed.extend((whole != split).then(|| format!("set {index}: {whole:?}, but split {split:?}")));
        }
        assert!(changed.is_empty(), "{changed:#?}");
        assert!(refuted > 0 || is_sample());
    }
}
