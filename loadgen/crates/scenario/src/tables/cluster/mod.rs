//! `[cluster]`.

pub(crate) mod system;

use std::{path::PathBuf, time::Duration};

use humantime::format_duration;
use veil_types::settings::{Detection, ElectionTiming, MAX_ADDED_DELAY, invalid_timeout};

use super::hosts::{HostKeys, hosts};
use crate::{
    Cluster, Coordinator, Database, Distance, Driver, Host, NodeLimits, NodePrograms, Policy, SlowDisk,
    System, UserSystem, VeilSettings,
    document::{Invalid, Item, Section, one_of, size},
    keys::{
        REQUIRED, Raw,
        Scope::{ResourceLimits, VeilNodes},
        format::*,
        table,
    },
    node::{Node, Source},
};

const PROGRAM: &str = "the path of an executable such as \"./previous/veil\"";

table! {
    ClusterKeys "cluster" "`[cluster]`" write(cluster: &Cluster) {
        /// Veil, or a [built-in system](../testing/external-systems.md)
        system: &'static str = word(&system::names()).or_omitted(VeilSettings::NAME)
            => system::written_name(&cluster.system);
        /// its settings
        etcd = subtable("etcd") => system::settings(&cluster.system, "etcd");
        /// its settings
        mariadb = subtable("mariadb") => system::settings(&cluster.system, "mariadb");
        /// its settings
        galera = subtable("galera") => system::settings(&cluster.system, "galera");
        /// 1, 3 or 5; with MariaDB, 1; of your own system, 1 to 9
        nodes = number().by_default("3") => cluster.nodes;
        /// up to 16 further nodes [without a vote](../internals/workers.md#nodes-for-sealing-only). Faults reach them
        /// only by name, or as `coordinator`. Excludes `halves`, `bridge`, `replace` and `bit_rot`
        workers: u32 = count(0..=16).or_omitted(0).only_for(VeilNodes).written_after("slow_disk") => cluster.workers();
        /// processes, [containers](../testing/drivers.md#docker), [on several hosts](../testing/drivers.md#many-hosts),
        /// [pods](../testing/kubernetes.md), or
        /// [simulated](../testing/simulated-driver.md)
        driver: Option<Driver> = choice(&Driver::ALL, Driver::name).optional().by_default("\"process\"")
            => cluster.driver.name();
        /// the [machines](../testing/drivers.md#many-hosts) of the `hosts` driver
        hosts: Vec<Host> = list(subtable("host")).read(hosts).or_value(Vec::new())
            => (!cluster.hosts.is_empty()).then(|| Vec::from_iter(cluster.hosts.iter().map(HostKeys::write)));
        /// the image with [Veil's executable](../testing/kubernetes.md#veils-image), for the `kubernetes` driver
        image: Option<String> = string("the name of an image").optional().by_default("that of the release") => cluster.image.clone();
        /// `false`: plain TCP; not in containers
        tls: Option<bool> = flag().optional().by_default("true") => cluster.has_tls();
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
        slow_disk = subtable("slow_disk").only_for(VeilNodes) => cluster.slow_disk().map(SlowDiskKeys::write);
        /// how a [worker](../internals/workers.md#policies) is chosen
        policy: Policy = choice(&Policy::ALL, Policy::name).or_omitted("health").only_for(VeilNodes)
            => cluster.veil().map(|veil| veil.policy.name());
        /// [added to each seal](../internals/workers.md#experiments), at most 10 s
        simulated_work: Duration = text().read(simulated_work).or_omitted("0s").only_for(VeilNodes)
            => cluster.veil().map(|veil| veil.simulated_work);
        /// a [strategy](../internals/coordinators.md), or a table
        coordinator: Coordinator =
            either(strategy(), subtable("coordinator")).read(coordinator).or("raft").only_for(VeilNodes)
            => cluster.veil().map(|veil| &veil.coordinator).filter(|own| **own != Default::default())
                .map(CoordinatorKeys::write);
        /// keep the log [in a database](../operating/sql-store.md#experiments). With processes, without `slow_disk`
        store = text().only_for(VeilNodes) => cluster.store().map(Database::text);
        /// the executable with which nodes start: `veil`, `loadgen` or `evaluation` since 0.1.6. With processes or
        /// Docker. **The run executes it, so read a stranger's scenario first**
        program: Option<PathBuf> = path(PROGRAM).optional().by_default("the running program").only_for(VeilNodes)
            => cluster.veil().and_then(|veil| veil.programs.initial.clone());
        /// the same for the fault `upgrade`
        upgrade_to: Option<PathBuf> = path(PROGRAM).optional().by_default("the running program").only_for(VeilNodes)
            => cluster.veil().and_then(|veil| veil.programs.upgraded.clone());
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

pub(super) fn read(keys: &ClusterKeys, described: Option<Box<UserSystem>>) -> Result<Cluster, Invalid> {
    let mut cluster = Cluster::new(system::read(keys, described)?, 0);
    cluster.nodes = nodes(keys, &cluster)?;
    cluster.driver =
        keys.driver()?.unwrap_or(cluster.source().map_or(Driver::Process, |source| source.drivers()[0]));
    match &mut cluster.system {
        System::Veil(settings) => **settings = veil(keys, cluster.nodes, cluster.driver)?,
        _ => check_other_system(&cluster, keys)?,
    }
    cluster.hosts = keys.hosts()?;
    cluster.image = keys.image()?;
    cluster.limits =
        NodeLimits { cpus: keys.cpus()?, memory_bytes: keys.memory()?, disk_bytes: keys.disk()? };
    if let Some(item) = keys.distance() {
        cluster.distance = Distance::read(&item, cluster.size())?;
    }
    Ok(cluster)
}

fn nodes(keys: &ClusterKeys, cluster: &Cluster) -> Result<u32, Invalid> {
    let (system, running) = (&cluster.system, cluster.node().map_or(0, Node::running));
    Ok(match (keys.nodes(), cluster.source()) {
        (None, _) if running > 0 => running,
        (Some(item), _) if running > 0 => {
            item.integer_among(&[running], "the number of addresses in node.address")?
        }
        (None, Some(Source::Compose(project))) => project.services.len() as u32,
        (Some(item), Some(Source::Compose(project))) => {
            item.integer_among(&[project.services.len() as u32], "the number of node.services")?
        }
        (Some(item), _) if system.properties().has_workers => item.integer_among(
            &[1, 3, 5],
            "1, 3 or 5, which are the nodes that vote. Add further servers with cluster.workers: nodes = 5 and workers = 5 make ten",
        )?,
        (Some(item), _) if system.properties().needs_odd_size => {
            item.integer_among(&[1, 3, 5], "1, 3 or 5")?
        }
        (Some(item), _) => item.integer_u32(1..=system.most_nodes())?,
        (None, _) => system.most_nodes().min(3),
    })
}

fn veil(keys: &ClusterKeys, nodes: u32, driver: Driver) -> Result<VeilSettings, Invalid> {
    Ok(VeilSettings {
        workers: keys.workers()?,
        tls: keys.tls()?.unwrap_or(true),
        slow_disk: keys.slow_disk().map(|item| slow_disk(&item, nodes)).transpose()?,
        policy: keys.policy()?,
        simulated_work: keys.simulated_work()?,
        coordinator: keys.coordinator()?,
        store: keys.store().map(|item| store(&item, driver, keys)).transpose()?,
        programs: NodePrograms { initial: keys.program()?, upgraded: keys.upgrade_to()? },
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
fn check_other_system(cluster: &Cluster, keys: &ClusterKeys) -> Result<(), Invalid> {
    let Cluster { ref system, nodes, driver, .. } = *cluster;
    let (name, source) = (system.name(), cluster.source());
    if nodes > system.most_nodes() {
        let wrong = format!("{nodes} cannot be combined with system = \"{name}\"");
        return Err(keys.invalid("nodes", wrong, system.most_nodes()));
    }
    if let Some(source) = source.filter(|source| !source.drivers().contains(&driver)) {
        let names: Vec<_> = source.drivers().iter().map(|driver| driver.name()).collect();
        let wrong = format!("\"{}\" cannot be combined with node.{}", driver.name(), source.key());
        return Err(keys.invalid("driver", wrong, one_of(&names)));
    }
    if source.is_none() && driver != Driver::Process {
        let wrong = format!("\"{}\" cannot be combined with system = \"{name}\"", driver.name());
        return Err(keys.invalid("driver", wrong, "\"process\""));
    }
    let table = ClusterKeys::table();
    let limit = table.given(ResourceLimits, keys).filter(|_| !matches!(source, Some(Source::Image(_))));
    if let Some(item) = table.given(VeilNodes, keys).or(limit) {
        return Err(item.invalid(format!("cannot be combined with system = \"{name}\""), "no such key"));
    }
    match keys.get("tls") {
        Some(item) if item.boolean()? => {
            let wrong = format!("true cannot be combined with system = \"{name}\"");
            Err(item.invalid(wrong, "false: its nodes speak plain TCP, on loopback"))
        }
        _ => Ok(()),
    }
}
