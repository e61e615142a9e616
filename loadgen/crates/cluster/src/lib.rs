//! What a run can do to a cluster, whichever driver has started it.
//!
//! Faults only know the trait [`Cluster`]. Each driver implements it in its own way.

pub mod access;
mod driver;
#[doc(hidden)]
pub mod error;
pub mod link;
#[doc(hidden)]
pub mod options;
pub mod pool;
mod server;

pub use driver::Containers;
pub use driver::{
    ClockControl, Cluster, Description, DiskControl, DriverFuture, LinkControl, MachineControl, NodeControl,
    NodeState, NodeStates, WrongClock,
};
pub use driver::{FIRST_DATABASE, FIRST_PEER, process_name};
pub use error::DriverError;
pub use options::Host;
pub use options::NodeLimits;
pub use options::{Driver, LinkNeeds, SlowDisk, StartOptions};

pub use server::{FirstRun, Program, Server};
