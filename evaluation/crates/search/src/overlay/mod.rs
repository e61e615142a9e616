//! Compares runs of one scenario, for instance one with processes and one with Docker: plots, a table, and a list of their
//! differences.
//!
//! Nothing is judged here. Every run is read and assessed as for its own report.

mod difference;
mod show;
mod table;

use std::{
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use evaluation_analysis::assessment::{Assessment, assess};
use evaluation_report::{
    ReportError, check_writable,
    document::Format,
    figure::{self, Trace},
    write_files,
};
use loadgen_record::read::RunDirectory;

use self::{difference::Differences, table::Group};
use crate::runs::Run;

const HTML: &str = "overlay.html";
const MARKDOWN: &str = "overlay.md";
const CSV: &str = "overlay.csv";

/// Minimum number of runs.
pub const MIN_RUNS: usize = 2;
/// Maximum number of runs. More could not be told apart.
pub const MAX_RUNS: usize = figure::MAX_TRACES;

/// One of the runs. Plots and single faults need more than its row.
#[derive(Debug, Clone)]
struct Layer {
    /// The short name: `A`, `B`, …
    letter: char,
    run: Run,
    recording: RunDirectory,
    assessment: Assessment,
}

impl Layer {
    /// `leader-kill-20261121T035007, process, seed 42`, with the system unless it was Veil.
    fn description(&self) -> String {
        let RunDirectory { manifest, scenario, .. } = &self.recording;
        let system = (!scenario.system().is_default).then(|| format!(", {}", scenario.cluster.system.name()));
        format!(
            "{}, {}{}, seed {}",
            manifest.name,
            manifest.driver,
            system.unwrap_or_default(),
            manifest.seed
        )
    }

    fn trace(&self) -> Trace<'_> {
        let label = format!("{}  {}", self.letter, self.description());
        Trace { letter: self.letter, label, run: &self.recording, assessment: &self.assessment }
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
    fn of(runs: impl IntoIterator<Item = (PathBuf, RunDirectory)>) -> Self {
        let layers = Vec::from_iter(('A'..).zip(runs).map(|(letter, (path, recording))| {
            let assessment = assess(&recording);
            Layer { letter, run: Run::of(&path, &recording, &assessment), recording, assessment }
        }));
        let (groups, differences) = (table::groups(&layers), Differences::between(&layers));
        Self { layers, groups, differences }
    }

    fn title(&self) -> String {
        let scenario = self.layers.first().map_or("", |layer| layer.run.scenario.as_str());
        format!("{scenario}: {} runs compared", self.layers.len())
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
    if let Some(out) = out {
        check_writable(out)?;
    }
    let mut read = Vec::with_capacity(runs.len());
    for path in runs {
        read.push((path.clone(), RunDirectory::open_lean(path).map_err(ReportError::from)?));
    }
    let overlay = Overlay::of(read);
    // Paint the figures before the folder is created, so that an error leaves nothing behind.
    let traces = Vec::from_iter(overlay.layers.iter().map(Layer::trace));
    let figures = figure::overlay(&overlay.title(), &traces).map_err(ReportError::from)?;
    let path = folder(runs, out)?;
    let html = path.join(HTML);
    let [markdown, page] =
        [Format::Markdown, Format::Html].map(|format| overlay.render(format, &figures, &html));
    write_files(&path, &figures, [(CSV, overlay.csv()), (MARKDOWN, markdown), (HTML, page)])?;
    Ok(Made { overlay, html })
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
