//! The harmed cells of the table: what is harmed, how badly, and in which columns.

use super::Column;
use super::sample::Case;
use super::series::Series;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::observe::invariants;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::guesses::row::Guess;
use crate::scenario::workload::objects::ObjectName;
use crate::search::fault_harm::risk::Risk;
use crate::search::fault_harm::violations::HarmMetric;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::Breach;
use crate::sim::result::magnitude::Magnitude;

/// What can be harmed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    /// A workload, or another object that a pre-flight rule checks.
    Object(ObjectName),
    ControlPlane,
    /// The upgrade as a whole.
    Procedure,
}

impl Row {
    fn of_invariant(name: &str) -> Row {
        if [invariants::ETCD_QUORUM, invariants::API_PATH].contains(&name) { Row::ControlPlane } else { Row::Procedure }
    }

    pub(crate) const fn object(&self) -> Option<&ObjectName> {
        match self {
            Row::Object(object) => Some(object),
            Row::ControlPlane | Row::Procedure => None,
        }
    }
}

/// Identifies harm across runs and inputs. It does not depend on any other workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) row: Row,
    /// The kind of harm with the object's namespace and name, such as `outage:shop/web` or `total-outage/shop/web`.
    pub(crate) name: String,
    /// A workload can stay within its own limit in some runs, and exceed it in others.
    pub(crate) is_accepted: bool,
}

impl Key {
    pub(crate) fn of_finding(finding: &Finding) -> Key {
        let row = match finding.has_object() {
            true => Row::Object(finding.object.clone()),
            false => Row::of_invariant(&finding.invariant),
        };
        // `Finding::accepted` is also set for a warning that the user has not accepted.
        let is_open_warning = finding.severity == Severity::Warning && finding.is_tolerated;
        Key { row, name: finding.key(), is_accepted: finding.accepted && !is_open_warning }
    }

    pub(crate) fn of_flaw(flaw: &Risk) -> Key {
        match &flaw.object {
            Some(object) => {
                Key { row: Row::Object(object.clone()), name: flaw.id_for(&object.qualified()), is_accepted: false }
            }
            None => Key { row: Row::of_invariant(&flaw.worst.invariant), name: flaw.id.clone(), is_accepted: false },
        }
    }
}

/// How harm was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// In a run without faults.
    Run,
    /// By a pre-flight rule.
    Preflight,
    /// Avoidable harm from faults.
    Flaw,
    /// Unavoidable harm from faults.
    ResidualRisk,
}

impl Origin {
    pub(in crate::search) const fn is_under_faults(self) -> bool {
        matches!(self, Origin::Flaw | Origin::ResidualRisk)
    }
}

/// One kind of harm to one row, in all columns that show it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Harm {
    pub(crate) key: Key,
    /// The id that reports print. Two objects can share it.
    pub(crate) id: String,
    /// The ids under which a baseline without keys may have the harm, the likeliest first.
    pub(in crate::search) old_ids: Vec<String>,
    pub(crate) origin: Origin,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
    /// The harmed workload's name in the scenario.
    pub(crate) workload: Option<String>,
    /// The number of runs that showed the harm, by column.
    pub(in crate::search) hits: VecMap<Column, u64>,
    /// Whether only sampling shows the harm, so that a search can miss it.
    pub(in crate::search) is_sampled: bool,
    /// Whether its runs are those of a focus.
    pub(in crate::search) is_focused: bool,
    /// Whether clients are known to tolerate the harm.
    is_tolerated: bool,
    /// Whether the workload's PodDisruptionBudget was violated in a run with the harm.
    pub(in crate::search) violates_pdb: bool,
    /// The callers and backends that suffer too, as `NAMESPACE/NAME`.
    pub(in crate::search) affects: VecSet<String>,
    /// The number of runs that showed each cause of a workload's finding.
    pub(crate) causes: VecMap<&'static str, u64>,
    /// The workload's time at risk, summed over the measured runs, in seconds.
    pub(super) at_risk_s: f64,
    /// The finding's downtime, summed over the measured runs, in seconds.
    pub(super) downtime_s: f64,
    /// The longest downtime in any run. `None` if the harm fails no requests.
    pub(super) worst_downtime_s: Option<f64>,
    /// Its downtime in each run without faults that showed it.
    pub(super) series: Series,
    /// The worst of all runs.
    pub(crate) magnitude: Magnitude,
    /// The case that shows the harm with the fewest conditions.
    pub(in crate::search) mildest: Case,
    /// The conditions that all runs with the harm had.
    pub(super) needs: Stress,
    /// The duration of the harm in each measured run or, under faults, in the worst run. In seconds.
    sizes: Vec<f64>,
    /// Whether the harm violates an invariant that the user states.
    pub(crate) is_stated: bool,
    pub(in crate::search) is_of_tasks: bool,
    /// How far the worst measured run was beyond such a limit.
    pub(in crate::search) excess: Option<u32>,
    /// The guesses whose better value may remove the harm. Empty if some run has it without any of them.
    pub(super) suspects: VecSet<Guess>,
    /// The guesses, none of them accepted, whose better values do remove it.
    pub(in crate::search) rests_on: Vec<Guess>,
}

impl Harm {
    /// The harm in one run, without its size.
    pub(super) fn of_finding(finding: &Finding, column: Column, case: Case) -> Harm {
        Harm {
            key: Key::of_finding(finding),
            id: finding.id.clone(),
            old_ids: vec![finding.id.clone()],
            origin: if finding.is_preflight() { Origin::Preflight } else { Origin::Run },
            severity: finding.severity,
            summary: finding.problem.clone(),
            workload: finding.workload.clone(),
            hits: VecMap::from([(column, 1)]),
            is_sampled: !finding.is_preflight(),
            is_focused: false,
            is_tolerated: finding.is_tolerated,
            violates_pdb: finding.violates_pdb,
            affects: finding.affects.iter().cloned().collect_set(),
            causes: finding.causes.iter().map(|cause| (*cause, 1)).collect_map(),
            at_risk_s: 0.0,
            downtime_s: 0.0,
            worst_downtime_s: finding.downtime_s,
            series: Series::of(case, Span::from_secs_f64(finding.downtime_s.unwrap_or_default())),
            magnitude: finding.magnitude.clone(),
            mildest: case,
            needs: case.stress,
            sizes: Vec::new(),
            is_stated: finding.breach.is_some(),
            is_of_tasks: finding.is_of_tasks(),
            excess: None,
            suspects: finding.suspects.iter().copied().collect_set(),
            rests_on: Vec::new(),
        }
    }

    pub(super) fn with_size(self, finding: &Finding) -> Harm {
        let excess = finding.breach.as_ref().and_then(Breach::excess);
        let downtime_s = finding.downtime_s.unwrap_or_default();
        Harm { sizes: vec![finding.size_s], at_risk_s: finding.at_risk_s, downtime_s, excess, ..self }
    }

    /// `is_accepted` says that the flaw is within the risk budget.
    pub(crate) fn of_flaw(flaw: &Risk, is_accepted: bool) -> Harm {
        let key = Key { is_accepted, ..Key::of_flaw(flaw) };
        let mut harm = Harm::of_risk(flaw, key, Origin::Flaw);
        if let (Some(workload), Some(object)) = (&flaw.worst.workload, &flaw.object) {
            // The import puts the namespace in front of a name that another workload has too.
            let prefixed = object.qualified().replace('/', "-");
            harm.old_ids = [workload, &object.name, &prefixed].map(|name| flaw.id_for(name)).to_vec();
            if object.namespace.is_some() {
                harm.summary = format!("{} ({object})", flaw.title);
            }
        }
        harm
    }

    /// A residual risk belongs to the control plane, whose failovers cause it. Within the risk budget it is a warning.
    pub(crate) fn of_residual_risk(risk: &Risk, is_within_budget: bool) -> Harm {
        let key = Key { row: Row::ControlPlane, name: risk.id.clone(), is_accepted: false };
        let harm = Harm::of_risk(risk, key, Origin::ResidualRisk);
        Harm { severity: if is_within_budget { Severity::Warning } else { harm.severity }, ..harm }
    }

    fn of_risk(risk: &Risk, key: Key, origin: Origin) -> Harm {
        let hits = risk.by_fault.iter().map(|fault| fault.runs).sum();
        Harm {
            key,
            id: risk.id.clone(),
            old_ids: vec![risk.id.clone()],
            origin,
            severity: severity_of(risk),
            summary: risk.title.clone(),
            workload: risk.worst.workload.clone(),
            hits: VecMap::from([(Column::Faults(risk.faults), hits)]),
            is_sampled: risk.needs_sampling,
            is_focused: false,
            is_tolerated: false,
            violates_pdb: false,
            affects: VecSet::new(),
            causes: VecMap::new(),
            at_risk_s: 0.0,
            downtime_s: 0.0,
            worst_downtime_s: None,
            series: Series::default(),
            magnitude: Magnitude::default(),
            mildest: Case { stress: risk.example.stress, seed: risk.example.seed },
            needs: risk.example.stress,
            sizes: vec![risk.worst.harm_s],
            is_stated: risk.example.reading.is_some(),
            is_of_tasks: false,
            excess: risk.example.excess(),
            suspects: VecSet::new(),
            rests_on: Vec::new(),
        }
    }

    /// Whether most of its mean size rests on the extreme of `stop_delay`.
    pub(in crate::search) fn needs_abrupt_stop(&self) -> bool {
        self.series.needs_abrupt_stop()
    }

    /// The conditions that all its runs had, without a shuffled order that a few runs may share by chance.
    pub(super) fn known_needs(&self) -> Stress {
        /// Half of the seeds are shuffled, so the chance that this many hits are all among them is 3%.
        const MIN_SHUFFLED_HITS: u64 = 5;
        if self.needs.shuffle_order && self.total_hits() < MIN_SHUFFLED_HITS { Stress::NONE } else { self.needs }
    }

    pub(super) fn merge(&mut self, other: Harm) {
        for (column, hits) in other.hits {
            *self.hits.entry(column).or_default() += hits;
        }
        self.mildest = self.mildest.min(other.mildest);
        self.needs = self.needs.and(other.needs);
        self.violates_pdb |= other.violates_pdb;
        self.affects.extend(other.affects);
        for (cause, hits) in other.causes {
            *self.causes.entry(cause).or_default() += hits;
        }
        self.at_risk_s += other.at_risk_s;
        self.downtime_s += other.downtime_s;
        if other.worst_downtime_s > self.worst_downtime_s {
            self.magnitude.repeats = other.magnitude.repeats;
        }
        self.worst_downtime_s = self.worst_downtime_s.into_iter().chain(other.worst_downtime_s).reduce(f64::max);
        self.series.merge(other.series);
        self.magnitude.raise(other.magnitude);
        self.sizes.extend(other.sizes);
        self.excess = self.excess.max(other.excess);
        match self.suspects.is_empty() || other.suspects.is_empty() {
            true => self.suspects = VecSet::new(),
            false => self.suspects.extend(other.suspects),
        }
    }

    /// Whether the harm is certain and clients notice it, so that it refutes the plan unless it is accepted.
    pub(in crate::search) fn is_real(&self) -> bool {
        self.severity != Severity::Warning && !self.is_tolerated
    }

    /// Whether the harm refutes the plan.
    pub(in crate::search) fn is_open(&self) -> bool {
        self.is_real() && !self.key.is_accepted
    }

    /// Whether the harm refutes the plan only if a guess is right.
    pub(in crate::search) fn is_doubted(&self) -> bool {
        self.is_open() && !self.rests_on.is_empty()
    }

    /// The number of faults that it takes.
    pub(crate) fn faults(&self) -> u32 {
        self.hits.keys().map(|column| column.faults()).min().unwrap_or(0)
    }

    pub(in crate::search) fn total_hits(&self) -> u64 {
        self.hits.values().sum()
    }

    /// The mean duration in seconds. `None` if the harm has none, or no measured run showed it.
    pub(crate) fn size(&self) -> Option<f64> {
        let total: f64 = self.sizes.iter().sum();
        (total > 0.0).then(|| total / self.sizes.len() as f64)
    }
}

fn severity_of(risk: &Risk) -> Severity {
    match risk.worst.measure {
        HarmMetric::TimeAtRisk => Severity::Errors,
        HarmMetric::TotalOutage => Severity::Outage,
        HarmMetric::Invariant => match risk.worst.invariant.as_str() {
            invariants::ETCD_QUORUM | invariants::APP_QUORUM | invariants::API_PATH | invariants::AVAILABILITY => {
                Severity::Outage
            }
            invariants::COMPLETION => Severity::Blocks,
            invariants::NO_LOSS | invariants::NO_EXPOSURE => Severity::Errors,
            _ => Severity::Violation,
        },
    }
}
