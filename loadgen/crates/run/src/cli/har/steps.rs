//! Makes templates of recorded requests: what a response handed out is saved, and secrets come from the environment. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use loadgen_scenario::custom::{Template, css, is_secret_name};
use percent_encoding::percent_decode_str;
use regex_lite::{Captures, Regex, escape};
use serde_json::Value;
use url::form_urlencoded;

use super::{
    recording::{Body, Exchange, header},
    sources::{Source, Wanted},
    words::{identifier, is_number, is_token, member, pattern, quoted},
};

/// The beginnings of the headers that a browser adds, or that belong to one connection, cache or trace.
const OF_THE_BROWSER: &str = ": accept- baggage cache-control connection content-length cookie dnt host if-modified if-none \
    keep-alive origin pragma priority proxy- referer sec- sentry- trace transfer-encoding upgrade user-agent";
/// Applications often refuse a second object with the same value of such a field.
const UNIQUE_FIELDS: [&str; 5] = ["name", "title", "slug", "username", "email"];
static PASSWORD: LazyLock<Regex> =
    LazyLock::new(|| pattern("password|passwd|passphrase|passcode|(^|_)(pass|pwd?|pin|t?otp|secret)[0-9]?$"));
/// No value can have one of these names.
const RESERVED: &str = "vars env key value client run body status headers cookies text url random uuid now range dict \
    self loop true false none in is if else not and or";

/// A request, as templates.
#[derive(Default, Clone, PartialEq)]
pub(super) struct Step {
    pub(super) name: String,
    pub(super) line: String,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
    pub(super) fields: Vec<(String, String)>,
    pub(super) files: Vec<(String, String)>,
    pub(super) is_multipart: bool,
    pub(super) redirects: bool,
    pub(super) expect: Option<toml::Value>,
    pub(super) save: Vec<(String, String)>,
    pub(super) until: Option<String>,
}

/// What a recording becomes.
#[derive(Default)]
pub(super) struct Journey {
    pub(super) steps: Vec<Step>,
    /// How many of them are the login.
    pub(super) login: usize,
    /// The path of its page, to which users without a session are sent.
    pub(super) login_page: Option<String>,
    /// The flow's own values.
    pub(super) values: Vec<(String, String)>,
    pub(super) notes: BTreeSet<String>,
}

struct Builder<'a> {
    exchanges: &'a [Exchange],
    journey: Journey,
    /// The placeholder for each recorded value. A short value only counts together with what it identifies.
    known: BTreeMap<(String, String), String>,
    /// For each saved name, the step that saves it and the last that uses it.
    spans: BTreeMap<String, (usize, usize)>,
    /// The expressions for the values that must not be written.
    secrets: BTreeMap<String, String>,
    /// The names of the fields that pages show as dots.
    masked: BTreeSet<String>,
}

impl Journey {
    pub(super) fn of(exchanges: &[Exchange]) -> Self {
        let pages = exchanges.iter().map(|one| &one.response.text).filter(|page| page.contains("password"));
        let masked = pages
            .filter_map(|page| css(page, "input[type=password]", Some("name"), usize::MAX))
            .flatten()
            .collect();
        let (known, spans, secrets) = Default::default();
        let mut builder = Builder { exchanges, journey: Self::default(), known, spans, secrets, masked };
        // A second password belongs to a sign-up.
        let passwords = Vec::from_iter(exchanges.iter().map(|one| builder.note_passwords(one)));
        let login = passwords.iter().position(|count| *count > 0).filter(|first| passwords[*first] == 1);
        builder.journey.login = login.map_or(0, |index| index + 1);
        let form = login.map(|index| &exchanges[index]).filter(|one| one.response.url.is_some());
        let is_own = |path: &&str| {
            let mut later = exchanges[builder.journey.login..]
                .iter()
                .map(|one| one.response.url.as_ref().unwrap_or(&one.url));
            !is_token(path) && later.all(|url| !url.as_str().contains(path))
        };
        builder.journey.login_page = form.map(|one| one.url.path()).filter(is_own).map(str::to_owned);
        for exchange in exchanges {
            let step = builder.step(exchange);
            builder.journey.steps.push(step);
            for (name, value) in exchange.new_cookies.iter().filter(|(_, value)| is_token(value)) {
                builder.secrets.insert(value.clone(), member("cookies", name));
                let decoded = percent_decode_str(value).decode_utf8_lossy().into_owned();
                builder.secrets.entry(decoded).or_insert_with(|| member("cookies", name) + " | urldecode");
            }
        }
        let mut journey = builder.journey;
        let has_token = |one: &Exchange| {
            ["token", "access_token", "accessToken"].iter().any(|key| one.response.json.get(key).is_some())
        };
        if exchanges.iter().any(has_token)
            && exchanges
                .iter()
                .all(|one| one.cookies.is_empty() && header(&one.headers, "authorization").is_none())
        {
            journey.notes.insert("warning: no request has cookies or an Authorization header; in Chrome, export the HAR \"with sensitive data\"".to_owned());
        }
        // After a logout, the next flow has to log in again.
        let logout = pattern("(?i)(log|sign)[-_]?out");
        if journey.login == exchanges.len() || exchanges.iter().any(|one| logout.is_match(one.url.path())) {
            journey.login = 0;
        }
        journey
    }
}

impl Builder<'_> {
    fn is_password(&self, name: &str) -> bool {
        self.masked.contains(name) || PASSWORD.is_match(&identifier(name))
    }

    /// Returns how many it sends. Other fields may repeat one.
    fn note_passwords(&mut self, exchange: &Exchange) -> usize {
        let mut found = match &exchange.body {
            Body::Form { fields, .. } => fields.clone(),
            Body::Text(text) => named_strings("", &serde_json::from_str(text).unwrap_or_default()),
        };
        found.retain(|(name, value)| self.is_password(name) && !is_flag(value));
        found.iter().for_each(|(name, value)| drop(self.environment(name, value)));
        found.len()
    }

    fn step(&mut self, exchange: &Exchange) -> Step {
        let mut step =
            Step { redirects: exchange.response.url.is_some(), until: until(exchange), ..Step::default() };
        match &exchange.body {
            Body::Text(text) if serde_json::from_str::<Value>(text).is_ok() => step.body = self.json(text),
            Body::Text(text) => step.body = self.literal(text),
            Body::Form { fields, files, is_multipart } => {
                step.fields = fields
                    .iter()
                    .map(|(name, value)| (name.clone(), self.field(name, value, value)))
                    .collect();
                step.is_multipart = *is_multipart && files.is_empty();
                for (name, file) in files {
                    let file = file.rsplit(['/', '\\']).next().unwrap_or(file);
                    self.journey.notes.insert(format!("put {file} beside the scenario: the flow uploads it"));
                    step.files.push((name.clone(), file.to_owned()));
                }
            }
        }
        step.headers = self.headers(exchange);
        let path = self.path(exchange.url.path());
        let words = Vec::from_iter(
            path.split('/')
                .filter(|word| !word.contains('{') && !is_token(word))
                .map(identifier)
                .filter(|word| !word.is_empty()),
        );
        let words = if words.is_empty() {
            "home".to_owned()
        } else {
            words[words.len().saturating_sub(2)..].join("_")
        };
        step.name = identifier(&format!("{} {words}", exchange.method));
        let query = exchange.url.query().map(|query| format!("?{}", self.query(query))).unwrap_or_default();
        step.line = format!("{} {path}{query}", exchange.method);
        if step.until.is_none() && exchange.earlier.len() > 1 {
            self.journey.notes.insert(format!(
                "{} was repeated in the recording; to wait for something, give its step `until`",
                step.name
            ));
        }
        step.expect = match (exchange.response.status, &exchange.response.url) {
            // A form that is refused comes back with 200 too, but stays at its URL.
            (200..300 | 304, Some(url)) if exchange.is_write() => {
                let is_fixed =
                    |part: &str| !part.contains(|c: char| c.is_ascii_digit()) && !self.is_typed(part);
                let parts = url.path().split('/').map(|part| match part {
                    _ if is_number(part) => "[0-9]+".to_owned(),
                    _ if is_fixed(part) => escape(part).replace("\\-", "-"),
                    _ => "[^/]+".to_owned(),
                });
                let end = if url.query().is_some() { "[?]" } else { "(?:#|$)" };
                Some(
                    format!(
                        "url | regex({})",
                        quoted(&format!("//[^/]+{}{end}", Vec::from_iter(parts).join("/")))
                    )
                    .into(),
                )
            }
            (200..300 | 304, _) => None,
            (status, _) => {
                self.journey
                    .notes
                    .insert(format!("{} got {status} in the recording, and expects that", step.name));
                step.redirects &= status >= 400;
                Some((status as i64).into())
            }
        };
        step
    }

    fn is_typed(&self, text: &str) -> bool {
        self.known.keys().any(|(value, _)| !text.is_empty() && identifier(value) == identifier(text))
    }

    fn headers(&mut self, exchange: &Exchange) -> Vec<(String, String)> {
        let mut headers = Vec::<(String, String)>::new();
        for (name, value) in &exchange.headers {
            let is_needed = match &*name.to_ascii_lowercase() {
                "accept" => !value.starts_with("text/html") && value != "*/*",
                "content-type" => {
                    matches!(&exchange.body, Body::Text(text) if !text.is_empty() && value != "application/json")
                }
                // Over HTTPS, CSRF protection asks for it.
                "origin" => exchange.url.scheme() == "https",
                name => name != "te" && !OF_THE_BROWSER.split(' ').any(|start| name.starts_with(start)),
            };
            if is_needed && header(&headers, name).is_none() {
                let template =
                    match value.split_once(' ').filter(|_| name.eq_ignore_ascii_case("authorization")) {
                        Some((scheme, token)) => {
                            format!("{} {}", Template::escape(scheme), self.field("token", token, token))
                        }
                        None => self.field(name, value, value),
                    };
                headers.push((name.clone(), template));
            }
        }
        headers
    }

    fn path(&mut self, path: &str) -> String {
        let mut name = "";
        let segments = path.split('/').map(|segment| {
            let end = segment.rfind('.').filter(|at| is_number(&segment[..*at])).unwrap_or(segment.len());
            let value = &percent_decode_str(&segment[..end]).decode_utf8_lossy();
            let template = self.template(Wanted { name, value, is_segment: true }, &segment[..end]);
            name = if is_number(segment) || is_token(segment) { name } else { segment };
            template + &self.literal(&segment[end..])
        });
        Vec::from_iter(segments).join("/")
    }

    fn query(&mut self, query: &str) -> String {
        let pairs = query.split('&').map(|pair| {
            match pair.split_once('=').zip(form_urlencoded::parse(pair.as_bytes()).next()) {
                Some(((key, raw), (name, value))) => {
                    format!("{}={}", Template::escape(key), self.field(&name, &value, raw))
                }
                None => self.literal(pair),
            }
        });
        Vec::from_iter(pairs).join("&")
    }

    /// Works on the text, so that order and spelling stay. Outside of its strings, JSON has nothing that starts a placeholder.
    fn json(&mut self, text: &str) -> String {
        let mut key = String::new();
        let replace = |token: &Captures| {
            let Some(raw) = token.get(1).map(|raw| raw.as_str()) else {
                return self.field(&key, &token[0], &token[0]);
            };
            let value: String = serde_json::from_str(&format!("\"{raw}\"")).unwrap_or_default();
            if token.get(2).is_none() {
                return format!("\"{}\"", self.field(&key, &value, raw));
            }
            key = value;
            Template::escape(&token[0])
        };
        pattern(r#""((?:[^"\\]|\\.)*)"(\s*:)?|-?[0-9][0-9.eE+-]*"#).replace_all(text, replace).into_owned()
    }

    fn field(&mut self, name: &str, value: &str, raw: &str) -> String {
        // A bare `id` is that of the request's resource.
        let name = if name == "id" {
            &format!("{}_id", self.exchanges[self.journey.steps.len()].resource())
        } else {
            name
        };
        self.template(Wanted { name, value, is_segment: false }, raw)
    }

    /// The template for a value that was sent as `raw`.
    fn template(&mut self, wanted: Wanted, raw: &str) -> String {
        self.expression(wanted)
            .map_or_else(|| self.literal(raw), |expression| format!("{{{{ {expression} }}}}"))
    }

    fn expression(&mut self, wanted @ Wanted { name, value, is_segment }: Wanted) -> Option<String> {
        let index = Some(self.journey.steps.len()).filter(|_| !value.is_empty())?;
        // A test account's name may be its password too.
        let is_user = ["user", "login", "mail"].iter().any(|word| name.to_lowercase().contains(word));
        if !is_segment
            && !is_flag(value)
            && (self.is_password(name) || (!is_user && self.secrets.contains_key(value)))
        {
            return Some(self.environment(name, value));
        }
        let whole = (value.to_owned(), String::new());
        let key = if wanted.is_unique() { whole.clone() } else { (value.to_owned(), wanted.subject()) };
        if let Some(known) = self.known.get(&key).or(self.known.get(&whole)) {
            self.spans.entry(known.clone()).and_modify(|span| span.1 = index);
            return Some(known.clone());
        }
        if let Some(secret) = self.secrets.get(value).filter(|_| is_segment && is_token(value)) {
            return Some(secret.clone());
        }
        if let Some((step, source)) = self.source(wanted) {
            let name = self.save(step, source);
            self.known.insert(key, name.clone());
            return Some(name);
        }
        let is_cookie = is_token(value)
            && self.exchanges[index].cookies.iter().any(|(_, own)| percent_decode_str(own).eq(value.bytes()));
        if is_cookie || (!is_segment && is_secret_name(name) && !is_flag(value)) {
            return Some(self.environment(name, value));
        }
        if let Some((_, other)) = self.known.iter().find(|((own, _), _)| own == value && value != "1") {
            self.journey
                .notes
                .insert(format!("{name} stays {value}; if that is an ID, write {{{{ {other} }}}} for it"));
        }
        let is_new = self.exchanges[index].is_write()
            && !self.exchanges[..index].iter().any(|one| one.response.text.contains(&format!("\"{value}\"")));
        let is_uuid = pattern("^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$").is_match(value);
        let last_word = name.trim_end_matches(']').rsplit(['[', '.']).next().unwrap_or(name);
        let made = match () {
            () if !is_new || index < self.journey.login || is_segment => return None,
            () if is_uuid => "{{ uuid() }}".to_owned(),
            () if UNIQUE_FIELDS.contains(&last_word) && !is_number(value) => {
                let (name, domain) = value.split_at(value.find('@').unwrap_or(value.len()));
                self.literal(name) + "-{{ uuid()[:8] }}" + &self.literal(domain)
            }
            () => return None,
        };
        let name = self.free_name(name, 0);
        self.journey.notes.insert(format!("each flow makes its own {name}; see `values`"));
        self.journey.values.push((name.clone(), made));
        self.known.insert(whole, name.clone());
        Some(name)
    }

    /// The earlier step that has handed out a value. An ID comes from the write that has created it, and a token from
    /// the latest page.
    fn source(&self, wanted: Wanted) -> Option<(usize, Source)> {
        let earlier = &self.exchanges[..self.journey.steps.len()];
        // From then on, responses only repeat what the client has said.
        let in_path = format!("/{}/{}/", wanted.name, wanted.value);
        let sent = earlier
            .iter()
            .position(|one| wanted.is_segment && format!("{}/", one.url.path()).contains(&in_path));
        let mut order = Vec::from_iter(
            (0..sent.unwrap_or(earlier.len()))
                .rev()
                .filter(|step| wanted.may_vary() || wanted.subject() == earlier[*step].resource()),
        );
        if wanted.is_segment || !wanted.is_unique() {
            order.sort_by_key(|step| {
                if earlier[*step].is_write() && *step >= self.journey.login { *step } else { usize::MAX }
            });
        }
        let find = |is_loose: bool| {
            let mut steps = order.iter().filter(|step| !is_loose || earlier[**step].is_write());
            steps.find_map(|step| Some((*step, wanted.find(&earlier[*step], is_loose)?)))
        };
        find(false).or_else(|| find(true).filter(|_| wanted.is_segment && wanted.value.len() > 2))
    }

    fn save(&mut self, step: usize, Source { name, expression }: Source) -> String {
        let name = self.free_name(&name, step);
        self.known.retain(|_, other| *other != name);
        self.spans.insert(name.clone(), (step, self.journey.steps.len()));
        self.journey.steps[step].save.push((name.clone(), expression));
        name
    }

    /// A name that no value needs after this step. Every flow needs those that it takes from the login.
    fn free_name(&self, wish: &str, step: usize) -> String {
        let wish = identifier(wish);
        let is_reserved = wish.is_empty() || RESERVED.split(' ').any(|word| word == wish);
        let Journey { login, values, .. } = &self.journey;
        numbered(&if is_reserved { identifier(&format!("saved {wish}")) } else { wish }, |name| {
            values.iter().any(|(own, _)| own == name)
                || self.spans.get(name).is_some_and(|(from, to)| *to > step || (from < login && to >= login))
        })
    }

    /// The expression for a secret that the user has to provide.
    fn environment(&mut self, name: &str, value: &str) -> String {
        if !self.secrets.contains_key(value) {
            // PWD is the shell's.
            let wish =
                if self.is_password(name) { "PASSWORD".to_owned() } else { identifier(name).to_uppercase() };
            let variable =
                numbered(&wish, |name| self.secrets.values().any(|other| *other == format!("env.{name}")));
            self.journey.notes.insert(format!(
                "set the environment variable {variable}: the value of {name} is not in the scenario"
            ));
            self.secrets.insert(value.to_owned(), format!("env.{variable}"));
        }
        self.secrets[value].clone()
    }

    /// A template that renders as this text, and does not contain the secrets within it.
    fn literal(&mut self, text: &str) -> String {
        let embedded = pattern(
            r#"(?i)(passw(?:or)?d|pwd|secret|token)(?:\\*"?\s*[:=]\s*\\*["']([^"'\\]+)|>([^<\s][^<]*)</|=([^&\s"]+))"#,
        );
        let mut found = Vec::new();
        for groups in embedded.captures_iter(text) {
            let secret = (2..=4).find_map(|group| groups.get(group));
            found
                .extend(secret.map(|secret| (secret.range(), self.environment(&groups[1], secret.as_str()))));
        }
        for (secret, expression) in self
            .secrets
            .iter()
            .filter(|(secret, _)| secret.len() >= 8 && !secret.chars().all(char::is_lowercase))
        {
            found.extend(
                text.match_indices(secret).map(|(at, _)| (at..at + secret.len(), expression.clone())),
            );
        }
        found.sort_by_key(|(range, _)| range.start);
        let (mut template, mut done) = (String::new(), 0);
        for (range, expression) in found {
            if range.start >= done {
                // With the first brace of the placeholder, so that one before it is escaped.
                template += &format!(
                    "{}{{ {expression} }}}}",
                    Template::escape(&format!("{}{{", &text[done..range.start]))
                );
            }
            done = done.max(range.end);
        }
        template + &Template::escape(&text[done..])
    }
}

/// The condition that has ended a series of equal requests.
fn until(exchange: &Exchange) -> Option<String> {
    fn changed(path: &str, last: &Value, earlier: &[&Value]) -> Option<String> {
        match last {
            _ if earlier.contains(&last) => None,
            Value::Object(fields) => fields.iter().find_map(|(key, one)| {
                changed(&member(path, key), one, &Vec::from_iter(earlier.iter().map(|before| &before[key])))
            }),
            _ if earlier.iter().all(|before| before.is_null()) => Some(path.to_owned()),
            Value::String(word) if word.chars().all(char::is_alphabetic) && !is_token(word) => {
                Some(format!("{path} == {}", quoted(word)))
            }
            _ => (last.is_boolean() || *last == 100).then(|| format!("{path} == {last}")),
        }
    }
    let (last, earlier) = (&exchange.response, Some(&exchange.earlier).filter(|all| !all.is_empty())?);
    let by_status = (last.status == 200 && earlier.iter().all(|one| one.status == 202))
        .then(|| "status == 200".to_owned());
    by_status.or_else(|| changed("body", &last.json, &Vec::from_iter(earlier.iter().map(|one| &one.json))))
}

fn is_flag(value: &str) -> bool {
    matches!(value, "" | "true" | "false" | "on" | "0" | "1")
}

/// The strings in JSON with their keys. A `value` goes by the `name` beside it, or by its parent.
fn named_strings(name: &str, json: &Value) -> Vec<(String, String)> {
    match json {
        Value::String(text) => vec![(name.to_owned(), text.clone())],
        Value::Array(list) => list.iter().flat_map(|one| named_strings(name, one)).collect(),
        Value::Object(fields) => {
            let label = json["name"].as_str().unwrap_or(name);
            fields
                .iter()
                .flat_map(|(key, one)| named_strings(if key == "value" { label } else { key }, one))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// `name`, or else `name_2`, and so on.
pub(super) fn numbered(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut all = std::iter::once(name.to_owned()).chain((2..).map(|number| format!("{name}_{number}")));
    all.find(|name| !is_taken(name)).unwrap_or_default()
}
