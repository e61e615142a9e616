use super::*;

/// What `no_lost_ack` says when every node leaves ben so many views.
fn left_over(script: Script, left: u32, used: u64) -> Result<(), String> {
    let reports = script.reports_with(left, used, |_| {});
    match result(&reports, HistoryCheck::NoLostAck) {
        CheckResult::Pass => Ok(()),
        CheckResult::Fail { examples, .. } => Err(examples[0].clone()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_acknowledged_write_that_one_node_lacks_is_lost() {
    let lost = Script::default().register("carl").sealed(3).reports(0, |run| node(run, 2).images.clear());
    let examples = failure(&lost, HistoryCheck::NoLostAck);
    // carl is unknown to all three nodes, the image to n3.
    assert_eq!(examples.len(), 4);
    assert!(examples.iter().any(|e| e.contains("n1") && e.contains("carl")));
    assert!(examples.iter().any(|e| e.contains("n3") && e.contains(&IMAGE.to_string())), "{examples:?}");

    let no_grant = Script::default().sealed(3).grant("dora", 5, granted()).reports(0, |_| {});
    assert!(failure(&no_grant, HistoryCheck::NoLostAck)[0].contains("dora 5 views"));
}

#[test]
fn what_certainly_failed_must_not_have_happened() {
    let failed = || Some(Outcome::Failed("not done within 2 s".into()));
    let carl = loadgen_record::Call::Register { user: "carl".into() };
    let script = || Script::default().say(carl.clone(), failed()).seal(3, failed());
    let happened = |run: &mut RunDirectory| node(run, 2).users.push("carl".into());
    let reports = script().reports(0, happened);
    let examples = failure(&reports, HistoryCheck::NoLostAck);
    assert_eq!(examples.len(), 4, "carl on n3, the image everywhere: {examples:?}");
    assert!(examples.iter().any(|e| e.starts_with("n3 knows user carl")), "{examples:?}");
    assert!(examples[0].starts_with("n1 holds image") && examples[0].contains("of anna"), "{examples:?}");

    // What may have happened is no surprise, but one sealing makes one image.
    let script = || Script::default().say(carl.clone(), timeout()).seal(3, timeout());
    let reports = script().reports(0, happened);
    assert_eq!(*result(&reports, HistoryCheck::NoLostAck), CheckResult::Pass);
    let reports = script().reports(0, |run| {
        let twin = ImageState { image: ImageId(0xdef), ..node(run, 0).images[0].clone() };
        node(run, 0).images.push(twin);
    });
    assert_eq!(failure(&reports, HistoryCheck::NoLostAck).len(), 1);

    // A cluster of the run's own was empty before, whatever its nodes are.
    let reports = Script::default().reports(0, |run| run.manifest.driver = "docker".into());
    assert!(!failure(&reports, HistoryCheck::NoLostAck).is_empty());

    // A cluster that was there before holds what others put there.
    let reports = Script::default().reports(0, |run| run.manifest.driver = "existing".into());
    assert_eq!(*result(&reports, HistoryCheck::NoLostAck), CheckResult::Pass);
}

#[test]
fn other_content_or_another_owner_is_a_loss_too() {
    let reports = Script::default().sealed(3).reports(0, |run| {
        node(run, 0).images[0].digest = [1; 32];
        node(run, 1).images[0].owner = "eve".into();
    });
    let examples = failure(&reports, HistoryCheck::NoLostAck);
    assert!(examples[0].contains("n1") && examples[0].contains("010101010101"));
    assert!(examples[1].contains("n2") && examples[1].contains("eve"));
}

#[test]
fn what_was_never_acknowledged_may_be_missing() {
    let reports = Script::default()
        .grant("dora", 5, timeout())
        .grant("emil", 5, Some(Outcome::Failed("no such user".into())))
        .seal(3, None)
        .reports(0, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::NoLostAck), CheckResult::Pass);
}

#[test]
fn without_a_later_grant_views_left_and_used_are_those_of_the_sealing() {
    let script = || Script::default().sealed(5).viewed().view(timeout());
    assert_eq!(left_over(script(), 4, 1), Ok(()));
    assert_eq!(left_over(script(), 3, 2), Ok(()));
    let wrong = left_over(script(), 4, 2).unwrap_err();
    for part in ["n1 leaves ben 4 views", &IMAGE.to_string(), "with 2 used", "the sealing gave 5"] {
        assert!(wrong.contains(part), "{wrong}");
    }
    // The sealing of unknown outcome that gave 7, or the one that gave 9.
    let unnamed = || Script::default().seal(7, timeout()).seal(9, None);
    assert_eq!(left_over(unnamed(), 7, 0), Ok(()));
    assert_eq!(left_over(unnamed(), 9, 0), Ok(()));
    assert!(left_over(unnamed(), 8, 0).is_err());
}

#[test]
fn an_acknowledged_grant_that_was_dropped_is_lost() {
    let script = || Script::default().sealed(5).viewed().grant("ben", 20, granted());
    assert_eq!(left_over(script(), 20, 1), Ok(()));
    let lost = left_over(script(), 4, 1).unwrap_err();
    for part in ["n1 leaves ben 4 views", &IMAGE.to_string(), "of anna", "there can be 20", "operation 4"] {
        assert!(lost.contains(part), "{lost}");
    }
    // Of two, one after the other, the second counts, and the views since then.
    let script = || script().grant("ben", 9, granted()).viewed();
    assert_eq!(left_over(script(), 8, 2), Ok(()));
    assert!(left_over(script(), 19, 2).is_err());
    assert!(left_over(script(), 9, 2).is_err());
}

#[test]
fn concurrent_grants_may_take_effect_in_either_order() {
    let script = || {
        let script = Script::default().sealed(5);
        script.grant_at((0, 100), 10, granted()).grant_at((50, 150), 20, granted()).viewed_at((120, 130))
    };
    // The view came after the first was done; the second may have come before it or after.
    for left in [9, 19, 20] {
        assert_eq!(left_over(script(), left, 1), Ok(()), "{left}");
    }
    for left in [4, 5, 8, 10, 18, 21] {
        assert!(left_over(script(), left, 1).is_err(), "{left}");
    }
}

#[test]
fn a_grant_of_unknown_outcome_may_have_happened_or_not_or_late() {
    let script = || Script::default().sealed(5).grant_at((0, 10), 20, timeout()).viewed_at((20, 30));
    // Never; before the view; after it.
    for left in [4, 19, 20] {
        assert_eq!(left_over(script(), left, 1), Ok(()), "{left}");
    }
    assert!(left_over(script(), 5, 1).is_err());
    // It may come after a later one that was acknowledged, too.
    let script = || script().grant_at((40, 50), 7, granted());
    for left in [7, 19, 20] {
        assert_eq!(left_over(script(), left, 1), Ok(()), "{left}");
    }
    assert!(left_over(script(), 4, 1).is_err(), "the sealing's cannot have been the last word");
}

#[test]
fn nothing_is_left_after_a_revoke_and_refused_views_take_nothing() {
    let refused = || Some(Outcome::Ok(Reply::Refused));
    let script = || Script::default().sealed(5).grant("ben", 0, granted()).view(refused()).view(refused());
    assert_eq!(left_over(script(), 0, 0), Ok(()));
    assert!(left_over(script(), 5, 0).is_err());
    let given_again = script().grant("ben", 3, granted()).view(refused());
    assert_eq!(left_over(given_again, 3, 0), Ok(()));
}

#[test]
fn what_an_owner_approved_or_revoked_is_not_lost() {
    let after = |call: loadgen_record::Call, outcome| Script::default().sealed(5).viewed().say(call, outcome);
    let approved = |views: u32| Some(Outcome::Ok(Reply::Granted { views_left: views }));
    assert_eq!(left_over(after(approve(9), approved(9)), 9, 1), Ok(()));
    let lost = left_over(after(approve(9), approved(9)), 4, 1).unwrap_err();
    assert!(lost.contains("n1 leaves ben 4 views") && lost.contains("there can be 9"), "{lost}");
    assert_eq!(left_over(after(revoke(), approved(0)), 0, 1), Ok(()));
    let lost = left_over(after(revoke(), approved(0)), 4, 1).unwrap_err();
    assert!(lost.contains("n1 leaves ben 4 views") && lost.contains("there can be 0"), "{lost}");
    // Without an answer, both may be.
    for left in [4, 9] {
        assert_eq!(left_over(after(approve(9), timeout()), left, 1), Ok(()));
    }
    for left in [4, 0] {
        assert_eq!(left_over(after(revoke(), timeout()), left, 1), Ok(()));
    }
    // Who is granted views in person for the first time has a grant from then on.
    let answer = loadgen_record::Call::AnswerRequest {
        owner: "anna".into(),
        image: IMAGE,
        user: "dora".into(),
        views: Some(5),
    };
    let reports = Script::default().sealed(3).say(answer, granted()).reports(0, |_| {});
    assert!(failure(&reports, HistoryCheck::NoLostAck)[0].contains("dora 5 views"));
}
