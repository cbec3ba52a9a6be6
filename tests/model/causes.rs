//! Chains of causes: each begins with what the loss would not be without.

use rollproof::observe::causes::leading_to;
use rollproof::observe::trace::Trace;
use rollproof::scenario::{self, Scenario};
use rollproof::world::fact::{Fact, Loss, Unit};
use rollproof::world::ids::NodeId;

use crate::common::finished;

/// Six apps on twelve nodes, whose pods exit at once when they are told to.
fn fleet(strategy: &str) -> Scenario {
    let apps = ["api", "cart", "postgres", "queue", "search", "web"].map(|name| {
        format!(
            "[app.{name}]\nreplicas = 4\ncpu = 300\non_sigterm = \"exit\"\n\
             [app.{name}.traffic.users]\nfrom = \"pool:clients\"\nconnections = \"new\"\nrps = 20\n"
        )
    });
    let text = format!(
        "schema = 1\nname = \"fleet\"\n[cluster]\nversion = {{ from = \"1.29.4\", to = \"1.30.1\" }}\n\
         [[node_pool]]\nname = \"general\"\ncount = 12\nzones = 3\n\
         [[node_pool]]\nname = \"clients\"\ncount = 1\nruns_apps = false\nupgrade = false\n{}\
         [strategy]\nname = \"{strategy}\"\n",
        apps.concat()
    );
    scenario::parse("fleet.toml", &text, &[], None).unwrap_or_else(|refused| panic!("{refused}"))
}

/// The machine whose step a chain begins with, and that of the first pod in it.
fn beginning(trace: &Trace, chain: &[usize]) -> (Option<NodeId>, Option<NodeId>) {
    let facts = || chain.iter().map(|place| trace.records[*place].fact);
    let step = match facts().next() {
        Some(Fact::StepBegan { unit: Unit::Node(node), .. }) => Some(node),
        _ => None,
    };
    let pod = facts().find_map(|fact| match fact {
        Fact::Evicted { pod } | Fact::PodDeleting { pod } | Fact::PodTerminating { pod } => Some(pod),
        _ => None,
    });
    (step, pod.and_then(|pod| trace.hosts[pod]))
}

/// A drain goes on to the next machine when the last one is empty: that makes the last one no cause.
#[test]
fn what_befalls_a_pod_begins_with_the_step_of_its_own_machine() {
    for strategy in ["eks-managed", "kops"] {
        let run = finished(&fleet(strategy), 1, true);
        let trace = run.trace.as_ref().expect("it was asked for");
        let is_hit = |fact: &Fact| matches!(fact, Fact::Exposed { pod: Some(_), loss: Loss::Refused, .. });
        let hit = trace.records.iter().enumerate().filter(|(_, record)| is_hit(&record.fact));
        let chains: Vec<Vec<usize>> = hit.map(|(place, _)| leading_to(trace, place)).collect();
        assert!(chains.len() > 20, "{strategy}: {}", chains.len());
        for chain in &chains {
            let (step, host) = beginning(trace, chain);
            let told: Vec<Fact> = chain.iter().map(|place| trace.records[*place].fact).collect();
            assert!(step.is_some() && step == host, "{strategy}: {told:?}");
        }
    }
}
