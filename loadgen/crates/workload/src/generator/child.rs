//! The hidden `generate` subcommand, which runs this executable as a load generator.

use std::{path::PathBuf, process::ExitCode, sync::Arc};

use clap::Args;
use loadgen_console as console;
use loadgen_record::Counted;
use veil_env::network::Tcp;

use super::{GenerateError, runtime, serve};

/// Act as one load generator of a run, controlled through standard input and output (used by `run`).
#[derive(Debug, Args)]
#[command(hide = true)]
pub struct GenerateArgs {
    /// The folder that history and latencies are recorded in.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

/// Runs the generator until it is done or the run is gone.
pub fn main(args: &GenerateArgs) -> ExitCode {
    match generate(args) {
        // The error was reported to the run, which prints it.
        Ok(served) => served.map_or(ExitCode::FAILURE, |_| ExitCode::SUCCESS),
        Err(error) => {
            console::aside(format_args!("generator: {}", console::sentence(&error)));
            ExitCode::FAILURE
        }
    }
}

fn generate(args: &GenerateArgs) -> anyhow::Result<Result<Counted, GenerateError>> {
    // The process ends when its standard input closes. On Linux, the kernel also ends it together with its parent.
    // In a container, that is the runtime, which ends at once.
    #[cfg(target_os = "linux")]
    if rustix::process::getppid().is_some() {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    }
    let runtime = runtime()?;
    let (transport, out) = (Arc::new(Tcp::default()), args.out.clone());
    let served = runtime.block_on(serve(transport, out, tokio::io::stdin(), tokio::io::stdout()));
    // The thread that reads standard input cannot be cancelled.
    runtime.shutdown_background();
    Ok(served)
}
