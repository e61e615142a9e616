//! Commands that make several runs, or compare them.

pub mod batch;
pub mod capacity;
pub mod child;
pub mod experiment;
mod gate;
pub mod history;
pub mod hunt;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod overlay;
pub mod regress;
pub mod runs;
pub mod simulate;
