//! Changes of a node's labels and taints during a run.

use std::collections::BTreeMap;

use super::Spec;
use super::layout::{ClusterLayout, EditedNode, NodeEligibility, NodeLocation, NodeSchedulingProfile};
use crate::base::{Collect, first_some};
use crate::config::selector::{HOSTNAME_LABEL, NODE_NAME_SELECTOR_KEY};
use crate::config::taint::{Taint, Toleration};
use crate::world::ids::AppId;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeEdit {
    /// `None` removes the label.
    pub(crate) labels: BTreeMap<String, Option<String>>,
    /// Each replaces the taint with its key and effect.
    pub(crate) taints: Vec<Taint>,
    /// One without an effect stands for all taints with its key.
    pub(crate) removed_taints: Vec<Taint>,
}

impl Taint {
    /// Whether adding or removing this taint takes `old` away.
    pub(crate) fn displaces(&self, old: &Taint) -> bool {
        self.key == old.key && (self.effect.is_empty() || self.effect == old.effect)
    }
}

impl ClusterLayout {
    /// The labels that the scenario states or a command has set.
    pub(crate) fn node_labels(&self, at: NodeLocation) -> Option<&BTreeMap<String, String>> {
        let edited = at.node.and_then(|node| self.edited.get(&node)).map(|node| &node.labels);
        let declared = at.node.and_then(|node| self.initial_node_by_id(at.pool, node)).map(|node| &node.labels);
        first_some([edited, declared, self.node_group(at.pool).map(|group| &group.labels)])
    }

    /// The node's taints, without those that follow from its state.
    pub(crate) fn node_taints(&self, spec: &Spec, at: NodeLocation) -> Vec<Taint> {
        match self.scheduling_profile(at) {
            Some(profile) => profile.taints.clone(),
            None if at.pool.is_some() || spec.control_plane.schedulable => Vec::new(),
            None => vec![Taint::of_control_plane(self.has_old_roles)],
        }
    }

    pub(crate) fn tolerations(&self, app: AppId) -> &[Toleration] {
        self.classes.get(self.workload_layout(app).eligibility_class).map_or(&[], |class| &class.tolerations)
    }

    /// The node called `name` as `edit` leaves it.
    pub(crate) fn edited_node(&self, spec: &Spec, at: NodeLocation, name: &str, edit: &NodeEdit) -> EditedNode {
        let mut labels = self.node_labels(at).cloned().unwrap_or_default();
        for (key, value) in &edit.labels {
            match value {
                Some(value) => labels.insert(key.clone(), value.clone()),
                None => labels.remove(key),
            };
        }
        let mut taints = self.node_taints(spec, at);
        taints.retain(|old| !edit.taints.iter().chain(&edit.removed_taints).any(|taint| taint.displaces(old)));
        taints.splice(0..0, edit.taints.iter().cloned());

        let mut profile = self.scheduling_profile(at).cloned().unwrap_or_else(|| NodeSchedulingProfile {
            capacity: self.node_capacity(spec, at),
            taints: Vec::new(),
            topology_domains: Vec::new(),
            eligibility_by_class: vec![NodeEligibility { selected: true, tolerated: true }],
        });
        let pairs = labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let pairs = pairs.chain([(HOSTNAME_LABEL, name), (NODE_NAME_SELECTOR_KEY, name)]).collect_vec();
        for (index, access) in profile.eligibility_by_class.iter_mut().enumerate() {
            let class = self.classes.get(index).cloned().unwrap_or_default();
            access.tolerated = taints.iter().all(|taint| taint.allows_scheduling(&class.tolerations));
            if class.selectors.iter().flat_map(|it| it.keys()).any(|key| edit.labels.contains_key(key)) {
                access.selected = class.selectors.iter().any(|selector| selector.fits(&pairs));
            }
        }
        profile.taints = taints;
        EditedNode { labels, profile }
    }
}
