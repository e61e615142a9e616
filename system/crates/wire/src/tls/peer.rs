//! TLS 1.3 between the devices of two users. Each side proves that it has its user's Ed25519 key.
//!
//! The keys are raw public keys (RFC 7250): there is no certificate, so there is nothing else to check, and nothing
//! that expires.

use std::{fmt, io, sync::Arc};

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, OtherError,
    PeerIncompatible, ServerConfig, SignatureScheme,
    client::{
        AlwaysResolvesClientRawPublicKeys, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{ring::sign::any_eddsa_type, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::{
        AlwaysResolvesServerRawPublicKeys, ClientHello, NoServerSessionStorage, ResolvesServerCert,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
    version::TLS13,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use veil_crypto::identity::{KeyPair, PublicKey};
use veil_env::network::{BoxedStream, tls::PROVIDER};

/// What comes before the 32 bytes of a public Ed25519 key in its standard encoding (RFC 8410, section 4).
const PUBLIC_HEAD: [u8; 12] = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];
/// What comes before the 32 bytes of a private one (RFC 8410, section 7).
const PRIVATE_HEAD: [u8; 16] = [48, 46, 2, 1, 0, 48, 5, 6, 3, 43, 101, 112, 4, 34, 4, 32];
/// TLS requires a name. It is neither sent nor checked, unless several users share an address.
const NAME: &str = "peer.veil";

/// Why there is no secure connection to a peer.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// The connection broke, or the other side does not speak TLS as it should.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// Another user's peer answered.
    #[error(transparent)]
    OtherKey(#[from] OtherKey),
    /// The other side has no Ed25519 key.
    #[error("the other side has no Ed25519 key")]
    NoKey,
    /// This side's key cannot be used.
    #[error("this side's key cannot be used for TLS: {0}")]
    Setup(#[from] Error),
}

/// The side that answered does not have the key of the user who was called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the key of the other side is {found}, expected {expected}")]
pub struct OtherKey {
    /// The key of the other side.
    pub found: PublicKey,
    /// The key of the user who was called.
    pub expected: PublicKey,
}

/// Secures a connection to a peer. Only the user with the key `expected` is accepted, and nobody else learns who
/// calls. Sets no time limit.
///
/// # Errors
/// If the connection breaks, or somebody else answers.
pub async fn connect(
    stream: BoxedStream,
    own: &KeyPair,
    expected: &PublicKey,
) -> Result<BoxedStream, LinkError> {
    connect_by_name(stream, own, expected, None).await
}

/// Like [`connect`], to an address that several users share. The `name` says which of them is called. It is sent
/// unencrypted, like a host name (SNI).
///
/// # Errors
/// If the connection breaks, or somebody else answers, or the name is not a valid host name.
pub async fn connect_by_name(
    stream: BoxedStream,
    own: &KeyPair,
    expected: &PublicKey,
    name: Option<&str>,
) -> Result<BoxedStream, LinkError> {
    let mut config = ClientConfig::builder_with_provider(PROVIDER.clone())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Verifier { expected: Some(*expected) }))
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(shown(own)?)));
    config.resumption = Resumption::disabled();
    config.enable_sni = name.is_some();
    let name = ServerName::try_from(name.unwrap_or(NAME).to_owned()).map_err(io::Error::other)?;
    let connected = TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    Ok(Box::new(connected.map_err(typed)?))
}

/// Secures a connection from a peer, and returns the caller's key. Sets no time limit.
///
/// # Errors
/// If the connection breaks, or the caller has no Ed25519 key.
pub async fn accept(stream: BoxedStream, own: &KeyPair) -> Result<(BoxedStream, PublicKey), LinkError> {
    let own = Arc::new(AlwaysResolvesServerRawPublicKeys::new(shown(own)?));
    let (stream, caller, _) = accept_with(stream, own).await?;
    Ok((stream, caller))
}

/// Finds the key of a user by the name that the caller gives.
pub type KeysByName = Arc<dyn Fn(&str) -> Option<KeyPair> + Send + Sync>;

/// Like [`accept`], for several users who share an address. Also returns the name of the user who was called, see
/// [`connect_by_name`]. Sets no time limit.
///
/// # Errors
/// If the connection breaks, the caller has no Ed25519 key, or nobody has the name.
pub async fn accept_by_name(
    stream: BoxedStream,
    keys: KeysByName,
) -> Result<(BoxedStream, PublicKey, String), LinkError> {
    let (stream, caller, name) = accept_with(stream, Arc::new(ByName(keys))).await?;
    // Without a name, the handshake has failed.
    Ok((stream, caller, name.unwrap_or_default()))
}

async fn accept_with(
    stream: BoxedStream,
    own: Arc<dyn ResolvesServerCert>,
) -> Result<(BoxedStream, PublicKey, Option<String>), LinkError> {
    let mut config = ServerConfig::builder_with_provider(PROVIDER.clone())
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(Arc::new(Verifier { expected: None }))
        .with_cert_resolver(own);
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    let stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await.map_err(typed)?;
    let session = stream.get_ref().1;
    let caller = session.peer_certificates().and_then(|keys| public_key(keys.first()?));
    let (caller, name) = (caller.ok_or(LinkError::NoKey)?, session.server_name().map(str::to_owned));
    Ok((Box::new(stream), caller, name))
}

/// Shows the key of the user who is called.
struct ByName(KeysByName);

impl fmt::Debug for ByName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ByName(..)")
    }
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        shown(&(self.0)(hello.server_name()?)?).ok()
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }
}

/// This side's key in the form that TLS needs.
fn shown(own: &KeyPair) -> Result<Arc<CertifiedKey>, Error> {
    let private = PrivatePkcs8KeyDer::from([&PRIVATE_HEAD[..], own.seed()].concat());
    let public = [&PUBLIC_HEAD[..], own.public().as_bytes()].concat();
    Ok(Arc::new(CertifiedKey::new(vec![public.into()], any_eddsa_type(&private)?)))
}

fn public_key(encoded: &CertificateDer<'_>) -> Option<PublicKey> {
    let key = encoded.strip_prefix(&PUBLIC_HEAD)?.try_into().ok()?;
    Some(PublicKey::from_bytes(key))
}

/// Finds the error of [`Verifier`] in that of the handshake.
fn typed(error: io::Error) -> LinkError {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    match inner {
        Some(Error::Other(OtherError(other))) => match other.downcast_ref::<OtherKey>() {
            Some(other) => LinkError::OtherKey(*other),
            None => LinkError::Io(error),
        },
        _ => LinkError::Io(error),
    }
}

/// Verifies that the other side has a key: the expected one, or any.
#[derive(Debug)]
struct Verifier {
    expected: Option<PublicKey>,
}

impl Verifier {
    fn check(&self, encoded: &CertificateDer<'_>) -> Result<(), Error> {
        let found = public_key(encoded).ok_or(CertificateError::BadEncoding)?;
        match self.expected {
            Some(expected) if expected != found => {
                Err(Error::Other(OtherError(Arc::new(OtherKey { found, expected }))))
            }
            _ => Ok(()),
        }
    }
}

/// Whether the other side has the private key as well.
fn verify_signature(
    message: &[u8],
    key: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = SubjectPublicKeyInfoDer::from(key.as_ref());
    let algorithms = &PROVIDER.signature_verification_algorithms;
    verify_tls13_signature_with_raw_key(message, &key, signature, algorithms)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    fn pair(seed: u8) -> KeyPair {
        KeyPair::from_seed([seed; 32])
    }

    #[tokio::test]
    async fn both_sides_know_with_whom_they_speak() {
        let (near, far) = duplex(4096);
        let (anna, ben) = (pair(1), pair(2));
        let expected = anna.public();
        let (calling, called) =
            tokio::join!(connect(Box::new(near), &ben, &expected), accept(Box::new(far), &anna));
        let (mut near, (mut far, caller)) = (calling.unwrap(), called.unwrap());
        assert_eq!(caller, ben.public());
        near.write_all(b"secret").await.unwrap();
        near.flush().await.unwrap();
        let mut read = [0; 6];
        far.read_exact(&mut read).await.unwrap();
        assert_eq!(&read, b"secret");
    }

    #[tokio::test]
    async fn nobody_answers_in_the_name_of_another() {
        let (near, far) = duplex(4096);
        let expected = pair(1).public();
        let (own, other) = (pair(2), pair(3));
        let (calling, called) =
            tokio::join!(connect(Box::new(near), &own, &expected), accept(Box::new(far), &other));
        let refused = calling.err().unwrap();
        let found = other.public();
        assert!(
            matches!(refused, LinkError::OtherKey(key) if key == OtherKey { found, expected }),
            "{refused}"
        );
        // The other side does not learn who called.
        assert!(called.is_err());
    }

    #[tokio::test]
    async fn users_who_share_an_address_are_told_apart_by_name() {
        let keys: KeysByName = Arc::new(|name| match name {
            "anna" => Some(pair(1)),
            "carl" => Some(pair(3)),
            _ => None,
        });
        let (ben, carl) = (pair(2), pair(3).public());
        for (name, found) in
            [(Some("carl"), Some("carl")), (Some("anna"), None), (Some("emil"), None), (None, None)]
        {
            let (near, far) = duplex(4096);
            let (calling, called) = tokio::join!(
                connect_by_name(Box::new(near), &ben, &carl, name),
                accept_by_name(Box::new(far), keys.clone())
            );
            assert_eq!(calling.is_ok(), found.is_some(), "{name:?}");
            let called = called.ok().map(|(_, caller, name)| (caller, name));
            assert_eq!(called, found.map(|name| (ben.public(), name.to_owned())));
        }
        // A user who does not share an address is found by any name.
        let (near, far) = duplex(4096);
        let own = pair(3);
        let (calling, called) = tokio::join!(
            connect_by_name(Box::new(near), &ben, &carl, Some("anybody")),
            accept(Box::new(far), &own)
        );
        assert!(calling.is_ok() && called.is_ok());
    }

    #[tokio::test]
    async fn garbage_is_an_error() {
        let (mut near, far) = duplex(4096);
        near.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        assert!(matches!(accept(Box::new(far), &pair(1)).await, Err(LinkError::Io(_))));
    }
}
