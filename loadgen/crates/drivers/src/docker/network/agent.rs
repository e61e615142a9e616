//! Starts the sandbox's [agent](loadgen_sandbox::network::agent) in the network of a container, and talks to it.
//!
//! Root starts it as a process. For other users, the engine starts it as a container that shares only that network.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    path::{Path, PathBuf},
};

use bollard::models::HostConfig;
use loadgen_cluster::DriverError;
use loadgen_sandbox::network::{
    Host,
    agent::{Place, Setup},
    is_privileged,
};
use veil_types::NodeId;

use crate::agent::{Agent, Helper};
use crate::docker::{Boxed, definition::confined, engine::Engine, helper::container_name, image};

/// The memory of an agent's container, bytes. It holds the packets in flight.
const MEMORY: u64 = 1 << 30;

/// Checks that network faults work on containers, by starting an agent in an empty network. `program` is the executable
/// of the run.
///
/// # Errors
/// If they do not, with what is missing.
pub fn can_filter(program: &Path) -> Boxed<'_, ()> {
    Box::pin(async move {
        let run = format!("check-{}", std::process::id());
        Launcher::new(&Engine::connect().await?, program, &run, 0, false)
            .await?
            .launch(None, Host(1), &BTreeMap::new())
            .await
            .map(drop)
    })
}

/// A running container.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) name: &'a str,
    pub(super) pid: i64,
    pub(super) address: IpAddr,
}

/// Starts the agents of a run.
pub(crate) struct Launcher {
    engine: Engine,
    program: PathBuf,
    /// The image of that program, if agents are containers.
    image: Option<String>,
    run: String,
    seed: u64,
    pub(crate) observes_calls: bool,
}

impl Launcher {
    pub(crate) async fn new(
        engine: &Engine,
        program: &Path,
        run: &str,
        seed: u64,
        observes_calls: bool,
    ) -> Result<Self, DriverError> {
        let image = if is_privileged() { None } else { Some(image::ensure(engine, program).await?.id) };
        Ok(Self {
            engine: engine.clone(),
            program: program.to_owned(),
            image,
            run: run.to_owned(),
            seed,
            observes_calls,
        })
    }

    /// Starts an agent in the network of the target, or else in an empty one. Also returns the link-local addresses there.
    pub(super) async fn launch(
        &self,
        target: Option<Target<'_>>,
        host: Host,
        hosts: &BTreeMap<NodeId, Host>,
    ) -> Result<(Agent, Vec<IpAddr>), DriverError> {
        let network = target.map_or_else(|| "none".to_owned(), |target| format!("container:{}", target.name));
        let helper = self.start("links", network).await?;
        let place = match &self.image {
            Some(_) => Place::Current,
            None => target.map_or(Place::New, |target| Place::Process(target.pid, target.address)),
        };
        let agent = Agent::new(target.map_or("containers", |target| target.name), helper);
        let observed = self.observes_calls.then(|| hosts.iter().map(|(id, host)| (*host, *id)).collect());
        let link_local = agent.call(Setup { place, host, seed: self.seed, observed }).await?;
        Ok((agent, link_local))
    }

    /// Starts a helper that can configure networks. As a container, it has this `network` mode.
    pub(super) async fn start(&self, role: &str, network: String) -> Result<Helper, DriverError> {
        let Some(image) = &self.image else { return Helper::process(&self.program, role) };
        let settings = HostConfig {
            auto_remove: Some(true),
            cap_add: Some(["NET_ADMIN", "NET_RAW"].map(str::to_owned).to_vec()),
            network_mode: Some(network),
            ..confined(MEMORY)
        };
        Helper::container(&self.engine, image, &self.run, (role, &container_name(&self.run, role)), settings)
            .await
    }
}
