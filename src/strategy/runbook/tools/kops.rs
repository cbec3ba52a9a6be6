//! Simulates a runbook's `kops` commands, which set the cluster spec's version, update the launch templates, replace
//! nodes and validate the cluster. Node replacement uses the same code as the kOps strategies.
//!
//! Source: kops `docs/tutorial/upgrading-kubernetes.md`, `cmd/kops/validate_cluster.go`.

use std::collections::BTreeMap;

use super::RunbookCommandKind;
use super::arguments::{CommandArguments, UsageError, parse_version};
use crate::base::{Collect, Span, Time, Version, first_some};
use crate::strategy::actor::wait::WaitReason;
use crate::strategy::checks::validation::{ValidatedInstanceGroups, first_validation_failure};
use crate::strategy::checks::version_skew::{VersionSkewError, check_version_skew};
use crate::strategy::layers::patch_releases::each_minor;
use crate::strategy::runbook::cluster::{
    control_plane_nodes, is_listed_by_kubectl, kubectl_visible_nodes, oldest_api_server_version,
};
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, PollScheduleWithDeadline, RunningCommand,
    still_running,
};
use crate::strategy::runbook::side_effects::KopsSpecAndTemplateVersions;
use crate::strategy::self_hosted::kops::release::{KopsReleaseRange, RollingUpdateOptions};
use crate::strategy::self_hosted::kops::rolling_update::{KOPS_API_WAIT_POLL_INTERVAL, RollingUpdate};
use crate::strategy::self_hosted::kops::settings::InstanceGroupRoles;
use crate::world::ids::NodeId;
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::messages::reported::{ReportedState, TargetVersions};

#[derive(Debug)]
pub(crate) enum KopsCommand {
    GetInstanceGroups,
    SetVersion(Version),
    Upgrade { version: Option<Version>, has_yes_flag: bool },
    Update { has_yes_flag: bool, ignores_skew: bool },
    RollingUpdate { options: Box<RollingUpdateOptions>, has_yes_flag: bool },
    Reconcile { has_yes_flag: bool },
    Validate { wait: Span, count: u32 },
}

pub(super) fn parse_kops(arguments: &mut CommandArguments) -> Result<KopsCommand, UsageError> {
    arguments.skip_flags_with_values(&["--name", "--state", "--v", "-v"])?;
    arguments.take_bool_flag(&["--logtostderr", "--alsologtostderr"])?;
    let verbs = ["get", "edit", "set", "upgrade", "update", "rolling-update", "reconcile", "validate"];
    let verb = arguments.take_subcommand(&verbs)?;
    if verb == "get" {
        arguments.take_subcommand(&["ig", "instancegroup", "instancegroups"])?;
        return arguments.expect_end().map(|()| KopsCommand::GetInstanceGroups);
    }
    arguments.take_subcommand(&["cluster"])?;
    // The administrator's credentials are not simulated.
    arguments.take_bool_flag(if verb == "update" { &["--admin"] } else { &[] })?;
    let has_yes_flag = !matches!(verb, "edit" | "set" | "validate") && arguments.take_bool_flag(&["--yes", "-y"])?;
    let command = match verb {
        "edit" => KopsCommand::SetVersion(parse_set_version(&arguments.take_flag_values(&["--set"])?)?),
        "set" => {
            let operands = arguments.take_operands(1..=2, "spec.kubernetesVersion=VERSION")?;
            let assignments = operands.into_iter().filter(|word| word.contains('=')).collect_vec();
            KopsCommand::SetVersion(parse_set_version(&assignments)?)
        }
        "upgrade" => KopsCommand::Upgrade {
            version: arguments.take_flag_value(&["--kubernetes-version"])?.as_deref().map(parse_version).transpose()?,
            has_yes_flag,
        },
        "update" => KopsCommand::Update {
            has_yes_flag,
            ignores_skew: arguments.take_bool_flag(&["--ignore-kubelet-version-skew"])?,
        },
        "rolling-update" => {
            KopsCommand::RollingUpdate { options: Box::new(parse_rolling_update_flags(arguments)?), has_yes_flag }
        }
        "reconcile" => KopsCommand::Reconcile { has_yes_flag },
        _ => KopsCommand::Validate {
            wait: arguments.take_duration_flag(&["--wait"])?.unwrap_or_default(),
            count: arguments.take_integer_flag("--count")?.map_or(1, |count| count.max(1).unsigned_abs()),
        },
    };
    arguments.take_operands(0..=1, "at most one cluster name").map(|_| command)
}

/// Parses the version from kOps `--set` assignments, which must set only `spec.kubernetesVersion`.
fn parse_set_version(assignments: &[String]) -> Result<Version, UsageError> {
    let text = match assignments {
        [only] => only.trim_start_matches("cluster.").strip_prefix("spec.kubernetesVersion="),
        _ => None,
    };
    let help = "write `kops edit cluster --set spec.kubernetesVersion=VERSION`; a runbook cannot open an editor";
    let unsupported = || UsageError::new("only the Kubernetes version of a kOps cluster can be set", help);
    parse_version(text.ok_or_else(unsupported)?)
}

fn parse_instance_group_roles(roles: &[String]) -> Result<InstanceGroupRoles, UsageError> {
    let is_one_of = |role: &String, names: &[&str]| names.contains(&role.to_lowercase().as_str());
    let is_control_plane = |role: &String| is_one_of(role, &["master", "control-plane", "controlplane"]);
    let is_worker = |role: &String| is_one_of(role, &["node"]);
    let (control_plane, workers) = (roles.iter().any(is_control_plane), roles.iter().any(is_worker));
    // The roles `apiserver` and `bastion` are not simulated. Ignore them if a control-plane or worker role is also
    // given; otherwise reject them.
    let is_ignored = |role: &String| (control_plane || workers) && is_one_of(role, &["apiserver", "bastion"]);
    if let Some(role) = roles.iter().find(|role| !(is_control_plane(role) || is_worker(role) || is_ignored(role))) {
        let supported = ["control-plane", "Master", "Node"];
        return Err(UsageError::unsupported_argument(&format!("role {role}"), role, &supported));
    }
    Ok(match (control_plane, workers) {
        (true, false) => InstanceGroupRoles::ControlPlane,
        (false, true) => InstanceGroupRoles::Node,
        (true, true) | (false, false) => InstanceGroupRoles::All,
    })
}

fn parse_rolling_update_flags(arguments: &mut CommandArguments) -> Result<RollingUpdateOptions, UsageError> {
    let split = |values: Vec<String>| values.iter().flat_map(|it| it.split(',')).map(str::to_owned).collect_vec();
    Ok(RollingUpdateOptions {
        roles: parse_instance_group_roles(&split(arguments.take_flag_values(&["--instance-group-roles"])?))?,
        instance_groups: split(arguments.take_flag_values(&["--instance-group"])?),
        cloudonly: arguments.take_bool_flag(&["--cloudonly"])?,
        force: arguments.take_bool_flag(&["--force"])?,
        control_plane_interval: arguments.take_duration_flag(&["--control-plane-interval", "--master-interval"])?,
        node_interval: arguments.take_duration_flag(&["--node-interval"])?,
        post_drain_delay: arguments.take_duration_flag(&["--post-drain-delay"])?,
        validation_timeout: arguments.take_duration_flag(&["--validation-timeout"])?,
        validate_count: arguments
            .take_integer_flag("--validate-count")?
            .map(|count| count.max(0).unsigned_abs().into()),
        drain_timeout: arguments.take_duration_flag(&["--drain-timeout"])?,
        fail_on_drain_error: arguments.take_optional_bool(&["--fail-on-drain-error"])?,
        fail_on_validate_error: arguments.take_optional_bool(&["--fail-on-validate-error"])?,
        ..RollingUpdateOptions::default()
    })
}

impl KopsCommand {
    pub(super) fn replaces_nodes(&self) -> bool {
        matches!(self, Self::RollingUpdate { has_yes_flag: true, .. } | Self::Reconcile { has_yes_flag: true })
    }

    pub(super) fn is_preview(&self) -> bool {
        match *self {
            Self::GetInstanceGroups => true,
            Self::SetVersion(_) => false,
            Self::Upgrade { has_yes_flag, .. }
            | Self::Update { has_yes_flag, .. }
            | Self::RollingUpdate { has_yes_flag, .. }
            | Self::Reconcile { has_yes_flag } => !has_yes_flag,
            Self::Validate { wait, .. } => wait.is_zero(),
        }
    }

    pub(super) fn start(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let cluster = context.turn.seen;
        let plane = &cluster.spec.control_plane;
        if plane.managed {
            return Err(CommandError::new("Error: cluster not found: a provider manages this cluster, not kOps"));
        }
        let release = KopsReleaseRange::from_strategy_name(context.config.kops_release)
            .unwrap_or_else(|| KopsReleaseRange::for_kubernetes_version(plane.to));
        let initial = KopsSpecAndTemplateVersions {
            cluster_spec_version: plane.from,
            control_plane_template_version: plane.from,
            worker_template_version: plane.from,
        };
        let state = context.state.kops.unwrap_or(initial);
        match self {
            Self::GetInstanceGroups => list_instance_groups(context),
            Self::SetVersion(version) => set_cluster_spec_version(*version, state, context)?,
            Self::Upgrade { version, has_yes_flag } => {
                let next = each_minor(state.cluster_spec_version.min(plane.to), plane.to).first().copied();
                run_upgrade_cluster(first_some([*version, next]).unwrap_or(plane.to), *has_yes_flag, state, context)?;
            }
            Self::Update { has_yes_flag, ignores_skew } => {
                // Since 1.31, kOps leaves the worker launch templates unchanged until the control plane runs the new
                // minor version.
                let keeps_worker_templates = release.has_reconcile_command()
                    && !ignores_skew
                    && oldest_api_server_version(cluster).minor < state.cluster_spec_version.minor;
                let mut updated =
                    KopsSpecAndTemplateVersions { control_plane_template_version: state.cluster_spec_version, ..state };
                if !keeps_worker_templates {
                    updated.worker_template_version = state.cluster_spec_version;
                }
                run_kops_update_cluster(updated, *has_yes_flag, context);
            }
            Self::RollingUpdate { options, has_yes_flag } => {
                return start_rolling_update(release, options, state, *has_yes_flag, context);
            }
            Self::Reconcile { .. } if !release.has_reconcile_command() => {
                let fix = "use `kops update cluster` and `kops rolling-update cluster`; `reconcile` needs kOps 1.31";
                let error = CommandError::new("Error: unknown command \"reconcile\" for \"kops\"");
                return Err(error.with_suggested_fix(fix));
            }
            Self::Reconcile { has_yes_flag } => {
                let state = KopsSpecAndTemplateVersions {
                    control_plane_template_version: state.cluster_spec_version,
                    worker_template_version: state.cluster_spec_version,
                    ..state
                };
                let options = RollingUpdateOptions { uses_reconcile_command: true, ..RollingUpdateOptions::default() };
                return start_rolling_update(release, &options, state, *has_yes_flag, context);
            }
            Self::Validate { wait, count } => {
                let now = context.turn.now();
                context.print("Validating cluster");
                let poll_schedule = PollScheduleWithDeadline::new(now, KOPS_API_WAIT_POLL_INTERVAL, Some(*wait));
                return still_running(RunningKopsValidation {
                    poll_schedule,
                    required_successes: *count,
                    consecutive_successes: 0,
                    next_validation_at: now,
                });
            }
        }
        Ok(None)
    }
}

/// Why a runbook's kOps commands have not upgraded the control plane.
pub(crate) struct MissingStep {
    /// The log index of the command to blame.
    pub(crate) command: usize,
    pub(crate) problem: &'static str,
    pub(crate) fix: &'static str,
}

/// The steps of an upgrade, in the order in which they must be applied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Spec,
    Templates,
    Nodes,
}

impl Stage {
    fn includes(self, command: &KopsCommand) -> bool {
        match command {
            KopsCommand::SetVersion(_) | KopsCommand::Upgrade { .. } => self == Stage::Spec,
            KopsCommand::Update { .. } => self == Stage::Templates,
            KopsCommand::RollingUpdate { .. } => self == Stage::Nodes,
            KopsCommand::Reconcile { .. } => self != Stage::Spec,
            KopsCommand::GetInstanceGroups | KopsCommand::Validate { .. } => false,
        }
    }
}

/// Finds the first step towards `target` that `actions` have not applied. `None` if they do not upgrade with kOps.
pub(in crate::strategy::runbook) fn missing_kops_step<'a>(
    actions: impl Iterator<Item = &'a RunbookCommandKind>,
    state: Option<KopsSpecAndTemplateVersions>,
    target: Version,
) -> Option<MissingStep> {
    let stage = match state {
        Some(state) if state.control_plane_template_version >= target => Stage::Nodes,
        Some(state) if state.cluster_spec_version >= target => Stage::Templates,
        Some(_) | None => Stage::Spec,
    };
    let mut last = None;
    let mut preview = None;
    for (index, action) in actions.enumerate() {
        let RunbookCommandKind::Kops(command) = action else { continue };
        if stage.includes(command) {
            preview = command.is_preview().then_some(index);
        }
        if !matches!(command, KopsCommand::GetInstanceGroups | KopsCommand::Validate { .. }) {
            last = Some(index);
        }
    }
    let (problem, fix) = match stage {
        _ if preview.is_some() => ("is only a preview without --yes", "add --yes to this command"),
        Stage::Spec => (
            "leaves the cluster spec below the target version",
            "first run `kops edit cluster --set spec.kubernetesVersion=VERSION`",
        ),
        Stage::Templates => (
            "is not enough: no `kops update cluster --yes` has applied the new version",
            "run `kops update cluster --yes` after setting the version, and before the rolling update",
        ),
        Stage::Nodes => (
            "is not followed by a rolling update of the remaining control-plane nodes",
            "run `kops rolling-update cluster --yes` after it",
        ),
    };
    Some(MissingStep { command: preview.or(last)?, problem, fix })
}

fn set_cluster_spec_version(
    version: Version,
    state: KopsSpecAndTemplateVersions,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    if let Err(refusal) = check_version_skew(oldest_api_server_version(context.turn.seen), version) {
        let fix = match refusal {
            VersionSkewError::SkippedMinor { from, .. } => {
                format!("upgrade the cluster to {}.{} first", from.major, from.minor + 1)
            }
            VersionSkewError::Downgrade { .. } | VersionSkewError::OtherMajor { .. } => refusal.help(),
        };
        return Err(
            CommandError::fatal(&format!("{refusal} (kOps itself does not check this)")).with_suggested_fix(fix)
        );
    }
    context.state.kops = Some(KopsSpecAndTemplateVersions { cluster_spec_version: version, ..state });
    Ok(())
}

fn run_upgrade_cluster(
    version: Version,
    has_yes_flag: bool,
    state: KopsSpecAndTemplateVersions,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    if version <= state.cluster_spec_version {
        context.print("No upgrade required");
        return Ok(());
    }
    let (old, new) = (state.cluster_spec_version.to_string(), version.to_string());
    let rows = [["ITEM", "PROPERTY", "OLD", "NEW"], ["Cluster", "KubernetesVersion", &old, &new]];
    context.print_table(&rows.map(|row| row.map(str::to_owned).to_vec()));
    if has_yes_flag {
        set_cluster_spec_version(version, state, context)?;
        context.print("\nUpdates applied to configuration.");
    } else {
        context.print("\nMust specify --yes to perform upgrade");
    }
    Ok(())
}

/// Simulates `kops update cluster`: with `--yes`, sets the launch templates to the Kubernetes versions in `state`.
fn run_kops_update_cluster(
    state: KopsSpecAndTemplateVersions,
    has_yes_flag: bool,
    context: &mut CommandContext<'_, '_, '_>,
) {
    if !has_yes_flag {
        return context.print("Must specify --yes to apply changes");
    }
    let pools = context.turn.seen.spec.pools.entries().filter(|(_, pool)| pool.upgrade);
    context.turn.give(Command::SetTemplate { pool: None, version: state.control_plane_template_version });
    for (pool, _) in pools {
        context.turn.give(Command::SetTemplate { pool: Some(pool), version: state.worker_template_version });
    }
    context.state.kops = Some(state);
    context.print("Cluster changes have been applied to the cloud.\n");
    context.print("Changes may require instances to restart: kops rolling-update cluster");
}

/// The name of a node's instance group. Each control-plane node has its own, which its replacement keeps.
fn instance_group_name(node: NodeId, cluster: &ReportedState<'_>) -> String {
    let instance = cluster.instance(node);
    let Some(pool) = instance.pool else { return master_group_name(instance.slot) };
    cluster.spec.pools[pool].name.clone()
}

/// Prints `kops get ig`. Machine types and the names of zones are not simulated.
fn list_instance_groups(context: &mut CommandContext<'_, '_, '_>) {
    let (cluster, unknown) = (context.turn.seen, || "<unknown>".to_owned());
    let row = |name: String, role: &str, (min, max): (u32, u32)| {
        vec![name, role.to_owned(), unknown(), min.to_string(), max.to_string(), unknown()]
    };
    let mut rows = vec![["NAME", "ROLE", "MACHINETYPE", "MIN", "MAX", "ZONES"].map(str::to_owned).to_vec()];
    rows.extend(
        (0..cluster.spec.control_plane.replicas).map(|slot| row(master_group_name(slot), "ControlPlane", (1, 1))),
    );
    for (id, pool) in cluster.spec.pools.entries() {
        if cluster.store().layout().is_visible_to_scheduler(cluster.spec, Some(id)) {
            rows.push(row(pool.name.clone(), "Node", pool.size.unwrap_or((pool.count, pool.count))));
        }
    }
    context.print_table(&rows);
}

fn master_group_name(slot: u32) -> String {
    format!("master-{}", slot + 1)
}

/// Prints the selected instance groups, and returns whether one has an instance that differs from its template.
fn print_instance_groups(
    options: &RollingUpdateOptions,
    state: KopsSpecAndTemplateVersions,
    context: &mut CommandContext<'_, '_, '_>,
) -> Result<bool, CommandError> {
    let cluster = context.turn.seen;
    let mut groups: BTreeMap<(bool, String), [u32; 2]> = BTreeMap::new();
    for (node, instance) in
        cluster.instances().filter(|(node, instance)| instance.running && is_listed_by_kubectl(*node, cluster))
    {
        let template =
            if instance.pool.is_some() { state.worker_template_version } else { state.control_plane_template_version };
        let is_outdated =
            instance.version != template && instance.pool.is_none_or(|pool| cluster.spec.pools[pool].upgrade);
        let [outdated, ready] =
            groups.entry((instance.pool.is_some(), instance_group_name(node, cluster))).or_default();
        let count = if is_outdated || instance.detached { outdated } else { ready };
        *count += 1;
    }
    if let Some(unknown) = options.instance_groups.iter().find(|name| groups.keys().all(|(_, known)| known != *name)) {
        let fix = "use a name that `kops rolling-update cluster` shows in `rollproof shell`";
        let error = CommandError::new(format!("Error: instance group \"{unknown}\" not found")).with_suggested_fix(fix);
        return Err(CommandError { names_unknown_object: true, ..error });
    }
    groups.retain(|(is_pool, name), _| {
        let excluded = if *is_pool { InstanceGroupRoles::ControlPlane } else { InstanceGroupRoles::Node };
        options.roles != excluded && (options.instance_groups.is_empty() || options.instance_groups.contains(name))
    });
    let mut rows = vec![["NAME", "STATUS", "NEEDUPDATE", "READY"].map(str::to_owned).to_vec()];
    for ((_, name), [outdated, ready]) in &groups {
        let status = if *outdated > 0 { "NeedsUpdate" } else { "Ready" };
        rows.push(vec![name.clone(), status.to_owned(), outdated.to_string(), ready.to_string()]);
    }
    context.print_table(&rows);
    Ok(groups.values().any(|[outdated, _]| *outdated > 0))
}

fn start_rolling_update(
    release: KopsReleaseRange,
    options: &RollingUpdateOptions,
    state: KopsSpecAndTemplateVersions,
    has_yes_flag: bool,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandStartResult {
    let cluster = context.turn.seen;
    let is_needed = print_instance_groups(options, state, context)? || options.force;
    if !is_needed || !has_yes_flag {
        let why = if is_needed { "\nMust specify --yes to rolling-update." } else { "\nNo rolling-update required." };
        context.print(why);
        return Ok(None);
    }
    context.state.kops = Some(state);
    // The command line has kOps instance group names, but the simulated rolling update identifies a control-plane group
    // by the name of its current instance. Translate one to the other.
    let node_label_of = |name: &String| {
        let node = control_plane_nodes(cluster).find(|(node, _)| instance_group_name(*node, cluster) == *name);
        node.map_or(name, |(node, _)| &cluster.instance(node).label).clone()
    };
    let options = RollingUpdateOptions {
        instance_groups: options.instance_groups.iter().map(node_label_of).collect_vec(),
        max_surge: context.config.kops_max_surge,
        max_unavailable: context.config.kops_max_unavailable,
        ..options.clone()
    };
    let (plane, nodes) = (state.control_plane_template_version, state.worker_template_version);
    let goal = TargetVersions { plane, nodes, ..cluster.target_versions };
    let update = release.rolling_update(options);
    still_running(RunningRollingUpdate { update, target_versions: goal })
}

#[derive(Clone, Debug)]
struct RunningRollingUpdate {
    update: RollingUpdate,
    /// The Kubernetes versions of the control-plane and worker launch templates.
    target_versions: TargetVersions,
}

impl RunningCommand for RunningRollingUpdate {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        let (phases, commands) = (context.turn.orders.phases.len(), context.turn.orders.commands.len());
        context.turn.with_target_versions(self.target_versions, |turn| self.update.advance_update(turn));
        for index in phases..context.turn.orders.phases.len() {
            match context.turn.orders.phases[index] {
                (UpgradeUnit::Node(node), StepPhase::Draining, true) => {
                    context.print(format!("Draining the node: \"{}\".", context.node_name(node)));
                }
                (_, StepPhase::Gate, true) => context.print("Validating the cluster."),
                (_, _, _) => {}
            }
        }
        for index in commands..context.turn.orders.commands.len() {
            let (_, command) = context.turn.orders.commands[index];
            if let Command::Terminate(node) = command {
                context
                    .print(format!("Stopping instance, node \"{}\" (this may take a while).", context.node_name(node)));
            } else if let Command::Cordon(node) = command {
                context.state.vacated_nodes.insert(node, context.log_index);
            }
        }
        let result = context.turn.orders.ended.take()?;
        if result.is_ok() {
            context.print("Rolling update completed for cluster!");
        }
        Some(result.map_err(|why| CommandError::new(format!("Error: {why}"))))
    }
}

#[derive(Clone, Debug)]
struct RunningKopsValidation {
    poll_schedule: PollScheduleWithDeadline,
    required_successes: u32,
    consecutive_successes: u32,
    next_validation_at: Time,
}

impl RunningCommand for RunningKopsValidation {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        context.sleep_until(self.next_validation_at).then_some(())?;
        let cluster = context.turn.seen;
        let failure =
            first_validation_failure(cluster, ValidatedInstanceGroups::All).map(|failure| failure.message(cluster));
        self.consecutive_successes = if failure.is_some() { 0 } else { self.consecutive_successes + 1 };
        let waits = match &failure {
            Some(why) => context.keep_waiting(self.poll_schedule, WaitReason::Gate(why.clone())),
            None => {
                self.next_validation_at = self.poll_schedule.poll.after(cluster.now);
                self.consecutive_successes < self.required_successes && !context.sleep_until(self.next_validation_at)
            }
        };
        if waits {
            return None;
        }
        if cluster.api.is_ok() {
            print_node_status(context);
        }
        let Some(why) = failure else {
            context.print("\nYour cluster is ready");
            return Some(Ok(()));
        };
        let failure = CommandError::new(format!("\nVALIDATION ERRORS\n{why}\n\nValidation Failed"));
        let failure =
            failure.with_suggested_fix("give the cluster time to recover, with `kops validate cluster --wait 10m`");
        Some(Err(CommandError { summary: Some(format!("validation failed: {why}")), ..failure }))
    }
}

fn print_node_status(context: &mut CommandContext<'_, '_, '_>) {
    let cluster = context.turn.seen;
    let mut rows = vec![["NAME", "ROLE", "READY"].map(str::to_owned).to_vec()];
    for (node, object) in kubectl_visible_nodes(cluster).filter_map(|node| Some((node, cluster.node(node)?))) {
        let role = if cluster.instance(node).master.is_some() { "control-plane" } else { "node" };
        rows.push(vec![cluster.node_name(node).to_owned(), role.to_owned(), format!("{:?}", object.ready)]);
    }
    context.print("\nNODE STATUS");
    context.print_table(&rows);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_instance_group_roles_does_not_matter() {
        let unsupported = |role: &str| Err(format!("`role {role}` is not supported"));
        for (lists, expected) in [
            (["node,apiserver", "apiserver,node"], Ok(InstanceGroupRoles::Node)),
            (["Master,Bastion", "Bastion,Master"], Ok(InstanceGroupRoles::ControlPlane)),
            (["node,apiserver,master", "apiserver,master,node"], Ok(InstanceGroupRoles::All)),
            (["node,apiserver,typo", "apiserver,typo,node"], unsupported("typo")),
            (["apiserver", "apiserver,bastion"], unsupported("apiserver")),
        ] {
            for list in lists {
                let mut arguments = CommandArguments::new("kops", &[format!("--instance-group-roles={list}")]);
                let roles = parse_rolling_update_flags(&mut arguments).map(|options| options.roles);
                assert_eq!(roles.map_err(|error| error.message), expected, "{list}");
            }
        }
    }
}
