//! Certificates of nodes, operators and the authority.

use std::{
    fmt,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use parking_lot::RwLock;
use rustls::{
    RootCertStore,
    client::ResolvesClientCert,
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime, pem::PemObject},
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use veil_types::certificate::Fingerprint;
use veil_types::{
    NodeId,
    text::{NotText, decode_pem},
};

use super::{
    PROVIDER,
    verify::{Untrusted, is_of_node, verify_node},
};

/// Why a certificate or a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The text is not a certificate.
    #[error("not a certificate in PEM: {0}")]
    Certificate(String),
    /// The text is not a private key. The error does not contain it.
    #[error("not a private key in PEM")]
    Key,
    /// The key's file cannot be read as text.
    #[error("not a private key in PEM: {0}")]
    KeyText(NotText),
    /// Certificate and key do not belong together.
    #[error("the key does not match the certificate")]
    Mismatch,
    /// The cluster's nodes would reject it.
    #[error("other nodes would reject this certificate: {0}")]
    Untrusted(#[from] Untrusted),
    /// It belongs to another node.
    #[error("this is not the certificate of node {node}: each node needs its own")]
    OtherNode {
        /// The number of this node.
        node: NodeId,
    },
    /// rustls rejects it.
    #[error(transparent)]
    Refused(#[from] rustls::Error),
    /// The verification of callers cannot be set up.
    #[error(transparent)]
    Verifier(#[from] rustls::server::VerifierBuilderError),
}

/// The certificate of a cluster's authority.
#[derive(Debug, Clone)]
pub struct AuthorityCertificate {
    pub(super) roots: Arc<RootCertStore>,
    fingerprint: Fingerprint,
}

impl AuthorityCertificate {
    /// Reads a certificate in PEM format.
    ///
    /// # Errors
    /// If the text is not a certificate.
    pub fn from_pem(pem: &[u8]) -> Result<Self, TlsError> {
        let pem = decode_pem(pem).map_err(|e| TlsError::Certificate(e.to_string()))?;
        let certificate = CertificateDer::from_pem_slice(pem.as_bytes())
            .map_err(|e| TlsError::Certificate(e.to_string()))?;
        Self::new(certificate)
    }

    pub(super) fn new(certificate: CertificateDer<'static>) -> Result<Self, TlsError> {
        let fingerprint = Fingerprint::of(&certificate);
        let mut roots = RootCertStore::empty();
        roots.add(certificate)?;
        Ok(Self { roots: Arc::new(roots), fingerprint })
    }

    /// The SHA-256 fingerprint, which users can compare.
    pub fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }
}

/// A certificate with its private key.
#[derive(Clone)]
pub struct Certificate(Arc<CertifiedKey>);

impl Certificate {
    /// Reads a certificate, followed by the authority's, and a private key, both in PEM format.
    ///
    /// # Errors
    /// If either is invalid, or they do not belong together. The error never contains the key.
    pub fn from_pem(certificate: &[u8], key: &[u8]) -> Result<Self, TlsError> {
        let malformed = |error: &dyn fmt::Display| TlsError::Certificate(error.to_string());
        let certificate = decode_pem(certificate).map_err(|e| malformed(&e))?;
        let chain: Vec<_> = CertificateDer::pem_slice_iter(certificate.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|e| malformed(&e))?;
        if chain.is_empty() {
            return Err(malformed(&"there is none"));
        }
        let key = decode_pem(key).map_err(TlsError::KeyText)?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| TlsError::Key)?;
        let pair = CertifiedKey::from_der(chain, key, &PROVIDER).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => TlsError::Mismatch,
            error => error.into(),
        })?;
        Ok(Self(Arc::new(pair)))
    }

    /// Checks that it belongs to the node with this number.
    ///
    /// # Errors
    /// If it belongs to another node.
    pub fn check_number(&self, node: NodeId) -> Result<(), TlsError> {
        let own = self.0.cert.first().ok_or(Untrusted::NoAuthority)?;
        match is_of_node(own, node)? {
            true => Ok(()),
            false => Err(TlsError::OtherNode { node }),
        }
    }

    /// Checks that a node may use it at this time.
    ///
    /// # Errors
    /// If other nodes would reject it.
    pub fn check_node(&self, authority: &AuthorityCertificate, at: SystemTime) -> Result<(), TlsError> {
        let (own, others) = self.0.cert.split_first().ok_or(Untrusted::NoAuthority)?;
        // A clock before 1970 counts as 1970.
        let at = UnixTime::since_unix_epoch(at.duration_since(UNIX_EPOCH).unwrap_or_default());
        Ok(verify_node(own, others, &authority.roots, at)?)
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Certificate(..)")
    }
}

impl PartialEq for Certificate {
    /// Compares the whole certificate chains.
    fn eq(&self, other: &Self) -> bool {
        self.0.cert == other.0.cert
    }
}

/// The certificate that is currently presented.
#[derive(Debug)]
pub(super) struct Presented(RwLock<Certificate>);

impl Presented {
    pub(super) fn new(certificate: Certificate) -> Self {
        Self(RwLock::new(certificate))
    }

    fn now(&self) -> Arc<CertifiedKey> {
        self.0.read().0.clone()
    }
}

impl ResolvesServerCert for Presented {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.now())
    }
}

impl ResolvesClientCert for Presented {
    fn resolve(&self, _hints: &[&[u8]], _schemes: &[rustls::SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.now())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The certificate and authority of a node. Clones share the current certificate.
#[derive(Debug, Clone)]
pub struct NodeTls {
    pub(super) authority: AuthorityCertificate,
    pub(super) shown: Arc<Presented>,
}

impl NodeTls {
    /// Presents this certificate, which must be valid at this time.
    ///
    /// # Errors
    /// If other nodes would reject it.
    pub fn new(
        authority: AuthorityCertificate,
        certificate: Certificate,
        at: SystemTime,
    ) -> Result<Self, TlsError> {
        certificate.check_node(&authority, at)?;
        Ok(Self { authority, shown: Arc::new(Presented::new(certificate)) })
    }

    /// Presents another certificate on new connections. Returns whether it differs from the current one.
    ///
    /// # Errors
    /// If other nodes would reject it. The current one then stays in use.
    pub fn show(&self, certificate: Certificate, at: SystemTime) -> Result<bool, TlsError> {
        certificate.check_node(&self.authority, at)?;
        let mut shown = self.shown.0.write();
        let other = *shown != certificate;
        *shown = certificate;
        Ok(other)
    }

    /// The current certificate.
    pub fn shown(&self) -> Certificate {
        self.shown.0.read().clone()
    }

    /// The authority that verifies others.
    pub fn authority(&self) -> &AuthorityCertificate {
        &self.authority
    }
}
