//! Tests of the timeline chart as SVG and PNG.

use rollproof::internals::timeline::draw;

use super::fixtures::{self, sample_runs};

#[test]
fn markup_in_names_is_escaped_in_the_svg() {
    let (mut outcome, mut trace) = (fixtures::refuted_outcome(), fixtures::trace_with_lost_requests());
    outcome.scenario.name = "<script>alert(1)</script>\u{1b}[31m".to_owned();
    for label in trace.names.nodes.iter_mut().chain(trace.names.apps.iter_mut()) {
        *label = format!("</svg><b>\u{202e}{label}");
    }
    let svg = draw(&outcome, &trace).svg().expect("the chart renders");
    assert!(!svg.contains("<script") && !svg.contains("<b>") && !svg.contains(['\u{1b}', '\u{202e}']), "{svg}");
    assert_eq!(svg.matches("</svg>").count(), 1);
}

#[test]
#[ignore = "writes drawings to target/look, for people to look at"]
fn write_sample_timelines() {
    let dir = crate::common::repository_root().join("target/look");
    std::fs::create_dir_all(&dir).expect("the folder can be made");
    for (name, outcome, trace) in sample_runs() {
        std::fs::write(dir.join(format!("{name}.png")), draw(&outcome, &trace).png().expect("the chart renders"))
            .expect("written");
        std::fs::write(dir.join(format!("{name}.svg")), draw(&outcome, &trace).svg().expect("the chart renders"))
            .expect("written");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn rendering_a_run_twice_gives_identical_bytes() {
        for (name, outcome, trace) in sample_runs() {
            assert_eq!(draw(&outcome, &trace).svg(), draw(&outcome, &trace).svg(), "{name}");
            assert!(
                draw(&outcome, &trace).png().expect("the chart renders")
                    == draw(&outcome, &trace).png().expect("the chart renders"),
                "{name}"
            );
        }
    }
}
