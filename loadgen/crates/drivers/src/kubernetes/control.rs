//! Disturbs pods, and the links between them.

use std::{future::ready, net::SocketAddr, sync::atomic::Ordering, time::Duration};

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    DriverError, DriverFuture, LinkControl, MemberKind, NodeControl, Rollout,
    error::{Explanation, LocalError},
    evidence::Observation,
    link::{DirectedLink, OUTSIDE, Shape, Traffic},
    log::last_lines,
    spec::{Incarnation, NodeSpec, Ready},
};
use rustix::process::Signal;
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

use super::{
    Origin, cluster::PodCluster, definition, error::KubernetesError, helper::Request, members::Slot,
    pods::PodMap,
};
use crate::{
    agent::Agent,
    ready::{self, NotReady},
};

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long the last lines of a container that has ended may take to arrive.
const LOG_DELAY: Duration = Duration::from_secs(1);

impl PodCluster {
    /// What runs as a node. Other members have the timeouts of the first.
    pub(super) fn spec(&self, id: NodeId) -> Result<NodeSpec, DriverError> {
        let index = self.placements.iter().position(|placement| placement.id == id).unwrap_or(0);
        self.blueprint.node(&self.placements, index, Incarnation::FIRST)
    }

    /// The slot that a fault is about to hit.
    fn target(&self, id: NodeId) -> Result<&Slot, DriverError> {
        self.shared.is_calm.store(false, Ordering::SeqCst);
        self.slot(id)
    }

    /// Waits until a member has a pod that is ready, with its helpers.
    pub(super) async fn until_present(&self, slot: &Slot) -> Result<(), DriverError> {
        let shared = &*self.shared;
        let find = |_: &PodMap| {
            let state = slot.state.lock();
            let pod = state.pod.as_ref().filter(|pod| pod.uid() != state.deleted)?;
            let error = shared.helper_errors.lock().get(pod.uid()).cloned().filter(|_| !pod.is_leaving());
            error
                .map(Err)
                .or((pod.is_ready() && (state.helper.is_some() || !shared.has_helpers)).then_some(Ok(())))
        };
        match shared.pods.until(&slot.label, shared.ready_timeout, find).await {
            Ok(found) => found.map_err(DriverError::new),
            Err(error) => Err(start_error(slot, &error.to_string())),
        }
    }

    /// Waits until a node listens, and passes its probe.
    pub(super) async fn until_ready(&self, slot: &Slot) -> Result<(), DriverError> {
        let Some(placement) = self.placements.iter().find(|placement| placement.id == slot.id) else {
            return Ok(());
        };
        let (mut spec, began) = (self.spec(slot.id)?, Instant::now());
        loop {
            // No fault is in the way of a node's own helper.
            let (helper, address) =
                (slot.helper().unwrap_or_else(|_| self.relay.clone()), self.address(slot)?);
            if helper.call(Request::Connects(address)).await? {
                break;
            }
            let is_late = began.elapsed() > spec.ready_timeout;
            let late = || {
                format!(
                    "it does not listen at {address} after {:?}; if it needs longer, raise node.ready.timeout",
                    spec.ready_timeout
                )
            };
            if let Some(why) = slot.exit().or_else(|| is_late.then(late)) {
                sleep(LOG_DELAY).await;
                return Err(start_error(slot, &why));
            }
            // An image that cannot be pulled ends this at once.
            self.shared.pods.check()?;
            sleep(POLL_INTERVAL).await;
        }
        let is_cut_off = self.shape((OUTSIDE, slot.id)).is_cut() || self.shape((slot.id, OUTSIDE)).is_cut();
        match &mut spec.ready {
            Ready::Http(address, ..) if !is_cut_off => {
                *address = self.forwarded[&address.to_string()].parse().map_err(DriverError::new)?;
            }
            Ready::Command(_) => {}
            _ => return Ok(()),
        }
        match ready::wait(&spec, placement, &self.shared.driver.program, || ready(slot.exit().is_none()))
            .await
        {
            Ok(()) => Ok(()),
            Err(NotReady::Ended) => Err(start_error(slot, &slot.exit().unwrap_or_default())),
            Err(NotReady::Late(why)) => Err(start_error(slot, &why)),
        }
    }

    fn address(&self, slot: &Slot) -> Result<SocketAddr, DriverError> {
        let address = slot.pod()?.address().ok_or_else(|| KubernetesError::NoPod(slot.label.clone()))?;
        Ok(SocketAddr::new(address, self.port))
    }

    async fn signal(&self, id: NodeId, request: Request) -> Result<Agent, DriverError> {
        let helper = self.target(id)?.helper()?;
        match helper.call(request).await? {
            0_usize => Err(LocalError::Signal { node: id, reason: "it is not running".to_owned() }.into()),
            _ => Ok(helper),
        }
    }

    /// Sends a signal, and waits until all processes have ended. Returns whether they have within the limit.
    async fn end_with(&self, id: NodeId, request: Request, limit: Duration) -> Result<bool, DriverError> {
        self.slot(id)?.state.lock().container = None;
        let (helper, began) = (self.signal(id, request).await?, Instant::now());
        while began.elapsed() < limit {
            if helper.call::<usize>(Request::Count).await? == 0 {
                return Ok(true);
            }
            sleep(POLL_INTERVAL / 10).await;
        }
        Ok(false)
    }

    /// Deletes the pod of a workload, which Kubernetes then replaces. Returns its UID.
    async fn delete_pod(&self, slot: &Slot, flags: &[&str]) -> Result<String, DriverError> {
        let pod = slot.pod()?;
        pod.uid().clone_into(&mut slot.state.lock().deleted);
        let words = [&["delete", "pod", pod.name(), "--wait=false"], flags].concat();
        self.shared.kubectl.run(&format!("delete {}", pod.name()), &words, &[]).await?;
        slot.state.lock().effects.push(Observation::new("deleted_pods", 1.0).of(pod.name()));
        Ok(pod.uid().to_owned())
    }

    async fn start_container(&self, slot: &Slot) -> Result<(), DriverError> {
        let (spec, pod) = (self.spec(slot.id)?, slot.pod()?);
        let name = {
            let state = &mut *slot.state.lock();
            if state.container.is_some() {
                return Ok(());
            }
            state.starts += 1;
            state.container.insert(format!("node-{}", state.starts)).clone()
        };
        let image = if let Origin::Image(image) = &self.origin { Some(image) } else { None };
        let container =
            definition::node(&name, image.unwrap_or(&self.shared.options.image), image.is_none(), &spec);
        self.shared.kubectl.add_container(pod.name(), container).await
    }
}

fn start_error(slot: &Slot, why: &str) -> DriverError {
    let seen = format!("{}\n{}", why.trim_end(), last_lines(&slot.log(), 0, 10)).trim_end().to_owned();
    let (node, reason) = (slot.id, Explanation::with_log(seen, &slot.log()));
    match MemberKind::of(node) {
        MemberKind::Service => LocalError::ServiceStart { node, name: slot.label.clone(), reason }.into(),
        _ => LocalError::Start { node, reason }.into(),
    }
}

fn unable<T: Send + 'static>(what: &'static str) -> DriverFuture<'static, T> {
    Box::pin(ready(Err(KubernetesError::Unable(what).into())))
}

impl NodeControl for PodCluster {
    fn kill(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let kill = Request::SignalAll(Signal::KILL.as_raw());
            if self.shared.workloads.is_none() {
                let limit = self.shared.ready_timeout;
                let reason = format!("it has not exited {limit:?} after SIGKILL");
                let has_ended = self.end_with(id, kill, limit).await?;
                return has_ended.ok_or(LocalError::Signal { node: id, reason }.into());
            }
            // A deletion alone would first ask the processes to end.
            self.signal(id, kill).await?;
            self.delete_pod(self.slot(id)?, &["--grace-period=0", "--force"]).await.map(drop)
        })
    }

    fn stop(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let NodeSpec { stop_signal, stop_timeout, .. } = self.spec(id)?;
            if self.shared.workloads.is_some() {
                let uid = self.delete_pod(self.target(id)?, &[]).await?;
                let is_gone = |pods: &PodMap| (!pods.contains_key(&uid)).then_some(());
                return self.shared.pods.until("the end of a pod", stop_timeout, is_gone).await;
            }
            let signal = match stop_signal {
                "INT" => Signal::INT,
                "QUIT" => Signal::QUIT,
                _ => Signal::TERM,
            };
            if self.end_with(id, Request::SignalFirst(signal.as_raw()), stop_timeout).await? {
                return Ok(());
            }
            let reason = format!(
                "it has not exited {stop_timeout:?} after SIG{stop_signal}; if it needs longer, raise node.stop_timeout"
            );
            Err(LocalError::Signal { node: id, reason }.into())
        })
    }

    fn restart(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let slot = self.slot(id)?;
            match self.shared.workloads {
                Some(_) => self.until_present(slot).await?,
                None => self.start_container(slot).await?,
            }
            self.until_ready(slot).await
        })
    }

    fn pause(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move { self.signal(id, Request::SignalAll(Signal::STOP.as_raw())).await.map(drop) })
    }

    fn resume(&self, id: NodeId) -> DriverFuture<'_> {
        Box::pin(async move {
            let resume = || self.signal(id, Request::SignalAll(Signal::CONT.as_raw()));
            match resume().await {
                // A liveness probe may have ended the paused container. If not, it must not stay paused unnoticed.
                Err(_) if self.shared.workloads.is_some() => self.restart(id).await.and(resume().await),
                resumed => resumed,
            }
            .map(drop)
        })
    }

    fn wipe(&self, _: NodeId) -> DriverFuture<'_> {
        unable("remove the data of a node")
    }

    fn throttle(&self, _: NodeId, _: Option<f64>) -> DriverFuture<'_> {
        unable("throttle a node")
    }
}

impl Rollout for PodCluster {
    fn begin(&self) -> DriverFuture<'_> {
        Box::pin(async move {
            let Some([nodes, ..]) = self.shared.workloads.as_deref() else { return Ok(()) };
            self.target(self.nodes()[0].id)?;
            *self.outdated.lock() =
                self.nodes().iter().filter_map(|node| Some(node.pod().ok()?.uid().to_owned())).collect();
            // `rollout restart` refuses a second one within a second.
            let stamp = humantime::format_rfc3339_micros(std::time::SystemTime::now()).to_string();
            let patch = serde_json::json!({ "spec": { "template": { "metadata": { "annotations": { "veil.restarted": stamp } } } } });
            let words = ["patch", &nodes.kind, &nodes.name, "--patch", &patch.to_string()];
            self.shared.kubectl.run(&format!("update {}", nodes.name), &words, &[]).await.map(drop)
        })
    }

    fn finish(&self) -> DriverFuture<'_> {
        Box::pin(async move {
            let (outdated, nodes) = (self.outdated.lock().clone(), self.nodes());
            let limit =
                (self.shared.ready_timeout + self.spec(nodes[0].id)?.stop_timeout) * nodes.len() as u32;
            let are_gone = |pods: &PodMap| outdated.iter().all(|uid| !pods.contains_key(uid)).then_some(());
            self.shared.pods.until("the rolling update", limit, are_gone).await?;
            let mut names = Vec::new();
            for node in nodes {
                match self.shared.workloads {
                    Some(_) => {
                        names.push(self.restart(node.id).await.and_then(|()| node.pod())?.name().to_owned());
                    }
                    // The run is the controller of these nodes.
                    None => self.stop(node.id).await.and(self.restart(node.id).await)?,
                }
            }
            let what = if names.is_empty() { "restarted_nodes" } else { "replaced_pods" };
            let observed = Observation {
                subject: (!names.is_empty()).then(|| names.join(", ")),
                ..Observation::new(what, nodes.len() as f64)
            };
            nodes[0].state.lock().effects.push(observed);
            Ok(())
        })
    }
}

impl LinkControl for PodCluster {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        Box::pin(async move {
            let Some(&(from, to)) = links.first() else { return Ok(()) };
            let fabric = self.shared.links.as_ref().ok_or(LocalError::NotProxied { from, to })?;
            self.shared.is_calm.store(false, Ordering::SeqCst);
            fabric.links.change(links, change);
            fabric.apply().await
        })
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.shared.links.as_ref().map(|fabric| fabric.links.shape(link)).unwrap_or_default()
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let fabric = self.shared.links.as_ref().ok_or(LocalError::NotProxied { from, to })?;
            let Ok(address) = self.address(self.slot(to)?) else { return Ok(None) };
            fabric.probe((from, to), address).await
        })
    }

    fn traffic(&self, link: DirectedLink) -> BoxFuture<'_, Option<Traffic>> {
        Box::pin(async move { self.shared.links.as_ref()?.traffic(link).await })
    }
}
