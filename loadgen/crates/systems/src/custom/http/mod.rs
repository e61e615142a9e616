//! HTTP without code: fills in a request for each operation, and finds the rule for its response.

mod origin;
mod plan;
mod rows;
mod tls;
mod transport;

use std::{
    collections::{BTreeMap, HashMap},
    fs::File,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use hyper::header::SET_COOKIE;
use loadgen_scenario::custom::{
    Answer, Custom, Endpoint, ModelSpec, Request, Response, RowOrder, Secrets, Template, TemplateError,
    is_secret_name,
};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, timeout_at};
use veil_env::files;

use self::{
    origin::{Dialer, Message, Origin},
    plan::{Plan, uses},
    rows::Rows,
    transport::{Reply, Transport, location},
};
use super::{Answered, ClientError, ClientOptions, Defect, Op, Turn, shown, violations::Violations};

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The maximum size of a CSV file or a body, bytes.
const MAX_FILE: u64 = 1 << 30;
/// The maximum size of a body that is recorded for a check of the user's, bytes.
const MAX_KEPT_BODY: usize = 16 << 10;
/// The placeholders that each request has of its own, beside rows and saved values.
const OF_THE_REQUEST: [&str; 3] = ["key", "value", "client"];

/// The requests to all nodes.
pub(super) struct Http {
    plans: BTreeMap<&'static str, Plan>,
    /// The requests that each client sends first, for the values that they save.
    logins: Vec<&'static str>,
    /// What each client has saved.
    sessions: Mutex<HashMap<u32, Arc<Value>>>,
    /// With the number of the row that is next in sequence.
    tables: Vec<(String, Rows, RowOrder, AtomicU64)>,
    generators: u64,
    nodes: Vec<Node>,
    transport: Transport,
    /// Whether a checker examines the answers. Otherwise an error is a failure, whatever effect it may have had.
    is_checked: bool,
    /// Whether a check of the user's does.
    keeps_results: bool,
    keeps_transcript: bool,
    secrets: Secrets,
    defect: Defect,
}

struct Node {
    /// The placeholders that all its requests have.
    context: Value,
    prefix: String,
    violations: Violations,
    /// By the name of their port.
    origins: BTreeMap<String, Arc<Origin>>,
    /// The requests that are always the same.
    constant: BTreeMap<&'static str, Message>,
}

impl Http {
    /// `nodes` has the address and the placeholders of each node.
    pub(super) fn new(
        custom: &Custom,
        requests: &BTreeMap<&'static str, Request>,
        nodes: Vec<(&Endpoint, Value)>,
        options: &ClientOptions,
        defect: Defect,
    ) -> Result<Self, ClientError> {
        let settings = &custom.client.http;
        let (mut plans, logins) = plan::plans(&custom.client, requests);
        for plan in plans.values_mut() {
            let file = plan.request.body_file.as_ref().map(|file| read("body_file", &custom.folder, file));
            plan.file = file.transpose()?.map(Into::into);
        }
        let mut tables = Vec::new();
        for (name, (file, order)) in &settings.data {
            let templates =
                plans.values().flat_map(|plan| plan.request.templates().chain(plan.request.expressions()));
            let mut used: Vec<_> = templates.flat_map(|template| template.fields_of(name)).collect();
            used.sort_unstable();
            used.dedup();
            let rows = Rows::parse(&read("client.data", &custom.folder, file)?, &used);
            let rows =
                rows.map_err(|reason| ClientError::file("client.data", &custom.folder.join(file), reason))?;
            tables.push((name.clone(), rows, *order, AtomicU64::new(options.generator.0.into())));
        }
        let dialer =
            Dialer { version: settings.version, namespace: options.namespace(), timeout: options.timeout };
        let transport = Transport::new(settings.clone(), custom.folder.clone(), dialer);
        let is_constant = |plan: &Plan| {
            let mut varying = OF_THE_REQUEST.into_iter().chain(settings.data.keys().map(String::as_str));
            !plan.needs_session
                && !plan.request.templates().any(Template::varies)
                && !varying.any(|name| uses(&plan.request, name))
        };
        let node = |(index, (endpoint, context)): (usize, (&Endpoint, Value))| {
            let mut node = Node {
                context,
                prefix: endpoint.prefix.clone(),
                violations: Violations::new(&options.folder, index, custom.secrets()),
                origins: BTreeMap::new(),
                constant: BTreeMap::new(),
            };
            for (name, plan) in &plans {
                let invalid = |error: Error| ClientError::Setting(in_template(name, &error));
                let port = &plan.request.port;
                let address = endpoint.authority(Some(port));
                let address =
                    address.ok_or_else(|| invalid(format!("node.ports has no number for {port}").into()))?;
                let origin = transport.origin(
                    address,
                    endpoint.tls.unwrap_or(settings.tls),
                    settings.server_name.as_deref(),
                )?;
                node.origins.insert(port.clone(), origin);
                if is_constant(plan) {
                    let message = plan.render(&node.prefix, &[&node.context], &mut 0);
                    node.constant.insert(name, message.map_err(invalid)?);
                }
            }
            Ok(node)
        };
        Ok(Self {
            nodes: nodes.into_iter().enumerate().map(node).collect::<Result<_, ClientError>>()?,
            plans,
            logins,
            sessions: Mutex::default(),
            tables,
            generators: options.generator.1.into(),
            transport,
            is_checked: ModelSpec::of(custom.workload.model).is_checked(),
            keeps_results: custom.keeps_results(),
            keeps_transcript: !options.is_for_load,
            secrets: custom.secrets(),
            defect,
        })
    }

    /// What the user should know about the files that were read.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let legacy = self.tables.iter().filter(|(_, rows, ..)| rows.is_legacy);
        legacy.map(|(name, ..)| format!("client.data.{name} is not UTF-8, and is read as Windows-1252"))
    }

    /// Opens a connection to each port of a node, and keeps it for the first request.
    pub(super) async fn connect(&self, node: usize) -> Result<(), String> {
        for origin in self.nodes[node].origins.values() {
            origin.release(origin.acquire(0).await?);
        }
        Ok(())
    }

    /// Fills in every request, so that a wrong placeholder is found before the load.
    pub(super) fn check(&self, turn: Turn, op: &Op) -> Result<(), String> {
        for (name, plan) in &self.plans {
            let mut random = turn.seed;
            let own = self.placeholders(plan, turn, op, 0, &mut random);
            let contexts = [&*self.session(plan, turn), &own, &self.nodes[0].context];
            plan.render("", &contexts, &mut random).map_err(|error| in_template(name, &error))?;
        }
        Ok(())
    }

    /// Whether clients send anything before the load.
    pub(super) fn has_logins(&self) -> bool {
        !self.logins.is_empty()
    }

    /// Has a client send the requests whose values it needs. Returns the last answer, with the transcripts of all.
    pub(super) async fn log_in(&self, turn: Turn, node: usize, deadline: Instant) -> Answered {
        let mut transcript = Vec::new();
        for f in &self.logins {
            let op = Op { f, key: Some(turn.client), value: turn.client.into() };
            let mut answered = self.send(turn, node, &op, deadline).await;
            transcript.append(&mut answered.transcript);
            if answered.answer != Answer::Ok {
                self.sessions.lock().remove(&turn.client);
                // The operation that needs the values is not sent.
                let error = format!("{f}: {}", answered.error.unwrap_or_default());
                return Answered { transcript, ..Answered::error(Answer::Fail, error) };
            }
        }
        Answered { transcript, ..Answered::new(Answer::Ok, Value::Null, None) }
    }

    pub(super) async fn ask(&self, turn: Turn, node: usize, op: &Op, deadline: Instant) -> Answered {
        let needs_session = self.plans.get(op.f).is_some_and(|plan| plan.needs_session);
        let mut transcript = Vec::new();
        if needs_session && !self.sessions.lock().contains_key(&turn.client) {
            let login = Box::pin(self.log_in(turn, node, deadline)).await;
            if login.answer != Answer::Ok {
                return login;
            }
            transcript = login.transcript;
        }
        let mut answered = self.send(turn, node, op, deadline).await;
        answered.transcript.splice(..0, transcript);
        answered
    }

    async fn send(&self, turn: Turn, node: usize, op: &Op, deadline: Instant) -> Answered {
        let answered = self.try_send(turn, &self.nodes[node], op, deadline).await;
        answered.unwrap_or_else(|error| self.defect.report(self.secrets.redact(&in_template(op.f, &error))))
    }

    /// An error is one of the templates.
    async fn try_send(&self, turn: Turn, node: &Node, op: &Op, deadline: Instant) -> Result<Answered, Error> {
        let plan = self.plans.get(op.f).ok_or("there is no such template")?;
        let request = &plan.request;
        let mut random = turn.seed;
        let mut own = Value::Null;
        let mut session = None;
        let rendered;
        let message = match node.constant.get(op.f) {
            Some(message) => message,
            None => {
                own = self.placeholders(plan, turn, op, self.generators, &mut random);
                let session = session.insert(self.session(plan, turn));
                rendered = plan.render(&node.prefix, &[session, &own, &node.context], &mut random)?;
                &rendered
            }
        };
        let reads_body = self.is_checked
            || self.keeps_results
            || self.keeps_transcript
            || request.expressions().next().is_some()
            || op.f == "status";
        let mut is_sent = false;
        let origin = &node.origins[&request.port];
        let exchanging = self.transport.exchange(origin, turn.client, message, reads_body, &mut is_sent);
        let exchanged = timeout_at(deadline, exchanging).await;
        let session = session.as_deref().unwrap_or(&Value::Null);
        let secrets = |saved: &Value| self.secrets_of(message, &[saved, session, &own]);
        let mut saved = Value::Null;
        let mut received = None;
        let mut answered = match exchanged {
            Err(_) if is_sent => Answered::error(Answer::Info, "no answer in time"),
            Err(_) => Answered::error(Answer::Fail, "no connection in time"),
            Ok(Err(error)) => Answered::error(self.after_error(is_sent), secrets(&saved).redact(&error)),
            Ok(Ok(reply)) => {
                let status = reply.head.status;
                let response = if reads_body { response(&reply) } else { Value::Null };
                let contexts = [&response, session, &own, &node.context];
                let describe = |saved: &Value| describe(&reply, &secrets(saved));
                let mut evaluate = |expression: &Template| {
                    Ok::<Value, Error>(serde_json::from_str(&expression.render_in(&contexts, &mut random)?)?)
                };
                let judged = judge(request, &reply, &mut evaluate)
                    .map_err(|error| format!("the response was `{}`: {error}", describe(&saved)));
                let judged = match judged {
                    // One odd response does not end a load test.
                    Err(error) if !self.is_checked && !self.keeps_transcript => {
                        let failed = Answered::error(self.after_error(true), secrets(&saved).redact(&error));
                        return Ok(Answered { status: Some(status.as_u16()), ..failed });
                    }
                    judged => judged?,
                };
                let (rule, value) = judged;
                let usual = if status.is_success() { Answer::Ok } else { self.after_error(true) };
                let mut answer = rule.map_or(usual, |rule| rule.answer);
                if let Some(meaning) = rule.and_then(|rule| rule.violation.as_ref()) {
                    let colon = if meaning.is_empty() { "" } else { ": " };
                    let Message { method, target, .. } = message;
                    let text = format!("{meaning}{colon}{method} {target} got {}", describe(&saved));
                    node.violations.report(op.f, &secrets(&saved).redact(&text))?;
                }
                let mut lacking = None;
                for (name, expression) in request.save.iter().filter(|_| answer == Answer::Ok) {
                    match evaluate(expression) {
                        Ok(value) => saved[name] = value,
                        Err(_) => lacking = Some(name),
                    }
                }
                if lacking.is_some() {
                    answer = self.after_error(true);
                } else if let Value::Object(values) = &saved {
                    self.save(turn.client, values);
                }
                let is_overloaded = status.is_server_error() || matches!(status.as_u16(), 408 | 429);
                let is_declined =
                    answer == Answer::Fail && self.is_checked && op.is_conditional() && !is_overloaded;
                let error = match lacking {
                    Some(name) => Some(format!("nothing to save as {name} in {}", describe(&saved))),
                    None => (answer != Answer::Ok && !is_declined).then(|| describe(&saved)),
                };
                received = self.keeps_transcript.then(|| format!("← {}", describe(&saved)));
                // Nothing needs the bodies of a load test, which would fill the history.
                let is_small = value.is_some() || reply.body.len() <= MAX_KEPT_BODY;
                let is_result = self.is_checked || (self.keeps_results && is_small) || op.f == "status";
                let value = is_result.then(|| value.unwrap_or_else(|| response["body"].clone()));
                Answered {
                    status: Some(status.as_u16()),
                    ..Answered::new(answer, value.unwrap_or_default(), error)
                }
            }
        };
        if self.keeps_transcript {
            let line = format!(
                "{} {} {}",
                message.method,
                message.target,
                String::from_utf8_lossy(&message.body).trim()
            );
            answered.transcript.push(format!("→ {}", shown(&secrets(&saved).redact(&line))));
            answered.transcript.extend(received);
        }
        Ok(answered)
    }

    /// The outcome of a request that has ended with an error.
    fn after_error(&self, is_sent: bool) -> Answer {
        if is_sent && (self.is_checked || self.keeps_results) { Answer::Info } else { Answer::Fail }
    }

    /// The placeholders that a request has of its own. Sequences advance by `step` rows.
    fn placeholders(&self, plan: &Plan, turn: Turn, op: &Op, step: u64, random: &mut u64) -> Value {
        let mut own = json!({ "key": op.key, "value": op.value, "client": turn.client });
        for (name, rows, order, next) in self.tables.iter().filter(|(name, ..)| uses(&plan.request, name)) {
            // The seed is random, so a rotation of it is too.
            *random = random.rotate_left(21);
            own[name] = rows.row(match order {
                RowOrder::Random => *random,
                RowOrder::Sequential => next.fetch_add(step, Ordering::Relaxed),
                RowOrder::Client => turn.client.into(),
            });
        }
        own
    }

    fn session(&self, plan: &Plan, turn: Turn) -> Arc<Value> {
        plan.needs_session
            .then(|| self.sessions.lock().get(&turn.client).cloned())
            .flatten()
            .unwrap_or_default()
    }

    fn save(&self, client: u32, values: &Map<String, Value>) {
        let mut sessions = self.sessions.lock();
        let session = Arc::make_mut(sessions.entry(client).or_default());
        values.iter().for_each(|(name, value)| session[name] = value.clone());
    }

    /// The scenario's secrets, and those that only this request and its response have.
    fn secrets_of(&self, message: &Message, contexts: &[&Value]) -> Secrets {
        let mut secrets = self.secrets.clone();
        for (_, value) in message.headers.iter().filter(|(name, _)| is_secret_name(name.as_str())) {
            secrets.add(&String::from_utf8_lossy(value.as_bytes()));
        }
        contexts.iter().for_each(|context| secrets.add_fields(context));
        secrets
    }
}

/// Names the template, unless the error does.
fn in_template(name: &str, error: &Error) -> String {
    if error.is::<TemplateError>() { error.to_string() } else { format!("client.http.{name}: {error}") }
}

fn read(key: &'static str, folder: &Path, file: &Path) -> Result<Vec<u8>, ClientError> {
    let path = files::resolve(folder, file).map_err(|error| ClientError::file(key, file, error))?;
    let bytes = File::open(&path).and_then(|file| files::text::take(file, MAX_FILE));
    bytes.map_err(|error| ClientError::file(key, &path, error))
}

/// The placeholders of a response.
fn response(Reply { head, body }: &Reply) -> Value {
    let text = String::from_utf8_lossy(body);
    let headers: Map<_, _> =
        head.headers.iter().map(|(name, value)| (name.to_string(), json!(value.to_str().ok()))).collect();
    let cookies = head.headers.get_all(SET_COOKIE).iter().filter_map(|cookie| {
        let (name, value) = cookie.to_str().ok()?.split(';').next()?.split_once('=')?;
        Some((name.trim(), value.trim()))
    });
    let body = serde_json::from_str(&text).unwrap_or_else(|_| Value::from(text.as_ref()));
    let fields = [
        ("status", head.status.as_u16().into()),
        ("headers", headers.into()),
        ("cookies", cookies.collect()),
        ("body", body),
        ("text", text.into_owned().into()),
    ];
    fields.into_iter().collect()
}

/// `404 Not Found: no such user`.
fn describe(reply: &Reply, secrets: &Secrets) -> String {
    /// More than is shown, so that no secret is cut in two before it is found.
    const EXAMINED: usize = 16 << 10;
    let status = reply.head.status;
    let text = match location(reply) {
        Some(location) => format!("to {location}; --location or client.redirects follows it"),
        None => String::from_utf8_lossy(&reply.body[..reply.body.len().min(EXAMINED)]).into_owned(),
    };
    let mut secrets = secrets.clone();
    secrets.add_embedded(&text);
    // An error page only repeats the status.
    let is_page = text.trim_start().starts_with('<') && text.to_ascii_lowercase().contains("<html");
    let text =
        secrets.redact(if is_page { "" } else { &text }).split_whitespace().collect::<Vec<_>>().join(" ");
    let head = format!("{} {}", status.as_u16(), status.canonical_reason().unwrap_or_default());
    shown(&[head.trim(), &text].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": "))
}

/// The first rule that fits, and its value.
fn judge<'a>(
    request: &'a Request,
    reply: &Reply,
    mut evaluate: impl FnMut(&Template) -> Result<Value, Error>,
) -> Result<(Option<&'a Response>, Option<Value>), Error> {
    let status = reply.head.status;
    for rule in &request.responses {
        let has_status = match rule.status[..] {
            [] => status.is_success(),
            _ => rule.status.contains(&status.as_u16().into()),
        };
        if has_status && rule.when.as_ref().map(&mut evaluate).transpose()?.is_none_or(|holds| holds == true)
        {
            return Ok((Some(rule), rule.value.as_ref().map(evaluate).transpose()?));
        }
    }
    Ok((None, None))
}
