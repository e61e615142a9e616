//! Streams to and from peers behind routers, through [iroh](https://iroh.computer). It finds a way through the routers
//! with the help of a relay, or the relay forwards everything.
//!
//! Only programs that are built with the feature `iroh` can do this. In others, every function here fails.

#[cfg(not(feature = "iroh"))]
mod absent;
#[cfg(feature = "iroh")]
mod endpoint;
mod relay;

#[cfg(not(feature = "iroh"))]
pub use self::absent::{IrohListener, dial};
#[cfg(feature = "iroh")]
pub use self::endpoint::{IrohListener, dial};
pub use self::relay::{BadRelay, Relay};

/// The beginning of the addresses. The full form is `iroh:ID@NAME:PORT` for an endpoint with a relay, and
/// `iroh:ID@IP:PORT` for one whose UDP port is reached directly. The id is the endpoint's public key, in hexadecimal
/// digits.
pub const SCHEME: &str = "iroh:";
