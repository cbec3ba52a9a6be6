//! The manual, embedded from `docs/` and from the pages that those link to.
//!
//! This module belongs to the binary, so that editing a page does not rebuild the library.

use rollproof::cli::Page;

/// Defines [`PAGES`] from each page's file, name and summary.
macro_rules! pages {
    ($($file:literal as $name:literal, $about:literal;)*) => {
        /// All pages, in reading order.
        pub(crate) static PAGES: &[Page] =
            &[$(Page { name: $name, about: $about, text: include_str!(concat!("../", $file)) },)*];
    };
}

pages! {
    "docs/getting-started.md" as "getting-started", "find and fix what an EKS upgrade breaks";
    "docs/installation.md" as "installation", "build and install rollproof";
    "docs/playground.md" as "playground", "checks, comparisons and labs in a browser";
    "docs/your-cluster.md" as "your-cluster", "manifests, Helm, GitOps, Terraform or a live cluster";
    "docs/facts.md" as "facts", "state or measure what manifests do not say";
    "docs/verdicts.md" as "verdicts", "a report line by line: findings, gaps, assumptions";
    "docs/advice.md" as "advice", "tested fixes, as patches or Helm values";
    "docs/ci.md" as "ci", "fail a CI job on a regression; the GitHub Action";
    "docs/comparing-strategies.md" as "comparing-strategies", "rank strategies or settings on the same seeds";
    "docs/questions.md" as "questions", "capacity, cost, windows and outages: a recipe for each";
    "docs/proofs.md" as "proofs", "search seeds and faults; flaws and their chances";
    "docs/testing-a-runbook.md" as "testing-a-runbook", "simulate your own commands, from a file or a shell";
    "docs/invariants.md" as "invariants", "state your own limits";
    "docs/library.md" as "library", "tests, invariants and property tests in Rust";
    "docs/labs.md" as "labs", "exercises, and a syllabus";
    "docs/drain-tutorial.md" as "drain-tutorial", "drains and PodDisruptionBudgets with kubectl";
    "docs/validation.md" as "validation", "how the model compares with real Kubernetes";
    "docs/reference/commands.md" as "commands", "input, output files, exit codes and variables";
    "docs/reference/import-reference.md" as "import-reference", "what the import infers, gap ids, and product profiles";
    "docs/reference/facts-reference.md" as "facts-reference", "every key of a facts file; how a server is measured";
    "docs/reference/scenarios.md" as "scenarios", "the scenario file, objectives and faults";
    "docs/reference/scenario-reference.md" as "scenario-reference", "every scenario key, with its default";
    "docs/reference/strategies.md" as "strategies", "upgrade tools and custom procedures";
    "docs/reference/invariant-reference.md" as "invariant-reference", "what each measure counts; results; closures";
    "docs/reference/runbooks.md" as "runbooks", "the syntax and commands of runbooks and the shell";
    "docs/reference/kubectl.md" as "kubectl", "the simulated commands, flags and fields";
    "docs/reference/lab-reference.md" as "lab-reference", "grade a class, and write a lab";
    "docs/reference/library-reference.md" as "library-reference",
        "comparisons, generators and custom strategies in Rust";
    "docs/reference/verdict-reference.md" as "verdict-reference", "allowances, the search and estimates";
    "docs/reference/assumptions.md" as "assumptions", "each guess: its question, and how to answer it";
    "docs/reference/preflight.md" as "preflight", "failures that need no simulation";
    "docs/reference/advice-reference.md" as "advice-reference", "how fixes are chosen, and what is patched";
    "docs/reference/gate-reference.md" as "gate-reference", "what passes a CI job; the rules of baselines";
    "docs/reference/compare-reference.md" as "compare-reference", "the columns and the ranking of a comparison";
    "docs/reference/proof-reference.md" as "proof-reference", "stages, options, control runs and rare events";
    "docs/reference/large-clusters.md" as "large-clusters", "run times, shortcuts and sharding";
    "docs/reference/model.md" as "model", "what is simulated, and what is not";
    "docs/reference/compatibility.md" as "compatibility", "what a new release keeps, and how to upgrade";
    "docs/reference/glossary.md" as "glossary", "terms, and their names in keys and JSON";
    "docs/architecture.md" as "architecture", "the layers, the folders, and how to trace a verdict";
    "CONTRIBUTING.md" as "CONTRIBUTING", "test a change; add a key, a rule or a strategy";
    "docs/releasing.md" as "releasing", "make a release, and install one";
    "src/import/README.md" as "import-rules", "special cases of the import";
    "src/search/README.md" as "search-rules", "the decision, and the shortcuts of large searches";
    "src/world/README.md" as "model-details", "timings and special cases of the model";
    "src/strategy/differences.md" as "differences", "how the upgrade strategies differ, in one table";
    "tests/measured/RESULTS.md" as "measurements", "methods and figures of the validation";
}
