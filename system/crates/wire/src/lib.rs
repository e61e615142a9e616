//! Connections between processes, and the messages on them.
//!
//! A connection starts with a [handshake](frame::handshake), which compares the versions. Then both sides
//! send length-prefixed bincode frames, each with the number of its request, so that answers may arrive in any order. [`tls`]
//! wraps the streams of a [`Network`](veil_env::network::Network); no other module depends on the
//! transport.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod activity;
pub mod alarm;
mod budget;
pub mod client;
pub mod connection;
pub mod connections;
pub mod frame;
mod framing;
mod intake;
pub mod limits;
pub mod links;
pub mod origin;
mod outflow;
pub mod round_trip;
pub mod server;
pub mod tls;
