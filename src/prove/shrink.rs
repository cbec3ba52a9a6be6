//! Minimizes a failing run: fewer and simpler faults, a smaller cluster, less load and rounder times.
//!
//! A smaller run is accepted only if it shows the same problem. It must violate the same invariant through the same
//! causes, and do more harm than its faults do without an upgrade. If the original holds without the faults, so must
//! the smaller run.

use std::sync::atomic::{AtomicBool, Ordering};

use super::batch::{Failed, caught};
use super::classify::Classifier;
use super::edit::{self, Step, keys};
use super::explain;
use crate::base::{Id, Time};
use crate::config::{Table, Value, ValueKind};
use crate::fault::CATALOG;
use crate::observe::laws;
use crate::scenario::{self, Own, Refused, Scenario};
use crate::sim::outcome::{Reason, Verdict};
use crate::sim::{self, Finished, Outcome, Watch};

/// Separates the new value from the old one in the description of a shrinking step.
const INSTEAD_OF: &str = " instead of ";

/// The most runs that minimization may take.
const TRIES: u64 = 600;
/// The most simulation events over all minimization runs. This is a few seconds of work, whatever the cluster's size.
const EVENTS: u64 = 8_000_000;
/// Above this number of workloads, minimization removes them in chunks rather than one by one.
const FEW_APPS: usize = 8;

/// Fault kinds from the smallest blast radius to the largest: a process, a pod, a node, a zone.
const SIMPLER: [&str; 12] = [
    "etcd-member-stop",
    "api-server-crash",
    "controller-manager-crash",
    "scheduler-crash",
    "pod-crash",
    "pod-delete",
    "sandbox-crash",
    "kubelet-restart",
    "kube-proxy-restart",
    "node-link-cut",
    "node-power-off",
    "zone-outage",
];

/// The state of minimizing a failing run.
pub(super) struct Shrink<'s> {
    name: String,
    table: Table,
    /// The custom invariants, strategies and fault kinds, which are not in the TOML table.
    program: Own,
    seed: u64,
    law: String,
    /// The number of faults in the original scenario. They precede the proof's faults and are never changed.
    own: usize,
    tries: u64,
    events: u64,
    done: Vec<String>,
    /// The number of steps in `done` that were merged into an earlier step.
    joined: usize,
    /// The most common cause of lost requests in the original failing run, if it lost any.
    mechanism: Option<String>,
    /// The first and last line of the original run's causal chain, without names and times.
    ends: Option<[String; 2]>,
    /// Compares runs with control runs (same faults, no upgrade). `calm` is the fault-free objective, and `holds` is
    /// whether the original scenario meets that objective.
    classifier: Option<&'s Classifier>,
    calm: Value,
    holds: bool,
    /// The cancellation flag.
    stop: &'s AtomicBool,
}

/// The cause of most of the lost requests in a run.
fn mechanism(outcome: &Outcome) -> Option<String> {
    let mut most: Option<(&String, u64)> = None;
    for (cause, lost) in &outcome.requests.by_cause {
        if most.is_none_or(|(_, least)| *lost > least) {
            most = Some((cause, *lost));
        }
    }
    most.map(|(cause, _)| cause.clone())
}

/// The first and last line of a causal chain, normalized for comparison. Drops words with digits (names and times) and
/// the fault kind after a colon, because a simpler fault may have the same effect.
fn ends(chain: &[String]) -> Option<[String; 2]> {
    let plain = |line: &String| {
        let told = line.split(':').next().unwrap_or_default();
        let words = told.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
        words.collect::<Vec<_>>().join(" ")
    };
    Some([plain(chain.first()?), plain(chain.last()?)])
}

impl<'s> Shrink<'s> {
    pub(super) fn new(
        plan: (&str, &Own),
        table: Table,
        (seed, law): (u64, &str),
        (own, (classifier, calm)): (usize, (Option<&'s Classifier>, Value)),
        stop: &'s AtomicBool,
    ) -> Shrink<'s> {
        Shrink {
            name: plan.0.to_owned(),
            table,
            program: plan.1.clone(),
            seed,
            law: law.to_owned(),
            own,
            tries: 0,
            events: 0,
            done: Vec::new(),
            joined: 0,
            mechanism: None,
            ends: None,
            classifier,
            calm,
            holds: false,
            stop,
        }
    }

    /// Parses a table as a scenario, with the custom extensions.
    pub(super) fn plan(&self, table: &Table) -> Result<Scenario, Refused> {
        scenario::from_table(&self.name, table.clone(), &self.program)
    }

    pub(super) const fn table(&self) -> &Table {
        &self.table
    }

    pub(super) const fn seed(&self) -> u64 {
        self.seed
    }

    pub(super) fn done(&self) -> &[String] {
        &self.done
    }

    pub(super) const fn tries(&self) -> u64 {
        self.tries
    }

    /// The number of faults that the proof injected and that are still present.
    pub(super) fn faults(&self) -> usize {
        edit::below(&self.table, &keys(&["fault"])).len() - self.own
    }

    fn is_spent(&self) -> bool {
        self.tries >= TRIES || self.events >= EVENTS
    }

    /// Records the original failing run, which must have a trace. Returns its causal chain, or `None` if it does not
    /// violate the invariant.
    pub(super) fn as_found(&mut self, found: &Finished) -> Option<Vec<String>> {
        (self.tries, self.events) = (1, found.outcome.events);
        (self.mechanism, self.ends) = (mechanism(&found.outcome), ends(&self.chain(found)));
        self.breach(&found.outcome).map(|reason| explain::reason(found, reason))
    }

    /// The causal chain that led to the violation.
    fn chain(&self, finished: &Finished) -> Vec<String> {
        let told = |reason| explain::lines(&explain::beginning(finished, reason));
        self.breach(&finished.outcome).map(told).unwrap_or_default()
    }

    /// The violation of the invariant being minimized, if the outcome has one.
    fn breach<'o>(&self, outcome: &'o Outcome) -> Option<&'o Reason> {
        outcome.reasons.iter().find(|reason| outcome.verdict == Verdict::Refuted && reason.law == self.law)
    }

    /// Whether the candidate's causal chain starts and ends like that of the original run.
    fn has_same_causes(&mut self, table: &Table) -> Result<bool, Failed> {
        let Ok(plan) = self.plan(table) else { return Ok(false) };
        let watch = Watch { trace: true, stop: Some(self.stop), ..Watch::default() };
        let finished = caught(self.seed, Vec::new, || sim::run(&plan, self.seed, watch))?;
        self.events += finished.outcome.events;
        Ok(ends(&self.chain(&finished)) == self.ends)
    }

    /// Whether the candidate meets the fault-free objective once the proof's faults are removed.
    fn holds_without_faults(&mut self, table: &Table) -> Result<bool, Failed> {
        let mut calm = table.clone();
        for fault in edit::below(table, &keys(&["fault"])).iter().skip(self.own).rev() {
            edit::remove(&mut calm, fault);
        }
        edit::set(&mut calm, "objective", self.calm.clone());
        Ok(self.outcome(&calm)?.is_some_and(|outcome| outcome.verdict == Verdict::Holds))
    }

    /// Whether the run still refutes the plan when it is compared with the same faults in the smaller cluster without
    /// an upgrade.
    fn is_beyond_ordinary(&self, table: &Table, outcome: &Outcome) -> Result<bool, Failed> {
        let (Some(classifier), Ok(plan)) = (self.classifier, self.plan(table)) else { return Ok(true) };
        let injected = |index: usize| {
            let injection = outcome.impact.injections.iter().find(|(fault, _)| fault.index() == index);
            injection.map_or(Time::ZERO, |(_, at)| *at)
        };
        let faults: Vec<_> =
            plan.faults.iter().enumerate().skip(self.own).map(|(index, fault)| (fault, injected(index))).collect();
        let mut outcome = outcome.clone();
        let classifier = classifier.for_smaller(&plan);
        caught(self.seed, Vec::new, || classifier.classify(&mut outcome, &faults, self.stop))?;
        Ok(self.breaks(&outcome))
    }

    /// Whether the main loss cause equals that of the original run. Always true for invariants that are not about
    /// requests.
    fn loses_alike(&self, outcome: &Outcome) -> bool {
        !matches!(self.law.as_str(), laws::NO_LOSS | laws::NO_EXPOSURE)
            || self.mechanism.is_none()
            || mechanism(outcome) == self.mechanism
    }

    /// Simulates a candidate. Returns `None` if it is invalid, never becomes healthy or hits a simulator error.
    fn outcome(&mut self, table: &Table) -> Result<Option<Outcome>, Failed> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(Failed::Stopped);
        }
        self.tries += 1;
        let Ok(plan) = self.plan(table) else { return Ok(None) };
        let watch = Watch { stop: Some(self.stop), ..Watch::default() };
        match caught(self.seed, Vec::new, || sim::run(&plan, self.seed, watch)) {
            Ok(finished) => {
                self.events += finished.outcome.events;
                Ok(Some(finished.outcome))
            }
            Err(Failed::Stopped) => Err(Failed::Stopped),
            Err(_) => Ok(None),
        }
    }

    fn breaks(&self, outcome: &Outcome) -> bool {
        self.breach(outcome).is_some()
    }

    /// The candidate's outcome, if it violates the same invariant with the same main loss cause.
    fn fails(&mut self, table: &Table) -> Result<Option<Outcome>, Failed> {
        let outcome = self.outcome(table)?;
        Ok(outcome.filter(|outcome| self.breaks(outcome) && self.loses_alike(outcome)))
    }

    /// Whether every injected fault is necessary: if any one fault is removed, the invariant holds.
    fn needs_its_faults(&mut self, table: &Table) -> Result<bool, Failed> {
        let faults = edit::below(table, &keys(&["fault"]));
        for fault in &faults[self.own.min(faults.len())..] {
            let mut without = table.clone();
            edit::remove(&mut without, fault);
            let outcome = self.outcome(&without)?;
            if outcome.is_none_or(|outcome| self.breaks(&outcome)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adopts the candidate if it fails in the same way, and returns whether it did.
    fn take(&mut self, table: Table, what: String) -> Result<bool, Failed> {
        if self.is_spent() {
            return Ok(false);
        }
        let Some(outcome) = self.fails(&table)? else { return Ok(false) };
        let is_same = self.needs_its_faults(&table)?
            && (!self.holds || self.faults() == 0 || self.holds_without_faults(&table)?)
            && self.is_beyond_ordinary(&table, &outcome)?
            && self.has_same_causes(&table)?;
        if !is_same {
            return Ok(false);
        }
        self.table = table;
        self.done.push(what);
        Ok(true)
    }

    /// Merges the last step into an earlier one for the same key, so that only the original and final values are
    /// reported.
    fn join_last(&mut self, key: &str) {
        let Some((last, before)) = self.done.split_last() else { return };
        let Some(place) = before.iter().position(|what| what.starts_with(key)) else { return };
        let first = before[place].split(INSTEAD_OF).last().unwrap_or_default();
        let size = last.split(INSTEAD_OF).next().unwrap_or_default();
        self.done[place] = format!("{size}{INSTEAD_OF}{first}");
        self.done.pop();
        self.joined += 1;
    }

    /// Applies all minimization passes until none makes progress or the budget is spent.
    pub(super) fn all(&mut self) -> Result<(), Failed> {
        if self.is_spent() {
            return Ok(());
        }
        self.holds = self.faults() > 0 && self.holds_without_faults(&self.table.clone())?;
        self.fewer_faults()?;
        self.far_fewer_apps()?;
        self.simpler_faults()?;
        loop {
            let before = self.done.len() + self.joined;
            self.smaller_cluster()?;
            self.smaller_load()?;
            if self.done.len() + self.joined == before || self.is_spent() {
                break;
            }
        }
        self.rounder_times()
    }

    fn fewer_faults(&mut self) -> Result<(), Failed> {
        let mut index = self.own;
        while self.faults() > 0 && index < self.own + self.faults() {
            let mut table = self.table.clone();
            edit::remove(&mut table, &[keys(&["fault"]), vec![Step::Index(index)]].concat());
            // `take` would require every remaining fault to be necessary, which this pass has yet to establish.
            if let Some(outcome) = self.fails(&table)?
                && (self.faults() > 1 || !self.holds)
                && self.is_beyond_ordinary(&table, &outcome)?
            {
                self.table = table;
                self.done.push("removed an unnecessary fault".to_owned());
            } else {
                index += 1;
            }
        }
        Ok(())
    }

    /// The table paths of the faults that the proof injected.
    fn places(&self) -> Vec<Vec<Step>> {
        edit::below(&self.table, &keys(&["fault"])).split_off(self.own)
    }

    fn simpler_faults(&mut self) -> Result<(), Failed> {
        for fault in self.places() {
            let Some(kind) = self.text_at(&fault, "kind") else { continue };
            // Custom fault kinds have no known simpler kind.
            if !CATALOG.iter().any(|known| known.entry.name == kind) {
                continue;
            }
            let rank = SIMPLER.iter().position(|simpler| *simpler == kind).unwrap_or(SIMPLER.len());
            for simpler in &SIMPLER[..rank] {
                let mut table = self.table.clone();
                edit::set_in(&mut table, &fault, "kind", edit::text(simpler));
                if self.take(table, format!("{simpler} instead of {kind}"))? {
                    break;
                }
            }
        }
        Ok(())
    }

    /// While there are many workloads, tries to remove half of them at a time, then a quarter, and so on.
    fn far_fewer_apps(&mut self) -> Result<(), Failed> {
        let apps = |table: &Table| edit::below(table, &keys(&["app"]));
        let (all, told) = (apps(&self.table).len(), self.done.len());
        let mut size = all.div_ceil(2);
        while size > 1 && apps(&self.table).len() > FEW_APPS {
            for some in apps(&self.table).rchunks(size) {
                let mut table = self.table.clone();
                some.iter().for_each(|app| _ = edit::remove(&mut table, app));
                let what = format!("removed {} of {all} workloads", all - apps(&table).len());
                if self.take(table, what)? {
                    self.done.drain(told..self.done.len() - 1);
                }
            }
            size = size.div_ceil(2);
        }
        Ok(())
    }

    fn smaller_cluster(&mut self) -> Result<(), Failed> {
        for path in edit::below(&self.table, &keys(&["app"])).into_iter().rev() {
            self.without(&path)?;
        }
        for path in edit::below(&self.table, &keys(&["node_pool"])).into_iter().rev() {
            self.without(&path)?;
        }
        // Without an injected fault, keep the sizes: shrinking to one replica, for example, would fail for a trivial
        // reason.
        if self.faults() == 0 {
            return Ok(());
        }
        for pool in edit::below(&self.table, &keys(&["node_pool"])) {
            self.fewer(&[pool, keys(&["count"])].concat())?;
        }
        for app in edit::below(&self.table, &keys(&["app"])) {
            self.fewer(&[app, keys(&["replicas"])].concat())?;
        }
        // A quorum violation depends on the number of etcd members, so keep that number.
        if self.law != laws::ETCD_QUORUM {
            self.fewer(&keys(&["cluster", "control_plane", "replicas"]))?;
        }
        Ok(())
    }

    fn smaller_load(&mut self) -> Result<(), Failed> {
        for app in edit::below(&self.table, &keys(&["app"])) {
            let groups = [app, keys(&["traffic"])].concat();
            for path in edit::below(&self.table, &groups).into_iter().rev() {
                self.without(&path)?;
            }
            for group in edit::below(&self.table, &groups) {
                self.fewer(&[group, keys(&["rps"])].concat())?;
            }
        }
        Ok(())
    }

    fn without(&mut self, path: &[Step]) -> Result<(), Failed> {
        let mut table = self.table.clone();
        if edit::remove(&mut table, path) {
            self.take(table, format!("removed {}", edit::written(path)))?;
        }
        Ok(())
    }

    /// Tries to lower the count at this path to 1, 2, 3 or half its value.
    fn fewer(&mut self, path: &[Step]) -> Result<(), Failed> {
        let mut table = self.table.clone();
        let Some(Value { kind: ValueKind::Integer(now), .. }) = edit::at(&mut table, path) else { return Ok(()) };
        let now = *now;
        let mut sizes = vec![1, 2, 3, now / 2];
        sizes.retain(|size| (1..now).contains(size));
        sizes.sort_unstable();
        sizes.dedup();
        for size in sizes {
            let mut table = self.table.clone();
            if let Some(value) = edit::at(&mut table, path) {
                value.kind = ValueKind::Integer(size);
            }
            let key = format!("{} = ", edit::written(path));
            if self.take(table, format!("{key}{size}{INSTEAD_OF}{now}"))? {
                self.join_last(&key);
                break;
            }
        }
        Ok(())
    }

    fn text_at(&self, path: &[Step], key: &str) -> Option<String> {
        let mut table = self.table.clone();
        match &edit::at(&mut table, &[path.to_vec(), keys(&[key])].concat())?.kind {
            ValueKind::String(text) => Some(text.clone()),
            _ => None,
        }
    }

    /// Tries to round each fault's time to whole minutes, tens of seconds, seconds or tenths of a second.
    fn rounder_times(&mut self) -> Result<(), Failed> {
        const UNITS: [u64; 4] = [60_000, 10_000, 1_000, 100];
        for fault in self.places() {
            for key in ["offset", "at"] {
                let Some(text) = self.text_at(&fault, key) else { continue };
                let Ok(span) = crate::config::quantity::span(&text) else { continue };
                let millis = span.as_nanos() / 1_000_000;
                let rounds = UNITS.iter().flat_map(|unit| [millis / unit * unit, millis.div_ceil(*unit) * unit]);
                for rounder in rounds.filter(|rounder| *rounder != millis) {
                    let mut table = self.table.clone();
                    let moment = crate::base::Span::millis(rounder).to_string();
                    match (key, rounder) {
                        ("offset", 0) => edit::remove(&mut table, &[fault.clone(), keys(&[key])].concat()),
                        _ => edit::set_in(&mut table, &fault, key, edit::text(&moment)),
                    };
                    if self.take(table, format!("{key} = {moment} instead of {text}"))? {
                        break;
                    }
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A workload without a preStop hook, which refuses requests when drained, and a worker that loses power.
    const EXPOSED: &str = r#"schema = 1
name = "exposed"
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[[node_pool]]
name = "workers"
count = 3
[[node_pool]]
name = "clients"
count = 1
upgrade = false
runs_apps = false
[app.web]
replicas = 2
pdb = { max_unavailable = 1 }
[app.web.traffic.new]
from = "pool:clients"
rps = 50
[strategy]
name = "kops-1.15"
[[fault]]
kind = "node-power-off"
target = "workers-2"
at = "workers-1:gate"
"#;

    fn table() -> Table {
        scenario::parse("exposed.toml", EXPOSED, &[], None).unwrap_or_else(|refused| panic!("{refused}")).table
    }

    #[test]
    fn a_fault_without_which_the_law_breaks_in_another_way_is_not_what_it_takes() {
        let stop = AtomicBool::new(false);
        let table = table();
        let mut shrink = Shrink::new(
            ("exposed", &Own::new()),
            table.clone(),
            (1, "no-exposure"),
            (0, (None, edit::table(vec![]))),
            &stop,
        );
        let found = sim::run(&shrink.plan(&table).expect("it is valid"), 1, Watch::default()).expect("it runs");
        assert!(shrink.as_found(&found).is_some());
        let mut calm = table.clone();
        edit::remove(&mut calm, &keys(&["fault"]));
        let with = shrink.outcome(&table).expect("it runs").and_then(|outcome| mechanism(&outcome));
        let without = shrink.outcome(&calm).expect("it runs").and_then(|outcome| mechanism(&outcome));
        assert!(without.is_some() && with != without, "with {with:?}, without {without:?}");
        assert!(!shrink.needs_its_faults(&table).expect("it runs"));
    }

    #[test]
    fn it_stops_when_it_is_told_to() {
        let stop = AtomicBool::new(true);
        let mut shrink =
            Shrink::new(("exposed", &Own::new()), table(), (1, "no-exposure"), (0, (None, edit::table(vec![]))), &stop);
        assert!(matches!(shrink.all(), Err(Failed::Stopped)));
    }
}
