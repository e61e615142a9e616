//! What users are told.

use loadgen_record::Call;

use super::*;

fn read(script: Script, notices: &[(u64, u32)]) -> Script {
    let notices = notices.iter().map(|(number, views)| (*number, granted_notice(*views))).collect();
    let reply = Reply::Inbox { notices, whole: true, dropped: 0 };
    script.say(Call::ReadInbox { user: "ben".into() }, Some(Outcome::Ok(reply)))
}

fn acknowledge(script: Script, upto: u64) -> Script {
    script.say(Call::Acknowledge { user: "ben".into(), upto }, done())
}

/// What the check says when this was left in ben's inbox.
fn says(script: Script, held: &[(u64, u32)]) -> String {
    says_of(script, held, |_| {})
}

/// The same after a change to the run.
fn says_of(script: Script, held: &[(u64, u32)], change: impl FnOnce(&mut RunDirectory)) -> String {
    let reports = script.reports(0, |run| {
        leave_for_ben(run, held);
        change(run);
    });
    match result(&reports, HistoryCheck::Inbox) {
        CheckResult::Pass => "pass".to_owned(),
        CheckResult::Fail { examples, .. } => examples.join("\n"),
        CheckResult::Inconclusive { reason } => reason.clone(),
    }
}

#[test]
fn what_was_told_once_and_in_order_passes() {
    let script = || Script::default().sealed(5);
    assert_eq!(says(script(), &[(1, 5)]), "pass");
    let read_once = || acknowledge(read(script(), &[(1, 5)]), 1);
    assert_eq!(says(read_once(), &[]), "pass");
    assert_eq!(says(read(read_once().granted(7), &[(2, 7)]), &[(2, 7)]), "pass");
    // A later notice about the same image takes the place of an earlier one.
    assert_eq!(says(script().granted(7), &[(2, 7)]), "pass");
}

#[test]
fn a_notice_that_never_came_is_found() {
    assert!(says(Script::default().sealed(5), &[]).contains("ben was never told of the views"));
    let late = read(read(Script::default().sealed(5), &[]), &[(1, 5)]);
    assert!(says(late, &[(1, 5)]).contains("it is not in what operation 2 shows"));
}

#[test]
fn a_notice_of_what_was_before_tells_nothing_of_a_change() {
    let script = || Script::default().sealed(5);
    for views in [0, 7] {
        let found = says(script().granted(views), &[(1, 5)]);
        assert!(found.contains("ben was never told of a change to their views"), "{found}");
    }
    // It may tell of a later change back, or of one that nobody heard of.
    assert_eq!(says(script().granted(7).granted(5), &[(3, 5)]), "pass");
    assert_eq!(says(script().grant("ben", 5, timeout()).granted(7), &[(3, 5)]), "pass");
    // Or of a change at the same time.
    let at_once = script().grant_at((0, 20), 8, granted()).grant_at((10, 30), 0, granted());
    assert_eq!(says(at_once, &[(3, 8)]), "pass");
}

#[test]
fn a_notice_that_comes_again_is_found() {
    let script = acknowledge(read(Script::default().sealed(5), &[(1, 5)]), 1);
    assert!(says(read(script, &[(1, 5)]), &[]).contains("is shown again (operation 6)"));
    let script = acknowledge(read(Script::default().sealed(5), &[(1, 5)]), 1);
    assert!(says(script, &[(1, 5)]).contains("is shown again (n1 in the end)"));
}

#[test]
fn notices_out_of_order_are_found() {
    let script = || Script::default().sealed(5).granted(7).granted(9);
    assert!(says(script(), &[(3, 7), (2, 9)]).contains("notice 3 comes before notice 2"));
    assert!(says(script(), &[(2, 9), (3, 7)]).contains("which had happened before"));
    assert!(says(read(script(), &[(3, 9)]), &[(3, 7)]).contains("notice 3 was 9 views"));
}

#[test]
fn a_notice_without_a_cause_is_found() {
    assert!(says(Script::default().sealed(5), &[(1, 8)]).contains("nothing has caused notice 1, 8 views"));
    let early = read(Script::default().sealed(5), &[(2, 7)]).granted(7);
    assert!(says(early, &[(2, 7)]).contains("was shown before it was true"));
}

#[test]
fn where_inboxes_were_not_read_back_something_may_be_missing() {
    let name = |script: Script| result(&script.reports(0, |_| {}), HistoryCheck::Inbox).name();
    assert_eq!(name(read(Script::default().sealed(5), &[(1, 5)])), "inconclusive");
    // Nobody has looked into an inbox, and there should be something in one.
    assert_eq!(name(Script::default().sealed(5)), "inconclusive");
    assert_eq!(name(Script::default().sealed(0)), "pass");
}

#[test]
fn other_systems_have_no_inboxes_to_read_back() {
    for system in loadgen_scenario::BuiltInServer::ALL.map(loadgen_scenario::System::BuiltIn) {
        let reports =
            Script::default().sealed(5).reports(0, |run| run.scenario.cluster.system = system.clone());
        assert_eq!(result(&reports, HistoryCheck::Inbox).name(), "pass", "{system:?}");
    }
}

#[test]
fn a_history_that_was_cut_off_accuses_no_inbox() {
    let says =
        |script: Script, held: &[(u64, u32)]| says_of(script, held, |run| run.manifest.complete = false);
    // What is missing may have set the same numbers of views again, or before.
    let script = Script::default().sealed(5).granted(7).granted(9);
    assert!(says(script, &[(2, 9), (3, 7)]).starts_with("the history is incomplete"));
    let script = read(Script::default().sealed(5), &[(2, 7)]).granted(7);
    assert!(says(script, &[(2, 7)]).starts_with("the history is incomplete"));
}

#[test]
fn what_others_are_told_makes_nobodys_inbox_full() {
    let ask = |user: u32| Call::AskForViews { user: format!("u{user}"), image: IMAGE, views: 1 };
    let script = (0..2_100).fold(Script::default().sealed(5), |script, user| script.say(ask(user), done()));
    assert!(says(script, &[]).contains("ben was never told of the views"));
}

#[test]
fn whoever_was_told_of_too_much_through_a_group_misses_nothing() {
    let group = || "hikers".to_owned();
    let share = |image| Call::GrantToGroup { owner: "anna".into(), image, group: group(), views: 1 };
    let shared = |images: u128| {
        let script = Script::default().say(Call::CreateGroup { user: "ben".into(), group: group() }, done());
        let script = script.sealed(5);
        let script = (0..600).fold(script, |script, at| script.say(share(ImageId(at % images)), granted()));
        says(script, &[])
    };
    assert_eq!(shared(600), "pass");
    // A later notice takes the place of an earlier one about the same image.
    assert!(shared(20).contains("ben was never told of the views"));
}

#[test]
fn whoever_had_no_room_for_a_notice_misses_nothing() {
    let no_room = |run: &mut RunDirectory| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            node.social.as_mut().unwrap().inboxes[0].dropped = true;
        }
    };
    // Neither what was not put in, nor what gave way to it.
    assert_eq!(says_of(Script::default().sealed(5), &[], no_room), "pass");
    assert_eq!(says_of(read(Script::default().sealed(5), &[(1, 5)]).granted(7), &[], no_room), "pass");
}

#[test]
fn what_nodes_agree_on_is_told_once() {
    let script = acknowledge(read(Script::default().sealed(5), &[(1, 5)]), 1);
    assert_eq!(says(script, &[(1, 5)]).lines().count(), 1);
}

/// Whoever it is reads these notices, and they are all.
fn reads(script: Script, user: &str, notices: Vec<(u64, Notice)>) -> Script {
    let reply = Reply::Inbox { notices, whole: true, dropped: 0 };
    script.say(Call::ReadInbox { user: user.into() }, Some(Outcome::Ok(reply)))
}

fn ask(views: u32) -> Call {
    Call::AskForViews { user: "ben".into(), image: IMAGE, views }
}

fn asks(views: u32) -> Notice {
    Notice::Requested { image: IMAGE, user: "ben".parse().unwrap(), views, note: String::new() }
}

fn answer(views: Option<u32>) -> Call {
    Call::AnswerRequest { owner: "anna".into(), image: IMAGE, user: "ben".into(), views }
}

#[test]
fn what_happened_once_is_told_once() {
    let script = || acknowledge(read(Script::default().sealed(5), &[(1, 5)]), 1);
    let found = says(read(script(), &[(2, 5)]), &[(2, 5)]);
    assert!(found.contains("reports once more what can have happened at most 1 times"), "{found}");
    // Unless it may have happened again.
    let again = script().granted(7).grant("ben", 5, timeout());
    assert_eq!(says(read(again, &[(3, 5)]), &[(3, 5)]), "pass");
}

#[test]
fn what_comes_behind_a_later_notice_is_found() {
    let script = || Script::default().sealed(5).say(answer_join(), done());
    let joined = || Notice::Joined { group: "hikers".parse().unwrap() };
    // The second is acknowledged, and then the first comes.
    let late = acknowledge(reads(script(), "ben", vec![(2, joined())]), 2);
    assert!(says(read(late, &[(1, 5)]), &[]).contains("is shown for the first time"));
    // Or it comes without that.
    let late = reads(script(), "ben", vec![(2, joined())]);
    let found = says(reads(late, "ben", vec![(1, granted_notice(5)), (2, joined())]), &[]);
    assert!(
        found.contains("comes (operation 6) when notice 2 had been shown already (operation 4)"),
        "{found}"
    );
}

fn answer_join() -> Call {
    Call::AnswerJoin { admin: "anna".into(), group: "hikers".into(), user: "ben".into(), accept: true }
}

#[test]
fn a_notice_that_goes_before_anybody_has_acknowledged_it_is_found() {
    let script = || read(Script::default().sealed(5), &[(1, 5)]);
    let found = says(read(script(), &[]), &[]);
    assert!(found.contains("was there (operation 2) and is gone (operation 4)"), "{found}");
    // An acknowledgement that nobody heard of may have come.
    let acknowledgement = Call::Acknowledge { user: "ben".into(), upto: 1 };
    assert_eq!(says(read(script().say(acknowledgement, timeout()), &[]), &[]), "pass");
    // A later one about the same takes its place.
    assert_eq!(says(read(script().granted(7), &[(2, 7)]), &[(2, 7)]), "pass");
}

#[test]
fn whatever_happens_later_is_told_too() {
    let script = || acknowledge(read(Script::default().sealed(5), &[(1, 5)]), 1);
    // More views than before, fewer than can be left, and the answers to a request.
    assert!(says(read(script().granted(7), &[]), &[]).contains("was never told of a change to their views"));
    assert!(says(read(script().granted(0), &[]), &[]).contains("was never told of a change to their views"));
    let revoked = |outcome| says(read(script().say(revoke(), outcome), &[]), &[]);
    assert!(revoked(granted()).contains("was never told of a change to their views"));
    assert_eq!(revoked(timeout()), "pass");
    for views in [Some(5), None] {
        let found = says(read(script().say(ask(2), done()).say(answer(views), done()), &[]), &[]);
        assert!(found.contains("ben was never told of the answer to their request for views"), "{found}");
    }
    let found = says(read(script().say(answer_join(), done()), &[]), &[]);
    assert!(found.contains("ben was never told of the answer to their request to join a group"), "{found}");
    let remove = Call::RemoveMember { admin: "anna".into(), group: "hikers".into(), member: "ben".into() };
    let found = says(read(script().say(remove, done()), &[]), &[]);
    assert!(found.contains("ben was never told of being taken out of a group"), "{found}");
    // As many as before are no news; nor as many as there may have been.
    assert_eq!(says(read(script().granted(5), &[]), &[]), "pass");
    assert_eq!(says(read(script().grant("ben", 3, timeout()).granted(3), &[]), &[]), "pass");
    // Who has not looked since then was not left out.
    assert_eq!(says(script().granted(7), &[(2, 7)]), "pass");
}

#[test]
fn owners_are_told_of_requests_until_they_answer() {
    let script = || Script::default().sealed(5).say(ask(2), done());
    let of_anna = |script: Script| {
        let found = says(script, &[(1, 5)]);
        found.lines().filter(|line| line.contains("anna")).map(str::to_owned).collect::<Vec<_>>().join("\n")
    };
    assert!(
        of_anna(reads(script(), "anna", vec![]))
            .contains("anna was never told of a request for views by ben")
    );
    let read = || reads(script(), "anna", vec![(1, asks(2))]);
    assert!(of_anna(reads(read(), "anna", vec![])).contains("and is gone"));
    assert_eq!(of_anna(reads(read().say(answer(None), timeout()), "anna", vec![])), "");
}

#[test]
fn notices_that_say_what_cannot_be_are_found() {
    let (eve, anna) = (|| "eve".parse().unwrap(), || "anna".parse().unwrap());
    let group = || "hikers".parse().unwrap();
    let found = |notice: Notice| {
        let create = Call::CreateGroup { user: "anna".into(), group: "hikers".into() };
        says(reads(Script::default().sealed(5).say(create, done()), "ben", vec![(1, notice)]), &[])
    };
    for (notice, but) in [
        (Notice::Granted { image: IMAGE, owner: eve(), views_left: 5 }, "belongs to anna"),
        (Notice::Refused { image: IMAGE, owner: eve() }, "belongs to anna"),
        (
            Notice::GrantedToGroup { image: IMAGE, owner: eve(), group: group(), views_left: 5 },
            "belongs to anna",
        ),
        (Notice::Requested { image: IMAGE, user: eve(), views: 5, note: String::new() }, "belongs to anna"),
        (Notice::Withdrawn { image: IMAGE, owner: anna() }, "nobody withdraws any"),
        (Notice::NowAdmin { group: group() }, "its founder is there"),
    ] {
        let found = found(notice.clone());
        assert!(found.contains(but), "{notice:?}: {found}");
    }
}
