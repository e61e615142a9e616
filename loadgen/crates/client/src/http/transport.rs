//! Exchanges a request for its response: sends and keeps cookies, and follows redirects.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use hyper::{
    Method, StatusCode, Uri,
    header::{
        AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, HOST, HeaderValue, SET_COOKIE,
    },
};
use loadgen_scenario::{client::HttpSettings, secrets::Secrets};
use parking_lot::Mutex;
use rustls::ClientConfig;
use serde_json::{Map, Value};
use url::{Position, Url};

use super::{
    body::{BUDGET, Memory, Reply},
    cookies::{Jar, Site},
    origin::{Dialer, Message, Origin},
    tls,
    trace::Trace,
};
use crate::ClientError;

const MAX_REDIRECTS: usize = 10;
/// The maximum number of servers whose connections are kept.
const MAX_ORIGINS: usize = 1000;

/// The cookies of all users.
pub(super) struct Jars {
    /// That of each user who has not been sent any.
    pub(super) initial: Jar,
    /// `None` if cookies only last for the redirects of one request.
    pub(super) by_user: Option<Mutex<HashMap<u32, Jar>>>,
    /// Whether nothing in the scenario asks for them, so that its author may not expect any.
    pub(super) are_implicit: bool,
    /// The hosts of the nodes. They are one service, so they share cookies.
    pub(super) nodes: Vec<String>,
}

impl Jars {
    fn with<T>(&self, client: u32, read: impl FnOnce(&Jar) -> T) -> T {
        let jars = self.by_user.as_ref().map(Mutex::lock);
        read(jars.as_ref().and_then(|jars| jars.get(&client)).unwrap_or(&self.initial))
    }

    /// The placeholder `cookies`.
    pub(super) fn values(&self, client: u32) -> Map<String, Value> {
        self.with(client, |jar| {
            jar.pairs(None).map(|(name, value)| (name.to_owned(), value.into())).collect()
        })
    }

    fn site<'a>(&'a self, origin: &'a Origin, message: &'a Message) -> Site<'a> {
        let host = match message.headers.get(HOST).and_then(|host| host.to_str().ok()) {
            Some(host) => host.rsplit_once(':').map_or(host, |(name, _)| name),
            None if self.nodes.contains(&origin.name) => &self.nodes[0],
            None => &origin.name,
        };
        Site { host, path: message.target.path(), has_tls: origin.has_tls() }
    }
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
    memory: Memory,
    secrets: Secrets,
    /// Whether the run has started the nodes. The name in `Host` then resolves to another copy of the system.
    is_private: bool,
    pub(super) jars: Jars,
}

impl Transport {
    pub(super) fn new(
        settings: HttpSettings,
        folder: PathBuf,
        dialer: Dialer,
        jars: Jars,
        secrets: Secrets,
        is_private: bool,
    ) -> Self {
        Self {
            settings,
            folder,
            dialer,
            tls: OnceLock::new(),
            origins: Mutex::default(),
            memory: Memory::new(BUDGET),
            secrets,
            is_private,
            jars,
        }
    }

    /// Drops the cookies and the connections of a user.
    pub(super) fn forget(&self, client: u32) {
        self.jars.by_user.iter().for_each(|jars| drop(jars.lock().insert(client, Jar::default())));
        self.origins.lock().values().for_each(|origin| origin.disconnect(client));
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

    /// Gives the address of `node` to a URL that it has built from the `Host` header of this message.
    pub(super) fn resolve_alias(&self, url: Url, node: &Origin, message: &Message) -> Url {
        let host = message.headers.get(HOST).and_then(|host| host.to_str().ok()).filter(|_| self.is_private);
        let resolved = host.and_then(|host| {
            let alias = Url::parse(&format!("{}://{host}", url.scheme())).ok()?;
            let own = Url::parse(&format!("{}{}", node.url(), &url[Position::BeforePath..])).ok()?;
            // nginx replaces the port by the one at which it listens.
            let has_port =
                [&alias, &own].iter().any(|one| one.port_or_known_default() == url.port_or_known_default());
            (has_port && url.host() == alias.host()).then_some(own)
        });
        resolved.unwrap_or(url)
    }

    /// The server of a URL, and its path and query.
    pub(super) fn locate(&self, url: &Url) -> Result<(Arc<Origin>, Uri), String> {
        if url.password().is_some() {
            return Err("it has a password; send that in the header Authorization".to_owned());
        }
        let address = url.host_str().zip(url.port_or_known_default());
        let (host, port) =
            address.filter(|_| matches!(url.scheme(), "http" | "https")).ok_or("it is not an HTTP URL")?;
        let origin = self.origin(format!("{host}:{port}"), url.scheme() == "https", None);
        let target = url[Position::BeforePath..Position::AfterQuery].parse::<Uri>();
        Ok((origin.map_err(|error| error.to_string())?, target.map_err(|error| error.to_string())?))
    }

    pub(super) async fn exchange(
        &self,
        origin: &Origin,
        message: &Message,
        keeps_body: bool,
        trace: &mut Trace,
    ) -> Result<Box<Reply>, String> {
        let reply = self.fetch(origin, message, keeps_body, None, trace).await?;
        if !message.follows_redirects || reply.location().is_none() {
            return Ok(reply);
        }
        // Boxed, so that other requests do not carry its size.
        Box::pin(self.follow(origin, message.clone(), keeps_body, reply, trace)).await
    }

    /// `redirected` has the cookies after the redirects so far.
    async fn fetch(
        &self,
        origin: &Origin,
        message: &Message,
        keeps_body: bool,
        redirected: Option<&Jar>,
        trace: &mut Trace,
    ) -> Result<Box<Reply>, String> {
        let site = || self.jars.site(origin, message);
        let written =
            || message.headers.get(COOKIE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let header = |jar: &Jar| {
            if jar.is_empty() { None } else { jar.header(site(), written(), redirected.is_some()) }
        };
        let cookie = match redirected {
            _ if !message.takes_cookies => None,
            Some(jar) => header(jar),
            None => self.jars.with(trace.client, header),
        };
        let cookie = cookie.and_then(|text| HeaderValue::try_from(text).ok());
        trace.has_cookies |= cookie.is_some() && redirected.is_none();
        let (response, connection) = origin.send(message, cookie.as_ref(), trace).await?;
        let reply = self.memory.receive(response, keeps_body, trace).await?;
        origin.release(trace.client, connection);
        if let Some(jars) = &self.jars.by_user
            && message.takes_cookies
            && reply.head.headers.contains_key(SET_COOKIE)
        {
            keep_cookies(
                jars.lock().entry(trace.client).or_insert_with(|| self.jars.initial.clone()),
                &reply,
                site(),
            );
        }
        Ok(reply)
    }

    async fn follow(
        &self,
        first: &Origin,
        mut message: Message,
        keeps_body: bool,
        mut reply: Box<Reply>,
        trace: &mut Trace,
    ) -> Result<Box<Reply>, String> {
        let mut url =
            Url::parse(&format!("{}{}", first.url(), message.target)).map_err(|error| error.to_string())?;
        let mut jar = self.jars.with(trace.client, Jar::clone);
        keep_cookies(&mut jar, &reply, self.jars.site(first, &message));
        for _ in 0..MAX_REDIRECTS {
            let Some(location) = reply.location() else { break };
            let invalid = |error: String| format!("cannot follow the redirect to {location}: {error}");
            let next = url.join(&location).map_err(|error| invalid(error.to_string()))?;
            let next = self.resolve_alias(next, first, &message);
            let (origin, target) = self.locate(&next).map_err(invalid)?;
            if next.origin() != url.origin() {
                let secret =
                    message.headers.keys().filter(|name| self.secrets.is_name(name.as_str())).cloned();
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
                message.body = Default::default();
                for name in [CONTENT_TYPE, CONTENT_LENGTH, CONTENT_ENCODING] {
                    message.headers.remove(name);
                }
            }
            if let Some(lines) = &mut trace.transcript {
                lines.extend([format!("← {status}"), format!("→ {} {location}", message.method)]);
            }
            message.target = target;
            url = next;
            // The next response may need its memory.
            drop(reply);
            reply = self.fetch(&origin, &message, keeps_body, Some(&jar), trace).await?;
            keep_cookies(&mut jar, &reply, self.jars.site(&origin, &message));
        }
        if reply.location().is_some() {
            return Err(format!("more than {MAX_REDIRECTS} redirects"));
        }
        reply.redirected = Some((url.into(), jar));
        Ok(reply)
    }
}

fn keep_cookies(jar: &mut Jar, reply: &Reply, site: Site) {
    for header in reply.head.headers.get_all(SET_COOKIE) {
        jar.set(&String::from_utf8_lossy(header.as_bytes()), site);
    }
}
