//! What points to the cause of a finding in an application; the same in every format.

mod calls;
mod diagram;
mod sentence;
mod silence;

use std::path::Path;

use evaluation_analysis::{
    assessment::Assessment,
    failover::Failover,
    findings::{Finding, Kind, Rule},
};
use loadgen_record::{
    properties::Source,
    read::{
        RunDirectory,
        escape::short_line,
        unusual::{self, Unusual},
    },
};
use loadgen_scenario::{Inventory, fault::Capability};

use self::diagram::Diagram;
pub(crate) use self::sentence::{Part, Sentence};
use crate::setup::Setup;

/// How many values of a counter-example are looked for in the logs.
const MAX_VALUES: usize = 3;
/// How many lines of all logs are quoted, and how many characters of each.
const MAX_LINES: usize = 50;
const MAX_WIDTH: usize = 300;
/// A line about a failure may be logged this much later, s.
const DELAY_S: f64 = 0.3;

/// The story of the first finding of a run, without secrets.
pub(crate) struct Cause {
    pub(crate) title: Sentence,
    pub(crate) diagram: Option<Diagram>,
    /// How the services behave differently.
    pub(crate) remarks: Vec<Sentence>,
    pub(crate) logs: Vec<String>,
}

impl Cause {
    pub(crate) const ABOUT_LOGS: &str =
        "The lines that are new or mention the counter-example, and the errors of the service that was hit:";

    /// That of the run in `folder`, if it has services or calls, and has failed or violated a rule of the user.
    pub(crate) fn of(folder: &Path, run: &RunDirectory, assessment: &Assessment) -> Option<Self> {
        // A control that violates the rule too makes the run inconclusive, and the logs may say why.
        let is_violation =
            |one: &&Finding| matches!(one.rule, Rule::Property(..)) && one.kind < Kind::Incomplete;
        let finding = assessment.failures().chain(assessment.findings.iter().filter(is_violation)).next()?;
        let has_duplicates =
            run.scenario.faults.iter().any(|fault| fault.kind.capability() == Capability::Requests);
        if !(Inventory::new(&run.scenario.cluster).has_project()
            || run.scenario.observes_calls()
            || has_duplicates)
        {
            return None;
        }
        let (setup, faults) = (Setup::of_run(run), suspects(run, assessment, finding));
        let sentence = |text: String| Sentence::new(&setup.redact(&text));
        let fault_s = faults.first().map_or(0.0, |fault| fault.asked_s);
        let until_s = finding.span_s.map_or(run.end_s(), |span| {
            span.1.max(faults.last().and_then(|last| last.healed_s).unwrap_or(0.0))
        });
        let hit =
            Vec::from_iter(faults.iter().flat_map(|fault| &fault.nodes).map(|id| run.service_name(*id)));
        let logs = unusual::search(folder, run, &(fault_s..until_s + DELAY_S), &values(finding), &hit);
        // Of many faults, none is known to be the cause.
        let shown = faults.last().filter(|_| faults.len() <= 2);
        let counter_example = values(finding);
        let lines = logs.iter().flat_map(|log| log.lines.iter().map(move |(line, _)| (&log.service, line)));
        let lines = lines.filter(|(_, line)| counter_example.iter().any(|value| line.text.contains(value)));
        let mentions = Vec::from_iter(lines.map(|(service, line)| (&**service, line.at_s)));
        let mut steps = shown.and_then(|fault| calls::steps(run, fault, &mentions));
        steps.iter_mut().flatten().for_each(|step| step.text = short_line(&setup.redact(&step.text), 100));
        let mut remarks = Vec::from_iter(shown.and_then(|fault| calls::usual_sequel(run, fault)));
        // Other findings end a run before the services have had their time to recover.
        if finding.is_lateness() {
            remarks.extend(silence::remarks(run, &logs, fault_s));
        }
        Some(Self {
            title: sentence(sentence::title(run, finding, &faults, &setup)),
            diagram: steps.map(Diagram),
            remarks: remarks.into_iter().map(sentence).collect(),
            logs: quote(&logs, &setup),
        })
    }
}

/// The faults that may have caused a finding, in order of time: those of its trial, or else all before it.
fn suspects<'a>(run: &RunDirectory, assessment: &'a Assessment, finding: &Finding) -> Vec<&'a Failover> {
    let trial = finding.trial.and_then(|index| run.trials.get(index)).map(|trial| trial.fault_numbers());
    let is_suspect = |fault: &&Failover| {
        !matches!(finding.kind, Kind::Leak | Kind::Limit)
            && trial.as_ref().is_none_or(|trial| trial.contains(&fault.index))
            && finding.span_s.is_none_or(|span| fault.asked_s <= span.1 || finding.fault == Some(fault.index))
    };
    let mut faults = Vec::from_iter(assessment.failovers.iter().filter(is_suspect));
    faults.sort_by(|a, b| a.asked_s.total_cmp(&b.asked_s));
    faults
}

/// The IDs and numbers that the user's rule has objected to. The output of a check is between backticks.
fn values(finding: &Finding) -> Vec<&str> {
    let (Rule::Property(source, _), Some(example)) = (&finding.rule, finding.evidence.first()) else {
        return Vec::new();
    };
    if finding.harm.is_some() {
        let values = example.split(" = ").skip(1).filter_map(|rest| rest.split([',', '\n']).next());
        return values.filter(|value| value.len() > 2).take(MAX_VALUES).collect();
    }
    let output = example.rsplit('`').nth(1).filter(|_| *source == Source::Check);
    let words = output.unwrap_or(example).split(|c: char| !c.is_alphanumeric() && !"-_@".contains(c));
    let is_single = words.clone().count() == 1;
    let is_value = |word: &&str| {
        *source != Source::Log && word.len() > 1 && (is_single || word.contains(char::is_numeric))
    };
    words.filter(is_value).take(MAX_VALUES).collect()
}

/// In order of time. Each service gets its share, so that a talkative one does not crowd out the others.
fn quote(logs: &[Unusual], setup: &Setup) -> Vec<String> {
    let mut lines = Vec::from_iter(
        logs.iter()
            .flat_map(|log| log.lines.iter().enumerate().map(|(place, line)| (place, &log.service, line))),
    );
    lines.sort_by_key(|(place, ..)| *place);
    lines.truncate(MAX_LINES);
    lines.sort_by(|(.., (a, _)), (.., (b, _))| a.at_s.total_cmp(&b.at_s));
    let width = lines.iter().map(|(_, service, _)| service.len()).max().unwrap_or(0).min(MAX_WIDTH);
    let shown = lines.into_iter().map(|(_, service, (line, count))| {
        let times = if *count > 1 { format!(" ({count} times)") } else { String::new() };
        format!(
            "{:7.3} s  {service:width$}  {}{times}",
            line.at_s,
            short_line(&setup.redact(&line.text), MAX_WIDTH)
        )
    });
    shown.collect()
}
