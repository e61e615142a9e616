//! What a run can do to a cluster, whichever driver has started it.
//!
//! Faults only know the trait [`Cluster`]. Each driver implements it in its own way.

pub mod access;
pub mod compose;
pub mod disk;
mod driver;
pub mod error;
pub mod evidence;
pub mod exec;
pub mod launch;
pub mod link;
pub mod log;
pub mod manifests;
pub mod mask;
pub mod operator;
pub mod options;
pub mod pool;
pub mod relocation;
pub mod requests;
pub mod retention;
pub mod sdk;
pub mod spec;
pub mod supervision;
pub mod work;

pub use driver::{
    CallControl, ClockControl, Cluster, Containers, DIRECT, Description, DiskControl, LinkControl,
    MachineControl, NodeControl, NodeState, NodeStates, Operator, PROXIED, PROXIED_TO_HOSTS,
    PROXIED_UNFILTERED, ProgramControl, Rollout, Usage, WrongClock,
};
pub use error::{Crash, DriverError, DriverFuture};
pub use options::{
    Driver, FIRST_DATABASE, FIRST_PEER, Host, LinkNeeds, MemberKind, NodeLimits, NodePrograms, ProgramStage,
    SlowDisk, process_name,
};

pub use launch::{FirstRun, Program, Server};
