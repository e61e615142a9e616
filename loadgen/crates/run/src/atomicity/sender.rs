//! Sends a single request as one user, after the steps of its flow that lead to it.

use std::{cell::Cell, time::Duration};

use loadgen_client::{FlowRun, Op, Turn};
use loadgen_scenario::{
    Scenario, UserSystem,
    client::{Driving, Flow},
    workload::ModelSpec,
};
use tokio::time::{Instant, sleep};

use super::reply::Reply;
use crate::DryRun;

/// A request of the load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) name: &'static str,
    /// Its flow with the name of that, and the index of its step.
    pub(super) step: Option<(&'static str, &'a Flow, usize)>,
    /// Whether its method or its operation says that it writes.
    pub(super) may_write: bool,
}

/// The requests that the load sends, each once.
pub(super) fn targets<'a>(scenario: &Scenario, system: &'a UserSystem) -> Vec<Target<'a>> {
    let mut all = Vec::new();
    let target = |name: &'static str, step| {
        let may_write = match &system.client.driving {
            Driving::Http(requests) => requests.get(name).is_some_and(|request| request.may_write()),
            Driving::Program { .. } => true,
        };
        Target { name, step, may_write }
    };
    for (id, _) in scenario.load.mix.iter().filter(|(_, weight)| **weight > 0) {
        let Some(named) = &system.client.named else {
            // Other operations of the standard workloads only read, or depend on earlier ones.
            let (name, steps) = (
                scenario.operation_name(*id),
                (ModelSpec::of(system.workload.model).trial)(&system.workload),
            );
            let step = steps.iter().find(|step| step.f == name && step.argument.is_number());
            all.extend(step.map(|step| Target { name: step.f, step: None, may_write: true }));
            continue;
        };
        for (name, _) in named.by_operation.get(id).into_iter().flatten() {
            match system.client.flow(name) {
                Some(flow) => all.extend(
                    flow.steps
                        .iter()
                        .enumerate()
                        .map(|(index, step)| target(step.request, Some((*name, flow, index)))),
                ),
                None => all.push(target(name, None)),
            }
        }
    }
    let mut names = std::collections::BTreeSet::new();
    all.retain(|target| names.insert(target.name));
    all
}

/// The user who sends all requests.
pub(super) struct Sender<'a> {
    run: &'a DryRun,
    timeout: Duration,
    keys: u32,
    /// The last `{{ value }}`.
    number: Cell<u64>,
}

/// A request whose turn has come.
pub(super) enum Ready<'a> {
    Single(Op),
    Step(Box<FlowRun<'a>>),
}

impl<'a> Sender<'a> {
    pub(super) fn new(run: &'a DryRun, scenario: &Scenario, system: &UserSystem) -> Self {
        // From now on, the client keeps the responses.
        run.client().take_exchanged();
        Self { run, timeout: scenario.load.timeout, keys: system.workload.keys.max(1), number: Cell::new(0) }
    }

    /// The error is that of the login.
    pub(super) async fn log_in(&self) -> Result<(), String> {
        let answered = self.run.client().log_in_as(Turn::first_of(0), self.run.node()).await;
        answered.and_then(|answered| answered.error).map_or(Ok(()), Err)
    }

    fn turn(&self) -> Turn {
        self.number.update(|number| number + 1);
        Turn { client: 0, ..Turn::first_of(self.number.get() as u32) }
    }

    /// Sends the earlier steps of a request's flow. The error says why the request's turn has not come.
    pub(super) async fn lead_to(&self, target: Target<'a>) -> Result<Ready<'a>, String> {
        let turn = self.turn();
        let op = Op {
            f: target.name,
            key: Some((turn.number % u64::from(self.keys)) as u32),
            value: turn.number.into(),
        };
        let Some((f, flow, index)) = target.step else { return Ok(Ready::Single(op)) };
        let run = self.run.client().begin(flow, turn, self.run.node(), &Op { f, ..op });
        let mut run = run.ok_or("a flow needs HTTP templates")?;
        while let Some(next) = run.next_step().filter(|next| next.index <= index) {
            if next.index == index {
                return Ok(Ready::Step(Box::new(run)));
            }
            if next.is_repeated {
                sleep(next.pause[0]).await;
            }
            let answered =
                run.send(self.turn(), Instant::now() + self.timeout, || Some(self.run.start)).await;
            if run.has_failed() {
                let error = answered.error.unwrap_or_default();
                return Err(format!("the step {} before it fails: {error}", flow.steps[next.index].request));
            }
        }
        Err("its condition does not hold".to_owned())
    }

    /// Sends the request. Also returns its error.
    pub(super) async fn send(&self, ready: Ready<'_>) -> (Reply, Option<String>) {
        let (client, deadline) = (self.run.client(), Instant::now() + self.timeout);
        client.take_exchanged();
        let answered = match ready {
            Ready::Single(op) => client.ask_as(self.turn(), self.run.node(), &op, deadline).await,
            Ready::Step(mut run) => run.send(self.turn(), deadline, || Some(self.run.start)).await,
        };
        (Reply::new(&answered, client.take_exchanged().last()), answered.error)
    }
}
