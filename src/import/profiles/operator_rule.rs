//! The settings for replication, operators and eviction webhooks in a profile.

use super::expression::{Expression, ExpressionTemplate};
use super::matcher::{LabelPatterns, parse_glob_patterns};
use super::query::{NamedObjectQueries, ObjectQuery};
use crate::base::Collect;
use crate::config::printed::printed_key;
use crate::config::{CatalogEntry, Diagnostic, Item, Reader, Setting, SettingValues, Value, code};
use crate::import::output::tables::LineValue;
use crate::import::syntax::pattern::GlobPattern;
use crate::world::spec::operator_keys::{
    EVICTION_WEBHOOK_SCHEMA, OPERATOR_SETTINGS_SCHEMA, REPLICATION_SETTINGS_SCHEMA,
};

/// The variables that every `$(...)` expression in a `[[workload]]` table of a profile file may use. The table's
/// `lookup` can define more.
const PREDEFINED_VARIABLES: [&str; 4] = ["instance", "pod", "config", "classes"];
/// Keys of a profile's `[[workload]]` table that are valid only with a `replication` or `evictions` table.
const DEPENDENT_KEYS: [&str; 16] = [
    "group_by",
    "min_members",
    "members",
    "voters",
    "leader_labels",
    "follower_labels",
    "needs_leader_service",
    "resource",
    "lookup",
    "count",
    "pdbs",
    "volumes",
    "operator",
    "known",
    "gap",
    "when",
];

/// How the workloads that a profile's `[[workload]]` table matches replicate data, and how their operator or eviction
/// webhook behaves during a drain.
#[derive(Clone, Debug)]
pub(super) struct ReplicationAndOperatorRule {
    /// Whether the matched workloads replicate data among their pods, as a database cluster does.
    pub(super) is_replicated: bool,
    /// Workloads with the same value of this label form one installation, such as one database cluster. If `None`, each
    /// workload is a separate installation.
    pub(super) group_by_label: Option<String>,
    /// The minimum total pod count for the matched workloads to be recognized as this software.
    pub(super) min_members: u32,
    /// Label patterns that select which of the matched workloads hold data. `None` means all of them.
    pub(super) members: Option<LabelPatterns>,
    /// Pod label patterns that select the workloads whose pods are voting members of the quorum. If `None`, the
    /// workloads that hold data vote.
    pub(super) voters: Option<LabelPatterns>,
    /// The labels that the leader's pod gets at run time. A pod with any one of them is the leader.
    pub(super) leader_labels: Vec<LeaderOrFollowerLabel>,
    pub(super) follower_labels: Vec<LeaderOrFollowerLabel>,
    /// If true, a replicated application is recognized only if a Service selects its leader pod.
    pub(super) needs_leader_service: bool,
    /// Finds the custom resource from which an operator creates the matched workloads.
    pub(super) custom_resource: Option<ObjectQuery>,
    pub(super) lookups: NamedObjectQueries,
    /// Variables that hold the number of the installation's pods with these labels.
    pub(super) counts: Vec<(String, LabelPatterns)>,
    /// Name patterns of the PodDisruptionBudgets that the operator manages, which the `operator.pdb` setting models.
    pub(super) pdb_name_patterns: Vec<ExpressionTemplate>,
    pub(super) storage_provisioner: Option<StorageProvisioner>,
    /// If the workload is an eviction webhook, the label patterns of the pods whose evictions it handles.
    pub(super) eviction_webhook_pods: Option<LabelPatterns>,
    /// The scenario settings to apply: first the unconditional ones, then those of each `[[workload.when]]` table.
    /// Later entries override earlier ones.
    pub(super) conditional_settings: Vec<ConditionalScenarioSettings>,
}

/// A pod label that marks a member of a replicated application as its leader or as a follower.
#[derive(Clone, Debug)]
pub(super) struct LeaderOrFollowerLabel {
    pub(super) key: String,
    pub(super) value: String,
}

/// Recognizes the PersistentVolumeClaims that a storage system provides.
#[derive(Clone, Debug)]
pub(super) struct StorageProvisioner {
    pub(super) provisioner: String,
    /// Name patterns of the StorageClasses that the storage system installs, used if the class is not in the input.
    pub(super) storage_classes: Vec<GlobPattern>,
}

/// Scenario settings for a workload that apply only if all of `conditions` are true.
#[derive(Clone, Debug)]
pub(super) struct ConditionalScenarioSettings {
    pub(super) conditions: Vec<Expression>,
    pub(super) assignments: Vec<ScenarioKeyAssignment>,
    /// The `replication` settings, such as `catch_up`, whose values are fixed by the software's design. Unlike the
    /// others, they are not reported as guesses.
    pub(super) replication_keys_not_guessed: Vec<String>,
    pub(super) unsimulated_feature: Option<UnsimulatedFeatureNote>,
}

/// A scenario key to set for a matched workload, and its value.
#[derive(Clone, Debug)]
pub(super) struct ScenarioKeyAssignment {
    /// The dotted name of the scenario setting to assign, such as `replication.copies`.
    pub(super) key: String,
    pub(super) value: LiteralOrComputedValue,
}

#[derive(Clone, Debug)]
pub(super) enum LiteralOrComputedValue {
    /// A validated literal value.
    Literal(LineValue),
    /// A template with `$(...)` expressions that computes the value from Kubernetes objects. The first two fields are
    /// the schemas of the scenario table and the setting, against which the result is validated.
    Computed(&'static CatalogEntry, &'static Setting, ExpressionTemplate),
}

/// A feature of third-party software that is not simulated, with the message and the suggested fix to report.
#[derive(Clone, Debug)]
pub(super) struct UnsimulatedFeatureNote {
    pub(super) field: String,
    pub(super) message: String,
    pub(super) fix: String,
}

impl ReplicationAndOperatorRule {
    /// Parses the replication and operator settings in a `[[workload]]` table of a profile file. `None` if the table
    /// has neither `replication` nor `evictions`, nor a gap in `when`.
    pub(super) fn parse(reader: &mut Reader<'_>) -> Option<ReplicationAndOperatorRule> {
        let [replicates, evicts] = ["replication", "evictions"].map(|key| reader.optional(key).is_given());
        if !replicates && !evicts && !has_conditional_gap(reader) {
            let items = DEPENDENT_KEYS.map(|key| reader.optional(key));
            for item in items.iter().filter(|item| item.is_given()) {
                item.error(code::MISSING, format!("`{}` needs a `replication` or `evictions` table", item.path()));
            }
            return None;
        }
        let mut names = PREDEFINED_VARIABLES.to_vec();
        let resource = ObjectQuery::parse(&reader.optional("resource"), &names);
        let lookups = NamedObjectQueries::parse(&reader.optional("lookup"), &mut names);
        let counts = reader.optional("count").entries();
        names.extend(counts.iter().map(|(key, _)| key.name.as_str()));
        let counts = counts.iter().filter_map(|(key, item)| Some((key.name.clone(), LabelPatterns::parse(item)?)));
        let mut evictions_of = None;
        let mut cases = vec![ConditionalScenarioSettings::parse(reader, Vec::new(), &names, Some(&mut evictions_of))];
        for mut reader in reader.optional("when").tables() {
            let conditions = parse_string_or_list(&reader.required("if"), |text| Expression::parse(text, &names));
            cases.push(ConditionalScenarioSettings::parse(&mut reader, conditions, &names, None));
            reader.finish();
        }
        let rule = ReplicationAndOperatorRule {
            is_replicated: replicates,
            group_by_label: reader.optional("group_by").string().map(str::to_owned),
            min_members: reader.optional("min_members").u32(1..=u32::MAX).unwrap_or(1),
            members: LabelPatterns::parse(&reader.optional("members")),
            voters: LabelPatterns::parse(&reader.optional("voters")),
            leader_labels: parse_string_or_list(&reader.optional("leader_labels"), LeaderOrFollowerLabel::parse),
            follower_labels: parse_string_or_list(&reader.optional("follower_labels"), LeaderOrFollowerLabel::parse),
            needs_leader_service: reader.optional("needs_leader_service").bool().unwrap_or(false),
            pdb_name_patterns: parse_string_or_list(&reader.optional("pdbs"), |text| {
                ExpressionTemplate::parse(text, &names)
            }),
            storage_provisioner: reader.optional("volumes").table().map(StorageProvisioner::parse),
            custom_resource: resource,
            lookups,
            counts: counts.collect_vec(),
            eviction_webhook_pods: evictions_of,
            conditional_settings: cases,
        };
        rule.check_leader_only_settings(reader);
        Some(rule)
    }

    /// Reports an error if settings that need a leader, such as `switchover`, are used without `leader = true`.
    fn check_leader_only_settings(&self, reader: &Reader<'_>) {
        let sets = |key: &str, is_wanted: &dyn Fn(&LineValue) -> bool| {
            let mut all =
                self.conditional_settings.iter().flat_map(|case| &case.assignments).filter(|it| it.key == key);
            all.any(|it| if let LiteralOrComputedValue::Literal(value) = &it.value { is_wanted(value) } else { true })
        };
        let needs_leader = !self.leader_labels.is_empty()
            || sets("replication.switchover", &|value| value.as_str() != Some("never"))
            || sets("replication.service", &|value| value.as_str() != Some("all"))
            || sets("operator.pdb", &|value| matches!(value.as_str(), Some("by-role" | "leader")));
        if needs_leader && !sets("replication.leader", &LineValue::is_true) {
            let message = "role labels, `switchover`, `service` and a PDB `by-role` need a leader";
            let problem = Diagnostic::error(code::VALUE, message, reader.place_of("replication"));
            reader.problems().report(problem.help("set `leader = true` in the rule's `replication` table"));
        }
    }
}

/// Parses one string or each of a list of strings, and reports the errors.
pub(super) fn parse_string_or_list<T>(item: &Item<'_>, parse: impl Fn(&str) -> Result<T, String>) -> Vec<T> {
    let items = if item.is_string() { vec![item.clone()] } else { item.items() };
    let parsed = |item: &Item<'_>| parse(item.string()?).map_or_else(|problem| item.report_invalid(&problem), Some);
    items.iter().filter_map(parsed).collect_vec()
}

impl LeaderOrFollowerLabel {
    fn parse(text: &str) -> Result<LeaderOrFollowerLabel, String> {
        let (key, value) = text.split_once('=').ok_or("expected a label and its value, such as \"role=leader\"")?;
        Ok(LeaderOrFollowerLabel { key: key.trim().to_owned(), value: value.trim().to_owned() })
    }
}

impl StorageProvisioner {
    fn parse(mut reader: Reader<'_>) -> StorageProvisioner {
        let provisioner = reader.required("provisioner").string().unwrap_or_default().to_owned();
        let classes = parse_glob_patterns(&reader.optional("classes"));
        reader.finish();
        StorageProvisioner { provisioner, storage_classes: classes }
    }
}

impl ConditionalScenarioSettings {
    /// Parses the scenario settings in a `[[workload]]` or `[[workload.when]]` table of a profile file. If
    /// `evictions_of` is given, it receives the label patterns in `evictions.of`, a key that only `[[workload]]` may
    /// have.
    fn parse(
        reader: &mut Reader<'_>,
        conditions: Vec<Expression>,
        variables: &[&str],
        evictions_of: Option<&mut Option<LabelPatterns>>,
    ) -> Self {
        let mut assignments = Vec::new();
        if let Some(table) = reader.optional("replication").table() {
            assignments.extend(parse_assignments(&REPLICATION_SETTINGS_SCHEMA, table, variables));
        }
        if let Some(mut table) = reader.optional("operator").table() {
            for (key, field) in table.optional("fields").entries() {
                let value = LiteralOrComputedValue::Literal(field.string().unwrap_or_default().into());
                let key = format!("operator.fields.{}", printed_key(&key.name));
                assignments.push(ScenarioKeyAssignment { key, value });
            }
            assignments.extend(parse_assignments(&OPERATOR_SETTINGS_SCHEMA, table, variables));
        }
        if let Some(mut table) = reader.optional("evictions").table() {
            if let Some(of) = evictions_of {
                *of = LabelPatterns::parse(&table.required("of"));
            }
            assignments.extend(parse_assignments(&EVICTION_WEBHOOK_SCHEMA, table, variables));
        }
        let replication_keys_not_guessed = parse_string_or_list(&reader.optional("known"), |key| {
            let is_setting = REPLICATION_SETTINGS_SCHEMA.settings.iter().any(|setting| setting.key == key);
            is_setting.then(|| format!("replication.{key}")).ok_or_else(|| format!("`replication` has no key `{key}`"))
        });
        let unsimulated_feature = reader.optional("gap").table().map(|mut table| {
            let texts = ["field", "message", "fix"].map(|key| table.required(key).string().unwrap_or_default());
            table.finish();
            let [field, message, fix] = texts.map(str::to_owned);
            UnsimulatedFeatureNote { field, message, fix }
        });
        Self { conditions, assignments, replication_keys_not_guessed, unsimulated_feature }
    }
}

/// Parses a TOML `table` of scenario settings, whose valid keys are in `entry`. Literals are validated now, and
/// `$(...)` expressions when they are evaluated.
fn parse_assignments(
    entry: &'static CatalogEntry,
    mut table: Reader<'_>,
    variables: &[&str],
) -> Vec<ScenarioKeyAssignment> {
    let (mut assignments, mut literals) = (Vec::new(), Vec::new());
    for setting in entry.settings {
        let item = table.optional(setting.key);
        let value = match item.is_string().then(|| item.string()).flatten().filter(|text| text.contains("$(")) {
            Some(_) => parse_string_or_list(&item, |text| ExpressionTemplate::parse(text, variables))
                .pop()
                .map(|template| LiteralOrComputedValue::Computed(entry, setting, template)),
            None => {
                literals.push(setting.key);
                item.value().map(|value| LiteralOrComputedValue::Literal(value.clone().into()))
            }
        };
        assignments
            .extend(value.map(|value| ScenarioKeyAssignment { key: format!("{}.{}", entry.name, setting.key), value }));
    }
    SettingValues::read_subset(entry, &literals, &mut table);
    table.finish();
    assignments
}

fn has_conditional_gap(reader: &mut Reader<'_>) -> bool {
    let cases = reader.optional("when").value().and_then(Value::as_array).into_iter().flatten();
    cases.filter_map(Value::as_table).any(|case| case.get("gap").is_some())
}
