//! Connects to a cluster: the environment of a client, and its default settings.

use std::sync::Arc;

use veil_env::{
    Entropy, UnixClock,
    network::{
        Network, Tcp,
        address::{AddressList, NoAddress},
    },
    system_clock,
};
use veil_wire::tls::{Tls, TlsError, Trust};

use crate::{Client, ClientError};

/// Why a client could not connect to a cluster.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// An address is invalid.
    #[error(transparent)]
    Address(#[from] NoAddress),
    /// The certificate that identifies the nodes cannot be used.
    #[error(transparent)]
    Certificate(#[from] TlsError),
    /// No node answers, or the cluster has no leader.
    #[error(transparent)]
    Cluster(#[from] ClientError),
}

impl Client {
    /// Connects to a cluster over TCP and TLS, and waits until it has a leader. `nodes` is one address, `HOST:PORT`, or
    /// several, separated by commas. One reachable node is enough.
    ///
    /// ```no_run
    /// use veil::client::{AuthorityCertificate, Client, Trust};
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let authority = AuthorityCertificate::from_pem(&std::fs::read("ca.pem")?)?;
    /// let client = Client::connect("localhost:7101", Trust::Authority(authority)).await?;
    /// println!("node {} leads", client.leader().await?.1.id);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If an address or the certificate is invalid, or if no leader is found within
    /// [`DEFAULT_TIMEOUT`](crate::DEFAULT_TIMEOUT).
    pub async fn connect(nodes: &str, trust: Trust) -> Result<Self, ConnectError> {
        let nodes: AddressList = nodes.parse()?;
        let network = Tls::client(Arc::new(Tcp::default()), trust, None)?;
        let client = Self::new(Arc::new(network), nodes.into_vec(), 1)?;
        client.leader().await?;
        Ok(client)
    }
}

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
