//! `[client.http]`: templates of HTTP requests, and the settings that they share.

use std::{collections::BTreeMap, path::PathBuf};

use super::{Template, encoding::Place, template::CONDITION};
use crate::{
    document::{Invalid, Item, Section, one_of},
    keys::{REQUIRED, format::*, table},
};

/// The placeholders that a saved value or a table of data must not hide.
const PLACEHOLDERS: [&str; 9] = ["vars", "env", "key", "value", "client", "run", "body", "status", "headers"];
const ORDERS: [(&str, RowOrder); 3] =
    [("random", RowOrder::Random), ("sequential", RowOrder::Sequential), ("client", RowOrder::Client)];
/// A violation says nothing about the outcome.
const TYPES: [(&str, Option<Answer>); 4] = [
    ("ok", Some(Answer::Ok)),
    ("fail", Some(Answer::Fail)),
    ("info", Some(Answer::Info)),
    ("violation", None),
];
const CSV: &str = "the path of a CSV file";

pub(super) type DataFiles = BTreeMap<String, (PathBuf, RowOrder)>;

table! {
    DataKeys "data" "`client.data.NAME`" {
        /// a CSV file with a header
        file: PathBuf = path(CSV).required(CSV);
        /// a request gets any row, the next one, or that of its client
        order: RowOrder = named(ORDERS).or("random");
    }
}

table! {
    RequestKeys "request" "`[client.http.read]`" {
        /// method and path
        request = text().by_default(REQUIRED);
        /// the name of its port
        port = text().by_default("the first");
        /// its headers
        headers: Vec<(String, Template)> = map(text()).read(headers).or_value(Vec::new());
        /// its body
        body = text();
        /// instead, a file that is sent as it is
        body_file: Option<PathBuf> = path("the path of a file").optional();
        /// compress the body
        gzip: bool = flag().or(false);
        /// its relative frequency in the workload `load`
        weight: Option<u32> = count(0..=1_000_000).optional().by_default("1");
        /// expressions for [values that its client keeps](../testing/load-testing.md#logins)
        save: Vec<(String, Template)> = map(text()).read(save).or_value(Vec::new());
        /// response rules; the first match applies
        responses: Vec<Response> = list(subtable("response")).read(responses).or_value(Vec::new());
    }
}

table! {
    ResponseKeys "response" "`client.http.read.responses[]`" {
        /// the HTTP status codes that the rule matches
        status: Vec<u32> = either(number(), list(number())).read(codes).or_value(Vec::new()).by_default("any 2xx");
        /// an expression that must hold too
        when: Option<Template> = expression(CONDITION, "an expression such as \"not body.succeeded\"");
        /// the operation's outcome; a `violation` is a [wrong answer](../testing/rules.md#wrong-answers)
        r#type: Option<Answer> = named(TYPES).or("ok");
        /// what a violation means
        message: Option<String> = string("a sentence").optional();
        /// an expression for its result
        value: Option<Template> =
            expression("", "an expression such as \"body.value\" or \"none\"").by_default("\"body\"");
    }
}

/// The template of an HTTP request.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Request {
    /// Its method.
    pub method: String,
    /// Its path and query.
    pub path: Template,
    /// The name of the port to which it goes.
    pub port: String,
    /// Its headers.
    pub headers: Vec<(String, Template)>,
    /// Its body.
    pub body: Option<Template>,
    /// What responses mean. The first rule that fits applies.
    pub responses: Vec<Response>,
    /// Instead of a body, a file that is sent as it is.
    #[doc(hidden)]
    pub body_file: Option<PathBuf>,
    /// Whether the body is compressed.
    #[doc(hidden)]
    pub gzip: bool,
    /// The values that a client keeps from a successful response. They render as JSON.
    #[doc(hidden)]
    pub save: Vec<(String, Template)>,
    pub(super) weight: Option<u32>,
}

/// A rule for responses.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Response {
    /// The status codes that it fits; all of 2xx if there are none.
    pub status: Vec<u32>,
    /// A further condition, which renders as JSON.
    pub when: Option<Template>,
    /// How the operation has ended.
    pub answer: Answer,
    /// Its result, which renders as JSON.
    pub value: Option<Template>,
    /// If the response is a wrong answer, what that means; it may be empty. The outcome is then unknown.
    #[doc(hidden)]
    pub violation: Option<String>,
}

/// The settings of all HTTP requests. Paths are relative to the folder of the scenario.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct HttpSettings {
    /// The headers of every request that has none of the same name.
    pub headers: Vec<(String, Template)>,
    /// The version of HTTP; `None` if TLS negotiates it, and it is 1.1 otherwise.
    pub version: Option<HttpVersion>,
    /// Whether redirects are followed.
    pub redirects: bool,
    /// Whether compressed responses are asked for.
    pub compressed: bool,
    /// Whether nodes speak TLS, unless their address says so itself.
    pub tls: bool,
    /// The certificates to trust instead of the system's.
    pub ca: Option<PathBuf>,
    /// The client certificate.
    pub cert: Option<PathBuf>,
    /// Its private key, unless that is in the same file.
    pub key: Option<PathBuf>,
    /// Whether any certificate is accepted.
    pub insecure: bool,
    /// The name that certificates must have, instead of the node's host.
    pub server_name: Option<String>,
    /// The CSV files, by the name of their placeholder.
    pub data: BTreeMap<String, (PathBuf, RowOrder)>,
}

/// A version of HTTP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HttpVersion {
    /// HTTP/1.1.
    One,
    /// HTTP/2; without TLS, by prior knowledge.
    Two,
}

/// Which row of a CSV file a request gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowOrder {
    /// Any.
    Random,
    /// The one with the number of the request.
    Sequential,
    /// The one with the number of its client.
    Client,
}

pub(super) fn version(item: &Item) -> Result<HttpVersion, Invalid> {
    match item.number("1.1 or 2")? {
        1.1 => Ok(HttpVersion::One),
        2.0 => Ok(HttpVersion::Two),
        other => Err(item.invalid(format!("{other} is not supported"), "1.1 or 2")),
    }
}

pub(super) fn data(table: &Item) -> Result<DataFiles, Invalid> {
    let entry = |item: &Item| {
        let name = placeholder(item, table)?;
        if item.is_string() {
            return Ok((name, (item.path(CSV)?, RowOrder::Random)));
        }
        let keys = DataKeys::of(item)?;
        let order = keys.order()?;
        Ok((name, (keys.file()?, order)))
    };
    table.entries("a table such as { users = \"users.csv\" }")?.iter().map(entry).collect()
}

/// The name of an entry, which templates will use.
fn placeholder(item: &Item, table: &Item) -> Result<String, Invalid> {
    let name = item.name_in(table);
    if PLACEHOLDERS.contains(&name) || super::jinja::VARYING.contains(&name) {
        return Err(item.invalid(format!("there already is a placeholder {name}"), "another name"));
    }
    let is_identifier = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    match is_identifier {
        true => Ok(name.to_owned()),
        false => Err(item.invalid("cannot be used in a template", "a name of ASCII letters, digits and _")),
    }
}

pub(super) fn headers(table: &Item) -> Result<Vec<(String, Template)>, Invalid> {
    let mut headers: Vec<(String, Template)> = Vec::new();
    for item in table.entries("a table of headers")? {
        let name = item.name_in(table);
        if name.is_empty()
            || !name.chars().all(|c| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c))
        {
            return Err(item.invalid("is not the name of a header", "one such as Content-Type"));
        }
        if let Some((other, _)) = headers.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)) {
            return Err(item.invalid(format!("is the same header as {other}"), "each header once"));
        }
        headers.push((name.to_owned(), Template::at(Place::Header, &item, item.string("a string")?)?));
    }
    // A copy of the scenario has them sorted, and must be equal.
    headers.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(headers)
}

impl Request {
    pub(super) fn read(
        item: &Item,
        ports: &[(String, Option<u16>)],
        settings: &HttpSettings,
    ) -> Result<Self, Invalid> {
        const EXPECTED: &str = "a method and a path, such as \"GET /keys/{{ key }}\"";
        let keys = RequestKeys::of(item)?;
        let line = keys.need("request", EXPECTED)?;
        let parts = line.string(EXPECTED)?.trim().split_once(' ').map(|(method, path)| (method, path.trim()));
        let parts = parts.filter(|(method, path)| {
            method.chars().all(|c| c.is_ascii_alphabetic() || c == '-') && path.starts_with('/')
        });
        let (method, target) = parts.ok_or_else(|| line.invalid("is not possible", EXPECTED))?;
        let headers = keys.headers()?;
        let mut all_headers = headers.iter().chain(&settings.headers);
        let content_type = all_headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        let place = Place::of_body(content_type.map(|(_, template)| template.source()));
        let body = |item: Item| Template::at(place, &item, item.string("a string")?);
        if let Some(file) = keys.get("body_file").filter(|_| keys.body().is_some()) {
            return Err(file.invalid("cannot be combined with body", "one or the other"));
        }
        Ok(Self {
            method: method.to_ascii_uppercase(),
            path: Template::at(Place::Path, &line, target)?,
            port: port(&keys, ports)?,
            body: keys.body().map(body).transpose()?,
            headers,
            responses: keys.responses()?,
            body_file: keys.body_file()?,
            gzip: keys.gzip()?,
            save: keys.save()?,
            weight: keys.weight()?,
        })
    }

    /// The templates of what is sent.
    #[doc(hidden)]
    pub fn templates(&self) -> impl Iterator<Item = &Template> {
        self.headers.iter().map(|(_, value)| value).chain([&self.path]).chain(&self.body)
    }

    /// The expressions on its response.
    #[doc(hidden)]
    pub fn expressions(&self) -> impl Iterator<Item = &Template> {
        let rules = self.responses.iter().flat_map(|rule| rule.when.iter().chain(&rule.value));
        rules.chain(self.save.iter().map(|(_, value)| value))
    }
}

fn save(table: &Item) -> Result<Vec<(String, Template)>, Invalid> {
    let entry = |item: &Item| {
        Ok((
            placeholder(item, table)?,
            Template::expression(item, "", "an expression such as \"body.token\"")?,
        ))
    };
    let entries = table.entries("a table such as { token = \"body.token\" }")?;
    Ok(entries.iter().map(entry).collect::<Result<BTreeMap<_, _>, Invalid>>()?.into_iter().collect())
}

fn responses(list: &Item) -> Result<Vec<Response>, Invalid> {
    list.array("a list such as [{ status = 409, type = \"fail\" }]")?.iter().map(response).collect()
}

fn response(item: &Item) -> Result<Response, Invalid> {
    let keys = ResponseKeys::of(item)?;
    let (answer, violation) = match (keys.r#type()?, keys.message()?) {
        (None, message) => (Answer::Info, Some(message.unwrap_or_default())),
        (Some(answer), None) => (answer, None),
        (Some(_), Some(_)) => {
            return Err(keys.invalid("message", "describes a violation", "type = \"violation\""));
        }
    };
    Ok(Response { status: keys.status()?, when: keys.when()?, answer, violation, value: keys.value()? })
}

fn codes(item: &Item) -> Result<Vec<u32>, Invalid> {
    let codes = if item.is_array() { &item.array("status codes")?[..] } else { std::slice::from_ref(item) };
    codes.iter().map(|code| code.integer_u32(100..=599)).collect()
}

fn expression(filters: &'static str, expected: &'static str) -> Format<Option<Template>> {
    text().read(move |item| Template::expression(item, filters, expected)).optional()
}

/// How an operation has ended, in Jepsen's words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// It has taken effect.
    Ok,
    /// It has not, and never will.
    Fail,
    /// It may have, or still may.
    Info,
}

/// The name of the port that a table names; by default, the first one.
pub(super) fn port(keys: &Section, ports: &[(String, Option<u16>)]) -> Result<String, Invalid> {
    let names: Vec<&str> = ports.iter().map(|(name, _)| name.as_str()).collect();
    let Some(item) = keys.get("port") else { return Ok(names[0].to_owned()) };
    match item.string(one_of(&names))? {
        name if names.contains(&name) => Ok(name.to_owned()),
        name => Err(item.invalid(format_args!("\"{name}\" is not in node.ports"), one_of(&names))),
    }
}
