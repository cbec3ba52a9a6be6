//! The command `rollproof`. Everything it does is in `cli`.

/// A proof copies and drops a whole cluster for each fault; the system's allocator takes a seventh of its time for that.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    rollproof::cli::main()
}
