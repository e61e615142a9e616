//! The labels by which runs are alike or differ.

use std::collections::BTreeMap;

use loadgen_record::{Machine, Manifest};
use loadgen_scenario::Scenario;
use toml::Value;

/// Maximum number of differences that are named.
const MAX_LISTED: usize = 5;
/// The setting that says where a custom system was checked out. It makes no scenario another one.
pub(crate) const FOLDER: &str = "node.folder";
/// The names of some facts.
pub(crate) const DRIVER: &str = "the driver";
pub(crate) const MACHINE: &str = "the machine";
const BUILD: &str = "the build";
/// A stored key, which messages show as "the CPU".
const CPU: &str = "the processor";

/// The names and values of a run's properties.
pub(crate) type Facts = BTreeMap<String, String>;

/// Everything that must be the same: the scenario with its seed, the driver, and the machine.
pub(crate) fn facts(scenario: &Scenario, manifest: &Manifest) -> Facts {
    let mut facts = expected(scenario, &manifest.machine);
    // Not that of the scenario, if the cluster was there already.
    facts.insert(DRIVER.to_owned(), manifest.driver.clone());
    facts.insert(BUILD.to_owned(), manifest.build.clone());
    facts
}

/// The facts that are known before a run: all but the build.
pub(crate) fn expected(scenario: &Scenario, machine: &Machine) -> Facts {
    let others = [
        (DRIVER, scenario.cluster.driver.name().to_owned()),
        // The names of stored history files contain a hash of these labels.
        (CPU, format!("{}, {} cores", machine.cpu, machine.cores)),
        ("the kernel", machine.kernel.clone()),
    ];
    settings(scenario).into_iter().chain(others.map(|(name, value)| (name.to_owned(), value))).collect()
}

/// The program that made a run, and the machine.
pub(super) fn circumstances(manifest: &Manifest) -> Facts {
    let machine = &manifest.machine;
    let facts = [
        ("the version", manifest.version.clone()),
        ("the commit", manifest.commit.clone().unwrap_or_else(|| "unknown".to_owned())),
        (BUILD, manifest.build.clone()),
        (MACHINE, format!("{}, {} cores", machine.cpu, machine.cores)),
        ("the kernel", machine.kernel.clone()),
    ];
    facts.map(|(name, value)| (name.to_owned(), value)).into()
}

/// All settings of a scenario that influence the run, except how nodes are started and the criteria for a pass. They
/// come from its text with all defaults, so that no key is forgotten.
pub(crate) fn settings(scenario: &Scenario) -> Facts {
    settings_in(&scenario.to_redacted_toml())
}

/// The same without the values of headers and bodies.
pub(crate) fn shown_settings(scenario: &Scenario) -> Facts {
    settings_in(&loadgen_scenario::secrets::outline(&scenario.to_redacted_toml()))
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
    // Stored histories are named after these facts, and the first ones had no such operation.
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

/// A fact in which two runs differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) name: String,
    values: [String; 2],
}

/// The value of a fact in words.
pub(crate) fn value(facts: &Facts, name: &str) -> String {
    facts.get(name).map_or("absent", String::as_str).to_owned()
}

/// How a run differs from another one. They may be from two checkouts.
pub(crate) fn differences(first: &Facts, other: &Facts) -> Vec<Difference> {
    let names = first.keys().chain(other.keys().filter(|name| !first.contains_key(*name)));
    names
        .filter(|name| *name != FOLDER && first.get(*name) != other.get(*name))
        .map(|name| Difference { name: name.clone(), values: [first, other].map(|facts| value(facts, name)) })
        .collect()
}

/// How a run will differ from a recorded one, as far as that is known.
pub(crate) fn unexpected(recorded: &Facts, expected: &Facts) -> Vec<Difference> {
    differences(recorded, expected).into_iter().filter(|found| found.name != BUILD).collect()
}

/// The first differences in words.
pub(crate) fn in_words(differences: &[Difference]) -> String {
    let words = differences.iter().take(MAX_LISTED).map(|Difference { name, values: [first, other] }| {
        format!("{} is {first} and {other}", if name == CPU { "the CPU" } else { name })
    });
    Vec::from_iter(words).join("; ")
}
