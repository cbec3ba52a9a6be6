//! The table by workload, as results list it.

use super::Table;
use super::harm::Harm;
use super::sample::Case;
use crate::base::{Collect, DynSort, Span, VecMap};
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::sim::result::downtime::{Downtime, Usage};
use crate::sim::result::replay::Replay;
use crate::sim::result::status::{Workload, WorkloadStatus, WorstRun};
use crate::sim::result::trigger::Trigger;
use crate::world::ids::AppId;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct WorkloadRow {
    pub(super) app: AppId,
    pub(super) object: ObjectName,
    group: Option<String>,
    has_clients: bool,
    /// Whether `cluster.focus` leaves it out.
    is_out_of_focus: bool,
    /// Whether some of its clients send requests, and do not only hold streams.
    has_requests: bool,
    /// The workload and the proxies that its requests pass, each with its name in the scenario.
    path: Vec<(ObjectName, String)>,
    /// Whether it served all requests in each run that completed.
    pub(super) is_clean: bool,
}

impl WorkloadRow {
    pub(super) fn all(scenario: &Scenario) -> Vec<WorkloadRow> {
        let served = scenario.served_workloads();
        let senders = scenario.spec.groups.iter().filter(|group| !group.has_streams());
        let requested = senders.flat_map(|group| [Some(group.app), group.via]).flatten().collect_set();
        let proxies = scenario.spec.groups.iter().filter_map(|group| Some((group.app, group.via?))).collect_set();
        let mut paths = scenario.spec.apps.ids().map(|app| (app, vec![app])).collect_map();
        proxies.iter().for_each(|(app, proxy)| paths.entry(*app).or_default().push(*proxy));
        let named = |app: &AppId| (scenario.workload_object_name(*app).clone(), scenario.spec.apps[*app].name.clone());
        let mut rows = Vec::new();
        for app in scenario.spec.apps.ids().filter(|app| !scenario.spec.is_template(*app)) {
            let object = scenario.workload_object_name(app).clone();
            let group = scenario.workload_group(app);
            let path = paths[&app].iter().map(named).collect_vec();
            let has_clients = served.contains(&app);
            let has_requests = requested.contains(&app);
            let is_out_of_focus = scenario.is_out_of_focus(app);
            rows.push(WorkloadRow {
                app,
                object,
                group,
                has_clients,
                is_out_of_focus,
                has_requests,
                path,
                is_clean: true,
            });
        }
        rows
    }
}

impl Table {
    /// The result of each workload, in the scenario's order.
    pub(crate) fn workloads(&self) -> Vec<Workload> {
        let mut harms: VecMap<&ObjectName, Vec<&Harm>> = VecMap::new();
        for harm in self.harms() {
            if let Some(object) = harm.key.row.object() {
                harms.entry(object).or_default().push(harm);
            }
        }
        let mut indirect: VecMap<&String, Vec<&Harm>> = VecMap::new();
        for harm in self.harms() {
            harm.affects.iter().for_each(|name| indirect.entry(name).or_default().push(harm));
        }
        let mut workloads = Vec::new();
        for row in &self.workloads {
            let mut own = harms.get(&row.object).cloned().unwrap_or_default();
            own.dyn_sort_by_key(|harm| (harm.severity, harm.id.clone()));
            let mut findings = own.iter().map(|harm| harm.id.clone()).collect_vec();
            findings.dedup();
            own.extend(indirect.get(&row.object.qualified()).into_iter().flatten());
            let status = self.status(row, &own);
            workloads.push(Workload {
                id: row.object.to_string(),
                object: row.object.clone(),
                group: row.group.clone(),
                status,
                downtime_s: self.downtime(row),
                worst_run: self.worst_run(row.app),
                findings,
            });
        }
        workloads
    }

    /// Like [`Table::workloads`], for a scenario that no command line names.
    pub(crate) fn workloads_without_replays(&self) -> Vec<Workload> {
        self.workloads().into_iter().map(|workload| Workload { worst_run: None, ..workload }).collect_vec()
    }

    fn worst_run(&self, app: AppId) -> Option<WorstRun> {
        let source = self.worst_source(app);
        let case = source.downtimes.suffered.get(&app)?.worst_case;
        let overrides = [&*self.pins, &source.overrides, &case.stress.overrides()].concat();
        Some(WorstRun { conditions: case.stress.names(), replay: Replay::new(case.seed, &overrides) })
    }

    /// The most downtime that the workload's clients had in any run.
    pub(crate) fn worst_downtime(&self, app: AppId) -> Span {
        self.downtimes.suffered.get(&app).map_or(Span::ZERO, |series| series.worst)
    }

    /// Counts a further seed towards the workload's worst downtime.
    pub(crate) fn raise_downtime(&mut self, app: AppId, case: Case, downtime: Span) {
        self.downtimes.suffered.entry(app).or_default().raise(case, downtime);
    }

    /// The seeds of the workloads' worst runs.
    pub(crate) fn worst_seeds(&self) -> impl Iterator<Item = u64> {
        self.downtimes.suffered.values().map(|series| series.worst_case.seed)
    }

    /// What it takes to come close to the downtime of `usage`.
    pub(in crate::search) fn usage_trigger(&self, usage: &Usage) -> Option<Trigger> {
        let app = self.workloads.iter().find(|row| row.object == usage.workload)?.app;
        let series = match usage.is_caller {
            true => self.downtimes.with_calls.get(&usage.workload)?,
            false => self.downtimes.suffered.get(&app)?,
        };
        self.worst_trigger(series, app)
    }

    fn downtime(&self, row: &WorkloadRow) -> Option<Downtime> {
        let is_measured = row.has_requests && self.totals.cases > 0;
        self.worst_source(row.app)
            .downtimes
            .suffered(row.app)
            .or(is_measured.then_some(Downtime { usual: 0.0, worst: 0.0 }))
    }

    fn status(&self, row: &WorkloadRow, harms: &[&Harm]) -> WorkloadStatus {
        let harms = harms.iter().filter(|harm| harm.is_real()).collect_vec();
        if harms.iter().any(|harm| !harm.key.is_accepted) {
            WorkloadStatus::Harmed
        } else if !self.is_tested(row) {
            WorkloadStatus::NotTested
        } else if !harms.is_empty() || row.has_clients && !row.is_clean {
            WorkloadStatus::Accepted
        } else if row.has_clients {
            WorkloadStatus::Safe
        } else {
            WorkloadStatus::NoClients
        }
    }

    fn is_tested(&self, row: &WorkloadRow) -> bool {
        let is_on_path = |gap: &Gap| row.path.iter().any(|(object, name)| gap.is_about(object, name));
        let has_gap = self.gaps.iter().any(|gap| !gap.accepted && is_on_path(gap));
        self.is_covered() && !has_gap && !row.is_out_of_focus
    }
}
