//! Parts of the imported Kubernetes manifests that cannot be simulated (`[[gap]]` tables), and the `accept` list with
//! which the user chooses to ignore them.

use serde::Serialize;

use crate::base::{Collect, VecMap, VecSet};
use crate::config::{Item, Reader, Value, matches_wildcard};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::preflight::{self, PreflightProblem};
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::load::Scenario;
use crate::scenario::settings::key::{Shape, keys, optional, required};
use crate::world::behaviour::preflight::Level;
use crate::world::ids::AppId;

/// The key that lists the input which the import did not use.
pub(in crate::scenario) const UNUSED_KEY: &str = "unused";
/// The key that says what the verdict does not cover.
pub(crate) const LEFT_OUT_KEY: &str = "left_out";

keys! { pub(in crate::scenario) static ACCEPTANCE_KEYS = [
    ACCEPT = optional("accept", Shape::List(&Shape::Text)).about(
        "Ids of gaps (input that is not simulated) and of findings, such as \"outage:shop/redis\", that stay listed \
         but do not affect the verdict. \"assumed\" accepts every assumption. In an id, `*` stands for any characters.",
    ),
    GAP = optional("gap", Shape::Rows(GAP_KEYS))
        .about("Input that could not be simulated. A gap that is not accepted turns HOLDS into UNDECIDED."),
    PREFLIGHT = optional("preflight", Shape::Rows(preflight::PREFLIGHT_KEYS))
        .about("Problems that the import found without a simulation. See `rollproof guide preflight`."),
]}
keys! { static GAP_KEYS = [
    ID = required("id", Shape::Text)
        .about("Identifies input that could not be simulated. Pass it to `accept` or --accept to ignore it."),
    MESSAGE = required("message", Shape::Text)
        .about("Describes the part of the imported manifests that could not be simulated."),
    FIX = required("fix", Shape::Text).about("How to change the imported manifests so that they can be simulated."),
    LOCATION = optional("location", Shape::Text)
        .about("The file and line of the manifest that could not be simulated."),
    OBJECTS = optional("objects", Shape::AtLeast(1)).about(
        "The number of objects that the gap stands for, if it concerns only workloads or their files. A baseline can \
         record only such a gap.",
    ),
    RESTRICTS = optional("restricts", Shape::List(&Shape::Text)).about(
        "The workloads for which the gap could turn more replicas, a PodDisruptionBudget or spreading into a blocked \
         drain, so that none of these is advised. `*` stands for any characters.",
    ),
    CONCERNS = optional("concerns", Shape::List(&Shape::Text))
        .about("The workloads that the gap keeps from being called safe, besides any that its id names."),
    OLD_ID = optional("old_id", Shape::Text)
        .about("Another id of the gap, for `accept` and baselines: that of its kind, or of earlier releases."),
    CONTENT = optional("content", Shape::Text)
        .about("A hash of the unread input, by which a baseline tells that it has changed or moved."),
    OLD_CONTENT = optional("old_content", Shape::Text)
        .about("The hash that earlier releases stored in a baseline, which includes the versions of images and charts."),
]}

/// Input that could not be simulated and could hide a violation, or an open assumption, whose id is `assumed:TOPIC`.
/// Unless it is accepted, the verdict cannot be `holds`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Gap {
    /// Identifies input that could not be simulated. Pass it to `--accept` to ignore that input. Need not be unique.
    pub id: String,
    /// A description of the part of the input that could not be simulated.
    pub message: String,
    /// How to change the input so that it can be simulated.
    pub fix: String,
    /// The file and line of the manifest that could not be simulated. Null if there is no single location.
    pub location: Option<String>,
    /// Whether this unsimulated input was accepted (--accept), so that it is listed but does not affect the verdict.
    pub accepted: bool,
    /// The number of objects that the gap stands for. 0 if it may concern the procedure or the control plane.
    #[serde(skip)]
    pub(crate) objects: u32,
    /// The names or patterns of the workloads whose replicas, PodDisruptionBudget and placement advice must not change.
    #[serde(skip)]
    pub(crate) restricts: Vec<String>,
    /// The names of the workloads whose requests the input may affect, unless the id names them.
    #[serde(skip)]
    pub(crate) concerns: Vec<String>,
    /// An id that several gaps can share: that of their kind, or the one of earlier releases.
    #[serde(skip)]
    pub(crate) old_id: Option<String>,
    /// A hash of the unread input.
    #[serde(skip)]
    pub(crate) content: Option<String>,
    /// The hash that the baselines of earlier releases have.
    #[serde(skip)]
    pub(crate) old_content: Option<String>,
    #[serde(skip)]
    pub(crate) kind: GapKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GapKind {
    Input,
    Assumption {
        topic: Guess,
        /// That of the harm under the worse value. `None` if it could not be simulated.
        severity: Option<Severity>,
        doubt: Doubt,
    },
}

/// Why an assumption is open. If several reasons apply, the first counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Doubt {
    /// Its worse value would end a pass.
    #[default]
    Worse,
    /// Its better value removes a finding.
    Cause,
    /// The answer to another open assumption can make it decide the verdict.
    FollowUp,
}

impl Gap {
    /// A gap without a location, which may concern the procedure.
    pub(crate) fn new(id: String, message: String, fix: &str) -> Gap {
        Gap {
            id,
            message,
            fix: fix.to_owned(),
            location: None,
            accepted: false,
            objects: 0,
            restricts: Vec::new(),
            concerns: Vec::new(),
            old_id: None,
            content: None,
            old_content: None,
            kind: GapKind::Input,
        }
    }

    pub(crate) fn is_input(&self) -> bool {
        self.kind == GapKind::Input
    }

    pub(crate) const fn is_follow_up(&self) -> bool {
        matches!(self.kind, GapKind::Assumption { doubt: Doubt::FollowUp, .. })
    }

    /// Whether a baseline's hash is that of this gap's input.
    pub(crate) fn has_content(&self, stored: &str) -> bool {
        [&self.content, &self.old_content].iter().any(|hash| hash.as_deref() == Some(stored))
    }

    fn ids(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.id.as_str()).chain(self.old_id.as_deref())
    }

    /// The kind of its object, if one id accepts all gaps of that kind.
    pub(crate) fn shared_kind(&self) -> Option<&str> {
        self.old_id.as_deref()?.strip_prefix("kind:")
    }

    /// The id that a report offers to accept.
    pub(crate) fn usual_id(&self) -> &str {
        self.old_id.as_deref().filter(|_| self.shared_kind().is_some()).unwrap_or(&self.id)
    }

    /// Whether the gap concerns only workloads or their files, so that a baseline can record it.
    pub(crate) const fn is_local(&self) -> bool {
        self.objects > 0
    }

    /// Whether the gap keeps `workload` from being called safe: its id names the workload, or the cluster did not list
    /// a kind, whose objects could concern any workload.
    pub(crate) fn may_concern(&self, workload: &crate::scenario::workload::objects::ObjectName) -> bool {
        let mut parts = self.id.split(':');
        parts.next() == Some("denied") || parts.next() == Some(&workload.qualified())
    }

    /// Like [`Gap::may_concern`], and also if the gap lists `name`, the workload's name in the scenario.
    pub(crate) fn is_about(&self, workload: &crate::scenario::workload::objects::ObjectName, name: &String) -> bool {
        self.may_concern(workload) || self.concerns.contains(name)
    }

    pub(crate) fn located_message(&self) -> String {
        self.location.as_ref().map_or_else(|| self.message.clone(), |location| format!("{location}: {}", self.message))
    }

    pub(crate) fn warning(&self) -> String {
        let (summary, fix) = (self.located_message(), self.fix.trim_end_matches('.'));
        format!("{}. Fix: {fix}. Or accept it with {}", summary.trim_end_matches('.'), self.accept_flag())
    }

    pub(crate) fn accept_flag(&self) -> String {
        accept_flag(&self.id)
    }
}

pub(crate) fn accept_flag(id: &str) -> String {
    let quote = if id.contains(' ') { "'" } else { "" };
    format!("--accept {quote}{id}{quote}")
}

impl Scenario {
    /// Adds the gaps that follow from the scenario itself, and that no `[[gap]]` table lists.
    pub(in crate::scenario) fn add_derived_gaps(&mut self) {
        let mut gaps = match self.plan.strategy.is_calculated() {
            true => self.cutover_gaps(),
            false => self.spare_connection_gaps(),
        };
        gaps.extend(self.spec.apps.ids().filter_map(|app| self.abandoned_task_gap(app)));
        gaps.extend(self.datastore_gap());
        gaps.extend(self.no_pods_gap());
        gaps.extend(self.unknown_version_gap());
        gaps.extend(self.setting_gaps());
        for gap in gaps {
            self.gaps.push(self.with_acceptance(gap));
        }
    }

    /// The pre-flight problems that are gaps once a run meets them, by their index.
    pub(crate) fn preflight_gaps(&self) -> VecMap<usize, Gap> {
        let problems = self.preflight_at_target().filter(|(_, it)| self.preflight_level(it) == Level::Gap);
        let gap = |problem: &PreflightProblem| Gap {
            location: problem.location.clone().or_else(|| self.workload_source_location(problem.app?)),
            accepted: problem.accepted,
            objects: 1,
            ..Gap::new(problem.id.clone(), format!("{}: {}", problem.object, problem.problem), &problem.fix)
        };
        problems.map(|(index, problem)| (index, gap(problem))).collect_map()
    }

    /// Marks a gap as accepted if `accept` names it.
    pub(in crate::scenario) fn with_acceptance(&self, gap: Gap) -> Gap {
        let patterns = self.origin.table.get(ACCEPT.name).and_then(Value::as_array).into_iter().flatten();
        let accepted = patterns.filter_map(Value::as_str).any(|pattern| matches_wildcard(pattern, &gap.id));
        Gap { accepted, ..gap }
    }

    /// The gap for a worker that has a `task_time`, although it may exit at once.
    fn abandoned_task_gap(&self, app: AppId) -> Option<Gap> {
        let pod = &self.spec.apps[app];
        pod.task_time.filter(|_| !pod.completes())?;
        let assumes = |guess| self.subjects_of(guess).any(|name| name == pod.name);
        // Files that were imported before model 46 say nothing of how a workload without clients stops.
        let is_unread = !self.origin.assumed.is_empty() && !pod.states_sigterm && !assumes(Guess::Sigterm);
        let reason = match (assumes(Guess::EarlyExit), is_unread) {
            (true, _) => "its command suggests that it exits at SIGTERM",
            (false, true) => "the import did not check whether SIGTERM reaches its process",
            (false, false) => return None,
        };
        let object = self.workload_object_name(app).qualified();
        let message = format!("{object} may not finish its task, because {reason}");
        let fix = "state its `on_sigterm`: \"drain\" if it does finish, or else \"exit\"";
        Some(Gap { objects: 1, ..Gap::new(format!("field:{object}:command"), message, fix) })
    }
}

/// Reads the `[[gap]]` and `[[preflight]]` tables, and marks those that `accept` names.
pub(in crate::scenario) fn read_gaps(
    ctx: &mut ReadContext<'_>,
    root: &mut Reader<'_>,
) -> (Vec<Gap>, Vec<PreflightProblem>) {
    let accept = ctx.read_and_record(root, ACCEPT);
    let mut gaps = root.get(GAP).tables().into_iter().map(|table| read_gap(ctx, table)).collect_vec();
    let mut problems = preflight::read_preflight_tables(ctx, &root.get(PREFLIGHT));
    let accepted =
        accept.value().and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str).collect_vec();
    let is_accepted = |id: &str| accepted.iter().any(|pattern| matches_wildcard(pattern, id));
    for gap in &mut gaps {
        let is_named = gap.ids().any(is_accepted);
        gap.accepted = is_named;
    }
    for problem in &mut problems {
        problem.accepted = is_accepted(&problem.id);
    }
    (gaps, problems)
}

pub(in crate::scenario) fn acceptable_ids<'a>(gaps: &'a [Gap], problems: &'a [PreflightProblem]) -> VecSet<&'a str> {
    gaps.iter().flat_map(Gap::ids).chain(problems.iter().map(|it| it.id.as_str())).collect_set()
}

fn read_gap(ctx: &mut ReadContext<'_>, mut reader: Reader<'_>) -> Gap {
    ctx.resolved_toml.write_table_header("[[gap]]");
    let read_text = |key| ctx.read_and_record(&mut reader, key).string().unwrap_or_default().to_owned();
    let [id, message, fix] = [ID, MESSAGE, FIX].map(read_text);
    let location = ctx.read_and_record(&mut reader, LOCATION);
    let objects = ctx.read_and_record(&mut reader, OBJECTS).u32(1..=u32::MAX).unwrap_or(0);
    let restricts = ctx.read_and_record(&mut reader, RESTRICTS).items();
    let restricts = restricts.iter().filter_map(Item::string).map(str::to_owned).collect_vec();
    let concerns = ctx.read_and_record(&mut reader, CONCERNS).items();
    let concerns = concerns.iter().filter_map(Item::string).map(str::to_owned).collect_vec();
    let old_id = ctx.read_and_record(&mut reader, OLD_ID).string().map(str::to_owned);
    let content = ctx.read_and_record(&mut reader, CONTENT).string().map(str::to_owned);
    let old_content = ctx.read_and_record(&mut reader, OLD_CONTENT).string().map(str::to_owned);
    reader.finish();
    Gap {
        id,
        message,
        fix,
        location: location.string().map(str::to_owned),
        accepted: false,
        objects,
        restricts,
        concerns,
        old_id,
        content,
        old_content,
        kind: GapKind::Input,
    }
}
