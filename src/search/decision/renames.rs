//! Carries a baseline's entries over to the present names of its cluster, workloads and gaps.

use super::baseline::BaselineFile;
use super::comparison::MAX_NAMED;
use super::snapshot::{Snapshot, id_of, stored_key};
use crate::base::words::abbreviated_list;
use crate::base::{Collect, VecMap, VecSet};
use crate::observe::invariants;
use crate::scenario::caveats::gaps::Gap;
use crate::search::fault_harm::risk::StoredRisk;
use crate::search::table::Table;
use crate::search::table::input::{Digest, Input, Member, Settings};

/// A workload of the baseline, paired with the present workload that it has become.
struct Pair<'a> {
    /// Its stored name in the scenario.
    old_name: String,
    /// Its stored `NAMESPACE/NAME`.
    old_object: String,
    name: &'a str,
    member: &'a Member,
}

/// The workloads whose object or name in the scenario has changed.
struct Renames<'a>(Vec<Pair<'a>>);

impl BaselineFile {
    /// A copy in which the entries of the table's plan have the names that the table uses.
    pub(super) fn adapted_to(&self, table: &Table) -> BaselineFile {
        let mut file = self.clone();
        if let Some(unnamed) = table.unnamed_plan.as_ref().filter(|_| !self.has_plan(&table.plan)) {
            file.copy_plan(unnamed, &table.plan);
        }
        let Some(snapshot) = file.findings.get_mut(&table.plan) else { return file };
        if let Some((before, now)) = snapshot.input.as_ref().zip(table.input.as_ref()) {
            let renames = Renames::find(before, now);
            renames.apply(snapshot);
            let lists = [&mut file.flaws, &mut file.residual_risks];
            let risks = lists.into_iter().filter_map(|plans| plans.get_mut(&table.plan)).flatten();
            risks.for_each(|risk| renames.apply_to_risk(risk));
        }
        carry_over_gaps(snapshot, table);
        carry_over_invariants(snapshot, table);
        file
    }

    /// Names the workloads whose findings [`BaselineFile::adapted_to`] passes on to another name.
    pub(super) fn rename_note(&self, table: &Table) -> Option<String> {
        let snapshot = self.findings.get(&table.plan).or_else(|| self.findings.get(table.unnamed_plan.as_ref()?))?;
        let mut pairs = Renames::find(snapshot.input.as_ref()?, table.input.as_ref()?).0;
        pairs.retain(|pair| pair.old_object != pair.member.object.qualified());
        pairs.retain(|pair| snapshot.findings.keys().any(|key| replace_name(key, &pair.old_object, "").is_some()));
        let renames = pairs.iter().map(|it| format!("{} is now {}", it.old_object, it.member.object.qualified()));
        let list = abbreviated_list(&renames.collect_vec(), MAX_NAMED, "more rename");
        (!pairs.is_empty()).then(|| format!("judging by their settings, {list}"))
    }

    fn copy_plan(&mut self, from: &str, to: &str) {
        fn copy<T: Clone>(plans: &mut std::collections::BTreeMap<String, T>, from: &str, to: &str) {
            let entry = plans.get(from).cloned();
            plans.extend(entry.map(|entry| (to.to_owned(), entry)));
        }
        copy(&mut self.plans, from, to);
        copy(&mut self.flaws, from, to);
        copy(&mut self.residual_risks, from, to);
        copy(&mut self.findings, from, to);
    }
}

impl<'a> Renames<'a> {
    /// Pairs each vanished workload with a new one of its kind that has equal settings and runs the same program, if
    /// possible of the same name. Settings may differ if only one vanished and one new workload run that program, and
    /// they share their name or their namespace.
    fn find(before: &Digest, now: &'a Input) -> Renames<'a> {
        let mut unpaired = now.members.iter().map(|(name, it)| (it.object.to_string(), (name, it))).collect_map();
        let mut pairs = Vec::new();
        let mut vanished = Vec::new();
        for (old_name, settings) in &before.workloads {
            let Settings::Shape { object, shape, program } = settings else { continue };
            match unpaired.remove(object) {
                Some((name, _)) if name == old_name => {}
                Some((name, member)) => pairs.push(Pair::new(old_name, object, name, member)),
                None => vanished.push((old_name, object, shape, program.as_deref())),
            }
        }
        for needs_same_name in [true, false] {
            vanished.retain(|&(old_name, object, shape, program)| {
                let fits = |it: &Member| {
                    it.shape == *shape && is_alike(object, it, needs_same_name) && may_run(it, program, object)
                };
                let found = unpaired.iter().find(|(_, (_, member))| fits(member)).map(|(key, _)| key.clone());
                let Some((name, member)) = found.and_then(|key| unpaired.remove(&key)) else { return true };
                pairs.push(Pair::new(old_name, object, name, member));
                false
            });
        }
        for &(old_name, object, _, program) in &vanished {
            let is_related = |it: &Member| is_alike(object, it, namespace_in(object) != it.object.namespace.as_deref());
            let fits = |it: &Member| is_related(it) && it.program.is_some() && may_run(it, program, object);
            let candidates = unpaired.values().filter(|(_, member)| program.is_some() && fits(member)).collect_vec();
            let &[&(name, member)] = candidates.as_slice() else { continue };
            let rivals = vanished.iter().filter(|(_, other, _, program)| may_run(member, *program, other));
            if rivals.count() == 1 {
                pairs.push(Pair::new(old_name, object, name, member));
            }
        }
        Renames(pairs)
    }

    fn apply(&self, snapshot: &mut Snapshot) {
        for figures in snapshot.findings.values_mut() {
            figures.affects = figures.affects.iter().map(|name| self.renamed_id(name, None)).collect_set();
        }
        rekey(&mut snapshot.findings, |key, figures| self.renamed_id(key, figures.kind.as_deref()));
        rekey(&mut snapshot.gaps, |id, _| self.renamed_id(id, None));
        rekey(&mut snapshot.gap_contents, |id, _| self.renamed_id(id, None));
        let present =
            |old: &str| self.0.iter().find(|pair| pair.old_name == old).map_or(old, |pair| pair.name).to_owned();
        rekey(&mut snapshot.assumed_for, |old, _| present(old));
        let Some(input) = &mut snapshot.input else { return };
        rekey(&mut input.workloads, |old, _| present(old));
    }

    fn apply_to_risk(&self, risk: &mut StoredRisk) {
        let Some(key) = &mut risk.key else { return };
        *key = self.renamed_id(key, None);
        let renamed = self.0.iter().find_map(|pair| replace_name(&risk.id, &pair.old_name, pair.name));
        risk.id = renamed.unwrap_or_else(|| risk.id.clone());
    }

    /// The id with the present name of the object in it. `kind` is that of the object, if it is known.
    fn renamed_id(&self, id: &str, kind: Option<&str>) -> String {
        let mut pairs = self.0.iter().filter(|pair| kind.is_none_or(|kind| kind == pair.member.object.kind));
        let renamed = pairs.find_map(|pair| replace_name(id, &pair.old_object, &pair.member.object.qualified()));
        renamed.unwrap_or_else(|| id.to_owned())
    }
}

impl<'a> Pair<'a> {
    fn new(old_name: &str, object: &str, name: &'a str, member: &'a Member) -> Pair<'a> {
        let old_object = object.split_once(' ').map_or(object, |(_, qualified)| qualified).to_owned();
        Pair { old_name: old_name.to_owned(), old_object, name, member }
    }
}

/// Whether `member` has the kind of the stored `KIND NAMESPACE/NAME`, and if `needs_same_name` also its name.
fn is_alike(stored: &str, member: &Member, needs_same_name: bool) -> bool {
    let has_kind = stored.split(' ').next() == Some(&member.object.kind);
    has_kind && (!needs_same_name || name_in(stored) == member.object.name)
}

fn name_in(object: &str) -> &str {
    object.rsplit([' ', '/']).next().unwrap_or_default()
}

fn namespace_in(object: &str) -> Option<&str> {
    Some(object.rsplit(' ').next()?.split_once('/')?.0)
}

/// Whether `member` may run the program of the `stored` object. An image can be renamed with its workload.
fn may_run(member: &Member, program: Option<&str>, stored: &str) -> bool {
    let Some((old, new)) = program.zip(member.program.as_deref()) else { return true };
    old == new || old.replace(name_in(stored), &member.object.name) == new
}

/// Replaces `old` where it is a whole part of the id.
fn replace_name(id: &str, old: &str, new: &str) -> Option<String> {
    id.match_indices(old).find_map(|(start, _)| {
        let (before, after) = (&id[..start], &id[start + old.len()..]);
        let starts_part = before.is_empty() || before.ends_with([':', '/', '@']);
        let ends_part = after.is_empty() || after.starts_with([':', '/', ' ']);
        (starts_part && ends_part).then(|| format!("{before}{new}{after}"))
    })
}

/// Renames the keys of a map. An entry that gets a new key replaces one that had it.
fn rekey<T>(map: &mut VecMap<String, T>, rename: impl Fn(&str, &T) -> String) {
    let mut moved = Vec::new();
    for (key, value) in std::mem::take(map) {
        match rename(&key, &value) {
            same if same == key => drop(map.insert(key, value)),
            new => moved.push((new, value)),
        }
    }
    for (key, value) in moved {
        map.insert(key, value);
    }
}

/// Records the gaps that the baseline has under another id: that of an earlier release, or of a file that has moved.
fn carry_over_gaps(snapshot: &mut Snapshot, table: &Table) {
    let gaps = &table.gaps;
    let present = gaps.iter().map(|gap| gap.id.as_str()).collect_set();
    let mut by_old_id: VecMap<&str, u32> = VecMap::new();
    for gap in gaps.iter().filter(|gap| !gap.accepted) {
        gap.old_id.iter().for_each(|id| *by_old_id.entry(id).or_default() += gap.objects);
    }
    let is_covered = |id: &str| snapshot.gaps.get(id).is_some_and(|known| by_old_id.get(id) <= Some(known));
    let covered: VecSet<&str> = by_old_id.keys().copied().filter(|id| is_covered(id)).collect_set();
    for gap in gaps {
        if snapshot.gaps.contains_key(&gap.id) {
            continue;
        }
        let has_moved = |(id, content): &(&String, &String)| gap.has_content(content) && !present.contains(id.as_str());
        let moved = snapshot.gap_contents.iter().find(has_moved).map(|(id, _)| id.clone());
        if let Some(old) = moved {
            snapshot.gap_contents.remove(&old);
            let objects = snapshot.gaps.remove(&old).unwrap_or_default();
            snapshot.gaps.insert(gap.id.clone(), objects);
        } else if gap.old_id.as_deref().is_some_and(|id| was_part_of_old_gap(gap, id, snapshot, table, &covered)) {
            snapshot.gaps.insert(gap.id.clone(), gap.objects);
        }
    }
}

/// Whether the baseline's gap `old_id`, which stood for a whole file, included `gap`. The baseline has the settings
/// of its workloads, and of other objects it has only the number. `covered` has the ids whose number has not grown.
fn was_part_of_old_gap(gap: &Gap, old_id: &str, snapshot: &Snapshot, table: &Table, covered: &VecSet<&str>) -> bool {
    let Some((before, now)) = snapshot.input.as_ref().zip(table.input.as_ref()) else {
        return covered.contains(old_id);
    };
    let own = now.members.iter().filter(|(name, member)| gap.is_about(&member.object, name)).collect_vec();
    match own.is_empty() {
        true => covered.contains(old_id),
        false => snapshot.gaps.contains_key(old_id) && own.iter().all(|(name, _)| now.is_same(name, before)),
    }
}

/// Passes the violation of an invariant that is no longer stated on to the only new one of the same object.
fn carry_over_invariants(snapshot: &mut Snapshot, table: &Table) {
    let new = table.harms().map(|harm| stored_key(&harm.key)).filter(|key| !snapshot.findings.contains_key(key));
    let new = new.collect_set();
    let dropped = snapshot.findings.keys().filter(|key| is_unstated(key, table)).cloned().collect_vec();
    for old in &dropped {
        let old_object = claim_of(old).map(|(_, object)| object);
        let has_same_object = |key: &&String| claim_of(key).map(|(_, object)| object) == old_object;
        let successors = new.iter().filter(has_same_object).collect_vec();
        if let ([successor], 1) = (&successors[..], dropped.iter().filter(has_same_object).count())
            && let Some(figures) = snapshot.findings.remove(old)
        {
            snapshot.findings.insert((*successor).clone(), figures);
        }
    }
}

/// The name of the stated invariant that a stored key is a violation of, and its object. That of the cluster is empty.
fn claim_of(key: &str) -> Option<(&str, &str)> {
    let subject = id_of(key).strip_prefix("violation:")?;
    let is_of_cluster = key.ends_with(" (Cluster)") && invariants::find(subject).is_none();
    subject.split_once('@').or(is_of_cluster.then_some((subject, "")))
}

/// Whether a stored key is the violation of an invariant that the table's scenario does not state.
pub(super) fn is_unstated(key: &str, table: &Table) -> bool {
    let mut stated = table.margins.0.keys().filter_map(|claim| claim.split('@').next());
    claim_of(key).is_some_and(|(name, _)| !stated.any(|other| other == name))
}
