//! `[node]`: commands, an image, the services of a Compose file, or Kubernetes manifests.

pub(crate) mod actions;
pub(crate) mod running;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use loadgen_cluster::{
    Driver,
    compose::{ComposeOptions, Egress, External},
    manifests::ManifestOptions,
    spec::NodeSpec,
};
use toml::Table;

pub use self::{
    actions::ActionCommand,
    running::{Address, AddressError, Endpoint, parse_url},
};
use self::{actions::ReplaceKeys, running::NAMES};
use crate::{
    document::{Invalid, Item, Section, one_of},
    keys::{self, Key, Scope, format::*, table},
    template::{Template, command, commands},
};

const EXTERNAL: [(&str, External); 3] =
    [("shared", External::Shared), ("copy", External::Copy), ("empty", External::Empty)];
/// Builds and pulls can be slow.
const COMPOSE_TIMEOUT: Duration = Duration::from_secs(30 * 60);

table! {
    NodeKeys "node" "`[node]`" {
        /// a program and its arguments; [Nodes](../testing/your-own-system.md#nodes) explains this table
        command = commands();
        /// the URL or `HOST:PORT` of each node that is [already running](../testing/load-testing.md#running-nodes);
        /// nothing is started then
        address = either(text(), list(text()));
        /// what runs before a node's first start
        init = commands();
        /// environment variables
        env = map(text());
        /// templates of files, by name
        files = map(text());
        /// an image that the engine has
        image = text();
        /// a Compose file, or several
        compose = either(text(), list(text()));
        /// its services that are nodes; a repeated name is the next replica
        services = list(text());
        /// a file of [Kubernetes manifests](../testing/kubernetes.md#your-manifests), or several
        manifests = either(text(), list(text()));
        /// their Service that gets the load; the pods behind it are the nodes
        service = text();
        /// the services that [a hunt and chaos hit](../testing/compose.md#faults-on-any-service); `["*"]` for all
        targets: Option<Vec<String>> = list(text()).read(targets).optional()
            .by_default("all for a hunt, the nodes for chaos").only_for(Scope::Compose);
        /// what the run gets for Compose's [writable bind mounts and external resources](../testing/compose.md#bind-mounts-and-external-resources)
        external: External = named(EXTERNAL).or("copy").only_for(Scope::Compose);
        /// whether Compose's services can [reach other hosts and this machine](../testing/compose.md#outbound-traffic), or pods
        /// [anything outside their namespace](../testing/kubernetes.md#on-a-shared-cluster)
        egress: bool = flag().or(false);
        /// the services that may [open the copy](../testing/compose.md#services-that-open-the-copy), for example with Docker's socket
        unconfined: Option<Vec<String>> = list(text()).read(|list: &Item| strings(list, "services such as [\"proxy\"]")).optional()
            .by_default("none").only_for(Scope::Compose);
        /// how long Compose may take to build, and to start the services
        compose_timeout: Duration = positive_duration().or(COMPOSE_TIMEOUT).only_for(Scope::Compose);
        /// whether commands use this machine's network, or each node has [its own](../testing/drivers.md#isolated-nodes), as it has by default with network faults
        network: bool = named([("shared", false), ("isolated", true)]).or("shared");
        /// record the [calls between members](../testing/calls.md), even if no fault names one; `try` and hunts turn it on
        observe_calls: bool = flag().or(false);
        /// names, or names with numbers
        ports = either(list(text()), map(number())).by_default("[\"client\"]");
        /// the readiness probe
        ready = subtable("ready");
        /// a command that runs once, before everything
        prepare: Option<Vec<Template>> = command().optional();
        /// the user that runs the commands if the run is started as root
        user: Option<String> = string("a string").optional();
        /// the signal for a graceful shutdown
        stop_signal: &'static str = word(&["TERM", "INT", "QUIT"]).or("TERM");
        /// how long a graceful shutdown may take
        stop_timeout: Duration = positive_duration().or(NodeSpec::TIMEOUT);
        /// where relative paths start
        folder: String = string("a string").or_value(".".to_owned()).by_default("that of the file");
        /// how the fault `replace` [replaces a node](../testing/operator-actions.md#replace)
        replace = subtable("replace");
        /// what the fault `upgrade` [changes](../testing/operator-actions.md#upgrade)
        upgrade = subtable("upgrade");
        /// [your own faults](../testing/operator-actions.md#your-own-faults), by name
        faults = map(subtable("own_fault"));
        ..NAMES.map(single_node)
    }
}

table! {
    SingleKeys "single" "`[node.n1]`" {
        /// replaces `node.command`
        command: Option<Vec<Vec<Template>>> = commands().optional();
        /// replaces `node.init`
        init: Option<Vec<Vec<Template>>> = commands().optional();
        /// adds to `node.env`
        env: Vec<(String, Template)> = env();
        /// adds to `node.files`
        files: Vec<(String, Template)> = templates("a table from the names of files to their texts");
        /// adds to `[vars]`
        vars = map(any());
    }
}

table! {
    UpgradeKeys "upgrade" "`[node.upgrade]`" {
        /// replaces `node.command`
        command = commands();
        /// adds to `node.env`
        env = map(text());
        /// adds to `node.files`
        files = map(text());
        /// adds to `[vars]`
        vars = map(any());
        /// replaces `node.image`
        image: Option<String> = string("the name of an image").optional();
    }
}

table! {
    ReadyKeys "ready" "`node.ready`" {
        /// the name of a port that must accept
        port = text().by_default("the first");
        /// a path that must answer 2xx there
        http: Option<String> = string("a string").optional();
        /// instead, a command that must succeed
        command = list(text());
        /// how long a start may take
        timeout: Duration = positive_duration().or(NodeSpec::TIMEOUT);
    }
}

fn single_node(name: &'static str) -> Key {
    subtable("single").key(name, if name == NAMES[0] { "settings of this node alone" } else { "likewise" })
}

pub(crate) fn env() -> Format<Vec<(String, Template)>> {
    templates("a table of environment variables")
}

fn templates(expected: &'static str) -> Format<Vec<(String, Template)>> {
    map(text()).read(move |item| Template::table(item, expected)).or_value(Vec::new())
}

/// What the nodes of the user's system are.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Where their programs come from.
    pub source: Source,
    /// The names of their ports, each with its number unless the run chooses that.
    pub ports: Vec<(String, Option<u16>)>,
    /// The account of their processes, if the run has root's.
    pub user: Option<String>,
    is_isolated: bool,
    pub(crate) observes_calls: bool,
    /// Whether its pods may reach addresses outside their namespace.
    pub has_egress: bool,
    /// Where they are, if they are already running.
    pub(crate) addresses: Vec<Template>,
    /// The services at which faults are drawn.
    pub(crate) targets: Option<Vec<String>>,
    pub(crate) prepare: Option<Vec<Template>>,
    pub(crate) all: Settings,
    /// The settings and variables of single nodes.
    pub(crate) single: BTreeMap<u64, Settings>,
    /// What changes for a node that replaces another one.
    pub(crate) replacement: Option<Settings>,
    /// What an upgrade changes.
    pub(crate) upgrade: Option<Settings>,
    pub(crate) actions: Vec<ActionCommand>,
    pub(crate) ready: Probe,
    pub(crate) ready_timeout: Duration,
    pub(crate) stop_signal: &'static str,
    pub(crate) stop_timeout: Duration,
}

/// Where the programs of nodes come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// They are installed on this machine, or the nodes are already running.
    Commands,
    /// The image with this name.
    Image(String),
    /// A Compose project, as the scenario has it. [`UserSystem::compose`](crate::UserSystem::compose) completes it.
    Compose(Box<ComposeOptions>),
    /// Kubernetes manifests, whose paths are relative to the scenario.
    Manifests(ManifestOptions),
}

impl Source {
    /// The Compose project, if it is one.
    pub(crate) fn project(&self) -> Option<&ComposeOptions> {
        if let Self::Compose(project) = self { Some(project) } else { None }
    }

    /// The Compose services that are nodes, in their order. Other sources have none.
    pub fn services(&self) -> &[String] {
        self.project().map_or(&[], |project| &project.services)
    }

    /// The drivers that can start it, the default first.
    pub(crate) fn drivers(&self) -> &'static [Driver] {
        match self {
            Self::Commands => &[Driver::Process],
            Self::Image(_) => &[Driver::Docker, Driver::Hosts, Driver::Kubernetes],
            Self::Manifests(_) => &[Driver::Kubernetes],
            Self::Compose(_) => &[Driver::Docker],
        }
    }

    pub(crate) fn key(&self) -> &'static str {
        match self {
            Self::Commands => "command",
            Self::Image(_) => "image",
            Self::Compose(_) => "compose",
            Self::Manifests(_) => "manifests",
        }
    }

    fn read(section: &Section, compose: Option<&ComposeOptions>) -> Result<Self, Invalid> {
        if let Some(project) = compose {
            if let Some(image) = section.get("image") {
                return Err(image.invalid("cannot be combined with node.compose", "no such key"));
            }
            return Ok(Self::Compose(Box::new(project.clone())));
        }
        if let Some(item) = section.get("manifests") {
            const SERVICE: &str = "the name of the Service that gets the load";
            let service = section.need("service", SERVICE)?.string(SERVICE)?.to_owned();
            let files = paths(&item, "the path of a file of manifests, or a list of them")?;
            return Ok(Self::Manifests(ManifestOptions { files, service }));
        }
        match section.get("image") {
            Some(image) => Ok(Self::Image(image.string("the name of an image")?.to_owned())),
            None => section
                .need("command", "command, image, compose, or the address of a running node")
                .map(|_| Self::Commands),
        }
    }

    /// Refuses the keys that it has no use for.
    fn check(&self, section: &Section) -> Result<(), Invalid> {
        let unused: &[&str] = match self {
            Self::Commands => &["image", "services", "service", "egress"],
            Self::Image(_) => &["services", "service", "init", "user"],
            Self::Compose(_) => {
                &[&["command", "init", "files", "user", "manifests", "service"][..], &NAMES].concat()
            }
            Self::Manifests(_) => &[
                &["command", "init", "files", "user", "env", "image", "services", "upgrade", "replace"][..],
                &NAMES,
            ]
            .concat(),
        };
        match unused.iter().find_map(|key| section.get(key)) {
            Some(item) => {
                Err(item.invalid(format!("cannot be combined with node.{}", self.key()), "no such key"))
            }
            None => Ok(()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Settings {
    pub(crate) commands: Option<Vec<Vec<Template>>>,
    pub(crate) init: Option<Vec<Vec<Template>>>,
    pub(crate) env: Vec<(String, Template)>,
    pub(crate) files: Vec<(String, Template)>,
    pub(crate) vars: Table,
    pub(crate) image: Option<String>,
}

impl Settings {
    fn read(section: &Section, source: &Source) -> Result<Self, Invalid> {
        source.check(section)?;
        // All tables that describe nodes have these keys.
        let keys = SingleKeys(section.clone());
        let settings = Self {
            commands: keys.command()?,
            init: keys.init()?,
            env: keys.env()?,
            files: keys.files()?,
            ..Self::default()
        };
        if *source != Source::Commands && settings.commands.as_ref().is_some_and(|all| all.len() > 1) {
            return Err(section.invalid("command", "has several commands", "one, as a container has"));
        }
        let is_path = |name: &String| Path::new(name).file_name().is_none_or(|file| file != name.as_str());
        match settings.files.iter().find(|(name, _)| is_path(name)) {
            Some((name, _)) => {
                Err(section.invalid("files", format!("{name:?} is a path"), "names without folders"))
            }
            None => Ok(settings),
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Probe {
    /// The name of a port, and the path to get there.
    Port(String, Option<String>),
    Command(Vec<Template>),
}

impl Node {
    /// Reads the table, which is `verbatim` as plain values. Also returns the folder that it names.
    pub(crate) fn read(item: &Item, verbatim: Option<&Table>) -> Result<(Self, PathBuf), Invalid> {
        let section = NodeKeys::of(item)?;
        // With an address nothing is started, so the keys that say how are only checked.
        let address = section.address();
        let compose = project(&section)?;
        let source = match Source::read(&section, compose.as_ref()) {
            Err(_) if address.is_some() => Source::Commands,
            source => source?,
        };
        let all = Settings::read(&section, &source)?;
        let is_isolated = section.network()?;
        let ports = ports(&section, &source, is_isolated || address.is_some())?;
        let addresses = address.map_or(Ok(Vec::new()), |item| running::read(&item, &ports))?;
        let is_running = !addresses.is_empty();
        let overrides = |name: &str, table: &keys::Table| -> Result<_, Invalid> {
            let Some(item) = section.get(name) else { return Ok(None) };
            let own = item.section(&table.names())?;
            if let Some(env) = own.get("env").filter(|_| compose.is_some()) {
                return Err(env.invalid("cannot change for a Compose service", "no such key, or node.image"));
            }
            own.get("vars").map(|vars| vars.entries("a table of values for templates")).transpose()?;
            let vars = verbatim.and_then(|node| node.get(name)?.get("vars")?.as_table()).cloned();
            let image = UpgradeKeys(own.clone()).image()?;
            let settings = Settings::read(&own, &source)?;
            Ok(Some(Settings { vars: vars.unwrap_or_default(), image, ..settings }))
        };
        let mut single = BTreeMap::new();
        for (id, name) in (1..).zip(NAMES) {
            single.extend(overrides(name, SingleKeys::table())?.map(|settings| (id, settings)));
        }
        let replacement = overrides("replace", ReplaceKeys::table())?;
        let upgrade = overrides("upgrade", UpgradeKeys::table())?;
        if upgrade == Some(Settings::default()) {
            return Err(section.invalid("upgrade", "changes nothing", "command, image, env, files or vars"));
        }
        let probe = ReadyKeys::within(&section, "ready")?;
        let ready = match (probe.command(), probe.http()?) {
            (Some(command), None) if probe.port().is_none() => Probe::Command(Template::command(&command)?),
            (Some(command), _) => {
                return Err(command.invalid("cannot be combined with port or http", "one probe"));
            }
            (None, Some(path)) if !path.starts_with('/') => {
                return Err(probe.invalid("http", "is not a path", "a path such as \"/health\""));
            }
            (None, path) => Probe::Port(port(&probe, &ports)?, path),
        };
        let node = Self {
            source: if is_running { Source::Commands } else { source },
            targets: section.targets()?.filter(|_| !is_running),
            addresses,
            ports,
            user: section.user()?,
            is_isolated: is_isolated && !is_running,
            observes_calls: section.observe_calls()?,
            has_egress: section.egress()?,
            prepare: section.prepare()?,
            all,
            single,
            replacement,
            upgrade,
            actions: actions::read(&section)?,
            ready,
            ready_timeout: match probe.get("timeout") {
                None if is_running => Duration::ZERO,
                _ => probe.timeout()?,
            },
            stop_signal: section.stop_signal()?,
            stop_timeout: section.stop_timeout()?,
        };
        Ok((node, section.folder()?.into()))
    }

    /// Whether the run gives each node a network namespace. Containers have theirs from the engine.
    pub fn is_isolated(&self) -> bool {
        self.is_isolated && self.source == Source::Commands
    }

    /// Whether the nodes are already running, so that the run neither starts nor ends them.
    pub fn is_running(&self) -> bool {
        !self.addresses.is_empty()
    }

    /// How many nodes are already running.
    pub(crate) fn running(&self) -> u32 {
        self.addresses.len() as u32
    }

    /// How long a node may take to get ready.
    pub fn ready_timeout(&self) -> Duration {
        self.ready_timeout
    }

    /// Whether every node is told its own data folder, `{{ data }}`.
    pub fn uses_data_folder(&self) -> bool {
        let uses = |settings: &Settings, commands: &Option<Vec<Vec<Template>>>| {
            let named = settings.env.iter().chain(&settings.files).map(|(_, template)| template);
            commands.iter().flatten().flatten().chain(named).any(|template| template.uses("data"))
        };
        let mut own_commands = self.single.values().filter(|one| one.commands.is_some());
        uses(&self.all, &self.all.commands)
            && own_commands.all(|one| uses(one, &one.commands) || uses(&self.all, &None))
    }

    /// Leaves out `prepare`, which an earlier run has done. The scenario is still written with it.
    pub fn skip_prepare(&mut self) {
        self.prepare = None;
    }

    /// Whether there is a `[node.replace]`.
    pub fn has_replacement(&self) -> bool {
        self.replacement.is_some()
    }

    /// Whether there is a `[node.upgrade]`.
    pub(crate) fn has_upgrade(&self) -> bool {
        self.upgrade.is_some()
    }

    /// The nodes that have settings of their own.
    pub(crate) fn overridden(&self) -> impl Iterator<Item = u64> {
        self.single.keys().copied()
    }
}

fn ports(
    section: &Section,
    source: &Source,
    may_be_numbered: bool,
) -> Result<Vec<(String, Option<u16>)>, Invalid> {
    const NAMED: &str = "names such as [\"client\", \"peer\"], for which the run chooses numbers; \
                         your own numbers need node.network = \"isolated\", or containers";
    const NUMBERED: &str = "the ports at which each node listens, such as { client = 2379 }";
    let has_own_ports = matches!(source, Source::Compose(_) | Source::Manifests(_));
    let (item, expected) = match section.get("ports") {
        None if has_own_ports => return Err(section.invalid("ports", "missing", NUMBERED)),
        None => return Ok(vec![("client".to_owned(), None)]),
        Some(item) if *source == Source::Commands && !may_be_numbered => (item, NAMED),
        Some(item) if item.is_array() && !has_own_ports => (item, NAMED),
        Some(item) => (item, NUMBERED),
    };
    let mut ports = Vec::new();
    if expected == NAMED {
        for name in item.array(NAMED)? {
            ports.push((name.string(NAMED)?.to_owned(), None));
        }
    } else {
        for number in item.entries(NUMBERED)? {
            ports.push((number.name_in(&item).to_owned(), u16::try_from(number.integer(1..=65535)?).ok()));
        }
        // Options and copies of a scenario sort its tables, and the first port must stay the first.
        ports.sort_by_key(|(name, _)| (name != "client", name.clone()));
    }
    let names: Vec<_> = ports.iter().map(|(name, _)| name.clone()).collect();
    if !(1..=32).contains(&ports.len()) || has_twins(&names) {
        return Err(item.invalid("is empty, has more than 32 ports, or has a name twice", expected));
    }
    Ok(ports)
}

fn has_twins(names: &[String]) -> bool {
    names.iter().enumerate().any(|(at, name)| names[..at].contains(name))
}

/// Reads the Compose project, if there is one. Its paths are still relative, and it has no variables yet.
fn project(keys: &NodeKeys) -> Result<Option<ComposeOptions>, Invalid> {
    const SERVICES: &str = "the 1 to 9 services that are nodes, such as [\"db1\", \"db2\"]";
    const FILES: &str = "the path of a Compose file, or a list of them";
    let Some(item) = keys.compose() else {
        return match NodeKeys::table().given(Scope::Compose, keys) {
            Some(item) => Err(item.invalid("given without node.compose", "no such key")),
            None => Ok(None),
        };
    };
    let files = paths(&item, FILES)?;
    let list = keys.need("services", SERVICES)?;
    let services = strings(&list, SERVICES)?;
    if !(1..=9).contains(&services.len()) {
        return Err(list.invalid("is empty or too long", SERVICES));
    }
    Ok(Some(ComposeOptions {
        files,
        is_exact: item.is_array(),
        services,
        env: BTreeMap::new(),
        local_ports: Vec::new(),
        has_programs: false,
        external: keys.external()?,
        timeout: keys.compose_timeout()?,
        egress: if keys.egress()? { Egress::Allowed } else { Egress::Denied },
        unconfined: keys.unconfined()?.unwrap_or_default(),
    }))
}

/// One path, or a list of them.
fn paths(item: &Item, expected: &str) -> Result<Vec<PathBuf>, Invalid> {
    let all =
        if item.is_array() { strings(item, expected)? } else { vec![item.string(expected)?.to_owned()] };
    if all.is_empty() {
        return Err(item.invalid("is empty", expected));
    }
    Ok(all.into_iter().map(PathBuf::from).collect())
}

fn targets(list: &Item) -> Result<Vec<String>, Invalid> {
    const EXPECTED: &str = "services such as [\"app\", \"db\"], or [\"*\"]";
    Some(strings(list, EXPECTED)?)
        .filter(|names| !names.is_empty())
        .ok_or_else(|| list.invalid("is empty", EXPECTED))
}

fn strings(list: &Item, expected: &str) -> Result<Vec<String>, Invalid> {
    list.array(expected)?.iter().map(|item| item.string(expected).map(str::to_owned)).collect()
}

/// The name of the port that a table names; by default, the first one.
pub(crate) fn port(keys: &Section, ports: &[(String, Option<u16>)]) -> Result<String, Invalid> {
    let names: Vec<&str> = ports.iter().map(|(name, _)| name.as_str()).collect();
    let Some(item) = keys.get("port") else { return Ok(names[0].to_owned()) };
    match item.string(one_of(&names))? {
        name if names.contains(&name) => Ok(name.to_owned()),
        name => Err(item.invalid(format_args!("\"{name}\" is not in node.ports"), one_of(&names))),
    }
}
