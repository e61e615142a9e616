//! One run of a scripted application on a simulated clock. Trials, faults, supervision, checks and the judge are the real ones.

use std::{
    collections::{BTreeMap, VecDeque},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use loadgen_judge::{Finding, Observations, excuses::Hit, rules, steady::Count};
use loadgen_record::{
    MachineMetric, MachineSample, Outcome, Reply,
    evidence::Evidence,
    properties::Property,
    trials::{State, TrialRecord},
};
use loadgen_scenario::{Fault, OperationId, Scenario};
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
    time::{Instant, interval, sleep, timeout},
};

use super::application::{Answer, Application, Script};
use crate::{
    RunOptions,
    injection::{Injector, Progress, Targets, evidence::Recorder},
    pool::Tally,
    rules::{Rules, Site},
    search::{Search, Status},
    supervision::Supervisor,
    trials::{Steady, Trials},
};

/// The errors of each request.
type Errors = BTreeMap<String, Count>;

pub(super) fn requests(errors: &Errors) -> u64 {
    errors.values().map(|count| count.all).sum()
}

/// Hands out some trials, and then lets the load go on until it has sent this many requests.
#[derive(Debug)]
struct Plan {
    trials: Mutex<VecDeque<Vec<Fault>>>,
    requests: u64,
    errors: Arc<Mutex<Errors>>,
    tolerated: Vec<String>,
}

impl Search for Plan {
    fn chooses_trials(&self) -> bool {
        true
    }

    fn next_trial(&self, _: &Path, _: Status) -> Option<Vec<Fault>> {
        self.trials
            .lock()
            .pop_front()
            .or_else(|| (requests(&self.errors.lock()) < self.requests).then(Vec::new))
    }

    fn tolerates(&self, property: &Property) -> bool {
        rules::properties::signature(property, |_| None)
            .is_some_and(|signature| self.tolerated.contains(&signature))
    }

    fn has_raised_rate(&self) -> bool {
        false
    }
}

/// What a run has shown.
pub(super) struct Run {
    pub findings: Vec<Finding>,
    pub trials: Vec<TrialRecord>,
    pub errors: Errors,
}

impl Run {
    pub(super) fn has_ended_steady(&self) -> bool {
        self.trials.iter().all(|one| one.state == State::Steady)
    }
}

/// Makes the trials of the scenario, and goes on until it has sent this many requests.
pub(super) fn run(script: &Script, scenario: &Scenario, requests: u64, tolerated: &[String]) -> Run {
    let (folder, errors) = (tempfile::tempdir().unwrap(), Arc::<Mutex<Errors>>::default());
    let trials = Mutex::new(Fault::trials(&scenario.faults).map(<[Fault]>::to_vec).collect());
    let search = Arc::new(Plan { trials, requests, errors: errors.clone(), tolerated: tolerated.to_vec() });
    let usual = RunOptions::new(scenario.clone(), String::new(), PathBuf::new(), PathBuf::new());
    let options = RunOptions { search: Some(search), ..usual };
    loadgen_veil::in_simulation(scenario.seed, |_| {}, || live(script, &options, folder.path(), errors))
        .unwrap()
}

async fn live(script: &Script, options: &RunOptions, folder: &Path, errors: Arc<Mutex<Errors>>) -> Run {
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
        period: Default::default(),
    };
    let trials = Trials {
        options,
        folder,
        cluster: application.clone(),
        injector,
        evidence: recorder.clone(),
        steady,
        start,
        set_up,
        is_injecting: false.into(),
    };
    let generator = Generator {
        application,
        rules: rules.clone(),
        feedback: Feedback::default(),
        errors: errors.clone(),
    };
    let mut course = tokio::select! {
        biased;
        course = supervisor.during(Box::pin(trials.run())) => course,
        () = Arc::new(generator).run(scenario, orders, tally) => unreachable!("the load does not end"),
    };

    let (events, mut evidence) = (&mut course.injected.events, recorder.take());
    let (crashes, mut excused) = (supervisor.crashes(), supervisor.excused());
    let interruptions = [supervisor.report(events, &mut evidence), course.injected.failures].concat();
    let hits = Hit::all(events, &course.scenario.faults);
    let (properties, of_rules) = rules.finish(start).await.complete(folder, &hits, SystemTime::UNIX_EPOCH);
    excused.extend(of_rules);
    let pressure = (0..start.elapsed().as_secs()).map(|second| {
        let (from_s, is_busy) = (second as f64, script.busy.contains(&(second as f64 + script.start)));
        MachineSample {
            from_s,
            to_s: from_s + 1.0,
            metric: MachineMetric::CpuPressurePercent,
            value: if is_busy { 100.0 } else { 5.0 },
        }
    });
    let findings = rules::find(&Observations {
        is_complete: interruptions.is_empty(),
        problems: crate::failures::crashes(&crashes, &interruptions),
        interruptions,
        trials: &course.trials,
        unsteady: course.unsteady,
        properties: &properties.all,
        excused: &excused,
        machine: &Vec::from_iter(pressure),
        ..Observations::new(&course.scenario, events, &Evidence::new(evidence))
    });
    let errors = errors.lock().clone();
    Run { findings, trials: course.trials, errors }
}

/// Sends requests with Poisson arrivals, and obeys the run like a load generator.
struct Generator {
    application: Arc<Application>,
    rules: Arc<Rules>,
    feedback: Feedback,
    errors: Arc<Mutex<Errors>>,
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
                () = tokio::time::sleep_until(due) => {
                    due += Duration::from_secs_f64(-(1.0 - rng.random::<f64>()).ln() / load.stages[0].rate_to);
                    let kind = match self.feedback.admit() {
                        Admission::Send => mix.choose_weighted(&mut rng, |(_, weight)| *weight).unwrap().0,
                        Admission::Replace(kind) => kind,
                        Admission::Skip => continue,
                    };
                    let replica = rng.random_range(0..scenario.cluster.nodes as usize);
                    tokio::spawn(self.clone().send(kind, scenario.operation_name(kind), replica, load.timeout));
                }
            }
        }
    }

    /// The requests are named `r0`, `r1` and so on.
    async fn send(self: Arc<Self>, kind: OperationId, name: &'static str, replica: usize, limit: Duration) {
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
        let mut errors = self.errors.lock();
        let count = errors.entry(name.to_owned()).or_default();
        *count = Count { all: count.all + 1, bad: count.bad + u64::from(!matches!(outcome, Outcome::Ok(_))) };
    }
}
