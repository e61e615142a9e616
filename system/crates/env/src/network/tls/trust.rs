//! Decides which certificates are trusted.

use std::{fmt, sync::Arc};

use crate::network::Standing;
use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible, RootCertStore, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::verify_tls13_signature,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        WebPkiClientVerifier,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use veil_types::certificate::Fingerprint;

use super::{
    AuthorityCertificate, PROVIDER, TlsError,
    verify::{Untrusted, role_of, verify_node},
};

/// How a client verifies that a node belongs to the cluster.
#[derive(Debug, Clone)]
pub enum Trust {
    /// By the certificate of the cluster's authority.
    Authority(AuthorityCertificate),
    /// By the fingerprint of that certificate.
    Fingerprint(Fingerprint),
    /// By the authority that was seen first (trust on first use).
    FirstUse(Arc<dyn KnownNodes>),
}

/// Remembers the authority of each node that a client has met.
pub trait KnownNodes: Send + Sync + fmt::Debug {
    /// Checks that the node at `address` has the same authority as before, if it is known.
    ///
    /// # Errors
    /// If it has another authority.
    fn check(&self, address: &str, authority: Fingerprint) -> Result<(), Untrusted>;

    /// Remembers an authority that [`check`](Self::check) has accepted, once the node has proven its
    /// identity.
    ///
    /// # Errors
    /// If it cannot be stored.
    fn remember(&self, address: &str, authority: Fingerprint) -> Result<(), Untrusted>;
}

/// Verifies the certificates of nodes.
#[derive(Debug)]
pub(super) enum NodeVerifier {
    Authority(AuthorityCertificate),
    Fingerprint(Fingerprint),
    FirstUse { known: Arc<dyn KnownNodes>, address: String },
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let check = |certificate, others, roots: &RootCertStore| verify_node(certificate, others, roots, now);
        match self {
            Self::Authority(authority) => check(certificate, others, &authority.roots)?,
            Self::Fingerprint(_) | Self::FirstUse { .. } => {
                let authority = others.last().ok_or(Untrusted::NoAuthority)?;
                let found = Fingerprint::of(authority);
                match self {
                    Self::Fingerprint(expected) if found != *expected => {
                        return Err(Untrusted::Fingerprint { found, expected: *expected }.into());
                    }
                    Self::FirstUse { known, address } => known.check(address, found)?,
                    Self::Fingerprint(_) | Self::Authority(_) => {}
                }
                let mut roots = RootCertStore::empty();
                roots.add(authority.clone().into_owned())?;
                check(certificate, others, &roots)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }
}

/// Which callers are accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Callers {
    /// Only nodes of the cluster, which must present a certificate.
    Nodes,
    /// Everybody. A certificate is optional, but must be valid.
    Anybody,
}

impl Callers {
    pub(super) fn verifier(
        self,
        authority: &AuthorityCertificate,
    ) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
        let builder = WebPkiClientVerifier::builder_with_provider(authority.roots.clone(), PROVIDER.clone());
        let inner = match self {
            Self::Nodes => builder.build()?,
            Self::Anybody => builder.allow_unauthenticated().build()?,
        };
        Ok(Arc::new(CallerVerifier { callers: self, inner }))
    }
}

/// Verifies the certificates of callers.
#[derive(Debug)]
struct CallerVerifier {
    callers: Callers,
    inner: Arc<dyn ClientCertVerifier>,
}

impl ClientCertVerifier for CallerVerifier {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.inner.verify_client_cert(certificate, others, now).map_err(Untrusted::Invalid)?;
        match (self.callers, role_of(certificate)?) {
            (_, Standing::Node) | (Callers::Anybody, Standing::Operator) => Ok(verified),
            _ => Err(Untrusted::Role { expected: "a node's" }.into()),
        }
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
