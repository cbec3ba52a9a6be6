//! The table of rules: every problem that `check`, `run` and `prove` report, with its explanation and its remedy.
//!
//! `rule` defines the columns, and each other module holds the rows of one subject with their predicates.

mod availability;
mod cluster;
mod containers;
mod cutover;
mod drains;
pub(super) mod limits;
mod needs;
mod network;
pub(super) mod operators;
mod preflight;
mod rollback;
pub(crate) mod rule;
mod tasks;
mod traffic;

use super::remedies::Remedy;
use super::remedies::change::SettingChange;
use super::remedies::scenario_index::ScenarioIndex;
use super::remedies::setting::REPLICAS_SETTING;
use crate::base::Collect;
use crate::observe::figures::harm::RequestFailureSymptom;
use crate::observe::invariants;
use crate::scenario::caveats::accepted::Severity;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{Reason, StopCauses};
use crate::world::behaviour::preflight::{PreflightRule, Trigger};
use crate::world::ids::AppId;
use crate::world::spec::operators::ReplicatedApp;
use crate::world::spec::revisions::WorkloadPart;
use rule::{Check, Fix, Help, Hit, Property, RootCause, Rule, Signal};

pub(super) static TABLE: &[&[Rule]] = &[
    drains::RULES,
    availability::RULES,
    needs::RULES,
    tasks::RULES,
    rollback::RULES,
    cutover::RULES,
    traffic::RULES,
    network::RULES,
    containers::RULES,
    operators::RULES,
    cluster::RULES,
    limits::RULES,
    preflight::RULES,
];

pub(crate) fn all() -> impl Iterator<Item = &'static Rule> {
    TABLE.iter().copied().flatten()
}

/// The rule that explains a workload's failed requests, if one has a signal for them.
pub(super) fn for_failure(index: &ScenarioIndex<'_>, app: AppId, symptom: RequestFailureSymptom) -> Option<RootCause> {
    all().find(|rule| matches!(rule.signal, Signal::Failure(test) if test(index, app, symptom))).map(|rule| rule.cause)
}

/// The rule for a violation that no workload explains.
pub(super) fn for_violation(index: &ScenarioIndex<'_>, reason: &Reason, causes: &StopCauses) -> &'static Rule {
    let found = all().find(|rule| match rule.signal {
        Signal::Violation(test) => test(index, reason),
        Signal::Stop(test) => reason.invariant == invariants::COMPLETION && test(causes),
        Signal::Diagnosed | Signal::Failure(_) => false,
    });
    found.unwrap_or_else(|| RootCause::OtherInvariant.rule())
}

impl Finding {
    /// False for an invariant of which no rule knows what would satisfy it.
    pub(crate) fn has_fix(&self) -> bool {
        self.cause != RootCause::OtherInvariant.rule().id()
    }
}

pub(super) fn for_preflight(rule: PreflightRule) -> &'static Rule {
    RootCause(rule.id()).rule()
}

/// The problems of a pre-flight rule. Without a run, only the strategy tells whether the nodes are kept.
fn preflight_hits(index: &ScenarioIndex<'_>, rule: PreflightRule) -> Vec<Option<Hit>> {
    let replaces_nodes = index.scenario.plan.strategy.entry.replaces_machines();
    let applies = match rule.trigger() {
        Trigger::Always | Trigger::KeepsCluster | Trigger::RecreatesPods => true,
        Trigger::KeepsNodes => !replaces_nodes || index.scenario.has_default_strategy(),
        Trigger::ReplacesNodes => replaces_nodes,
        Trigger::CopiesCluster => index.scenario.plan.strategy.is_calculated(),
        Trigger::RetiresPool => false,
    };
    let problems = index.scenario.preflight_at_target().filter(|(_, it)| applies && it.rule == rule && !it.accepted);
    let hits = problems.map(|(_, it)| {
        let text = index.scenario.preflight_text(it);
        Hit::new(format!("{} `{}`: {text}", it.object.kind, it.object.qualified()), format!("fix: {}", it.fix))
    });
    hits.map(Some).collect_vec()
}

impl RootCause {
    pub(crate) fn rule(self) -> &'static Rule {
        all().find(|rule| rule.cause == self).expect("each constant has a row, and `TABLE` lists every subject")
    }

    pub(crate) fn has(self, property: Property) -> bool {
        self.rule().properties.contains(&property)
    }
}

/// Whether a rule has this id and the property.
pub(crate) fn id_has(id: &str, property: Property) -> bool {
    all().any(|rule| rule.id() == id && rule.properties.contains(&property))
}

/// A problem that one of a rule's checks found in a scenario.
pub(crate) struct Match {
    /// The position of its workload, application or pool, which orders the matches of rules that share a check.
    pub(crate) position: usize,
    pub(crate) message: String,
    pub(crate) help: String,
}

impl Rule {
    pub(crate) fn run(&self, check: Check, index: &ScenarioIndex<'_>) -> Vec<Match> {
        let (spec, operators) = (&index.scenario.spec, &index.scenario.spec.operators);
        let workload = |app, message: Option<String>| Some(Hit::workload(app, message?));
        let hits = match check {
            Check::Workload(test) => {
                let apps = spec.apps.ids().filter(|app| !index.scenario.spec.is_template(*app));
                apps.map(|app| workload(app, test(index, app))).collect_vec()
            }
            Check::Served(test) => {
                let served = spec.apps.ids().filter(|app| index.has_clients(*app));
                served.map(|app| workload(app, test(index, app))).collect_vec()
            }
            Check::Application(choose, problem) => {
                let hit = |it: &ReplicatedApp| {
                    let (initial, rest) = self.explanation.trim_end_matches('.').split_at(1);
                    let (name, initial) = (&index.app(it.app).name, initial.to_lowercase());
                    let applies = choose(index, it) == Some(self.cause);
                    workload(it.app, applies.then(|| format!("workload `{name}` {problem}: {initial}{rest}")))
                };
                operators.applications.iter().map(hit).collect_vec()
            }
            Check::Pool(test) => spec.pools.ids().map(|pool| test(index, pool)).collect_vec(),
            Check::Scenario(test) => test(index).into_iter().map(Some).collect_vec(),
            Check::Preflight(rule) => preflight_hits(index, rule),
        };
        let describe = |(position, hit): (usize, Option<Hit>)| {
            let Hit { message, help } = hit?;
            let help = match help {
                Help::Remedy(app) => format!("fix: {}", self.remedy(index, Some(app)).summary()),
                Help::Text(text) => text,
            };
            Some(Match { position, message, help })
        };
        hits.into_iter().enumerate().filter_map(describe).collect_vec()
    }

    fn remedy(&self, index: &ScenarioIndex<'_>, app: Option<AppId>) -> Remedy {
        let remedy = match self.remedy {
            Fix::Manual => None,
            Fix::Workload(build) => app.map(|app| build(index, app)),
            Fix::Application(build) => app.and_then(|app| Some(build(index, app, index.replicated_application(app)?))),
            Fix::Cluster(build) => Some(build(index)),
            Fix::Either(build) => Some(build(index, app)),
        };
        let mut remedy = remedy.unwrap_or_default();
        if remedy.words.is_empty() {
            let fix = (self.remaining_fix)(index, app).unwrap_or(self.fix);
            fix.clone_into(&mut remedy.words);
        }
        if remedy.manual_steps.is_empty() {
            remedy.manual_steps.clone_from(&remedy.words);
        }
        if let Some(app) = app.filter(|_| !self.properties.contains(&Property::FixedInAnother)) {
            remedy = index.adapt_to_gaps(app, remedy, self.severity != Some(Severity::Errors));
            remedy = index.adapt_to_operator(app, remedy);
        }
        // The other values assume the added replica, and only a test shows that it has a node to run on.
        if remedy.best_practices.iter().all(|change| change.setting.key != REPLICAS_SETTING.key) {
            let is_derivable = |change: &&SettingChange| self.derives.iter().any(|it| it.key == change.setting.key);
            remedy.derived = remedy.best_practices.iter().filter(is_derivable).cloned().collect_vec();
        }
        if app.is_some_and(|app| index.can_lose_all_pods(app)) { remedy.without_lone_probe() } else { remedy }
    }
}

impl ScenarioIndex<'_> {
    /// The remedy for all causes of one problem, given with the main cause first. `app` is `None` for the cluster.
    pub(crate) fn remedy_for_causes(&self, app: Option<AppId>, causes: &[RootCause]) -> Remedy {
        // A patch of what the runbook sets would be undone by it, or clash with it.
        let is_set_by_runbook =
            |part| app.is_some_and(|app| self.scenario.spec.revisions.overrides(app, part, &self.scenario.spec));
        let sets_pdb = is_set_by_runbook(WorkloadPart::Pdb);
        let remedies = causes.iter().map(|cause| cause.rule().remedy(self, app));
        let mut remedies = remedies.map(|remedy| if sets_pdb { remedy.without_pdb() } else { remedy });
        let main = remedies.next().unwrap_or_default();
        let may_need_pdb = causes.first().is_some_and(|cause| cause.rule().severity != Some(Severity::Errors));
        if is_set_by_runbook(WorkloadPart::Pods) || sets_pdb && may_need_pdb {
            return Remedy::with_only_manual_steps(main.words);
        }
        if app.zip(causes.first()).is_some_and(|(app, cause)| (cause.rule().inherent)(self, app)) {
            return main;
        }
        remedies.fold(main, Remedy::merge)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_preflight_rule_has_a_row_that_checks_it() {
        for (_, rule) in PreflightRule::ALL {
            assert!(for_preflight(rule).checks.iter().any(|(name, _)| *name == rule.id()), "{}", rule.id());
        }
    }

    #[test]
    fn ids_are_unique_and_no_alias_is_another_rules_id() {
        for rule in all() {
            assert_eq!(all().filter(|other| other.id() == rule.id()).count(), 1, "{}", rule.id());
            assert_eq!(rule.checks.iter().map(|(name, _)| name).collect_set().len(), rule.checks.len());
            for (name, _) in rule.checks {
                assert!(all().all(|other| other.id() != *name || other.cause == rule.cause), "{name}");
            }
        }
    }

    #[test]
    fn an_explanation_is_a_sentence_and_a_fix_is_a_phrase() {
        for rule in all() {
            assert!(rule.explanation.ends_with('.') && !rule.source.is_empty(), "{}", rule.id());
            assert!(rule.fix.starts_with(char::is_lowercase) && !rule.fix.ends_with('.'), "{}", rule.id());
        }
    }
}
