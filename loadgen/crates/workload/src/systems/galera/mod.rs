//! Galera: servers of MariaDB that replicate to each other.
//!
//! Any of them accepts writes, but simultaneous changes of the same row conflict. So all clients write to one server,
//! and to the next one when that has left the cluster or is unavailable. They read from all servers.

use std::{collections::BTreeMap, path::Path, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{NodeState, NodeStates, Server};
use loadgen_record::{Call, Outcome};
use loadgen_scenario::{GaleraSettings, MariaDbUpdate};
use parking_lot::Mutex;
use tokio::time::Instant;
use veil_types::{Member, NodeId};

use crate::systems::{AttemptError, Held, Store, SystemError, mariadb, ports};

/// The path of the replication library on Debian.
const LIBRARY: &str = "/usr/lib/galera/libgalera_smm.so";
/// Starts a node from the state in which it had stopped.
const START: &str = include_str!("start.sh");
/// Copies the data to a node that is new, or was away for too long.
const TRANSFER: &str = include_str!("transfer.sh");
/// The database in which the server keeps its own tables.
const OWN_DATABASE: &str = "CREATE DATABASE mysql;\n";

/// Lets a node answer a question without waiting for earlier writes.
const AT_ONCE: &str = "SET STATEMENT wsrep_sync_wait = 0 FOR ";
/// Reads the state of a node, and the members of the cluster.
const STATUS: &str = "SHOW GLOBAL STATUS WHERE Variable_name IN \
('wsrep_ready', 'wsrep_last_committed', 'wsrep_incoming_addresses')";
/// How long a node may fail to report that it is ready, before it counts as unavailable.
const READY_TIMEOUT: Duration = Duration::from_millis(500);

/// The servers of a cluster. The first one founds it, and the others get their data from there.
pub(crate) fn servers(settings: GaleraSettings, nodes: usize) -> Result<Vec<Server>, SystemError> {
    let program = mariadb::find()?;
    if !Path::new(LIBRARY).is_file() {
        return Err(SystemError::Missing { program: LIBRARY, package: "galera-4" });
    }
    let members = ports::members(nodes)?;
    let all = members.iter().map(|member| member.cluster.as_str()).collect::<Vec<_>>().join(",");
    let server = |(member, missed): (Member, String)| {
        let mut arguments = mariadb::arguments(&member, settings.flush);
        let listen = ports::at("@host", &member.cluster);
        arguments.extend([
            "--binlog-format=ROW".to_owned(),
            "--innodb-autoinc-lock-mode=2".to_owned(),
            "--wsrep-on=ON".to_owned(),
            format!("--wsrep-provider={LIBRARY}"),
            format!("--wsrep-provider-options={}", options(settings, &listen, &missed)),
            format!("--wsrep-cluster-address=gcomm://{all}"),
            format!("--wsrep-node-name=n{}", member.id),
            "--wsrep-node-address=127.0.0.1".to_owned(),
            format!("--wsrep-node-incoming-address={}", member.client),
            "--wsrep-sst-method=folder".to_owned(),
            format!("--wsrep-sync-wait={}", u8::from(settings.sync_wait)),
        ]);
        let is_founder = member.id == 1;
        let found = if is_founder { "--wsrep-new-cluster" } else { "" };
        let starter = ["/bin/sh", "-c", START, "start", TRANSFER, "@data", found];
        Server {
            member,
            program: program.clone(),
            arguments,
            starter: starter.map(str::to_owned).into(),
            first_run: is_founder.then(|| mariadb::first_run(OWN_DATABASE)),
        }
    };
    Ok(members.into_iter().zip(ports::addresses(nodes)?).map(server).collect())
}

/// The options of the library, for a node that talks to others at the address `cluster`, and receives writes that it
/// has missed at the address `missed`. All times are proportional to the timeout after which a node is excluded, with
/// the same ratios as by default.
fn options(settings: GaleraSettings, cluster: &str, missed: &str) -> String {
    let timeout = settings.suspect_timeout;
    let times = [
        ("suspect_timeout", timeout),
        ("inactive_timeout", timeout * 3),
        ("keepalive_period", timeout / 5),
        ("inactive_check_period", timeout / 10),
    ];
    let times = times.map(|(name, time)| format!(";evs.{name}=PT{}S", time.as_secs_f64())).concat();
    format!("gmcast.listen_addr=tcp://{cluster};ist.recv_addr={missed}{times}")
}

/// A cluster of Galera.
pub(crate) struct Galera {
    servers: Vec<mariadb::MariaDb>,
    /// The addresses of the servers for clients, in the same order.
    addresses: Vec<String>,
    writer: Mutex<Writer>,
    /// Since when each node has been polled without reporting that it is ready.
    unready_since: Mutex<BTreeMap<NodeId, Instant>>,
}

/// The node to which clients write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Writer {
    /// The number of such nodes so far.
    term: u64,
    node: Option<NodeId>,
}

impl Writer {
    /// The node to which clients write while these nodes are in the cluster: the same as before, or the first one if
    /// that has left.
    fn among(self, members: &[NodeId]) -> Self {
        match (self.node.filter(|node| members.contains(node)), members.iter().min()) {
            (None, Some(first)) => Self { term: self.term + 1, node: Some(*first) },
            _ => self,
        }
    }
}

impl Galera {
    pub(crate) fn new(nodes: &[String]) -> Self {
        let server = |node: &String| mariadb::MariaDb::new(MariaDbUpdate::Conditional, AT_ONCE, node);
        Self {
            servers: nodes.iter().map(server).collect(),
            addresses: nodes.to_vec(),
            writer: Mutex::default(),
            unready_since: Mutex::default(),
        }
    }

    /// The only node that gets writes: the writer, or the first available node while the writer is unavailable.
    fn write_target(&self, now: Instant) -> Option<NodeId> {
        let writer = self.writer.lock().node?;
        let unready = self.unready_since.lock();
        let is_available = |node: &NodeId| unready.get(node).is_none_or(|since| now < *since + READY_TIMEOUT);
        let mut nodes = [writer].into_iter().chain((1..).take(self.servers.len()));
        Some(nodes.find(is_available).unwrap_or(writer))
    }

    fn server(&self, node: NodeId) -> Result<&mariadb::MariaDb, AttemptError> {
        let server = usize::try_from(node).ok().and_then(|node| self.servers.get(node.checked_sub(1)?));
        server.ok_or_else(|| AttemptError::NotDone(format!("there is no node n{node}")))
    }

    /// The nodes at these addresses, which are separated by commas.
    fn nodes(&self, addresses: &str) -> Vec<NodeId> {
        let listed: Vec<_> = addresses.split(',').collect();
        let nodes = (1..).zip(&self.addresses).filter(|(_, address)| listed.contains(&address.as_str()));
        nodes.map(|(node, _)| node).collect()
    }
}

impl NodeStates for Galera {
    /// Galera has no leader. The node to which clients write counts as the leader, once another node of the cluster
    /// reports that the previous one has left.
    fn state(&self, node: NodeId) -> BoxFuture<'_, Option<NodeState>> {
        Box::pin(async move {
            // First, because the caller drops a poll that takes too long.
            self.unready_since.lock().entry(node).or_insert_with(Instant::now);
            let status = self.server(node).ok()?.values(&format!("{AT_ONCE}{STATUS}")).await.ok()?;
            let value = |name: &str| status.get(name).map_or("", String::as_str);
            let mut writer = self.writer.lock();
            let is_ready = value("wsrep_ready") == "ON";
            if is_ready {
                *writer = writer.among(&self.nodes(value("wsrep_incoming_addresses")));
                self.unready_since.lock().remove(&node);
            }
            Some(NodeState {
                term: writer.term,
                leader: writer.node.filter(|_| is_ready),
                applied: value("wsrep_last_committed").parse().unwrap_or_default(),
            })
        })
    }
}

impl Store for Galera {
    fn attempt<'a>(
        &'a self,
        node: NodeId,
        op: u64,
        call: &'a Call,
    ) -> BoxFuture<'a, Result<Outcome, AttemptError>> {
        Box::pin(async move {
            match self.write_target(Instant::now()) {
                // A slow write is usually waiting for a row. At another node, it would conflict with the writes before it,
                // and such conflicts can block MariaDB's replication for most of a minute.
                Some(target) if target != node && !self.answers_alone(call) => {
                    Err(AttemptError::NotDone(format!("not tried, because writes go to n{target}")))
                }
                _ => self.server(node)?.attempt(node, op, call).await,
            }
        })
    }

    fn answers_alone(&self, call: &Call) -> bool {
        matches!(call, Call::Discover { .. } | Call::DiscoverStale { .. })
    }

    fn most_at_once(&self) -> Option<usize> {
        Some(mariadb::CONNECTIONS)
    }

    fn read_back(&self, node: NodeId) -> BoxFuture<'_, Result<Held, AttemptError>> {
        Box::pin(async move { self.server(node)?.read_back(node).await })
    }
}

#[cfg(test)]
mod tests;
