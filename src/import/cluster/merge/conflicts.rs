//! Resolves conflicts between sources: a value that is read replaces a guess, and the first value that is read stays.

use std::fmt::Display;

use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, TomlLine, ValueWithOrigin};
use crate::import::syntax::tree::Location;

/// The values of a later source that are not used, each as the gap that it is if it comes from the facts file.
#[derive(Default)]
pub(super) struct Conflicts(pub(super) Vec<UnsimulatedInput>);

impl Conflicts {
    pub(super) fn add(&mut self, key: &str, location: Location, stated: impl Display, found: impl Display) {
        let message = format!("the facts file gives {stated} for `{key}`, but the input has {found}, which is used");
        self.0.push(UnsimulatedInput::for_unused_fact(key, message, "correct or remove the fact", location));
    }

    /// Puts `later` in `slot`, unless the input has filled that.
    pub(super) fn fill<T: Display + PartialEq>(
        &mut self,
        key: &str,
        slot: &mut Option<ValueWithOrigin<T>>,
        later: Option<ValueWithOrigin<T>>,
    ) {
        let Some(later) = later else { return };
        match (slot.as_ref().filter(|known| known.is_read()), &later.origin) {
            (Some(known), Origin::Taken(location)) if known.value != later.value => {
                self.add(key, *location, &later.value, &known.value);
            }
            (Some(_), _) => {}
            (None, _) => *slot = Some(later),
        }
    }

    /// Adds `later` to `lines`, unless the input has set its key. `table` is its table in the facts file.
    pub(super) fn add_line(&mut self, table: &str, lines: &mut Vec<TomlLine>, later: TomlLine) {
        lines.retain(|line| line.key != later.key || !matches!(line.origin, Origin::Guessed(..)));
        match (lines.iter().find(|line| line.key == later.key), &later.origin) {
            (Some(known), Origin::Taken(location)) if known.value.to_string() != later.value.to_string() => {
                self.add(&format!("{table}.{}", later.key), *location, &later.value, &known.value);
            }
            (Some(_), _) => {}
            (None, _) => lines.push(later),
        }
    }
}
