//! Client programs: one JSON line in for each operation, and one line out.

use std::{collections::HashMap, fs::File, io, path::PathBuf, process::Stdio, sync::Arc, time::Duration};

use futures_util::StreamExt as _;
use loadgen_cluster::launch::{Launch, Supervisor};
use loadgen_scenario::custom::Answer;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    io::AsyncWriteExt as _,
    sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot},
    time::{Instant, timeout, timeout_at},
};
use tokio_util::codec::{FramedRead, LinesCodec};

use super::{Answered, ClientOptions, Defect, MAX_ANSWER, Op, log_of, note, shown};

/// A process that has not answered yet may still be starting for this long.
const START: Duration = Duration::from_secs(15);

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
    r#type: Answer,
    #[serde(default)]
    value: Value,
    #[serde(default)]
    error: Value,
}

/// The client processes of one node.
pub(super) struct Pool {
    node: usize,
    launch: Launch,
    options: ClientOptions,
    defect: Defect,
    /// Has a permit for each further operation that the processes can take.
    room: Arc<Semaphore>,
    processes: Mutex<Vec<Arc<Process>>>,
}

/// A process, as far as operations and its task share it.
struct Process {
    state: Mutex<State>,
    /// Tells its task that there is input.
    wake: Notify,
    /// Tells its task to end it.
    dismiss: Notify,
    started: Instant,
}

#[derive(Default)]
struct State {
    /// The lines that have not been written yet.
    input: Vec<u8>,
    pending: HashMap<u64, oneshot::Sender<Answered>>,
    last_id: u64,
    last_answer: Option<Instant>,
    is_over: bool,
}

impl Pool {
    /// Starts `processes`, each of which takes `in_flight` operations at a time.
    pub(super) fn start(
        node: usize,
        launch: Launch,
        (processes, in_flight): (u32, u32),
        options: &ClientOptions,
        defect: Defect,
    ) -> Self {
        let room = Arc::new(Semaphore::new(processes as usize * in_flight as usize));
        let pool = Self { node, launch, options: options.clone(), defect, room, processes: Mutex::default() };
        *pool.processes.lock() = (0..processes).map(|_| pool.spawn()).collect();
        pool
    }

    pub(super) fn processes(&self) -> usize {
        self.processes.lock().len()
    }

    fn spawn(&self) -> Arc<Process> {
        let (wake, dismiss) = (Notify::new(), Notify::new());
        let process = Arc::new(Process { state: Mutex::default(), wake, dismiss, started: Instant::now() });
        let log = log_of(&self.options.folder, self.node);
        let child = File::options().create(true).append(true).open(&log).and_then(|log| {
            self.launch.spawn(&self.options.program, [Stdio::piped(), Stdio::piped(), log.into()])
        });
        tokio::spawn(process.clone().serve(child, log, self.defect.clone(), !self.options.is_for_load));
        process
    }

    pub(super) async fn ask(&self, op: &Op, deadline: Instant) -> Answered {
        let Ok(Ok(permit)) = timeout_at(deadline, self.room.clone().acquire_owned()).await else {
            return Answered::error(
                Answer::Fail,
                "not sent: the client was busy; see client.processes and client.in_flight",
            );
        };
        let (sender, mut answer) = oneshot::channel();
        let (process, id) = self.send(op, sender);
        let sent = Instant::now();
        let mut answered = match timeout_at(deadline, &mut answer).await {
            Ok(answered) => {
                answered.unwrap_or_else(|_| Answered::error(Answer::Info, "the client was ended"))
            }
            Err(_) => {
                tokio::spawn(watch(self.options.timeout, process, id, sent, answer, permit));
                Answered::error(Answer::Info, "no answer in time")
            }
        };
        if !self.options.is_for_load {
            let mut line = Vec::new();
            write_line(&mut line, id, op);
            answered.transcript.insert(0, format!("→ {}", String::from_utf8_lossy(line.trim_ascii_end())));
        }
        answered
    }

    /// Gives an operation to the process that has the fewest, and replaces that if it has ended.
    fn send(&self, op: &Op, answer: oneshot::Sender<Answered>) -> (Arc<Process>, u64) {
        let mut processes = self.processes.lock();
        let load = |process: &&mut Arc<Process>| {
            let state = process.state.lock();
            (state.pending.len(), state.is_over)
        };
        let process = processes.iter_mut().min_by_key(load).expect("a scenario has at least one");
        loop {
            let mut state = process.state.lock();
            if !state.is_over {
                state.last_id += 1;
                let id = state.last_id;
                // Otherwise, its task has been told, and writes these lines together.
                if state.input.is_empty() {
                    process.wake.notify_one();
                }
                write_line(&mut state.input, id, op);
                state.pending.insert(id, answer);
                return (process.clone(), id);
            }
            drop(state);
            *process = self.spawn();
        }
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

/// Keeps the place of an operation that is overdue, and ends its process if that hangs.
async fn watch(
    limit: Duration,
    process: Arc<Process>,
    id: u64,
    sent: Instant,
    answer: oneshot::Receiver<Answered>,
    _place: OwnedSemaphorePermit,
) {
    let is_new = process.state.lock().last_answer.is_none();
    let until = (sent + limit).max(if is_new { process.started + START } else { sent });
    if timeout_at(until, answer).await.is_err() {
        let mut state = process.state.lock();
        state.pending.remove(&id);
        if state.last_answer.is_none_or(|last| last <= sent) {
            state.is_over = true;
            process.dismiss.notify_one();
        }
    }
}

impl Process {
    /// Passes lines on until the process ends or has to. Its operations then end as `info`.
    async fn serve(
        self: Arc<Self>,
        child: io::Result<Supervisor>,
        log: PathBuf,
        defect: Defect,
        keeps_lines: bool,
    ) {
        let last = match child {
            Ok(mut child) => tokio::select! {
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
                        Answered { has_crashed: true, ..Answered::error(Answer::Info, "the client exited") }
                    }
                    Err(malformed) => defect.report(malformed),
                },
            },
            Err(error) => defect.report(format!("the client does not start: {}: {error}", log.display())),
        };
        let mut state = self.state.lock();
        state.is_over = true;
        for (_, waiting) in state.pending.drain() {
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
        if line.is_empty() {
            return Ok(());
        }
        let Response { id, r#type, value, error } =
            serde_json::from_str(line).map_err(|error| error.to_string())?;
        let error = match error {
            Value::Null => None,
            Value::String(text) => Some(text),
            other => Some(other.to_string()),
        };
        let mut answered = Answered::new(r#type, value, error);
        answered.transcript.extend(keeps_lines.then(|| format!("← {}", shown(line))));
        let mut state = self.state.lock();
        if !(1..=state.last_id).contains(&id) {
            return Err(format!("no operation has the id {id}"));
        }
        state.last_answer = Some(Instant::now());
        // Its operation may have been given up.
        let _ = state.pending.remove(&id).map(|waiting| waiting.send(answered));
        Ok(())
    }
}
