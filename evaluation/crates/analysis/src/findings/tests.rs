use evaluation_synthetic::SyntheticRun;
use loadgen_record::{
    FIRST_DATABASE,
    evidence::{
        Evidence, EvidenceRow,
        finding::{ACCEPTED, UNSHIFTED_TIMERS, UNWATCHED},
    },
    interruption::{Cause, Interruption},
    problems::{NodeProblem, Symptom},
    read::Operation,
};
use loadgen_scenario::{Implied, OutcomeKind, fault::DropConnections};

use super::*;
use crate::{assessment::assess, verdict::Verdict};

/// The leader is killed at 15 s. The operations that are due in these five seconds are changed.
fn changed(from_s: f64, change: impl FnMut(&mut Operation)) -> RunDirectory {
    let mut run = SyntheticRun::leader_kill().run();
    run.scenario.pass.limits.clear();
    run.history
        .operations
        .iter_mut()
        .filter(|o| (from_s..from_s + 5.0).contains(&o.due_s()))
        .for_each(change);
    run
}

fn fail(operation: &mut Operation) {
    operation.outcome = OutcomeKind::Failed;
}

fn kinds(run: &RunDirectory) -> Vec<Kind> {
    assess(run).failures().map(|finding| finding.kind).collect()
}

#[test]
fn an_outage_fails_unless_it_follows_a_fault_or_is_intended() {
    let mut run = changed(6.0, fail);
    let reason = &assess(&run).judgement.reasons[0];
    assert!(reason.starts_with("outage without a fault: almost no operation"), "{reason}");
    assert_eq!(kinds(&changed(15.0, fail)), []);
    run.scenario.pass.implied.retain(|implied| *implied != Implied::Recovered);
    assert_eq!(kinds(&run), []);
}

#[test]
fn a_load_that_ends_soon_after_a_silent_drop_cannot_show_that_the_system_is_stuck() {
    for (reset, verdict) in [(true, Verdict::Fail), (false, Verdict::Inconclusive)] {
        let mut run = changed(15.0, fail);
        run.history.operations.iter_mut().filter(|o| o.due_s() > 15.0).for_each(fail);
        run.scenario.faults[0].kind = DropConnections { reset, ..DropConnections::default() }.into();
        assert_eq!(assess(&run).judgement.verdict, verdict);
    }
}

#[test]
fn one_kind_of_operation_can_have_an_outage() {
    let run = changed(6.0, |operation| {
        if operation.kind == loadgen_scenario::OperationKind::View {
            fail(operation);
        }
    });
    assert!(assess(&run).judgement.reasons[0].contains("almost no view"));
}

#[test]
fn a_hang_is_an_outage_unless_the_test_itself_stalled() {
    let end_ns = Some(11_000_000_000);
    let mut run = changed(6.0, |operation| *operation = operation.at(operation.sent_ns(), end_ns));
    assert_eq!(kinds(&run), [Kind::Outage]);
    run.manifest.stood_still_s = Some(4.0);
    assert_eq!(kinds(&run), []);
    assert_eq!(kinds(&changed(6.0, |operation| *operation = operation.at(end_ns, end_ns))), []);
}

#[test]
fn a_silent_node_fails_unless_the_run_was_cut_short() {
    let mut run = SyntheticRun::leader_kill().run();
    let readback = run.readback.as_mut().unwrap();
    readback.silent.push((readback.nodes.pop().unwrap().node, "no answer".to_owned()));
    assert_eq!(kinds(&run), [Kind::NotRecovered]);
    run.manifest.complete = false;
    assert_eq!(assess(&run).judgement.verdict, Verdict::Inconclusive);
}

#[test]
fn a_crash_fails_unless_that_node_has_damaged_files_or_unshifted_timers() {
    for (node, kind, what, verdict) in [
        (1, "bit_rot", ACCEPTED, Verdict::Fail),
        (2, "bit_rot", ACCEPTED, Verdict::Inconclusive),
        (2, "power_cut", UNWATCHED, Verdict::Inconclusive),
        (1, "clock", UNSHIFTED_TIMERS, Verdict::Fail),
        (2, "clock", UNSHIFTED_TIMERS, Verdict::Inconclusive),
    ] {
        let mut run = SyntheticRun::leader_kill().run();
        run.problems.push(NodeProblem::new(Some(2), Symptom::Crashed, "bad checksum"));
        run.evidence = Evidence::new(vec![EvidenceRow {
            fault: 0,
            kind: kind.into(),
            node,
            name: format!("n{node}"),
            what: what.into(),
            amount: None,
            subject: None,
        }]);
        assert_eq!(assess(&run).judgement.verdict, verdict);
    }
}

fn signatures(run: &RunDirectory) -> Vec<String> {
    assess(run).findings.iter().map(Finding::signature).collect()
}

#[test]
fn a_signature_depends_on_the_role_of_a_member_but_not_on_its_number_or_the_time() {
    for (member, signature) in
        [(1, "crash/no_crash"), (3, "crash/no_crash"), (FIRST_DATABASE, "crash/no_crash@database")]
    {
        let mut run = SyntheticRun::leader_kill().run();
        run.problems.push(NodeProblem::new(Some(member), Symptom::Crashed, &format!("pid {member}")));
        assert_eq!(signatures(&run), [signature]);
    }
    for from_s in [6.0, 7.0] {
        assert_eq!(signatures(&changed(from_s, fail))[0], "outage/no_outage");
    }
}

#[test]
fn the_cause_of_an_interruption_decides_and_its_words_do_not() {
    let mut run = SyntheticRun::leader_kill().run();
    let words = "fault 0: node n1 does not start: says a command";
    run.manifest.interrupted = Some(words.to_owned());
    let failure = Interruption::new(Cause::FaultFailed, words);
    run.manifest.interruptions =
        vec![Interruption { member: Some(2), fault: Some(0), at_s: Some(25.0), ..failure }];
    assert_eq!(assess(&run).judgement.verdict, Verdict::Inconclusive);
    assert_eq!(signatures(&run)[0], "incomplete/as_planned/fault_failed");
    run.manifest.interruptions[0].cause = Cause::NotStarted;
    let found = &assess(&run).findings[0];
    assert_eq!((found.verdict(), &*found.text), (Verdict::Fail, "n2 did not start again"));
    assert_eq!((found.fault, found.span_s), (Some(0), Some((25.0, 25.0))));
}

#[test]
fn a_run_without_the_size_of_its_history_can_fail_but_not_pass() {
    let mut run = SyntheticRun::leader_kill().run();
    run.not_recorded.push(Unrecorded::HistorySize);
    let judgement = assess(&run).judgement;
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    assert_eq!(judgement.reasons, ["the history may be incomplete: its size was not recorded"]);
    run.readback.as_mut().unwrap().nodes[0].images.clear();
    assert_eq!(assess(&run).judgement.verdict, Verdict::Fail);
}

#[test]
fn checks_that_lack_the_same_are_a_finding_each_and_one_reason() {
    let mut run = SyntheticRun::leader_kill().run();
    run.readback = None;
    let assessment = assess(&run);
    assert!(assessment.findings.len() > assessment.judgement.reasons.len());
    assert!(signatures(&run).contains(&"undecided/converged".to_owned()));
}

#[test]
fn a_request_that_stays_unanswered_while_a_busy_machine_stalls_is_in_doubt() {
    use evaluation_synthetic::machine::{always, stall};
    use loadgen_record::{
        MachineMetric,
        trials::{State, TrialRecord, Unsteady},
    };

    let mut run = changed(0.0, |_| {});
    let (state, subject) = (State::Unanswered, "view".to_owned());
    let trial = TrialRecord {
        faults: 1,
        began_s: 14.0,
        healed_s: 20.0,
        ended_s: 28.0,
        state,
        subject,
        ..Default::default()
    };
    run.unsteady = vec![Unsteady::new(state, &trial.subject, "")];
    run.trials = vec![TrialRecord::default(), trial];
    always(&mut run, MachineMetric::CpuPressurePercent, 100.0);
    assert_eq!(assess(&run).judgement.verdict, Verdict::Fail, "it was prompt on as busy a machine");
    stall(&mut run, MachineMetric::TimerLateMs, &[(21.0, 25.0)]);
    assert_eq!(assess(&run).judgement.verdict, Verdict::Inconclusive);
}
