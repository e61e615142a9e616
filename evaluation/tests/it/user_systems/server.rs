//! An HTTP server in the test's process, which notes what it is sent.

use std::{
    convert::Infallible,
    io::Write as _,
    sync::{Arc, Mutex},
};

use flate2::{Compression, write::GzEncoder};
use http_body_util::{BodyExt as _, Full};
use hyper::{
    Request, Response,
    body::{Bytes, Incoming},
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rcgen::{BasicConstraints, CertificateParams, IsCa};
use ring::{
    rand::SystemRandom,
    signature::{Ed25519KeyPair, KeyPair as _},
};
use rustls::{RootCertStore, ServerConfig, pki_types::PrivateKeyDer, server::WebPkiClientVerifier};
use tokio::{net::TcpListener, runtime::Runtime};
use tokio_rustls::TlsAcceptor;
use veil_env::network::BoxedStream;
use veil_env::network::tls::PROVIDER;

pub(super) type Seen = Arc<Mutex<Vec<Request<Bytes>>>>;

/// It ends when it is dropped.
pub(crate) struct Server {
    pub(crate) url: String,
    pub(super) seen: Seen,
    _runtime: Runtime,
}

/// A self-signed certificate for 127.0.0.1, and its key.
pub(super) struct Identity(rcgen::Certificate, Vec<u8>);

struct Key(Ed25519KeyPair);

impl rcgen::PublicKeyData for Key {
    fn der_bytes(&self) -> &[u8] {
        self.0.public_key().as_ref()
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        &rcgen::PKCS_ED25519
    }
}

impl rcgen::SigningKey for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(self.0.sign(message).as_ref().to_vec())
    }
}

impl Identity {
    /// `openssl req -x509` makes authorities.
    pub(super) fn new(is_authority: bool) -> Self {
        let der = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap().as_ref().to_vec();
        let key = Key(Ed25519KeyPair::from_pkcs8(&der).unwrap());
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.is_ca = if is_authority { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
        params.serial_number = Some(1.into());
        Self(params.self_signed(&key).unwrap(), der)
    }

    /// Both in one file.
    pub(super) fn pem(&self) -> String {
        use base64::{Engine as _, prelude::BASE64_STANDARD};
        let block = |name, der: &[u8]| {
            format!("-----BEGIN {name}-----\n{}\n-----END {name}-----\n", BASE64_STANDARD.encode(der))
        };
        block("CERTIFICATE", self.0.der()) + &block("PRIVATE KEY", &self.1)
    }

    /// The settings of a server that only serves this client.
    pub(super) fn serving(&self, client: &Self) -> ServerConfig {
        let mut roots = RootCertStore::empty();
        roots.add(client.0.der().clone()).unwrap();
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.into(), PROVIDER.clone()).build().unwrap();
        let key = PrivateKeyDer::try_from(self.1.clone()).unwrap();
        let builder = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier);
        let mut config = builder.with_single_cert(vec![self.0.der().clone()], key).unwrap();
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        config
    }
}

impl Server {
    pub(crate) fn start(tls: Option<ServerConfig>) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url =
            format!("http{}://{}", if tls.is_some() { "s" } else { "" }, listener.local_addr().unwrap());
        let tls = tls.map(|config| TlsAcceptor::from(Arc::new(config)));
        let seen = Seen::default();
        let noted = seen.clone();
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(Box::new(stream), tls.clone(), noted.clone()));
            }
        });
        Self { url, seen, _runtime: runtime }
    }

    /// The requests since the last call.
    pub(super) fn take(&self) -> Vec<Request<Bytes>> {
        std::mem::take(&mut self.seen.lock().unwrap())
    }
}

async fn serve(mut stream: BoxedStream, tls: Option<TlsAcceptor>, seen: Seen) {
    let service = service_fn(move |request| answer(request, seen.clone()));
    if let Some(tls) = tls {
        let Ok(secure) = tls.accept(stream).await else { return };
        if secure.get_ref().1.alpn_protocol() == Some(b"h2") {
            return drop(
                http2::Builder::new(TokioExecutor::new())
                    .serve_connection(TokioIo::new(secure), service)
                    .await,
            );
        }
        stream = Box::new(secure);
    }
    drop(http1::Builder::new().serve_connection(TokioIo::new(stream), service).await);
}

async fn answer(request: Request<Incoming>, seen: Seen) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    let path = head.uri.path().to_owned();
    let echo = format!("{} {:?} {}", head.uri, head.headers, String::from_utf8_lossy(&body));
    let is_repeat = path == "/once" && seen.lock().unwrap().iter().any(|one| *one.uri() == head.uri);
    let count = {
        let mut seen = seen.lock().unwrap();
        seen.push(Request::from_parts(head, body));
        seen.len()
    };
    let response = Response::builder();
    let (response, body) = match &*path {
        "/login" => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            write!(encoder, r#"{{"token": "token-{count:04}"}}"#).unwrap();
            (response.header("content-encoding", "gzip").header("x-shard", "7"), encoder.finish().unwrap())
        }
        "/flaky" if count % 5 == 0 => (response.status(if count % 10 == 0 { 503 } else { 500 }), Vec::new()),
        "/moved" => (response.status(303).header("location", "/"), Vec::new()),
        "/enter" => {
            let response = response.status(302).header("location", "/page");
            (response.header("set-cookie", format!("user=u{count}")), Vec::new())
        }
        "/page" => (response, format!("<p><a href='/item?{count}'>new</a></p>{}", " ".repeat(20_000)).into()),
        "/shop/list" => {
            (response.header("content-type", "text/html; charset=latin1"), b"<a href=?page=2>\xe9</a>".into())
        }
        "/once" if is_repeat => (response.status(401), Vec::new()),
        "/grpc" => (response.header("grpc-status", "5"), Vec::new()),
        "/echo" => (response.status(400), echo.into()),
        "/silent" if count % 5 == 0 => std::future::pending().await,
        "/job/0" => std::future::pending().await,
        _ => (response, b"null".to_vec()),
    };
    Ok(response.body(body.into()).unwrap())
}
