//! Open-loop load and scheduled faults for a Veil cluster.
//!
//! A [`scenario`] defines what happens and when. A [`run`] carries it out with one or several load [`generator`]s, and
//! records it in a run directory, whose parts are the types in [`record`].
//!
//! This crate is the `loadgen` program, and a facade over the crates in `crates/`.

pub use loadgen_cluster::{access, link, pool};
pub use loadgen_console::{self as say, signals};
pub use loadgen_peer as peer;
pub use loadgen_record::{self as record, calls, interval, limit, quantity, statistics};
pub use loadgen_run::{self as run, cli, injection, live, observe};
pub use loadgen_scenario::{self as scenario, fault, history_checks};
pub use loadgen_workload::{self as workload, arrival, generator, photos};

/// Starts and stops the nodes of a run, and disturbs them and their links.
pub mod cluster {
    pub use loadgen_cluster::{
        ClockControl, Cluster, Containers, Description, DiskControl, Driver, DriverError, DriverFuture,
        FIRST_DATABASE, FIRST_PEER, FirstRun, Host, LinkControl, LinkNeeds, MachineControl, NodeControl,
        NodeLimits, NodeState, NodeStates, Server, SlowDisk, StartOptions, WrongClock, process_name,
    };
    pub use loadgen_docker::DockerCluster;
    pub use loadgen_drivers::{
        PeerOptions, PeerProcesses, ProcessCluster, ServerOptions, ServerProcesses, SimulatedCluster,
        first_panic, in_a_world,
    };
    pub use loadgen_run::{cli::node as child, start_cluster as start};
}

/// Systems other than Veil, under the same load and the same faults.
pub mod systems {
    pub use loadgen_run::{Started, SystemOptions, start_servers as start};
    pub use loadgen_systems::{AttemptError, Held, Store, StoreClient, SystemError, connect};
}
