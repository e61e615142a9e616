//! Gives each service of a project its agent before the services that depend on it start. Their connections are then
//! observed from the first byte, with the statements that they prepare.

use std::{collections::BTreeMap, net::IpAddr};

use loadgen_sandbox::network::agent::Request;
use parking_lot::Mutex;
use veil_types::NodeId;

use super::{
    agent::{Launcher, Target},
    kernel::Launched,
};
use crate::{agent::hosts, docker::engine::Engine};

/// A container of a project, which need not run yet.
pub(crate) struct Planned<'a> {
    pub(crate) id: NodeId,
    /// Its name in the engine.
    pub(crate) container: &'a str,
    pub(crate) addresses: &'a [IpAddr],
}

/// The agents that run before all containers do.
pub(crate) struct EarlyAgents {
    pub(crate) launcher: Launcher,
    pub(crate) launched: Mutex<Vec<Launched>>,
}

impl EarlyAgents {
    pub(crate) fn new(launcher: Launcher) -> Self {
        Self { launcher, launched: Mutex::default() }
    }

    /// Starts the agent of one of these members, if calls are observed. A failure is left to the later, regular attempt.
    pub(crate) async fn attach(&self, engine: &Engine, members: &[Planned<'_>], name: &str) -> Option<()> {
        let Planned { id, addresses, .. } =
            *members.iter().find(|one| self.launcher.observes_calls && one.container == name)?;
        let hosts = hosts(members.iter().map(|one| one.id));
        let pid = engine.state(name).await.ok()??.pid.filter(|pid| *pid > 0)?;
        let target = Target { name, pid, address: *addresses.first()? };
        let (agent, link_local) = self.launcher.launch(Some(target), *hosts.get(&id)?, &hosts).await.ok()?;
        let mut peers = BTreeMap::new();
        for member in members {
            for address in member.addresses {
                peers.entry(*address).or_insert(*hosts.get(&member.id)?);
            }
        }
        agent.call::<()>(Request::Set(peers, Vec::new())).await.ok()?;
        self.launched.lock().push(Launched { id, pid, agent, link_local });
        Some(())
    }
}
