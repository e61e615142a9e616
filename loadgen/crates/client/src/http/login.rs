//! Logs users in, before the load and again when their login has expired.

use std::sync::Arc;

use loadgen_scenario::{client::Flow, workload::Answer};
use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::{Http, Scope, page};
use crate::{Answered, Op, Turn};

/// The last login of a user.
pub(super) struct Login {
    /// When it began; `None` if it has failed.
    at: Option<Instant>,
    /// Its rows of data, so that the next login is that of the same account.
    rows: Map<String, Value>,
}

impl Http {
    /// Whether clients send anything before the load.
    pub(crate) fn has_logins(&self) -> bool {
        !self.logins.is_empty()
    }

    pub(super) fn once(&self) -> Option<&Flow> {
        self.flows.values().find(|flow| flow.is_once)
    }

    fn is_logged_in(&self, client: u32) -> bool {
        let at = self.logged_in.lock().get(&client).and_then(|login| login.at);
        at.is_some_and(|at| {
            self.once().and_then(|flow| flow.again_after).is_none_or(|age| at.elapsed() < age)
        })
    }

    /// Has a client send its first requests. Returns the last answer, with the transcripts of all.
    pub(crate) async fn log_in(self: &Arc<Self>, turn: Turn, node: usize, deadline: Instant) -> Answered {
        let (turn, began) =
            (Turn { due: None, twice: None, stops_at_redirect: false, ..turn }, Instant::now());
        let op = |f| Op { f, key: Some(turn.client), value: turn.client.into() };
        let once = self.once();
        // With the last session's cookie, a login page would redirect.
        if let Some(jars) = once.and(self.transport.jars.by_user.as_ref()) {
            jars.lock().remove(&turn.client);
        }
        let mut own =
            self.logged_in.lock().get(&turn.client).map_or(json!({}), |login| login.rows.clone().into());
        if let Some(Err(error)) = once.map(|flow| self.add_values(&mut own, flow, turn, node, &op(""))) {
            return self.unsent(&error);
        }
        let values =
            once.iter().flat_map(|flow| &flow.values).map(|(name, _)| (name.clone(), own[name].clone()));
        let values = Map::from_iter(values);
        let (mut transcript, mut error) = (Vec::new(), None);
        for f in &self.logins {
            if once.is_none() {
                own = Value::Null;
            }
            let mut answered = self.send(turn, node, &op(f), (&mut own, None), false, deadline).await;
            transcript.append(&mut answered.transcript);
            if answered.answer != Answer::Ok {
                error = Some(format!("{f}: {}", answered.error.unwrap_or_default()));
                break;
            }
        }
        self.save(turn.client, &values);
        let rows = self.tables.iter().filter_map(|(name, ..)| Some((name.clone(), own.get(name)?.clone())));
        let login = Login { at: error.is_none().then_some(began), rows: rows.collect() };
        self.logged_in.lock().insert(turn.client, login);
        // The operation that needs the values is not sent.
        let answer = if error.is_none() { Answer::Ok } else { Answer::Fail };
        Answered { transcript, ..Answered::new(answer, Value::Null, error) }
    }

    /// Sends a request, with a login before it if its user needs one. The time of that is part of its latency.
    pub(crate) async fn ask(
        self: &Arc<Self>,
        turn: Turn,
        node: usize,
        op: &Op,
        (own, until): Scope<'_>,
        deadline: Instant,
    ) -> Answered {
        let needs_login = self.has_logins()
            && !turn.is_visitor
            && self.plans.get(op.f).is_some_and(|plan| plan.needs_login);
        if !needs_login {
            return self.send(turn, node, op, (own, until), false, deadline).await;
        }
        let (is_step, mut transcript) = (!own.is_null(), Vec::new());
        let mut logs_in = !self.is_logged_in(turn.client);
        loop {
            if logs_in {
                let mut login = Box::pin(self.log_in(turn, node, deadline)).await;
                transcript.append(&mut login.transcript);
                if login.answer != Answer::Ok {
                    return Answered { transcript, ..login };
                }
                match own.as_object_mut().filter(|_| is_step) {
                    // The flow's older values must not hide the new ones.
                    Some(own) => {
                        self.logins.iter().flat_map(|f| self.plans[f].request.saved()).for_each(|name| {
                            own.remove(name);
                            own.remove(&page::base_key(name));
                        });
                    }
                    None => *own = Value::Null,
                }
            }
            let mut answered = self.send(turn, node, op, (own, until), !logs_in, deadline).await;
            answered.transcript.splice(..0, transcript);
            if !answered.is_expired {
                return answered;
            }
            (transcript, logs_in) = (answered.transcript, true);
        }
    }
}
