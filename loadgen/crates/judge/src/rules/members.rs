//! The findings about single members: they crash, do not come back, or leak.

use loadgen_record::{
    MemberKind,
    interruption::Cause,
    problems::{NodeProblem, Symptom},
};

use crate::{Finding, Kind, Observations, Rule};

/// The members that did not start again. Peers only leave the run incomplete.
pub(super) fn not_started(run: &Observations) -> Vec<Finding> {
    let mut failures = run.interruptions.clone();
    failures.sort_by_key(|failure| failure.member);
    let findings = failures.into_iter().filter(|one| one.cause == Cause::NotStarted).filter_map(|failure| {
        let id = failure.member.filter(|id| MemberKind::of(*id) != MemberKind::Peer)?;
        let member = run.member(id);
        let text = format!("{} did not start again", run.label(member.id));
        Some(Finding {
            members: vec![member],
            span_s: failure.at_s.map(|at_s| (at_s, at_s)),
            fault: failure.fault,
            evidence: vec![failure.detail],
            ..Finding::new(Kind::NotRecovered, Rule::Restarts, text)
        })
    });
    findings.collect()
}

/// The other members that crashed, or did not serve the same as the rest after the last heal.
pub(super) fn not_back(run: &Observations) -> Vec<Finding> {
    let not_started = not_started(run);

    let findings = run.problems.iter().filter_map(|&NodeProblem { node: id, symptom, ref detail }| {
        let members = Vec::from_iter(id.map(|id| run.member(id)));
        let name = members.first().map_or_else(|| "a process".to_owned(), |member| run.label(member.id));
        let (kind, rule, text) = match symptom {
            _ if not_started.iter().any(|finding| finding.members == members) => return None,
            Symptom::Crashed => (Kind::Crash, Rule::NoCrash, format!("{name} crashed: {detail}")),
            // A fault may not have been healed.
            _ if !run.is_complete => return None,
            Symptom::NotServing if id.is_none() => (Kind::NotRecovered, Rule::Serves, detail.clone()),
            Symptom::NotServing => {
                (Kind::NotRecovered, Rule::Serves, format!("{name} no longer serves: {detail}"))
            }
            Symptom::Diverged => {
                (Kind::Diverged, Rule::ReplicasAgree, format!("the replicas diverged: {detail}"))
            }
        };
        let noticed = run.interruptions.iter().find(|one| one.cause == Cause::Crash && one.member == id);
        Some(Finding {
            members,
            span_s: noticed.and_then(|one| one.at_s.zip(one.at_s)),
            fault: noticed.and_then(|one| one.fault),
            evidence: vec![detail.clone()],
            ..Finding::new(kind, rule, text)
        })
    });
    findings.collect()
}

/// Adds what the log of a member says about its exit. No verdict depends on that.
pub(super) fn add_cause(run: &Observations, finding: &mut Finding) {
    let what = match finding.rule {
        Rule::NoCrash => "crashed",
        Rule::Restarts => "did not start again",
        _ => return,
    };
    let Some(member) = finding.members.first() else { return };
    let Some(exit) = run.last_words.get(&member.id) else { return };
    // Folders would leave no room for the rest.
    let words = exit.text.split(' ').map(|word| match word.rsplit_once('/') {
        Some((folder, file)) if folder.contains('/') => format!("…/{file}"),
        _ => word.to_owned(),
    });
    finding.title = Some(format!(
        "{} {what} at {:.1} s: {}",
        run.label(member.id),
        exit.at_s,
        Vec::from_iter(words).join(" ")
    ));
    finding.cause = Some(exit.gist.clone());
    finding.span_s = Some((exit.at_s, exit.at_s));
    // The fault that found the member dead came too late to be the cause.
    if finding.rule == Rule::NoCrash {
        finding.fault = run.fault_before(exit.at_s);
    }
}

pub(super) fn leaks(run: &Observations) -> Vec<Finding> {
    let findings = run.leaks.iter().map(|leak| Finding {
        members: vec![run.member(leak.node)],
        span_s: Some(leak.span_s),
        evidence: vec![leak.text.clone()],
        ..Finding::new(Kind::Leak, Rule::NoLeak, format!("file descriptors leak: {}", leak.text))
    });
    findings.collect()
}
