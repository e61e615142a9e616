//! Prepares the templates of a scenario: what each request needs, and which requests precede the load. No I/O.

use std::{collections::BTreeMap, io::Write as _};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use hyper::{
    HeaderMap, Method, Uri,
    header::{
        ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue,
        USER_AGENT,
    },
};
use loadgen_scenario::{
    client::{Client, Request},
    secrets::Secrets,
    template::Template,
};
use serde_json::Value;

use super::{Error, body::ENCODINGS, form, origin::Message, payload::Payload};

/// A request with the headers that all share.
pub(super) struct Plan {
    pub(super) request: Request,
    /// The content of its `body_file`, or of each upload.
    pub(super) files: Vec<Bytes>,
    /// Whether its user must have logged in.
    pub(super) needs_login: bool,
    /// Whether what is sent has a value that was saved, or that a flow provides.
    pub(super) sends_saved: bool,
    /// Whether what is sent has the placeholder `cookies`.
    pub(super) sends_cookies: bool,
    /// Whether it, or a rule for its response, uses a saved value.
    pub(super) uses_saved: bool,
    /// The saved value that is its URL, or begins that.
    pub(super) link: Option<String>,
    /// The shared headers that no other host gets.
    pub(super) private_headers: Vec<String>,
    /// Those that are left out until the user has their value.
    optional_headers: Vec<String>,
    asks_for_compression: bool,
}

/// The plans by name, and the requests that each client sends first, in their order.
pub(super) fn plans(
    secrets: &Secrets,
    client: &Client,
    requests: &BTreeMap<&'static str, Request>,
) -> (BTreeMap<&'static str, Plan>, Vec<&'static str>) {
    let of_flows = client.flows.values().flat_map(|flow| &flow.values).map(|(name, _)| name.as_str());
    let mut saved: Vec<&str> = requests.values().flat_map(Request::saved).chain(of_flows).collect();
    saved.sort_unstable();
    saved.dedup();
    let logins = logins(client, requests, &saved);
    let once = client.flows.values().find(|flow| flow.is_once);
    let plan = |(name, request): (&&'static str, &Request)| {
        // A login cannot have a header with the token that it is about to get.
        let earlier =
            logins.iter().take_while(|login| *login != name).flat_map(|login| requests[login].saved());
        let initial = once.iter().flat_map(|flow| &flow.values).map(|(name, _)| name.as_str());
        let known: Vec<&str> = earlier.chain(initial).collect();
        let is_known = |value: &str| known.contains(&value) || !logins.contains(name);
        let applies = |(header, value): &&(String, Template)| {
            let mut own = request.headers.iter().map(|(own, _)| own).chain(&request.omitted_headers);
            saved.iter().all(|one| !value.uses(one) || is_known(one))
                && !own.any(|own| own.eq_ignore_ascii_case(header))
        };
        let shared = Vec::from_iter(client.http.headers.iter().filter(applies).cloned());
        let names = shared.iter().map(|(name, _)| name.to_ascii_lowercase());
        let private_headers = names.filter(|name| secrets.is_name(name) || name == "host").collect();
        let comes_later = |value: &Template| {
            value.uses("cookies")
                || saved.iter().any(|one| value.uses(one) && precedes(client, requests, name, one))
        };
        let optional_headers =
            shared.iter().filter(|(_, value)| comes_later(value)).map(|(name, _)| name.clone()).collect();
        let mut request = request.clone();
        request.headers.extend(shared);
        let sends = |value: &str| request.templates().any(|template| template.uses(value));
        let uses_saved = saved.iter().any(|value| uses(&request, value));
        let is_of_the_run = matches!(*name, "setup" | "status") && request.weight.is_none();
        let plan = Plan {
            files: Vec::new(),
            needs_login: !logins.is_empty() && (uses_saved || (once.is_some() && !is_of_the_run)),
            sends_saved: saved.iter().copied().any(sends),
            sends_cookies: sends("cookies") && !saved.contains(&"cookies"),
            uses_saved,
            link: first_placeholder(&request.path).filter(|name| saved.contains(name)).map(str::to_owned),
            private_headers,
            optional_headers,
            asks_for_compression: client.http.compressed,
            request,
        };
        (*name, plan)
    };
    (requests.iter().map(plan).collect(), logins)
}

/// The first name in the placeholder with which a template begins.
fn first_placeholder(template: &Template) -> Option<&str> {
    let mut words = template.source().strip_prefix("{{")?.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.find(|word| *word != "random" && template.uses(word))
}

/// Whether a flow sends a request before it has saved a value.
fn precedes(client: &Client, requests: &BTreeMap<&'static str, Request>, name: &str, value: &str) -> bool {
    client.flows.values().any(|flow| {
        let without = if flow.is_new_visitor { usize::MAX } else { 0 };
        flow.requests().take(flow.provides_from(value, requests).unwrap_or(without)).any(|step| step == name)
    })
}

/// Whether a request, or a rule for its response, uses this placeholder.
pub(super) fn uses(request: &Request, placeholder: &str) -> bool {
    // In `save.url = "url"`, it is that of the response.
    let is_own =
        |template: &&Template| request.save.iter().any(|(name, own)| name == placeholder && own == *template);
    let is_of_response = matches!(placeholder, "url" | "text" | "cookies");
    let expressions = request.expressions().filter(|template| !is_of_response || !is_own(template));
    request.templates().chain(expressions).any(|template| template.uses(placeholder))
}

/// The steps of the flow with `once`, and requests that together save every other value that is needed, each after those
/// whose values it uses.
fn logins(client: &Client, requests: &BTreeMap<&'static str, Request>, saved: &[&str]) -> Vec<&'static str> {
    let is_shared = |value: &str| client.http.headers.iter().any(|(_, header)| header.uses(value));
    let flows = || client.flows.values();
    let is_needed = |value: &&str| {
        let mut alone = requests
            .iter()
            .filter(|(name, request)| request.weight != Some(0) || !flows().any(|flow| flow.has(name)));
        alone.any(|(_, request)| is_shared(value) || uses(request, value))
            || flows().any(|flow| {
                let from = flow.provides_from(value, requests);
                (from.is_none() && is_shared(value))
                    || flow
                        .requests()
                        .take(from.unwrap_or(usize::MAX))
                        .any(|name| uses(&requests[name], value))
                    || flow.values.iter().any(|(_, template)| template.uses(value))
            })
    };
    let mut missing: Vec<&str> = saved.iter().copied().filter(is_needed).collect();
    let once = flows().find(|flow| flow.is_once);
    missing.retain(|value| once.is_none_or(|flow| flow.provides_from(value, requests).is_none()));
    let mut logins = Vec::from_iter(once.iter().flat_map(|flow| flow.requests()));
    loop {
        // An operation of a checked workload must not be sent without being recorded.
        let candidates = requests.iter().filter(|(name, request)| {
            !client.is_standard(name)
                && request.saved().any(|value| missing.contains(&value))
                && !missing.iter().any(|value| uses(request, value))
        });
        let next = candidates.min_by_key(|(_, request)| !request.saved().any(is_shared));
        let Some((name, request)) = next else { return logins };
        missing.retain(|value| !request.saved().any(|own| own == *value));
        logins.push(*name);
    }
}

impl Plan {
    /// Fills in the request. `prefix` precedes its path. One with a URL or a link gets no target, and comes with
    /// that text.
    pub(super) fn render(
        &self,
        prefix: &str,
        contexts: &[&Value],
        random: &mut u64,
    ) -> Result<(Message, Option<String>), Error> {
        let request = &self.request;
        let path = request.path.render_in(contexts, random)?;
        let (target, link) = match request.path.source().starts_with('/') {
            true => (format!("{prefix}{path}").try_into()?, None),
            false => (Uri::default(), Some(path)),
        };
        let (form_type, mut body) = match (&request.body, &request.form) {
            (Some(body), _) => (None, Payload::from_iter([body.render_in(contexts, random)?])),
            (_, Some(form)) => {
                let (kind, body) =
                    form::encode(form, &self.files, *random, |value| value.render_in(contexts, random))?;
                (Some(kind), body)
            }
            (None, None) => (None, self.files.iter().take(1).cloned().collect()),
        };
        let mut headers = HeaderMap::with_capacity(request.headers.len() + 6);
        for (name, value) in &request.headers {
            let value = match value.render_in(contexts, random) {
                Err(error) if error.is_undefined() && self.optional_headers.contains(name) => continue,
                rendered => HeaderValue::from_bytes(rendered?.trim().as_bytes()),
            };
            headers.insert(
                HeaderName::try_from(name)?,
                value.map_err(|_| format!("the header {name} has a line break"))?,
            );
        }
        if let Some(kind) = form_type.filter(|kind| kind.starts_with("multipart") || !self.has_form_type()) {
            headers.insert(CONTENT_TYPE, kind.try_into()?);
        }
        let is_json = matches!(body.start().trim_ascii_start().first(), Some(b'{' | b'['));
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
            body.parts().iter().try_for_each(|part| encoder.write_all(part))?;
            body = Payload::from_iter([encoder.finish()?]);
        }
        let method = Method::from_bytes(request.method.as_bytes())?;
        // Some servers refuse these methods without a length.
        if !body.parts().is_empty() || [Method::POST, Method::PUT, Method::PATCH].contains(&method) {
            headers.insert(CONTENT_LENGTH, body.len().into());
        }
        for name in &request.omitted_headers {
            headers.remove(name);
        }
        let takes_cookies = request.omitted_headers.iter().all(|name| name != "cookie");
        Ok((
            Message { method, target, headers, body, follows_redirects: request.redirects, takes_cookies },
            link,
        ))
    }

    /// Whether an earlier response may be why it cannot be filled in, as with an empty list or a missing cookie.
    pub(super) fn blames_service(&self, error: &Error) -> bool {
        (self.sends_saved || self.sends_cookies) && !super::is_mistake(error)
    }

    /// Whether the scenario spells out the type of its form, as with a charset.
    fn has_form_type(&self) -> bool {
        self.request.headers.iter().any(|(name, value)| {
            name.eq_ignore_ascii_case("content-type") && value.source().contains("x-www-form-urlencoded")
        })
    }
}
