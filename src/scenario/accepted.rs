//! Findings that the scenario's `accept` list tolerates. They are still reported, but do not fail the upgrade.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::context::ReadContext;
use super::{ObjectName, Scenario};
use crate::base::{Collect, Id, IdVec, IntOrPercent};
use crate::config::{Diagnostic, Item, code, matches_wildcard, nearest};
use crate::strategy::drain::DrainSettings;
use crate::world::ids::AppId;
use crate::world::spec::{
    EvictionHookResponse, OperatorPdbPolicy, PdbRule, PodController, Spec, SpecExtension, VolumeReplicaDrainPolicy,
};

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
    const USER_ACCEPTABLE_SEVERITIES: [Severity; 3] = [Severity::Blocks, Severity::Outage, Severity::Errors];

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

    /// Splits a finding's id, such as `outage:shop/redis`, into its severity and the name of the affected object.
    pub(super) fn split_finding_id(id: &str) -> Option<(Severity, &str)> {
        let (name, subject) = id.split_once(':')?;
        let mut all = Severity::USER_ACCEPTABLE_SEVERITIES.into_iter().chain([Severity::Violation]);
        Some((all.find(|severity| severity.name() == name)?, subject))
    }

    /// Whether an entry of `accept` is a pattern that can match the id of a workload's finding.
    pub(super) fn is_finding_pattern(entry: &str) -> bool {
        let Some((start, _)) = entry.split_once('*') else { return false };
        let prefixes = Severity::USER_ACCEPTABLE_SEVERITIES.map(|severity| format!("{}:", severity.name()));
        prefixes.iter().any(|prefix| prefix.starts_with(start) || start.starts_with(prefix))
    }
}

pub(super) type AcceptedFindings = BTreeSet<(AppId, Severity)>;

/// Reads the ids of tolerated findings, such as `outage:shop/redis`, from the scenario's `accept` list.
pub(super) fn read_accepted_findings(
    ctx: &ReadContext<'_>,
    accept: &[Item<'_>],
    spec: &Spec,
    objects: &IdVec<AppId, ObjectName>,
) -> AcceptedFindings {
    let exact =
        accept.iter().filter_map(|item| Some((item, item.string().filter(|id| !Severity::is_finding_pattern(id))?)));
    let mut ids = exact.filter_map(|(item, id)| Some((item, Severity::split_finding_id(id)?))).peekable();
    let mut accepted = AcceptedFindings::new();
    if ids.peek().is_none() {
        return accepted;
    }
    let mut subjects: BTreeMap<String, Vec<AppId>> = BTreeMap::new();
    for (app, object) in objects.entries() {
        subjects.entry(object.qualified()).or_default().push(app);
        subjects.entry(spec.apps[app].name.clone()).or_default().push(app);
    }
    for (item, (severity, subject)) in ids {
        let (problem, help) = match subjects.get(subject) {
            Some(apps) if Severity::USER_ACCEPTABLE_SEVERITIES.contains(&severity) => {
                accepted.extend(apps.iter().map(|app| (*app, severity)));
                continue;
            }
            None if !subject.contains('*') => {
                (format!("there is no workload `{subject}`"), nearest(subject, subjects.keys().map(String::as_str)))
            }
            Some(_) | None => ("only blocks, outage and errors findings can be accepted".to_owned(), None),
        };
        let help = match help {
            Some(meant) => format!("did you mean `{}:{meant}`?", severity.name()),
            None => "use the id of a workload's finding; to tolerate any other finding, change [objective]".to_owned(),
        };
        let message = format!("cannot accept `{}:{subject}`: {problem}", severity.name());
        ctx.problems.report(Diagnostic::error(code::UNKNOWN_CHOICE, message, item.place()).help(help));
    }
    accepted
}

/// Reads the patterns in `accept`, such as `outage:dev/*`. `other_ids` are those of gaps and pre-flight problems.
///
/// Accepting a blocker removes its PodDisruptionBudgets from the simulation, which would harm a workload that blocks
/// nothing. So a pattern accepts `blocks` only for the workloads that `is_blocker` selects.
pub(super) fn read_accepted_patterns(
    ctx: &ReadContext<'_>,
    accept: &[Item<'_>],
    objects: &IdVec<AppId, ObjectName>,
    other_ids: &BTreeSet<&str>,
    is_blocker: impl Fn(AppId) -> bool,
) -> AcceptedFindings {
    let mut accepted = AcceptedFindings::new();
    for item in accept {
        let Some(pattern) = item.string().filter(|entry| Severity::is_finding_pattern(entry)) else { continue };
        let findings = objects.ids().flat_map(|app| Severity::USER_ACCEPTABLE_SEVERITIES.map(|it| (app, it)));
        let matches = |(app, severity): &(AppId, Severity)| {
            matches_wildcard(pattern, &format!("{}:{}", severity.name(), objects[*app].qualified()))
        };
        let matched = findings.filter(matches).collect_vec();
        if matched.is_empty() && !other_ids.iter().any(|id| matches_wildcard(pattern, id)) {
            let message = format!("cannot accept `{pattern}`: it matches no workload or gap");
            let help = "a finding's id is SEVERITY:NAMESPACE/NAME, and `*` stands for any characters";
            ctx.problems.report(Diagnostic::error(code::UNKNOWN_CHOICE, message, item.place()).help(help));
        }
        accepted
            .extend(matched.into_iter().filter(|(app, severity)| *severity != Severity::Blocks || is_blocker(*app)));
    }
    accepted
}

/// Whether the scenario alone shows that a workload's pods cannot be evicted. `drain` has the flags of the strategy's
/// `kubectl drain`, if it runs that command.
pub(super) fn always_blocks(spec: &Spec, drain: Option<&DrainSettings>, app: AppId) -> bool {
    let workload = &spec.apps[app];
    let budgets = spec.budgets.iter().filter(|budget| budget.apps.contains(&app)).collect_vec();
    let is_held = budgets.len() > 1 || budgets.iter().any(|budget| spec.evictions_allowed(budget) == 0);
    let is_refused = drain.is_some_and(|drain| {
        workload.local_data && !drain.delete_emptydir_data || workload.keeper == PodController::Nobody && !drain.force
    });
    (is_held || is_refused) && !workload.is_daemon() && workload.replicas > 0
}

/// Removes the drain blockers, such as PodDisruptionBudgets, of each workload that `accept` lists as `blocks:NAME`.
pub(super) fn remove_accepted_blockers(accepted: &AcceptedFindings, spec: &mut Spec, ext: &mut SpecExtension) {
    let blockers = accepted.iter().filter(|(_, severity)| *severity == Severity::Blocks);
    let blockers = blockers.map(|(app, _)| *app).collect_set();
    if !blockers.is_empty() {
        remove_eviction_blockers(spec, ext, &blockers);
    }
}

/// Removes whatever blocks the eviction of these workloads' pods, such as PodDisruptionBudgets, as an administrator
/// would during the upgrade. Otherwise the simulation would end at the first blocked eviction and hide what happens on
/// the remaining nodes.
fn remove_eviction_blockers(spec: &mut Spec, ext: &mut SpecExtension, apps: &BTreeSet<AppId>) {
    let allowed = spec.budgets.iter().map(|budget| spec.evictions_allowed(budget)).collect_vec();
    let mut covered = BTreeSet::new();
    for (budget, allowed) in spec.budgets.iter_mut().zip(allowed) {
        if !budget.apps.iter().any(|app| apps.contains(app)) {
            continue;
        }
        // Remove the workload from this PDB in two cases. One: the PDB normally allows evictions, so it blocked the
        // drain only because a pod never became Ready. Two: an earlier PDB already covers the workload.
        budget.apps.retain(|app| !apps.contains(app) || allowed == 0 && covered.insert(*app));
        budget.rule = PdbRule::MaxUnavailable(IntOrPercent::Int(allowed.max(1)));
    }
    spec.budgets.retain(|budget| !budget.apps.is_empty());
    for &app in apps {
        remove_refusals(spec, ext, app);
        if let Some(index) = ext.operators.application_index.get(&app) {
            let application = &mut ext.operators.applications[*index];
            // Remove the operator's PDBs, except those of per-node storage pods. These are simulated as a DaemonSet, so
            // without their PDBs a drain would ignore them.
            let node_storage_with_pdb =
                application.node_storage.as_ref().filter(|_| application.pdb != OperatorPdbPolicy::None);
            application.pdb = node_storage_with_pdb
                .map_or(OperatorPdbPolicy::None, |_| OperatorPdbPolicy::PerNode(VolumeReplicaDrainPolicy::Allow));
        }
    }
    let hooks = ext.operators.eviction_hooks.iter_mut();
    hooks
        .filter(|hook| apps.contains(&spec.webhooks[hook.webhook].app))
        .for_each(|hook| hook.response = EvictionHookResponse::Allow);
    spec.webhooks.iter_mut().filter(|webhook| apps.contains(&webhook.app)).for_each(|webhook| webhook.fails = false);
}

/// Removes what makes a tool refuse to evict a workload's pods: emptyDir data, no controller, and annotations.
fn remove_refusals(spec: &mut Spec, ext: &mut SpecExtension, app: AppId) {
    (spec.apps[app].local_data, spec.apps[app].keeper) = (false, PodController::Controller);
    if let Some(pods) = ext.layout.apps.get_mut(app.index()) {
        (pods.do_not_disrupt, pods.safe_to_evict) = (None, None);
    }
}

impl Scenario {
    /// Lets the upgrade tool try to evict a workload's pods. Its PodDisruptionBudgets still apply.
    pub(crate) fn allow_evictions(&mut self, app: AppId) {
        remove_refusals(Arc::make_mut(&mut self.spec), Arc::make_mut(&mut self.ext), app);
    }

    /// Whether the scenario's `accept` list tolerates problems of this severity in the workload. Accepting an outage
    /// also accepts dropped requests.
    pub(crate) fn accepts_finding(&self, app: AppId, severity: Severity) -> bool {
        self.accepted_findings.contains(&(app, severity))
            || severity == Severity::Errors && self.accepted_findings.contains(&(app, Severity::Outage))
    }

    pub(crate) fn accepted_findings(&self) -> impl Iterator<Item = (AppId, Severity)> {
        self.accepted_findings.iter().copied()
    }

    /// A copy of this scenario without the drain blockers, such as PodDisruptionBudgets, of the given workloads.
    pub(crate) fn without_eviction_blockers(&self, apps: &BTreeSet<AppId>) -> Scenario {
        let mut scenario = self.clone();
        remove_eviction_blockers(Arc::make_mut(&mut scenario.spec), Arc::make_mut(&mut scenario.ext), apps);
        scenario
    }
}
