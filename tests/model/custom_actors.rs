//! The mistakes of a custom `Actor` are reported.

use rollproof::extend::{
    Actor, ActorTurn, CatalogEntry, Command, CommandIds, CommandResponse, Orders, ReportedState, StrategyEntry,
    TargetVersionUse, Wakeups,
};
use rollproof::{Outcome, Pool, Scenario, Verdict, Version};

const TARGET: Version = Version::new(1, 35, 6);
const ENTRY: CatalogEntry = CatalogEntry { name: "own", about: "A test.", details: "", settings: &[], sources: &[] };

/// Installs the new kubelet on all workers, and does nothing else.
#[derive(Clone, Debug, Default)]
struct Installer {
    reports_success: bool,
    cordons: bool,
    has_installed: bool,
    answers: usize,
    ids: CommandIds,
}

impl Actor for Installer {
    fn act(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let mut turn = ActorTurn::new(seen, answers, orders, &mut self.ids);
        self.answers += answers.len();
        if !self.has_installed {
            for (node, _) in seen.instances().filter(|(_, machine)| machine.pool.is_some()) {
                turn.give(Command::InstallKubelet { node, version: TARGET });
                if self.cordons {
                    turn.give(Command::Cordon(node));
                }
            }
            self.has_installed = true;
        } else if self.reports_success && self.answers > usize::from(self.cordons) {
            turn.orders.ended = Some(Ok(()));
        }
        turn.wait
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }
}

static NEVER_RESTARTS: StrategyEntry = StrategyEntry {
    entry: &ENTRY,
    build: |_| Box::new(Installer { reports_success: true, ..Installer::default() }),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

static NEVER_ENDS: StrategyEntry = StrategyEntry { build: |_| Box::new(Installer::default()), ..NEVER_RESTARTS };

fn run(strategy: &'static StrategyEntry) -> Outcome {
    let cluster = Scenario::builder("own").version("1.35.4", &TARGET.to_string()).pool(Pool::new("workers", 1));
    let scenario = cluster.custom_strategy(strategy).build().expect("the scenario is valid");
    scenario.run(1).expect("the scenario runs")
}

#[test]
fn a_kubelet_that_is_installed_but_never_restarted_is_not_upgraded() {
    let outcome = run(&NEVER_RESTARTS);
    assert_eq!(outcome.verdict, Verdict::Refuted);
    assert_eq!(outcome.upgrade.outdated_nodes, 1);
    let blocker = outcome.upgrade.blocker.expect("the upgrade fails");
    assert!(blocker.contains("1 node was not upgraded to 1.35.6"), "{blocker}");
}

#[test]
fn a_stall_without_a_stated_reason_says_so() {
    let blocker = run(&NEVER_ENDS).upgrade.blocker.expect("the upgrade stalls");
    assert!(blocker.contains("gives no reason for waiting"), "{blocker}");
}

#[test]
fn a_node_that_stays_cordoned_fails_the_upgrade() {
    static LEAVES_CORDON: StrategyEntry = StrategyEntry {
        build: |_| Box::new(Installer { reports_success: true, cordons: true, ..Installer::default() }),
        ..NEVER_RESTARTS
    };
    let cluster = Scenario::builder("own").version("1.35.6", "1.35.6").pool(Pool::new("workers", 1));
    let outcome = cluster.custom_strategy(&LEAVES_CORDON).build().expect("the scenario is valid").run(1);
    let blocker = outcome.expect("the scenario runs").upgrade.blocker.expect("the upgrade fails");
    assert!(blocker.contains("cordoned"), "{blocker}");
}
