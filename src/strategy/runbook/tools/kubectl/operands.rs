//! The operands by which every kubectl verb names objects: `KIND[,KIND] NAME...` or `KIND/NAME...`.
//!
//! Source of the messages: the answers of kubectl 1.34.

use super::kinds::ResourceKind;
use crate::strategy::runbook::tools::arguments::UsageError;

pub(super) const NAME_IN_ALL_NAMESPACES: &str = "a resource cannot be retrieved by name across all namespaces";
const MIXED_FORMS: &str =
    "there is no need to specify a resource type as a separate argument when passing arguments in resource/name form";

/// Why parsing ends early.
pub(super) enum Stop {
    Refused(UsageError),
    /// The real kubectl fails too.
    Failed(String),
}

impl From<UsageError> for Stop {
    fn from(error: UsageError) -> Stop {
        Stop::Refused(error)
    }
}

impl From<&str> for Stop {
    fn from(message: &str) -> Stop {
        Stop::Failed(message.to_owned())
    }
}

/// The kinds that a word stands for, unless the verb does not support it.
pub(super) type Resolve<'a> = &'a dyn Fn(&str) -> Result<Vec<ResourceKind>, UsageError>;

#[derive(Debug, Default)]
pub(super) struct Operands {
    /// Each kind once, in the order of the command line.
    pub(super) kinds: Vec<ResourceKind>,
    pub(super) names: Vec<(ResourceKind, String)>,
}

impl Operands {
    pub(super) fn parse(words: &[String], resolve: Resolve<'_>) -> Result<Operands, Stop> {
        let mut operands = Operands::default();
        if words.iter().any(|word| word.contains('/')) {
            for word in words {
                let (kind, name) = word.split_once('/').ok_or(MIXED_FORMS)?;
                for kind in resolve(kind)? {
                    operands.add_kind(kind);
                    operands.names.push((kind, name.to_owned()));
                }
            }
        } else if let Some((list, names)) = words.split_first() {
            for word in list.split(',') {
                resolve(word)?.into_iter().for_each(|kind| operands.add_kind(kind));
            }
            for &kind in &operands.kinds {
                operands.names.extend(names.iter().map(|name| (kind, name.clone())));
            }
        }
        Ok(operands)
    }

    fn add_kind(&mut self, kind: ResourceKind) {
        if !self.kinds.contains(&kind) {
            self.kinds.push(kind);
        }
    }

    pub(super) fn names_of(&self, kind: ResourceKind) -> Vec<String> {
        self.names.iter().filter(|(other, _)| *other == kind).map(|(_, name)| name.clone()).collect()
    }
}
