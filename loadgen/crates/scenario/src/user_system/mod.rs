//! A system that the scenario itself describes: `[node]`, `[client]`, `[workload]` and `[vars]`.

mod compose;
mod inputs;
mod redaction;
mod render;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::PathBuf};

use toml::{Table, Value};

use crate::{
    Cluster, FlowLoad, HistoryCheck, Images, Load, OperationId, Origin,
    client::{Client, ClientKeys, Driving, OperationNames, Request},
    document::{Invalid, Section},
    node::{Node, Source},
    rules::{Check, DataRule, Database, LogRules, checks, data},
    secrets,
    template::{Template, TemplateError},
    workload::{self, Commands, Model, ModelSpec, Workload, WorkloadKeys},
};

/// The tables that are written as they were read.
const VERBATIM: [&str; 8] = ["node", "client", "workload", "vars", "check", "logs", "database", "rule"];

const NEEDS_WORKLOAD: &str = "[workload] with a name, because the client performs standard operations such as read and write: \
                              \"cas-register\" or another workload checks them, and \"load\" only sends them";

/// The description of a system under test. Running it starts the programs that it names.
#[derive(Debug, Clone, PartialEq)]
pub struct UserSystem {
    /// The folder to which its paths are relative; by default, that of the scenario file.
    pub folder: PathBuf,
    /// What the nodes are.
    pub node: Node,
    /// How they are asked.
    pub client: Client,
    /// What they are asked.
    pub workload: Workload,
    /// The programs of the workload `commands`.
    pub commands: Option<Commands>,
    /// The user's own checks.
    pub checks: Vec<Check>,
    /// The databases that rules read.
    pub databases: Vec<Database>,
    /// The rules for their data.
    pub data_rules: Vec<DataRule>,
    /// What no member may log.
    pub logs: LogRules,
    /// Whether programs get a file for assertions.
    pub collects_assertions: bool,
    verbatim: Table,
}

impl UserSystem {
    /// The values of `[vars]`, with the environment variables that they name.
    pub fn vars(&self) -> Table {
        self.verbatim.get("vars").and_then(Value::as_table).map(resolved).unwrap_or_default()
    }

    /// Checks that the environment has what `[vars]` takes from it.
    ///
    /// # Errors
    /// If a variable is not set.
    pub fn check_vars(&self) -> Result<(), TemplateError> {
        self.verbatim.get("vars").map_or(Ok(()), |vars| resolve("vars", vars).map(drop))
    }

    /// What its operations are called.
    pub fn operation_names(&self) -> OperationNames {
        OperationNames::new(self.workload.model, self.client.named.as_ref())
    }

    /// The flows among its operations.
    pub fn flow_loads(&self) -> BTreeMap<OperationId, FlowLoad> {
        let names = self.operation_names();
        let flows = names.own().filter_map(|(id, name)| {
            let flow = self.client.flow(name)?;
            let steps = flow.requests().filter_map(|request| names.exactly(request)).collect();
            let pauses = flow.steps.iter().map(|step| step.think).chain(flow.pause);
            let think = pauses.map(|[least, most]| (least + most) / 2).sum();
            let certain = flow.steps.iter().filter(|step| step.when.is_none());
            let certain = certain.filter_map(|step| names.exactly(step.request)).collect();
            let varies = flow.steps.iter().any(|step| step.conditions().next().is_some());
            Some((id, FlowLoad { steps, certain, varies, think }))
        });
        flows.collect()
    }

    /// Whether a check reads the results of named operations, which are otherwise not recorded.
    pub fn keeps_results(&self) -> bool {
        !ModelSpec::of(self.workload.model).is_checked()
            && self.checks.iter().any(|check| check.reads_history)
    }

    /// The operations whose answers a response rule examines, or a client program with its own operations.
    pub fn judged_operations(&self) -> Vec<&'static str> {
        match &self.client.driving {
            Driving::Http(requests) => {
                let steps = || self.client.flows.values().flat_map(|flow| &flow.steps);
                let judged = requests.iter().filter(|(name, request)| {
                    request.responses.iter().any(|rule| rule.violation.is_some())
                        || steps().any(|step| step.request == **name && step.deadline().is_some())
                });
                judged.map(|(name, _)| *name).collect()
            }
            Driving::Program { .. } => self.operation_names().own().map(|(_, name)| name).collect(),
        }
    }

    /// The requests that may be sent twice. Reads are left out, since the load repeats them anyway.
    pub fn idempotent_requests(&self) -> Vec<&'static str> {
        // To most checkers, a write that takes effect twice is an anomaly, whatever its method.
        self.repeatable(self.workload.model == Model::Set || !ModelSpec::of(self.workload.model).is_checked())
    }

    /// The requests that are idempotent by their key or by the user's word, and not only by their method.
    pub fn stated_idempotent_requests(&self) -> Vec<&'static str> {
        self.repeatable(false)
    }

    fn repeatable(&self, trusts_method: bool) -> Vec<&'static str> {
        let Driving::Http(requests) = &self.client.driving else { return Vec::new() };
        let may_repeat = |request: &Request| {
            let mut headers = request
                .headers
                .iter()
                .chain(&self.client.http.headers)
                .map(|(name, _)| name.to_ascii_lowercase());
            request.idempotent.unwrap_or(match &*request.method {
                "GET" | "HEAD" | "OPTIONS" => false,
                "PUT" | "DELETE" if trusts_method => true,
                _ => headers
                    .any(|name| name.contains("idempotency") && !request.omitted_headers.contains(&name)),
            })
        };
        requests.iter().filter(|(_, request)| may_repeat(request)).map(|(name, _)| *name).collect()
    }

    /// Whether it states rules of its own, so that each of its runs has properties.
    pub fn has_rules(&self) -> bool {
        self.commands.is_some()
            || !self.checks.is_empty()
            || !self.data_rules.is_empty()
            || !self.logs.patterns.is_empty()
            || !self.judged_operations().is_empty()
    }

    /// The default checks, and all that are possible.
    pub(crate) fn checks(&self) -> (Vec<HistoryCheck>, Vec<HistoryCheck>) {
        let usual = Vec::from_iter(
            ModelSpec::of(self.workload.model).is_checked().then_some(HistoryCheck::Consistency),
        );
        let terms = self.client.has_status.then_some(HistoryCheck::OneLeaderATerm);
        (usual.clone(), usual.into_iter().chain(terms).collect())
    }

    pub(crate) fn to_toml(&self) -> String {
        let mut tables = self.verbatim.clone();
        if let Some(node) = tables.get_mut("node").and_then(|node| node.as_table_mut()) {
            node.insert("folder".to_owned(), self.folder.to_string_lossy().as_ref().into());
        }
        let mut workload = self.workload.to_table();
        workload.extend(tables.get("workload").and_then(Value::as_table).cloned().unwrap_or_default());
        tables.insert("workload".to_owned(), workload.into());
        tables.to_string()
    }
}

/// A value of `[vars]` with the environment variables that it names.
fn resolve(key: &str, value: &Value) -> Result<Value, TemplateError> {
    Ok(match value {
        Value::String(text) if secrets::uses_environment(text) => {
            Template::render_variable(key, text)?.into()
        }
        Value::Array(list) => {
            Value::Array(list.iter().map(|one| resolve(key, one)).collect::<Result<_, _>>()?)
        }
        Value::Table(table) => {
            let entry =
                |(name, one): (&String, _)| Ok((name.clone(), resolve(&format!("{key}.{name}"), one)?));
            Value::Table(table.iter().map(entry).collect::<Result<_, TemplateError>>()?)
        }
        other => other.clone(),
    })
}

/// The same for a table. A value whose environment variable is not set is undefined.
fn resolved(vars: &Table) -> Table {
    let own = vars.iter().filter(|(name, _)| *name != secrets::DISCOVERED);
    own.filter_map(|(name, value)| Some((name.clone(), resolve(name, value).ok()?))).collect()
}

/// Reads the system that the scenario with this `text` describes, if it has `[node]`.
pub(crate) fn read(root: &Section, text: &str) -> Result<Option<Box<UserSystem>>, Invalid> {
    let Some(node) = root.get("node") else {
        return match VERBATIM.into_iter().find_map(|key| root.get(key)) {
            Some(item) => Err(item.invalid(
                "given without [node]",
                "[node], which describes your own system; or the option --url",
            )),
            None => Ok(None),
        };
    };
    if let Some(vars) = root.get("vars") {
        vars.entries("a table of values for templates")?;
    }
    let mut verbatim: Table =
        text.parse().map_err(|error: toml::de::Error| node.invalid(error.message(), "TOML"))?;
    verbatim.retain(|key, _| VERBATIM.contains(&key));
    let table = verbatim.get_mut("node").and_then(|node| node.as_table_mut());
    let (node, folder) = Node::read(&node, table.as_deref())?;
    // It is written from the field.
    if let Some(node) = table {
        node.remove("folder");
    }
    let keys = WorkloadKeys::within(root, "workload")?;
    let mut workload = Workload::read(&keys, Some(Model::Load))?;
    let client = ClientKeys::within(root, "client")?;
    let commands = if workload.model == Model::Commands {
        Some(Commands::read(&keys, client.env()?, node.source != Source::Commands)?)
    } else {
        root.need("client", "[client] with command or http")?;
        None
    };
    let has_workload = verbatim.contains_key("workload");
    let client = Client::read(&client, &node.ports, workload.model, has_workload)?;
    // The stored scenario has `[workload]`, so a weight has to tell such a request from the standard operation.
    if let Some(lone) = client.lone_request().filter(|_| !has_workload)
        && let Some(Value::Table(request)) =
            verbatim.get_mut("client").and_then(|client| client.get_mut("http")?.get_mut(lone))
    {
        request.entry("weight").or_insert(1.into());
    }
    // Standard operations that nothing checks would look like a pass, so that has to be asked for.
    if client.named.is_none() {
        let item = root.need("workload", NEEDS_WORKLOAD)?;
        workload = Workload::read(&WorkloadKeys::of(&item)?, None)?;
    }
    if let Some(Value::Table(mut table)) = verbatim.remove("workload") {
        table.retain(|key, _| workload::is_verbatim(workload.model, key));
        verbatim.extend((!table.is_empty()).then(|| ("workload".to_owned(), table.into())));
    }
    let checks = checks::read(root)?;
    let (databases, data_rules) = data::read(root, &checks, &[])?;
    Ok(Some(Box::new(UserSystem {
        folder,
        node,
        client,
        workload,
        commands,
        checks,
        databases,
        data_rules,
        logs: LogRules::read(root)?,
        collects_assertions: keys.assertions()?,
        verbatim,
    })))
}

/// Checks that the user's system fits the rest of its scenario.
pub(crate) fn check(root: &Section, cluster: &Cluster, load: &Load) -> Result<(), Invalid> {
    let Some(system) = cluster.user_system() else { return Ok(()) };
    if let Some(id) =
        system.node.overridden().find(|id| *id > u64::from(cluster.nodes) && !system.node.is_running())
    {
        return Err(root.invalid("node", format!("there is no n{id}"), format!("n1 to n{}", cluster.nodes)));
    }
    let egress = system.verbatim.get("node").and_then(|node| node.get("egress")?.as_bool());
    if egress == Some(false)
        && matches!(system.node.source, Source::Image(_))
        && cluster.driver != crate::Driver::Kubernetes
    {
        return Err(root.invalid(
            "node",
            "egress = false cannot close the network of node.image",
            "node.compose, or the kubernetes driver",
        ));
    }
    if (load.from == Origin::Inside && cluster.driver != crate::Driver::Kubernetes)
        || load.images != Images::Photos
    {
        return Err(root.invalid("load", "from and images cannot be combined with [node]", "no such key"));
    }
    let (Driving::Http(requests), None) = (&system.client.driving, &system.client.named) else {
        return Ok(());
    };
    if system.workload.isolation.starts_with("strong-session") {
        let wrong = format!("HTTP templates have no sessions, which {} needs", system.workload.isolation);
        return Err(root.invalid("client", wrong, "a client program, or another workload.isolation"));
    }
    let model = system.workload.model;
    let needed = model.mix().iter().filter(|(kind, _)| load.sends(*kind) || Some(*kind) == model.probe());
    match needed.map(|(kind, _)| model.function(*kind)).find(|name| !requests.contains_key(name)) {
        Some(name) => Err(root.invalid(
            "client",
            format!("has no template for {name}"),
            format!("[client.http.{name}]"),
        )),
        None => Ok(()),
    }
}
