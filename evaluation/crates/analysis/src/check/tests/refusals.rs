//! One wrong refusal of each kind, and the same where it is right.

use loadgen_record::Call;
use veil_directory::Refusal;

use super::*;

fn refused(refusal: Refusal) -> Option<Outcome> {
    Some(Outcome::Refused(refusal))
}

fn says(script: Script) -> String {
    match result(&script.reports(0, |_| {}), HistoryCheck::Refusals) {
        CheckResult::Pass => "pass".to_owned(),
        CheckResult::Fail { examples, .. } => examples.join("\n"),
        CheckResult::Inconclusive { reason } => reason.clone(),
    }
}

fn name<N: std::str::FromStr<Err: std::fmt::Debug>>(name: &str) -> N {
    name.parse().unwrap()
}

#[test]
fn what_was_acknowledged_is_known() {
    let unknown_image = || refused(Refusal::UnknownImage { image: IMAGE });
    assert!(says(Script::default().sealed(3).view(unknown_image())).contains("it had been sealed before"));
    assert_eq!(says(Script::default().view(unknown_image()).sealed(3)), "pass");
    let unknown_user = || refused(Refusal::UnknownUser { user: name("dora") });
    let script = || Script::default().sealed(3);
    let found = says(script().register("dora").grant("dora", 3, unknown_user()));
    assert!(
        found.contains("anna was refused (operation 4") && found.contains("they had registered"),
        "{found}"
    );
    assert_eq!(says(script().grant("dora", 3, unknown_user()).register("dora")), "pass");
    let no_grant = || refused(Refusal::NoGrant { image: IMAGE, viewer: name("ben") });
    assert!(says(script().view(no_grant())).contains("they had been granted views before"));
    let not_owner = refused(Refusal::NotOwner { image: IMAGE, user: name("anna") });
    assert!(says(script().grant("ben", 3, not_owner)).contains("they have sealed it"));
}

#[test]
fn views_that_are_surely_left_can_be_taken() {
    let used_up = || Some(Outcome::Ok(Reply::Refused));
    let script = || Script::default().sealed(3).viewed_with(2).view(timeout());
    assert!(says(script().view(used_up())).contains("at least 1 were left"));
    assert_eq!(says(script().view(timeout()).view(used_up())), "pass");
    assert_eq!(says(script().granted(0).view(used_up())), "pass");
    assert!(says(script().granted(0).granted(4).view(used_up())).contains("at least 3 were left"));
}

#[test]
fn members_are_members_until_they_leave() {
    let (anna, ben, group) = ("anna".to_owned(), "ben".to_owned(), "hikers".to_owned());
    let create = Call::CreateGroup { user: anna.clone(), group: group.clone() };
    let ask = Call::AskToJoin { user: ben.clone(), group: group.clone() };
    let answer = Call::AnswerJoin { admin: anna, group: group.clone(), user: ben.clone(), accept: true };
    let leave = Call::LeaveGroup { user: ben.clone(), group: group.clone() };
    let list = Call::ListMembers { user: ben, group };
    let not_member = || refused(Refusal::NotMember { group: name("hikers"), user: name("ben") });
    let script = || {
        let script = Script::default().say(create.clone(), done()).say(ask.clone(), done());
        script.say(answer.clone(), done())
    };
    assert!(says(script().say(list.clone(), not_member())).contains("ben is a member"));
    assert_eq!(says(script().say(leave, timeout()).say(list.clone(), not_member())), "pass");
    let unknown = refused(Refusal::UnknownGroup { group: name("hikers") });
    assert!(says(script().say(list, unknown)).contains("its founder is in it"));
}

#[test]
fn a_name_that_nobody_else_wanted_is_free() {
    let register = || Call::Register { user: "carl".into() };
    let taken = || refused(Refusal::NameTaken { user: name("carl") });
    assert!(says(Script::default().say(register(), taken())).contains("nobody else wanted the name"));
    assert_eq!(says(Script::default().say(register(), timeout()).say(register(), taken())), "pass");
}

#[test]
fn the_session_of_the_beginning_lives() {
    let no_session = || refused(Refusal::NoSession);
    assert!(says(Script::default().sealed(3).view(no_session())).contains("was never ended"));
    let other = Call::UseSession { user: "ben".into(), session: 1 };
    assert_eq!(says(Script::default().sealed(3).say(other, no_session())), "pass");
}

/// A viewer asks for an image that was sealed for them, and is refused so.
fn viewer_is_refused(refusal: Refusal) -> String {
    says(Script::default().sealed(3).view(refused(refusal)))
}

#[test]
fn what_every_user_may_ask_for_is_not_for_others_alone() {
    for refusal in [
        Refusal::OperatorsOnly,
        Refusal::NodesOnly,
        Refusal::OwnSelf,
        Refusal::RegistrationClosed,
        Refusal::InvitationNeeded,
        Refusal::InvitationOver,
        Refusal::UnknownSession,
        Refusal::SessionTaken,
        Refusal::LastAdmin { group: name("hikers"), user: name("ben") },
        Refusal::Unseen { field: "note".into(), at: 1 },
        Refusal::OtherRecord { record: "image".into() },
        Refusal::BadRecord { record: "image".into(), reason: "none".into() },
        Refusal::OwnImage { image: IMAGE },
        Refusal::AlreadyMember { group: name("hikers"), user: name("ben") },
    ] {
        let found = viewer_is_refused(refusal.clone());
        assert!(found.starts_with("ben was refused (operation 2"), "{refusal:?}: {found}");
    }
}

#[test]
fn what_is_within_a_limit_is_not_beyond_it() {
    let field = || "views".to_owned();
    let request = veil_types::RequestId(7);
    let quota = veil_directory::Quota::ALL[0];
    let of = |value: u64| {
        [
            Refusal::TooMuch { field: field(), value, limit: 5 },
            Refusal::QuotaReached { quota, field: field(), value, limit: 5 },
            Refusal::AnswersFull { value, limit: 6 },
            Refusal::TooLittle { field: field(), value: 10 - value, least: 5 },
            Refusal::RequestOutOfTime { request, off_ms: veil_directory::REQUEST_WINDOW_MS + value - 5 },
        ]
    };
    for (wrong, right) in of(5).into_iter().zip(of(6)) {
        let found = viewer_is_refused(wrong.clone());
        assert!(found.contains("within the limit") || found.contains("enough"), "{wrong:?}: {found}");
        assert_eq!(viewer_is_refused(right.clone()), "pass", "{right:?}");
    }
}

#[test]
fn owners_need_no_views_of_their_own_images() {
    let view = || Call::View { viewer: "anna".into(), image: IMAGE };
    let used_up = || Refusal::QuotaUsedUp { image: IMAGE, viewer: name("anna") };
    let no_grant = || Refusal::NoGrant { image: IMAGE, viewer: name("anna") };
    for outcome in [refused(used_up()), refused(no_grant()), Some(Outcome::Ok(Reply::Refused))] {
        let found = says(Script::default().sealed(3).say(view(), outcome.clone()));
        assert!(found.contains("it is their own"), "{outcome:?}: {found}");
    }
}

#[test]
fn only_a_new_key_makes_another_one_wrong() {
    let seal = |script: Script| {
        let in_use = veil_crypto::identity::PublicKey::from_bytes([1; 32]);
        script.seal(3, refused(Refusal::OtherOwnerKey { in_use }))
    };
    assert!(says(seal(Script::default())).contains("they never had another one"));
    let change = Call::ChangeKey { user: "anna".into(), key: 0, new: 1 };
    assert_eq!(says(seal(Script::default().say(change, timeout()))), "pass");
}

#[test]
fn views_that_an_owner_approved_can_be_taken_until_they_are_revoked() {
    let used_up = || Some(Outcome::Ok(Reply::Refused));
    let approved = || Script::default().sealed(1).viewed_with(0).say(approve(2), granted());
    assert!(says(approved().view(used_up())).contains("at least 2 were left"));
    assert_eq!(says(approved().say(revoke(), granted()).view(used_up())), "pass");
    assert_eq!(says(approved().say(revoke(), timeout()).view(used_up())), "pass");
    let perhaps = Script::default().sealed(1).viewed_with(0).say(approve(2), timeout());
    assert_eq!(says(perhaps.view(used_up())), "pass");
}
