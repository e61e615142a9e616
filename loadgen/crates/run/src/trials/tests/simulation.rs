//! One run of a scripted application on a simulated clock. Trials, faults, supervision, checks and the judge are the real ones.

use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_judge::{excuses::Hit, rules};
use loadgen_record::{
    MachineMetric, MachineSample, Manifest, Operation, Outcome, Reply,
    evidence::Evidence,
    properties::Property,
    read::{History, RunDirectory},
    table::{Storage, Table},
    trials::State,
};
use loadgen_scenario::{Fault, OperationId, OutcomeKind, Scenario};
use loadgen_workload::generator::{
    REPORT_PERIOD,
    feedback::{Admission, Control, Feedback},
};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, interval, sleep, sleep_until, timeout},
};

use super::application::{Answer, Application, Script};
use crate::{
    RunOptions,
    injection::{Injector, Progress, Targets, evidence::Recorder},
    pool::Tally,
    rules::{Rules, Site},
    search::{Search, Status, Terms},
    supervision::Supervisor,
    trials::{Course, Steady, Trials},
};

/// For how long a hunt watches after its last trial, which is a crash, s.
const WATCH_S: f64 = 30.0;
/// For how long a flow polls for a job that does not end, and for how long for any other.
const POLLING: [Duration; 2] = [Duration::from_secs(3), Duration::from_millis(200)];

/// A hunt that hands out some trials, and then watches.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub trials: Mutex<VecDeque<Vec<Fault>>>,
    pub tolerated: Vec<String>,
    pub terms: Terms,
}

impl Search for Plan {
    fn chooses_trials(&self) -> bool {
        true
    }

    fn next_trial(&self, _: &Path, status: Status) -> Option<Vec<Fault>> {
        self.trials.lock().pop_front().or((status.elapsed_s < status.trial.ended_s + WATCH_S).then(Vec::new))
    }

    fn terms(&self) -> Terms {
        self.terms.clone()
    }

    fn tolerates(&self, property: &Property) -> bool {
        rules::properties::signature(property, |_| None)
            .is_some_and(|signature| self.tolerated.contains(&signature))
    }

    fn has_raised_rate(&self) -> bool {
        false
    }
}

/// Records a run with the trials of a hunt, or else with the faults of its scenario.
pub(super) fn run(script: &Script, scenario: &Scenario, hunt: Option<Arc<Plan>>) -> RunDirectory {
    let folder = tempfile::tempdir().unwrap();
    let usual = RunOptions::new(scenario.clone(), String::new(), PathBuf::new(), PathBuf::new());
    let options = RunOptions { search: hunt.map(|hunt| hunt as _), ..usual };
    // The simulator of Veil's nodes ticks each millisecond. A paused clock jumps to the next timer.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    veil_env::executor::simulate(|| runtime.block_on(Box::pin(live(script, &options, folder.path()))))
}

async fn live(script: &Script, options: &RunOptions, folder: &Path) -> RunDirectory {
    let scenario = &options.scenario;
    let application = Application::start(script.clone(), scenario.seed);
    let site = Site {
        system: scenario.cluster.user_system().unwrap().clone(),
        cluster: application.clone(),
        nodes: vec![json!({}); script.replicas as usize],
        leaders: None,
        namespace: None,
        program: PathBuf::new(),
        folder: folder.to_owned(),
    };
    let rules = Arc::new(Rules::start(site, scenario.seed, None).await.unwrap());
    // A run's set-up waits while a node answers 503.
    let set_up = Duration::from_secs_f64(script.start);
    sleep(set_up).await;
    let start = Instant::now();
    let supervisor = Arc::new(Supervisor::new(Some(application.clone()), scenario, start));
    let (tally, recorder, (controls, orders)) =
        (Tally::default(), Recorder::default(), mpsc::unbounded_channel());
    let targets = Targets { nodes: application.clone(), workers: 0, peers: None, database: None };
    let (leadership, load, (told, _events)) =
        (watch::Sender::default(), watch::Sender::new(Progress::Running), mpsc::unbounded_channel());
    let injector = Injector::new(
        targets,
        leadership.subscribe(),
        start,
        load.subscribe(),
        told,
        recorder.clone(),
        Some(supervisor.clone()),
    );
    let steady = Steady {
        load: &scenario.load,
        tally: tally.clone(),
        controls,
        rules: Some(&rules),
        supervisor: &supervisor,
        has_deadlines: false,
        start,
        period: Default::default(),
    };
    let never = watch::Sender::new(false);
    let faults = async {
        if !options.has_trials() {
            let (injected, ()) = tokio::join!(
                injector.run(&scenario.faults, scenario.seed),
                sleep_until(start + scenario.load.length())
            );
            return Course { scenario: scenario.clone(), trials: Vec::new(), unsteady: Vec::new(), injected };
        }
        let (cluster, evidence, is_injecting) = (application.clone(), recorder.clone(), false.into());
        Trials { options, folder, cluster, injector, evidence, steady, start, set_up, is_injecting }
            .run()
            .await
    };
    let generator = Arc::new(Generator {
        application: application.clone(),
        rules: rules.clone(),
        feedback: Feedback::default(),
        start,
        recorded: Mutex::default(),
    });
    let loaded = async {
        let course = tokio::select! {
            biased;
            course = Box::pin(faults) => course,
            () = generator.clone().run(scenario, orders, tally) => unreachable!("the load does not end"),
        };
        sleep(scenario.load.timeout + POLLING[0]).await;
        if course.trials.last().is_none_or(|last| last.state == State::Steady) {
            rules.conclude(!course.injected.events.is_empty(), &never.subscribe()).await;
        }
        course
    };
    let Course { scenario, trials, unsteady, injected } = supervisor.during(Box::pin(loaded)).await;

    let (mut events, mut evidence) = (injected.events, recorder.take());
    let (crashes, mut excused) = (supervisor.crashes(), supervisor.excused());
    let interruptions = [supervisor.report(&mut events, &mut evidence), injected.failures].concat();
    let hits = Hit::all(&events, &scenario.faults);
    let (properties, of_rules) = rules.finish(start).await.complete(folder, &hits, SystemTime::UNIX_EPOCH);
    excused.extend(of_rules);
    let problems = crate::failures::crashes(&crashes, &interruptions);
    let mut all = std::mem::take(&mut *generator.recorded.lock());
    all.sort_by_key(|one| one.due_ns);
    let (flows, operations): (Vec<_>, _) =
        all.into_iter().partition(|one| scenario.load.flows.contains_key(&one.kind));
    let mut manifest =
        Manifest { complete: interruptions.is_empty(), interruptions, ..evaluation_synthetic::manifest() };
    manifest.nodes.truncate(script.replicas as usize);
    let history = History { operations, ..History::default() };
    RunDirectory {
        machine: machine(script, start.elapsed().as_secs()),
        evidence: Evidence::new(evidence),
        flows: Table::of(&Storage::Memory, flows).into(),
        problems,
        trials,
        unsteady,
        excused,
        properties,
        ..RunDirectory::from_parts(scenario, manifest, history, events, Vec::new(), None)
    }
}

/// What the probes of a run would have measured.
fn machine(script: &Script, seconds: u64) -> Vec<MachineSample> {
    let pressure = (0..seconds).map(|second| {
        let (from_s, is_busy) = (second as f64, script.busy.contains(&(second as f64 + script.start)));
        let value = if is_busy { 100.0 } else { 5.0 };
        MachineSample { from_s, to_s: from_s + 1.0, metric: MachineMetric::CpuPressurePercent, value }
    });
    let stalls = script.stalls.iter().map(|(from_s, to_s)| MachineSample {
        from_s: from_s - script.start,
        to_s: to_s - script.start,
        metric: MachineMetric::TimerLateMs,
        value: (to_s - from_s) * 1e3,
    });
    pressure.chain(stalls).collect()
}

/// Sends requests with Poisson arrivals, and obeys the run like a load generator.
struct Generator {
    application: Arc<Application>,
    rules: Arc<Rules>,
    feedback: Feedback,
    start: Instant,
    /// The requests and flows that have ended.
    recorded: Mutex<Vec<Operation>>,
}

impl Generator {
    async fn run(
        self: Arc<Self>,
        scenario: &Scenario,
        mut orders: mpsc::UnboundedReceiver<Control>,
        tally: Tally,
    ) {
        let (load, mut rng) = (&scenario.load, ChaCha8Rng::seed_from_u64(!scenario.seed));
        let mix = Vec::from_iter(load.mix.iter().map(|(kind, weight)| (*kind, *weight)));
        let (mut reports, mut due) = (interval(REPORT_PERIOD), Instant::now());
        loop {
            tokio::select! {
                biased;
                Some(order) = orders.recv() => self.feedback.obey(order),
                _ = reports.tick() => self.feedback.observed().into_iter().for_each(|observed| tally.report(observed)),
                () = sleep_until(due) => {
                    due += Duration::from_secs_f64(-(1.0 - rng.random::<f64>()).ln() / load.stages[0].rate_to);
                    let kind = match self.feedback.admit() {
                        Admission::Send => mix.choose_weighted(&mut rng, |(_, weight)| *weight).unwrap().0,
                        Admission::Replace(kind) => kind,
                        Admission::Skip => continue,
                    };
                    let replica = rng.random_range(0..scenario.cluster.nodes as usize);
                    let request = load.flows.get(&kind).map_or(kind, |flow| flow.steps[0]);
                    let sent = self.clone().send(request, scenario.operation_name(request), replica, load.timeout);
                    tokio::spawn(self.clone().arrive((request != kind).then_some(kind), sent));
                }
            }
        }
    }

    /// A flow starts a job with one request, and waits until that job ends.
    async fn arrive(self: Arc<Self>, flow: Option<OperationId>, request: impl Future<Output = Outcome>) {
        let (watched, began) = (flow.and_then(|flow| self.feedback.begin_flow(flow)), Instant::now());
        let mut outcome = request.await;
        let Some(flow) = flow else { return };
        if outcome.kind() == OutcomeKind::Ok {
            let ends = self.application.ends_jobs();
            sleep(POLLING[usize::from(ends)]).await;
            outcome = if ends { outcome } else { Outcome::Failed("the job is still queued".to_owned()) };
        }
        self.feedback.end(watched, &outcome, began.elapsed());
        self.record(flow, &outcome, began);
    }

    /// The requests are named `r0`, `r1` and so on.
    async fn send(
        self: Arc<Self>,
        kind: OperationId,
        name: &'static str,
        replica: usize,
        limit: Duration,
    ) -> Outcome {
        let (sent, began) = (self.feedback.begin((kind, Some(replica))), Instant::now());
        let outcome = match timeout(limit, self.application.answer(name[1..].parse().unwrap(), replica)).await
        {
            Ok(Answer::Ok) => Outcome::Ok(Reply::Done),
            Ok(Answer::Wrong) => {
                let violation = json!({ "operation": name, "node": replica + 1, "message": "wrong" });
                self.rules.hear(&json!({ (loadgen_cluster::sdk::VIOLATION): violation }));
                Outcome::Unknown("wrong".to_owned())
            }
            Ok(Answer::Error(error)) => Outcome::Failed(error.to_owned()),
            Err(_) => Outcome::Unknown("timed out".to_owned()),
        };
        self.feedback.end(sent, &outcome, began.elapsed());
        self.record(kind, &outcome, began);
        outcome
    }

    fn record(&self, kind: OperationId, outcome: &Outcome, began: Instant) {
        let [due_ns, done_ns] = [began, Instant::now()].map(|at| (at - self.start).as_nanos() as i64);
        self.recorded.lock().push(Operation::new(kind, outcome.kind(), due_ns, Some(due_ns), Some(done_ns)));
    }
}
