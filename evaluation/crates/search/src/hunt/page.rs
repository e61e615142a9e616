//! The page that lists the findings of a hunt. It is rewritten after each run.

use std::{
    path::{Path, PathBuf},
    time::SystemTime,
};

use crate::batch::LEAST;
use evaluation_report::{
    Folder, absences, file, link,
    page::{heading, mark, page},
};
use loadgen_cli::RunArgs;
use loadgen_record::quantity::counted;
use maud::{Html, html};

use crate::hunt::{error::Result, findings::Entry, summary::Summary};

/// How many faults of a finding are listed.
const MAX_FAULTS: usize = 6;

pub(crate) fn path(args: &RunArgs, seed: u64) -> PathBuf {
    let now = humantime::format_rfc3339_seconds(SystemTime::now()).to_string().replace(':', "");
    args.output.join(format!("hunt-{}-{now}-seed-{seed}.html", args.name()))
}

/// Writes the page, if the hunt has one.
pub(crate) fn write(summary: &Summary, has_ended: bool) -> Result<()> {
    let Some((out, name)) = summary.page.as_ref().and_then(|path| path.parent().zip(path.file_name())) else {
        return Ok(());
    };
    let (verdict, reason) = summary.verdict();
    let body = html! {
        h1 { "Hunt" }
        @if has_ended {
            p { (mark(verdict.name(), verdict.name())) " " (reason.unwrap_or_else(|| summary.success())) }
        } @else {
            div.warning { "The hunt had not ended when this page was written." }
        }
        p.quiet { (summary.totals()) }
        @for (index, entry) in summary.findings.all.iter().enumerate() {
            (heading(&format!("Finding {}", index + 1)))
            (finding(entry, summary.runs, out))
        }
        (heading("Coverage"))
        p.quiet { "How often each type of fault took effect on each member, in runs that were decided." }
        (summary.coverage.html())
        ul { @for (label, text) in summary.remarks() { li { b { (label) } " " (text) } } }
        @if !summary.absences.rows().is_empty() { (heading(absences::TITLE)) (absences::html(&summary.absences)) }
    };
    Ok(Folder::open(out)?.put(&name.to_string_lossy(), page("Hunt", &body, None).as_bytes())?)
}

fn finding(entry: &Entry, runs: u64, out: &Path) -> Html {
    let files = [file::HTML, file::MARKDOWN, LEAST]
        .map(|name| Some((name, link(out, &entry.folder.as_ref()?.join(name))?)));
    html! {
        p { b { (entry.text) } }
        ul {
            li { "In " (entry.runs) " of " (counted(runs, "run")) ", first after " (entry.seconds.round()) " s" }
            @if let Some(harm) = entry.harm { li { "Harm: " (harm.label()) } }
            @if let Some(trial) = &entry.trial { li { "Trial: " (trial) } }
            li { "Signature: " code { (entry.signature) } }
            @if let Some(reason) = &entry.accepted { li { (mark("idle", "accepted")) " " (reason) } }
            @if let Some(caveat) = &entry.caveat { li { "Note: " (caveat) } }
            @if let Some(smallest) = &entry.smallest {
                li {
                    "The saved run has " (counted(smallest.faults.len() as u64, "fault"))
                    @if (1..=MAX_FAULTS).contains(&smallest.faults.len()) { ": " (smallest.faults.join("; ")) }
                }
                @if smallest.reproduction.runs > 0 { li { "It reproduces " (smallest.reproduction) } }
                li { "Files:" @for (name, href) in files.iter().flatten() { " " a href=(href) { (name) } } }
            }
        }
    }
}
