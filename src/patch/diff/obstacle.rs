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
    #[error("A kustomization sets the same field.")]
    Overridden,
    #[error("{}", crate::patch::obstacles::variable_reason(name))]
    Variable { name: String, keys: Vec<String> },
    #[error("The kustomization does not build the tested object from an edited file.")]
    Build,
    #[error("The edited file does not read back as the tested object.")]
    Mismatch,
    #[error("It is only safe together with another edit that the diff lacks.")]
    Dependent,
}
