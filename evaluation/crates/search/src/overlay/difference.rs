//! Lists how the runs differ besides their driver. If the scenarios differ, the comparison is not like with like.

use super::Layer;
use crate::runs::facts::{Facts, differences, settings, shown_settings, value};

/// The maximum number of differences that are shown for a run.
const MAX_LISTED: usize = 8;

/// The differences from the first run, one sentence for each.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize)]
pub(super) struct Differences {
    /// Differences of the scenarios: seed, cluster, load, faults.
    pub(super) scenarios: Vec<String>,
    /// Differences in everything else that affects the figures: build, commit, machine; and incomplete runs.
    pub(super) circumstances: Vec<String>,
}

impl Differences {
    /// Compares the other runs with the first one.
    pub(super) fn between(layers: &[Layer]) -> Self {
        let mut found = Self::default();
        for other in layers.iter().skip(1) {
            let both = [&layers[0], other];
            let scenarios = both.map(|layer| &layer.recording.scenario);
            found.scenarios.extend(listed(both, &scenarios.map(settings), &scenarios.map(shown_settings)));
            let facts = both.map(circumstances);
            found.circumstances.extend(listed(both, &facts, &facts));
        }
        found.circumstances.extend(layers.iter().filter_map(|layer| {
            Some(format!("{} was cut short: {}", layer.letter, layer.run.interrupted.as_ref()?))
        }));
        found
    }
}

/// The `facts` that differ, with the values that may be `shown`.
fn listed([first, other]: [&Layer; 2], facts: &[Facts; 2], shown: &[Facts; 2]) -> Vec<String> {
    let mut names = Vec::from_iter(differences(&facts[0], &facts[1]).into_iter().map(|found| found.name));
    // Less deeply nested keys matter more: the seed comes before the target of the third fault.
    names.sort_by_cached_key(|name| (name.matches(['.', '[']).count(), name.clone()));
    let sentence = |name: &String| {
        let [there, here] = shown.each_ref().map(|facts| value(facts, name));
        format!("{}: {name} is {here} ({}: {there})", other.letter, first.letter)
    };
    let mut listed: Vec<String> = names.iter().take(MAX_LISTED).map(sentence).collect();
    if names.len() > MAX_LISTED {
        listed.push(format!("{}: and {} more", other.letter, names.len() - MAX_LISTED));
    }
    listed
}

fn circumstances(layer: &Layer) -> Facts {
    let mut facts = layer.run.circumstances.clone();
    facts.insert("the scenario's name".to_owned(), layer.run.scenario.clone());
    facts.insert("the system".to_owned(), layer.recording.manifest.machine.os.clone());
    facts
}
