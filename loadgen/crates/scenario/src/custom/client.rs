//! `[client]`: a program that speaks JSON lines, or templates of HTTP requests.

use std::collections::BTreeMap;

use super::{HttpSettings, Model, NamedRequests, Request, Template, Timeouts, named::check_name};
use crate::document::{Invalid, Item, Keys};
use crate::keys::{CLIENT, TIMEOUTS};

/// The operations of the standard workloads, and those of the run itself.
const FUNCTIONS: [&str; 16] = [
    "read", "write", "cas", "get", "put", "append", "add", "transfer", "txn", "enqueue", "dequeue",
    "generate", "acquire", "release", "setup", "status",
];
const MAX_REQUESTS: usize = crate::OperationId::MAX_OWN;

/// How operations reach the nodes.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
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
    #[doc(hidden)]
    pub fails_over: bool,
    /// The time limits outside the load.
    #[doc(hidden)]
    pub timeouts: Timeouts,
    /// The settings of HTTP templates.
    #[doc(hidden)]
    pub http: HttpSettings,
    /// The requests of the load, if they have the user's own names.
    #[doc(hidden)]
    pub named: Option<NamedRequests>,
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
    pub(super) fn read(item: &Item, ports: &[(String, Option<u16>)], model: Model) -> Result<Self, Invalid> {
        let section = item.section(&CLIENT)?;
        let settings = HttpSettings::read(&section)?;
        let mut named = None;
        let (driving, has_setup, has_status) = match section.get("http") {
            Some(http) => {
                if let Some(item) = CLIENT.known[..6].iter().find_map(|key| section.get(key)) {
                    return Err(item.invalid("cannot be combined with client.http", "no such key"));
                }
                let (requests, is_named) = requests(&http, ports, &settings, model)?;
                let has = |name: &str| requests.get(name).is_some_and(|request| is_of_the_run(name, request));
                let load = requests.iter().filter(|(name, _)| !has(name));
                named = is_named.then(|| {
                    NamedRequests::new(load.map(|(name, request)| (*name, request.weight.unwrap_or(1))))
                });
                let [has_setup, has_status] = ["setup", "status"].map(has);
                (Driving::Http(requests), has_setup, has_status)
            }
            None => {
                if let Some(item) = HttpSettings::KEYS.iter().find_map(|key| section.get(key)) {
                    return Err(
                        item.invalid("is a setting of client.http", "no such key with a client program")
                    );
                }
                let count = |key, default, most| {
                    section.get(key).map_or(Ok(default), |item| item.integer_u32(1..=most))
                };
                let flag = |key| section.get(key).map_or(Ok(false), |item| item.boolean());
                let program = Driving::Program {
                    command: Template::command(
                        &section.need("command", "a client program, or client.http")?,
                    )?,
                    env: Template::table(section.get("env"), "a table of environment variables")?,
                    processes: count("processes", 4, 256)?,
                    in_flight: count("in_flight", 1, 1_000_000)?,
                };
                (program, flag("setup")?, flag("status")?)
            }
        };
        let routes = [("any", Route::Any), ("fixed", Route::Fixed), ("leader", Route::Leader)];
        let route = section.get("route").map_or(Ok(Route::Fixed), |item| item.choice(&routes, &[]))?;
        if route == Route::Leader && !has_status {
            return Err(section.invalid("route", "no leader is known", super::NEEDS_STATUS));
        }
        let timeouts = Timeouts::read(&section.section("timeouts", &TIMEOUTS)?)?;
        let fails_over = section.get("failover").map_or(Ok(false), |item| item.boolean())?;
        Ok(Self { driving, route, has_setup, has_status, fails_over, timeouts, http: settings, named })
    }

    /// Whether a template of this name is an operation of the workload or of the run, and not only there for the values
    /// that it saves.
    #[doc(hidden)]
    pub fn is_standard(&self, name: &str) -> bool {
        self.named.is_none() && FUNCTIONS.contains(&name)
    }
}

/// Whether the run itself sends this request. A weight makes it part of the load instead.
fn is_of_the_run(name: &str, request: &Request) -> bool {
    matches!(name, "setup" | "status") && request.weight.is_none()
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
        if model != Model::Load && request.weight.is_some() {
            return Err(
                item.invalid(format!("has a weight, and the workload is {}", model.name()), "load.mix")
            );
        }
        names.push(name);
        requests.insert(name, request);
    }
    if model != Model::Load {
        // Any other request is a misspelt operation.
        names.retain(|name| !requests[name].save.is_empty());
        table.section(&Keys { known: &[&FUNCTIONS[..], &names].concat(), later: &[] })?;
        return Ok((requests, false));
    }
    let is_standard =
        requests.iter().all(|(name, request)| FUNCTIONS.contains(name) && request.weight.is_none())
            && (requests.contains_key("read") || requests.contains_key("write"));
    let mut load = requests.iter().filter(|(name, request)| !is_of_the_run(name, request));
    if load.all(|(_, request)| request.weight == Some(0)) {
        return Err(table.invalid("has no request for the load", "one with a weight above 0"));
    }
    Ok((requests, !is_standard))
}
