use loadgen_record::Call;

use super::*;

/// `user` fetches the image, and is told that the file is there.
fn fetched(script: Script, user: &str, intact: Option<bool>) -> Script {
    let call = Call::Fetch { viewer: user.into(), image: IMAGE };
    script.say(call, Some(Outcome::Ok(Reply::Fetched { sources: 1, intact })))
}

fn transfers(script: Script) -> CheckResult {
    result(&script.reports(0, |_| {}), HistoryCheck::Transfers).clone()
}

/// The only violation.
fn violation(script: Script) -> String {
    match transfers(script) {
        CheckResult::Fail { violations: 1, examples } => examples[0].clone(),
        other => panic!("one violation, not {other:?}"),
    }
}

#[test]
fn who_was_given_views_may_have_the_file() {
    assert_eq!(transfers(fetched(Script::default().sealed(3), "ben", Some(true))), CheckResult::Pass);
    // Views that may have been given are enough, and so are those of a group.
    let given = Script::default().sealed(3).grant("carl", 1, timeout());
    assert_eq!(transfers(fetched(given, "carl", Some(true))), CheckResult::Pass);
    let shared = Call::GrantToGroup { owner: "anna".into(), image: IMAGE, group: "chess".into(), views: 2 };
    let shared = Script::default().sealed(3).say(shared, granted());
    assert_eq!(transfers(fetched(shared, "carl", Some(true))), CheckResult::Pass);
}

#[test]
fn a_file_that_is_not_the_sealed_one_is_found() {
    let wrong = violation(fetched(Script::default().sealed(3), "ben", Some(false)));
    assert!(wrong.contains("that ben fetched is not the one that was sealed"), "{wrong}");
}

#[test]
fn a_file_that_was_not_compared_is_no_evidence() {
    assert_eq!(transfers(fetched(Script::default().sealed(3), "ben", None)).name(), "inconclusive");
}

#[test]
fn fetches_that_all_failed_are_no_evidence() {
    let call = Call::Fetch { viewer: "ben".into(), image: IMAGE };
    let failed = Script::default().sealed(3).say(call, Some(Outcome::Failed("nobody is online".into())));
    assert_eq!(transfers(failed).name(), "inconclusive");
    assert_eq!(transfers(Script::default().sealed(3)), CheckResult::Pass);
}

#[test]
fn somebody_without_views_who_got_the_file_is_found() {
    let wrong = violation(fetched(Script::default().sealed(3), "carl", Some(true)));
    assert!(wrong.starts_with("carl got the file"), "{wrong}");
    assert!(wrong.contains("without ever having been given views"), "{wrong}");
}

#[test]
fn somebody_whose_views_were_taken_back_and_who_got_the_file_is_found() {
    let revoked = || Script::default().sealed(3).grant("ben", 0, granted());
    let wrong = violation(fetched(revoked(), "ben", Some(true)));
    assert!(wrong.contains("after all views had been revoked"), "{wrong}");
    assert_eq!(transfers(fetched(revoked().granted(1), "ben", Some(true))), CheckResult::Pass);
    // Nobody knows when they were taken back.
    let perhaps = Script::default().sealed(3).grant("ben", 0, timeout());
    assert_eq!(transfers(fetched(perhaps, "ben", Some(true))), CheckResult::Pass);
}

#[test]
fn views_that_are_not_told_of_accuse_nobody() {
    let script = fetched(Script::default().sealed(3), "carl", Some(true));
    let reports = script.reports(0, |run| run.manifest.complete = false);
    assert_eq!(result(&reports, HistoryCheck::Transfers).name(), "inconclusive");
}

#[test]
fn a_file_that_was_had_after_the_last_view_fits_no_order() {
    let used_up = Script::default().sealed(1).viewed_with(0);
    let reports = fetched(used_up, "ben", Some(true)).reports(1, |_| {});
    let wrong = &failure(&reports, HistoryCheck::Linearizable)[0];
    assert!(wrong.contains("some are left"), "{wrong}");
}

/// `user` gets the thumbnail, which is the owner's or not.
fn shown(script: Script, user: &str, intact: bool) -> Script {
    let call = Call::Thumbnail { viewer: user.into(), image: IMAGE };
    script.say(call, Some(Outcome::Ok(Reply::Thumbnail { intact })))
}

#[test]
fn thumbnails_are_for_those_who_may_see_the_image() {
    assert_eq!(transfers(shown(Script::default().sealed(3), "ben", true)), CheckResult::Pass);
    let wrong = violation(shown(Script::default().sealed(3), "ben", false));
    assert!(
        wrong.contains("the thumbnail") && wrong.contains("not one that the owner has signed"),
        "{wrong}"
    );
    let wrong = violation(shown(Script::default().sealed(3), "carl", true));
    assert!(wrong.starts_with("carl got the thumbnail"), "{wrong}");
    let revoked = |outcome| Script::default().sealed(3).say(revoke(), outcome);
    let wrong = violation(shown(revoked(granted()), "ben", true));
    assert!(wrong.contains("after all views had been revoked"), "{wrong}");
    assert_eq!(transfers(shown(revoked(timeout()), "ben", true)), CheckResult::Pass);
    // An owner who approves gives them back.
    assert_eq!(
        transfers(shown(revoked(granted()).say(approve(2), granted()), "ben", true)),
        CheckResult::Pass
    );
    // Nobody who has used all views gets one.
    let used_up = Script::default().sealed(1).viewed_with(0);
    let reports = shown(used_up, "ben", true).reports(1, |_| {});
    assert!(failure(&reports, HistoryCheck::Linearizable)[0].contains("some are left"));
}
