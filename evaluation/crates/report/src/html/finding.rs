//! The top of a failed run's report: what went wrong, where and when, and how to repeat it.

use evaluation_analysis::{anomalies::episodes, assessment::Assessment, findings::Rule};
use loadgen_record::read::{LogLine, RunDirectory, is_around};
use maud::{Html, html};

use super::{checks::counter_example, logs};
use crate::{
    cause::{Cause, Part, Sentence},
    file, finding,
    page::heading,
};

pub(super) fn cause(Cause { title, diagram, remarks, logs }: &Cause) -> Html {
    let text = |sentence: &Sentence| {
        html! {
            @for part in &sentence.0 { @match part { Part::Text(text) => (text), Part::Code(name) => code { (name) } } }
        }
    };
    html! {
        (heading("What happened"))
        p { b { (text(title)) } }
        @if let Some(diagram) = diagram { div.wide tabindex="0" role="group" aria-label="Calls" { (diagram.svg()) } }
        @for remark in remarks { p { (text(remark)) } }
        @if !logs.is_empty() { p.quiet { (Cause::ABOUT_LOGS) } pre.wrapped { (logs.join("\n")) } }
    }
}

/// `lines` are what the nodes logged around the anomalies.
pub(super) fn finding(
    run: &RunDirectory,
    assessment: &Assessment,
    lines: &[LogLine],
    facts: &[(&str, String)],
) -> Html {
    let episodes = episodes(run, &assessment.failovers);
    let example = assessment
        .failures()
        .find(|one| matches!(one.rule, Rule::Check(_)))
        .and_then(|one| one.evidence.first());
    let quote = |moments: [f64; 2]| {
        let near = lines.iter().filter(|line| moments.iter().any(|at_s| is_around(line.at_s, *at_s)));
        logs::quote(run, &near.collect::<Vec<_>>(), logs::MAX_LINES, false)
    };
    html! {
        @if let Some(example) = example {
            (heading("Finding"))
            div { (counter_example(example)) }
            @if !episodes.is_empty() { ul { @for episode in episodes.iter().take(finding::MAX_EPISODES) { li {
                b { (episode.name()) } ": " (episode.describe(run)) "."
                (quote(finding::moments(episode)))
            } } } }
            p.quiet {
                a href=(file::ANOMALIES) { (file::ANOMALIES) } " lists the anomalies. "
                a href="#checks" { "Checks" } " has more counter-examples."
            }
        }
        @for (incident, moments) in finding::incidents(assessment) {
            p { b { (incident.kind.label()) } (format!(" at {:.1} s", moments[0])) }
            (quote(moments))
        }
        @if !facts.is_empty() { dl { @for (name, value) in facts { dt { (name) } dd { code { (value) } } } } }
    }
}
