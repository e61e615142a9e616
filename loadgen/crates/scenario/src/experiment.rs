//! A scenario that stands for many runs: each combination of the values in `[matrix]`, repeated `repeat` times.

use std::collections::BTreeMap;

use toml::{Table, Value};

use crate::{
    Edit, Scenario, ScenarioChange, ScenarioError,
    change::{change, is_in},
};

/// Everything that a scenario stands for: a single run, unless it has `[matrix]` or `repeat`.
#[derive(Debug, Clone, PartialEq)]
pub struct Experiment {
    /// In the order in which the matrix lists the values. Without a matrix, there is one.
    pub combinations: Vec<Combination>,
    /// The number of runs for each combination.
    pub repeat: usize,
}

/// One combination of the values in `[matrix]`.
#[derive(Debug, Clone, PartialEq)]
pub struct Combination {
    /// The keys of the matrix with their values in this combination, as text.
    pub settings: BTreeMap<String, String>,
    /// The scenario with these values.
    pub scenario: Scenario,
}

impl Experiment {
    /// The maximum number of runs.
    pub const MAX_RUNS: usize = 1000;

    /// The number of runs.
    pub fn runs(&self) -> usize {
        self.combinations.len() * self.repeat
    }

    /// The scenario, if it stands for a single run.
    ///
    /// # Errors
    /// If the scenario stands for several runs.
    pub fn only(mut self) -> Result<Scenario, ScenarioError> {
        match (self.runs(), self.combinations.pop()) {
            (1, Some(only)) => Ok(only.scenario),
            (runs, _) => Err(ScenarioError::Several { runs }),
        }
    }

    /// Reads a scenario from its `text`, with some changes. If one of them sets a key of the matrix, this replaces the
    /// values there.
    ///
    /// # Errors
    /// If the text, the result of the changes, or any combination is not a valid scenario.
    pub(crate) fn parse(text: &str, file: &str, changes: &[ScenarioChange]) -> Result<Self, ScenarioError> {
        let scenario = Scenario::parse_changed(text, file, changes)?;
        let (table, _) = change(text, file, changes)?;
        // The types of both were checked with the scenario.
        let repeat = table.get("repeat").and_then(Value::as_integer).unwrap_or(1);
        let repeat = usize::try_from(repeat).unwrap_or(1);
        let mut axes = axes(&table);
        axes.retain(|(key, _)| overriding(changes, key).is_none());
        if axes.is_empty() {
            let only = Combination { settings: BTreeMap::new(), scenario };
            return Ok(Self { combinations: vec![only], repeat });
        }
        let secrets = scenario.cluster.secrets();
        // Labels are in every report, so a secret is called by its position.
        let label = |key: &String, value: &Value| {
            let words = in_words(value);
            let is_secret = scenario.system().may_have_secrets
                && words.len() >= 4
                && !value.is_bool()
                && secrets.is_in_setting(key, &words);
            let values = axes.iter().filter(|axis| is_secret && axis.0 == *key).flat_map(|axis| &axis.1);
            values
                .zip(1..)
                .find(|(one, _)| *one == value)
                .map_or(words, |(_, position)| format!("#{position}"))
        };
        let combine = |values: Vec<(&String, &Value)>| -> Result<Combination, ScenarioError> {
            let set = values.iter().map(|(key, value)| ScenarioChange {
                option: match label(key, value) {
                    label if label == in_words(value) => format!("matrix: {key} = {value}"),
                    label => format!("matrix: {key} = {label}"),
                },
                key: (*key).clone(),
                edit: Edit::Set((*value).clone()),
            });
            let changes: Vec<ScenarioChange> = changes.iter().cloned().chain(set).collect();
            let settings = values.into_iter().map(|(key, value)| (key.clone(), label(key, value)));
            let scenario = Scenario::parse_changed(text, file, &changes)?;
            Ok(Combination { settings: settings.collect(), scenario })
        };
        let combinations = products(&axes).into_iter().map(combine).collect::<Result<_, _>>()?;
        Ok(Self { combinations, repeat })
    }
}

/// The keys of the matrix that `changes` replace, in words.
pub(crate) fn overridden_axes(text: &str, changes: &[ScenarioChange]) -> Vec<String> {
    let axes = change(text, "", changes).map(|(table, _)| axes(&table)).unwrap_or_default();
    let warning = |(key, _): (String, _)| {
        Some(format!("the matrix does not vary {key}: {} overrides it", overriding(changes, &key)?.option))
    };
    axes.into_iter().filter_map(warning).collect()
}

/// The change that replaces the values of a key of the matrix.
fn overriding<'c>(changes: &'c [ScenarioChange], key: &str) -> Option<&'c ScenarioChange> {
    changes.iter().find(|one| is_in(&one.key, key) || is_in(key, &one.key))
}

/// The keys of a scenario's `[matrix]`, each with its values.
fn axes(scenario: &Table) -> Vec<(String, Vec<Value>)> {
    let mut axes = Vec::new();
    if let Some(Value::Table(matrix)) = scenario.get("matrix") {
        find_axes(matrix, "", &mut axes);
    }
    axes
}

/// The keys of `[matrix]`, each with its values. The names of tables in it are parts of keys.
fn find_axes(table: &Table, parents: &str, axes: &mut Vec<(String, Vec<Value>)>) {
    for (name, value) in BTreeMap::from_iter(table) {
        let key = if parents.is_empty() { name.clone() } else { format!("{parents}.{name}") };
        match value {
            Value::Table(inner) => find_axes(inner, &key, axes),
            Value::Array(values) => axes.push((key, values.clone())),
            _ => {}
        }
    }
}

/// Every way to choose a value for each key. The values of the last key change first.
fn products(axes: &[(String, Vec<Value>)]) -> Vec<Vec<(&String, &Value)>> {
    let mut products = vec![Vec::new()];
    for (key, values) in axes {
        products = products
            .iter()
            .flat_map(|chosen: &Vec<(&String, &Value)>| {
                values.iter().map(move |value| {
                    let mut chosen = chosen.clone();
                    chosen.push((key, value));
                    chosen
                })
            })
            .collect();
    }
    products
}

/// The keys whose value is the name of their table.
const NAMING: [&str; 2] = ["system", "strategy"];

/// A value in readable form: strings without quotes, and a table by its name, followed by its other settings.
fn in_words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(in_words).collect::<Vec<_>>().join(" "),
        Value::Table(table) => {
            let mut entries: Vec<_> = table.iter().collect();
            entries.sort_by_key(|(key, _)| (!NAMING.contains(&key.as_str()), *key));
            let entry =
                |(key, value): (&String, &Value)| match value.is_table() || NAMING.contains(&key.as_str()) {
                    true => in_words(value),
                    false => format!("{key}={}", in_words(value)),
                };
            entries.into_iter().map(entry).collect::<Vec<_>>().join(" ")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = r#"version = 1
repeat = 3
[load]
stages = [{ for = "5s", rate = 10 }]
[matrix]
cluster.policy = ["random", "two_choices"]
"load.stages[0].rate" = [10, 20, 40]
"#;

    fn experiment(text: &str, changes: &[(&str, Edit)]) -> Result<Experiment, String> {
        let change = |(key, edit): &(&str, Edit)| ScenarioChange {
            option: format!("--about {key}"),
            key: (*key).to_owned(),
            edit: edit.clone(),
        };
        let changes: Vec<_> = changes.iter().map(change).collect();
        Experiment::parse(text, "a.toml", &changes).map_err(|error| error.to_string())
    }

    #[test]
    fn every_combination_is_a_scenario_with_its_values() {
        let all = experiment(TEXT, &[]).unwrap();
        assert_eq!((all.combinations.len(), all.repeat, all.runs()), (6, 3, 18));
        let seen: Vec<_> = (all.combinations.iter())
            .map(|one| {
                (one.scenario.cluster.veil().unwrap().policy.name(), one.scenario.load.stages[0].rate_from)
            })
            .collect();
        let expected = ["random", "two_choices"].map(|policy| [10.0, 20.0, 40.0].map(|rate| (policy, rate)));
        assert_eq!(seen, expected.concat());
        assert_eq!(all.combinations[4].settings["cluster.policy"], "two_choices");
        assert_eq!(all.combinations[4].settings["load.stages[0].rate"], "20");
        assert!(matches!(all.only(), Err(ScenarioError::Several { runs: 18 })));
    }

    #[test]
    fn an_option_takes_the_place_of_the_values_in_the_matrix() {
        let fixed = experiment(TEXT, &[("cluster.policy", Edit::Set("health".into()))]).unwrap();
        assert_eq!(fixed.combinations.len(), 3);
        assert!(
            fixed
                .combinations
                .iter()
                .all(|one| one.scenario.cluster.veil().unwrap().policy.name() == "health")
        );
        let stages = experiment(TEXT, &[("load.stages[0].for", Edit::Set("9s".into()))]).unwrap();
        assert_eq!(stages.combinations.len(), 6, "that is another key");
        let stage: Value =
            Table::from_iter([("for".to_owned(), Value::from("9s")), ("rate".to_owned(), Value::from(5))])
                .into();
        let stages = experiment(TEXT, &[("load.stages", Edit::Set(Value::Array(vec![stage])))]).unwrap();
        assert_eq!(stages.combinations.len(), 2);
        let once = experiment(TEXT, &[("matrix", Edit::Remove), ("repeat", Edit::Remove)]).unwrap();
        assert_eq!(once.only().unwrap(), Scenario::parse(TEXT, "a.toml").unwrap());
    }

    #[test]
    fn a_value_that_is_not_possible_is_told_with_its_key() {
        let wrong = TEXT.replace("random", "fastest");
        let message = experiment(&wrong, &[]).unwrap_err();
        assert!(message.starts_with("matrix: cluster.policy = \"fastest\": cluster.policy: "), "{message}");
    }

    #[test]
    fn a_table_is_named_first_and_says_what_its_values_are() {
        let text = "a = { strategy = 'load_bully', heartbeat = '1s' }\nb = [1, 2.5]\n\
                    c = { etcd = { election = '1s' }, system = 'etcd', nodes = 5 }";
        let table: Table = text.parse().unwrap();
        assert_eq!(in_words(&table["a"]), "load_bully heartbeat=1s");
        assert_eq!(in_words(&table["c"]), "etcd election=1s nodes=5");
        assert_eq!(in_words(&table["b"]), "1 2.5");
    }
}
