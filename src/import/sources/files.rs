//! [`InputFiles`], the parsed input to which every source adds its documents and messages.

use std::path::PathBuf;

use super::detours::Detour;
use super::flux_build::FluxBuild;
use super::flux_variables::SecretKeys;
use super::gitops_resource::Resource;
use super::helm::RenderedChart;
use super::kustomize::{Kustomization, KustomizeRole};
use crate::base::{VecMap, VecSet, Version};
use crate::import::facts::FactsFile;
use crate::import::message::Message;
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::file_names::FileNames;
use crate::import::syntax::fingerprint::{Fingerprint, canonical, is_version_key};
use crate::import::syntax::tree::{Document, Location, YamlRef};
use crate::scenario::commands::manifests::RunbookMarks;
use crate::strategy::runbook::objects::ObjectKey;

/// The most text that one kubectl command reads (estimate).
pub(in crate::import) const MAX_TEXT_BYTES: usize = 4 << 20;

/// The parsed input of an import.
#[derive(Clone, Debug, Default)]
pub struct InputFiles {
    pub(crate) file_names: FileNames,
    pub(crate) documents: Vec<Document>,
    pub(crate) messages: Vec<Message>,
    /// The server version and missing permissions, if the input includes a live cluster.
    pub(crate) live_cluster: Option<LiveClusterInfo>,
    pub(in crate::import) skipped: Vec<SkippedFile>,
    pub(in crate::import) facts: FactsFile,
    /// The value of `--from`.
    pub(in crate::import) start_version: Option<String>,
    /// The node labels that a runbook selects by. The scenario keeps them, like those that workloads refer to.
    pub(crate) runbook_labels: Vec<String>,
    pub(crate) marks: RunbookMarks,
    /// The objects with advised changes that the files on disk lack.
    pub(crate) edited: VecSet<ObjectKey>,
    /// The names, perhaps with a wildcard, of the workloads to which the command line gives a `task_time`.
    pub(crate) task_apps: Vec<String>,
    pub(in crate::import) profiles: ProductProfiles,
    /// The facts files that were met in input directories.
    pub(super) nested_facts: Vec<PathBuf>,
    /// The namespace of the objects that have none, if the user gave it.
    pub(super) default_namespace: Option<String>,
    /// The namespace that those objects were given, whether it was stated or inferred.
    pub(in crate::import) assumed_namespace: Option<String>,
    /// A hash of the text of each file that kubectl could apply, by file index.
    pub(in crate::import) digests: VecMap<u32, blake3::Hash>,
    /// The charts that `--render` rendered.
    pub(crate) charts: Vec<RenderedChart>,
    pub(super) gitops_resources: Vec<Resource>,
    /// The indexes of the files that were read for one of `gitops_resources`, each with the index of that.
    pub(super) followed_files: VecMap<u32, usize>,
    pub(super) secret_keys: Vec<SecretKeys>,
    /// The cluster whose Applications were read, unless that is Argo CD's own and the only one.
    pub(crate) destination: Option<String>,
    /// The `--source` that each gap asks for, with its value and ready for a shell.
    pub(crate) source_options: Vec<String>,
    /// The clusters that the Applications also deploy to, if the user chose one.
    pub(crate) other_destinations: Vec<String>,
    /// The version of the helm that rendered `charts`, such as `4.2.0`, if it told it.
    pub(crate) helm_version: Option<String>,
    /// By file index, for the files that a Flux Kustomization may have changed.
    pub(crate) flux_builds: VecMap<u32, FluxBuild>,
    /// The charts that were met in input directories.
    pub(in crate::import) unrendered_charts: Vec<PathBuf>,
    /// The hidden paths and linked directories with manifests that were met in input directories.
    pub(super) detours: Vec<Detour>,
    /// A hash of each template, kustomization and chart, by its path.
    pub(super) unread_contents: VecMap<String, Fingerprint>,
    pub(in crate::import) kustomizations: Vec<Kustomization>,
    /// How the kustomizations use each input file, by file index. Known only after all files are read.
    pub(super) kustomize_roles: Vec<KustomizeRole>,
    /// The end of each block-style YAML file, by file index. A file that ends with a closing bracket is complete and
    /// has no entry.
    pub(super) block_yaml_ends: VecMap<u32, BlockStyleYamlLastLine>,
    /// The comments at the end of lines with a replica count.
    pub(crate) count_comments: VecMap<Location, String>,
    /// Whether the playground has no other text than these files. A diff then edits them even if a tool wrote them.
    pub(crate) is_pasted: bool,
    pub(super) total_bytes: u64,
    /// The name of the directory, chart or context that was read.
    pub(in crate::import) title: Option<String>,
}

impl InputFiles {
    /// A ClusterRole and its binding, as YAML, that allow listing the kinds that RBAC denied while a live cluster was
    /// read. Covers only the kinds that have a `code::DENIED` warning; `None` if there
    /// are none.
    pub fn cluster_role(&self) -> Option<&str> {
        self.live_cluster.as_ref()?.cluster_role.as_deref()
    }

    /// A hash of a path whose objects are not all read.
    pub(super) fn fingerprint(&self, path: &str) -> Fingerprint {
        let mut fingerprint = self.unread_contents.get(path).cloned().unwrap_or_default();
        let own = self.documents.iter().filter(|document| self.file_names[document.file_index as usize] == path);
        own.for_each(|document| fingerprint.add(&canonical(&document.node, &is_version_key)));
        fingerprint
    }

    /// Formats the location of a value as `FILE:LINE`.
    pub(crate) fn format_location(&self, yaml: YamlRef<'_>) -> String {
        yaml.location().format(&self.file_names)
    }

    pub(crate) fn kustomize_role(&self, yaml: YamlRef<'_>) -> &KustomizeRole {
        self.kustomize_roles.get(yaml.file_index as usize).unwrap_or(&KustomizeRole::Standalone)
    }

    /// The directories of the kustomizations that were read, as opposed to built.
    pub(crate) fn kustomization_folders(&self) -> impl Iterator<Item = &std::path::Path> {
        self.kustomizations.iter().map(Kustomization::folder)
    }

    /// Describes the last line of the file that contains `yaml`, for detecting truncation. `None` if the file ends with
    /// a closing bracket, as JSON does, and so is known to be complete.
    pub(crate) fn end_of_block_yaml_file(&self, yaml: YamlRef<'_>) -> Option<BlockStyleYamlLastLine> {
        self.block_yaml_ends.get(&yaml.file_index).copied()
    }
}

/// A file of the input that is not imported, with the reason.
#[derive(Clone, Debug)]
pub(crate) struct SkippedFile {
    pub(crate) name: String,
    pub(crate) reason: &'static str,
    /// Whether the user may expect the file to have an effect, so that reports name it.
    pub(crate) is_noteworthy: bool,
}

/// The end of a file in YAML block style, where no syntax shows whether the file is complete.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockStyleYamlLastLine {
    /// The number of the file's last non-blank line.
    pub(crate) line: u32,
    pub(crate) has_final_newline: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct LiveClusterInfo {
    pub(crate) server_version: ServerVersion,
    /// A ClusterRole and its binding that allow listing the kinds that RBAC denied, as YAML.
    pub(super) cluster_role: Option<String>,
}

/// The version of the API server, and where that version was read from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServerVersion {
    pub(crate) version: Version,
    pub(crate) location: Location,
}
