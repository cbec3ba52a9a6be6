//! Gives a guess another value in one table of a scenario.

use crate::config::{Table, Value, ValueKind};
use crate::scenario::loading::load::Scenario;
use crate::world::ids::AppId;
use crate::world::spec::app::AppSpec;

/// Each method that sets a value returns whether it has changed.
pub(crate) struct Edit<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) table: &'a mut Table,
    /// The name of the subject: the workload, pool or other table that has the guess. `app` is its workload, if any.
    pub(crate) name: &'a str,
    pub(crate) app: Option<AppId>,
}

impl<'a> Edit<'a> {
    pub(super) fn spec(&self) -> Option<&'a AppSpec> {
        Some(&self.scenario.spec.apps[self.app?])
    }

    pub(super) fn assumes(&self, guess: super::row::Guess) -> bool {
        self.scenario.subjects_of(guess).any(|name| name == self.name)
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.table.get(key).is_some()
    }

    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.table.get(key)?.as_str()
    }

    pub(crate) fn set_text(&mut self, key: &str, text: &str) -> bool {
        let differs = self.text(key) != Some(text);
        self.table.set(key, text);
        differs
    }

    pub(super) fn set_flag(&mut self, key: &str, flag: bool) -> bool {
        let differs = self.table.get(key).and_then(Value::as_bool) != Some(flag);
        self.table.set(key, flag);
        differs
    }

    /// Applies `transform` to those of `keys` that are integers.
    pub(super) fn map(&mut self, keys: &[&str], transform: fn(i64) -> i64) -> bool {
        let mut differs = false;
        for key in keys {
            if let Some(Value { kind: ValueKind::Integer(number), .. }) = self.table.get_mut(key) {
                differs |= transform(*number) != *number;
                *number = transform(*number);
            }
        }
        differs
    }
}
