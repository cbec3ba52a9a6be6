//! What runs have shown of the invariants that a user states.

use serde::{Deserialize, Serialize};

use super::replay::Replay;
use crate::base::words::format_duration;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::config::Value;
use crate::config::printed::printed_value;
use crate::observe::ObservedEvent;
use crate::observe::own::blind_spots::BlindSpot;
use crate::observe::own::condition::When;
use crate::observe::own::limit::{Limit, Side, claim_key};
use crate::observe::own::lookups::Watch;
use crate::observe::own::measure::{Measure, Target};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::Scenario;
use crate::world::ids::AppId;

/// The result of an entry of `[invariant]`, or of a program's [`Invariant`](crate::Invariant), over all runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct InvariantResult {
    /// The invariant's name.
    pub name: String,
    /// Whether the runs have tested it, and none has violated it. An accepted violation counts too.
    pub holds: bool,
    /// Whether the runs covered the whole upgrade. False if a blocked drain, a gap or an unfinished search could hide
    /// a worse value, or if a measure could not see what it counts.
    pub complete: bool,
    /// The name of the measure. Null for a program's condition, like `worst`, `limit` and `zone`.
    pub measure: Option<&'static str>,
    /// The highest value of any run for a `max`, or the lowest for a `min`. A value that violates its limit comes first.
    pub worst: Option<u64>,
    /// The limit that applied to the worst value, as a count.
    pub limit: Option<u64>,
    /// The workload or node pool that had the worst value, or with `for` the longest stretch. For an invariant about
    /// each node or pod, the one with the longest stretch. Null for the whole cluster.
    pub object: Option<String>,
    /// The zone that had it, if the limit applies in each.
    pub zone: Option<String>,
    /// When the worst value or the violation occurred, in seconds since the start of the run. If an invariant with a
    /// duration holds, when its longest stretch began.
    pub at_s: Option<f64>,
    /// With `for`, `recovers_within` or a violated `for_each_node` or `for_each_pod`, the longest stretch of any run in
    /// which the invariant was not met, in seconds. One that outlasts its run counts until the run's end. Otherwise null.
    #[serde(default)]
    pub longest_s: Option<f64>,
    /// The command that repeats the run of `at_s`. Null for `advise` and `compare`.
    #[cfg_attr(feature = "cli", schemars(with = "Option<String>"))]
    pub replay: Option<Replay>,
    /// Reasons to doubt the result, such as an unknown name in a program's condition, or a guess that decides it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    #[serde(skip)]
    pub(crate) standing: Standing,
    /// The worst value and its limit in words. Empty if there is none.
    #[serde(skip)]
    pub(crate) summary: String,
}

/// How an invariant fared in a run. Of several runs, the last variant in this order counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standing {
    /// The run ended before the invariant could be judged.
    #[default]
    Untested,
    /// The condition of `sometimes` was never true.
    Unreached,
    Kept,
    Violated,
}

/// The worst that some runs did to one invariant. Certificates store it, so it has no wording.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Margin {
    pub(crate) standing: Standing,
    pub(crate) extreme: Option<Extreme>,
    pub(crate) at_ns: Option<u64>,
    pub(crate) seed: u64,
    #[serde(default, skip_serializing_if = "Stress::is_none")]
    pub(crate) stress: Stress,
    /// The faults that a proof added, each as an inline table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) faults: Vec<String>,
    /// Only for an invariant with a duration. The other fields describe the run of this stretch, except for `extreme`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) longest: Option<Longest>,
    /// Whether a run ended within a stretch that could still have become too long.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_cut_short: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) blind_spot: Option<BlindSpot>,
    /// The node or pod for which a program's condition was false the longest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) offender: Option<String>,
}

/// The longest stretch in which an invariant was not met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Longest {
    pub(crate) nanos: u64,
    /// Its worst reading. `None` for a program's condition, or if there was no stretch.
    pub(crate) peak: Option<Extreme>,
}

/// The worst reading of a limit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Extreme {
    /// Greater is worse.
    pub(crate) rank: i64,
    pub(crate) value: u32,
    pub(crate) limit: Option<u32>,
    pub(crate) object: Option<String>,
    pub(crate) zone: Option<String>,
}

impl Margin {
    fn badness(&self) -> (Standing, Option<u64>, Option<i64>) {
        // With a duration, `extreme` can be that of another run, which would make the order of merges matter.
        match &self.longest {
            Some(longest) if longest.nanos > 0 => (self.standing, Some(longest.nanos), None),
            Some(_) | None => (self.standing, None, self.rank()),
        }
    }

    fn rank(&self) -> Option<i64> {
        self.extreme.as_ref().map(|extreme| extreme.rank)
    }

    /// Adds what counts even from a milder run.
    fn absorb(&mut self, milder: &Margin) {
        self.is_cut_short |= milder.is_cut_short;
        self.blind_spot = self.blind_spot.or(milder.blind_spot);
        if self.longest.is_some() && milder.extreme > self.extreme {
            self.extreme.clone_from(&milder.extreme);
        }
    }

    fn peak(&self) -> Option<&Extreme> {
        self.longest.as_ref()?.peak.as_ref()
    }

    fn longest_s(&self) -> Option<f64> {
        self.longest.as_ref().map(|longest| Span::nanos(longest.nanos).as_secs_f64())
    }

    /// The worst value or the longest stretch, and its limit. `limit` is `None` for a program's condition.
    fn summary(&self, limit: Option<&Limit>) -> Option<String> {
        let length = self.longest_s().map(format_duration);
        let Some(limit) = limit else { return length.map(|length| format!("false for {length}")) };
        if let Some((peak, grace)) = self.peak().zip(limit.grace) {
            let state = match limit.lapse {
                Some(lapse) => format!("{} {}", peak.object.as_ref()?, lapse.status.phrase()),
                None => format!("{} {}", limit.side.beyond(), peak.describe(limit.measure, peak.limit?)),
            };
            return Some(format!("{} with {state} ({} allowed)", length?, format_duration(grace.as_secs_f64())));
        }
        let extreme = self.extreme.as_ref()?;
        if let Some(lapse) = limit.lapse {
            let lapsed = extreme.object.as_ref().filter(|_| extreme.value == lapse.value(true));
            let subject = lapsed.cloned().unwrap_or_else(|| format!("no {}", lapse.kind.noun()));
            return Some(format!("{subject} {}", lapse.status.phrase()));
        }
        let bound = extreme.limit.map(|bound| format!(" ({} {bound})", limit.side.key())).unwrap_or_default();
        Some(extreme.describe(limit.measure, extreme.value) + &bound)
    }

    fn replay(&self, scenario: &Scenario, overrides: &[String]) -> Replay {
        let mut overrides = [overrides, &self.stress.overrides()].concat();
        if !self.faults.is_empty() {
            let own = scenario.origin.table.get("fault").and_then(Value::as_array).into_iter().flatten();
            let faults = own.map(printed_value).chain(self.faults.iter().cloned()).collect_vec();
            overrides.push(format!("fault=[{}]", faults.join(", ")));
            overrides.extend(scenario.bound_overrides(self.faults.len() as u32));
        }
        Replay::new(self.seed, &overrides)
    }
}

impl Extreme {
    fn describe(&self, measure: Measure, value: u32) -> String {
        let link = if measure == Measure::PodsPerNode { "for" } else { "of" };
        let object = self.object.as_ref().map(|object| format!(" {link} {object}")).unwrap_or_default();
        let zone = self.zone.as_ref().map(|zone| format!(" in {zone}")).unwrap_or_default();
        format!("{}{object}{zone}", measure.phrase(value))
    }
}

/// The margin of each invariant, by its name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Margins(pub(crate) VecMap<String, Margin>);

impl Margins {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps the worse margin, or the earlier of two equal ones.
    pub(crate) fn insert(&mut self, name: &str, margin: &Margin) {
        let Some(known) = self.0.get_mut(name) else { return drop(self.0.insert(name.to_owned(), margin.clone())) };
        if margin.badness() > known.badness() {
            let milder = std::mem::replace(known, margin.clone());
            known.absorb(&milder);
        } else {
            known.absorb(margin);
        }
    }

    pub(crate) fn add(&mut self, other: &Margins) {
        other.0.iter().for_each(|(name, margin)| self.insert(name, margin));
    }

    /// Marks the margins of one run as found under `stress`.
    pub(crate) fn under(mut self, stress: Stress) -> Margins {
        self.0.values_mut().for_each(|margin| margin.stress = stress);
        self
    }

    /// The invariants that are neither violated nor shown to hold, each with a sentence that says why.
    pub(crate) fn unproven(&self) -> impl Iterator<Item = (&str, String)> {
        self.0.iter().filter_map(|(name, margin)| {
            let why = match margin.standing {
                Standing::Unreached => format!("custom invariant `{name}` was never satisfied, so no run exercised it"),
                Standing::Kept => format!("invariant `{name}` {}", margin.blind_spot?.describe()),
                Standing::Untested | Standing::Violated => return None,
            };
            Some((name.as_str(), why))
        })
    }

    /// The names of the invariants that hold.
    pub(crate) fn kept(&self) -> VecSet<String> {
        self.0
            .iter()
            .filter(|(_, margin)| margin.standing == Standing::Kept)
            .map(|(name, _)| name.clone())
            .collect_set()
    }

    /// `overrides` turn the user's input into `scenario`.
    pub(crate) fn results(&self, scenario: &Scenario, overrides: &[String], complete: bool) -> Vec<InvariantResult> {
        let mut results = Vec::new();
        for (name, margin) in &self.0 {
            let limit = scenario.criteria.invariants.find(name);
            let extreme = margin.extreme.as_ref();
            let place = margin.peak().or(extreme);
            results.push(InvariantResult {
                name: name.clone(),
                holds: margin.standing == Standing::Kept,
                complete: complete && !margin.is_cut_short && margin.blind_spot.is_none(),
                measure: limit.map(|limit| limit.measure.name()),
                worst: extreme.map(|extreme| extreme.value.into()),
                limit: extreme.and_then(|extreme| extreme.limit).map(u64::from),
                object: place.and_then(|place| place.object.clone()).or(margin.offender.clone()),
                zone: place.and_then(|place| place.zone.clone()),
                at_s: margin.at_ns.map(|at| Span::nanos(at).as_secs_f64()),
                longest_s: margin.longest_s(),
                replay: Some(margin.replay(scenario, overrides)),
                warnings: warnings(name, margin, scenario),
                standing: margin.standing,
                summary: margin.summary(limit).unwrap_or_default(),
            });
        }
        results
    }
}

fn warnings(name: &str, margin: &Margin, scenario: &Scenario) -> Vec<String> {
    let mut warnings = Vec::new();
    let is_eventual = scenario.own.invariants().iter().any(|it| it.name() == name && it.when == When::Eventually);
    if is_eventual && margin.at_ns == Some(0) {
        warnings.push("it was already true before the upgrade; `Invariant::at_end` requires a recovery".to_owned());
    }
    warnings
}

/// An invariant together with one of the objects to which it applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Claim {
    pub(crate) name: String,
    pub(crate) target: Target,
    /// The target's name. Empty for the cluster.
    pub(crate) label: String,
}

impl Claim {
    /// `NAME`, or `NAME@OBJECT`, which follows `violation:` in `accept` and in a baseline.
    pub(crate) fn key(&self) -> String {
        claim_key(&self.name, &self.label)
    }
}

/// The first violation of a claim in a run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Breach {
    pub(crate) claim: Claim,
    /// `None` for a program's condition.
    pub(crate) measure: Option<Measure>,
    /// The object's worst value in the run, and its limit. With `for`, only a value that lasted as long counts.
    pub(crate) worst: Option<[u32; 2]>,
    /// The longest stretch, if the invariant has a duration.
    pub(crate) longest: Option<Span>,
    pub(crate) at_s: f64,
    /// `None` if no event caused it, as when it was there before the upgrade.
    pub(crate) cause: Option<ObservedEvent>,
    /// The name of the node on which that event took place.
    pub(crate) node: Option<String>,
    /// The values and the time, without the object.
    pub(crate) problem: String,
    /// The workloads whose Ready or serving pods the invariant counts.
    pub(crate) counted: Vec<AppId>,
    /// Sentences on the pods that were missing, on why it lasted, and on the fault that it followed. Only the breach
    /// of a finding has them, because they need a trace.
    pub(crate) circumstances: Option<String>,
    pub(crate) is_accepted: bool,
}

impl Breach {
    /// Whether a program's closure was violated, and not a limit.
    pub(crate) const fn is_of_closure(&self) -> bool {
        self.measure.is_none()
    }

    /// How far the worst value is beyond its limit.
    pub(crate) fn excess(&self) -> Option<u32> {
        self.worst.map(|[value, limit]| value.abs_diff(limit))
    }
}

/// What one run has shown of the invariants.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Stated {
    pub(crate) margins: Margins,
    /// In time order for each invariant.
    pub(crate) breaches: Vec<Breach>,
    pub(crate) watch: Watch,
}

impl Stated {
    /// The breaches of this invariant that refute the plan.
    pub(crate) fn open<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Breach> {
        self.breaches.iter().filter(move |breach| breach.claim.name == name && !breach.is_accepted)
    }
}

/// The course of a limit's measure, for the object that came closest to it.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub(crate) name: String,
    pub(crate) measure: Measure,
    /// The object and its zone.
    pub(crate) subject: String,
    pub(crate) side: Side,
    pub(crate) is_at_end: bool,
    pub(crate) grace: Option<Span>,
    /// The start and the end of each violation, in seconds.
    pub(crate) violations: Vec<(f64, f64)>,
    /// From each time in seconds on, the value and its limit.
    pub(crate) steps: Vec<(f64, (u32, Option<u32>))>,
}
