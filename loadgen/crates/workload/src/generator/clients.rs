//! Sends the operations of a standard workload to the user's system.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use loadgen_client::{Answered, ClientOptions, FlowRun, Leaders, Op, SystemClient, Turn};
use loadgen_record::{Call, HistoryRecord, NamedCall, Outcome, RecordError, Reply, file, statuses, traffic};
use loadgen_scenario::{
    Load, OperationId, UserSystem,
    client::{Flow, NamedRequests, Route},
    workload::{Answer, ModelSpec, Workload},
};
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{
    GenerateError, SetUpError, Task,
    feedback::{Feedback, Sent},
    steering::Steering,
    tokens::Tokens,
};
use crate::{Done, Scheduled, standard};

/// The clients of the user's system in one generator.
pub(super) struct Clients {
    client: SystemClient,
    workload: Workload,
    named: NamedRequests,
    route: Route,
    /// Only if operations go to the leader.
    leaders: Option<Leaders>,
    /// Only for a lock.
    tokens: Option<Mutex<Tokens>>,
    /// Only for registers and strings.
    steering: Option<Mutex<Steering>>,
    /// Whether the workload is a set with its default mix. Any other mix is followed exactly.
    thins_reads: bool,
    /// See [`UserSystem::keeps_results`].
    keeps_results: bool,
    /// The run directory.
    run: PathBuf,
    /// The number of each operation, with the client process that got it.
    assigned: Mutex<Vec<[u64; 2]>>,
    pub(super) feedback: Arc<Feedback>,
}

/// An operation that is about to be sent.
pub(super) struct Prepared {
    pub(super) turn: Turn,
    /// The index of its node.
    node: usize,
    pub(super) kind: OperationId,
    pub(super) op: Op,
}

impl Prepared {
    /// The record of its being sent.
    pub(super) fn record(&self, due_ns: i64, at_ns: i64) -> HistoryRecord {
        let op = self.turn.number;
        let node = format!("n{}", self.node + 1);
        let key = self.op.key;
        let value = self.op.value.to_string();
        match self.kind.built_in() {
            Some(kind) => {
                HistoryRecord::Invoke { op, due_ns, at_ns, call: Call::Standard { node, kind, key, value } }
            }
            None => HistoryRecord::InvokeNamed {
                op,
                due_ns,
                at_ns,
                call: NamedCall { node, kind: self.kind, key, value },
            },
        }
    }
}

impl Clients {
    /// Starts the clients, and waits until they know where to send. `out` is the folder of the generator.
    pub(super) async fn connect(
        system: &UserSystem,
        load: &Load,
        task: &Task,
        out: &Path,
        feedback: Arc<Feedback>,
    ) -> Result<Self, GenerateError> {
        let failed = |reason: String| SetUpError::NotDone { kind: "client", reason };
        let run = out.ancestors().nth(if out.join(file::SCENARIO).exists() { 0 } else { 2 }).unwrap_or(out);
        let program = std::env::current_exe().map_err(|error| failed(error.to_string()))?;
        let users = || task.part.users(load.clients);
        let generator = (task.part.index(), task.part.parts());
        let connect = |is_for_load| {
            let (program, folder, routes) = (program.clone(), run.join("nodes"), task.routes.clone());
            let options =
                ClientOptions { program, folder, routes, timeout: load.timeout, is_for_load, generator };
            SystemClient::new(system, task.nodes.len() as u32, &options)
                .map_err(|error| failed(error.to_string()))
        };
        let (client, route) = (connect(true)?, system.client.route);
        let leaders = match route {
            Route::Leader => Some(Leaders::follow(&Arc::new(connect(false)?), system)),
            Route::Any | Route::Fixed => None,
        };
        let timeout = system.client.timeouts.setup;
        let late =
            |what| failed(format!("{what} after {timeout:?}; raise client.timeouts.setup to wait longer"));
        // A named request may change something, and would not be counted.
        if system.client.named.is_some() {
            client.connect().await.map_err(failed)?;
        } else if !client.warm_up(&standard::warm_up(system.workload.model, load)).await {
            return Err(late("its first operation has no answer").into());
        }
        let deadline = Instant::now() + timeout;
        while leaders.as_ref().is_some_and(|leaders| leaders.leader().is_none()) {
            if Instant::now() > deadline {
                return Err(late("no node reports a leader").into());
            }
            sleep(Duration::from_millis(10)).await;
        }
        let leader = leaders.as_ref().and_then(Leaders::leader);
        let logins = users().map(|user| (user, leader.unwrap_or(user as usize % client.nodes())));
        client.log_in(logins).await.map_err(|reason| SetUpError::NotDone { kind: "login", reason })?;
        if let (Some(_), Some(user)) = (&system.client.named, users().next()) {
            client.check(user, &Op { key: Some(0), value: 0.into(), ..Op::plain("") }).map_err(failed)?;
        }
        let Workload { model, keys, .. } = system.workload;
        let spec = ModelSpec::of(model);
        let steering = spec.has_linearizable_keys.then(|| Mutex::new(Steering::new(keys)));
        let thins_reads = spec.reads_all_elements
            && load.mix == model.mix().iter().map(|&(kind, weight)| (kind.into(), weight)).collect();
        let tokens = spec.has_tokens.then(Mutex::default);
        Ok(Self {
            tokens,
            feedback,
            run: run.to_owned(),
            assigned: Mutex::default(),
            named: system.client.named.clone().unwrap_or_default(),
            steering,
            thins_reads,
            keeps_results: system.keeps_results(),
            client,
            workload: system.workload,
            route,
            leaders,
        })
    }

    /// Draws an operation.
    pub(super) fn prepare(&self, planned: Scheduled, due: Instant, keeps_kind: bool) -> Prepared {
        let mut rng = ChaCha8Rng::seed_from_u64(planned.draw);
        let (kind, mut op) = match planned.built_in() {
            Some(planned) => {
                let planned = if self.thins_reads && !keeps_kind {
                    standard::thin_reads(planned, &mut rng)
                } else {
                    planned
                };
                (planned.kind.into(), standard::draw(&self.workload, planned, &mut rng))
            }
            None => (
                planned.kind,
                standard::draw_named(
                    self.feedback.keys(self.workload.keys),
                    &self.named.by_operation[&planned.kind],
                    planned.op,
                    &mut rng,
                ),
            ),
        };
        if let Some(steering) = &self.steering {
            steering.lock().steer(&mut op, &mut rng);
        }
        if let Some(tokens) = &self.tokens {
            tokens.lock().assign(&mut op);
        }
        let node = match self.route {
            Route::Any => rng.random_range(0..self.client.nodes()),
            Route::Fixed => planned.user as usize % self.client.nodes(),
            Route::Leader => self.leaders.as_ref().and_then(Leaders::destination).unwrap_or_default(),
        };

        let turn = Turn {
            client: planned.user,
            number: planned.op,
            seed: rng.random(),
            due: Some(due),
            ..Turn::default()
        };
        Prepared { turn, node, kind, op }
    }

    pub(super) async fn perform(
        &self,
        Prepared { turn, node, op, kind }: &Prepared,
        deadline: Instant,
    ) -> Done {
        let sent = self.feedback.begin((*kind, Some(*node)));
        let turn = &Turn { twice: self.feedback.twice(op.f), ..*turn };
        let answered = self.client.ask_as(*turn, *node, op, deadline).await;
        self.conclude(sent, turn, op, answered)
    }

    pub(super) fn begin<'a>(
        &'a self,
        flow: &'a Flow,
        Prepared { turn, node, op, .. }: &Prepared,
    ) -> Option<FlowRun<'a>> {
        self.client.begin(flow, *turn, *node, op)
    }

    /// Sends a step of a flow.
    pub(super) async fn step(
        &self,
        Prepared { turn, node, op, kind }: &Prepared,
        flow: &mut FlowRun<'_>,
        start: Instant,
        deadline: Instant,
    ) -> Done {
        let sent = self.feedback.begin((*kind, Some(*node)));
        let turn = &Turn { twice: self.feedback.twice(op.f), ..*turn };
        self.conclude(sent, turn, op, flow.send(*turn, deadline, || self.feedback.healed(start)).await)
    }

    fn conclude(&self, sent: Option<Sent>, turn: &Turn, op: &Op, answered: Answered) -> Done {
        let at = answered.ended.unwrap_or_else(Instant::now);
        self.leaders.iter().filter(|_| answered.error.is_some()).for_each(Leaders::suspect);
        // Only a checker needs them.
        if let Some(client) = answered.client.filter(|_| ModelSpec::of(self.workload.model).is_checked()) {
            self.assigned.lock().push([turn.number, client]);
        }
        let outcome = match answered.answer {
            Answer::Ok if self.keeps_results => {
                Outcome::Ok(Reply::Value(self.client.redacted(&answered.value)))
            }
            _ => standard::outcome(answered, op),
        };
        if let Some(steering) = &self.steering {
            steering.lock().learn(op, &outcome);
        }
        if let Some(tokens) = &self.tokens {
            tokens.lock().observe(op, &outcome);
        }
        self.feedback.end(sent, &outcome, at - turn.due.unwrap_or(at));
        Done { outcome, at }
    }

    /// Records the HTTP figures in the folder of the generator, and which client process got each operation. This is done
    /// after the load, because the disk may stall.
    pub(super) fn finish(&self, out: &Path) -> Result<(), RecordError> {
        let (counts, traffic) = self.client.traffic();
        statuses::write(out, counts)?;
        traffic::write(out, &[traffic])?;
        match &self.assigned.lock()[..] {
            [] => Ok(()),
            assigned => loadgen_record::clients::Clients::append(&self.run, assigned),
        }
    }

    /// See [`SystemClient::defect`].
    pub(super) fn defect(&self) -> watch::Receiver<Option<String>> {
        self.client.defect()
    }
}
