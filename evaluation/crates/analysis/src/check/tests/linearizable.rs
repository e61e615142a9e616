//! One violation of each kind that bounds cannot see: the other checks pass, this one does not, and says why.

use loadgen_record::{Call, GroupState, Listing, Outcome, Reply, Social};
use loadgen_scenario::HistoryCheck;
use veil_directory::Refusal;

use super::{IMAGE, Script, approve, done, failure, leave_for_ben, result, revoke, timeout};
use crate::check::{CheckReport, CheckResult};

/// Operations bear even numbers here: a script counts records.
///
/// Asserts that nothing else sees it, and that the counter-example has all these lines, and these operations alone.
fn assert_found(reports: &[CheckReport], words: &[&str], operations: &[u64]) {
    for check in [HistoryCheck::NoLostAck, HistoryCheck::Quota, HistoryCheck::Converged] {
        assert_eq!(*result(reports, check), CheckResult::Pass, "{check:?}");
    }
    let examples = failure(reports, HistoryCheck::Linearizable);
    assert_eq!(examples.len(), 1, "{examples:?}");
    for word in words {
        assert!(examples[0].contains(word), "{word:?} is not in\n{}", examples[0]);
    }
    assert_eq!(drawn(&examples[0]), operations, "\n{}", examples[0]);
}

/// The operations that are drawn with a time each.
fn drawn(example: &str) -> Vec<u64> {
    let rows = example.lines().filter_map(|line| line.trim_start().strip_prefix("operation "));
    let rows = rows.filter(|row| row.contains(" ms "));
    rows.map(|row| row.split(' ').next().unwrap().parse().unwrap()).collect()
}

fn refused() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::Refused))
}

#[test]
fn an_acknowledged_grant_that_is_lost_and_overwritten_later() {
    // The grant of 20 was acknowledged, and the view behind it does not know of it; what is there in the end is right.
    let reports =
        Script::default().sealed(5).viewed_with(4).granted(20).viewed_with(3).granted(9).reports_with(
            9,
            2,
            |_| {},
        );
    assert_found(&reports, &["no order explains these 2 answers", "anna sets 20 views", "3 left"], &[4, 6]);
}

#[test]
fn a_view_that_is_taken_twice_behind_one_of_unknown_outcome() {
    // The second took two; the unknown one, sent later, did not happen.
    let reports =
        Script::default().sealed(5).viewed_with(4).viewed_with(2).view(timeout()).reports_with(2, 3, |_| {});
    assert_found(&reports, &["4 left", "2 left"], &[2, 4]);
}

#[test]
fn a_view_that_is_counted_twice_where_a_later_grant_hides_it() {
    // One view was acknowledged, and one may have happened, but only if one were missing from the later grant.
    let reports =
        Script::default().sealed(5).viewed_with(4).granted(9).view(timeout()).reports_with(9, 2, |_| {});
    assert_found(&reports, &["n1, n2, n3", "9 left, 2 used"], &[0, 4, 6]);
}

#[test]
fn a_view_that_is_told_an_old_number() {
    let reports =
        Script::default().sealed(5).viewed_with(4).viewed_with(3).viewed_with(3).reports_with(2, 3, |_| {});
    assert_found(&reports, &["stuck at: operation 6"], &[4, 6]);
}

#[test]
fn a_refusal_while_there_are_views_left() {
    let reports =
        Script::default().sealed(5).viewed_with(4).view(refused()).viewed_with(3).reports_with(3, 2, |_| {});
    assert_found(&reports, &["refused: none left", "4 left"], &[2, 4]);
}

#[test]
fn a_view_after_a_revoke_was_acknowledged() {
    let script = Script::default().sealed(5).viewed_with(4).granted(0).viewed_with(3).granted(0);
    assert_found(&script.reports_with(0, 2, |_| {}), &["anna revokes the views", "3 left"], &[4, 6]);
}

#[test]
fn a_grant_that_comes_back_after_it_was_revoked() {
    let script = Script::default().sealed(5).granted(0).view(refused()).viewed_with(4).granted(7);
    assert_found(&script.reports_with(7, 1, |_| {}), &["refused: none left", "4 left"], &[4, 6]);
}

#[test]
fn a_number_of_views_left_that_is_wrong() {
    let script = Script::default().sealed(5).viewed_with(3).viewed_with(3).granted(5);
    assert_found(&script.reports_with(5, 2, |_| {}), &["5 left"], &[0, 2]);
}

#[test]
fn a_grant_that_is_answered_with_another_number() {
    let other = Some(Outcome::Ok(Reply::Granted { views_left: 8 }));
    let script = Script::default().sealed(5).grant("ben", 9, other).granted(5);
    assert_found(&script.reports_with(5, 0, |_| {}), &["this answer", "8 left"], &[2]);
}

#[test]
fn a_request_that_has_its_effect_twice() {
    // The first grant is carried out again after the second: the view tells.
    let script = Script::default().sealed(5).granted(9).granted(3).viewed_with(8).granted(1);
    assert_found(&script.reports_with(1, 1, |_| {}), &["sets 3 views", "8 left"], &[4, 6]);
}

#[test]
fn a_registered_user_who_is_unknown_again_later() {
    // A name is given once: who could register again had been forgotten.
    let reports = Script::default().register("carl").register("carl").reports_with(0, 0, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            node.users.push("carl".into());
            node.images.clear();
        }
    });
    assert_found(&reports, &["user carl", "carl registers"], &[0, 2]);
}

#[test]
fn something_done_for_a_user_who_registers_only_later() {
    let views = Call::Grant { owner: "anna".into(), image: IMAGE, viewer: "carl".into(), views: 0 };
    let script = Script::default().sealed(5).say(views, Some(Outcome::Ok(Reply::Granted { views_left: 0 })));
    let reports = script.register("carl").reports(0, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            node.users.push("carl".into());
            let grant = loadgen_record::GrantState { viewer: "carl".into(), left: 0, used: 0 };
            node.images[0].grants.push(grant);
        }
    });
    assert_found(&reports, &["user carl", "anna sets their views"], &[2]);
}

#[test]
fn two_images_of_one_number() {
    let script = Script::default().sealed(5).sealed(5);
    let reports = script.reports(0, |_| {});
    let examples = failure(&reports, HistoryCheck::Linearizable);
    assert!(examples.iter().any(|example| example.starts_with("image ")), "{examples:?}");
}

#[test]
fn what_may_have_happened_is_no_violation() {
    // The unknown view took one, late; the unknown grant came after the acknowledged one, and was used.
    let script = Script::default().sealed(5).view(timeout()).viewed_with(4).viewed_with(2);
    let script = script.grant("ben", 8, timeout()).granted(1).viewed_with(7).granted(0).view(refused());
    let reports = script.reports_with(0, 4, |run| leave_for_ben(run, &[(4, 0)]));
    for report in reports.iter().filter(|report| report.check != HistoryCheck::OneLeaderATerm) {
        assert_eq!(report.result, CheckResult::Pass, "{:?}", report.check);
    }
}

#[test]
fn on_a_cluster_that_was_there_before_nobody_is_accused_of_the_past() {
    let existing = |run: &mut loadgen_record::read::RunDirectory| run.manifest.driver = "existing".into();
    // Somebody else's image, of which the run knows nothing.
    let reports = Script::default().viewed_with(3).view(refused()).reports(0, existing);
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
    // Its own are watched as ever.
    let reports = Script::default().sealed(5).viewed_with(4).viewed_with(4).reports_with(3, 2, existing);
    assert_eq!(failure(&reports, HistoryCheck::Linearizable).len(), 1);
    // Its users may have been there before, but nobody registers twice.
    let reports = Script::default().register("ben").register("ben").reports(0, existing);
    assert_eq!(failure(&reports, HistoryCheck::Linearizable).len(), 1);
}

#[test]
fn a_history_that_was_cut_off_is_not_judged() {
    let reports = Script::default()
        .sealed(5)
        .viewed_with(4)
        .viewed_with(4)
        .reports(2, |run| run.manifest.complete = false);
    assert_eq!(result(&reports, HistoryCheck::Linearizable).name(), "inconclusive");
}

#[test]
fn owners_view_without_a_grant() {
    let own = Call::View { viewer: "anna".into(), image: IMAGE };
    let reply = Outcome::Ok(Reply::Viewed { views_left: u32::MAX, intact: None });
    let reports = Script::default().sealed(5).say(own, Some(reply)).viewed_with(4).reports(1, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
}

#[test]
fn a_sealing_that_nobody_heard_of_explains_its_image_and_nothing_else() {
    let reports = Script::default().seal(7, timeout()).reports_with(7, 0, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
    let reports = Script::default().seal(7, timeout()).reports_with(6, 0, |_| {});
    assert!(failure(&reports, HistoryCheck::Linearizable)[0].contains("6 left"));
}

#[test]
fn the_effort_is_told() {
    let reports = Script::default().sealed(5).viewed_with(4).reports(1, |_| {});
    let effort = reports.iter().find_map(|report| report.effort.clone()).unwrap();
    // Two users, one image, one grant.
    assert!(effort.starts_with("4 operations on 4 users, images, grants and groups, in "), "{effort}");
    assert!(
        effort.contains("; 0 overlapped another on their grant, with at most 1 in flight on one"),
        "{effort}"
    );
}

/// Ben lists his images, and these are all.
fn lists(script: Script, lines: &[Option<u32>]) -> Script {
    let lines = lines.iter().map(|left| (IMAGE, *left)).collect();
    let listing = Listing { lines, whole: true, age_ns: Some(0) };
    script.say(Call::Discover { user: "ben".into() }, Some(Outcome::Ok(Reply::Images(listing))))
}

#[test]
fn a_list_that_lacks_an_image() {
    let script = lists(Script::default().sealed(5), &[]).viewed_with(4);
    assert_found(&script.reports_with(4, 1, |_| {}), &["ben lists images", "not in the list"], &[0, 2]);
    // Before it was sealed it could not be there.
    let reports = lists(Script::default(), &[]).sealed(5).reports_with(5, 0, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
}

#[test]
fn a_list_that_is_out_of_date() {
    let script = lists(Script::default().sealed(5).viewed_with(4), &[Some(5)]).viewed_with(3);
    assert_found(&script.reports_with(3, 2, |_| {}), &["in the list, 5 left"], &[2, 4]);
}

#[test]
fn a_view_that_is_refused_as_unknown_of_an_acknowledged_image() {
    let unknown = Some(Outcome::Refused(Refusal::UnknownImage { image: IMAGE }));
    let reports = Script::default().sealed(5).view(unknown).reports(0, |_| {});
    assert_found(&reports, &["image 0", "not there"], &[0, 2]);
    assert!(failure(&reports, HistoryCheck::Refusals)[0].contains("it had been sealed before"));
}

#[test]
fn a_request_for_views_that_is_answered_twice() {
    let answer = |views| Call::AnswerRequest {
        owner: "anna".into(),
        image: IMAGE,
        user: "ben".into(),
        views: Some(views),
    };
    let ask = Call::AskForViews { user: "ben".into(), image: IMAGE, views: 3 };
    let script = Script::default().sealed(5).say(ask, done()).say(answer(3), done());
    let reports = script.say(answer(2), done()).reports_with(2, 0, |_| {});
    assert_found(&reports, &["answers the request with 3 views"], &[4, 6]);
}

/// Anna has a group, and carl is in it.
fn group() -> Script {
    let ask = Call::AskToJoin { user: "carl".into(), group: "hikers".into() };
    let create = Call::CreateGroup { user: "anna".into(), group: "hikers".into() };
    Script::default().known("carl").say(create, done()).say(ask, done()).say(answer(true), done())
}

fn answer(accept: bool) -> Call {
    Call::AnswerJoin { admin: "anna".into(), group: "hikers".into(), user: "carl".into(), accept }
}

fn members(members: &[&str]) -> Option<Outcome> {
    let members = members.iter().map(|member| (*member).to_owned()).collect();
    Some(Outcome::Ok(Reply::Members { members, whole: true }))
}

#[test]
fn a_member_who_was_removed_and_is_listed() {
    let remove = Call::RemoveMember { admin: "anna".into(), group: "hikers".into(), member: "carl".into() };
    let list = Call::ListMembers { user: "anna".into(), group: "hikers".into() };
    let script = group().say(list.clone(), members(&["anna", "carl"])).say(remove, done());
    let reports = script.say(list, members(&["anna", "carl"])).sealed(5).reports(0, |_| {});
    assert_found(&reports, &["carl in group hikers", "anna removes them"], &[8, 10]);
}

#[test]
fn a_member_who_is_missing_from_their_own_list() {
    let create = Call::CreateGroup { user: "anna".into(), group: "hikers".into() };
    let list = Call::ListMembers { user: "anna".into(), group: "hikers".into() };
    let listed = |reply| {
        let script = Script::default().say(create.clone(), done()).say(list.clone(), reply);
        script.sealed(5).reports(0, |_| {})
    };
    assert_found(&listed(members(&[])), &["anna in group hikers", "a list without them"], &[2]);
    // They may stand behind the end of what was recorded.
    let cut_off = Some(Outcome::Ok(Reply::Members { members: vec![], whole: false }));
    for reply in [members(&["anna"]), cut_off] {
        assert_eq!(*result(&listed(reply), HistoryCheck::Linearizable), CheckResult::Pass);
    }
}

#[test]
fn a_member_whom_nobody_let_in() {
    let reports = group().say(answer(true), done()).sealed(5).reports(0, |_| {});
    assert_found(&reports, &["anna lets them in"], &[4, 6]);
}

#[test]
fn a_view_of_a_group_that_is_taken_twice() {
    let (owner, viewer, group_name) = ("anna".to_owned(), "carl".to_owned(), "hikers".to_owned());
    let share = Call::GrantToGroup { owner, image: IMAGE, group: group_name.clone(), views: 5 };
    let view = Call::ViewInGroup { viewer, image: IMAGE, group: group_name };
    let left = |views_left| Some(Outcome::Ok(Reply::Viewed { views_left, intact: None }));
    let script = group().sealed(5).say(share, Some(Outcome::Ok(Reply::Granted { views_left: 5 })));
    let script = script.say(view.clone(), left(4)).say(view.clone(), left(2)).say(view, left(1));
    let reports = script.reports(0, |_| {});
    assert_found(&reports, &["by group hikers", "carl views"], &[10, 12]);
}

/// What every node tells of groups and of requests for views.
fn with_social(script: Script, social: &Social) -> Vec<CheckReport> {
    script.reports(0, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            node.social = Some(social.clone());
        }
    })
}

fn hikers() -> GroupState {
    GroupState { group: "hikers".into(), members: vec!["anna".into()], asking: vec![], grants: vec![] }
}

#[test]
fn a_group_that_nobody_founded() {
    let create = || Call::CreateGroup { user: "anna".into(), group: "hikers".into() };
    let social = Social { groups: vec![hikers()], ..Social::default() };
    let failed = Some(Outcome::Failed("not done within 2 s".into()));
    let reports = with_social(Script::default().sealed(5).say(create(), failed), &social);
    assert_found(&reports, &["group hikers", "founded"], &[]);
    let reports = with_social(Script::default().sealed(5).say(create(), timeout()), &social);
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
}

#[test]
fn a_request_for_views_that_nobody_made() {
    let ask = || Call::AskForViews { user: "carl".into(), image: IMAGE, views: 3 };
    let social = Social { requests: vec![(IMAGE, "carl".into())], ..Social::default() };
    let failed = Some(Outcome::Failed("not done within 2 s".into()));
    let reports = with_social(Script::default().sealed(5).say(ask(), failed), &social);
    assert_found(&reports, &["by carl", "a request waits"], &[0]);
    let reports = with_social(Script::default().sealed(5).say(ask(), timeout()), &social);
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
}

/// What is said of the effort, and whether it passed.
fn effort(reports: &[CheckReport]) -> &str {
    assert_eq!(*result(reports, HistoryCheck::Linearizable), CheckResult::Pass);
    let report = reports.iter().find(|report| report.check == HistoryCheck::Linearizable).unwrap();
    report.effort.as_deref().unwrap()
}

#[test]
fn it_is_told_where_groups_and_requests_were_not_read_back() {
    const SAID: &str = "groups and requests were not read back";
    assert!(effort(&group().sealed(5).reports(0, |_| {})).contains(SAID));
    assert!(!effort(&Script::default().sealed(5).reports(0, |_| {})).contains(SAID));
    let members = vec!["anna".into(), "carl".into()];
    let social = Social { groups: vec![GroupState { members, ..hikers() }], ..Social::default() };
    assert!(!effort(&with_social(group().sealed(5), &social)).contains(SAID));
}

#[test]
fn it_is_told_how_many_owners_had_too_many_requests() {
    let asked = |count: usize| {
        let script = (0..count).fold(Script::default().sealed(5), |script, user| {
            script.say(Call::AskForViews { user: format!("u{user}"), image: IMAGE, views: 1 }, timeout())
        });
        effort(&script.reports(0, |_| {})).contains("1 owners: requests to them for views were not checked")
    };
    assert!(!asked(1_000));
    assert!(asked(1_001));
}

#[test]
fn an_image_that_any_of_very_many_sealings_may_have_made_is_not_judged() {
    let held = |sealings: usize| {
        let script = (0..sealings).fold(Script::default(), |script, _| script.seal(7, timeout()));
        script.reports_with(6, 0, |_| {})
    };
    assert_eq!(failure(&held(256), HistoryCheck::Linearizable).len(), 1);
    for check in [HistoryCheck::Linearizable, HistoryCheck::NoLostAck] {
        let CheckResult::Inconclusive { reason } = result(&held(257), check).clone() else {
            panic!("{check:?}")
        };
        assert!(reason.contains("too many sealings of unknown outcome"), "{reason}");
    }
}

#[test]
fn what_was_not_looked_at_does_not_pass() {
    // Anna leaves her group: with its last member it ends, and nobody can say when.
    let leave = Call::LeaveGroup { user: "anna".into(), group: "hikers".into() };
    let reports = group().sealed(5).say(leave, done()).reports(0, |_| {});
    let found = result(&reports, HistoryCheck::Linearizable);
    let CheckResult::Inconclusive { reason } = found else { panic!("{found:?}") };
    assert_eq!(reason, "1 groups were not checked: their founder may have left");
}

#[test]
fn an_image_that_was_shared_with_many_groups_is_left_out() {
    let groups = |count: usize| {
        let script = (0..count).fold(Script::default().sealed(5), |script, group| {
            let (owner, group) = ("anna".to_owned(), format!("g{group}"));
            let share = Call::GrantToGroup { owner, image: IMAGE, group, views: 5 };
            script.say(share, timeout())
        });
        script.viewed_with(4).viewed_with(2).reports_with(2, 2, |_| {})
    };
    assert_eq!(failure(&groups(16), HistoryCheck::Linearizable).len(), 1);
    assert!(effort(&groups(17)).contains("only quota checked them"));
}

#[test]
fn whatever_is_done_for_somebody_whom_nobody_registered() {
    let (eve, group) = (|| "eve".to_owned(), || "hikers".to_owned());
    let listing = || Reply::Images(Listing { lines: vec![], whole: true, age_ns: Some(0) });
    let inbox = || Reply::Inbox { notices: vec![], whole: true, dropped: 0 };
    let calls = [
        (Call::AskForViews { user: eve(), image: IMAGE, views: 3 }, Reply::Done),
        (Call::CreateGroup { user: eve(), group: group() }, Reply::Done),
        (Call::LogIn { user: eve(), session: 1, key: 0 }, Reply::Done),
        (Call::ChangeKey { user: eve(), key: 0, new: 1 }, Reply::Done),
        (Call::ReadInbox { user: eve() }, inbox()),
        (Call::Discover { user: eve() }, listing()),
        (Call::DiscoverStale { user: eve() }, listing()),
    ];
    for (call, reply) in calls {
        let asked = |outcome| Script::default().sealed(5).say(call.clone(), Some(outcome));
        let reports = asked(Outcome::Ok(reply.clone())).reports(0, |_| {});
        let examples = failure(&reports, HistoryCheck::Linearizable);
        assert!(examples.iter().any(|one| one.starts_with("user eve: no order")), "{call:?}: {examples:?}");
        // On a cluster that was there before, she may have been there, too.
        let existing = |run: &mut loadgen_record::read::RunDirectory| run.manifest.driver = "existing".into();
        let reports = asked(Outcome::Ok(reply.clone())).reports(0, existing);
        assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass, "{call:?}");
        // If her registration may have happened, it has.
        let script = asked(Outcome::Ok(reply)).at((-2_000_000, 0), Call::Register { user: eve() }, timeout());
        let reports = script.reports(0, |run| {
            for node in &mut run.readback.as_mut().unwrap().nodes {
                node.users.push(eve());
            }
        });
        assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass, "{call:?}");
    }
}

#[test]
fn an_approval_or_a_revoke_without_effect() {
    let ask = || Call::AskForViews { user: "ben".into(), image: IMAGE, views: 3 };
    let approved = |outcome| Script::default().sealed(5).say(ask(), done()).say(approve(9), outcome);
    let nine = || Some(Outcome::Ok(Reply::Granted { views_left: 9 }));
    // Ben still has what the sealing gave.
    let reports = approved(nine()).viewed_with(4).granted(3).reports_with(3, 1, |_| {});
    assert_found(&reports, &["answers the request with 9 views"], &[4, 6]);
    for left in [4, 8] {
        let reports = approved(timeout()).viewed_with(left).reports_with(left, 1, |_| {});
        assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass, "{left}");
    }
    let revoked = |outcome| Script::default().sealed(5).say(revoke(), outcome).viewed_with(4);
    let none = Some(Outcome::Ok(Reply::Granted { views_left: 0 }));
    assert_found(&revoked(none).granted(3).reports_with(3, 1, |_| {}), &["revokes the views"], &[2, 4]);
    let reports = revoked(timeout()).reports_with(4, 1, |_| {});
    assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
}
