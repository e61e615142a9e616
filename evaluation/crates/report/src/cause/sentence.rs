//! The sentence with which a finding opens: what was done, and what has failed.

use evaluation_analysis::{
    failover::Failover,
    findings::{Finding, Rule},
};
use loadgen_calls::{Access, Phase, control::Action};
use loadgen_record::{
    calls::CallRecord,
    properties::Source,
    read::{RunDirectory, escape::short_line},
};
use loadgen_scenario::{
    Fault,
    fault::{BreakCall, CallName, CallPoint, Duplicate, ProcessState},
};

use crate::{setup::Setup, words::time};

/// How much of a counter-example it quotes, characters.
const MAX_QUOTED: usize = 120;

/// Text with names in it, for any format.
#[derive(Debug, Default)]
pub(crate) struct Sentence(pub(crate) Vec<Part>);

#[derive(Debug)]
pub(crate) enum Part {
    Text(String),
    Code(String),
}

impl Sentence {
    /// Takes what is between backticks for names. Formats escape both kinds of parts, so a stray one does no harm.
    pub(super) fn new(text: &str) -> Self {
        let parts = text.split('`').zip([Part::Text, Part::Code].into_iter().cycle());
        Self(parts.map(|(text, part)| part(text.to_owned())).collect())
    }
}

/// `faults` are those that may have caused the finding.
pub(super) fn title(run: &RunDirectory, finding: &Finding, faults: &[&Failover], setup: &Setup) -> String {
    let result = match (&finding.rule, &finding.variant, finding.evidence.first()) {
        _ if let Some(rule) = crate::setup::data_rule(run, finding) => {
            format!("this rule was violated: {}", setup.redact(&rule.description))
        }
        (Rule::Property(Source::Check, _), Some(name), Some(example)) => {
            format!("check `{}` failed: {}", name.name(), short_line(&setup.redact(example), MAX_QUOTED))
        }
        _ => finding.title().to_owned(),
    };
    let actions = faults.iter().filter_map(|one| Some(action(run, run.scenario.faults.get(one.index)?, one)));
    match faults.len() {
        0 => result,
        1 | 2 => format!("{}, and {result}", Vec::from_iter(actions).join(", ")),
        count => format!("After {count} faults, {result}"),
    }
}

fn action(run: &RunDirectory, fault: &Fault, injected: &Failover) -> String {
    if let Some(duplicate @ Duplicate { together, .. }) = fault.kind.downcast() {
        let requests = duplicate.requests(&run.scenario.cluster).join("`, `");
        return format!(
            "Clients sent each `{requests}` twice {}",
            if *together { "at once" } else { "in a row" }
        );
    }
    let on_member = on_member(run, fault, injected);
    let Some(CallPoint { call: CallName { caller, callee, name }, phase, .. }) =
        fault.kind.crash_point().call()
    else {
        return on_member;
    };
    let calls = &run.calls.near_faults;
    let place = calls.iter().position(|call| call.fault == Some(injected.index));
    let name = place.map_or(name, |place| calls[place].name.clone());
    let is_caller = injected.nodes.iter().any(|id| run.service_name(*id) == caller);
    let is_delivery =
        run.calls.counts.iter().any(|kind| kind.name == name && kind.only == Some(Phase::Reply));
    match (on_message(fault), phase) {
        (Some(what), _) if is_delivery => format!("`{name}` from `{callee}` to `{caller}` {what}"),
        (None, _) if is_delivery => {
            format!("{on_member} while `{name}` from `{callee}` to `{caller}` was under way")
        }
        (Some(what), Phase::Request) => format!("`{name}` from `{caller}` to `{callee}` {what}"),
        (Some(what), Phase::Reply) => format!("The reply of `{callee}` to `{name}` from `{caller}` {what}"),
        // The message is only delayed.
        (None, _) if fault.kind.process_state() != ProcessState::Killed => {
            format!("{on_member} while `{name}` from `{caller}` to `{callee}` was under way")
        }
        (None, Phase::Request) => {
            match place.and_then(|place| previous(calls, place)).filter(|_| is_caller) {
                Some(previous) => format!("{on_member} after `{previous}` and before `{name}`"),
                None => format!("{on_member} before `{name}` from `{caller}` reached `{callee}`"),
            }
        }
        (None, Phase::Reply) => {
            format!("{on_member} after `{callee}` had answered `{name}` and before `{caller}` got the reply")
        }
    }
}

/// "`db` was killed".
pub(super) fn on_member(run: &RunDirectory, fault: &Fault, injected: &Failover) -> String {
    let mut names = Vec::from_iter(injected.nodes.iter().map(|id| run.service_name(*id)));
    names.dedup();
    format!(
        "`{}` {} {}",
        names.join("`, `"),
        if names.len() > 1 { "were" } else { "was" },
        fault.kind.properties().participle
    )
}

/// What a fault does to a message; `None` if it acts on a member.
pub(super) fn on_message(fault: &Fault) -> Option<String> {
    let BreakCall { action, count, .. } = fault.kind.downcast()?;
    let length =
        fault.heal.map(|heal| format!(" for {}", time(heal.as_secs_f64() * 1e3))).unwrap_or_default();
    let what = match action {
        Action::Hold => return Some(format!("was held{length}")),
        Action::Reset => "was lost in a connection reset".to_owned(),
        Action::Lose => "was silently lost".to_owned(),
        Action::Reject(status) => format!("was refused with {status}"),
    };
    Some(if *count > 1 { format!("{what} again and again{length}") } else { what })
}

/// The caller's last read or write before a call, if that was on the same connection. Others may be another thread's.
fn previous(calls: &[CallRecord], place: usize) -> Option<&str> {
    let call = &calls[place];
    let last = calls[..place]
        .iter()
        .rfind(|one| [&one.caller, &one.callee].contains(&&call.caller) && one.access > Access::Session)?;
    (last.caller == call.caller && last.port == call.port).then_some(&last.name)
}
