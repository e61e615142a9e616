//! The `veil` program.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil::env::prepare_process();
    veil::cli::main(std::env::args_os())
}
