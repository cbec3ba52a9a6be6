//! The progress messages for the stages of `rollproof prove`, as passed to
//! [`ExecOptions::progress`](super::ExecOptions::progress).

pub(super) const SINGLE_FAULT_PROGRESS_LABEL: &str = "injecting single faults";

/// The progress message while a large cluster is first tested with only a sample of the possible faults, one per run.
pub(super) const FAULT_SAMPLE_PROGRESS_LABEL: &str = "injecting a sample of single faults";

pub(super) const FAULT_PAIR_PROGRESS_LABEL: &str = "injecting fault pairs";

/// The stage that measures vulnerable windows: the periods of the upgrade in which a fault causes a violation.
pub(super) const RISK_WINDOWS_PROGRESS_LABEL: &str = "measuring vulnerable windows";

/// The progress message while suggested fixes for the problems that injected faults caused are simulated.
pub(super) const FIX_TEST_PROGRESS_LABEL: &str = "testing fixes";

const RANDOM_RUNS_PREFIX: &str = "random runs";

/// The progress label while random seeds are simulated with this many random faults.
pub(super) fn sampling_progress_label(fault_count: u32) -> String {
    match fault_count {
        0 => format!("{RANDOM_RUNS_PREFIX} without faults"),
        1 => format!("{RANDOM_RUNS_PREFIX} with 1 fault"),
        _ => format!("{RANDOM_RUNS_PREFIX} with {fault_count} faults"),
    }
}

/// Whether the progress message `stage` belongs to a stage that simulates random seeds. Such a stage may finish before
/// it reaches the total number of runs that it reported.
pub fn is_sampling(stage: &str) -> bool {
    stage.starts_with(RANDOM_RUNS_PREFIX)
}
