//! `[node]`: commands, an image, or the services of a Compose file.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use loadgen_cluster::{Driver, compose::ComposeOptions, spec::NodeSpec};
use toml::Table;

use super::{ActionCommand, Template, actions, request::port, running::NAMES};
use crate::document::{Invalid, Item, Keys, Section};
use crate::keys::{NODE, READY, REPLACE, SINGLE, UPGRADE};

/// What the nodes of a custom system are.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Node {
    /// Where their programs come from.
    pub source: Source,
    /// The names of their ports, each with its number unless the run chooses that.
    pub ports: Vec<(String, Option<u16>)>,
    /// The account of their processes, if the run has root's.
    pub user: Option<String>,
    is_isolated: bool,
    /// Where they are, if they are already running.
    pub(super) addresses: Vec<Template>,
    pub(super) compose: Option<ComposeOptions>,
    pub(super) prepare: Option<Vec<Template>>,
    pub(super) all: Settings,
    /// The settings and variables of single nodes.
    pub(super) single: BTreeMap<u64, Settings>,
    /// What changes for a node that replaces another one.
    pub(super) replacement: Option<Settings>,
    /// What an upgrade changes.
    pub(super) upgrade: Option<Settings>,
    pub(super) actions: Vec<ActionCommand>,
    pub(super) ready: Probe,
    pub(super) ready_timeout: Duration,
    pub(super) stop_signal: &'static str,
    pub(super) stop_timeout: Duration,
}

/// Where the programs of nodes come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// They are installed on this machine, or the nodes are already running.
    Commands,
    /// The image with this name.
    Image(String),
    /// A Compose file.
    Compose {
        /// Its path.
        file: PathBuf,
        /// The services that are nodes, in their order.
        services: Vec<String>,
    },
}

impl Source {
    /// The file and the services of a Compose project.
    pub(super) fn project(&self) -> Option<(&PathBuf, &[String])> {
        let Self::Compose { file, services } = self else { return None };
        Some((file, services))
    }

    /// The drivers that can start it, the default first.
    pub(crate) fn drivers(&self) -> &'static [Driver] {
        match self {
            Self::Commands => &[Driver::Process],
            Self::Image(_) => &[Driver::Docker, Driver::Hosts],
            Self::Compose { .. } => &[Driver::Docker],
        }
    }

    pub(crate) fn key(&self) -> &'static str {
        match self {
            Self::Commands => "command",
            Self::Image(_) => "image",
            Self::Compose { .. } => "compose",
        }
    }

    fn read(section: &Section, compose: Option<&ComposeOptions>) -> Result<Self, Invalid> {
        if let Some(ComposeOptions { files, services, .. }) = compose {
            if let Some(image) = section.get("image") {
                return Err(image.invalid("cannot be combined with node.compose", "no such key"));
            }
            return Ok(Self::Compose { file: files[0].clone(), services: services.clone() });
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
            Self::Commands => &["image", "services"],
            Self::Image(_) => &["services", "init", "user"],
            Self::Compose { .. } => &[&["command", "init", "files", "user"][..], &NAMES].concat(),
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
pub(super) struct Settings {
    pub(super) commands: Option<Vec<Vec<Template>>>,
    pub(super) init: Option<Vec<Vec<Template>>>,
    pub(super) env: Vec<(String, Template)>,
    pub(super) files: Vec<(String, Template)>,
    pub(super) vars: Table,
    pub(super) image: Option<String>,
}

impl Settings {
    fn read(section: &Section, source: &Source) -> Result<Self, Invalid> {
        source.check(section)?;
        // One command, or a list of them.
        let commands = |item: Item| match item.array("") {
            Ok(all) if all.first().is_some_and(Item::is_array) => all.iter().map(Template::command).collect(),
            _ => Template::command(&item).map(|command| vec![command]),
        };
        let settings = Self {
            commands: section.get("command").map(commands).transpose()?,
            init: section.get("init").map(commands).transpose()?,
            env: Template::table(section.get("env"), "a table of environment variables")?,
            files: Template::table(section.get("files"), "a table from the names of files to their texts")?,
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
pub(super) enum Probe {
    /// The name of a port, and the path to get there.
    Port(String, Option<String>),
    Command(Vec<Template>),
}

impl Node {
    /// Reads the table, which is `verbatim` as plain values. Also returns the folder that it names.
    pub(super) fn read(item: &Item, verbatim: Option<&Table>) -> Result<(Self, PathBuf), Invalid> {
        let section = item.section(&NODE)?;
        // With an address nothing is started, so the keys that say how are only checked.
        let address = section.get("address");
        let compose = super::compose::read(&section)?;
        let source = match Source::read(&section, compose.as_ref()) {
            Err(_) if address.is_some() => Source::Commands,
            source => source?,
        };
        let all = Settings::read(&section, &source)?;
        let networks = [("shared", false), ("isolated", true)];
        let is_isolated = section.get("network").map_or(Ok(false), |item| item.choice(&networks, &[]))?;
        let ports = ports(&section, &source, is_isolated || address.is_some())?;
        let addresses = address.map_or(Ok(Vec::new()), |item| super::running::read(&item, &ports))?;
        let is_running = !addresses.is_empty();
        let overrides = |name: &str, keys: &Keys| -> Result<_, Invalid> {
            let Some(item) = section.get(name) else { return Ok(None) };
            let own = item.section(keys)?;
            if let Some(env) = own.get("env").filter(|_| compose.is_some()) {
                return Err(env.invalid("cannot change for a Compose service", "no such key, or node.image"));
            }
            own.get("vars").map(|vars| vars.entries("a table of values for templates")).transpose()?;
            let vars = verbatim.and_then(|node| node.get(name)?.get("vars")?.as_table()).cloned();
            let image = own.get("image").map(|item| item.string("the name of an image")).transpose()?;
            let settings = Settings::read(&own, &source)?;
            Ok(Some(Settings { vars: vars.unwrap_or_default(), image: image.map(str::to_owned), ..settings }))
        };
        let mut single = BTreeMap::new();
        for (id, name) in (1..).zip(NAMES) {
            single.extend(overrides(name, &SINGLE)?.map(|settings| (id, settings)));
        }
        let replacement = overrides("replace", &REPLACE)?;
        let upgrade = overrides("upgrade", &UPGRADE)?;
        if upgrade == Some(Settings::default()) {
            return Err(section.invalid("upgrade", "changes nothing", "command, image, env, files or vars"));
        }
        let text = |section: &Section, key| {
            section.get(key).map(|item| item.string("a string").map(str::to_owned)).transpose()
        };
        let probe = section.section("ready", &READY)?;
        let ready = match (probe.get("command"), text(&probe, "http")?) {
            (Some(command), None) if probe.get("port").is_none() => {
                Probe::Command(Template::command(&command)?)
            }
            (Some(command), _) => {
                return Err(command.invalid("cannot be combined with port or http", "one probe"));
            }
            (None, Some(path)) if !path.starts_with('/') => {
                return Err(probe.invalid("http", "is not a path", "a path such as \"/health\""));
            }
            (None, path) => Probe::Port(port(&probe, &ports)?, path),
        };
        let signals = ["TERM", "INT", "QUIT"].map(|name| (name, name));
        let node = Self {
            source: if is_running { Source::Commands } else { source },
            compose: compose.filter(|_| !is_running),
            addresses,
            ports,
            user: text(&section, "user")?,
            is_isolated: is_isolated && !is_running,
            prepare: section.get("prepare").map(|item| Template::command(&item)).transpose()?,
            all,
            single,
            replacement,
            upgrade,
            actions: actions::read(&section)?,
            ready,
            ready_timeout: probe
                .get("timeout")
                .map_or(Ok(if is_running { Duration::ZERO } else { NodeSpec::TIMEOUT }), |item| {
                    item.duration_above_zero()
                })?,
            stop_signal: section.get("stop_signal").map_or(Ok("TERM"), |item| item.choice(&signals, &[]))?,
            stop_timeout: section
                .get("stop_timeout")
                .map_or(Ok(NodeSpec::TIMEOUT), |item| item.duration_above_zero())?,
        };
        Ok((node, text(&section, "folder")?.unwrap_or_else(|| ".".to_owned()).into()))
    }

    /// Whether the run gives each node a network namespace. Containers have theirs from the engine.
    #[doc(hidden)]
    pub fn is_isolated(&self) -> bool {
        self.is_isolated && self.source == Source::Commands
    }

    /// Whether the nodes are already running, so that the run neither starts nor ends them.
    #[doc(hidden)]
    pub fn is_running(&self) -> bool {
        !self.addresses.is_empty()
    }

    /// How many nodes are already running.
    pub(crate) fn running(&self) -> u32 {
        self.addresses.len() as u32
    }

    /// How long a node may take to get ready.
    #[doc(hidden)]
    pub fn ready_timeout(&self) -> Duration {
        self.ready_timeout
    }

    /// Leaves out `prepare`, which an earlier run has done. The scenario is still written with it.
    #[doc(hidden)]
    pub fn skip_prepare(&mut self) {
        self.prepare = None;
    }

    /// Whether there is a `[node.replace]`.
    #[doc(hidden)]
    pub fn has_replacement(&self) -> bool {
        self.replacement.is_some()
    }

    /// Whether there is a `[node.upgrade]`.
    pub(crate) fn has_upgrade(&self) -> bool {
        self.upgrade.is_some()
    }

    /// The nodes that have settings of their own.
    pub(super) fn overridden(&self) -> impl Iterator<Item = u64> {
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
    let is_compose = matches!(source, Source::Compose { .. });
    let (item, expected) = match section.get("ports") {
        None if is_compose => return Err(section.invalid("ports", "missing", NUMBERED)),
        None => return Ok(vec![("client".to_owned(), None)]),
        Some(item) if *source == Source::Commands && !may_be_numbered => (item, NAMED),
        Some(item) if item.is_array() && !is_compose => (item, NAMED),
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
