//! What the faults that break machines have in common.

use loadgen_cluster::{Cluster, Driver, MachineControl};
use veil_types::NodeId;

use crate::fault::FaultError;

/// The machines of the nodes, if they can be broken.
pub(crate) fn machines(cluster: &dyn Cluster, node: NodeId) -> Result<&dyn MachineControl, FaultError> {
    cluster.machines().ok_or(FaultError::NoMachine { node })
}

/// Why machines cannot be broken with that driver; `None` if they can.
pub(crate) fn unavailable(driver: Driver) -> Option<&'static str> {
    let reason = "it would affect this whole machine; use --driver simulated";
    (driver != Driver::Simulated).then_some(reason)
}
