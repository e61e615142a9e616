use loadgen_record::Call;
use loadgen_scenario::OperationKind;

use super::*;

fn fetched() -> Script {
    let call = Call::Fetch { viewer: "ben".into(), image: IMAGE };
    let reply = Reply::Fetched { sources: 1, intact: Some(true) };
    Script::default().sealed(1).say(call, Some(Outcome::Ok(reply)))
}

fn refused(script: Script) -> Script {
    script.view(Some(Outcome::Ok(Reply::Refused)))
}

/// Anna looks up what ben did.
fn ended(script: Script, left: u32, used: u64) -> CheckResult {
    let call = Call::EndStory { owner: "anna".into(), image: IMAGE, viewer: "ben".into() };
    let script = script.say(call, Some(Outcome::Ok(Reply::Told { left, used })));
    result(&script.reports(1, |_| {}), HistoryCheck::Stories).clone()
}

fn violation(result: CheckResult) -> String {
    match result {
        CheckResult::Fail { violations: 1, examples } => examples[0].clone(),
        other => panic!("one violation, not {other:?}"),
    }
}

#[test]
fn a_story_in_which_all_held_passes() {
    let story = refused(fetched().viewed_with(0)).grant("ben", 0, granted());
    assert_eq!(ended(refused(story), 0, 1), CheckResult::Pass);
    // One view more may have happened.
    let story = fetched().viewed_with(0).view(timeout()).grant("ben", 0, granted());
    assert_eq!(ended(refused(story), 0, 2), CheckResult::Pass);
}

#[test]
fn views_that_are_given_late_accuse_nobody() {
    let revoked = || fetched().grant("ben", 2, timeout()).viewed_with(0).grant("ben", 0, granted());
    assert_eq!(ended(revoked().viewed_with(1), 1, 2), CheckResult::Pass);
    assert_eq!(ended(refused(revoked()), 2, 1), CheckResult::Pass);
}

#[test]
fn whatever_did_not_hold_in_a_story_is_found() {
    let revoked = || fetched().viewed_with(0).grant("ben", 0, granted());
    for (result, wrong) in [
        (ended(revoked().viewed_with(0), 0, 2), "opened after all views had been revoked"),
        (ended(refused(revoked()), 2, 1), "2 views are left"),
        (ended(refused(revoked()), 0, 0), "counts 0 views, and 1 were acknowledged"),
        (ended(refused(revoked()), 0, 5), "counts 5 views; 1 were acknowledged and 0 may have happened"),
        (ended(revoked(), 0, 1), "no view was refused"),
        (
            ended(refused(Script::default().sealed(1).grant("ben", 0, granted())), 0, 0),
            "the viewer never got the file",
        ),
    ] {
        let found = violation(result);
        assert!(found.starts_with("the story of anna, ben and image"), "{found}");
        assert!(found.contains(wrong), "{wrong}: {found}");
    }
}

#[test]
fn stories_that_never_ended_are_no_evidence() {
    let reports = fetched().reports(0, |run| {
        run.scenario.load.mix.insert(OperationKind::Story.into(), 1);
    });
    assert_eq!(result(&reports, HistoryCheck::Stories).name(), "inconclusive");
}
