//! How simulated users, and the run itself, reach the nodes of a cluster.

use std::{collections::HashMap, fmt, io, sync::Arc};

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use veil_env::network::tls::{AuthorityCertificate, Certificate, Tls, TlsError, Trust};
use veil_env::network::{BoxedStream, Listener, Network, address::NoAddress, loopback::Loopback};
use veil_types::certificate::Fingerprint;

/// How nodes are verified. Load generators get the same value, which contains no secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Security {
    /// Not at all: plain TCP, only on loopback.
    Plain,
    /// With the certificate of the cluster's authority, in PEM format.
    Authority(String),
    /// With the fingerprint of that certificate.
    Fingerprint(Fingerprint),
}

impl Security {
    /// Makes a network secure, so that it verifies nodes. Simulated users present no certificate.
    ///
    /// # Errors
    /// When a certificate cannot be used.
    pub fn over(
        &self,
        network: Arc<dyn Network>,
        certificate: Option<Certificate>,
    ) -> Result<Arc<dyn Network>, TlsError> {
        let trust = match self {
            Self::Plain => return Ok(Arc::new(Loopback(network))),
            Self::Authority(pem) => Trust::Authority(AuthorityCertificate::from_pem(pem.as_bytes())?),
            Self::Fingerprint(fingerprint) => Trust::Fingerprint(*fingerprint),
        };
        Ok(Arc::new(Tls::client(network, trust, certificate)?))
    }
}

/// An operator's certificate and key, in PEM format. An existing cluster limits how many users others may register per
/// minute.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorFiles {
    /// The certificate, then the authority's.
    pub certificate: String,
    /// The private key of the certificate.
    pub key: String,
}

impl OperatorFiles {
    /// The certificate with its key.
    ///
    /// # Errors
    /// When they cannot be used.
    pub fn certificate(&self) -> Result<Certificate, TlsError> {
        Certificate::from_pem(self.certificate.as_bytes(), self.key.as_bytes())
    }
}

impl fmt::Debug for OperatorFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OperatorFiles(..)")
    }
}

/// All that it takes to reach the nodes of a cluster from outside.
#[derive(Debug, Clone)]
pub struct NodeAccess {
    /// Addresses that are replaced when dialling, for instance by that of a proxy.
    pub routes: HashMap<String, String>,
    /// How nodes are verified.
    pub security: Security,
    /// The run's certificate for requests that only operators may send.
    pub operator: Option<Certificate>,
    /// The same, for load generators that register users in an existing cluster.
    pub registrar: Option<OperatorFiles>,
}

impl NodeAccess {
    /// Access over plain TCP, without routes.
    pub fn plain() -> Self {
        Self { routes: HashMap::new(), security: Security::Plain, operator: None, registrar: None }
    }

    /// The network that the run itself uses to reach the nodes: `network` with these routes and verified nodes.
    ///
    /// # Errors
    /// When the authority's certificate cannot be used.
    pub fn over(&self, network: Arc<dyn Network>) -> Result<Arc<dyn Network>, TlsError> {
        self.security.over(Arc::new(Routed { network, routes: self.routes.clone() }), self.operator.clone())
    }
}

/// A network that replaces some addresses when dialling.
pub struct Routed {
    /// The network that carries the connections.
    pub network: Arc<dyn Network>,
    /// The replaced addresses, with their replacements.
    pub routes: HashMap<String, String>,
}

impl Network for Routed {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        self.network.dial(self.routes.get(address).map_or(address, String::as_str))
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.network.listen(address)
    }

    fn check(&self, address: &str) -> Result<(), NoAddress> {
        self.network.check(address)
    }
}
