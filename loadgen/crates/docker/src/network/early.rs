//! Gives each service of a project its agent before the services that depend on it start. Their connections are then
//! observed from the first byte, with the statements that they prepare.

use std::collections::BTreeMap;

use loadgen_sandbox::network::agent::Request;
use parking_lot::Mutex;
use veil_types::NodeId;

use super::{
    agent::{Launcher, Target},
    kernel::{Launched, hosts},
};
use crate::{compose::Container, engine::Engine};

/// The agents that run before all containers do.
pub(crate) struct EarlyAgents {
    pub(super) launcher: Launcher,
    pub(super) launched: Mutex<Vec<Launched>>,
}

impl EarlyAgents {
    pub(crate) fn new(launcher: Launcher) -> Self {
        Self { launcher, launched: Mutex::default() }
    }

    /// Starts the agent of one of these members, if calls are observed. A failure is left to the later, regular attempt.
    pub(crate) async fn attach(
        &self,
        engine: &Engine,
        members: &[(NodeId, &Container)],
        name: &str,
    ) -> Option<()> {
        let (id, own) = *members.iter().find(|(_, one)| self.launcher.observes_calls && one.name == name)?;
        let hosts = hosts(members.iter().map(|(id, _)| *id));
        let pid = engine.state(&own.container).await.ok()??.pid.filter(|pid| *pid > 0)?;
        let target = Target { name: &own.container, pid, address: *own.addresses.first()? };
        let (agent, link_local) = self.launcher.launch(Some(target), *hosts.get(&id)?, &hosts).await.ok()?;
        let mut peers = BTreeMap::new();
        for (id, member) in members {
            for address in &member.addresses {
                peers.entry(*address).or_insert(*hosts.get(id)?);
            }
        }
        agent.call::<()>(Request::Set(peers, Vec::new())).await.ok()?;
        self.launched.lock().push(Launched { id, pid, agent, link_local });
        Some(())
    }
}
