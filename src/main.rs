//! Entry point of the `rollproof` binary. The implementation is in `cli`.

mod manual;

/// Faster than the system allocator, with which `rollproof prove` spends 1/7 of its search time copying and freeing the
/// simulated cluster for each injected fault.
#[cfg(not(target_family = "wasm"))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    rollproof::cli::main(manual::PAGES)
}
