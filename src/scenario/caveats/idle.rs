//! The gaps for what a scenario states, and no run tests: a fault that never fires, a setting without effect, and
//! workloads without pods.

use super::gaps::Gap;
use crate::base::{Collect, VecMap};
use crate::config::{Diagnostic, InputLocation, code};
use crate::fault::spec::FaultSpec;
use crate::fault::trigger::Trigger;
use crate::scenario::loading::load::Scenario;

/// Starts the id of a fault's gap. The fault's kind follows.
pub(crate) const FAULT_PREFIX: &str = "fault:";
/// Starts the id of a setting's gap. The setting's path follows.
pub(super) const SETTING_PREFIX: &str = "setting:";
pub(super) const NO_PODS_ID: &str = "no-pods:all";

impl Scenario {
    /// For each scheduled fault, by index, the gap to report if it fires in no run.
    pub(crate) fn fault_gaps(&self) -> VecMap<usize, Gap> {
        let gap = |index: usize, fault: &FaultSpec| {
            let kind = fault.kind.entry.name;
            let message = format!("`fault[{index}]` ({kind}) fired in no run, so it is not tested");
            let fix = "set its `at` to a time or phase that the upgrade reaches, when its target exists";
            self.with_acceptance(Gap::new(format!("{FAULT_PREFIX}{kind}"), message, fix))
        };
        let scheduled = self.faults.iter().enumerate().filter(|(_, fault)| !matches!(fault.trigger, Trigger::Every(_)));
        scheduled.map(|(index, fault)| (index, gap(index, fault))).collect_map()
    }

    /// A gap for each setting that has no effect, or probably not the intended one.
    pub(super) fn setting_gaps(&self) -> Vec<Gap> {
        let gap = |problem: &Diagnostic| {
            let path = self.origin.table.path_at(problem.place)?;
            let fix = problem.help.as_deref().unwrap_or("remove it, or add what it needs");
            let gap = Gap::new(format!("{SETTING_PREFIX}{path}"), problem.message.clone(), fix);
            Some(Gap { location: self.warnings.format_file_and_line(problem.place), ..gap })
        };
        let is_gap = |it: &&Diagnostic| [code::NO_EFFECT, code::MISREAD].contains(&it.code);
        let problems = self.warnings.problems.iter().filter(is_gap);
        problems.filter(|problem| problem.place != InputLocation::Nowhere).filter_map(gap).collect_vec()
    }

    /// Whether there are workloads, and none ever has a pod.
    pub(crate) fn lacks_pods(&self) -> bool {
        let apps = &self.spec.apps;
        let mut workloads = apps.ids().filter(|app| !self.spec.is_template(*app)).peekable();
        let is_empty = |app| apps[app].replicas == 0 && !apps[app].is_daemon() && self.actions_on(app).next().is_none();
        workloads.peek().is_some() && workloads.all(is_empty)
    }

    pub(super) fn no_pods_gap(&self) -> Option<Gap> {
        let message = "every workload has 0 replicas, so no pod is tested";
        let fix = "set the replica counts that you deploy";
        self.lacks_pods().then(|| Gap::new(NO_PODS_ID.to_owned(), message.to_owned(), fix))
    }
}
