//! Compares the responses of a replay with the recorded ones.

use std::{collections::HashMap, fmt};

use loadgen_cluster::requests::Exchanged;
use loadgen_scenario::{
    client::Request,
    secrets::{Secrets, is_secret},
    template::evaluate,
};
use serde_json::{Value, json};
use url::Url;

use crate::recording::{
    HarError,
    archive::Archive,
    body::Body,
    exchange::{Call, Exchange, Response, header, route},
    expect::{is_empty, reports_failure},
    fields::{self, Place, Sent},
    journey::{Journey, Link, Origin},
    words::{identifier, is_number, is_token, listed, member, pattern},
};

/// How much of a value a message shows, characters.
const MAX_SHOWN: usize = 40;

/// A recording, as the right answers for a scenario.
pub struct Reference {
    exchanges: Vec<Exchange>,
    journey: Journey,
    /// For each token that has an origin, the position of a request that sends it, and the index among its links.
    tokens: HashMap<String, (usize, usize)>,
}

/// A replay by one user after another.
pub struct Replay<'a> {
    reference: &'a Reference,
    /// The placeholders of the latest response to each recorded request that hands something out.
    responses: HashMap<usize, Value>,
    /// What was last sent for each recorded request.
    sent: HashMap<usize, Vec<Sent>>,
    /// The placeholder `cookies` after the last response.
    cookies: Value,
    /// For each link of each request, what its origin last had.
    last: HashMap<(usize, usize), String>,
}

/// How a step differs from its recording.
#[derive(Debug)]
pub struct Difference {
    what: String,
    /// The recorded values that it still sends, as `name = value`.
    recorded: Vec<String>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        if !self.recorded.is_empty() {
            write!(f, "\nit still sends these recorded values: {}", listed(&self.recorded))?;
        }
        Ok(())
    }
}

impl std::error::Error for Difference {}

impl Reference {
    /// Reads the requests to the server that has the most of these.
    ///
    /// # Errors
    /// If `har` is no recording, or has none of them.
    pub fn new(har: &[u8], requests: &[&Request]) -> Result<Self, HarError> {
        let archive = Archive::parse(har)?;
        archive.choose(None)?;
        let mut counts = HashMap::<String, usize>::new();
        for request in requests {
            let mut origins = Vec::from_iter(
                archive.exchanges.iter().filter(|one| is_like(request, one)).map(Exchange::origin),
            );
            origins.sort_unstable();
            origins.dedup();
            origins.into_iter().for_each(|origin| *counts.entry(origin).or_default() += 1);
        }
        let best = archive
            .origins()
            .into_iter()
            .rev()
            .filter(|one| counts.contains_key(one))
            .max_by_key(|one| counts[one]);
        let mut recording = archive.into_recording(best.ok_or(HarError::Unrelated)?);
        recording.exchanges.truncate(recording.fitting());
        let exchanges = recording.exchanges;
        let (journey, mut tokens) = (Journey::of(&exchanges, None), HashMap::new());
        for (position, links) in journey.links.iter().enumerate() {
            let unique = links.iter().enumerate().filter(|(_, link)| link.sent.is_unique());
            tokens.extend(unique.map(|(at, link)| (link.sent.value.clone(), (position, at))));
        }
        Ok(Self { exchanges, journey, tokens })
    }

    /// The position in the recording of each step of a flow, if it has one. The flow begins at the position `from` or later.
    pub fn align(&self, steps: &[&Request], mut from: usize) -> Vec<Option<usize>> {
        let mut position = |request: &&Request| {
            let mut candidates = (from..self.exchanges.len()).chain(0..from);
            let found = candidates.find(|at| is_like(request, &self.exchanges[*at]))?;
            from = found + 1;
            Some(found)
        };
        steps.iter().map(&mut position).collect()
    }

    /// Begins a replay.
    pub fn replay(&self) -> Replay<'_> {
        Replay {
            reference: self,
            responses: HashMap::new(),
            sent: HashMap::new(),
            cookies: Value::Null,
            last: HashMap::new(),
        }
    }

    /// A value as a message may show it.
    fn shown(&self, Sent { name, value, place }: &Sent) -> String {
        let is_secret = is_secret(name, value) || self.journey.secrets.contains(value);
        let value = if is_secret { Secrets::MASK } else { value };
        let dots = if value.chars().count() > MAX_SHOWN { "…" } else { "" };
        let sign = if *place == Place::Segment { "/" } else { " = " };
        format!("{name}{sign}{}{dots}", String::from_iter(value.chars().take(MAX_SHOWN)))
    }
}

/// Whether a recorded request fits a template, in which a placeholder stands for anything.
fn is_like(request: &Request, recorded: &Exchange) -> bool {
    let target = request.path.source();
    let path =
        target.split_once("://").map_or(target, |(_, rest)| rest.find('/').map_or("/", |at| &rest[at..]));
    let (own, others) = (path.split('?').next().unwrap_or(path).split('/'), recorded.url.path().split('/'));
    let has_call = |call: &Call| {
        let forms = request.form.iter().flat_map(|form| &form.fields).map(|(_, value)| value);
        let mut words = request
            .body
            .iter()
            .chain(forms)
            .flat_map(|body| body.source().split(|c: char| !c.is_alphanumeric() && !"_./".contains(c)));
        words.any(|word| word == call.name)
    };
    request.method == recorded.method
        && (path.starts_with("{{")
            || (own.clone().count() == others.clone().count()
                && own.zip(others).all(|(own, other)| {
                    own == other || own.contains("{{") || (is_number(own) && is_number(other))
                })))
        && recorded.call.as_ref().is_none_or(has_call)
}

impl<'a> Replay<'a> {
    /// Compares what a step has sent and got with the request at this position of the recording.
    ///
    /// # Errors
    /// If its response differs in status or shape, or it sends an old value for which it was given another.
    pub fn check(&mut self, position: usize, exchanged: &Exchanged) -> Result<(), Difference> {
        let Reference { exchanges, journey, .. } = self.reference;
        let (recorded, Some(live)) = (&exchanges[position], live(exchanged)) else { return Ok(()) };
        let (sent, before) = (fields::values(&live), fields::values(recorded));
        let broken = self.broken_links(position, &sent);
        let still = sent.iter().filter(|one| {
            let has_it = |link: &Link| link.sent.value == one.value;
            let may_expire = one.is_unique() || (one.may_vary() && is_number(&one.value));
            let is_unexplained = (may_expire || journey.made.contains(&identifier(&one.value)))
                && before.contains(one)
                && !journey.links[position].iter().any(has_it)
                && !journey.secrets.contains(&one.value);
            one.place != Place::Within && (is_unexplained || broken.iter().copied().any(has_it))
        });
        let still = Vec::from_iter(still.map(|one| self.reference.shown(one)));

        let json = live.response.json();
        let request = |at: &usize| format!("{} {}", exchanges[*at].method, exchanges[*at].route());
        let what = self.response_differs(position, &live, &json, !still.is_empty()).or_else(|| {
            Some(match &broken.first()?.origin {
                Origin::Response(at, expression) => {
                    format!(
                        "it does not send what {} has handed out this time in `{expression}`",
                        request(at)
                    )
                }
                Origin::Request(at, name) => {
                    format!("it does not send the {name} that {} has sent this time", request(at))
                }
                Origin::Cookie(expression) => format!("it does not send this session's `{expression}`"),
                Origin::Fresh => format!(
                    "its {} is not new, so it may get the answer to an earlier request",
                    broken[0].sent.name
                ),
            })
        });
        self.sent.insert(position, sent);
        self.cookies = json!({ "cookies": Value::from_iter(exchanged.cookies.iter().cloned()) });
        if !journey.steps[position].save.is_empty() {
            let Response { status, url, headers, text, .. } = live.response;
            let headers =
                Value::from_iter(headers.into_iter().map(|(name, value)| (name.to_ascii_lowercase(), value)));
            let url = url.unwrap_or(live.url).to_string();
            let placeholders =
                json!({ "status": status, "url": url, "headers": headers, "text": text, "body": json });
            self.responses.insert(position, placeholders);
        }
        what.map_or(Ok(()), |what| Err(Difference { what, recorded: still }))
    }

    /// The links for which a request sends the same as in the recording or in the last round, although their origin now has
    /// another value. One that varies in its own way is the user's choice.
    fn broken_links(&mut self, position: usize, sent: &[Sent]) -> Vec<&'a Link> {
        let Reference { journey, tokens, .. } = self.reference;
        let mut broken = Vec::new();
        for (at, link) in journey.links[position].iter().enumerate() {
            let is_repeated = |one: &Sent| {
                one.name == link.sent.name
                    && (*one == link.sent || self.sent.get(&position).is_some_and(|last| last.contains(one)))
            };
            broken.extend(
                (matches!(link.origin, Origin::Fresh) && sent.iter().any(is_repeated)).then_some(link),
            );
            let is_own = matches!(link.origin, Origin::Request(first, _) if first == position);
            let Some(now) = self.value_at(&link.origin).filter(|_| !is_own) else { continue };
            let named = |all: &[Sent]| {
                let own = all.iter().filter(|one| one.name == link.sent.name || one.value == now);
                Vec::from_iter(own.map(|one| one.value.clone()))
            };
            let (own, has_changed) =
                (named(sent), self.last.insert((position, at), now.clone()).is_some_and(|last| last != now));
            let is_constant = own.contains(&link.sent.value)
                || (has_changed && self.sent.get(&position).is_some_and(|last| named(last) == own));
            broken.extend((is_constant && !own.is_empty() && !own.contains(&now)).then_some(link));
        }
        // The user may have written a body that the recording lacks.
        let others = sent
            .iter()
            .filter_map(|one| tokens.get(&one.value))
            .map(|(position, at)| &journey.links[*position][*at]);
        broken.extend(
            others.filter(|link| self.value_at(&link.origin).is_some_and(|now| now != link.sent.value)),
        );
        broken
    }

    /// What an origin has in this replay.
    fn value_at(&self, origin: &Origin) -> Option<String> {
        match origin {
            Origin::Response(position, expression) => evaluate(expression, self.responses.get(position)?),
            Origin::Request(position, name) => {
                Some(self.sent.get(position)?.iter().find(|one| one.name == *name)?.value.clone())
            }
            Origin::Cookie(expression) => evaluate(expression, &self.cookies),
            Origin::Fresh => None,
        }
    }

    /// With `is_suspect`, the request may ask for the wrong thing, so an empty list counts as another shape.
    fn response_differs(
        &self,
        position: usize,
        live: &Exchange,
        json: &Value,
        is_suspect: bool,
    ) -> Option<String> {
        let recorded = &self.reference.exchanges[position];
        let (then, now) = (&recorded.response, &live.response);
        // The browser had that response in its cache.
        if then.status != now.status && (then.status, now.status) != (304, 200) {
            return Some(format!("it got {}, but {} in the recording", now.status, then.status));
        }
        let target = |one: &Exchange| one.location().or_else(|| one.response.url.clone());
        let same = self.reference.journey.targets[position].as_ref().map(|same| pattern(&format!("^{same}")));
        let [was, is] = [recorded, live].map(target);
        if was.is_some() != is.is_some()
            || same
                .zip(is.as_ref())
                .is_some_and(|(same, is)| !same.is_match(&is[url::Position::BeforePath..]))
        {
            let [was, is] = [was, is].map(|url| {
                url.map_or("not redirected".to_owned(), |url| format!("redirected to {}", route(&url)))
            });
            return Some(format!("it was {is}, but {was} in the recording"));
        }
        match then.json() {
            _ if then.is_missing || then.status == 304 => None,
            Value::Null => {
                let [was, is] = [then, now].map(kind_of_text);
                (was != is).then(|| format!("it got {is}, but {was} in the recording"))
            }
            _ if json.is_null() => Some(format!("it got {}, but JSON in the recording", kind_of_text(now))),
            before => shape_differs("body", &before, json, is_suspect),
        }
    }
}

fn live(exchanged: &Exchanged) -> Option<Exchange> {
    let Exchanged { method, url, headers, body, status, redirected, response_headers, text, .. } = exchanged;
    let body = Body::parse(body, header(headers, "content-type").map_or("", |kind| kind));
    let response = Response {
        status: *status,
        url: redirected.as_ref().and_then(|url| Url::parse(url).ok()),
        headers: response_headers.clone(),
        text: text.clone(),
        is_missing: false,
    };
    let (cookies, new_cookies, earlier) = Default::default();
    let (method, url, headers, call) =
        (method.clone(), Url::parse(url).ok()?, headers.clone(), Call::of(&body));
    Some(Exchange { method, url, headers, body, call, cookies, new_cookies, response, earlier })
}

fn kind_of_text(response: &Response) -> &'static str {
    match response.page() {
        Some(page) if page.contains("type=\"password\"") || page.contains("type=password") => {
            "a page that asks for a password"
        }
        Some(_) => "a page",
        None if response.text.trim().is_empty() => "no body",
        None => "text",
    }
}

/// The first field that is missing, has another type, or reports another result.
fn shape_differs(path: &str, then: &Value, now: &Value, is_suspect: bool) -> Option<String> {
    let kind = |value: &Value| match value {
        Value::Null => "null",
        Value::Bool(_) => "true or false",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    };
    let differs = |is: &str, was: &str| Some(format!("{path} is {is}, and was {was} in the recording"));
    match (then, now) {
        (Value::Object(before), Value::Object(fields)) => {
            // The state of a listed object is not the result of the request.
            let failed = fields.iter().find(|(key, value)| {
                !path.contains('…') && reports_failure(key, value) && !reports_failure(key, &then[key])
            });
            let result = failed.map(|(key, value)| match value {
                Value::Bool(_) | Value::Number(_) => {
                    format!("{} is {value}, unlike in the recording", member(path, key))
                }
                _ => format!("{} reports an error, unlike in the recording", member(path, key)),
            });
            // The keys of a map by ID or by tag differ from run to run.
            let is_map = path != "body"
                && (fields.is_empty() || fields.keys().any(|key| !before.contains_key(key)))
                && !path.ends_with(']')
                && before
                    .values()
                    .chain(fields.values())
                    .all(|one| before.values().next().map(kind) == Some(kind(one)));
            let mut named = before.iter().filter(|(key, _)| !is_map && !is_number(key) && !is_token(key));
            result.or_else(|| {
                named.find_map(|(key, before)| match fields.get(key) {
                    Some(value) => shape_differs(&member(path, key), before, value, is_suspect),
                    None if is_empty(before) => None,
                    None => Some(format!("{} is missing, unlike in the recording", member(path, key))),
                })
            })
        }
        (Value::Array(before), Value::Array(list)) => {
            let first = before.first()?;
            if list.is_empty() {
                return differs("empty", "not").filter(|_| is_suspect);
            }
            // A list may have elements of several kinds, in any order.
            let mut all = list.iter().map(|one| shape_differs(&format!("{path}[…]"), first, one, false));
            all.next()?.filter(|_| {
                all.all(|other| other.is_some())
                    && before.iter().all(|one| shape_differs("", first, one, false).is_none())
            })
        }
        // A field may be optional, as the link to a next page is.
        (Value::Null, _) | (Value::String(_) | Value::Number(_), Value::Null) => None,
        (Value::Bool(true), Value::Bool(false))
            if is_suspect && path.starts_with("body.data.") && path.matches('.').count() == 2 =>
        {
            differs("false", "true")
        }
        _ if kind(then) != kind(now) => differs(kind(now), kind(then)),
        _ => None,
    }
}
