//! Executes checks and test commands: where the clients run, or inside a container.

use std::{
    fs::{self, File, Permissions},
    io::{self, Write as _},
    ops::Range,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use loadgen_client::Leaders;
use loadgen_cluster::{
    Cluster, DriverError,
    exec::{Exec, Host, Invocation, Sink, Stream},
    launch::{Launch, dismiss},
    sdk,
};
use loadgen_record::properties::{Ending, Execution, Source};
use loadgen_scenario::{
    UserSystem,
    client::Route,
    secrets::Secrets,
    template::{Template, render_command},
};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    sync::watch,
    task::spawn_blocking,
    time::{sleep, timeout},
};

use super::{
    collector::Collector,
    ledger::{Ledger, Origin, redact, tail},
};

/// How much of the output of an execution is kept, bytes.
const MAX_OUTPUT: usize = 32 << 10;
/// How much of that is in reports.
const MAX_QUOTED: usize = 800;
/// The size at which the log takes no more output of successes. Failures get as much again.
const MAX_LOG: u64 = 8 << 20;
/// How long the end of a command's processes is waited for.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Becomes true when something is to end.
pub(super) type Signal = watch::Receiver<bool>;

pub(super) async fn raised(signal: &Signal) {
    if signal.clone().wait_for(|is_raised| *is_raised).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Waits, and returns whether the signal is still not raised.
pub(super) async fn pause(time: Duration, signal: &Signal) -> bool {
    timeout(time, raised(signal)).await.is_err()
}

/// What a job runs.
#[derive(Debug, Clone)]
pub(super) enum Program {
    Words(Vec<Template>),
    /// An executable, whose name is no template.
    File(PathBuf),
}

/// A check, or a command of the workload.
#[derive(Debug, Clone)]
pub(super) struct Job {
    pub(super) source: Source,
    pub(super) name: String,
    pub(super) program: Program,
    pub(super) env: Vec<(String, Template)>,
    /// `None` for this machine.
    pub(super) host: Option<Host>,
}

/// A running system, as far as commands need to know it.
pub(crate) struct Site {
    pub(crate) system: UserSystem,
    pub(crate) cluster: Arc<dyn Cluster>,
    /// The placeholders of each node.
    pub(crate) nodes: Vec<Value>,
    pub(crate) leaders: Option<Arc<Leaders>>,
    /// The network namespace of the clients, if the nodes are isolated.
    pub(crate) namespace: Option<String>,
    /// The executable that supervises commands.
    pub(crate) program: PathBuf,
    /// The run directory.
    pub(crate) folder: PathBuf,
}

impl Site {
    pub(super) fn hosts(&self) -> Vec<Host> {
        self.cluster.exec().map(Exec::hosts).unwrap_or_default()
    }

    /// The container that `key` of the scenario names.
    pub(super) fn host(&self, key: &str, name: Option<&String>) -> Result<Option<Host>, DriverError> {
        let Some(name) = name else { return Ok(None) };
        let hosts = self.hosts();
        let by_service = hosts.iter().find(|host| host.service.as_ref() == Some(name));
        if let Some(host) = by_service.or_else(|| hosts.iter().find(|host| host.label == *name)) {
            return Ok(Some(host.clone()));
        }
        let known =
            Vec::from_iter(hosts.into_iter().map(|host| host.service.unwrap_or(host.label))).join(", ");
        Err(DriverError::new(match &*known {
            "" => format!(
                "{key}: the run has no containers; without this key, the command runs on this machine"
            ),
            _ => format!("{key}: there is no service {name:?}; expected one of {known}"),
        }))
    }

    /// The placeholders: those of the first node, or of the leader if the load goes there.
    pub(super) fn context(&self) -> Value {
        let leader = self.leaders.as_ref().map(|leaders| leaders.leader().unwrap_or_default());
        let node = leader.filter(|_| self.system.client.route == Route::Leader).unwrap_or_default();
        let mut context = self.system.action_context(&self.nodes, node, leader);
        context["run"] = loadgen_client::run_id(&self.folder.join("nodes")).into();
        context
    }

    /// Fills in the templates of a job.
    pub(super) fn launch(&self, job: &Job) -> Result<Launch, DriverError> {
        let context = self.context();
        let folder = job.host.is_none().then_some(&*self.system.folder);
        let words = match &job.program {
            Program::Words(words) => render_command(words, &context, folder).map_err(DriverError::new)?,
            Program::File(path) => vec![path.to_string_lossy().into_owned()],
        };
        if words.is_empty() {
            return Err(DriverError::new(format!("the command of {} is empty", job.name)));
        }
        let launch = self.system.launch(&[], &job.env, &context).map_err(DriverError::new)?;
        Ok(Launch { commands: vec![words], namespace: self.namespace.clone(), is_job: true, ..launch })
    }
}

/// The start of standard output, and the end of both outputs. Each has more than is used, so that no secret is cut in
/// two before it is found.
#[derive(Default)]
struct Captured {
    stdout: Vec<u8>,
    both: Vec<u8>,
}

impl Captured {
    fn push(&mut self, stream: Stream, bytes: &[u8]) {
        if stream == Stream::Out && self.stdout.len() < 2 * MAX_OUTPUT {
            self.stdout.extend_from_slice(bytes);
        }
        self.both.extend_from_slice(bytes);
        if self.both.len() > 4 * MAX_OUTPUT {
            self.both.drain(..self.both.len() - 2 * MAX_OUTPUT);
        }
    }
}

fn text(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    Vec::from_iter(text.lines().filter(|line| !sdk::is_notice(line))).join("\n").trim().to_owned()
}

/// An exit code, or why the command was killed.
type Exit = Result<i32, Ending>;

/// Executes jobs, and collects their assertions.
pub(super) struct Runner {
    pub(super) site: Site,
    pub(super) collector: Arc<Collector>,
    pub(super) secrets: Secrets,
    pub(super) invocations: AtomicU64,
    /// When each execution of a check began and ended, on the collector's clock.
    pub(super) checking: Mutex<Vec<Range<f64>>>,
}

impl Runner {
    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.collector.ledger.lock()
    }

    /// Executes a job once. Also returns its standard output, which is not redacted.
    pub(super) async fn run(
        &self,
        job: &Job,
        input: &[u8],
        limit: Duration,
        kill: &Signal,
    ) -> (Execution, String) {
        let id = self.invocations.fetch_add(1, Ordering::Relaxed);
        let parent = self.collector.root.join(job.host.as_ref().map_or("a command", |host| &host.label));
        let folder = parent.join(id.to_string());
        let captured = Mutex::new(Captured::default());
        let sink = |stream, bytes: &[u8]| captured.lock().push(stream, bytes);
        let from_s = self.collector.now_s();
        let check = (job.source == Source::Check).then(|| self.begin_check(limit));
        let exit = async {
            let mut launch = self.site.launch(job)?;
            let collects = self.open(job, folder.clone()).await.map_err(DriverError::new)?;
            let seen =
                if job.host.is_some() { Path::new(sdk::MOUNT).join(id.to_string()) } else { folder.clone() };
            launch.env.extend(sdk::env(&seen, sdk::LOCAL).into_iter().filter(|_| collects));
            self.execute(job, (id, &launch), input, &sink, (limit, kill)).await
        };
        let exit = Box::pin(exit).await.unwrap_or_else(|error: DriverError| {
            sink(Stream::Err, error.to_string().as_bytes());
            Err(Ending::Error)
        });
        if let Some(place) = check {
            self.checking.lock()[place].end = self.collector.now_s();
        }
        let mut execution = Execution {
            source: job.source,
            name: job.name.clone(),
            from_s,
            to_s: self.collector.now_s(),
            ending: exit
                .map_or_else(|ending| ending, |code| if code == 0 { Ending::Ok } else { Ending::Failed }),
            code: exit.ok(),
            output: String::new(),
        };
        let Captured { stdout, both } = captured.into_inner();
        let (collector, secrets, run) =
            (self.collector.clone(), self.secrets.clone(), self.site.folder.clone());
        blocking(move || {
            collector.close(&folder, !matches!(exit, Ok(..128)));
            let output = tail(&redact(&secrets, &text(&both)), MAX_OUTPUT);
            if let Err(error) = log(&run, &execution, &output) {
                tracing::warn!(%error, "the output of a command was not kept");
            }
            let has_failed = (execution.source, execution.ending) == (Source::Command, Ending::Failed);
            let cause = has_failed.then(|| super::cause::find(&output, MAX_QUOTED)).flatten();
            execution.output = cause.unwrap_or_else(|| tail(&output, MAX_QUOTED));
            (execution, text(&stdout))
        })
        .await
    }

    /// Executes a job with further words, and passes its output on. Nothing is recorded.
    pub(super) async fn stream(
        &self,
        job: &Job,
        words: &[String],
        input: &[u8],
        sink: Sink<'_>,
        (limit, kill): (Duration, &Signal),
        makes_calls: bool,
    ) -> Result<i32, DriverError> {
        let (id, mut launch) = (self.invocations.fetch_add(1, Ordering::Relaxed), self.site.launch(job)?);
        launch.commands[0].extend_from_slice(words);
        let check = makes_calls.then(|| self.begin_check(limit));
        let exit = Box::pin(self.execute(job, (id, &launch), input, sink, (limit, kill))).await;
        if let Some(place) = check {
            self.checking.lock()[place].end = self.collector.now_s();
        }
        exit?.map_err(|ending| match ending {
            Ending::TimedOut => {
                DriverError::new(format!("the client of {} did not end within {limit:?}", job.name))
            }
            _ => DriverError::new(format!("the client of {} was killed", job.name)),
        })
    }

    /// Returns the place of its time span.
    fn begin_check(&self, limit: Duration) -> usize {
        let (from_s, mut checking) = (self.collector.now_s(), self.checking.lock());
        checking.push(from_s..from_s + limit.as_secs_f64());
        checking.len() - 1
    }

    async fn execute(
        &self,
        job: &Job,
        (id, launch): (u64, &Launch),
        input: &[u8],
        sink: Sink<'_>,
        (limit, kill): (Duration, &Signal),
    ) -> Result<Exit, DriverError> {
        let cut = async {
            tokio::select! {
                () = sleep(limit) => Ending::TimedOut,
                () = raised(kill) => Ending::Stopped,
            }
        };
        match job.host.as_ref().zip(self.site.cluster.exec()) {
            Some((host, exec)) => {
                let invocation = Invocation { id, words: &launch.commands[0], env: &launch.env, input };
                in_container(exec, host, invocation, sink, cut).await
            }
            None => here(launch, &self.site.program, input, sink, cut).await.map_err(DriverError::new),
        }
    }

    /// Creates the folder for the assertions of an execution, unless these are not collected.
    async fn open(&self, job: &Job, folder: PathBuf) -> io::Result<bool> {
        let (collector, is_inside) = (self.collector.clone(), job.host.is_some());
        if !self.site.system.collects_assertions {
            return Ok(false);
        }
        let origin = Origin { node: None, name: Some(job.name.clone()) };
        blocking(move || {
            if is_inside {
                fs::create_dir(&folder)?;
                // The container could replace it with a link.
                let flags = rustix::fs::OFlags::DIRECTORY
                    | rustix::fs::OFlags::NOFOLLOW
                    | rustix::fs::OFlags::CLOEXEC;
                File::from(rustix::fs::open(&folder, flags, rustix::fs::Mode::empty())?)
                    .set_permissions(Permissions::from_mode(0o777))?;
            } else {
                fs::create_dir_all(&folder)?;
            }
            collector.watch(folder, origin);
            Ok(true)
        })
        .await
    }
}

/// The task of the run also injects faults, so it must not wait for the disk.
pub(super) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    spawn_blocking(work).await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

fn log(run: &Path, execution: &Execution, output: &str) -> io::Result<()> {
    fs::create_dir_all(run.join("commands"))?;
    let mut log = File::options().create(true).append(true).open(run.join("commands/output.txt"))?;
    let limit = if execution.ending == Ending::Ok { MAX_LOG } else { 2 * MAX_LOG };
    if output.is_empty() || log.metadata()?.len() > limit {
        return Ok(());
    }
    let now = humantime::format_rfc3339_millis(std::time::SystemTime::now());
    let result = execution.code.map_or_else(|| execution.result(), |code| format!("exit code {code}"));
    log.write_all(format!("== {now} {:?}: {result}\n{output}\n", execution.name).as_bytes())
}

async fn in_container(
    exec: &dyn Exec,
    host: &Host,
    invocation: Invocation<'_>,
    sink: Sink<'_>,
    cut: impl Future<Output = Ending>,
) -> Result<Exit, DriverError> {
    let ending = tokio::select! {
        code = exec.run(host.id, invocation, sink) => return code.map(Ok),
        ending = cut => ending,
    };
    // A command that goes on may disturb what follows, so that is no clean end.
    let aborted = timeout(KILL_TIMEOUT, exec.abort(host.id, invocation.id)).await;
    aborted.unwrap_or_else(|_| {
        Err(DriverError::new(format!("cannot kill the command in {} in time", host.label)))
    })?;
    Ok(Err(ending))
}

async fn here(
    launch: &Launch,
    program: &Path,
    input: &[u8],
    sink: Sink<'_>,
    cut: impl Future<Output = Ending>,
) -> io::Result<Exit> {
    let mut supervisor = launch.spawn(program, [Stdio::piped(), Stdio::piped(), Stdio::piped()])?;
    let child = &mut supervisor.0;
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let writing = async {
        // A command need not read its input.
        stdin?.write_all(input).await.ok()
    };
    let running = async {
        tokio::join!(writing, drain(stdout, Stream::Out, sink), drain(stderr, Stream::Err, sink));
        child.wait().await
    };
    let ending = tokio::select! {
        status = running => return Ok(status?.code().ok_or(Ending::Error)),
        ending = cut => ending,
    };
    dismiss(child);
    // A process may hang in a faulty disk.
    let _ = timeout(KILL_TIMEOUT, child.wait()).await;
    Ok(Err(ending))
}

async fn drain(output: Option<impl AsyncRead + Unpin>, stream: Stream, sink: Sink<'_>) {
    let Some(mut output) = output else { return };
    let mut buffer = vec![0; 16 << 10];
    while let Ok(length @ 1..) = output.read(&mut buffer).await {
        sink(stream, &buffer[..length]);
    }
}
