//! The tests of the `evaluation` program. They share an executable, because each one links the whole system.

#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod browser;
mod check;
mod cli;
mod containers;
mod dashboard;
mod distance;
mod existing;
mod gate;
mod generators;
mod hosts;
mod kubernetes;
mod manual;
mod names;
mod printed;
mod regress;
mod released;
mod relocated;
mod run;
mod shapes;
mod signals;
mod simulated;
mod systems;
mod terminal;
mod untrusted;
mod user_systems;
mod watching;

/// Each run in containers sweeps what dead runs have left. A test that looks at such remains needs the engine for itself.
static ENGINE: tokio::sync::RwLock<()> = tokio::sync::RwLock::const_new(());

/// An option for runs that are not about photos. Drawing the built-in ones takes each load generator seconds of CPU time.
const SMALL_PHOTO: &str = concat!("--set=load.images=", env!("CARGO_MANIFEST_DIR"), "/tests/photos");
