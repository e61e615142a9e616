//! A private IPv4 network with a namespace for each host, whose links can be cut, slowed and made lossy. It needs
//! neither root nor other programs. See `docs/testing/drivers.md`.

mod forwarder;
mod handle;
mod keeper;
mod link;
mod namespace;
mod netem;
mod netlink;
mod packet;
mod privileges;
mod queue;
mod topology;

pub use handle::{Network, NetworkError};
pub use keeper::keeper_main;
pub use link::{Conditions, Counters, Cut, Host, Link};
pub use namespace::Namespace;
