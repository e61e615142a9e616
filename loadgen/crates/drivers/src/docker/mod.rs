//! The `docker` driver: every node is a container with an address of its own. The `hosts` driver is the same with several
//! engines.

mod clock;
mod cluster;
mod commands;
mod compose;
mod container;
mod control;
pub(crate) mod definition;
mod disk;
mod engine;
mod error;
mod exec;
mod factory;
pub(crate) mod files;
mod freezer;
mod generators;
mod guard;
mod health;
pub(crate) mod helper;
mod image;
mod mount;
pub(crate) mod network;
mod order;
mod owner;
mod pause;
mod policy;
mod power;
mod process;
mod relocation;
mod replace;
mod resources;
mod save;
mod sdk;
mod settle;
mod start;
mod storage;
mod supervision;
mod watchdog;

use futures_util::future::BoxFuture;
use loadgen_cluster::DriverError;

pub use self::compose::{DEFAULT_FILES, ServiceOutline, measure_main, survey};
pub use self::relocation::{files_main, relocate};
pub use self::{cluster::ContainerCluster, network::agent::can_filter, start::Origin, watchdog::watch};

/// What an entry point returns. With a plain `async fn`, the caller's crate would compile the engine's API again.
type Boxed<'a, T> = BoxFuture<'a, Result<T, DriverError>>;

/// Checks whether a container engine answers.
pub fn ping() -> Boxed<'static, ()> {
    Box::pin(async { engine::Engine::connect().await.map(drop) })
}
