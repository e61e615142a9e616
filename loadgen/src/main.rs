//! The `loadgen` program.

use std::process::ExitCode;

// It only selects the features of dependencies.
use veil_features as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil_env::prepare_process();
    match loadgen_console::parse::<loadgen_cli::Cli>() {
        Ok(cli) => {
            loadgen_console::init(cli.verbosity);
            loadgen_cli::main(cli)
        }
        Err(code) => code,
    }
}
