//! The `loadgen` program.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil_env::prepare_process();
    match loadgen::say::parse::<loadgen::cli::Cli>() {
        Ok(cli) => {
            loadgen::say::init(cli.verbosity);
            loadgen::cli::main(cli)
        }
        Err(code) => code,
    }
}
