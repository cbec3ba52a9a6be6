//! Progress labels of the stages of a search over seeds and faults, for [`Work::progress`](super::Work::progress).

pub(super) const SINGLE_FAULT_PROGRESS_LABEL: &str = "injecting single faults";

/// The progress label while a sample of the single faults is injected, before a large cluster's full search.
pub(super) const FAULT_SAMPLE_PROGRESS_LABEL: &str = "injecting a sample of single faults";

pub(super) const FAULT_PAIR_PROGRESS_LABEL: &str = "injecting fault pairs";

/// The stage that measures vulnerable windows: the periods of the upgrade in which a fault causes a violation.
pub(super) const RISK_WINDOWS_PROGRESS_LABEL: &str = "measuring vulnerable windows";

/// The progress label while fixes for flaws (avoidable harm from faults) are tested.
pub(super) const FIX_TEST_PROGRESS_LABEL: &str = "testing fixes";

const RANDOM_RUNS_PROGRESS_LABEL_PREFIX: &str = "random runs";

/// The progress label while random seeds are simulated with this many random faults.
pub(super) fn sampling_stage_name(fault_count: u32) -> String {
    match fault_count {
        0 => format!("{RANDOM_RUNS_PROGRESS_LABEL_PREFIX} without faults"),
        1 => format!("{RANDOM_RUNS_PROGRESS_LABEL_PREFIX} with 1 fault"),
        _ => format!("{RANDOM_RUNS_PROGRESS_LABEL_PREFIX} with {fault_count} faults"),
    }
}

/// Whether this progress label is of a search stage that samples seeds. It may stop before its reported total.
pub fn is_sampling(stage: &str) -> bool {
    stage.starts_with(RANDOM_RUNS_PROGRESS_LABEL_PREFIX)
}
