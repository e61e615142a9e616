//! The report, for a terminal.

use std::{fmt::Write, path::Path};

use evaluation_analysis::assessment::Assessment;
use evaluation_run::escape::line;
use loadgen_record::quantity::thousands;

use crate::{
    tables::{self, Table},
    words,
};

/// How many of the longest waits and of the most frequent errors are printed.
const FEW: usize = 3;

/// Verdict, faults (or only their distribution, if there are many), what does not hold, and the path of the full
/// report.
pub fn render(assessment: &Assessment, html: &Path) -> String {
    let mut out = String::new();
    let verdict = assessment.judgement.verdict.name();
    // Writing to a string cannot fail.
    let _ = writeln!(out, "{verdict}: {}", line(&words::headline(assessment)));
    if let [_, others @ ..] = &assessment.judgement.reasons[..] {
        for reason in others {
            let _ = writeln!(out, "  - {}", line(reason));
        }
        let _ = writeln!(out, "{}", line(&words::story(assessment)));
    }
    let (kinds, many) = (words::kinds(&assessment.kinds), assessment.failovers.len() > words::MANY_FAULTS);
    if many && !kinds.is_empty() {
        let rows: Vec<_> = std::iter::once(words::KINDS.map(str::to_owned)).chain(kinds).collect();
        let _ = writeln!(out, "\n{}", table(&rows));
    }
    if !many && !assessment.failovers.is_empty() {
        let mut rows = vec![
            ["fault", "at", "elect", "unavailable", "healing", "recover", "unanswered"].map(str::to_owned),
        ];
        rows.extend(assessment.failovers.iter().map(|fault| {
            [
                words::fault_name(fault),
                format!("{:.3} s", fault.injected_s),
                words::elect(fault),
                words::at_fault(fault),
                words::healing(fault),
                words::recover(fault),
                thousands(fault.lost_work),
            ]
        }));
        let _ = writeln!(out, "\n{}", table(&rows));
    }
    // With many faults, the longest waits are those of the table above.
    let waits = tables::waits(assessment, if many { 0 } else { FEW });
    for Table { columns, rows, .. } in [waits, tables::errors(assessment, FEW)] {
        if !rows.is_empty() {
            let header = columns.iter().map(|name| (*name).to_owned()).collect();
            let _ = writeln!(out, "\n{}", table(&std::iter::once(header).chain(rows).collect::<Vec<_>>()));
        }
    }
    let total = &assessment.total;
    let _ = writeln!(
        out,
        "\noperations: {} offered, {} ok, {} failed, {} unknown, {} shed; p50 {}, p99 {}",
        thousands(total.offered),
        thousands(total.ok),
        thousands(total.failed),
        thousands(total.unknown),
        thousands(total.shed),
        total.latencies.quantile_ms(0.5).map_or("–".to_owned(), words::time),
        total.latencies.quantile_ms(0.99).map_or("–".to_owned(), words::time),
    );
    if let Some(stalls) = words::stalls(assessment) {
        let _ = writeln!(out, "{stalls}");
    }
    let (idle, busy): (Vec<_>, Vec<_>) = assessment.checks.iter().partition(|check| check.is_idle());
    for check in busy {
        if let Some(effort) = &check.effort {
            let name = check.check.name();
            let _ = writeln!(out, "{name}: {}: examined {}", check.result.name(), line(effort));
        }
    }
    if !idle.is_empty() {
        let names: Vec<_> = idle.iter().map(|check| check.check.name()).collect();
        let _ = writeln!(out, "not exercised: {}", names.join(", "));
    }
    let _ = writeln!(out, "report: {}", line(&html.display().to_string()));
    out
}

/// Cells in columns that are as wide as their widest cell.
#[doc(hidden)]
pub fn table(rows: &[impl AsRef<[String]>]) -> String {
    let rows: Vec<Vec<String>> =
        rows.iter().map(|row| row.as_ref().iter().map(|cell| line(cell)).collect()).collect();
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let mut widths = vec![0; columns];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    let lines: Vec<String> = rows
        .iter()
        .map(|row| {
            let cells: Vec<String> =
                row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
            format!("  {}", cells.join("  ").trim_end())
        })
        .collect();
    lines.join("\n")
}
