//! Exchanges a request for its response: follows redirects, and decompresses the body.

use std::{
    collections::HashMap,
    io::Read,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use http_body_util::BodyExt as _;
use hyper::{
    Method, StatusCode,
    header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HOST, LOCATION},
    http::response::Parts,
};
use loadgen_scenario::custom::{HttpSettings, is_secret_name};
use parking_lot::Mutex;
use rustls::ClientConfig;
use url::{Position, Url};

use super::{
    origin::{Dialer, Message, Origin, describe},
    tls,
};
use crate::custom::{ClientError, MAX_ANSWER};

/// The encodings that can be decompressed.
pub(super) const ENCODINGS: &str = "gzip, deflate, br";
const MAX_REDIRECTS: usize = 10;
/// The maximum number of servers whose connections are kept.
const MAX_ORIGINS: usize = 1000;

/// A response.
pub(super) struct Reply {
    pub(super) head: Parts,
    /// Decompressed. That of a success is only kept if it was asked for.
    pub(super) body: Vec<u8>,
}

/// The connections of a client to all servers.
pub(super) struct Transport {
    settings: HttpSettings,
    folder: PathBuf,
    dialer: Dialer,
    /// Reading the system's certificates takes time, so it waits until they are needed.
    tls: OnceLock<Arc<ClientConfig>>,
    /// By URL.
    origins: Mutex<HashMap<String, Arc<Origin>>>,
}

impl Transport {
    pub(super) fn new(settings: HttpSettings, folder: PathBuf, dialer: Dialer) -> Self {
        Self { settings, folder, dialer, tls: OnceLock::new(), origins: Mutex::default() }
    }

    /// The server at `host:port`. `name` is the one that its certificate must have.
    pub(super) fn origin(
        &self,
        address: String,
        is_secure: bool,
        name: Option<&str>,
    ) -> Result<Arc<Origin>, ClientError> {
        let mut origins = self.origins.lock();
        let url = format!("{}://{address}", if is_secure { "https" } else { "http" });
        if let Some(origin) = origins.get(&url) {
            return Ok(origin.clone());
        }
        if is_secure && self.tls.get().is_none() {
            let config = tls::config(&self.settings, &self.folder)?;
            self.tls.get_or_init(|| Arc::new(config));
        }
        let tls = self.tls.get().filter(|_| is_secure).cloned();
        let origin =
            Arc::new(Origin::new(address, tls, name, self.dialer.clone()).map_err(ClientError::Setting)?);
        if origins.len() < MAX_ORIGINS {
            origins.insert(url, origin.clone());
        }
        Ok(origin)
    }

    /// `is_sent` says whether a server may have processed the request.
    pub(super) async fn exchange(
        &self,
        origin: &Origin,
        client: u32,
        message: &Message,
        keeps_body: bool,
        is_sent: &mut bool,
    ) -> Result<Reply, String> {
        let reply = fetch(origin, client, message, keeps_body, is_sent).await?;
        match self.settings.redirects && location(&reply).is_some() {
            // Boxed, so that other requests do not carry its size.
            true => Box::pin(self.follow(origin, client, message.clone(), keeps_body, reply)).await,
            false => Ok(reply),
        }
    }

    async fn follow(
        &self,
        first: &Origin,
        client: u32,
        mut message: Message,
        keeps_body: bool,
        mut reply: Reply,
    ) -> Result<Reply, String> {
        let mut url =
            Url::parse(&format!("{}{}", first.url(), message.target)).map_err(|error| error.to_string())?;
        for _ in 0..MAX_REDIRECTS {
            let Some(location) = location(&reply) else { return Ok(reply) };
            let invalid =
                |error: &dyn std::fmt::Display| format!("cannot follow the redirect to {location}: {error}");
            let next = url.join(&location).map_err(|error| invalid(&error))?;
            let address = next.host_str().zip(next.port_or_known_default());
            let address = address.filter(|_| matches!(next.scheme(), "http" | "https"));
            let (host, port) = address.ok_or_else(|| invalid(&"it is not an HTTP URL"))?;
            let origin = self.origin(format!("{host}:{port}"), next.scheme() == "https", None);
            let origin = origin.map_err(|error| invalid(&error))?;
            if next.origin() != url.origin() {
                let secret = message.headers.keys().filter(|name| is_secret_name(name.as_str())).cloned();
                for name in Vec::from_iter(secret.chain([AUTHORIZATION, COOKIE, HOST])) {
                    message.headers.remove(name);
                }
            }
            let status = reply.head.status;
            let becomes_get = match status {
                StatusCode::SEE_OTHER => message.method != Method::HEAD,
                _ => matches!(status.as_u16(), 301 | 302) && message.method == Method::POST,
            };
            if becomes_get {
                message.method = Method::GET;
                message.body = Bytes::new();
                for name in [CONTENT_TYPE, CONTENT_LENGTH, CONTENT_ENCODING] {
                    message.headers.remove(name);
                }
            }
            message.target =
                next[Position::BeforePath..Position::AfterQuery].parse().map_err(|error| invalid(&error))?;
            url = next;
            // The first server has processed the request, whatever becomes of this one.
            reply = fetch(&origin, client, &message, keeps_body, &mut true).await?;
        }
        match location(&reply) {
            Some(_) => Err(format!("more than {MAX_REDIRECTS} redirects")),
            None => Ok(reply),
        }
    }
}

/// Where a response redirects to.
pub(super) fn location(reply: &Reply) -> Option<String> {
    let is_redirect = matches!(reply.head.status.as_u16(), 301..=303 | 307 | 308);
    let location = reply.head.headers.get(LOCATION).filter(|_| is_redirect)?;
    Some(String::from_utf8_lossy(location.as_bytes()).into_owned())
}

async fn fetch(
    origin: &Origin,
    client: u32,
    message: &Message,
    keeps_body: bool,
    is_sent: &mut bool,
) -> Result<Reply, String> {
    let (response, connection) = origin.send(client, message, is_sent).await?;
    let (head, mut incoming) = response.into_parts();
    let keeps_body = keeps_body || !head.status.is_success();
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        if let Some(data) = frame.map_err(|error| describe(&error))?.data_ref().filter(|_| keeps_body) {
            body.extend_from_slice(data);
            check_size(&body)?;
        }
    }
    origin.release(connection);
    let encodings = head.headers.get_all(CONTENT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    for encoding in encodings.flat_map(|value| value.split(',')).rev() {
        body = decompress(encoding.trim(), body)?;
    }
    Ok(Reply { head, body })
}

fn check_size(body: &[u8]) -> Result<(), String> {
    match body.len() > MAX_ANSWER {
        true => Err(format!("the response has more than {} MiB", MAX_ANSWER >> 20)),
        false => Ok(()),
    }
}

fn decompress(encoding: &str, body: Vec<u8>) -> Result<Vec<u8>, String> {
    let decoder: Box<dyn Read> = match (&*encoding.to_ascii_lowercase(), &body[..]) {
        (_, []) => return Ok(Vec::new()),
        ("gzip" | "x-gzip", bytes) => Box::new(MultiGzDecoder::new(bytes)),
        // Servers differ in whether this has the header of zlib.
        ("deflate", bytes @ [first, ..]) if first & 0x0f == 8 => Box::new(ZlibDecoder::new(bytes)),
        ("deflate", bytes) => Box::new(DeflateDecoder::new(bytes)),
        ("br", bytes) => Box::new(brotli_decompressor::Decompressor::new(bytes, 4096)),
        ("identity" | "", bytes) => return Ok(bytes.to_vec()),
        _ => return Err(format!("the response is encoded with {encoding}; supported are {ENCODINGS}")),
    };
    let mut plain = Vec::new();
    let read = decoder.take(MAX_ANSWER as u64 + 1).read_to_end(&mut plain);
    read.map_err(|error| format!("the response is not valid {encoding}: {error}"))?;
    check_size(&plain).map(|()| plain)
}
