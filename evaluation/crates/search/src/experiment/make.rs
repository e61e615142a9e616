//! Makes every file that is derived from the runs of an experiment.

use std::path::Path;

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{
    ci::{Outcome, Suite},
    document::Format,
    figure, write_files,
};
use indicatif::ProgressBar;
use loadgen_console as console;

use super::{
    files,
    index::{self, Index},
    report::Made,
    table::{self, Measured},
};
use crate::runs::facts::{differences, in_words};

/// The report for people.
const HTML: &str = "experiment.html";
/// The table for CI summaries.
const MARKDOWN: &str = "experiment.md";

/// Makes the report of every run of an experiment, and one of all together.
///
/// # Errors
/// When a run cannot be read or written, or when not all were executed by one program on one machine.
pub fn make(folder: &Path) -> anyhow::Result<Made> {
    let index = Index::read(folder)?;
    let recorded: Vec<_> = index.runs.iter().filter_map(|run| Some((run, run.path(folder)?))).collect();
    anyhow::ensure!(!recorded.is_empty(), "{}: no run is recorded yet", folder.display());
    let progress =
        if console::is_quiet() { ProgressBar::hidden() } else { ProgressBar::new(recorded.len() as u64) };
    let mut measured = Vec::with_capacity(recorded.len());
    for (run, path) in &recorded {
        for place in [&index::runs(folder), path] {
            anyhow::ensure!(
                !place.is_symlink(),
                "{} is a link: nothing is written through it",
                place.display()
            );
        }
        let made = evaluation_report::make(path)?;
        measured.push(Measured::of(run.combination, run.settings.clone(), path, &made));
        progress.inc(1);
    }
    progress.finish_and_clear();
    for Measured { run, .. } in &measured {
        let found = differences(&measured[0].run.circumstances, &run.circumstances);
        anyhow::ensure!(found.is_empty(), "these runs cannot be compared: {}", in_words(&found));
    }
    let missing = index.runs.len() - recorded.len();
    let any = |verdict| measured.iter().any(|one| one.run.verdict == verdict);
    let verdict = Verdict::of(any(Verdict::Fail), missing > 0 || any(Verdict::Inconclusive));
    let made = Made {
        html: folder.join(HTML),
        verdict,
        suites: suites(&index.name, &measured, missing),
        name: index.name,
        rows: table::rows(&measured),
        measured,
        missing,
    };
    let figures = figure::experiment(&made.lines(), &made.setting())?;
    let pages = [(MARKDOWN, Format::Markdown), (HTML, Format::Html)];
    let pages = pages.map(|(name, format)| (name, made.render(format, &figures)));
    write_files(folder, &figures, files::tables(&made).into_iter().chain(pages))?;
    Ok(made)
}

/// A suite for each run, named by its combination and its repetition, and one for the runs that are missing.
fn suites(name: &str, measured: &[Measured], missing: usize) -> Vec<Suite> {
    let mut runs: Vec<&Measured> = measured.iter().collect();
    // The sort is stable, so the repetitions stay in order.
    runs.sort_by_key(|run| run.combination);
    let combinations = runs.chunk_by(|one, next| one.combination == next.combination);
    let suites =
        combinations.flat_map(|runs| runs.iter().zip(1..)).map(|(run, number): (&&Measured, u32)| {
            let settings: String =
                run.settings.iter().map(|(key, value)| format!("{key}={value}, ")).collect();
            Suite { name: format!("{name} [{settings}run {number}]"), ..run.suite.clone() }
        });
    let verdict = Outcome::Undecided(format!("{missing} runs are still missing"));
    suites.chain((missing > 0).then(|| Suite { name: name.to_owned(), verdict, cases: Vec::new() })).collect()
}

#[cfg(test)]
mod tests {
    use loadgen_record::read::RunDirectory;
    use std::{collections::BTreeMap, path::PathBuf};

    use evaluation_analysis::assessment::assess;
    use evaluation_synthetic::SyntheticRun;
    use loadgen_scenario::Arrival;

    use super::*;

    fn experiment(run: RunDirectory) -> Made {
        let one = evaluation_report::Made { assessment: assess(&run), run, html: PathBuf::new() };
        let measured = vec![Measured::of(0, BTreeMap::new(), Path::new("run"), &one)];
        Made {
            html: PathBuf::new(),
            verdict: Verdict::Pass,
            suites: Vec::new(),
            name: "kills".to_owned(),
            rows: table::rows(&measured),
            measured,
            missing: 0,
        }
    }

    #[test]
    fn an_experiment_names_its_driver_and_machine_or_that_it_was_simulated() {
        let mut run = SyntheticRun::many_kills(3).run();
        run.manifest.machine.cpu = "Z80".to_owned();
        for (driver, words) in [("process", "Driver process, on Z80"), ("simulated", "Simulated: ")] {
            run.manifest.driver = driver.to_owned();
            let made = experiment(run.clone());
            let plots = figure::experiment(&made.lines(), &made.setting()).unwrap().into_iter();
            let pages =
                [Format::Terminal, Format::Markdown, Format::Html].map(|format| made.render(format, &[]));
            for text in plots.map(|plot| plot.svg).chain(pages) {
                assert!(text.contains(words), "{words} is not in {text}");
            }
        }
    }

    #[test]
    fn an_experiment_in_a_closed_loop_says_so_in_every_figure_and_beside_every_table() {
        let mut run = SyntheticRun::many_kills(20).run();
        run.scenario.load.arrival = Arrival::Closed;
        let made = experiment(run);
        let figures = figure::experiment(&made.lines(), &made.setting()).unwrap();
        assert!(!figures.is_empty());
        let (_, outages) = files::tables(&made).into_iter().find(|(name, _)| *name == "outages.csv").unwrap();
        assert_eq!(outages.lines().count(), 1 + 20, "a head and twenty kills");
        for figure in &figures {
            assert!(figure.caption.contains("closed loop"), "{}: {}", figure.name, figure.caption);
        }
        for text in [made.text(), made.render(Format::Markdown, &[]), made.render(Format::Html, &[])] {
            assert!(text.contains("closed loop"), "{text}");
        }
    }
}
