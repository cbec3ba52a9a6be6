//! Times imports, runs and proofs of clusters with many workloads that call each other, and many load balancers. `timing`
//! describes the options.

mod dump;
mod timing;

use dump::{ingress, live_dump, manifests, sound};
use timing::Row;

const BENCHMARK_CASES: [Row; 19] = [
    ("run, 100 / 200", "run --seed 1 --no-out", || manifests(100, 200)),
    ("run, 300 / 600", "run --seed 1 --no-out", || manifests(300, 600)),
    ("run, 1,000 / 2,000", "run --seed 1 --no-out", || manifests(1_000, 2_000)),
    ("run, 5,000 / 10,000, first 24 h", "run --seed 1 --no-out", || manifests(5_000, 10_000)),
    ("run, ingress, 100 / 200", "run --seed 1 --no-out", || ingress(100, 200)),
    ("run, ingress, 1,000 / 2,000", "run --seed 1 --no-out", || ingress(1_000, 2_000)),
    ("run, ingress, 100 / 200, all cases", "run --jobs 1 --no-out", || ingress(100, 200)),
    ("run, 200 ms requests, 1,000 / 2,000", "run --seed 1 --no-out --set app.*.latency=200ms", || {
        manifests(1_000, 2_000)
    }),
    ("prove, sound 10 / 20", "prove --full-search --jobs 1", || sound(10, 20)),
    ("prove, sound 30 / 60", "prove --jobs 1", || sound(30, 60)),
    ("prove, sound 30 / 60, no faults", "prove --faults 0 --jobs 1", || sound(30, 60)),
    ("run, live dump, 100 / 200", "run --seed 1 --no-out", || live_dump(100, 200)),
    ("run, live dump, 300 / 600", "run --seed 1 --no-out", || live_dump(300, 600)),
    ("import, 200 / 2,000", "import", || manifests(200, 2_000)),
    ("import, 2,000 / 20,000", "import", || manifests(2_000, 20_000)),
    ("import, live dump, 200 / 2,000", "import", || live_dump(200, 2_000)),
    ("import, live dump, 2,000 / 20,000", "import", || live_dump(2_000, 20_000)),
    ("advise, 30 / 60", "advise", || manifests(30, 60)),
    ("advise, 300 / 600", "advise", || manifests(300, 600)),
];

fn main() -> std::io::Result<()> {
    timing::run(&BENCHMARK_CASES, "cluster.json")
}
