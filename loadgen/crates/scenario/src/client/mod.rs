//! `[client]`: a program that speaks JSON lines, or templates of HTTP requests.

pub(crate) mod flow;
pub(crate) mod form;
pub(crate) mod named;
pub(crate) mod request;
#[cfg(test)]
mod tests;
pub(crate) mod timeouts;

use std::{collections::BTreeMap, path::PathBuf};

pub use self::{
    flow::{Flow, FlowStep, Otherwise, Repeat},
    form::{Form, Upload},
    named::{NamedRequests, OperationNames},
    request::{Expectation, HttpSettings, HttpVersion, Request, Response, RowOrder},
    timeouts::Timeouts,
};
use self::{
    named::check_name,
    request::{DataFiles, data, headers, omitted_headers, version},
    timeouts::TimeoutKeys,
};
use crate::{
    document::{Invalid, Item},
    keys::{
        Scope::{ClientProgram, Http},
        format::*,
        table,
    },
    node::env,
    template::{Template, command},
    workload::{Function, Model, ModelSpec},
};

/// What it takes to know the leader.
pub(crate) const NEEDS_STATUS: &str = "client.status = true, or a template client.http.status";

const PEM: &str = "the path of a PEM file";
const MAX_REQUESTS: usize = crate::OperationId::MAX_OWN;

table! {
    ClientKeys "client" "`[client]`" {
        /// a program that speaks JSON lines; [Clients](../testing/your-own-system.md#clients) explains this table
        command: Vec<Template> = command().only_for(ClientProgram);
        /// its environment variables, and those of [test commands](../testing/commands.md)
        env: Vec<(String, Template)> = env().only_for(ClientProgram);
        /// its operations with [your own names](../testing/rules.md#in-a-client-program), and their weights
        operations: Option<NamedRequests> = map(number()).read(operations).optional().only_for(ClientProgram);
        /// client processes per node and load generator, up to 256
        processes: u32 = count(1..=256).or(4).only_for(ClientProgram);
        /// concurrent requests per client process
        in_flight: u32 = count(1..=1_000_000).or(1).only_for(ClientProgram);
        /// whether it takes the operation `setup`
        setup: bool = flag().or(false).only_for(ClientProgram);
        /// whether it takes the operation `status`
        status: bool = flag().or(false).only_for(ClientProgram);
        /// instead of a program, a request for each operation, or [requests with your own
        /// names](../testing/load-testing.md#several-requests)
        http = map(subtable("request"));
        /// [flows](../testing/flows.md) of these requests, by name
        flows = map(subtable("flow")).only_for(Http);
        /// each user has a [cookie jar](../testing/flows.md#cookies)
        cookies: Option<bool> = flag().optional().by_default("in most load tests").only_for(Http);
        /// the cookies with which each user starts, in curl's format
        cookie_file: Option<PathBuf> = path("the path of a file").optional().only_for(Http);
        /// whose [connections](../testing/flows.md#connections) a request uses
        connections: Option<bool> = named([("per-user", false), ("shared", true)])
            .optional().by_default("per user with flows or logins").only_for(Http);
        /// the headers of all requests; `false` leaves one out
        headers: Vec<(String, Template)> = map(either(text(), flag())).read(headers).or_value(Vec::new()).only_for(Http);
        /// [CSV files](../testing/load-testing.md#values), by the name of their placeholder
        data: DataFiles = map(either(text(), subtable("data"))).read(data).or_value(BTreeMap::new()).only_for(Http);
        /// 1.1 or 2
        http_version: Option<HttpVersion> = number().read(version).optional().by_default("negotiated").only_for(Http);
        /// follow up to 10 redirects
        redirects: bool = flag().or(false).only_for(Http);
        /// ask for compressed responses
        compressed: bool = flag().or(false).only_for(Http);
        /// use HTTPS for nodes whose address has no scheme
        tls: Option<bool> = flag().optional().by_default("with one of the next keys").only_for(Http);
        /// a PEM file with the certificates to trust
        ca: Option<PathBuf> = path(PEM).optional().by_default("the system's").only_for(Http);
        /// a PEM file with the client certificate
        cert: Option<PathBuf> = path(PEM).optional().only_for(Http);
        /// a PEM file with its private key
        key: Option<PathBuf> = path(PEM).optional().by_default("in `cert`").only_for(Http);
        /// accept any certificate
        insecure: bool = flag().or(false).only_for(Http);
        /// the name that certificates must have
        server_name: Option<String> = string("a host name").optional().by_default("the node's host").only_for(Http);
        /// which node is asked
        route: Route = named([("any", Route::Any), ("fixed", Route::Fixed), ("leader", Route::Leader)]).or("fixed");
        /// whether a client fails over to other nodes, so that it may succeed [while its node is
        /// down](run-directory.md#faults-must-take-effect)
        failover: bool = flag().or(false);
        /// [time limits](time-limits.md) outside the load
        timeouts = subtable("timeouts");
        /// further names of variables, headers and fields that hold [secrets](../testing/load-testing.md#secrets)
        secrets = list(text());
    }
}

/// How operations reach the nodes.
#[derive(Debug, Clone, PartialEq)]
pub struct Client {
    /// What carries them out.
    pub driving: Driving,
    /// Which node is asked.
    pub route: Route,
    /// Whether the operation `setup` precedes the load.
    pub has_setup: bool,
    /// Whether the operation `status` names the leader.
    pub has_status: bool,
    /// Whether a client may turn to other nodes than its own.
    pub fails_over: bool,
    /// The time limits outside the load.
    pub timeouts: Timeouts,
    /// The settings of HTTP templates.
    pub http: HttpSettings,
    /// The requests of the load, if they have the user's own names.
    pub named: Option<NamedRequests>,
    /// The flows, by name.
    pub flows: BTreeMap<&'static str, Flow>,
}

/// What carries out operations.
#[derive(Debug, Clone, PartialEq)]
pub enum Driving {
    /// Processes of a program, each for one node.
    Program {
        /// The program and its arguments.
        command: Vec<Template>,
        /// Further environment variables.
        env: Vec<(String, Template)>,
        /// How many there are for each node, in each load generator.
        processes: u32,
        /// How many operations one of them is given at a time.
        in_flight: u32,
    },
    /// A request for each operation, by its name.
    Http(BTreeMap<&'static str, Request>),
}

/// Which node is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route {
    /// One that is drawn for each operation.
    Any,
    /// The same one for all operations of a simulated client.
    Fixed,
    /// The one that `status` names.
    Leader,
}

impl Client {
    pub(crate) fn read(
        keys: &ClientKeys,
        ports: &[(String, Option<u16>)],
        model: Model,
        has_workload: bool,
    ) -> Result<Self, Invalid> {
        keys.secrets().iter().try_for_each(crate::secrets::check_names)?;
        let settings = HttpSettings::read(keys)?;
        let mut named = keys.operations()?;
        if named.is_some() && model != Model::Load {
            let wrong = format!("cannot be combined with the workload {}", model.name());
            return Err(keys.invalid("operations", wrong, "no workload.name"));
        }
        if let Some(item) = keys.flows().filter(|_| model != Model::Load) {
            return Err(item.invalid(
                format!("cannot be combined with the workload {}", model.name()),
                "no workload.name",
            ));
        }
        let has_commands = model == Model::Commands;
        let of_program = ClientKeys::table().keys.iter().filter(|key| key.scope == Some(ClientProgram));
        let of_program =
            of_program.filter(|key| !has_commands || key.name != "env").find_map(|key| keys.get(key.name));
        let mut flows = BTreeMap::new();
        let (driving, has_setup, has_status) = match keys.http() {
            Some(http) => {
                if let Some(item) = of_program {
                    return Err(item.invalid("cannot be combined with client.http", "no such key"));
                }
                let (mut requests, mut is_named) = requests(&http, ports, &settings, model)?;
                if let Some(lone) =
                    lone_request(&requests).filter(|_| !has_workload && keys.flows().is_none())
                {
                    requests.entry(lone).and_modify(|request| _ = request.weight.get_or_insert(1));
                    is_named = true;
                }
                flows = keys
                    .flows()
                    .map(|table| flow::read(&table, &requests, &settings.data))
                    .transpose()?
                    .unwrap_or_default();
                for (name, request) in &mut requests {
                    request.weight =
                        request.weight.or(flows.values().any(|flow| flow.has(name)).then_some(0));
                }
                let has = |name: &str| requests.get(name).is_some_and(|request| is_of_the_run(name, request));
                let load = requests.iter().filter(|(name, _)| !has(name));
                let mut weights =
                    Vec::from_iter(load.map(|(name, request)| (*name, request.weight.unwrap_or(1))));
                weights.extend(
                    flows.iter().filter(|(_, flow)| !flow.is_once).map(|(name, flow)| (*name, flow.weight)),
                );
                if model == Model::Load && weights.iter().all(|(_, weight)| *weight == 0) {
                    return Err(http.invalid("has no request for the load", "one with a weight above 0"));
                }
                let mut written = Vec::new();
                for table in keys.flows().iter().chain([&http]) {
                    written
                        .extend(table.entries("a table")?.iter().map(|item| item.name_in(table).to_owned()));
                }
                named = (is_named || !flows.is_empty())
                    .then(|| NamedRequests { written, ..NamedRequests::new(weights) });
                let [has_setup, has_status] = ["setup", "status"].map(has);
                (Driving::Http(requests), has_setup, has_status)
            }
            None if has_commands && of_program.is_none() => (Driving::Http(BTreeMap::new()), false, false),
            None => {
                if let Some(item) = ClientKeys::table().given(Http, keys) {
                    return Err(
                        item.invalid("is a setting of client.http", "no such key with a client program")
                    );
                }
                keys.need("command", "a client program, or client.http")?;
                let program = Driving::Program {
                    command: keys.command()?,
                    env: keys.env()?,
                    processes: keys.processes()?,
                    in_flight: keys.in_flight()?,
                };
                (program, keys.setup()?, keys.status()?)
            }
        };
        let route = keys.route()?;
        if route == Route::Leader && !has_status {
            return Err(keys.invalid("route", "no leader is known", NEEDS_STATUS));
        }
        let mut timeouts = Timeouts::read(&TimeoutKeys::within(keys, "timeouts")?)?;
        // The end of a run must not cut off a flow before its deadline.
        timeouts.convergence = flows
            .values()
            .filter_map(Flow::deadline)
            .fold(timeouts.convergence, |most, own| most.max(2 * own));
        let fails_over = keys.failover()?;
        Ok(Self { driving, route, has_setup, has_status, fails_over, timeouts, http: settings, named, flows })
    }

    /// See [`lone_request`].
    pub(crate) fn lone_request(&self) -> Option<&'static str> {
        let Driving::Http(requests) = &self.driving else { return None };
        lone_request(requests).filter(|_| self.flows.is_empty())
    }

    /// Whether a flow must end within some time of the last heal.
    pub fn has_deadlines(&self) -> bool {
        self.flows.values().any(|flow| flow.deadline().is_some())
    }

    /// Where a flow may not do what its author thinks.
    pub fn flow_warnings(&self, is_closed_loop: bool) -> Vec<String> {
        let Driving::Http(requests) = &self.driving else { return Vec::new() };
        flow::warnings(&self.flows, requests, &self.http.headers, is_closed_loop)
    }

    /// The flow of the load that has this name.
    pub fn flow(&self, name: &str) -> Option<&Flow> {
        self.flows.get(name).filter(|flow| !flow.is_once)
    }

    /// Whether a template of this name is an operation of the workload or of the run, and not only there for the values
    /// that it saves.
    pub fn is_standard(&self, name: &str) -> bool {
        self.named.is_none() && functions().contains(&name)
    }
}

/// The operations of the standard workloads, and those of the run itself.
fn functions() -> Vec<&'static str> {
    let mut names = Vec::new();
    for name in Function::all().map(|function| function.name).chain(["setup", "status"]) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

fn operations(table: &Item) -> Result<NamedRequests, Invalid> {
    let mut weights = BTreeMap::new();
    let entries = table.entries("names with weights, such as { pay = 9, audit = 1 }")?;
    if entries.len() > MAX_REQUESTS {
        return Err(table.invalid("has too many operations", format!("at most {MAX_REQUESTS}")));
    }
    for item in entries {
        let taken = Vec::from_iter(weights.keys().copied().chain(["setup", "status"]));
        weights.insert(check_name(&item, item.name_in(table), &taken)?, item.integer_u32(0..=1_000_000)?);
    }
    if weights.values().all(|weight| *weight == 0) {
        return Err(table.invalid("has no operation for the load", "one with a weight above 0"));
    }
    Ok(NamedRequests::new(weights))
}

/// Whether the run itself sends this request. A weight makes it part of the load instead.
fn is_of_the_run(name: &str, request: &Request) -> bool {
    matches!(name, "setup" | "status") && request.weight.is_none()
}

/// `read` or `write`, if the load has no other request. No workload can check that, so the name is the user's own.
fn lone_request(requests: &BTreeMap<&'static str, Request>) -> Option<&'static str> {
    let mut load = requests.iter().filter(|(name, request)| !is_of_the_run(name, request));
    load.next()
        .map(|(name, _)| *name)
        .filter(|name| matches!(*name, "read" | "write") && load.next().is_none())
}

/// Reads `[client.http]`, and tells whether its requests have the user's own names.
fn requests(
    table: &Item,
    ports: &[(String, Option<u16>)],
    settings: &HttpSettings,
    model: Model,
) -> Result<(BTreeMap<&'static str, Request>, bool), Invalid> {
    let entries = table.entries("a table for each request, such as [client.http.search]")?;
    if entries.len() > MAX_REQUESTS {
        return Err(
            table.invalid(format!("has {} requests", entries.len()), format!("at most {MAX_REQUESTS}"))
        );
    }
    let mut requests = BTreeMap::new();
    let mut names = Vec::new();
    for item in &entries {
        let name = check_name(item, item.name_in(table), &names)?;
        let request = Request::read(item, ports, settings)?;
        if is_of_the_run(name, &request) && !request.save.is_empty() {
            let expected = "another name for a request that saves values, such as login";
            return Err(item.invalid("cannot save values, because the clients do not send it", expected));
        }
        if ModelSpec::of(model).is_checked() && request.weight.is_some() {
            return Err(
                item.invalid(format!("has a weight, and the workload is {}", model.name()), "load.mix")
            );
        }
        names.push(name);
        requests.insert(name, request);
    }
    if model == Model::Commands {
        table.section(&["setup", "status"])?;
        return Ok((requests, false));
    }
    if ModelSpec::of(model).is_checked() {
        // Any other request is a misspelt operation.
        names.retain(|name| !requests[name].save.is_empty());
        table.section(&[functions(), names].concat()).map_err(|error| {
            let own = Vec::from_iter(ModelSpec::of(model).functions.iter().map(|function| function.name));
            let expected = format!(
                "{}, setup, status or a request with `save`, because the workload {} sends no others",
                own.join(", "),
                model.name()
            );
            Invalid { expected, ..error }
        })?;
        return Ok((requests, false));
    }
    let is_standard =
        requests.iter().all(|(name, request)| functions().contains(name) && request.weight.is_none())
            && (requests.contains_key("read") || requests.contains_key("write"));
    Ok((requests, !is_standard))
}

impl HttpSettings {
    fn read(client: &ClientKeys) -> Result<Self, Invalid> {
        if client.get("key").is_some() {
            client.need("cert", "the certificate that belongs to client.key")?;
        }
        let needs_tls = ["ca", "cert", "insecure", "server_name"].iter().any(|key| client.get(key).is_some());
        Ok(Self {
            headers: client.headers()?,
            omitted_headers: omitted_headers(client)?,
            cookies: client.cookies()?,
            cookie_file: client.cookie_file()?,
            shares_connections: client.connections()?,
            version: client.http_version()?,
            redirects: client.redirects()?,
            compressed: client.compressed()?,
            tls: client.tls()?.unwrap_or(needs_tls),
            ca: client.ca()?,
            cert: client.cert()?,
            key: client.key()?,
            insecure: client.insecure()?,
            server_name: client.server_name()?,
            data: client.data()?,
        })
    }
}
