//! Compares runs of one scenario, for instance one with processes and one with Docker: two figures, a table, and a list
//! of their
//! differences. One file for each format.
//!
//! Nothing is judged here. Every run is read and assessed as for its own report.

mod csv;
mod difference;
pub mod json;
mod markdown;
pub(crate) mod page;
mod table;
pub mod terminal;

use std::{
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use evaluation_analysis::assessment::{Assessment, assess};
use evaluation_report::{
    Folder, ReportError, check_writable, environment,
    figure::{self, Trace},
    words::MANY_FAULTS,
    write_figures,
};
use evaluation_run::RunDirectory;

use difference::Differences;
pub(crate) use difference::FOLDER;
pub use difference::{Facts, settings};
use table::Group;

/// Names of the files of an overlay.
pub mod file {
    /// The page for people.
    pub const HTML: &str = "overlay.html";
    /// The same without figures.
    pub const MARKDOWN: &str = "overlay.md";
    /// The table, with one row for each run and figure.
    pub const CSV: &str = "overlay.csv";
}

/// Minimum number of runs.
pub const MIN_RUNS: usize = 2;
/// Maximum number of runs. More could not be told apart.
pub const MAX_RUNS: usize = figure::MAX_TRACES;

/// One of the runs.
#[derive(Debug, Clone)]
pub struct Layer {
    /// The short name: `A`, `B`, …
    pub letter: char,
    /// The path of the run directory.
    pub path: PathBuf,
    /// The run, as read.
    pub run: RunDirectory,
    /// The results of the run.
    pub assessment: Assessment,
}

impl Layer {
    /// `A  leader-kill-20261121T035007, process, seed 42`.
    fn label(&self) -> String {
        let m = &self.run.manifest;
        format!("{}  {}, {}, seed {}", self.letter, m.name, self.driver(), m.seed)
    }

    /// How its nodes were started, and which system they ran unless it was Veil: `process, etcd`.
    fn driver(&self) -> String {
        let driver = &self.run.manifest.driver;
        let scenario = &self.run.scenario;
        if scenario.system().is_default {
            driver.clone()
        } else {
            format!("{driver}, {}", scenario.cluster.system.name())
        }
    }
}

/// Several runs with their results. All are compared with the first one.
#[derive(Debug, Clone)]
pub struct Overlay {
    layers: Vec<Layer>,
    groups: Vec<Group>,
    differences: Differences,
}

impl Overlay {
    /// Puts runs and their directories together. Pure.
    pub fn of(runs: impl IntoIterator<Item = (PathBuf, RunDirectory)>) -> Self {
        let layers: Vec<Layer> = ('A'..)
            .zip(runs)
            .map(|(letter, (path, run))| Layer { letter, path, assessment: assess(&run), run })
            .collect();
        let (groups, differences) = (table::groups(&layers), Differences::between(&layers));
        Self { layers, groups, differences }
    }

    fn title(&self) -> String {
        let scenario = self.layers.first().map_or("", |layer| layer.run.manifest.scenario.as_str());
        format!("{scenario}: {} runs compared", self.layers.len())
    }

    /// A caveat about latencies, if those of any run are easily misunderstood.
    fn caveat(&self) -> Option<&'static str> {
        self.layers.iter().find_map(|layer| layer.assessment.caveat)
    }

    /// The columns of the table: the name of the figure, and then `A`, `B`, `B / A`, `C`, `C / A`.
    fn columns(&self) -> Vec<String> {
        let mut names = vec![String::new()];
        for (place, layer) in self.layers.iter().enumerate() {
            names.push(layer.letter.to_string());
            if place > 0 {
                names.push(format!("{} / A", layer.letter));
            }
        }
        names
    }

    /// The table in two parts: the first is always shown; the second has single faults, and is collapsed or left out if
    /// there are many.
    fn shown_and_folded(&self) -> (Vec<&Group>, Vec<&Group>) {
        let many = self.groups.iter().filter(|group| group.fault.is_some()).count() > MANY_FAULTS;
        self.groups.iter().partition(|group| !many || group.fault.is_none())
    }

    /// Properties of the runs: a name, and one value for each run.
    fn facts(&self) -> Vec<(&'static str, Vec<String>)> {
        let of_runs: Vec<_> = self.layers.iter().map(|layer| environment::facts(&layer.run)).collect();
        let mut names: Vec<&'static str> = Vec::new();
        // A name that some runs lack is placed next to its neighbours.
        for facts in &of_runs {
            let mut place = 0;
            for (name, _) in facts {
                place = match names.iter().position(|known| known == name) {
                    Some(known) => known + 1,
                    None => {
                        names.insert(place, name);
                        place + 1
                    }
                };
            }
        }
        let value = |facts: &Vec<(&str, String)>, name: &str| {
            facts
                .iter()
                .find(|(known, _)| *known == name)
                .map_or_else(|| "–".to_owned(), |(_, value)| value.clone())
        };
        names
            .into_iter()
            .map(|name| (name, of_runs.iter().map(|facts| value(facts, name)).collect()))
            .collect()
    }

    fn traces(&self) -> Vec<Trace<'_>> {
        self.layers
            .iter()
            .map(|layer| Trace {
                letter: layer.letter,
                label: layer.label(),
                run: &layer.run,
                assessment: &layer.assessment,
            })
            .collect()
    }
}

/// An overlay that was made.
#[derive(Debug, Clone)]
pub struct Made {
    /// The content of the page.
    pub overlay: Overlay,
    /// The page for people.
    pub html: PathBuf,
}

/// An overlay that cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum OverlayError {
    /// A run cannot be read, or the overlay not be drawn or written.
    #[error(transparent)]
    Report(#[from] ReportError),
    /// Its folder cannot be made.
    #[error(transparent)]
    Folder(#[from] loadgen_run::RunError),
}

/// Reads the run directories, compares them, and writes the results to the folder `out`, or to a new folder beside the
/// first run.
///
/// # Errors
/// If a run cannot be read, the folder cannot be written, or a figure cannot be painted.
pub fn make(runs: &[PathBuf], out: Option<&Path>) -> Result<Made, OverlayError> {
    make_with(runs, out, RunDirectory::open)
}

/// The same with [`RunDirectory::open_lean`], which needs little memory for long runs.
///
/// # Errors
/// As for [`make`].
pub fn make_lean(runs: &[PathBuf], out: Option<&Path>) -> Result<Made, OverlayError> {
    make_with(runs, out, RunDirectory::open_lean)
}

fn make_with(
    runs: &[PathBuf],
    out: Option<&Path>,
    open: fn(&Path) -> Result<RunDirectory, evaluation_run::RunDirectoryError>,
) -> Result<Made, OverlayError> {
    if let Some(out) = out {
        check_writable(out)?;
    }
    let mut read = Vec::with_capacity(runs.len());
    for path in runs {
        read.push((path.clone(), open(path).map_err(ReportError::from)?));
    }
    let overlay = Overlay::of(read);
    // Paint the figures before the folder is created, so that an error leaves nothing behind.
    let figures = figure::overlay(&overlay.title(), &overlay.traces()).map_err(ReportError::from)?;
    let path = folder(runs, out)?;
    let folder = Folder::open(&path)?;
    write_figures(&folder, &figures)?;
    folder.put(file::CSV, csv::render(&overlay).as_bytes())?;
    folder.put(file::MARKDOWN, markdown::render(&overlay).as_bytes())?;
    folder.put(file::HTML, page::render(&overlay, &figures, &path).as_bytes())?;
    Ok(Made { overlay, html: path.join(file::HTML) })
}

fn folder(runs: &[PathBuf], out: Option<&Path>) -> Result<PathBuf, OverlayError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source: io::Error| ReportError::Write { path, source }
    };
    if let Some(out) = out {
        std::fs::create_dir_all(out).map_err(failed(out))?;
        return Ok(out.to_owned());
    }
    let first = runs.first().map_or(Path::new("."), PathBuf::as_path);
    let first = first.canonicalize().map_err(failed(first))?;
    let beside = first.parent().unwrap_or(&first);
    Ok(loadgen_run::make_folder(beside, "overlay", SystemTime::now())?)
}

#[cfg(test)]
mod tests;
