//! `report.md` of a failed run: what a maintainer of the system needs to act on its first finding.

mod logs;
mod promise;

use evaluation_analysis::{
    assessment::Assessment,
    findings::{Finding, Kind, Rule, Variant},
};
use loadgen_record::{
    properties::{Property, Source, Status},
    quantity::{counted, thousands},
    read::{LogLine, RunDirectory, escape::short_line},
};

use crate::{
    cause::{Cause, Part, Sentence},
    markdown::{self, code, plain},
    setup::{Setup, data_rule},
    words,
};

/// How many faults, and how many other findings, are listed.
const MAX_LISTED: usize = 10;
/// The most lines of a block, and the most characters of each.
const MAX_BLOCK: (usize, usize) = (60, 1000);

/// `None` unless the run has failed. `logs` are the lines around its findings, and `repeat` says how to repeat it.
pub(crate) fn render(
    run: &RunDirectory,
    assessment: &Assessment,
    logs: &[LogLine],
    repeat: &[(&str, String)],
    cause: Option<&Cause>,
) -> Option<String> {
    let finding = assessment.failures().next()?;
    let setup = Setup::of_run(run);
    let text = |text: &str| plain(&setup.redact(text));
    let list = |mark: &str, items: Vec<String>| {
        Vec::from_iter(items.iter().map(|item| format!("{mark} {}", text(item)))).join("\n")
    };
    let evidence = finding.evidence.first().filter(|_| logs::exit(run, finding).is_none());
    let evidence = evidence.filter(|evidence| evidence.contains('\n') || !finding.text.contains(*evidence));
    let observed = match logs::exit(run, finding) {
        Some(exit) => format!("{} exited or gave up: {}", run.label(finding.members[0].id), exit.cause.text),
        None => finding.text.clone(),
    };
    let mut parts = vec![
        format!("# ❌ {}", cause.map_or_else(|| text(finding.title()), |cause| sentence(&cause.title))),
        cause.map(story).unwrap_or_default(),
        format!("**Expected:** {}.", text(&promise::of(run, finding))),
        block(&setup, data_rule(run, finding).iter().flat_map(|rule| rule.query.lines())),
        block(&setup, check(finding).map(|name| setup.of_check(&name)).unwrap_or_default()),
        format!("**Observed:** {}.", text(observed.trim_end_matches('.'))),
        block(&setup, evidence.into_iter().flat_map(|evidence| evidence.lines())),
    ];
    let regression = regression_test(run, &setup);
    let repeat = repeat.iter().chain(&regression).map(|(name, value)| format!("- {name}: {}\n", code(value)));
    let mut quoted_logs = block(&setup, logs::excerpt(run, finding, logs));
    if let Some(Cause { logs, .. }) = cause.filter(|cause| !cause.logs.is_empty()) {
        let last_words = logs::exit(run, finding).map(|_| quoted_logs + "\n\n").unwrap_or_default();
        quoted_logs = format!("{last_words}{}\n\n{}", Cause::ABOUT_LOGS, block(&setup, logs));
    }
    for (title, content) in [
        (
            "System",
            format!("{}\n\n{}", list("-", versions(run, assessment)), block(&setup, setup.settings())),
        ),
        ("Steps", list("1.", steps(run, assessment, finding, &setup))),
        ("Logs", quoted_logs),
        (crate::absences::TITLE, markdown::absences(run)),
        (
            "To repeat",
            format!(
                "{}- signature: {}",
                String::from_iter(repeat),
                code(&setup.redact(&finding.signature()))
            ),
        ),
        ("Also in this run", list("-", others(assessment, finding))),
        ("Violated rules", violated_rules(run, &setup)),
    ] {
        parts.extend((!content.is_empty()).then(|| format!("## {title}\n\n{}", content.trim_end())));
    }
    parts.push(format!("Times count from the start of the load. The run directory {} has `report.html`, the history and the whole logs.", plain(&run.manifest.name)));
    // The evidence for a limit is the measurements.
    if finding.kind == Kind::Unavailable || assessment.finding(Kind::Limit).is_some() {
        parts.extend(["## Measurements".to_owned(), setup.redact(&markdown::measurements(run, assessment))]);
    }
    parts.retain(|part| !part.is_empty());
    Some(parts.join("\n\n") + "\n")
}

/// The end of the report of a run that has not failed. Empty without lines.
pub(crate) fn logs_section(run: &RunDirectory, cause: Option<&Cause>) -> String {
    let Some(Cause { logs, .. }) = cause.filter(|cause| !cause.logs.is_empty()) else { return String::new() };
    format!("\n## Logs\n\n{}\n\n{}\n", Cause::ABOUT_LOGS, block(&Setup::of_run(run), logs).trim_end())
}

fn sentence(Sentence(parts): &Sentence) -> String {
    let shown = parts.iter().map(|part| match part {
        Part::Text(text) => plain(text),
        Part::Code(name) => code(name),
    });
    shown.collect()
}

/// The calls around the fault, and what has changed since.
fn story(Cause { diagram, remarks, .. }: &Cause) -> String {
    let diagram = diagram.iter().map(|diagram| format!("```mermaid\n{}```", diagram.mermaid()));
    Vec::from_iter(diagram.chain(remarks.iter().map(sentence))).join("\n\n")
}

/// The name of the user's check that has failed.
fn check(finding: &Finding) -> Option<String> {
    finding
        .variant
        .as_ref()
        .filter(|_| matches!(finding.rule, Rule::Property(Source::Check, _)))
        .map(Variant::name)
}

/// The option that injects the only fault of a run, if that is aimed at a call.
fn regression_test(run: &RunDirectory, setup: &Setup) -> Option<(&'static str, String)> {
    let (first, others) = run.scenario.faults.split_first()?;
    first.kind.crash_point().call().filter(|_| others.iter().all(|other| other == first))?;
    let option = crate::finding::quoted(&setup.redact(&setup.option(0)?));
    let has_rules = run.scenario.cluster.data_rules().iter().any(|rule| rule.support.is_some());
    let label = if has_rules {
        "as a regression test, with your own scenario and --rules"
    } else {
        "as a regression test, with your own scenario"
    };
    Some((label, format!("--no-faults --fault {option}")))
}

/// Empty without lines.
fn block(setup: &Setup, lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut lines = lines.into_iter().map(|line| short_line(&setup.redact(line.as_ref()), MAX_BLOCK.1));
    let mut shown = Vec::from_iter(lines.by_ref().take(MAX_BLOCK.0));
    shown.extend(lines.next().map(|_| "…".to_owned()));
    if shown.is_empty() { String::new() } else { markdown::block(&shown) }
}

fn versions(run: &RunDirectory, assessment: &Assessment) -> Vec<String> {
    let manifest = &run.manifest;
    let subject = words::subject(run);
    let image = manifest.containers.as_ref().map(|containers| &containers.image);
    let programs = manifest.server_version.iter().filter(|program| !subject.contains(*program));
    let image = image.filter(|image| !subject.contains(*image)).map(|image| format!("image {image}"));
    let mut facts = Vec::from_iter(programs.cloned().chain(image));
    facts.insert(0, subject);
    let machine = &manifest.machine;
    facts.push(format!(
        "tested by Veil {} with seed {}, on {}, kernel {}",
        manifest.version, manifest.seed, machine.os, machine.kernel
    ));
    facts.extend(manifest.commit.iter().map(|commit| format!("commit {commit}")));
    facts.extend(
        [words::original_verdict(run), words::not_recorded(run), words::stalls(assessment)]
            .into_iter()
            .flatten(),
    );
    facts
}

/// The load, and the faults up to the finding.
fn steps(run: &RunDirectory, assessment: &Assessment, finding: &Finding, setup: &Setup) -> Vec<String> {
    let each = assessment.busiest().into_iter().filter_map(|kind| {
        Some(format!(
            "{} {}",
            thousands(assessment.by_operation.get(&kind)?.offered),
            run.scenario.operation_name(kind)
        ))
    });
    let load = words::commands(&assessment.properties).unwrap_or_else(|| Vec::from_iter(each).join(", "));
    let mut steps = vec![format!("Load for {:.1} s: {load}.", run.end_s())];
    let onset_s = finding.span_s.map_or(f64::INFINITY, |span| span.0);
    let faults = Vec::from_iter(assessment.failovers.iter().filter(|fault| fault.asked_s <= onset_s));
    // A write may have been lost long before the read that shows it.
    let nearest = faults.iter().position(|fault| Some(fault.index) == finding.fault);
    // Wrong data is only seen at rest. Its cause is the fault before its write, or one soon after that.
    let rule =
        data_rule(run, finding).and_then(|rule| run.properties.all.iter().find(|one| one.name == rule.name));
    let written_s = rule.and_then(|rule| rule.written_s);
    let at_write = written_s.map(|at_s| faults.iter().rposition(|fault| fault.asked_s <= at_s).unwrap_or(0));
    let skipped =
        nearest.into_iter().chain(at_write).fold(faults.len().saturating_sub(MAX_LISTED), usize::min);
    let omitted = |count: usize| {
        (count > 0).then(|| format!("{}; see events.csv.", counted(count as u64, "other fault")))
    };
    steps.extend(omitted(skipped));
    for fault in faults.iter().skip(skipped).take(MAX_LISTED) {
        let effect = run.evidence.descriptions().find(|(index, ..)| *index == fault.index);
        let effect = effect.map(|(.., effect)| format!(": {effect}")).unwrap_or_default();
        let healed = fault.healed_s.map(|at_s| format!(" Healed at {at_s:.2} s.")).unwrap_or_default();
        let (name, settings) = (words::fault_name(fault), setup.of_fault(fault.index));
        steps.push(format!("At {:.2} s, {name}{settings}{effect}.{healed}", fault.injected_s));
    }
    steps.extend(omitted(faults.len().saturating_sub(skipped + MAX_LISTED)));
    steps.push(format!("Result: {}", finding.title()));
    steps
}

/// A table of the user's own rules that do not hold; empty if all do.
fn violated_rules(run: &RunDirectory, setup: &Setup) -> String {
    let violated = run.properties.all.iter().filter(|one| one.status() == Status::Fail);
    let mut table = crate::properties::table(&Vec::from_iter(violated.cloned()), MAX_LISTED);
    table.rows.iter_mut().flatten().for_each(|cell| cell.text = setup.redact(&cell.text));
    let mut text = String::new();
    markdown::list(&mut text, &table, Property::FILE);
    text
}

/// The remaining failures that nothing else explains.
fn others(assessment: &Assessment, first: &Finding) -> Vec<String> {
    let others = assessment.failures().filter(|one| {
        *one != first && !matches!(one.rule, Rule::Property(..)) && !one.is_consequence(&assessment.findings)
    });
    others
        .take(MAX_LISTED)
        .map(|one| if one.cause.is_some() { one.title().to_owned() } else { one.reason() })
        .collect()
}
