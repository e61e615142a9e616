//! What each system can do. Code asks for one of these properties, and not which system it has.

use crate::{
    BuiltInServer::Etcd,
    Scenario,
    System::{self, BuiltIn, User, Veil},
};

macro_rules! properties {
    ($($(#[$about:meta])* $property:ident: $systems:pat,)*) => {
        /// The properties of a system.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct SystemProperties {
            $($(#[$about])* pub $property: bool,)*
        }

        impl System {
            /// Its properties.
            pub fn properties(&self) -> SystemProperties {
                SystemProperties { $($property: matches!(self, $systems)),* }
            }
        }
    };
}

properties! {
    /// Its load is that of Veil's simulated users, whose history is always checked.
    keeps_directory: Veil(_) | BuiltIn(_),
    /// It keeps notices for those users.
    has_inboxes: Veil(_),
    /// It may have further nodes without a vote.
    has_workers: Veil(_),
    /// One of its nodes assigns sealing tasks.
    has_coordinator: Veil(_),
    /// A user can ask all its nodes at once.
    has_multicast: Veil(_),
    /// It takes writes without a request ID.
    has_plain_writes: BuiltIn(Etcd(_)),
    /// `[client]` says how its nodes are reached, and how that is secured.
    has_own_client: User(_),
    /// Its scenario may contain passwords and tokens.
    may_have_secrets: User(_),
    /// Its members differ in the faults that they can take, so a run has to look at them.
    needs_inventory: User(_),
    /// It has an odd number of nodes.
    needs_odd_size: Veil(_) | BuiltIn(_),
    /// Its nodes can run inside this process.
    can_be_simulated: Veil(_),
    /// A run can use nodes that it has not started.
    can_attach: User(_) | Veil(_),
    /// Its nodes are known to work behind the link proxy.
    works_behind_proxy: Veil(_) | BuiltIn(_),
    /// A node that has lost its data gets it back without commands from the scenario.
    restores_lost_data: Veil(_),
    /// The load uses the client that its users have, so the faults of that client are the system's.
    includes_client: Veil(_),
    /// The default limits and sample sizes of a comparison are known to suit it.
    has_known_noise: Veil(_) | BuiltIn(_),
    /// Its name tells a reader which program ran.
    has_product_name: Veil(_) | BuiltIn(_),
    /// Reports assume it unless they name another.
    is_default: Veil(_),
}

impl Scenario {
    /// The properties of its system.
    pub fn system(&self) -> SystemProperties {
        self.cluster.system.properties()
    }
}
