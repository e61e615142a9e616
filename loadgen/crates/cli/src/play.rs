//! Sends the named requests and flows of `try` step by step, and compares them with their recording if there is one.

use std::{collections::BTreeMap, path::Path};

use crate::{
    recording::{Reference, Replay},
    tried::Sent,
};
use anyhow::Context as _;
use loadgen_client::{Answered, Op, Turn};
use loadgen_cluster::requests::Exchanged;
use loadgen_console as console;
use loadgen_run::DryRun;
use loadgen_scenario::{
    UserSystem,
    client::{Driving, Flow, NamedRequests},
    workload::Answer,
};
use serde_json::json;
use tokio::time::{Instant, sleep};

/// With a recording, so many users each play every flow so many times. The second time shows what works only once, and the
/// second user what works only in one session.
const USERS: u32 = 2;
const ROUNDS: u32 = 2;

/// A recording, and the position in it of each step of each flow.
pub(super) struct Comparison {
    reference: Reference,
    positions: BTreeMap<&'static str, Vec<Option<usize>>>,
}

impl Comparison {
    pub(super) fn new(file: &Path, system: &UserSystem) -> anyhow::Result<Self> {
        let Driving::Http(requests) = &system.client.driving else {
            anyhow::bail!("a recording can only be compared with flows of HTTP requests");
        };
        let steps = |flow: &Flow| Vec::from_iter(flow.requests().map(|name| &requests[name]));
        let flows = &system.client.flows;
        let reference =
            Reference::new(&super::har::read(file)?, &Vec::from_iter(flows.values().flat_map(steps)))?;
        let login = flows.values().find(|flow| flow.is_once).map(|flow| reference.align(&steps(flow), 0));
        let after_login = login.into_iter().flatten().flatten().max().map_or(0, |last| last + 1);
        let mut positions = BTreeMap::new();
        for (name, flow) in flows {
            let own = reference.align(&steps(flow), if flow.is_once { 0 } else { after_login });
            let unknown = Vec::from_iter(
                flow.requests().zip(&own).filter(|(_, at)| at.is_none()).map(|(step, _)| step),
            );
            if !unknown.is_empty() {
                console::aside(format_args!(
                    "warning: flow {name}: the recording has no request like {}",
                    unknown.join(", ")
                ));
            }
            positions.insert(*name, own);
        }
        Ok(Self { reference, positions })
    }
}

/// Plays a scenario at one node.
pub(super) struct Player<'a> {
    pub(super) dry_run: &'a DryRun,
    pub(super) system: &'a UserSystem,
    pub(super) sent: &'a Sent,
    pub(super) comparison: Option<&'a Comparison>,
}

/// Who plays at present.
struct User<'a> {
    turn: Turn,
    replay: Option<Replay<'a>>,
    /// Such as `user 1, round 2: `, if there are several.
    label: String,
}

impl Player<'_> {
    /// Logs in, and goes through each request and flow of the load, without think time.
    pub(super) async fn play(&self, named: &NamedRequests) -> anyhow::Result<()> {
        let Self { dry_run, system, sent, comparison } = *self;
        let node = dry_run.node();
        let (users, rounds) = if comparison.is_some() { (USERS, ROUNDS) } else { (1, 1) };
        let replay = comparison.map(|one| one.reference.replay());
        let (mut user, mut number) = (User { turn: Turn::default(), replay, label: String::new() }, 0);
        for client in 0..users {
            let turn = if client == 0 { Turn::default() } else { Turn::first_of(client) };
            let label = |text: String| comparison.map(|_| text).unwrap_or_default();
            (user.turn, user.label) = (turn, label(format!("user {}: ", client + 1)));
            self.take_exchanged();
            if let Some(answered) = dry_run.client().log_in_as(turn, node).await {
                sent.show((node, &answered));
                self.compare_login(&mut user, &self.take_exchanged())?;
                self.check(&Op::plain("the login"), &answered)?;
            }
            for round in 0..rounds {
                user.label = label(format!("user {}, round {}: ", client + 1, round + 1));
                for (f, _) in named.by_operation.values().flatten().filter(|(_, weight)| *weight > 0) {
                    let op = Op { f, key: Some(0), value: json!(0) };
                    if let Some(flow) = system.client.flow(f) {
                        user.turn.seed = user.turn.seed.wrapping_add(u64::from(round));
                        self.play_flow(&mut user, flow, Op { value: json!(number), ..op }).await?;
                    } else if (client, round) == (0, 0) {
                        let answered = sent.note(f, dry_run.ask(&op)).await;
                        sent.show((node, &answered));
                        self.check(&op, &answered)?;
                    }
                    number += 1;
                }
            }
        }
        let (_, traffic) = dry_run.client().traffic();
        let doubts = traffic.matches.iter().filter_map(|rule| rule.doubt());
        traffic.warnings().chain(doubts).for_each(console::aside);
        Ok(())
    }

    async fn play_flow(&self, user: &mut User<'_>, flow: &Flow, mut op: Op) -> anyhow::Result<()> {
        let (name, began) = (op.f, Instant::now());
        let mut run = self
            .dry_run
            .client()
            .begin(flow, user.turn, self.dry_run.node(), &op)
            .context("a flow needs HTTP templates")?;
        let mut next = run.next_step();
        while let Some(step) = next {
            op.f = flow.steps[step.index].request;
            match step.is_repeated {
                true => sleep(step.pause[1]).await,
                false => {
                    console::print_detail(&format!("{}{}\n", user.label, title(name, flow, step.index)))?;
                }
            }
            let deadline = Instant::now() + self.system.client.timeouts.setup;
            let answered = self.sent.note(op.f, run.send(user.turn, deadline, || Some(began))).await;
            self.sent.show((self.dry_run.node(), &answered));
            next = run.next_step();
            // The user may have logged in again on the way.
            let mut exchanged = self.take_exchanged();
            let own = exchanged.pop_if(|last| last.name == op.f && answered.status.is_some());
            self.compare_login(user, &exchanged)?;
            if let Some(own) = own.filter(|_| next.as_ref().is_none_or(|next| !next.is_repeated)) {
                self.compare(user, (name, flow), step.index, &own)?;
            }
            if run.has_failed() || self.dry_run.failure().is_some() {
                self.check(&op, &answered)?;
            }
        }
        Ok(())
    }

    fn take_exchanged(&self) -> Vec<Exchanged> {
        self.comparison.map(|_| self.dry_run.client().take_exchanged()).unwrap_or_default()
    }

    fn check(&self, op: &Op, answered: &Answered) -> anyhow::Result<()> {
        self.dry_run.failure().map_or(Ok(()), |defect| Err(anyhow::anyhow!(defect)))?;
        anyhow::ensure!(answered.answer == Answer::Ok, "{}", self.dry_run.explain(op, answered));
        Ok(())
    }

    fn compare_login(&self, user: &mut User, exchanged: &[Exchanged]) -> anyhow::Result<()> {
        let Some((name, flow)) = self.system.client.flows.iter().find(|(_, flow)| flow.is_once) else {
            return Ok(());
        };
        let of_login = exchanged.iter().skip_while(|one| one.name != flow.steps[0].request);
        let mut steps = of_login.zip(flow.requests()).take_while(|(one, step)| one.name == *step).enumerate();
        steps.try_for_each(|(index, (one, _))| self.compare(user, (name, flow), index, one))
    }

    fn compare(
        &self,
        user: &mut User,
        (name, flow): (&str, &Flow),
        index: usize,
        exchanged: &Exchanged,
    ) -> anyhow::Result<()> {
        let position = self.comparison.and_then(|comparison| comparison.positions.get(name)?[index]);
        let Some((replay, position)) = user.replay.as_mut().zip(position) else { return Ok(()) };
        replay.check(position, exchanged).map_err(|difference| {
            anyhow::anyhow!(
                "{}{} differs from the recording: {difference}",
                user.label,
                title(name, flow, index)
            )
        })
    }
}

fn title(name: &str, flow: &Flow, index: usize) -> String {
    format!("flow {name}, step {} of {}: {}", index + 1, flow.steps.len(), flow.steps[index].request)
}
