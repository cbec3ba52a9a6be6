//! Entry point of the `rollproof` binary. The implementation is in `cli`.

/// Cloning and dropping a whole cluster per fault takes a seventh of the fault search's time with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    rollproof::cli::main()
}
