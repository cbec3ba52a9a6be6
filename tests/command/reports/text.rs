//! Tests of the text report of a run.

use std::collections::BTreeMap;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use rollproof::Outcome;
use rollproof::internals::safe::columns;
use rollproof::internals::text::render_for;
use rollproof::internals::{ReportDestination, Style, Trace};
use rollproof::results::{ChainLine, ProbeFigures, Reason, Remark, Share, Step};

use super::{fixtures, stalled_outcome};

fn render(outcome: &Outcome, trace: Option<&Trace>, style: &Style) -> String {
    render_for(outcome, trace, style, ReportDestination::Window(80))
}

fn render_plain(outcome: &Outcome) -> String {
    render(outcome, Some(&fixtures::small_trace()), &Style::default())
}

#[test]
fn refuted_report_matches_snapshot() {
    insta::assert_snapshot!(render_plain(&fixtures::refuted_outcome()));
}

#[test]
fn passing_report_matches_snapshot() {
    insta::assert_snapshot!(render_plain(&fixtures::passing_outcome()));
}

#[test]
fn stalled_upgrade_reports_the_blocking_pdb() {
    let page = render_plain(&stalled_outcome());
    assert!(page.starts_with("✗ REFUTED: the upgrade stalled\n"), "{page}");
    assert!(page.contains("blocked by: PodDisruptionBudget db blocks eviction of pod db-0"), "{page}");
    assert!(page.contains("  16:06.000 tool output: error when evicting pod \"db-0\""), "{page}");
    assert!(page.contains("\n  and 27 more lines of tool output\n"), "{page}");
}

#[test]
fn the_verdict_and_the_next_step_fit_the_first_screen() {
    for outcome in [fixtures::passing_outcome(), fixtures::refuted_outcome(), stalled_outcome()] {
        let page = render_plain(&outcome);
        let lines: Vec<&str> = page.lines().collect();
        let next = lines.iter().position(|line| *line == "NEXT").expect("there is a next step");
        let end = next + lines[next..].iter().position(|line| line.is_empty()).expect("the NEXT section ends");
        assert!(end <= 24, "{page}");
    }
}

#[test]
fn layout_adapts_to_terminal_width_and_to_file_output() {
    let style = Style::default();
    let width = |read: ReportDestination| {
        let page = render_for(&fixtures::refuted_outcome(), Some(&fixtures::small_trace()), &style, read);
        // Measure the report without its final `reproduce` command, which is wrapped at a fixed width.
        let wrapped_lines = page.lines().take_while(|line| !line.starts_with("reproduce"));
        wrapped_lines.map(columns).max().unwrap_or_default()
    };
    assert!(width(ReportDestination::Window(120)) > 100 && width(ReportDestination::Window(120)) <= 120);
    assert!(width(ReportDestination::Window(60)) <= 60);
    let page = render_for(&fixtures::refuted_outcome(), None, &style, ReportDestination::File);
    assert!(page.contains("\nreproduce, in this folder: rollproof run "), "{page}");
}

#[test]
fn probes_section_appears_only_with_synthetic_probes() {
    let mut outcome = fixtures::passing_outcome();
    assert!(!render(&outcome, None, &Style::default()).contains("PROBES"));
    let figures = filled!(ProbeFigures {
        sent: 150,
        ok: 98,
        failed: 52,
        longest_ok_gap_s: Some([1.1503, 19.999]),
        failed_sent_s: Some([20.016, 21.123]),
        fail_after_s: 7.0002,
    });
    let targets = BTreeMap::from([("master-1".to_owned(), figures)]);
    outcome.probes = BTreeMap::from([("puts".to_owned(), targets)]);
    let page = render(&outcome, None, &Style::default());
    let section = "PROBES  1 synthetic probe\n  puts to master-1: 150 sent, 52 failed";
    assert!(page.contains(section), "{page}");
    let unwrapped = page.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(unwrapped.contains("longest gap between successes 1.150 s (starting at 19.999 s)"), "{page}");
}

#[test]
fn etcd_of_a_managed_control_plane_is_reported_as_not_observable() {
    let mut outcome = fixtures::passing_outcome();
    outcome.etcd = None;
    assert!(render_plain(&outcome).contains("ETCD  not observable (managed control plane)\n"));
}

#[test]
fn long_node_list_ends_with_the_number_omitted() {
    let (outcome, trace) = fixtures::large_cluster();
    let page = render(&outcome, Some(&trace), &Style::default());
    assert!(page.contains("\n  and 491 more\n"), "{page}");
    assert!(page.lines().count() < 80, "{page}");
}

#[test]
fn colour_is_opt_in_and_does_not_change_the_text() {
    let outcome = fixtures::refuted_outcome();
    let colored = render(&outcome, None, &Style { color: true, ..Style::default() });
    let page = render(&outcome, None, &Style::default());
    assert!(!page.contains('\u{1b}'));
    assert!(colored.starts_with("\u{1b}["), "{colored:?}");
    assert_eq!(strip_colors(&colored), page);
}

fn strip_colors(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| all + part.split_once('m').map_or("", |(_, rest)| rest))
}

/// Generates names that include control characters and arbitrary Unicode.
fn arbitrary_name() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z-]{1,12}", "\\PC{0,120}", any::<String>(), Just("\u{1b}[2J\u{202e}\u{2028}\r\n".repeat(9))]
}

fn arbitrary_seconds() -> impl Strategy<Value = f64> {
    prop_oneof![0.0..4000.0, any::<f64>()]
}

prop_compose! {
    fn any_outcome()(
        names in vec(arbitrary_name(), 8), numbers in vec(any::<u64>(), 8), times in vec(arbitrary_seconds(), 10),
        causes in btree_map(arbitrary_name(), any::<u64>(), 0..5),
        steps in vec(
            (arbitrary_name(), arbitrary_name(), arbitrary_seconds(), proptest::option::of(arbitrary_seconds())),
            0..40,
        ),
        chain in vec(arbitrary_name(), 0..12), base in 0..3_usize,
    ) -> Outcome {
        let mut outcome = [fixtures::passing_outcome, fixtures::refuted_outcome, stalled_outcome][base]();
        outcome.scenario.name = names[0].clone();
        outcome.strategy = names[1].clone();
        outcome.seed = numbers[0];
        outcome.upgrade.blocker = Some(names[2].clone());
        outcome.upgrade.remarks = vec![filled!(Remark { at_s: times[9], text: names[7].clone() })];
        outcome.upgrade.seconds = times[0];
        outcome.sim_seconds = times[1];
        let step = |(unit, phase, from, to)| filled!(Step { unit: unit, phase: phase, start_s: from, end_s: to });
        outcome.upgrade.steps = steps.into_iter().map(step).collect();
        let cause = chain.into_iter().map(|text| filled!(ChainLine { text: text })).collect();
        let reason = filled!(Reason { invariant: names[3].clone(), at_s: times[2], message: names[4].clone(), cause: cause });
        outcome.reasons = vec![reason; 7];
        let requests = &mut outcome.requests;
        (requests.sent, requests.lost) = (numbers[1], numbers[2]);
        (requests.expected_lost, requests.exposed_s, requests.longest_outage_s) = (times[3], times[4], times[5]);
        let share = filled!(Share { lost: numbers[3], exposed_s: times[6], by_cause: causes.clone() });
        requests.by_app.insert(names[5].clone(), share.clone());
        requests.by_client.extend([(names[6].clone(), share), (names[7].clone(), Share::default())]);
        requests.by_cause = causes;
        requests.latency_s.max = times[7];
        outcome.pods.min_ready.insert(names[5].clone(), numbers[4]);
        outcome.cost.extra_node_hours = times[8].abs().min(1e12);
        outcome.pdb_violations = numbers[5];
        outcome
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    proptest! {
        // Run 64 property test cases by default, and proportionally more if `PROPTEST_CASES` is raised above 256.
        #![proptest_config(ProptestConfig::with_cases(64 * (ProptestConfig::default().cases / 256).max(1)))]

        #[test]
        fn lines_fit_80_columns_and_control_characters_are_escaped(outcome in any_outcome()) {
            let page = render(&outcome, None, &Style::default());
            for line in page.lines() {
                prop_assert!(columns(line) <= 80, "{} columns: {line}", columns(line));
            }
            let raw = |c: char| {
                (c.is_control() && c != '\n') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2028}' | '\u{2029}')
            };
            prop_assert!(!page.contains(raw), "{page:?}");
            prop_assert!(page.contains("reproduce: rollproof run "));
        }
    }
}
