//! Ranks the variants of a comparison, and decides whether the first one is a winner.
//!
//! Every ranking has a first row, even if only by chance. That row beats another only if, on the same seeds, it is
//! significantly better in one criterion and no worse in any more important one. As in a proof, one counterexample is
//! enough: a variant that holds beats one that is refuted.
//!
//! To add a criterion, add a [`ComparedMetric`], put it into `RANKING_METRICS`, and give it a
//! `PerRunMetricAccessor`.

use std::cmp::Ordering;

use serde::Serialize;

use super::PairedComparison;
use super::risk::VariantRisk;
use super::row::VariantResult;
use crate::base::{Collect, DynSort, first_some};
use crate::search::fault_harm::cost::to_nanos;
use crate::search::fault_harm::risk::Chance;
use crate::search::runs::metrics::RunMetrics;
use crate::statistics::{holm, paired, probability};

/// A metric in which the compared variants can differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ComparedMetric {
    /// The number of seeds on which the run violates the scenario's limits or invariants, or is undecided.
    Refuted,
    /// The number of seeds on which the upgrade completed.
    Completed,
    /// Time at risk of dropping requests, in seconds.
    Exposure,
    /// Duration of a completed upgrade, in seconds.
    Length,
    /// Node-hours above the cluster's normal size.
    ExtraNodeHours,
    /// The chance per upgrade that one fault causes avoidable harm (a flaw).
    FlawChance,
    /// The chance per upgrade that one fault causes harm that is a residual risk.
    ResidualChance,
    /// Whether the longest API outage is clearly longer than another variant's.
    ApiOutage,
    /// Whether faults do clearly more harm than in another variant.
    FaultDowntime,
    /// The time from the start of a rollback until all workers run the old version, in seconds.
    RollbackTime,
    /// The number of requests that a run is expected to lose.
    Loss,
    /// The number of tasks that a run kills.
    KilledTasks,
    /// The most pods that wait for a node at once.
    PendingPods,
    /// The most nodes above the cluster's normal size.
    ExtraNodes,
}

/// The most important metric comes first.
const RANKING_METRICS: [ComparedMetric; 13] = [
    ComparedMetric::Refuted,
    ComparedMetric::Completed,
    ComparedMetric::KilledTasks,
    ComparedMetric::Loss,
    ComparedMetric::Exposure,
    ComparedMetric::ApiOutage,
    ComparedMetric::FaultDowntime,
    ComparedMetric::FlawChance,
    ComparedMetric::ResidualChance,
    ComparedMetric::RollbackTime,
    ComparedMetric::Length,
    ComparedMetric::PendingPods,
    ComparedMetric::ExtraNodes,
];
/// If a variant ties with the top-ranked one, a significant difference in any of these metrics is still reported.
const REPORTED_ON_TIE: [ComparedMetric; 5] = [
    ComparedMetric::Loss,
    ComparedMetric::Exposure,
    ComparedMetric::RollbackTime,
    ComparedMetric::Length,
    ComparedMetric::ExtraNodeHours,
];
/// A downtime is clearly longer than another if it exceeds this multiple of it, plus a margin. An estimate.
const CLEAR_FACTOR: f64 = 2.0;
/// The margin for the downtime that a limit allows, in seconds. An estimate of what a busy kube-proxy adds to it.
const ALLOWED_DOWNTIME_MARGIN: f64 = 1.0;
/// The margin for a workload's worst downtime, in seconds. An estimate: twice that of a minor result.
const WORST_DOWNTIME_MARGIN: f64 = 10.0;
/// The margin for the longest API outage, in seconds. An estimate: an etcd election is shorter.
const API_OUTAGE_MARGIN: f64 = 10.0;
/// The margin for the downtime under faults, in seconds. An estimate of what one unlucky sample adds to it.
const FAULT_DOWNTIME_MARGIN: f64 = 60.0;

/// A duration counts as longer only beyond this share of the shorter one, and beyond so many seconds. Estimates of what
/// no user would notice.
pub(crate) const DURATION_MARGIN: (f64, f64) = (0.03, 30.0);

/// The difference between two variants in one metric on the same seeds: the second variant's value minus the first's.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Difference {
    /// The metric that is compared.
    pub figure: ComparedMetric,
    /// The confidence interval of the median difference. `None` if there are too few seeds, or if the metric is a
    /// number of seeds or a probability.
    pub interval: Option<(f64, f64)>,
    /// The range of the difference between two variants' probabilities of harm, from both confidence intervals. `None`
    /// for other metrics, or if a variant's risk was not measured.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "probability::serialize_optional_interval")]
    pub chance_interval: Option<[f64; 2]>,
}

impl Difference {
    fn is_significantly_positive(&self) -> bool {
        self.interval.is_some_and(|(low, _)| low > 0.0) || self.chance_interval.is_some_and(|[low, _]| low > 0.0)
    }
}

/// A variant that is not significantly worse than the top-ranked variant.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Tie {
    /// The name of the upgrade variant that ties with the top-ranked one.
    pub name: String,
    /// The metric on which this variant ranks below the top-ranked one, although not significantly. `None` if they are
    /// equal in all ranking criteria.
    pub ranked_by: Option<Difference>,
    /// The metrics in which this variant differs significantly from the top-ranked one, although neither wins overall.
    pub differs: Vec<Difference>,
}

impl Tie {
    /// Whether no difference, however large, would have been significant with so few seeds.
    pub(crate) fn lacks_seeds(&self) -> bool {
        self.ranked_by.is_some_and(|lead| {
            lead.interval.is_none() && matches!(lead.figure.per_run_accessor(), PerRunMetricAccessor::Amount(_))
        })
    }
}

/// Why the top-ranked variant of a comparison is not declared the winner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NoWinner {
    /// The comparison is unfair: on some seed, a scheduled fault did not fire during the top-ranked variant's upgrade.
    FaultMissed,
    /// The top-ranked variant did not complete the upgrade on any seed.
    NotCompleted,
    /// No variant meets the scenario's limits and invariants on every seed.
    ObjectivesNotMet,
    /// The top-ranked upgrade variant is not significantly better than every other variant.
    Tie,
    /// The risk under one fault was requested, but could not be measured for a variant that is safe without faults.
    RiskNotMeasured,
    /// Another variant is clearly more available than the top-ranked one.
    LessAvailable,
    /// The comparison asks for a rollback, which the top-ranked variant does not make.
    RollbackIgnored,
    /// The top-ranked variant meets a percentage in `max_lost` only because it takes longer, and so sees more requests.
    DilutedLoss,
    /// The top-ranked variant has a gap that another variant does not have.
    OwnGap,
    /// All variants have the same runs, so the settings in which they differ have no effect.
    NoEffect,
    /// Only one of the leading variants restarts etcd, so their risks under faults cannot be compared.
    EtcdNotRestarted,
    /// The variants are only the ends of a range. The result is in [`Comparison::break_even`](super::Comparison::break_even).
    Range,
}

impl NoWinner {
    /// The clause that follows "no winner:".
    pub(crate) const fn reason(self) -> &'static str {
        match self {
            NoWinner::FaultMissed => "a fault did not fire in the top-ranked variant",
            NoWinner::NotCompleted => "the top-ranked variant does not complete the upgrade",
            NoWinner::ObjectivesNotMet => "no variant meets the objectives on every seed",
            NoWinner::Tie => "the top-ranked variant is not significantly better than every other",
            NoWinner::RiskNotMeasured => "the risk of a variant could not be measured",
            NoWinner::LessAvailable => "no variant is the most available in every respect",
            NoWinner::RollbackIgnored => "the top-ranked variant does not roll back",
            NoWinner::DilutedLoss => "the top-ranked variant meets max_lost only by taking longer",
            NoWinner::OwnGap => "the top-ranked variant has a gap that others do not",
            NoWinner::NoEffect => "all variants have the same runs",
            NoWinner::Range => "they are the ends of a range",
            NoWinner::EtcdNotRestarted => "only some of them restart etcd",
        }
    }
}

#[derive(Default)]
pub(crate) struct TopVariantComparison {
    pub(crate) pairs: Vec<PairedComparison>,
    pub(super) ties: Vec<Tie>,
    pub(super) no_effect: Vec<String>,
    pub(super) lead_over_second: Option<Difference>,
    pub(super) no_winner: Option<NoWinner>,
}

impl TopVariantComparison {
    fn is_tied(&self, row: &VariantResult) -> bool {
        self.ties.iter().any(|tie| tie.name == row.name)
    }
}

/// Whether the faults of two variants were tested on different work, because only one of them upgrades etcd.
pub(crate) fn has_other_risks(one: &VariantResult, other: &VariantResult) -> bool {
    one.risk.is_some() && other.risk.is_some() && one.differs_in_etcd(other)
}

enum PerRunMetricAccessor {
    /// Whether the run succeeded. Compared with the McNemar test.
    Success(fn(&VariantResult, &RunMetrics) -> bool),
    /// An amount per run, such as a duration in nanoseconds; lower is better. Two variants are compared by their median
    /// difference over the seeds on which both have a value.
    Amount(fn(&RunMetrics) -> Option<u64>),
    /// The probability that one fault does harm, from the variant's fault search rather than from one run. `None` if
    /// the search found no such harm.
    HarmProbability(fn(&VariantRisk) -> Option<Chance>),
    /// Whether the metric is among the variant's `shortfalls`. Any difference is significant.
    Shortfall,
}

impl ComparedMetric {
    fn per_run_accessor(self) -> PerRunMetricAccessor {
        use PerRunMetricAccessor::{Amount, HarmProbability, Shortfall, Success};
        match self {
            Self::Refuted => Success(|_, run| run.holds),
            Self::Completed => Success(|row, run| run.is_completed() && !row.skips_upgrade),
            Self::Loss => Amount(|run| Some(to_nanos(run.expected_lost()).min(i64::MAX as u64))),
            Self::KilledTasks => Amount(|run| Some(to_nanos(run.disruption.killed_tasks as f64))),
            Self::PendingPods => Amount(|run| Some(to_nanos(run.disruption.pending_pods as f64))),
            Self::ExtraNodes => Amount(|run| Some(to_nanos(run.peak_extra_nodes as f64))),
            Self::Exposure => Amount(|run| Some(run.exposed)),
            Self::Length => Amount(|run| run.duration),
            Self::RollbackTime => Amount(|run| run.rollback.map(|way| way.nanos)),
            Self::ExtraNodeHours => Amount(|run| run.ending.is_final().then(|| to_nanos(run.extra_node_hours()))),
            Self::FlawChance => HarmProbability(|risk| risk.flaw_total),
            Self::ResidualChance => HarmProbability(|risk| risk.residual_total),
            Self::ApiOutage | Self::FaultDowntime => Shortfall,
        }
    }

    /// Compares two variants on this metric. Returns `Less` if `one` is better.
    fn compare_rows(self, one: &VariantResult, other: &VariantResult) -> Ordering {
        let by = |figure: fn(&VariantResult) -> f64| figure(one).total_cmp(&figure(other));
        let by_shortfall = || one.standing.shortfalls.contains(&self).cmp(&other.standing.shortfalls.contains(&self));
        match self {
            ComparedMetric::Loss | ComparedMetric::Exposure if self.is_allowed_in(one, other) => by_shortfall(),
            ComparedMetric::Refuted => {
                let doubts = |row: &VariantResult| (row.fails(), row.has_own_gap());
                other.holds.cmp(&one.holds).then(doubts(one).cmp(&doubts(other)))
            }
            ComparedMetric::Completed => other.upgraded_seeds().cmp(&one.upgraded_seeds()),
            ComparedMetric::Loss => by(|row| row.median(|run| to_nanos(run.expected_lost()))),
            ComparedMetric::KilledTasks => one.disruption.killed_tasks.cmp(&other.disruption.killed_tasks),
            ComparedMetric::Exposure => by(|row| row.exposed_s.median),
            ComparedMetric::Length => by(|row| row.standing.ranked_s),
            ComparedMetric::PendingPods => one.disruption.pending_pods.cmp(&other.disruption.pending_pods),
            ComparedMetric::ExtraNodes => one.peak_extra_nodes.cmp(&other.peak_extra_nodes),
            ComparedMetric::RollbackTime => match one.rollback.zip(other.rollback) {
                Some((one, other)) => one.seconds.median.total_cmp(&other.seconds.median),
                None => other.rollback.is_some().cmp(&one.rollback.is_some()),
            },
            ComparedMetric::ExtraNodeHours => by(|row| row.extra_node_hours),
            ComparedMetric::FlawChance => by(|row| harm_probability_sort_key(row, |risk| risk.flaw_total)),
            ComparedMetric::ResidualChance => by(|row| harm_probability_sort_key(row, |risk| risk.residual_total)),
            ComparedMetric::ApiOutage | ComparedMetric::FaultDowntime => by_shortfall(),
        }
    }

    /// Whether the metric is harm to requests, which both variants keep within their limits.
    fn is_allowed_in(self, one: &VariantResult, other: &VariantResult) -> bool {
        self.is_of_requests() && one.is_within_limits() && other.is_within_limits()
    }

    pub(crate) const fn is_of_requests(self) -> bool {
        matches!(self, ComparedMetric::Loss | ComparedMetric::Exposure)
    }

    fn difference(self, first: &VariantResult, second: &VariantResult, confidence: f64) -> Difference {
        let unknown = Difference { figure: self, interval: None, chance_interval: None };
        let amount = match self.per_run_accessor() {
            PerRunMetricAccessor::Success(_) | PerRunMetricAccessor::Shortfall => return unknown,
            PerRunMetricAccessor::HarmProbability(of) => {
                let chances = first.risk.as_ref().map(of).zip(second.risk.as_ref().map(of));
                let chance_interval = chances.map(|(one, other)| difference_interval(one, other));
                return Difference { chance_interval, ..unknown };
            }
            PerRunMetricAccessor::Amount(amount) => amount,
        };
        let both = first.runs.iter().zip(&second.runs);
        let differences =
            both.filter_map(|(one, other)| Some(amount(other)? as i64 - amount(one)? as i64)).collect_vec();
        let interval = paired::median_interval(&differences, confidence);
        Difference { interval: interval.map(|(low, high)| (low as f64 / 1e9, high as f64 / 1e9)), ..unknown }
    }
}

/// The key for sorting variants by the probability of harm that `select_chance` returns. Variants without that harm
/// come first, and variants whose risk was not measured come last.
fn harm_probability_sort_key(row: &VariantResult, select_chance: fn(&VariantRisk) -> Option<Chance>) -> f64 {
    row.risk.as_ref().map_or(f64::INFINITY, |risk| select_chance(risk).map_or(-1.0, |it| it.chance))
}

/// The range of the difference `second - first` between two estimated probabilities. An argument of `None` counts as a
/// probability of zero.
fn difference_interval(first: Option<Chance>, second: Option<Chance>) -> [f64; 2] {
    // A confidence interval starts at zero if no sampled fault caused the harm. The point estimate is then a lower
    // bound on the probability, so use it as the start of the range.
    let range = |chance: Option<Chance>| match chance.map(|it| (it.chance, it.chance_interval)) {
        None => [0.0; 2],
        Some((at_least, [0.0, high])) => [at_least, high],
        Some((_, interval)) => interval,
    };
    let ([first_low, first_high], [second_low, second_high]) = (range(first), range(second));
    [second_low - first_high, second_high - first_low]
}

/// The variant that meets its `objective.max_duration`, and all else, with the fewest extra nodes.
pub(super) fn smallest_fit(rows: &[VariantResult]) -> Option<&VariantResult> {
    let fits = |row: &&VariantResult| {
        let is_diluted = rows.iter().any(|other| row.needs_more_traffic_than(other));
        row.max_duration_s.is_some() && row.is_sound() && !is_diluted
    };
    rows.iter().filter(fits).min_by_key(|row| row.peak_extra_nodes)
}

fn deciding_rank_criterion(one: &VariantResult, other: &VariantResult) -> Option<ComparedMetric> {
    RANKING_METRICS.into_iter().find(|figure| figure.compare_rows(one, other).is_ne())
}

/// Sorts the variants' results, best first, and compares the best variant with each other variant.
pub(super) fn rank_variants(
    rows: &mut [VariantResult],
    confidence: f64,
    requires_risk_measurement: bool,
) -> TopVariantComparison {
    mark_own_gaps(rows);
    mark_deficits(rows);
    mark_shortfalls(rows, ComparedMetric::Loss, ALLOWED_DOWNTIME_MARGIN, VariantResult::allowed_loss);
    mark_shortfalls(rows, ComparedMetric::Exposure, ALLOWED_DOWNTIME_MARGIN, VariantResult::allowed_time_at_risk);
    mark_shortfalls(rows, ComparedMetric::ApiOutage, API_OUTAGE_MARGIN, |row| Some(row.usual_api_gap()));
    mark_shortfalls(rows, ComparedMetric::FaultDowntime, FAULT_DOWNTIME_MARGIN, |row| {
        Some(row.risk.as_ref()?.downtime_s)
    });
    rank_durations(rows);
    rows.dyn_sort_by(|one, other| match deciding_rank_criterion(one, other) {
        Some(figure) => figure.compare_rows(one, other),
        None => break_tie(one, other),
    });
    mark_pareto_front(rows);
    let Some(first) = rows.first() else { return TopVariantComparison::default() };
    let mut ranking = compare_with_first(first, rows, confidence);
    let lacks_risk = |row: &VariantResult| row.passes_on_every_seed() && row.risk.is_none();
    let obstacles = [
        (NoWinner::FaultMissed, !first.faults_missed.is_empty()),
        (NoWinner::RollbackIgnored, first.ignores_rollback),
        (NoWinner::NotCompleted, first.upgraded_seeds() == 0),
        (NoWinner::OwnGap, first.has_own_gap() && !first.fails()),
        (NoWinner::ObjectivesNotMet, !first.could_win()),
        (NoWinner::DilutedLoss, rows.iter().any(|other| first.needs_more_traffic_than(other))),
        (NoWinner::RiskNotMeasured, requires_risk_measurement && rows.iter().any(lacks_risk)),
        (NoWinner::RiskNotMeasured, first.has_understated_risk()),
        (NoWinner::EtcdNotRestarted, rows.iter().any(|row| ranking.is_tied(row) && has_other_risks(first, row))),
        (NoWinner::LessAvailable, !first.standing.shortfalls.is_empty()),
        (NoWinner::Tie, !ranking.ties.is_empty()),
        (NoWinner::NoEffect, rows.len() > 1 && ranking.no_effect.len() + 1 == rows.len()),
    ];
    ranking.no_winner = obstacles.into_iter().find_map(|(obstacle, applies)| applies.then_some(obstacle));
    ranking
}

/// Orders variants that are equal in all criteria. The name comes last, so that their input order has no effect.
fn break_tie(one: &VariantResult, other: &VariantResult) -> Ordering {
    let by_cost = one.extra_cost.unwrap_or_default().total_cmp(&other.extra_cost.unwrap_or_default());
    let by_timing = one.protected_by_timing.len().cmp(&other.protected_by_timing.len());
    let by_nodes = ComparedMetric::ExtraNodeHours.compare_rows(one, other);
    let by_duration = one.seconds.median.total_cmp(&other.seconds.median);
    by_timing.then(by_nodes).then(by_cost).then(by_duration).then_with(|| one.name.cmp(&other.name))
}

/// Compares `first`, which is the first of `rows`, with each of the others.
fn compare_with_first(first: &VariantResult, rows: &[VariantResult], confidence: f64) -> TopVariantComparison {
    let p_values_of = |figure: ComparedMetric| match figure.per_run_accessor() {
        PerRunMetricAccessor::Success(succeeds) => pairwise_mcnemar_p_values(rows, succeeds),
        PerRunMetricAccessor::Shortfall => vec![0.0; rows.len()],
        PerRunMetricAccessor::Amount(_) | PerRunMetricAccessor::HarmProbability(_) => Vec::new(),
    };
    let p_by_criterion = RANKING_METRICS.map(|figure| (figure, p_values_of(figure)));
    let is_refuted_run: fn(&VariantResult, &RunMetrics) -> bool = |_, run| run.refuted;
    let mut ranking = TopVariantComparison::default();
    for ((index, other), p) in rows[1..].iter().enumerate().zip(pairwise_mcnemar_p_values(rows, is_refuted_run)) {
        let difference = |figure: ComparedMetric| figure.difference(first, other, confidence);
        let is_significant = |lead: &Difference| {
            let cannot_win = other.fails() || other.has_own_gap() || other.ignores_rollback;
            if lead.figure == ComparedMetric::Refuted && first.passes_on_every_seed() && cannot_win {
                return true;
            }
            let avoids_flaw = lead.figure == ComparedMetric::FlawChance && first.has_fewer_flaws_than(other);
            if avoids_flaw || lead.figure.is_allowed_in(first, other) {
                return true;
            }
            let p = p_by_criterion.iter().find(|(figure, _)| *figure == lead.figure).and_then(|(_, p)| p.get(index));
            p.map_or(lead.is_significantly_positive(), |p| *p <= 1.0 - confidence)
        };
        let ranked_by = deciding_rank_criterion(first, other).map(difference);
        let order = |figure: &ComparedMetric| figure.compare_rows(first, other);
        let is_comparable =
            |figure: &ComparedMetric| *figure != ComparedMetric::FaultDowntime || !has_other_risks(first, other);
        let no_worse = RANKING_METRICS.into_iter().take_while(|figure| is_comparable(figure) && order(figure).is_le());
        let beaten_by = no_worse.filter(|figure| order(figure).is_lt()).map(difference).find(is_significant);
        let is_copy = is_same_contender(first, other);
        if index == ranking.no_effect.len() && !is_copy {
            let counts_seeds =
                |it: &Difference| matches!(it.figure.per_run_accessor(), PerRunMetricAccessor::Success(_));
            ranking.lead_over_second = first_some([ranked_by.filter(counts_seeds), beaten_by, ranked_by]);
        }
        if is_copy {
            ranking.no_effect.push(other.name.clone());
        } else if beaten_by.is_none() {
            let excludes_zero = |it: &Difference| it.interval.is_some_and(|(low, high)| low > 0.0 || high < 0.0);
            let differs = REPORTED_ON_TIE.into_iter().map(difference).filter(excludes_zero).collect_vec();
            ranking.ties.push(Tie { name: other.name.clone(), ranked_by, differs });
        }
        ranking.pairs.push(PairedComparison {
            first: first.name.clone(),
            second: other.name.clone(),
            only: discordant_seeds(first, other, is_refuted_run),
            p,
            exposed_s: difference(ComparedMetric::Exposure).interval,
            seconds: difference(ComparedMetric::Length).interval,
        });
    }
    ranking
}

/// Whether two variants have the same runs, also under forced conditions, and nothing else ranks them.
pub(super) fn is_same_contender(one: &VariantResult, other: &VariantResult) -> bool {
    let has_same_runs = one.runs.iter().zip(&other.runs).all(|(one, other)| one.digest == other.digest);
    has_same_runs && one.search_digest == other.search_digest && deciding_rank_criterion(one, other).is_none()
}

/// Whether `downtime` is clearly longer than `least`, in seconds, although a limit allows it.
pub(super) fn is_clearly_longer(downtime: f64, least: f64) -> bool {
    exceeds(downtime, least, ALLOWED_DOWNTIME_MARGIN)
}

/// Like [`is_clearly_longer`], for the worst downtimes, which vary more.
pub(super) fn is_clearly_worse(downtime: f64, least: f64) -> bool {
    exceeds(downtime, least, WORST_DOWNTIME_MARGIN)
}

fn exceeds(downtime: f64, least: f64, margin: f64) -> bool {
    downtime > least * CLEAR_FACTOR + margin
}

/// Whether a duration exceeds `least` by more than the [margin](DURATION_MARGIN), in seconds.
pub(super) fn is_clearly_slower(seconds: f64, least: f64) -> bool {
    let (share, floor) = DURATION_MARGIN;
    seconds > least + floor.max(least * share)
}

/// Gives a variant the duration of the fastest that equals it in all earlier criteria, unless it is clearly slower.
fn rank_durations(rows: &mut [VariantResult]) {
    let earlier = RANKING_METRICS.into_iter().take_while(|metric| *metric != ComparedMetric::Length);
    let ranked = |row: &VariantResult| {
        let peers = rows.iter().filter(|other| earlier.clone().all(|metric| metric.compare_rows(row, other).is_eq()));
        let own = row.seconds.median;
        let least = peers.map(|peer| peer.seconds.median).fold(own, f64::min);
        if is_clearly_slower(own, least) { own } else { least }
    };
    let durations = rows.iter().map(ranked).collect_vec();
    for (row, seconds) in rows.iter_mut().zip(durations) {
        row.standing.ranked_s = seconds;
    }
}

fn mark_own_gaps(rows: &mut [VariantResult]) {
    let gaps = rows.iter().map(|row| row.open_gaps().map(str::to_owned).collect_set()).collect_vec();
    for row in rows {
        let is_own = |id: &String| gaps.iter().any(|other| !other.contains(id));
        row.standing.own_gaps = row.open_gaps().map(str::to_owned).filter(is_own).collect_vec();
    }
}

/// Marks each variant beside which another is clearly better for one workload, and clearly worse for none. The lost
/// requests of all workloads can hide that.
fn mark_deficits(rows: &mut [VariantResult]) {
    let is_behind = |row: &VariantResult| {
        let mut rivals = rows.iter().filter(|rival| rival.could_win());
        row.is_within_limits() && rivals.any(|rival| row.deficit(rival).is_some() && rival.deficit(row).is_none())
    };
    let marks = rows.iter().map(is_behind).collect_vec();
    for (row, is_behind) in rows.iter_mut().zip(marks) {
        row.standing.shortfalls.extend(is_behind.then_some(ComparedMetric::Loss));
    }
}

/// Adds `metric` to the shortfalls of each variant whose `downtime` is clearly longer than that of one that could win.
fn mark_shortfalls(
    rows: &mut [VariantResult],
    metric: ComparedMetric,
    margin: f64,
    downtime: fn(&VariantResult) -> Option<f64>,
) {
    let Some(least) = rows.iter().filter(|row| row.could_win()).filter_map(downtime).min_by(f64::total_cmp) else {
        return;
    };
    for row in rows {
        if downtime(row).is_some_and(|own| exceeds(own, least, margin)) && !row.standing.shortfalls.contains(&metric) {
            row.standing.shortfalls.push(metric);
        }
    }
}

fn mark_pareto_front(rows: &mut [VariantResult]) {
    let point = |row: &VariantResult| (row.upgraded_seeds() > 0).then_some((row.exposed_s.median, row.seconds.median));
    let points = rows.iter().filter_map(point).collect_vec();
    for row in rows {
        let is_beaten = |own: (f64, f64)| points.iter().any(|it| it.0 <= own.0 && it.1 <= own.1 && *it != own);
        row.pareto_optimal = point(row).is_some_and(|own| !is_beaten(own));
    }
}

/// The number of seeds on which `is_success` is true for the first variant only, and for the second variant only.
fn discordant_seeds(
    first: &VariantResult,
    second: &VariantResult,
    is_success: fn(&VariantResult, &RunMetrics) -> bool,
) -> (u64, u64) {
    let results =
        first.runs.iter().zip(&second.runs).map(|(one, other)| (is_success(first, one), is_success(second, other)));
    results
        .fold((0, 0), |counts, (one, other)| (counts.0 + u64::from(one && !other), counts.1 + u64::from(other && !one)))
}

/// The McNemar p-value of each other variant against the top-ranked one, Holm-corrected for all pairs of contenders.
fn pairwise_mcnemar_p_values(rows: &[VariantResult], is_success: fn(&VariantResult, &RunMetrics) -> bool) -> Vec<f64> {
    let mut contenders: Vec<&VariantResult> = Vec::new();
    let mut positions = Vec::new();
    for row in rows {
        let known = contenders.iter().position(|other| is_same_contender(other, row));
        positions.push(known.unwrap_or(contenders.len()));
        contenders.extend(known.is_none().then_some(row));
    }
    let count = contenders.len();
    let pairs = (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other)));
    let splits = pairs.map(|(one, other)| discordant_seeds(contenders[one], contenders[other], is_success));
    let adjusted = holm::adjusted(&splits.map(|(one, other)| paired::mcnemar(one, other).two_sided()).collect_vec());
    // The pairs of the first contender come first.
    positions.iter().skip(1).map(|position| position.checked_sub(1).map_or(1.0, |pair| adjusted[pair])).collect_vec()
}
