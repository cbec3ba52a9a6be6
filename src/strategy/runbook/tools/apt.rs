//! apt, yum and dnf for the Kubernetes packages. Until the runbook edits a package source, the repository
//! offers every version.

use super::arguments::{CommandArguments, UsageError, parse_version};
use super::node_files::package_source::Manager;
use super::ssh;
use crate::base::{Time, Version};
use crate::strategy::runbook::context::{
    CommandContext, CommandError, CommandExitResult, CommandStartResult, RunningCommand, still_running,
};
use crate::strategy::runbook::side_effects::NodePackages;
use crate::world::ids::NodeId;
use crate::world::messages::command::Command;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};

/// The exit code of every apt error. Source: apt-get(8), "Diagnostics".
const APT_ERROR_EXIT_CODE: u8 = 100;

const APT_PACKAGE_NAMES: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Package {
    Kubeadm,
    Kubelet,
    Kubectl,
}

impl Package {
    fn parse(name: &str) -> Result<Package, UsageError> {
        let found = [Package::Kubeadm, Package::Kubelet, Package::Kubectl].into_iter().find(|it| it.name() == name);
        found.ok_or_else(|| UsageError::unsupported_argument(&format!("package {name}"), name, &APT_PACKAGE_NAMES))
    }

    const fn name(self) -> &'static str {
        APT_PACKAGE_NAMES[self as usize]
    }
}

impl NodePackages {
    /// Returns the package state of `node`. Initially, every package has the version of the node's kubelet.
    pub(super) fn of_node_mut<'c>(node: NodeId, context: &'c mut CommandContext<'_, '_, '_>) -> &'c mut NodePackages {
        let first_version = context.turn.seen.instance(node).version;
        let packages = NodePackages { versions: [first_version; 3], first_version, is_held: [false; 3] };
        context.state.packages.entry(node).or_insert(packages)
    }

    pub(super) fn kubelet_version(node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> Version {
        NodePackages::of_node_mut(node, context).versions[Package::Kubelet as usize]
    }

    pub(super) fn kubeadm_version(node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> Version {
        NodePackages::of_node_mut(node, context).versions[Package::Kubeadm as usize]
    }
}

/// The version after `=` in an argument of `apt-get install`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequestedAptVersion {
    /// `apt-get install` names no version, so it installs the scenario's target Kubernetes version.
    Newest,
    /// Any patch release of a minor version, as in `1.34.*`.
    Minor(Version),
    Exactly(Version),
}

impl RequestedAptVersion {
    fn resolve(self, target: Version) -> Version {
        match self {
            RequestedAptVersion::Newest => target,
            RequestedAptVersion::Minor(minor) if (minor.major, minor.minor) == (target.major, target.minor) => target,
            RequestedAptVersion::Minor(version) | RequestedAptVersion::Exactly(version) => version,
        }
    }
}

#[derive(Debug)]
pub(crate) enum AptCommand {
    Update,
    Mark { packages: Vec<Package>, hold: bool },
    Madison(Vec<Package>),
    Install(AptInstallCommand),
}

#[derive(Debug)]
pub(crate) struct AptInstallCommand {
    packages: Vec<(Package, RequestedAptVersion)>,
    /// Whether apt fails if a package to change is on hold (`apt-mark hold`). Without `-y`, apt prompts instead, and
    /// the operator is assumed to agree.
    refuses_held: bool,
    refuses_downgrade: bool,
    is_yum: bool,
}

impl AptInstallCommand {
    /// The newest version that an argument names.
    pub(super) fn named_version(&self) -> Option<Version> {
        let named = self.packages.iter().filter_map(|(_, wanted)| match *wanted {
            RequestedAptVersion::Newest => None,
            RequestedAptVersion::Minor(version) | RequestedAptVersion::Exactly(version) => Some(version),
        });
        named.max()
    }
}

pub(super) fn parse_apt(arguments: &mut CommandArguments) -> Result<AptCommand, UsageError> {
    let verbs: &[&'static str] = match arguments.command_name.as_str() {
        "apt-mark" => &["hold", "unhold"],
        "apt-cache" => &["madison"],
        _ => &["update", "install"],
    };
    let verb = arguments.take_subcommand(verbs)?;
    arguments.take_bool_flag(&["--quiet", "-q", "-qq"])?;
    let assumes_yes = arguments.take_bool_flag(&["-y", "--yes", "--assume-yes", "-qy", "-yq"])?;
    if verb == "update" {
        return arguments.expect_end().map(|()| AptCommand::Update);
    }
    if verb != "install" {
        let names = arguments.take_operands(1.., "package names")?;
        let packages = names.iter().map(|name| Package::parse(name)).collect::<Result<_, _>>()?;
        return Ok(if verb == "madison" {
            AptCommand::Madison(packages)
        } else {
            AptCommand::Mark { packages, hold: verb == "hold" }
        });
    }
    let refuses_held = !arguments.take_bool_flag(&["--allow-change-held-packages"])? && assumes_yes;
    let refuses_downgrade = !arguments.take_bool_flag(&["--allow-downgrades"])? && assumes_yes;
    let packages = take_packages(arguments, '=')?;
    Ok(AptCommand::Install(AptInstallCommand { packages, refuses_held, refuses_downgrade, is_yum: false }))
}

pub(super) fn parse_yum(arguments: &mut CommandArguments) -> Result<AptCommand, UsageError> {
    arguments.skip_flags_with_values(&["--disableexcludes", "--setopt"])?;
    arguments.take_bool_flag(&["--quiet", "-q", "-y", "--assumeyes"])?;
    if arguments.take_subcommand(&["install", "upgrade", "update", "makecache"])? == "makecache" {
        return arguments.expect_end().map(|()| AptCommand::Update);
    }
    let packages = take_packages(arguments, '-')?;
    Ok(AptCommand::Install(AptInstallCommand { packages, refuses_held: false, refuses_downgrade: false, is_yum: true }))
}

/// Takes the packages to install. `separator` is what stands between a name and a version.
fn take_packages(
    arguments: &mut CommandArguments,
    separator: char,
) -> Result<Vec<(Package, RequestedAptVersion)>, UsageError> {
    let wanted = |word: &String| {
        let Some((name, text)) = word.split_once(separator) else {
            return Ok((Package::parse(word)?, RequestedAptVersion::Newest));
        };
        let wanted = match text.strip_suffix(".*").filter(|minor| minor.matches('.').count() == 1) {
            Some(minor) => RequestedAptVersion::Minor(parse_version(minor)?),
            None => RequestedAptVersion::Exactly(parse_version(text.trim_end_matches('*'))?),
        };
        Ok::<_, UsageError>((Package::parse(name)?, wanted))
    };
    arguments.take_operands(1.., "packages")?.iter().map(wanted).collect()
}

impl AptCommand {
    pub(super) fn start(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        match self {
            AptCommand::Update => {
                Manager::Apt.update(node, context).map_err(|address| {
                    let message = format!("E: The repository at {address} does not have a Release file.");
                    apt_error(&message, "name a minor version in the address, such as v1.36".to_owned())
                })?;
                context.print("Reading package lists... Done");
            }
            AptCommand::Mark { packages, hold } => {
                for package in packages {
                    NodePackages::of_node_mut(node, context).is_held[*package as usize] = *hold;
                    let name = package.name();
                    let line = if *hold { format!("{name} set on hold.") } else { format!("Canceled hold on {name}.") };
                    context.print(line);
                }
            }
            AptCommand::Madison(packages) => {
                let plane = &context.turn.seen.spec.control_plane;
                let mut versions = vec![plane.to];
                versions.extend(plane.hops.iter().rev().map(|(version, _)| *version).chain([plane.from]));
                versions.dedup();
                versions.retain(|version| Manager::Apt.offers(*version, node, context));
                for package in packages {
                    versions.iter().for_each(|it| context.print(format!("   {} | {it}-1.1", package.name())));
                }
            }
            AptCommand::Install(install) => return install.start(node, context),
        }
        Ok(None)
    }
}

fn apt_error(message: &str, fix: String) -> CommandError {
    CommandError { exit_code: APT_ERROR_EXIT_CODE, ..CommandError::new(message).with_suggested_fix(fix) }
}

fn not_offered(name: &str, version: Version, manager: Manager) -> CommandError {
    let fix = format!("on this node, set the version in {} to v{}.{}", manager.path(), version.major, version.minor);
    match manager {
        Manager::Apt => {
            apt_error(&format!("E: Version '{version}' for '{name}' was not found"), fix + ", and run `apt-get update`")
        }
        Manager::Yum => {
            CommandError::new(format!("Error: Unable to find a match: {name}-{version}")).with_suggested_fix(fix)
        }
    }
}

impl AptInstallCommand {
    fn start(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let (installed, target) = (*NodePackages::of_node_mut(node, context), context.turn.seen.spec.control_plane.to);
        let refuse = |message: &str, fix: String| Err(apt_error(message, fix));
        let manager = if self.is_yum { Manager::Yum } else { Manager::Apt };
        let mut changes = Vec::new();
        for (package, wanted) in &self.packages {
            let (name, current, version) =
                (package.name(), installed.versions[*package as usize], wanted.resolve(target));
            let is_offered = manager.offers(version, node, context);
            if version == current || !is_offered && matches!(wanted, RequestedAptVersion::Newest) {
                context.print(format!("{name} is already the newest version ({current}-1.1)."));
            } else if !is_offered {
                return Err(not_offered(name, version, manager));
            } else if self.refuses_held && installed.is_held[*package as usize] {
                let message = "E: Held packages were changed and -y was used without --allow-change-held-packages.";
                return refuse(message, format!("run `apt-mark unhold {name}` first"));
            } else if self.is_yum && version < current {
                let error = CommandError::not_simulated("a downgrade with yum or dnf is not simulated");
                return Err(
                    error.with_suggested_fix(format!("install a version of {name} that is newer than {current}"))
                );
            } else if self.refuses_downgrade && version < current {
                let message = "E: Packages were downgraded and -y was used without --allow-downgrades.";
                return refuse(message, format!("install a version of {name} that is newer than {current}"));
            } else {
                changes.push((*package, version));
            }
        }
        if changes.is_empty() {
            return Ok(None);
        }
        context.enter_phase(UpgradeUnit::Node(node), StepPhase::Premarked);
        let unpacked_at = context.turn.now() + context.config.package_install_time;
        still_running(RunningAptInstall { node, changes, unpacked_at, request_id: None })
    }
}

#[derive(Clone, Debug)]
struct RunningAptInstall {
    node: NodeId,
    changes: Vec<(Package, Version)>,
    /// When the packages have been downloaded and unpacked.
    unpacked_at: Time,
    /// The ID of the request that installs the packages on the simulated node. `None` until it is sent.
    request_id: Option<u32>,
}

impl RunningCommand for RunningAptInstall {
    fn poll_for_exit(&mut self, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        context.sleep_until(self.unpacked_at).then_some(())?;
        let node = self.node;
        let kubelet = self.changes.iter().rfind(|(package, _)| *package == Package::Kubelet);
        let command = kubelet.map_or(Command::Connect(node), |&(_, version)| Command::InstallKubelet { node, version });
        let request_id = *self.request_id.get_or_insert_with(|| context.turn.give(command));
        if context.turn.answer(request_id)?.is_err() {
            return Some(Err(ssh::no_route_to_host_error(context.node_name(node))));
        }
        for &(package, version) in &self.changes {
            NodePackages::of_node_mut(node, context).versions[package as usize] = version;
            context.print(format!("Setting up {} ({version}-1.1) ...", package.name()));
        }
        context.state.kubelets_awaiting_restart.extend(kubelet.map(|_| (node, context.log_index)));
        Some(Ok(()))
    }
}
