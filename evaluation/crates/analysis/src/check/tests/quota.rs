use super::*;

#[test]
fn more_views_than_were_granted_break_the_quota() {
    let script = (0..4).fold(Script::default().sealed(3), |s, _| s.viewed());
    let reports = script.reports(4, |_| {});
    let examples = failure(&reports, HistoryCheck::Quota);
    assert_eq!(examples.len(), 3, "each node: {examples:?}");
    assert!(examples[0].contains("counts 4 views") && examples[0].contains("only 3 were ever granted"));
    // A later grant, even one that may not have happened, allows them.
    let script = (0..4).fold(Script::default().sealed(3), |s, _| s.viewed());
    let reports = script.grant("ben", 1, timeout()).reports(4, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Quota), CheckResult::Pass);
}

#[test]
fn an_acknowledged_view_that_was_not_counted_breaks_the_quota() {
    let reports = Script::default()
        .sealed(3)
        .viewed()
        .viewed()
        .reports(2, |run| node(run, 1).images[0].grants[0].used = 1);
    let examples = failure(&reports, HistoryCheck::Quota);
    assert_eq!(examples.len(), 1);
    assert!(examples[0].starts_with("n2 counts 1 views") && examples[0].contains("2 were acknowledged"));
}

#[test]
fn a_view_that_nobody_asked_for_breaks_the_quota() {
    let reports = Script::default().sealed(9).viewed().view(timeout()).reports(3, |_| {});
    assert!(failure(&reports, HistoryCheck::Quota)[0].contains("1 may have happened"));
    // A sealing of unknown outcome: its image came to be, and somebody used a grant without a view.
    let reports = Script::default().seal(9, timeout()).reports(1, |_| {});
    assert!(failure(&reports, HistoryCheck::Quota)[0].contains("only 0 were acknowledged"));
}

#[test]
fn refused_views_take_nothing() {
    let reports =
        Script::default().sealed(1).viewed().view(Some(Outcome::Ok(Reply::Refused))).reports(1, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Quota), CheckResult::Pass);
}

#[test]
fn opened_bytes_that_differ_are_a_violation() {
    let broken = Outcome::Ok(Reply::Viewed { views_left: 2, intact: Some(false) });
    let reports = Script::default().sealed(3).view(Some(broken)).reports(1, |_| {});
    assert!(failure(&reports, HistoryCheck::Quota)[0].contains("not those that were sealed"));
}

#[test]
fn a_sealed_file_that_cannot_be_read_back_is_a_violation() {
    let broken = Outcome::Ok(Reply::Sealed { image: IMAGE, intact: Some(false) });
    let reports = Script::default().seal(3, Some(broken)).reports(0, |_| {});
    let examples = failure(&reports, HistoryCheck::Quota);
    assert!(examples[0].contains("what was sealed does not come back"), "{examples:?}");
    // It was acknowledged all the same, and is there.
    assert_eq!(*result(&reports, HistoryCheck::NoLostAck), CheckResult::Pass);
}

#[test]
fn a_grant_that_nobody_gave_is_found() {
    let reports = Script::default().sealed(3).reports(0, |run| {
        node(run, 1).images[0].grants.push(GrantState { viewer: "eve".into(), left: 2, used: 0 });
    });
    let examples = failure(&reports, HistoryCheck::NoLostAck);
    assert_eq!(examples.len(), 1);
    assert!(examples[0].starts_with("n2 leaves eve 2 views"), "{examples:?}");
}

#[test]
fn views_that_an_owner_approved_raise_the_quota_and_a_revoke_does_not() {
    let four_views = |call: loadgen_record::Call, outcome| {
        let script = Script::default().sealed(3).say(call, outcome);
        let script = (0..4).fold(script, |script, _| script.viewed());
        result(&script.reports(4, |_| {}), HistoryCheck::Quota).clone()
    };
    assert_eq!(four_views(approve(1), granted()), CheckResult::Pass);
    assert_eq!(four_views(approve(1), timeout()), CheckResult::Pass);
    let declined = veil_directory::Refusal::NoRequest { image: IMAGE, user: "ben".parse().unwrap() };
    for (call, outcome) in [
        (approve(1), Some(Outcome::Ok(Reply::Declined(declined)))),
        (revoke(), granted()),
        (revoke(), timeout()),
    ] {
        let CheckResult::Fail { examples, .. } = four_views(call, outcome) else { panic!("a violation") };
        assert!(examples[0].contains("only 3 were ever granted"), "{examples:?}");
    }
}
