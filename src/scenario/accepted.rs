//! Findings that the scenario's `accept` list tolerates. They are still reported, but do not fail the upgrade.

use serde::{Deserialize, Serialize};

use super::context::ReadContext;
use super::{Extensions, ObjectName, Scenario, cutover, gaps};
use crate::base::{Collect, IdVec, VecMap, VecSet};
use crate::config::{Diagnostic, Item, code, matches_wildcard, nearest};
use crate::observe::laws::{self, ACCEPTABLE_INVARIANTS};
use crate::observe::own::LimitSet;
use crate::world::ids::AppId;
use crate::world::spec::{CountedWorkloads, Spec};

/// How badly a problem affects the upgrade. Variants are ordered from most to least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Severity {
    /// The upgrade cannot finish, or finishes only by overriding a PodDisruptionBudget that allows no eviction.
    Blocks,
    /// A workload, etcd or the Kubernetes API is completely unavailable for some time.
    Outage,
    /// Some requests to a workload are dropped, or would be if they arrived at the wrong moment.
    Errors,
    /// The upgrade violates another invariant, such as the version skew policy.
    Violation,
    /// A failure is likely, but not certain. It does not affect the verdict.
    Warning,
}

impl Severity {
    #[cfg(feature = "cli")]
    pub(crate) const ALL: [Severity; 5] =
        [Severity::Blocks, Severity::Outage, Severity::Errors, Severity::Violation, Severity::Warning];
    /// The severities that a pattern in `accept` can match.
    const IN_PATTERNS: [Severity; 3] = [Severity::Blocks, Severity::Outage, Severity::Errors];

    /// The name in JSON, which is also the first part of a finding's id.
    pub const fn name(self) -> &'static str {
        match self {
            Severity::Blocks => "blocks",
            Severity::Outage => "outage",
            Severity::Errors => "errors",
            Severity::Violation => "violation",
            Severity::Warning => "warning",
        }
    }

    /// The entry of `accept` that names this object's finding and no other, such as `outage:StatefulSet shop/redis`.
    pub(crate) fn id_for(self, object: &ObjectName) -> String {
        format!("{}:{object}", self.name())
    }

    /// Splits a finding's id, such as `outage:shop/redis`, into its severity and the name of the affected object.
    pub(super) fn split_finding_id(id: &str) -> Option<(Severity, &str)> {
        let (name, subject) = id.split_once(':')?;
        let mut all = Severity::IN_PATTERNS.into_iter().chain([Severity::Violation]);
        Some((all.find(|severity| severity.name() == name)?, subject))
    }

    /// Whether an entry of `accept` is a pattern that can match the id of a workload's finding.
    pub(super) fn is_finding_pattern(entry: &str) -> bool {
        let Some((start, _)) = entry.split_once('*') else { return false };
        let prefixes = Severity::IN_PATTERNS.map(|severity| format!("{}:", severity.name()));
        prefixes.iter().any(|prefix| prefix.starts_with(start) || start.starts_with(prefix))
    }
}

/// The findings that `accept` names, apart from pre-flight problems.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AcceptList {
    findings: VecSet<(AppId, Severity)>,
    /// For those of `findings` that only an ambiguous name covers, that name.
    ambiguous: VecMap<(AppId, Severity), String>,
    /// The invariants that may be violated. One that the user states can be named for one object, as `NAME@OBJECT`.
    invariants: VecSet<String>,
}

impl AcceptList {
    /// Whether the list names a finding of any workload.
    pub(crate) fn names_workloads(&self) -> bool {
        !self.findings.is_empty()
    }

    /// Accepting an outage also accepts dropped requests.
    pub(crate) fn covers(&self, app: AppId, severity: Severity) -> bool {
        self.findings.contains(&(app, severity)) || severity == Severity::Errors && self.covers(app, Severity::Outage)
    }

    /// The name by which the finding is accepted, if another workload has it too and no other entry covers the finding.
    pub(crate) fn ambiguous_name(&self, app: AppId, severity: Severity) -> Option<&str> {
        let worse = (severity == Severity::Errors).then_some(Severity::Outage);
        let entries = std::iter::once(severity).chain(worse).map(|severity| (app, severity));
        let names = entries.filter(|entry| self.findings.contains(entry)).map(|entry| self.ambiguous.get(&entry));
        names.min().flatten().map(String::as_str)
    }

    fn insert(&mut self, app: AppId, severity: Severity, ambiguous_name: Option<&str>) {
        let is_new = self.findings.insert((app, severity));
        match ambiguous_name {
            Some(name) if is_new => _ = self.ambiguous.insert((app, severity), name.to_owned()),
            Some(_) => {}
            None => _ = self.ambiguous.remove(&(app, severity)),
        }
    }

    pub(crate) fn covers_invariant(&self, name: &str) -> bool {
        self.invariants.contains(name)
    }

    /// The workloads that are named with this severity.
    pub(crate) fn workloads(&self, severity: Severity) -> impl Iterator<Item = AppId> {
        self.findings.iter().filter(move |(_, named)| *named == severity).map(|(app, _)| *app)
    }
}

/// What the entries of `accept` can name.
pub(super) struct Acceptable<'a> {
    pub(super) spec: &'a Spec,
    pub(super) objects: &'a IdVec<AppId, ObjectName>,
    pub(super) counted: &'a CountedWorkloads,
    /// The ids of gaps and pre-flight problems.
    pub(super) other_ids: VecSet<&'a str>,
    /// From [`stated_invariants`].
    pub(super) invariants: VecSet<String>,
    /// Whether the scenario alone shows that a workload blocks the drain.
    pub(super) is_blocker: &'a dyn Fn(AppId) -> bool,
}

impl Acceptable<'_> {
    /// Reads the ids and patterns of findings in `accept`, such as `outage:shop/redis` and `outage:dev/*`.
    pub(super) fn read(&self, ctx: &ReadContext<'_>, accept: &[Item<'_>]) -> AcceptList {
        let mut list = AcceptList::default();
        if accept.is_empty() {
            return list;
        }
        let subjects = self.subjects();
        for item in accept {
            let Some(entry) = item.string() else { continue };
            if cutover::is_gap_pattern(entry) && !self.may_be_cutover_gap(entry) {
                let message = format!("`{entry}` is not a gap of this input, so accepting it has no effect");
                let warning = Diagnostic::warning(code::UNKNOWN_CHOICE, message, item.place());
                ctx.problems.report(warning.help("use the id that the report prints"));
            }
            let added = match Severity::is_finding_pattern(entry) {
                true => self.add_pattern(&mut list, entry),
                false => self.add_id(&mut list, entry, &subjects),
            };
            if let Err(Refusal { problem, help }) = added {
                let message = format!("cannot accept `{entry}`: {problem}");
                ctx.problems.report(Diagnostic::error(code::UNKNOWN_CHOICE, message, item.place()).help(help));
            }
        }
        list
    }

    fn may_be_cutover_gap(&self, pattern: &str) -> bool {
        let workloads = self.objects.iter().map(ObjectName::qualified).collect_vec();
        let others = self.other_ids.iter().filter_map(|id| id.split(':').nth(1));
        cutover::may_match(pattern, workloads.iter().map(String::as_str).chain(others))
    }

    /// The workloads by `NAMESPACE/NAME`, by `KIND NAMESPACE/NAME` by their name in the scenario and by their group.
    fn subjects(&self) -> VecMap<String, Vec<AppId>> {
        let mut subjects: VecMap<String, Vec<AppId>> = VecMap::new();
        for (app, object) in self.objects.entries() {
            subjects.entry(object.qualified()).or_default().push(app);
            subjects.entry(object.to_string()).or_default().push(app);
            let name = &self.spec.apps[app].name;
            subjects.entry(name.clone()).or_default().push(app);
            if let Some(group) = self.counted.group_of(name) {
                subjects.entry(group.to_owned()).or_default().push(app);
            }
        }
        subjects
    }

    /// Adds the finding with this id. Ignores the id of a gap or a pre-flight problem.
    fn add_id(&self, list: &mut AcceptList, id: &str, subjects: &VecMap<String, Vec<AppId>>) -> Result<(), Refusal> {
        let Some((severity, subject)) = Severity::split_finding_id(id) else { return Ok(()) };
        if let Some(apps) = subjects.get(subject) {
            let named = self.objects.iter().filter(|object| object.name == subject || object.qualified() == subject);
            let ambiguous_name = (named.collect_set().len() > 1).then_some(subject);
            apps.iter().for_each(|app| list.insert(*app, severity, ambiguous_name));
            return Ok(());
        }
        let is_stated = severity == Severity::Violation && self.invariants.contains(subject);
        let invariant = accepted_invariant(id).or(is_stated.then_some(subject));
        let invariant = invariant.ok_or_else(|| Refusal::of_id(severity, subject, subjects, &self.invariants))?;
        list.invariants.insert(invariant.to_owned());
        Ok(())
    }

    /// Accepting a blocker changes its PodDisruptionBudgets, which would harm a workload that blocks nothing. So a
    /// pattern accepts `blocks` only for the workloads that always block.
    fn add_pattern(&self, list: &mut AcceptList, pattern: &str) -> Result<(), Refusal> {
        let matched = matching_findings(pattern, self.objects);
        if matched.is_empty() && !self.other_ids.iter().any(|id| matches_wildcard(pattern, id)) {
            let help = "a finding's id is SEVERITY:NAMESPACE/NAME, and `*` stands for any characters";
            return Err(Refusal::new("it matches no workload or gap", help));
        }
        for (app, severity) in matched {
            if severity != Severity::Blocks || (self.is_blocker)(app) {
                list.insert(app, severity, None);
            }
        }
        Ok(())
    }
}

/// Why an entry of `accept` is refused, and what to do instead.
struct Refusal {
    problem: String,
    help: String,
}

impl Refusal {
    fn new(problem: impl Into<String>, help: impl Into<String>) -> Refusal {
        Refusal { problem: problem.into(), help: help.into() }
    }

    fn of_id(
        severity: Severity,
        subject: &str,
        subjects: &VecMap<String, Vec<AppId>>,
        invariants: &VecSet<String>,
    ) -> Refusal {
        if subject == laws::COMPLETION {
            let help = "fix its cause, or record it with --baseline FILE --update-baseline";
            return Refusal::new("the upgrade stops there, so the rest of it would pass untested", help);
        }
        if let Some((id, _)) = ACCEPTABLE_INVARIANTS.iter().find(|(_, name)| *name == subject) {
            return Refusal::new("that finding has another severity", format!("did you mean `{id}`?"));
        }
        if laws::find(subject).is_some() {
            let help = "accept each workload's finding, or leave the invariant out of `objective.laws`";
            return Refusal::new("that would hide the findings of all workloads", help);
        }
        if subject.contains('*') {
            let help = "accept each violation by its id";
            return Refusal::new("a pattern can accept only blocks, outage and errors findings", help);
        }
        if let Some(meant) = nearest(subject, invariants.iter().map(String::as_str)) {
            return Refusal::new("no finding has that id", format!("did you mean `violation:{meant}`?"));
        }
        let help = match nearest(subject, subjects.keys().map(String::as_str)) {
            Some(meant) => format!("did you mean `{}:{meant}`?", severity.name()),
            None => "use a finding's id, as `-o json` lists it".to_owned(),
        };
        Refusal::new(format!("there is no workload `{subject}`"), help)
    }
}

/// What can follow `violation:` to accept an invariant that the user states, for all its objects or for one.
pub(super) fn stated_invariants(set: &LimitSet, own: &Extensions) -> VecSet<String> {
    let limits = set.limits.iter().map(|limit| limit.name.clone());
    let conditions = own.invariants().iter().map(|it| it.name().to_owned()).filter(|name| laws::find(name).is_none());
    limits.chain(set.claim_keys()).chain(conditions).collect_set()
}

/// The invariant of the whole cluster that an id such as `violation:version-skew` accepts.
fn accepted_invariant(id: &str) -> Option<&'static str> {
    ACCEPTABLE_INVARIANTS.iter().find(|(known, _)| *known == id).map(|(_, name)| *name)
}

fn matching_findings(pattern: &str, objects: &IdVec<AppId, ObjectName>) -> Vec<(AppId, Severity)> {
    let mut matched = Vec::new();
    for (app, object) in objects.entries() {
        for severity in Severity::IN_PATTERNS {
            if matches_wildcard(pattern, &format!("{}:{}", severity.name(), object.qualified())) {
                matched.push((app, severity));
            }
        }
    }
    matched
}

impl Scenario {
    /// The entries of `ids` that name a finding, a gap or a pre-flight problem that this scenario can have.
    pub(crate) fn acceptable(&self, ids: &[String]) -> Vec<String> {
        let other_ids = gaps::acceptable_ids(&self.gaps, &self.preflight);
        let invariants = stated_invariants(&self.invariants, &self.own);
        let acceptable = Acceptable {
            spec: &self.spec,
            objects: &self.object_names,
            counted: &self.ext.counted,
            other_ids,
            invariants,
            is_blocker: &|_| false,
        };
        let subjects = acceptable.subjects();
        let mut list = AcceptList::default();
        let is_acceptable = |id: &&String| match Severity::split_finding_id(id) {
            _ if Severity::is_finding_pattern(id) => acceptable.add_pattern(&mut list, id).is_ok(),
            Some(_) => acceptable.add_id(&mut list, id, &subjects).is_ok(),
            None => acceptable.other_ids.iter().any(|known| matches_wildcard(id, known)),
        };
        ids.iter().filter(is_acceptable).cloned().collect_vec()
    }
}
