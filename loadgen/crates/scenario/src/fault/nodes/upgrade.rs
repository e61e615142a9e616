//! `upgrade`: like `restart`, but with another executable.

use loadgen_cluster::{Cluster, DriverError, ProgramStage};
use veil_types::NodeId;

use crate::{
    document::{Invalid, Item},
    fault::{Capability, Definition, Effect, FaultFuture, FaultKey, ProcessState, Properties, Setting, Site},
    keys::format::*,
};

/// The settings of an upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Upgrade {
    /// The executable with which the node starts again.
    pub to: ProgramStage,
}

impl Definition for Upgrade {
    fn properties(&self) -> Properties {
        Properties {
            name: "upgrade",
            about: "SIGTERM, and started again with another executable",
            participle: match self.to {
                ProgramStage::Initial => "downgraded",
                ProgramStage::Upgraded => "upgraded",
            },
            capability: Capability::Programs,
            process_state: ProcessState::Stopped,
            heals_by_itself: true,
            ends_tenure: true,
            silences: true,
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        Box::new(Upgrading { node: site.node, to: self.to })
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![FaultKey::new(
            "back",
            &mut self.to,
            flag().or(false),
            "go back to `cluster.program`, or to `[node]`",
        )]
    }
}

impl Setting for ProgramStage {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        *self = if item.boolean()? { Self::Initial } else { Self::Upgraded };
        Ok(())
    }

    fn write(&self) -> Option<String> {
        (*self == Self::Initial).then(|| "true".to_owned())
    }
}

struct Upgrading {
    node: NodeId,
    to: ProgramStage,
}

impl Effect for Upgrading {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move { Ok(cluster.stop(self.node).await?) })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move {
            let fixed = || DriverError::new("the executables of these nodes cannot be exchanged");
            cluster.programs().ok_or_else(fixed)?.install(self.node, self.to).await?;
            Ok(cluster.restart(self.node).await?)
        })
    }
}
