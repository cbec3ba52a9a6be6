//! The file that names a node's repository of Kubernetes packages. Each repository has one minor version.
//!
//! Source: Kubernetes documentation, "Changing The Kubernetes Package Repository".

use super::edit::Edit;
use crate::base::Version;
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::strategy::runbook::side_effects::NodePackages;
use crate::world::ids::NodeId;

/// Precedes the version in a repository's address.
const CHANNEL: &str = "/stable:/v";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Manager {
    Apt,
    Yum,
}

/// A source that the runbook has edited.
#[derive(Clone, Debug)]
pub(crate) struct PackageSource {
    text: String,
    /// The text from which apt has last read its package lists.
    listed: String,
}

impl Manager {
    pub(in crate::strategy::runbook) const ALL: [Manager; 2] = [Manager::Apt, Manager::Yum];

    pub(crate) const fn path(self) -> &'static str {
        match self {
            Manager::Apt => "/etc/apt/sources.list.d/kubernetes.list",
            Manager::Yum => "/etc/yum.repos.d/kubernetes.repo",
        }
    }

    pub(crate) fn of_path(path: &str) -> Option<Manager> {
        Manager::ALL.into_iter().find(|manager| manager.path() == path)
    }

    fn text_for(self, version: Version) -> String {
        let address = format!("https://pkgs.k8s.io/core:{CHANNEL}{}.{}", version.major, version.minor);
        match self {
            Manager::Apt => format!("deb [signed-by=/etc/apt/keyrings/kubernetes-apt-keyring.gpg] {address}/deb/ /\n"),
            Manager::Yum => format!(
                "[kubernetes]\nname=Kubernetes\nbaseurl={address}/rpm/\nenabled=1\ngpgcheck=1\n\
                 gpgkey={address}/rpm/repodata/repomd.xml.key\nexclude=kubelet kubeadm kubectl\n"
            ),
        }
    }

    /// An unedited source is that of the version which the node's packages had at first.
    fn source(self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> PackageSource {
        let text = self.text_for(NodePackages::of_node_mut(node, context).first_version);
        let edited = context.state.package_sources.get(&(node, self)).cloned();
        edited.unwrap_or(PackageSource { listed: text.clone(), text })
    }

    pub(in crate::strategy::runbook) fn read(self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> String {
        self.source(node, context).text
    }

    /// An editor is taken to select the minor version that follows the installed kubeadm's, up to the target.
    pub(in crate::strategy::runbook) fn edit(
        self,
        edit: &Edit,
        node: NodeId,
        context: &mut CommandContext<'_, '_, '_>,
    ) -> CommandExitResult {
        let source = self.source(node, context);
        let text = if let Edit::Editor = edit {
            let installed = NodePackages::kubeadm_version(node, context);
            let next = Version::new(installed.major, installed.minor.saturating_add(1), 0);
            let next = next.min(context.turn.seen.spec.control_plane.to);
            context.print(format!("(rollproof: the edit is taken to select v{}.{})", next.major, next.minor));
            Some(self.text_for(next))
        } else {
            edit.apply(&source.text)
        };
        let Some(text) = text.filter(|text| channels(text).next().is_some()) else {
            let error =
                CommandError::not_simulated("only a repository with an address like pkgs.k8s.io's is simulated");
            return Err(error.with_suggested_fix("change only the version in the address, or leave this step out"));
        };
        // dnf fetches the lists of a new address by itself.
        let listed = if self == Manager::Yum { text.clone() } else { source.listed };
        context.state.package_sources.insert((node, self), PackageSource { text, listed });
        Ok(())
    }

    /// `apt-get update`. The error is the part of an address that names no repository.
    pub(in crate::strategy::runbook) fn update(
        self,
        node: NodeId,
        context: &mut CommandContext<'_, '_, '_>,
    ) -> Result<(), String> {
        let Some(source) = context.state.package_sources.get_mut(&(node, self)) else { return Ok(()) };
        let is_minor = |name: &&str| name.matches('.').count() == 1 && name.parse::<Version>().is_ok();
        if let Some(wrong) = channels(&source.text).find(|name| !is_minor(name)) {
            return Err(format!("{CHANNEL}{wrong}"));
        }
        source.listed = source.text.clone();
        Ok(())
    }

    /// Whether the node can install this version. Until the runbook edits a source, all are taken to be up to date.
    pub(in crate::strategy::runbook) fn offers(
        self,
        version: Version,
        node: NodeId,
        context: &mut CommandContext<'_, '_, '_>,
    ) -> bool {
        let minor = format!("{}.{}", version.major, version.minor);
        let is_managed = context.state.package_sources.keys().any(|(_, manager)| *manager == self);
        !is_managed || channels(&self.source(node, context).listed).any(|name| name == minor)
    }
}

/// What follows [`CHANNEL`] in each repository's address, such as `1.36`.
fn channels(text: &str) -> impl Iterator<Item = &str> {
    let addresses = text.lines().map(str::trim).filter(|line| line.starts_with("deb ") || line.starts_with("baseurl"));
    addresses.filter_map(|line| line.split_once(CHANNEL)?.1.split('/').next())
}
