//! Messages of the `veil` program, as a user sees them.

mod altered;
mod durations;
mod program;
mod system_errors;
mod unreachable;
