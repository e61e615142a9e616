//! What other code may ask about a fault, so that it need not know which one it has.

use std::time::Duration;

use loadgen_cluster::{Driver, LinkNeeds};

use super::Capability;

/// What a fault does to the process of its node. This decides how it overlaps with others there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessState {
    /// The fault is outside the process, and outlasts a restart.
    Untouched,
    /// It runs with a limit, which a restart or a pause may remove.
    Slowed,
    /// It exists, but does not run.
    Paused,
    /// It has shut down, for which it had to run.
    Stopped,
    /// It was ended without notice.
    Killed,
    /// It may exit, and refuse to start until the fault is healed. Healing starts it.
    Unstable,
}

macro_rules! properties {
    ($($(#[$about:meta])* $name:ident: $type:ty = $default:expr,)*) => {
        /// The properties of a fault. Some depend on its settings.
        #[derive(Debug, Clone, Copy)]
        pub struct Properties {
            $($(#[$about])* pub $name: $type,)*
        }

        impl Properties {
            /// For those that a fault does not set.
            pub const DEFAULT: Self = Self { $($name: $default),* };
        }
    };
}

properties! {
    /// The name used in scenarios, tables and files.
    name: &'static str = "",
    /// A short description of the effect on a node.
    about: &'static str = "",
    /// How reports describe it, after *the node was*: `killed`.
    participle: &'static str = "",
    /// What it needs of a cluster.
    capability: Capability = Capability::Process,
    /// The state of the node's process while it is active.
    process_state: ProcessState = ProcessState::Untouched,
    /// What the fault does to links. Drivers have to prepare for it.
    link_needs: LinkNeeds = LinkNeeds::None,
    /// The size of the smallest cluster in which it makes sense.
    least_nodes: u32 = 1,
    /// Whether it takes the key `with`, which limits it to some links.
    takes_ends: bool = false,
    /// Whether it can wait for a file operation.
    waits_for_files: bool = false,
    /// Whether it can wait for a call.
    waits_for_calls: bool = false,
    /// Whether its injection restarts a real node, which must therefore be running.
    restarts_real_nodes: bool = false,
    /// Whether the fault ends by itself, so that scenarios cannot say when it is healed.
    heals_by_itself: bool = false,
    /// Whether it must have a single target, because its effect depends on the node's place among the others.
    has_one_target: bool = false,
    /// Whether it can be injected into a peer process, which has neither a separate disk nor links to nodes that a
    /// fault could cut.
    suits_peers: bool = false,
    /// Whether the node loses data that it has synced. The others must then have it.
    destroys_data: bool = false,
    /// Whether syncs fail, which leaves data in the page cache that is not on the disk.
    fails_syncs: bool = false,
    /// Whether it limits the transfer rate of links.
    limits_bandwidth: bool = false,
    /// Whether it takes the node out until it is healed and disturbs no other, so that the rest must go on serving.
    is_local_outage: bool = false,
    /// Whether an affected leader always loses its leadership.
    ends_tenure: bool = false,
    /// Whether affected nodes stop answering clients.
    silences: bool = false,
    /// Whether a cluster should go on serving even if this affects all its nodes.
    is_tolerable: bool = false,
    /// Whether chaos may inject it into a majority of the nodes. No data may be lost, but the service may stop.
    may_hit_majority: bool = false,
    /// How many of so many nodes may be unavailable while it is active on one of them.
    affected: fn(usize) -> usize = |_| 1,
    /// How long its nodes may be unavailable after the heal, even if nodes usually catch up sooner.
    least_recovery: Duration = Duration::ZERO,
    /// How much longer than usual they take to catch up.
    added_recovery: Duration = Duration::ZERO,
    /// How long after the fault its connections may stay dead, if only a timeout reveals them.
    dead_connection_timeout: Option<Duration> = None,
    /// The problem with the combination of settings, and what was expected; `None` if it makes sense.
    contradiction: Option<(&'static str, &'static str)> = None,
    /// Why a simulation cannot inject it, although it has the capability.
    not_simulated: Option<&'static str> = None,
    /// Why real nodes do not support these settings.
    only_simulated: Option<&'static str> = None,
    /// Why they do not support some other settings.
    partly_only_simulated: Option<&'static str> = None,
}

impl Properties {
    /// How long its nodes may be unavailable after the heal, if a node `usually` takes this long to catch up.
    pub fn recovery(&self, usually: Duration) -> Duration {
        usually.max(self.least_recovery) + self.added_recovery
    }

    /// Why it cannot be injected with that driver; `None` if it can.
    pub fn unavailable(&self, driver: Driver) -> Option<&'static str> {
        let missing = self.capability.missing_with(driver, self.capability.typical_nodes());
        missing.or(self.only_simulated.filter(|_| driver != Driver::Simulated))
    }
}
