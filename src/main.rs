//! Entry point of the `rollproof` binary. The implementation is in `cli`.

/// The fault search clones and drops a whole cluster per fault: a seventh of its time with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    rollproof::cli::main()
}
