//! Names of a proof's stages, as passed to [`Work::progress`](super::Work::progress).

/// The stage that injects one fault at each injection point.
pub(super) const SINGLE_FAULTS_STAGE: &str = "injecting single faults";

/// The stage that injects a sample of the single faults before the full search of a large cluster.
pub(super) const SCREENING_STAGE: &str = "injecting a sample of single faults";

/// The stage that injects pairs of faults.
pub(super) const FAULT_PAIRS_STAGE: &str = "injecting fault pairs";

/// The stage that measures vulnerable windows: the periods of the upgrade in which a fault causes a violation.
pub(super) const VULNERABLE_WINDOWS_STAGE: &str = "measuring vulnerable windows";

/// The stage that tests fixes for flaws (avoidable harm from faults).
pub(super) const FIXES_STAGE: &str = "testing fixes";

/// The prefix of the name of every stage that samples seeds.
const SAMPLING_STAGE_PREFIX: &str = "random runs";

/// The name of the stage that samples seeds with this many random faults.
pub(super) fn sampling_stage_name(fault_count: u32) -> String {
    match fault_count {
        0 => format!("{SAMPLING_STAGE_PREFIX} without faults"),
        1 => format!("{SAMPLING_STAGE_PREFIX} with 1 fault"),
        _ => format!("{SAMPLING_STAGE_PREFIX} with {fault_count} faults"),
    }
}

/// Whether this stage samples seeds. Such a stage may stop before it reaches the total that it reports.
pub fn is_sampling(stage: &str) -> bool {
    stage.starts_with(SAMPLING_STAGE_PREFIX)
}
