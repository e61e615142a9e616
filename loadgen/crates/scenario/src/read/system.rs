//! Reads which system the nodes run, with its settings, and checks that the system supports everything that the
//! scenario uses.

use std::time::Duration;

use crate::{
    Driver, EtcdRead, EtcdSettings, GaleraSettings, Load, MariaDbFlush, MariaDbSettings, MariaDbUpdate,
    System,
    custom::Source,
    document::{Invalid, Item, Section, one_of},
    keys::{ETCD, GALERA, MARIADB},
};

/// The maximum election timeout that etcd accepts.
const MAX_ELECTION: Duration = Duration::from_secs(50);
/// The minimum election timeout that etcd accepts, in heartbeats.
const HEARTBEATS: u32 = 5;
/// The time of five heartbeats, because Galera sends at most ten per second.
const MIN_SUSPECT_TIMEOUT: Duration = Duration::from_millis(500);

/// Reads `system` and the settings of that system.
pub(crate) fn system(cluster: &Section, is_custom: bool) -> Result<System, Invalid> {
    let named = System::ALL.map(|system| (system.name(), system));
    let system = match (cluster.get("system"), is_custom) {
        (None, false) => System::Veil,
        (None, true) => System::Custom,
        (Some(item), false) => item.choice(&named, &[])?,
        (Some(item), true) => return Err(item.invalid("cannot be combined with [node]", "one or the other")),
    };
    let mut others = named.iter().map(|(name, _)| *name).filter(|name| *name != system.name());
    if let Some(item) = others.find_map(|name| cluster.get(name)) {
        let wrong = format!("given with system = \"{}\"", system.name());
        return Err(item.invalid(wrong, "the settings of that system only"));
    }
    match (system, cluster.get(system.name())) {
        (System::Etcd(_), Some(item)) => Ok(System::Etcd(etcd(&item)?)),
        (System::MariaDb(_), Some(item)) => Ok(System::MariaDb(mariadb(&item)?)),
        (System::Galera(_), Some(item)) => Ok(System::Galera(galera(&item)?)),
        (system, _) => Ok(system),
    }
}

fn mariadb(item: &Item) -> Result<MariaDbSettings, Invalid> {
    let section = item.section(&MARIADB)?;
    let updates = MariaDbUpdate::ALL.map(|update| (update.name(), update));
    let MariaDbSettings { update, flush } = MariaDbSettings::DEFAULT;
    Ok(MariaDbSettings {
        update: section.get("update").map_or(Ok(update), |item| item.choice(&updates, &[]))?,
        flush: section.get("flush").map_or(Ok(flush), |item| when_flushed(&item))?,
    })
}

fn when_flushed(item: &Item) -> Result<MariaDbFlush, Invalid> {
    item.choice(&MariaDbFlush::ALL.map(|flush| (flush.name(), flush)), &[])
}

fn galera(item: &Item) -> Result<GaleraSettings, Invalid> {
    let section = item.section(&GALERA)?;
    let GaleraSettings { suspect_timeout, sync_wait, flush } = GaleraSettings::DEFAULT;
    let suspect_timeout =
        section.get("suspect_timeout").map_or(Ok(suspect_timeout), |item| milliseconds(&item))?;
    if suspect_timeout < MIN_SUSPECT_TIMEOUT {
        let wrong = format!("{} is not possible", humantime::format_duration(suspect_timeout));
        return Err(section.invalid("suspect_timeout", wrong, "at least \"500ms\""));
    }
    Ok(GaleraSettings {
        suspect_timeout,
        sync_wait: section.get("sync_wait").map_or(Ok(sync_wait), |item| item.boolean())?,
        flush: section.get("flush").map_or(Ok(flush), |item| when_flushed(&item))?,
    })
}

fn etcd(item: &Item) -> Result<EtcdSettings, Invalid> {
    let section = item.section(&ETCD)?;
    let time = |name, default| section.get(name).map_or(Ok(default), |item| milliseconds(&item));
    let heartbeat = time("heartbeat", EtcdSettings::DEFAULT.heartbeat)?;
    let election = time("election", EtcdSettings::DEFAULT.election)?;
    if election < heartbeat * HEARTBEATS || election > MAX_ELECTION {
        let wrong = format!("{} is not possible", humantime::format_duration(election));
        let expected = format!("at least {HEARTBEATS} heartbeats, and at most \"50s\"");
        return Err(section.invalid("election", wrong, expected));
    }
    let reads = EtcdRead::ALL.map(|read| (read.name(), read));
    let read = section.get("read").map_or(Ok(EtcdSettings::DEFAULT.read), |item| item.choice(&reads, &[]))?;
    Ok(EtcdSettings { heartbeat, election, read })
}

/// A duration in whole milliseconds, because it becomes an option of a program.
fn milliseconds(item: &Item) -> Result<Duration, Invalid> {
    let time = item.duration_above_zero()?;
    match time.subsec_nanos() % 1_000_000 {
        0 => Ok(time),
        _ => Err(item.invalid("has fractions of a millisecond", "whole milliseconds")),
    }
}

/// Checks that a cluster of another system uses no features that only Veil has.
pub(crate) fn suits_cluster(
    system: System,
    source: Option<&Source>,
    nodes: u32,
    driver: Driver,
    cluster: &Section,
) -> Result<(), Invalid> {
    if system == System::Veil {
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
    for key in [
        "workers",
        "slow_disk",
        "cpus",
        "memory",
        "disk",
        "policy",
        "simulated_work",
        "coordinator",
        "store",
        "program",
        "upgrade_to",
    ] {
        let is_limit = matches!((source, key), (Some(Source::Image(_)), "cpus" | "memory" | "disk"));
        if let Some(item) = cluster.get(key).filter(|_| !is_limit) {
            return Err(item.invalid(format!("cannot be combined with system = \"{name}\""), "no such key"));
        }
    }
    match cluster.get("tls") {
        Some(item) if item.boolean()? => {
            let wrong = format!("true cannot be combined with system = \"{name}\"");
            Err(item.invalid(wrong, "false: its nodes speak plain TCP, on loopback"))
        }
        _ => Ok(()),
    }
}

/// Checks that the load has only operations that the system supports.
pub(crate) fn suits_load(system: System, load: &Load, section: &Section) -> Result<(), Invalid> {
    if load.multicast && system != System::Veil {
        let wrong = format!("true cannot be combined with system = \"{}\"", system.name());
        return Err(section.invalid("multicast", wrong, "false: its users ask one node at a time"));
    }
    let mut asked = load.mix.iter().filter(|(_, weight)| **weight > 0).filter_map(|(id, _)| id.built_in());
    match asked.find(|kind| system != System::Custom && !system.offers(*kind)) {
        Some(kind) => {
            let wrong = format!("{} cannot be combined with system = \"{}\"", kind.name(), system.name());
            let offered = System::OPERATIONS.map(|kind| kind.name()).join(", ");
            Err(section.invalid("mix", wrong, format!("none but {offered}")))
        }
        None => Ok(()),
    }
}
