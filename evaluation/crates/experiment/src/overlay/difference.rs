//! Lists how the runs differ besides their driver. If the scenarios differ, the comparison is not like with like.

use std::collections::BTreeMap;

use loadgen_scenario::Scenario;
use toml::Value;

use super::Layer;

/// The maximum number of differences that are shown for a run.
const MAX_LISTED: usize = 8;
/// The setting that says where a custom system was checked out. It makes no scenario another one.
pub(crate) const FOLDER: &str = "node.folder";

/// The differences from the first run, one sentence for each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Differences {
    /// Differences of the scenarios: seed, cluster, load, faults.
    pub scenarios: Vec<String>,
    /// Differences in everything else that affects the figures: build, commit, machine; and incomplete runs.
    pub circumstances: Vec<String>,
}

impl Differences {
    /// Compares the other runs with the first one.
    pub fn between(layers: &[Layer]) -> Self {
        let mut differences = Self::default();
        if let Some((first, others)) = layers.split_first() {
            for other in others {
                differences.scenarios.extend(listed(
                    other,
                    first,
                    |layer| settings(&layer.run.scenario),
                    shown_settings,
                ));
                differences.circumstances.extend(listed(other, first, circumstances, circumstances));
            }
        }
        for layer in layers {
            if let Some(reason) = &layer.run.manifest.interrupted {
                differences.circumstances.push(format!("{} was cut short: {reason}", layer.letter));
            }
        }
        differences
    }

    /// Both lists with their headings, without empty ones.
    pub fn listed(&self) -> impl Iterator<Item = (&'static str, &[String])> {
        [
            ("These runs had different scenarios:", self.scenarios.as_slice()),
            ("Apart from the driver, these differ as well:", self.circumstances.as_slice()),
        ]
        .into_iter()
        .filter(|(_, list)| !list.is_empty())
    }
}

/// The names and values of a run's properties.
pub type Facts = BTreeMap<String, String>;

/// The `facts` that differ, with the values that may be `shown`.
fn listed(
    other: &Layer,
    first: &Layer,
    facts: fn(&Layer) -> Facts,
    shown: fn(&Layer) -> Facts,
) -> Vec<String> {
    let (a, b) = (facts(first), facts(other));
    let mut names: Vec<&String> = a.keys().chain(b.keys()).collect();
    // Less deeply nested keys matter more: the seed comes before the target of the third fault.
    names.sort_unstable_by_key(|name| (name.matches(['.', '[']).count(), *name));
    names.dedup();
    names.retain(|name| *name != FOLDER && a.get(*name) != b.get(*name));
    let (a, b) = (shown(first), shown(other));
    let value = |facts: &Facts, name: &String| facts.get(name).map_or("absent".to_owned(), Clone::clone);
    let sentence = |name: &&String| {
        let (here, there) = (value(&b, name), value(&a, name));
        format!("{}: {name} is {here} ({}: {there})", other.letter, first.letter)
    };
    let mut listed: Vec<String> = names.iter().take(MAX_LISTED).map(sentence).collect();
    if names.len() > MAX_LISTED {
        listed.push(format!("{}: and {} more", other.letter, names.len() - MAX_LISTED));
    }
    listed
}

/// All settings of a scenario that influence the run, except how nodes are started and the criteria for a pass. They
/// come from its text with all defaults, so that no key is forgotten.
pub fn settings(scenario: &Scenario) -> Facts {
    settings_in(&scenario.to_redacted_toml())
}

/// The same without the values of headers and bodies.
fn shown_settings(layer: &Layer) -> Facts {
    settings_in(&loadgen_scenario::secrets::outline(&layer.run.scenario.to_redacted_toml()))
}

fn settings_in(text: &str) -> Facts {
    let mut facts = Facts::new();
    let mut scenario: toml::Table = text.parse().unwrap_or_default();
    scenario.remove("pass");
    if let Some(Value::Table(cluster)) = scenario.get_mut("cluster") {
        cluster.remove("driver");
        cluster.remove("hosts");
    }
    flatten(&mut facts, String::new(), &Value::Table(scenario));
    // Tables of `evaluation history` are named after these facts, and 0.1.1 had no such operation.
    facts.retain(|name, value| name != "load.mix.album" || value != "0");
    facts
}

/// `load.stages[1].rate`: `100`.
fn flatten(facts: &mut Facts, name: String, value: &Value) {
    match value {
        Value::Table(table) => {
            for (key, value) in table {
                let name = if name.is_empty() { key.clone() } else { format!("{name}.{key}") };
                flatten(facts, name, value);
            }
        }
        Value::Array(entries) if entries.iter().all(Value::is_table) => {
            for (place, entry) in entries.iter().enumerate() {
                flatten(facts, format!("{name}[{place}]"), entry);
            }
        }
        leaf => {
            facts.insert(name, leaf.to_string());
        }
    }
}

fn circumstances(layer: &Layer) -> Facts {
    let m = &layer.run.manifest;
    let machine = &m.machine;
    [
        ("the scenario's name", m.scenario.clone()),
        ("the version", m.version.clone()),
        ("the commit", m.commit.clone().unwrap_or_else(|| "unknown".to_owned())),
        ("the build", m.build.clone()),
        ("the machine", format!("{}, {} cores", machine.cpu, machine.cores)),
        ("the system", format!("{}, kernel {}", machine.os, machine.kernel)),
    ]
    .into_iter()
    .map(|(name, value)| (name.to_owned(), value))
    .collect()
}
