//! Starts load generators on this machine, within this process or as separate processes.

use std::{
    io,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
};

use futures_util::future::BoxFuture;
use loadgen_cluster::pool::{Launched, Launcher, Part};
use loadgen_console as console;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{ChildStderr, Command},
    task::JoinSet,
};
use veil_env::{executor, network::Network};

use super::{runtime, serve};

/// The capacity of the pipe to a generator within this process, bytes.
const PIPE_CAPACITY: usize = 1 << 16;

/// Starts a generator within this process, on a separate thread. In a simulation, it runs on the only thread.
pub struct InProcess {
    /// The network that connects it to the nodes.
    pub transport: Arc<dyn Network>,
}

impl Launcher for InProcess {
    fn launch<'a>(&'a self, _part: Part, out: &'a Path) -> BoxFuture<'a, io::Result<Launched>> {
        let (transport, out) = (self.transport.clone(), out.to_owned());
        Box::pin(async move {
            let (orders, heard) = tokio::io::duplex(PIPE_CAPACITY);
            let (output, reports) = tokio::io::duplex(PIPE_CAPACITY);
            let mut task = JoinSet::new();
            let serving =
                async || serve(transport, out, heard, output).await.err().map(|error| error.to_string());
            if executor::is_simulated() {
                task.spawn_local(serving());
            } else {
                let runtime = runtime()?;
                // This thread cannot be cancelled, but it ends when its input is closed.
                task.spawn_blocking(move || runtime.block_on(serving()));
            }
            Ok(Launched { orders: Box::new(orders), reports: Box::new(reports), handle: Box::new(task) })
        })
    }
}

/// Starts each generator as a process of this machine.
#[derive(Debug, Clone)]
pub struct Processes {
    /// The executable; it must understand `generate --out DIR` as this one does.
    pub program: PathBuf,
}

impl Launcher for Processes {
    fn launch<'a>(&'a self, _part: Part, out: &'a Path) -> BoxFuture<'a, io::Result<Launched>> {
        Box::pin(async move {
            let mut command = Command::new(&self.program);
            command
                .args(["generate", "--out"])
                .arg(out)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .kill_on_drop(true)
                // A Ctrl-C at the terminal is for the run, which then tells its generators.
                .process_group(0);
            let mut child = command.spawn()?;
            let (Some(orders), Some(reports)) = (child.stdin.take(), child.stdout.take()) else {
                return Err(io::Error::other("no standard input or output"));
            };
            if let Some(errors) = child.stderr.take() {
                tokio::spawn(pass_on(errors));
            }
            Ok(Launched { orders: Box::new(orders), reports: Box::new(reports), handle: Box::new(child) })
        })
    }
}

/// Passes on the standard error of a generator until it ends. Written directly to the terminal, it would disturb the
/// live view.
async fn pass_on(errors: ChildStderr) {
    let mut lines = BufReader::new(errors).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        console::aside(line);
    }
}
