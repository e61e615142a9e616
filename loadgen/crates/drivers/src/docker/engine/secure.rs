//! Connects to an engine that uses TLS and requires a client certificate.
//!
//! The TLS support of `bollard` would add another cryptography library, and trust every public authority.

use std::{fmt::Display, io, path::Path, sync::Arc};

use loadgen_cluster::DriverError;
use tokio::net::TcpStream;
use tokio_rustls::{
    TlsConnector,
    client::TlsStream,
    rustls::{
        ClientConfig, RootCertStore,
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
        version::TLS13,
    },
};

use crate::docker::error::EngineError;

/// How an engine is reached, and how both sides identify themselves.
#[derive(Debug, Clone)]
pub(crate) struct SecureEngine {
    /// Its host and port.
    pub(super) address: String,
    /// The host name that its certificate must contain.
    name: ServerName<'static>,
    config: Arc<ClientConfig>,
}

impl SecureEngine {
    /// An engine at a `tcp://` address. The folder contains the files that `docker` expects in `DOCKER_CERT_PATH`.
    ///
    /// # Errors
    /// If one of these files is missing or cannot be used, or the address has no host.
    pub(crate) fn new(engine: &str, certificates: &Path) -> Result<Self, DriverError> {
        let address = engine.strip_prefix("tcp://").unwrap_or(engine);
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(|error| EngineError::NoAnswer {
            engine: engine.to_owned(),
            reason: error.to_string(),
        })?;
        let authority = certificates.join("ca.pem");
        let mut roots = RootCertStore::empty();
        for certificate in read(&authority)? {
            roots.add(certificate).map_err(|error| unusable(&authority, &error))?;
        }
        let key = certificates.join("key.pem");
        let secret =
            PrivateKeyDer::from_pem_slice(pem(&key)?.as_bytes()).map_err(|error| unusable(&key, &error))?;
        let own = certificates.join("cert.pem");
        let config = ClientConfig::builder_with_provider(veil_env::network::tls::PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(DriverError::new)?
            .with_root_certificates(roots)
            .with_client_auth_cert(read(&own)?, secret)
            .map_err(|error| unusable(&own, &error))?;
        Ok(Self { address: address.to_owned(), name, config: Arc::new(config) })
    }

    pub(super) async fn handshake(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        TlsConnector::from(self.config.clone()).connect(self.name.clone(), stream).await
    }
}

/// The certificates in a file.
fn read(path: &Path) -> Result<Vec<CertificateDer<'static>>, DriverError> {
    let text = pem(path)?;
    CertificateDer::pem_slice_iter(text.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| unusable(path, &error))
}

fn pem(path: &Path) -> Result<String, DriverError> {
    veil_env::files::text::read_pem(path, 1 << 20).map_err(|error| unusable(path, &error))
}

fn unusable(path: &Path, reason: &dyn Display) -> DriverError {
    EngineError::Certificate { path: path.to_owned(), reason: reason.to_string() }.into()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bollard::container::AttachContainerResults;
    use futures_util::StreamExt as _;
    use loadgen_veil::Credentials;
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
    use veil_env::network::{BoxedStream, Listener, Tcp};
    use veil_types::certificate::NODE_NAME;

    use super::*;
    use crate::docker::engine::{REMOTE_TIMEOUT, Transport};

    /// The head of the next request, and the connection on which it arrived.
    async fn request(listener: &mut dyn Listener) -> (String, BufReader<BoxedStream>) {
        let stream = loop {
            let (opening, _) = listener.accept().await.unwrap();
            // The other side may hang up when it sees the certificate.
            if let Ok((stream, _)) = opening.await {
                break stream;
            }
        };
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while !head.ends_with("\r\n\r\n") {
            let length = stream.read_line(&mut head).await.unwrap();
            assert!(length > 0, "cut off: {head}");
        }
        (head, stream)
    }

    async fn answer(stream: &mut BufReader<BoxedStream>, answer: &[u8]) {
        stream.write_all(answer).await.unwrap();
        stream.flush().await.unwrap();
    }

    /// The engine uses the certificate of a cluster's node, and requires one from the same authority.
    #[tokio::test]
    async fn an_engine_is_asked_and_attached_to_if_its_certificate_names_the_host() {
        let folder = tempfile::tempdir().unwrap();
        let credentials = Credentials::create(&folder.path().join("nodes"), [1], true, false).unwrap();
        for (file, name) in credentials.files(1).iter().zip(["cert.pem", "key.pem", "ca.pem"]) {
            fs::copy(file, folder.path().join(name)).unwrap();
        }
        let network = credentials.as_a_node(Arc::new(Tcp::default()));
        let mut listener = network.listen("127.0.0.1:0").await.unwrap();
        let address = format!("tcp://{}", listener.local_address());
        let unnamed = SecureEngine::new(&address, folder.path()).unwrap();
        let named = SecureEngine { name: ServerName::try_from(NODE_NAME).unwrap(), ..unnamed.clone() };

        let serving = async {
            let (head, mut stream) = request(&mut *listener).await;
            assert!(head.starts_with("GET /v") && head.contains("/_ping HTTP/1.1\r\n"), "{head}");
            answer(&mut stream, b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nOK").await;
            let (head, mut stream) = request(&mut *listener).await;
            assert!(
                head.starts_with("POST /v") && head.contains("/containers/n1/attach HTTP/1.1\r\n"),
                "{head}"
            );
            answer(
                &mut stream,
                b"HTTP/1.1 101 UPGRADED\r\nconnection: Upgrade\r\nupgrade: tcp\r\n\
                content-type: application/vnd.docker.raw-stream\r\n\r\n",
            )
            .await;
            let mut beat = [0; 5];
            stream.read_exact(&mut beat).await.unwrap();
            answer(&mut stream, &beat).await;
        };
        let client = |engine| Transport::Tls(engine).client(REMOTE_TIMEOUT, bollard::API_DEFAULT_VERSION);
        let asking = async {
            let refused = client(unnamed).unwrap().ping().await.unwrap_err().to_string();
            assert!(refused.contains("not valid for name"), "{refused}");
            let docker = client(named).unwrap();
            assert_eq!(docker.ping().await.unwrap(), "OK");
            let attached = docker.attach_container("n1", None).await.unwrap();
            let AttachContainerResults { mut output, mut input } = attached;
            input.write_all(b"beat\n").await.unwrap();
            input.flush().await.unwrap();
            let echo = output.next().await.unwrap().unwrap().into_bytes();
            assert_eq!(&echo[..], b"beat\n");
        };
        tokio::join!(serving, asking);
    }
}
