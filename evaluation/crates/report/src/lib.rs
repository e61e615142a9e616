//! The report: all files that are derived from a run directory, written next to the recordings. One file for each
//! format.

pub mod absences;
mod bug_report;
mod cause;
mod cells;
pub mod ci;
pub mod csv;
pub mod document;
pub mod environment;
mod explorer;
pub mod figure;
mod finding;
mod folder;
mod html;
pub mod markdown;
pub mod narrow;
pub mod page;
mod properties;
mod setup;
mod stages;
pub mod summary;
pub mod table;
mod tables;
pub mod terminal;
mod traffic;
pub mod words;

use std::{
    io,
    path::{Path, PathBuf},
};

pub use self::finding::{quoted, secret_assignments, secret_variables};
use evaluation_analysis::{
    anomalies::episodes,
    assessment::{Assessment, assess},
    curve::Curve,
};
pub use folder::{Folder, check_writable, link};
use loadgen_record::{
    file as recorded, formats,
    read::{OriginalSummary, RunDirectory, RunDirectoryError},
    untrusted,
};

use self::figure::{Figure, PaintError};

/// Names of the derived files.
pub mod file {
    /// The report for people.
    pub const HTML: &str = "report.html";
    /// The report for CI summaries.
    pub const MARKDOWN: &str = "report.md";
    /// The report for scripts.
    pub const SUMMARY: &str = "summary.json";
    /// The summary that another version of the program wrote.
    pub const ORIGINAL_SUMMARY: &str = super::OriginalSummary::FILE;
    /// The main figures, one in each row.
    pub const TABLE: &str = "summary.csv";
    /// The four figures of every fault.
    pub const FAILOVER: &str = "failover.csv";
    /// The same for each kind of request.
    pub const FAILOVER_BY_OPERATION: &str = "failover-by-operation.csv";
    /// Tenths of a second.
    pub const TIMESERIES: &str = "timeseries.csv";
    /// The long waits with their causes.
    pub const WAITS: &str = "waits.csv";
    /// The errors by operation and message.
    pub const ERRORS: &str = "errors.csv";
    /// The anomalies that the checks have found.
    pub const ANOMALIES: &str = "anomalies.csv";
    /// The results under each load.
    pub const LOAD: &str = "load.csv";
    /// PNG, SVG and CSV of every figure.
    pub const FIGURES: &str = "figures";
    /// The folder in that with the figures for a paper.
    pub const PAPER: &str = "paper";
}

/// All files of a run directory, with a description.
const FILES: &[(&str, &str)] = &[
    (file::HTML, "this report: one file that needs nothing else"),
    (file::MARKDOWN, "the same in short, for CI summaries"),
    (file::SUMMARY, "verdict, counts, latencies, faults, checks and limits, for scripts"),
    (file::ORIGINAL_SUMMARY, "the summary that another version of the program wrote"),
    (file::FAILOVER, "the failover figures, one row per fault"),
    (file::FAILOVER_BY_OPERATION, "lost requests and downtime, one row per fault and kind of request"),
    (file::TIMESERIES, "offered, ok, failed, unknown, shed and latency, one row per 100 ms"),
    (file::TABLE, "throughput, errors, latency and downtime, one figure per row"),
    (file::LOAD, "throughput, errors and latency, one row per rate; only if there were several"),
    (file::WAITS, "latency spikes, with their causes and the evidence"),
    (file::ERRORS, "errors, by operation and message"),
    (file::ANOMALIES, "each anomaly with its time, node and nearest fault; only if a check has failed"),
    ("figures/", "every figure as PNG and SVG, and its points as CSV"),
    (recorded::SCENARIO, "the scenario as it ran, with all defaults"),
    (recorded::MANIFEST, "what ran where: versions, machine, seed, nodes"),
    (recorded::HISTORY, "every operation: when it was due, sent and ended, with request and answer"),
    (recorded::LATENCY, "the same latencies as an HdrHistogram interval log, for other tools"),
    (recorded::EVENTS, "faults, heals and leaders: when they were requested, and when they had happened"),
    (recorded::NODES, "CPU, memory, tasks and log position, one row per node and second"),
    (recorded::STAGES, "how long each stage of a write took, one row per node and stage"),
    (recorded::READBACK, "what every node held after the last heal; the checks compare it with the history"),
    ("nodes/", "configuration and log of each node that the run started"),
    (recorded::MACHINE, "host fsync latency, timer delay and pressure (PSI); not for simulated runs"),
    (recorded::EVIDENCE, "what each fault did; only of runs with faults"),
    (recorded::TRANSITIONS, "when a node was first seen unreachable or without a leader"),
    (recorded::COMPLETED_TASKS, "the seals that each node completed in each stage"),
];

/// A report that cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// The run directory cannot be read.
    #[error(transparent)]
    Run(#[from] RunDirectoryError),
    /// A figure cannot be painted.
    #[error(transparent)]
    Figure(#[from] PaintError),
    /// A folder that is to be written is a link.
    #[error("{path} is a link: nothing is written through it")]
    Link {
        /// The path that is a link.
        path: PathBuf,
    },
    /// A file cannot be written.
    #[error("{path}: {source}")]
    Write {
        /// The file that was to be written.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
}

/// A report that was made.
#[derive(Debug, Clone)]
pub struct Made {
    /// The run, as read.
    pub run: RunDirectory,
    /// The results that it shows.
    pub assessment: Assessment,
    /// The report for people.
    pub html: PathBuf,
}

/// Reads the run directory at `path` with [`RunDirectory::open_lean`], assesses it, and writes every derived file into it.
///
/// # Errors
/// When the directory cannot be read or written, or a figure cannot be painted.
pub fn make(path: &Path) -> Result<Made, ReportError> {
    make_about(path, None)
}

/// The same, but the reports lead with the failure of this signature, if the run has it.
///
/// # Errors
/// As for [`make`].
pub fn make_about(path: &Path, signature: Option<&str>) -> Result<Made, ReportError> {
    check_writable(path)?;
    let run = RunDirectory::open_lean(path)?;
    let mut assessment = assess(&run);
    if let Some(signature) = signature {
        assessment.lead_with(signature);
    }
    write(path, &run, &assessment)?;
    Ok(Made { run, assessment, html: path.join(file::HTML) })
}

/// Writes all derived files of an assessed run into `path`. Figures of an earlier report are replaced. The original
/// summary is written once, and never replaced. Nothing is written through a link, and readers see each file either complete or
/// as it was before.
///
/// # Errors
/// If a file cannot be written, a figure cannot be painted, or the folder has a summary of a newer format.
pub fn write(path: &Path, run: &RunDirectory, assessment: &Assessment) -> Result<(), ReportError> {
    let summary = path.join(file::SUMMARY);
    // Whatever cannot be read is replaced, but not the report of a newer program.
    if let Ok(text) = untrusted::read_text(&summary, OriginalSummary::MAX_BYTES) {
        formats::SUMMARY.check_json(&summary, &text).map_err(RunDirectoryError::from)?;
    }
    let figures = figure::all(run, assessment)?;
    let folder = Folder::open(path)?;
    write_figures(&folder, &figures)?.remove(|name| is_figure(name) && !is_among(name, &figures))?;
    let (faults, names) = (&assessment.failovers, assessment.names);
    folder.put(file::FAILOVER, csv::failover(faults, names).as_bytes())?;
    folder.put(file::FAILOVER_BY_OPERATION, csv::failover_by_operation(faults, names).as_bytes())?;
    folder.put(file::TABLE, narrow::csv(&narrow::of_run(run, assessment)).as_bytes())?;
    if let curve @ Curve { knee: Some(_), .. } = &assessment.curve() {
        folder.put(file::LOAD, csv::load([(&*run.manifest.scenario, curve)]).as_bytes())?;
    }
    folder.put(file::TIMESERIES, csv::timeseries(&assessment.series).as_bytes())?;
    folder.put(file::WAITS, csv::waits(&assessment.waits, run.scenario.operation_names()).as_bytes())?;
    folder.put(file::ERRORS, csv::errors(&assessment.errors, run.scenario.operation_names()).as_bytes())?;
    if let Some(original) = &run.original {
        folder.put(file::ORIGINAL_SUMMARY, original.text.as_bytes())?;
    } else if run.manifest.version != env!("CARGO_PKG_VERSION")
        && !folder.has(file::ORIGINAL_SUMMARY)
        && let Ok(bytes) = untrusted::read(&summary, OriginalSummary::MAX_BYTES)
        && serde_json::from_slice::<serde::de::IgnoredAny>(&bytes).is_err()
    {
        // It is damaged, but this version cannot write it again.
        folder.put(file::ORIGINAL_SUMMARY, &bytes)?;
    }
    folder.put(file::SUMMARY, summary_json(run, assessment).as_bytes())?;
    let episodes = episodes(run, &assessment.failovers);
    if let Some(table) = csv::anomalies(&episodes, &assessment.checks) {
        folder.put(file::ANOMALIES, table.as_bytes())?;
    }
    let mut moments: Vec<f64> =
        episodes.iter().take(finding::MAX_EPISODES).flat_map(finding::moments).collect();
    moments.extend(finding::incidents(assessment).into_iter().flat_map(|(_, moments)| moments));
    moments.extend(assessment.failures().next().and_then(|first| first.span_s).map(|span| span.0));
    let logs = if moments.is_empty() {
        Vec::new()
    } else {
        loadgen_record::read::logs_around(path, &run.manifest, moments)
    };
    let repeat = finding::reproduction(run, assessment, path.join(finding::LEAST).is_file());
    let cause = cause::Cause::of(path, run, assessment);
    let text = bug_report::render(run, assessment, &logs, &repeat, cause.as_ref()).unwrap_or_else(|| {
        markdown::render(run, assessment) + &bug_report::logs_section(run, cause.as_ref())
    });
    folder.put(file::MARKDOWN, text.as_bytes())?;
    folder.put(file::HTML, html::render(run, assessment, &figures, &logs, &repeat, cause.as_ref()).as_bytes())
}

/// Writes the plots and the other `files`, each a name and its content, of a report about several runs into `path`.
///
/// # Errors
/// If a file cannot be written.
pub fn write_files(
    path: &Path,
    figures: &[Figure],
    files: impl IntoIterator<Item = (&'static str, String)>,
) -> Result<(), ReportError> {
    let folder = Folder::open(path)?;
    write_figures(&folder, figures)?;
    files.into_iter().try_for_each(|(name, text)| folder.put(name, text.as_bytes()))
}

/// The text of `summary.json`.
pub fn summary_json(run: &RunDirectory, assessment: &Assessment) -> String {
    summary::to_json(&summary::Summary::of(run, assessment))
}

/// Writes figures into their folder in `folder`, as PNG, SVG and CSV, and returns that folder.
fn write_figures(folder: &Folder, figures: &[Figure]) -> Result<Folder, ReportError> {
    let put = |folder: &Folder, figure: &Figure| {
        folder.put(&format!("{}.png", figure.name), &figure.png)?;
        folder.put(&format!("{}.svg", figure.name), figure.svg.as_bytes())
    };
    let folder = folder.inner(file::FIGURES)?;
    let paper = figure::is_for_paper().then(|| folder.inner(file::PAPER)).transpose()?;
    for figure in figures {
        put(&folder, figure)?;
        folder.put(&format!("{}.csv", figure.name), figure.csv().as_bytes())?;
        if let Some(paper) = &paper {
            put(paper, &figure.for_paper()?)?;
        }
    }
    Ok(folder)
}

fn is_figure(name: &Path) -> bool {
    name.extension().is_some_and(|ending| ending == "png" || ending == "svg" || ending == "csv")
}

fn is_among(name: &Path, figures: &[Figure]) -> bool {
    figures.iter().any(|figure| name.file_stem().is_some_and(|stem| stem == figure.name.as_str()))
}

#[cfg(test)]
mod long_runs;
#[cfg(test)]
mod scale;
#[cfg(test)]
mod tests;
