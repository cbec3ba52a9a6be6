//! What could make the ranking of a comparison misleading.

use super::risk_text;
use super::winner::{MAX_VARIANTS_LISTED_BY_NAME, name_variants};
use crate::base::words::{abbreviated_list, counted, listed};
use crate::base::{Collect, VecMap};
use crate::compare::Comparison;
use crate::compare::differences::DifferenceKind;
use crate::compare::row::VariantResult;
use crate::observe::figures::pending::SCHEDULING_TIME;
use crate::observe::own::measure::Measure;
use crate::report::layout::figures::short_duration;
use crate::sim::result::caveats::Assumption;
use crate::strategy::entry::descriptor::Descriptor;

/// The most workloads that a warning names.
const MAX_NAMED_WORKLOADS: usize = 3;
/// The most lines on faults that do harm without an upgrade.
const MAX_STANDING_WARNINGS: usize = 2;

/// Names the workloads that only timing protects in the first variant that may be recommended and has some.
fn timing_warning(comparison: &Comparison) -> Option<String> {
    let row = comparison.contenders().find(|row| row.could_win() && !row.protected_by_timing.is_empty())?;
    let names = row.protected_by_timing.iter().map(|object| object.qualified()).collect_vec();
    let names = abbreviated_list(&names, MAX_NAMED_WORKLOADS, "more workload");
    Some(format!(
        "With {}, a slow start risks an outage of {names}, as no PodDisruptionBudget makes drains wait.",
        row.title
    ))
}

/// Says that the first variant passes only if pods start fast. `None` for a winner, whose headline says so.
fn start_up_warning(comparison: &Comparison) -> Option<String> {
    let first = comparison.rows.first().filter(|_| comparison.winner.is_none())?;
    Some(format!("{} passes {}.", first.title, fast_start_condition(comparison)?))
}

/// Such as `only if pods start within the default time (app.web.start_up)`.
pub(super) fn fast_start_condition(comparison: &Comparison) -> Option<String> {
    let keys = &comparison.needs_fast_start;
    let named = abbreviated_list(keys, 1, "more key");
    (!keys.is_empty()).then(|| format!("only if pods start within the default time ({named})"))
}

/// What one fault violates in each variant even without an upgrade, which its flaws and chances leave out.
fn standing_warnings(comparison: &Comparison) -> Vec<String> {
    let mut warnings: Vec<(String, Vec<&str>)> = Vec::new();
    for row in &comparison.rows {
        let risks = row.risk.as_ref().map_or(&[][..], |risk| &risk.standing_risks);
        let Some(text) = risk_text::standing_harms(risks) else { continue };
        match warnings.iter_mut().find(|(known, _)| *known == text) {
            Some((_, labels)) => labels.push(&row.title),
            None => warnings.push((text, vec![&row.title])),
        }
    }
    let leading = warnings.iter().take(MAX_STANDING_WARNINGS);
    leading
        .map(|(text, labels)| format!("With {}, even without an upgrade, {text}.", name_variants(labels)))
        .collect_vec()
}

/// Says that faults were requested, but decide nothing.
fn no_faults_warning(comparison: &Comparison) -> Option<String> {
    let is_untested =
        comparison.failure_rate.is_some() && !comparison.rows.iter().any(|row| row.passes_on_every_seed());
    is_untested.then(|| "No fault was injected, because no variant holds without one.".to_owned())
}

/// Says how to rule out Pending pods, if a variant that may be recommended has some.
fn pending_warning(comparison: &Comparison) -> Option<String> {
    let measure = Measure::PendingPods.name();
    let row = comparison.contenders().find(|row| row.could_win() && row.disruption.pending_pods > 0)?;
    let is_limited = row.invariants.iter().any(|it| it.measure == Some(measure) && it.limit.is_some());
    (!is_limited).then(|| {
        format!(
            "With {}, pods wait for a node. The ranking counts that only with --set \
             'invariant.room={{measure=\"{measure}\",max=0,for=\"{}\"}}'.",
            row.title,
            short_duration(SCHEDULING_TIME.as_secs_f64())
        )
    })
}

/// Says that the first variant stops all pods of a workload without clients, if a sound variant does not.
fn unready_warning(comparison: &Comparison) -> Option<String> {
    let first = comparison.rows.first().filter(|row| row.could_win() && row.expected_lost <= 0.0)?;
    let (workload, _) = first.min_ready.as_ref().filter(|(_, share)| *share <= 0.0)?;
    let mut sound = comparison.rows.iter().filter(|row| row.is_sound());
    let rival = sound.find(|row| row.min_ready.as_ref().is_some_and(|(_, share)| *share > 0.0))?;
    Some(format!(
        "With {}, {workload} has no Ready pod for a time, which counts only if requests fail. {} is the best that \
         keeps one.",
        first.title, rival.title
    ))
}

/// Gives the default value of the estimated setting that could change the ranking, which the headline names.
fn estimate_warning(comparison: &Comparison) -> Option<String> {
    let upset = comparison.upsets.first()?;
    Some(format!("The ranking rests on an estimate of {} for {}.", upset.default.as_ref()?, upset.key))
}

/// What is assumed, and what happens otherwise. `None` if that is harmless.
pub(super) fn doubt(assumption: &Assumption) -> Option<String> {
    let consequence = assumption.consequence.as_ref()?;
    Some(format!("Assumed: {}. {consequence}.", assumption.topic.row().claim))
}

/// The assumptions that could refute another of the leading variants, but not the first.
fn rival_assumptions(comparison: &Comparison) -> Vec<String> {
    let shown = comparison.caveats.assumptions.iter().filter_map(doubt).collect_set();
    let mut sentences = Vec::new();
    for row in comparison.contenders().skip(1) {
        let own = row.assumptions.iter().filter_map(doubt).filter(|text| !shown.contains(text)).collect_vec();
        if !own.is_empty() {
            sentences.push(format!("{} rests on a guess. {}", row.title, own.join(" ")));
        }
    }
    sentences.truncate(MAX_VARIANTS_LISTED_BY_NAME);
    sentences
}

/// One sentence for each reason why variants are undecided. An ignored rollback has its own warning.
fn undecided_warnings(comparison: &Comparison, place: &str) -> Vec<String> {
    let mut variants: VecMap<&str, Vec<&str>> = VecMap::new();
    for row in comparison.rows.iter().filter(|row| !row.ignores_rollback) {
        if let Some(why) = &row.why_undecided {
            variants.entry(why).or_default().push(&row.title);
        }
    }
    let mut sentences = Vec::new();
    for (why, labels) in variants.iter().take(MAX_VARIANTS_LISTED_BY_NAME) {
        let verb = if labels.len() == 1 { "is" } else { "are" };
        sentences.push(format!("{} {verb} undecided: {why}.", name_variants(labels)));
    }
    if variants.len() > MAX_VARIANTS_LISTED_BY_NAME {
        sentences.push(format!("More variants are undecided, for the reasons listed {place}."));
    }
    sentences
}

/// Warnings about anything that could make the ranking of the variants misleading.
/// `place` says where the differences between the variants are listed.
pub(crate) fn ranking_warnings(comparison: &Comparison, place: &str) -> Vec<String> {
    let names = |keep: fn(&VariantResult) -> bool| {
        let labels = comparison.rows.iter().filter(|row| keep(row)).map(|row| row.title.as_str()).collect_vec();
        (!labels.is_empty()).then(|| name_variants(&labels))
    };
    let missed = names(|row| !row.faults_missed.is_empty()).map(|names| {
        format!(
            "A fault did not fire during the upgrade in {names}. Such a variant cannot win. To reach every variant, \
             schedule the fault at a share of the upgrade, such as at = \"50%\"."
        )
    });
    let no_rollback = names(|row| row.ignores_rollback).map(|names| {
        format!(
            "No rollback is simulated in {names}, which cannot win. `rollproof guide scenarios` lists the strategies \
             that obey --set rollback.after=10m."
        )
    });
    let skipped = names(|row| row.skips_upgrade).map(|names| {
        format!("The Kubernetes version stays unchanged with {names}, which ranks as an incomplete upgrade.")
    });
    let no_capacity = names(|row| row.completed > 0 && row.disruption.refused_launches > 0)
        .map(|names| format!("With {names}, some new nodes do not fit into the quota, a subnet or a zone."));
    let unjudged = names(|row| !row.standing.own_gaps.is_empty()).map(|names| {
        let gaps = comparison.rows.iter().flat_map(|row| &row.standing.own_gaps).map(String::as_str).collect_set();
        let gaps = abbreviated_list(&Vec::from_iter(gaps), MAX_VARIANTS_LISTED_BY_NAME, "more gap");
        format!("Only {names} cannot judge {gaps}, and so cannot win. `rollproof run` explains a gap.")
    });
    let calculated = names(|row| Descriptor::find(&row.strategy).is_some_and(|it| it.is_calculated));
    let calculated = calculated.map(|names| format!("The figures of {names} are calculated, and not simulated."));
    let of_kind = |kind| comparison.differences.iter().filter(|difference| difference.kind == kind).count() as u64;
    let defaults = (of_kind(DifferenceKind::Default) > 0).then(|| {
        let differing = counted(of_kind(DifferenceKind::Default), "default");
        format!("The variants cannot share all of their infrastructure: they differ in {differing}, listed {place}.")
    });
    let ignored = (of_kind(DifferenceKind::Ignored) > 0).then(|| {
        format!("Some variants ignore {}, listed {place}.", counted(of_kind(DifferenceKind::Ignored), "setting"))
    });
    let unmeasured = names(|row| row.passes_on_every_seed() && row.risk.is_none() || row.has_understated_risk())
        .filter(|_| comparison.failure_rate.is_some());
    let unmeasured = unmeasured.map(|names| {
        format!(
            "The risk under one fault could not be measured for {names}. `rollproof prove` on that variant says why."
        )
    });
    let partial = comparison
        .fault_invariants
        .as_ref()
        .map(|invariants| format!("The runs with faults check only {}.", listed(invariants)));
    let warnings =
        [missed, no_rollback, skipped, no_capacity, unjudged, calculated, unmeasured, partial, defaults, ignored]
            .into_iter()
            .flatten();
    let leading =
        [no_faults_warning, start_up_warning, estimate_warning, timing_warning, unready_warning, pending_warning];
    let mut all = undecided_warnings(comparison, place);
    all.extend(standing_warnings(comparison));
    all.extend(leading.into_iter().filter_map(|warning| warning(comparison)).chain(warnings));
    all.extend(rival_assumptions(comparison));
    all
}
