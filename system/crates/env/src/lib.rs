//! The environment of a program: clock, random numbers, network, disk and threads. Production uses the
//! operating system; tests use pipes, memory and fixed seeds.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod arguments;
mod clock;
mod container;
pub mod disk;
mod entropy;
pub mod executor;
pub mod files;
pub mod help;
pub mod network;
pub mod os_error;
pub mod priority;
pub mod process;
pub mod stderr;
pub mod terminal;

pub use self::{
    clock::{Off, UnixClock, moment, replace_system_clock, system_clock},
    entropy::Entropy,
    files::FileError,
    process::{end_with_parent, forget_empty_variables, prepare_process, stdout_was_closed},
};
