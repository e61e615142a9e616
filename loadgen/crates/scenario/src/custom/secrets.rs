//! Keeps the secrets of a scenario out of what a run writes.
//!
//! A copy of the scenario takes each secret from an environment variable instead, so it can still be run.

use std::{cmp::Reverse, collections::BTreeMap};

use toml::{Table, Value};

use super::{Custom, Template, encoding::url_component};

/// What stands for a secret in logs and errors.
const REDACTED: &str = "[redacted]";
/// Shorter secrets are not searched for, because they occur by chance.
const MIN_SEARCHED: usize = 4;
/// A name is that of a secret if one of its words, or two in a row, end with one of these, as in `PGPASSWORD`.
const ENDINGS: &str = "secret password passwd passphrase token credential authorization cookie apikey accesskey \
                       privatekey licensekey subscriptionkey signature sessionid";
/// So is one with one of these words.
const WORDS: &str = "auth bearer jwt pass pw pwd sig";
/// A name that ends with one of these words is that of a setting, such as `token_url` or `auth_mode`.
const SETTINGS: &str = "algorithm count dir enabled endpoint file length limit mechanism method mode name path plugin \
                        port provider rate scheme size timeout ttl type uri url user username";

/// Whether a variable, header or field of this name holds a secret.
#[doc(hidden)]
pub fn is_secret_name(name: &str) -> bool {
    let mut spaced = String::new();
    for (previous, c) in " ".chars().chain(name.chars()).zip(name.chars()) {
        spaced.extend((previous.is_ascii_lowercase() && c.is_ascii_uppercase()).then_some(' '));
        spaced.push(if c.is_ascii_alphabetic() { c.to_ascii_lowercase() } else { ' ' });
    }
    let words: Vec<&str> = spaced.split_whitespace().collect();
    let is_among = |list: &str, word: &&str| list.split(' ').any(|one| one == *word);
    let has_ending = |start: &str| {
        let singular = start.strip_suffix('s').unwrap_or(start);
        ENDINGS.split(' ').any(|ending| singular.ends_with(ending))
    };
    let is_setting = words.last().is_some_and(|last| is_among(SETTINGS, last))
        || words.first().is_some_and(|first| is_among("max min num", first));
    !is_setting
        && (words.iter().any(|word| is_among(WORDS, word))
            || (1..=words.len()).any(|end| has_ending(&words[..end].concat())))
}

/// Values that must not be written anywhere.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct Secrets(Vec<String>);

impl Secrets {
    /// Adds one, in the forms in which a server may quote it.
    pub fn add(&mut self, secret: &str) {
        if secret.starts_with(['[', '{']) {
            serde_json::from_str(secret).iter().for_each(|json| self.add_json(json, true));
        }
        let json = serde_json::Value::from(secret).to_string();
        // `Bearer abc` is quoted as `abc`, too.
        let credentials = secret.split_once(' ').map_or(secret, |(_, credentials)| credentials);
        for form in [secret, credentials, &json[1..json.len() - 1], &url_component(secret)] {
            if form.len() >= MIN_SEARCHED && !self.0.iter().any(|known| known == form) {
                self.0.push(form.to_owned());
            }
        }
        self.0.sort_by_key(|secret| Reverse(secret.len()));
    }

    /// Adds those within a text, such as `token=abc` or `"token": "abc"`.
    pub fn add_embedded(&mut self, text: &str) {
        embedded(text, false).into_iter().for_each(|(_, range)| self.add(&text[range]));
    }

    /// A text without the secrets within it.
    pub fn hide_embedded(text: &str) -> String {
        let mut hidden = text.to_owned();
        embedded(text, false).into_iter().rev().for_each(|(_, range)| hidden.replace_range(range, REDACTED));
        hidden
    }

    /// Adds the fields of an object, at any depth, that have the name of a secret.
    pub fn add_fields(&mut self, object: &serde_json::Value) {
        self.add_json(object, false);
    }

    fn add_json(&mut self, json: &serde_json::Value, is_secret: bool) {
        use serde_json::Value as Json;
        match json {
            Json::Object(fields) => {
                fields.iter().for_each(|(name, one)| self.add_json(one, is_secret || is_secret_name(name)));
            }
            Json::Array(list) => list.iter().for_each(|one| self.add_json(one, is_secret)),
            Json::String(text) if is_secret => self.add(text),
            Json::Number(number) if is_secret => self.add(&number.to_string()),
            _ => {}
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The text without them.
    pub fn redact(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, REDACTED))
    }
}

/// Moves secrets from the tables of a scenario into environment variables.
#[derive(Default)]
struct Redactor {
    moved: BTreeMap<String, String>,
    /// The templates under the names of secrets. The variables that they use are secrets, whatever they are called.
    sensitive: String,
}

impl Redactor {
    /// Returns the expression that stands for the secret.
    fn take(&mut self, name: &str, secret: String) -> String {
        let name = name.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let mut variable = format!("VEIL_SECRET_{name}");
        while self.moved.get(&variable).is_some_and(|other| *other != secret) {
            variable.push('_');
        }
        self.moved.insert(variable.clone(), secret);
        format!("env.{variable}")
    }

    /// Redacts the templates in a table of `[client]` or `[node]`. Without `literals`, it only looks at them.
    fn templates(&mut self, name: &str, value: &mut Value, literals: bool) {
        match value {
            // These hold expressions on responses, and names of files.
            _ if matches!(name, "save" | "responses" | "data")
                && !value.is_str()
                && value.get("command").is_none() => {}
            Value::Table(table) => {
                table.iter_mut().for_each(|(name, one)| self.templates(name, one, literals));
            }
            Value::Array(list) => {
                // In a command, `--password` names the word that follows it.
                let mut flag = None::<String>;
                for word in list {
                    let text = word.as_str().unwrap_or_default().to_owned();
                    let flag = std::mem::replace(&mut flag, text.starts_with('-').then(|| text.clone()));
                    let flag = flag.filter(|flag| !flag.contains('=') && !text.starts_with('-'));
                    self.templates(
                        flag.as_deref().filter(|flag| is_secret_name(flag)).unwrap_or(name),
                        word,
                        literals,
                    );
                }
            }
            Value::String(text) => {
                let source = text.clone();
                let is_whole = is_secret_name(name) && !source.is_empty();
                let found = match is_whole {
                    true => vec![(name.trim_start_matches('-'), 0..source.len())],
                    false => embedded(&source, name == "body"),
                };
                for (name, range) in found.into_iter().rev() {
                    match Template::unescape(&source[range.clone()]) {
                        None => self.sensitive.extend([&source[range], " "]),
                        Some(secret) if literals => {
                            // A part of a text is already encoded for its place.
                            let filter = if is_whole { "" } else { " | safe" };
                            text.replace_range(
                                range,
                                &format!("{{{{ {}{filter} }}}}", self.take(name, secret)),
                            );
                        }
                        Some(_) => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn vars(&mut self, name: &str, value: &mut Value, is_within_secret: bool) {
        let is_secret = is_within_secret || is_secret_name(name) || mentions(&self.sensitive, name);
        let secret = match value {
            Value::Table(table) => {
                return table.iter_mut().for_each(|(own, one)| self.vars(own, one, is_secret));
            }
            Value::Array(list) => return list.iter_mut().for_each(|one| self.vars(name, one, is_secret)),
            Value::String(text) if uses_environment(text) => {
                return self.sensitive.extend([text.as_str(), " "].into_iter().filter(|_| is_secret));
            }
            Value::String(text) if !text.is_empty() && (is_secret || !embedded(text, false).is_empty()) => {
                text.clone()
            }
            // Smaller numbers are settings, such as `auth_retries`.
            Value::Integer(number @ 1000..) if is_secret => number.to_string(),
            _ => return,
        };
        *value = format!("{{{{ {} }}}}", self.take(name, secret)).into();
    }
}

/// Whether a value of `[vars]` is a template, which it only is if it uses an environment variable.
pub(super) fn uses_environment(text: &str) -> bool {
    text.split("{{").skip(1).any(|expression| expression.trim_start().starts_with("env"))
}

/// Whether a template has a field of this name, as in `vars.NAME` or `env['NAME']`.
fn mentions(template: &str, name: &str) -> bool {
    template.match_indices(name).any(|(at, _)| {
        template[..at].ends_with(['.', '\'', '"'])
            && !template[at + name.len()..]
                .starts_with(|next: char| next.is_ascii_alphanumeric() || next == '_')
    })
}

/// The secrets within a text, with their names: `name=value`, `"name": value` and `://user:password@`. In a form, a
/// value may have spaces.
fn embedded(text: &str, is_form: bool) -> Vec<(&str, std::ops::Range<usize>)> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    let name_before =
        |end: usize| text[text[..end].trim_end_matches(is_name).len()..end].trim_start_matches('-');
    let mut found: Vec<(&str, std::ops::Range<usize>)> = Vec::new();
    for (at, sign) in text.match_indices(['=', ':']) {
        let (before, after) = text.split_at(at);
        // Within a placeholder, these are Jinja's own signs.
        if before.rfind("{{").max(before.rfind("{%")) > before.rfind("}}").max(before.rfind("%}"))
            || found.last().is_some_and(|(_, range)| at < range.end)
        {
            continue;
        }
        let length_until = |start: usize, ends: &[char]| {
            let mut length = 0;
            while let Some(c) = text[start + length..].chars().next() {
                let rest = &text[start + length..];
                length += match c {
                    '{' if rest.starts_with("{{") => rest.find("}}").map_or(rest.len(), |end| end + 2),
                    '\\' => rest.chars().take(2).map(char::len_utf8).sum(),
                    _ if ends.contains(&c) => break,
                    _ => c.len_utf8(),
                };
            }
            start..start + length
        };
        let rest = after[1..].trim_start();
        let start = text.len() - rest.len();
        // JSON, TOML, or GraphQL within a JSON string.
        let quoted = match rest.strip_prefix("\\\"") {
            Some(inner) => inner.find("\\\"").map(|end| start + 2..start + 2 + end),
            None => rest
                .chars()
                .next()
                .filter(|c| "\"'".contains(*c))
                .map(|quote| length_until(start + 1, &[quote])),
        };
        let key = before.trim_end().trim_end_matches(['"', '\\']);
        let candidate = if after.starts_with("://") {
            let authority = length_until(at + 3, &['/', ' ', '"', '\n']);
            let user = text[authority.clone()].rsplit_once('@').map(|(user, _)| user);
            let password = user.and_then(|user| Some(user.find(':')? + 1..user.len()));
            password.map(|range| ("password", authority.start + range.start..authority.start + range.end))
        } else if let Some(value) = quoted {
            Some((name_before(key.len()), value))
        } else if sign == "=" {
            let ends: &[char] = if is_form { &['&', '"', '\n'] } else { &['&', ';', ' ', '\n', '"', '\''] };
            Some((name_before(at), length_until(at + 1, ends)))
        } else if before.trim_end().ends_with('"') && is_secret_name(name_before(key.len())) {
            let mut json = serde_json::Deserializer::from_str(rest).into_iter::<serde_json::Value>();
            let value = match json.next() {
                Some(Ok(value)) if value.is_null() || value.is_boolean() => None,
                Some(Ok(_)) => Some(start..start + json.byte_offset()),
                _ => rest.starts_with("{{").then(|| length_until(start, &[',', '}', ']'])),
            };
            value.map(|value| (name_before(key.len()), value))
        } else {
            None
        };
        found.extend(candidate.filter(|(name, range)| is_secret_name(name) && !range.is_empty()));
    }
    found
}

impl Custom {
    fn redact(&self) -> (Table, Redactor) {
        let mut tables = self.verbatim.clone();
        let mut redactor = Redactor::default();
        // What `[node]` spells out belongs to nodes that only exist for this run.
        for (name, literals) in
            [("node", self.node.is_running()), ("client", true), ("workload", true), ("check", true)]
        {
            tables.get_mut(name).into_iter().for_each(|table| redactor.templates(name, table, literals));
        }
        let nodes =
            tables.get_mut("node").and_then(Value::as_table_mut).into_iter().flat_map(Table::iter_mut);
        nodes
            .filter_map(|(_, node)| node.get_mut("vars"))
            .for_each(|vars| redactor.vars("vars", vars, false));
        tables.get_mut("vars").into_iter().for_each(|vars| redactor.vars("vars", vars, false));
        (tables, redactor)
    }

    /// The same system, with environment variables in the place of its secrets when it is written.
    pub(crate) fn redacted(&self) -> Self {
        Self { verbatim: self.redact().0, ..self.clone() }
    }

    /// The environment variables that a redacted copy of its scenario needs.
    pub(crate) fn secret_variables(&self) -> BTreeMap<String, String> {
        self.redact().1.moved
    }

    /// Its secrets, and those that it takes from the environment.
    #[doc(hidden)]
    pub fn secrets(&self) -> Secrets {
        let (tables, Redactor { moved, sensitive }) = self.redact();
        let text = tables.to_string();
        let mut secrets = Secrets::default();
        let mut add = |value: &str| {
            secrets.add(value);
            secrets.add_embedded(value);
        };
        moved.values().for_each(|value| add(value));
        for (name, value) in std::env::vars_os() {
            let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
            let is_secret =
                is_secret_name(name) || mentions(&sensitive, name) || !embedded(value, false).is_empty();
            if is_secret && mentions(&text, name) {
                add(value);
            }
        }
        secrets
    }
}
