//! `[client.http]`: templates of HTTP requests, and the settings that they share.

use std::{collections::BTreeMap, path::PathBuf};

use super::{Template, encoding::Place};
use crate::{
    document::{Invalid, Item, Section, one_of},
    keys::{DATA, REQUEST, RESPONSE},
};

/// The placeholders that a saved value or a table of data must not hide.
const PLACEHOLDERS: [&str; 9] = ["vars", "env", "key", "value", "client", "run", "body", "status", "headers"];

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

impl HttpSettings {
    /// Its keys in `[client]`.
    pub(super) const KEYS: [&str; 11] = [
        "headers",
        "http_version",
        "redirects",
        "compressed",
        "tls",
        "ca",
        "cert",
        "key",
        "insecure",
        "server_name",
        "data",
    ];

    pub(super) fn read(client: &Section) -> Result<Self, Invalid> {
        let flag = |key| client.get(key).map_or(Ok(false), |item| item.boolean());
        let file = |key| client.get(key).map(|item| path(&item, "the path of a PEM file")).transpose();
        if client.get("key").is_some() {
            client.need("cert", "the certificate that belongs to client.key")?;
        }
        let version = |item: Item| match item.number("1.1 or 2")? {
            1.1 => Ok(HttpVersion::One),
            2.0 => Ok(HttpVersion::Two),
            other => Err(item.invalid(format!("{other} is not supported"), "1.1 or 2")),
        };
        let server_name = client.get("server_name").map(|item| item.string("a host name")).transpose()?;
        let needs_tls = ["ca", "cert", "insecure", "server_name"].iter().any(|key| client.get(key).is_some());
        Ok(Self {
            headers: headers(client.get("headers"))?,
            version: client.get("http_version").map(version).transpose()?,
            redirects: flag("redirects")?,
            compressed: flag("compressed")?,
            tls: client.get("tls").map_or(Ok(needs_tls), |item| item.boolean())?,
            ca: file("ca")?,
            cert: file("cert")?,
            key: file("key")?,
            insecure: flag("insecure")?,
            server_name: server_name.map(str::to_owned),
            data: client.get("data").map(|table| data(&table)).transpose()?.unwrap_or_default(),
        })
    }
}

fn path(item: &Item, expected: &str) -> Result<PathBuf, Invalid> {
    match item.string(expected)? {
        "" => Err(item.invalid("is empty", expected)),
        path => Ok(path.into()),
    }
}

fn data(table: &Item) -> Result<BTreeMap<String, (PathBuf, RowOrder)>, Invalid> {
    const FILE: &str = "the path of a CSV file";
    let orders =
        [("random", RowOrder::Random), ("sequential", RowOrder::Sequential), ("client", RowOrder::Client)];
    let entry = |item: &Item| {
        let name = placeholder(item, table)?;
        if item.is_string() {
            return Ok((name, (path(item, FILE)?, RowOrder::Random)));
        }
        let section = item.section(&DATA)?;
        let order = section.get("order").map_or(Ok(RowOrder::Random), |item| item.choice(&orders, &[]))?;
        Ok((name, (path(&section.need("file", FILE)?, FILE)?, order)))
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

fn headers(table: Option<Item>) -> Result<Vec<(String, Template)>, Invalid> {
    let Some(table) = table else { return Ok(Vec::new()) };
    let mut headers: Vec<(String, Template)> = Vec::new();
    for item in table.entries("a table of headers")? {
        let name = item.name_in(&table);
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
        let section = item.section(&REQUEST)?;
        let line = section.need("request", EXPECTED)?;
        let parts = line.string(EXPECTED)?.trim().split_once(' ').map(|(method, path)| (method, path.trim()));
        let parts = parts.filter(|(method, path)| {
            method.chars().all(|c| c.is_ascii_alphabetic() || c == '-') && path.starts_with('/')
        });
        let (method, target) = parts.ok_or_else(|| line.invalid("is not possible", EXPECTED))?;
        let headers = headers(section.get("headers"))?;
        let mut all_headers = headers.iter().chain(&settings.headers);
        let content_type = all_headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
        let place = Place::of_body(content_type.map(|(_, template)| template.source()));
        let body = |item: Item| Template::at(place, &item, item.string("a string")?);
        if let Some(file) = section.get("body_file").filter(|_| section.get("body").is_some()) {
            return Err(file.invalid("cannot be combined with body", "one or the other"));
        }
        let responses = section.get("responses").map_or(Ok(Vec::new()), |item| {
            item.array("a list such as [{ status = 409, type = \"fail\" }]")
        })?;
        Ok(Self {
            method: method.to_ascii_uppercase(),
            path: Template::at(Place::Path, &line, target)?,
            port: port(&section, ports)?,
            body: section.get("body").map(body).transpose()?,
            headers,
            responses: responses.iter().map(Response::read).collect::<Result<_, _>>()?,
            body_file: section.get("body_file").map(|item| path(&item, "the path of a file")).transpose()?,
            gzip: section.get("gzip").map_or(Ok(false), |item| item.boolean())?,
            save: section.get("save").map_or(Ok(Vec::new()), |table| save(&table))?,
            weight: section.get("weight").map(|item| item.integer_u32(0..=1_000_000)).transpose()?,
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

impl Response {
    fn read(item: &Item) -> Result<Self, Invalid> {
        let section = item.section(&RESPONSE)?;
        let codes = match section.get("status") {
            Some(item) if item.is_array() => item.array("status codes")?,
            one => one.into_iter().collect(),
        };
        let answers = [("ok", Answer::Ok), ("fail", Answer::Fail), ("info", Answer::Info)];
        let expression = |key, filters, expected| {
            section.get(key).map(|item| Template::expression(&item, filters, expected)).transpose()
        };
        Ok(Self {
            status: codes.iter().map(|code| code.integer_u32(100..=599)).collect::<Result<_, _>>()?,
            when: expression(
                "when",
                super::template::CONDITION,
                "an expression such as \"not body.succeeded\"",
            )?,
            answer: section.get("type").map_or(Ok(Answer::Ok), |item| item.choice(&answers, &[]))?,
            value: expression("value", "", "an expression such as \"body.value\" or \"none\"")?,
        })
    }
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
pub(super) fn port(section: &Section, ports: &[(String, Option<u16>)]) -> Result<String, Invalid> {
    let names: Vec<&str> = ports.iter().map(|(name, _)| name.as_str()).collect();
    let Some(item) = section.get("port") else { return Ok(names[0].to_owned()) };
    match item.string(one_of(&names))? {
        name if names.contains(&name) => Ok(name.to_owned()),
        name => Err(item.invalid(format_args!("\"{name}\" is not in node.ports"), one_of(&names))),
    }
}
