//! Takes users through flows. Each step is an operation of the history, and whole flows have a history of their own.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use loadgen_cluster::pool::Part;
use loadgen_record::{Outcome, Reply};
use loadgen_scenario::{OperationId, OutcomeKind, UserSystem, client::Flow};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::{Instant, sleep, sleep_until};

use super::{clients::Clients, recorder::Recorder};
use crate::Scheduled;

/// The flows of one generator.
pub(super) struct Flows {
    /// Each with the operations of its steps.
    all: BTreeMap<OperationId, (Flow, Vec<OperationId>)>,
    part: Part,
    /// How many requests have got a number.
    numbered: AtomicU64,
    /// How often each was abandoned.
    abandoned: Mutex<BTreeMap<OperationId, usize>>,
    /// The users who are in no flow, the longest idle first. In a closed loop, each user takes turns alone.
    idle: Option<Mutex<VecDeque<u32>>>,
    /// For whole flows: with the time of their requests, and with that on the clock.
    recorders: [Recorder; 2],
    times: Times,
}

/// The times of the load.
pub(super) struct Times {
    pub(super) start: Instant,
    /// That of the last stage.
    pub(super) end: Instant,
    /// That of each step.
    pub(super) timeout: Duration,
    /// No step is sent after this.
    pub(super) last_step: Instant,
    /// No answer is awaited after this.
    pub(super) last_answer: Instant,
}

impl Flows {
    pub(super) fn new(
        system: &UserSystem,
        idle: Option<VecDeque<u32>>,
        part: Part,
        recorders: [Recorder; 2],
        times: Times,
    ) -> Self {
        let names = system.operation_names();
        let loads = system.flow_loads().into_iter();
        let all = BTreeMap::from_iter(
            loads.map(|(id, load)| (id, (system.client.flows[names.of(id)].clone(), load.steps))),
        );
        Self {
            all,
            part,
            numbered: AtomicU64::new(0),
            abandoned: Mutex::default(),
            idle: idle.map(Mutex::new),
            recorders,
            times,
        }
    }

    /// A number for a request, which no other generator uses. That of its arrival is not enough for a whole flow.
    pub(super) fn number(&self) -> u64 {
        self.numbered.fetch_add(1, Ordering::Relaxed) * u64::from(self.part.parts())
            + u64::from(self.part.index())
    }

    pub(super) fn has(&self, operation: OperationId) -> bool {
        self.all.contains_key(&operation)
    }

    /// Records that an arrival was not sent. Among the `requests`, a flow counts as its first step.
    pub(super) fn shed(&self, Scheduled { op, due_ns, mut kind, .. }: Scheduled, requests: &Recorder) {
        if let Some((_, steps)) = self.all.get(&kind) {
            self.recorders[0].shed(op, due_ns as i64, kind);
            kind = steps[0];
        }
        requests.shed(self.number(), due_ns as i64, kind);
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
        let steps = self.take_steps(Scheduled { user, ..planned }, clients, requests);
        let (flow, _) = &self.all[&planned.kind];
        let outcome = clients.feedback.during(flow.deadline().is_some(), Box::pin(steps)).await;
        if let Some([least, most]) = flow.pause {
            let pause = ChaCha8Rng::seed_from_u64(!planned.draw).random_range(least..=most);
            sleep_until(self.times.end.min(Instant::now() + pause)).await;
        }
        if let Some(idle) = &self.idle {
            idle.lock().push_back(user);
        }
        outcome
    }

    /// Where a user leaves a flow. The exits take turns, so that a short load has them all.
    fn exit(&self, planned: Scheduled, flow: &Flow) -> Option<(usize, bool)> {
        if flow.exits.is_empty()
            || !ChaCha8Rng::seed_from_u64(planned.draw.rotate_left(32)).random_bool(flow.abandon)
        {
            return None;
        }
        let mut abandoned = self.abandoned.lock();
        let turn = abandoned.entry(planned.kind).or_insert(planned.draw as usize % flow.exits.len());
        *turn += 1;
        Some(flow.exits[*turn % flow.exits.len()])
    }

    async fn take_steps(&self, planned: Scheduled, clients: &Clients, requests: &Recorder) -> OutcomeKind {
        let Times { start, timeout, last_step, last_answer, .. } = self.times;
        let since_start = |at: Instant| (at - start).as_nanos() as i64;
        let (flow, kinds) = &self.all[&planned.kind];
        let mut due = start + Duration::from_nanos(planned.due_ns);
        let mut prepared = clients.prepare(planned, due, true);
        let mut run = clients.begin(flow, &prepared).expect("only HTTP templates have flows");
        let mut rng = ChaCha8Rng::seed_from_u64(prepared.turn.seed);
        let mut sent = Instant::now();
        self.recorders
            .iter()
            .for_each(|one| one.invoke(prepared.record(since_start(due), since_start(sent))));
        let watched = clients.feedback.begin_flow(planned.kind);
        let (mut latency, mut last_at) = (Duration::ZERO, None);
        let mut outcome = Outcome::Ok(Reply::Done);
        let exit = self.exit(planned, flow);
        while let Some(next) = run.next_step().filter(|next| exit.is_none_or(|(exit, _)| next.index < exit)) {
            if last_at.is_some() {
                let think = rng.random_range(next.pause[0]..=next.pause[1]);
                // The run cuts it off, so its record has no end.
                if Instant::now() + think > last_step {
                    sleep_until(last_step).await;
                    return OutcomeKind::Unknown;
                }
                if !think.is_zero() {
                    sleep(think).await;
                }
                sent = Instant::now();
                due = sent;
            }
            let (number, kind) = (self.number(), &kinds[next.index]);
            prepared.kind = *kind;
            prepared.op.f = flow.steps[next.index].request;
            prepared.turn.number = number;
            prepared.turn.seed = rng.random();
            prepared.turn.due = Some(due);
            prepared.turn.stops_at_redirect = exit == Some((next.index + 1, true));
            requests.invoke(prepared.record(since_start(due), since_start(sent)));
            // Boxed, so that a user who thinks takes little memory.
            let done =
                Box::pin(clients.step(&prepared, &mut run, start, last_answer.min(due + timeout))).await;
            latency += done.at - due;
            last_at = Some(done.at);
            if run.has_failed() {
                outcome = done.outcome.clone();
            }
            requests.complete(number, *kind, since_start(due), since_start(done.at), done.outcome);
        }
        clients.feedback.end(watched, &outcome, latency);
        let (due_ns, ended) = (planned.due_ns as i64, outcome.kind());
        let ends_ns = [due_ns + latency.as_nanos() as i64, last_at.map_or(due_ns, since_start)];
        for (recorder, end_ns) in self.recorders.iter().zip(ends_ns) {
            recorder.complete(planned.op, planned.kind, due_ns, end_ns, outcome.clone());
        }
        // All steps were skipped. A closed loop must not spin.
        if last_at.is_none() {
            sleep(Duration::from_millis(1)).await;
        }
        ended
    }
}
