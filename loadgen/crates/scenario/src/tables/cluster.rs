//! `[cluster]`.

use std::{path::PathBuf, time::Duration};

use humantime::format_duration;
use veil_types::settings::{Detection, ElectionTiming, MAX_ADDED_DELAY, invalid_timeout};

use super::{
    hosts::{HostKeys, hosts},
    system,
};
use crate::{
    Cluster, Coordinator, Custom, Database, Distance, Driver, Host, NodeLimits, NodePrograms, Policy,
    SlowDisk, System, SystemProperties,
    document::{Invalid, Item, Section, one_of, size},
    keys::{
        REQUIRED, Raw,
        Scope::{ResourceLimits, VeilNodes},
        format::*,
        table,
    },
    node::Source,
};

const PROGRAM: &str = "the path of an executable such as \"./previous/veil\"";

table! {
    ClusterKeys "cluster" "`[cluster]`" write(cluster: &Cluster) {
        /// Veil, or a [built-in system](../testing/external-systems.md)
        system: System = choice(&System::ALL, System::name).or_omitted("veil") => system::written_name(cluster.system);
        /// its settings
        etcd = subtable("etcd") => system::settings(cluster.system, "etcd");
        /// its settings
        mariadb = subtable("mariadb") => system::settings(cluster.system, "mariadb");
        /// its settings
        galera = subtable("galera") => system::settings(cluster.system, "galera");
        /// 1, 3 or 5; with MariaDB, 1; of your own system, 1 to 9
        nodes = number().by_default("3") => cluster.nodes;
        /// up to 16 further nodes [without a vote](../internals/workers.md#nodes-for-sealing-only). Faults reach them
        /// only by name, or as `coordinator`. Excludes `halves`, `bridge`, `replace` and `bit_rot`
        workers: u32 = count(0..=16).or_omitted(0).only_for(VeilNodes).written_after("slow_disk") => cluster.workers;
        /// processes, [containers](../testing/drivers.md#docker), [on several hosts](../testing/drivers.md#many-hosts), or
        /// [simulated](../testing/simulated-driver.md)
        driver: Option<Driver> = choice(&Driver::ALL, Driver::name).optional().by_default("\"process\"")
            => cluster.driver.name();
        /// the [machines](../testing/drivers.md#many-hosts) of the `hosts` driver
        hosts: Vec<Host> = list(subtable("host")).read(hosts).or_value(Vec::new())
            => (!cluster.hosts.is_empty()).then(|| Vec::from_iter(cluster.hosts.iter().map(HostKeys::write)));
        /// `false`: plain TCP; not in containers
        tls: Option<bool> = flag().optional().by_default("true") => cluster.tls;
        /// for each container, such as `0.5`
        cpus: Option<f64> = number().read(cpus).optional().by_default("no limit").only_for(ResourceLimits)
            => cluster.limits.cpus;
        /// for each container
        memory: Option<u64> = bytes().optional().by_default("\"4GiB\"").only_for(ResourceLimits)
            => cluster.limits.memory_bytes.map(size);
        /// size of each node's disk, then held in memory. For containers and simulated nodes; `disk_full` needs it on
        /// hosts and in simulations
        disk: Option<u64> = bytes().optional().by_default("no limit").only_for(ResourceLimits)
            => cluster.limits.disk_bytes.map(size);
        /// one node whose disk is slow
        slow_disk = subtable("slow_disk").only_for(VeilNodes) => cluster.slow_disk.map(SlowDiskKeys::write);
        /// how a [worker](../internals/workers.md#policies) is chosen
        policy: Policy = choice(&Policy::ALL, Policy::name).or_omitted("health").only_for(VeilNodes)
            => cluster.policy.name();
        /// [added to each seal](../internals/workers.md#experiments), at most 10 s
        simulated_work: Duration = text().read(simulated_work).or_omitted("0s").only_for(VeilNodes)
            => cluster.simulated_work;
        /// a [strategy](../internals/coordinators.md), or a table
        coordinator: Coordinator =
            either(strategy(), subtable("coordinator")).read(coordinator).or("raft").only_for(VeilNodes)
            => Some(&cluster.coordinator).filter(|own| **own != Default::default()).map(CoordinatorKeys::write);
        /// keep the log [in a database](../operating/sql-store.md#experiments). With processes, without `slow_disk`
        store = text().only_for(VeilNodes) => cluster.store.as_ref().map(Database::text);
        /// the executable with which nodes start: `veil`, `loadgen` or `evaluation` since 0.1.1. With processes or
        /// Docker. **The run executes it, so read a stranger's scenario first**
        program: Option<PathBuf> = path(PROGRAM).optional().by_default("the running program").only_for(VeilNodes)
            => cluster.programs.initial;
        /// the same for the fault `upgrade`
        upgrade_to: Option<PathBuf> = path(PROGRAM).optional().by_default("the running program").only_for(VeilNodes)
            => cluster.programs.upgraded;
        /// [round trips](scenarios.md#distance)
        distance = either(text(), map(text())) => cluster.distance.write().map(Raw);
    }
}

table! {
    SlowDiskKeys "slow_disk" "`cluster.slow_disk`" write(disk: SlowDisk) {
        /// the node ID
        node = number().by_default(REQUIRED) => disk.node;
        /// how much longer each sync takes, at most 10 s
        sync: Duration = text().read(sync_delay).required("how much longer each sync takes, such as \"20ms\"")
            => disk.sync;
    }
}

table! {
    CoordinatorKeys "coordinator" "`cluster.coordinator`" write(config: &Coordinator) {
        /// all keys are [those of `node.toml`](node-configuration.md#coordinator)
        strategy: &'static str = strategy().required("strategy = \"load_bully\" or another one") => config.strategy;
        /// how a failure is noticed
        detect: Option<Detection> = choice(&Detection::ALL, Detection::name).optional() => config.detect.name();
        /// the interval of heartbeats
        heartbeat: Option<Duration> = positive_duration().optional() => config.timing.heartbeat;
        /// the silence that counts as a failure
        failure_timeout: Option<Duration> = positive_duration().optional() => config.timing.failure_timeout;
        /// how long an election waits for answers
        answer_timeout: Option<Duration> = positive_duration().optional() => config.timing.answer_timeout;
    }
}

pub(super) fn read(keys: &ClusterKeys, custom: Option<Box<Custom>>) -> Result<Cluster, Invalid> {
    let system = match keys.get("system") {
        _ if custom.is_none() => keys.system()?,
        None => System::Custom,
        Some(item) => return Err(item.invalid("cannot be combined with [node]", "one or the other")),
    };
    let system = system::with_settings(system, keys)?;
    let source = custom.as_ref().map(|custom| &custom.node.source);
    let running = custom.as_ref().map_or(0, |custom| custom.node.running());
    let nodes = match (keys.nodes(), source) {
        (None, _) if running > 0 => running,
        (Some(item), _) if running > 0 => {
            item.integer_among(&[running], "the number of addresses in node.address")?
        }
        (None, Some(Source::Compose { services, .. })) => services.len() as u32,
        (Some(item), Some(Source::Compose { services, .. })) => {
            item.integer_among(&[services.len() as u32], "the number of node.services")?
        }
        (Some(item), _) if SystemProperties::of(system).has_node_config => item.integer_among(
            &[1, 3, 5],
            "1, 3 or 5, which are the nodes that vote. Add further servers with cluster.workers: nodes = 5 and workers = 5 make ten",
        )?,
        (Some(item), _) if SystemProperties::of(system).needs_odd_size => {
            item.integer_among(&[1, 3, 5], "1, 3 or 5")?
        }
        (Some(item), _) => item.integer_u32(1..=system.most_nodes())?,
        (None, _) => system.most_nodes().min(3),
    };
    let driver = keys.driver()?.unwrap_or(source.map_or(Driver::Process, |source| source.drivers()[0]));
    suits_cluster(system, source, nodes, driver, keys)?;
    let workers = keys.workers()?;
    Ok(Cluster {
        system,
        nodes,
        workers,
        driver,
        hosts: keys.hosts()?,
        limits: NodeLimits { cpus: keys.cpus()?, memory_bytes: keys.memory()?, disk_bytes: keys.disk()? },
        tls: keys.tls()?.unwrap_or(SystemProperties::of(system).has_tls),
        slow_disk: keys.slow_disk().map(|item| slow_disk(&item, nodes)).transpose()?,
        policy: keys.policy()?,
        simulated_work: keys.simulated_work()?,
        coordinator: keys.coordinator()?,
        store: keys.store().map(|item| store(&item, driver, keys)).transpose()?,
        programs: NodePrograms { initial: keys.program()?, upgraded: keys.upgrade_to()? },
        distance: keys
            .distance()
            .map_or(Ok(Distance::default()), |item| Distance::read(&item, nodes + workers))?,
        custom,
    })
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

fn simulated_work(item: &Item) -> Result<Duration, Invalid> {
    item.at_most(MAX_ADDED_DELAY, item.duration()?)
}

fn strategy() -> Format<&'static str> {
    choice(&Coordinator::STRATEGIES, |name| name)
}

/// The name of a strategy, or a table with its timeouts.
fn coordinator(item: &Item) -> Result<Coordinator, Invalid> {
    if item.is_string() {
        return Ok(Coordinator { strategy: (strategy().read)(item)?, ..Coordinator::default() });
    }
    let (keys, default) = (CoordinatorKeys::of(item)?, ElectionTiming::default());
    let (strategy, detect) = (keys.strategy()?, keys.detect()?.unwrap_or_default());
    let timing = ElectionTiming {
        heartbeat: keys.heartbeat()?.unwrap_or(default.heartbeat),
        failure_timeout: keys.failure_timeout()?.unwrap_or(default.failure_timeout),
        answer_timeout: keys.answer_timeout()?.unwrap_or(default.answer_timeout),
    };
    invalid_timeout(timing).map_or(Ok(Coordinator { strategy, detect, timing }), |(key, value, expected)| {
        Err(item.invalid(format_args!("{key} is {}", format_duration(value)), expected))
    })
}

fn slow_disk(item: &Item, nodes: u32) -> Result<SlowDisk, Invalid> {
    let keys = SlowDiskKeys::of(item)?;
    let node = keys.need("node", "a node ID, such as 2")?.integer_u32(1..=nodes)?;
    Ok(SlowDisk { node, sync: keys.sync()? })
}

fn sync_delay(item: &Item) -> Result<Duration, Invalid> {
    item.at_most(MAX_ADDED_DELAY, item.duration_above_zero()?)
}

fn cpus(item: &Item) -> Result<f64, Invalid> {
    const EXPECTED: &str = "a number of CPUs above 0 and up to 1024, such as 0.5";
    match item.number(EXPECTED)? {
        cpus if cpus > 0.0 && cpus <= 1024.0 => Ok(cpus),
        cpus => Err(item.invalid(format_args!("{cpus} is not possible"), EXPECTED)),
    }
}

/// Checks that a cluster of another system uses no features that only Veil has.
fn suits_cluster(
    system: System,
    source: Option<&Source>,
    nodes: u32,
    driver: Driver,
    cluster: &ClusterKeys,
) -> Result<(), Invalid> {
    if SystemProperties::of(system).has_node_config {
        return Ok(());
    }
    let name = system.name();
    if nodes > system.most_nodes() {
        let wrong = format!("{nodes} cannot be combined with system = \"{name}\"");
        return Err(cluster.invalid("nodes", wrong, system.most_nodes()));
    }
    if let Some(source) = source.filter(|source| !source.drivers().contains(&driver)) {
        let names: Vec<_> = source.drivers().iter().map(|driver| driver.name()).collect();
        let wrong = format!("\"{}\" cannot be combined with node.{}", driver.name(), source.key());
        return Err(cluster.invalid("driver", wrong, one_of(&names)));
    }
    if source.is_none() && driver != Driver::Process {
        let wrong = format!("\"{}\" cannot be combined with system = \"{name}\"", driver.name());
        return Err(cluster.invalid("driver", wrong, "\"process\""));
    }
    let table = ClusterKeys::table();
    let limit = table.given(ResourceLimits, cluster).filter(|_| !matches!(source, Some(Source::Image(_))));
    if let Some(item) = table.given(VeilNodes, cluster).or(limit) {
        return Err(item.invalid(format!("cannot be combined with system = \"{name}\""), "no such key"));
    }
    match cluster.get("tls") {
        Some(item) if item.boolean()? => {
            let wrong = format!("true cannot be combined with system = \"{name}\"");
            Err(item.invalid(wrong, "false: its nodes speak plain TCP, on loopback"))
        }
        _ => Ok(()),
    }
}
