//! etcd's data directory, which a restore needs to be empty.

use crate::strategy::runbook::cluster::etcd_hosts;
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult};
use crate::world::ids::NodeId;

/// The `--data-dir` of the simulated members.
pub(super) const DATA_DIR: &str = "/var/lib/etcd";
pub(super) const HOW_TO_RESTORE: &str = "move the old data aside with `mv /var/lib/etcd /var/lib/etcd.old`, and then \
                                         restore with `--data-dir /var/lib/etcd`";

pub(super) fn check_data_dir(path: &str) -> CommandExitResult {
    if path.trim_end_matches('/') == DATA_DIR {
        return Ok(());
    }
    let message = format!("etcd reads {DATA_DIR}, so it would not use a restore into `{path}`");
    Err(CommandError::fatal(&message).with_suggested_fix(HOW_TO_RESTORE))
}

/// An `mv` that takes a member's data out of [`DATA_DIR`].
#[derive(Debug)]
pub(crate) struct DataMove {
    from: String,
    to: String,
}

impl DataMove {
    pub(super) fn parse(from: &str, to: &str) -> Option<DataMove> {
        let from = from.trim_end_matches('/');
        let is_data = matches!(from.strip_prefix(DATA_DIR), Some("" | "/member"));
        let (_, name) = from.rsplit_once('/')?;
        let to = if to.ends_with('/') { format!("{to}{name}") } else { to.to_owned() };
        let stays = to.strip_prefix(DATA_DIR).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        (is_data && !stays).then(|| DataMove { from: from.to_owned(), to })
    }

    pub(super) fn run(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        let has_member = etcd_hosts(context.turn.seen).iter().any(|(host, _)| *host == node);
        if !has_member || context.state.moved_etcd_data.contains_key(&node) {
            return Err(CommandError::new(format!("mv: cannot stat '{}': No such file or directory", self.from)));
        }
        context.state.moved_etcd_data.insert(node, context.log_index);
        for snapshot in context.state.snapshots.iter_mut().filter(|snapshot| snapshot.node == node) {
            if let Some(rest) = snapshot.path.strip_prefix(&self.from).filter(|rest| rest.starts_with('/')) {
                snapshot.path = format!("{}{rest}", self.to);
            }
        }
        Ok(())
    }
}
