//! The `loadgen` program.

use std::process::ExitCode;

use clap::CommandFactory as _;
use loadgen_cli::Cli;
use veil_env::help::Help;
// It only selects the features of dependencies.
use veil_features as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    veil_env::prepare_process();
    let help = Help { groups: &[], examples: include_str!("examples.txt") };
    match loadgen_console::parse::<Cli>(Cli::command(), help) {
        Ok(cli) => {
            loadgen_console::init(cli.verbosity);
            loadgen_cli::main(cli)
        }
        Err(code) => code,
    }
}
