//! Reads which system the nodes run, with its settings, and checks that the system supports everything that the
//! scenario uses.

use std::time::Duration;

use super::ClusterKeys;
use crate::{
    BuiltInServer, EtcdRead, EtcdSettings, GaleraSettings, Load, MariaDbFlush, MariaDbSettings,
    MariaDbUpdate, System, UserSystem, VeilSettings,
    document::{Invalid, Item, Section},
    keys::{Entries, format::*, table},
};

/// The maximum election timeout that etcd accepts.
const MAX_ELECTION: Duration = Duration::from_secs(50);
/// The minimum election timeout that etcd accepts, in heartbeats.
const HEARTBEATS: u32 = 5;
/// The time of five heartbeats, because Galera sends at most ten per second.
const MIN_SUSPECT_TIMEOUT: Duration = Duration::from_millis(500);

table! {
    EtcdKeys "etcd" "`cluster.etcd`" write(etcd: EtcdSettings) {
        /// interval of the leader's heartbeats
        heartbeat: Duration = text().read(milliseconds).or(EtcdSettings::DEFAULT.heartbeat) => etcd.heartbeat;
        /// election timeout: five heartbeats to 50 s
        election: Duration = text().read(milliseconds).or(EtcdSettings::DEFAULT.election) => etcd.election;
        /// how `discover` reads
        read: EtcdRead = choice(&EtcdRead::ALL, EtcdRead::name).or(EtcdSettings::DEFAULT.read.name())
            => etcd.read.name();
    }
}

table! {
    MariaDbKeys "mariadb" "`cluster.mariadb`" write(mariadb: MariaDbSettings) {
        /// how a view is taken
        update: MariaDbUpdate =
            choice(&MariaDbUpdate::ALL, MariaDbUpdate::name).or(MariaDbSettings::DEFAULT.update.name())
            => mariadb.update.name();
        /// when the log is written
        flush: MariaDbFlush = choice(&MariaDbFlush::ALL, MariaDbFlush::name).or(MariaDbSettings::DEFAULT.flush.name())
            => mariadb.flush.name();
    }
}

table! {
    GaleraKeys "galera" "`cluster.galera`" write(galera: GaleraSettings) {
        /// silence after which a node is excluded, at least 500 ms. Galera's other timeouts change in proportion
        suspect_timeout: Duration = text().read(milliseconds).or(GaleraSettings::DEFAULT.suspect_timeout)
            => galera.suspect_timeout;
        /// whether a node catches up before it reads
        sync_wait: bool = flag().or(GaleraSettings::DEFAULT.sync_wait) => galera.sync_wait;
        /// when the log is written
        flush: MariaDbFlush = choice(&MariaDbFlush::ALL, MariaDbFlush::name).or(GaleraSettings::DEFAULT.flush.name())
            => galera.flush.name();
    }
}

/// The values of `cluster.system`.
pub(super) fn names() -> Vec<&'static str> {
    [VeilSettings::NAME].into_iter().chain(BuiltInServer::ALL.map(BuiltInServer::name)).collect()
}

/// The system that `[node]` describes, or else the one that `[cluster]` names. Veil's settings depend on other keys, and
/// are read later.
pub(super) fn read(cluster: &ClusterKeys, described: Option<Box<UserSystem>>) -> Result<System, Invalid> {
    let system = match (described, cluster.get("system")) {
        (Some(system), None) => System::User(system),
        (Some(_), Some(item)) => {
            return Err(item.invalid("cannot be combined with [node]", "one or the other"));
        }
        (None, _) => {
            let name = cluster.system()?;
            let server = BuiltInServer::ALL.into_iter().find(|server| server.name() == name);
            server.map_or_else(|| VeilSettings::default().into(), System::BuiltIn)
        }
    };
    let mut others = names().into_iter().filter(|name| *name != system.name());
    if let Some(item) = others.find_map(|name| cluster.get(name)) {
        let wrong = format!("given with system = \"{}\"", system.name());
        return Err(item.invalid(wrong, "the settings of that system only"));
    }
    let (System::BuiltIn(server), Some(item)) = (&system, cluster.get(system.name())) else {
        return Ok(system);
    };
    Ok(System::BuiltIn(match server {
        BuiltInServer::Etcd(_) => BuiltInServer::Etcd(etcd(&EtcdKeys::of(&item)?)?),
        BuiltInServer::MariaDb(_) => BuiltInServer::MariaDb(mariadb(&MariaDbKeys::of(&item)?)?),
        BuiltInServer::Galera(_) => BuiltInServer::Galera(galera(&GaleraKeys::of(&item)?)?),
    }))
}

/// The value of `system`. The user's own has none.
pub(super) fn written_name(system: &System) -> Option<&'static str> {
    names().into_iter().find(|name| *name == system.name())
}

/// The settings of the system, if they belong under this key.
pub(super) fn settings(system: &System, key: &str) -> Option<Entries> {
    let System::BuiltIn(server) = *system else { return None };
    (server.name() == key).then(|| match server {
        BuiltInServer::Etcd(settings) => EtcdKeys::write(settings),
        BuiltInServer::MariaDb(settings) => MariaDbKeys::write(settings),
        BuiltInServer::Galera(settings) => GaleraKeys::write(settings),
    })
}

fn mariadb(keys: &MariaDbKeys) -> Result<MariaDbSettings, Invalid> {
    Ok(MariaDbSettings { update: keys.update()?, flush: keys.flush()? })
}

fn galera(keys: &GaleraKeys) -> Result<GaleraSettings, Invalid> {
    let suspect_timeout = keys.suspect_timeout()?;
    if suspect_timeout < MIN_SUSPECT_TIMEOUT {
        let wrong = format!("{} is not possible", humantime::format_duration(suspect_timeout));
        return Err(keys.invalid("suspect_timeout", wrong, "at least \"500ms\""));
    }
    Ok(GaleraSettings { suspect_timeout, sync_wait: keys.sync_wait()?, flush: keys.flush()? })
}

fn etcd(keys: &EtcdKeys) -> Result<EtcdSettings, Invalid> {
    let (heartbeat, election) = (keys.heartbeat()?, keys.election()?);
    if election < heartbeat * HEARTBEATS || election > MAX_ELECTION {
        let wrong = format!("{} is not possible", humantime::format_duration(election));
        let expected = format!("at least {HEARTBEATS} heartbeats, and at most \"50s\"");
        return Err(keys.invalid("election", wrong, expected));
    }
    Ok(EtcdSettings { heartbeat, election, read: keys.read()? })
}

/// A duration in whole milliseconds, because it becomes an option of a program.
fn milliseconds(item: &Item) -> Result<Duration, Invalid> {
    let time = item.duration_above_zero()?;
    match time.subsec_nanos() % 1_000_000 {
        0 => Ok(time),
        _ => Err(item.invalid("has fractions of a millisecond", "whole milliseconds")),
    }
}

/// Checks that the load has only operations that the system supports.
pub(crate) fn suits_load(system: &System, load: &Load, section: &Section) -> Result<(), Invalid> {
    if load.multicast && !system.properties().has_multicast {
        let wrong = format!("true cannot be combined with system = \"{}\"", system.name());
        return Err(section.invalid("multicast", wrong, "false: its users ask one node at a time"));
    }
    if !load.request_ids && !system.properties().has_plain_writes {
        let wrong = format!("false cannot be combined with system = \"{}\"", system.name());
        return Err(section.invalid("request_ids", wrong, "true, or system = \"etcd\""));
    }
    let System::BuiltIn(_) = system else { return Ok(()) };
    let mut asked = load.mix.iter().filter(|(_, weight)| **weight > 0).filter_map(|(id, _)| id.built_in());
    match asked.find(|kind| !BuiltInServer::OPERATIONS.contains(kind)) {
        Some(kind) => {
            let wrong = format!("{} cannot be combined with system = \"{}\"", kind.name(), system.name());
            let offered = BuiltInServer::OPERATIONS.map(|kind| kind.name()).join(", ");
            Err(section.invalid("mix", wrong, format!("none but {offered}")))
        }
        None => Ok(()),
    }
}
