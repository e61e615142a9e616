//! Applies command-line options to a scenario before it is read.

use toml::{Table, Value};

use crate::{Scenario, ScenarioError, document::Invalid};

/// A change of one key.
#[derive(Debug, Clone, PartialEq)]
pub struct ScenarioChange {
    /// The option on the command line, as typed. Errors name it.
    pub option: String,
    /// The key, such as `load.stages[0].rate`.
    pub key: String,
    /// How to change it.
    pub edit: Edit,
}

impl ScenarioChange {
    /// Whether it changes the key `whole`, or a key within its value.
    pub fn is_within(&self, whole: &str) -> bool {
        is_in(&self.key, whole)
    }

    /// The changes that have a scenario use running nodes instead of starting its own.
    pub fn to_running(option: &str, addresses: Vec<String>) -> Vec<Self> {
        let change = |key: &str, edit| Self { option: option.to_owned(), key: key.to_owned(), edit };
        let unused = [
            "cluster.nodes",
            "cluster.driver",
            "cluster.cpus",
            "cluster.memory",
            "cluster.disk",
            "node.prepare",
        ];
        let removed = unused.into_iter().map(|key| change(key, Edit::Remove));
        removed.chain([change("node.address", Edit::Set(addresses.into()))]).collect()
    }
}

/// Whether `key` is the key `whole`, or a key within its value.
pub(crate) fn is_in(key: &str, whole: &str) -> bool {
    key.strip_prefix(whole).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// A change of a key.
#[derive(Debug, Clone, PartialEq)]
pub enum Edit {
    /// Sets the key to this value. Missing tables in its path are created.
    Set(Value),
    /// Appends this element to the array.
    Add(Value),
    /// Removes the key.
    Remove,
}

impl Scenario {
    /// Reads a scenario from its `text`, with some changes; errors call the text `file`.
    ///
    /// # Errors
    /// If the text, or the result of the changes, is not a valid scenario.
    pub fn parse_changed(text: &str, file: &str, changes: &[ScenarioChange]) -> Result<Self, ScenarioError> {
        let scenario = Self::parse(text, file)?;
        if changes.is_empty() {
            return Ok(scenario);
        }
        // It was just parsed.
        let (table, changed) = change(text, file, changes)?;
        Self::parse(&table.to_string(), file).map_err(|error| match error {
            ScenarioError::Invalid(invalid) => blame(invalid, &changed, text),
            other => other,
        })
    }
}

/// The options, each with the key that it changed.
type Changed<'c> = Vec<(&'c String, String)>;

/// A scenario as a table, after some changes, and the changed keys.
pub(crate) fn change<'c>(
    text: &str,
    file: &str,
    changes: &'c [ScenarioChange],
) -> Result<(Table, Changed<'c>), ScenarioError> {
    let mut table: Table = text.parse().map_err(|error| unreadable(file, &error))?;
    let mut changed = Vec::new();
    for ScenarioChange { option, key, edit } in changes {
        let invalid = |wrong| ScenarioError::Option {
            option: option.clone(),
            key: key.clone(),
            wrong,
            expected: "the key of a scenario, such as load.timeout".to_owned(),
        };
        changed.push((option, apply(&mut table, key, edit.clone()).map_err(invalid)?));
    }
    Ok((table, changed))
}

fn unreadable(file: &str, error: &toml::de::Error) -> ScenarioError {
    let (wrong, expected) = (error.message().to_owned(), "TOML".to_owned());
    Invalid { file: file.to_owned(), line: 1, key: "syntax".to_owned(), wrong, expected }.into()
}

/// Finds the option that makes a scenario invalid.
fn blame(invalid: Invalid, changed: &[(&String, String)], text: &str) -> ScenarioError {
    let Invalid { file, key, wrong, expected, .. } = invalid;
    let concerns = |changed: &str| {
        key.strip_prefix(changed).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
    };
    let guilty =
        changed.iter().filter(|(_, changed)| concerns(changed)).max_by_key(|(_, changed)| changed.len());
    match guilty {
        Some((option, _)) => ScenarioError::Option { option: (*option).clone(), key, wrong, expected },
        None if wrong == "missing" || changed.iter().any(|(_, changed)| is_in(changed, &key)) => {
            ScenarioError::Options { key, wrong, expected }
        }
        None => {
            let origin =
                if has_key(text, &key) { format!("set in {file}") } else { "the default".to_owned() };
            ScenarioError::Options { key, wrong: format!("{wrong} ({origin})"), expected }
        }
    }
}

/// Whether a scenario sets a key, such as `load.stages[0].rate`.
fn has_key(text: &str, key: &str) -> bool {
    let table = Value::Table(text.parse().unwrap_or_default());
    let mut names = key.split(['.', '[', ']']).filter(|name| !name.is_empty());
    let found = names
        .try_fold(&table, |value, name| value.get(name).or_else(|| value.get(name.parse::<usize>().ok()?)));
    found.is_some()
}

/// Changes a key. Returns the key of the changed value; for a new element, this includes its index.
fn apply(table: &mut Table, key: &str, edit: Edit) -> Result<String, String> {
    let (parents, last) = match key.rsplit_once('.') {
        Some((parents, last)) => (parents, last),
        None => ("", key),
    };
    let mut at = table;
    for name in parents.split('.').filter(|name| !name.is_empty()) {
        at = step(at, name)?.as_table_mut().ok_or_else(|| format!("{name} is not a table"))?;
    }
    if last.is_empty() {
        return Err("is not a key".to_owned());
    }
    match edit {
        Edit::Set(value) if last.ends_with(']') => *step(at, last)? = value,
        Edit::Set(value) => drop(at.insert(last.to_owned(), value)),
        Edit::Remove => drop(at.remove(last)),
        Edit::Add(value) => {
            let array = at.entry(last).or_insert_with(|| Value::Array(Vec::new()));
            let array = array.as_array_mut().ok_or_else(|| "is not an array".to_owned())?;
            array.push(value);
            return Ok(format!("{key}[{}]", array.len() - 1));
        }
    }
    Ok(key.to_owned())
}

/// The value under a name, or under one with an index such as `stages[1]`.
fn step<'t>(table: &'t mut Table, name: &str) -> Result<&'t mut Value, String> {
    let Some((name, index)) = name.strip_suffix(']').and_then(|name| name.split_once('[')) else {
        return Ok(table.entry(name).or_insert_with(|| Value::Table(Table::new())));
    };
    let element = table.get_mut(name).and_then(|array| array.get_mut(index.parse::<usize>().ok()?));
    element.ok_or_else(|| format!("there is no {name}[{index}]"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "version = 1\n[load]\nstages = [{ for = '5s', rate = 10 }]\n";

    fn changed(changes: &[(&str, Edit)]) -> Result<Scenario, String> {
        let change = |(key, edit): &(&str, Edit)| ScenarioChange {
            option: format!("--about {key}"),
            key: (*key).to_owned(),
            edit: edit.clone(),
        };
        let changes: Vec<_> = changes.iter().map(change).collect();
        Scenario::parse_changed(TEXT, "a.toml", &changes).map_err(|error| error.to_string())
    }

    fn set(value: impl Into<Value>) -> Edit {
        Edit::Set(value.into())
    }

    #[test]
    fn what_an_option_says_takes_the_place_of_what_the_file_says() {
        let scenario = changed(&[
            ("load.stages[0].rate", set(20)),
            ("load.clients", set(8)),
            ("cluster.nodes", set(5)),
            ("pass.limits", Edit::Add("success_rate >= 0.5".into())),
            ("pass.limits", Edit::Add("shed == 0".into())),
        ]);
        let scenario = scenario.unwrap();
        assert_eq!((scenario.load.clients, scenario.cluster.nodes), (8, 5));
        assert_eq!(scenario.load.stages[0].rate_from, 20.0);
        assert_eq!(scenario.pass.limits.len(), 2);
        assert_eq!(changed(&[("load.timeout", set("1s")), ("load.timeout", Edit::Remove)]), changed(&[]));
    }

    #[test]
    fn an_error_names_the_option_that_causes_it() {
        for (changes, description) in [
            (
                &[("load.clients", set(0))][..],
                "--about load.clients: load.clients: 0 is out of range; expected a whole number from 1 to 1000000",
            ),
            (
                &[
                    ("pass.limits", Edit::Add("success_rate >= 0.5".into())),
                    ("pass.limits", Edit::Add("fast".into())),
                ],
                "--about pass.limits: pass.limits[1]: has no comparison; expected a metric, a comparison and a value, \
                 such as \"view.p99 < 50ms @ steady\"",
            ),
            (
                &[("load.stages[1].rate", set(1))],
                "--about load.stages[1].rate: load.stages[1].rate: there is no stages[1]; expected the key of a scenario, \
                 such as load.timeout",
            ),
            (
                &[("load.tiemout", set(1))],
                "--about load.tiemout: load.tiemout: unknown key, perhaps timeout was meant; expected one of clients, \
                 generators, from, arrival, max_in_flight, timeout, stages, mix, images, photo_size, multicast, request_ids",
            ),
            (
                &[("load.stages", Edit::Remove)],
                "--about load.stages: load.stages: missing; expected a list of stages such as [{ for = \"40s\", rate = 400 }]",
            ),
        ] {
            assert_eq!(changed(changes).unwrap_err(), description);
        }
    }

    #[test]
    fn a_bad_file_is_told_by_its_line_whatever_the_options_say() {
        let changes =
            [ScenarioChange { option: String::new(), key: "load.clients".to_owned(), edit: set(1) }];
        let error =
            Scenario::parse_changed("version = 1\n[load]\nclients = 0\n", "a.toml", &changes).unwrap_err();
        assert!(error.to_string().starts_with("a.toml:3: load.clients: 0 is out of range"), "{error}");
    }
}
