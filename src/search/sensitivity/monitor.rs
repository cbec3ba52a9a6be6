//! The threads, the progress reports and the cancellation of the runs that test assumptions.

use crate::base::Collect;
use crate::search::runs::batch::BatchRunner;
use crate::search::runs::progress::SearchStage;
use crate::sim::simulation::RunOptions;

#[derive(Clone, Copy)]
pub(crate) struct Monitor<'a, 'w> {
    pub(super) run_options: RunOptions<'a>,
    host: Host<'a, 'w>,
}

#[derive(Clone, Copy)]
enum Host<'a, 'w> {
    Search(&'a BatchRunner<'a, 'w>),
    /// A single seed, which stays on the caller's thread. Holds the progress callback.
    Seed(&'a dyn Fn(&SearchStage, u64, u64)),
}

impl<'a, 'w> Monitor<'a, 'w> {
    pub(crate) fn new(runner: &'a BatchRunner<'a, 'w>) -> Self {
        Monitor { run_options: RunOptions::cancellable(runner.stop_flag()), host: Host::Search(runner) }
    }

    pub(in crate::search) fn of_seed(options: RunOptions<'a>, progress: &'a dyn Fn(&SearchStage, u64, u64)) -> Self {
        Monitor { run_options: RunOptions { trace: false, ..options }, host: Host::Seed(progress) }
    }

    pub(super) fn report(self, stage: &SearchStage, done: u64, total: u64) {
        match self.host {
            Host::Search(runner) => runner.report_progress(stage, done, total),
            Host::Seed(progress) => progress(stage, done, total),
        }
    }

    /// Does the `work` for each item, and returns the results in order.
    pub(super) fn map<T: Sync, R: Send>(
        self,
        stage: &SearchStage,
        items: &[T],
        work: impl Fn(&T, RunOptions<'_>) -> R + Sync,
    ) -> Vec<R> {
        let total = items.len() as u64;
        match self.host {
            Host::Search(_) if items.is_empty() => Vec::new(),
            Host::Search(runner) => {
                let stop = runner.stop_flag();
                runner.report_progress(stage, 0, total);
                runner.map_parallel(items, |item| work(item, RunOptions::cancellable(stop)))
            }
            Host::Seed(progress) => {
                let reported = (0..).zip(items).inspect(|(done, _)| progress(stage, *done, total));
                reported.map(|(_, item)| work(item, self.run_options)).collect_vec()
            }
        }
    }
}
