//! Why a source is not followed.

/// It never quotes a value or the credentials in a URL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Refusal {
    /// A clause about the object.
    pub(super) reason: String,
    /// What to do about it, if there is a better way than to render the object by hand.
    pub(super) help: Option<String>,
    /// The `--source` that `help` names.
    pub(super) option: Option<String>,
}

impl Refusal {
    pub(super) fn with_help(reason: impl Into<String>, help: impl Into<String>) -> Refusal {
        Refusal { reason: reason.into(), help: Some(help.into()), option: None }
    }

    /// A refusal that a `--source` ends. `before` is what the user must do or know first.
    pub(super) fn with_option(reason: impl Into<String>, before: &str, option: String) -> Refusal {
        Refusal { reason: reason.into(), help: Some(format!("{before} add {option}")), option: Some(option) }
    }

    /// Adds another way out to the help.
    pub(super) fn or(self, other: &str) -> Refusal {
        Refusal { help: self.help.map(|help| format!("{help}; or {other}")), ..self }
    }

    /// Says that the refused setting belongs to the Flux source of this `kind`.
    pub(super) fn of_source(self, kind: &str) -> Refusal {
        Refusal { reason: format!("{} of the {kind}", self.reason), ..self }
    }
}

impl From<String> for Refusal {
    fn from(reason: String) -> Refusal {
        Refusal { reason, help: None, option: None }
    }
}

impl From<&str> for Refusal {
    fn from(reason: &str) -> Refusal {
        Refusal::from(reason.to_owned())
    }
}
