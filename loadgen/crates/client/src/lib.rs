//! The client of a system that a scenario describes. It asks the node that it is told to, once.

mod http;
mod leader;
mod program;
mod violations;
mod writes;

use std::{
    collections::BTreeMap,
    fs::File,
    io::Write as _,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use loadgen_cluster::{
    mask::Mask,
    requests::{Exchanged, StatusCount, Traffic},
    spec::Placement,
};
use loadgen_scenario::{
    UserSystem,
    client::{Driving, Flow, Timeouts},
    node::{Address, AddressError, Endpoint},
    secrets::Secrets,
    template::TemplateError,
    workload::{Answer, Function},
};
use serde_json::Value;
use tokio::{sync::watch, time::Instant};

use self::writes::{Fields, WriteLog};
pub use self::{http::FlowRun, leader::Leaders};

/// The maximum size of an answer, bytes.
const MAX_ANSWER: usize = 48 << 20;
/// How much of an answer a message shows, characters.
const MAX_SHOWN: usize = 300;
/// The bit that tells a client as a new visitor from the client itself.
const VISITOR: u32 = 1 << 31;
/// How many clients log in at a time.
const LOGINS_IN_FLIGHT: usize = 8;

/// The client that a scenario describes cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// A template cannot be filled in.
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// The address of a node cannot be used.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// A file cannot be used.
    #[error("{key}: {}: {reason}", path.display())]
    File {
        /// The key of the scenario that names it.
        key: &'static str,
        /// Its path.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Another setting cannot be used.
    #[error("{0}")]
    Setting(String),
}

impl ClientError {
    fn file(key: &'static str, path: &Path, reason: impl ToString) -> Self {
        Self::File { key, path: path.to_owned(), reason: reason.to_string() }
    }
}

/// Who sends an operation. The default is the run itself.
#[derive(Debug, Clone, Copy, Default)]
pub struct Turn {
    /// The number of the simulated client.
    pub client: u32,
    /// The number of the operation.
    pub number: u64,
    /// The seed of its random choices.
    pub seed: u64,
    /// When it was due, if it is part of the load.
    pub due: Option<Instant>,
    /// How its request is sent twice, if it is.
    pub twice: Option<Twice>,
    /// Whether the client acts as a new visitor, with other cookies and values than its own.
    pub is_visitor: bool,
    /// Whether its user leaves instead of following a redirect.
    pub stops_at_redirect: bool,
}

/// When the second copy of a request is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Twice {
    /// With the first.
    Together,
    /// After the answer to the first.
    InARow,
}

impl Turn {
    /// That of a client's requests before the load.
    pub fn first_of(client: u32) -> Self {
        let hash = blake3::hash(&client.to_le_bytes());
        let seed = u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default());
        Self { client, number: client.into(), seed, ..Self::default() }
    }

    /// The key of its cookies and saved values.
    fn identity(self) -> u32 {
        if self.is_visitor { self.client | VISITOR } else { self.client }
    }
}

/// An operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op {
    /// Its name.
    pub f: &'static str,
    /// Its object, if the workload has several.
    pub key: Option<u32>,
    /// Its argument.
    pub value: Value,
}

impl Op {
    /// One without key and argument.
    pub fn plain(f: &'static str) -> Self {
        Self { f, key: None, value: Value::Null }
    }

    /// Whether a healthy system may decline it.
    pub fn is_conditional(&self) -> bool {
        Function::named(self.f).is_some_and(|function| function.is_conditional)
    }
}

/// How an operation has ended.
#[derive(Debug, Clone)]
pub struct Answered {
    /// Whether it has taken effect.
    pub answer: Answer,
    /// Its result.
    pub value: Value,
    /// What went wrong. A `fail` without it is an orderly refusal.
    pub error: Option<String>,
    /// What was sent and what came back, if the client was asked to keep that.
    pub transcript: Vec<String>,
    /// Whether the client program ended instead of answering.
    pub has_crashed: bool,
    /// Whether a client program was given the operation, and printed no answer. Only known with a transcript.
    pub is_silent: bool,
    /// Identifies the client process that was given the operation, among those of all generators.
    pub client: Option<u64>,
    /// The status of its HTTP response.
    pub status: Option<u16>,
    /// When its last byte arrived, if the time for examining it is not to count.
    pub ended: Option<Instant>,
    /// Whether the response says that the login has expired.
    is_expired: bool,
    /// Whether it is a success that does not meet the `until` of its step. `error` then describes the response.
    is_unmet: bool,
}

impl Answered {
    fn new(answer: Answer, value: Value, error: Option<String>) -> Self {
        Self {
            answer,
            value,
            error,
            transcript: Vec::new(),
            has_crashed: false,
            is_silent: false,
            client: None,
            status: None,
            ended: None,
            is_expired: false,
            is_unmet: false,
        }
    }

    fn error(answer: Answer, error: impl ToString) -> Self {
        Self::new(answer, Value::Null, Some(error.to_string()))
    }

    /// Adds to the error which key of `client.timeouts` has run out.
    pub fn name_timeout(&mut self, key: &str, limit: Duration) {
        let error = self.error.as_deref().unwrap_or("it has failed");
        // The key comes first, because a long error is truncated.
        self.error =
            Some(format!("gave up after {limit:?} (raise client.timeouts.{key} to wait longer): {error}"));
    }

    /// Whether it shows that the node works. A lock is probed with a release that it must decline.
    pub fn is_served(&self, op: &Op) -> bool {
        self.answer == Answer::Ok
            || (op.f == "release" && self.answer == Answer::Fail && self.error.is_none())
    }
}

/// The beginning of a text.
pub fn shown(text: &str) -> String {
    let mut characters = text.chars();
    let head: String = characters.by_ref().take(MAX_SHOWN).collect();
    if characters.next().is_some() { head + "…" } else { head }
}

/// Where a client runs, and what it is for.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// The executable that supervises client programs.
    pub program: PathBuf,
    /// The folder with a folder for each node, which gets the logs of its client programs.
    pub folder: PathBuf,
    /// The address of each `node:port`, such as `n1:client`; see [`Placement::access`].
    pub routes: BTreeMap<String, String>,
    /// A client program that leaves an operation unanswered for this long hangs.
    pub timeout: Duration,
    /// Whether it carries the load. Otherwise, it has one process a node, and keeps transcripts.
    pub is_for_load: bool,
    /// The index of its load generator, and their number. They take turns with the rows of a file.
    pub generator: (u32, u32),
}

impl ClientOptions {
    /// The network namespace from which the nodes are reached, if they are isolated.
    fn namespace(&self) -> Option<String> {
        self.routes.get(Placement::CLIENT_NAMESPACE).cloned()
    }
}

/// A client of all nodes.
pub struct SystemClient {
    transport: Transport,
    /// The host and the ports of each node.
    addresses: Vec<Address>,
    /// The folder with the logs.
    folder: PathBuf,
    timeouts: Timeouts,
    secrets: Secrets,
    /// Only for the load of client programs.
    writes: Option<WriteLog>,
    defect: Defect,
}

enum Transport {
    /// For each node.
    Programs(Vec<program::Pool>),
    Http(Arc<http::Http>),
}

/// The first failure that is the fault of the scenario, its client or this machine, and not of the system.
#[derive(Debug, Clone, Default)]
struct Defect(watch::Sender<Option<String>>);

impl Defect {
    fn report(&self, what: String) -> Answered {
        self.0.send_modify(|first| _ = first.get_or_insert_with(|| what.clone()));
        Answered::error(Answer::Info, what)
    }

    /// Without its line, a write that was repeated would look like one that the system has doubled.
    fn check_log(&self, written: std::io::Result<()>) {
        if let Err(error) = written {
            self.report(format!("a write cannot be recorded: {error}"));
        }
    }
}

impl SystemClient {
    /// A client of this number of nodes. Must be called on a tokio runtime.
    ///
    /// # Errors
    /// If a template cannot be filled in, or a file that the client needs cannot be read.
    pub fn new(system: &UserSystem, nodes: u32, options: &ClientOptions) -> Result<Self, ClientError> {
        let of_node = |id: u32| {
            let address =
                |name: &str| options.routes.get(&format!("n{id}:{name}"))?.parse::<SocketAddr>().ok();
            let all: Vec<_> =
                system.node.ports.iter().filter_map(|(name, _)| Some((name, address(name)?))).collect();
            let host = all.first().map(|(_, address)| address.ip().to_string()).unwrap_or_default();
            let ports = all.into_iter().map(|(name, address)| (name.clone(), address.port())).collect();
            Endpoint { address: (host, ports), tls: None, prefix: String::new() }
        };
        let endpoints = match system.node.is_running() {
            true => system.endpoints()?,
            false => (1..=nodes).map(of_node).collect(),
        };
        let addresses: Vec<_> = endpoints.iter().map(|endpoint| endpoint.address.clone()).collect();
        let contexts = (0..addresses.len()).map(|index| {
            let mut context = system.context(&addresses, index);
            context["run"] = run_id(&options.folder).into();
            context
        });
        let defect = Defect::default();
        let timeouts = system.client.timeouts;
        let transport = match &system.client.driving {
            Driving::Program { command, env, processes, in_flight } => {
                let size = if options.is_for_load { (*processes, *in_flight) } else { (1, 1) };
                let start = |(index, context)| {
                    let mut launch = system.launch(command, env, &context)?;
                    launch.namespace = options.namespace();
                    Ok(program::Pool::start(index, launch, size, system, options, defect.clone()))
                };
                Transport::Programs(contexts.enumerate().map(start).collect::<Result<_, ClientError>>()?)
            }
            Driving::Http(requests) => {
                let nodes = endpoints.iter().zip(contexts).collect();
                Transport::Http(Arc::new(http::Http::new(system, requests, nodes, options, defect.clone())?))
            }
        };
        let folder = options.folder.clone();
        let is_logged = options.is_for_load && matches!(transport, Transport::Programs(_));
        let writes = is_logged.then(|| WriteLog::open(&folder, system.secrets())).flatten();
        Ok(Self { transport, addresses, folder, timeouts, secrets: system.secrets(), writes, defect })
    }

    /// The number of nodes.
    pub fn nodes(&self) -> usize {
        self.addresses.len()
    }

    fn http(&self) -> Option<&Arc<http::Http>> {
        let Transport::Http(http) = &self.transport else { return None };
        Some(http)
    }

    /// Asks the node with this index, for the run itself.
    pub async fn ask(&self, node: usize, op: &Op, deadline: Instant) -> Answered {
        self.ask_as(Turn::default(), node, op, deadline).await
    }

    /// Asks the node with this index. An operation that was sent and is not answered by the deadline is `info`.
    pub async fn ask_as(&self, turn: Turn, node: usize, op: &Op, deadline: Instant) -> Answered {
        match &self.transport {
            Transport::Programs(pools) => {
                let mut answered = Box::pin(pools[node].ask(op, deadline)).await;
                for text in answered.error.iter_mut().chain(&mut answered.transcript) {
                    *text = self.secrets.redact(text);
                }
                if let Some(log) = self.writes.as_ref().filter(|_| !op.value.is_null()) {
                    let [sent, received] = [("value", &op.value), ("response", &answered.value)]
                        .map(|(name, value)| Fields::of_json(name, value));
                    self.defect.check_log(log.add(op, &answered, sent, received));
                }
                answered
            }
            Transport::Http(http) => http.ask(turn, node, op, (&mut Value::Null, None), deadline).await,
        }
    }

    /// Starts a flow for a user who has [logged in](Self::log_in). `None` without HTTP templates.
    pub fn begin<'a>(&'a self, flow: &'a Flow, turn: Turn, node: usize, op: &Op) -> Option<FlowRun<'a>> {
        Some(FlowRun::begin(self.http()?, flow, turn, node, op))
    }

    /// Logs in one user, if users do.
    pub async fn log_in_as(&self, turn: Turn, node: usize) -> Option<Answered> {
        let http = self.http().filter(|http| http.has_logins())?;
        Some(http.log_in(turn, node, Instant::now() + self.timeouts.setup).await)
    }

    /// The HTTP requests that were answered since the last call. Nothing is kept before the first, nor for the load.
    pub fn take_exchanged(&self) -> Vec<Exchanged> {
        self.http().and_then(|http| http.exchanged.lock().replace(Vec::new())).unwrap_or_default()
    }

    /// Sends a node the safe ones of these requests, or else `GET /` if it may. Returns a status that says that an
    /// upstream is down.
    pub async fn gateway_error(&self, node: usize, names: &[&str], may_ask_root: bool) -> Option<u16> {
        self.http()?.gateway_error(node, names, may_ask_root).await
    }

    /// The figures of its HTTP requests.
    pub fn traffic(&self) -> (Vec<StatusCount>, Traffic) {
        self.http().map(|http| http.traffic()).unwrap_or_default()
    }

    /// The result of an operation as JSON, without secrets.
    pub fn redacted(&self, result: &Value) -> String {
        let mut secrets = self.secrets.clone();
        secrets.add_fields(result);
        let text = secrets.redact(&result.to_string());
        // A secret may have been a number.
        if text.parse::<Value>().is_ok() { text } else { Value::from(text).to_string() }
    }

    /// Has each client process carry out an operation, so that starting and connecting do not count as latency. So
    /// does each process that later replaces one. Returns whether all of them ended within the set-up timeout.
    pub async fn warm_up(&self, op: &Op) -> bool {
        let deadline = Instant::now() + self.timeouts.setup;
        let nodes = (0..self.nodes()).map(|node| async move {
            match &self.transport {
                Transport::Programs(pools) => pools[node].warm_up(op, deadline).await,
                Transport::Http(_) => drop(self.ask(node, op, deadline).await),
            }
        });
        join_all(nodes).await;
        Instant::now() < deadline
    }

    /// Opens a connection to each node for HTTP templates, without sending a request.
    ///
    /// # Errors
    /// Why a node cannot be reached.
    pub async fn connect(&self) -> Result<(), String> {
        let Some(http) = self.http() else { return Ok(()) };
        let limit = self.timeouts.setup;
        for node in 0..self.nodes() {
            let connected = tokio::time::timeout(limit, http.connect(node)).await;
            let late =
                || Err(format!("no connection after {limit:?}; raise client.timeouts.setup to wait longer"));
            connected.unwrap_or_else(|_| late()).map_err(|error| format!("n{}: {error}", node + 1))?;
        }
        Ok(())
    }

    /// Has these clients send the requests whose values they need, each to the node that is given with it.
    ///
    /// # Errors
    /// The first request that has failed.
    pub async fn log_in(&self, clients: impl Iterator<Item = (u32, usize)> + Send) -> Result<(), String> {
        let Some(http) = self.http().filter(|http| http.has_logins()) else { return Ok(()) };
        let log_in = |(client, node)| async move {
            let answered =
                http.log_in(Turn::first_of(client), node, Instant::now() + self.timeouts.setup).await;
            answered.error.map_or(Ok(()), |error| Err(format!("client {client} at n{}: {error}", node + 1)))
        };
        stream::iter(Vec::from_iter(clients)).map(Ok).try_for_each_concurrent(LOGINS_IN_FLIGHT, log_in).await
    }

    /// Fills in every HTTP template for a client that has logged in, with the key and the value of `op`.
    ///
    /// # Errors
    /// If one cannot be filled in.
    pub fn check(&self, client: u32, op: &Op) -> Result<(), String> {
        self.http().map_or(Ok(()), |http| http.check(Turn::first_of(client), op))
    }

    /// Describes the first answer that could not be understood, as soon as there is one.
    pub fn defect(&self) -> watch::Receiver<Option<String>> {
        self.defect.0.subscribe()
    }
}

/// The placeholder `run`, given the folder with the nodes' logs.
pub fn run_id(folder: &Path) -> String {
    blake3::hash(folder.as_os_str().as_encoded_bytes()).to_hex()[..10].to_owned()
}

/// The log of the client programs of the node with this index.
pub fn log_of(folder: &Path, node: usize) -> PathBuf {
    folder.join(format!("n{}/client.txt", node + 1))
}

/// Adds a line of the run's own to the log of a client.
fn note(log: &Path, text: &str) {
    let line = format!("evaluation: {}\n", Mask::of(log).redact(text));
    // The log is only a help.
    let _ = File::options()
        .create(true)
        .append(true)
        .open(log)
        .and_then(|mut log| log.write_all(line.as_bytes()));
}
