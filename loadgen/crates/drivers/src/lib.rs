//! The driver `process`, the drivers for containers in [`docker`] and [`kubernetes`], and what they share.

mod agent;
pub mod clock;
pub mod disks;
pub mod docker;
pub mod fabric;
pub mod footprint;
pub mod gates;
pub mod isolated;
mod json;
pub mod kubernetes;
pub mod log_times;
mod process;
pub mod procfs;
pub mod ready;
pub mod routes;
mod servers;

pub use process::Processes;
pub use servers::Servers;
