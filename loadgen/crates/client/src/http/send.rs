//! The way of one request: it is filled in, exchanged, counted and examined.

use std::{borrow::Cow, pin::pin, sync::Arc};

use hyper::{
    HeaderMap,
    header::{HOST, REFERER},
};
use loadgen_cluster::requests::{Exchanged, Timing};
use loadgen_scenario::{client::Expectation, secrets::Secrets, template::Template, workload::Answer};
use serde_json::{Map, Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};
use url::{Position, Url};

use super::{
    Error, Http, Node, Scope,
    body::{Reply, SMALL},
    in_template, is_mistake,
    origin::{Message, Origin},
    page,
    plan::Plan,
    response::{self, Judgement, describe, judge},
    trace::Trace,
};
use crate::{Answered, Op, Turn, Twice, shown, writes::Fields};

/// A request that was sent.
struct Sent<'a> {
    f: &'static str,
    is_conditional: bool,
    client: u32,
    node: usize,
    origin: Cow<'a, Arc<Origin>>,
    message: Cow<'a, Message>,
    /// What its user has saved, if it needs that.
    session: Option<Arc<Value>>,
    random: u64,
    until: Option<Arc<Template>>,
    /// Whether its user would log in again.
    may_expire: bool,
}

impl Sent<'_> {
    /// Its URL after redirects.
    fn url(&self, reply: &Reply) -> String {
        let own = || format!("{}{}", self.origin.url(), self.message.target);
        reply.redirected.as_ref().map_or_else(own, |(url, _)| url.clone())
    }

    fn with(&self, reply: &Reply, cookies: Map<String, Value>) -> Exchanged {
        let pairs = |headers: &HeaderMap| {
            let pairs = headers.iter().map(|(name, value)| (name, String::from_utf8_lossy(value.as_bytes())));
            pairs.map(|(name, value)| (name.to_string(), value.into_owned())).collect()
        };
        Exchanged {
            name: self.f,
            method: self.message.method.to_string(),
            url: format!("{}{}", self.origin.url(), self.message.target),
            headers: pairs(&self.message.headers),
            body: self.message.body.parts().concat(),
            status: reply.head.status.as_u16(),
            redirected: reply.redirected.as_ref().map(|(url, _)| url.clone()),
            response_headers: pairs(&reply.head.headers),
            text: response::text(reply).into_owned(),
            cookies: cookies
                .into_iter()
                .map(|(name, value)| (name, value.as_str().unwrap_or_default().to_owned()))
                .collect(),
        }
    }
}

/// Whether a status is about the server's state, and not about the request.
fn is_overload(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..600)
}

/// Gives a `Referer` at this server the name in the `Host` header, since applications refuse to go back to another.
fn name_referer(headers: &mut HeaderMap, origin: &Origin) -> Option<()> {
    let (referer, host) = (headers.get(REFERER)?.to_str().ok()?, headers.get(HOST)?.to_str().ok()?);
    let (path, (scheme, _)) = (referer.strip_prefix(&(origin.url() + "/"))?, referer.split_once("://")?);
    headers.insert(REFERER, format!("{scheme}://{host}/{path}").parse().ok()?).map(drop)
}

/// The values of a response that may identify a row.
fn received(reply: &mut Reply) -> Fields {
    let is_readable = !reply.is_large() && {
        let encoded = reply.body.clone();
        // The rules for the response are to meet the same error.
        reply.decompress().inspect_err(|_| reply.body = encoded).is_ok()
    };
    let own = reply.head.headers.get("location").and_then(|url| url.to_str().ok());
    let location = reply.redirected.as_ref().map(|(url, _)| &**url).or(own);
    Fields::of_response(location, if is_readable { &reply.body } else { &[] })
}

impl Http {
    /// The scope gets the rows that are drawn, and the saved values.
    pub(super) async fn send(
        self: &Arc<Self>,
        turn: Turn,
        node: usize,
        op: &Op,
        scope: Scope<'_>,
        may_expire: bool,
        deadline: Instant,
    ) -> Answered {
        let answered = self.try_send(turn, node, op, scope, may_expire, deadline).await;
        answered.unwrap_or_else(|error| self.defect.report(self.secrets.redact(&in_template(op.f, &error))))
    }

    /// An error is one of the templates.
    async fn try_send(
        self: &Arc<Self>,
        turn: Turn,
        node: usize,
        op: &Op,
        (own, until): Scope<'_>,
        may_expire: bool,
        deadline: Instant,
    ) -> Result<Answered, Error> {
        let plan = self.plans.get(op.f).ok_or("there is no such template")?;
        let request = &plan.request;
        let is_step = !own.is_null();
        let mut sent = match self.fill_in(plan, turn, node, op, own)? {
            Ok(sent) => Sent { until: until.cloned(), may_expire, ..sent },
            Err(reason) => return Ok(Answered::error(Answer::Fail, self.secrets.redact(&reason))),
        };
        if turn.stops_at_redirect {
            sent.message.to_mut().follows_redirects = false;
        }
        let reads_body = self.needs_results(op.f)
            || self.keeps_transcript
            || self.expressions(plan, &sent).any(|one| one.uses("body") || one.uses("text"));
        let mut trace = Trace::new(turn.identity(), turn.due);
        // A second DELETE gets another answer, which must not count as wrong.
        trace.may_repeat = !self.is_checked
            && !self.keeps_results
            && (sent.message.method.is_safe()
                || request.responses.iter().all(|rule| rule.violation.is_none()));
        trace.transcript = self.keeps_transcript.then(|| vec![self.request_line(&sent)]);
        let log = self.writes.as_ref().filter(|_| request.may_write());
        let keeps_body = reads_body || log.is_some();
        let mut exchanged = if let Some(twice) = turn.twice {
            timeout_at(deadline, Box::pin(self.exchange_twice(&sent, own, twice, keeps_body, &mut trace)))
                .await
        } else {
            // Pinned here, so that it is neither copied nor stored twice.
            let exchanging =
                pin!(self.transport.exchange(&sent.origin, &sent.message, keeps_body, &mut trace));
            timeout_at(deadline, exchanging).await
        };
        let status = if let Ok(Ok(reply)) = &exchanged { Some(reply.head.status.as_u16()) } else { None };
        let is_unread = exchanged.is_err() && trace.was_held;
        trace.timing.unread = is_unread.into();
        if turn.due.is_some() {
            self.count(op.f, status, std::mem::take(&mut trace.timing));
        }
        let secrets = self.keeps_transcript.then(|| self.secrets_of(&sent, &[own]));
        let logged = log.map(|log| {
            let Message { target, headers, body, .. } = &*sent.message;
            let reply = exchanged.as_mut().ok().and_then(|reply| reply.as_mut().ok());
            Box::new((
                log,
                Fields::of_request(target, headers, body.start()),
                reply.map(|reply| received(reply)).unwrap_or_default(),
            ))
        });
        let has_left =
            turn.stops_at_redirect && matches!(&exchanged, Ok(Ok(reply)) if reply.location().is_some());
        let (mut answered, saved) = match exchanged {
            // The rules for the response are about the page at the end of the redirects.
            Ok(Ok(reply)) if has_left => {
                self.keep_exchanged(&sent, &reply);
                (Answered::new(Answer::Ok, Value::Null, None), Value::Null)
            }
            Ok(Ok(reply)) if reply.is_large() => {
                Box::pin(self.examine_aside(sent, own.clone(), reply, reads_body)).await?
            }
            Ok(Ok(mut reply)) => self.examine(&sent, own, &mut reply, reads_body)?,
            Ok(Err(error)) => {
                let error = self.secrets_of(&sent, &[own]).redact(&error);
                (Answered::error(self.after_error(trace.is_sent), error), Value::Null)
            }
            Err(_) if is_unread => {
                let error = "not read in time: other responses filled the load generator's memory";
                (Answered::error(Answer::Info, error), Value::Null)
            }
            Err(_) if trace.is_sent => (Answered::error(Answer::Info, "no answer in time"), Value::Null),
            Err(_) => (Answered::error(Answer::Fail, "no connection in time"), Value::Null),
        };
        answered.status = status;
        if let Some((log, sent, received)) = logged.map(|logged| *logged) {
            // Only that page tells whether the write was accepted.
            let unknown = has_left.then(|| Answered { answer: Answer::Info, ..answered.clone() });
            self.defect.check_log(log.add(op, unknown.as_ref().unwrap_or(&answered), sent, received));
        }
        let is_rejected = answered.answer != Answer::Ok && status.is_some_and(|status| !is_overload(status));
        if is_rejected && trace.has_cookies && self.transport.jars.are_implicit {
            self.counts[op.f].lock().timing.rejected_with_cookies += 1;
        }
        // A checker takes the order of the records for that of their times.
        answered.ended = (status.is_some() && !self.is_checked).then(|| trace.at - trace.held);
        if let Some((mut secrets, lines)) = secrets.zip(trace.transcript) {
            secrets.add_fields(&saved);
            lines.iter().for_each(|line| secrets.add_embedded(line));
            let values = saved
                .as_object()
                .into_iter()
                .flatten()
                .filter(|(name, _)| is_step && request.saved().any(|own| own == *name));
            let values = values.map(|(name, value)| format!("  saved {name} = {value}"));
            let lines = lines.into_iter().chain(answered.transcript).chain(values);
            answered.transcript = lines.map(|line| shown(&secrets.redact(&line))).collect();
        }
        if let (Answer::Ok, Value::Object(values)) = (answered.answer, saved) {
            if !is_step || self.logins.contains(&op.f) {
                self.save(turn.identity(), &values);
            }
            values.into_iter().for_each(|(name, value)| own[name] = value);
        }
        Ok(answered)
    }

    /// Returns the response that says what became of the request. A service may refuse the other one as a duplicate.
    async fn exchange_twice(
        &self,
        sent @ Sent { origin, message, client, .. }: &Sent<'_>,
        own: &Value,
        twice: Twice,
        reads_body: bool,
        trace: &mut Trace,
    ) -> Result<Box<Reply>, String> {
        let [mut one, mut other] =
            [(); 2].map(|()| Trace { may_repeat: trace.may_repeat, ..Trace::new(*client, None) });
        // Either copy may have arrived when the time is up.
        trace.is_sent = true;
        let first = self.transport.exchange(origin, message, reads_body, &mut one);
        let second = self.transport.exchange(origin, message, reads_body, &mut other);
        let (first, second) = match twice {
            Twice::Together => tokio::join!(first, second),
            Twice::InARow => (first.await, second.await),
        };
        (trace.timing, trace.at) = (one.timing, one.at.max(other.at));
        let rank = |reply: &mut Reply| {
            let judged = (reply.decompress().is_ok() || !reads_body)
                .then(|| self.judge(sent, own, reply).ok())
                .flatten();
            let rule = judged
                .as_ref()
                .and_then(|judged| judged.rule)
                .map(|rule| &self.plans[sent.f].request.responses[rule]);
            let is_ok = judged.is_some_and(|judged| judged.answer == Some(Answer::Ok));
            match reply.head.status.as_u16() {
                // A wrong answer is wrong whatever the other copy got.
                _ if rule.is_some_and(|rule| rule.violation.is_some()) => -1,
                // That copy may yet take effect.
                502 | 504 => 0,
                201 if is_ok => 1,
                _ if is_ok => 2,
                500.. => 3,
                _ => 4,
            }
        };
        let (mut first, mut second) = (first?, second?);
        Ok(if rank(&mut first) <= rank(&mut second) { first } else { second })
    }

    /// The inner error says why it cannot be sent, although the scenario may be right.
    fn fill_in(
        &self,
        plan: &Plan,
        turn: Turn,
        node: usize,
        op: &Op,
        own: &mut Value,
    ) -> Result<Result<Sent<'_>, String>, Error> {
        let Node { context, prefix, origins, constant, .. } = &self.nodes[node];
        let mut origin = Cow::Borrowed(&origins[&plan.request.port]);
        let session = plan.uses_saved.then(|| self.session(turn.identity()));
        let mut random = turn.seed;
        let message = match (constant.get(op.f), session.as_deref().unwrap_or(&Value::Null)) {
            (Some(message), _) => Cow::Borrowed(message),
            (None, session) => {
                self.add_placeholders(own, |name| super::uses(&plan.request, name), turn, op, &mut random);
                if plan.sends_cookies {
                    own["cookies"] = self.transport.jars.values(turn.identity()).into();
                }
                let (mut message, link) = match plan.render(prefix, &[own, session, context], &mut random) {
                    Err(error) if plan.blames_service(&error) => return Ok(Err(error.to_string())),
                    rendered => rendered?,
                };
                if let Some(link) = link {
                    let base = plan.link.as_ref().and_then(|name| {
                        [&*own, session].into_iter().find(|values| values.get(name).is_some())?
                            [page::base_key(name)]
                        .as_str()
                    });
                    let root = Url::parse(&format!("{}{prefix}/", origin.url()));
                    let url = root.and_then(|root| root.join(base.unwrap_or_default())?.join(&link));
                    let url = url.map(|url| self.transport.resolve_alias(url, &origin, &message));
                    match url.map_err(|error| error.to_string()).and_then(|url| self.transport.locate(&url)) {
                        Ok((other, target)) => (origin, message.target) = (Cow::Owned(other), target),
                        Err(error) => {
                            return Ok(Err(Secrets::hide_embedded(&format!(
                                "cannot send to {link}: {error}"
                            ))));
                        }
                    }
                    for name in plan.private_headers.iter().filter(|_| !self.is_node(&origin)) {
                        message.headers.remove(name);
                    }
                }
                name_referer(&mut message.headers, &origin);
                Cow::Owned(message)
            }
        };
        let is_conditional = self.is_checked && op.is_conditional();
        Ok(Ok(Sent {
            f: op.f,
            is_conditional,
            client: turn.identity(),
            node,
            origin,
            message,
            session,
            random,
            until: None,
            may_expire: false,
        }))
    }

    fn is_node(&self, origin: &Arc<Origin>) -> bool {
        self.nodes.iter().flat_map(|node| node.origins.values()).any(|own| Arc::ptr_eq(own, origin))
    }

    fn request_line(&self, Sent { f, origin, message, .. }: &Sent) -> String {
        let host = if self.is_node(origin) { String::new() } else { origin.url() };
        let body = match &self.plans[f].request.form {
            // Their encodings would hide secrets from redaction.
            Some(form) => {
                let names =
                    form.fields.iter().map(|(name, _)| name).chain(form.files.iter().map(|(name, _)| name));
                format!("with the fields {}", Vec::from_iter(names.map(String::as_str)).join(", ")).into()
            }
            None => String::from_utf8_lossy(&message.body.start()[..message.body.start().len().min(SMALL)]),
        };
        format!("→ {} {host}{} {}", message.method, message.target, body.trim())
    }

    fn count(&self, f: &str, status: Option<u16>, timing: Timing) {
        let mut counts = self.counts[f].lock();
        let Timing { sent_bytes, received_bytes, connections, repeats, unread, .. } = timing;
        counts.timing.merge(&match status {
            Some(_) => Timing { responses: 1, ..timing },
            None => Timing { sent_bytes, received_bytes, connections, repeats, unread, ..Timing::default() },
        });
        if let Some(status) = status {
            *counts.statuses.entry(status).or_default() += 1;
        }
    }

    /// Examines on another thread, because this one times the other requests.
    async fn examine_aside(
        self: &Arc<Self>,
        sent: Sent<'_>,
        own: Value,
        mut reply: Box<Reply>,
        is_whole: bool,
    ) -> Result<(Answered, Value), Error> {
        let (origin, message) = (Cow::Owned(sent.origin.into_owned()), Cow::Owned(sent.message.into_owned()));
        let Sent { f, is_conditional, client, node, session, random, until, may_expire, .. } = sent;
        let sent =
            Sent { f, is_conditional, client, node, origin, message, session, random, until, may_expire };
        let _turn = self.examiners.acquire().await?;
        let http = self.clone();
        spawn_blocking(move || http.examine(&sent, &own, &mut reply, is_whole)).await?
    }

    fn keep_exchanged(&self, sent: &Sent, reply: &Reply) {
        if let Some(all) =
            self.keeps_transcript.then(|| self.exchanged.lock()).as_deref_mut().and_then(Option::as_mut)
        {
            all.push(sent.with(reply, self.transport.jars.values(sent.client)));
        }
    }

    /// The outcome, and the values to save.
    fn examine(
        &self,
        sent: &Sent,
        own: &Value,
        reply: &mut Reply,
        is_whole: bool,
    ) -> Result<(Answered, Value), Error> {
        let request = &self.plans[sent.f].request;
        let node = &self.nodes[sent.node];
        let Message { method, target, .. } = &*sent.message;
        if let Some(error) = reply.decompress().err().filter(|_| is_whole) {
            return Ok((Answered::error(self.after_error(true), error), Value::Null));
        }
        self.keep_exchanged(sent, reply);
        let Judgement { rule, answer, flaw, value, mut saved, is_expired, is_unmet } =
            match self.judge(sent, own, reply) {
                Ok(judgement) => judgement,
                Err(error) if is_mistake(&error) => return Err(error),
                Err(error) => {
                    let secrets = self.secrets_of(sent, &[own]);
                    let error = secrets.redact(&error.to_string());
                    let error = format!("the response was `{}`: {error}", describe(reply, None, secrets));
                    // One odd response does not end a load test.
                    return match self.is_checked || self.keeps_transcript {
                        true => Err(error.into()),
                        false => Ok((Answered::error(self.after_error(true), error), Value::Null)),
                    };
                }
            };
        if !request.responses.is_empty() && (rule.is_some() || answer.is_some()) {
            *self.counts[sent.f].lock().matches.entry(rule).or_default() += 1;
        }
        for name in
            request.saved().filter(|name| self.plans.values().any(|plan| plan.link.as_deref() == Some(name)))
        {
            saved[page::base_key(name)] = self.base_of(&saved[name], sent, reply).into();
        }
        let secrets = || self.secrets_of(sent, &[own, &saved]);
        if let Some(meaning) = rule.and_then(|rule| request.responses[rule].violation.as_ref()) {
            let colon = if meaning.is_empty() { "" } else { ": " };
            let text = format!("{meaning}{colon}{method} {target} got {}", describe(reply, None, secrets()));
            node.violations.report(sent.f, &secrets().redact(&text))?;
        }
        let status = reply.head.status;
        let answer = answer.unwrap_or(self.after_error(true));
        let is_declined = answer == Answer::Fail && sent.is_conditional && !is_overload(status.as_u16());
        let error = (answer != Answer::Ok && !is_declined).then(|| {
            let is_unfollowed = flaw.is_none() && reply.location().is_some();
            describe(reply, flaw.as_deref(), secrets())
                + if is_unfollowed { "; --location or client.redirects follows it" } else { "" }
        });
        // Large bodies of a load test would fill the history.
        let is_kept = value.is_some() || reply.body.len() <= SMALL || self.is_checked || sent.f == "status";
        let value =
            (is_kept && self.needs_results(sent.f)).then(|| value.unwrap_or_else(|| response::body(reply)));
        let mut answered = Answered::new(answer, value.unwrap_or_default(), error);
        answered.is_expired = is_expired;
        if is_unmet {
            let text = format!("{method} {target} got {}", describe(reply, None, secrets()));
            (answered.is_unmet, answered.error) = (true, Some(secrets().redact(&text)));
        }
        answered
            .transcript
            .extend(self.keeps_transcript.then(|| format!("← {}", describe(reply, None, secrets()))));
        Ok((answered, saved))
    }

    /// What a saved link is relative to, without the host if that is a node. `None` for the root of the node.
    fn base_of(&self, link: &Value, sent: &Sent, reply: &Reply) -> Option<String> {
        let url = Url::parse(&sent.url(reply)).ok()?;
        let base = match link.as_str() {
            Some(link) if reply.head.headers.get("location").is_some_and(|own| own == link) => url,
            _ if response::content_type(reply).contains("html") => page::base(url, &response::text(reply)),
            Some(link) if link.starts_with(['?', '.']) => url,
            // An API hands out names such as `jobs/7`.
            _ => return None,
        };
        let is_node = self.transport.locate(&base).is_ok_and(|(origin, _)| self.is_node(&origin));
        Some(if is_node { base[Position::BeforePath..].to_owned() } else { base.into() })
    }

    /// The responses to it after which its user logs in again.
    fn expiry(&self, sent: &Sent) -> Option<&Expectation> {
        Some(&sent.may_expire.then(|| self.once())??.again_on)
    }

    /// All that is evaluated on its response.
    fn expressions<'a>(&'a self, plan: &'a Plan, sent: &'a Sent<'a>) -> impl Iterator<Item = &'a Template> {
        let expiry = self.expiry(sent).into_iter().flat_map(|expiry| &expiry.conditions);
        plan.request.expressions().chain(sent.until.as_deref()).chain(expiry)
    }

    /// Applies the request's rules to a response. Nothing is recorded.
    fn judge(&self, sent: &Sent, own: &Value, reply: &Reply) -> Result<Judgement, Error> {
        let (plan, node) = (&self.plans[sent.f], &self.nodes[sent.node]);
        let expressions = Vec::from_iter(self.expressions(plan, sent));
        let uses = |name: &str| expressions.iter().any(|one| one.uses(name));
        let fields = response::placeholders(uses, reply, || self.transport.jars.values(sent.client));
        // It comes last, so that it does not hide a saved value.
        let url = if uses("url") { json!({ "url": sent.url(reply) }) } else { Value::Null };
        let contexts = [&fields, own, sent.session.as_deref().unwrap_or(&Value::Null), &node.context, &url];
        let mut random = sent.random;
        // A field that is not there yet is no error.
        let holds = |condition: &Template, saved: &Value| {
            let session = self.session(sent.client);
            match condition
                .render_in(&[&fields, saved, own, &session, &node.context, &url], &mut { sent.random })
            {
                Err(error) if error.is_mistake() => Err(error),
                result => Ok(result.is_ok_and(|result| result == "true")),
            }
        };
        if let Some(Expectation { status, conditions }) = self.expiry(sent) {
            let met = conditions.iter().map(|one| holds(one, &Value::Null)).collect::<Result<Vec<_>, _>>()?;
            if met.contains(&true) || status.contains(&reply.head.status.as_u16().into()) {
                return Ok(Judgement { is_expired: true, ..Judgement::default() });
            }
        }
        let evaluate =
            |expression: &Template| Ok(serde_json::from_str(&expression.render_in(&contexts, &mut random)?)?);
        let mut judgement = judge(&plan.request, reply, evaluate)?;
        if let (Some(until), Some(Answer::Ok)) = (&sent.until, judgement.answer) {
            judgement.is_unmet = !holds(until, &judgement.saved)?;
        }
        Ok(judgement)
    }

    fn needs_results(&self, f: &str) -> bool {
        self.is_checked || self.keeps_results || f == "status"
    }

    /// The outcome of a request that has ended with an error.
    pub(super) fn after_error(&self, is_sent: bool) -> Answer {
        if is_sent && (self.is_checked || self.keeps_results) { Answer::Info } else { Answer::Fail }
    }

    /// The scenario's secrets, and those that only this request and its user have.
    fn secrets_of(&self, sent: &Sent, contexts: &[&Value]) -> Secrets {
        let mut secrets = self.secrets.clone();
        for (_, value) in sent.message.headers.iter().filter(|(name, _)| self.secrets.is_name(name.as_str()))
        {
            secrets.add(&String::from_utf8_lossy(value.as_bytes()));
        }
        self.transport
            .jars
            .values(sent.client)
            .values()
            .filter_map(Value::as_str)
            .for_each(|value| secrets.add(value));
        contexts
            .iter()
            .copied()
            .chain(sent.session.as_deref())
            .for_each(|context| secrets.add_fields(context));
        secrets
    }
}
