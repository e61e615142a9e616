//! Commands that make several runs, or compare them.

#[doc(hidden)]
pub mod capacity;
mod child;
pub mod experiment;
pub mod gate;
pub mod history;
pub mod hunt;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod overlay;
pub mod regress;
mod search;
pub mod simulate;
