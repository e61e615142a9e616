//! What a hunt makes of the findings of its runs.

use std::cell::Cell;

use loadgen_judge::service::may_cure;

use super::*;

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
fn the_control_of_excused_exits_is_made_once_and_within_the_time_limit() {
    let (mut search, mut run) = begun();
    assert_eq!(search.exit_control(), Some(Duration::from_secs(30)));
    let closing = |search: &Search| search.terms().closing.unwrap().as_secs();
    let before = closing(&search);
    search.next_trial(&mut run, &Status { control_s: Some(20.0), ..status(TrialRecord::default()) }).unwrap();
    assert_eq!(closing(&search), before - 20);
    search.add(&mut run, &mut Outcome { exit_control_s: Some(20.0), ..Outcome::default() });
    assert_eq!((search.exit_control(), closing(&search)), (None, before));
}

#[test]
fn what_a_control_has_shown_to_be_usual_is_the_reference_of_later_runs() {
    let (mut search, mut run) = begun();
    let usual = vec![Finding { text: "order is slow".to_owned(), ..Finding::default() }];
    let controlled = vec![("order".to_owned(), loadgen_judge::service::Answers::counted(75, 25))];
    search.add(&mut run, &mut Outcome { usual, controlled, ..Outcome::default() });
    assert_eq!(search.terms().controlled["order"].failed, 25);
    assert!(search.summary.to_string().contains("order is slow. It does so without a fault too"));
}

/// The members that were killed and then had 30 s without a cure, and how long the hunt took.
fn watched(tables: &str, options: &str) -> (BTreeSet<String>, f64) {
    let watched = std::cell::RefCell::new(BTreeSet::new());
    let (_, summary) = play(tables, options, |run, outcome| {
        let mut trials =
            outcome.trials.iter().map(|trial| (trial.healed_s, &run.faults[trial.fault_numbers()]));
        let last = trials.rfind(|(_, faults)| faults.iter().any(may_cure));
        if let Some((_, last)) = last.filter(|(healed_s, _)| outcome.load_s - healed_s >= 30.0) {
            let last = last.iter();
            watched
                .borrow_mut()
                .extend(last.filter(|one| one.kind.name() == "kill").map(|one| one.target.to_string()));
        }
    });
    assert_eq!(summary.verdict(), (Verdict::Pass, None));
    (watched.into_inner(), summary.seconds)
}

#[test]
fn each_program_is_watched_after_a_crash_and_only_that_goes_beyond_the_time_limit() {
    let (members, seconds) = watched(APPLICATION, "--time-limit 10m");
    assert!(members.is_superset(&["db", "n1", "worker"].map(str::to_owned).into()), "{members:?}");
    assert!((540.0..660.0).contains(&seconds), "{seconds}");
    let (members, seconds) = watched(APPLICATION, "--time-limit 20s");
    assert!(members.len() == 3 && seconds < 22.0 + 3.0 * 40.0, "{members:?}, {seconds}");
    let (members, seconds) = watched(APPLICATION, "--time-limit 100s --exclude kill,power_cut");
    assert!(members.is_empty() && seconds < 110.0, "{members:?}, {seconds}");
    let (members, _) = watched(STORE, "--time-limit 2m");
    assert!(!members.is_empty());
}

#[test]
fn a_watch_that_is_cut_short_is_made_once_more() {
    let tables = format!("{APPLICATION}\nhunt.accept = [{{ signature = 'wrong', reason = 'known' }}]");
    for (times, is_missed) in [(1, false), (2, true)] {
        let left = Cell::new(times);
        let (_, summary) = play(&tables, "--time-limit 1s --only kill", |run, outcome| {
            let is_late = outcome.trials.last().is_some_and(|last| outcome.load_s > last.healed_s + 10.0);
            let is_of_db = run.faults.last().is_some_and(|last| last.target.to_string() == "db");
            if is_late && is_of_db && left.replace(left.get() - 1) > 0 {
                outcome.findings.push(wrong(outcome));
            }
        });
        assert!(
            left.get() <= 0 && summary.not_tried.contains_key("the watch of db") == is_missed,
            "{summary}"
        );
        assert_eq!(left.get() < 0, !is_missed, "the second watch went on");
    }
}
