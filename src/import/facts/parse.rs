//! Parses a facts file, and reports all its errors at once.

use super::{
    CallerOverrides, ContainerFacts, FactsFile, StatedInvariant, UserAcceptedFinding, WorkloadOverrides, WorkloadRef,
};
use crate::base::{Collect, Span};
use crate::config::quantity::{MAX_DURATION, is_label};
use crate::config::{Diagnostic, Diagnostics, FileKind, InputLocation, Item, Key, Reader, SourceId, Sources, code};
use crate::import::message::UnusableInput;
use crate::import::output::tables::{Origin, TomlLine};
use crate::import::syntax::tree::Location;
use crate::observe::invariants;
use crate::world::spec::needs::NeedStep;
use crate::world::spec::operator_keys::{self, REPLICATION_SETTINGS_SCHEMA};
use crate::world::spec::role::WorkloadRole;

pub(super) const FACTS_SCHEMA_VERSION: u32 = 1;
const FACTS: FileKind = FileKind {
    name: "a facts file",
    tables: &["workload", "accept", "objective", "invariant", "cluster", "pool"],
    help: "pass a TOML file as described in `rollproof guide facts`",
};
/// The value with which a user disables a limit on the upgrade, such as its maximum duration.
pub(super) const UNLIMITED: &str = "any";

/// The type of value that a key accepts in the facts file (user-supplied workload settings).
#[derive(Clone, Copy, Debug)]
pub(super) enum SettingValueType {
    Choice(&'static [&'static str]),
    Role,
    Bool,
    Rate,
    Ratio,
    Count {
        max: u64,
    },
    Duration {
        min: Span,
    },
    Distribution,
    Invariants,
    /// A number of requests, or a percentage of them.
    Requests,
    /// A value of the inner type, or [`UNLIMITED`] for no limit.
    OrUnlimited(&'static SettingValueType),
}

const DURATION_TYPE: SettingValueType = SettingValueType::Duration { min: Span::ZERO };
const POSITIVE_DURATION_SETTING_TYPE: SettingValueType = SettingValueType::Duration { min: Span::millis(1) };
const COUNT_LIMIT_TYPE: SettingValueType =
    SettingValueType::OrUnlimited(&SettingValueType::Count { max: i64::MAX as u64 });
const ON_SIGTERM_TYPE: SettingValueType = SettingValueType::Choice(&["exit", "close-idle", "drain", "ignore"]);

pub(super) const WORKLOAD_KEY_TYPES: &[(&str, SettingValueType)] = &[
    ("role", SettingValueType::Role),
    ("start_up", SettingValueType::Distribution),
    ("on_sigterm", ON_SIGTERM_TYPE),
    ("shutdown_timeout", DURATION_TYPE),
    ("lameduck", DURATION_TYPE),
    ("task_time", DURATION_TYPE),
    ("pre_stop", DURATION_TYPE),
    ("has_sleep", SettingValueType::Bool),
    ("probed", SettingValueType::Bool),
    ("latency", SettingValueType::Distribution),
    ("image_pull", SettingValueType::Distribution),
    ("max_downtime", DURATION_TYPE),
    ("max_exposed", DURATION_TYPE),
    ("cpu_time", SettingValueType::Duration { min: Span::nanos(1) }),
    ("shared_claim", SettingValueType::Bool),
    ("spare_copies", SettingValueType::Bool),
    ("native_sidecar", SettingValueType::Bool),
    ("max_unavailable", SettingValueType::Count { max: u32::MAX as u64 }),
];
pub(super) const CONTAINER_SETTING_TYPES: &[(&str, SettingValueType)] = &[
    ("needed", SettingValueType::Bool),
    ("probed", SettingValueType::Bool),
    ("start_up", SettingValueType::Distribution),
    ("on_sigterm", ON_SIGTERM_TYPE),
    ("shutdown_timeout", DURATION_TYPE),
    ("pre_stop", DURATION_TYPE),
    ("has_sleep", SettingValueType::Bool),
];
pub(super) const CLIENT_SETTING_TYPES: &[(&str, SettingValueType)] = &[
    ("rps", SettingValueType::Rate),
    ("connections", SettingValueType::Choice(&["new", "keep-alive", "kept-alive"])),
    ("idempotent", SettingValueType::Bool),
    ("retries", SettingValueType::Count { max: 100 }),
    ("timeout", POSITIVE_DURATION_SETTING_TYPE),
];
/// The presets and keys of a scenario's `load_balancer`. A test compares them with the scenario's schema.
const BALANCER_PRESETS: &[&str] = &[
    "elb-classic",
    "nlb",
    "nlb-local",
    "nlb-ip",
    "alb",
    "alb-ip",
    "google",
    "google-local",
    "google-http",
    "azure",
    "azure-http",
    "haproxy",
    "generic",
];
pub(super) const BALANCER_KEY_TYPES: &[(&str, SettingValueType)] = &[
    ("preset", SettingValueType::Choice(BALANCER_PRESETS)),
    ("external_traffic_policy", SettingValueType::Choice(&["Cluster", "Local"])),
    ("interval", POSITIVE_DURATION_SETTING_TYPE),
    ("timeout", POSITIVE_DURATION_SETTING_TYPE),
    ("unhealthy_threshold", SettingValueType::Count { max: 100 }),
    ("healthy_threshold", SettingValueType::Count { max: 100 }),
    ("propagation", SettingValueType::Distribution),
    ("deregistration", SettingValueType::Distribution),
    ("registration", SettingValueType::Distribution),
    ("to_pods", SettingValueType::Bool),
    ("per_request", SettingValueType::Bool),
    ("next_tries", SettingValueType::Count { max: 100 }),
    ("connect_timeout", POSITIVE_DURATION_SETTING_TYPE),
    ("fail_open", SettingValueType::Bool),
    ("on_deregistered", SettingValueType::Choice(&["keep", "cut"])),
    ("draining", DURATION_TYPE),
    ("on_down", SettingValueType::Choice(&["keep", "cut"])),
    ("readiness_gate", SettingValueType::Bool),
];
pub(super) const OBJECTIVE_KEY_TYPES: &[(&str, SettingValueType)] = &[
    ("completion", SettingValueType::Choice(&["must-complete", "may-stop-safely"])),
    ("max_lost", SettingValueType::OrUnlimited(&SettingValueType::Requests)),
    ("max_exposed", SettingValueType::OrUnlimited(&DURATION_TYPE)),
    ("quorum_breaks", COUNT_LIMIT_TYPE),
    ("max_api_gap", SettingValueType::OrUnlimited(&DURATION_TYPE)),
    ("max_api_degraded", SettingValueType::OrUnlimited(&DURATION_TYPE)),
    ("laws", SettingValueType::Invariants),
];
/// The keys that `[objective]` has, but `[objective.faults.N]` does not.
pub(super) const WHOLE_UPGRADE_OBJECTIVE_KEYS: &[(&str, SettingValueType)] = &[
    ("max_downtime", DURATION_TYPE),
    ("max_duration", SettingValueType::OrUnlimited(&POSITIVE_DURATION_SETTING_TYPE)),
    ("max_chance", SettingValueType::Ratio),
    ("mtbf", POSITIVE_DURATION_SETTING_TYPE),
];

impl SettingValueType {
    fn report_type_mismatch(self, item: &Item<'_>) {
        let choice = |item: &Item<'_>, names: &mut dyn Iterator<Item = &'static str>| {
            item.choice(&names.map(|name| (name, ())).collect_vec());
        };
        match self {
            SettingValueType::Choice(names) => choice(item, &mut names.iter().copied()),
            SettingValueType::Role => _ = item.choice(&WorkloadRole::roles_with_names()),
            SettingValueType::Bool => _ = item.bool(),
            SettingValueType::Rate => _ = item.rate(),
            SettingValueType::Ratio => _ = item.ratio(),
            SettingValueType::Count { max } => _ = item.u64(0..=max),
            SettingValueType::Duration { min } => _ = item.span_within(min..=MAX_DURATION),
            SettingValueType::Distribution => _ = item.dist(),
            SettingValueType::Requests if item.is_percentage() => _ = item.ratio(),
            SettingValueType::Requests => _ = item.u64(0..=i64::MAX as u64),
            SettingValueType::Invariants => {
                item.items().iter().for_each(|name| {
                    choice(name, &mut invariants::CATALOG.iter().map(invariants::BuiltinInvariant::name))
                });
            }
            SettingValueType::OrUnlimited(_) if item.is_string() && item.string() == Some(UNLIMITED) => {}
            SettingValueType::OrUnlimited(inner) => inner.report_type_mismatch(item),
        }
    }
}

/// Parses a facts file. `id` is `None` if the file could not be read; `file_index` is its index among the input files.
pub(crate) fn parse_facts_file(
    sources: &Sources,
    id: Option<SourceId>,
    problems: &Diagnostics,
    file_index: u32,
) -> Result<FactsFile, UnusableInput> {
    let facts = id.and_then(|id| {
        let line_ends = sources.text(id).match_indices('\n').map(|(at, _)| at).collect_vec();
        let root = FACTS.parse(sources, id, problems)?;
        let facts = FactsParser { file_index, line_ends, problems }.parse_root(Reader::new(&root, problems));
        Some(FactsFile { file: sources.get(id)?.name.clone(), ..facts })
    });
    facts.filter(|_| !problems.has_errors()).ok_or_else(|| UnusableInput::from_diagnostics(sources, problems))
}

pub(super) struct FactsParser<'p> {
    file_index: u32,
    /// The byte offset of each line break.
    line_ends: Vec<usize>,
    problems: &'p Diagnostics,
}

impl FactsParser<'_> {
    pub(super) fn location(&self, place: InputLocation) -> Location {
        let offset = if let InputLocation::At(_, span) = place { span.start } else { 0 };
        Location { file: self.file_index, line: self.line_ends.partition_point(|end| *end < offset) as u32 + 1 }
    }

    pub(super) fn report_error(&self, place: InputLocation, text: String, help: &str) {
        self.problems.report(Diagnostic::error(code::VALUE, text, place).help(help));
    }

    fn parse_root(&self, mut reader: Reader<'_>) -> FactsFile {
        let _ = reader.optional("schema").u32(FACTS_SCHEMA_VERSION..=FACTS_SCHEMA_VERSION);
        let cluster = self.parse_cluster(&mut reader);
        let (workloads, accept) = (reader.optional("workload").entries(), reader.optional("accept").entries());
        let objective = reader.optional("objective").table().map(|reader| self.parse_upgrade_limits(reader));
        let invariants = reader.optional("invariant").entries();
        reader.finish();
        let workloads = workloads.iter().filter_map(|(key, item)| self.parse_workload(key, item)).collect_vec();
        let accepted_issues =
            accept.iter().filter_map(|(key, item)| self.parse_accepted_problem(key, item)).collect_vec();
        FactsFile {
            cluster,
            workloads,
            objective: objective.unwrap_or_default(),
            invariants: invariants.iter().filter_map(|(key, item)| self.parse_invariant(key, item)).collect_vec(),
            accepted_issues,
            ..FactsFile::default()
        }
    }

    /// Validates each of `keys` that the table has, and returns it as a scenario `key = value` line.
    fn parse_keys_to_toml_lines(
        &self,
        reader: &mut Reader<'_>,
        keys: &[(&'static str, SettingValueType)],
    ) -> Vec<TomlLine> {
        let row = |(key, kind): &(&'static str, SettingValueType)| {
            let item = reader.optional(key);
            kind.report_type_mismatch(&item);
            let origin = Origin::Taken(self.location(item.place()));
            Some(TomlLine::new(key, item.value()?.clone(), origin))
        };
        keys.iter().filter_map(row).collect_vec()
    }

    fn parse_workload_ref(&self, key: &Key) -> Option<WorkloadRef> {
        let (namespace, name) = key.name.split_once('/').unwrap_or_default();
        let is_name = !namespace.is_empty() && !name.is_empty() && !name.contains('/') && !key.name.contains('*');
        let is_pattern = key.name == "*" || name == "*" && is_label(namespace);
        let is_valid = is_name || is_pattern;
        if !is_valid {
            let help = "write \"NAMESPACE/NAME\", \"KIND NAMESPACE/NAME\", \"NAMESPACE/*\" or \"*\" in quotes, as in \
                        [workload.\"shop/web\"]; a manifest without a namespace is in `default`";
            self.report_error(key.place, format!("`{}` does not name a workload", key.name), help);
        }
        is_valid.then(|| WorkloadRef { text: key.name.clone(), location: self.location(key.place) })
    }

    fn parse_workload(&self, key: &Key, item: &Item<'_>) -> Option<WorkloadOverrides> {
        let name = self.parse_workload_ref(key)?;
        let mut reader = item.table()?;
        let mut process = self.parse_keys_to_toml_lines(&mut reader, WORKLOAD_KEY_TYPES);
        process.extend(
            reader.optional("replication").table().into_iter().flat_map(|it| self.parse_replication_settings(it)),
        );
        let clients = self.parse_client_settings(&mut reader, &[]);
        let caller = |(key, item): &(&Key, Item<'_>)| {
            let name = self.parse_workload_ref(key)?;
            let mut reader = item.table()?;
            let rows = self.parse_client_settings(&mut reader, &clients);
            reader.finish();
            Some(CallerOverrides { name, lines: rows })
        };
        let callers = reader.optional("callers").entries().iter().filter_map(caller).collect_vec();
        let container = |(key, item): &(&Key, Item<'_>)| {
            let mut reader = item.table()?;
            let lines = self.parse_keys_to_toml_lines(&mut reader, CONTAINER_SETTING_TYPES);
            reader.finish();
            Some(ContainerFacts { name: key.name.clone(), location: self.location(key.place), lines })
        };
        let containers = reader.optional("container").entries().iter().filter_map(container).collect_vec();
        let balancer = reader.optional("load_balancer").table().map(|it| self.parse_balancer(it)).unwrap_or_default();
        let needs = reader.optional("needs").table().map(|it| self.parse_needs(it)).unwrap_or_default();
        reader.finish();
        Some(WorkloadOverrides {
            name,
            process_settings: process,
            client_settings: clients,
            balancer,
            callers,
            containers,
            needs,
        })
    }

    fn parse_needs(&self, mut reader: Reader<'_>) -> Vec<(NeedStep, Location, Vec<WorkloadRef>)> {
        let lists = NeedStep::KEYED.map(|step| (step, reader.optional(step.key())));
        reader.finish();
        let given = lists.into_iter().filter(|(_, list)| list.is_given());
        let names = |list: &Item<'_>| list.items().iter().filter_map(|item| self.parse_needed(item)).collect_vec();
        given.map(|(step, list)| (step, self.location(list.place()), names(&list))).collect_vec()
    }

    fn parse_needed(&self, item: &Item<'_>) -> Option<WorkloadRef> {
        let text = item.string()?;
        if !text.contains('/') || text.contains('*') {
            let help = "write \"NAMESPACE/NAME\" or \"KIND NAMESPACE/NAME\"";
            self.report_error(item.place(), format!("`{text}` is not the full name of one workload"), help);
        }
        Some(WorkloadRef { text: text.to_owned(), location: self.location(item.place()) })
    }

    fn parse_balancer(&self, mut reader: Reader<'_>) -> Vec<TomlLine> {
        let mut lines = self.parse_keys_to_toml_lines(&mut reader, BALANCER_KEY_TYPES);
        reader.finish();
        lines.iter_mut().for_each(|line| line.key.insert_str(0, "load_balancer."));
        lines
    }

    /// Reads a workload's `replication` table, which has the same settings as in a scenario.
    fn parse_replication_settings(&self, mut reader: Reader<'_>) -> Vec<TomlLine> {
        let values = crate::config::read(&REPLICATION_SETTINGS_SCHEMA, &mut reader);
        let (copies, min_in_sync) = (values.get(operator_keys::COPIES), values.get(operator_keys::MIN_IN_SYNC));
        if (1..min_in_sync).contains(&copies) {
            let text =
                format!("`min_in_sync` is {min_in_sync}, but there are only {copies} `copies`, so no write succeeds");
            self.report_error(
                reader.place_of(operator_keys::MIN_IN_SYNC.key),
                text,
                "lower `min_in_sync`, or raise `copies`",
            );
        }
        let row = |(key, _)| {
            let origin = Origin::Taken(self.location(reader.place_of(key)));
            Some(TomlLine::new(&format!("replication.{key}"), reader.optional(key).value()?.clone(), origin))
        };
        let rows = values.changed().filter_map(row).collect_vec();
        reader.finish();
        rows
    }

    /// Reads the simulated-client settings of a workload or caller table. `inherited` are those of the enclosing table.
    fn parse_client_settings(&self, reader: &mut Reader<'_>, inherited: &[TomlLine]) -> Vec<TomlLine> {
        let rows = self.parse_keys_to_toml_lines(reader, CLIENT_SETTING_TYPES);
        let has = |rows: &[TomlLine], key: &str| rows.iter().any(|row| row.key == key);
        if has(&rows, "idempotent") && !has(&rows, "connections") && !has(inherited, "connections") {
            let text = "`idempotent` needs `connections`, because it concerns keep-alive connections".to_owned();
            let help = "add connections = \"keep-alive\" or connections = \"new\"";
            self.report_error(reader.place_of("idempotent"), text, help);
        }
        rows
    }

    fn parse_upgrade_limits(&self, mut reader: Reader<'_>) -> Vec<TomlLine> {
        let mut rows = self.parse_keys_to_toml_lines(&mut reader, OBJECTIVE_KEY_TYPES);
        rows.extend(self.parse_keys_to_toml_lines(&mut reader, WHOLE_UPGRADE_OBJECTIVE_KEYS));
        for (key, item) in reader.optional("faults").entries() {
            if !matches!(key.name.as_bytes(), [b'1'..=b'9']) {
                let help = "use a number from 1 to 9, as in [objective.faults.1]";
                self.report_error(key.place, format!("`{}` is not a number of faults", key.name), help);
            } else if let Some(mut reader) = item.table() {
                let own = self.parse_keys_to_toml_lines(&mut reader, OBJECTIVE_KEY_TYPES).into_iter();
                rows.extend(own.map(|row| TomlLine { key: format!("faults.{}.{}", key.name, row.key), ..row }));
                reader.finish();
            }
        }
        reader.finish();
        rows
    }

    fn parse_invariant(&self, key: &Key, item: &Item<'_>) -> Option<StatedInvariant> {
        item.table()?.abandon();
        Some(StatedInvariant {
            name: key.name.clone(),
            value: item.value()?.clone(),
            location: self.location(key.place),
        })
    }

    fn parse_accepted_problem(&self, key: &Key, item: &Item<'_>) -> Option<UserAcceptedFinding> {
        let reason = item.is_string().then(|| item.string()).flatten().map(str::trim).filter(|text| !text.is_empty());
        if reason.is_none() {
            let help = "write \"ID\" = \"REASON\", with both in quotes";
            self.report_error(key.place, format!("accepting `{}` needs a reason", key.name), help);
        }
        let location = self.location(key.place);
        Some(UserAcceptedFinding { id: key.name.clone(), reason: reason?.to_owned(), location })
    }
}
