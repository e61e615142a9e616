//! Whether runs can be compared: only their programs may differ.

use loadgen_record::{Machine, Manifest};
use loadgen_scenario::Scenario;

use crate::overlay::{FOLDER, Facts, settings};

/// Maximum number of differences that are named.
const MAX_LISTED: usize = 5;
/// The names of two facts.
pub(super) const DRIVER: &str = "the driver";
const BUILD: &str = "the build";
/// A stored key, which messages show as "the CPU".
const CPU: &str = "the processor";

/// Everything that must be the same: the scenario with its seed, the driver, and the machine.
pub fn facts(scenario: &Scenario, manifest: &Manifest) -> Facts {
    let mut facts = expected(scenario, &manifest.machine);
    // Not that of the scenario, if the cluster was there already.
    facts.insert(DRIVER.to_owned(), manifest.driver.clone());
    facts.insert(BUILD.to_owned(), manifest.build.clone());
    facts
}

/// The facts that are known before a run: all but the build.
pub fn expected(scenario: &Scenario, machine: &Machine) -> Facts {
    let others = [
        (DRIVER, scenario.cluster.driver.name().to_owned()),
        // The names of stored history files contain a hash of these labels.
        (CPU, format!("{}, {} cores", machine.cpu, machine.cores)),
        ("the kernel", machine.kernel.clone()),
    ];
    settings(scenario).into_iter().chain(others.map(|(name, value)| (name.to_owned(), value))).collect()
}

/// How a run will differ from a recorded one, in words; empty if no difference is known.
pub fn unexpected(recorded: &Facts, expected: &Facts) -> Vec<String> {
    let mut recorded = recorded.clone();
    recorded.remove(BUILD);
    unlike(&recorded, expected)
}

/// How a run differs from another one, in words; empty if they can be compared. They may be from two checkouts.
pub fn unlike(first: &Facts, other: &Facts) -> Vec<String> {
    let names = first.keys().chain(other.keys().filter(|name| !first.contains_key(*name)));
    let value = |facts: &Facts, name: &String| facts.get(name).map_or("absent".to_owned(), Clone::clone);
    names
        .filter(|name| *name != FOLDER && first.get(*name) != other.get(*name))
        .map(|name| {
            let label = if name == CPU { "the CPU" } else { name.as_str() };
            format!("{label} is {} and {}", value(first, name), value(other, name))
        })
        .take(MAX_LISTED)
        .collect()
}

/// The facts that another seed does not change. It draws when faults come, and, with `[chaos]`, which.
pub(super) fn without_seed(facts: &Facts) -> Facts {
    let is_drawn = |name: &str| name == "seed" || name.starts_with("fault");
    facts
        .iter()
        .filter(|(name, _)| !is_drawn(name))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}
