//! What Veil's executable does for a run inside a pod. It speaks like the [agent](loadgen_sandbox::network::agent) for links.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read as _, Seek as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::procfs::{Process, numbered_entries};

/// The run directory as a generator sees it, and where it records.
pub(super) const RUN: &str = "/data/run";
pub(super) const RECORDS: &str = "/data/run/generators/own";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Asks how many processes the pod's other containers have.
    Count,
    /// Sends all of them a signal.
    SignalAll(i32),
    /// Sends a signal to the first process of each container.
    SignalFirst(i32),
    /// Asks whether an address accepts a connection.
    Connects(SocketAddr),
    /// Asks the same of the API server, which is outside the namespace.
    ReachesApiServer,
    /// Asks for the whole lines that the files in the folders of this folder have got since the last time.
    NewLines(PathBuf),
}

/// The main function of the helper with this role: `@pod` answers requests, and `@pack` and `@unpack` send and receive an archive.
pub fn main(role: &str) -> ExitCode {
    let done = match role {
        "@pack" => pack(),
        "@unpack" => {
            let mut archive = tar::Archive::new(io::stdin());
            archive.set_preserve_ownerships(rustix::process::geteuid().is_root());
            archive.unpack("/")
        }
        _ => serve(),
    };
    done.inspect_err(|error| loadgen_console::aside(error)).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn pack() -> io::Result<()> {
    let mut archive = tar::Builder::new(io::BufWriter::new(io::stdout().lock()));
    archive.append_dir_all("records", RECORDS)?;
    archive.into_inner()?.flush()
}

fn serve() -> io::Result<()> {
    let mut offsets = BTreeMap::new();
    for line in io::stdin().lines() {
        let (number, request): (u64, Request) = serde_json::from_str(&line?)?;
        let answer: io::Result<Value> = match request {
            Request::Count => Ok(json!(processes().len())),
            Request::SignalAll(number) => signal(processes(), number),
            Request::SignalFirst(number) => {
                signal(processes().into_iter().filter(|one| one.parent == 0), number)
            }
            Request::Connects(address) => Ok(json!(connects(address))),
            Request::ReachesApiServer => Ok(json!(api_server().is_some_and(connects))),
            Request::NewLines(folder) => new_lines(&folder, &mut offsets).map(|lines| json!(lines)),
        };
        writeln!(io::stdout(), "{}", json!((number, answer.map_err(|error| error.to_string()))))?;
    }
    Ok(())
}

fn connects(address: SocketAddr) -> bool {
    TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok()
}

fn api_server() -> Option<SocketAddr> {
    let [host, port] =
        ["HOST", "PORT"].map(|part| std::env::var(format!("KUBERNETES_SERVICE_{part}")).unwrap_or_default());
    Some(SocketAddr::new(host.parse().ok()?, port.parse().ok()?))
}

/// The living processes of the other containers. The first of the pod only holds its namespaces.
fn processes() -> Vec<Process> {
    let group = |process: &dyn std::fmt::Display| fs::read(format!("/proc/{process}/cgroup")).ok();
    let own = group(&"self");
    // A process that has ended has no command line.
    let is_alive = |pid: &i32| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty());
    let others = numbered_entries("/proc").filter(|pid| *pid != 1 && group(pid) != own && is_alive(pid));
    others.filter_map(Pid::from_raw).filter_map(Process::of).collect()
}

/// Returns the number of processes that have got it.
fn signal(all: impl IntoIterator<Item = Process>, number: i32) -> io::Result<Value> {
    let (signal, mut count) = (Signal::from_named_raw(number).ok_or(io::ErrorKind::InvalidInput)?, 0);
    for process in all {
        match kill_process(process.pid, signal) {
            Ok(()) => count += 1,
            Err(rustix::io::Errno::SRCH) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(json!(count))
}

fn new_lines(root: &Path, offsets: &mut BTreeMap<PathBuf, u64>) -> io::Result<Vec<(PathBuf, String)>> {
    let list = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut all = Vec::new();
    for path in Vec::from_iter(list(root)).iter().flat_map(|folder| list(folder)) {
        let (mut file, mut bytes, offset) =
            (fs::File::open(&path)?, Vec::new(), offsets.entry(path.clone()).or_default());
        file.seek(io::SeekFrom::Start(*offset)).and_then(|_| file.read_to_end(&mut bytes))?;
        bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1));
        *offset += bytes.len() as u64;
        if !bytes.is_empty() {
            all.push((
                path.strip_prefix(root).unwrap_or(&path).to_owned(),
                String::from_utf8_lossy(&bytes).into_owned(),
            ));
        }
    }
    Ok(all)
}
