//! What a run can do to a cluster, whichever driver has started it.
//!
//! Faults only know the trait [`Cluster`]. Each driver implements it in its own way.

pub mod access;
mod containers;
mod driver;
#[doc(hidden)]
pub mod error;
mod host;
mod limits;
pub mod link;
mod number;
#[doc(hidden)]
pub mod options;
pub mod pool;
mod server;

pub use containers::Containers;
pub use driver::{
    ClockControl, Cluster, Description, DiskControl, DriverFuture, LinkControl, MachineControl, NodeControl,
    NodeState, NodeStates, WrongClock,
};
pub use error::DriverError;
pub use host::Host;
pub use limits::NodeLimits;
pub use number::{FIRST_DATABASE, FIRST_PEER, process_name};
pub use options::{Driver, LinkNeeds, SlowDisk, StartOptions};

pub use server::{FirstRun, Program, Server};
