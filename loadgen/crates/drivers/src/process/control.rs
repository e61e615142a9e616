//! Disturbs processes and the links between them.

use std::{io, sync::atomic::Ordering, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError, DriverFuture, LinkControl, NodeControl, ProgramControl, ProgramStage,
    error::{LocalError, at_path},
    link::{DirectedLink, Shape, Traffic},
    retention::remove_folder,
    supervision::{Exit, Supervision},
};
use veil_types::NodeId;

use super::{Node, Processes};
use crate::fabric::Fabric;

impl NodeControl for Processes {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        // Before the kill, because the other nodes call again as soon as their connections close.
        Box::pin(async move {
            self.wiring.fabric.iter().for_each(|fabric| fabric.links().set_down(node, true));
            self.control(node, |node| node.process.kill()).await
        })
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.control(node, async |node| {
            let spec = node.spec();
            node.process.stop(spec.stop_signal, spec.stop_timeout).await
        }))
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.start_node(self.node(node)?).await })
    }

    fn pause(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.control(node, |node| node.process.pause()))
    }

    fn resume(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(self.control(node, |node| node.process.resume()))
    }

    fn wipe(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let node = self.node(id)?;
            let slot = node.process.child.lock().await;
            if slot.is_some() {
                return Err(LocalError::StillRunning { node: id }.into());
            }
            if self.options.faulty_disks {
                self.disks.wipe(id).await?;
            } else {
                let data = node.folders.data.clone();
                let removed = tokio::task::spawn_blocking(move || remove_folder(&data)).await;
                removed.map_err(io::Error::other).flatten().map_err(at_path(&node.folders.data))?;
                node.folders.make(&node.folders.data)?;
            }
            node.installed.lock().has_data = false;
            self.reinstall(node, |incarnation| incarnation.is_replacement = true)
        })
    }

    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(self.control(node, move |node| node.process.throttle(share)))
    }
}

/// Processes have no restart policy, so only a disk explains an exit.
impl Supervision for Processes {
    fn is_supervised(&self, node: NodeId) -> bool {
        self.disks.excuses(node)
    }

    fn release(&self, node: NodeId) {
        self.disks.forget_errors(node);
    }

    fn take_exit(&self, node: NodeId) -> BoxFuture<'_, Option<Exit>> {
        Box::pin(async move {
            let evidence = self.node(node).ok().filter(|_| self.is_supervised(node))?.process.reap().await?;
            Some(Exit { evidence, follows_disk_error: true, ..Exit::default() })
        })
    }

    fn respawn(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.spawn(self.node(node)?).await })
    }

    fn until_ready(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.wait_until_ready(self.node(node)?).await })
    }
}

impl ProgramControl for Processes {
    fn install(&self, node: NodeId, stage: ProgramStage) -> DriverFuture<'_> {
        Box::pin(async move { self.reinstall(self.node(node)?, |incarnation| incarnation.stage = stage) })
    }
}

impl Processes {
    /// Remembers the first crash, which a restart would hide.
    pub(super) fn note_crash(&self, node: &Node) {
        if !self.disks.excuses(node.process.id)
            && let Some(crash) = node.process.crash()
        {
            self.crash.lock().get_or_insert(crash);
        }
    }

    /// Acts on the processes of a node. It is no error if a disk fault has already ended them.
    pub(super) async fn control<'a, F: Future<Output = Result<(), DriverError>>>(
        &'a self,
        id: NodeId,
        action: impl FnOnce(&'a Node) -> F,
    ) -> Result<(), DriverError> {
        let node = self.node(id)?;
        self.note_crash(node);
        match action(node).await {
            Err(_) if self.disks.excuses(id) && node.process.group().await.is_none() => Ok(()),
            done => done,
        }
    }

    /// Cuts or restores all links of a node, unless links are direct.
    pub(super) async fn silence(&self, node: &Node, is_silent: bool) -> Result<(), DriverError> {
        let Some(fabric) = &self.wiring.fabric else { return Ok(()) };
        if node.is_silent.swap(is_silent, Ordering::Relaxed) == is_silent {
            return Ok(());
        }
        let id = node.process.id;
        let links = fabric.links().all().map(|(link, _)| link);
        let links = Vec::from_iter(links.filter(|(from, to)| *from == id || *to == id));
        let step = if is_silent { 1 } else { -1 };
        self.change_links(&links, &|shape| shape.cuts = shape.cuts.saturating_add_signed(step)).await
    }

    fn fabric(&self, (from, to): DirectedLink) -> Result<&dyn Fabric, DriverError> {
        self.wiring.fabric.as_deref().ok_or_else(|| LocalError::NotProxied { from, to }.into())
    }
}

impl LinkControl for Processes {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            let Some(first) = links.first() else { return Ok(()) };
            let fabric = self.fabric(*first)?;
            fabric.links().change(links, change);
            fabric.apply().await
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.fabric(link).map(|fabric| fabric.links().shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move { self.fabric((from, to))?.probe((from, to), &*self.system).await })
    }

    fn drop_connections(&self, link: DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        Box::pin(async move { self.fabric(link)?.drop_connections(link, is_reset).await })
    }

    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(async move { self.wiring.fabric.as_ref()?.traffic(link).await })
    }

    fn bypass(&self, link: DirectedLink) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move { self.wiring.fabric.as_ref()?.bypass(link).await })
    }
}
