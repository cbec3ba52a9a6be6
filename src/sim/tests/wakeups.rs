//! Tests that an upgrade stalls only because its tool has nothing to do, and never because the tool missed a change.

use proptest::prelude::*;

use crate::base::Time;
use crate::observe::invariants::UpgradeEnding;
use crate::scenario::loading::load;
use crate::sim::simulation::{RunOptions, Simulation};
use crate::strategy::catalog::CATALOG;
use crate::strategy::entry::TargetVersionUse;
use crate::world::messages::reported::VisibleChanges;

const BALANCERS: [&str; 4] = ["haproxy", "kube-vip", "elb-classic", "none"];
/// Things that stall some tools, and that others have to wait out.
const OBSTACLES: [&str; 5] = [
    "",
    "app.web.pdb.max_unavailable = 0",
    "fault = [{ kind = 'api-server-crash', target = 'master-1', at = '90s', lasting = '3m' }]",
    "fault = [{ kind = 'etcd-member-stop', target = 'master-1', at = '90s', lasting = '3m' }]",
    "fault = [{ kind = 'node-power-off', target = 'workers-2', at = '90s', lasting = '3m' }]",
];

fn tools() -> Vec<&'static str> {
    let tools = CATALOG.iter().filter(|tool| tool.target == TargetVersionUse::Needed);
    tools.map(|tool| tool.entry.name).collect()
}

/// Wakes the tool as if everything had changed, and runs until it waits again.
fn wake(simulation: &mut Simulation) {
    let mut changes = VisibleChanges::default();
    changes.all();
    simulation.actors.on_cluster_change(&changes, &mut simulation.world);
    while simulation.actors.has_foreground_work() {
        simulation.process_next_event().expect("the run continues");
    }
}

fn progress(simulation: &Simulation) -> (Time, bool) {
    (simulation.statistics.last_progress, simulation.actors.upgrade_result().is_some())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn no_stall_disappears_when_the_tool_is_woken_once_more(
        tool in prop::sample::select(tools()),
        masters in prop::sample::select(&[1, 3][..]),
        balancer in prop::sample::select(&BALANCERS[..]),
        obstacle in prop::sample::select(&OBSTACLES[..]),
        to in prop::sample::select(&["1.35.1", "1.36.2"][..]),
        seed in 1_u64..1_000,
    ) {
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.34.2', to = '{to}' }}\n\
             strategy = {{ name = '{tool}', hops = 'each-minor' }}\n\
             cluster.control_plane = {{ replicas = {masters}, load_balancer = '{balancer}' }}\n\
             node_pool = [{{ name = 'workers', count = 3 }}]\napp.web.replicas = 3\n{obstacle}"
        );
        let scenario = load::parse("stall.toml", &text, &[], None).unwrap_or_else(|error| panic!("{error}"));
        let mut simulation = Simulation::new(&scenario, seed, false).expect("the initial cluster is healthy");
        let (ending, _) = simulation.run_event_loop(&scenario, RunOptions::default()).expect("the run finishes");
        if let UpgradeEnding::Stalled(blocker) = ending {
            let stalled = progress(&simulation);
            wake(&mut simulation);
            prop_assert_eq!(progress(&simulation), stalled, "{}", blocker);
        }
    }
}
