//! Commands that make several runs, or compare them.

pub mod capacity;
pub mod child;
pub mod experiment;
mod gate;
pub mod history;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod overlay;
pub mod regress;
pub mod runs;
pub mod search;
pub mod simulate;
