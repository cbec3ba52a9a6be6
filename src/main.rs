//! Entry point of the `rollproof` binary. The implementation is in `cli`.

/// A faster allocator. With the system's, copying and freeing a cluster per fault takes 1/7 of the fault search.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    rollproof::cli::main()
}
