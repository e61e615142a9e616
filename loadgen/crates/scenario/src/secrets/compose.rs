//! Finds the secrets of a Compose project: in its variables, command lines and secret files.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use loadgen_cluster::compose::ComposeOptions;
use serde_json::Value;

use super::{
    Names, Secrets,
    command::{self, split},
    definition::{is_among, is_path, is_plain, tokens},
    embedded,
};

/// The value of a name that ends with one of these is public, even if it also serves as a password.
const PUBLIC_WORDS: &str = "user username db database host domain";
/// Shorter lines of a secret with several are only its syntax, bytes.
const MIN_LINE: usize = 8;
/// A larger file is data, bytes.
const MAX_FILE: u64 = 64 << 10;

impl Secrets {
    /// The secrets of a project, where the names that these were marked with count too.
    pub(crate) fn of_project(self, project: &ComposeOptions, config: &Value) -> Vec<String> {
        Search { names: self.names, ..Search::default() }.run(project, config)
    }
}

#[derive(Default)]
struct Search {
    names: Names,
    found: BTreeSet<String>,
    public: BTreeSet<String>,
    /// The values of the names that the user has marked. They are hidden even if they look like settings.
    marked: BTreeSet<String>,
}

impl Search {
    fn run(mut self, project: &ComposeOptions, config: &Value) -> Vec<String> {
        let folder = project.files[0].with_file_name("");
        // A variable may be interpolated where nothing names it.
        let mut variables = BTreeMap::from_iter(read(&folder.join(".env")).lines().filter_map(assignment));
        variables.iter().chain(&project.env).for_each(|(name, value)| self.variable(name, value));
        // Before Compose has resolved the project, its `env_file` entries are only words in its files.
        for file in project.files.iter().filter(|_| config.is_null()) {
            for word in read(file)
                .split(|c: char| c.is_whitespace() || "[]{},\"'".contains(c))
                .filter(|word| word.contains("env"))
            {
                read(&folder.join(word))
                    .lines()
                    .filter_map(assignment)
                    .for_each(|(name, value)| self.variable(&name, &value));
            }
        }
        let whole = config.to_string();
        for (name, value) in std::env::vars_os() {
            let (Ok(name), Ok(value)) = (name.into_string(), value.into_string()) else { continue };
            if self.names.holds(&name, &value)
                && whole.contains(Value::from(value.as_str()).to_string().trim_matches('"'))
            {
                self.variable(&name, &value);
            }
            variables.insert(name, value);
        }
        variables.extend(project.env.clone());
        for (name, service) in entries(&config["services"]) {
            self.public.extend(name.split(['-', '_', '.']).chain([name.as_str()]).map(str::to_owned));
            self.public.extend(text(&service["image"]).split(['/', ':', '-']).map(str::to_owned));
            for (name, value) in entries(&service["environment"]).chain(entries(&service["build"]["args"])) {
                self.variable(name, &text(value));
            }
            self.command(&[words(&service["entrypoint"]), words(&service["command"])].concat());
            self.command(&words(&service["healthcheck"]["test"]));
        }
        for (_, secret) in entries(&config["secrets"]) {
            let variable = variables.get(&text(&secret["environment"])).cloned();
            self.secret(&variable.unwrap_or_else(|| read(&folder.join(text(&secret["file"])))));
        }
        entries(&config["configs"]).for_each(|(_, file)| self.embedded(&text(&file["content"])));
        self.finish()
    }

    fn finish(mut self) -> Vec<String> {
        self.found
            .retain(|value| self.marked.contains(value) || !(self.public.contains(value) || is_plain(value)));
        Vec::from_iter(self.found)
    }

    fn is_marked(&self, name: &str) -> bool {
        self.names.marked.iter().any(|marked| marked.eq_ignore_ascii_case(name.trim_start_matches('-')))
    }

    fn variable(&mut self, name: &str, value: &str) {
        if is_among(PUBLIC_WORDS, last_word(name)) && !self.names.contains(name) {
            self.public.insert(value.to_owned());
        } else if name != "PWD" && name != "OLDPWD" {
            self.named(name, value);
        }
        self.found.extend(tokens(name, value).map(str::to_owned));
        // Such as `JAVA_OPTS`.
        self.command(&[value.to_owned()]);
    }

    fn named(&mut self, name: &str, value: &str) {
        if self.is_marked(name) {
            self.marked.insert(value.trim().to_owned());
            self.secret(value);
        } else if self.names.holds(name, value) && !is_path(value) {
            self.secret(value);
        }
    }

    fn command(&mut self, words: &[String]) {
        words.iter().for_each(|word| self.embedded(word));
        for found in command::find(words, &self.names) {
            self.secret(&found.value);
        }
    }

    fn embedded(&mut self, text: &str) {
        let fields = embedded::find(text, false, &self.names);
        self.found.extend(fields.into_iter().map(|(_, range)| text[range].to_owned()));
    }

    /// A log may quote a single line.
    fn secret(&mut self, value: &str) {
        self.found.insert(value.trim().to_owned());
        for line in
            value.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE && !line.starts_with("-----"))
        {
            self.found.insert(line.to_owned());
            self.found
                .extend(assignment(line).map(|(_, value)| value).filter(|value| value.len() >= MIN_LINE));
        }
    }
}

fn last_word(name: &str) -> &str {
    name.rsplit(['_', '-', '.']).next().unwrap_or(name)
}

fn entries(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table.as_object().into_iter().flatten()
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Empty unless it is a small text file.
fn read(path: &Path) -> String {
    let small = path.metadata().ok().filter(|file| file.is_file() && file.len() <= MAX_FILE);
    small.and_then(|_| fs::read_to_string(path).ok()).unwrap_or_default()
}

/// A line of an environment file.
fn assignment(line: &str) -> Option<(String, String)> {
    let (name, value) = line.trim().trim_start_matches("export ").split_once('=')?;
    let value = value.trim();
    let value = match value.chars().next()? {
        quote @ ('"' | '\'') => value[1..].split(quote).next()?,
        _ => value.split(" #").next()?.trim_end(),
    };
    (!name.starts_with('#')).then(|| (name.trim().to_owned(), value.to_owned()))
}

/// A command, which is a list or a line.
fn words(command: &Value) -> Vec<String> {
    command.as_array().map_or_else(|| split(&text(command)), |list| list.iter().map(text).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Scenario;

    #[test]
    fn a_generator_hides_the_secrets_of_a_project_but_not_its_settings() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(".env"), "export CHAT_TOKEN='hushA' # why\nOTHER=hushB").unwrap();
        fs::write(folder.path().join("pem"), "-----BEGIN KEY-----\nhushLine1\nhushLine2\n").unwrap();
        let text = "version = 1\nnode = { compose = 'c.yaml', services = ['shop'], ports.client = 80 }\n\
            client = { secrets = ['pin', 'code'], http.probe.request = 'GET /' }\nload.stages = [{ for = '1s', rate = 1 }]";
        let mut scenario = Scenario::parse(text, "test").unwrap();
        let system = scenario.cluster.user_system_mut().unwrap();
        system.folder = folder.path().to_owned();
        let project = system.compose().unwrap().unwrap();
        let config = json!({
            "services": { "shop": {
                "environment": {
                    "URL": "pg://anna:hushC@db", "STRIPE_KEY": "hushD", "PIN": "hushE", "UNSET_TOKEN": null,
                    "HOOK": "https://chat.invalid/hush0123456789abcdefgh", "OPTS": "-v --password hushF",
                    "DB_USER": "anna", "DB_PASSWORD": "anna", "ADMIN_PASSWORD": "shop", "AUTH": "true",
                    "TOKEN_EXPIRY": 3600, "TLS_KEY": "/etc/key.pem", "MODE": "production",
                    "CODE": 4821, "AUTH_LOG_LEVEL": "error", "ROUTING_KEY": "orders", "JWT_AUDIENCE": "users",
                    "START": "mysqladmin ping; celery -p threads -u http://queue",
                },
                "build": { "args": { "NPM_TOKEN": "hushG" } },
                "command": "sh -c 'mkdir -p folder; db --requirepass \"hushH\" --api-key=hushI'",
                "healthcheck": { "test": ["CMD-SHELL", "mysqladmin -phushJ; curl -u a:hushK -H 'X-Token: hushL'"] },
            } },
            "secrets": { "a": { "file": "pem" }, "b": { "environment": "OTHER" }, "c": { "external": true } },
        });
        system.discover_secrets(&project, &config);
        assert!(system.vars().is_empty() && !scenario.to_redacted_toml().contains("hush"));
        let secrets = Scenario::parse(&scenario.to_toml(), "test").unwrap().cluster.secrets();
        for end in "A B C D E F G H I J K L Line1 Line2 0123456789abcdefgh".split(' ') {
            assert_eq!(secrets.redact(&format!("hush{end}")), "[redacted]");
        }
        assert_eq!(secrets.redact("4821"), "[redacted]");
        let plain =
            "anna shop true 3600 /etc/key.pem production folder error orders users threads http://queue";
        assert_eq!(secrets.redact(plain), plain);
    }
}
