//! Members that earlier releases had. The facade has the other released names.

use std::{collections::HashMap, future::ready, sync::Arc};

use veil_env::network::tls::TlsError;
use veil_env::network::{Network, Tcp};
use veil_types::NodeId;

use crate::{
    Cluster, DriverError, DriverFuture,
    access::{NodeAccess, Routed, Security},
};

#[doc(hidden)]
impl dyn Cluster + '_ {
    #[deprecated = "use `access`"]
    pub fn outside(&self) -> NodeAccess {
        self.access()
    }

    #[deprecated = "use `disks` and `DiskControl::fill`"]
    pub fn fill_disk(&self, node: NodeId) -> DriverFuture<'_> {
        self.disks().map_or_else(|| no_disk(node), |disks| disks.fill(node))
    }

    #[deprecated = "use `disks` and `DiskControl::free`"]
    pub fn free_disk(&self, node: NodeId) -> DriverFuture<'_> {
        self.disks().map_or_else(|| no_disk(node), |disks| disks.free(node))
    }
}

fn no_disk<'a>(node: NodeId) -> DriverFuture<'a> {
    Box::pin(ready(Err(DriverError::new(format!("node n{node} has no disk of its own")))))
}

#[doc(hidden)]
impl NodeAccess {
    #[deprecated = "use `over`, or `Cluster::network`"]
    pub fn network(&self) -> Result<Arc<dyn Network>, TlsError> {
        self.over(Arc::new(Tcp::default()))
    }
}

#[doc(hidden)]
impl Security {
    #[deprecated = "use `over` with `Routed`"]
    pub fn network(&self, routes: HashMap<String, String>) -> Result<Arc<dyn Network>, TlsError> {
        self.over(Arc::new(Routed { network: Arc::new(Tcp::default()), routes }), None)
    }
}
