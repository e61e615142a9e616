//! One user's way through a flow: which step is next, and when a step that repeats is over.

use std::{sync::Arc, time::Duration};

use loadgen_scenario::{
    client::{Flow, Otherwise, Repeat},
    template::{Template, TemplateError},
    workload::Answer,
};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Http, page};
use crate::{Answered, Op, Turn};

/// A flow in progress. Call [`next_step`](Self::next_step) and [`send`](Self::send) in turn.
#[derive(Clone)]
pub struct FlowRun<'a> {
    http: &'a Arc<Http>,
    flow: &'a Flow,
    turn: Turn,
    node: usize,
    op: Op,
    /// Its placeholders.
    own: Value,
    /// The index of the current step.
    index: usize,
    /// How often that was sent, and when first.
    attempts: Option<(u32, Instant)>,
    /// The latency of its last attempt, s.
    latency_s: f64,
    /// Why it cannot be sent.
    error: Option<TemplateError>,
    has_failed: bool,
}

/// The step that is to be sent.
pub struct NextStep {
    /// Its index in the flow.
    pub index: usize,
    /// The shortest and the longest pause before it.
    pub pause: [Duration; 2],
    /// Whether it was sent before.
    pub is_repeated: bool,
}

impl<'a> FlowRun<'a> {
    pub(crate) fn begin(http: &'a Arc<Http>, flow: &'a Flow, turn: Turn, node: usize, op: &Op) -> Self {
        let turn = Turn { is_visitor: flow.is_new_visitor, ..turn };
        if turn.is_visitor {
            http.sessions.lock().remove(&turn.identity());
            http.transport.forget(turn.identity());
        }
        let mut own = json!({});
        let error = http.add_values(&mut own, flow, turn, node, op).err();
        // Its conditions draw other numbers than its values.
        let turn = Turn { seed: !turn.seed.swap_bytes(), ..turn };
        Self {
            http,
            flow,
            turn,
            node,
            op: op.clone(),
            own,
            index: 0,
            attempts: None,
            latency_s: f64::INFINITY,
            error,
            has_failed: false,
        }
    }

    /// Whether a step has failed, which ends the flow.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Skips the steps whose conditions do not hold. `None` at the end of the flow.
    pub fn next_step(&mut self) -> Option<NextStep> {
        loop {
            let (flow, index) = (self.flow, self.index);
            let step = flow.steps.get(index).filter(|_| !self.has_failed)?;
            if let Some((repeat, _)) = step.repeat.as_ref().zip(self.attempts) {
                return Some(NextStep { index, pause: repeat.every, is_repeated: true });
            }
            for condition in step.conditions() {
                let turn = self.turn;
                self.http.add_placeholders(
                    &mut self.own,
                    |table| condition.uses(table),
                    turn,
                    &self.op,
                    &mut self.turn.seed,
                );
            }
            if step.when.as_ref().is_none_or(|when| self.holds(when)) || self.error.is_some() {
                return Some(NextStep { index, pause: step.think, is_repeated: false });
            }
            // What it would have saved is `none`.
            let session = self.http.session(self.turn.identity());
            for name in
                self.http.plans[step.request].request.saved().filter(|name| session.get(name).is_none())
            {
                self.own[name] = self.own[name].take();
            }
            self.index += 1;
        }
    }

    fn holds(&mut self, condition: &Template) -> bool {
        let (http, user) = (self.http, self.turn.identity());
        let cookies = json!({ "cookies": http.transport.jars.values(user) });
        let contexts = [&cookies, &self.own, &*http.session(user), &http.nodes[self.node].context];
        match condition.render_in(&contexts, &mut self.turn.seed) {
            Ok(result) => result == "true",
            Err(error) => {
                // A saved value may lack a field.
                if !error.is_undefined() {
                    self.error = Some(error);
                }
                false
            }
        }
    }

    /// Sends the current step. `healed` tells since when there has been no fault, and `None` during one.
    pub async fn send(
        &mut self,
        turn: Turn,
        deadline: Instant,
        healed: impl FnOnce() -> Option<Instant>,
    ) -> Answered {
        let (flow, turn, sent) =
            (self.flow, Turn { is_visitor: self.turn.is_visitor, ..turn }, Instant::now());
        let step = &flow.steps[self.index];
        if let Some(error) = self.error.take() {
            self.has_failed = true;
            return self.http.unsent(&error);
        }
        self.op.f = step.request;
        let until = step.repeat.as_ref().map(|repeat| &repeat.until);
        let mut answered = self.http.ask(turn, self.node, &self.op, (&mut self.own, until), deadline).await;
        if let (Answer::Ok, Some(names)) = (answered.answer, &flow.keep) {
            let names = names.iter().flat_map(|name| [name.clone(), page::base_key(name)]);
            let kept = names.filter_map(|name| self.own.get(&name).map(|value| (name, value.clone())));
            self.http.save(turn.identity(), &kept.collect());
        }
        if !step.repeat.as_ref().is_some_and(|repeat| self.repeats(repeat, &mut answered, sent, healed())) {
            (self.index, self.attempts) = (self.index + 1, None);
            self.has_failed = answered.answer != Answer::Ok;
        }
        answered
    }

    /// Whether another attempt follows this one. At the bound, the attempt may become a failure.
    fn repeats(
        &mut self,
        repeat: &Repeat,
        answered: &mut Answered,
        sent: Instant,
        healed: Option<Instant>,
    ) -> bool {
        let is_rule = repeat.otherwise == Otherwise::Violation;
        let (violations, latency_s) = (&self.http.nodes[self.node].violations, sent.elapsed().as_secs_f64());
        // A quick refusal says nothing about the usual latency.
        let fastest_s =
            violations.note_poll(self.op.f, if answered.answer == Answer::Ok { latency_s } else { f64::MAX });
        let latency_s = std::mem::replace(&mut self.latency_s, latency_s).min(latency_s);
        // A rule outlasts the errors that a fault causes.
        let Some(last) = answered
            .error
            .take_if(|_| answered.is_unmet)
            .or_else(|| answered.error.clone().filter(|_| is_rule))
        else {
            return false;
        };
        let (count, first) = self.attempts.map_or((1, sent), |(count, first)| (count + 1, first));
        self.attempts = Some((count, first));
        let since = if is_rule { healed.map(|healed| healed.max(first)) } else { Some(first) };
        let bound = match since.zip(repeat.within).filter(|(since, within)| sent >= *since + *within) {
            Some((since, within)) if since > first => format!("{within:?} of the last heal"),
            Some((_, within)) => format!("{within:?}"),
            None if count >= repeat.at_most => format!("{count} attempts"),
            None => return true,
        };
        if repeat.otherwise != Otherwise::Continue {
            let error = format!("expected {} within {bound}: {last}", repeat.until.as_written());
            let polls = json!({ "status": answered.status, "latency_s": latency_s, "fastest_s": fastest_s });
            if is_rule && let Err(error) = violations.report_with(self.op.f, &error, &polls) {
                self.http.defect.report(format!("a violation cannot be recorded: {error}"));
            }
            // Without a response, nobody knows whether the condition holds.
            if answered.status.is_some() {
                (answered.answer, answered.error) = (self.http.after_error(true), Some(error));
            }
        }
        false
    }
}
