//! Periods in which an invariant's condition is false. Limits and closures judge them by the same rule.

use crate::base::words::{clock, format_duration};
use crate::base::{Span, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub(crate) start: Time,
    pub(crate) end: Time,
    /// Whether it goes on after `end`.
    pub(crate) is_open: bool,
}

impl Stretch {
    pub(crate) const fn length(self) -> Span {
        self.end.since(self.start)
    }

    pub(crate) fn outlasts(self, other: Stretch) -> bool {
        (self.length(), self.is_open) > (other.length(), other.is_open)
    }

    /// When it becomes longer than `grace`, if it does. A recovery at that very time is soon enough.
    pub(crate) fn overdue_at(self, grace: Span) -> Option<Time> {
        let deadline = self.start + grace;
        (self.end > deadline || self.is_open && self.end == deadline).then_some(deadline)
    }

    /// Whether it may still become longer than `grace`.
    pub(crate) fn is_undecided(self, grace: Span) -> bool {
        self.is_open && self.overdue_at(grace).is_none()
    }

    /// Such as `for 5 min 03 s from 12:43`.
    pub(crate) fn describe(self) -> String {
        let start = if self.start == Time::ZERO { "the start".to_owned() } else { clock(self.start.secs_f64()) };
        match self.is_open {
            true => format!("from {start} until the run ended"),
            false => format!("for {} from {start}", format_duration(self.length().as_secs_f64())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stretch_as_long_as_its_grace_is_overdue_only_if_it_goes_on() {
        let grace = Span::secs(5);
        let closed = Stretch { start: Time::ZERO, end: Time::ZERO + grace, is_open: false };
        let open = Stretch { is_open: true, ..closed };
        assert_eq!(closed.overdue_at(grace), None);
        assert_eq!(open.overdue_at(grace), Some(open.end));
        assert!(open.is_undecided(grace + Span::nanos(1)));
    }
}
