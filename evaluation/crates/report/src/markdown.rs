//! `report.md`: for CI summaries.

use std::fmt::Write;

use evaluation_analysis::{absences::Absences, assessment::Assessment, check::CheckResult, verdict::Verdict};
use loadgen_record::{
    properties::Property,
    quantity::thousands,
    read::{RunDirectory, escape::line},
};

pub use crate::cells::{plain, row};
use crate::{
    environment::{self, LogCell, NodeColumns},
    stages,
    table::Table,
    tables::{self, Request},
    words,
};

/// How many of the longest waits and of the most frequent errors are listed.
const FEW: usize = 10;

/// The report in short.
pub fn render(run: &RunDirectory, assessment: &Assessment) -> String {
    let mut out = String::new();
    let verdict = assessment.judgement.verdict;
    let sign = match verdict {
        Verdict::Pass => "✅",
        Verdict::Fail => "❌",
        Verdict::Inconclusive => "❔",
    };
    // Writing to a string cannot fail.
    let _ = writeln!(out, "# {sign} {}: {}\n", plain(&run.manifest.name), verdict.name());
    let _ = writeln!(out, "{}.\n", plain(&words::headline(assessment)));
    if let [_, others @ ..] = &assessment.judgement.reasons[..] {
        for reason in others {
            let _ = writeln!(out, "- {}", plain(reason));
        }
        let gap = if others.is_empty() { "" } else { "\n" };
        let _ = writeln!(out, "{gap}{}.\n", plain(&words::story(assessment)));
    }
    let _ = writeln!(out, "Tested: {}.\n", plain(&words::subject(run)));
    for note in [words::original_verdict(run), words::not_recorded(run), words::stalls(assessment)]
        .into_iter()
        .flatten()
    {
        let _ = writeln!(out, "Note: {}.\n", plain(&note));
    }

    out + &absences(run) + &measurements(run, assessment)
}

/// Empty if no service was away.
pub(crate) fn absences(run: &RunDirectory) -> String {
    let mut out = String::new();
    let (mut table, setup) = (crate::absences::table(&Absences::of(run)), crate::setup::Setup::of_run(run));
    table.rows.iter_mut().flatten().for_each(|cell| cell.text = setup.redact(&cell.text));
    list(&mut out, &table, "");
    out
}

/// All tables.
pub(crate) fn measurements(run: &RunDirectory, assessment: &Assessment) -> String {
    let mut out = String::new();
    list(&mut out, &crate::properties::table(&assessment.properties, 10 * FEW), Property::FILE);
    out.extend(words::overload_note(assessment).map(|note| format!("{note}\n\n")));
    let kinds = words::kinds(&assessment.kinds);
    if !kinds.is_empty() {
        table(&mut out, &words::KINDS, 2);
        kinds.iter().for_each(|cells| row(&mut out, &cells.each_ref().map(|cell| plain(cell))));
        out.push('\n');
    }
    if !assessment.failovers.is_empty() {
        let many = assessment.failovers.len() > words::MANY_FAULTS;
        if many {
            let count = assessment.failovers.len();
            let _ = writeln!(out, "<details><summary>Each of the {count} faults</summary>\n");
        }
        let has_leader = run.scenario.cluster.names_leader();
        let mut columns =
            vec!["fault", "at", "election", "downtime", "later outage", "recovery", "lost requests"];
        if !has_leader {
            columns.remove(2);
        }
        table(&mut out, &columns, 1);
        for fault in &assessment.failovers {
            let mut cells = vec![
                plain(&words::fault_name(fault)),
                format!("{:.3} s", fault.injected_s),
                words::elect(fault),
                format!(
                    "{} ({})",
                    words::with_name(&fault.unavailable, run.scenario.operation_names()),
                    words::noise(&fault.unavailable)
                ),
                fault.healing.as_ref().map_or_else(
                    || "–".to_owned(),
                    |stretch| words::or_noise(stretch, run.scenario.operation_names()),
                ),
                words::recover(fault),
                thousands(fault.lost_work),
            ];
            if !has_leader {
                cells.remove(2);
            }
            row(&mut out, &cells);
        }
        out.push('\n');
        if many {
            let _ = writeln!(out, "</details>\n");
        }
    }
    list(&mut out, &tables::evidence(run, FEW), loadgen_record::file::EVIDENCE);
    if !assessment.limits.is_empty() {
        table(&mut out, &["limit", "measured", "result"], 3);
        for limit in &assessment.limits {
            let holds = match words::holds(limit) {
                ("fail", word) => format!("**{word}**"),
                (_, word) => word.to_owned(),
            };
            let text = match limit.implied {
                None => code(&limit.text),
                Some(_) => format!("{} (implied in every run)", plain(&limit.text)),
            };
            row(&mut out, &[text, plain(&limit.shown), holds]);
        }
        out.push('\n');
    }
    out.extend(words::unstalled_note(assessment).map(|note| format!("{note}\n\n")));
    list(&mut out, &crate::traffic::flows(run, assessment), loadgen_record::file::FLOWS);
    out.extend(words::excused(run).iter().map(|text| format!("Excused: {}.\n\n", plain(text))));
    for warning in crate::traffic::warnings(run) {
        out.push_str(&format!("Warning: {}.\n\n", plain(&warning)));
    }
    list(&mut out, &tables::waits(assessment, FEW, run.scenario.operation_names()), crate::file::WAITS);
    list(&mut out, &tables::errors(assessment, FEW, run.scenario.operation_names()), crate::file::ERRORS);
    if !assessment.checks.is_empty() {
        table(&mut out, &["check", "result", "examined"], 2);
    }
    for check in &assessment.checks {
        let result = match &check.result {
            CheckResult::Pass => words::status(check).to_owned(),
            CheckResult::Fail { violations, examples } => {
                // A drawing does not fit into a cell.
                let first = examples.first().and_then(|example| example.lines().next()).unwrap_or("");
                format!("**fail**: {}, the first: {}", words::violations(*violations), plain(first))
            }
            CheckResult::Inconclusive { .. } => "inconclusive".to_owned(),
        };
        row(&mut out, &[format!("`{}`", check.check.name()), result, thousands(check.operations)]);
    }
    out.push('\n');
    for (reason, checks) in words::inconclusive(&assessment.checks) {
        let names: Vec<String> = checks.into_iter().map(code).collect();
        let _ = writeln!(out, "{}: inconclusive: {}.\n", names.join(", "), plain(reason));
    }
    for check in &assessment.checks {
        if let Some(effort) = &check.effort {
            out.push_str(&format!("`{}` examined {}.\n\n", check.check.name(), plain(effort)));
        }
    }
    table(
        &mut out,
        &[
            "operation",
            "offered",
            "ok",
            "failed",
            "unknown",
            "shed",
            "throughput",
            "p50 ms",
            "p99 ms",
            "max ms",
        ],
        1,
    );
    let all = std::iter::once(Request::all(assessment));
    for Request { label, tally, throughput, .. } in all.chain(tables::requests(run, assessment)) {
        let quantile = |q| words::latency(tally.latencies.quantile_ms(q));
        row(
            &mut out,
            &[
                label,
                thousands(tally.offered),
                thousands(tally.ok),
                thousands(tally.failed),
                thousands(tally.unknown),
                thousands(tally.shed),
                throughput,
                quantile(0.5),
                quantile(0.99),
                quantile(1.0),
            ],
        );
    }
    let _ = writeln!(out, "\n{}.", tables::ABOUT_REQUESTS);
    if let Some(sent) = words::send_error(&assessment.total) {
        let _ = writeln!(out, "\n{sent}.");
    }
    out.push('\n');
    let stages = stages::rows(run);
    if !stages.is_empty() {
        table(&mut out, &stages::COLUMNS, 2);
        for cells in &stages {
            row(&mut out, &cells.iter().map(|cell| plain(cell)).collect::<Vec<_>>());
        }
        out.push('\n');
    }
    table(&mut out, &["environment", ""], 2);
    for (name, value) in environment::facts(run) {
        row(&mut out, &[name.to_owned(), plain(&value)]);
    }
    out.push('\n');
    if !run.scenario.cluster.is_running() {
        nodes(&mut out, run);
    }
    out
}

/// A table, unless it is empty. All its rows are in `file`.
pub(crate) fn list(out: &mut String, table: &Table, file: &str) {
    if table.rows.is_empty() {
        return;
    }
    let _ = writeln!(out, "{}", table.markdown());
    if table.more > 0 {
        let _ = writeln!(out, "{} more are in `{file}`.\n", thousands(table.more as u64));
    }
}

fn nodes(out: &mut String, run: &RunDirectory) {
    let columns = NodeColumns::of(&run.manifest);
    let shown = [true, true, columns.peers, columns.containers, columns.logs];
    let chosen = |cells: [String; 5]| -> Vec<String> {
        cells.into_iter().zip(shown).filter_map(|(cell, shown)| shown.then_some(cell)).collect()
    };
    let names = chosen(["node", "client address", "cluster address", "container", "log"].map(str::to_owned));
    table(out, &names.iter().map(String::as_str).collect::<Vec<_>>(), names.len());
    for node in &run.manifest.nodes {
        let log = match LogCell::of(run, node) {
            LogCell::None => "–".to_owned(),
            LogCell::Link { path, size } => format!("[{path}]({path}), {size}"),
            LogCell::Missing { path, why } => format!("{}, {}", plain(&path), plain(&why)),
        };
        let cells = [
            plain(&run.label(node.id)),
            plain(&node.client_address),
            plain(words::or_dash(node.peer_address.as_deref())),
            plain(words::or_dash(node.container.as_deref())),
            log,
        ];
        row(out, &chosen(cells));
    }
}

/// The head of a table whose first columns are text and whose others are numbers.
pub fn table(out: &mut String, names: &[&str], text: usize) {
    row(out, &names.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>());
    let rule: Vec<&str> = (0..names.len()).map(|i| if i < text { "---" } else { "---:" }).collect();
    let _ = writeln!(out, "| {} |", rule.join(" | "));
}

/// Text as code, on one line, in a cell or outside of one.
pub fn code(text: &str) -> String {
    let text = line(text);
    // Text that cannot be code becomes escaped text.
    if text.contains(['`', '|', '\\']) || text.trim() != text || text.is_empty() {
        return plain(&text);
    }
    format!("`{text}`")
}

/// Lines as a block of code, which none of them can end.
pub(crate) fn block(lines: &[String]) -> String {
    let text = String::from_iter(lines.iter().map(|text| line(text) + "\n"));
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest.max(2) + 1);
    format!("{fence}text\n{text}{fence}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_text_is_markup() {
        for (text, shown) in [
            ("a <b> & *c*", "a &lt;b&gt; &amp; \\*c\\*"),
            ("![x](http://evil.example)", "!\\[x\\](http&#58;//evil.example)"),
            ("WWW.evil.example", "WWW&#46;evil.example"),
            ("a|b\\|c\n| d", "a&#124;b&#92;&#124;c &#124; d"),
            ("no_lost_ack and _this_", "no_lost_ack and \\_this\\_"),
            ("127.0.0.1:4000, 12:30", "127.0.0.1:4000, 12:30"),
            ("#1 by @somebody, ~~gone~~", "\\#1 by &#64;somebody, \\~\\~gone\\~\\~"),
        ] {
            assert_eq!(plain(text), shown);
        }
    }

    #[test]
    fn code_ends_where_it_should() {
        assert_eq!(block(&["```".into()]), "````text\n```\n````");
        assert_eq!(code("view.p99 < 50ms"), "`view.p99 < 50ms`");
        assert_eq!(code("a`b<i>"), "a\\`b&lt;i&gt;");
    }
}
