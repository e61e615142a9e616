//! Wraps the streams of another network in TLS 1.3.
//!
//! Between nodes, both sides present a node's certificate from the cluster's authority. A client verifies
//! that of the node, and may present an operator's. Certificates contain roles but no addresses. So only the
//! authority decides who is a node, wherever it runs.
//!
//! Sessions are not resumed, so every connection uses and verifies the current certificates.

mod certificate;
mod trust;
mod verify;

#[cfg(test)]
mod tests;

use std::{
    io,
    sync::{Arc, LazyLock},
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rustls::{
    ClientConfig, ServerConfig, client::Resumption, crypto::CryptoProvider, pki_types::ServerName,
    server::NoServerSessionStorage, version::TLS13,
};
use tokio::time::Instant;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::{
    certificate::Presented,
    trust::{Callers, NodeVerifier},
    verify::role_of,
};
pub use self::{
    certificate::{AuthorityCertificate, Certificate, NodeTls, TlsError},
    trust::{KnownNodes, Trust},
    verify::Untrusted,
};

use crate::network::{BoxedStream, Listener, Network, Opening, Standing, address::NoAddress};
use veil_types::certificate::{Fingerprint, NODE_NAME};

/// `ring` provides all cryptography.
#[expect(deprecated, reason = "the provider with post-quantum key exchange needs a large C build")]
pub static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));

/// A network that adds TLS to another one.
pub struct Tls {
    inner: Arc<dyn Network>,
    dialling: Dialling,
    /// `None` for clients, which do not listen.
    listening: Option<Arc<ServerConfig>>,
    round_trip: Arc<Mutex<Duration>>,
}

/// How nodes are verified.
enum Dialling {
    /// In the same way for every address.
    Alike(Arc<ClientConfig>),
    /// By the authority that is remembered for the address.
    FirstUse { known: Arc<dyn KnownNodes>, shown: Option<Arc<Presented>> },
}

impl Tls {
    /// For connections between nodes. Callers without a node's certificate are refused during the handshake.
    ///
    /// # Errors
    /// If the certificate or the authority cannot be used.
    pub fn cluster(inner: Arc<dyn Network>, node: &NodeTls) -> Result<Self, TlsError> {
        Self::node(inner, node, Callers::Nodes)
    }

    /// For the client port of a node. Clients need no certificate. The node itself also uses this network to
    /// reach the client ports of others.
    ///
    /// # Errors
    /// If the certificate or the authority cannot be used.
    pub fn clients(inner: Arc<dyn Network>, node: &NodeTls) -> Result<Self, TlsError> {
        Self::node(inner, node, Callers::Anybody)
    }

    fn node(inner: Arc<dyn Network>, node: &NodeTls, callers: Callers) -> Result<Self, TlsError> {
        let mut listening = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(callers.verifier(&node.authority)?)
            .with_cert_resolver(node.shown.clone());
        listening.session_storage = Arc::new(NoServerSessionStorage {});
        listening.send_tls13_tickets = 0;
        let verifier = NodeVerifier::Authority(node.authority.clone());
        let dialling = Dialling::Alike(Arc::new(dialling(verifier, Some(node.shown.clone()))?));
        Ok(Self { inner, dialling, listening: Some(Arc::new(listening)), round_trip: Arc::default() })
    }

    /// For a client, with or without a certificate.
    ///
    /// # Errors
    /// If the certificate or the authority cannot be used.
    pub fn client(
        inner: Arc<dyn Network>,
        trust: Trust,
        certificate: Option<Certificate>,
    ) -> Result<Self, TlsError> {
        let shown = certificate.map(Presented::new).map(Arc::new);
        let verifier = match trust {
            Trust::Authority(authority) => NodeVerifier::Authority(authority),
            Trust::Fingerprint(fingerprint) => NodeVerifier::Fingerprint(fingerprint),
            Trust::FirstUse(known) => {
                let dialling = Dialling::FirstUse { known, shown };
                return Ok(Self { inner, dialling, listening: None, round_trip: Arc::default() });
            }
        };
        let dialling = Dialling::Alike(Arc::new(dialling(verifier, shown)?));
        Ok(Self { inner, dialling, listening: None, round_trip: Arc::default() })
    }
}

fn dialling(verifier: NodeVerifier, shown: Option<Arc<Presented>>) -> Result<ClientConfig, TlsError> {
    let config = ClientConfig::builder_with_provider(PROVIDER.clone())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match shown {
        Some(shown) => config.with_client_cert_resolver(shown),
        None => config.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    Ok(config)
}

impl Network for Tls {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let config = match &self.dialling {
            Dialling::Alike(config) => Ok((config.clone(), None)),
            Dialling::FirstUse { known, shown } => {
                let verifier = NodeVerifier::FirstUse { known: known.clone(), address: address.to_owned() };
                dialling(verifier, shown.clone())
                    .map(|config| (Arc::new(config), Some((known.clone(), address.to_owned()))))
            }
        };
        let (connecting, round_trip) = (self.inner.dial(address), self.round_trip.clone());
        Box::pin(async move {
            let (config, remember) = config.map_err(io::Error::other)?;
            let name = ServerName::try_from(NODE_NAME).map_err(io::Error::other)?;
            let began = Instant::now();
            let stream = connecting.await?;
            *round_trip.lock() = began.elapsed();
            let connected = TlsConnector::from(config).connect(name, stream).await;
            let stream = connected.map_err(in_plain_words)?;
            if let Some((known, address)) = remember {
                // The node has only now proven that it has the private key.
                let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
                let authority = chain.last().map(Fingerprint::of).ok_or(Untrusted::NoAuthority);
                let remembered = authority.and_then(|authority| known.remember(&address, authority));
                remembered.map_err(|untrusted| io::Error::new(io::ErrorKind::PermissionDenied, untrusted))?;
            }
            Ok(Box::new(stream) as BoxedStream)
        })
    }

    fn round_trip(&self) -> Duration {
        *self.round_trip.lock()
    }

    fn check(&self, address: &str) -> Result<(), NoAddress> {
        self.inner.check(address)
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let (listening, config) = (self.inner.listen(address), self.listening.clone());
        Box::pin(async move {
            let refused = || io::Error::new(io::ErrorKind::Unsupported, "a client does not listen");
            let acceptor = TlsAcceptor::from(config.ok_or_else(refused)?);
            Ok(Box::new(TlsListener { inner: listening.await?, acceptor }) as Box<dyn Listener>)
        })
    }
}

/// Replaces errors of rustls with messages for users.
fn in_plain_words(error: io::Error) -> io::Error {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match inner {
        Some(rustls::Error::Other(other)) => {
            io::Error::new(io::ErrorKind::PermissionDenied, other.to_string())
        }
        Some(rustls::Error::InvalidMessage(_)) => {
            let reason = "the other side does not speak TLS: does it run with plain = true?";
            io::Error::new(io::ErrorKind::InvalidData, reason)
        }
        _ => error,
    }
}

struct TlsListener {
    inner: Box<dyn Listener>,
    acceptor: TlsAcceptor,
}

impl Listener for TlsListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Opening, String)>> {
        Box::pin(async move {
            let (opening, from) = self.inner.accept().await?;
            let acceptor = self.acceptor.clone();
            let opening = async move {
                let (stream, _) = opening.await?;
                let stream = acceptor.accept(stream).await.map_err(in_plain_words)?;
                let shown = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
                let standing = match shown {
                    None => Standing::Unauthenticated,
                    // It was already verified, and contains a role.
                    Some(certificate) => role_of(certificate).map_err(io::Error::other)?,
                };
                Ok((Box::new(stream) as BoxedStream, standing))
            };
            Ok((Box::pin(opening) as Opening, from))
        })
    }

    fn local_address(&self) -> String {
        self.inner.local_address()
    }
}
