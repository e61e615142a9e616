//! Starts the programs of other systems under a supervisor, so that none of their processes outlives the run.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use tokio::process::{Child, Command};
use veil_types::Member;

use crate::log::Log;

/// The environment variable from which `server --config -` reads its [`Launch`]. Other users can see arguments.
pub const VARIABLE: &str = "LOADGEN_LAUNCH";

/// What `server --config` starts. It ends, with all descendants, on SIGTERM, with its parent, or when a command fails.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Launch {
    /// The process id of the parent.
    pub parent: u32,
    /// Programs with their arguments. They run side by side.
    pub commands: Vec<Vec<String>>,
    /// Their working directory.
    pub folder: Option<PathBuf>,
    /// Further environment variables.
    pub env: BTreeMap<String, String>,
    /// Whether `PATH` is the only variable that they inherit.
    pub clears_env: bool,
    /// The user and group as which they run.
    pub user: Option<(u32, u32)>,
    /// Whether they get standard input and output. Otherwise, the supervisor prints a line once they have started.
    pub is_attached: bool,
    /// A folder that is removed if the parent has ended.
    pub temporary: Option<PathBuf>,
    /// The file in which the supervisor records how a command has failed.
    pub exits: Option<PathBuf>,
    /// The network namespace in which they run. They then also get a PID namespace, where that is possible.
    pub namespace: Option<String>,
    /// Whether the supervisor ends with its command, and passes on the exit code as a shell does.
    #[serde(default)]
    pub is_job: bool,
}

impl Launch {
    /// The command of its supervisor, which is the executable `program`.
    ///
    /// # Errors
    /// If a path is not UTF-8.
    pub fn command(&self, program: &Path) -> io::Result<Command> {
        let mut command = Command::new(program);
        command.args(["server", "--config", "-"]).env(VARIABLE, serde_json::to_string(self)?);
        Ok(command)
    }

    /// Starts the commands with these standard streams. `program` is the executable that supervises them.
    ///
    /// # Errors
    /// If the supervisor cannot be started.
    pub fn spawn(&self, program: &Path, [stdin, stdout, stderr]: [Stdio; 3]) -> io::Result<Supervisor> {
        let launch = Self { parent: std::process::id(), is_attached: true, ..self.clone() };
        let mut command = launch.command(program)?;
        // A Ctrl-C at the terminal is for the run.
        command.stdin(stdin).stdout(stdout).stderr(stderr).process_group(0);
        command.spawn().map(Supervisor)
    }

    /// Runs the commands to their end, and appends their output to `log`.
    ///
    /// # Errors
    /// If the supervisor cannot be started.
    pub async fn run(&self, program: &Path, log: &Log) -> io::Result<ExitStatus> {
        self.spawn(program, [Stdio::null(), log.stdio()?, log.stdio()?])?.0.wait().await
    }
}

/// A running supervisor. Dropping it ends all its processes.
#[derive(Debug)]
pub struct Supervisor(pub Child);

impl Drop for Supervisor {
    fn drop(&mut self) {
        dismiss(&self.0);
    }
}

/// Tells a supervisor to kill its processes, and then to end.
pub fn dismiss(supervisor: &Child) {
    if let Some(pid) = pid_of(supervisor) {
        // It may have ended already.
        let _ = kill_process(pid, Signal::TERM);
    }
}

/// The id of a child that has not been reaped.
pub fn pid_of(child: &Child) -> Option<Pid> {
    Pid::from_raw(i32::try_from(child.id()?).ok()?)
}

/// A server to start.
#[derive(Debug, Clone)]
pub struct Server {
    /// Its number and addresses.
    pub member: Member,
    /// The path of the executable.
    pub program: PathBuf,
    /// Its arguments. In these, `@data` stands for the folder of its data, `@host` for the IP address at which it has
    /// to listen, and `@socks` for the address of a SOCKS proxy. If faults affect links, it has to connect to other
    /// servers either from `@host` or through this proxy.
    pub arguments: Vec<String>,
    /// A program with arguments that starts the server. The path and the arguments of the server follow its own
    /// arguments. Empty if the server is started directly.
    pub starter: Vec<String>,
    /// How it prepares its data before it is started for the first time.
    pub first_run: Option<FirstRun>,
}

/// A run in which a server only prepares its data, and then ends.
#[derive(Debug, Clone)]
pub struct FirstRun {
    /// Its arguments, as for [`Server::arguments`].
    pub arguments: Vec<String>,
    /// What it reads from standard input.
    pub input: String,
}

/// The server that `server` becomes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Program {
    /// The process id of the parent.
    pub parent: u32,
    /// The path of the executable.
    pub program: PathBuf,
    /// The arguments of the executable.
    pub arguments: Vec<String>,
}
