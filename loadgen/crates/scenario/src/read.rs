//! Reads a scenario: the file as a whole, `[cluster]`, `[load]`, `[pass]`.

pub(super) mod chaos;
pub(super) mod fault;
pub(super) mod hosts;
mod kind;
pub(super) mod matrix;
pub(super) mod mix;
pub(super) mod system;
mod target;

use std::{path::PathBuf, time::Duration};

use veil_config::{ConfigError, CoordinatorConfig, ExperimentConfig, SealingConfig};
use veil_election::{Detection, Strategy, balance::PolicyName};

use crate::{
    Arrival, Cluster, Database, Distance, Driver, FailoverFigure, HistoryCheck, Images, Implied, Limit, Load,
    Metric, NodeLimits, NodePrograms, Origin, Pass, Scenario, ScenarioError, SlowDisk, SplitError, Stage,
    System,
    custom::{self, Custom, Source as NodeSource},
    document::{Invalid, Item, MAX_DURATION, Section, Source},
    keys::{CHAOS, CLUSTER, COORDINATOR, LOAD, PASS, ROOT, SLOW_DISK, STAGE},
};

/// The maximum number of nodes without a vote.
const MAX_WORKERS: u32 = 16;
/// Maximum rate of a stage, operations per second.
const MAX_RATE: f64 = 1e6;

/// The maximum number of stages. They are searched for each operation.
const MAX_STAGES: usize = 1000;
/// The maximum number of limits. Each one examines the whole load.
const MAX_LIMITS: usize = 1000;

impl Scenario {
    /// The highest seed. TOML has no larger whole numbers.
    pub const MAX_SEED: u64 = i64::MAX as u64;

    /// Reads a scenario from its `text`; errors call it `file`.
    ///
    /// # Errors
    /// If the text is not a valid scenario.
    pub fn parse(text: &str, file: &str) -> Result<Self, ScenarioError> {
        let source = Source { file, text };
        let table = source.parse()?;
        let root = Section::root(&source, &table, &ROOT)?;
        root.need("version", "version = 1")?.integer_among(&[1], "1")?;
        let seed = root.get("seed").map_or(Ok(1), |item| item.integer(0..=Self::MAX_SEED))?;
        // This only checks `[matrix]` and `repeat`. [`Experiment`](crate::Experiment) applies them.
        matrix::check(&root)?;
        let custom = custom::read(&root, text)?;
        let cluster = cluster(&root.section("cluster", &CLUSTER)?, custom)?;
        let section = root.section("load", &LOAD)?;
        let load = load(&section, cluster.custom.as_deref())?;
        system::suits_load(cluster.system, &load, &section)?;
        let faults = fault::faults(root.get("fault"), &load, &cluster)?;
        let chaos = match root.get("chaos") {
            Some(item) if faults.is_empty() => {
                Some(chaos::chaos(&item.section(&CHAOS)?, load.length(), &cluster)?)
            }
            Some(item) => return Err(item.invalid("given with [[fault]]", "one or the other").into()),
            None => None,
        };
        let faults_known = if chaos.is_some() { None } else { Some(faults.len()) };
        let pass = pass(&root.section("pass", &PASS)?, faults_known, &cluster)?;
        custom::check(&root, &cluster, &load)?;
        let scenario = Self { seed, cluster, load, faults, chaos, pass };
        let operations: f64 = scenario.load.stages.iter().map(Stage::operations).sum();
        if operations > scenario.max_operations() as f64 {
            let why =
                if scenario.checks_history() { ", as history checks hold all of them in memory" } else { "" };
            let expected = format!("at most {}{why}", scenario.max_operations());
            return Err(section
                .invalid("stages", format!("together {operations:.0} operations"), expected)
                .into());
        }
        Ok(scenario)
    }
}

fn cluster(section: &Section, custom: Option<Box<Custom>>) -> Result<Cluster, Invalid> {
    let system = system::system(section, custom.is_some())?;
    let source = custom.as_ref().map(|custom| &custom.node.source);
    let running = custom.as_ref().map_or(0, |custom| custom.node.running());
    let nodes = match (section.get("nodes"), source) {
        (None, _) if running > 0 => running,
        (Some(item), _) if running > 0 => {
            item.integer_among(&[running], "the number of addresses in node.address")?
        }
        (None, Some(NodeSource::Compose { services, .. })) => services.len() as u32,
        (Some(item), Some(NodeSource::Compose { services, .. })) => {
            item.integer_among(&[services.len() as u32], "the number of node.services")?
        }
        (Some(item), Some(_)) => item.integer_u32(1..=system.most_nodes())?,
        (Some(item), None) => item.integer_among(&[1, 3, 5], "1, 3 or 5")?,
        (None, _) => system.most_nodes().min(3),
    };
    let drivers = source.map_or(&[Driver::Process][..], NodeSource::drivers);
    let driver = section.get("driver").map_or(Ok(drivers[0]), |item| {
        item.choice(&Driver::ALL.map(|driver| (driver.name(), driver)), &[])
    })?;
    system::suits_cluster(system, source, nodes, driver, section)?;
    let workers = section.get("workers").map_or(Ok(0), |item| item.integer_u32(0..=MAX_WORKERS))?;
    let hosts = section.get("hosts").map_or(Ok(Vec::new()), |item| hosts::hosts(&item))?;
    let limits = NodeLimits {
        cpus: section.get("cpus").map(|item| processors(&item)).transpose()?,
        memory_bytes: section.get("memory").map(|item| item.bytes()).transpose()?,
        disk_bytes: section.get("disk").map(|item| item.bytes()).transpose()?,
    };
    let tls = section.get("tls").map_or(Ok(system == System::Veil), |item| item.boolean())?;
    let slow_disk = section.get("slow_disk").map(|item| slow_disk(&item, nodes)).transpose()?;
    let policy = section.get("policy").map_or(Ok(PolicyName::default()), |item| {
        item.choice(&PolicyName::ALL.map(|policy| (policy.name(), policy)), &[])
    })?;
    let simulated_work = section.get("simulated_work").map_or(Ok(Duration::ZERO), |item| {
        no_longer_than(SealingConfig::MAX_SIMULATED_WORK, &item, item.duration()?)
    })?;
    let coordinator = section.get("coordinator").map_or(Ok(CoordinatorConfig::default()), coordinator)?;
    let store = section.get("store").map(|item| store(&item, driver, section)).transpose()?;
    let program = |key| section.get(key).map(|item| program(&item)).transpose();
    let programs = NodePrograms { initial: program("program")?, upgraded: program("upgrade_to")? };
    let distance = section.get("distance").map(|item| Distance::read(&item, nodes + workers)).transpose()?;
    Ok(Cluster {
        system,
        nodes,
        workers,
        driver,
        hosts,
        tls,
        limits,
        slow_disk,
        policy,
        simulated_work,
        coordinator,
        store,
        programs,
        distance: distance.unwrap_or_default(),
        custom,
    })
}

fn program(item: &Item) -> Result<PathBuf, Invalid> {
    const EXPECTED: &str = "the path of an executable such as \"./previous/veil\"";
    match item.string(EXPECTED)? {
        "" => Err(item.invalid("is empty", EXPECTED)),
        path => Ok(path.into()),
    }
}

/// A database on loopback. Only nodes that are processes on this machine can reach it.
fn store(item: &Item, driver: Driver, cluster: &Section) -> Result<Database, Invalid> {
    const EXPECTED: &str =
        "\"mariadb\", \"galera\", or an address such as \"mysql://root@127.0.0.1:3306/veil\"";
    let Some(database) = Database::parse(item.string(EXPECTED)?) else {
        return Err(item.invalid("the address does not begin with mysql://", EXPECTED));
    };
    if database.has_password() {
        let wrong = "the address has a password, which every report would show";
        return Err(item.invalid(wrong, "the password in the environment variable MYSQL_PWD"));
    }
    if driver != Driver::Process {
        let wrong = format!("\"{}\" cannot be combined with store", driver.name());
        return Err(cluster.invalid("driver", wrong, "\"process\""));
    }
    match cluster.get("slow_disk") {
        Some(slow) => Err(slow.invalid("cannot be combined with store", "no such key")),
        None => Ok(database),
    }
}

fn no_longer_than(most: Duration, item: &Item, length: Duration) -> Result<Duration, Invalid> {
    if length <= most {
        return Ok(length);
    }
    let wrong = format!("{} is too long", humantime::format_duration(length));
    Err(item.invalid(wrong, format_args!("at most \"{}\"", humantime::format_duration(most))))
}

/// The name of a strategy, or a table with its timeouts.
fn coordinator(item: Item) -> Result<CoordinatorConfig, Invalid> {
    let strategies = Strategy::ALL.map(|strategy| (strategy.name(), strategy));
    if item.is_string() {
        return item.choice(&strategies, &[]).map(CoordinatorConfig::of);
    }
    let section = item.section(&COORDINATOR)?;
    let strategy = section.need("strategy", "strategy = \"load_bully\" or another one")?;
    let default = CoordinatorConfig::of(strategy.choice(&strategies, &[])?);
    let time = |name, default| section.get(name).map_or(Ok(default), |item: Item| item.duration_above_zero());
    let config = CoordinatorConfig {
        strategy: default.strategy,
        detect: (section.get("detect")).map_or(Ok(default.detect), |item| {
            item.choice(&Detection::ALL.map(|way| (way.name(), way)), &[])
        })?,
        heartbeat: time("heartbeat", default.heartbeat)?,
        failure_timeout: time("failure_timeout", default.failure_timeout)?,
        answer_timeout: time("answer_timeout", default.answer_timeout)?,
    };
    match config.check() {
        Ok(()) => Ok(config),
        Err(ConfigError::Value { field, value, expected }) => {
            Err(item.invalid(format_args!("{field} is {value}"), expected))
        }
        Err(error) => Err(item.invalid(error, "timeouts that a node takes")),
    }
}

fn slow_disk(item: &Item, nodes: u32) -> Result<SlowDisk, Invalid> {
    let section = item.section(&SLOW_DISK)?;
    let node = section.need("node", "a node ID, such as 2")?.integer_u32(1..=nodes)?;
    let sync = section.need("sync", "how much longer each sync takes, such as \"20ms\"")?;
    let sync = no_longer_than(ExperimentConfig::MAX_SYNC_DELAY, &sync, sync.duration_above_zero()?)?;
    Ok(SlowDisk { node, sync })
}

fn processors(item: &Item) -> Result<f64, Invalid> {
    const EXPECTED: &str = "a number of CPUs above 0 and up to 1024, such as 0.5";
    match item.number(EXPECTED)? {
        cpus if cpus > 0.0 && cpus <= 1024.0 => Ok(cpus),
        cpus => Err(item.invalid(format_args!("{cpus} is not possible"), EXPECTED)),
    }
}

fn load(section: &Section, custom: Option<&Custom>) -> Result<Load, Invalid> {
    let arrivals = Arrival::ALL.map(|arrival| (arrival.name(), arrival));
    let arrival =
        (section.get("arrival")).map_or(Ok(Arrival::Poisson), |item| item.choice(&arrivals, &[]))?;
    let count = |name, default, most| {
        (section.get(name)).map_or(Ok(default), |item: Item| item.integer_u32(1..=most))
    };
    let load = Load {
        clients: count("clients", 256, 1_000_000)?,
        generators: count("generators", 1, Load::MAX_GENERATORS)?,
        from: (section.get("from")).map_or(Ok(Origin::Outside), |item| {
            item.choice(&Origin::ALL.map(|from| (from.name(), from)), &[])
        })?,
        arrival,
        max_in_flight: count("max_in_flight", 4096, 1_000_000)?,
        timeout: (section.get("timeout"))
            .map_or(Ok(Duration::from_secs(2)), |item| item.duration_above_zero())?,
        stages: stages(section, arrival)?,
        mix: custom.map_or_else(|| mix::mix(section), |custom| mix::custom(section, custom))?,
        images: section.get("images").map_or(Ok(Images::Photos), images)?,
        multicast: section.get("multicast").map_or(Ok(false), |item| item.boolean())?,
    };
    if let Err(SplitError { generators, expected }) = load.can_be_split(load.generators) {
        return Err(section.invalid("generators", format_args!("{generators} are too many"), expected));
    }
    if load.length() > MAX_DURATION {
        return Err(section.invalid("stages", "together too long", "at most \"24h\""));
    }
    Ok(load)
}

fn stages(section: &Section, arrival: Arrival) -> Result<Vec<Stage>, Invalid> {
    const EXPECTED: &str = "a list of stages such as [{ for = \"40s\", rate = 400 }]";
    let item = section.need("stages", EXPECTED)?;
    let stages: Vec<_> =
        (item.array(EXPECTED)?.iter().map(|item| stage(item, arrival))).collect::<Result<_, _>>()?;
    if stages.is_empty() {
        return Err(item.invalid("is empty", EXPECTED));
    }
    if stages.len() > MAX_STAGES {
        let wrong = format!("has {} stages", stages.len());
        return Err(item.invalid(wrong, format!("at most {MAX_STAGES}")));
    }
    if stages.iter().all(|stage| stage.warmup) {
        return Err(item.invalid("is all warm-up", "a stage without warmup = true, to be measured"));
    }
    if arrival != Arrival::Closed && !stages.iter().any(|stage| !stage.warmup && stage.operations() > 0.0) {
        return Err(
            item.invalid("has no operations", "a stage without warmup = true and with a rate above 0")
        );
    }
    Ok(stages)
}

fn stage(item: &Item, arrival: Arrival) -> Result<Stage, Invalid> {
    const RATE: &str = "requests per second: a number from 0 to 1000000, or [from, to]";
    let section = item.section(&STAGE)?;
    let length = section.need("for", "how long the stage lasts, such as for = \"40s\"")?;
    let rate = match (arrival, section.get("rate")) {
        (Arrival::Closed, None) => None,
        (Arrival::Closed, Some(rate)) => {
            let expected = "no rate: each client sends its next operation when the last one has ended";
            return Err(rate.invalid("given with arrival = \"closed\"", expected));
        }
        (Arrival::Poisson | Arrival::Constant, _) => Some(section.need("rate", RATE)?),
    };
    let check = |item: &Item| match item.number(RATE)? {
        // Removes the sign of a negative zero, so that the rate is written as it was read.
        rate if (0.0..=MAX_RATE).contains(&rate) => Ok(rate.abs()),
        rate => Err(item.invalid(format_args!("{rate} is not possible"), RATE)),
    };
    let (rate_from, rate_to) = match rate {
        None => (0.0, 0.0),
        Some(rate) if rate.is_array() => match rate.array(RATE)?.as_slice() {
            [from, to] => (check(from)?, check(to)?),
            other => {
                return Err(rate.invalid(format_args!("is an array of {}", other.len()), RATE));
            }
        },
        Some(rate) => {
            let rate = check(&rate)?;
            (rate, rate)
        }
    };
    Ok(Stage {
        length: length.duration_above_zero()?,
        rate_from,
        rate_to,
        warmup: section.get("warmup").map_or(Ok(false), |item| item.boolean())?,
    })
}

fn images(item: Item) -> Result<Images, Invalid> {
    const EXPECTED: &str = "\"photos\" or a folder of PNG and JPEG files such as \"./my-photos\"";
    match item.string(EXPECTED)? {
        "photos" => Ok(Images::Photos),
        "" => Err(item.invalid("is empty", EXPECTED)),
        folder => Ok(Images::Folder(folder.into())),
    }
}

/// `faults` is the number of faults, if it is already known.
fn pass(section: &Section, faults: Option<usize>, cluster: &Cluster) -> Result<Pass, Invalid> {
    let (usual, possible) = match &cluster.custom {
        Some(custom) => custom.checks(),
        None => (HistoryCheck::ALL.to_vec(), HistoryCheck::ALL.to_vec()),
    };
    let checks: Vec<_> = possible.into_iter().map(|check| (check.name(), check)).collect();
    let mut history = Vec::new();
    match section.get("history") {
        None => history = usual,
        Some(item) => {
            for item in item.array("a list of checks such as [\"no_lost_ack\", \"quota\"]")? {
                let check = item.choice(&checks, &[])?;
                if history.contains(&check) {
                    return Err(item.invalid("is listed twice", "each check once"));
                }
                history.push(check);
            }
            if cluster.custom.is_some() && !usual.iter().all(|check| history.contains(check)) {
                return Err(item.invalid(
                    "lacks \"consistency\"",
                    "that check; or workload.name = \"load\", which checks nothing",
                ));
            }
        }
    }
    let mut limits = Vec::new();
    if let Some(item) = section.get("limits") {
        const EXPECTED: &str = "a limit such as \"ok_ratio >= 0.99\"";
        let texts = item.array("a list of limits such as [\"ok_ratio >= 0.99\"]")?;
        if texts.len() > MAX_LIMITS {
            let wrong = format!("has {} limits", texts.len());
            return Err(item.invalid(wrong, format!("at most {MAX_LIMITS}")));
        }
        for item in texts {
            let limit =
                Limit::parse(item.string(EXPECTED)?, faults.unwrap_or(usize::MAX), cluster.operation_names());
            let limit = limit.map_err(|e| item.invalid(e.wrong, e.expected))?;
            if let (Metric::Fault { index: Some(index), .. }, None) = (limit.metric, faults) {
                let wrong = format!("which fault is fault[{index}] is not known before it is drawn");
                return Err(item.invalid(wrong, "fault[*]"));
            }
            if limit.resource().is_some() && cluster.is_running() {
                return Err(item.invalid(
                    "the resources of running nodes are not measured",
                    "nodes that the run starts",
                ));
            }
            let last = u64::from(cluster.nodes) + u64::from(cluster.workers);
            let named = limit.resource().and_then(|metric| metric.node);
            if let Some(node) = named.filter(|node| !(1..=last).contains(node)) {
                return Err(item.invalid(format!("there is no n{node}"), format!("a node up to n{last}")));
            }
            let needs_leader = match limit.metric {
                Metric::Fault { figure, .. } | Metric::Faults { figure, .. } => {
                    figure == FailoverFigure::Elect
                }
                metric => metric == Metric::Elections,
            };
            if needs_leader && !cluster.names_leader() {
                return Err(item.invalid("no leader is known", custom::NEEDS_STATUS));
            }
            limits.push(limit);
        }
    }
    let mut implied = Vec::new();
    match section.get("implied") {
        None => implied.extend(Implied::ALL),
        Some(item) => {
            let names = Implied::ALL.map(|implied| (implied.name(), implied));
            for item in item.array("a list of implied limits such as [\"recovered\"]")? {
                let one = item.choice(&names, &[])?;
                if implied.contains(&one) {
                    return Err(item.invalid("is listed twice", "each once"));
                }
                implied.push(one);
            }
        }
    }
    Ok(Pass { history, limits, implied })
}
