//! Compares a table with its plan's entries in a baseline, cell by cell.
//!
//! Totals of the whole cluster are no guide: a new blocker lowers them, because the upgrade stops early, and any change
//! to the input moves them by chance.

use super::baseline::{AcceptedResult, BaselineFile};
use super::causes::{self, Relation};
use super::entries::{Entries, Entry};
use super::growth::{GROWTH_FACTOR, GROWTH_SECONDS, growth, has_grown, is_compound};
use super::snapshot::{Figures, NOISE, Snapshot, conditions, id_of, stored_key, subject_of};
use super::{UPDATE, open_harms};
use crate::base::words::{abbreviated_list, counted, listed};
use crate::base::{Collect, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::guesses::ALL_ASSUMED;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::workload::objects::ObjectName;
use crate::search::catalog;
use crate::search::runs::cases::Condition;
use crate::search::table::harm::Harm;
use crate::search::table::input::{Digest, Input};
use crate::search::table::{Column, Table};
use crate::sim::result::gate::{GateFinding, Status};
use crate::sim::{MODEL_VERSION, predates_topics};

/// The margin for the fraction of runs that show a finding. An estimate.
const GROWTH_SHARE: f64 = 0.5;
/// The fewest runs whose share or mean time is compared if the input gives no reason for a change. An estimate.
const MIN_SAMPLE: f64 = 10.0;
/// A difference between two searches is put down to chance if it is at least this likely. An estimate.
const SIGNIFICANCE: f64 = 0.01;
/// A finding is never rare if more than this fraction of the runs show it, however few they are. An estimate.
const MAX_RARE_SHARE: f64 = 0.25;
/// The first model whose proofs went on to sample faults after they had found a flaw.
const FIRST_MODEL_PAST_FLAWS: u32 = 20;
/// The first model whose baselines have the workloads of a topic.
const FIRST_MODEL_WITH_SUBJECTS: u32 = 55;
/// The most workloads or gaps that one sentence names.
pub(super) const MAX_NAMED: usize = 3;

const RARE: &str = "it was always rare";

pub(super) struct Comparison<'a> {
    table: &'a Table,
    file: &'a BaselineFile,
    /// `None` in a file of a release that stored no findings.
    snapshot: Option<&'a Snapshot>,
    /// `None` unless `prove` has written the plan's entry.
    proved: Option<&'a AcceptedResult>,
    entries: Entries<'a>,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(table: &'a Table, file: &'a BaselineFile) -> Comparison<'a> {
        let snapshot = file.findings.get(&table.plan);
        let proved = file.plans.get(&table.plan);
        Comparison { table, file, snapshot, proved, entries: Entries::new(table, file) }
    }

    /// The status of the harm, and what to say about it.
    pub(super) fn compare(&self, harm: &Harm) -> (Status, String) {
        let now = Figures::new(harm, self.table);
        let summary = harm.summary.clone();
        if self.was_cut_short(harm) {
            return (Status::Known, summary);
        }
        // A focus leaves out all that has changed, and the baseline's search may not have given the workload one.
        if harm.is_focused && self.is_unchanged_for(harm) {
            return (if self.has_entry(harm) { Status::Known } else { Status::Rare }, summary);
        }
        if let Some(before) = self.entries.get(harm) {
            let growth = self.growth(harm, &now, before).or_else(|| self.new_cause(harm, &now, &before.figures));
            return match growth.or_else(|| self.newly_affected(harm)) {
                Some(growth) => (Status::Worse, growth),
                None => (Status::Known, summary),
            };
        }
        if self.entries.get_worse(harm).is_some_and(|worse| now.share <= worse.figures.share * GROWTH_FACTOR) {
            let known = || (Status::Known, format!("{summary}, where the baseline has an outage"));
            return self.newly_affected(harm).map_or_else(known, |growth| (Status::Worse, growth));
        }
        if self.was_waived(harm) {
            return (Status::Known, format!("{summary}, where the baseline has that harm without a fault"));
        }
        if self.was_behind_blocker(harm) {
            return (Status::Known, format!("{summary}, where the baseline has a blocked drain"));
        }
        if self.is_rare(harm) {
            return (
                Status::Rare,
                format!("{summary}, in {} of {} runs", harm.total_hits(), self.table.runs_for(harm)),
            );
        }
        (Status::New, summary)
    }

    /// How known harm has become worse, if it has.
    fn growth(&self, harm: &Harm, now: &Figures, entry: &Entry<'_>) -> Option<String> {
        let before = &entry.figures;
        if !entry.is_under_faults && now.severity < before.severity {
            return Some(format!("its severity was {}, and is now {}", before.severity.name(), now.severity.name()));
        }
        if let (Some(before), Some(now)) = (before.excess, now.excess)
            && now > before
            && !self.is_unchanged_for(harm)
        {
            return Some(format!("it missed its limit by {before}, and now by {now}"));
        }
        self.size_growth(harm, now, before).filter(|_| self.resized_for(harm).is_none())
    }

    /// The assumed number of nodes before and now, if that is all that has changed for the harmed workload.
    fn resized_for(&self, harm: &Harm) -> Option<(u32, u32)> {
        let (before, now) = self.inputs()?;
        now.resized_since(before).filter(|_| harm.workload.is_some() && self.is_unchanged_for(harm))
    }

    /// Says that known harm has grown with the assumed number of nodes, if it has.
    fn resize_note(&self, harm: &Harm) -> Option<String> {
        let (before, now) = self.resized_for(harm)?;
        let growth = self.size_growth(harm, &Figures::new(harm, self.table), &self.entries.get(harm)?.figures)?;
        Some(format!(
            "{}: {growth}, but the baseline assumed {} and this run assumes {now}; state the nodes in a facts file",
            harm.id,
            counted(before.into(), "node")
        ))
    }

    /// How known harm has become larger or more frequent, if it has.
    fn size_growth(&self, harm: &Harm, now: &Figures, before: &Figures) -> Option<String> {
        if self.was_behind_blocker(harm) || self.was_behind_caller(harm, before) {
            return None;
        }
        // Any other pod that is slow to stop gives the kubelet time to release a volume.
        if harm.needs_abrupt_stop() && self.is_unchanged_for(harm) {
            return None;
        }
        let runs = self.earlier_cases().min(self.table.totals.cases) as f64;
        let is_sparse = before.share.min(now.share) * runs < MIN_SAMPLE;
        let is_noisy = self.is_unchanged_for(harm) && (is_sparse || is_compound(now, before));
        // Runs that had an outage may now have only errors.
        let worse = self.entries.get_worse(harm).map(|worse| &worse.figures);
        if let Some(growth) = growth(harm, now, before, worse).filter(|_| !is_noisy) {
            return Some(growth);
        }
        let share = before.share + worse.map_or(0.0, |worse| worse.share);
        if runs >= MIN_SAMPLE && has_grown(share, now.share, GROWTH_SHARE) {
            return Some(format!(
                "it occurred in {:.0}% of the runs, and now in {:.0}%",
                share * 100.0,
                now.share * 100.0
            ));
        }
        let is_new = |condition: Condition| [Some(before), worse].into_iter().flatten().all(|it| it.lacks(condition));
        let (condition, hits) = self.certain_conditions(harm).find(|(condition, _)| is_new(*condition))?;
        let earlier = condition.among(self.earlier_cases());
        (chance_of_all_hits_in(hits, hits, earlier) < SIGNIFICANCE)
            .then(|| format!("it now occurs in all {hits} {condition} runs, and did in none of {earlier}"))
    }

    /// Whether faults harm a workload whose own blocker is now fixed. The stored proof moved its pods by hand.
    fn was_behind_blocker(&self, harm: &Harm) -> bool {
        let object = harm.key.row.object().filter(|_| harm.origin.is_under_faults());
        object.is_some_and(|object| self.is_fixed(Severity::Blocks, &object.qualified()))
    }

    /// Whether an unchanged workload has a caller whose outage is now fixed. That sent no requests while it was down.
    fn was_behind_caller(&self, harm: &Harm, before: &Figures) -> bool {
        self.is_untouched(harm) && before.affects.iter().any(|caller| self.is_fixed(Severity::Outage, caller))
    }

    /// Whether only the baseline has this finding of `NAMESPACE/NAME`.
    fn is_fixed(&self, severity: Severity, object: &str) -> bool {
        let id = format!("{}:{object}", severity.name());
        self.entries.missing_from(self.table).iter().any(|entry| id_of(entry.key) == id)
    }

    /// The stored findings about the requests or the drain of the harmed workload.
    fn related(&self, harm: &Harm) -> impl Iterator<Item = &Figures> {
        let entries = [self.entries.get(harm), self.entries.get_worse(harm), self.entries.get_milder(harm)];
        entries.into_iter().flatten().map(|entry| &entry.figures)
    }

    /// Names a cause that the baseline lacks, unless a fix has only uncovered it or an outage outweighs it.
    fn new_cause(&self, harm: &Harm, now: &Figures, before: &Figures) -> Option<String> {
        let known = self.related(harm).flat_map(|figures| &figures.causes).map(String::as_str).collect_set();
        let gone: VecSet<&str> = known.iter().copied().filter(|cause| !harm.causes.contains_key(cause)).collect_set();
        let has_shrunk = before.sizes_with(now).is_some_and(|(old, new)| new < old * (1.0 - NOISE));
        let is_regression = |cause: &str| match causes::relation(cause, &gone) {
            Relation::Uncovered => false,
            Relation::Replacing => !has_shrunk,
            Relation::Unrelated => true,
        };
        let mut new = harm.causes.iter().filter(|(cause, _)| !before.causes.is_empty() && !known.contains(*cause));
        let (cause, _) = new.find(|(cause, hits)| {
            !is_outweighed(cause, harm) && is_regression(cause) && !self.may_have_missed(**hits, harm)
        })?;
        Some(format!("it has the new cause `{cause}`"))
    }

    /// Whether the baseline's search may have missed something that this one saw in `hits` runs.
    fn may_have_missed(&self, hits: u64, harm: &Harm) -> bool {
        let runs = self.table.runs_for(harm);
        hits as f64 <= runs as f64 * MAX_RARE_SHARE
            && chance_of_all_hits_in(hits, runs, self.earlier_cases()) >= SIGNIFICANCE
    }

    /// Names the callers and backends that a change has exposed to known harm. Those behind one Service count as one.
    fn newly_affected(&self, harm: &Harm) -> Option<String> {
        let (before, now) = self.inputs()?;
        self.related(harm).find(|figures| !figures.causes.is_empty())?;
        let known = self.related(harm).flat_map(|figures| &figures.affects).collect_set();
        let is_chance = |name: &str| self.is_unchanged_for(harm) && now.has_unchanged(name, before);
        let own = harm.key.row.object().map(ObjectName::qualified);
        let has_known_peer = |name| now.peers_of(name).any(|peer| known.contains(&peer) || Some(peer) == own.as_ref());
        let mut new = harm.affects.iter().collect_vec();
        new.retain(|name| !known.contains(name) && !has_known_peer(name) && !is_chance(name));
        (!new.is_empty()).then(|| format!("it now also affects {}", abbreviated_list(&new, MAX_NAMED, "more workload")))
    }

    /// Whether the baseline has this unchanged workload's harm only as far as a blocked upgrade got, as releases before
    /// model 32 stored it.
    fn was_cut_short(&self, harm: &Harm) -> bool {
        let is_old = self.related(harm).next().is_some_and(|figures| figures.causes.is_empty());
        is_old && !harm.causes.is_empty() && self.entries.has_blocker() && self.is_unchanged_for(harm)
    }

    /// Whether faults do harm that the stored proof did not look for, because the workload had it without faults.
    fn was_waived(&self, harm: &Harm) -> bool {
        let member = self.table.input.as_ref().zip(harm.workload.as_ref()).and_then(|(it, name)| it.members.get(name));
        let is_traffic = matches!(harm.severity, Severity::Outage | Severity::Errors);
        let is_covered = member.is_some_and(|member| self.entries.has_waived(&member.object, harm.severity));
        harm.origin.is_under_faults() && is_traffic && is_covered
    }

    /// The key of the stored errors of a workload for which the table has only this outage.
    pub(super) fn absorbed_key(&self, harm: &Harm) -> Option<&'a str> {
        let key = self.entries.get_milder(harm)?.key;
        self.table.harms().all(|other| stored_key(&other.key) != key).then_some(key)
    }

    pub(super) fn has_entry(&self, harm: &Harm) -> bool {
        self.entries.get(harm).is_some()
    }

    /// Whether an update may keep the stored figures of this harm: the result is incomplete, or the input has changed
    /// only elsewhere. If nothing at all has changed, the user wants new figures.
    pub(super) fn is_settled(&self, harm: &Harm) -> bool {
        let is_current = self.snapshot.is_some_and(|snapshot| snapshot.model == MODEL_VERSION);
        let is_bystander = self.is_unchanged_for(harm) || self.is_untouched(harm) && !self.has_halved(harm);
        let is_bystander = is_bystander && self.resized_for(harm).is_none();
        is_current && (!self.table.is_complete() || is_bystander && !self.is_unchanged())
    }

    fn has_halved(&self, harm: &Harm) -> bool {
        let sizes = self.entries.get(harm).and_then(|entry| entry.figures.sizes_with(&Figures::new(harm, self.table)));
        sizes.is_some_and(|(before, now)| has_grown(now, before, GROWTH_SECONDS))
    }

    /// Whether the harmed workload is unchanged, whatever happened to its neighbors.
    pub(super) fn is_untouched(&self, harm: &Harm) -> bool {
        let both = self.inputs().zip(harm.workload.as_deref());
        both.is_some_and(|((before, now), workload)| now.is_untouched(workload, before))
    }

    /// The keys of the stored harm that may still exist although the table does not have it.
    pub(super) fn untested_keys(&self) -> impl Iterator<Item = &'a str> {
        let is_new_blocker = |harm: &Harm| harm.severity == Severity::Blocks && !self.has_entry(harm);
        let has_new_blocker = open_harms(self.table).any(is_new_blocker);
        let is_untested = move |entry: &&Entry<'a>| match self.reason_to_miss(entry, has_new_blocker) {
            Some(RARE) => self.inputs().is_some_and(|(before, now)| now.has_unchanged(subject_of(entry.key), before)),
            reason => reason.is_some(),
        };
        self.entries.missing_from(self.table).into_iter().filter(is_untested).map(|entry| entry.key)
    }

    /// The conditions under which each of several cases showed the harm, with the number of those cases.
    fn certain_conditions(&self, harm: &Harm) -> impl Iterator<Item = (Condition, u64)> {
        conditions(harm).filter(|(condition, hits)| *hits > 1 && *hits >= condition.among(self.table.cases_for(harm)))
    }

    /// Whether the baseline's search may have missed the harm, so that the change is not to blame for it.
    fn is_rare(&self, harm: &Harm) -> bool {
        if !harm.is_sampled || !self.is_unchanged_for(harm) || self.certain_conditions(harm).next().is_some() {
            return false;
        }
        let hits = harm.total_hits();
        let runs = self.table.runs_for(harm);
        let earlier = match harm.origin.is_under_faults() {
            true => self.earlier_samples(runs),
            false => Some(self.earlier_cases()),
        };
        let is_likely = earlier.is_some_and(|earlier| chance_of_all_hits_in(hits, runs, earlier) >= SIGNIFICANCE);
        is_likely && hits as f64 <= runs as f64 * MAX_RARE_SHARE
    }

    fn earlier_cases(&self) -> u64 {
        self.snapshot.map_or(1, |snapshot| snapshot.runs)
    }

    /// The runs with which the stored proof could have found harm that only sampling shows. Proofs with the same
    /// options make about as many, `runs`, if they get that far.
    fn earlier_samples(&self, runs: u64) -> Option<u64> {
        let proved = self.proved_with(1).filter(|proved| !proved.unfinished)?;
        let is_old = proved.model_version().parse().is_ok_and(|model: u32| model < FIRST_MODEL_PAST_FLAWS);
        Some(if is_old && proved.refuted { 0 } else { runs })
    }

    /// The stored proof, if it got as far as runs with this number of faults.
    fn proved_with(&self, faults: u32) -> Option<&'a AcceptedResult> {
        self.proved.filter(|proved| proved.refuting.contains_key(&faults))
    }

    /// The stored result, if it failed without faults and the file does not say with which findings.
    fn unlisted_findings(&self) -> Option<&'a AcceptedResult> {
        self.proved.filter(|it| self.snapshot.is_none() && it.refuting.get(&0).is_some_and(|runs| *runs > 0))
    }

    /// Whether the stored result failed with faults, and the file does not say with which flaws.
    fn has_unlisted_flaws(&self) -> bool {
        let mut refuting = self.proved.into_iter().flat_map(|proved| &proved.refuting);
        refuting.any(|(faults, runs)| *faults > 0 && *runs > 0) && !self.file.flaws.contains_key(&self.table.plan)
    }

    fn inputs(&self) -> Option<(&'a Digest, &'a Input)> {
        self.snapshot?.input.as_ref().zip(self.table.input.as_ref())
    }

    /// Whether nothing was added to the input or changed in it.
    pub(super) fn is_unchanged(&self) -> bool {
        self.inputs().is_some_and(|(before, now)| now.is_unchanged(before))
    }

    pub(super) fn is_touched(&self, workload: &str) -> bool {
        self.inputs().is_none_or(|(before, now)| !now.is_unchanged_for(Some(workload), before))
    }

    fn is_unchanged_for(&self, harm: &Harm) -> bool {
        self.inputs().is_some_and(|(before, now)| now.is_unchanged_for(harm.workload.as_deref(), before))
    }

    /// Whether faults do this harm to the cluster or to a workload into which the stored proof injected faults. New
    /// harm of that kind is a regression even if it is only residual, whereas an added workload may bring its own.
    pub(super) fn is_added_risk(&self, harm: &Harm) -> bool {
        let input = self.snapshot.and_then(|snapshot| snapshot.input.as_ref());
        let is_added = input.zip(harm.workload.as_ref()).is_some_and(|(input, name)| !input.has_workload(name));
        harm.origin.is_under_faults() && self.proved_with(harm.faults()).is_some() && !is_added
    }

    pub(super) fn has_gap(&self, gap: &Gap) -> bool {
        let known = self.snapshot.and_then(|snapshot| snapshot.gaps.get(&gap.id));
        known.is_some_and(|known| gap.objects <= *known) && !self.has_changed(gap)
    }

    /// Whether the baseline has seen other input behind this gap.
    fn has_changed(&self, gap: &Gap) -> bool {
        let stored = self.snapshot.and_then(|snapshot| snapshot.gap_contents.get(&gap.id));
        stored.is_some_and(|stored| gap.content.is_some() && !gap.has_content(stored))
    }

    pub(super) fn has_topic(&self, topic: Guess) -> bool {
        self.snapshot.is_some_and(|snapshot| snapshot.open_topics().any(|open| open == topic.id()))
    }

    /// Whether the baseline has the workload among those for which the topic's worse value is severe. One that is
    /// unchanged counts too, because a search can miss it.
    pub(super) fn covers(&self, topic: Guess, workload: &str) -> bool {
        let Some((snapshot, (before, now))) = self.snapshot.zip(self.inputs()) else { return true };
        match snapshot.model.parse().is_ok_and(|model: u32| model < FIRST_MODEL_WITH_SUBJECTS) {
            true => before.has_workload(workload),
            false => snapshot.lists(topic, workload) || now.is_same(workload, before),
        }
    }

    pub(super) fn is_added(&self, workload: &str) -> bool {
        self.inputs().is_some_and(|(before, _)| !before.has_workload(workload))
    }

    /// Whether the baseline has accepted the guesses that cause the harm.
    pub(super) fn accepts_causes(&self, harm: &Harm) -> bool {
        let is_listed = harm.workload.as_ref().is_some_and(|name| !self.is_added(name));
        is_listed && harm.rests_on.iter().all(|guess| self.has_topic(*guess))
    }

    pub(super) fn predates_topics(&self) -> bool {
        self.model().is_some_and(predates_topics)
    }

    fn model(&self) -> Option<&str> {
        self.snapshot.map(|it| it.model.as_str()).or(self.proved.map(|it| it.model_version()))
    }

    /// Whether the baseline could not show this open assumption, because its harm or one of its topics was in the way.
    pub(super) fn has_hidden(&self, topic: Guess, gap: &Gap) -> bool {
        let Some((snapshot, (before, now))) = self.snapshot.zip(self.inputs()) else { return false };
        let affected = snapshot.findings.values().flat_map(|figures| &figures.affects);
        let harmed = affected.map(String::as_str).chain(self.entries.subjects()).collect_set();
        let is_harmed = |name: &str| now.members.get(name).is_some_and(|it| harmed.contains(&*it.object.qualified()));
        let was_guessed = snapshot.assumed.contains_key(topic.id());
        let is_of_older_model = snapshot.model != MODEL_VERSION;
        // A longer search of the same input can find more, and so can a model with further topics.
        if (was_guessed || is_of_older_model) && self.is_unchanged() {
            return true;
        }
        if is_of_older_model && !was_guessed && gap.concerns.is_empty() && now.is_unchanged_for(None, before) {
            return true;
        }
        // A guess was never tested if each workload that had it failed anyway.
        let entries = self.table.guesses.iter().filter(|entry| entry.topic == topic);
        let earlier = entries.flat_map(Assumed::workloads).filter(|name| before.has_workload(name)).collect_vec();
        if was_guessed && !earlier.is_empty() && earlier.iter().all(|name| is_harmed(name)) {
            return true;
        }
        // Otherwise it takes a fix or a fact, and none of its workloads may be new, or have changed without cause.
        let open = self.table.open_assumptions.iter().map(|gap| gap.id.as_str()).collect_set();
        let has_answer = snapshot.open_topics().any(|topic| !open.contains(&*format!("{ALL_ASSUMED}:{topic}")));
        let is_answered = was_guessed && has_answer;
        let has_fix = !self.entries.missing_from(self.table).is_empty()
            || now.members.keys().any(|name| is_harmed(name) && !now.is_untouched(name, before));
        let has_cause = |name: &String| is_answered || is_harmed(name) || now.is_same(name, before);
        (has_fix || is_answered) && gap.concerns.iter().all(|name| before.has_workload(name) && has_cause(name))
    }

    /// The entries that no longer occur, and the figures of the whole cluster that have become worse. `judged` is the
    /// table's own harm.
    pub(super) fn other_changes(&self, judged: &[GateFinding]) -> Vec<GateFinding> {
        let has_new_blocker = judged.iter().any(|it| it.severity == Severity::Blocks && it.status.counts());
        let mut changes = Vec::new();
        for entry in self.entries.missing_from(self.table) {
            let severity = entry.figures.severity;
            changes.push(match self.reason_to_miss(entry, has_new_blocker) {
                Some(reason) => GateFinding::new(entry.id, severity, Status::Unseen, reason),
                None if super::renames::is_unstated(entry.key, self.table) => {
                    GateFinding::new(entry.id, severity, Status::Unseen, "the invariant is no longer stated")
                }
                None => GateFinding::new(entry.id, severity, Status::Fixed, "no longer occurs"),
            });
        }
        changes.extend(self.etcd_tolerance());
        changes
    }

    /// Why stored harm may still exist although the table does not have it.
    fn reason_to_miss(&self, entry: &Entry<'_>, has_new_blocker: bool) -> Option<&'static str> {
        let table = self.table;
        let is_complete = table.untested().next().is_none();
        let has_new_gap = table.gaps.iter().any(|gap| !gap.accepted && !self.has_gap(gap));
        if has_new_blocker || table.stops_early() {
            Some("the blocked upgrade may hide it")
        } else if entry.is_under_faults && !is_complete {
            Some("its faults were not injected")
        } else if !entry.is_under_faults && table.is_partial {
            Some("--invariants may exclude it")
        } else if has_new_gap || !is_complete {
            Some("the result is incomplete")
        } else if libm::pow(1.0 - entry.figures.share, table.totals.cases as f64) >= SIGNIFICANCE {
            Some(RARE)
        } else {
            None
        }
    }

    fn etcd_tolerance(&self) -> Option<GateFinding> {
        let totals = &self.table.totals;
        let without_faults = match self.snapshot {
            Some(snapshot) => snapshot.etcd_tolerance,
            None => self.proved.and_then(|proved| proved.margin),
        };
        // A proof that has now got further than the stored one has nothing to be compared with.
        let in_proof = self.proved_with(totals.most_faults).and_then(|proved| proved.margin);
        let pairs = [without_faults.zip(totals.etcd_tolerance), in_proof.zip(totals.etcd_tolerance_in_proof)];
        let (before, now) = pairs.into_iter().flatten().find(|(before, now)| now < before)?;
        let detail = format!("the lowest etcd failure tolerance was {before}, and is now {now}");
        Some(GateFinding::new("etcd-tolerance", Severity::Violation, Status::Worse, &detail))
    }

    /// Remarks on the baseline, most of which ask for an update.
    pub(super) fn notes(&self, findings: &[GateFinding]) -> Vec<String> {
        let Some(model) = self.model() else { return vec![self.missing_plan_note()] };
        let mut notes = Vec::from_iter(self.gap_note());
        notes.extend(open_harms(self.table).filter_map(|harm| self.resize_note(harm)));
        if self.unlisted_findings().is_some() || self.has_unlisted_flaws() {
            notes.push(format!(
                "the baseline is from a release that did not list its findings, so each counts as new; replace it \
                 with {UPDATE}"
            ));
        }
        if model != MODEL_VERSION {
            notes.push(format!(
                "the baseline was recorded with model version {model} and this is version {MODEL_VERSION}, so results \
                 may differ for an unchanged scenario; save the new results with {UPDATE}"
            ));
        }
        for harm in open_harms(self.table).filter(|harm| self.lacks_size(harm)) {
            notes
                .push(format!("the baseline has no size for {}, so it can grow unnoticed; run with {UPDATE}", harm.id));
        }
        if let Some((before, now)) = self.inputs().filter(|(before, now)| before.upgrade != now.digest.upgrade) {
            let now = &now.digest.upgrade;
            notes.push(format!("the baseline is for the upgrade from {}, and this is {now}", before.upgrade));
        }
        let faults = self.table.harms().map(Harm::faults).max().unwrap_or(0);
        if faults > 0 && self.proved_with(faults).is_none() {
            let amount = if self.proved_with(1).is_some() { "fewer" } else { "no" };
            notes.push(format!("{amount} faults were injected for the baseline; add its flaws with `prove {UPDATE}`"));
        }
        if self.table.is_promised(Column::Seeds) && self.proved.is_some_and(|proved| proved.unfinished) {
            notes.push(format!("the baseline comes from an incomplete proof; replace it with {UPDATE}"));
        }
        if findings.iter().any(|finding| finding.status == Status::Fixed) {
            notes.push(format!("a fixed finding can return unnoticed until you run with {UPDATE}"));
        }
        notes
    }

    /// Names the gaps whose input has changed, or else the first known one, since the report leaves them out.
    fn gap_note(&self) -> Option<String> {
        let open = self.table.gaps.iter().filter(|gap| !gap.accepted);
        let known = open.clone().filter(|gap| self.has_gap(gap)).collect_vec();
        let changed = open.filter(|gap| self.has_changed(gap)).map(|gap| &gap.id).collect_vec();
        if !changed.is_empty() {
            let ids = abbreviated_list(&changed, MAX_NAMED, "more gap");
            return Some(format!(
                "the input behind {ids} has changed; check that change yourself, then run with {UPDATE}"
            ));
        }
        let first = known.first()?;
        let others = if known.len() > 1 {
            format!(" and {}", counted(known.len() as u64 - 1, "other gap"))
        } else {
            String::new()
        };
        Some(format!("not checked: {}{others}; {}", first.location.as_ref().unwrap_or(&first.id), first.fix))
    }

    /// A rare finding has no size either, but an update would not add one.
    fn lacks_size(&self, harm: &Harm) -> bool {
        let entry = self.entries.get(harm).filter(|entry| entry.figures.share > MAX_RARE_SHARE);
        harm.size().is_some() && entry.is_some_and(|entry| entry.figures.seconds.is_none())
    }

    fn missing_plan_note(&self) -> String {
        let others = self.file.findings.keys().chain(self.file.plans.keys()).collect_set();
        let others = others.into_iter().map(|key| format!("`{key}`")).collect_vec();
        let only = if others.is_empty() { String::new() } else { format!(", only for {}", listed(&others)) };
        format!("the baseline has no entry for `{}`{only}; add one with {UPDATE}", self.table.plan)
    }
}

/// Whether the cause only adds dropped requests to an outage.
fn is_outweighed(cause: &str, harm: &Harm) -> bool {
    let usual = catalog::all().find(|rule| rule.id() == cause).and_then(|rule| rule.severity);
    harm.severity == Severity::Outage && usual > Some(Severity::Outage)
}

/// The probability that all `hits` fall into `runs` and none into `other_runs`, if every run is as likely to have one.
/// This is the one-sided p-value of Fisher's exact test.
fn chance_of_all_hits_in(hits: u64, runs: u64, other_runs: u64) -> f64 {
    let left = |hit: u64| runs.saturating_sub(hit) as f64;
    (0..hits).map(|hit| left(hit) / (left(hit) + other_runs as f64)).product()
}
