//! Goes through the values that a request sends, and makes templates in which some of them are placeholders.

use std::{ops::Range, sync::LazyLock};

use loadgen_scenario::template::Template;
use percent_encoding::percent_decode_str;
use regex_lite::Regex;
use serde::de::IgnoredAny;
use url::form_urlencoded;

use crate::recording::{
    body::{Body, is_interleaved},
    exchange::{Exchange, header},
    words::{Pairs, identifier, is_id, is_number, is_token, mentions, pattern},
};

/// The beginnings of the headers that a browser adds, or that belong to one connection, cache or trace.
const OF_THE_BROWSER: &str = ": accept- baggage cache-control connection content-length cookie dnt host if-modified if-none \
    keep-alive origin pragma priority proxy- referer sec- sentry- trace transfer-encoding upgrade user-agent";
/// The length from which a token is recognised within a text.
const MIN_EMBEDDED: usize = 16;

/// Where a request has a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Segment,
    Query,
    Header,
    Body,
    /// It is a part of a longer value, and has no name of its own.
    Within,
}

/// A value that a request sends.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Sent {
    /// Its field or header; in a path, the segment before it.
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) place: Place,
}

impl Sent {
    pub(crate) fn is_segment(&self) -> bool {
        self.place == Place::Segment
    }

    /// Whether it may differ from run to run.
    pub(crate) fn may_vary(&self) -> bool {
        let is_long_number = self.value.len() > 3 && is_number(&self.value);
        let is_nonce = self.value.len() > 5 && mentions(&self.name, "nonce csrf xsrf token");
        self.is_segment()
            || self.is_unique()
            || is_long_number
            || is_nonce
            || (is_id(&self.name) && self.value != "0")
    }

    /// Whether an equal text in a response is this value, wherever it stands.
    pub(crate) fn is_unique(&self) -> bool {
        is_token(&self.value) || (self.value.contains('/') && self.value.split('/').any(is_number))
    }

    /// What it identifies.
    pub(crate) fn subject(&self) -> String {
        subject(&self.name)
    }
}

/// `order` for `orders` and for `order_id`.
pub(crate) fn subject(name: &str) -> String {
    identifier(name).trim_end_matches('s').trim_end_matches("_id").to_owned()
}

/// Decides what becomes of the parts of a request.
pub(crate) trait Filler {
    /// The expression that replaces a value, if one does.
    fn expression(&mut self, sent: Sent) -> Option<String>;
    /// The template for a text that stays.
    fn literal(&mut self, text: &str) -> String;
}

/// The templates of a request.
#[derive(Default, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Templates {
    pub(crate) path: String,
    /// With its question mark.
    pub(crate) query: String,
    pub(crate) headers: Pairs,
    pub(crate) body: String,
    pub(crate) fields: Pairs,
}

/// Only collects.
impl Filler for Vec<Sent> {
    fn expression(&mut self, sent: Sent) -> Option<String> {
        self.push(sent);
        None
    }

    fn literal(&mut self, _: &str) -> String {
        String::new()
    }
}

/// All that a request sends, apart from files and what the browser adds.
pub(crate) fn values(exchange: &Exchange) -> Vec<Sent> {
    let mut all = Vec::new();
    rewrite(exchange, &mut all);
    all
}

pub(crate) fn rewrite(exchange: &Exchange, filler: &mut dyn Filler) -> Templates {
    let mut rewriter = Rewriter { exchange, filler };
    let mut templates = Templates::default();
    match &exchange.body {
        Body::Text(text) if is_json(text) => templates.body = rewriter.json(text),
        Body::Text(text) => templates.body = rewriter.text("", text),
        // A table of the scenario would put the fields of one name together.
        Body::Form { fields, is_multipart: false, .. } if is_interleaved(fields) => {
            let encoded = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
            templates.body = rewriter.query(Place::Body, &encoded);
        }
        Body::Form { fields, .. } => {
            let field =
                |(name, value): &(String, String)| match value.starts_with(['{', '[']) && is_json(value) {
                    true => (name.clone(), rewriter.json(value)),
                    false => (name.clone(), rewriter.field(Place::Body, name, value, value)),
                };
            templates.fields = fields.iter().map(field).collect();
        }
        Body::Bytes(_) | Body::Missing(_) => {}
    }
    templates.headers = rewriter.headers();
    templates.path = rewriter.path();
    templates.query = exchange
        .url
        .query()
        .map(|query| format!("?{}", rewriter.query(Place::Query, query)))
        .unwrap_or_default();
    templates
}

/// Adds a placeholder to a template. A brace just before it would open it too early.
pub(crate) fn append(template: &mut String, expression: &str) {
    if template.ends_with('{') {
        template.pop();
        *template += Template::escape("{{").trim_end_matches('{');
    }
    template.extend(["{{ ", expression, " }}"]);
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

struct Rewriter<'a> {
    exchange: &'a Exchange,
    filler: &'a mut dyn Filler,
}

impl Rewriter<'_> {
    fn headers(&mut self) -> Pairs {
        let Exchange { headers: all, body, url, .. } = self.exchange;
        let mut headers = Pairs::new();
        for (name, value) in all {
            let is_valid = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
            let is_needed = match &*name.to_ascii_lowercase() {
                "accept" => !value.starts_with("text/html") && value != "*/*",
                "content-type" => match body {
                    Body::Text(text) => {
                        !text.is_empty() && (value != "application/json" || !text.starts_with(['{', '[']))
                    }
                    Body::Form { fields, is_multipart, .. } => !is_multipart && is_interleaved(fields),
                    Body::Bytes(_) | Body::Missing(_) => true,
                },
                // Over HTTPS, CSRF protection asks for it.
                "origin" => url.scheme() == "https",
                "" | "te" => false,
                name => {
                    name.chars().all(is_valid)
                        && !OF_THE_BROWSER.split(' ').any(|start| name.starts_with(start))
                }
            };
            if !is_needed || header(&headers, name).is_some() {
                continue;
            }
            let template = match value.split_once(' ').filter(|_| name.eq_ignore_ascii_case("authorization"))
            {
                Some((scheme, token)) => {
                    format!(
                        "{} {}",
                        Template::escape(scheme),
                        self.field(Place::Header, "token", token, token)
                    )
                }
                None if name.eq_ignore_ascii_case("content-type") => Template::escape(value),
                None => self.field(Place::Header, name, value, value),
            };
            headers.push((name.clone(), template));
        }
        headers
    }

    fn path(&mut self) -> String {
        let mut name = "";
        let segments = self.exchange.url.path().split('/').map(|segment| {
            let end = segment.rfind('.').filter(|at| is_number(&segment[..*at])).unwrap_or(segment.len());
            let (raw, extension) = segment.split_at(end);
            let value = percent_decode_str(raw).decode_utf8_lossy();
            // As in `/issue7`, but not in `/v2`.
            let (word, number) = raw.split_at(raw.trim_end_matches(|c: char| c.is_ascii_digit()).len());
            let is_joined = word.len() > 2 && word.chars().all(char::is_alphabetic) && is_number(number);
            let template = match self.placeholder(Place::Segment, name, &value) {
                Some(whole) => whole,
                None => match is_joined.then(|| self.placeholder(Place::Segment, word, number)).flatten() {
                    Some(number) => format!("{word}{number}"),
                    None => self.text(name, raw),
                },
            };
            name = if is_number(segment) || is_token(segment) { name } else { segment };
            template + &Template::escape(extension)
        });
        Vec::from_iter(segments).join("/")
    }

    fn query(&mut self, place: Place, query: &str) -> String {
        let pairs = query.split('&').map(|pair| {
            match pair.split_once('=').zip(form_urlencoded::parse(pair.as_bytes()).next()) {
                Some(((key, raw), (name, value))) => {
                    format!("{}={}", Template::escape(key), self.field(place, &name, &value, raw))
                }
                None => self.text("", pair),
            }
        });
        Vec::from_iter(pairs).join("&")
    }

    /// Works on the text, so that order and spelling stay. Outside of its strings, JSON has nothing that starts a placeholder.
    fn json(&mut self, mut rest: &str) -> String {
        let (mut template, mut key) = (String::new(), String::new());
        while let Some(start) = rest.find(|c: char| c == '"' || c == '-' || c.is_ascii_digit()) {
            template += &rest[..start];
            let mut values = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<IgnoredAny>();
            values.next();
            let (raw, after) = rest[start..].split_at(values.byte_offset().max(1));
            rest = after;
            let Some(inner) = raw.strip_prefix('"').and_then(|raw| raw.strip_suffix('"')) else {
                template += &self.field(Place::Body, &key, raw, raw);
                continue;
            };
            let value: String = serde_json::from_str(raw).unwrap_or_default();
            if rest.trim_start().starts_with(':') {
                // As in `"idempotency": {"key": …`.
                key = if mentions(&key, "idempoten") && template.trim_end().ends_with('{') {
                    format!("{key}_{value}")
                } else {
                    value
                };
                template += &Template::escape(raw);
            } else {
                template += &format!("\"{}\"", self.field(Place::Body, &key, &value, inner));
            }
        }
        template + rest
    }

    /// The template for a value that was sent as `raw`.
    fn field(&mut self, place: Place, name: &str, value: &str, raw: &str) -> String {
        self.placeholder(place, name, value).unwrap_or_else(|| self.text(name, raw))
    }

    fn placeholder(&mut self, place: Place, name: &str, value: &str) -> Option<String> {
        Some(format!("{{{{ {} }}}}", self.expression(place, name, value)?))
    }

    fn expression(&mut self, place: Place, name: &str, value: &str) -> Option<String> {
        let value = Some(value).filter(|value| !value.is_empty())?.to_owned();
        // A bare `id` is that of the request's resource.
        let name = match name {
            "id" if place != Place::Segment && self.exchange.call.is_none() => {
                format!("{}_id", self.exchange.resource())
            }
            _ => name.to_owned(),
        };
        self.filler.expression(Sent { name, value, place })
    }

    /// A text that may have values within it: the arguments of a GraphQL query, or long tokens.
    fn text(&mut self, name: &str, raw: &str) -> String {
        static ARGUMENT: LazyLock<Regex> =
            LazyLock::new(|| pattern(r#"(\w+)\s*:\s*(?:\\"([^"\\]*)\\"|([0-9]+)\b)"#));
        let mut parts: Vec<(Place, &str, Range<usize>)> = Vec::new();
        if name == "query" && self.exchange.call.is_some() {
            let arguments = ARGUMENT.captures_iter(raw).filter_map(|found| {
                Some((Place::Body, found.get(1)?.as_str(), found.get(2).or(found.get(3))?.range()))
            });
            parts.extend(arguments);
        } else {
            let words = raw.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
            for word in words.filter(|word| (MIN_EMBEDDED..raw.len()).contains(&word.len()) && is_token(word))
            {
                let start = word.as_ptr().addr() - raw.as_ptr().addr();
                // It would begin in the middle of an escape.
                if !raw[..start].ends_with(['%', '\\']) {
                    parts.push((Place::Within, name, start..start + word.len()));
                }
            }
        }
        let (mut template, mut done) = (String::new(), 0);
        for (place, name, range) in parts {
            if let Some(expression) = self.expression(place, name, &raw[range.clone()]) {
                template += &self.filler.literal(&raw[done..range.start]);
                append(&mut template, &expression);
                done = range.end;
            }
        }
        template + &self.filler.literal(&raw[done..])
    }
}
