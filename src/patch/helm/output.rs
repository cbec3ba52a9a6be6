//! The files and commands with which helm or Flux applies a patch.

use std::path::Path;

use super::{HelmPatch, PLACEHOLDER_NAME};
use crate::base::Collect;
use crate::config::escape::shell_quote;
use crate::import::sources::helm::{local_path, values_flag};
use crate::import::sources::kustomize::ADVICE_HEADER;
use crate::patch::folder::component_files;
use crate::patch::yaml::{Yaml, format_yaml_comment};

const VALUES_FILE: &str = "values.yaml";
const FLUX_FILE: &str = "flux.yaml";
const POST_RENDERER: &str = "post-renderer";
const SCRIPT_FILE: &str = "run.sh";
const PLUGIN_NAME: &str = "rollproof-fixes";

fn yaml_file(about: &str, contents: &Yaml) -> String {
    format!("{ADVICE_HEADER}\n{}{}", format_yaml_comment(about, 0), contents.render())
}

impl HelmPatch {
    /// The path and contents of each file.
    pub(crate) fn files(&self) -> Vec<(String, String)> {
        let mut files = Vec::new();
        if !self.values.is_empty() {
            files.push((VALUES_FILE.to_owned(), yaml_file("Pass this file after your own values.", &self.tree)));
        }
        if !self.patches.is_empty() {
            let own = [(SCRIPT_FILE.to_owned(), self.script()), ("plugin.yaml".to_owned(), plugin())];
            let all = component_files(&self.patches, &[]).into_iter().chain(own);
            files.extend(all.map(|(name, text)| (format!("{POST_RENDERER}/{name}"), text)));
        }
        files.extend(self.flux_fields().map(|fields| {
            let about = "Merge these fields into your HelmRelease. Keep the postRenderers that it has.";
            (FLUX_FILE.to_owned(), yaml_file(about, &Yaml::map([("spec", fields)])))
        }));
        files
    }

    /// The titles of the objects that the post-renderer patches or adds.
    pub(in crate::patch) fn patched_objects(&self) -> impl Iterator<Item = &str> {
        self.patches.iter().map(|file| file.title.as_str())
    }

    fn flux_fields(&self) -> Option<Yaml> {
        let patch = |(target, text): (&Yaml, &str)| Yaml::map([("target", target.clone()), ("patch", text.into())]);
        let patches =
            self.patches.iter().filter_map(|it| Some((it.target.as_ref()?, &*it.text))).map(patch).collect_vec();
        let renderers = (!patches.is_empty()).then(|| {
            (
                "postRenderers",
                Yaml::List(vec![Yaml::map([("kustomize", Yaml::map([("patches", Yaml::List(patches))]))])]),
            )
        });
        let values = (!self.values.is_empty()).then(|| ("values", self.tree.clone()));
        (values.is_some() || renderers.is_some()).then(|| Yaml::map(values.into_iter().chain(renderers)))
    }

    /// kustomize ignores a patch whose target is missing, so the script first looks for the names.
    fn script(&self) -> String {
        let names = self.patches.iter().map(|file| shell_quote(&file.subject)).collect_set().into_iter().collect_vec();
        format!(
            r#"#!/bin/sh
# A Helm post-renderer that applies the patches beside it. Needs kustomize or kubectl.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/patch"
cp -- "$(dirname -- "$0")"/*.yaml "$work/patch"
cd "$work"
cat >rendered.yaml
for name in {}; do
    grep -qF -e "$name" rendered.yaml && continue
    echo "error: the release has no object $name; run rollproof advise again with its name and values" >&2
    exit 1
done
printf 'resources: [rendered.yaml]\ncomponents: [patch]\n' >kustomization.yaml
if command -v kustomize >/dev/null; then kustomize build .; else kubectl kustomize .; fi
"#,
            names.join(" ")
        )
    }

    /// The ways to apply the files in `folder`, each as a sentence and commands.
    pub(crate) fn procedures(&self, folder: &Path) -> Vec<(String, Vec<Vec<String>>)> {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect_vec();
        if self.values.is_empty() && self.patches.is_empty() {
            return Vec::new();
        }
        let mut upgrade = words("helm upgrade --install");
        let yours = match &self.release {
            Some(release) if release.name.is_some() => "",
            Some(_) => {
                upgrade.push(PLACEHOLDER_NAME.to_owned());
                " (if your release has another name, first run advise again with --release-name)"
            }
            None => ", using your own release, chart, namespace and values",
        };
        upgrade.extend(self.release.as_ref().map_or_else(|| words("RELEASE CHART"), |release| release.arguments()));
        upgrade.extend((!self.values.is_empty()).then(|| values_flag(&folder.join(VALUES_FILE))));
        let mut procedures = Vec::new();
        if self.patches.is_empty() {
            procedures.push((format!("Upgrade the release with the new values{yours}:"), vec![upgrade]));
        } else {
            let plugins = vec!["env".to_owned(), format!("HELM_PLUGINS={}", local_path(folder))];
            let by_name = [plugins, upgrade.clone(), vec![format!("--post-renderer={PLUGIN_NAME}")]].concat();
            upgrade.push(format!("--post-renderer={}", local_path(&folder.join(POST_RENDERER).join(SCRIPT_FILE))));
            procedures.push((format!("Upgrade the release with Helm 4{yours}:"), vec![by_name]));
            procedures.push(("Or with Helm 3:".to_owned(), vec![upgrade]));
        }
        let merge =
            self.flux_fields().map(|_| format!("merge {} into the HelmRelease", folder.join(FLUX_FILE).display()));
        let added = self.patches.iter().filter(|file| file.target.is_none());
        let added = added.map(|file| folder.join(POST_RENDERER).join(&file.name).display().to_string()).collect_vec();
        let add = (!added.is_empty()).then(|| {
            format!(
                "deploy {} in the release's namespace, since Flux's post-renderer adds no objects",
                added.join(", ")
            )
        });
        procedures
            .push((format!("With Flux, {}.", merge.into_iter().chain(add).collect_vec().join(", and ")), Vec::new()));
        procedures
    }
}

/// Helm 4 takes a post-renderer only as a plugin. Source: helm.sh, "Tutorial: Build a Postrenderer Plugin".
fn plugin() -> String {
    let command = Yaml::map([("command", format!("${{HELM_PLUGIN_DIR}}/{SCRIPT_FILE}").into())]);
    let fields = Yaml::map([
        ("apiVersion", "v1".into()),
        ("type", "postrenderer/v1".into()),
        ("name", PLUGIN_NAME.into()),
        ("version", "0.1.0".into()),
        ("runtime", "subprocess".into()),
        ("runtimeConfig", Yaml::map([("platformCommand", Yaml::List(vec![command]))])),
    ]);
    yaml_file("Makes this folder a plugin of Helm 4.", &fields)
}
