//! Resolves the ids and patterns that a user accepts: on the command line, in a scenario and in a facts file.

use super::{cutover, etcd, idle, preflight, spare_connections, version};
use crate::base::{Collect, VecMap, VecSet};
use crate::config::{matches_wildcard, nearest};
use crate::observe::invariants::{self, ACCEPTABLE_INVARIANTS};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::{self, ALL_ASSUMED};
use crate::scenario::upgrade::etcd_versions;
use crate::scenario::workload::objects::ObjectName;

/// How the ids of gaps start, up to their first colon.
const GAP_KINDS: &str = "connections cutover denied etcd facts field gateway kind no-pods operator pool profile \
    reference terraform unread unrendered";
/// An id is probably misspelt if one edit in this many characters of its last part gives a known one. An estimate.
const CHARS_PER_TYPO: usize = 5;
/// For the ids that reports print without a colon: those of flaws, residual risks, gate figures and topics.
const NO_ID_HELP: &str = "to accept a workload's flaws, accept its finding, such as outage:shop/redis; for any other \
    flaw or risk, use --max-chance, or --baseline FILE --update-baseline; for an assumption, use assumed:TOPIC";

/// What the ids can name. A workload is known by its index.
pub(crate) struct Resolver {
    objects: Vec<ObjectName>,
    /// The workloads by `NAMESPACE/NAME`, by `KIND NAMESPACE/NAME` and by their other names.
    subjects: VecMap<String, Vec<usize>>,
    /// The ids of gaps and pre-flight problems, with those that another strategy or setting could add.
    other_ids: VecSet<String>,
    /// The invariants that the user states, also as `NAME@OBJECT`.
    invariants: VecSet<String>,
}

/// What an entry accepts.
pub(crate) enum Target<'e> {
    /// One finding of each of these workloads. `ambiguous_name` is set if they are not the same object.
    Findings {
        workloads: Vec<usize>,
        severity: Severity,
        ambiguous_name: Option<&'e str>,
    },
    /// The findings that a pattern matches. It may also match gaps.
    Matches(Vec<(usize, Severity)>),
    Invariant(&'e str),
    /// The killed tasks of these workloads.
    Tasks(Vec<usize>),
    /// A gap or a pre-flight problem.
    Other,
}

/// Why an entry accepts nothing, and what to do instead.
pub(crate) struct Refusal {
    pub(crate) problem: String,
    pub(crate) help: String,
    /// Whether the entry may have named something that has since been fixed or removed. Otherwise it is a mistake.
    pub(crate) is_stale: bool,
}

impl Refusal {
    fn mistake(problem: impl Into<String>, help: impl Into<String>) -> Refusal {
        Refusal { problem: problem.into(), help: help.into(), is_stale: false }
    }

    fn stale(problem: impl Into<String>) -> Refusal {
        Refusal { is_stale: true, ..Refusal::mistake(problem, "remove it, or use an id that the report prints") }
    }
}

impl Resolver {
    /// Each of the `workloads` comes with its other names, such as that in the scenario.
    pub(crate) fn new<'a>(
        workloads: impl Iterator<Item = (ObjectName, Vec<&'a str>)>,
        other_ids: impl Iterator<Item = &'a str>,
        invariants: VecSet<String>,
    ) -> Resolver {
        let mut objects = Vec::new();
        let mut subjects: VecMap<String, Vec<usize>> = VecMap::new();
        for (index, (object, names)) in workloads.enumerate() {
            for name in names.into_iter().map(str::to_owned).chain([object.qualified(), object.to_string()]) {
                subjects.entry(name).or_default().push(index);
            }
            objects.push(object);
        }
        let given = other_ids.collect_vec();
        let qualified = objects.iter().map(ObjectName::qualified).collect_vec();
        let names = qualified.iter().map(String::as_str).chain(given.iter().filter_map(|id| id.split(':').nth(1)));
        // A comparison accepts the same ids for all strategies.
        let mut other_ids = cutover::possible_ids(names).collect_set();
        other_ids.extend(qualified.iter().map(|name| format!("{}{name}", spare_connections::GAP_PREFIX)));
        other_ids.extend(given.into_iter().chain(etcd_versions::IDS).chain(etcd::IDS).map(str::to_owned));
        other_ids.insert(idle::NO_PODS_ID.to_owned());
        other_ids.extend(guesses::all().map(|row| row.guess.gap_id()).chain([ALL_ASSUMED.to_owned()]));
        Resolver { objects, subjects, other_ids, invariants }
    }

    /// `accepted` are all entries of the list. One that resembles another of them is not taken for a misspelling.
    pub(crate) fn resolve<'e>(&self, entry: &'e str, accepted: &[&str]) -> Result<Target<'e>, Refusal> {
        if Severity::is_finding_pattern(entry) {
            return self.resolve_pattern(entry);
        }
        match Severity::split_finding_id(entry) {
            Some((severity, subject)) => self.resolve_finding(entry, severity, subject, accepted),
            None if self.matches_other_id(entry) => Ok(Target::Other),
            None => Err(self.refuse_other(entry, accepted)),
        }
    }

    fn matches_other_id(&self, pattern: &str) -> bool {
        // These gaps are known only once the scenario is built or has run.
        let is_later = [idle::FAULT_PREFIX, idle::SETTING_PREFIX, version::GAP_PREFIX]
            .iter()
            .any(|prefix| pattern.starts_with(prefix));
        is_later || self.other_ids.iter().any(|id| matches_wildcard(pattern, id))
    }

    fn resolve_pattern<'e>(&self, pattern: &str) -> Result<Target<'e>, Refusal> {
        let mut matched = Vec::new();
        for (index, object) in self.objects.iter().enumerate() {
            let fits = |it: &Severity| matches_wildcard(pattern, &format!("{}:{}", it.name(), object.qualified()));
            matched.extend(Severity::IN_PATTERNS.into_iter().filter(fits).map(|severity| (index, severity)));
        }
        match matched.is_empty() && !self.matches_other_id(pattern) {
            true => Err(Refusal::stale("it matches no gap or workload")),
            false => Ok(Target::Matches(matched)),
        }
    }

    fn resolve_finding<'e>(
        &self,
        id: &'e str,
        severity: Severity,
        subject: &'e str,
        accepted: &[&str],
    ) -> Result<Target<'e>, Refusal> {
        if let Some(workloads) = self.subjects.get(subject) {
            let named = self.objects.iter().filter(|object| object.name == subject || object.qualified() == subject);
            let ambiguous_name = (named.collect_set().len() > 1).then_some(subject);
            return Ok(Target::Findings { workloads: workloads.clone(), severity, ambiguous_name });
        }
        if let Some((invariants::TASKS, name)) = subject.split_once('@').filter(|_| severity == Severity::Violation) {
            let workloads = self.subjects.get(name).cloned();
            return workloads
                .map(Target::Tasks)
                .ok_or_else(|| Refusal::stale(format!("there is no workload `{name}`")));
        }
        let is_stated = severity == Severity::Violation && self.invariants.contains(subject);
        if is_stated || ACCEPTABLE_INVARIANTS.iter().any(|(known, _)| *known == id) {
            let built_in = ACCEPTABLE_INVARIANTS.iter().find(|(known, _)| *known == id);
            return Ok(Target::Invariant(built_in.map_or(subject, |(_, name)| name)));
        }
        if let Some(refusal) = self.refuse_invariant(subject) {
            return Err(refusal);
        }
        let problem = format!("there is no workload `{subject}`");
        let ids = self.subjects.keys().map(|name| format!("{}:{name}", severity.name())).collect_vec();
        Err(match misspelt(id, ids.iter().map(String::as_str), accepted) {
            Some(meant) => Refusal::mistake(problem, format!("did you mean `{meant}`?")),
            None if subject.is_empty() => Refusal::mistake(problem, "use a finding's id, as `-o json` lists it"),
            None => Refusal::stale(problem),
        })
    }

    fn refuse_invariant(&self, subject: &str) -> Option<Refusal> {
        if subject == invariants::COMPLETION {
            let help = "fix its cause, or record it with --baseline FILE --update-baseline";
            return Some(Refusal::mistake("the upgrade stops there, so the rest of it would pass untested", help));
        }
        if let Some((id, _)) = ACCEPTABLE_INVARIANTS.iter().find(|(_, name)| *name == subject) {
            return Some(Refusal::mistake("that finding has another severity", format!("did you mean `{id}`?")));
        }
        if invariants::find(subject).is_some() {
            let help = "accept each workload's finding, or leave the invariant out of `objective.laws`";
            return Some(Refusal::mistake("that would hide the findings of all workloads", help));
        }
        if subject.contains('*') {
            let problem = "a pattern can accept only blocks, outage and errors findings";
            return Some(Refusal::mistake(problem, "accept each violation by its id"));
        }
        let meant = nearest(subject, self.invariants.iter().map(String::as_str))?;
        Some(Refusal::mistake("no finding has that id", format!("did you mean `violation:{meant}`?")))
    }

    fn refuse_other(&self, id: &str, accepted: &[&str]) -> Refusal {
        let problem = "no gap (input that is not simulated) has this id";
        let known = || self.other_ids.iter().map(String::as_str);
        let kind = id.split_once(':').map(|(kind, _)| kind);
        let has_kind = GAP_KINDS.split(' ').any(|it| Some(it) == kind) || preflight::rule_of_id(id).is_some();
        let meant = if has_kind { misspelt(id, known(), accepted) } else { nearest(id, known()) };
        match (meant, kind) {
            (Some(meant), _) => Refusal::mistake(problem, format!("did you mean `{meant}`?")),
            (None, Some(ALL_ASSUMED)) => {
                let help = "use `assumed`, or the id of a topic as `--full` prints it, such as assumed:keep-alive";
                Refusal::mistake("no assumption has this topic", help)
            }
            (None, _) if has_kind => Refusal::stale("it is not a gap or a problem of this input"),
            (None, None) => Refusal::mistake(problem, NO_ID_HELP),
            (None, Some(_)) => Refusal::mistake(problem, "use the id of a gap or a finding, as `--full` prints it"),
        }
    }
}

/// The known id that `id` is probably a misspelling of. Ids that differ only in their digits name different things.
fn misspelt<'k>(id: &str, known: impl Iterator<Item = &'k str>, accepted: &[&str]) -> Option<&'k str> {
    let letters = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    let last_part = id.rsplit([':', '/']).next().unwrap_or(id);
    let most_edits = (last_part.len() / CHARS_PER_TYPO).clamp(1, 2);
    let meant = nearest(id, known.filter(|other| !accepted.contains(other) && letters(other) != letters(id)))?;
    (strsim::osa_distance(id, meant) <= most_edits).then_some(meant)
}
