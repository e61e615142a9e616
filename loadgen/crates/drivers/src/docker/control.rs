//! Disturbs containers, the links between them, and their disks.

use std::{sync::atomic::Ordering, time::Duration};

use crate::ready::{self, NotReady};
use bollard::models::ContainerStateStatusEnum;
use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DiskControl, DriverError, DriverFuture, LinkControl, MemberKind, NodeControl, ProgramControl,
    ProgramStage,
    error::LocalError,
    evidence::Observation,
    link::{DirectedLink, OUTSIDE, Shape, Traffic},
    spec::{NodeSpec, Ready},
};
use rustix::process::Pid;
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use crate::docker::{
    cluster::ContainerCluster,
    container::{Container, KILL},
    disk,
    engine::how_it_ended,
    error::failed,
    health::Outcome,
    network::probe,
};

/// The pause between probes of a node that is starting.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// A node that is not ready after this many restarts is not just slow.
const CRASH_LOOP: i64 = 3;
/// Compose's default for `stop_grace_period`.
const STOP_GRACE_PERIOD: Duration = Duration::from_secs(10);

impl ContainerCluster {
    /// Starts a container unless it runs. The caller has locked `should_run`.
    pub(crate) async fn spawn(&self, container: &Container) -> Result<(), DriverError> {
        self.fabric.iter().for_each(|fabric| fabric.links().set_down(container.id, false));
        if !container.engine.is_up(&container.name).await? {
            self.set_silent(container, false).await?;
            if let Some(root) = &self.resources.options.assertions {
                loadgen_cluster::sdk::rotate(&root.join(container.label())).map_err(DriverError::new)?;
            }
            self.start_container(container).await?;
            self.resources.forget_disk_errors(container.id);
        }
        if let Some(fabric) = &self.fabric
            && let Some(pid) = container.pid().await?.and_then(|pid| Pid::from_raw(pid.try_into().ok()?))
        {
            fabric.assign(container.id, pid);
        }
        Ok(())
    }

    /// Waits until a node is ready, or another service is healthy.
    pub(crate) async fn wait_until_started(&self, container: &Container) -> Result<(), DriverError> {
        if MemberKind::of(container.id) != MemberKind::Service {
            self.wait_until_ready(container).await?;
        } else {
            self.wait_until_healthy(container).await?;
        }
        self.fabric.iter().for_each(|fabric| fabric.mark_ready(container.id));
        if let Some(storage) = self.resources.storage.get().filter(|storage| storage.has(container.id)) {
            storage.disks.watch(container.id, container.pids().await).await;
        }
        Ok(())
    }

    /// Starts a container, and restarts its sidecars, which the engine leaves in its old network namespace.
    async fn start_container(&self, container: &Container) -> Result<(), DriverError> {
        match &self.kernel {
            Some(kernel) => kernel.start(container).await?,
            None => container.start().await?,
        }
        let index = self.resources.containers.iter().position(|other| other.id == container.id);
        if self.resources.project.as_ref().and_then(|project| project.sidecar(index?)).is_none() {
            return Ok(());
        }
        let shared = container.inspect().await?.id.map(|id| format!("container:{id}"));
        for other in &self.resources.containers {
            let found = other.inspect().await?;
            let is_running =
                found.state.and_then(|state| state.status) == Some(ContainerStateStatusEnum::RUNNING);
            if is_running && found.host_config.and_then(|config| config.network_mode) == shared {
                let _changing = other.should_run.lock().await;
                let restarted = other.engine.docker.restart_container(&other.name, None).await;
                restarted.map_err(failed(format!("restart {}", other.name)))?;
            }
        }
        Ok(())
    }

    /// Waits until a service that is not a node runs, and passes its health check if it has one.
    async fn wait_until_healthy(&self, service: &Container) -> Result<(), DriverError> {
        let limit = self.spec(&self.nodes()[0])?.ready_timeout;
        let why = match service.health(false).wait(Some(limit)).await? {
            Outcome::Exited(state) if !service.has_completed(&state) => how_it_ended(&state),
            Outcome::Unhealthy => {
                format!("it is not healthy after {limit:?}; if it needs longer, raise node.ready.timeout")
            }
            _ => return Ok(()),
        };
        Err(service.start_error(&why).await)
    }

    /// Waits until a node has started.
    async fn wait_until_ready(&self, node: &Container) -> Result<(), DriverError> {
        let spec = self.spec(node)?;
        // An engine that is slow to answer says nothing about the node.
        let is_up = || async { node.engine.is_up(&node.name).await.unwrap_or(true) };
        let is_cut_off = self.kernel.is_some()
            && (self.shape((OUTSIDE, node.id)).is_cut() || self.shape((node.id, OUTSIDE)).is_cut());
        let waited = if is_cut_off || matches!(spec.ready, Ready::Output) {
            self.wait_until_listening(node, spec.ready_timeout).await?
        } else {
            ready::wait(&spec, &self.placements[self.index(node.id)?], &self.resources.options.program, is_up)
                .await
        };
        let why = match waited {
            Ok(()) => return Ok(()),
            Err(NotReady::Ended) => how_it_ended(&node.inspect().await?.state.unwrap_or_default()),
            // Docker counts a container as running between its restarts.
            Err(NotReady::Late(why)) => match node.inspect().await?.restart_count {
                Some(count @ CRASH_LOOP..) => {
                    format!("it keeps exiting, and was restarted {count} times in {:?}", spec.ready_timeout)
                }
                _ => why,
            },
        };
        Err(LocalError::Start { node: node.id, reason: node.log_tail().await.after(&why) }.into())
    }

    /// Probes a node along a way that no fault affects.
    async fn wait_until_listening(
        &self,
        node: &Container,
        limit: Duration,
    ) -> Result<Result<(), NotReady>, DriverError> {
        let address = probe::address(&self.placements[self.index(node.id)?]);
        let began = Instant::now();
        loop {
            // Each probe may take longer than the last, so that a slow or distant node passes one.
            let shape = Shape { distance: began.elapsed().min(limit / 10) / 6, ..Shape::default() };
            let is_disturbed =
                self.shape((OUTSIDE, node.id)).has_fault() || self.shape((node.id, OUTSIDE)).has_fault();
            let took = match &self.kernel {
                Some(kernel) if is_disturbed => kernel.connect(node.id, address, &shape).await?,
                _ => {
                    let distance = shape.distance + self.shape((OUTSIDE, node.id)).distance;
                    probe::connect(&*self.blueprint, address, Shape { distance, ..shape }).await
                }
            };
            if took.is_some() {
                return Ok(Ok(()));
            }
            if !node.engine.is_up(&node.name).await? {
                return Ok(Err(NotReady::Ended));
            }
            if began.elapsed() > limit {
                let remedy = if self.is_self_contained {
                    ""
                } else {
                    "; if it needs longer, raise node.ready.timeout"
                };
                return Ok(Err(NotReady::Late(format!(
                    "it does not listen at {address} after {limit:?}{remedy}"
                ))));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Accepts the failure of an action on a container that has exited, if it is a job or that exit is left to the run.
    async fn excuse(&self, id: NodeId, result: Result<(), DriverError>) -> Result<(), DriverError> {
        let container = self.container(id)?;
        if result.is_err() && container.is_finished_job().await? {
            return Ok(());
        }
        if result.is_err() && self.resources.excuses(container) {
            let _settled = container.should_run.lock().await;
            if container.is_exiting().await? {
                return Ok(());
            }
        }
        result
    }

    /// Returns whether it has ended within the limit.
    async fn end_with(&self, id: NodeId, signal: &str, limit: Duration) -> Result<bool, DriverError> {
        let container = self.container(id)?;
        let set_down = |is_down| self.fabric.iter().for_each(|fabric| fabric.links().set_down(id, is_down));
        // Before a kill, because the other nodes call again as soon as their connections close.
        set_down(signal == KILL);
        let ended = container.end_with(signal.to_owned(), limit).await;
        set_down(ended.is_ok());
        let Err(error) = ended else { return ended };
        container.is_interrupted.store(false, Ordering::SeqCst);
        self.excuse(id, Err(error)).await?;
        *container.should_run.lock().await = false;
        Ok(true)
    }
}

impl NodeControl for ContainerCluster {
    fn kill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.end_with(id, KILL, Duration::MAX).await.map(drop) })
    }

    fn stop(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let container = self.container(id)?;
            let is_node = MemberKind::of(id) != MemberKind::Service;
            let NodeSpec { stop_signal, stop_timeout, .. } =
                self.spec(if is_node { container } else { &self.nodes()[0] })?;
            let mut signal = format!("SIG{stop_signal}");
            let mut limit = stop_timeout;
            let is_compose = self.resources.project.is_some();
            // The Compose file or its image decides, unless the scenario departs from the defaults.
            if is_compose {
                let own = container.inspect().await?.config.unwrap_or_default();
                if !is_node || stop_signal == "TERM" {
                    signal = own
                        .stop_signal
                        .filter(|name| !name.is_empty())
                        .unwrap_or_else(|| "SIGTERM".to_owned());
                }
                if limit == NodeSpec::TIMEOUT {
                    let seconds = own.stop_timeout.and_then(|seconds| seconds.try_into().ok());
                    limit = seconds.map_or(STOP_GRACE_PERIOD, Duration::from_secs);
                }
            }
            if self.end_with(id, &signal, limit).await? {
                return Ok(());
            }
            let late = format!("it has not exited {limit:?} after {signal}");
            if is_compose {
                container.effects.lock().push(Observation::text("killed", late));
                return Ok(());
            }
            let reason = format!("{late}; if it needs longer, raise node.stop_timeout");
            Err(LocalError::Signal { node: id, reason }.into())
        })
    }

    fn restart(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let container = self.container(id)?;
            let mut should_run = container.should_run.lock().await;
            if *should_run && container.engine.is_up(&container.name).await? {
                return Ok(());
            }
            // A server may also exit with 0 because its disk fails.
            let follows_disk_error = self.resources.disks().is_some_and(|disks| disks.excuses(id));
            if !follows_disk_error && container.is_finished_job().await? {
                return self.set_silent(container, false).await;
            }
            if let Some(policy) = container.policy.lock().as_mut() {
                policy.reset();
            }
            container.throttle(None).await?;
            self.spawn(container).await?;
            *should_run = true;
            self.wait_until_started(container).await
        })
    }

    fn pause(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.excuse(id, self.container(id)?.pause().await).await })
    }

    fn resume(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.excuse(id, self.container(id)?.resume().await).await })
    }

    fn wipe(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(self.replace(id, None))
    }

    fn throttle(&self, id: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        Box::pin(async move { self.excuse(id, self.container(id)?.throttle(share).await).await })
    }
}

impl ProgramControl for ContainerCluster {
    fn install(&self, id: NodeId, stage: ProgramStage) -> DriverFuture<'_> {
        Box::pin(self.replace(id, Some(stage)))
    }
}

impl LinkControl for ContainerCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            let Some(&(from, to)) = links.first() else { return Ok(()) };
            let fabric = self.fabric.as_ref().ok_or(LocalError::NotProxied { from, to })?;
            fabric.links().change(links, change);
            fabric.apply().await
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.fabric.as_ref().map(|fabric| fabric.links().shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            if let Some(fabric) = &self.fabric {
                return fabric.probe((from, to), &*self.blueprint).await;
            }
            // No link is disturbed, so it is enough to ask from here.
            let address = probe::address(&self.placements[self.index(to)?]);
            Ok(probe::connect(&*self.blueprint, address, Shape::default()).await)
        })
    }

    fn drop_connections(&self, link: DirectedLink, is_reset: bool) -> DriverFuture<'_> {
        Box::pin(async move {
            let fabric = self.fabric.as_ref().ok_or(LocalError::NotProxied { from: link.0, to: link.1 })?;
            fabric.drop_connections(link, is_reset).await
        })
    }

    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(async move { self.fabric.as_ref()?.traffic(link).await })
    }

    fn bypass(&self, link: DirectedLink) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move { self.fabric.as_ref()?.bypass(link).await })
    }
}

impl DiskControl for ContainerCluster {
    fn fill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Container { engine, name, effects, .. } = self.container(id)?;
            disk::fill(engine, name, self.resources.options.limits.disk_bytes).await?;
            let filled = disk::filled_bytes(engine, name).await;
            effects.lock().extend(filled.map(|bytes| Observation::new("filled_bytes", bytes)));
            Ok(())
        })
    }

    fn free(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let Container { engine, name, should_run, .. } = self.container(id)?;
            disk::free(engine, name).await?;
            // A node that another fault has ended stays down.
            let should_run = *should_run.lock().await;
            if should_run { self.restart(id).await } else { Ok(()) }
        })
    }
}
