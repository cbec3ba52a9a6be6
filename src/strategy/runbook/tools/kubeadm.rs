//! `kubeadm version` and `kubeadm upgrade`. The static pods are upgraded by the steps of the `kubeadm` strategy.
//!
//! Source: kubernetes `cmd/kubeadm/app/cmd/upgrade`, `cmd/kubeadm/app/phases/upgrade/{policy,health}.go`.

use super::arguments::{CommandArguments, UsageError, parse_version};
use super::health_job::HealthJob;
use super::node_files::paths::DATA_DIR;
use crate::base::{Collect, Version};
use crate::strategy::checks::skew::SkewPolicy;
use crate::strategy::machinery::parts::NON_ETCD_STATIC_PODS;
use crate::strategy::machinery::single_node::SingleNodeStepRunner;
use crate::strategy::runbook::cluster::{control_plane_nodes, kubectl_visible_nodes, oldest_api_server_version};
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, RunningCommand, still_running,
};
use crate::strategy::runbook::side_effects::NodePackages;
use crate::strategy::self_hosted::kubeadm::{STATIC_POD_TIMEOUT, control_plane_steps};
use crate::world::ids::NodeId;
use crate::world::messages::command::Command;
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::reported::{ReportedState, TargetVersions};
use crate::world::store::objects::NodeReady;

#[derive(Clone, Copy, Debug)]
pub(crate) enum KubeadmCommand {
    Version {
        is_short: bool,
    },
    /// `upgrade plan`, with the version to plan for if it is given.
    Plan(Option<Version>),
    Upgrade(KubeadmUpgradeCommand),
}

/// `kubeadm upgrade apply` or `kubeadm upgrade node`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KubeadmUpgradeCommand {
    /// The version passed to `kubeadm upgrade apply`. `None` for `kubeadm upgrade node`, which takes no version.
    pub(super) version: Option<Version>,
    is_forced: bool,
    pub(super) upgrades_etcd: bool,
}

pub(super) fn parse_kubeadm(arguments: &mut CommandArguments) -> Result<KubeadmCommand, UsageError> {
    if arguments.take_subcommand(&["version", "upgrade"])? == "version" {
        let format = arguments.take_flag_value(&["--output", "-o"])?;
        if let Some(other) = format.as_ref().filter(|format| *format != "short") {
            return Err(UsageError::unsupported_argument(&format!("kubeadm version -o {other}"), other, &["short"]));
        }
        return arguments.expect_end().map(|()| KubeadmCommand::Version { is_short: format.is_some() });
    }
    let verb = arguments.take_subcommand(&["plan", "apply", "node"])?;
    if verb == "plan" {
        let given = arguments.take_operands(0..=1, "at most one version")?.pop();
        return Ok(KubeadmCommand::Plan(given.as_deref().map(parse_version).transpose()?));
    }
    arguments.take_bool_flag(&["--certificate-renewal"])?;
    let upgrades_etcd = arguments.take_optional_bool(&["--etcd-upgrade"])?.unwrap_or(true);
    if verb == "node" {
        arguments.expect_end()?;
        return Ok(KubeadmCommand::Upgrade(KubeadmUpgradeCommand { version: None, is_forced: false, upgrades_etcd }));
    }
    // Ignore `--yes`: without it kubeadm asks for confirmation, and the operator is assumed to give it.
    arguments.take_bool_flag(&["--yes", "-y"])?;
    let is_forced = arguments.take_bool_flag(&["--force", "-f"])?;
    let version = Some(parse_version(&arguments.take_operands(1..=1, "one version")?.concat())?);
    Ok(KubeadmCommand::Upgrade(KubeadmUpgradeCommand { version, is_forced, upgrades_etcd }))
}

impl KubeadmCommand {
    pub(super) fn start(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let cluster = context.turn.seen;
        let reaches_check = self.checks_health() && cluster.instance(node).master.is_some() && cluster.api.is_ok();
        let installed = NodePackages::kubeadm_version(node, context);
        match reaches_check.then(|| HealthJob::start(installed, cluster)).flatten() {
            Some(job) => still_running(Delayed { job, command: *self, node, rest: None }),
            None => self.run(node, context),
        }
    }

    const fn checks_health(&self) -> bool {
        match self {
            KubeadmCommand::Version { .. } => false,
            KubeadmCommand::Plan(_) => true,
            KubeadmCommand::Upgrade(upgrade) => upgrade.version.is_some(),
        }
    }

    fn run(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let installed = NodePackages::kubeadm_version(node, context);
        match self {
            KubeadmCommand::Version { is_short: true } => context.print(format!("v{installed}")),
            KubeadmCommand::Version { is_short: false } => context.print(format!(
                "kubeadm version: &version.Info{{Major:\"{}\", Minor:\"{}\", GitVersion:\"v{installed}\"}}",
                installed.major, installed.minor
            )),
            KubeadmCommand::Plan(version) => {
                run_preflight_checks(node, installed, context)?;
                let target = version.unwrap_or_else(|| newest_release(installed, context));
                print_upgrade_plan(target, installed, context);
            }
            KubeadmCommand::Upgrade(upgrade) => return upgrade.start(node, installed, context),
        }
        Ok(None)
    }
}

/// A command that had to wait for the Job of its health check.
#[derive(Clone, Debug)]
struct Delayed {
    job: HealthJob,
    command: KubeadmCommand,
    node: NodeId,
    /// The command's work after the check.
    rest: Option<Box<dyn RunningCommand>>,
}

impl RunningCommand for Delayed {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        if self.rest.is_none() {
            match self.job.poll(context)?.and_then(|()| self.command.run(self.node, context)) {
                Ok(Some(rest)) => self.rest = Some(rest),
                Ok(None) => return Some(Ok(())),
                Err(error) => return Some(Err(error)),
            }
        }
        self.rest.as_mut()?.poll_for_exit(context)
    }
}

/// Runs the preflight checks of `kubeadm upgrade plan` and `kubeadm upgrade apply`.
fn run_preflight_checks(
    node: NodeId,
    kubeadm_version: Version,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let cluster = context.turn.seen;
    if cluster.instance(node).master.is_none() {
        let message = "error: couldn't create a Kubernetes client from file \"/etc/kubernetes/admin.conf\"";
        let fix = "run this on a control-plane node; workers use `kubeadm upgrade node`";
        return Err(CommandError::new(message).with_suggested_fix(fix));
    }
    require_api_available(cluster)?;
    context.print("[upgrade/preflight] Running preflight checks\n[upgrade] Running cluster health checks");
    let is_ready = |node: &NodeId| cluster.node(*node).is_none_or(|object| object.ready == NodeReady::True);
    let unready = control_plane_nodes(cluster).map(|(node, _)| node).filter(|node| !is_ready(node));
    let unready = unready.map(|node| cluster.node_name(node)).collect_vec();
    if !unready.is_empty() {
        let message = "[ERROR ControlPlaneNodesReady]: there are NotReady control-planes in the cluster";
        let fix = "wait until every control-plane node is Ready, with `kubectl wait`";
        return Err(CommandError::new(format!("{message}: [{}]", unready.join(" "))).with_suggested_fix(fix));
    }
    context.print(format!("[upgrade/versions] Cluster version: v{}", oldest_api_server_version(cluster)));
    context.print(format!("[upgrade/versions] kubeadm version: v{kubeadm_version}"));
    Ok(())
}

fn require_api_available(cluster: &ReportedState<'_>) -> CommandExitResult {
    cluster.api.map_err(|error| {
        CommandError::new(format!("error: unable to fetch the kubeadm-config ConfigMap: {}", error.name()))
    })
}

/// The newest release that the `installed` kubeadm plans for. The scenario's target stands for the newest of all.
///
/// Source: kubernetes `cmd/kubeadm/app/util/version.go`, `validateStableVersion`.
fn newest_release(installed: Version, context: &mut CommandContext<'_, '_, '_>) -> Version {
    let remote = context.turn.seen.spec.control_plane.to;
    let Version { major, minor, .. } = installed;
    if (remote.major, remote.minor) <= (major, minor) {
        return remote.max(installed);
    }
    context.print(format!("remote version is much newer: v{remote}; falling back to: stable-{major}.{minor}"));
    context.print(format!("(rollproof: to plan for v{remote}, first run `apt-get install kubeadm={remote}-*`)"));
    installed
}

fn print_upgrade_plan(target: Version, kubeadm_version: Version, context: &mut CommandContext<'_, '_, '_>) {
    let cluster = context.turn.seen;
    if target <= oldest_api_server_version(cluster) {
        return context.print("\nAwesome, you're up-to-date! Enjoy!");
    }
    let header = || ["COMPONENT", "NODE", "CURRENT", "TARGET"].map(str::to_owned).to_vec();
    let row = |component: &str, node: NodeId, current: String, target: String| {
        vec![component.to_owned(), cluster.node_name(node).to_owned(), current, target]
    };
    let (mut kubelets, mut components) = (vec![header()], vec![header()]);
    for (node, object) in kubectl_visible_nodes(cluster).filter_map(|node| Some((node, cluster.node(node)?))) {
        kubelets.push(row("kubelet", node, format!("v{}", object.version), format!("v{target}")));
    }
    let processes = NON_ETCD_STATIC_PODS.into_iter().chain([ControlPlaneProcess::Etcd]);
    for process in processes.filter(|process| cluster.runs_on_masters(*process)) {
        let shown = |version: Version| match process == ControlPlaneProcess::Etcd {
            true => cluster.spec.control_plane.etcd_of(version).to_string(),
            false => format!("v{version}"),
        };
        for (node, master) in control_plane_nodes(cluster) {
            components.push(row(
                process.name(),
                node,
                shown(cluster.static_pod(master, process).version),
                shown(target),
            ));
        }
    }
    context.print("\nComponents that must be upgraded manually after you have upgraded the control");
    context.print("plane with 'kubeadm upgrade apply':");
    context.print_table(&kubelets);
    context.print("\nUpgrade to the latest stable version:\n");
    context.print_table(&components);
    context.print("\nYou can now apply the upgrade by executing the following command:\n");
    context.print(format!("    kubeadm upgrade apply v{target}"));
    if kubeadm_version < target {
        context.print(format!("\nNote: Before you can perform this upgrade, you have to update kubeadm to v{target}."));
    }
}

/// A rule of kubeadm's version policy that an upgrade breaks.
struct KubeadmVersionPolicyError {
    message: String,
    fix: String,
    /// Whether kubeadm refuses the upgrade even with `--force`.
    is_fatal: bool,
}

/// Returns the first kubeadm version policy rule that forbids upgrading to `target` with `kubeadm_version`. Rules that
/// `--force` cannot override are checked first.
fn version_policy_error(
    target: Version,
    kubeadm_version: Version,
    reported: &ReportedState<'_>,
) -> Option<KubeadmVersionPolicyError> {
    let current = oldest_api_server_version(reported);
    let minor = |version: Version| (u32::from(version.major), u32::from(version.minor));
    let specified = format!("Specified version to upgrade to \"v{target}\" is");
    let install = format!("install kubeadm {target} on this node first");
    let kubelets = kubectl_visible_nodes(reported).filter_map(|node| Some(reported.node(node)?.version));
    let too_old = kubelets.filter(|kubelet| !SkewPolicy::Kubeadm.allows_kubelet_skew(*kubelet, target)).min();
    let (is_fatal, message, fix) = if minor(target) > (minor(current).0, minor(current).1 + 1) {
        let fix = format!("upgrade the cluster to {}.{} first", current.major, minor(current).1 + 1);
        (true, format!("{specified} too high; kubeadm can upgrade only 1 minor version at a time"), fix)
    } else if (minor(target).0, minor(target).1 + 1) < minor(current) {
        let why = "is too low; kubeadm can downgrade only 1 minor version at a time";
        (true, format!("Specified version to downgrade to \"v{target}\" {why}"), "apply a newer version".to_owned())
    } else if minor(target) > minor(kubeadm_version) {
        let why = format!(
            "at least one minor release higher than the kubeadm minor release ({} > {})",
            target.minor, kubeadm_version.minor
        );
        (true, format!("{specified} {why}. Such an upgrade is not supported"), install)
    } else if target > kubeadm_version {
        (false, format!("{specified} higher than the kubeadm version \"v{kubeadm_version}\""), install)
    } else if minor(kubeadm_version) > minor(target) {
        let (major, minor) = minor(kubeadm_version);
        let why = format!("can only be used to upgrade to Kubernetes version {major}.{minor}");
        (false, format!("Kubeadm version v{kubeadm_version} {why}"), install)
    } else {
        let message =
            format!("There are kubelets in this cluster that are too old that have these versions [v{}]", too_old?);
        (false, message, format!("upgrade every kubelet to {current} first"))
    };
    Some(KubeadmVersionPolicyError { message, fix, is_fatal })
}

impl KubeadmUpgradeCommand {
    fn start(
        self,
        node: NodeId,
        kubeadm_version: Version,
        context: &mut CommandContext<'_, '_, '_>,
    ) -> CommandStartResult {
        let cluster = context.turn.seen;
        let version = match self.version {
            Some(version) => {
                run_preflight_checks(node, kubeadm_version, context)?;
                self.check_version_policy(version, kubeadm_version, cluster)?;
                version
            }
            None => {
                require_api_available(cluster)?;
                context.print("[upgrade/preflight] Running pre-flight checks");
                let server = |(_, master)| cluster.static_pod(master, ControlPlaneProcess::ApiServer).version;
                control_plane_nodes(cluster).map(server).max().unwrap_or(kubeadm_version)
            }
        };
        if cluster.instance(node).master.is_none() {
            context.print("[upgrade/control-plane] Skipping phase. Not a control plane node.");
            return Ok(None);
        }
        // Source: Kubernetes documentation, "Operating etcd clusters for Kubernetes", "Restoring an etcd cluster".
        if self.upgrades_etcd && context.state.etcd_data(node).paths.directory().as_deref() != Some(DATA_DIR) {
            let reason = "kubeadm points etcd at the directory in the ConfigMap kubeadm-config, which is not simulated";
            let fix = format!("restore into {DATA_DIR}, or pass --etcd-upgrade=false");
            return Err(CommandError::not_simulated(reason).with_suggested_fix(fix));
        }
        context.print("[upgrade/preflight] Pulling images required for setting up a Kubernetes cluster");
        context.print(format!(
            "[upgrade/control-plane] Upgrading your static Pod-hosted control plane to version \"v{version}\""
        ));
        let pull_time = context.config.image_pull_time;
        let steps = control_plane_steps(pull_time, self.upgrades_etcd, None, Some(STATIC_POD_TIMEOUT));
        let run = SingleNodeStepRunner::new(node, steps, context.turn.now());
        still_running(RunningStaticPodUpgrade { run, version, is_apply: self.version.is_some() })
    }

    fn check_version_policy(
        self,
        target: Version,
        kubeadm_version: Version,
        cluster: &ReportedState<'_>,
    ) -> CommandExitResult {
        let error = version_policy_error(target, kubeadm_version, cluster);
        let Some(error) = error.filter(|error| error.is_fatal || !self.is_forced) else { return Ok(()) };
        let (kind, advice) = match error.is_fatal {
            true => ("fatal errors", "Please fix the misalignments highlighted above and try upgrading again"),
            false => ("errors", "Can be bypassed if you pass the --force flag"),
        };
        let message =
            format!("error: the version argument is invalid due to these {kind}:\n\n  - {}\n\n{advice}", error.message);
        Err(CommandError { summary: Some(error.message), ..CommandError::new(message).with_suggested_fix(error.fix) })
    }
}

/// The upgrade of one control-plane node's static pods to `version`.
#[derive(Clone, Debug)]
struct RunningStaticPodUpgrade {
    run: SingleNodeStepRunner,
    version: Version,
    is_apply: bool,
}

impl RunningCommand for RunningStaticPodUpgrade {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        let (first_new, version) = (context.turn.orders.commands.len(), self.version);
        let goal = TargetVersions { plane: version, ..context.turn.seen.target_versions };
        let result = context.turn.with_target_versions(goal, |turn| self.run.advance_to_result(turn));
        for index in first_new..context.turn.orders.commands.len() {
            if let (_, Command::SwapStaticPod { process, version: new, .. }) = context.turn.orders.commands[index]
                && new == version
            {
                context.print(format!("[upgrade/staticpods] Preparing for \"{}\" upgrade", process.name()));
            }
        }
        if let Err(why) = result? {
            return Some(Err(CommandError::new(format!("error: couldn't complete the static pod upgrade: {why}"))));
        }
        context.print("[upgrade/control-plane] The control plane instance for this node was successfully upgraded!");
        if self.is_apply {
            context.print(format!(
                "\n[upgrade] SUCCESS! A control plane node of your cluster was upgraded to \"v{version}\"."
            ));
        }
        Some(Ok(()))
    }
}
