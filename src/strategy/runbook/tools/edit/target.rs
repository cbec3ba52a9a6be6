//! The objects that a writing command names.

use super::Stop;
use crate::config::selector::Selector;
use crate::strategy::runbook::tools::arguments::UsageError;

/// A kind whose objects are stored.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ApiKind {
    pub(crate) name: &'static str,
    short: &'static str,
    /// The API group with a leading dot, or nothing for the core group.
    pub(crate) group: &'static str,
    pub(crate) is_writable: bool,
}

static KINDS: [ApiKind; 6] = [
    ApiKind { name: "Deployment", short: "deploy", group: ".apps", is_writable: true },
    ApiKind { name: "PodDisruptionBudget", short: "pdb", group: ".policy", is_writable: true },
    ApiKind { name: "Service", short: "svc", group: "", is_writable: true },
    ApiKind { name: "Namespace", short: "ns", group: "", is_writable: true },
    ApiKind { name: "StatefulSet", short: "sts", group: ".apps", is_writable: false },
    ApiKind { name: "DaemonSet", short: "ds", group: ".apps", is_writable: false },
];

impl ApiKind {
    /// Accepts any spelling that kubectl does, such as `Deployment`, `deploy` or `deployments.v1.apps`.
    pub(crate) fn find(word: &str) -> Option<&'static ApiKind> {
        let word = word.to_lowercase().replace(".v1.", ".");
        KINDS.iter().find(|kind| {
            let word = word.strip_suffix(kind.group).unwrap_or(&word);
            word == kind.short || word.strip_suffix('s').unwrap_or(word).eq_ignore_ascii_case(kind.name)
        })
    }

    /// The error for a change to `what`, which has no writable kind.
    pub(crate) fn refusal(what: &str) -> UsageError {
        let help = "kubectl changes only a deployment, pdb or service here; for other kinds, edit the input and \
                    start again (in a lab's shell, type `reload`)";
        UsageError::new(format!("changing {what} is not supported"), help)
    }

    fn writable(word: &str) -> Result<&'static str, UsageError> {
        let kind = ApiKind::find(word).filter(|kind| kind.is_writable);
        kind.map(|kind| kind.name).ok_or_else(|| ApiKind::refusal(&format!("`{word}`")))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Target {
    /// The value of `--namespace`.
    pub(crate) namespace: Option<String>,
    /// Applies if neither the flag nor a manifest has a namespace.
    pub(crate) context_namespace: Option<String>,
    pub(crate) all_namespaces: bool,
    pub(crate) files: Vec<String>,
    /// Kinds and names.
    pub(crate) names: Vec<(&'static str, String)>,
    /// The kinds of which each object that `selector` matches is meant.
    pub(crate) kinds: Vec<&'static str>,
    pub(crate) selector: Option<Selector>,
    /// The name that is meant if `selector` matches nothing.
    pub(crate) fallback: Option<String>,
}

impl Target {
    /// Reads `KIND[,KIND] NAME...` or `KIND/NAME...`.
    pub(super) fn add_operands(&mut self, operands: &[String], has_all: bool) -> Result<(), Stop> {
        let Some((first, names)) = operands.split_first() else {
            let missing = "You must provide one or more resources by argument or filename.";
            return if self.files.is_empty() { Err(missing.into()) } else { Ok(()) };
        };
        if !self.files.is_empty() {
            return Err("when paths, URLs, or stdin is provided as input, you may not specify resource arguments as \
                        well"
                .into());
        }
        if operands.iter().any(|word| word.contains('/')) {
            let mixed = "there is no need to specify a resource type as a separate argument when passing arguments in \
                         resource/name form";
            for word in operands {
                let (kind, name) = word.split_once('/').ok_or(mixed)?;
                self.names.push((ApiKind::writable(kind)?, name.to_owned()));
            }
        } else {
            let mut kinds = Vec::new();
            for word in first.split(',') {
                let kind = ApiKind::writable(word)?;
                if !kinds.contains(&kind) {
                    kinds.push(kind);
                    self.names.extend(names.iter().map(|name| (kind, name.clone())));
                }
            }
            if names.is_empty() {
                self.kinds = kinds;
            }
        }
        match (self.names.is_empty(), has_all || self.selector.is_some()) {
            (true, false) => Err("resource(s) were provided, but no name was specified".into()),
            (true, true) if has_all && self.selector.is_some() => {
                Err("cannot set --all and --selector at the same time".into())
            }
            (false, true) => Err("name cannot be provided when a selector is specified".into()),
            (false, false) if self.all_namespaces => {
                Err("a resource cannot be retrieved by name across all namespaces".into())
            }
            (true, true) | (false, false) => Ok(()),
        }
    }
}
