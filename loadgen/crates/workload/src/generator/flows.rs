//! Takes users through flows. Each step is an operation of the history, and whole flows have a history of their own.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use loadgen_record::{Outcome, Reply};
use loadgen_scenario::{
    OperationId, OutcomeKind,
    custom::{Custom, Flow},
};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::{Instant, sleep};

use super::{custom::Clients, recorder::Recorder};
use crate::Scheduled;

/// The flows of one generator.
pub(super) struct Flows {
    /// Each with the operations of its steps.
    all: BTreeMap<OperationId, (Flow, Vec<OperationId>)>,
    /// Each arrival gets this many numbers of operations: one for each step of the longest flow.
    pub(super) stride: u64,
    /// The users who are in no flow, the longest idle first. In a closed loop, each user takes turns alone.
    idle: Option<Mutex<VecDeque<u32>>>,
    /// For whole flows.
    recorder: Recorder,
    times: Times,
}

/// The times of the load.
pub(super) struct Times {
    pub(super) start: Instant,
    /// That of each step.
    pub(super) timeout: Duration,
    /// No step is sent after this.
    pub(super) last_step: Instant,
    /// No answer is awaited after this.
    pub(super) last_answer: Instant,
}

impl Flows {
    pub(super) fn new(
        custom: &Custom,
        idle: Option<VecDeque<u32>>,
        recorder: Recorder,
        times: Times,
    ) -> Self {
        let names = custom.operation_names();
        let loads = custom.flow_loads().into_iter();
        let all = BTreeMap::from_iter(
            loads.map(|(id, load)| (id, (custom.client.flows[names.of(id)].clone(), load.steps))),
        );
        let stride = all.values().map(|(_, steps)| steps.len() as u64).max().unwrap_or(1);
        Self { all, stride, idle: idle.map(Mutex::new), recorder, times }
    }

    pub(super) fn has(&self, operation: OperationId) -> bool {
        self.all.contains_key(&operation)
    }

    /// Records that an arrival was not sent. Among the `requests`, a flow counts as its first step.
    pub(super) fn shed(&self, Scheduled { op, due_ns, mut kind, .. }: Scheduled, requests: &Recorder) {
        if let Some((_, steps)) = self.all.get(&kind) {
            self.recorder.shed(op, due_ns as i64, kind);
            kind = steps[0];
        }
        requests.shed(op * self.stride, due_ns as i64, kind);
    }

    /// Takes a free user through a flow. Two flows at a time would mix up a user's cookies.
    pub(super) async fn perform(
        &self,
        planned: Scheduled,
        clients: &Clients,
        requests: &Recorder,
    ) -> OutcomeKind {
        let Some(user) = self.idle.as_ref().map_or(Some(planned.user), |idle| idle.lock().pop_front()) else {
            self.shed(planned, requests);
            return OutcomeKind::Shed;
        };
        let outcome = self.take_steps(Scheduled { user, ..planned }, clients, requests).await;
        if let Some(idle) = &self.idle {
            idle.lock().push_back(user);
        }
        outcome
    }

    async fn take_steps(&self, planned: Scheduled, clients: &Clients, requests: &Recorder) -> OutcomeKind {
        let Times { start, timeout, last_step, last_answer } = self.times;
        let since_start = |at: Instant| (at - start).as_nanos() as i64;
        let (flow, kinds) = &self.all[&planned.kind];
        let mut due = start + Duration::from_nanos(planned.due_ns);
        let mut prepared = clients.prepare(planned, due, true);
        let mut values = clients.begin(flow, &prepared);
        let mut rng = ChaCha8Rng::seed_from_u64(prepared.turn.seed);
        let mut sent = Instant::now();
        let invoked = prepared.record(since_start(due), since_start(sent));
        let mut latency = Duration::ZERO;
        let mut outcome = Outcome::Ok(Reply::Done);
        for (index, (step, kind)) in flow.steps.iter().zip(kinds).enumerate() {
            if index > 0 {
                let think = rng.random_range(step.think[0]..=step.think[1]);
                // The run cuts it off, so it has neither failed nor succeeded, and is not recorded.
                if Instant::now() + think > last_step {
                    tokio::time::sleep_until(last_step).await;
                    return OutcomeKind::Unknown;
                }
                if !think.is_zero() {
                    sleep(think).await;
                }
                sent = Instant::now();
                due = sent;
            }
            let number = planned.op * self.stride + index as u64;
            prepared.kind = *kind;
            prepared.op.f = step.request;
            prepared.turn.number = number;
            prepared.turn.seed = rng.random();
            prepared.turn.due = Some(due);
            requests.invoke(prepared.record(since_start(due), since_start(sent)));
            // Boxed, so that a user who thinks takes little memory.
            let done = Box::pin(clients.step(&prepared, &mut values, last_answer.min(due + timeout))).await;
            latency += done.at - due;
            let failure = (done.outcome.kind() != OutcomeKind::Ok).then(|| done.outcome.clone());
            requests.complete(number, *kind, since_start(due), since_start(done.at), done.outcome);
            if let Some(failure) = failure {
                outcome = failure;
                break;
            }
        }
        let (due_ns, ended) = (planned.due_ns as i64, outcome.kind());
        self.recorder.invoke(invoked);
        self.recorder.complete(planned.op, planned.kind, due_ns, due_ns + latency.as_nanos() as i64, outcome);
        ended
    }
}
