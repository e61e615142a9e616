//! A fault that a scenario defines in `[node.faults]`: one command injects it, and another one may heal it.

use loadgen_cluster::{Cluster, DriverError, operator::Action};
use veil_types::NodeId;

use crate::fault::{Capability, Definition, Effect, FaultFuture, FaultKind, Properties, Site};

#[derive(Debug, Clone, PartialEq)]
struct Command {
    name: &'static str,
    has_heal: bool,
}

impl crate::Cluster {
    /// The faults that the scenario defines.
    pub(crate) fn own_faults(&self) -> Vec<FaultKind> {
        let actions = || {
            self.user_system().into_iter().flat_map(|system| system.actions()).map(|command| command.action)
        };
        let fault = |action| {
            let Action::Inject(name) = action else { return None };
            let has_heal = actions().any(|action| action == Action::Heal(name));
            Some(Command { name, has_heal }.into())
        };
        actions().filter_map(fault).collect()
    }
}

impl Definition for Command {
    fn properties(&self) -> Properties {
        Properties {
            name: self.name,
            about: "a command of the scenario",
            participle: "affected by a command",
            capability: Capability::Command,
            heals_by_itself: !self.has_heal,
            // Its commands may need, or disturb, any node.
            affected: |nodes| nodes,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Commands { name: self.name, node: site.node })
    }
}

struct Commands {
    name: &'static str,
    node: NodeId,
}

impl Effect for Commands {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        perform(cluster, Action::Inject(self.name), self.node)
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        perform(cluster, Action::Heal(self.name), self.node)
    }
}

fn perform(cluster: &dyn Cluster, action: Action, node: NodeId) -> FaultFuture<'_> {
    Box::pin(async move {
        let operator =
            cluster.operator().ok_or_else(|| DriverError::new("these nodes have no [node.faults]"))?;
        Ok(operator.perform(action, node).await?)
    })
}
