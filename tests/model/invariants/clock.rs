//! Conditions that read the time, which passes without any change of the cluster.

use std::time::Duration;

use rollproof::{App, Invariant, Outcome, Pool, Scenario, ScenarioBuilder, Span, Verdict};

/// `workers-1` is cordoned from about 14 min to 54 min, and nothing happens in between.
fn slow_drain() -> ScenarioBuilder {
    let job = App::new("job").replicas(2).spread("one-per-host").pre_stop(Duration::from_mins(40)).grace("45m");
    Scenario::builder("slow").version("1.35.4", "1.36.2").pool(Pool::new("workers", 2)).app(job).strategy("kubeadm")
}

fn outcome(invariant: Invariant) -> Outcome {
    slow_drain().invariant(invariant).build().expect("a valid scenario").run(1).expect("the scenario runs")
}

fn freeze(from_minute: u64, to_minute: u64) -> Invariant {
    let window = Span::mins(from_minute)..Span::mins(to_minute);
    Invariant::always("freeze", move |state| !window.contains(&state.time()) || state.cordoned_nodes() == 0)
}

#[test]
fn a_freeze_is_violated_when_it_begins_although_nothing_changes() {
    let during = outcome(freeze(20, 30));
    assert_eq!((during.verdict, during.invariants[0].at_s), (Verdict::Refuted, Some(1200.0)));
    assert!(outcome(freeze(0, 1)).invariants[0].holds);
}

#[test]
fn a_stretch_can_begin_and_end_between_two_changes() {
    let window = Span::mins(20)..Span::mins(30);
    let within = |minutes| {
        let window = window.clone();
        Invariant::recovers_within("brief", Duration::from_mins(minutes), move |it| !window.contains(&it.time()))
    };
    assert_eq!(outcome(within(5)).invariants[0].at_s, Some(1500.0));
    assert_eq!(outcome(within(11)).invariants[0].longest_s, Some(600.0));
}

#[test]
fn a_count_of_lost_requests_proves_nothing_without_clients() {
    let outcome = outcome(Invariant::always("none lost", |state| state.lost() == 0));
    assert!(outcome.verdict != Verdict::Holds && !outcome.invariants[0].complete);
}
