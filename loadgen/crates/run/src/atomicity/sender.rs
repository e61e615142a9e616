//! Sends a single request as one user, after the steps of its flow that lead to it.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    time::Duration,
};

use loadgen_client::{FlowRun, Op, Turn, Twice};
use loadgen_scenario::{
    Scenario, UserSystem,
    client::{Driving, Flow},
    workload::ModelSpec,
};
use tokio::time::{Instant, sleep};

use super::{Latency, reply::Reply};
use crate::{DryRun, progress::Step};

/// A request that is given up too early may still be at work during the next.
const MIN_TIMEOUT: Duration = Duration::from_secs(15);

/// A request of the load.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) name: &'static str,
    /// Its flow with the name of that, and the index of its step.
    pub(super) step: Option<(&'static str, &'a Flow, usize)>,
    /// Whether its method or its operation says that it writes.
    pub(super) may_write: bool,
}

impl Target<'_> {
    /// Whether other steps come before it.
    pub(super) fn has_lead(self) -> bool {
        self.step.is_some_and(|(_, _, index)| index > 0)
    }
}

/// The requests of each flow or single request of the load, with its weight.
fn arrivals<'a>(scenario: &Scenario, system: &'a UserSystem) -> Vec<(Vec<Target<'a>>, u32)> {
    let mut all = Vec::new();
    let target = |name: &'static str, step| {
        let may_write = match &system.client.driving {
            Driving::Http(requests) => requests.get(name).is_some_and(|request| request.may_write()),
            Driving::Program { .. } => true,
        };
        Target { name, step, may_write }
    };
    for (id, weight) in scenario.load.mix.iter().filter(|(_, weight)| **weight > 0) {
        let Some(named) = &system.client.named else {
            // Other operations of the standard workloads only read, or depend on earlier ones.
            let (name, steps) = (
                scenario.operation_name(*id),
                (ModelSpec::of(system.workload.model).trial)(&system.workload),
            );
            let step = steps.iter().find(|step| step.f == name && step.argument.is_number());
            all.extend(
                step.map(|step| (vec![Target { name: step.f, step: None, may_write: true }], *weight)),
            );
            continue;
        };
        for (name, _) in named.by_operation.get(id).into_iter().flatten() {
            let steps = system.client.flow(name).map(|flow| {
                flow.steps
                    .iter()
                    .enumerate()
                    .map(|(index, step)| target(step.request, Some((*name, flow, index))))
                    .collect()
            });
            all.push((steps.unwrap_or_else(|| vec![target(name, None)]), *weight));
        }
    }
    all
}

/// The user who sends all requests.
pub(super) struct Sender<'a> {
    run: &'a DryRun,
    timeout: Duration,
    keys: u32,
    arrivals: Vec<(Vec<Target<'a>>, u32)>,
    /// The last `{{ value }}`.
    number: Cell<u64>,
    /// The user's present flow, just before its step with this name.
    place: RefCell<Option<(&'static str, FlowRun<'a>)>>,
}

/// A request whose turn has come.
pub(super) enum Ready<'a> {
    Single(Op),
    Step(Box<FlowRun<'a>>),
}

impl<'a> Sender<'a> {
    pub(super) fn new(run: &'a DryRun, scenario: &Scenario, system: &'a UserSystem) -> Self {
        // From now on, the client keeps the responses.
        run.client().take_exchanged();
        Self {
            run,
            timeout: scenario.load.timeout.max(MIN_TIMEOUT),
            arrivals: arrivals(scenario, system),
            keys: system.workload.keys.max(1),
            number: Cell::new(0),
            place: RefCell::default(),
        }
    }

    /// The requests that the load sends, each once. The end of a flow, such as its checkout, matters most and comes first.
    pub(super) fn targets(&self) -> Vec<Target<'a>> {
        let mut names = BTreeSet::new();
        self.arrivals
            .iter()
            .flat_map(|(steps, _)| steps.iter().rev())
            .copied()
            .filter(|target| names.insert(target.name))
            .collect()
    }

    /// Goes through each flow or request twice, and times the second.
    pub(super) async fn time(&self) -> Latency {
        let _step = Step::begin("timing each request");
        let weights = self.arrivals.iter().map(|(_, weight)| f64::from(*weight)).sum::<f64>();
        let mut latency = Latency::default();
        for (last, weight) in self.arrivals.iter().filter_map(|(steps, weight)| Some((steps.last()?, weight)))
        {
            let mut took_s = 0.0;
            for _ in 0..2 {
                let began = Instant::now();
                if let Ok(ready) = self.lead_to(*last).await {
                    self.send(ready, None).await;
                }
                took_s = began.elapsed().as_secs_f64();
            }
            latency.mean_s += took_s * f64::from(*weight) / weights;
            latency.longest_s = latency.longest_s.max(took_s);
        }
        latency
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
        self.place.take();
        let turn = self.turn();
        let op = Op {
            f: target.name,
            // In a row, a 0 would look like a column that was never set.
            key: Some((self.keys - 1).min(1 + turn.number as u32 % (self.keys - 1).max(1))),
            value: turn.number.into(),
        };
        let Some((f, flow, index)) = target.step else { return Ok(Ready::Single(op)) };
        let run = self.run.client().begin(flow, turn, self.run.node(), &Op { f, ..op });
        let mut run = run.ok_or("a flow needs HTTP templates")?;
        while let Some(next) = run.next_step().filter(|next| next.index <= index) {
            if next.index == index {
                self.place.replace(Some((target.name, run.clone())));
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

    /// The last step once more, as from a user who goes back after an error. `None` if that was another request.
    pub(super) fn go_back_to(&self, target: Target<'a>) -> Option<Ready<'a>> {
        let place = self.place.borrow();
        place
            .as_ref()
            .filter(|(name, _)| *name == target.name)
            .map(|(_, run)| Ready::Step(Box::new(run.clone())))
    }

    /// Sends the request, and also returns its error. What the page after a redirect creates is no part of the request.
    pub(super) async fn send(&self, ready: Ready<'_>, twice: Option<Twice>) -> (Reply, Option<String>) {
        let (client, deadline) = (self.run.client(), Instant::now() + self.timeout);
        client.take_exchanged();
        let turn = Turn { stops_at_redirect: true, twice, ..self.turn() };
        let answered = match ready {
            Ready::Single(op) => client.ask_as(turn, self.run.node(), &op, deadline).await,
            Ready::Step(mut run) => run.send(turn, deadline, || Some(self.run.start)).await,
        };
        (Reply::new(&answered, client.take_exchanged().last()), answered.error)
    }
}
