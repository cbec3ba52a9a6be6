//! The user manual, embedded from `docs/` and from the pages that those link to. `rollproof guide PAGE` prints one page.
//!
//! Links between pages are relative file paths, so they work in `docs/` but not in the API reference.

#[cfg(feature = "cli")]
pub(crate) mod sections;

/// A page of the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Page {
    /// The page's name on the command line, which in `docs/` is its file name without `.md`.
    pub name: &'static str,
    /// A summary of the manual page in a few words.
    pub about: &'static str,
    /// The page as Markdown.
    pub text: &'static str,
}

/// Defines [`PAGES`], and a module for each page of the first list. The modules make their Rust examples doctests.
macro_rules! pages {
    (
        $($(#[$attribute:meta])* $module:ident, $folder:literal $name:literal, $about:literal;)*
        => $($file:literal as $alias:literal, $summary:literal;)*
    ) => {
        /// All pages of the user manual, in reading order.
        pub static PAGES: &[Page] = &[
            $(Page { name: $name, about: $about, text: include_str!(concat!("../../", $folder, $name, ".md")) },)*
            $(Page { name: $alias, about: $summary, text: include_str!(concat!("../../", $file)) },)*
        ];

        $(
            $(#[$attribute])*
            #[doc = include_str!(concat!("../../", $folder, $name, ".md"))]
            pub mod $module {}
        )*
    };
}

pages! {
    first, "docs/" "getting-started", "find and fix what an EKS upgrade breaks";
    questions, "docs/" "questions", "capacity, cost, windows and outages: a recipe for each";
    installation, "docs/" "installation", "install or upgrade rollproof; what stays compatible";
    playground, "docs/" "playground", "checks, comparisons and labs in a browser";
    import, "docs/" "your-cluster", "manifests, Helm, GitOps, Terraform or a live cluster";
    facts, "docs/" "facts", "state or measure what manifests do not say";
    verdicts, "docs/" "verdicts", "a report line by line: findings, gaps, assumptions";
    advice, "docs/" "advice", "tested fixes, as patches or Helm values";
    preflight, "docs/reference/" "preflight", "failures that need no simulation";
    compare, "docs/" "comparing-strategies", "rank strategies or settings on the same seeds";
    proofs, "docs/" "proofs", "search seeds and faults; bounds and rare events";
    scale, "docs/reference/" "large-clusters", "run times, shortcuts and sharding";
    ci, "docs/" "ci", "fail a CI job on a regression; the GitHub Action";
    scenarios, "docs/reference/" "scenarios", "the scenario file, objectives and faults";
    invariants, "docs/" "invariants", "state your own limits, in TOML or in Rust";
    strategies, "docs/reference/" "strategies", "upgrade tools and custom procedures";
    runbooks, "docs/reference/" "runbooks", "simulate your own commands, from a file or a shell";
    kubectl, "docs/reference/" "kubectl", "read and change objects; a drain and PDB tutorial";
    #[cfg(any(not(doctest), feature = "proptest"))]
    library, "docs/" "library", "the Rust API and property tests";
    labs, "docs/" "labs", "exercises, a syllabus, and how to write a lab";
    model, "docs/reference/" "model", "what is simulated, and what is not";
    fidelity, "docs/" "validation", "how the model compares with real Kubernetes";
    commands, "docs/reference/" "commands", "input, output files, exit codes and variables";
    import_reference, "docs/reference/" "import-reference", "what the import infers, gap ids, and product profiles";
    #[doc(hidden)]
    #[allow(rustdoc::all, reason = "the page names TOML tables in brackets")]
    scenario_reference, "docs/reference/" "scenario-reference", "every scenario key, with its default";
    glossary, "docs/reference/" "glossary", "terms, and their names in keys and JSON";
    architecture, "docs/" "architecture", "the layers, the folders, and how to trace a verdict";
    contributing, "" "CONTRIBUTING", "test a change; add a key, a rule or a strategy";
    releasing, "docs/" "releasing", "make a release, and install one";
    =>
    "src/import/README.md" as "import-rules", "special cases of the import, and of diffs";
    "src/prove/README.md" as "search-rules", "exact rules of searches, baselines and advice";
    "src/world/README.md" as "model-details", "timings and special cases of the model";
    "src/strategy/differences.md" as "differences", "how the upgrade strategies differ, in one table";
    "tests/measured/RESULTS.md" as "measurements", "methods and figures of the validation";
}

/// Other names of pages and sections: a page with an optional `#anchor`, and its names.
/// `tests/command/guide/command.rs` reads the rows from this file, so each row must stay on one line.
const TOPICS: &[(&str, &[&str])] = &[
    ("getting-started", &["first", "quickstart", "tutorial"]),
    ("questions", &["common-tasks", "recipes", "faq"]),
    ("installation#compatibility", &["compatibility", "stability"]),
    ("your-cluster", &["import", "manifests", "kustomize"]),
    ("your-cluster#helm", &["helm"]),
    ("your-cluster#argo-cd-and-flux", &["gitops", "argo-cd", "flux", "HelmRelease"]),
    ("your-cluster#terraform", &["terraform"]),
    ("facts#measuring-a-server", &["measure", "measuring"]),
    ("facts#containers", &["containers"]),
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
    ("labs#writing-a-lab", &["writing-labs"]),
    ("model", &["control-plane", "etcd", "hpa", "pdb", "PodDisruptionBudget", "preStop"]),
    ("model#networking", &["networking"]),
    ("validation", &["fidelity"]),
    ("commands#output-files", &["output", "output/README"]),
    ("import-rules", &["src/import/README"]),
    ("search-rules", &["src/prove/README"]),
    ("model-details", &["src/world/README"]),
    ("differences", &["src/strategy/differences"]),
    ("measurements", &["tests/measured/RESULTS"]),
];

/// Finds a page by its name (`getting-started`), its file (`docs/getting-started.md`) or a topic that it covers
/// (`helm`). Case, `-` and `_` are ignored.
pub fn find(name: &str) -> Option<&'static Page> {
    locate(name).map(|(page, _)| page)
}

/// Resolves `PAGE`, `PAGE#ANCHOR` or a topic to the page and the anchor, which is empty for a whole page.
pub(crate) fn locate(link: &str) -> Option<(&'static Page, &str)> {
    let (file, anchor) = split_link(link);
    let file = file.trim_start_matches("../").trim_start_matches("docs/").trim_start_matches("reference/");
    let wanted = normalize(file.strip_suffix(".md").unwrap_or(file));
    let topic = TOPICS.iter().find(|(_, names)| names.iter().any(|name| normalize(name) == wanted));
    let (name, section) = topic.map(|(link, _)| split_link(link)).unzip();
    let page = PAGES.iter().find(|page| name.map_or(normalize(page.name) == wanted, |name| page.name == name))?;
    Some((page, if anchor.is_empty() { section.unwrap_or_default() } else { anchor }))
}

/// Every name that [`find`] knows.
#[cfg(feature = "cli")]
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    PAGES.iter().map(|page| page.name).chain(TOPICS.iter().flat_map(|(_, names)| names.iter().copied()))
}

fn split_link(link: &str) -> (&str, &str) {
    link.split_once('#').unwrap_or((link, ""))
}

fn normalize(name: &str) -> String {
    name.replace(['-', '_', ' '], "").to_lowercase()
}

// Names from earlier releases.
#[cfg_attr(not(rollproof_internals), doc(hidden))]
pub use self::{
    advice as findings, advice as patches, facts as containers, facts as measure, import as helm,
    import_reference as operators, installation as stability, labs as syllabus, labs as writing_labs,
    model as networking, proofs as statistics, scale as performance, scenarios as editor, scenarios as faults,
    scenarios as objective,
};
