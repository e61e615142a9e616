//! Verifies certificates: who signed them, and for which role.

use std::sync::Arc;

use crate::network::Standing;
use rustls::{
    CertificateError, Error, OtherError, RootCertStore,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use veil_types::certificate::{Fingerprint, NODE_NAME, OPERATOR_NAME};

use super::PROVIDER;

/// Why a certificate was rejected.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Untrusted {
    /// It belongs to another authority.
    #[error("its certificate is from a CA with the fingerprint {found}, expected {expected}")]
    Fingerprint {
        /// The fingerprint of its authority.
        found: Fingerprint,
        /// The expected fingerprint.
        expected: Fingerprint,
    },
    /// The node had another authority before, or the remembered one cannot be read.
    #[error("{0}")]
    Changed(String),
    /// The authority's certificate is missing.
    #[error("its CA certificate is missing")]
    NoAuthority,
    /// It was signed by somebody else, has expired, is not valid yet, or is malformed.
    #[error("its certificate is not valid: {}", in_words(.0))]
    Invalid(Error),
    /// It is valid, but for another role.
    #[error("its certificate is not {expected}")]
    Role {
        /// The expected role.
        expected: &'static str,
    },
}

/// Describes an error of rustls for users.
fn in_words(error: &Error) -> String {
    let known = match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => "it is not signed by this cluster's CA",
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            "it has expired, or the clock here is ahead"
        }
        Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => "it is not valid yet, or the clock here is behind",
        error => return error.to_string(),
    };
    known.to_owned()
}

impl From<Untrusted> for Error {
    fn from(untrusted: Untrusted) -> Self {
        Self::Other(OtherError(Arc::new(untrusted)))
    }
}

/// Whether a certificate contains this name.
fn is_named(certificate: &ParsedCertificate<'_>, name: &str) -> bool {
    ServerName::try_from(name).is_ok_and(|name| verify_server_name(certificate, &name).is_ok())
}

/// Whether a certificate belongs to the node with this number.
pub fn is_of_node(certificate: &CertificateDer<'_>, node: u64) -> Result<bool, Untrusted> {
    let certificate = ParsedCertificate::try_from(certificate).map_err(Untrusted::Invalid)?;
    Ok(is_named(&certificate, &format!("n{node}.{NODE_NAME}")))
}

/// The role of a caller with this certificate, which must be verified already.
pub fn role_of(certificate: &CertificateDer<'_>) -> Result<Standing, Untrusted> {
    let certificate = ParsedCertificate::try_from(certificate).map_err(Untrusted::Invalid)?;
    if is_named(&certificate, NODE_NAME) {
        Ok(Standing::Node)
    } else if is_named(&certificate, OPERATOR_NAME) {
        Ok(Standing::Operator)
    } else {
        Err(Untrusted::Role { expected: "a node's or an operator's" })
    }
}

/// Verifies the certificate of a node.
pub fn verify_node(
    certificate: &CertificateDer<'_>,
    others: &[CertificateDer<'_>],
    roots: &RootCertStore,
    at: UnixTime,
) -> Result<(), Untrusted> {
    let parsed = ParsedCertificate::try_from(certificate).map_err(Untrusted::Invalid)?;
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    match verify_server_cert_signed_by_trust_anchor(&parsed, roots, others, at, algorithms) {
        Ok(()) if is_named(&parsed, NODE_NAME) => Ok(()),
        // It is only valid for clients.
        Ok(()) | Err(Error::InvalidCertificate(CertificateError::InvalidPurpose)) => {
            Err(Untrusted::Role { expected: "a node's" })
        }
        Err(Error::InvalidCertificate(CertificateError::InvalidPurposeContext { .. })) => {
            Err(Untrusted::Role { expected: "a node's" })
        }
        Err(error) => Err(Untrusted::Invalid(error)),
    }
}
