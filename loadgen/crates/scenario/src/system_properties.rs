//! What each system can do. Code asks for one of these properties, and not which system it has.

use crate::{Scenario, System};

macro_rules! properties {
    ($($(#[$about:meta])* $property:ident: $($system:ident)|+,)*) => {
        /// The properties of a system.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct SystemProperties {
            $($(#[$about])* pub $property: bool,)*
        }

        impl SystemProperties {
            /// Those of this system.
            pub fn of(system: System) -> Self {
                Self { $($property: matches!(system, $(System::$system { .. })|+)),* }
            }
        }
    };
}

properties! {
    /// Its load is that of Veil's simulated users, whose history is always checked.
    keeps_directory: Veil | Etcd | MariaDb | Galera,
    /// It keeps notices for those users.
    has_inboxes: Veil,
    /// Its nodes take the settings of `node.toml`, and run under any driver.
    has_node_config: Veil,
    /// One of its nodes assigns sealing tasks.
    has_coordinator: Veil,
    /// A run can give its nodes certificates.
    has_tls: Veil,
    /// A user can ask all its nodes at once.
    has_multicast: Veil,
    /// It takes writes without a request ID.
    has_plain_writes: Etcd,
    /// `[client]` says how its nodes are reached, and how that is secured.
    has_own_client: Custom,
    /// Its scenario may contain passwords and tokens.
    may_have_secrets: Custom,
    /// It has an odd number of nodes.
    needs_odd_size: Veil | Etcd | MariaDb | Galera,
    /// Its nodes can run inside this process.
    can_be_simulated: Veil,
    /// A run can use nodes that it has not started.
    can_attach: Veil | Custom,
    /// Its nodes are known to work behind the link proxy.
    works_behind_proxy: Veil | Etcd | MariaDb | Galera,
    /// A node that has lost its data gets it back without commands from the scenario.
    restores_lost_data: Veil,
    /// The load uses the client that its users have, so the faults of that client are the system's.
    includes_client: Veil,
    /// The default limits and sample sizes of a comparison are known to suit it.
    has_known_noise: Veil | Etcd | MariaDb | Galera,
    /// Its name tells a reader which program ran.
    has_product_name: Veil | Etcd | MariaDb | Galera,
    /// Reports assume it unless they name another.
    is_default: Veil,
}

impl Scenario {
    /// The properties of its system.
    pub fn system(&self) -> SystemProperties {
        SystemProperties::of(self.cluster.system)
    }
}
