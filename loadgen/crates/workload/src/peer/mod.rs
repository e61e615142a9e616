//! Peers of simulated users.
//!
//! Every simulated user has a library, a folder with sealed images. A few *peer processes* serve all users. Each one
//! has a single listener for many users, so callers name a user when they connect. It also tells the cluster which of
//! its users are online. Transfers are the same as between real peers: sockets, TLS with the users' keys, tickets, and
//! files.
//!
//! Load generators add files to the libraries, as `veil seal` and `veil fetch` do, and [inform](Libraries::hold) the
//! process.

pub mod child;
mod holdings;
pub mod identity;
pub mod libraries;
mod online;

pub use child::HostConfig;
pub use libraries::Libraries;
