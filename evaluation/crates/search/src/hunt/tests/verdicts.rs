//! What a hunt makes of the findings of its runs.

use std::cell::Cell;

use loadgen_judge::steady::{Count, may_cure};

use super::*;
use crate::hunt::planner::Purpose;

fn wrong(outcome: &Outcome) -> Finding {
    Finding { signature: "wrong".to_owned(), trial: Some(outcome.trials.len() - 1), ..Finding::default() }
}

#[test]
fn a_wrong_answer_with_isolated_nodes_is_only_theirs_if_it_recurs() {
    for (times, expected) in [(1, Verdict::Inconclusive), (2, Verdict::Pass)] {
        let left = Cell::new(times);
        let (_, summary) = play(&STORE.replace(", network = 'shared'", ""), "", |run, outcome| {
            if run.cluster.is_isolated() && left.replace(left.get() - 1) > 0 {
                outcome.findings.push(wrong(outcome));
            }
        });
        assert_eq!(summary.verdict().0, expected);
    }
}

#[test]
fn a_finding_is_accepted_for_an_earlier_fault_unless_its_own_trial_causes_it() {
    let tables = format!(
        "{APPLICATION}\nhunt.accept = [{{ signature = 'wrong', reason = 'known', faults = ['kill'] }}]"
    );
    for (needs_kill, expected) in [(true, Verdict::Pass), (false, Verdict::Fail)] {
        let (_, summary) = play(&tables, "--time-limit 3m --only kill,pause", |run, outcome| {
            let had_kill = run.faults.iter().any(|fault| fault.kind.name() == "kill");
            let is_pause = run.faults.last().is_some_and(|last| last.kind.name() == "pause");
            // Only the repeat has a pause without an earlier kill.
            if is_pause && (had_kill || (!needs_kill && run.faults.len() == 1)) {
                outcome.findings.push(wrong(outcome));
            }
        });
        assert!(summary.findings.all[0].accepted.is_some());
        assert_eq!(summary.verdict().0, expected);
    }
}

#[test]
fn a_finding_says_what_the_hunt_could_not_establish() {
    for (accept, expected) in [
        ("", "no control"),
        ("hunt.accept = [{ signature = 'wrong', reason = 'known' }]", "every bug with that symptom"),
    ] {
        let (_, summary) = play(&format!("{APPLICATION}\n{accept}"), "--only kill", |run, outcome| {
            if !run.faults.is_empty() {
                outcome.findings.push(Finding { caveat: Some("no control".to_owned()), ..wrong(outcome) });
            }
        });
        assert!(summary.to_string().contains(expected), "{summary}");
    }
}

#[test]
fn no_fault_cures_a_system_that_the_last_rules_have_not_seen() {
    let cures = |tables: &str| {
        let (runs, _) = play(tables, "--time-limit 5m", correct);
        runs.iter()
            .flat_map(|run| Fault::trials(&run.faults).skip(1))
            .filter(|trial| trial.iter().any(may_cure))
            .count()
    };
    assert!(cures(APPLICATION) > 0);
    assert_eq!(cures(&format!("{APPLICATION}\n# with an eventually_ command")), 0);
}

#[test]
fn a_pass_says_what_it_covers() {
    let (_, summary) = play(APPLICATION, "--only pause,restart", correct);
    let text = summary.success();
    assert!(text.ends_with(" faults; 4 members never killed; data not checked"), "{text}");
}

/// A search whose first run has recovered from one trial, and is in its second.
fn begun() -> (Search, crate::hunt::planner::Run) {
    let (request, faults) = request(APPLICATION, "").unwrap();
    let inventory = Inventory::new(&request.base.cluster);
    let mut search = Search::new(request, faults, inventory).unwrap();
    let mut run = search.planner.next_run().unwrap();
    for faults in [0, 1] {
        search
            .next_trial(&mut run, &status(TrialRecord { faults, ..TrialRecord::default() }))
            .unwrap()
            .unwrap();
    }
    (search, run)
}

#[test]
fn an_interrupted_run_counts_the_faults_that_it_survived_but_not_for_a_pass() {
    let (mut search, run) = begun();
    search.add_unjudged(&run);
    assert!(search.summary.counts().contains("2 trials, 1 fault,"), "{}", search.summary.counts());
    assert!(!search.summary.not_tried.contains_key("restart"));
    assert_eq!(search.summary.verdict().0, Verdict::Inconclusive);
}

#[test]
fn exits_that_a_policy_excuses_get_one_control() {
    let (mut search, mut run) = begun();
    let exits = loadgen_record::excused::Excused {
        excuse: "lost_connection".to_owned(),
        source: None,
        subject: "app".to_owned(),
        node: Some(1),
        count: 30,
        at_s: 1.0,
        fault: Some(0),
        detail: String::new(),
    };
    for _ in 0..2 {
        search.add(
            &mut run,
            &mut Outcome { excused: vec![exits.clone()], load_s: 100.0, ..Outcome::default() },
        );
    }
    let controls = search.planner.queue.iter().filter_map(|(purpose, _)| match purpose {
        Purpose::ExitControl(length) => Some(length.as_secs_f64().round()),
        _ => None,
    });
    assert_eq!(Vec::from_iter(controls), [10.0]);
    assert!(search.summary.verdict().1.unwrap().contains("a control without faults"));

    let slow = Finding { signature: "slow".to_owned(), is_lateness: true, ..Finding::default() };
    let mut control = search.planner.next_run().unwrap();
    let (_, new) =
        search.add(&mut control, &mut Outcome { findings: vec![slow], load_s: 11.0, ..Outcome::default() });
    assert!(new.is_empty() && search.summary.lacks_exit_control == Some(false));
    let row = |search: &Search| search.summary.remarks().into_iter().find(|(label, _)| *label == "control");
    assert!(row(&search).is_some_and(|(_, text)| text.starts_with("11 s") && text.ends_with("96 %")));

    // All exits of a member count, whatever has excused them.
    let slowed =
        loadgen_record::excused::Excused { excuse: "slowed_down".to_owned(), count: 1, ..exits.clone() };
    search.add(&mut run, &mut Outcome { excused: vec![slowed], ..Outcome::default() });
    assert!(row(&search).is_some_and(|(_, text)| text.ends_with("97 %")));

    // The control was too short for a member that exits less often.
    let rare = loadgen_record::excused::Excused { subject: "worker".to_owned(), count: 1, ..exits };
    search.add(&mut run, &mut Outcome { excused: vec![rare], load_s: 100.0, ..Outcome::default() });
    assert!(row(&search).is_some_and(|(_, text)| text.ends_with(" 4 %")));
}

#[test]
fn a_fault_is_only_blamed_if_a_control_of_as_many_requests_works() {
    let late = |text: &str, is_slowness| Finding {
        signature: "late".to_owned(),
        text: text.to_owned(),
        is_lateness: true,
        is_slowness,
        needs_control: true,
        ..Finding::default()
    };
    for (is_slowness, fails_anyway, failures, doubts) in
        [(false, false, 1, &[][..]), (false, true, 0, &["quota"]), (true, true, 0, &[])]
    {
        let (mut search, run) = begun();
        let errors = [("order".to_owned(), Count { all: 700, bad: 50 })].into();
        let mut outcome = Outcome {
            findings: vec![late("after the restart", is_slowness)],
            errors,
            load_s: 70.0,
            ..Outcome::default()
        };
        assert!(search.queue_control(&run, &mut outcome, true));
        let mut control = search.planner.next_run().unwrap();
        assert!(matches!(control.purpose, Purpose::Control(700, _)));
        let trials = [699, 700].map(|operations| {
            search.next_trial(&mut control, &Status { operations, ..status(TrialRecord::default()) }).unwrap()
        });
        assert_eq!(trials, [Some(Vec::new()), None]);

        let mut seen = Outcome {
            findings: Vec::from_iter(fails_anyway.then(|| late("quota", is_slowness))),
            ..Outcome::default()
        };
        search.apply_control(&run, &mut outcome, Some(&mut seen));
        let texts = Vec::from_iter(outcome.doubts.iter().map(|one| one.text.split(';').next().unwrap()));
        assert_eq!((outcome.findings.len(), &texts[..], seen.findings.len()), (failures, doubts, 0));
    }
}
