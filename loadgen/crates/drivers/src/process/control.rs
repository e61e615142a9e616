//! Disturbs processes and the links between them.

use std::{fs, sync::Arc, time::Duration};

use loadgen_cluster::{
    DriverFuture, LinkControl, NodeControl, ProgramControl, ProgramStage,
    error::{LocalError, at_path},
    link::{DirectedLink, Shape},
};
use veil_config::NodeConfig;
use veil_env::network::Tcp;
use veil_types::NodeId;

use super::{ProcessCluster, ProcessNode, remove_folder};

impl NodeControl for ProcessCluster {
    fn kill(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.node(node)?.process.kill().await })
    }

    fn stop(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.node(node)?.process.stop().await })
    }

    fn restart(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let ProcessNode { process, installed, .. } = self.node(node)?;
            let program = self.programs.of(*installed.lock(), &process.program);
            process.start_with(program).await
        })
    }

    fn pause(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.node(node)?.process.pause().await })
    }

    fn resume(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.node(node)?.process.resume().await })
    }

    fn wipe(&self, node: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let ProcessNode { process, data, .. } = self.node(node)?;
            let slot = process.child.lock().await;
            if slot.is_some() {
                return Err(LocalError::StillRunning { node }.into());
            }
            let removing = data.clone();
            let removed = tokio::task::spawn_blocking(move || remove_folder(&removing)).await;
            removed.map_err(std::io::Error::other).flatten().map_err(at_path(data))?;
            let join = |text: String| {
                let founder: NodeConfig = toml::from_str(&text).map_err(std::io::Error::other)?;
                let config = NodeConfig { bootstrap: false, ..founder };
                fs::write(&process.config, toml::to_string(&config).map_err(std::io::Error::other)?)
            };
            fs::read_to_string(&process.config).and_then(join).map_err(at_path(&process.config))
        })
    }

    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move { self.node(node)?.process.throttle(share).await })
    }
}

impl ProgramControl for ProcessCluster {
    fn install(&self, node: NodeId, stage: ProgramStage) -> DriverFuture<'_> {
        Box::pin(async move {
            *self.node(node)?.installed.lock() = stage;
            Ok(())
        })
    }
}

impl LinkControl for ProcessCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            match (&self.routes, links.first()) {
                (Some(routes), _) => routes.links().change(links, change),
                (None, Some((from, to))) => {
                    return Err(LocalError::NotProxied { from: *from, to: *to }.into());
                }
                (None, None) => {}
            }
            Ok(())
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.routes.as_ref().map(|routes| routes.links().shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let routes = self.routes.as_ref().ok_or(LocalError::NotProxied { from, to })?;
            let network = self.credentials.as_a_node(Arc::new(Tcp::default()));
            Ok(routes.comes_through(&*network, from, to).await)
        })
    }
}
