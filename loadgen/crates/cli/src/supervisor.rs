//! Runs the programs of another system. It adopts their orphans, so that it can end every process that they started.
//!
//! In an isolated network, it forks: the child supervises as the init process of a PID namespace, so that the kernel ends
//! the programs if either gets SIGKILL.

use std::{
    fs,
    io::{self, Write as _},
    net::IpAddr,
    os::{
        fd::AsFd as _,
        unix::process::{CommandExt as _, parent_id},
    },
    path::Path,
    process::{Command, ExitCode, Stdio},
};

use anyhow::Context as _;
use loadgen_cluster::{
    Program,
    launch::{self, Launch},
};
use loadgen_console as console;
use loadgen_drivers::procfs::descendants;
use loadgen_record::exits::{Exited, Status};
use loadgen_sandbox::{
    network::{self, Host, Namespace},
    process::{self, Side},
};
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, getpid, kill_process, wait};
use tokio::signal::unix::{SignalKind, signal};

/// The signals that ask a program to end. One that obeys has not failed.
const REQUESTS: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::QUIT];
/// The number of nodes that the user's system can have.
const MAX_NODES: u8 = 9;
/// The exit code of a job that cannot be started, as in a shell.
const NOT_STARTED: u8 = 127;

/// Runs a [`Launch`], which is in this file; with `-`, in the environment. With `@network`, keeps an isolated network.
/// With `@disk`, serves a faulty disk. With `@links`, disturbs the links of a container. With `@firewall`, closes the
/// networks of a Compose project, and with `@measure`, measures its data. `@files` and `@enter` relocate a command, and the other roles work in pods.
pub(super) fn main(config: &Path) -> ExitCode {
    match config.to_str() {
        Some("@disk") => return loadgen_sandbox::disk::server_main(),
        Some("@links") => return network::agent::main(),
        Some("@network") => return network::keeper_main(),
        Some("@firewall") => return network::firewall::main(),
        Some("@measure") => return loadgen_drivers::docker::measure_main(),
        Some("@tunnel") => return loadgen_drivers::kubernetes::tunnel::main(),
        Some(role @ ("@pod" | "@pack" | "@unpack")) => {
            return loadgen_drivers::kubernetes::helper::main(role);
        }
        Some("@files") => return loadgen_drivers::docker::files_main(),
        Some("@enter") => {
            let Err(error) = loadgen_sandbox::mirror::enter();
            console::error(format!(
                "cannot use the files of your machine in the engine's container: {error}"
            ));
            return ExitCode::from(2);
        }
        _ => {}
    }
    let launch = read(config);
    let is_job = launch.as_ref().is_ok_and(|launch| launch.is_job);
    let exits = launch.as_ref().ok().and_then(|launch| launch.exits.clone());
    launch.and_then(|launch| run(&launch)).unwrap_or_else(|error| {
        console::aside(console::sentence(&error));
        if let Some((exited, path)) = error.downcast_ref::<Exited>().zip(exits) {
            // Without it, a finding only lacks its cause.
            let _ = record(&path, exited);
        }
        if is_job { NOT_STARTED.into() } else { ExitCode::FAILURE }
    })
}

fn record(path: &Path, exited: &Exited) -> io::Result<()> {
    let line = serde_json::to_string(exited)? + "\n";
    fs::File::options().create(true).append(true).open(path)?.write_all(line.as_bytes())
}

fn run(launch: &Launch) -> anyhow::Result<ExitCode> {
    let side = launch.namespace.as_deref().map_or(Ok(None), isolate)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let done = runtime.block_on(supervise(launch, side));
    kill_all();
    let is_orphan = !matches!(side, Some(Side::Init(_))) && parent_id() != launch.parent;
    if let Some(folder) = launch.temporary.as_ref().filter(|_| is_orphan) {
        // The supervisors of the other nodes do the same.
        let _ = fs::remove_dir_all(folder);
    }
    done
}

/// Enters a network namespace, and forks if there can be a PID namespace too.
fn isolate(namespace: &str) -> anyhow::Result<Option<Side>> {
    let namespace: Namespace = namespace.parse()?;
    namespace.enter().context("cannot enter the isolated network")?;
    let address: IpAddr = namespace.host().address().into();
    let nodes = Vec::from_iter((1..=MAX_NODES).map(|id| (format!("n{id}"), Host(id).address().into())));
    let name = nodes.iter().find(|(_, own)| *own == address).map_or("client", |(name, _)| name);
    if let Err(error) = process::name_host(name, address, &nodes) {
        console::aside(format_args!("evaluation: host names may not resolve in this network: {error}"));
    }
    process::fork_init().context("cannot create a PID namespace")
}

fn read(config: &Path) -> anyhow::Result<Launch> {
    let text = match config.to_str() {
        Some("-") => std::env::var(launch::VARIABLE).context(launch::VARIABLE)?,
        _ => fs::read_to_string(config).with_context(|| config.display().to_string())?,
    };
    if let Ok(Program { parent, program, mut arguments }) = serde_json::from_str(&text) {
        arguments.insert(0, program.to_string_lossy().into_owned());
        return Ok(Launch { parent, commands: vec![arguments], clears_env: true, ..Launch::default() });
    }
    Ok(serde_json::from_str(&text)?)
}

/// Starts the commands. Returns when one fails, no process is left, or this one is told to end.
async fn supervise(launch: &Launch, side: Option<Side>) -> anyhow::Result<ExitCode> {
    let mut dismissed = signal(SignalKind::terminate())?;
    let mut ended = signal(SignalKind::child())?;
    if !matches!(side, Some(Side::Init(_))) {
        rustix::process::set_child_subreaper(Some(getpid()))?;
        rustix::process::set_parent_process_death_signal(Some(Signal::TERM))?;
        // The parent may have ended before that.
        anyhow::ensure!(parent_id() == launch.parent, "the run has ended");
    }
    let started = match side {
        None => start(launch, "starting\n")?,
        Some(Side::Init(pid)) => start(launch, &format!("starting {}\n", pid.as_raw_nonzero()))?,
        Some(Side::Parent(init)) => vec![(Some(init), "the init process")],
    };
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((pid, status))) if launch.is_job && started.iter().any(|(own, _)| *own == Some(pid)) => {
                let code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
                return Ok(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX).into());
            }
            // The init process has said why.
            Ok(Some((_, status)))
                if matches!(side, Some(Side::Parent(_))) && status.exit_status() == Some(1) =>
            {
                return Ok(ExitCode::FAILURE);
            }
            Ok(Some((pid, status))) => {
                let program = started.iter().find(|(own, _)| *own == Some(pid)).map(|(_, program)| program);
                if let (Some(program), Some(status)) = (program, failure(status, launch.is_attached)) {
                    return Err(Exited { line: format!("{program} exited with {status}"), status }.into());
                }
            }
            Ok(None) => tokio::select! {
                _ = dismissed.recv() => return Ok(ExitCode::SUCCESS),
                _ = ended.recv() => {}
            },
            Err(_) => return Ok(ExitCode::SUCCESS),
        }
    }
}

/// Starts the commands, and tells the driver with this line. Returns each process with the name of its program.
fn start<'a>(launch: &'a Launch, line: &str) -> anyhow::Result<Vec<(Option<Pid>, &'a str)>> {
    let mut started = Vec::new();
    for (program, arguments) in launch.commands.iter().filter_map(|command| command.split_first()) {
        let pid = spawn(launch, program, arguments).with_context(|| format!("cannot run {program:?}"))?;
        started.push((pid, program.as_str()));
    }
    if !launch.is_attached {
        console::print(line)?;
    }
    Ok(started)
}

fn spawn(launch: &Launch, program: &str, arguments: &[String]) -> io::Result<Option<Pid>> {
    let mut command = Command::new(program);
    if launch.clears_env {
        command.env_clear();
    }
    // Debian keeps servers there, and only root has it in the path.
    let mut path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin".into());
    path.push(":/usr/sbin");
    command.args(arguments).env_remove(launch::VARIABLE).env("PATH", path).envs(&launch.env);
    if let Some(folder) = &launch.folder {
        command.current_dir(folder);
    }
    if let Some((user, group)) = launch.user {
        command.uid(user).gid(group);
    }
    if !launch.is_attached {
        command.stdin(Stdio::null()).stdout(io::stderr().as_fd().try_clone_to_owned()?);
    }
    #[cfg(target_os = "linux")]
    end_with_this_thread(&mut command);
    // Signals to its own group must not reach the supervisor.
    Ok(Pid::from_raw(command.process_group(0).spawn()?.id().cast_signed()))
}

/// Has the kernel kill a program if its supervisor gets SIGKILL, and so cannot. Its children do not inherit this.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "a process can only ask for this itself, between fork and exec")]
fn end_with_this_thread(command: &mut Command) {
    let supervisor = std::process::id();
    let ask = move || {
        rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
        // The supervisor may have ended before that.
        if parent_id() == supervisor { Ok(()) } else { Err(rustix::io::Errno::SRCH.into()) }
    };
    // SAFETY: it makes two system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(ask) };
}

/// How a program has failed, if it has. Only nodes are asked to end.
fn failure(status: WaitStatus, is_attached: bool) -> Option<Status> {
    let was_asked = |signal: i32| !is_attached && REQUESTS.iter().any(|request| request.as_raw() == signal);
    match (status.exit_status(), status.terminating_signal()) {
        (Some(code), _) => (code != 0 && !was_asked(code - 128)).then_some(Status::Code(code)),
        (None, signal) => signal.filter(|signal| !was_asked(*signal)).map(Status::Signal),
    }
}

/// Kills and reaps all descendants.
fn kill_all() {
    loop {
        let all = descendants(getpid());
        // All stop first, so that none can react to the end of another, as after a power cut.
        for signal in [Signal::STOP, Signal::KILL] {
            // One may have ended meanwhile.
            for process in &all {
                let _ = kill_process(process.pid, signal);
            }
        }
        if all.is_empty() || wait(WaitOptions::empty()).is_err() {
            return;
        }
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_killed_when_its_supervisor_is_gone() {
        // For the kernel, the parent is the thread.
        let supervisor = std::thread::spawn(|| spawn(&Launch::default(), "sleep", &["10".to_owned()]));
        let program = supervisor.join().unwrap().unwrap().unwrap();
        let (_, status) = rustix::process::waitpid(Some(program), WaitOptions::empty()).unwrap().unwrap();
        assert_eq!(status.terminating_signal(), Some(Signal::KILL.as_raw()));
    }
}
