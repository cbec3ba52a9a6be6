//! `[[preflight]]`: problems that the import found in the manifests, which need no simulation.
//!
//! An entry states the target versions to which it applies, so that it stays right when the target is overridden.

use crate::base::{Collect, IdVec, Version};
use crate::config::{Item, Reader, code};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::load::Scenario;
use crate::scenario::settings::key::{Shape, flag, keys, optional, required};
use crate::scenario::workload::objects::{CRON_JOB, ObjectName};
use crate::strategy::entry::TargetVersionUse;
use crate::strategy::entry::descriptor::Platform;
use crate::world::behaviour::preflight::{Level, PreflightRule};
use crate::world::ids::AppId;

keys! { pub(in crate::scenario) static PREFLIGHT_KEYS = [
    ID = required("id", Shape::Text)
        .about("RULE:NAME, such as \"pod-security:shop/web\". Pass it to `accept` or --accept."),
    OBJECT = required("object", Shape::Text).about("The object that has the problem, such as \"Deployment shop/web\"."),
    PROBLEM = required("problem", Shape::Text).about("What is wrong with the object."),
    FIX = required("fix", Shape::Text).about("What to change."),
    LOCATION = optional("location", Shape::Text)
        .about("The file and line of the object. Defaults to that of its workload."),
    CERTAIN: bool = flag("certain", false)
        .about("Whether the failure is certain, and so refutes the plan."),
    GAP: bool = flag("gap", false).about(
        "Whether only something outside the input can prevent the failure, so that it is a gap. A problem that is \
         neither certain nor a gap is a warning.",
    ),
    ASSUMED_TARGET = optional("assumed_target", Shape::Version)
        .about("The target version that the import assumed. While the target is this one, the problem is a warning."),
    SINCE = optional("since", Shape::Version).about("The problem applies only if the target is this version or newer."),
    BEFORE = optional("before", Shape::Version)
        .about("The problem applies only if the target is older than this version."),
]}

#[derive(Clone, Debug)]
pub(crate) struct PreflightProblem {
    /// `RULE:SUBJECT`. Entries for different target versions may share it.
    pub(crate) id: String,
    pub(crate) rule: PreflightRule,
    pub(crate) object: ObjectName,
    /// The workload that stands for `object`.
    pub(crate) app: Option<AppId>,
    pub(crate) problem: String,
    pub(crate) fix: String,
    pub(crate) location: Option<String>,
    /// Read it through [`Scenario::preflight_level`].
    pub(in crate::scenario) level: Level,
    pub(in crate::scenario) assumed_target: Option<Version>,
    pub(crate) accepted: bool,
    pub(in crate::scenario) since: Option<Version>,
    pub(in crate::scenario) before: Option<Version>,
}

pub(in crate::scenario) fn read_preflight_tables(
    ctx: &mut ReadContext<'_>,
    tables: &Item<'_>,
) -> Vec<PreflightProblem> {
    tables.tables().into_iter().filter_map(|table| read_table(ctx, table)).collect_vec()
}

fn read_table(ctx: &mut ReadContext<'_>, mut reader: Reader<'_>) -> Option<PreflightProblem> {
    ctx.resolved_toml.write_table_header("[[preflight]]");
    let [id, object, problem, fix] = [ID, OBJECT, PROBLEM, FIX].map(|key| ctx.read_and_record(&mut reader, key));
    let optional = [LOCATION, CERTAIN.untyped(), GAP.untyped(), ASSUMED_TARGET, SINCE, BEFORE];
    let [location, certain, gap, assumed_target, since, before] =
        optional.map(|key| ctx.read_and_record(&mut reader, key));
    reader.finish();
    let text = |item: &Item<'_>| item.string().map(str::to_owned);
    Some(PreflightProblem {
        rule: read_rule(&id)?,
        id: text(&id)?,
        object: read_object(&object)?,
        app: None,
        problem: text(&problem)?,
        fix: text(&fix)?,
        location: text(&location),
        level: match (certain.bool().unwrap_or(CERTAIN.of), gap.bool().unwrap_or(GAP.of)) {
            (true, _) => Level::Failure,
            (false, true) => Level::Gap,
            (false, false) => Level::Warning,
        },
        assumed_target: assumed_target.version(),
        accepted: false,
        since: since.version(),
        before: before.version(),
    })
}

/// The rule that an id such as `pod-security:shop/web` starts with.
pub(in crate::scenario) fn rule_of_id(id: &str) -> Option<PreflightRule> {
    let (prefix, _) = id.split_once(':')?;
    PreflightRule::ALL.iter().find(|(name, _)| *name == prefix).map(|(_, rule)| *rule)
}

fn read_rule(id: &Item<'_>) -> Option<PreflightRule> {
    let rule = rule_of_id(id.string()?);
    if rule.is_none() {
        let names = PreflightRule::ALL.map(|(name, _)| name).join(", ");
        id.error(code::UNKNOWN_CHOICE, format!("`id` must have the form RULE:NAME, where RULE is one of {names}"));
    }
    rule
}

fn read_object(item: &Item<'_>) -> Option<ObjectName> {
    let Some((kind, qualified)) = item.string()?.split_once(' ') else {
        item.error(code::VALUE, "`object` must have the form KIND NAME or KIND NAMESPACE/NAME");
        return None;
    };
    let (namespace, name) = qualified.split_once('/').map_or((None, qualified), |(space, name)| (Some(space), name));
    Some(ObjectName { kind: kind.to_owned(), namespace: namespace.map(str::to_owned), name: name.to_owned() })
}

impl PreflightProblem {
    pub(in crate::scenario) fn warning(rule: PreflightRule, object: ObjectName, problem: String, fix: &str) -> Self {
        PreflightProblem {
            id: format!("{}:{}", rule.id(), object.qualified()),
            rule,
            object,
            app: None,
            problem,
            fix: fix.to_owned(),
            location: None,
            level: Level::Warning,
            assumed_target: None,
            accepted: false,
            since: None,
            before: None,
        }
    }
}

/// The warning for a run whose runbook empties the node pool for good.
pub(in crate::scenario) fn retired_pool(name: &str) -> PreflightProblem {
    let pool = ObjectName { kind: "NodePool".to_owned(), namespace: None, name: name.to_owned() };
    let problem = "the runbook leaves all its nodes cordoned or deleted".to_owned();
    let fix = "delete the pool's machines; or, if the pool is to stay, uncordon its nodes";
    PreflightProblem::warning(PreflightRule::RetiredPool, pool, problem, fix)
}

/// Finds the workload of each problem. A CronJob has none, since it creates pods whether or not a run does.
pub(in crate::scenario) fn link_workloads(problems: &mut [PreflightProblem], objects: &IdVec<AppId, ObjectName>) {
    if problems.is_empty() {
        return;
    }
    let apps = objects.entries().map(|(app, object)| (object.to_string(), app)).collect_map();
    for problem in problems.iter_mut().filter(|problem| problem.object.kind != CRON_JOB) {
        problem.app = apps.get(&problem.object.to_string()).copied();
    }
}

impl Scenario {
    pub(crate) fn preflight_level(&self, problem: &PreflightProblem) -> Level {
        let is_assumed = problem.assumed_target.is_some_and(|it| it.minor == self.spec.control_plane.to.minor);
        if is_assumed { Level::Warning } else { problem.level }
    }

    /// What is wrong with the problem's object, and what the provider does about it.
    pub(crate) fn preflight_text(&self, problem: &PreflightProblem) -> String {
        let plane = &self.spec.control_plane;
        let is_removed_now = problem.rule == PreflightRule::RemovedApi && problem.since > Some(plane.from);
        // Source: AKS documentation, stop-cluster-upgrade-api-breaking-changes.
        let is_checked = Platform::of(self.plan.strategy.name()) == Platform::Aks && plane.to.at_least(1, 26);
        if is_removed_now && is_checked {
            format!("{}; AKS stops the upgrade if that API was written to in the last 12 hours", problem.problem)
        } else {
            problem.problem.clone()
        }
    }

    /// The version that the upgrade ends at.
    pub(crate) fn final_version(&self) -> Version {
        let plane = &self.spec.control_plane;
        if self.plan.strategy.entry.target == TargetVersionUse::Ignored { plane.from } else { plane.to }
    }

    /// The pre-flight problems of the version that the upgrade ends at, each with its index in `preflight`.
    pub(crate) fn preflight_at_target(&self) -> impl Iterator<Item = (usize, &PreflightProblem)> {
        let target = self.final_version();
        let applies = move |it: &PreflightProblem| {
            it.since.is_none_or(|since| since <= target) && it.before.is_none_or(|before| target < before)
        };
        self.origin.preflight.iter().enumerate().filter(move |(_, problem)| applies(problem))
    }
}
