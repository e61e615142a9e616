//! What gives a history its rows: single runs, and the two sides of each comparison.

use std::{
    fs,
    path::{Path, PathBuf},
};

use loadgen_record::{Manifest, untrusted};
use serde::Deserialize;

use super::{
    HistoryTableError, MAX_BYTES,
    table::{Cells, row},
};
use crate::{
    regress::{RESULT, SIDES},
    runs::{Metric, Run, SHORTEST_MS, SetError, facts::Facts, identify, run_folders},
};

/// One row, which may be in its table already.
pub(super) struct Source {
    /// Its name in the column `run`.
    pub(super) name: String,
    /// That of its run, or of one of them.
    pub(super) manifest: Manifest,
    pub(super) facts: Facts,
    figures: Figures,
}

enum Figures {
    /// They are still to be taken from this run directory, which takes a while.
    OfRun(PathBuf),
    /// The metrics of one side of a comparison, and the verdict if it is the head.
    Compared(Vec<(String, f64)>, &'static str),
}

/// What a history needs of `regression.json`.
#[derive(Deserialize)]
struct Comparison {
    scenarios: Vec<Scenario>,
}

#[derive(Deserialize)]
struct Scenario {
    scenario: String,
    verdict: String,
    metrics: Vec<Compared>,
}

#[derive(Deserialize)]
struct Compared {
    name: String,
    /// `None` for a downtime without an end.
    base: Option<f64>,
    head: Option<f64>,
}

impl Source {
    /// The complete runs and the comparisons in a folder, which may itself be one, in order of time.
    pub(super) fn all(folder: &Path) -> Result<Vec<Self>, HistoryTableError> {
        let inner = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut all = Vec::new();
        for comparison in inner.chain([folder.to_owned()]).filter(|path| path.join(RESULT).is_file()) {
            all.extend(Self::of_comparison(&comparison)?);
        }
        let runs = match run_folders(folder) {
            Err(SetError::Empty(_)) if !all.is_empty() => Vec::new(),
            runs => runs?,
        };
        for run in runs {
            let (manifest, facts) = identify(&run)?;
            if manifest.interrupted.is_none() {
                all.push(Self { name: file_name(&run), manifest, facts, figures: Figures::OfRun(run) });
            }
        }
        all.sort_by_cached_key(|source| (source.manifest.started.clone(), source.name.clone()));
        Ok(all)
    }

    fn of_comparison(folder: &Path) -> Result<Vec<Self>, HistoryTableError> {
        let path = folder.join(RESULT);
        let Comparison { scenarios } = serde_json::from_slice(&untrusted::read(&path, MAX_BYTES)?)
            .map_err(|error| HistoryTableError::Table { path, reason: error.to_string() })?;
        let mut sources = Vec::new();
        for Scenario { scenario, verdict, metrics } in scenarios {
            let verdict = match verdict.as_str() {
                "holds" => "pass",
                "regressed" => "fail",
                _ => "inconclusive",
            };
            for (side, name) in SIDES.into_iter().enumerate() {
                let runs = run_folders(&folder.join(file_name(scenario.as_ref())).join(name))?;
                // The first run of the base and the last of the head put the base first.
                let (manifest, facts) = identify(&runs[side * (runs.len() - 1)])?;
                let values =
                    metrics.iter().filter_map(|one| Some((one.name.clone(), [one.base, one.head][side]?)));
                let figures = Figures::Compared(values.collect(), ["", verdict][side]);
                let name = format!("{}/{name}", file_name(&folder.canonicalize().unwrap_or_default()));
                sources.push(Self { name, manifest, facts, figures });
            }
        }
        Ok(sources)
    }

    pub(super) fn cells(self) -> Result<Cells, SetError> {
        let about = (self.manifest.started, self.name, self.manifest.commit);
        Ok(match self.figures {
            Figures::Compared(metrics, verdict) => row(about, metrics.into_iter(), verdict),
            Figures::OfRun(path) => {
                let run = Run::read(&path)?;
                row(about, metrics(&run), run.verdict.name())
            }
        })
    }
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The metrics of a run that versions are compared by.
pub(super) fn metrics(run: &Run) -> impl Iterator<Item = (String, f64)> {
    let metrics = run.compared().cloned().chain(run.outages().flat_map(|(kind, _)| Metric::outages(kind)));
    metrics.filter_map(|metric| {
        let least = if matches!(metric, Metric::Faults(..)) { SHORTEST_MS } else { 0.0 };
        Some((metric.to_string(), run.value(&metric)?.max(least)))
    })
}
