//! Isolates any program, and breaks its network, disk and clock. It knows nothing of Veil.

pub mod clock;
pub mod process;

pub mod disk;
mod hold;
pub mod intercept;
mod memory;
pub mod mirror;
pub mod network;
mod sys;
