//! `[client.http]`: templates of HTTP requests, and the settings that they share.

use std::{collections::BTreeMap, path::PathBuf};

use super::form::{self, Form, Upload};
use crate::{
    document::{Invalid, Item, Section},
    keys::{REQUIRED, format::*, table},
    node::port,
    template::{CONDITION, Template, encoding::Place},
    workload::Answer,
};

/// The placeholders that a saved value or a table of data must not hide.
const PLACEHOLDERS: [&str; 9] = ["vars", "env", "key", "value", "client", "run", "body", "status", "headers"];
pub(super) const OF_A_RESPONSE: [&str; 6] = ["status", "headers", "cookies", "body", "text", "url"];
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
        /// method, and path or URL
        request = text().by_default(REQUIRED);
        /// the name of its port
        port = text().by_default("the first");
        /// its headers; `false` leaves one out
        headers: Vec<(String, Template)> = map(either(text(), flag())).read(headers).or_value(Vec::new());
        /// its body
        body = text();
        /// instead, a file that is sent as it is
        body_file: Option<PathBuf> = path("the path of a file").optional();
        /// instead, the fields of a [form](../testing/flows.md#forms-and-uploads)
        form: Vec<(String, Template)> = map(either(text(), list(text()))).read(form::fields).or_value(Vec::new());
        /// the files that the form uploads
        files: Vec<(String, Upload)> = map(either(upload(), list(upload()))).read(form::files).or_value(Vec::new());
        /// send the form as `multipart/form-data`, even without files
        multipart: bool = flag().or(false);
        /// follow up to 10 redirects
        redirects: Option<bool> = flag().optional().by_default("`client.redirects`");
        /// a status, a condition, or a list of them; the request [fails unless they
        /// hold](../testing/load-testing.md#expectations)
        expect: Expectation = either(either(number(), text()), list(either(number(), text())))
            .read(expectation).or_value(Expectation::default()).by_default("any 2xx");
        /// compress the body
        gzip: bool = flag().or(false);
        /// whether it may be [sent twice](../testing/calls.md#send-a-request-twice)
        idempotent: Option<bool> = flag().optional().by_default("by its method and headers");
        /// its relative frequency in the workload `load`
        weight: Option<u32> = count(0..=1_000_000).optional().by_default("1, or 0 for a step of a flow");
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
    pub body_file: Option<PathBuf>,
    /// Whether the body is compressed.
    pub gzip: bool,
    /// The values that a client keeps from a successful response. They render as JSON.
    pub save: Vec<(String, Template)>,
    /// Instead of a body, a form.
    pub form: Option<Form>,
    /// What a response must be like.
    pub expect: Expectation,
    /// Whether redirects are followed.
    pub redirects: bool,
    /// The headers that are not sent, in lower case.
    pub omitted_headers: Vec<String>,
    /// The weight that the scenario gives it.
    pub weight: Option<u32>,
    pub(crate) idempotent: Option<bool>,
}

/// What a response must be like.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Expectation {
    /// It has one of these, if there are any.
    pub status: Vec<u32>,
    /// All of these hold. They render as JSON.
    pub conditions: Vec<Template>,
}

/// A rule for responses.
#[derive(Debug, Clone, PartialEq)]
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
    pub violation: Option<String>,
}

/// The settings of all HTTP requests. Paths are relative to the folder of the scenario.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HttpSettings {
    /// The headers of every request that has none of the same name.
    pub headers: Vec<(String, Template)>,
    /// The headers that are not sent by default, in lower case.
    pub omitted_headers: Vec<String>,
    /// Whether users keep cookies, if the scenario says so.
    pub cookies: Option<bool>,
    /// The cookies with which each user starts.
    pub cookie_file: Option<PathBuf>,
    /// Whether users share connections, if the scenario says so.
    pub shares_connections: Option<bool>,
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
pub(super) fn placeholder(item: &Item, table: &Item) -> Result<String, Invalid> {
    let name = item.name_in(table);
    if PLACEHOLDERS.contains(&name) || crate::template::jinja::VARYING.contains(&name) {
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
        if matches!(item.boolean(), Ok(false)) {
            continue;
        }
        headers.push((name.to_owned(), Template::at(Place::Header, &item, item.string("a string")?)?));
    }
    // A copy of the scenario has them sorted, and must be equal.
    headers.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(headers)
}

/// The names that are `false` in the `headers` of a table.
pub(super) fn omitted_headers(keys: &Section) -> Result<Vec<String>, Invalid> {
    let Some(table) = keys.get("headers") else { return Ok(Vec::new()) };
    let entries = table.entries("a table of headers")?;
    let omitted = entries.iter().filter(|item| !item.is_string());
    let mut names = Vec::from_iter(omitted.map(|item| item.name_in(&table).to_ascii_lowercase()));
    names.sort_unstable();
    Ok(names)
}

fn upload() -> Format {
    either(text(), subtable("upload"))
}

pub(super) fn expectation(item: &Item) -> Result<Expectation, Invalid> {
    const EXPECTED: &str = "a status, a condition, or a list such as [200, \"'Welcome' in text\"]";
    let mut expectation = Expectation::default();
    for item in item.one_or_more() {
        // As a condition, "302" would always hold.
        if item.number(EXPECTED).is_ok() {
            expectation.status.push(item.integer_u32(100..=599)?);
            continue;
        }
        let condition = Template::expression(&item, CONDITION, EXPECTED)?;
        if !OF_A_RESPONSE.iter().any(|name| condition.uses(name)) {
            return Err(item.invalid("uses none of status, headers, cookies, body, text and url", EXPECTED));
        }
        expectation.conditions.push(condition);
    }
    Ok(expectation)
}

impl Request {
    /// Whether its method is one that changes something.
    pub fn may_write(&self) -> bool {
        !matches!(&*self.method, "GET" | "HEAD" | "OPTIONS")
    }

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
            method.chars().all(|c| c.is_ascii_alphabetic() || c == '-')
                && ["/", "http://", "https://", "{{"].iter().any(|start| path.starts_with(start))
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
        let form = ["form", "files", "multipart"].into_iter().find_map(|key| keys.get(key));
        if let Some(form) = form.as_ref().filter(|_| keys.body().or(keys.get("body_file")).is_some()) {
            return Err(form.invalid("cannot be combined with a body", "one or the other"));
        }
        let (fields, files) = (keys.form()?, keys.files()?);
        let is_multipart = keys.multipart()? || !files.is_empty();
        let expect = keys.expect()?;
        let expects_redirect = !expect.status.is_empty() && expect.status.iter().all(|code| code / 100 == 3);
        let mut omitted = omitted_headers(&keys)?;
        omitted.extend(settings.omitted_headers.iter().cloned());
        omitted.retain(|name| !headers.iter().any(|(own, _)| own.eq_ignore_ascii_case(name)));
        Ok(Self {
            form: form.map(|_| Form { fields, files, is_multipart }),
            redirects: keys.redirects()?.unwrap_or(settings.redirects && !expects_redirect),
            expect,
            omitted_headers: omitted,
            method: method.to_ascii_uppercase(),
            path: Template::at(Place::Path, &line, target)?,
            port: port(&keys, ports)?,
            body: keys.body().map(body).transpose()?,
            headers,
            responses: keys.responses()?,
            body_file: keys.body_file()?,
            gzip: keys.gzip()?,
            save: keys.save()?,
            idempotent: keys.idempotent()?,
            weight: keys.weight()?,
        })
    }

    /// The templates of what is sent.
    pub fn templates(&self) -> impl Iterator<Item = &Template> {
        self.headers
            .iter()
            .map(|(_, value)| value)
            .chain([&self.path])
            .chain(&self.body)
            .chain(self.form.iter().flat_map(Form::templates))
    }

    /// The names of the values that it saves.
    pub fn saved(&self) -> impl Iterator<Item = &str> {
        self.save.iter().map(|(name, _)| name.as_str())
    }

    /// The expressions on its response.
    pub fn expressions(&self) -> impl Iterator<Item = &Template> {
        let rules = self.responses.iter().flat_map(|rule| rule.when.iter().chain(&rule.value));
        rules.chain(&self.expect.conditions).chain(self.save.iter().map(|(_, value)| value))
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
    item.one_or_more().iter().map(|code| code.integer_u32(100..=599)).collect()
}

pub(super) fn expression(filters: &'static str, expected: &'static str) -> Format<Option<Template>> {
    text().read(move |item| Template::expression(item, filters, expected)).optional()
}
