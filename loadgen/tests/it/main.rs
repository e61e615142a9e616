//! The tests of the `loadgen` program and of its containers. They share an executable, because each one links the whole system.

#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod cli;
mod docker;
mod manual;
mod symbols;
