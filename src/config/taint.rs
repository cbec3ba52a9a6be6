//! Node taints and pod tolerations, in the syntax of `kubectl taint`.

use std::fmt;
use std::str::FromStr;

/// The effects that a taint can have. Source: kubernetes `core/v1`, `TaintEffect`.
const TAINT_EFFECTS: [&str; 3] = ["NoSchedule", "NoExecute", "PreferNoSchedule"];

/// The key of the taint that kubeadm and kOps put on control-plane nodes.
pub(crate) const CONTROL_PLANE_TAINT_KEY: &str = "node-role.kubernetes.io/control-plane";
/// The key of that taint, and of the role label, in a kOps cluster before [`CONTROL_PLANE_ROLE_MINOR`].
pub(crate) const MASTER_TAINT_KEY: &str = "node-role.kubernetes.io/master";
/// The minor version from which the nodes of a kOps cluster are shown with the role `control-plane`. An estimate.
pub(crate) const CONTROL_PLANE_ROLE_MINOR: u16 = 20;
/// Karpenter sets this taint in place of a cordon. Source: karpenter `pkg/utils/pod/scheduling.go`.
pub(crate) const KARPENTER_TAINT_KEY: &str = "karpenter.sh/disrupted";

/// A node taint, written `key=value:Effect` or `key:Effect`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Taint {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) effect: String,
}

/// A toleration, written `key=value:Effect`. Without the value or the effect it matches any; `*` matches every key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Toleration {
    pub(crate) key: Option<String>,
    pub(crate) value: Option<String>,
    pub(crate) effect: Option<String>,
}

impl Taint {
    pub(crate) fn new(key: &str, effect: &str) -> Taint {
        Taint { key: key.to_owned(), value: String::new(), effect: effect.to_owned() }
    }

    /// The taint that keeps pods off the control plane.
    pub(crate) fn of_control_plane(has_old_roles: bool) -> Taint {
        Taint::new(if has_old_roles { MASTER_TAINT_KEY } else { CONTROL_PLANE_TAINT_KEY }, "NoSchedule")
    }

    /// Whether the scheduler rejects the node for pods that do not tolerate this taint.
    pub(crate) fn blocks_scheduling(&self) -> bool {
        matches!(self.effect.as_str(), "NoSchedule" | "NoExecute")
    }

    /// Whether a pod with these tolerations can be scheduled despite this taint.
    /// Source: kubernetes `core/v1/toleration.go`, `ToleratesTaint`.
    pub(crate) fn allows_scheduling(&self, tolerations: &[Toleration]) -> bool {
        let matches = |wanted: &Option<String>, actual: &str| wanted.as_ref().is_none_or(|wanted| wanted == actual);
        let tolerates = |it: &Toleration| {
            matches(&it.key, &self.key) && matches(&it.value, &self.value) && matches(&it.effect, &self.effect)
        };
        !self.blocks_scheduling() || tolerations.iter().any(tolerates)
    }
}

impl FromStr for Toleration {
    type Err = String;

    fn from_str(text: &str) -> Result<Toleration, String> {
        let (rest, effect) = text.rsplit_once(':').map_or((text, None), |(rest, effect)| (rest, Some(effect)));
        let (key, value) = rest.split_once('=').map_or((rest, None), |(key, value)| (key, Some(value)));
        if key.is_empty() {
            return Err(format!("`{text}` has no taint key; write `key=value:NoSchedule`"));
        }
        if let Some(effect) = effect.filter(|effect| !TAINT_EFFECTS.contains(effect)) {
            return Err(format!("`{effect}` is not a taint effect; use one of {}", TAINT_EFFECTS.join(", ")));
        }
        let key = (key != "*").then(|| key.to_owned());
        Ok(Toleration { key, value: value.map(str::to_owned), effect: effect.map(str::to_owned) })
    }
}

impl FromStr for Taint {
    type Err = String;

    fn from_str(text: &str) -> Result<Taint, String> {
        match text.parse()? {
            Toleration { key: Some(key), value, effect: Some(effect) } => {
                Ok(Taint { key, value: value.unwrap_or_default(), effect })
            }
            Toleration { .. } => Err(format!("taint `{text}` needs a key and an effect; write `key=value:NoSchedule`")),
        }
    }
}

impl fmt::Display for Toleration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.key.as_deref().unwrap_or("*"))?;
        self.value.iter().try_for_each(|value| write!(f, "={value}"))?;
        self.effect.iter().try_for_each(|effect| write!(f, ":{effect}"))
    }
}

impl fmt::Display for Taint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let equals = if self.value.is_empty() { "" } else { "=" };
        write!(f, "{}{equals}{}:{}", self.key, self.value, self.effect)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_toleration_matches_only_on_the_fields_that_it_sets() {
        let taint: Taint = "dedicated=db:NoSchedule".parse().unwrap();
        for (text, admitted) in [
            ("dedicated=db:NoSchedule", true),
            ("dedicated", true),
            ("*", true),
            ("*:NoSchedule", true),
            ("*:NoExecute", false),
            ("dedicated=", false),
            ("dedicated=web", false),
            ("other", false),
        ] {
            let toleration: Toleration = text.parse().unwrap();
            assert_eq!(toleration.to_string(), text);
            assert_eq!(taint.allows_scheduling(&[toleration]), admitted, "{text}");
        }
    }

    #[test]
    fn a_taint_needs_a_known_effect() {
        assert!("dedicated=db".parse::<Taint>().is_err() && "dedicated=db:Never".parse::<Taint>().is_err());
        assert!("spot:PreferNoSchedule".parse::<Taint>().unwrap().allows_scheduling(&[]));
    }
}
