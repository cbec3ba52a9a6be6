//! Makes the edits, and checks that the edited files yield the tested objects.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use super::editor::{Rewrite, Source};
use super::obstacle::Obstacle;
use super::origin::Origin;
use super::places::{Action, Listing, NewFile, SourceEdit};
use super::releases::append;
use super::{ObjectChange, Refused, Texts, Workspace};
use crate::base::{Collect, VecMap};
use crate::import::checks::duplicates::{are_equal_values, is_same_definition};
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::YamlNode;
use crate::patch::edit::Edit;
use crate::patch::yaml::{Yaml, same};

/// The output of each build so far, by the index of the input file and the edits. A patch is planned several times, and
/// most of its overlays stay the same.
#[derive(Default)]
pub(crate) struct Builds(RefCell<VecMap<BuildKey, Option<Vec<u8>>>>);

type BuildKey = (u32, Vec<(PathBuf, String)>);

impl<'w> SourceEdit<'w> {
    const fn rewrite(&self) -> Option<&Rewrite<'w>> {
        match &self.action {
            Action::Rewrite(rewrite) => Some(rewrite),
            Action::Add(_) => None,
        }
    }

    const fn new_file(&self) -> Option<&NewFile> {
        match &self.action {
            Action::Rewrite(_) => None,
            Action::Add(file) => Some(file),
        }
    }
}

/// Puts the new files into `texts`, and returns the text of the kustomization at `path` once it lists them.
fn add_files(path: &Path, text: String, files: &[&NewFile], texts: &mut Texts) -> Result<String, Obstacle> {
    if files.is_empty() {
        return Ok(text);
    }
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let source = Source::parse(text).ok_or(Obstacle::Format)?;
    let old = &source.documents.first().ok_or(Obstacle::Format)?.node;
    let mut new = old.clone();
    for file in files {
        let names = [format!("{}.yaml", file.stem)].into_iter().chain((2..).map(|n| format!("{}-{n}.yaml", file.stem)));
        let is_free = |target: PathBuf| !target.exists() && !texts.contains_key(&target);
        let name = names.into_iter().find(|name| is_free(path.with_file_name(name))).unwrap_or_default();
        texts.insert(path.with_file_name(&name), file.text.replace('\n', line_end));
        let (field, item) = match &file.listing {
            Listing::Resource => ("resources", name.into()),
            Listing::Patch(target) => (
                "patches",
                Yaml::map([("path", name.into())].into_iter().chain(target.clone().map(|it| ("target", it)))),
            ),
        };
        append(&mut new, field, &item).ok_or(Obstacle::Layout)?;
    }
    source.edit(&[&Rewrite { old, new, added: Vec::new() }])
}

/// Joins the rewrites of one document, such as two counts in one kustomization.
fn combined<'w>(edits: &[&SourceEdit<'w>]) -> Vec<Rewrite<'w>> {
    let mut all: VecMap<u32, Rewrite<'w>> = VecMap::new();
    for rewrite in edits.iter().filter_map(|edit| edit.rewrite()) {
        match all.get_mut(&rewrite.old.line) {
            // Two overlays may need the same edit of one object. If they need different ones, `verify` notices.
            Some(known) if same(&known.new, &rewrite.new) => {}
            Some(known) => {
                Edit::between(rewrite.old, &rewrite.new).iter().for_each(|edit| edit.apply(&mut known.new));
            }
            None => drop(all.insert(rewrite.old.line, rewrite.clone())),
        }
    }
    all.into_values().collect_vec()
}

impl Workspace<'_> {
    /// Returns the new text of each edited file, or at least one change whose place has failed.
    pub(super) fn apply(&self, edits: &[SourceEdit<'_>]) -> Result<Texts, Refused> {
        let mut texts = Texts::new();
        for path in edits.iter().map(|edit| edit.path).collect_set() {
            let own = edits.iter().filter(|edit| edit.path == path).collect_vec();
            let text = self.edit_file(&self.sources[path], &own)?;
            let files = own.iter().filter_map(|edit| edit.new_file()).collect_vec();
            let text = add_files(path, text, &files, &mut texts).map_err(|obstacle| refuse_all(&own, &obstacle))?;
            texts.insert(path.to_owned(), text);
        }
        let edited = texts.iter().map(|(path, text)| (path.as_path(), text.clone())).collect_map();
        let mut refused = Refused::new();
        for (index, origin) in &self.origins {
            let affects = |edit: &&SourceEdit<'_>| origin.editable_paths().any(|path| path == edit.path);
            let affecting = edits.iter().filter(affects).collect_vec();
            if !affecting.is_empty() {
                refused.extend(self.verify(*index, origin, &edited, &affecting));
            }
        }
        if refused.is_empty() { Ok(texts) } else { Err(refused) }
    }

    fn edit_file(&self, source: &Source, edits: &[&SourceEdit<'_>]) -> Result<String, Refused> {
        source.edit(&combined(edits).iter().collect_vec()).map_err(|obstacle| {
            let alone = |edit: &&SourceEdit<'_>| Some((edit.change, source.edit(&[edit.rewrite()?]).err()?));
            let culprits = edits.iter().filter_map(alone).collect_map();
            if culprits.is_empty() { refuse_all(edits, &obstacle) } else { culprits }
        })
    }

    /// Reads or builds one file of the input again, and refuses the edits that keep it from having the tested objects.
    fn verify(&self, file: u32, origin: &Origin, texts: &VecMap<&Path, String>, edits: &[&SourceEdit<'_>]) -> Refused {
        let texts = &origin.overlay().map_or_else(|| texts.clone(), |overlay| overlay.relevant(texts));
        let plain = || match origin {
            Origin::File(path) => texts.get(path.as_path()).map(|text| text.clone().into_bytes()),
            Origin::Built(overlay) => overlay.build(texts, self.stop),
        };
        let build =
            || self.files.flux_builds.get(&file).map_or_else(plain, |flux| flux.repeat(texts, &plain, self.stop));
        let key = (file, texts.iter().map(|(path, text)| (path.to_path_buf(), text.clone())).collect_vec());
        let bytes = self.builds.0.borrow_mut().entry(key).or_insert_with(build).clone();
        let obstacle = if origin.overlay().is_some() { Obstacle::Build } else { Obstacle::Mismatch };
        let mut read = InputFiles::default();
        read.parse_file_contents(self.files.file_names[file as usize].clone(), bytes.unwrap_or_default(), true);
        let mut found = FlattenedObjects::from_documents(&read.documents).objects;
        let mut refused = Refused::new();
        for (index, object) in self.objects.iter().enumerate().filter(|(_, it)| it.yaml.file_index == file) {
            let edit = edits.iter().find(|edit| edit.copy == index);
            let change = edit.map(|edit| &self.changes[edit.change]);
            if take_tested(&mut found, object, change).is_some() {
                continue;
            }
            let is_suspect = |it: &&&SourceEdit<'_>| {
                let name = it.rewrite().and_then(|it| it.old.root().text_at("metadata.name")).unwrap_or_default();
                self.objects[it.copy].kind_name == object.kind_name && object.name.contains(name)
            };
            let suspects = edit.map_or_else(|| edits.iter().filter(is_suspect).copied().collect_vec(), |it| vec![*it]);
            refused.extend(refuse_all(if suspects.is_empty() { edits } else { &suspects }, &obstacle));
        }
        if refused.is_empty() && !found.is_empty() { refuse_all(edits, &obstacle) } else { refused }
    }
}

fn refuse_all(edits: &[&SourceEdit<'_>], obstacle: &Obstacle) -> Refused {
    edits.iter().map(|edit| (edit.change, obstacle.clone())).collect_map()
}

/// Removes the object as it was simulated from `found`, with its new PDB. `None` if one of them is missing.
fn take_tested(found: &mut Vec<Object<'_>>, object: &Object<'_>, change: Option<&ObjectChange>) -> Option<()> {
    let tested = Object { yaml: change.map_or(object.yaml, |it| it.patched.root()), ..*object };
    // The import may have replaced the namespace, so it only decides between namesakes.
    let is_tested = |it: &Object<'_>| it.kind_name == tested.kind_name && it.name == tested.name;
    let equal = found.iter().enumerate().filter(|(_, it)| is_tested(it) && is_same_definition(it, &tested));
    let (index, _) = equal.min_by_key(|(_, it)| it.namespace != object.namespace)?;
    let namespace = found.swap_remove(index).namespace;
    for (_, pdb) in change.into_iter().flat_map(|it| &it.pdbs) {
        found.swap_remove(found.iter().position(|it| it.namespace == namespace && is_same_pdb(it, pdb))?);
    }
    Some(())
}

/// Ignores the PDB's own labels and annotations, which kustomize may add.
fn is_same_pdb(found: &Object<'_>, planned: &YamlNode) -> bool {
    let has = |path| found.yaml.text_at(path) == planned.root().text_at(path);
    let specs = || found.yaml.field("spec").zip(planned.root().field("spec"));
    ["kind", "apiVersion", "metadata.name"].into_iter().all(has) && specs().is_some_and(|(a, b)| are_equal_values(a, b))
}
