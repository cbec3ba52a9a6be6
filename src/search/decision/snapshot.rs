//! What a baseline stores of a table's columns without faults.

use serde::{Deserialize, Serialize};

use super::open_harms;
use crate::base::placeholders::skip_nulls;
use crate::base::{Collect, VecMap, VecSet};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::GapKind;
use crate::scenario::guesses::row::Guess;
use crate::search::runs::cases::Condition;
use crate::search::table::harm::{Harm, Key};
use crate::search::table::input::Digest;
use crate::search::table::{Column, Table};

/// An update leaves a stored figure alone unless it has changed by more than this fraction, so that the file's diff
/// shows changes and not noise. An estimate.
pub(super) const NOISE: f64 = 0.25;
/// The kind that stored keys leave out.
const USUAL_KIND: &str = "Deployment";

/// The findings of one plan without faults. `run` and `prove` read and write the same entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(super) model: String,
    /// The number of cases that looked for findings. It also tells how many had each condition.
    pub(super) runs: u64,
    pub(super) etcd_tolerance: Option<i64>,
    /// By [`stored_key`].
    #[serde(deserialize_with = "skip_nulls")]
    pub(super) findings: VecMap<String, Figures>,
    /// The number of objects that each known gap covers, by its id.
    #[serde(default, skip_serializing_if = "VecMap::is_empty", deserialize_with = "skip_nulls")]
    pub(super) gaps: VecMap<String, u32>,
    /// A hash of the input behind a known gap, if it has one, by the gap's id.
    #[serde(default, skip_serializing_if = "VecMap::is_empty", deserialize_with = "skip_nulls")]
    pub(super) gap_contents: VecMap<String, String>,
    /// Whether each guessed topic is open. The others keep their line, so that git merges two updates.
    #[serde(default, skip_serializing_if = "VecMap::is_empty", deserialize_with = "skip_nulls")]
    pub(super) assumed: VecMap<String, bool>,
    /// For each workload, by its name in the scenario, the open topics whose worse value is severe for it.
    #[serde(default, skip_serializing_if = "VecMap::is_empty", deserialize_with = "skip_nulls")]
    pub(super) assumed_for: VecMap<String, VecSet<String>>,
    /// `None` in some entries of earlier releases.
    pub(super) input: Option<Digest>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Figures {
    pub(super) severity: Severity,
    /// The kind of the harmed object. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) kind: Option<String>,
    /// The fraction of the runs that showed the finding.
    pub(super) share: f64,
    /// The conditions under which runs showed it. `None` stands for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seen: Option<VecSet<Condition>>,
    /// The size of the harm. See [`Harm::size`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seconds: Option<f64>,
    /// See [`Table::time_at_risk`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) at_risk_s: Option<f64>,
    /// See [`Table::mean_downtime`]. Releases before model 35 did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) downtime_s: Option<f64>,
    /// Whether a finding with a downtime also interrupts streams.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) cuts_streams: bool,
    /// The causes of a workload's finding. Empty in the files of releases before model 32.
    #[serde(default, skip_serializing_if = "VecSet::is_empty")]
    pub(super) causes: VecSet<String>,
    /// The callers and backends that suffer too, as `NAMESPACE/NAME`.
    #[serde(default, skip_serializing_if = "VecSet::is_empty")]
    pub(super) affects: VecSet<String>,
    /// How far the worst run was beyond a limit that the user states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) excess: Option<u32>,
}

impl Snapshot {
    pub(super) fn open_topics(&self) -> impl Iterator<Item = &String> {
        self.assumed.iter().filter(|(_, is_open)| **is_open).map(|(topic, _)| topic)
    }

    pub(super) fn lists(&self, topic: Guess, workload: &str) -> bool {
        self.assumed_for.get(workload).is_some_and(|topics| topics.contains(topic.id()))
    }

    /// Adds the open topics of `old`, for a result that has not tested them.
    pub(super) fn keep_topics_of(&mut self, old: &Snapshot) {
        self.assumed.extend(old.open_topics().map(|topic| (topic.clone(), true)));
        for (workload, topics) in &old.assumed_for {
            self.assumed_for.entry(workload.clone()).or_default().extend(topics.iter().cloned());
        }
    }

    pub(super) fn new(table: &Table) -> Snapshot {
        let findings = open_harms(table).filter(|harm| !harm.origin.is_under_faults());
        let gaps = table.gaps.iter().filter(|gap| !gap.accepted && gap.is_local());
        Snapshot {
            model: crate::sim::MODEL_VERSION.to_owned(),
            runs: table.totals.cases,
            etcd_tolerance: table.totals.etcd_tolerance,
            findings: findings.map(|harm| (stored_key(&harm.key), Figures::new(harm, table))).collect_map(),
            gaps: gaps.clone().map(|gap| (gap.id.clone(), gap.objects)).collect_map(),
            gap_contents: gaps.filter_map(|gap| Some((gap.id.clone(), gap.content.clone()?))).collect_map(),
            assumed: stored_topics(table),
            assumed_for: topics_by_workload(table),
            input: table.input.as_ref().map(|input| input.digest.clone()),
        }
    }

    /// Takes over the figures of `old` that differ from these only by noise.
    pub(super) fn keep_figures_of(&mut self, old: &Snapshot) {
        if is_close(old.runs as f64, self.runs as f64) {
            self.runs = old.runs;
        }
        for (key, new) in self.findings.iter_mut() {
            let Some(old) = old.findings.get(key).filter(|old| old.kind == new.kind) else { continue };
            if is_close(old.share, new.share) {
                new.share = old.share;
                new.seen = old
                    .seen
                    .as_ref()
                    .zip(new.seen.as_ref())
                    .map(|(old, new)| old.iter().chain(new).copied().collect_set());
            }
            if old.seconds.zip(new.seconds).is_some_and(|(old, new)| is_close(old, new)) {
                new.seconds = old.seconds;
            }
            if old.at_risk_s.zip(new.at_risk_s).is_some_and(|(old, new)| is_close(old, new)) {
                new.at_risk_s = old.at_risk_s;
            }
            if old.downtime_s.zip(new.downtime_s).is_some_and(|(old, new)| is_close(old, new)) {
                new.downtime_s = old.downtime_s;
            }
        }
    }
}

impl Figures {
    pub(super) fn new(harm: &Harm, table: &Table) -> Figures {
        let is_occasional = !harm.origin.is_under_faults() && harm.total_hits() < table.runs_for(harm);
        let share = if is_occasional { harm.total_hits() as f64 / table.runs_for(harm) as f64 } else { 1.0 };
        Figures {
            severity: harm.severity,
            kind: harm.key.row.object().map(|object| object.kind.clone()),
            share: rounded(share),
            seen: is_occasional.then(|| conditions(harm).map(|(condition, _)| condition).collect_set()),
            seconds: harm.size().map(rounded),
            at_risk_s: table.time_at_risk(harm).map(rounded),
            downtime_s: table.mean_downtime(harm).map(rounded),
            cuts_streams: harm.magnitude.cuts_streams && table.mean_downtime(harm).is_some(),
            causes: harm.causes.keys().map(|cause| (*cause).to_owned()).collect_set(),
            affects: harm.affects.clone(),
            excess: harm.excess,
        }
    }

    /// The mean size of the harm here and in `other`: the downtime if both have one, and else the time at risk.
    pub(super) fn sizes_with(&self, other: &Figures) -> Option<(f64, f64)> {
        self.downtime_s.zip(other.downtime_s).or(self.at_risk_s.zip(other.at_risk_s))
    }

    /// Whether no run with this condition showed the finding.
    pub(super) fn lacks(&self, condition: Condition) -> bool {
        self.seen.as_ref().is_some_and(|seen| !seen.contains(&condition))
    }
}

fn stored_topics(table: &Table) -> VecMap<String, bool> {
    let guessed = table.guesses.iter().map(|entry| (entry.topic.id().to_owned(), false));
    let mut topics = guessed.collect_map();
    for gap in &table.open_assumptions {
        // A guess that moves pods can be a follow-up only because it was not tested fully.
        if let GapKind::Assumption { topic, .. } = gap.kind
            && !(gap.is_follow_up() && topic.row().moves_pods)
        {
            topics.insert(topic.id().to_owned(), true);
        }
    }
    topics
}

fn topics_by_workload(table: &Table) -> VecMap<String, VecSet<String>> {
    let mut topics: VecMap<String, VecSet<String>> = VecMap::new();
    for (topic, workloads) in &table.severe_assumptions {
        for workload in workloads {
            topics.entry(workload.clone()).or_default().insert(topic.id().to_owned());
        }
    }
    topics
}

/// The conditions of the cases that showed the harm, each with its number of hits.
pub(super) fn conditions(harm: &Harm) -> impl Iterator<Item = (Condition, u64)> {
    harm.hits.iter().filter_map(|(column, hits)| match column {
        Column::Cases(condition) => Some((*condition, *hits)),
        Column::Seeds | Column::Faults(_) | Column::Assumptions => None,
    })
}

/// Such as `outage:shop/web` for a Deployment, or `outage:shop/redis (StatefulSet)`.
pub(super) fn stored_key(key: &Key) -> String {
    match key.row.object().filter(|object| object.kind != USUAL_KIND) {
        Some(object) => format!("{} ({})", key.name, object.kind),
        None => key.name.clone(),
    }
}

/// The id of the finding that is stored under `key`.
pub(super) fn id_of(key: &str) -> &str {
    key.rsplit_once(" (").map_or(key, |(id, _)| id)
}

/// The object that the finding or flaw with this key harms, as `NAMESPACE/NAME`, or else the invariant.
pub(super) fn subject_of(key: &str) -> &str {
    let id = id_of(key);
    let Some((_, subject)) = id.split_once([':', '/']) else { return id };
    let subject = subject.rsplit_once('/').filter(|(_, last)| last.ends_with("-faults")).map_or(subject, |it| it.0);
    subject.trim_end_matches("/control-plane")
}

fn is_close(old: f64, new: f64) -> bool {
    (new - old).abs() <= old * NOISE
}

/// Rounds to three decimals, which a baseline file stores exactly.
fn rounded(value: f64) -> f64 {
    (value * 1e3).round() / 1e3
}
