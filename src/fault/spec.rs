//! A scenario's fault, validated and ready to inject.

use super::entry::FaultEntry;
use super::target::{FaultTarget, ResolvedTarget};
use super::trigger::Trigger;
use crate::base::Span;
use crate::config::SettingValues;
use crate::world::messages::disturbance::Disturbance;
use crate::world::spec::Spec;

/// One fault in a scenario: its kind, settings, target, trigger and duration.
#[derive(Clone, Debug)]
pub struct FaultSpec {
    /// The fault's kind.
    pub kind: &'static FaultEntry,
    /// The values of the fault kind's settings.
    pub values: SettingValues,
    /// The fault's target. A role such as `etcd-leader` is resolved at injection time.
    pub target: FaultTarget,
    /// When the fault is injected.
    pub trigger: Trigger,
    /// Time from injection to recovery, or `None` if the fault is permanent or needs no recovery.
    pub lasting: Option<Span>,
}

impl FaultSpec {
    /// Returns the `[[fault]]` keys and TOML values that describe this fault. Default settings and durations are
    /// omitted.
    pub fn keys(&self, spec: &Spec) -> Vec<(String, String)> {
        let quoted = |text: &str| format!("\"{text}\"");
        let mut keys = vec![("kind".to_owned(), quoted(self.kind.entry.name))];
        let target = self.target.label(spec);
        if !target.is_empty() {
            keys.push(("target".to_owned(), quoted(&target)));
        }
        keys.extend(self.trigger.keys(spec).into_iter().map(|(key, value)| (key.to_owned(), quoted(&value))));
        let usual = self.kind.lasting.map(|lasting| lasting.default);
        if self.lasting != usual {
            let lasting = self.lasting.map_or_else(|| "never".to_owned(), |lasting| lasting.to_string());
            keys.push(("lasting".to_owned(), quoted(&lasting)));
        }
        keys.extend(self.values.changed().map(|(key, value)| (key.to_owned(), value.to_owned())));
        keys
    }

    /// Returns the action that injects the fault into `target`, and any recovery action with its delay. Returns `None`
    /// if `target` is the wrong type of object for this fault kind, which is a mistake in a custom kind.
    pub fn actions(&self, target: ResolvedTarget) -> Option<(Disturbance, Option<(Span, Disturbance)>)> {
        let actions = (self.kind.strike)(&self.values, target)?;
        Some((actions.disturbance, self.lasting.zip(actions.repair)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Time;
    use crate::fault::catalog::find;
    use crate::world::ids::NodeId;

    #[test]
    fn a_permanent_fault_has_no_recovery() {
        let kind = find("node-power-off").expect("a kind");
        let mut fault = FaultSpec {
            kind,
            values: kind.entry.defaults(),
            target: FaultTarget::EtcdLeader,
            trigger: Trigger::At(Time::ZERO),
            lasting: None,
        };
        let node = NodeId(2);
        assert_eq!(fault.actions(ResolvedTarget::Node(node)), Some((Disturbance::PowerOff(node), None)));
        fault.lasting = Some(Span::mins(5));
        let repair = Some((Span::mins(5), Disturbance::PowerOn(node)));
        assert_eq!(fault.actions(ResolvedTarget::Node(node)), Some((Disturbance::PowerOff(node), repair)));
    }
}
