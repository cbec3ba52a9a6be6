//! Finds the pages of the manual, which the binary embeds and passes to [`main`](super::main).

pub(super) mod sections;

use crate::scenario::settings::aliases::normalize_cli_name;

/// A page of the manual.
#[derive(Clone, Copy, Debug)]
pub struct Page {
    /// The page's name on the command line, which below `docs/` is its file name without `.md`.
    pub name: &'static str,
    /// A summary in a few words.
    pub about: &'static str,
    /// The page as Markdown.
    pub text: &'static str,
}

/// Other names of pages and sections: a page with an optional `#anchor`, and its names.
/// `tests/command/guide/command.rs` reads the rows from this file, so each row must stay on one line.
const TOPICS: &[(&str, &[&str])] = &[
    ("getting-started", &["first", "quickstart", "tutorial"]),
    ("questions", &["common-tasks", "recipes", "faq"]),
    ("compatibility", &["stability"]),
    ("your-cluster", &["import", "manifests", "kustomize"]),
    ("your-cluster#helm", &["helm"]),
    ("your-cluster#argo-cd-and-flux", &["gitops", "argo-cd", "flux", "HelmRelease"]),
    ("your-cluster#terraform", &["terraform"]),
    ("facts#measuring-a-server", &["measure", "measuring"]),
    ("facts-reference#containers", &["containers"]),
    ("verdicts#findings", &["findings"]),
    ("advice#patches", &["patches"]),
    ("comparing-strategies", &["compare"]),
    ("proofs", &["statistics"]),
    ("large-clusters", &["scale", "performance", "shard", "sharding"]),
    ("ci", &["baseline", "github-actions", "gitlab-ci"]),
    ("scenarios#editor-setup", &["editor", "editor-setup"]),
    ("scenarios#objectives", &["objective", "objectives", "laws", "slo"]),
    ("scenarios#faults", &["faults", "fault-injection", "chaos"]),
    ("import-reference#profiles", &["profiles", "operators"]),
    ("labs#syllabus", &["syllabus"]),
    ("lab-reference#writing-a-lab", &["writing-labs"]),
    ("model", &["control-plane", "etcd", "hpa", "pdb", "PodDisruptionBudget", "preStop"]),
    ("model#networking", &["networking"]),
    ("validation", &["fidelity"]),
    ("commands#output-files", &["output", "output/README"]),
    ("import-rules", &["src/import/README"]),
    ("search-rules", &["src/search/README"]),
    ("model-details", &["src/world/README"]),
    ("differences", &["src/strategy/differences"]),
    ("measurements", &["tests/measured/RESULTS"]),
];

/// Resolves a page's name (`getting-started`), its file (`docs/getting-started.md`) or a topic that it covers (`helm`),
/// each with an optional `#anchor`. The anchor is empty for a whole page. Case, `-` and `_` are ignored.
pub(super) fn locate<'a>(pages: &'a [Page], link: &'a str) -> Option<(&'a Page, &'a str)> {
    let (file, anchor) = split_link(link);
    let file = file.trim_start_matches("../").trim_start_matches("docs/").trim_start_matches("reference/");
    let wanted = normalize_cli_name(file.strip_suffix(".md").unwrap_or(file));
    let topic = TOPICS.iter().find(|(_, names)| names.iter().any(|name| normalize_cli_name(name) == wanted));
    let (name, section) = topic.map(|(link, _)| split_link(link)).unzip();
    let page =
        pages.iter().find(|page| name.map_or(normalize_cli_name(page.name) == wanted, |name| page.name == name))?;
    Some((page, if anchor.is_empty() { section.unwrap_or_default() } else { anchor }))
}

/// Every name that [`locate`] knows.
pub(super) fn names(pages: &[Page]) -> impl Iterator<Item = &'static str> {
    pages.iter().map(|page| page.name).chain(TOPICS.iter().flat_map(|(_, names)| names.iter().copied()))
}

fn split_link(link: &str) -> (&str, &str) {
    link.split_once('#').unwrap_or((link, ""))
}
