//! The summary for a terminal: the verdict and its reason, then labelled figures.

mod rows;
#[cfg(test)]
mod tests;

use std::{
    io::{IsTerminal as _, stdout},
    path::Path,
};

use evaluation_analysis::{assessment::Assessment, verdict::Verdict};
use loadgen_record::read::{RunDirectory, escape::line};

pub use crate::cells::table;
use crate::{cells::indented, figure, file, finding, traffic, words};

/// The width of the summary, columns.
const WIDTH: usize = 100;
/// How many lines the rows of a brief summary may take. With the others, that makes 24.
const HEIGHT: usize = 17;
/// The column at which the text after a label starts.
const MARGIN: usize = 13;

/// How much a summary shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// What fits one screen.
    Brief,
    /// Every reason, fault, error, check and limit.
    Full,
}

/// The verdict, its reasons, the main figures, and the path of the full report.
pub fn render(run: &RunDirectory, assessment: &Assessment, html: &Path, detail: Detail) -> String {
    let judgement = &assessment.judgement;
    let reason =
        if judgement.reasons.is_empty() { words::outline(assessment) } else { words::headline(assessment) };
    // The first and the last line are never wrapped, because scripts read them.
    let mut out = format!("{}: {}\n\n", judgement.verdict.name(), line(&reason));
    let wrapped = |entry: &String| wrap(&line(entry), WIDTH - MARGIN);
    let rows = rows::all(assessment, run, detail).into_iter();
    let mut rows: Vec<Row> =
        rows.map(|(label, entries)| (label, entries.iter().map(wrapped).collect())).collect();
    let mut table = traffic::table(run, assessment);
    if detail == Detail::Brief {
        // The table gets what the rows leave, but a third of the screen in any case.
        let room = HEIGHT.saturating_sub(rows.iter().map(height).sum::<usize>() + 1).max(HEIGHT / 3);
        if table.len() > room {
            // A wide table goes on in further blocks, which have the same rows.
            let count = table.iter().position(String::is_empty).unwrap_or(table.len());
            table.truncate(count.min(room - 1));
            table.push(match count - table.len() {
                0 => "-v shows more columns".to_owned(),
                more => format!("and {more} more; -v lists them"),
            });
        }
        fit(&mut rows, HEIGHT - table.len() - usize::from(!table.is_empty()));
    }
    for (mut label, entries) in rows {
        for text in entries.concat() {
            out += &format!("  {label:0$}{text}\n", MARGIN - 2);
            label = "";
        }
    }
    if judgement.verdict == Verdict::Fail {
        let scenario = html.with_file_name(loadgen_record::file::SCENARIO);
        // Not wrapped, so that it can be pasted.
        out +=
            &format!("  repeat     {}\n", line(&finding::command(run, "run", &scenario.to_string_lossy())));
    }
    if !table.is_empty() {
        out += &format!("\n{}\n", indented(&table));
    }
    out + &files(Some(figure::lead(assessment)), file::TABLE, html)
}

/// The last lines: the paths of the plot and the table that answer the question, and of the report beside them.
pub fn files(plot: Option<&str>, table: &str, html: &Path) -> String {
    let plot = plot.map(|name| ("plot:  ", html.with_file_name(file::FIGURES).join(format!("{name}.png"))));
    let paths =
        plot.into_iter().chain([("table: ", html.with_file_name(table)), ("report:", html.to_owned())]);
    paths.fold("\n".to_owned(), |out, (label, path)| {
        out + &format!("{label} {}\n", line(&path.display().to_string()))
    })
}

/// Gives the first line the colour of the verdict, if standard output is a terminal that wants colour.
pub fn coloured(text: String, verdict: Verdict) -> String {
    let variable = |name| std::env::var_os(name).unwrap_or_default();
    let is_wanted = stdout().is_terminal() && variable("NO_COLOR").is_empty() && variable("TERM") != "dumb";
    let Some((first, rest)) = text.split_once('\n').filter(|_| is_wanted) else { return text };
    let colour = match verdict {
        Verdict::Fail => 31,
        Verdict::Pass => 32,
        Verdict::Inconclusive => 33,
    };
    format!("\x1b[1;{colour}m{first}\x1b[0m\n{rest}")
}

/// Labelled rows like those of a run's summary.
pub fn labelled(rows: &[(&str, String)]) -> String {
    let mut out = String::new();
    for (label, entry) in rows {
        let mut label = *label;
        for text in wrap(&line(entry), WIDTH - MARGIN) {
            out += &format!("  {label:0$}{text}\n", MARGIN - 2);
            label = "";
        }
    }
    out
}

/// A label, and the lines of each of its entries.
type Row = (&'static str, Vec<Vec<String>>);

fn height((_, entries): &Row) -> usize {
    entries.iter().map(Vec::len).sum()
}

/// Drops the last entries of the tallest rows until all fit a screen. Each row keeps its first entry.
fn fit(rows: &mut Vec<Row>, lines: usize) {
    let mut is_cut = false;
    while rows.iter().map(height).sum::<usize>() + usize::from(is_cut) > lines {
        let lists = rows.iter_mut().filter(|(_, entries)| entries.len() > 1);
        let Some((_, entries)) = lists.max_by_key(|row| (row.0 != "also", height(row))) else { break };
        entries.pop();
        is_cut = true;
    }
    rows.extend(is_cut.then(|| ("more", vec![vec!["-v lists what is left out here".to_owned()]])));
}

/// Breaks text into lines with a hanging indent. It prefers the end of a clause, so that `grep` still finds phrases,
/// and never splits a word, which may be a path.
fn wrap(mut text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut indent = "";
    while let Some((limit, _)) = text.char_indices().nth(width - indent.len()) {
        let is_in_setting = |at: &usize| text[..*at].ends_with('=') || text[*at..].starts_with(" =");
        let spaces = || text.match_indices(' ').map(|(at, _)| at).filter(|at| !is_in_setting(at));
        let fitting = || spaces().take_while(|at| *at <= limit);
        let after =
            |marks: &[char]| fitting().filter(|at| *at > limit / 3 && text[..*at].ends_with(marks)).last();
        let clause = after(&[';']).or_else(|| after(&[',', ':']));
        let Some(end) = clause.or_else(|| fitting().last()).or_else(|| spaces().next()) else { break };
        lines.push(format!("{indent}{}", &text[..end]));
        text = &text[end + 1..];
        indent = "  ";
    }
    lines.push(format!("{indent}{text}"));
    lines
}
