//! How the scenario starts its nodes, and sets its faults.

use evaluation_analysis::findings::Finding;
use loadgen_record::read::RunDirectory;
use loadgen_scenario::{rules::DataRule, secrets::Secrets};
use toml::{Table, Value};

/// The keys of a fault that its recorded time and members replace.
const SCHEDULING: [&str; 8] = ["at", "after", "wait", "when", "spread", "do", "target", "heal"];

/// A scenario as it is written.
pub(super) struct Setup {
    scenario: Table,
    settings: Vec<String>,
    secrets: Secrets,
}

impl Setup {
    pub(super) fn of_run(run: &RunDirectory) -> Self {
        let secrets = run.scenario.cluster.secrets();
        Self::of(&run.scenario.to_redacted_toml(), secrets)
    }

    fn of(scenario: &str, secrets: Secrets) -> Self {
        let scenario: Table = scenario.parse().unwrap_or_default();
        let mut setup = Self { scenario: Table::new(), settings: Vec::new(), secrets };
        let names: &[&str] = if scenario.contains_key("node") { &["node", "vars"] } else { &["cluster"] };
        for (name, value) in names.iter().filter_map(|name| scenario.get_key_value(*name)) {
            setup.add(name, value);
        }
        setup.settings.sort_by_key(|line| !line.starts_with("node.command"));
        Self { scenario, ..setup }
    }

    fn add(&mut self, key: &str, value: &Value) {
        let text = match value {
            _ if key == "node.folder" => return,
            Value::Table(table) => {
                return table.iter().for_each(|(name, one)| self.add(&format!("{key}.{name}"), one));
            }
            Value::Array(list) if list.iter().all(Value::is_str) => {
                Vec::from_iter(list.iter().filter_map(Value::as_str).map(quoted)).join(" ")
            }
            Value::Array(list) => return list.iter().for_each(|one| self.add(key, one)),
            _ => bare(value),
        };
        self.settings.push(format!("{key}: {}", masked(&text).trim().replace('\n', "; ")));
    }

    /// The nodes' command line, and their other settings. They still have to be redacted.
    pub(super) fn settings(&self) -> &[String] {
        &self.settings
    }

    /// `, cut = reset`; empty for a fault without settings.
    pub(super) fn of_fault(&self, index: usize) -> String {
        let fault = self.scenario.get("fault").and_then(|faults| faults.get(index)?.as_table());
        let own = fault.into_iter().flatten().filter(|(key, _)| !SCHEDULING.contains(&key.as_str()));
        String::from_iter(own.map(|(key, value)| format!(", {key} = {}", bare(value))))
    }

    /// The value of `--fault` that injects this fault as soon as the system works.
    pub(super) fn option(&self, index: usize) -> Option<String> {
        let fault = self.scenario.get("fault")?.get(index)?.as_table()?;
        let part = |mark: &str, key| {
            fault
                .get(key)
                .map(|value| format!("{mark}{}", bare(value).replace(' ', "").replace(',', "+")))
                .unwrap_or_default()
        };
        let own = fault.iter().filter(|(key, _)| !SCHEDULING.contains(&key.as_str()));
        let settings = String::from_iter(own.map(|(key, value)| format!(",{key}={}", bare(value))));
        Some(format!(
            "{}{}@0s{},after=steady{settings}",
            part("", "do"),
            part(":", "target"),
            part("+", "heal")
        ))
    }

    /// The settings of a check, without their secrets.
    pub(super) fn of_check(&self, name: &str) -> Vec<String> {
        let mut own = Self::of("", self.secrets.clone());
        let check = self.scenario.get("check").and_then(|checks| checks.get(name)?.as_table());
        check.into_iter().flatten().for_each(|(key, value)| own.add(key, value));
        own.settings.iter().map(|line| own.redact(line)).collect()
    }

    /// A page that `maud` has rendered, without secrets in its text. Its markup, scripts and pictures stay, and so do the
    /// `names` of requests.
    pub(super) fn redact_page(&self, page: &str, names: &[&str]) -> String {
        const ENTITIES: [(&str, &str); 4] = [("<", "&lt;"), (">", "&gt;"), ("\"", "&quot;"), ("&", "&amp;")];
        let secrets = self.secrets.clone().without_common(names);
        let (mut redacted, mut rest) = (String::with_capacity(page.len()), page);
        while let Some(start) = rest.find('<') {
            let (escaped, markup) = rest.split_at(start);
            let text =
                ENTITIES.iter().fold(escaped.to_owned(), |text, (sign, entity)| text.replace(entity, sign));
            match secrets.redact(&text) {
                same if same == text => redacted += escaped,
                changed => redacted += &maud::html! { (changed) }.into_string(),
            }
            let closing = ["script", "style"].into_iter().find(|name| markup[1..].starts_with(name));
            let closing = closing.map_or(">".to_owned(), |name| format!("</{name}>"));
            let end = markup.find(&closing).map_or(markup.len(), |at| at + closing.len());
            redacted += &markup[..end];
            rest = &markup[end..];
        }
        redacted + rest
    }

    pub(super) fn redact(&self, text: &str) -> String {
        Secrets::hide_embedded(&self.secrets.redact(text))
    }
}

/// The `[rule]` that a finding violates.
pub(crate) fn data_rule<'a>(run: &'a RunDirectory, finding: &Finding) -> Option<&'a DataRule> {
    let name = finding.variant.as_ref().filter(|_| finding.harm.is_some())?.name();
    run.scenario.cluster.data_rules().iter().find(|rule| rule.name == name)
}

/// A setting in which the variables that stand for secrets are shown as the mask.
fn masked(text: &str) -> String {
    let mut parts = text.split("{{");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| match part.split_once("}}") {
        Some((variable, rest)) if variable.trim_start().starts_with("env.VEIL_SECRET_") => {
            text + Secrets::MASK + rest
        }
        _ => text + "{{" + part,
    })
}

fn bare(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A word of a command, in quotes if it has spaces other than those of its placeholders.
fn quoted(word: &str) -> String {
    let word = masked(word).replace("{{ ", "{{").replace(" }}", "}}");
    if word.is_empty() || word.contains(char::is_whitespace) { format!("'{word}'") } else { word }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setup(tables: &str) -> Setup {
        let text = format!(
            "version = 1\nclient.http.home.request = 'GET /'\nload.stages = [{{ for = '9s', rate = 1 }}]\n{tables}"
        );
        let scenario = loadgen_scenario::Scenario::parse(&text, "test").unwrap();
        Setup::of(&scenario.to_redacted_toml(), scenario.cluster.secrets())
    }

    #[test]
    fn the_command_of_a_check_is_shown_without_passwords() {
        for line in [
            "mysql -phunter2",
            "redis-cli -a hunter2",
            "curl -u a:hunter2",
            "curl -ua:hunter2",
            "curl -H 'Authorization: Bearer hunter2'",
        ] {
            let setup = setup(&format!("node.address = 'a:1'\ncheck.a.command = ['sh', '-c', {line:?}]"));
            let shown = setup.of_check("a").concat();
            assert!(shown.contains(&line[..7]) && !shown.contains("hunter"), "{shown}");
        }
    }

    #[test]
    fn a_page_loses_the_passwords_of_commands_but_not_its_markup() {
        let setup = setup(
            "node.address = 'a:1'\nnode.faults.a.inject = ['sh', '-c', 'mysql -pcode ; curl -u a:b&c<d']",
        );
        assert_eq!(
            setup.redact_page("<script>a<code</script><code>-pcode &amp; b&amp;c&lt;d</code>", &[]),
            "<script>a<code</script><code>-p[redacted] &amp; [redacted]</code>"
        );
    }

    #[test]
    fn the_command_line_is_shown_without_passwords() {
        let scenario = r#"
            node.command = ["db", "{{ data }}", "--requirepass", "open sesame", "--token=abcdef", "--sync", "always"]
            node.env.DB_PASSWORD = "hunter2"
            node.env.MASTER_KEY = "first"
            node.init = ["db", "--masterauth=second"]
            fault = [{ at = "1s", do = "partition", target = "n1", cut = "reset" }]"#;
        let setup = setup(scenario);
        assert_eq!(
            setup.redact(&setup.settings()[0]),
            "node.command: db {{data}} --requirepass [redacted] --token=[redacted] --sync always"
        );
        assert_eq!(setup.redact("got hunter2"), "got [redacted]");
        assert_eq!(setup.redact("first second"), "[redacted] [redacted]");
        assert_eq!(setup.of_fault(0), ", cut = reset");
    }
}
