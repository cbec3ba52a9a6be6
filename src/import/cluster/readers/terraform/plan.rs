//! Makes the scenario follow a Terraform plan: which node pools it upgrades, to which version, and which at once.

use super::{TerraformClusterOrPool, cluster_and_pools};
use crate::base::{Collect, Version};
use crate::import::cluster::Cluster;
use crate::import::cluster::pool::NodePool;
use crate::import::message::{Message, code};
use crate::import::objects::Object;
use crate::import::objects::kinds::{AKS_CLUSTER_TF_TYPE, GKE_CLUSTER_TF_TYPE};
use crate::import::objects::pool_change::PoolChange;
use crate::import::output::basis::Basis;
use crate::import::output::tables::{Origin, TomlLine, ValueWithOrigin};
use crate::import::syntax::tree::YamlRef;
use crate::import::syntax::versions::parse_partial_version;
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::machinery::parts::PARALLEL_POOLS_SETTING;

/// The versions of a cluster or node pool before and after the plan.
#[derive(Clone, Copy)]
struct Step<'a> {
    resource: TerraformClusterOrPool<'a>,
    from: Option<Version>,
    /// `None` if the plan does not change the version, or if the new one cannot be read.
    to: Option<Version>,
}

impl<'a> Step<'a> {
    fn of(resource: TerraformClusterOrPool<'a>) -> Step<'a> {
        let version = |key| Some(parse_partial_version(resource.0.yaml.text_at(key)?)?.0);
        Step { resource, from: version("version"), to: version("target") }
    }

    fn raised_to(&self) -> Option<Version> {
        self.to.filter(|to| self.from.is_none_or(|from| from < *to))
    }

    /// Whether the plan changes the version, even to one that is not known yet.
    fn has_target(&self) -> bool {
        self.resource.0.yaml.field("target").is_some() || self.resource.0.yaml.is_true_at("target_is_unknown")
    }

    fn change(&self) -> PoolChange {
        match PoolChange::parse(self.resource.0.yaml.text_at("change")) {
            PoolChange::Kept if self.has_target() => PoolChange::Rolled,
            // Without a version, nothing shows that the pool stays behind.
            PoolChange::Kept if self.from.is_none() => PoolChange::Unknown,
            change @ (PoolChange::Kept | PoolChange::Rolled | PoolChange::Created | PoolChange::Unknown) => change,
        }
    }

    /// The pools of the scenario that this resource defines, which may come from live Nodes.
    fn pools<'c>(&self, cluster: &'c mut Cluster) -> impl Iterator<Item = &'c mut NodePool> + use<'a, 'c> {
        let group = self.resource.group_name();
        cluster.pools.iter_mut().filter(move |pool| pool.node_group_name.as_deref() == Some(group))
    }
}

struct Plan<'a, 'f> {
    control_plane: Option<Step<'a>>,
    pools: Vec<Step<'a>>,
    format_location: &'f dyn Fn(YamlRef<'_>) -> String,
    messages: Vec<Message>,
}

/// Applies the Terraform plan among `objects`, if there is one. A state describes only the cluster, and so does a plan
/// for another version than `asked`, the value of `--to`. Returns an error for each step that the provider rejects.
pub(in crate::import) fn follow_plan(
    cluster: &mut Cluster,
    objects: &[Object<'_>],
    asked: Option<Version>,
    format_location: &dyn Fn(YamlRef<'_>) -> String,
) -> Vec<Message> {
    let (definition, pools) = cluster_and_pools(objects);
    let (control_plane, pools) = (definition.map(Step::of), pools.into_iter().map(Step::of).collect_vec());
    let mut plan = Plan { control_plane, pools, format_location, messages: Vec::new() };
    if plan.has_readable_target(asked) {
        plan.apply(cluster, asked);
    }
    plan.start_pools_together(cluster);
    super::reshape::report_changes(cluster, objects);
    plan.messages
}

fn minor(version: Version) -> String {
    format!("{}.{}", version.major, version.minor)
}

const fn release(version: Version) -> (u16, u16) {
    (version.major, version.minor)
}

impl<'a> Plan<'a, '_> {
    fn steps(&self) -> impl Iterator<Item = Step<'a>> {
        self.control_plane.iter().chain(&self.pools).copied()
    }

    fn place(&self, step: Step<'_>) -> String {
        (self.format_location)(step.resource.0.yaml)
    }

    fn reject(&mut self, step: Step<'_>, text: String, help: &str) {
        self.messages.push(Message::error(code::DOUBTFUL, self.place(step), text).with_help(help));
    }

    fn warn(&mut self, step: Step<'_>, text: String, help: &str) {
        self.messages.push(Message::warning(code::DOUBTFUL, self.place(step), text).with_help(help));
    }

    fn add_gap(&mut self, step: Step<'_>, text: String, help: &str) {
        self.messages.push(Message::warning(code::TERRAFORM, self.place(step), text).with_help(help));
    }

    /// Reports the versions that cannot be read. Returns false if the control plane's target is one of them.
    fn has_readable_target(&mut self, asked: Option<Version>) -> bool {
        let unread = self.control_plane.filter(|step| step.has_target() && step.to.is_none());
        for step in self.steps().collect_vec() {
            let (name, given) = (step.resource.0.name, |key| step.resource.0.yaml.field(key).is_some());
            if given("version") && step.from.is_none() {
                let text = format!("the current version of {name} is not a version number, so it is ignored");
                self.add_gap(step, text, "run `terraform apply -refresh-only`, and write the file again");
            }
            let is_unread = given("target") && step.to.is_none() || unread.is_some_and(|it| it.resource.0.name == name);
            if is_unread && asked.is_none() {
                let text = format!("the plan changes {name} to a version that it does not give as a number");
                self.add_gap(step, text, "name the version with --to");
            }
        }
        unread.is_none()
    }

    fn apply(&mut self, cluster: &mut Cluster, asked: Option<Version>) {
        let lowered = self.control_plane.filter(|it| it.from.zip(it.to).is_some_and(|(a, b)| release(b) < release(a)));
        if let Some(step) = lowered.filter(|_| asked.is_none()) {
            self.report_downgrade(step);
        }
        let Some((step, from, to)) = self.versions() else {
            let first = self.steps().next().filter(|it| it.resource.0.yaml.is_true_at("exists_before_plan"));
            if let Some(step) = first.filter(|_| asked.is_none() && lowered.is_none()) {
                let text = "the plan upgrades nothing, so an upgrade of the whole cluster is simulated instead";
                self.warn(step, text.to_owned(), "raise the version in Terraform, or name the target with --to");
            }
            return;
        };
        if let Some(asked) = asked.filter(|asked| release(*asked) != release(to.value)) {
            let (planned, asked) = (minor(to.value), minor(asked));
            let text =
                format!("the plan ends at {planned}; with --to, the whole cluster is upgraded to {asked} instead");
            return self.warn(step, text, "leave out --to to simulate the plan");
        }
        self.check_control_plane();
        self.pools.clone().into_iter().for_each(|pool| self.check_pool(pool));
        if self.control_plane.is_some_and(|step| step.raised_to().is_none()) {
            let text = "the plan changes only nodes, but the simulation first restarts the control plane too";
            self.warn(step, text.to_owned(), "disregard an API outage before the first drain");
        }
        // Live Nodes and some attributes know the patch release.
        let is_finer = |known: &ValueWithOrigin<Version>| {
            release(known.value) == release(from.value) && (from.value..to.value).contains(&known.value)
        };
        cluster.version = cluster.version.take().filter(is_finer).or(Some(from));
        cluster.target_version = Some(to);
        self.pools.clone().into_iter().for_each(|pool| self.leave_out_if_kept(pool, cluster));
    }

    /// The resource that determines the simulated versions, and those versions. `None` if the plan upgrades nothing.
    fn versions(&self) -> Option<(Step<'a>, ValueWithOrigin<Version>, ValueWithOrigin<Version>)> {
        let raised = |step: &Step<'a>| Some((*step, step.from?, step.raised_to()?));
        if let Some((step, from, to)) = self.control_plane.as_ref().and_then(raised) {
            return Some((step, step.resource.with_source_location(from), step.resource.with_source_location(to)));
        }
        if let Some((step, from, to)) = self.pools.iter().filter_map(raised).max_by_key(|(.., to)| *to) {
            let previous = Version::new(to.major, to.minor.saturating_sub(1), 0);
            let from = match from < previous {
                true => ValueWithOrigin::assumed(
                    Basis::Version,
                    previous,
                    "nodes that skip minor versions are replaced only once",
                ),
                false => step.resource.with_source_location(from),
            };
            return Some((step, from, step.resource.with_source_location(to)));
        }
        let step = *self.pools.iter().find(|step| step.change() == PoolChange::Rolled)?;
        let from = self.control_plane.and_then(|it| it.from).or(step.from)?;
        let to = Version::new(from.major, from.minor, from.patch.saturating_add(1));
        let to = ValueWithOrigin::assumed(Basis::Version, to, "the plan replaces nodes, but raises no version");
        Some((step, step.resource.with_source_location(from), to))
    }

    fn report_downgrade(&mut self, step: Step<'_>) {
        let (Some(from), Some(to)) = (step.from.map(minor), step.to.map(minor)) else { return };
        let name = step.resource.0.name;
        // Source: terraform-provider-google documentation, google_container_cluster, `min_master_version`.
        if step.resource.0.kind_name == GKE_CLUSTER_TF_TYPE {
            let text = format!("`min_master_version` {to} has no effect, because {name} already runs {from}");
            self.warn(step, text, "raise it to upgrade the control plane");
        } else {
            let text = format!("the plan lowers {name} from {from} to {to}, but only upgrades can be simulated");
            self.reject(step, text, "correct the version in Terraform, and plan again");
        }
    }

    /// Sources: EKS user guide, "Update existing cluster to new Kubernetes version"; GKE documentation, "GKE versioning
    /// and support"; AKS documentation, supported-kubernetes-versions.
    fn check_control_plane(&mut self) {
        let Some(step @ Step { from: Some(from), to: Some(to), .. }) = self.control_plane else { return };
        let next = Version::new(from.major, from.minor.saturating_add(1), 0);
        if release(to) <= release(next) {
            return;
        }
        let change = format!("the plan takes {} from {} to {}", step.resource.0.name, minor(from), minor(to));
        let help = format!("apply {0} first; `--to {0}` simulates that", minor(next));
        if step.resource.0.kind_name == AKS_CLUSTER_TF_TYPE {
            let text = format!(
                "{change}, but AKS can skip minor versions only for an LTS or unsupported cluster; one upgrade per \
                 minor version is simulated"
            );
            self.add_gap(step, text, &help);
        } else {
            self.reject(step, format!("{change}, but one update cannot skip a minor version"), &help);
        }
    }

    /// Source: Kubernetes documentation, "Version Skew Policy".
    fn check_pool(&mut self, pool: Step<'_>) {
        let name = pool.resource.0.name;
        if let Some((from, to)) = pool.from.zip(pool.to).filter(|(from, to)| release(*to) < release(*from)) {
            let text = format!("the plan lowers {name} from {} to {}, which is not simulated", minor(from), minor(to));
            self.add_gap(pool, text, "check that the provider allows the downgrade");
        }
        let Some(plane) = self.control_plane else { return };
        let Some(server) = plane.raised_to().or(plane.from) else { return };
        if let Some(version) = pool.to.or(pool.from).filter(|version| release(*version) > release(server)) {
            let text = format!(
                "the plan puts {name} at {} and the control plane at {}, but the version skew policy allows no node \
                 newer than the control plane",
                minor(version),
                minor(server)
            );
            self.reject(pool, text, &format!("upgrade {} first, or in the same plan", plane.resource.0.name));
        }
        let is_gke = plane.resource.0.kind_name == GKE_CLUSTER_TF_TYPE;
        let policy = if is_gke { SkewPolicy::Gke } else { SkewPolicy::Kubernetes };
        // The control plane is upgraded first, so the pool's old version counts even if the plan raises it.
        let is_too_old = |old: &Version| plane.raised_to().is_some() && !policy.allows_kubelet_skew(*old, server);
        if let Some(old) = pool.from.filter(is_too_old) {
            let text = format!(
                "the plan takes the control plane to {} while {name} is at {}, but {} allows a skew of at most {} \
                 minor versions",
                minor(server),
                minor(old),
                policy.name(),
                policy.max_minor_skew(old, server)
            );
            self.reject(pool, text, "upgrade the node pool first, in a plan of its own");
        }
    }

    fn leave_out_if_kept(&mut self, step: Step<'_>, cluster: &mut Cluster) {
        if ![PoolChange::Kept, PoolChange::Created].contains(&step.change()) {
            return;
        }
        let name = step.resource.group_name();
        let target = cluster.target_version.as_ref().map(|to| release(to.value));
        let has_nodes = step.change() == PoolChange::Kept && step.pools(cluster).any(|pool| !pool.is_empty());
        let is_behind = has_nodes && step.from.map(release) < target;
        if is_behind && step.resource.is_true_at("management.auto_upgrade") {
            let text = format!("node pool {name} is not in the plan, but GKE auto-upgrades it, so it is simulated too");
            return self.warn(step, text, &format!("to leave it out, add --set node_pool.{name}.upgrade=false"));
        }
        if is_behind && self.has_upgrade_channel() {
            let text = format!(
                "the plan leaves node pool {name} behind, but with an auto-upgrade channel AKS does not upgrade the \
                 control plane alone; the pool is simulated too"
            );
            return self.add_gap(step, text, "raise the pool's orchestrator_version in the same plan");
        }
        step.pools(cluster).for_each(|pool| pool.left_out_at = Some(step.resource.0.yaml.location()));
        if is_behind {
            let text = format!("the plan does not upgrade node pool {name}, so its nodes are not drained");
            self.warn(step, text, "check the plan that upgrades it too, or pass the state instead of the plan");
        }
    }

    /// Source: AKS documentation, auto-upgrade-cluster. Before version 4, the provider used the second name.
    fn has_upgrade_channel(&self) -> bool {
        let Some(plane) = self.control_plane.filter(|step| step.raised_to().is_some()) else { return false };
        let names = ["automatic_upgrade_channel", "automatic_channel_upgrade"];
        let mut channels = names.into_iter().filter_map(|name| plane.resource.text_at(name));
        channels.any(|channel| !["", "none", "null"].contains(&channel))
    }

    /// Terraform updates resources at the same time unless one depends on another.
    fn start_pools_together(&self, cluster: &mut Cluster) {
        let is_resource = |step: &&Step<'a>| !step.resource.0.yaml.is_true_at("is_inline");
        let mut steps = self.pools.iter().filter(is_resource).collect_vec();
        steps.retain(|step| step.pools(cluster).any(|pool| pool.left_out_at.is_none() && !pool.is_empty()));
        if steps.len() < 2 {
            return;
        }
        for step in steps.into_iter().filter(|step| !step.resource.0.yaml.is_true_at("takes_turns")) {
            let line = TomlLine::new(PARALLEL_POOLS_SETTING.key, true, Origin::Taken(step.resource.0.yaml.location()));
            let tools = step.pools(cluster).filter_map(|pool| pool.upgrade_tool.as_mut());
            tools.for_each(|tool| tool.setting_lines.push(line.clone()));
        }
    }
}
