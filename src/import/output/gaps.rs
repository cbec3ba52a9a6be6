//! Reports the parts of the input that are not simulated and could hide an upgrade failure, as `[[gap]]` tables.
//!
//! A gap's id contains no line number or generated name, so that a user's `--accept ID` still matches after manifests
//! are edited or nodes are replaced.

use std::fmt::Write;
use std::path::Path;

use serde::Serialize;

use super::tables::{Header, ScenarioTable, UnsupportedField};
use crate::base::{Collect, VecMap};
use crate::config::printed::printed_string;
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, Object, ObjectFilter, is_workload_kind, unmodelled};
use crate::import::syntax::file_names::FileNames;
use crate::import::syntax::fingerprint::{self, Fingerprint};
use crate::import::syntax::tree::Location;

/// The part of a Kubernetes object that the simulator cannot model. Determines the prefix of the [`UnsimulatedInput`]'s
/// id.
#[derive(Clone, Copy, Debug)]
pub(crate) enum UnsimulatedInputKind<'a> {
    Field(&'a str),
    /// A custom resource whose pods are not in the input.
    OperatorPods,
    /// A Gateway whose proxies are not in the input.
    GatewayProxies,
    /// An object of a kind that is not simulated.
    UnknownKind,
    /// An object with a count that is an unsubstituted variable.
    VariableCount,
    /// The object's reference to a workload or Service that is not in the input.
    Reference,
    /// The Service with this namespace and name, whose requests reach no pod.
    PodlessService {
        namespace: &'a str,
        service: &'a str,
    },
}

const NO_PODS_ID_PREFIX: &str = "no-pods";
const REFERENCE_ID_PREFIX: &str = "reference";
/// The fields of a workload that advice changes. They are simulated, so a baseline need not watch them.
const ADVISED_FIELDS: [&str; 7] = [
    "affinity",
    "lifecycle",
    "readinessProbe",
    "replicas",
    "startupProbe",
    "terminationGracePeriodSeconds",
    "topologySpreadConstraints",
];

/// A part of the input that is not simulated and could hide an upgrade failure. `L` is the type of its location: a
/// [`Location`] while the scenario is built, and an optional `FILE:LINE` in the output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct UnsimulatedInput<L = Location> {
    pub(crate) id: String,
    pub(crate) message: String,
    pub(crate) fix: String,
    pub(crate) location: L,
    #[serde(skip)]
    pub(crate) object: Option<Definition>,
    /// The number of objects that the gap stands for. 0 if it may concern the procedure or the control plane.
    #[serde(skip)]
    pub(crate) objects: u32,
    /// The workloads for which more replicas, a PodDisruptionBudget or spreading could block a drain.
    #[serde(skip)]
    pub(crate) restricts: Vec<String>,
    /// The workloads whose requests the input may affect, unless the id names them.
    #[serde(skip)]
    pub(crate) concerns: Vec<String>,
    /// An id that several gaps share: that of their kind, or the one of earlier releases.
    #[serde(skip)]
    pub(crate) old_id: Option<String>,
    /// A hash of the unread input.
    #[serde(skip)]
    pub(crate) fingerprint: Fingerprint,
}

impl<L> UnsimulatedInput<L> {
    /// A gap that may concern the procedure or the control plane.
    pub(crate) fn new(id: &str, message: String, fix: &str, location: L) -> Self {
        Self {
            id: sanitize_id(id),
            message,
            fix: fix.to_owned(),
            location,
            object: None,
            objects: 0,
            restricts: Vec::new(),
            concerns: Vec::new(),
            old_id: None,
            fingerprint: Fingerprint::default(),
        }
    }
}

/// A gap whose location is formatted for output.
pub(crate) type UnsimulatedInputWithFileAndLine = UnsimulatedInput<Option<String>>;

impl UnsimulatedInput {
    /// Creates a gap located at the start of `object`.
    pub(crate) fn for_object(
        subject: UnsimulatedInputKind<'_>,
        object: &Object<'_>,
        message: String,
        fix: &str,
    ) -> Self {
        let name = if object.kind == Kind::Node {
            "nodes".to_owned()
        } else if matches!(object.kind, Kind::Namespace | Kind::WebhookConfig) {
            object.name.to_owned()
        } else {
            format!("{}/{}", object.namespace, object.name)
        };
        let id = match subject {
            UnsimulatedInputKind::Field(field) => format!("field:{name}:{field}"),
            UnsimulatedInputKind::OperatorPods => format!("operator:{name}:{}", object.kind_name),
            UnsimulatedInputKind::GatewayProxies => format!("gateway:{name}"),
            UnsimulatedInputKind::UnknownKind => format!("kind:{name}:{}", object.qualified_kind()),
            UnsimulatedInputKind::VariableCount => format!("unrendered:{name}:{}", object.kind_name),
            UnsimulatedInputKind::Reference => format!("{REFERENCE_ID_PREFIX}:{name}:{}", object.kind_name),
            UnsimulatedInputKind::PodlessService { namespace, service } => {
                format!("{NO_PODS_ID_PREFIX}:{namespace}/{service}")
            }
        };
        Self {
            object: Some(object.definition()),
            objects: u32::from(unmodelled::concerns_only_workloads(object)),
            fingerprint: Fingerprint { content: content_hash(subject, object), old_content: None },
            ..Self::new(&id, message, fix, object.yaml.location())
        }
    }

    /// Creates a gap for `field` of `object`, located at the start of the object.
    pub(crate) fn for_unsupported_field(field: &str, object: &Object<'_>, message: String, fix: &str) -> Self {
        Self::for_object(UnsimulatedInputKind::Field(field), object, message, fix)
    }

    pub(crate) fn for_pool_setting(pool: &str, setting: &UnsupportedField, fix: &str) -> Self {
        let id = format!("pool:{pool}:{}", setting.field.replace(' ', "-"));
        Self::new(&id, setting.reason.clone(), fix, setting.location)
    }

    /// Creates the gap for an entry of the facts file that matches nothing. `name` is what the entry names.
    pub(crate) fn for_fact(name: &str, warning: &Message, location: Location) -> Self {
        Self::for_unused_fact(name, warning.text.clone(), warning.help.as_deref().unwrap_or_default(), location)
    }

    pub(crate) fn for_unused_fact(name: &str, message: String, fix: &str, location: Location) -> Self {
        Self::new(&format!("facts:{name}"), message, fix, location)
    }

    /// Replaces the reported location, to point at a field instead of the start of its object.
    pub(crate) fn with_location(self, location: Location) -> Self {
        Self { location, ..self }
    }

    /// Records the workload whose table has the gap, if the id names another object, such as its Service.
    fn concerning_workload_of(mut self, table: &ScenarioTable) -> Self {
        let own = table.object.as_deref().and_then(|object| object.split(' ').next_back());
        if let Header::App(name) = &table.header
            && self.id.split(':').nth(1) != own
        {
            self.concerns.push(name.clone());
        }
        self
    }

    /// Lets a baseline cover the gap for as long as `content` stays, whatever else changes in its object.
    pub(crate) fn only_about(mut self, content: &str) -> Self {
        self.fingerprint.old_content = self.fingerprint.content.replace(fingerprint::hash(content));
        self
    }

    /// Records that the input may keep new pods of this workload from running, or already limits their evictions.
    pub(crate) fn restricting(mut self, workload: &str) -> Self {
        self.restricts.push(workload.to_owned());
        self
    }
}

/// A hash of the input that is not simulated. `None` for a Pod or a Node, which the cluster replaces by itself.
fn content_hash(subject: UnsimulatedInputKind<'_>, object: &Object<'_>) -> Option<String> {
    if matches!(object.kind, Kind::Pod | Kind::Node) {
        return None;
    }
    let (field, is_workload_field) = match subject {
        UnsimulatedInputKind::Field(field) => (field, is_workload_kind(object.kind)),
        UnsimulatedInputKind::OperatorPods
        | UnsimulatedInputKind::GatewayProxies
        | UnsimulatedInputKind::UnknownKind
        | UnsimulatedInputKind::VariableCount
        | UnsimulatedInputKind::Reference
        | UnsimulatedInputKind::PodlessService { .. } => ("", false),
    };
    let is_left_out = |key: &str| {
        let is_advised = is_workload_field && ADVISED_FIELDS.contains(&key) && !field.contains(key);
        is_advised || fingerprint::is_version_key(key) || ["metadata", "status"].contains(&key)
    };
    Some(fingerprint::hash(&(fingerprint::canonical(object.yaml.node, &is_left_out) + field)))
}

/// The id of the gap that stands for the whole file in `place`.
pub(crate) fn unrendered_file_id(place: &str) -> String {
    let typed = strip_line_and_column(place).trim_start_matches("./");
    sanitize_id(&format!("unrendered:{}", from_working_directory(typed)))
}

/// Returns the prefix of the gap's id if the warning is also reported as a gap.
pub(crate) fn gap_id_prefix(message: &Message) -> Option<&'static str> {
    match message.code {
        code::NOT_RENDERED => Some("unrendered"),
        code::TERRAFORM => Some("terraform"),
        code::DENIED => Some("denied"),
        code::UNREAD_FILE => Some("unread"),
        code::UNUSED_PROFILE => Some("profile"),
        _ => None,
    }
}

/// What is known of the unread input that a warning is about.
pub(crate) struct UnreadInput {
    /// The end of the gap's id, if that is not the path.
    pub(crate) subject: Option<String>,
    /// Where the user can open it, if that is not the warning's place.
    pub(crate) location: Option<String>,
    pub(crate) fingerprint: Fingerprint,
}

type Identify<'a> = &'a dyn Fn(&Message) -> UnreadInput;

fn gap_from_warning(message: &Message, identify: Identify<'_>) -> Option<UnsimulatedInputWithFileAndLine> {
    let prefix = gap_id_prefix(message)?;
    let file = strip_line_and_column(&message.place);
    let typed = file.trim_start_matches("./").trim_end_matches('/');
    let UnreadInput { subject, location, fingerprint } = identify(message);
    let subject = subject.unwrap_or_else(|| from_working_directory(typed));
    let hides_pdbs = message.code == code::DENIED && typed.starts_with("PodDisruptionBudget");
    // A warning about a kind that RBAC denied has no file location: its `place` is the name of the kind.
    let location = location.or_else(|| (message.code != code::DENIED).then(|| message.place.clone()));
    let fix = message.help.as_deref().unwrap_or_default();
    Some(UnsimulatedInput {
        objects: u32::from(message.code == code::NOT_RENDERED),
        restricts: Vec::from_iter(hides_pdbs.then(|| "*".to_owned())),
        old_id: (subject != typed).then(|| sanitize_id(&format!("{prefix}:{typed}"))),
        fingerprint,
        ..UnsimulatedInput::new(&format!("{prefix}:{subject}"), message.text.clone(), fix, location)
    })
}

/// An absolute path below the working directory as a relative one, so that an id is the same in every checkout.
fn from_working_directory(path: &str) -> String {
    let here = Path::new(".").canonicalize().unwrap_or_default();
    let below = Path::new(path).strip_prefix(here).ok().map(|rest| rest.display().to_string());
    below.filter(|rest| !rest.is_empty()).unwrap_or_else(|| path.to_owned())
}

/// Removes the line and column from `FILE:LINE:COLUMN`.
pub(crate) fn strip_line_and_column(place: &str) -> &str {
    match place.rsplit_once(':') {
        Some((rest, number)) if number.parse::<u32>().is_ok() => strip_line_and_column(rest),
        Some(_) | None => place,
    }
}

/// Returns the gaps of all warnings and tables, ordered by id. Duplicates merge into the first.
pub(crate) fn collect_unsimulated_inputs(
    messages: &[Message],
    tables: &[ScenarioTable],
    file_names: &FileNames,
    identify: Identify<'_>,
    filters: &ObjectFilter,
) -> Vec<UnsimulatedInputWithFileAndLine> {
    // `--selector` omits workloads on purpose but keeps the objects that refer to them.
    let is_wanted = |gap: &&UnsimulatedInput| {
        filters.selector.is_none() || ![NO_PODS_ID_PREFIX, REFERENCE_ID_PREFIX].iter().any(|it| gap.id.starts_with(it))
    };
    let in_objects = tables.iter().flat_map(|table| {
        table.unsimulated_inputs.iter().filter(is_wanted).map(move |gap| gap.clone().concerning_workload_of(table))
    });
    let located = |gap: UnsimulatedInput| {
        let UnsimulatedInput { id, message, fix, location, object, objects, restricts, concerns, old_id, fingerprint } =
            gap;
        let location = Some(location.format(file_names));
        UnsimulatedInput { id, message, fix, location, object, objects, restricts, concerns, old_id, fingerprint }
    };
    let mut by_id: VecMap<String, (UnsimulatedInputWithFileAndLine, usize)> = VecMap::new();
    let in_files = messages.iter().filter_map(|message| gap_from_warning(message, identify));
    for gap in in_files.chain(in_objects.map(located)) {
        let Some((first, more)) = by_id.get_mut(&gap.id) else {
            by_id.insert(gap.id.clone(), (gap, 0));
            continue;
        };
        *more += 1;
        first.objects = if first.objects > 0 && gap.objects > 0 { first.objects + gap.objects } else { 0 };
        first.restricts.extend(gap.restricts);
        first.concerns.extend(gap.concerns);
    }
    let merged = |(gap, more): (UnsimulatedInputWithFileAndLine, usize)| match more {
        0 => gap,
        _ => UnsimulatedInput { message: format!("{} (and {more} more like it)", gap.message), ..gap },
    };
    by_id.into_values().map(merged).collect_vec()
}

pub(crate) fn render_gaps(gaps: &[UnsimulatedInputWithFileAndLine]) -> String {
    let mut text = String::new();
    for UnsimulatedInput { id, message, fix, location, objects, restricts, concerns, old_id, fingerprint, .. } in gaps {
        text.push_str("\n[[gap]]\n");
        for (key, value) in [
            ("id", Some(id)),
            ("message", Some(message)),
            ("fix", Some(fix)),
            ("location", location.as_ref()),
            ("old_id", old_id.as_ref()),
            ("content", fingerprint.content.as_ref()),
            ("old_content", fingerprint.old_content.as_ref()),
        ] {
            if let Some(value) = value {
                let _ = writeln!(text, "{key} = {}", printed_string(value));
            }
        }
        if *objects > 0 {
            let _ = writeln!(text, "objects = {objects}");
        }
        for (key, names) in [("restricts", restricts), ("concerns", concerns)] {
            let names = names.iter().map(|name| printed_string(name)).collect_set();
            if !names.is_empty() {
                let _ = writeln!(text, "{key} = [{}]", Vec::from_iter(names).join(", "));
            }
        }
    }
    text
}

/// Replaces with `_` each character that is special in a shell or in a comma-separated list.
pub(crate) fn sanitize_id(id: &str) -> String {
    id.replace(|c: char| !c.is_alphanumeric() && !"-_./:".contains(c), "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_keeps_the_letters_of_any_script() {
        assert_eq!(sanitize_id("unread:démo/本番 (1).yaml"), "unread:démo/本番__1_.yaml");
    }
}
