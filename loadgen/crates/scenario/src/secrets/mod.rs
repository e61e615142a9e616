//! Keeps the secrets of a scenario out of what a run writes.
//!
//! A copy of the scenario takes each secret from an environment variable instead, so it can still be run.

mod compose;
mod embedded;
mod outline;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use toml::{Table, Value};

pub use self::outline::outline;
use crate::{
    document::{Invalid, Item},
    template::{Template, encoding::url_component},
};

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

/// The entry of `[vars]` that takes the secrets of a Compose project to load generators. Templates do not see it.
pub(crate) const DISCOVERED: &str = "veil.secrets";

/// The tables whose keys are the user's names. Elsewhere, a marked name such as `key` is one of the scenario's own keys.
const OWN_KEYS: [&str; 4] = ["headers", "env", "form", "values"];

/// Whether a variable, header or field of this name holds a secret.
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

/// The names of secrets: the usual ones, and those that `client.secrets` marks.
#[derive(Clone, Default)]
struct Names {
    marked: Vec<String>,
}

impl Names {
    fn contains(&self, name: &str) -> bool {
        let name = form_decoded(name.trim_start_matches('-'));
        let mut parts = name.split(['[', ']', '.']).chain([name.as_str()]);
        is_secret_name(&name)
            || parts.any(|part| self.marked.iter().any(|marked| marked.eq_ignore_ascii_case(part)))
    }
}

/// A name or value of a form, as the server reads it.
fn form_decoded(text: &str) -> String {
    let field = format!("={}", text.replace('&', "%26"));
    url::form_urlencoded::parse(field.as_bytes()).map(|(_, value)| value).collect()
}

/// Values that must not be written anywhere.
#[derive(Clone, Default)]
pub struct Secrets {
    values: Vec<String>,
    names: Names,
}

impl Secrets {
    /// What stands for one.
    pub const MASK: &str = REDACTED;

    /// Whether a variable, header or field of this name holds one.
    pub fn is_name(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Adds one, in the forms in which a server may quote it.
    pub fn add(&mut self, secret: &str) {
        if secret.starts_with(['[', '{']) {
            serde_json::from_str(secret).iter().for_each(|json| self.add_json(json, true));
        }
        let json = serde_json::Value::from(secret).to_string();
        let in_form = String::from_iter(url::form_urlencoded::byte_serialize(secret.as_bytes()));
        // `Bearer abc` is quoted as `abc`, too.
        let credentials = secret.split_once(' ').map_or(secret, |(_, credentials)| credentials);
        for form in [
            secret,
            credentials,
            &json[1..json.len() - 1],
            &url_component(secret),
            &in_form,
            &form_decoded(secret),
        ] {
            if form.len() >= MIN_SEARCHED && !self.values.iter().any(|known| known == form) {
                self.values.push(form.to_owned());
            }
        }
        self.values.sort_by_key(|secret| Reverse(secret.len()));
    }

    /// Adds those within a text, such as `token=abc` or `"token": "abc"`.
    pub fn add_embedded(&mut self, text: &str) {
        embedded::find(text, false, &self.names).into_iter().for_each(|(_, range)| self.add(&text[range]));
    }

    /// Whether a text has a field with the name of one.
    pub(crate) fn has_embedded(&self, text: &str) -> bool {
        !embedded::find(text, false, &self.names).is_empty()
    }

    /// A text without the secrets within it.
    pub fn hide_embedded(text: &str) -> String {
        let mut hidden = text.to_owned();
        let found = embedded::find(text, false, &Names::default());
        found.into_iter().rev().for_each(|(_, range)| hidden.replace_range(range, REDACTED));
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
                fields.iter().for_each(|(name, one)| self.add_json(one, is_secret || self.is_name(name)));
            }
            Json::Array(list) => list.iter().for_each(|one| self.add_json(one, is_secret)),
            Json::String(text) if is_secret => self.add(text),
            Json::Number(number) if is_secret => self.add(&number.to_string()),
            _ => {}
        }
    }

    /// Without settings, stock passwords such as `postgres`, and these names. Hiding those would garble a text, and protect nothing.
    #[must_use]
    pub fn without_common(mut self, names: &[&str]) -> Self {
        self.values.retain(|value| !compose::is_plain(value) && !names.contains(&value.as_str()));
        self
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The text without them.
    pub fn redact(&self, text: &str) -> String {
        self.values.iter().fold(text.to_owned(), |text, secret| text.replace(secret, REDACTED))
    }
}

/// Checks `client.secrets`. A path or a value would mark nothing.
pub(crate) fn check_names(list: &Item) -> Result<(), Invalid> {
    const NAME: &str = "the name of a variable, header or field, such as \"pin\"";
    for item in list.array("a list of names, such as [\"pin\"]")? {
        let name = item.string(NAME)?;
        if name.is_empty() || name.contains(['=', ':', ',', '.', ' ']) {
            return Err(item.invalid("is not a single name", NAME));
        }
    }
    Ok(())
}

/// Moves secrets from the tables of a scenario into environment variables.
#[derive(Default)]
struct Redactor {
    names: Names,
    moved: BTreeMap<String, String>,
    /// The templates under the names of secrets. The variables that they use are secrets, whatever they are called.
    sensitive: String,
}

impl Redactor {
    /// Returns the expression that stands for the secret.
    fn take(&mut self, name: &str, secret: String) -> String {
        let name = form_decoded(name)
            .replace(']', "")
            .to_ascii_uppercase()
            .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let mut variable = format!("VEIL_SECRET_{name}");
        while self.moved.get(&variable).is_some_and(|other| *other != secret) {
            variable.push('_');
        }
        self.moved.insert(variable.clone(), secret);
        format!("env.{variable}")
    }

    /// Redacts the templates in a table of `[client]` or `[node]`. Without `literals`, it only looks at them.
    /// With `is_own`, the user has chosen the name.
    fn templates(&mut self, name: &str, is_own: bool, value: &mut Value, literals: bool) {
        match value {
            Value::Table(table) => {
                let is_request =
                    table.get("request").and_then(Value::as_str).is_some_and(|line| line.contains(' '));
                let are_own = is_own || (OWN_KEYS.contains(&name) && !is_request);
                // These are no templates, but expressions on responses, and names of files or secrets.
                let skipped: &[&str] = match name {
                    _ if is_request => &["save", "responses", "expect", "files"],
                    "client" => &["data", "secrets"],
                    _ => &[],
                };
                // Sorted, because the order decides the names of the variables.
                let entries = table.iter_mut().filter(|(key, _)| !skipped.contains(&key.as_str()));
                for (key, one) in BTreeMap::from_iter(entries) {
                    self.templates(key, are_own, one, literals);
                }
            }
            Value::Array(list) => {
                // In a command, `--password` names the word that follows it.
                let mut flag = None::<String>;
                for word in list {
                    let text = word.as_str().unwrap_or_default().to_owned();
                    let flag = std::mem::replace(&mut flag, text.starts_with('-').then(|| text.clone()));
                    let flag = flag.filter(|flag| !flag.contains('=') && !text.starts_with('-'));
                    let flag = flag.filter(|flag| self.names.contains(flag));
                    self.templates(flag.as_deref().unwrap_or(name), is_own || flag.is_some(), word, literals);
                }
            }
            Value::String(text) => {
                let source = text.clone();
                let is_named = if is_own { self.names.contains(name) } else { is_secret_name(name) };
                let is_whole = is_named && !source.is_empty();
                let found = match is_whole {
                    true => vec![(name.trim_start_matches('-'), 0..source.len())],
                    false => embedded::find(&source, name == "body", &self.names),
                };
                for (name, range) in found.into_iter().rev() {
                    match Template::unescape(&source[range.clone()]) {
                        None => {
                            self.sensitive.extend([&source[range.clone()], " "]);
                            for quoted in constants(&source, range).filter(|_| literals) {
                                let secret = source[quoted.start + 1..quoted.end - 1].to_owned();
                                text.replace_range(quoted, &self.take(name, secret));
                            }
                        }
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
        let is_secret = is_within_secret || self.names.contains(name) || mentions(&self.sensitive, name);
        let secret = match value {
            Value::Table(table) => {
                return table.iter_mut().for_each(|(own, one)| self.vars(own, one, is_secret));
            }
            Value::Array(list) => return list.iter_mut().for_each(|one| self.vars(name, one, is_secret)),
            Value::String(text) if uses_environment(text) => {
                return self.sensitive.extend([text.as_str(), " "].into_iter().filter(|_| is_secret));
            }
            Value::String(text)
                if !text.is_empty()
                    && (is_secret || !embedded::find(text, false, &self.names).is_empty()) =>
            {
                text.clone()
            }
            Value::Integer(number) if self.names.marked.iter().any(|marked| marked == name) => {
                number.to_string()
            }
            // Smaller numbers are settings, such as `auth_retries`.
            Value::Integer(number @ 1000..) if is_secret => number.to_string(),
            _ => return,
        };
        *value = format!("{{{{ {} }}}}", self.take(name, secret)).into();
    }
}

/// The strings in a part of a template that are only filtered, as in `{{ 'user:pw' | b64encode }}`. With their quotes, the last first.
fn constants(template: &str, part: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    template[part.clone()].rmatch_indices("{{").filter_map(move |(at, _)| {
        let expression = template[part.start + at + 2..part.end].trim_start();
        let quote = expression.chars().next().filter(|first| ['\'', '"'].contains(first))?;
        let (string, rest) = expression[1..].split_once(quote)?;
        let is_plain = string.len() >= MIN_SEARCHED && !string.contains('\\') && !string.contains("{{");
        (is_plain && rest.trim_start().starts_with(['|', '}']))
            .then_some(part.end - expression.len()..part.end - rest.len())
    })
}

/// Whether a value of `[vars]` is a template, which it only is if it uses an environment variable.
pub(crate) fn uses_environment(text: &str) -> bool {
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

/// The tables that describe a user's own system, as they were read.
pub(crate) struct Tables<'a> {
    pub(crate) verbatim: &'a Table,
    /// Whether its nodes are already running, and so outlive the run.
    pub(crate) is_running: bool,
}

impl Tables<'_> {
    fn redact(&self) -> (Table, Redactor) {
        let mut tables = self.verbatim.clone();
        let marked = tables.get("client").and_then(|client| client.get("secrets")?.as_array());
        let marked = marked.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
        let mut redactor = Redactor { names: Names { marked }, ..Redactor::default() };
        // What `[node]` spells out belongs to nodes that only exist for this run.
        for (name, literals) in [
            ("node", self.is_running),
            ("client", true),
            ("workload", true),
            ("check", true),
            ("database", true),
        ] {
            tables
                .get_mut(name)
                .into_iter()
                .for_each(|table| redactor.templates(name, false, table, literals));
        }
        let nodes =
            tables.get_mut("node").and_then(Value::as_table_mut).into_iter().flat_map(Table::iter_mut);
        nodes
            .filter_map(|(_, node)| node.get_mut("vars"))
            .for_each(|vars| redactor.vars("vars", vars, false));
        tables.get_mut("vars").into_iter().for_each(|vars| redactor.vars("vars", vars, false));
        (tables, redactor)
    }

    /// The same, with environment variables in the place of secrets.
    pub(crate) fn redacted(&self) -> Table {
        self.redact().0
    }

    /// The environment variables that a redacted copy needs.
    pub(crate) fn variables(&self) -> BTreeMap<String, String> {
        self.redact().1.moved
    }

    /// Their secrets, and those that they take from the environment.
    pub(crate) fn secrets(&self) -> Secrets {
        let (tables, Redactor { names, moved, sensitive }) = self.redact();
        let text = tables.to_string();
        let mut secrets = Secrets { values: Vec::new(), names: names.clone() };
        let mut add = |value: &str| {
            secrets.add(value);
            secrets.add_embedded(value);
        };
        moved.values().for_each(|value| add(value));
        // An error may quote the command of a fault or a check.
        let faults = tables.get("node").and_then(|node| node.get("faults"));
        let commands =
            faults.into_iter().chain(tables.get("check")).filter_map(Value::as_table).flat_map(Table::values);
        for command in
            commands.filter_map(Value::as_table).flat_map(Table::values).filter_map(Value::as_array)
        {
            let words = Vec::from_iter(command.iter().filter_map(Value::as_str).map(str::to_owned));
            // Hiding the name of a request would garble the run, and give the password away.
            let is_request = |word: &String| {
                ["http", "flows"]
                    .iter()
                    .any(|key| tables.get("client").and_then(|client| client.get(key)?.get(word)).is_some())
            };
            compose::in_command(&words, &names)
                .filter(|word| !is_request(word))
                .for_each(|password| add(&password));
        }
        for (name, value) in std::env::vars_os() {
            let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
            let is_secret = names.contains(name)
                || mentions(&sensitive, name)
                || !embedded::find(value, false, &names).is_empty();
            if is_secret && mentions(&text, name) {
                add(value);
            }
        }
        secrets
    }
}
