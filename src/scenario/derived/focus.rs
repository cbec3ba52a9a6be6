//! `cluster.focus`: a scenario with all its nodes and its strategy, but only the workloads that a question is about.
//!
//! A focus must give the same run whether it is applied before or after the other conditions, because a search applies
//! it first, and a replay last.

use std::sync::Arc;

use crate::base::words::counted;
use crate::base::{Collect, Id, IdSet, IdVec, VecSet};
use crate::config::printed::printed_value;
use crate::config::{Item, Reader, Value};

use crate::scenario::caveats::gaps::Gap;
use crate::scenario::defaults::stress::FOCUS;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::load::{Scenario, insert_or_replace_key};

use crate::scenario::settings::section::resolve_name;
use crate::scenario::workload::objects::ObjectName;
use crate::world::ids::AppId;
use crate::world::spec::Spec;

#[derive(Clone, Debug)]
pub(in crate::scenario) struct Focus {
    subjects: VecSet<AppId>,
    /// The subjects, and the workloads that are simulated for their sake.
    kept: IdSet<AppId>,
    /// The cluster before the others were left out.
    whole: Arc<Spec>,
}

/// The line of the resolved scenario. [`read`] checks the names once the workloads are known.
pub(in crate::scenario) fn toml_line(cluster: &mut Reader<'_>) -> Option<String> {
    let names = cluster.get(FOCUS).value()?;
    Some(format!("{} = {}", FOCUS.name, printed_value(names)))
}

/// Reads `cluster.focus`. A workload goes by its name, by `NAMESPACE/NAME`, or by the table whose `count` creates it.
pub(in crate::scenario) fn read(
    ctx: &ReadContext<'_>,
    cluster: &Item<'_>,
    spec: &Spec,
    objects: &IdVec<AppId, ObjectName>,
) -> Option<VecSet<AppId>> {
    cluster.value()?.as_table()?.get(FOCUS.name)?;
    let mut reader = cluster.table()?;
    let list = reader.get(FOCUS);
    reader.abandon();
    let qualified = objects.iter().map(ObjectName::qualified).collect_vec();
    let mut subjects = VecSet::new();
    for item in list.items() {
        let Some(name) = item.string() else { continue };
        let is_named = |app: &AppId| {
            let own = spec.apps[*app].name.as_str();
            own == name || qualified[app.index()] == name || spec.counted.group_of(own) == Some(name)
        };
        let named = spec.apps.ids().filter(is_named).collect_vec();
        if named.is_empty() {
            resolve_name(ctx.problems, &item, name, "workload", spec.apps.iter().map(|app| app.name.as_str()));
        }
        subjects.extend(named);
    }
    Some(subjects)
}

impl Scenario {
    /// A copy that runs as with [`Scenario::focus_override`], but keeps the hash and the gaps.
    pub(crate) fn focused(&self, subjects: &VecSet<AppId>) -> Scenario {
        let mut scenario = self.clone();
        let cluster = scenario.origin.table.ensure_table("cluster");
        insert_or_replace_key(cluster, FOCUS.name, self.focus_value(subjects));
        scenario.apply_focus(subjects.clone());
        scenario
    }

    /// The `--set` argument that states this focus.
    pub(crate) fn focus_override(&self, subjects: &VecSet<AppId>) -> String {
        format!("cluster.{}={}", FOCUS.name, printed_value(&self.focus_value(subjects)))
    }

    /// A workload that a runbook creates is unknown when the key is first read, so it is a subject without a mention.
    fn focus_value(&self, subjects: &VecSet<AppId>) -> Value {
        let existing = subjects.iter().filter(|app| !self.spec.revisions.absent.contains(*app));
        Value::array(existing.map(|app| &self.spec.apps[*app].name))
    }

    /// A copy with all its workloads.
    pub(crate) fn unfocused(&self) -> Scenario {
        let Some(focus) = &self.focus else { return self.clone() };
        Scenario { spec: Arc::clone(&focus.whole), focus: None, ..self.clone() }
    }

    pub(crate) const fn has_focus(&self) -> bool {
        self.focus.is_some()
    }

    /// Whether the workload is outside the focus. It may still be simulated, but without all its clients.
    pub(crate) fn is_out_of_focus(&self, app: AppId) -> bool {
        self.focus.as_ref().is_some_and(|focus| !focus.subjects.contains(&app))
    }

    /// Whether the focus has left out the workload's pods.
    pub(crate) fn omits(&self, app: AppId) -> bool {
        self.focus.as_ref().is_some_and(|focus| !focus.kept.contains(app))
    }

    /// Applies the focus that the scenario states. What it leaves untested is a gap.
    pub(in crate::scenario) fn state_focus(&mut self, subjects: VecSet<AppId>) {
        self.apply_focus(subjects);
        let is_untested = |app: &AppId| self.is_out_of_focus(*app) && !self.spec.is_template(*app);
        let untested = self.spec.apps.ids().filter(is_untested).count() as u64;
        if untested > 0 {
            let message = format!("`cluster.focus` leaves {} untested", counted(untested, "workload"));
            let gap = Gap::new("setting:cluster.focus".to_owned(), message, "remove that key");
            self.gaps.push(self.with_acceptance(gap));
        }
    }

    fn apply_focus(&mut self, mut subjects: VecSet<AppId>) {
        subjects.extend(self.spec.revisions.absent.iter().copied());
        let kept = self.spec.surroundings(&subjects, &self.named_workloads());
        let whole = Arc::clone(&self.spec);
        Arc::make_mut(&mut self.spec).keep_only(&kept);
        self.focus = Some(Arc::new(Focus { subjects, kept, whole }));
    }

    /// The workloads that a fault, a rollout, a command or an invariant refers to.
    fn named_workloads(&self) -> VecSet<AppId> {
        let watch = self.watch();
        let commands = self.runbook().into_iter().flat_map(|runbook| &runbook.steps);
        let is_separator = |c: char| !c.is_alphanumeric() && c != '-' && c != '.';
        let words = commands.flat_map(|step| step.text.split(is_separator)).collect_set();
        let is_named = |app: &AppId| {
            let is_mentioned = words.contains(self.workload_object_name(*app).name.as_str());
            watch.contains(*app) || is_mentioned || self.actions_on(*app).next().is_some()
        };
        let mut named = self.spec.apps.ids().filter(is_named).collect_set();
        named.extend(self.faults.iter().filter_map(|fault| fault.target.workload()));
        named.extend(self.plan.rollouts.iter().map(|rollout| rollout.request.app));
        named
    }
}
