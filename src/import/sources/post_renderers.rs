//! Applies the `postRenderers` of a HelmRelease to helm's output, each as a kustomization. Source:
//! fluxcd/helm-controller, `docs/spec/v2/helmreleases.md`.

use std::fs;
use std::sync::atomic::AtomicBool;

use super::render::build_kustomization;
use super::subprocess::SubprocessError;
use crate::base::{Collect, temporary};
use crate::import::message::Message;
use crate::import::syntax::yaml::parse_whole;

const SOURCE_COMMENT: &str = "# Source: ";

/// The file that each kustomization must list as its resource.
pub(super) const RESOURCE: &str = "helm.yaml";

/// `renderers` are the texts of the kustomizations. `place` names the chart.
pub(super) fn apply(
    renderers: &[String],
    manifests: &[u8],
    place: &str,
    stop: &AtomicBool,
) -> Result<Vec<u8>, Message> {
    let failure = |error| SubprocessError::Io(error).to_message("kustomize", place);
    // The manifests may hold secrets.
    let directory = temporary::private_directory().map_err(failure)?;
    let root = directory.path().canonicalize().map_err(failure)?;
    let mut rendered = manifests.to_vec();
    for fields in renderers {
        fs::write(root.join(RESOURCE), rendered).map_err(failure)?;
        fs::write(root.join("kustomization.yaml"), fields).map_err(failure)?;
        rendered = build_kustomization(&root, &root, stop).map_err(|error| Message {
            place: place.to_owned(),
            text: "kustomize cannot apply its `postRenderers`".to_owned(),
            help: Some("check that kustomize is installed, and that each patch fits the chart's objects".to_owned()),
            ..error
        })?;
    }
    Ok(with_sources(&String::from_utf8_lossy(manifests), &String::from_utf8_lossy(&rendered)).into_bytes())
}

fn identity(document: &str) -> Option<[String; 2]> {
    let (nodes, _) = parse_whole(document)?;
    let root = nodes.iter().find(|node| !node.is_null())?.root();
    Some([root.text_at("kind")?.to_owned(), root.text_at("metadata.name")?.to_owned()])
}

/// Restores the comment that names each object's template, which kustomize drops.
fn with_sources(original: &str, patched: &str) -> String {
    let mut sources = Vec::new();
    let mut current = "";
    for document in original.split("\n---\n") {
        current = document.lines().find(|line| line.starts_with(SOURCE_COMMENT)).unwrap_or(current);
        sources.extend(identity(document).map(|identity| (identity, current)));
    }
    let sources = sources.into_iter().collect_map();
    let restored = |document: &str| {
        let source = identity(document).and_then(|identity| sources.get(&identity).copied());
        format!("---\n{}\n{}\n", source.unwrap_or_default(), document.strip_suffix('\n').unwrap_or(document))
    };
    patched.split("\n---\n").map(restored).collect()
}
