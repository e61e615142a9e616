//! The tests of whole clusters and of the `veil` program. They share an executable, because each one links the whole system.

#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod architecture;
mod cluster;
mod commands;
mod confinement;
mod dev;
mod http;
mod manual;
mod messages;
mod protocol;
mod released;
#[cfg(feature = "sql")]
mod sql;
mod symbols;
mod tutorial;
