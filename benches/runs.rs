//! What whole runs cost: the book's upgrade, many seeds of it side by side, a roll of 500 nodes and 15,000 pods.
//!
//! `cargo bench --bench runs`. Figures are for this machine; the exact counts of events stand in `tests/model/cost.rs`.

mod micro;

use std::hint::black_box;
use std::path::PathBuf;

use micro::time;
use rollproof::scenario::{self, Scenario};
use rollproof::sim::{self, Watch};
use rollproof::strategy::CATALOG;

/// Seeds of one sweep: a tenth of the 10,000 that the target speaks of.
const SEEDS: u64 = 1_000;

fn main() {
    let book = load("book-ch18");
    time_seeds("run/book-ch18", &book);
    for jobs in [1, 2] {
        let sweep = || sim::sweep(black_box(&book), 1..1 + SEEDS, jobs).map(|sweep| sweep.digest);
        time(&format!("sweep/book-ch18/{SEEDS} seeds/{jobs} threads"), sweep);
    }
    // No strategy may make the book's upgrade slower than 3 ms of one core.
    for name in CATALOG.iter().map(|strategy| strategy.entry.name).filter(|name| *name != "plan") {
        time_seeds(&format!("strategy/{name}"), &load_with("book-ch18", Some(name)));
    }
    time_seeds("run/roll-500", &load("perf/roll-500"));
}

/// Times single runs, each with a new seed.
fn time_seeds(name: &str, scenario: &Scenario) {
    let mut seed = 0;
    time(name, || {
        seed += 1;
        sim::run(black_box(scenario), seed, Watch::default()).map(|finished| finished.outcome.events)
    });
}

/// A shipped scenario.
fn load(name: &str) -> Scenario {
    load_with(name, None)
}

/// A shipped scenario, perhaps under another strategy.
fn load_with(name: &str, strategy: Option<&str>) -> Scenario {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("scenarios").join(format!("{name}.toml"));
    match scenario::load(&path, &[], strategy) {
        Ok(scenario) => scenario,
        Err(refused) => panic!("{name} does not load:\n{refused}"),
    }
}
