//! The findings of the user's own rules.

use loadgen_cluster::sdk::MAX_REPORTED;
use loadgen_record::{
    properties::{Modality, Property, Source, Status},
    quantity::thousands,
};

use crate::{Finding, Kind, Member, Observations, Rule, Variant};

/// How much of a counter-example the text of a finding has, characters.
const MAX_QUOTED: usize = 240;

/// A finding for each property that is violated or undecided: the most harmful first, and then the earliest.
pub(super) fn find(run: &Observations) -> Vec<Finding> {
    let mut findings = Vec::from_iter(run.properties.iter().filter_map(|one| {
        let at_s = one.at_s.filter(|_| one.kind != Modality::Eventually);
        Some(Finding {
            fault: at_s.and_then(|at_s| run.fault_before(at_s)),
            ..of(run.is_complete, run.panic_in, one)?
        })
    }));
    let onset = |finding: &Finding| finding.span_s.map_or(f64::INFINITY, |span| span.0);
    findings.sort_by(|a, b| a.harm.cmp(&b.harm).then(onset(a).total_cmp(&onset(b))));
    let has_rules = run.scenario.cluster.has_rules();
    if has_rules && run.properties.is_empty() && run.is_complete {
        let text = format!("the scenario has rules, but {} is missing", Property::FILE);
        findings.push(Finding::new(Kind::Undecided, Rule::AsPlanned, text));
    }
    findings
}

/// The signature that a violation of this property has.
pub fn signature(property: &Property, panic_in: fn(&str) -> Option<String>) -> Option<String> {
    Some(of(true, panic_in, property)?.signature())
}

fn of(is_complete: bool, panic_in: fn(&str) -> Option<String>, property: &Property) -> Option<Finding> {
    let Property { source, name, at_s, .. } = property;
    let (title, is_eventual) = (property.title(), property.kind == Modality::Eventually);
    let (kind, what) = match (property.status(), source) {
        (Status::Pass | Status::NotReached, _) => return None,
        (Status::Inconclusive, _) => (Kind::Undecided, format!("{title} could not be decided")),
        // A fault may not have been healed.
        _ if is_eventual && !is_complete => {
            (Kind::Undecided, format!("{title} fails in a run that is not complete"))
        }
        _ if property.harm.is_some() => (Kind::WrongAnswer, "wrong data".to_owned()),
        (_, Source::Response) => (Kind::WrongAnswer, format!("wrong answer to {name}")),
        (_, Source::Check | Source::Assertion) => (Kind::WrongAnswer, format!("{title} is violated")),
        (_, Source::Command) if is_eventual => (Kind::NotRecovered, format!("{title} no longer succeeds")),
        (_, Source::Command) => (Kind::CommandFailed, format!("{title} failed")),
        (_, Source::Log) => (Kind::LogMatch, format!("the log pattern \"{name}\" matches")),
    };
    let place = property.origin.as_ref().map(|origin| format!(" in {origin}")).unwrap_or_default();
    let time = at_s.map(|at_s| format!(" at {at_s:.1} s")).unwrap_or_default();
    let text = format!("{what}{place}{time}: {}", quote(property));
    let bound =
        if *source == Source::Response && property.failures >= MAX_REPORTED { "at least " } else { "" };
    Some(Finding {
        title: (property.failures > 1 && !is_eventual)
            .then(|| format!("{bound}{} × {text}", thousands(property.failures))),
        // It tells the panics apart that one log pattern matches.
        cause: property.detail.as_deref().filter(|_| *source == Source::Log).and_then(panic_in),
        variant: Some(Variant::Property(name.clone())),
        members: Vec::from_iter(
            property.node.zip(property.origin.clone()).map(|(id, name)| Member { id, name }),
        ),
        span_s: at_s.zip(*at_s),

        harm: property.harm,
        follows: property.follows.clone(),
        violations: property.failures,
        evidence: Vec::from_iter(property.detail.clone()),
        ..Finding::new(kind, Rule::Property(*source, property.kind), text)
    })
}

/// The counter-example in one line. Its middle is left out, since a program says last why it has failed.
fn quote(property: &Property) -> String {
    let lines = property.detail.iter().flat_map(|detail| detail.lines());
    let lines =
        lines.take(if property.source == Source::Log || property.harm.is_some() { 1 } else { usize::MAX });
    let mut text = Vec::from_iter(Vec::from_iter(lines.flat_map(str::split_whitespace)).join(" ").chars());
    if text.len() > MAX_QUOTED {
        text.splice(MAX_QUOTED / 2..text.len() - MAX_QUOTED / 2, " … ".chars());
    }
    String::from_iter(text)
}
