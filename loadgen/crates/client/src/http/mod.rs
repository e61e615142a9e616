//! HTTP without code: fills in a request for each operation, and finds the rule for its response.

mod body;
mod cookies;
mod flow;
mod form;
mod gateway;
mod login;
mod origin;
mod page;
mod payload;
mod plan;
mod response;
mod rows;
mod send;
mod tls;
mod trace;
mod transport;

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use loadgen_cluster::requests::{Exchanged, RuleMatches, StatusCount, Timing, Traffic};
use loadgen_scenario::{
    UserSystem,
    client::{Flow, Request, RowOrder},
    node::Endpoint,
    secrets::Secrets,
    template::{Template, TemplateError},
    workload::{Answer, ModelSpec},
};
use parking_lot::Mutex;
use serde_json::{Map, Value};
use tokio::sync::Semaphore;
use veil_env::files;

pub use self::flow::FlowRun;
use self::{
    cookies::Jar,
    origin::{Dialer, Message, Origin},
    plan::{Plan, uses},
    rows::Rows,
    transport::{Jars, Transport},
};
use super::{
    Answered, ClientError, ClientOptions, Defect, Op, Turn, violations::Violations, writes::WriteLog,
};

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The placeholders of a request's flow, or null, and the `until` of its step.
type Scope<'a> = (&'a mut Value, Option<&'a Arc<Template>>);

/// The maximum size of a CSV file or a body, bytes.
const MAX_FILE: u64 = 1 << 30;
/// So many users have connections of their own. Many more would use up the local ports.
const MAX_POOLS: usize = 20_000;
/// How many large responses are examined at a time, if there are spare CPUs.
const MAX_EXAMINERS: usize = 4;
/// The placeholders that each request has of its own, beside rows and saved values.
const OF_THE_REQUEST: [&str; 3] = ["key", "value", "client"];

/// The requests to all nodes.
pub(super) struct Http {
    plans: BTreeMap<&'static str, Plan>,
    counts: BTreeMap<&'static str, Mutex<Counts>>,
    flows: BTreeMap<&'static str, Flow>,
    examiners: Semaphore,
    /// Whether the requests have the user's own names.
    is_named: bool,
    /// The requests that each client sends first, for the values and cookies that they get.
    logins: Vec<&'static str>,
    /// What each client has saved.
    sessions: Mutex<HashMap<u32, Arc<Value>>>,
    logged_in: Mutex<HashMap<u32, login::Login>>,
    /// With the number of rows that were taken in sequence.
    tables: Vec<(String, Rows, RowOrder, AtomicU64)>,
    generator: (u32, u32),
    nodes: Vec<Node>,
    transport: Transport,
    /// Whether a checker examines the answers. Otherwise an error is a failure, whatever effect it may have had.
    is_checked: bool,
    /// Whether a check of the user's does.
    keeps_results: bool,
    keeps_transcript: bool,
    /// What was exchanged since it was last taken, once somebody has asked for that.
    pub(super) exchanged: Mutex<Option<Vec<Exchanged>>>,
    writes: Option<WriteLog>,
    secrets: Secrets,
    defect: Defect,
}

/// What became of the requests of one name.
#[derive(Default)]
struct Counts {
    timing: Timing,
    statuses: BTreeMap<u16, u64>,
    /// By response rule; `None` for successes without one.
    matches: BTreeMap<Option<usize>, u64>,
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
        system: &UserSystem,
        requests: &BTreeMap<&'static str, Request>,
        nodes: Vec<(&Endpoint, Value)>,
        options: &ClientOptions,
        defect: Defect,
    ) -> Result<Self, ClientError> {
        let settings = &system.client.http;
        let flows = &system.client.flows;
        let (mut plans, logins) = plan::plans(&system.secrets(), &system.client, requests);
        for plan in plans.values_mut() {
            let Request { body_file, form, .. } = &plan.request;
            let uploads = form.iter().flat_map(|form| &form.files).map(|(_, upload)| ("files", &upload.file));
            for (key, file) in body_file.iter().map(|file| ("body_file", file)).chain(uploads) {
                plan.files
                    .push(payload::shared(&system.folder.join(file), || read(key, &system.folder, file))?);
            }
        }
        let mut tables = Vec::new();
        for (name, (file, order)) in &settings.data {
            let templates =
                plans.values().flat_map(|plan| plan.request.templates().chain(plan.request.expressions()));
            let templates =
                templates.chain(flows.values().flat_map(|flow| &flow.values).map(|(_, value)| value));
            let templates = templates
                .chain(flows.values().flat_map(|flow| &flow.steps).flat_map(|step| step.conditions()));
            let mut used: Vec<_> = templates.flat_map(|template| template.fields_of(name)).collect();
            used.sort_unstable();
            used.dedup();
            let rows = Rows::parse(&read("client.data", &system.folder, file)?, &used);
            let rows =
                rows.map_err(|reason| ClientError::file("client.data", &system.folder.join(file), reason))?;
            tables.push((name.clone(), rows, *order, AtomicU64::new(0)));
        }
        let is_checked = ModelSpec::of(system.workload.model).is_checked();
        let has_users = !is_checked && (!flows.is_empty() || !logins.is_empty());
        let pools = match settings.shares_connections.unwrap_or(!has_users) || !options.is_for_load {
            true => 1,
            false => {
                let each = 2 * nodes.len();
                (veil_env::process::allow_open_files(each * MAX_POOLS) / each).clamp(1, MAX_POOLS)
            }
        };
        let dialer = Dialer {
            version: settings.version,
            namespace: options.namespace(),
            timeout: options.timeout,
            pools,
            defect: defect.clone(),
            sends_files: plans.values().any(|plan| !plan.files.is_empty()),
        };
        let hosts = nodes.iter().map(|(endpoint, _)| endpoint.address.0.trim_matches(['[', ']']).to_owned());
        let jars = jars(system, &plans, hosts.collect())?;
        let transport = Transport::new(
            settings.clone(),
            system.folder.clone(),
            dialer,
            jars,
            system.secrets(),
            !system.node.is_running(),
        );
        let is_constant = |plan: &Plan| {
            let mut varying = OF_THE_REQUEST.into_iter().chain(settings.data.keys().map(String::as_str));
            !plan.sends_saved
                && !plan.sends_cookies
                && plan.request.path.source().starts_with('/')
                && !plan.request.templates().any(Template::varies)
                && !varying.any(|name| uses(&plan.request, name))
        };
        let node = |(index, (endpoint, context)): (usize, (&Endpoint, Value))| {
            let mut node = Node {
                context,
                prefix: endpoint.prefix.clone(),
                violations: Violations::new(&options.folder, index, system.secrets()),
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
                    node.constant.insert(name, message.map_err(invalid)?.0);
                }
            }
            Ok(node)
        };
        Ok(Self {
            nodes: nodes.into_iter().enumerate().map(node).collect::<Result<_, ClientError>>()?,
            counts: plans.keys().map(|name| (*name, Mutex::default())).collect(),
            examiners: Semaphore::new(
                std::thread::available_parallelism()
                    .map_or(1, |cpus| (cpus.get() - 1).clamp(1, MAX_EXAMINERS)),
            ),
            flows: flows.clone(),
            is_named: system.client.named.is_some(),
            plans,
            logins,
            sessions: Mutex::default(),
            tables,
            generator: options.generator,
            logged_in: Mutex::default(),
            transport,
            is_checked,
            keeps_results: system.keeps_results(),
            keeps_transcript: !options.is_for_load,
            exchanged: Mutex::default(),
            writes: options.is_for_load.then(|| WriteLog::open(&options.folder, system.secrets())).flatten(),
            secrets: system.secrets(),
            defect,
        })
    }

    /// Opens a connection to each port of a node, and keeps it for the first request.
    pub(super) async fn connect(&self, node: usize) -> Result<(), String> {
        for origin in self.nodes[node].origins.values() {
            origin.release(0, origin.connect(0).await?);
        }
        Ok(())
    }

    /// Fills in the requests that need no earlier step, so that a wrong placeholder is found before the load.
    pub(super) fn check(&self, turn: Turn, op: &Op) -> Result<(), String> {
        let mut own =
            Value::from_iter(self.tables.iter().map(|(name, rows, ..)| (name.as_str(), rows.row(0))));
        self.add_placeholders(&mut own, |_| false, turn, op, &mut 0);
        for (name, plan) in self.plans.iter().filter(|(_, plan)| !plan.sends_cookies) {
            if !plan.sends_saved || !self.flows.values().any(|flow| flow.has(name)) {
                let contexts = [&*self.session(turn.client), &own, &self.nodes[0].context];
                let error =
                    plan.render("", &contexts, &mut 0).err().filter(|error| !plan.blames_service(error));
                error.map_or(Ok(()), |error| Err(in_template(name, &error)))?;
            }
        }
        Ok(())
    }

    /// Adds the placeholders with which a flow starts.
    fn add_values(
        &self,
        own: &mut Value,
        flow: &Flow,
        turn: Turn,
        node: usize,
        op: &Op,
    ) -> Result<(), TemplateError> {
        let mut random = turn.seed;
        // A value that the user keeps only needs one to start with.
        let is_kept = |name: &String| {
            flow.keep.iter().flatten().any(|kept| kept == name)
                && self.session(turn.identity()).get(name).is_some()
        };
        for (name, template) in flow.values.iter().filter(|(name, _)| !is_kept(name)) {
            self.add_placeholders(own, |table| template.uses(table), turn, op, &mut random);
            let contexts = [&*own, &self.session(turn.identity()), &self.nodes[node].context];
            own[name] = template.render_in(&contexts, &mut random)?.into();
        }
        Ok(())
    }

    /// The outcome of a step whose flow has a value or a condition that cannot be computed.
    fn unsent(&self, error: &TemplateError) -> Answered {
        let text = self.secrets.redact(&error.to_string());
        if error.is_mistake() { self.defect.report(text) } else { Answered::error(Answer::Fail, text) }
    }

    /// The figures of the requests so far.
    pub(super) fn traffic(&self) -> (Vec<StatusCount>, Traffic) {
        let (mut statuses, mut traffic) = (Vec::new(), Traffic::default());
        for (name, counts) in &self.counts {
            let counts = counts.lock();
            let operation = || (*name).to_owned();
            statuses.extend(counts.statuses.iter().map(|(&status, &count)| StatusCount {
                operation: operation(),
                status,
                count,
            }));
            if counts.timing != Timing::default() {
                traffic.timings.push(Timing { operation: operation(), ..counts.timing });
            }
            let request = &self.plans[name].request;
            // With an expectation, or for a checker, a rule is meant for the exceptions.
            let may_mislead = self.is_named && request.expect == Default::default();
            let rules = request
                .responses
                .iter()
                .enumerate()
                .filter(|(_, rule)| may_mislead && rule.answer == Answer::Ok);
            traffic.matches.extend(rules.map(|(rule, written)| {
                let [matched, unmatched] =
                    [Some(rule), None].map(|key| counts.matches.get(&key).copied().unwrap_or(0));
                // A list of statuses says what else may count as success.
                let unmatched =
                    if written.status.len() > 1 && written.when.is_none() { 0 } else { unmatched };
                RuleMatches { operation: operation(), rule, matched, unmatched }
            }));
        }
        (statuses, traffic)
    }

    /// Adds the placeholders that a request has of its own. The steps of a flow share their rows.
    fn add_placeholders(
        &self,
        own: &mut Value,
        uses: impl Fn(&str) -> bool,
        turn: Turn,
        op: &Op,
        random: &mut u64,
    ) {
        if own.get("client").is_none() {
            own["key"] = op.key.into();
            own["value"] = op.value.clone();
            own["client"] = turn.client.into();
        }
        for (name, rows, order, next) in &self.tables {
            if uses(name) && own.get(name).is_none() {
                // The seed is random, so a rotation of it is too.
                *random = random.rotate_left(21);
                own[name] = rows.row(match order {
                    RowOrder::Random => *random,
                    RowOrder::Sequential => {
                        rows.in_share(self.generator, next.fetch_add(1, Ordering::Relaxed))
                    }
                    RowOrder::Client => turn.client.into(),
                });
            }
        }
    }

    fn session(&self, client: u32) -> Arc<Value> {
        self.sessions.lock().get(&client).cloned().unwrap_or_default()
    }

    fn save(&self, client: u32, values: &Map<String, Value>) {
        let mut sessions = self.sessions.lock();
        let session = Arc::make_mut(sessions.entry(client).or_default());
        values.iter().for_each(|(name, value)| session[name] = value.clone());
    }
}

/// The cookie jars of a scenario whose nodes have these hosts.
fn jars(
    system: &UserSystem,
    plans: &BTreeMap<&'static str, Plan>,
    nodes: Vec<String>,
) -> Result<Jars, ClientError> {
    const KEY: &str = "client.cookie_file";
    let client = &system.client;
    let mut initial = Jar::default();
    if let Some((file, host)) = client.http.cookie_file.as_ref().zip(nodes.first()) {
        let text = veil_types::text::decode_lines(&read(KEY, &system.folder, file)?);
        let parsed = text.map_err(|error| error.to_string()).and_then(|text| Jar::parse(&text, host));
        initial = parsed.map_err(|reason| ClientError::file(KEY, file, reason))?;
    }
    let mut headers = plans.values().flat_map(|plan| &plan.request.headers);
    let is_manual = headers.any(|(name, _)| name.eq_ignore_ascii_case("cookie"));
    let are_needed = !client.flows.is_empty() || client.http.cookie_file.is_some();
    let is_usual = are_needed || (client.named.is_some() && !is_manual);
    let are_implicit =
        client.http.cookies.is_none() && !are_needed && !plans.values().any(|plan| plan.sends_cookies);
    Ok(Jars {
        initial,
        by_user: client.http.cookies.unwrap_or(is_usual).then(Mutex::default),
        are_implicit,
        nodes,
    })
}

/// Whether the scenario is wrong, whatever the service answers.
fn is_mistake(error: &Error) -> bool {
    error.downcast_ref().is_some_and(TemplateError::is_mistake)
}

/// Names the template, unless the error does.
fn in_template(name: &str, error: &Error) -> String {
    if error.is::<TemplateError>() { error.to_string() } else { format!("client.http.{name}: {error}") }
}

fn read(key: &'static str, folder: &Path, file: &Path) -> Result<Vec<u8>, ClientError> {
    let path = files::resolve(folder, file).map_err(|error| ClientError::file(key, file, error))?;
    files::text::read(&path, MAX_FILE).map_err(|error| ClientError::file(key, &path, error))
}
