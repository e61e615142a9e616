//! Client programs: one JSON line in for each operation, and one line out.

use std::{
    collections::HashMap,
    io,
    path::PathBuf,
    process::Stdio,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt as _, future::join_all};
use loadgen_cluster::{
    launch::{Launch, Supervisor},
    log::Log,
    sdk,
};
use loadgen_scenario::{UserSystem, workload::Answer};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot},
    time::{Instant, timeout, timeout_at},
};
use tokio_util::codec::{FramedRead, LinesCodec};

use super::{
    Answered, ClientOptions, Defect, MAX_ANSWER, Op, log_of, note, shown,
    violations::{Violations, folder_of},
};

/// A replacement that takes this much longer to start than expected hangs.
const START_MARGIN: Duration = Duration::from_secs(15);

#[derive(Serialize)]
struct Request<'a> {
    id: u64,
    f: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<u32>,
    value: &'a Value,
}

#[derive(Deserialize)]
struct Response {
    id: u64,
    r#type: Type,
    #[serde(default)]
    message: Value,
    #[serde(default)]
    value: Value,
    #[serde(default)]
    error: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Type {
    Ok,
    Fail,
    Info,
    Violation,
}

/// The client processes of one node.
pub(super) struct Pool {
    node: usize,
    launch: Launch,
    /// The standard error of its processes.
    log: Result<Arc<Log>, String>,
    /// The folder for their assertions.
    assertions: Option<PathBuf>,
    violations: Arc<Violations>,
    options: ClientOptions,
    defect: Defect,
    /// Has a permit for each further operation that the processes can take.
    room: Arc<Semaphore>,
    processes: Mutex<Vec<Arc<Process>>>,
    in_flight: usize,
    /// How long the first processes may take to start.
    start_timeout: Duration,
    /// How long they took.
    start_time: OnceLock<Duration>,
    /// What a replacement has to answer before it gets other operations.
    warm_up: OnceLock<Op>,
}

/// A process, as far as operations and its task share it.
struct Process {
    /// See [`Answered::client`].
    id: u64,
    state: Mutex<State>,
    /// Tells its task that there is input.
    wake: Notify,
    /// Tells its task to end it.
    dismiss: Notify,
    started: Instant,
    violations: Arc<Violations>,
}

#[derive(Default)]
struct State {
    /// The lines that have not been written yet.
    input: Vec<u8>,
    pending: HashMap<u64, (&'static str, oneshot::Sender<Answered>)>,
    last_id: u64,
    last_answer: Option<Instant>,
    is_over: bool,
    /// While it warms up, the permits that no other process has room for.
    warming: Option<Vec<OwnedSemaphorePermit>>,
}

/// An operation that a process was given.
struct Sent {
    process: Arc<Process>,
    id: u64,
    at: Instant,
    answer: oneshot::Receiver<Answered>,
}

impl Pool {
    /// Starts `processes`, each of which takes `in_flight` operations at a time.
    pub(super) fn start(
        node: usize,
        launch: Launch,
        (processes, in_flight): (u32, u32),
        system: &UserSystem,
        options: &ClientOptions,
        defect: Defect,
    ) -> Self {
        let room = Arc::new(Semaphore::new(processes as usize * in_flight as usize));
        let pool = Self {
            log: Log::open(&log_of(&options.folder, node), system.mask())
                .map(Arc::new)
                .map_err(|error| error.to_string()),
            node,
            launch,
            options: options.clone(),
            defect,
            room,
            processes: Mutex::default(),
            in_flight: in_flight as usize,
            violations: Arc::new(Violations::new(&options.folder, node, system.secrets())),
            start_timeout: system.client.timeouts.setup,
            assertions: system.collects_assertions.then(|| folder_of(&options.folder, node)),
            start_time: OnceLock::new(),
            warm_up: OnceLock::new(),
        };
        *pool.processes.lock() = (0..processes).map(|_| pool.spawn()).collect();
        pool
    }

    /// See [`SystemClient::warm_up`](super::SystemClient::warm_up).
    pub(super) async fn warm_up(&self, op: &Op, deadline: Instant) {
        let began = Instant::now();
        let sent: Vec<_> = self.processes.lock().iter().map(|process| process.send(op)).collect();
        join_all(sent.into_iter().map(|sent| sent.watch(deadline))).await;
        self.start_time.get_or_init(|| began.elapsed());
        // During the load, it would take a message without a record.
        if op.f != "dequeue" {
            self.warm_up.get_or_init(|| op.clone());
        }
    }

    /// Until when a replacement is expected to be starting. Under load, that takes longer than at first.
    fn starting_until(&self, process: &Process) -> Option<Instant> {
        self.start_time.get().map(|time| process.started + 2 * *time)
    }

    /// From when a process that has not answered this operation hangs.
    fn hangs_at(&self, Sent { process, at, .. }: &Sent) -> Instant {
        let overdue = *at + self.options.timeout;
        if process.state.lock().last_answer.is_some() {
            return overdue;
        }
        // Half of the time is left for a second attempt.
        let first = process.started + self.start_timeout / 2;
        overdue.max(self.starting_until(process).map_or(first, |until| until + START_MARGIN))
    }

    fn spawn_replacement(&self) -> Arc<Process> {
        let process = self.spawn();
        if let Some(op) = self.warm_up.get() {
            process.state.lock().warming = Some(Vec::new());
            let sent = process.send(op);
            let deadline = self.hangs_at(&sent);
            let process = process.clone();
            tokio::spawn(async move {
                sent.watch(deadline).await;
                process.state.lock().warming = None;
            });
        }
        process
    }

    fn spawn(&self) -> Arc<Process> {
        static SPAWNED: AtomicU64 = AtomicU64::new(0);
        let id = (u64::from(std::process::id()) << 32) + SPAWNED.fetch_add(1, Ordering::Relaxed);
        let process = Arc::new(Process {
            id,
            state: Mutex::default(),
            wake: Notify::new(),
            dismiss: Notify::new(),
            started: Instant::now(),
            violations: self.violations.clone(),
        });
        let log = log_of(&self.options.folder, self.node);
        let child = self.log.clone().map_err(io::Error::other).and_then(|log| {
            let mut launch = self.launch.clone();
            if let Some(folder) = &self.assertions {
                std::fs::create_dir_all(folder)?;
                launch.env.extend(sdk::env(folder, &format!("sdk-{id}.jsonl")));
            }
            Ok((launch.spawn(&self.options.program, [Stdio::piped(), Stdio::piped(), log.stdio()?])?, log))
        });
        tokio::spawn(process.clone().serve(child, log, self.defect.clone(), !self.options.is_for_load));
        process
    }

    pub(super) async fn ask(&self, op: &Op, deadline: Instant) -> Answered {
        let (mut sent, permit) = match self.send(op, deadline).await {
            Ok(sent) => sent,
            Err(reason) => return Answered::error(Answer::Fail, format_args!("not sent: {reason}")),
        };
        let id = sent.id;
        let client = sent.process.id;
        let mut answered = match timeout_at(deadline, &mut sent.answer).await {
            Ok(answered) => {
                let answered =
                    answered.unwrap_or_else(|_| Answered::error(Answer::Info, "the client was ended"));
                if answered.answer == Answer::Ok {
                    self.start_time.get_or_init(|| sent.process.started.elapsed());
                }
                answered
            }
            Err(_) => {
                let deadline = self.hangs_at(&sent);
                tokio::spawn(async move {
                    sent.watch(deadline).await;
                    drop(permit);
                });
                Answered::error(Answer::Info, "no answer in time")
            }
        };
        answered.client = Some(client);
        if !self.options.is_for_load {
            let mut line = Vec::new();
            write_line(&mut line, id, op);
            answered.is_silent = answered.transcript.is_empty();
            answered.transcript.insert(0, format!("→ {}", String::from_utf8_lossy(line.trim_ascii_end())));
        }
        answered
    }

    /// Replaces the processes that have ended, and gives an operation to the started one that has the fewest.
    async fn send(&self, op: &Op, deadline: Instant) -> Result<(Sent, OwnedSemaphorePermit), &'static str> {
        while let Ok(Ok(permit)) = timeout_at(deadline, self.room.clone().acquire_owned()).await {
            let mut processes = self.processes.lock();
            for process in processes.iter_mut().filter(|process| process.state.lock().is_over) {
                *process = self.spawn_replacement();
            }
            let started = processes.iter().filter_map(|process| {
                let state = process.state.lock();
                state.warming.is_none().then_some((state.pending.len(), process))
            });
            let is_starting = |process: &Arc<Process>| self.starting_until(process) > Some(Instant::now());
            let warming = processes.iter().find(|process| process.state.lock().warming.is_some());
            match started.min_by_key(|(pending, _)| *pending) {
                Some((pending, process)) if pending < self.in_flight || warming.is_none() => {
                    return Ok((process.send(op), permit));
                }
                // Waiting would count their start as latency. Any later wait is for the node.
                None if processes.iter().all(is_starting) => {
                    return Err("all client processes were restarting; see client.processes");
                }
                _ => {}
            }
            if let Some(process) = warming
                && let Some(permits) = &mut process.state.lock().warming
            {
                permits.push(permit);
            }
        }
        Err("the client was busy; see client.processes and client.in_flight")
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.processes.get_mut().iter().for_each(|process| process.dismiss.notify_one());
    }
}

fn write_line(lines: &mut Vec<u8>, id: u64, Op { f, key, value }: &Op) {
    serde_json::to_writer(&mut *lines, &Request { id, f, key: *key, value })
        .expect("JSON can be written as JSON");
    lines.push(b'\n');
}

impl Sent {
    /// Waits for the answer, and ends the process if it has answered nothing by the deadline.
    async fn watch(self, deadline: Instant) {
        if timeout_at(deadline, self.answer).await.is_err() {
            let mut state = self.process.state.lock();
            state.pending.remove(&self.id);
            if state.last_answer.is_none_or(|last| last <= self.at) {
                state.is_over = true;
                self.process.dismiss.notify_one();
            }
        }
    }
}

impl Process {
    fn send(self: &Arc<Self>, op: &Op) -> Sent {
        let (sender, answer) = oneshot::channel();
        let mut state = self.state.lock();
        state.last_id += 1;
        let id = state.last_id;
        if !state.is_over {
            // Otherwise, its task has been told, and writes these lines together.
            if state.input.is_empty() {
                self.wake.notify_one();
            }
            write_line(&mut state.input, id, op);
            state.pending.insert(id, (op.f, sender));
        }
        Sent { process: self.clone(), id, at: Instant::now(), answer }
    }

    /// Passes lines on until the process ends or has to. Its operations then end as `info`.
    async fn serve(
        self: Arc<Self>,
        child: io::Result<(Supervisor, Arc<Log>)>,
        log: PathBuf,
        defect: Defect,
        keeps_lines: bool,
    ) {
        let last = match child {
            Ok((mut child, errors)) => tokio::select! {
                () = self.dismiss.notified() => {
                    if self.state.lock().is_over {
                        note(&log, "a client process has not answered in time, and is replaced");
                    }
                    Answered::error(Answer::Info, "the client hung, and was replaced")
                }
                ended = self.talk(&mut child, keeps_lines) => match ended {
                    Ok(()) => {
                        // Its log is complete once it has ended.
                        let _ = timeout(Duration::from_secs(1), child.0.wait()).await;
                        errors.flush();
                        Answered { has_crashed: true, ..Answered::error(Answer::Info, "the client exited") }
                    }
                    Err(malformed) => defect.report(malformed),
                },
            },
            Err(error) => defect.report(format!("the client does not start: {}: {error}", log.display())),
        };
        let mut state = self.state.lock();
        state.is_over = true;
        for (_, (_, waiting)) in state.pending.drain() {
            // Its operation may have been given up.
            let _ = waiting.send(last.clone());
        }
    }

    /// Returns when the process closes its output. The error describes a malformed line.
    async fn talk(&self, child: &mut Supervisor, keeps_lines: bool) -> Result<(), String> {
        let (Some(mut input), Some(output)) = (child.0.stdin.take(), child.0.stdout.take()) else {
            return Ok(());
        };
        let writing = async {
            let mut lines = Vec::new();
            loop {
                self.wake.notified().await;
                lines.clear();
                std::mem::swap(&mut lines, &mut self.state.lock().input);
                // If it has ended, its last lines are still to be read.
                let _ = input.write_all(&lines).await;
            }
        };
        let reading = async {
            let mut lines =
                FramedRead::with_capacity(output, LinesCodec::new_with_max_length(MAX_ANSWER), 1 << 16);
            while let Some(line) = lines.next().await {
                let line =
                    line.map_err(|error| format!("the output of the client cannot be read: {error}"))?;
                self.take(line.trim_start_matches('\u{feff}').trim(), keeps_lines).map_err(|reason| {
                    format!(
                        "the client has answered `{}`: {reason}; expected a line such as \
                         {{\"id\": 1, \"type\": \"ok\", \"value\": 3}}, and logs on standard error",
                        shown(&line)
                    )
                })?;
            }
            Ok(())
        };
        tokio::select! {
            never = writing => never,
            read = reading => read,
        }
    }

    fn take(&self, line: &str, keeps_lines: bool) -> Result<(), String> {
        if line.is_empty() || sdk::is_notice(line) {
            return Ok(());
        }
        let Response { id, r#type, message, value, error } =
            serde_json::from_str(line).map_err(|error| error.to_string())?;
        let is_violation = r#type == Type::Violation;
        let error = match if is_violation && !message.is_null() { message } else { error } {
            // Typed languages write the zero value of a field that is not set.
            Value::Null | Value::Bool(false) => None,
            Value::String(text) => Some(text).filter(|text| !text.trim().is_empty()),
            zero if ["0", "[]", "{}"].contains(&zero.to_string().as_str()) => None,
            other => Some(other.to_string()),
        };
        let (answer, error) = match r#type {
            Type::Ok => (Answer::Ok, error),
            Type::Fail => (Answer::Fail, error),
            Type::Info => (Answer::Info, error),
            Type::Violation => (Answer::Info, error.or_else(|| Some(line.to_owned()))),
        };
        let mut answered = Answered::new(answer, value, error);
        answered.transcript.extend(keeps_lines.then(|| format!("← {}", shown(line))));
        let mut state = self.state.lock();
        if !(1..=state.last_id).contains(&id) {
            return Err(format!("no operation has the id {id}"));
        }
        state.last_answer = Some(Instant::now());
        if let Some(message) = answered.error.as_ref().filter(|_| is_violation) {
            let f = state.pending.get(&id).map_or("an operation that timed out", |(f, _)| f);
            self.violations.report(f, message).map_err(|error| format!("it cannot be recorded: {error}"))?;
        }
        // Its operation may have been given up.
        if let Some((_, waiting)) = state.pending.remove(&id) {
            let _ = waiting.send(answered);
        }
        Ok(())
    }
}
