//! The driver of a scripted system. Its only fault is the kill.

use std::{collections::BTreeMap, future::ready, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    Cluster, Description, DriverError, DriverFuture, LinkControl, NodeControl,
    access::NodeAccess,
    link::{DirectedLink, Shape},
};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use veil_env::{
    executor,
    network::{Network, Pipes},
};
use veil_types::{Member, NodeId};
use veil_wire::{client::Leadership, connections::Connections, frame::Link, server::serve};

use crate::{
    Failover, Ledger, Script,
    node::{Node, System},
};

#[derive(Debug)]
pub(crate) struct ScriptedCluster {
    system: Arc<System>,
    pipes: Pipes,
    servers: Mutex<BTreeMap<NodeId, JoinHandle<()>>>,
}

impl ScriptedCluster {
    pub(crate) async fn start(script: Script, nodes: u32, seed: u64) -> Result<Self, DriverError> {
        let member =
            |id| Member { id, client: format!("127.0.0.{id}:1"), cluster: format!("127.0.0.{id}:2") };
        let system = Arc::new(System::new(script, (1..=nodes.into()).map(member).collect(), seed));
        let cluster = Self { system, pipes: Pipes::default(), servers: Mutex::default() };
        for member in cluster.members() {
            cluster.restart(member.id).await?;
        }
        Ok(cluster)
    }

    pub(crate) fn ledger(&self) -> Ledger {
        self.system.ledger()
    }

    /// Closes the port and all connections of a node.
    async fn close(&self, node: NodeId) {
        let server = self.servers.lock().remove(&node);
        if let Some(server) = server {
            server.abort();
            drop(server.await);
        }
    }
}

/// Replaces the leader, if that is the `killed` node.
async fn elect(
    system: Arc<System>,
    killed: NodeId,
    instant: i64,
    Failover { detected, elected, .. }: Failover,
) {
    let Leadership { term, leader } = system.leadership.borrow().clone();
    if leader.is_some_and(|leader| leader.id == killed) {
        system.until(instant + detected).await;
        system.leadership.send_replace(Leadership { term: term + 1, leader: None });
        system.until(instant + elected).await;
        let next = system.members.get(killed as usize % system.members.len());
        system.leadership.send_replace(Leadership { term: term + 1, leader: next.cloned() });
    }
}

fn unscripted<'a>() -> DriverFuture<'a> {
    Box::pin(ready(Err(DriverError::new("a scripted system can only be killed"))))
}

impl NodeControl for ScriptedCluster {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let system = &self.system;
            let failover = system.script.failovers.get(system.state.lock().kills.len());
            let failover = failover.ok_or_else(|| DriverError::new("the script has no further kill"))?;
            let instant = system.now() + failover.delay;
            system.until(instant).await;
            system.state.lock().kills.push(instant);
            system.state.lock().down.insert(node);
            system.killed.notify_waiters();
            if !failover.is_silent {
                self.close(node).await;
            }
            executor::spawn(elect(system.clone(), node, instant, failover.clone()));
            system.until(instant + failover.confirmed).await;
            Ok(())
        })
    }

    fn restart(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            self.close(id).await;
            let listener =
                self.pipes.listen(&self.members()[id as usize - 1].client).await.map_err(DriverError::new)?;
            let node = Arc::new(Node { id, system: self.system.clone() });
            self.servers
                .lock()
                .insert(id, executor::spawn(serve(listener, Link::Client, node, Connections::default())));
            self.system.state.lock().down.remove(&id);
            Ok(())
        })
    }

    fn stop(&self, _: NodeId) -> DriverFuture<'_> {
        unscripted()
    }

    fn pause(&self, _: NodeId) -> DriverFuture<'_> {
        unscripted()
    }

    fn resume(&self, _: NodeId) -> DriverFuture<'_> {
        unscripted()
    }

    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        unscripted()
    }

    fn throttle(&self, _: NodeId, _: Option<f64>) -> DriverFuture<'_> {
        unscripted()
    }
}

impl LinkControl for ScriptedCluster {
    fn change_links<'a>(
        &'a self,
        _: &'a [DirectedLink],
        _: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        unscripted()
    }

    fn shape(&self, _: DirectedLink) -> Shape {
        Shape::default()
    }

    fn comes_through(&self, _: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(ready(Ok((!self.system.state.lock().down.contains(&to)).then_some(Duration::ZERO))))
    }
}

impl Cluster for ScriptedCluster {
    fn members(&self) -> &[Member] {
        &self.system.members
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn transport(&self) -> Arc<dyn Network> {
        Arc::new(self.pipes.clone())
    }

    fn describe(&self) -> Description {
        Description::default()
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        self.servers.lock().values().for_each(JoinHandle::abort);
        Box::pin(ready(()))
    }
}
