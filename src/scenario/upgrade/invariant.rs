//! Reads `[invariant]`: named limits on measures, such as the unavailable pods of a workload.

use serde_json::json;

use crate::base::{Collect, DynSort, IdVec, IntOrPercent, Span, VecSet};
use crate::config::printed::printed_key;
use crate::config::quantity::is_label;
use crate::config::{Diagnostic, Diagnostics, InputLocation, Item, Key, Reader, code};
use crate::observe::invariants;
use crate::observe::own::directory::{Directory, UnknownName};
use crate::observe::own::limit::{Bound, Lapse, Limit, LimitSet, Side};
use crate::observe::own::measure::{Measure, Scope, Subject, Target};
use crate::observe::own::members::MemberKind;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::key::{Shape, keys, names, optional, required};
use crate::scenario::workload::objects::ObjectName;
use crate::world::ids::AppId;
use crate::world::spec::Spec;

/// The most invariants of a scenario. An estimate of more than anyone writes without patterns.
const MAX_INVARIANTS: usize = 2_000;
/// The most objects and zones that all invariants together apply to. An estimate of what keeps a run cheap.
const MAX_GAUGES: usize = 100_000;
/// The bound that allows any value.
pub(in crate::scenario) const ANY: &str = "any";
/// Names that results use for their own reasons and flaws, which an invariant therefore cannot have.
const RESERVED_NAMES: [&str; 9] =
    ["assumption", "duration", "gap", "limit", "preflight", "provider", "time-at-risk", "total-outage", "unavoidable"];
/// Each choice of `when`, and whether it means the end of the run.
const TIMES: [(&str, bool); 2] = [("always", false), ("at-end", true)];

/// Each choice of `per`, and the kind of object that it names.
const PARTS: [(&str, Option<MemberKind>); 3] =
    [("zone", None), ("node", Some(MemberKind::Node)), ("pod", Some(MemberKind::Pod))];

const BOUND: Shape = Shape::Schema(|| json!({ "anyOf": [{ "const": ANY }, Shape::IntOrPercent.schema()] }));

keys! { pub(in crate::scenario) static INVARIANT_KEYS = [
    MEASURE = required("measure", Shape::Choice(|| Measure::ALL.map(Measure::name).to_vec()))
        .about("The number to limit. See `rollproof list measures`."),
    OF = optional("of", Shape::TextOrList).about(
        "The workloads or node pools, each of which must keep the limit. `*` stands for any characters. Without it, \
         the limit is on the whole cluster.",
    ),
    PER = optional("per", Shape::Choice(|| names(&PARTS)))
        .about("Applies the limit in each zone, or to each node or pod, which then has its own time under `for`."),
    MIN = optional("min", BOUND).about("The lowest allowed value. A percentage rounds up."),
    MAX = optional("max", BOUND).about("The highest allowed value. A percentage rounds down."),
    WHEN = optional("when", Shape::Choice(|| names(&TIMES)))
        .default("\"always\"")
        .about("Whether the limit applies at all times, or once the cluster has settled after the upgrade."),
    FOR = optional("for", Shape::Duration)
        .about("How long the limit may be exceeded at a stretch, as in a Prometheus alert."),
    FAULTS = optional("faults", Shape::Map(&Shape::Keys(&[MIN, MAX])))
        .about("The limit in the runs into which `prove` injects this number of faults or more, as in `faults.1.max`."),
]}

pub(in crate::scenario) fn directory(spec: &Spec, objects: &IdVec<AppId, ObjectName>) -> Directory {
    let mut directory = Directory::new(spec, &spec.layout);
    for ((app, own), object) in spec.apps.entries().zip(objects.iter()).filter(|((app, _), _)| !spec.is_template(*app))
    {
        directory.add_workload(app, object.qualified(), [own.name.clone(), object.name.clone(), object.to_string()]);
        if let Some(group) = spec.counted.group_of(&own.name) {
            directory.add_counted(app, group);
        }
    }
    directory
}

pub(in crate::scenario) fn read_invariants(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    spec: &Spec,
    objects: &IdVec<AppId, ObjectName>,
) -> LimitSet {
    let mut entries = item.entries();
    if entries.len() > MAX_INVARIANTS {
        let message = format!("there are {} invariants, but the limit is {MAX_INVARIANTS}", entries.len());
        let help = "let one invariant cover several workloads, as in of = \"shop/*\"";
        ctx.problems.report(Diagnostic::error(code::TOO_MUCH, message, item.place()).help(help));
        entries.clear();
    }
    if entries.is_empty() {
        return LimitSet::default();
    }
    // The order of the keys is not part of a scenario's hash, so it must not affect a result.
    entries.dyn_sort_by_key(|(key, _)| key.name.clone());
    let mut set = LimitSet::new(directory(spec, objects));
    ctx.resolved_toml.write_table_header("[invariant]");
    for (key, item) in entries {
        ctx.resolved_toml.write_key_if_set(&printed_key(&key.name), &item);
        let parser = Parser { name: &key.name, problems: ctx.problems, directory: &set.directory, spec };
        parser.check_name(key, ctx);
        let Some((limit, subjects)) = item.table().and_then(|reader| parser.read(reader)) else { continue };
        if set.gauges.len() + subjects.len() > MAX_GAUGES {
            let problem = format!("the invariants apply to more than {MAX_GAUGES} objects and zones");
            parser.error(key.place, &problem, "use fewer invariants, or narrower patterns");
            break;
        }
        set.add(limit, &subjects, spec);
    }
    set
}

struct Parser<'a> {
    name: &'a str,
    problems: &'a Diagnostics,
    directory: &'a Directory,
    spec: &'a Spec,
}

impl Parser<'_> {
    fn error(&self, place: InputLocation, problem: &str, help: &str) {
        let message = format!("invariant `{}`: {problem}", self.name);
        self.problems.report(Diagnostic::error(code::VALUE, message, place).help(help));
    }

    fn unknown(&self, place: InputLocation, unknown: &UnknownName) {
        self.error(place, &unknown.problem, &unknown.help);
    }

    /// The name becomes part of the id `violation:NAME`, which must mean nothing else.
    fn check_name(&self, key: &Key, ctx: &ReadContext<'_>) {
        let owner = if invariants::find(self.name).is_some() || RESERVED_NAMES.contains(&self.name) {
            "a built-in check"
        } else if self.directory.has_workload(self.name) {
            "a workload"
        } else if ctx.custom_catalog.invariants().iter().any(|other| other.name() == self.name) {
            "an invariant of the program"
        } else if is_label(&self.name.replace('_', "-").to_ascii_lowercase()) {
            return;
        } else {
            return self.error(key.place, "the name is not valid", "use up to 63 letters, digits, `-` and `_`");
        };
        self.error(key.place, &format!("{owner} has the same name"), "rename the invariant");
    }

    fn read(&self, mut reader: Reader<'_>) -> Option<(Limit, Vec<Subject>)> {
        let measured = reader.get(MEASURE);
        let measure = measured.choice(&Measure::ALL.map(|measure| (measure.name(), measure)));
        let of = reader.get(OF);
        let per = reader.get(PER);
        let part = per.choice(&PARTS);
        let is_at_end = reader.get(WHEN).choice(&TIMES).unwrap_or_default();
        let grace = self.read_grace(&reader.get(FOR), is_at_end);
        let bounds = self.read_bounds(&mut reader, measure);
        reader.finish();
        let measure = measure?;
        let targets = self.targets(measure, &of, measured.place());
        let (side, bounds) = bounds?;
        let mut limit = Limit { name: self.name.to_owned(), measure, side, bounds, is_at_end, grace, lapse: None };
        if let Some(Some(kind)) = part {
            limit.lapse = Some(self.lapse(&limit, kind, per.place())?);
        }
        let subjects = match part {
            Some(None) => self.split_by_zone(&limit, &targets, per.place()),
            Some(Some(_)) | None => targets.into_iter().map(Subject::from).collect_vec(),
        };
        Some((limit, subjects))
    }

    /// What a limit forbids each node or pod. A single one counts as 0 or 1, so only one bound tests anything.
    fn lapse(&self, limit: &Limit, kind: MemberKind, place: InputLocation) -> Option<Lapse> {
        let lapse_of = |measure: Measure| Lapse::of(measure).filter(|lapse| lapse.kind == kind);
        let noun = kind.noun();
        let Some(lapse) = lapse_of(limit.measure) else {
            let fitting = Measure::ALL.into_iter().filter(|measure| lapse_of(*measure).is_some());
            let help = format!("remove `per`, or use one of {}", fitting.map(Measure::name).collect_vec().join(", "));
            self.error(place, &format!("{} has no value for a single {noun}", limit.measure.name()), &help);
            return None;
        };
        let bound = lapse.value(false);
        let is_other = |(faults, _): &(u32, Bound)| limit.count(*faults, 1).is_some_and(|count| count != bound);
        if limit.side != lapse.side || limit.bounds.iter().any(is_other) {
            let problem = format!("a single {noun} counts as 0 or 1, so this limit tests nothing");
            self.error(
                place,
                &problem,
                &format!("write {} = {bound}, with `for` to allow some time", lapse.side.key()),
            );
        }
        if kind == MemberKind::Pod && self.spec.apps.is_empty() {
            self.unknown(place, &UnknownName::no_pods());
        }
        Some(lapse)
    }

    fn read_grace(&self, item: &Item<'_>, is_at_end: bool) -> Option<Span> {
        if is_at_end && item.is_given() {
            let help = "remove `when` to require a recovery within that time, or remove `for`";
            self.error(item.place(), "`for` cannot be combined with when = \"at-end\"", help);
        }
        item.span()
    }

    fn read_bounds(&self, reader: &mut Reader<'_>, measure: Option<Measure>) -> Option<(Side, Vec<(u32, Bound)>)> {
        let faults = reader.get(FAULTS);
        let (key, item) = reader.one_of(&[MIN.name, MAX.name])?;
        let mut bounds = vec![(0, self.read_bound(&item, measure))];
        for (number, item) in faults.entries() {
            let &[digit @ b'1'..=b'9'] = number.name.as_bytes() else {
                let problem = format!("`{}` is not a number of faults", number.name);
                self.error(number.place, &problem, &format!("use a number from 1 to 9, as in faults.1.{key}"));
                continue;
            };
            let Some(mut reader) = item.table() else { continue };
            bounds.push((u32::from(digit - b'0'), self.read_bound(&reader.required(key), measure)));
            reader.finish();
        }
        bounds.dyn_sort_by_key(|(faults, _)| *faults);
        Some((if key == MIN.name { Side::Min } else { Side::Max }, bounds))
    }

    fn read_bound(&self, item: &Item<'_>, measure: Option<Measure>) -> Bound {
        if item.is_keyword(ANY) {
            return None;
        }
        let bound = item.int_or_percent()?;
        if let (IntOrPercent::Percent(_), Some(measure)) = (bound, measure.filter(|it| !it.has_total())) {
            self.error(item.place(), &format!("{} has no percentage", measure.name()), "write a count");
        }
        Some(bound)
    }

    /// The objects that `of` selects. `place` is that of the measure.
    fn targets(&self, measure: Measure, of: &Item<'_>, place: InputLocation) -> VecSet<Target> {
        let mut targets = VecSet::new();
        let name = measure.name();
        match of.is_given() {
            false if measure.needs_workload() => {
                self.error(place, &format!("{name} needs a workload"), "add of = \"NAMESPACE/NAME\", or of = \"*\"");
            }
            false => _ = targets.insert(Target::Cluster),
            true if measure.scope() == Scope::Etcd => {
                self.error(of.place(), &format!("{name} is a measure of the whole cluster"), "remove `of`");
            }
            true => {
                for pattern in of.names().unwrap_or_default() {
                    match self.directory.select(measure.scope(), pattern, self.spec) {
                        Ok(selected) => targets.extend(selected),
                        Err(unknown) => self.unknown(of.place(), &unknown),
                    }
                }
            }
        }
        let obstacle = |target: &Target| Some((*target, measure.obstacle(*target, self.spec)?));
        if let Some((target, obstacle)) = targets.iter().find_map(obstacle) {
            self.unknown(place, &self.directory.unobservable(measure, target, obstacle));
        }
        targets
    }

    /// A minimum applies to the zones that a target can use at the start, and a maximum to any zone.
    fn split_by_zone(&self, limit: &Limit, targets: &VecSet<Target>, place: InputLocation) -> Vec<Subject> {
        if !limit.measure.has_zones() {
            let help = "remove `per`, or use ready-pods, serving-pods, ready-nodes, cordoned-nodes or unready-nodes";
            self.error(place, &format!("{} has no value for a zone", limit.measure.name()), help);
        }
        let mut subjects = Vec::new();
        for &target in targets {
            let zones = match limit.side {
                Side::Min => self.directory.zones_of(target).collect_vec(),
                Side::Max => self.directory.all_zones().collect_vec(),
            };
            if zones.is_empty() {
                let problem = format!("no zone has a node for {}", self.directory.title(target));
                self.error(place, &problem, "describe its node pool, or leave it out of `of`");
            }
            subjects.extend(zones.into_iter().map(|zone| Subject { target, zone: Some(zone) }));
        }
        if let Some(target) = targets.iter().find(|target| self.directory.zones_of(**target).count() == 1) {
            let message = format!("invariant `{}`: {} has only one zone", self.name, self.directory.title(*target));
            let help = "set `zones` for its node pool, if the cluster has more";
            self.problems.report(Diagnostic::warning(code::VALUE, message, place).help(help));
        }
        subjects
    }
}
