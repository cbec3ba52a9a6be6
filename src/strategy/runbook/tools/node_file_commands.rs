//! The commands that print, list and edit the [files of a node](super::node_files).

use super::arguments::UsageError;
use super::filters::Filter;
use super::node_files::certificates;
use super::node_files::edit::Edit;
use super::node_files::package_source::Manager;
use super::node_files::paths::{self, DATA_DIR, HOME, MANIFESTS, PKI};
use super::{etcd_data, harmless, static_pods, unavailable};
use crate::base::{Collect, VecSet};
use crate::strategy::runbook::cluster::{etcd_hosts, etcd_member};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult, CommandStartResult};
use crate::strategy::runbook::side_effects::SavedEtcdSnapshot;
use crate::world::ids::NodeId;
use crate::world::messages::disturbance::ControlPlaneProcess;

/// The directories in which people keep snapshots. They are empty at first.
const SCRATCH_DIRECTORIES: [&str; 3] = [HOME, "/opt", "/tmp"];
/// The directories in which a new file could change what runs.
const SYSTEM_DIRECTORIES: [&str; 4] = ["/etc", "/usr", "/var/lib/kubelet", DATA_DIR];
/// The exit code of ls, grep and sed for a missing file. Source: their `--help`, and GNU sed's "Exit status".
const MISSING_FILE_EXIT_CODE: u8 = 2;
const KNOWN_FILES: &str = "a node has only etcd's manifest, the certificates' names, snapshots and the package source";

/// The paths are absolute.
#[derive(Debug)]
pub(crate) enum NodeFileCommand {
    /// With a filter for `grep`.
    Print {
        program: String,
        path: String,
        filter: Option<Filter>,
    },
    List(Vec<String>),
    /// Only the copy of a snapshot can be used later.
    Copy {
        from: String,
        to: String,
    },
    /// The manifest may have been moved to another directory.
    EditManifest {
        path: String,
        edit: Edit,
    },
    EditSource(Manager, Edit),
}

impl NodeFileCommand {
    /// `None` if the program has nothing to do with files. `directory` is the working directory on the node.
    pub(super) fn parse(program: &str, arguments: &[String], directory: &str) -> Option<Result<Self, UsageError>> {
        let resolve = |name: &str| paths::resolve(directory, name);
        let print = |name: &str, filter| Self::Print { program: program.to_owned(), path: resolve(name), filter };
        Some(match (program, arguments) {
            ("cat" | "less" | "more" | "pager", [name]) if !name.starts_with('-') => Ok(print(name, None)),
            ("grep", [options @ .., name]) => {
                Filter::parse(&[&[program.to_owned()], options].concat()).map(|filter| print(name, Some(filter)))
            }
            ("ls", _) => {
                let names = arguments.iter().filter(|word| !word.starts_with('-')).map(|name| resolve(name));
                let names = names.collect_vec();
                Ok(Self::List(if names.is_empty() { vec![resolve(".")] } else { names }))
            }
            ("cp", [flags @ .., from, to]) if flags.iter().all(|flag| flag.starts_with('-')) => {
                Self::copy(resolve(from), resolve(to), to.ends_with('/'))
            }
            ("sed", _) => Edit::parse_sed(arguments).and_then(|(edit, name)| Self::edit(resolve(name), edit)),
            ("vi" | "vim" | "nano", [name]) => Self::edit(resolve(name), Edit::Editor),
            _ if harmless::FILE_READERS.contains(&program) => {
                Err(UsageError::new(format!("this form of `{program}` is not supported on a node"), "name one file"))
            }
            _ => return None,
        })
    }

    fn copy(from: String, to: String, is_directory: bool) -> Result<Self, UsageError> {
        if SYSTEM_DIRECTORIES.iter().any(|directory| paths::below(directory, &to).is_some()) {
            let help = "copy a file only to keep it, such as into /root or /opt; change one with `sed -i`";
            return Err(UsageError::new(format!("copying to `{to}` is not supported"), help));
        }
        let is_directory = is_directory || SCRATCH_DIRECTORIES.contains(&to.as_str());
        let to = if is_directory { paths::resolve(&to, paths::split(&from).1) } else { to };
        Ok(Self::Copy { from, to })
    }

    fn edit(path: String, edit: Edit) -> Result<Self, UsageError> {
        if let Some(manager) = Manager::of_path(&path) {
            return Ok(Self::EditSource(manager, edit));
        }
        if paths::split(&path).1.starts_with("etcd.y") {
            return Ok(Self::EditManifest { path, edit });
        }
        let help = format!("only {MANIFESTS}/etcd.yaml and {} or its yum form can be edited", Manager::Apt.path());
        Err(UsageError::new(format!("editing `{path}` is not supported"), help))
    }

    pub(super) fn start(&self, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        match self {
            Self::Print { program, path, filter } => print(program, path, filter.as_ref(), node, context)?,
            Self::List(names) => names.iter().try_for_each(|path| list(path, node, context))?,
            Self::Copy { from, to } => copy(from, to, node, context)?,
            Self::EditManifest { path, edit } if is_etcd_manifest(path, node, context) => {
                return etcd_data::edit_manifest(edit, node, context);
            }
            Self::EditManifest { path, .. } => return Err(no_such_file("cannot edit", path)),
            Self::EditSource(manager, edit) => manager.edit(edit, node, context)?,
        }
        Ok(None)
    }
}

fn is_etcd_manifest(path: &str, node: NodeId, context: &CommandContext<'_, '_, '_>) -> bool {
    static_pods::manifest_path(ControlPlaneProcess::Etcd, node, context).is_some_and(|own| own == path)
}

/// The paths of the node's files. A data directory has only its `member`.
fn files(node: NodeId, context: &CommandContext<'_, '_, '_>) -> Vec<String> {
    let state = &context.state;
    let mut files = Manager::ALL.map(|manager| manager.path().to_owned()).to_vec();
    files.extend(ControlPlaneProcess::ALL.into_iter().filter_map(|it| static_pods::manifest_path(it, node, context)));
    files.extend(state.snapshots.iter().filter(|it| it.node == node).map(|it| it.path.clone()));
    let has_member = etcd_hosts(context.turn.seen).iter().any(|(host, _)| *host == node);
    if has_member || context.turn.seen.instance(node).master.is_some() {
        files.extend(certificates::files());
    }
    if has_member {
        files.extend(state.etcd_data(node).directories().map(|directory| format!("{directory}/member")));
    }
    files
}

fn print(
    program: &str,
    path: &str,
    filter: Option<&Filter>,
    node: NodeId,
    context: &mut CommandContext<'_, '_, '_>,
) -> CommandExitResult {
    let cluster = context.turn.seen;
    let text = if let Some(manager) = Manager::of_path(path) {
        manager.read(node, context)
    } else if let Some(master) = cluster.instance(node).master.filter(|_| is_etcd_manifest(path, node, context)) {
        let version = cluster.spec.control_plane.etcd_of(etcd_member(master, cluster).version);
        context.state.etcd_data(node).paths.manifest(context.node_name(node), &version.to_string())
    } else if files(node, context).iter().any(|file| file == path) {
        return Err(CommandError::not_simulated(&format!("the content of {path} is not simulated"))
            .with_suggested_fix(KNOWN_FILES));
    } else {
        return Err(missing(program, path, node, context));
    };
    let Some(filter) = filter else {
        context.print_raw(text);
        return Ok(());
    };
    context.print_raw(filter.apply(&text));
    filter.error_on(&text).map_or(Ok(()), |message| Err(CommandError::new(message)))
}

fn copy(from: &str, to: &str, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
    if !files(node, context).iter().any(|file| paths::below(from, file).is_some()) {
        return Err(missing("cp", from, node, context));
    }
    let snapshots = &mut context.state.snapshots;
    if let Some(snapshot) = snapshots.iter().rfind(|it| it.node == node && it.path == from) {
        snapshots.push(SavedEtcdSnapshot { path: to.to_owned(), ..snapshot.clone() });
    }
    Ok(())
}

fn list(path: &str, node: NodeId, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
    let files = files(node, context);
    let inner = files.iter().filter_map(|file| paths::below(path, file));
    let names: VecSet<&str> = inner.filter_map(|rest| rest.split('/').next()).collect_set();
    if names.is_empty() && !SCRATCH_DIRECTORIES.contains(&path) {
        return Err(missing("ls", path, node, context));
    }
    for name in names {
        context.print(if name.is_empty() { path } else { name });
    }
    Ok(())
}

/// The error for a path that the simulated node lacks. Unless all that could be there is known, a real one may have it.
fn missing(program: &str, path: &str, node: NodeId, context: &CommandContext<'_, '_, '_>) -> CommandError {
    let (directory, name) = paths::split(path);
    let is_snapshot =
        name.ends_with(".db") || context.state.snapshots.iter().any(|it| paths::split(&it.path).1 == name);
    let is_data = context.state.etcd_data(node).paths.directory().is_some_and(|own| own == path);
    if is_snapshot || is_data || directory == MANIFESTS || paths::below(PKI, path).is_some() {
        return no_such_file(&format!("{program}:"), path);
    }
    let help = unavailable::explain_file(&[path.to_owned()]).unwrap_or(KNOWN_FILES);
    CommandError::not_simulated(&format!("{path} is not simulated")).with_suggested_fix(help)
}

fn no_such_file(prefix: &str, path: &str) -> CommandError {
    CommandError {
        exit_code: MISSING_FILE_EXIT_CODE,
        ..CommandError::new(format!("{prefix} {path}: No such file or directory"))
    }
}
