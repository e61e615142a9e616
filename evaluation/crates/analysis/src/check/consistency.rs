//! The answers of a custom system obey the model of its workload.

use evaluation_consistency::{Analysis, Anomaly, Options, Validity};
use loadgen_record::read::{RunDirectory, standard::StandardHistory};
use loadgen_scenario::workload::{Ending, Model, ModelSpec, Workload};

use crate::check::{CheckResult, Checker, Evidence, Examined};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[],
    symptom: "consistency was violated",
    promise: "the answers of a custom system obey the model of its workload",
    examine,
};

/// What an anomaly of this name means.
pub(crate) fn symptom(anomaly: &str) -> &'static str {
    match anomaly {
        "lost" => "acknowledged writes were lost",
        "stale" => "reads missed earlier writes",
        "back again" => "writes vanished and came back",
        "duplicate" => "a value was returned twice",
        "unexpected" => "a value was returned that was never written",
        "two holders" => "two clients held the lock at once",
        "not held" => "a client released a lock that it did not hold",
        "too low" | "too high" => "the counter returned wrong values",
        "not linearizable" => "the history is not linearizable",
        name if name.starts_with('G') || name == "lost-update" => "transaction isolation was violated",
        _ => CHECKER.symptom,
    }
}

fn examine(evidence: &Evidence<'_>) -> Examined {
    let Some(workload) = &evidence.workload else {
        return Examined::nothing_to_examine("there is no [workload]");
    };
    let recorded = &evidence.history.exchanges.standard;
    // A write that is missing would make a correct read look wrong.
    if let Some(reason) = evidence.cut_off().or_else(|| recorded.flaw.clone()) {
        return Examined::nothing_seen(reason);
    }
    let Analysis { validity, checked, summary, anomalies, counts } = match analyse(recorded, workload) {
        Ok(analysis) => analysis,
        Err(reason) => {
            return Examined::nothing_seen(format!(
                "an answer of the client does not fit the workload: {reason}"
            ));
        }
    };
    let result = match (validity, blind_spot(recorded, workload.model)) {
        (Validity::Invalid, _) => CheckResult::Fail {
            violations: counts.values().sum(),
            examples: examples(&anomalies).map(Anomaly::to_string).collect(),
        },
        (_, Some(reason)) => CheckResult::Inconclusive { reason },
        (Validity::Unknown, None) => CheckResult::Inconclusive { reason: summary.clone() },
        (Validity::Valid, None) => CheckResult::Pass,
    };
    recorded.anomalies.get_or_init(|| anomalies);
    Examined { result, operations: checked, effort: Some(format!("{}: {summary}", workload.model.name())) }
}

/// The three shortest of each name.
fn examples(anomalies: &[Anomaly]) -> impl Iterator<Item = &Anomaly> {
    anomalies.chunk_by(|a, b| a.name == b.name).flat_map(|same| same.iter().take(3))
}

fn analyse(recorded: &StandardHistory, workload: &Workload) -> Result<Analysis, Box<dyn std::error::Error>> {
    let model = match workload.model.name() {
        "set" => "set-full",
        name => name,
    };
    let mut options = Options::default();
    options.isolation = workload.isolation.parse()?;
    options.total = Some(workload.total.into());
    options.no_duplicates = !workload.duplicates;
    options.partial_drain = recorded.unread.as_ref().is_none_or(|unread| !unread.is_empty());
    options.linearizable = workload.linearizable;
    options.no_final_read = !recorded.has_final_answer;
    options.all_anomalies = true;
    Ok(evaluation_consistency::check(&recorded.history, model.parse()?, &options)?)
}

/// What a valid history does not show, if anything.
fn blind_spot(recorded: &StandardHistory, model: Model) -> Option<String> {
    let idle = recorded.functions.iter().find(|(_, [_, done])| *done == 0);
    let idle = idle.map(|(f, [sent, _])| format!("none of {sent} operations `{f}` took effect"));
    let unread = match &recorded.unread {
        Some(unread) => {
            unread.iter().next().map(|(node, why)| format!("{node} did not answer the final read: {why}"))
        }
        None if ModelSpec::of(model).ending == Ending::Probe => None,
        None => Some("there was no final read".to_owned()),
    };
    unread.or(idle)
}

/// The counter-examples of the check `consistency` as `<svg>` elements, in the order of its examples. This checks the
/// history, unless that has been done.
pub fn drawings(run: &RunDirectory) -> Vec<String> {
    examples(diagnosed(run)).map(Anomaly::svg).collect()
}

/// The anomalies of the check `consistency`, sorted by name. This checks the history, unless that has been done.
pub fn diagnosed(run: &RunDirectory) -> &[Anomaly] {
    let recorded = &run.history.exchanges.standard;
    recorded.anomalies.get_or_init(|| {
        let found = run.scenario.cluster.workload().and_then(|workload| analyse(recorded, workload).ok());
        found.map(|analysis| analysis.anomalies).unwrap_or_default()
    })
}
