//! Moves the secrets of a scenario into environment variables, so that its copy can still be run.

use std::{collections::BTreeMap, ops::Range};

use toml::{Table, Value};

use super::{
    MIN_SEARCHED, Names, Secrets, command,
    definition::{is_ambiguous_name, is_among, is_plain, is_secret, is_secret_name, tokens},
    embedded, form_decoded, mentions, uses_environment,
};
use crate::template::Template;

/// The tables whose keys are the user's names. Elsewhere, a marked name such as `key` is one of the scenario's own keys.
const OWN_KEYS: [&str; 4] = ["headers", "env", "form", "values"];
/// The keys whose values are commands.
const COMMANDS: &str = "add command heal init inject join prepare remove setup";

/// Moves secrets from the tables of a scenario into environment variables.
#[derive(Default)]
struct Redactor {
    names: Names,
    moved: BTreeMap<String, String>,
    /// The templates under the names of secrets. The variables that they use are secrets, whatever they are called.
    sensitive: String,
    /// The same under ambiguous names. The value of each variable decides.
    doubtful: String,
    /// Whether the table describes nodes that only exist for this run. Their stock passwords stay.
    is_disposable: bool,
}

impl Redactor {
    /// Returns the expression that stands for the secret.
    fn take(&mut self, name: &str, secret: String) -> String {
        let name = form_decoded(name.trim_start_matches('-'))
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

    /// Moves the secret in this part of a template. If the part has placeholders, it notes their variables.
    fn replace(&mut self, name: &str, text: &mut String, range: Range<usize>) {
        let part = text[range.clone()].to_owned();
        match Template::unescape(&part) {
            None if !self.names.contains(name) && is_ambiguous_name(name) => {
                self.doubtful.extend([&part, " "]);
            }
            None => {
                self.sensitive.extend([&part, " "]);
                for quoted in Vec::from_iter(constants(text, range)) {
                    let secret = text[quoted.start + 1..quoted.end - 1].to_owned();
                    text.replace_range(quoted, &self.take(name, secret));
                }
            }
            Some(secret) if self.is_disposable && is_plain(&secret) => {}
            Some(secret) => {
                // A part of a text is already encoded for its place.
                let filter = if range.len() == text.len() { "" } else { " | safe" };
                text.replace_range(range, &format!("{{{{ {}{filter} }}}}", self.take(name, secret)));
            }
        }
    }

    /// Moves the passwords in the commands, scripts and files of a table.
    fn commands(&mut self, key: &str, value: &mut Value) {
        let words: Vec<&mut String> = match value {
            Value::Table(table) if key == "env" || key == "files" => {
                return table.iter_mut().for_each(|(_, text)| self.commands("command", text));
            }
            Value::Table(_) if is_among("http flows vars", key) => return,
            Value::Table(table) => return table.iter_mut().for_each(|(key, one)| self.commands(key, one)),
            Value::Array(list) if !list.iter().all(Value::is_str) => {
                return list.iter_mut().for_each(|one| self.commands(key, one));
            }
            _ if !is_among(COMMANDS, key) => return,
            Value::Array(list) => list.iter_mut().filter_map(text_of).collect(),
            other => text_of(other).into_iter().collect(),
        };
        let found = command::find(&Vec::from_iter(words.iter().map(|word| (*word).clone())), &self.names);
        for (index, word) in words.into_iter().enumerate() {
            for command::Found { name, value, .. } in found.iter().filter(|found| found.word == index) {
                let places = Vec::from_iter(word.rmatch_indices(value.as_str()).map(|(at, _)| at));
                for at in places {
                    if word[..at].rfind("{{") <= word[..at].rfind("}}") {
                        self.replace(name, word, at..at + value.len());
                    }
                }
            }
        }
    }

    /// Moves the secrets in the templates of a table. With `is_own`, the user has chosen the name.
    fn templates(&mut self, name: &str, is_own: bool, value: &mut Value) {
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
                    // Variables and headers have no IDs of objects, so each long token in them is a secret.
                    let is_setting = !is_request && matches!(name, "env" | "headers");
                    match one {
                        Value::String(text)
                            if is_setting && !text.contains("{{") && tokens(key, text).next().is_some() =>
                        {
                            self.replace(key, text, 0..text.len());
                        }
                        _ => self.templates(key, are_own, one),
                    }
                }
            }
            Value::Array(list) => list.iter_mut().for_each(|one| self.templates(name, is_own, one)),
            Value::String(text) => {
                let source = text.clone();
                let is_named = if is_own { self.names.holds(name, text) } else { is_secret_name(name) };
                let found = match is_named && !source.is_empty() {
                    true => vec![(name, 0..source.len())],
                    false => embedded::find(&source, name == "body", &self.names),
                };
                found.into_iter().rev().for_each(|(name, range)| self.replace(name, text, range));
            }
            _ => {}
        }
    }

    /// Whether the value of a variable shows that it is a secret, or has one.
    fn is_secret_variable(&self, name: &str, value: &str) -> bool {
        is_secret(name, value)
            || (value.contains("://") && tokens(name, value).next().is_some())
            || (mentions(&self.doubtful, name) && is_secret("key", value))
            || !embedded::find(value, false, &self.names).is_empty()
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
            Value::String(text) if !text.is_empty() && (is_secret || self.is_secret_variable(name, text)) => {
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

fn text_of(value: &mut Value) -> Option<&mut String> {
    if let Value::String(text) = value { Some(text) } else { None }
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
        for name in ["node", "client", "workload", "check", "database"] {
            redactor.is_disposable = name == "node" && !self.is_running;
            if let Some(table) = tables.get_mut(name) {
                redactor.templates(name, false, table);
                redactor.commands(name, table);
            }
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
        let (tables, redactor) = self.redact();
        let text = tables.to_string();
        let mut secrets = Secrets { names: redactor.names.clone(), ..Secrets::default() };
        let mut add = |value: &str| {
            secrets.add(value);
            secrets.add_embedded(value);
        };
        redactor.moved.values().for_each(|value| add(value));
        for (name, value) in std::env::vars_os() {
            let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
            if mentions(&text, name)
                && (redactor.names.contains(name)
                    || mentions(&redactor.sensitive, name)
                    || redactor.is_secret_variable(name, value)
                    || tokens(name, value).next().is_some())
            {
                add(value);
            }
        }
        // Hiding the name of a request would garble the run, and give the password away.
        let requests = ["http", "flows"].map(|key| tables.get("client").and_then(|client| client.get(key)));
        secrets.mask.retain(|value| !requests.iter().flatten().any(|table| table.get(value).is_some()));
        secrets
    }
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    fn parse(tables: &str) -> Scenario {
        let text = format!("version = 1\nload.stages = [{{ for = '1s', rate = 1 }}]\n{tables}");
        Scenario::parse(&text, "test").unwrap()
    }

    #[test]
    fn the_copy_of_a_scenario_has_no_secret_wherever_it_stood() {
        let scenario = parse(
            r#"
            vars.maps = "hush01variable"
            [node]
            command = ["db", "--requirepass", "hush02", "--encryption-key=hush03"]
            env = { STRIPE_KEY = "hush04", HOOK = "https://chat.invalid/hush05abcdefghijklmnop", OPTS = "-v --password hush06" }
            files."db.conf" = "port 1\nmasterauth hush07\npassword = hush14"
            faults.a = { inject = ["mysql", "-uroot", "-phush08"], heal = ["curl", "-u", "admin:hush09", "http://a/"] }
            [check.a]
            command = ["sh", "-c", "redis-cli -h {{ nodes[0].host }} -a hush10 ping; curl -H 'Authorization: Basic hush11'"]
            [check.b]
            command = ["curl", "-su", "a:hush15", "-H", "X-Api-Key:hush16", "-H", "Cookie: a=hush17; b=hush17"]
            [check.c]
            command = ["psql", "-c", "ALTER USER a PASSWORD 'hush18'"]
            [client.http.a]
            request = "GET /?key=hush12key&key={{ vars.maps }}"
            headers.X-Session = "hush13"
            "#,
        );
        let copy = scenario.to_redacted_toml();
        assert!(!copy.contains("hush"), "{copy}");
        Scenario::parse(&copy, "copy").unwrap();
        let variables = scenario.secret_variables();
        assert_eq!(variables.len(), 18, "{variables:?}");
        assert!(variables.values().all(|secret| scenario.cluster.secrets().redact(secret) == "[redacted]"));
    }

    #[test]
    fn settings_and_the_stock_passwords_of_started_nodes_stay() {
        let scenario = parse(
            r#"
            node.command = ["mongod", "--no-auth", "serve", "--password=postgres", "--key", "tls/node1.key"]
            node.env = { POSTGRES_PASSWORD = "postgres", CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk", GIT_COMMIT = "0123456789abcdef0123456789abcdef" }
            vars.product = "507f1f77bcf86cd799439011"
            client.flows.a.steps = ["token", "get"]
            client.http = { token.request = "GET /token", get.request = "GET /?key={{ key }}&sort_key=created_at" }
            "#,
        );
        assert_eq!(scenario.secret_variables(), [].into());
    }
}
