//! Reads an HTTP Archive one entry at a time, and tells which of its servers is the application.

use std::{
    borrow::Cow,
    cmp::Reverse,
    collections::{BTreeMap, HashMap, HashSet},
    sync::LazyLock,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use regex_lite::Regex;
use serde::Deserialize;
use serde_json::{Value, value::RawValue};
use url::Url;

use crate::recording::{
    HarError,
    body::{Body, is_binary, list, text},
    exchange::{Call, Exchange, Response, header},
    words::{Pairs, is_among, is_id, listed, mentions, pattern},
};

const STATIC_TYPES: &str = "image font css script video audio wasm manifest";
const STATIC_EXTENSIONS: &str = "css js mjs map png jpg jpeg gif svg webp avif ico woff woff2 ttf";
/// Further requests are only counted, so that tiny entries cannot fill the memory.
const MAX_EXCHANGES: usize = 200_000;
/// A longer response is more than an acknowledgement, bytes.
const MAX_ACKNOWLEDGEMENT: usize = 80;
const TELEMETRY_HOSTS: &str =
    "telemetry analytics metrics logs collector tracking rum sentry stats otel ingest beacon";

#[derive(Deserialize)]
#[serde(expecting = "an object with log.entries")]
struct File<'a> {
    #[serde(borrow)]
    log: Log<'a>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with entries")]
struct Log<'a> {
    #[serde(borrow)]
    entries: Vec<&'a RawValue>,
}

/// Browsers disagree on what is within these.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    request: Value,
    response: Value,
    #[serde(rename = "startedDateTime")]
    started: Value,
    #[serde(rename = "_resourceType")]
    resource_type: Value,
}

const NO_RESPONSE: &str = "without a response";

/// The requests that could be a user's actions, in their order.
pub(crate) struct Archive {
    pub(crate) exchanges: Vec<Exchange>,
    /// How many others there are, by the reason.
    pub(crate) left_out: BTreeMap<String, usize>,
    /// The origin and the request line of those whose bodies may differ from what was sent.
    pub(crate) changed: Vec<(String, String)>,
}

impl Archive {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, HarError> {
        if bytes.starts_with(b"PK") || bytes.starts_with(b"\x1f\x8b") {
            return Err(HarError::Compressed);
        }
        let json = veil_types::text::decode(bytes)?;
        let file: File = serde_json::from_str(&json).map_err(HarError::Malformed)?;
        let (mut left_out, mut changed, mut timed) = (BTreeMap::new(), Vec::new(), Vec::new());
        for raw in file.log.entries {
            let parsed = serde_json::from_str(raw.get()).or_else(|_| serde_json::from_str(&mend(raw.get())));
            let mut entry: Entry = parsed.unwrap_or_default();
            match read(&mut entry) {
                Ok(_) if timed.len() == MAX_EXCHANGES => {
                    *left_out.entry("at the end".to_owned()).or_default() += 1;
                }
                Ok((exchange, has_changed)) => {
                    let line = || format!("{} {}", exchange.method, exchange.route());
                    changed.extend(has_changed.then(|| (exchange.origin(), line())));
                    timed.push((text(&entry.started).to_owned(), exchange));
                }
                // A browser has no response for a write that was under way when the page was left.
                Err(NO_RESPONSE) if let Some(write) = write_of(&entry) => {
                    *left_out.entry(format!("{NO_RESPONSE} ({write}; record it again)")).or_default() += 1;
                }
                Err(why) => match left_out.get_mut(why) {
                    Some(count) => *count += 1,
                    None => _ = left_out.insert(why.to_owned(), 1),
                },
            }
        }
        timed.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(Self { exchanges: timed.into_iter().map(|(_, one)| one).collect(), left_out, changed })
    }

    /// The origin that the user has named, with or without its scheme and port, or else the application's.
    pub(crate) fn choose(&self, wanted: Option<&str>) -> Result<String, HarError> {
        let origins = self.origins();
        let Some(best) = origins.first() else {
            return Err(HarError::Empty(
                self.describe_left_out().map(|all| format!("; {all}")).unwrap_or_default(),
            ));
        };
        let Some(wanted) = wanted.map(str::trim) else { return Ok(best.clone()) };
        let is_wanted = |origin: &&String| {
            let Ok(own) = Url::parse(origin) else { return false };
            let whole =
                if wanted.contains("://") { wanted.into() } else { format!("{}://{wanted}", own.scheme()) };
            Url::parse(&whole).is_ok_and(|url| url.origin() == own.origin())
                || own.host_str().is_some_and(|host| host.eq_ignore_ascii_case(wanted))
        };
        let found = origins.iter().find(is_wanted).cloned();
        found.ok_or_else(|| HarError::NoSuchServer { wanted: wanted.to_owned(), servers: listed(&origins) })
    }

    /// Its servers, the likeliest application first.
    ///
    /// An application has many different requests that get something back. Telemetry has many requests too, but all alike, and
    /// only acknowledged. An API may have a host of its own, but one of a site without pages has to be sent credentials.
    pub(crate) fn origins(&self) -> Vec<String> {
        let sites = HashSet::<String>::from_iter(self.exchanges.iter().filter(|one| is_page(one)).map(site));
        // By origin: the weight of its different requests, their number, and the position of the first.
        let (mut scores, mut seen) =
            (HashMap::<String, (usize, usize, Reverse<usize>)>::new(), HashSet::new());
        for (position, one) in self.exchanges.iter().enumerate() {
            let score = scores.entry(one.origin()).or_insert((0, 0, Reverse(position)));
            let is_own = sites.is_empty()
                || sites.contains(&site(one))
                || header(&one.headers, "authorization").is_some();
            let weight = match () {
                () if !is_own || is_telemetry(one) => 0,
                // The page of a single-page application only loads its scripts.
                () if is_page(one) && !one.is_write() => 1,
                () => 2,
            };
            if seen.insert((one.origin(), &one.method, one.route(), weight)) {
                *score = (score.0 + weight, score.1 + 1, score.2);
            }
        }
        let mut origins = Vec::from_iter(scores);
        origins.sort_by_key(|(_, score)| Reverse(*score));
        origins.into_iter().map(|(origin, _)| origin).collect()
    }

    pub(crate) fn describe_left_out(&self) -> Option<String> {
        let reasons = self.left_out.iter().map(|(why, count)| format!("{count} {why}"));
        (!self.left_out.is_empty()).then(|| format!("requests left out: {}", listed(reasons)))
    }
}

/// Whether a request only gets an acknowledgement, or goes to a host that is named for such requests.
fn is_telemetry(one: &Exchange) -> bool {
    let Response { status, text, is_missing, .. } = &one.response;
    let json = (text.len() <= MAX_ACKNOWLEDGEMENT).then(|| one.response.json());
    let is_content = |(key, value): (&String, &Value)| is_id(key) || value.is_object() || value.is_array();
    let is_acknowledged = match json {
        Some(Value::Object(fields)) => one.method == "POST" && !fields.iter().any(is_content),
        Some(Value::Null) => {
            matches!(&*one.method, "GET" | "POST") && !is_page(one) && !is_missing && status / 100 == 2
        }
        _ => false,
    };
    is_acknowledged
        || one
            .url
            .domain()
            .and_then(|name| name.split(['.', '-']).next())
            .is_some_and(|word| is_among(TELEMETRY_HOSTS, word))
}

fn is_page(one: &Exchange) -> bool {
    let accepts = header(&one.headers, "accept").is_some_and(|kinds| kinds.starts_with("text/html"));
    one.response.status == 200 && (accepts || one.response.page().is_some())
}

/// `shop.example` for `api.shop.example`. Empty for this machine and for addresses.
fn site(one: &Exchange) -> String {
    let name = one.url.domain().filter(|name| *name != "localhost").unwrap_or_default();
    let labels = if name.contains(".co.") || name.contains(".com.") { 3 } else { 2 };
    Vec::from_iter(name.rsplit('.').take(labels)).join(".")
}

/// Replaces the halves of surrogate pairs, which browsers write for binary content.
fn mend(json: &str) -> Cow<'_, str> {
    static ESCAPES: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"(?i)\\\\|\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)"));
    ESCAPES.replace_all(json, |found: &regex_lite::Captures| {
        found.get(1).map_or(&found[0], |_| "\u{fffd}").to_owned()
    })
}

/// The method of a request that writes, and the start of its path. The rest may be a token.
fn write_of(Entry { request, .. }: &Entry) -> Option<String> {
    let method = request["method"].as_str().filter(|method| is_among("POST PUT PATCH DELETE", method))?;
    let url = Url::parse(request["url"].as_str()?).ok()?;
    let words = url.path_segments()?.take_while(|part| !part.contains(|c: char| c.is_ascii_digit()));
    Some(format!("{method} /{}", Vec::from_iter(words.take(2)).join("/")))
}

/// An exchange, and whether its body may differ from what was sent. The error says why it is left out.
fn read(entry: &mut Entry) -> Result<(Exchange, bool), &'static str> {
    let Entry { request, response, resource_type, .. } = entry;
    let method = request["method"]
        .as_str()
        .filter(|method| !method.is_empty() && method.chars().all(|c| c.is_ascii_alphabetic() || c == '-'));
    let url = request["url"].as_str().and_then(|url| Url::parse(url).ok());
    let (method, mut url) =
        method.map(str::to_ascii_uppercase).zip(url).ok_or("without a method or a URL")?;
    url.set_fragment(None);
    let status = response["status"].as_f64().or_else(|| text(&response["status"]).parse().ok());
    let status = status.unwrap_or_default() as u16;
    let (resource_type, kind) = (text(resource_type), text(&response["content"]["mimeType"]));
    let extension = url.path().rsplit_once('.').map_or("", |(_, extension)| extension);
    let is_static = (mentions(&format!("{resource_type} {kind}"), STATIC_TYPES) && !kind.contains("json"))
        || resource_type == "manifest"
        || (!(status == 200 && kind.contains("html")) && is_among(STATIC_EXTENSIONS, extension));
    let is_stream =
        matches!(resource_type, "eventsource" | "websocket") || kind.starts_with("text/event-stream");
    let reasons = [
        (is_stream || status == 101, "for WebSockets or event streams"),
        (
            !url.scheme().starts_with("http") || (is_static && matches!(&*method, "GET" | "HEAD")),
            "for static files",
        ),
        (matches!(&*method, "OPTIONS" | "CONNECT"), "preflights"),
        (matches!(resource_type, "ping" | "beacon"), "beacons"),
        (!(100..600).contains(&status), NO_RESPONSE),
    ];
    if let Some((_, why)) = reasons.into_iter().find(|(applies, _)| *applies) {
        return Err(why);
    }

    let (mut headers, got) = (pairs(&request["headers"]), pairs(&response["headers"]));
    let data = &request["postData"];
    if header(&headers, "content-type").is_none() && !text(&data["mimeType"]).is_empty() {
        headers.push(("Content-Type".to_owned(), text(&data["mimeType"]).to_owned()));
    }
    let length = header(&headers, "content-length").and_then(|length| length.trim().parse().ok());
    let (recorded, size) = (text(&data["text"]), request["bodySize"].as_u64().map(|size| size as usize));
    // Some browsers count the characters of a text here, and some write 0 for what they have not kept.
    let size = size.filter(|size| {
        *size > 0 && (recorded.is_empty() || (is_binary(recorded) && *size == recorded.chars().count()))
    });
    let has_none = recorded.is_empty() && matches!(&*method, "GET" | "HEAD" | "DELETE");
    let length = length.or(size).or(has_none.then_some(0));
    let (body, has_changed) =
        Body::read(data, header(&headers, "content-type").map_or("", |kind| kind), length);

    let cookie =
        |pair: &str| pair.trim().split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
    let sent = header(&headers, "cookie").into_iter().flat_map(|all| all.split(';')).filter_map(cookie);
    let cookies = sent.chain(pairs(&request["cookies"])).collect();
    let set = got.iter().filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie"));
    let set = set.flat_map(|(_, all)| all.lines()).filter_map(|line| cookie(line.split(';').next()?));
    let new_cookies = set.chain(pairs(&response["cookies"])).collect();

    let recorded = match response.pointer_mut("/content/text").map(Value::take) {
        Some(Value::String(recorded)) => recorded,
        _ => String::new(),
    };
    let content = &response["content"];
    let text = match (content["encoding"] == "base64").then(|| BASE64_STANDARD.decode(&recorded)) {
        // Nothing is taken from a download.
        Some(Ok(bytes)) if bytes.contains(&0) => "\u{fffd}".to_owned(),
        Some(Ok(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        _ => recorded,
    };
    let is_missing = text.is_empty()
        && content["size"] != 0
        && (status < 204 && method != "HEAD")
        && header(&got, "content-length").is_none_or(|length| length != "0");
    let response = Response { status, url: None, headers: got, text, is_missing };
    let call = Call::of(&body);
    Ok((
        Exchange { method, url, headers, body, call, cookies, new_cookies, response, earlier: Vec::new() },
        has_changed,
    ))
}

fn pairs(value: &Value) -> Pairs {
    list(value).map(|one| (text(&one["name"]).to_owned(), text(&one["value"]).to_owned())).collect()
}
