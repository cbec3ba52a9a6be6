//! Makes a failing run smaller while it fails in the same way: fewer faults, simpler faults, a smaller cluster and
//! load, rounder times.
//!
//! A smaller run counts only if it is the same problem: it breaks the same law by the same causes, and more so than its
//! faults do in its own cluster on an ordinary day; and without them it holds, as the plan that was asked about does.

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

/// Runs that shrinking may take.
const TRIES: u64 = 600;
/// Events that they may have together: some seconds' work, however large the cluster.
const EVENTS: u64 = 8_000_000;
/// Of more apps than this, many are left out at a time.
const FEW_APPS: usize = 8;

/// Kinds from the simplest to the hardest: one process, one pod, one machine, many.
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

/// A failing run that becomes smaller.
pub(super) struct Shrink<'s> {
    name: String,
    table: Table,
    /// What the program adds to the catalogues, which no table says.
    program: Own,
    seed: u64,
    law: String,
    /// Faults of the scenario itself, which stand before those of the search and are left alone.
    own: usize,
    tries: u64,
    events: u64,
    done: Vec<String>,
    /// How many of these were joined with an earlier one.
    joined: usize,
    /// How most requests of the run that was found are lost, if any are.
    mechanism: Option<String>,
    /// The first and the last link of the chain of causes of that run, without names and times.
    ends: Option<[String; 2]>,
    /// What its faults cost on ordinary days; what it is held to without them, and whether it keeps to that.
    classifier: Option<&'s Classifier>,
    calm: Value,
    holds: bool,
    /// Once it is true, the work stops.
    stop: &'s AtomicBool,
}

/// How most requests of a run are lost.
fn mechanism(outcome: &Outcome) -> Option<String> {
    let mut most: Option<(&String, u64)> = None;
    for (cause, lost) in &outcome.requests.by_cause {
        if most.is_none_or(|(_, least)| *lost > least) {
            most = Some((cause, *lost));
        }
    }
    most.map(|(cause, _)| cause.clone())
}

/// The first and the last link of a chain, without names and times, which have a digit in them, and without the kind of a
/// fault, which stands after a colon: a simpler one may do the same.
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

    /// What a table says, with what the program adds to the catalogues.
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

    /// How many faults of the search are left.
    pub(super) fn faults(&self) -> usize {
        edit::below(&self.table, &keys(&["fault"])).len() - self.own
    }

    fn is_spent(&self) -> bool {
        self.tries >= TRIES || self.events >= EVENTS
    }

    /// Takes note of the run that was found, with its history; its chain of causes, or nothing where it does not fail as it
    /// stands.
    pub(super) fn as_found(&mut self, found: &Finished) -> Option<Vec<String>> {
        (self.tries, self.events) = (1, found.outcome.events);
        (self.mechanism, self.ends) = (mechanism(&found.outcome), ends(&self.chain(found)));
        self.breach(&found.outcome).map(|reason| explain::reason(found, reason))
    }

    /// The chain of causes that led to the breach.
    fn chain(&self, finished: &Finished) -> Vec<String> {
        let told = |reason| explain::lines(&explain::beginning(finished, reason));
        self.breach(&finished.outcome).map(told).unwrap_or_default()
    }

    /// How an outcome breaks the law, if it does.
    fn breach<'o>(&self, outcome: &'o Outcome) -> Option<&'o Reason> {
        outcome.reasons.iter().find(|reason| outcome.verdict == Verdict::Refuted && reason.law == self.law)
    }

    /// Whether that chain begins and ends as the one that was found.
    fn has_same_causes(&mut self, table: &Table) -> Result<bool, Failed> {
        let Ok(plan) = self.plan(table) else { return Ok(false) };
        let watch = Watch { trace: true, stop: Some(self.stop), ..Watch::default() };
        let finished = caught(self.seed, Vec::new, || sim::run(&plan, self.seed, watch))?;
        self.events += finished.outcome.events;
        Ok(ends(&self.chain(&finished)) == self.ends)
    }

    /// Whether the plan meets what is asked of it when none of the search's faults strikes.
    fn holds_without_faults(&mut self, table: &Table) -> Result<bool, Failed> {
        let mut calm = table.clone();
        for fault in edit::below(table, &keys(&["fault"])).iter().skip(self.own).rev() {
            edit::remove(&mut calm, fault);
        }
        edit::set(&mut calm, "objective", self.calm.clone());
        Ok(self.outcome(&calm)?.is_some_and(|outcome| outcome.verdict == Verdict::Holds))
    }

    /// Whether the run still refutes the plan when it is compared with control runs of the smaller cluster.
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

    /// Whether an outcome loses requests as the run that was found does; of laws that are not about requests, always.
    fn loses_alike(&self, outcome: &Outcome) -> bool {
        !matches!(self.law.as_str(), laws::NO_LOSS | laws::NO_EXPOSURE)
            || self.mechanism.is_none()
            || mechanism(outcome) == self.mechanism
    }

    /// The outcome of a run, if it has one: what is tried may be no scenario, or have no healthy cluster, or show a defect
    /// of ours, and then it is no smaller run of the same kind.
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

    /// The outcome, if this run breaks the law, and by the same mechanism.
    fn fails(&mut self, table: &Table) -> Result<Option<Outcome>, Failed> {
        let outcome = self.outcome(table)?;
        Ok(outcome.filter(|outcome| self.breaks(outcome) && self.loses_alike(outcome)))
    }

    /// Whether the law is kept when any one of the search's faults is left out: not broken by any mechanism.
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

    /// Takes a smaller run if it fails in the same way.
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

    /// A value that was made smaller more than once is told once, beside what it was at first.
    fn join_last(&mut self, key: &str) {
        let Some((last, before)) = self.done.split_last() else { return };
        let Some(place) = before.iter().position(|what| what.starts_with(key)) else { return };
        let first = before[place].split(INSTEAD_OF).last().unwrap_or_default();
        let size = last.split(INSTEAD_OF).next().unwrap_or_default();
        self.done[place] = format!("{size}{INSTEAD_OF}{first}");
        self.done.pop();
        self.joined += 1;
    }

    /// Everything, until nothing becomes smaller.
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
            // Here a fault may be what it takes or not; that is the question.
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

    /// The faults of the search.
    fn places(&self) -> Vec<Vec<Step>> {
        edit::below(&self.table, &keys(&["fault"])).split_off(self.own)
    }

    fn simpler_faults(&mut self) -> Result<(), Failed> {
        for fault in self.places() {
            let Some(kind) = self.text_at(&fault, "kind") else { continue };
            // Nobody has said what is simpler than a program's own kind.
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

    /// Leaves out half of the apps at a time, then a quarter, and so on, while they are many.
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
        // Without a fault, sizes are the plan itself: of one replica, say, everybody knows that it is one too few.
        if self.faults() == 0 {
            return Ok(());
        }
        for pool in edit::below(&self.table, &keys(&["node_pool"])) {
            self.fewer(&[pool, keys(&["count"])].concat())?;
        }
        for app in edit::below(&self.table, &keys(&["app"])) {
            self.fewer(&[app, keys(&["replicas"])].concat())?;
        }
        // A law about voters is about how many there are.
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

    /// A smaller count at this path: 1, 2, 3, half.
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

    /// Moments of faults in whole minutes, or tens of seconds, or seconds.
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

    /// An app without a preStop hook, which refuses requests when it is drained, and a worker that loses its power.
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
