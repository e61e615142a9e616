//! What a client needs from its environment: network, time and randomness.

use std::sync::Arc;

use veil_env::{Entropy, UnixClock, network::Network, system_clock};

/// What a client needs from its environment.
#[derive(Clone)]
pub struct Environment {
    /// Opens connections to nodes.
    pub network: Arc<dyn Network>,
    /// The system time, for request ids.
    pub clock: UnixClock,
    /// Random numbers, for request ids and session tokens.
    pub entropy: Arc<Entropy>,
}

/// Uses the clock and the random number generator of this machine.
impl<N: Network + 'static> From<Arc<N>> for Environment {
    fn from(network: Arc<N>) -> Self {
        (network as Arc<dyn Network>).into()
    }
}

/// Uses the clock and the random number generator of this machine.
impl From<Arc<dyn Network>> for Environment {
    fn from(network: Arc<dyn Network>) -> Self {
        Self { network, clock: system_clock(), entropy: Arc::new(Entropy::from_system()) }
    }
}
