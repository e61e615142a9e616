//! The TLS settings of a client: whom it trusts, and how it identifies itself.

use std::{path::Path, sync::Arc};

use loadgen_scenario::client::{HttpSettings, HttpVersion};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject as _},
    server::ParsedCertificate,
    sign::{CertifiedKey, SingleCertAndKey},
};

use crate::ClientError;

/// The maximum size of a PEM file, bytes. A system's whole bundle has a few hundred kilobytes.
const MAX_PEM: u64 = 16 << 20;

/// Reads the files that the settings name.
pub(super) fn config(settings: &HttpSettings, folder: &Path) -> Result<ClientConfig, ClientError> {
    let provider = veil_env::network::tls::PROVIDER.clone();
    let failed =
        |error: &dyn std::error::Error| ClientError::Setting(format!("TLS cannot be set up: {error}"));
    let trusted = match &settings.ca {
        Some(file) => certificates("client.ca", folder, file)?,
        None if settings.insecure => Vec::new(),
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    let verifier = if settings.insecure {
        None
    } else {
        roots.add_parsable_certificates(trusted.clone());
        // Without any authority, no certificate is trusted. That only matters once there is one.
        WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build().ok()
    };
    let verifier = Verifier {
        verifier,
        is_insecure: settings.insecure,
        trusted,
        schemes: provider.signature_verification_algorithms.supported_schemes(),
    };
    let builder = ClientConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| failed(&error))?.dangerous();
    let builder = builder.with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match &settings.cert {
        None => builder.with_no_client_auth(),
        Some(file) => {
            let chain = certificates("client.cert", folder, file)?;
            let (name, file) = settings.key.as_ref().map_or(("client.cert", file), |key| ("client.key", key));
            let invalid = |reason: &str| ClientError::file(name, &folder.join(file), reason);
            let key = PrivateKeyDer::from_pem_slice(read(name, folder, file)?.as_bytes()).map_err(|_| {
                invalid("it has no private key without a passphrase; see client.key or --key")
            })?;
            let key =
                provider.key_provider.load_private_key(key).map_err(|error| invalid(&error.to_string()))?;
            let identity = CertifiedKey::new(chain, key);
            // Other errors are those of certificates of version 1, which servers accept.
            if identity.keys_match() == Err(rustls::InconsistentKeys::KeyMismatch.into()) {
                return Err(invalid("the key does not belong to the certificate"));
            }
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
        }
    };
    let protocols: &[&[u8]] = match settings.version {
        None => &[b"h2", b"http/1.1"],
        Some(HttpVersion::One) => &[b"http/1.1"],
        Some(HttpVersion::Two) => &[b"h2"],
    };
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(config)
}

fn read(key: &'static str, folder: &Path, file: &Path) -> Result<String, ClientError> {
    let path = veil_env::files::resolve(folder, file).map_err(|error| ClientError::file(key, file, error))?;
    veil_env::files::text::read_pem(&path, MAX_PEM).map_err(|error| ClientError::file(key, &path, error))
}

fn certificates(
    key: &'static str,
    folder: &Path,
    file: &Path,
) -> Result<Vec<CertificateDer<'static>>, ClientError> {
    let all: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(read(key, folder, file)?.as_bytes()).collect();
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| ClientError::file(key, &folder.join(file), "it has no certificate in PEM format"))
}

/// Says why a handshake has failed, and what to do.
pub(super) fn explain(error: &std::io::Error) -> String {
    let remedy = match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_))) => {
            return "the server's certificate is not trusted; name its CA with --cacert or client.ca, or skip \
                    the check with --insecure or client.insecure"
                .to_owned();
        }
        Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. })) => {
            "; use a name that it has, or set client.server_name"
        }
        Some(Error::InvalidMessage(_)) => "; does the server speak plain HTTP?",
        Some(Error::AlertReceived(rustls::AlertDescription::NoApplicationProtocol)) => {
            return "the server does not offer this version of HTTP".to_owned();
        }
        _ => "",
    };
    format!("the TLS handshake has failed: {error}{remedy}")
}

/// Verifies servers as curl does: a certificate that is trusted itself need not be signed by another.
#[derive(Debug)]
struct Verifier {
    verifier: Option<Arc<WebPkiServerVerifier>>,
    is_insecure: bool,
    /// Those of `client.ca`, or of the system.
    trusted: Vec<CertificateDer<'static>>,
    schemes: Vec<SignatureScheme>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = match &self.verifier {
            Some(verifier) => verifier.verify_server_cert(certificate, intermediates, name, ocsp, now),
            None if self.is_insecure => Ok(ServerCertVerified::assertion()),
            None => Err(CertificateError::UnknownIssuer.into()),
        };
        match verified {
            // `openssl req -x509` marks its certificates as authorities, which webpki refuses for a server. It has checked
            // the dates before that.
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if self.trusted.contains(certificate) =>
            {
                match verify_server_name(&ParsedCertificate::try_from(certificate)?, name) {
                    // It only has a common name.
                    Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext {
                        presented,
                        ..
                    })) if presented.is_empty() => {}
                    named => named?,
                }
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // Without a verifier, only an insecure client gets this far.
        self.verifier.as_ref().map_or(Ok(HandshakeSignatureValid::assertion()), |verifier| {
            verifier.verify_tls12_signature(message, certificate, signature)
        })
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.as_ref().map_or(Ok(HandshakeSignatureValid::assertion()), |verifier| {
            verifier.verify_tls13_signature(message, certificate, signature)
        })
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}
