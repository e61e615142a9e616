//! Reads an HTTP Archive, and keeps the requests that a user's actions sent to the application. No I/O.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anyhow::Context as _;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;
use url::{Position, Url, form_urlencoded};

use super::words::{identifier, is_number, is_token, pattern};

const STATIC_TYPES: [&str; 8] = ["image", "font", "css", "script", "video", "audio", "wasm", "manifest"];
const STATIC_EXTENSIONS: &str = "css js mjs map png jpg jpeg gif svg webp avif ico woff woff2 ttf";

type Pairs = Vec<(String, String)>;

/// The requests to one server.
pub(super) struct Recording {
    pub(super) origin: String,
    pub(super) exchanges: Vec<Exchange>,
    pub(super) notes: Vec<String>,
}

/// A request, and the response at the end of its redirects.
pub(super) struct Exchange {
    pub(super) method: String,
    pub(super) url: Url,
    pub(super) headers: Pairs,
    pub(super) body: Body,
    /// Those that it sent.
    pub(super) cookies: Pairs,
    /// Those that it was given.
    pub(super) new_cookies: Pairs,
    pub(super) response: Response,
    /// The responses to the same request just before it, as in polling.
    pub(super) earlier: Vec<Response>,
}

pub(super) struct Response {
    pub(super) status: u64,
    /// Where redirects have led.
    pub(super) url: Option<Url>,
    pub(super) headers: Pairs,
    pub(super) text: String,
    /// Null unless the text is JSON.
    pub(super) json: Value,
    /// Whether the browser has not kept the body.
    is_missing: bool,
}

pub(super) enum Body {
    Text(String),
    Form { fields: Pairs, files: Pairs, is_multipart: bool },
}

impl Recording {
    pub(super) fn parse(bytes: &[u8]) -> anyhow::Result<Self> {
        anyhow::ensure!(
            !bytes.starts_with(b"PK") && !bytes.starts_with(b"\x1f\x8b"),
            "it is compressed; unpack it first"
        );
        let har: Value = serde_json::from_str(&mend(&veil_types::text::decode(bytes)?))
            .context("it is not a whole HAR file")?;
        let entries =
            har["log"]["entries"].as_array().context("it is not a HAR file: there is no log.entries")?;
        let mut entries = Vec::from_iter(entries.iter().enumerate());
        entries.sort_by_key(|(_, entry)| text(&entry["startedDateTime"]));
        let (mut left_out, mut all) = (BTreeMap::<String, u64>::new(), VecDeque::new());
        for (index, entry) in entries {
            let exchange = Exchange::read(entry)
                .with_context(|| format!("log.entries[{index}] lacks a method, a URL or a status"))?;
            match exchange.why_left_out(entry) {
                Some(why) => *left_out.entry(why.to_owned()).or_default() += 1,
                None => all.push_back(exchange),
            }
        }
        let origin = application(&all).context("it has no answered request, apart from static files")?;
        let mut exchanges = Vec::<Exchange>::new();
        while let Some(mut next) = all.pop_front() {
            if next.origin() != origin {
                *left_out.entry(format!("to {}", next.origin())).or_default() += 1;
                continue;
            }
            next.follow(&mut all);
            if let Some(mut last) = exchanges
                .pop_if(|last| !last.is_write() && (&last.method, &last.url) == (&next.method, &next.url))
            {
                last.earlier.push(last.response);
                next.earlier = last.earlier;
            }
            exchanges.push(next);
        }
        let left_out = Vec::from_iter(left_out.iter().map(|(why, count)| format!("{count} {why}")));
        let mut notes = Vec::from_iter(
            (!left_out.is_empty()).then(|| format!("requests left out: {}", left_out.join(", "))),
        );
        let missing = BTreeSet::from_iter(
            exchanges.iter().filter(|one| one.response.is_missing).map(|one| one.url.path()),
        );
        if !missing.is_empty() {
            notes.push(format!(
                "warning: the recording lacks the content of {}, so IDs and tokens from there stay as they were recorded",
                Vec::from_iter(missing).join(", ")
            ));
        }
        Ok(Self { origin, exchanges, notes })
    }
}

/// Replaces the halves of surrogate pairs, which browsers write for binary content.
fn mend(json: &str) -> std::borrow::Cow<'_, str> {
    let escapes = pattern(r"(?i)\\\\|\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)");
    match json.contains("\\ud") || json.contains("\\uD") {
        true => escapes.replace_all(json, |found: &regex_lite::Captures| {
            found.get(1).map_or(&found[0], |_| "\u{fffd}").to_owned()
        }),
        false => json.into(),
    }
}

/// Among the servers of the first request's site, the one with the most writes. An API may have a host of its own.
fn application(all: &VecDeque<Exchange>) -> Option<String> {
    let site = |one: &Exchange| {
        one.url
            .domain()
            .map(|name| {
                Vec::from_iter(name.rsplit('.').take(if name.contains(".co.") || name.contains(".com.") {
                    3
                } else {
                    2
                }))
                .join(".")
            })
            .filter(|name| name != "localhost")
    };
    let first = site(all.front()?);
    let mut counts = BTreeMap::<_, (u64, u64)>::new();
    for one in all.iter().filter(|one| site(one) == first) {
        let count = counts.entry(one.origin()).or_default();
        *count = (count.0 + u64::from(one.is_write()), count.1 + 1);
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(origin, _)| origin)
}

impl Exchange {
    fn read(entry: &Value) -> Option<Self> {
        let (request, response) = (&entry["request"], &entry["response"]);
        let (content, status) = (&response["content"], response["status"].as_f64()? as u64);
        let decoded = (content["encoding"] == "base64")
            .then(|| BASE64_STANDARD.decode(text(&content["text"])).ok())
            .flatten();
        let page = String::from_utf8_lossy(decoded.as_deref().unwrap_or(text(&content["text"]).as_bytes()))
            .into_owned();
        let (mut headers, got) = (pairs(&request["headers"]), pairs(&response["headers"]));
        if let (None, Some(kind)) =
            (header(&headers, "content-type"), request["postData"]["mimeType"].as_str())
        {
            headers.extend((!kind.is_empty()).then(|| ("Content-Type".to_owned(), kind.to_owned())));
        }
        let sent = header(&headers, "cookie")
            .unwrap_or_default()
            .split(';')
            .filter_map(|pair| pair.trim().split_once('='));
        let sent = sent.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let set = got
            .iter()
            .filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie"))
            .flat_map(|(_, all)| all.lines());
        let set = set
            .filter_map(|line| line.split(';').next()?.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut url = Url::parse(request["url"].as_str()?).ok()?;
        url.set_fragment(None);
        Some(Self {
            method: request["method"].as_str()?.to_ascii_uppercase(),
            url,
            body: Body::read(&request["postData"], header(&headers, "content-type").unwrap_or_default()),
            cookies: sent.chain(pairs(&request["cookies"])).collect(),
            new_cookies: set.chain(pairs(&response["cookies"])).collect(),
            headers,
            response: Response {
                status,
                url: None,
                is_missing: page.is_empty()
                    && content["size"] != 0
                    && status < 204
                    && header(&got, "content-length") != Some("0"),
                headers: got,
                json: serde_json::from_str(&page).unwrap_or_default(),
                text: page,
            },
            earlier: Vec::new(),
        })
    }

    fn why_left_out(&self, entry: &Value) -> Option<&'static str> {
        let kind = [text(&entry["_resourceType"]), text(&entry["response"]["content"]["mimeType"])].join(" ");
        let extension = self.url.path().rsplit_once('.').map_or("", |(_, extension)| extension);
        let is_page = self.response.status == 200 && kind.contains("html");
        let is_static = STATIC_TYPES.iter().any(|one| kind.contains(one))
            || (!is_page && STATIC_EXTENSIONS.split(' ').any(|one| one == extension));
        [
            (kind.contains("event") || self.response.status == 101, "for WebSockets or event streams"),
            (!self.url.scheme().starts_with("http") || (is_static && !self.is_write()), "for static files"),
            (self.method == "OPTIONS", "preflights"),
            (kind.starts_with("ping "), "beacons"),
            (self.response.status == 0, "without a response"),
        ]
        .into_iter()
        .find_map(|(applies, why)| applies.then_some(why))
    }

    /// Takes the response from the requests that its redirects caused, unless those leave the server.
    fn follow(&mut self, later: &mut VecDeque<Self>) {
        while let Some(target) = self.location().filter(|target| target.origin() == self.url.origin())
            && let Some(index) =
                later.iter().position(|one| one.url.as_str() == &target[..Position::AfterQuery])
            && let Some(next) = later.remove(index)
        {
            self.new_cookies.extend(next.new_cookies);
            self.response = Response { url: Some(next.url), ..next.response };
        }
    }

    fn location(&self) -> Option<Url> {
        let Response { status, url, headers, .. } = &self.response;
        url.as_ref()
            .unwrap_or(&self.url)
            .join(header(headers, "location").filter(|_| status / 100 == 3)?)
            .ok()
    }

    fn origin(&self) -> String {
        self.url.origin().ascii_serialization()
    }

    /// `order` for `/api/orders/7`.
    pub(super) fn resource(&self) -> String {
        let name = self.url.path().rsplit('/').find(|part| {
            !matches!(*part, "" | "add" | "new" | "create") && !is_number(part) && !is_token(part)
        });
        identifier(name.unwrap_or_default()).trim_end_matches('s').to_owned()
    }

    pub(super) fn is_write(&self) -> bool {
        !matches!(&*self.method, "GET" | "HEAD")
    }
}

impl Body {
    /// The text counts if there is one, since browsers differ in whether they decode `params`.
    fn read(data: &Value, kind: &str) -> Self {
        let (raw, is_multipart) = (text(&data["text"]), kind.starts_with("multipart/form-data"));
        if !is_multipart && (!kind.contains("x-www-form-urlencoded") || raw.starts_with(['{', '['])) {
            return Self::Text(raw.to_owned());
        }
        let (mut fields, mut files) = (Pairs::new(), Pairs::new());
        let mut add = |name: &str, value: &str, file: Option<&str>| match file {
            Some("") => {}
            Some(file) => files.push((name.to_owned(), file.to_owned())),
            None => fields.push((name.to_owned(), value.to_owned())),
        };
        match raw.lines().find(|line| !line.is_empty()) {
            None => list(&data["params"])
                .for_each(|one| add(text(&one["name"]), text(&one["value"]), one["fileName"].as_str())),
            Some(boundary) if is_multipart => {
                for (head, value) in raw.split(boundary).filter_map(|part| part.split_once("\r\n\r\n")) {
                    let parameter = |name: &str| head.split_once(name)?.1.split('"').next();
                    add(
                        parameter(" name=\"").unwrap_or_default(),
                        value.strip_suffix("\r\n").unwrap_or(value),
                        parameter(" filename=\""),
                    );
                }
            }
            Some(_) => {
                form_urlencoded::parse(raw.as_bytes()).for_each(|(name, value)| add(&name, &value, None));
            }
        }
        Self::Form { fields, files, is_multipart }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn pairs(value: &Value) -> Pairs {
    list(value).map(|one| (text(&one["name"]).to_owned(), text(&one["value"]).to_owned())).collect()
}

pub(super) fn header<'a>(headers: &'a Pairs, name: &str) -> Option<&'a str> {
    headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}
