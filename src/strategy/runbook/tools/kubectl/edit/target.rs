//! The objects that a writing command names.

use super::Stop;
use crate::config::selector::Selector;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::kubectl::kinds::ResourceKind;
use crate::strategy::runbook::tools::kubectl::operands::{NAME_IN_ALL_NAMESPACES, Operands};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Target {
    /// The value of `--namespace`.
    pub(crate) namespace: Option<String>,
    /// Applies if neither the flag nor a manifest has a namespace.
    pub(crate) context_namespace: Option<String>,
    pub(crate) all_namespaces: bool,
    pub(crate) files: Vec<String>,
    pub(crate) names: Vec<(ResourceKind, String)>,
    /// The kinds of which each object that `selector` matches is meant.
    pub(crate) kinds: Vec<ResourceKind>,
    pub(crate) selector: Option<Selector>,
    /// The name that is meant if `selector` matches nothing.
    pub(crate) fallback: Option<String>,
}

impl Target {
    pub(super) fn add_operands(&mut self, operands: &[String], has_all: bool) -> Result<(), Stop> {
        if operands.is_empty() {
            let missing = "You must provide one or more resources by argument or filename.";
            return if self.files.is_empty() { Err(missing.into()) } else { Ok(()) };
        }
        if !self.files.is_empty() {
            return Err("when paths, URLs, or stdin is provided as input, you may not specify resource arguments as \
                        well"
                .into());
        }
        let Operands { kinds, names } = Operands::parse(operands, &writable)?;
        self.kinds = if names.is_empty() { kinds } else { Vec::new() };
        self.names = names;
        match (self.names.is_empty(), has_all || self.selector.is_some()) {
            (true, false) => Err("resource(s) were provided, but no name was specified".into()),
            (true, true) if has_all && self.selector.is_some() => {
                Err("cannot set --all and --selector at the same time".into())
            }
            (false, true) => Err("name cannot be provided when a selector is specified".into()),
            (false, false) if self.all_namespaces => Err(NAME_IN_ALL_NAMESPACES.into()),
            (true, true) | (false, false) => Ok(()),
        }
    }
}

fn writable(word: &str) -> Result<Vec<ResourceKind>, UsageError> {
    let kind = ResourceKind::find(word).filter(|kind| kind.is_writable());
    kind.map(|kind| vec![kind]).ok_or_else(|| ResourceKind::refusal(&format!("`{word}`")))
}
