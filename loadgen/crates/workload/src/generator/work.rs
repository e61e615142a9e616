//! A generator's work, from its task to its history.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::future::select_all;
use loadgen_cluster::{access::Routed, pool::Part};
use loadgen_photos::Photos;
use loadgen_record::{
    Counted, HistoryRecord, LatencyLog, RecordError, file,
    tasks::{self, TaskCount},
};
use loadgen_scenario::{Arrival, BuiltInServer, Images, Load, OperationKind, OutcomeKind, Scenario, System};
use parking_lot::Mutex;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};
use veil_client::Client;
use veil_env::{executor, network::Network};
use veil_types::NodeId;

use super::{
    CONNECTIONS, GenerateError, Report, Task,
    clients::Clients,
    clock::instant_of,
    closed::take_turns,
    feedback::{Admission, Feedback},
    fire::fire,
    flows::{Flows, Times},
    recorder::{Counters, Recorder},
    setup,
    target::LoadTarget,
    timer::Timer,
};
use crate::{AnyOperation, Operation as _, Operations, Plan, Scheduled, WorkloadState, population, seal};

/// In a closed loop, how long a user waits after an operation that was not answered. Otherwise, operations that fail
/// immediately would be sent in a tight loop.
const PAUSE: Duration = Duration::from_millis(10);

/// The orders to a generator at work, and the channel for its reports.
pub(super) struct Signals {
    /// When the first stage begins, on the machine's clock.
    pub start: oneshot::Receiver<u64>,
    /// Whether to begin no further operation.
    pub stop: watch::Receiver<bool>,
    /// Where the generator sends its reports.
    pub reporter: mpsc::UnboundedSender<Report>,
    pub feedback: Arc<Feedback>,
}

/// Prepares the load, waits for the start, and starts every operation of its part when it is due. Returns how much was
/// recorded.
pub(super) async fn generate(
    task: Task,
    transport: Arc<dyn Network>,
    out: PathBuf,
    counters: Arc<Counters>,
    signals: Signals,
) -> Result<Counted, GenerateError> {
    let (part, latencies) = (task.part, task.latencies);
    let scenario = Scenario::parse(&task.scenario, "scenario")?;
    if scenario.runs_commands() {
        return idle(&scenario.load, &out, latencies, signals).await;
    }
    let Signals { start, stop, reporter, feedback } = signals;
    let load = scenario.load.clone();
    let names = scenario.operation_names();
    let max_operations = scenario.max_operations();
    let drain_timeout = scenario.cluster.convergence().unwrap_or(Load::MIN_SETTLE_TIMEOUT);
    let mut with_flows = None;
    let (users, operations, before) = match scenario.cluster.system {
        System::User(system) => {
            let clients = Clients::connect(&system, &load, &task, &out, feedback.clone()).await?;
            with_flows = (!load.flows.is_empty()).then_some(system);
            (Users::Standard(clients), Operations::standard(&load, scenario.seed, part), Vec::new())
        }
        System::Veil(_) => register(task, scenario, None, transport).await?,
        System::BuiltIn(server) => register(task, scenario, Some(server), transport).await?,
    };
    // The run may be gone. The task that receives orders notices that.
    let tell = |report| drop(reporter.send(report));
    tell(Report::Ready);
    let at_ns = start.await.map_err(|_| GenerateError::Orphaned)?;
    let (start, late) = instant_of(at_ns)?;
    if let Some(late) = late {
        tell(Report::Late { by_ms: late.as_secs_f64() * 1e3 });
    }
    let start = Instant::from_std(start);
    let latencies = if latencies { Some(latency_log(&out, start)?.named(names)) } else { None };
    let before = move || setup::records(before, |at| since(start, at));
    let (recorder, writing) =
        Recorder::create(&out.join(file::HISTORY), load.clone(), names, latencies, before, counters)?;
    let (mut flows, mut writing_flows) = (None, Vec::new());
    if let Some(system) = with_flows {
        let mut create = |name| {
            let (recorder, writing) =
                Recorder::create(&out.join(name), load.clone(), names, None, Vec::new, Arc::default())?;
            writing_flows.push(writing);
            Ok::<_, RecordError>(recorder)
        };
        let recorders = [create(file::FLOWS)?, create(file::FLOW_DURATIONS)?];
        let end = start + load.length();
        let last_answer = end + drain_timeout;
        let last_step = last_answer - load.timeout.min(drain_timeout / 2);
        let times = Times { start, end, timeout: load.timeout, last_step, last_answer };
        let idle = (load.arrival != Arrival::Closed).then(|| part.users(load.clients).collect());
        flows = Some(Arc::new(Flows::new(&system, idle, part, recorders, times)));
    }
    let timer = Timer::new().map_err(GenerateError::Timer)?;
    let defect = match &users {
        Users::Standard(clients) => clients.defect(),
        Users::Directory(..) => watch::Sender::default().subscribe(),
    };
    let generator = Generator {
        max_operations,
        load: Arc::new(load),
        part,
        users: Arc::new(users),
        flows,
        recorder,
        feedback,
        start,
        drain_timeout,
        completed: Arc::default(),
    };
    let (users, completed) = (generator.users.clone(), generator.completed.clone());
    let (halt, halted) = watch::channel(false);
    let halting = async {
        let (mut stop, mut defect) = (stop, defect.clone());
        tokio::select! {
            Ok(_) = stop.wait_for(|stop| *stop) => halt.send_replace(true),
            Ok(_) = defect.wait_for(Option::is_some) => halt.send_replace(true),
            // Load that is not recorded only disturbs the system.
            _ = select_all(writing_flows.iter().chain([&writing]).map(|one| Box::pin(one.failed()))) => halt.send_replace(true),
        };
        std::future::pending::<()>().await;
    };
    let loading = async {
        match generator.load.arrival {
            Arrival::Closed => generator.take_turns(operations, halted).await,
            Arrival::Poisson | Arrival::Constant => generator.begin_all(operations, halted, &timer).await,
        }
    };
    tokio::select! {
        () = loading => {}
        () = halting => {}
    }
    let counted = writing.finish().await?;
    for writing in writing_flows {
        writing.finish().await?;
    }
    if let Users::Standard(clients) = &*users {
        clients.finish(&out)?;
    }
    let completed = std::mem::take(&mut *completed.lock());
    tasks::write(&out, completed.into_iter().map(|((stage, node), tasks)| TaskCount { stage, node, tasks }))?;
    let defect = defect.borrow().clone();
    defect.map_or(Ok(counted), |what| Err(GenerateError::Defect(what)))
}

/// Records an empty history, and waits until the load is over. The run itself executes the workload `commands`.
async fn idle(
    load: &Load,
    out: &Path,
    latencies: bool,
    mut signals: Signals,
) -> Result<Counted, GenerateError> {
    let counted = loadgen_record::HistoryWriter::create(&out.join(file::HISTORY))?.finish()?;
    if latencies {
        latency_log(out, Instant::now())?.finish()?;
    }
    signals.reporter.send(Report::Ready).map_err(|_| GenerateError::Orphaned)?;
    let (start, _) = instant_of(signals.start.await.map_err(|_| GenerateError::Orphaned)?)?;
    let end = Instant::from_std(start) + load.length();
    drop(tokio::time::timeout_at(end, signals.stop.wait_for(|stop| *stop)).await);
    Ok(counted)
}

/// Connects to Veil, or to a system that keeps its directory, and sets up the users of this part.
async fn register(
    task: Task,
    scenario: Scenario,
    server: Option<BuiltInServer>,
    transport: Arc<dyn Network>,
) -> Result<(Users, Operations, Vec<setup::SetUp>), GenerateError> {
    let Task { part, nodes, routes, security, names, registrar, libraries, .. } = task;
    let transport = Arc::new(Routed { network: transport, routes: routes.into_iter().collect() });
    let polling = crate::systems::Polling::of(&scenario);
    let (load, plan, photos) = draw(scenario, part).await?;
    let registrar = registrar.map(|operator| -> Result<Client, GenerateError> {
        let network = security.over(transport.clone(), Some(operator.certificate()?))?;
        Ok(Client::new(network, nodes.clone(), CONNECTIONS)?)
    });
    let registrar = registrar.transpose()?;
    let target = LoadTarget::connect(server, security.over(transport, None)?, nodes, &load, polling).await?;
    let changes_keys = load.sends(OperationKind::Session);
    let state = WorkloadState::new(population(&load), part, names, photos).registered_by(registrar);
    let state = Box::new(state.with_libraries(libraries, changes_keys));
    let before = setup::set_up(&target, &state, plan.set_up, part, load.settle_timeout()).await?;
    Ok((Users::Directory(target, state), plan.load, before))
}

/// Who carries out the operations.
#[expect(clippy::large_enum_variant, reason = "a generator has only one")]
enum Users {
    /// Simulated users of Veil's directory.
    Directory(LoadTarget, Box<WorkloadState>),
    /// The clients of a standard workload.
    Standard(Clients),
}

/// Computes everything random that does not depend on the run. This keeps a processor busy for a moment.
async fn draw(scenario: Scenario, part: Part) -> Result<(Load, Plan, Photos), GenerateError> {
    let drawing = executor::spawn_blocking(move || {
        let photos = match &scenario.load.images {
            // Work with pixels is not simulated.
            _ if executor::is_simulated() => Photos::tiny(scenario.seed),
            Images::Photos => match scenario.load.photo_size {
                Some(size) => Photos::of_size(scenario.seed, size),
                None => Photos::built_in(scenario.seed),
            },
            Images::Folder(path) => Photos::from_folder(path)?,
        };
        let plan = Plan::draw(&scenario.load, scenario.seed, part);
        Ok((scenario.load, plan, photos))
    });
    drawing.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

/// Nanoseconds from `start` to `at`, negative before it.
fn since(start: Instant, at: Instant) -> i64 {
    match at.checked_duration_since(start) {
        Some(after) => after.as_nanos() as i64,
        None => -((start - at).as_nanos() as i64),
    }
}

/// Creates the log of latencies of a load that begins at `start`.
fn latency_log(out: &Path, start: Instant) -> Result<LatencyLog, RecordError> {
    let (now, wall) = (Instant::now(), SystemTime::now());
    // The start may be shortly before or after now.
    let started = wall + start.saturating_duration_since(now) - now.saturating_duration_since(start);
    LatencyLog::create(&out.join(file::LATENCY), started)
}

/// Everything that is needed to carry out an operation.
#[derive(Clone)]
struct Generator {
    load: Arc<Load>,
    /// A closed loop ends after this many operations.
    max_operations: u64,
    part: Part,
    users: Arc<Users>,
    flows: Option<Arc<Flows>>,
    recorder: Recorder,
    feedback: Arc<Feedback>,
    start: Instant,
    /// How long after the last stage operations can still be answered, whatever their timeout is.
    drain_timeout: Duration,
    /// The successful seals, by the stage in which they were due and the node that did them.
    completed: Arc<Mutex<BTreeMap<(usize, NodeId), u64>>>,
}

impl Generator {
    /// Begins each operation when it is due, and waits until all have ended and the last stage is over.
    async fn begin_all(self, operations: Operations, mut stop: watch::Receiver<bool>, timer: &Timer) {
        let (start, end) = (self.start, self.end());
        let begin = |planned: Scheduled| {
            let generator = self.clone();
            async move {
                generator.perform(planned).await;
            }
        };
        let shed = |planned: Scheduled| match &self.flows {
            Some(flows) => flows.shed(planned, &self.recorder),
            None => self.recorder.shed(planned.op, planned.due_ns as i64, planned.kind),
        };
        let operations = operations.map(|planned| (planned.due_ns, planned));
        let limit = self.part.share(self.load.max_in_flight) as usize;
        fire(operations, start, limit, stop.clone(), |at| timer.until(at), begin, shed).await;
        // Even when there are no more operations, a fault may still be due.
        tokio::select! {
            () = tokio::time::sleep_until(end) => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }

    /// Has each user send one operation after the other until the last stage is over.
    async fn take_turns(self, operations: Operations, stop: watch::Receiver<bool>) {
        let (start, end) = (self.start, self.end());
        let limit = self.part.share(self.load.max_in_flight) as usize;
        let users: Vec<u32> = self.part.users(self.load.clients).take(limit).collect();
        let most = self.max_operations
            / u64::from(self.load.clients)
            / self.load.requests_per_arrival().ceil() as u64;
        let operations = Arc::new(operations);
        let turn = move |user, number| {
            let (generator, operations) = (self.clone(), operations.clone());
            async move {
                // In a closed loop, an operation is due when it is sent.
                let due_ns = since(start, Instant::now()).unsigned_abs();
                if generator.perform(operations.turn(user, number, due_ns)).await != OutcomeKind::Ok {
                    tokio::time::sleep(PAUSE).await;
                }
            }
        };
        take_turns(users, (start, end), most, stop, turn).await;
    }

    /// Carries out an operation, and records it. Each kind is boxed, so that a task is only as large as its own.
    async fn perform(&self, mut planned: Scheduled) -> OutcomeKind {
        let Self { load, users, recorder, feedback, start, .. } = self;
        let admission = feedback.admit();
        match admission {
            Admission::Send => {}
            Admission::Replace(kind) => planned.kind = kind,
            Admission::Skip => return OutcomeKind::Shed,
        }
        let due_ns = planned.due_ns as i64;
        let due = *start + Duration::from_nanos(planned.due_ns);
        let number = self.flows.as_ref().map_or(planned.op, |flows| flows.number());
        let deadline = (due + load.timeout).min(self.end() + self.drain_timeout);
        let (kind, done) = match &**users {
            Users::Directory(target, state) => {
                let built_in = planned.built_in().expect("only a system system has operations of its own");
                let operation = AnyOperation::prepare(built_in, state);
                let call = operation.call();
                // The steps of a story are recorded as separate operations.
                let kind = call.kind().into();
                recorder.invoke(HistoryRecord::Invoke {
                    op: planned.op,
                    due_ns,
                    at_ns: since(*start, Instant::now()),
                    call,
                });
                let sent = feedback.begin((planned.kind, None));
                let done = Box::pin(target.perform(planned.op, operation, state, deadline)).await;
                feedback.end(sent, &done.outcome, done.at - due);
                if let Some(worker) = seal::take_worker(&done.outcome, state) {
                    let stage = load.stage_index(due - *start);
                    *self.completed.lock().entry((stage, worker)).or_default() += 1;
                }
                (kind, done)
            }
            Users::Standard(clients) => {
                if let Some(flows) = self.flows.as_ref().filter(|flows| flows.has(planned.kind)) {
                    return Box::pin(flows.perform(planned, clients, recorder)).await;
                }
                let mut prepared = clients.prepare(planned, due, admission != Admission::Send);
                prepared.turn.number = number;
                recorder.invoke(prepared.record(due_ns, since(*start, Instant::now())));
                (prepared.kind, Box::pin(clients.perform(&prepared, deadline)).await)
            }
        };
        let outcome = done.outcome.kind();
        recorder.complete(number, kind, due_ns, since(*start, done.at), done.outcome);
        outcome
    }

    /// When the last stage is over.
    fn end(&self) -> Instant {
        self.start + self.load.length()
    }
}
