//! What the system was expected to do.

use evaluation_analysis::findings::{Finding, Rule, Variant};
use loadgen_record::{properties::Source, read::RunDirectory};
use loadgen_scenario::{
    HistoryCheck,
    workload::{Model, Workload},
};

/// The promise that a finding breaks.
pub(super) fn of(run: &RunDirectory, finding: &Finding) -> String {
    let name = finding.variant.as_ref().map(Variant::name).unwrap_or_default();
    match &finding.rule {
        Rule::Check(check) => {
            let workload = run.scenario.cluster.workload().filter(|_| *check == HistoryCheck::Consistency);
            workload
                .and_then(of_workload)
                .unwrap_or_else(|| evaluation_analysis::check::promise(*check).into())
        }
        Rule::Limit { text, .. } => text.clone(),
        Rule::Property(Source::Log, _) => format!("no log matches the pattern \"{name}\""),
        Rule::Property(Source::Command, _) => format!("the command \"{name}\" succeeds"),
        Rule::Property(Source::Response, _) => format!("every answer to {name} obeys the scenario's rules"),
        _ if let Some(rule) = crate::setup::data_rule(run, finding) => rule.description.clone(),
        Rule::Property(source, _) => format!("the {} \"{name}\" holds", source.name()),
        Rule::NoCrash => "no process exits by itself".into(),
        Rule::Restarts => "every process starts again after a fault, without manual repair".into(),
        Rule::Serves => "every node serves once all faults are healed".into(),
        Rule::Steady => "every request works again once a fault is healed".into(),
        Rule::ReplicasAgree => "all nodes return the same data once all faults are healed".into(),
        Rule::NoOutage => "requests succeed while there is no fault".into(),
        Rule::NoLeak => "a node's use of resources levels off under steady load".into(),
        Rule::AsPlanned => "the run carries out its scenario".into(),
    }
}

fn of_workload(workload: &Workload) -> Option<String> {
    Some(match workload.model {
        Model::CasRegister | Model::KeyValue => {
            "each key is linearizable: an operation sees every write that was acknowledged before it began"
                .into()
        }
        Model::Set if workload.linearizable => {
            "every read has each element that was acknowledged before it, once, and none that was not added"
                .into()
        }
        Model::Set => "the set keeps each acknowledged element, once, and has none that was not added".into(),
        Model::Counter => "a read counts each acknowledged add once, and no add that failed".into(),
        Model::Bank => format!("the balances always add up to {}, and none is negative", workload.total),
        Model::ListAppend | Model::RwRegister => {
            format!("transactions have the isolation level {}", workload.isolation)
        }
        Model::Queue if workload.duplicates => {
            "each acknowledged message is delivered, and none that was not sent".into()
        }
        Model::Queue => {
            "each acknowledged message is delivered exactly once, and none that was not sent".into()
        }
        Model::UniqueIds => "no ID is generated twice".into(),
        Model::Mutex => "the lock has one holder at a time".into(),
        _ => return None,
    })
}
