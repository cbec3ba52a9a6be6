//! Compares the normal mode with eager mode, which schedules every tick, heartbeat, append and acknowledgement as an
//! event.

use proptest::prelude::*;

use super::script::{Script, changing_script, script, setup};
use super::*;

/// Runs a script and returns all emitted notices and trace events, sorted by time and then by text, and the number of
/// events processed.
fn seen(setup: Setup, seed: u64, script: &Script) -> (Vec<(Time, String)>, u64) {
    let mut lab = setup.lab(seed);
    lab.play(script);
    let notices = lab.notices.iter().map(|(at, notice)| (*at, format!("{notice:?}")));
    let facts = lab.facts.iter().map(|(at, fact)| (*at, format!("{fact:?}")));
    let mut seen: Vec<_> = notices.chain(facts).collect();
    seen.sort();
    (seen, lab.events)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(300), failure_persistence: None, ..ProptestConfig::default() })]

    // Both modes must agree to the nanosecond on leaders and terms, on when members stop and resume serving, and on the
    // outcome of every write.
    #[test]
    fn what_is_not_an_event_happens_all_the_same((setup, seed) in setup(), script in script(40)) {
        agree(setup, seed, &script)?;
    }

    #[test]
    fn and_so_does_what_changes_the_group((setup, seed) in setup(), script in changing_script(40)) {
        agree(setup, seed, &script)?;
    }
}

fn agree(setup: Setup, seed: u64, script: &Script) -> Result<(), TestCaseError> {
    let (usual, events) = seen(setup, seed, script);
    let (eager, eager_events) = seen(Setup { eager: true, ..setup }, seed, script);
    let apart = usual.iter().zip(&eager).position(|(a, b)| a != b);
    if let Some(at) = apart {
        let (before, end) = (at.saturating_sub(8), |len: usize| len.min(at + 3));
        let (first, second) = (&usual[before..end(usual.len())], &eager[at..end(eager.len())]);
        prop_assert!(false, "usual: {first:?}, eager from {}: {second:?}", first.len().min(at - before));
    }
    prop_assert_eq!(usual.len(), eager.len());
    prop_assert!(events < eager_events);
    Ok(())
}
