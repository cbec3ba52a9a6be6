//! The recommendation of a comparison: the winner and why it wins, or why there is none.

use crate::base::Collect;
use crate::base::words::{abbreviated_list, counted, format_count, listed};
use crate::compare::ranking::ComparedMetric::{
    ApiOutage, Completed, Exposure, ExtraNodeHours, ExtraNodes, FaultDowntime, FlawChance, KilledTasks, Length, Loss,
    PendingPods, Refuted, ResidualChance, RollbackTime,
};
use crate::compare::ranking::{ComparedMetric, DURATION_MARGIN, Difference, NoWinner, Tie, has_other_risks};
use crate::compare::risk::VariantRisk;
use crate::compare::row::VariantResult;
use crate::compare::{Comparison, PairedComparison};
use crate::observe::invariants::ETCD_QUORUM;
use crate::report::layout::figures::{expected, short_duration};
use crate::report::sections::compare_times::NOTABLE_API_S;
use crate::report::sections::compare_warnings::fast_start_condition;
use crate::report::sections::measured::ETCD_NOT_RESTARTED;
use crate::report::sections::{compare_limits, compare_times, pool_times, risk_text};
use crate::search::fault_harm::risk::Chance;
use crate::search::runs::metrics::RunEnding;
use crate::sim::result::findings::Finding;

/// The maximum number of variants that one sentence or list names. The remaining variants are only counted.
pub(super) const MAX_VARIANTS_LISTED_BY_NAME: usize = 4;
/// The difference in the share of Ready pods that counts as a drawback. An estimate.
const NOTABLE_CAPACITY: f64 = 0.2;
/// Smaller differences in node-hours round to zero in reports.
const MIN_NODE_HOURS: f64 = 0.005;

/// The result of a comparison in one phrase, such as which variant is best.
pub(crate) fn comparison_headline(comparison: &Comparison) -> String {
    compare_limits::headline(comparison).unwrap_or_else(|| ranking_headline(comparison))
}

fn ranking_headline(comparison: &Comparison) -> String {
    let (all, first) = (comparison.rows.len(), comparison.rows.first().map_or("", |row| row.title.as_str()));
    let reason = match comparison.no_winner {
        None => {
            let clauses = [risk_clause(comparison), doubt_clause(comparison), drawback_clause(comparison)];
            let clauses = clauses.map(Option::unwrap_or_default).concat();
            let tuned = if comparison.advised { " once each has its fixes" } else { "" };
            return format!("{first} is the best of {all} variants{tuned}{clauses}");
        }
        Some(NoWinner::NotCompleted) if comparison.rows.iter().all(|row| row.upgraded_seeds() == 0) => {
            "no variant completes the upgrade".to_owned()
        }
        Some(why @ NoWinner::ObjectivesNotMet) => {
            count_undecided(comparison.rows.iter()).unwrap_or_else(|| why.reason().to_owned())
        }
        Some(
            why @ (NoWinner::FaultMissed
            | NoWinner::NotCompleted
            | NoWinner::RiskNotMeasured
            | NoWinner::LessAvailable
            | NoWinner::RollbackIgnored
            | NoWinner::DilutedLoss
            | NoWinner::OwnGap
            | NoWinner::EtcdNotRestarted
            | NoWinner::Range),
        ) => why.reason().to_owned(),
        Some(NoWinner::Tie) => count_undecided(comparison.contenders()).unwrap_or_else(|| tie_reason(comparison)),
        Some(NoWinner::NoEffect) => {
            format!("{} have the same runs, so the change has no effect", comparison.no_effect.len() + 1)
        }
    };
    match comparison.smallest_fit.as_ref().filter(|_| comparison.no_winner == Some(NoWinner::Tie)) {
        Some(fit) => format!("{fit} fits with the fewest extra nodes; {reason}"),
        None => format!("no winner among {all} variants: {reason}"),
    }
}

/// Such as `2 are undecided`. `None` if none is.
fn count_undecided<'c>(rows: impl Iterator<Item = &'c VariantResult>) -> Option<String> {
    match rows.filter(|row| row.is_left_open()).count() {
        0 => None,
        1 => Some("1 is undecided".to_owned()),
        count => Some(format!("{count} are undecided")),
    }
}

/// The ties that the runs have measured. Other variants tie only because nothing is known against them.
fn measured_ties(comparison: &Comparison) -> Vec<&Tie> {
    let is_unmeasured = |row: &VariantResult| row.is_cut_short() || has_other_risks(&comparison.rows[0], row);
    let is_undecided = |tie: &Tie| comparison.rows.iter().any(|row| row.name == tie.name && is_unmeasured(row));
    comparison.ties.iter().filter(|tie| !tie.lacks_seeds() && !is_undecided(tie)).collect_vec()
}

/// Whether all variants are refuted, and nothing ranks them.
fn fail_alike(comparison: &Comparison) -> bool {
    let equal = comparison.ties.iter().filter(|tie| tie.ranked_by.is_none()).count() + comparison.no_effect.len();
    comparison.rows.iter().all(VariantResult::fails) && equal + 1 == comparison.rows.len()
}

/// Whether a variant ties with the first only because there are too few seeds for any test.
pub(crate) fn lacks_seeds(comparison: &Comparison) -> bool {
    comparison.ties.iter().any(Tie::lacks_seeds)
}

fn tie_reason(comparison: &Comparison) -> String {
    let tied = comparison.ties.len() + 1;
    if lacks_seeds(comparison) {
        "too few seeds to confirm the ranking".to_owned()
    } else if comparison.ties.iter().all(|tie| tie.differs.is_empty()) {
        format!("{tied} are statistically tied")
    } else if tied == 2 {
        "neither of the best two is clearly ahead".to_owned()
    } else {
        format!("none of {tied} is clearly ahead")
    }
}

/// The best of the sound variants with the fewest Pending pods, if `row` has over twice as many.
fn rival_with_fewer_pending<'c>(comparison: &'c Comparison, row: &VariantResult) -> Option<&'c VariantResult> {
    let sound = comparison.rows.iter().filter(|other| other.is_sound());
    let rival = sound.min_by_key(|other| other.disruption.pending_pods)?;
    (row.disruption.pending_pods > 2 * rival.disruption.pending_pods).then_some(rival)
}

/// What speaks against the winner, although the ranking does not count it.
fn drawback_clause(comparison: &Comparison) -> Option<String> {
    let first = comparison.rows.first()?;
    let overrun = first.window_overrun_s.map(pool_times::overrun_phrase);
    let flaw = first.has_flaws().then(|| "is unsafe with one fault".to_owned());
    let drawbacks = [overrun, flaw, standing_phrase(first), pending_phrase(comparison, first)];
    let drawbacks = drawbacks.into_iter().flatten().collect_vec();
    let has_clause = doubt_clause(comparison).is_some() || risk_clause(comparison).is_some();
    let joint = if has_clause { "; the winner" } else { ", but" };
    (!drawbacks.is_empty()).then(|| format!("{joint} {}", listed(&drawbacks)))
}

/// Says if one fault breaks etcd's quorum even without an upgrade. That is no flaw, so the variant would seem safest.
fn standing_phrase(first: &VariantResult) -> Option<String> {
    let risks = &first.risk.as_ref()?.standing_risks;
    let risk = risks.iter().find(|risk| risk.invariant == ETCD_QUORUM)?;
    Some(format!("can lose etcd's quorum to one {} even without an upgrade", risk.kind))
}

fn pending_phrase(comparison: &Comparison, first: &VariantResult) -> Option<String> {
    let rival = rival_with_fewer_pending(comparison, first)?;
    let own = counted(first.disruption.pending_pods, "pod");
    let theirs = match rival.disruption.pending_pods {
        0 => "none".to_owned(),
        pods => format!("only {}", format_count(pods)),
    };
    Some(format!("leaves {own} Pending; {} is the best that leaves {theirs}", rival.title))
}

/// Names a rival that loses clearly more requests than the winner, although they are at risk for a shorter time.
fn risk_clause(comparison: &Comparison) -> Option<String> {
    let is_briefer = |pair: &PairedComparison| pair.exposed_s.is_some_and(|(_, high)| high < 0.0);
    let mut rivals = comparison.rows.iter().skip(1).zip(&comparison.pairs).filter(|(row, _)| row.could_win());
    let (rival, _) = rivals.find(|(row, pair)| row.standing.shortfalls.contains(&Loss) && is_briefer(pair))?;
    Some(format!("; {} has less time at risk, but loses more requests", rival.title))
}

/// Names the default start-up time that the win rests on, or else the first estimate.
fn doubt_clause(comparison: &Comparison) -> Option<String> {
    if let Some(condition) = fast_start_condition(comparison) {
        return Some(format!(", but {condition}"));
    }
    let upset = comparison.upsets.first()?;
    let rival = comparison.variant(&upset.variant)?;
    Some(format!(", but {} is better if {} ({})", rival.title, upset.condition, upset.key))
}

/// Gives both figures if the first variant has more allowed downtime than another that could win.
fn downtime_note(comparison: &Comparison) -> Option<String> {
    let (first, others) = comparison.rows.split_first().filter(|(first, _)| first.could_win())?;
    let rivals = others.iter().filter(|row| row.could_win());
    let rival = rivals.min_by(|one, other| one.mean_downtime().total_cmp(&other.mean_downtime()))?;
    let [own, theirs] = [first, rival].map(|row| short_duration(row.mean_downtime()));
    let is_more = first.mean_downtime() > rival.mean_downtime() && own != theirs;
    is_more.then(|| format!("Its mean downtime of {own} is allowed; {} has {theirs}.", rival.title))
}

/// Gives both figures if the winner has a longer API outage than a sound variant, although that did not rank.
fn api_gap_note(comparison: &Comparison) -> Option<String> {
    let (first, others) = comparison.rows.split_first().filter(|_| comparison.winner.is_some())?;
    let gap = |row: &VariantResult| row.api_gap_s.unwrap_or_default();
    let rivals = others.iter().filter(|row| row.is_sound());
    let rival = rivals.min_by(|one, other| gap(one).total_cmp(&gap(other)))?;
    (gap(first) >= gap(rival) + NOTABLE_API_S).then(|| {
        format!(
            "Its drawback is an API outage of up to {}, against {} with {}; the usual difference is too small to rank.",
            short_duration(gap(first)),
            short_duration(gap(rival)),
            rival.title
        )
    })
}

/// Gives both figures if the winner keeps a smaller share of a workload's pods Ready than a sound variant.
fn capacity_note(comparison: &Comparison) -> Option<String> {
    let (first, others) = comparison.rows.split_first().filter(|_| comparison.winner.is_some())?;
    let (workload, own) = first.min_ready.as_ref()?;
    let rivals = others.iter().filter(|row| row.is_sound()).filter_map(|row| Some((row, row.min_ready.as_ref()?.1)));
    let (rival, theirs) = rivals.max_by(|(_, one), (_, other)| one.total_cmp(other))?;
    // A workload without any Ready pod has a warning of its own.
    (*own > 0.0 && theirs - own >= NOTABLE_CAPACITY).then(|| {
        let (own, theirs) = (own * 100.0, theirs * 100.0);
        format!("At times only {own:.0}% of {workload} is Ready, against {theirs:.0}% with {}.", rival.title)
    })
}

/// The sentences that explain the headline.
pub(crate) fn ranking_reason_sentences(comparison: &Comparison) -> Vec<String> {
    if comparison.break_even.is_empty() { explain_ranking(comparison) } else { compare_limits::sentences(comparison) }
}

/// Why the best variant wins, or why there is no winner.
fn explain_ranking(comparison: &Comparison) -> Vec<String> {
    let Some(first) = comparison.rows.first() else { return Vec::new() };
    let subject = match comparison.winner {
        Some(_) => first.title.clone(),
        None if fail_alike(comparison) => format!("All variants fail alike. {}", first.title),
        None => format!("{} ranks first. It", first.title),
    };
    let mut sentences = vec![format!("{subject} {}.", variant_result_phrase(first, comparison.seeds))];
    sentences.extend(failure(first).map(|harm| format!("{harm}.")).filter(|_| !first.is_within_limits()));
    sentences.extend(downtime_note(comparison));
    sentences.extend(api_gap_note(comparison));
    sentences.extend(capacity_note(comparison));
    sentences.extend(spared_etcd_note(comparison));
    // The headline has the overrun of a winner.
    let overrun = first.window_overrun_s.filter(|_| comparison.winner.is_none());
    sentences.extend(overrun.map(|seconds| format!("It {}.", pool_times::overrun_phrase(seconds))));
    sentences.extend(
        first.rollback.map(|way| format!("Its way back takes {}.", compare_times::length(first, way.seconds.median))),
    );
    sentences.extend(dilution_note(comparison, first));
    sentences.extend(first.risk.as_ref().map(|risk| match risk.flaw_total {
        Some(chance) => {
            format!("It still has {}.", format_flaws(risk, chance))
        }
        None => match comparison.fault_kinds[..] {
            [kind] => format!("With one {kind} fault it has no flaw."),
            ref kinds => format!("With one fault of the {} tested kinds it has no flaw.", kinds.len()),
        },
    }));
    let shortfalls = first.standing.shortfalls.iter().filter_map(|metric| describe_shortfall(first, *metric));
    sentences.extend(shortfalls.map(|shortfall| format!("But it {shortfall}.")));
    sentences.extend(no_effect_note(comparison));
    sentences.extend(kept_note(comparison));
    let second = comparison.rows[1..].iter().find(|row| !comparison.no_effect.contains(&row.name));
    if let (Some(second), Some(lead)) = (second, &comparison.lead)
        && comparison.ties.first().is_none_or(|tie| tie.name != second.name)
    {
        let reason = why_ranked_lower(second, lead, comparison.seeds);
        let reason = describe_deficit(second, first).filter(|_| lead.figure == Loss).or(reason);
        sentences.extend(reason.map(|reason| format!("Next is {}: it {reason}.", second.title)));
    }
    let ties = if fail_alike(comparison) { Vec::new() } else { measured_ties(comparison) };
    let named_ties = ties.iter().take(MAX_VARIANTS_LISTED_BY_NAME - 1);
    sentences.extend(named_ties.filter_map(|tie| describe_variant_tie(comparison, tie)));
    if let more @ 1.. = ties.len().saturating_sub(MAX_VARIANTS_LISTED_BY_NAME - 1) {
        sentences.push(format!("Also tied with it: {}.", counted(more as u64, "more variant")));
    }
    let mut leads = ties.iter().filter_map(|tie| tie.ranked_by).filter(|_| comparison.no_winner == Some(NoWinner::Tie));
    if let Some(lead) = leads.next().filter(|_| !lacks_seeds(comparison)) {
        let remedy = if lead.chance_interval.is_some() { "A lower --bound" } else { "More seeds" };
        sentences.push(format!("{remedy} may separate them."));
    }
    sentences.extend(smallest_fit_note(comparison).or_else(|| cheaper_variant_note(comparison, first)));
    sentences
        .extend(pool_times::sentence(&first.pools).map(|times| format!("Time by pool in {}: {times}.", first.title)));
    sentences.extend(safer_quorum_note(comparison, first).filter(|_| comparison.failure_rate.is_none()));
    sentences
}

/// Names the varied keys if a variant fails despite its fixes, because one of them may be what it needs.
fn kept_note(comparison: &Comparison) -> Option<String> {
    let keys = comparison.varied_keys.iter().map(String::as_str).collect_vec();
    let keys = abbreviated_list(&keys, MAX_VARIANTS_LISTED_BY_NAME, "more key");
    let is_relevant = !comparison.varied_keys.is_empty() && comparison.rows.iter().any(VariantResult::fails);
    is_relevant.then(|| format!("No fix may change {keys}, in which the variants differ."))
}

/// Names the variants that leave etcd alone, if others restart it.
fn spared_etcd_note(comparison: &Comparison) -> Option<String> {
    let rows = &comparison.rows;
    let spared = rows.iter().filter(|row| row.spares_etcd() && rows.iter().any(|other| row.differs_in_etcd(other)));
    let labels = spared.map(|row| row.title.as_str()).collect_vec();
    let names = name_variants(&labels);
    (!labels.is_empty()).then(|| format!("With {names}, {ETCD_NOT_RESTARTED}, so the risk of its upgrade is left out."))
}

fn no_effect_note(comparison: &Comparison) -> Option<String> {
    let same = comparison.rows.iter().filter(|row| comparison.no_effect.contains(&row.name));
    let labels = same.map(|row| row.title.as_str()).collect_vec();
    let others = abbreviated_list(&labels, MAX_VARIANTS_LISTED_BY_NAME, "more variant");
    (!labels.is_empty()).then(|| format!("Changing it to {others} has no effect on any run."))
}

fn dilution_note(comparison: &Comparison, first: &VariantResult) -> Option<String> {
    let faster = comparison.rows.iter().find(|other| first.needs_more_traffic_than(other))?;
    Some(format!(
        "But its {} would exceed max_lost in the {} that {} takes. State max_lost as a number to compare them.",
        counted(first.lost.median as u64, "lost request"),
        compare_times::median(faster),
        faster.title
    ))
}

fn smallest_fit_note(comparison: &Comparison) -> Option<String> {
    let row = comparison.rows.iter().find(|row| comparison.smallest_fit.as_ref() == Some(&row.name))?;
    let doubt = comparison.fit_upset.as_ref().map(|upset| format!(", but not if {} ({})", upset.condition, upset.key));
    Some(format!(
        "{} fits into {} with the fewest extra nodes ({}), in {}{}.",
        row.title,
        compare_times::stated(row.max_duration_s?),
        format_count(row.peak_extra_nodes),
        compare_times::median(row),
        doubt.unwrap_or_default()
    ))
}

pub(super) fn name_variants(labels: &[&str]) -> String {
    if labels.len() > MAX_VARIANTS_LISTED_BY_NAME {
        format!("{} variants", labels.len())
    } else if labels.iter().any(|label| label.contains(',')) {
        labels.join("; ")
    } else {
        listed(labels)
    }
}

fn format_on_n_of_m_seeds(matching_seeds: u64, total_seeds: u64) -> String {
    match (matching_seeds == total_seeds, total_seeds) {
        (true, 1) => "on the only seed".to_owned(),
        (true, _) => format!("on all {} seeds", format_count(total_seeds)),
        (false, _) => format!("on {} of {}", format_count(matching_seeds), counted(total_seeds, "seed")),
    }
}

/// Describes one compared scenario's results as a phrase to follow its name, such as `meets the objectives ...`.
fn variant_result_phrase(row: &VariantResult, seeds: u64) -> String {
    let objectives = match row.refuted {
        0 if row.is_cut_short() => format!("is undecided {}", format_on_n_of_m_seeds(seeds - row.holds, seeds)),
        0 => format!("meets the objectives {}", format_on_n_of_m_seeds(row.holds, seeds)),
        refuted => format!("is refuted {}", format_on_n_of_m_seeds(refuted, seeds)),
    };
    if row.completed == 0 {
        let ending = most_common_failure(row).map_or("", RunEnding::name);
        return format!("{objectives}, and its upgrade ends as \"{ending}\"");
    }
    let partly = (row.completed < seeds).then(|| format!(" {}", format_on_n_of_m_seeds(row.completed, seeds)));
    let partly = partly.unwrap_or_default();
    let windows = row.used_windows().map(|windows| format!(" and {}", counted(windows, "maintenance window")));
    let nodes = match row.peak_extra_nodes {
        0 => "no extra nodes".to_owned(),
        peak => format!("at most {}", counted(peak, "extra node")),
    };
    let about = if compare_times::is_estimate(row) { "an estimated " } else { "" };
    let range = compare_times::range(row, " to ").map(|range| format!(" ({range})")).unwrap_or_default();
    let time = compare_times::median(row);
    format!("{objectives} and completes{partly} in {about}{time}{range}{}, with {nodes}", windows.unwrap_or_default())
}

/// The worst finding that refutes the variant, in the words of `run`.
fn failure(row: &VariantResult) -> Option<String> {
    row.findings.iter().find(|finding| !finding.accepted).map(Finding::brief)
}

/// The most frequent way in which a variant's upgrade ends without completing.
pub(crate) fn most_common_failure(row: &VariantResult) -> Option<RunEnding> {
    let failures = row.endings.iter().filter(|(ending, _)| **ending != RunEnding::Completed);
    failures.max_by_key(|(_, seeds)| **seeds).map(|(ending, _)| *ending)
}

/// Explains why the scenario in `row` ranks below the best one in a comparison, as a phrase to follow its name.
fn why_ranked_lower(row: &VariantResult, lead: &Difference, seeds: u64) -> Option<String> {
    let on_seeds = |matching| format_on_n_of_m_seeds(matching, seeds);
    let harm = || failure(row).map(|harm| format!(". {harm}")).unwrap_or_default();
    match lead.figure {
        Refuted if row.refuted > 0 => Some(format!("is refuted {}{}", on_seeds(row.refuted), harm())),
        Refuted if row.holds == seeds && !row.fails() => Some("has a gap of its own".to_owned()),
        Refuted if row.holds == seeds => Some(format!("is refuted by `rollproof run`{}", harm())),
        Refuted => Some(format!("is undecided {}", on_seeds(seeds - row.holds))),
        Completed => Some(format!("does not complete the upgrade {}", on_seeds(seeds - row.upgraded_seeds()))),
        Loss | Exposure if row.standing.shortfalls.contains(&lead.figure) => describe_shortfall(row, lead.figure),
        KilledTasks | Loss | Exposure | Length | ExtraNodeHours | RollbackTime => describe_significant(row, lead),
        PendingPods | ExtraNodes => {
            describe_significant(row, lead).map(|more| format!("takes about as long, but {more}"))
        }
        ApiOutage | FaultDowntime => describe_shortfall(row, lead.figure),
        FlawChance => {
            let risk = row.risk.as_ref()?;
            Some(format!("has {}", format_flaws(risk, risk.flaw_total?)))
        }
        ResidualChance => {
            let chance = risk_text::format_chance(row.risk.as_ref()?.residual_total?);
            Some(format!("has a higher chance of a residual risk, {chance} per upgrade"))
        }
    }
}

/// Names a workload whose allowed downtime is clearly greater in `row` than in `best`.
fn describe_deficit(row: &VariantResult, best: &VariantResult) -> Option<String> {
    let deficit = row.deficit(best).filter(|_| row.standing.shortfalls.contains(&Loss))?;
    Some(format!(
        "has clearly more downtime for {}, {} {} against {}",
        deficit.workload.qualified(),
        if deficit.is_worst { "at worst" } else { "a mean of" },
        short_duration(deficit.own),
        short_duration(deficit.other)
    ))
}

fn describe_shortfall(row: &VariantResult, metric: ComparedMetric) -> Option<String> {
    Some(match metric {
        Loss => format!("loses clearly more {}, a mean of {}", lost_things(row), expected(row.expected_lost)),
        Exposure => {
            format!("is at risk of dropping requests for clearly longer, {}", short_duration(row.exposed_s.median))
        }
        ApiOutage => format!("has an API outage of {}", short_duration(row.api_gap_s?)),
        FaultDowntime => {
            format!("has far more downtime under faults, {} in all", short_duration(row.risk.as_ref()?.downtime_s))
        }
        Refuted | Completed | KilledTasks | Length | ExtraNodeHours | RollbackTime | FlawChance | ResidualChance
        | PendingPods | ExtraNodes => {
            return None;
        }
    })
}

/// Names the worst flaw, with the chance of any.
fn format_flaws(risk: &VariantRisk, chance: Chance) -> String {
    let flaws = risk.proof.risks.merged_flaws();
    let worst = flaws.first().map(|flaw| flaw.title.as_str()).unwrap_or_default();
    let odds = if risk.is_understated() { "unknown".to_owned() } else { risk_text::format_estimate(chance) };
    match flaws.len() {
        0 | 1 => format!("a flaw: {worst} (chance per upgrade: {odds})"),
        count => format!("{count} flaws; at worst, {worst} (chance of any, per upgrade: {odds})"),
    }
}

/// Returns a note that names the safe scenario with the fewest extra node-hours in a comparison, if the top-ranked
/// scenario, `first`, needs noticeably more.
fn cheaper_variant_note(comparison: &Comparison, first: &VariantResult) -> Option<String> {
    /// A scenario counts as cheaper if it needs less than this fraction of the top-ranked scenario's extra node-hours.
    /// The threshold is an estimate.
    const CHEAPER_VARIANT_MAX_COST_RATIO: f64 = 0.9;
    let sound = comparison.rows.iter().filter(|row| row.is_sound());
    let cheapest = sound.min_by(|a, b| a.extra_node_hours.total_cmp(&b.extra_node_hours))?;
    let is_cheaper =
        cheapest.extra_node_hours + MIN_NODE_HOURS < first.extra_node_hours * CHEAPER_VARIANT_MAX_COST_RATIO;
    (comparison.winner.is_some() && is_cheaper).then(|| {
        format!(
            "If cost matters more than time, {} needs {:.2} extra node-hours instead of {:.2}, and takes {}.",
            cheapest.title,
            cheapest.extra_node_hours,
            first.extra_node_hours,
            compare_times::median(cheapest)
        )
    })
}

/// Returns a note that names the best-ranked safe scenario in a comparison that keeps a higher etcd failure tolerance
/// than the top-ranked scenario, `first`.
fn safer_quorum_note(comparison: &Comparison, first: &VariantResult) -> Option<String> {
    let top_tolerance = first.quorum_margin.filter(|_| !first.spares_etcd())?;
    let is_safe = |row: &&VariantResult| row.passes_on_every_seed() && row.upgraded_seeds() == comparison.seeds;
    let row = comparison
        .rows
        .iter()
        .filter(is_safe)
        .find(|row| !row.spares_etcd() && row.quorum_margin > Some(top_tolerance))?;
    Some(format!(
        "{} keeps a higher etcd failure tolerance ({} instead of {top_tolerance}). The ranking does not credit \
         that, because it covers only the scenario's own faults; --faults 1 does.",
        row.title, row.quorum_margin?
    ))
}

/// Explains why a variant is tied with the top-ranked variant, and lists their significant differences.
fn describe_variant_tie(comparison: &Comparison, tie: &Tie) -> Option<String> {
    let row = comparison.rows.iter().rfind(|row| row.name == tie.name)?;
    let reason = tie.ranked_by.as_ref().map(|lead| describe_insignificant(row, lead));
    let reason = reason.unwrap_or_else(|| match tie.differs.iter().any(|it| it.figure == Length) {
        true => format!("a duration wins only by {}", margin_over(&comparison.rows[0])),
        false => "all ranking criteria are equal".to_owned(),
    });
    let differs = tie.differs.iter().filter_map(|it| describe_significant(row, it)).collect_vec();
    let differs = if differs.is_empty() { String::new() } else { format!(" {} {}.", row.title, listed(&differs)) };
    Some(format!("{} is tied with it: {reason}.{differs}", row.title))
}

/// The margin in the time of this variant.
fn margin_over(first: &VariantResult) -> String {
    let (share, floor) = DURATION_MARGIN;
    format!("more than {}", short_duration(floor.max(first.seconds.median * share)))
}

pub(super) fn duration_margin() -> String {
    let (share, seconds) = DURATION_MARGIN;
    format!("more than {:.0}% and {seconds} s", share * 100.0)
}

/// What the variant's losses consist of.
fn lost_things(row: &VariantResult) -> &'static str {
    match (row.disruption.cut_sessions, row.usual_lost_requests()) {
        (0, _) => "requests",
        (_, 0) => "sessions",
        (_, _) => "requests and sessions",
    }
}

fn describe_insignificant(row: &VariantResult, difference: &Difference) -> String {
    let too_few = |fewer: &str| format!("it {fewer} on fewer seeds, but the difference is not significant");
    let figure = match difference.figure {
        Refuted => return too_few("meets the objectives"),
        Completed => return too_few("completes"),
        FlawChance => return "their chances of a flaw do not differ significantly".to_owned(),
        ResidualChance => {
            return "their chances of a residual risk do not differ significantly".to_owned();
        }
        ApiOutage => "API outage",
        FaultDowntime => "downtime under faults",
        Loss => return format!("their lost {} do not differ significantly", lost_things(row)),
        KilledTasks => return "their killed tasks do not differ significantly".to_owned(),
        PendingPods => return "their Pending pods do not differ significantly".to_owned(),
        ExtraNodes => return "their extra nodes do not differ significantly".to_owned(),
        Exposure => "time at risk",
        Length => "duration",
        RollbackTime => "time back",
        ExtraNodeHours => "extra node-hours",
    };
    let interval =
        difference.interval.map(|(low, high)| format!(" ({} to {})", signed_duration(low), signed_duration(high)));
    format!("the difference in {figure}{} is not significant", interval.unwrap_or_default())
}

/// Describes a statistically significant difference between two compared scenarios, as a phrase about the second one,
/// such as `is slower by 2m10s`.
fn describe_significant(row: &VariantResult, difference: &Difference) -> Option<String> {
    let (low, high) = difference.interval?;
    let (least, most) = (low.abs().min(high.abs()), low.abs().max(high.abs()));
    let word = |more, less| if low > 0.0 { more } else { less };
    let range = |[least, most]: [String; 2]| if least == most { most } else { format!("{least} to {most}") };
    let times = range([least, most].map(|seconds| compare_times::length(row, seconds)));
    let hours = range([least, most].map(|it| format!("{it:.2}")));
    Some(match difference.figure {
        Refuted | Completed | FlawChance | ResidualChance | ApiOutage | FaultDowntime => return None,
        ExtraNodeHours if most < MIN_NODE_HOURS => return None,
        Loss => format!("loses {} {} {}", range([least, most].map(expected)), word("more", "fewer"), lost_things(row)),
        KilledTasks => format!("kills {}", counted(row.disruption.killed_tasks, "task")),
        PendingPods => format!("leaves {} Pending", counted(row.disruption.pending_pods, "pod")),
        ExtraNodes => format!("needs {}", counted(row.peak_extra_nodes, "extra node")),
        Exposure => format!("spends {times} {} at risk of dropping requests", word("more", "less")),
        Length => format!("is {} by {times}", word("slower", "faster")),
        RollbackTime => format!("is back {times} {}", word("later", "sooner")),
        ExtraNodeHours => format!("uses {hours} {} extra node-hours", word("more", "fewer")),
    })
}

pub(crate) fn signed_duration(seconds: f64) -> String {
    format!("{}{}", if seconds < 0.0 { '-' } else { '+' }, short_duration(seconds.abs()))
}
