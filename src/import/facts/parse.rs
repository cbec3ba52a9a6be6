//! Parses a facts file, and reports all its errors at once.

use super::{Acceptance, CallerFacts, Facts, Name, WorkloadFacts};
use crate::base::Span;
use crate::config::printed::printed_value;
use crate::config::quantity::LONGEST;
use crate::config::{Diagnostics, Item, Key, Place, Problem, Reader, Record, SourceId, Sources, code, parse, records};
use crate::import::message::{Message, Unusable};
use crate::import::node::Spot;
use crate::import::sheet::{Origin, Row};
use crate::observe::laws;
use crate::world::spec::Role;

/// The version of the file format.
const SCHEMA: u32 = 1;
/// The value that removes a limit from the objective.
const ANY: &str = "any";

/// The values that a key of the facts file accepts: a subset of what the same key accepts in a scenario.
#[derive(Clone, Copy, Debug)]
enum Type {
    Choice(&'static [&'static str]),
    Role,
    Flag,
    Rate,
    Count {
        max: u64,
    },
    Duration {
        min: Span,
    },
    Distribution,
    Invariants,
    /// A value of the inner type, or [`ANY`] for no limit.
    Limit(&'static Type),
}

const DURATION: Type = Type::Duration { min: Span::ZERO };
const PERIOD: Type = Type::Duration { min: Span::millis(1) };
const COUNT_LIMIT: Type = Type::Limit(&Type::Count { max: i64::MAX as u64 });

const PROCESS: &[(&str, Type)] = &[
    ("role", Type::Role),
    ("start_up", Type::Distribution),
    ("on_sigterm", Type::Choice(&["exit", "close-idle", "drain", "ignore"])),
    ("pre_stop", DURATION),
    ("latency", Type::Distribution),
    ("image_pull", Type::Distribution),
    ("max_exposed", DURATION),
];
const CLIENTS: &[(&str, Type)] = &[
    ("rps", Type::Rate),
    ("connections", Type::Choice(&["new", "keep-alive", "kept-alive"])),
    ("idempotent", Type::Flag),
    ("retries", Type::Count { max: 100 }),
    ("timeout", PERIOD),
];
const OBJECTIVE: &[(&str, Type)] = &[
    ("completion", Type::Choice(&["must-complete", "may-stop-safely"])),
    ("max_lost", COUNT_LIMIT),
    ("max_exposed", Type::Limit(&DURATION)),
    ("quorum_breaks", COUNT_LIMIT),
    ("max_api_gap", Type::Limit(&DURATION)),
    ("max_api_degraded", Type::Limit(&DURATION)),
    ("laws", Type::Invariants),
];
/// The keys of `[objective]` that `[objective.faults.N]` does not have.
const OBJECTIVE_WITHOUT_FAULTS: &[(&str, Type)] = &[("max_duration", Type::Limit(&PERIOD))];

impl Type {
    /// Reports a value that does not have this type.
    fn check(self, item: &Item<'_>) {
        let choice = |item: &Item<'_>, names: &mut dyn Iterator<Item = &'static str>| {
            item.choice(&names.map(|name| (name, ())).collect::<Vec<_>>());
        };
        match self {
            Type::Choice(names) => choice(item, &mut names.iter().copied()),
            Type::Role => _ = item.choice(&Role::choices()),
            Type::Flag => _ = item.bool(),
            Type::Rate => _ = item.rate(),
            Type::Count { max } => _ = item.u64(0..=max),
            Type::Duration { min } => _ = item.span_within(min..=LONGEST),
            Type::Distribution => _ = item.dist(),
            Type::Invariants => {
                item.items().iter().for_each(|name| choice(name, &mut laws::CATALOG.iter().map(laws::Law::name)));
            }
            Type::Limit(_) if item.is_string() && item.string() == Some(ANY) => {}
            Type::Limit(inner) => inner.check(item),
        }
    }
}

/// Parses the source `id`, which is `None` if it could not be read. `file` is its index among the input's files.
pub(super) fn facts(
    sources: &Sources,
    id: Option<SourceId>,
    problems: &Diagnostics,
    file: u32,
) -> Result<Facts, Unusable> {
    let facts = id.map(|id| {
        let line_ends = sources.text(id).match_indices('\n').map(|(at, _)| at).collect();
        let root = parse(sources, id, problems);
        let facts = Parser { file, line_ends, problems }.root(Reader::new(&root, problems));
        Facts { file: sources.get(id).map(|source| source.name.clone()).unwrap_or_default(), ..facts }
    });
    let refused = || Unusable { messages: records(sources, problems).into_iter().map(message).collect() };
    facts.filter(|_| !problems.has_errors()).ok_or_else(refused)
}

fn message(record: Record) -> Message {
    let line = record.line.map(|line| format!(":{line}")).unwrap_or_default();
    let place = record.file.unwrap_or_default() + &line;
    Message { help: record.help, ..Message::error(record.code, place, record.message) }
}

struct Parser<'p> {
    file: u32,
    /// The byte offset of each line break.
    line_ends: Vec<usize>,
    problems: &'p Diagnostics,
}

impl Parser<'_> {
    fn spot(&self, place: Place) -> Spot {
        let offset = if let Place::At(_, span) = place { span.start } else { 0 };
        Spot { file: self.file, line: self.line_ends.partition_point(|end| *end < offset) as u32 + 1 }
    }

    fn error(&self, place: Place, text: String, help: &str) {
        self.problems.report(Problem::error(code::VALUE, text, place).help(help));
    }

    fn root(&self, mut reader: Reader<'_>) -> Facts {
        let _ = reader.optional("schema").u32(SCHEMA..=SCHEMA);
        let (workloads, accept) = (reader.optional("workload").entries(), reader.optional("accept").entries());
        let objective = reader.optional("objective").table().map(|reader| self.objective(reader));
        reader.finish();
        Facts {
            file: String::new(),
            workloads: workloads.iter().filter_map(|(key, item)| self.workload(key, item)).collect(),
            objective: objective.unwrap_or_default(),
            accepted: accept.iter().filter_map(|(key, item)| self.acceptance(key, item)).collect(),
        }
    }

    /// Validates each of `keys` that the table has, and returns it as a scenario `key = value` line.
    fn rows(&self, reader: &mut Reader<'_>, keys: &[(&'static str, Type)]) -> Vec<Row> {
        let row = |(key, kind): &(&'static str, Type)| {
            let item = reader.optional(key);
            kind.check(&item);
            let origin = Origin::Taken(self.spot(item.place()));
            Some(Row { key: (*key).to_owned(), value: printed_value(item.value()?), origin })
        };
        keys.iter().filter_map(row).collect()
    }

    fn name(&self, key: &Key) -> Option<Name> {
        let is_valid = key
            .name
            .split_once('/')
            .is_some_and(|(namespace, name)| !namespace.is_empty() && !name.is_empty() && !name.contains('/'));
        if !is_valid {
            let help = "write \"NAMESPACE/NAME\" or \"KIND NAMESPACE/NAME\" in quotes, as in \
                        [workload.\"shop/web\"]; a manifest without a namespace is in `default`";
            self.error(key.place, format!("`{}` does not name a workload", key.name), help);
        }
        is_valid.then(|| Name { text: key.name.clone(), spot: self.spot(key.place) })
    }

    fn workload(&self, key: &Key, item: &Item<'_>) -> Option<WorkloadFacts> {
        let name = self.name(key)?;
        let mut reader = item.table()?;
        let process = self.rows(&mut reader, PROCESS);
        let clients = self.clients(&mut reader, &[]);
        let caller = |(key, item): &(&Key, Item<'_>)| {
            let name = self.name(key)?;
            let mut reader = item.table()?;
            let rows = self.clients(&mut reader, &clients);
            reader.finish();
            Some(CallerFacts { name, rows })
        };
        let callers = reader.optional("callers").entries().iter().filter_map(caller).collect();
        reader.finish();
        Some(WorkloadFacts { name, process, clients, callers })
    }

    /// Reads the client keys of a workload or caller table. `inherited` are the keys and values of the enclosing table.
    fn clients(&self, reader: &mut Reader<'_>, inherited: &[Row]) -> Vec<Row> {
        let rows = self.rows(reader, CLIENTS);
        let has = |rows: &[Row], key: &str| rows.iter().any(|row| row.key == key);
        if has(&rows, "idempotent") && !has(&rows, "connections") && !has(inherited, "connections") {
            let text = "`idempotent` needs `connections`, because it concerns keep-alive connections".to_owned();
            self.error(
                reader.place_of("idempotent"),
                text,
                "add connections = \"keep-alive\" or connections = \"new\"",
            );
        }
        rows
    }

    fn objective(&self, mut reader: Reader<'_>) -> Vec<Row> {
        let mut rows = self.rows(&mut reader, OBJECTIVE);
        rows.extend(self.rows(&mut reader, OBJECTIVE_WITHOUT_FAULTS));
        for (key, item) in reader.optional("faults").entries() {
            if !matches!(key.name.as_bytes(), [b'1'..=b'9']) {
                let help = "use a number from 1 to 9, as in [objective.faults.1]";
                self.error(key.place, format!("`{}` is not a number of faults", key.name), help);
            } else if let Some(mut reader) = item.table() {
                let own = self.rows(&mut reader, OBJECTIVE).into_iter();
                rows.extend(own.map(|row| Row { key: format!("faults.{}.{}", key.name, row.key), ..row }));
                reader.finish();
            }
        }
        reader.finish();
        rows
    }

    fn acceptance(&self, key: &Key, item: &Item<'_>) -> Option<Acceptance> {
        let reason = item.is_string().then(|| item.string()).flatten().map(str::trim).filter(|text| !text.is_empty());
        if reason.is_none() {
            let help = "write \"ID\" = \"REASON\", with both in quotes";
            self.error(key.place, format!("accepting `{}` needs a reason", key.name), help);
        }
        Some(Acceptance { id: key.name.clone(), reason: reason?.to_owned(), spot: self.spot(key.place) })
    }
}
