//! Prepares the templates of a scenario: what each request needs, and which requests precede the load. No I/O.

use std::{collections::BTreeMap, io::Write as _};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use hyper::{
    HeaderMap, Method,
    header::{
        ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue,
        USER_AGENT,
    },
};
use loadgen_scenario::custom::{Client, Request, Template};
use serde_json::Value;

use super::{Error, origin::Message, transport::ENCODINGS};

/// A request with the headers that all share.
pub(super) struct Plan {
    pub(super) request: Request,
    /// The content of its `body_file`.
    pub(super) file: Option<Bytes>,
    /// Whether it, or a rule for its response, uses a saved value.
    pub(super) needs_session: bool,
    asks_for_compression: bool,
}

/// The plans by name, and the requests that each client sends first, in their order.
pub(super) fn plans(
    client: &Client,
    requests: &BTreeMap<&'static str, Request>,
) -> (BTreeMap<&'static str, Plan>, Vec<&'static str>) {
    let shared = &client.http.headers;
    let saved: Vec<&str> = requests.values().flat_map(saved_by).collect();
    let logins = logins(client, requests, &saved);
    let plan = |(name, request): (&&'static str, &Request)| {
        // A login cannot have a header with the token that it is about to get.
        let earlier =
            logins.iter().take_while(|login| *login != name).flat_map(|login| saved_by(&requests[login]));
        let known: Vec<&str> = earlier.collect();
        let applies = |(header, value): &&(String, Template)| {
            let is_known =
                !logins.contains(name) || saved.iter().all(|one| !value.uses(one) || known.contains(one));
            is_known && !request.headers.iter().any(|(own, _)| own.eq_ignore_ascii_case(header))
        };
        let mut request = request.clone();
        request.headers.extend(shared.iter().filter(applies).cloned());
        let needs_session = saved.iter().any(|value| uses(&request, value));
        (*name, Plan { request, file: None, needs_session, asks_for_compression: client.http.compressed })
    };
    (requests.iter().map(plan).collect(), logins)
}

fn saved_by(request: &Request) -> impl Iterator<Item = &str> {
    request.save.iter().map(|(name, _)| name.as_str())
}

/// Whether a request, or a rule for its response, uses this placeholder.
pub(super) fn uses(request: &Request, placeholder: &str) -> bool {
    request.templates().chain(request.expressions()).any(|template| template.uses(placeholder))
}

/// Chooses requests that together save every value that is used, each after those whose values it uses.
fn logins(client: &Client, requests: &BTreeMap<&'static str, Request>, saved: &[&str]) -> Vec<&'static str> {
    let is_shared = |value: &str| client.http.headers.iter().any(|(_, header)| header.uses(value));
    let is_used = |value: &&str| is_shared(value) || requests.values().any(|request| uses(request, value));
    let mut missing: Vec<&str> = saved.iter().copied().filter(is_used).collect();
    let mut logins = Vec::new();
    loop {
        // An operation of a checked workload must not be sent without being recorded.
        let candidates = requests.iter().filter(|(name, request)| {
            !client.is_standard(name)
                && saved_by(request).any(|value| missing.contains(&value))
                && !missing.iter().any(|value| uses(request, value))
        });
        let next = candidates.min_by_key(|(_, request)| !saved_by(request).any(is_shared));
        let Some((name, request)) = next else { return logins };
        missing.retain(|value| !saved_by(request).any(|own| own == *value));
        logins.push(*name);
    }
}

impl Plan {
    /// Fills in the request. `prefix` precedes its path.
    pub(super) fn render(
        &self,
        prefix: &str,
        contexts: &[&Value],
        random: &mut u64,
    ) -> Result<Message, Error> {
        let request = &self.request;
        let target = format!("{prefix}{}", request.path.render_in(contexts, random)?);
        let mut body = match (&request.body, &self.file) {
            (Some(body), _) => body.render_in(contexts, random)?.into(),
            (None, file) => file.clone().unwrap_or_default(),
        };
        let mut headers = HeaderMap::with_capacity(request.headers.len() + 6);
        for (name, value) in &request.headers {
            let value = HeaderValue::from_bytes(value.render_in(contexts, random)?.trim().as_bytes());
            headers.insert(
                HeaderName::try_from(name)?,
                value.map_err(|_| format!("the header {name} has a line break"))?,
            );
        }
        let is_json = matches!(body.trim_ascii_start().first(), Some(b'{' | b'['));
        let defaults = [
            (USER_AGENT, Some(concat!("veil/", env!("CARGO_PKG_VERSION")))),
            (ACCEPT, Some("*/*")),
            (ACCEPT_ENCODING, self.asks_for_compression.then_some(ENCODINGS)),
            (CONTENT_TYPE, is_json.then_some("application/json")),
            (CONTENT_ENCODING, request.gzip.then_some("gzip")),
        ];
        for (name, value) in defaults.into_iter().filter_map(|(name, value)| Some((name, value?))) {
            headers.entry(name).or_insert(HeaderValue::from_static(value));
        }
        if request.gzip {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&body)?;
            body = encoder.finish()?.into();
        }
        let method = Method::from_bytes(request.method.as_bytes())?;
        // Some servers refuse these methods without a length.
        if !body.is_empty() || [Method::POST, Method::PUT, Method::PATCH].contains(&method) {
            headers.insert(CONTENT_LENGTH, body.len().into());
        }
        Ok(Message { method, target: target.try_into()?, headers, body })
    }
}
