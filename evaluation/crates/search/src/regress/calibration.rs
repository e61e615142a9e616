//! The smallest change that a machine can detect in a scenario: `calibration.json`.

use std::{collections::BTreeMap, path::Path};

use anyhow::Context as _;
use evaluation_analysis::inference::{noise, smallest_change};
use evaluation_report::table::{Column, Table};
use loadgen_console as console;
use loadgen_record::{formats, untrusted};
use loadgen_scenario::client::OperationNames;
use serde::{Deserialize, Serialize};

use crate::{
    gate::Decision,
    runs::{
        Metric,
        facts::{Facts, in_words, unexpected},
    },
};

/// The default path of a calibration.
pub(super) const USUAL: &str = "reports/calibration.json";
/// Maximum size of a calibration, bytes.
const MAX_BYTES: u64 = 16 << 20;
/// The format that is written.
const FORMAT: u32 = formats::CALIBRATION.written as u32;

/// The results of comparing a version with itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Calibration {
    format: u32,
    /// By the scenario's name.
    scenarios: BTreeMap<String, Calibrated>,
}

impl Default for Calibration {
    fn default() -> Self {
        Self { format: FORMAT, scenarios: BTreeMap::new() }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Calibrated {
    /// The scenario and the machine that it is valid for.
    facts: Facts,
    /// The number of pairs that were run. Comparisons with fewer see less.
    pairs: usize,
    metrics: BTreeMap<String, Resolution>,
    /// The [`Metric::DEFINITIONS`] with which it was made; 0 if it does not say.
    #[serde(default)]
    definitions: u32,
}

/// The values for one metric. Both are parts: 0.05 is 5 %.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Resolution {
    /// How much two runs of a pair usually differ.
    noise: f64,
    /// The smallest change that is told from no change in 95 of 100 cases.
    smallest_change: f64,
}

/// The smallest detectable change of each metric, for up to this many `pairs` of runs with these `facts`. A calibration that
/// was `asked` for must match them. The `usual` one is only used if it does.
pub(super) fn smallest(
    asked: Option<&Path>,
    usual: &Path,
    scenario: &str,
    facts: &Facts,
    pairs: usize,
    names: OperationNames,
) -> anyhow::Result<BTreeMap<Metric, f64>> {
    let path = asked.unwrap_or(usual);
    if asked.is_none() && !path.exists() {
        return Ok(BTreeMap::new());
    }
    match Calibration::read(path)?.smallest(scenario, facts, pairs, names) {
        Err(why) if asked.is_none() => {
            console::remark(format_args!("{} is not used: {why}", path.display()));
            Ok(BTreeMap::new())
        }
        found => found.with_context(|| path.display().to_string()),
    }
}

impl Calibration {
    /// Reads a calibration, and checks its format.
    fn read(path: &Path) -> anyhow::Result<Self> {
        let text = untrusted::read_text(path, MAX_BYTES)?;
        formats::CALIBRATION.check_json(path, &text)?;
        serde_json::from_str(&text).with_context(|| path.display().to_string())
    }

    /// The calibration at this path, or an empty one if there is none yet.
    pub(super) fn read_or_new(path: &Path) -> anyhow::Result<Self> {
        if path.exists() { Self::read(path) } else { Ok(Self::default()) }
    }

    /// Writes the calibration as JSON, and creates the folder if necessary.
    pub(super) fn write(&self, path: &Path) -> anyhow::Result<()> {
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        }
        let text = serde_json::to_string_pretty(self)? + "\n";
        veil_env::files::write_whole(path, text.as_bytes(), veil_env::files::Existing::Replaced)
            .with_context(|| path.display().to_string())
    }

    /// Adds the results of runs of one version, and returns them as a table. Fails if they are too few to show any change.
    pub(super) fn add(
        &mut self,
        scenario: &str,
        facts: Facts,
        decision: &Decision,
    ) -> anyhow::Result<String> {
        let metrics: BTreeMap<String, Resolution> = decision
            .rows
            .iter()
            .filter_map(|row| {
                let noise = noise(&row.worse, decision.pairs)?;
                let smallest_change = smallest_change(noise, decision.pairs, decision.p)?;
                let [noise, smallest_change] =
                    [noise, smallest_change].map(|value| row.metric.share_of(value));
                Some((row.metric.to_string(), Resolution { noise, smallest_change }))
            })
            .collect();
        let pairs = decision.pairs;
        anyhow::ensure!(
            !metrics.is_empty(),
            "{scenario}: {pairs} pairs are too few to detect a change: raise --at-most"
        );
        let percent = |part: f64| format!("{:.1} %", part * 100.0);
        let rows = metrics.iter().map(|(name, Resolution { noise, smallest_change })| {
            [name.clone(), percent(*noise), percent(*smallest_change)]
        });
        let shown =
            Table::default().columns(Column::Short, [scenario, "noise", "smallest change"]).rows(rows).text();
        self.scenarios.insert(
            scenario.to_owned(),
            Calibrated { facts, pairs, metrics, definitions: Metric::DEFINITIONS },
        );
        Ok(shown)
    }

    /// The smallest changes, if this calibration is for such runs.
    fn smallest(
        &self,
        scenario: &str,
        facts: &Facts,
        pairs: usize,
        names: OperationNames,
    ) -> anyhow::Result<BTreeMap<Metric, f64>> {
        let known = self.scenarios.get(scenario);
        let known =
            known.with_context(|| format!("{scenario} is not calibrated: `regress calibrate` does it"))?;
        let differences = unexpected(&known.facts, facts);
        anyhow::ensure!(differences.is_empty(), "this was not calibrated: {}", in_words(&differences));
        let calibrated = known.pairs;
        anyhow::ensure!(calibrated <= pairs, "it is for {calibrated} pairs, and at most {pairs} are run");
        let mut smallest = BTreeMap::new();
        for (name, resolution) in &known.metrics {
            let metric = Metric::recorded(name, names)?;
            let was_corrected = matches!(metric, Metric::Goodput | Metric::Processor | Metric::Faults(..));
            if known.definitions >= Metric::DEFINITIONS || !was_corrected {
                smallest.insert(metric, resolution.smallest_change);
            } else {
                console::remark(format_args!(
                    "{name} was calibrated by an earlier definition, which is not used: `regress calibrate` renews it"
                ));
            }
        }
        Ok(smallest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_calibration_is_used_if_it_fits_and_has_to_fit_if_it_was_asked_for() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("calibration.json");
        let facts = |kernel: &str| Facts::from([("the kernel".to_owned(), kernel.to_owned())]);
        let found =
            |asked, kernel| smallest(asked, &path, "steady", &facts(kernel), 24, OperationNames::default());
        assert!(found(None, "6.1").unwrap().is_empty(), "there is none");
        assert!(found(Some(path.as_path()), "6.1").is_err());

        // The definition of the second one has changed since.
        let metrics = ["p99", "throughput"]
            .map(|name| (name.to_owned(), Resolution { noise: 0.1, smallest_change: 0.3 }))
            .into();
        // Before a run, its build is not known.
        let recorded = [facts("6.1"), Facts::from([("the build".to_owned(), "release".to_owned())])];
        let known = Calibrated {
            facts: recorded.into_iter().flatten().collect(),
            pairs: 24,
            metrics,
            definitions: 0,
        };
        let scenarios = [("steady".to_owned(), known)].into();
        Calibration { scenarios, ..Calibration::default() }.write(&path).unwrap();
        assert_eq!(found(None, "6.1").unwrap(), BTreeMap::from([(Metric::Tail, 0.3)]));
        assert!(found(None, "6.2").unwrap().is_empty());
        let refused = found(Some(path.as_path()), "6.2").unwrap_err();
        assert!(format!("{refused:#}").contains("the kernel is 6.1 and 6.2"), "{refused:#}");
        let fewer =
            smallest(Some(&path), &path, "steady", &facts("6.1"), 12, OperationNames::default()).unwrap_err();
        assert!(format!("{fewer:#}").ends_with("for 24 pairs, and at most 12 are run"), "{fewer:#}");
        assert!(Calibration::read_or_new(&path).unwrap().scenarios.contains_key("steady"));
    }

    #[test]
    fn too_few_pairs_are_no_calibration() {
        let (limits, looks) = (crate::gate::Limits::default(), crate::gate::Looks { each: 2, scenarios: 1 });
        let rule = crate::gate::Rule { limits: &limits, looks, varied: &[] };
        let decision = crate::gate::decide("steady", &Default::default(), rule, None).unwrap();
        let refused = Calibration::default().add("steady", Facts::new(), &decision).unwrap_err();
        assert_eq!(refused.to_string(), "steady: 0 pairs are too few to detect a change: raise --at-most");
    }
}
