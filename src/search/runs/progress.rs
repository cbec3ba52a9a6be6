//! The stages that a search reports to [`ExecOptions::progress`](crate::search::runs::batch::ExecOptions::progress).

use std::fmt;

/// What a search is doing. It displays as the label of the progress bar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchStage {
    /// Runs without faults, under adverse conditions.
    WorstCase,
    /// Further such runs, with only the workloads that depend on timing.
    Focus,
    /// Guessed settings get worse values.
    Assumptions,
    /// A failing upgrade is retried with more node capacity or with connection draining.
    Infrastructure,
    /// Random seeds with this many faults each. The stage may end before the total that it reports.
    RandomRuns(u32),
    /// A large cluster is first tested with only some of the faults.
    FaultSample,
    /// Each fault is injected at each point of the upgrade.
    SingleFaults,
    /// A second fault follows a first.
    FaultPairs,
    /// Measures the periods in which a fault causes a violation.
    VulnerableWindows,
    /// Simulates the fixes for a proof's flaws.
    FlawFixes,
    /// Shrinks the counterexample.
    Minimizing,
    /// The independent estimates of `rare`.
    Replicates,
    /// `advise` simulates the scenario without fixes.
    Unchanged,
    /// `advise` tries fixes. The work done is the number of the round.
    FixRound,
    /// `advise` drops the changes that do not help.
    Pruning,
    /// `advise` simulates its result on further seeds.
    Confirming,
    /// `advise` injects faults into its result.
    ProvingFixes,
    /// `advise` varies a setting. The work done is the number of the setting.
    Ranges,
    /// `advise` simulates the patched manifests.
    Patch,
    /// A comparison simulates this many variants.
    Variants(usize),
    /// A comparison searches the range of a key. The work done is the number of confirmed values.
    BreakEven,
    /// A comparison proves or advises the variant with this name.
    OfVariant(String, Box<SearchStage>),
}

impl fmt::Display for SearchStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SearchStage::WorstCase => f.write_str("looking for the worst case"),
            SearchStage::Focus => f.write_str("testing the workloads that depend on timing"),
            SearchStage::Assumptions => f.write_str("testing the assumptions"),
            SearchStage::Infrastructure => f.write_str("testing the assumed infrastructure"),
            SearchStage::RandomRuns(0) => f.write_str("random runs without faults"),
            SearchStage::RandomRuns(1) => f.write_str("random runs with 1 fault"),
            SearchStage::RandomRuns(faults) => write!(f, "random runs with {faults} faults"),
            SearchStage::FaultSample => f.write_str("injecting a sample of single faults"),
            SearchStage::SingleFaults => f.write_str("injecting single faults"),
            SearchStage::FaultPairs => f.write_str("injecting fault pairs"),
            SearchStage::VulnerableWindows => f.write_str("measuring vulnerable windows"),
            SearchStage::FlawFixes => f.write_str("testing fixes"),
            SearchStage::Minimizing => f.write_str("minimizing the counterexample"),
            SearchStage::Replicates => f.write_str("running replicates"),
            SearchStage::Unchanged => f.write_str("testing the unchanged scenario"),
            SearchStage::FixRound => f.write_str("testing fixes, round"),
            SearchStage::Pruning => f.write_str("removing changes that do not help"),
            SearchStage::Confirming => f.write_str("confirming on more seeds"),
            SearchStage::ProvingFixes => f.write_str("proving with one fault"),
            SearchStage::Ranges => f.write_str("searching the range of setting"),
            SearchStage::Patch => f.write_str("testing the patched manifests"),
            SearchStage::Variants(count) => write!(f, "simulating {count} variants"),
            SearchStage::BreakEven => f.write_str("searching the range, value"),
            SearchStage::OfVariant(name, stage) => write!(f, "{name}: {stage}"),
        }
    }
}
