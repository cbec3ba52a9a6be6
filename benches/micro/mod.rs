//! Times functions within this process. After `--`, a substring of a benchmark's name selects that benchmark.

use std::hint::black_box;
use std::time::{Duration, Instant};

const TIMED_BATCH_COUNT: usize = 9;
/// Minimum duration of a timed batch of calls, which makes the cost of reading the clock negligible.
const MIN_BATCH_DURATION: Duration = Duration::from_millis(100);

/// Prints the median, lowest and highest time per call, in nanoseconds.
#[expect(clippy::disallowed_methods, clippy::print_stdout, reason = "a benchmark reads the clock and prints")]
pub fn time<T>(name: &str, mut call: impl FnMut() -> T) {
    let selected: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
    if !selected.is_empty() && !selected.iter().any(|part| name.contains(part)) {
        return;
    }
    let mut batch = |calls: u32| {
        let start = Instant::now();
        (0..calls).for_each(|_| drop(black_box(call())));
        start.elapsed()
    };
    // Double the calls per batch until a batch lasts `MIN_BATCH_DURATION`. This also warms the CPU caches.
    let calls = (0..31).map(|power| 1 << power).find(|calls| batch(*calls) >= MIN_BATCH_DURATION).unwrap_or(u32::MAX);
    let mut nanos = [(); TIMED_BATCH_COUNT].map(|()| batch(calls).as_secs_f64() * 1e9 / f64::from(calls));
    nanos.sort_by(f64::total_cmp);
    println!(
        "{name:<44} {:>14.1} ns  ({:.1} to {:.1})",
        nanos[TIMED_BATCH_COUNT / 2],
        nanos[0],
        nanos[TIMED_BATCH_COUNT - 1]
    );
}
