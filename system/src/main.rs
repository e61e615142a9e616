//! The `veil` program.

mod cli;

use std::process::ExitCode;

// It only selects the features of dependencies.
use veil_features as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil_env::prepare_process();
    cli::main(std::env::args_os())
}
