//! The hidden subcommands that make this executable a node, so that neither a run nor a container needs
//! another program.

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use loadgen_console as console;
use loadgen_workload::peer::child as peer;
use veil_env::end_with_parent;

use super::supervisor;

/// What this executable does as a node of a cluster. `loadgen` and `evaluation` both understand it.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// Like `veil node`: serves until it is stopped (used in containers).
    #[command(hide = true)]
    Node(NodeArgs),
    /// A node that ends with its parent, however the parent ends (used by the process driver).
    ///
    /// It watches its standard input, which the parent holds open, and on Linux the kernel kills it
    /// even while it is stopped.
    #[command(hide = true)]
    Child(NodeArgs),
    /// Peers of simulated users, in one process that ends with its parent (used by runs in which users fetch images).
    #[command(hide = true)]
    Peer(NodeArgs),
    /// Runs programs of another system, which end with its parent (used by runs that drive another system than Veil).
    #[command(hide = true)]
    Server(NodeArgs),
    /// Does nothing until it is stopped, and thereby keeps a volume in memory (used in containers).
    #[command(hide = true)]
    Hold,
    /// Removes what a run has made on this host when the run is gone (used on other hosts).
    #[command(hide = true)]
    Watch(WatchArgs),
}

/// What to watch over.
#[derive(Debug, Clone, Args)]
pub struct WatchArgs {
    /// The name of the run, as in the labels of its containers.
    #[arg(long)]
    run: String,
}

/// The node to run.
#[derive(Debug, Clone, Args)]
pub struct NodeArgs {
    /// The configuration file; for a node, see docs/reference/node-configuration.md.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

/// Runs the command. Exit code 0 for success, 1 for failure.
pub fn main(command: &NodeCommand) -> ExitCode {
    let done = match command {
        NodeCommand::Node(args) => serve(args),
        NodeCommand::Child(args) => end_with_parent().map_err(anyhow::Error::from).and_then(|()| serve(args)),
        NodeCommand::Peer(args) => {
            end_with_parent().map_err(anyhow::Error::from).and_then(|()| peer::main(&args.config))
        }
        NodeCommand::Server(args) => return supervisor::main(&args.config),
        NodeCommand::Hold => hold(),
        NodeCommand::Watch(args) => watch(args),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            console::aside(console::sentence(&error));
            ExitCode::FAILURE
        }
    }
}

fn serve(args: &NodeArgs) -> anyhow::Result<()> {
    Ok(veil_node::run(&args.config, None, std::time::Duration::ZERO, &|_| None, &|addresses| {
        if let Err(unprinted) = console::print(&format!("{addresses}\n")) {
            // The node serves even if its address cannot be printed.
            tracing::warn!("{unprinted}; listening: {addresses}");
        }
    })?)
}

fn watch(args: &WatchArgs) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let watched = runtime.block_on(loadgen_drivers::docker::watch(&args.run, tokio::io::stdin()));
    // The thread that reads standard input cannot be cancelled.
    runtime.shutdown_background();
    Ok(watched?)
}

/// Waits for a signal. The first process of a container only gets signals for which it has a handler.
fn hold() -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(async {
        use tokio::signal::unix::{SignalKind, signal};
        signal(SignalKind::terminate()).map(|mut terminate| async move { terminate.recv().await })?.await;
        Ok::<_, std::io::Error>(())
    })?)
}
