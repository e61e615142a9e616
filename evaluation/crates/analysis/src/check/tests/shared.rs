//! Views that users have in person and through a group.

use loadgen_record::{Call, GroupState, Social};

use super::*;

/// Ben has five views in person, and is in a group that has three.
fn shared() -> Script {
    let (anna, ben, group) = (|| "anna".to_owned(), || "ben".to_owned(), || "hikers".to_owned());
    let script = Script::default().sealed(5);
    let script = script.say(Call::CreateGroup { user: anna(), group: group() }, done());
    let script = script.say(Call::AskToJoin { user: ben(), group: group() }, done());
    let answer = Call::AnswerJoin { admin: anna(), group: group(), user: ben(), accept: true };
    let share = Call::GrantToGroup { owner: anna(), image: IMAGE, group: group(), views: 3 };
    script.say(answer, done()).say(share, Some(Outcome::Ok(Reply::Granted { views_left: 3 })))
}

/// What a check says where nodes hold so many views left and used of ben, and of the group.
fn says(check: HistoryCheck, script: Script, ben: (u32, u64), group: (u32, u64)) -> String {
    let reports = script.reports_with(ben.0, ben.1, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            let members = vec!["anna".into(), "ben".into()];
            let grants = vec![(IMAGE, group.0, group.1)];
            let groups = vec![GroupState { group: "hikers".into(), members, asking: vec![], grants }];
            node.social = Some(Social { groups, ..Social::default() });
        }
    });
    match result(&reports, check) {
        CheckResult::Pass => "pass".to_owned(),
        CheckResult::Fail { examples, .. } => examples[0].clone(),
        CheckResult::Inconclusive { reason } => reason.clone(),
    }
}

#[test]
fn views_in_person_and_of_a_group_together_are_those_that_were_taken() {
    let script = || shared().viewed().viewed().view(timeout());
    let quota = |ben, group| says(HistoryCheck::Quota, script(), ben, group);
    // Nobody can say of whom they were taken, and whether the last one was.
    for (ben, group) in [((3, 2), (3, 0)), ((4, 1), (2, 1)), ((5, 0), (0, 3))] {
        assert_eq!(quota(ben, group), "pass", "{ben:?} {group:?}");
    }
    for (ben, group) in [((5, 0), (3, 0)), ((4, 1), (3, 0)), ((3, 2), (1, 2)), ((1, 4), (3, 0))] {
        let found = quota(ben, group);
        assert!(found.contains("were acknowledged"), "{ben:?} {group:?}: {found}");
    }
    let many = (0..6).fold(shared(), |script, _| script.viewed());
    assert!(
        says(HistoryCheck::Quota, many, (3, 2), (0, 4)).contains("by group hikers; only 3 were ever granted")
    );
    let many = (0..6).fold(shared(), |script, _| script.viewed());
    assert!(says(HistoryCheck::Quota, many, (0, 6), (3, 0)).contains("by ben; only 5 were ever granted"));
}

#[test]
fn views_that_are_left_in_person_are_bounded_whatever_a_group_has() {
    let lost = |script, ben| says(HistoryCheck::NoLostAck, script, ben, (3, 0));
    assert_eq!(lost(shared().viewed(), (4, 1)), "pass");
    assert!(lost(shared().viewed(), (5, 1)).contains("the sealing gave 5"));
    // Set anew, and then one view taken, of his own or of the group.
    let script = || shared().granted(9).viewed();
    for (left, holds) in [(7, false), (8, true), (9, true), (10, false)] {
        assert_eq!(lost(script(), (left, 1)) == "pass", holds, "{left}");
    }
}
