//! Why an edit is left out of the diff.

use crate::patch::unified::Unreachable;

/// The messages follow an instruction that names the object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("It was not read from a file that defines it.")]
    NoFile,
    #[error("Its file is generated, so the edit would be overwritten: change its source, or patch it in an overlay.")]
    Generated,
    #[error(transparent)]
    Path(#[from] Unreachable),
    #[error("Its file is not plain YAML in UTF-8.")]
    Format,
    #[error("Its file is encrypted with SOPS.")]
    Encrypted,
    #[error("The field has a YAML anchor, alias, merge key or tag.")]
    Anchor,
    #[error("The field is in YAML flow style.")]
    Flow,
    #[error("The edit would delete a comment.")]
    Comment,
    #[error("{}", crate::patch::withheld::remark(.0))]
    Remark(String),
    #[error("The layout of the field cannot be edited safely.")]
    Layout,
    #[error("A kustomization, or the `patches` of Flux, set the same field, so change it there.")]
    Overridden,
    #[error("{}", crate::patch::obstacles::variable_reason(name))]
    Variable { name: String, keys: Vec<String> },
    #[error("Neither an edit of its file nor a new patch builds the tested object, so add it to your own patches.")]
    Build,
    #[error("The edited file does not read back as the tested object.")]
    Mismatch,
    #[error("It is only safe together with another edit that the diff lacks.")]
    Dependent,
}
