//! A private IPv4 network with a namespace for each host, whose links can be cut, slowed and made lossy. It needs
//! neither root nor other programs. An [`agent`] does the same to the links of a container. See `docs/testing/drivers.md`.

pub mod agent;
mod connections;
pub mod firewall;
mod forwarder;
mod handle;
mod interceptor;
mod keeper;
mod link;
mod namespace;
mod netem;
mod netfilter;
mod netlink;
mod observer;
mod packet;
mod privileges;
mod queue;
mod stream;
mod tap;
mod topology;

pub use firewall::has_device;
pub use handle::{Network, NetworkError};
pub use keeper::keeper_main;
pub use link::{Conditions, Counters, Cut, Host, Link};
pub use namespace::Namespace;
pub use privileges::is_privileged;

pub use crate::sys::mute;
