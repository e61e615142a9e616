//! Lists that may be old.

use loadgen_record::{Call, Listing};

use super::*;

/// Ben takes an old answer, in which so many views are left.
fn lists(script: Script, left: u32, age_ns: Option<u64>) -> Vec<CheckReport> {
    let listing = Listing { lines: vec![(IMAGE, Some(left))], whole: true, age_ns };
    let call = Call::DiscoverStale { user: "ben".into() };
    script.say(call, Some(Outcome::Ok(Reply::Images(listing)))).reports_with(3, 2, |_| {})
}

/// Two views, four nanoseconds apart; a list is asked for three nanoseconds after the second.
fn viewed_twice() -> Script {
    Script::default().sealed(5).viewed_with(4).viewed_with(3)
}

#[test]
fn a_list_that_is_older_than_it_says_is_found() {
    for (left, age_ns, holds) in
        [(3, Some(0), true), (4, Some(4), true), (4, Some(2), false), (5, Some(4), false), (5, Some(8), true)]
    {
        let reports = lists(viewed_twice(), left, age_ns);
        assert_eq!(*result(&reports, HistoryCheck::Linearizable), CheckResult::Pass);
        let found = result(&reports, HistoryCheck::StaleReads);
        assert_eq!(*found == CheckResult::Pass, holds, "{left} left, {age_ns:?}: {found:?}");
    }
    let reports = lists(viewed_twice(), 5, Some(4));
    let examples = failure(&reports, HistoryCheck::StaleReads);
    assert!(examples[0].contains("ben lists images, as old as it says"), "{examples:?}");
}

#[test]
fn a_list_of_unknown_age_shows_what_was_so_at_some_time() {
    let found = |left| result(&lists(viewed_twice(), left, None), HistoryCheck::StaleReads).name();
    assert_eq!([3, 4, 5, 6].map(found), ["pass", "pass", "pass", "fail"]);
}

#[test]
fn an_old_list_that_lacks_what_was_there_is_found() {
    let found = |age_ns| {
        let listing = Listing { lines: vec![], whole: true, age_ns: Some(age_ns) };
        let call = Call::DiscoverStale { user: "ben".into() };
        let script = viewed_twice().say(call, Some(Outcome::Ok(Reply::Images(listing))));
        result(&script.reports_with(3, 2, |_| {}), HistoryCheck::StaleReads).name()
    };
    assert_eq!([4, 100].map(found), ["fail", "pass"]);
}

#[test]
fn what_is_wrong_anyway_is_left_to_the_other_check() {
    let reports = lists(Script::default().sealed(5).viewed_with(4).viewed_with(4).viewed_with(3), 5, Some(0));
    assert_eq!(failure(&reports, HistoryCheck::Linearizable).len(), 1);
    assert_eq!(*result(&reports, HistoryCheck::StaleReads), CheckResult::Pass);
}

#[test]
fn a_node_may_not_take_the_word_of_a_deposed_leader_however_large_the_cluster() {
    // Two views early on; a list that knows of none, and says that it is up to date.
    let found = |nodes: u64, sent_ns: i64| {
        let listing = Listing { lines: vec![(IMAGE, Some(5))], whole: true, age_ns: Some(0) };
        let call = Call::DiscoverStale { user: "ben".into() };
        let outcome = Some(Outcome::Ok(Reply::Images(listing)));
        let script = viewed_twice().at((sent_ns, sent_ns + 10), call, outcome);
        let reports = script.reports_with(3, 2, |run| {
            for id in 4..=nodes {
                let another = run.manifest.nodes[0].clone();
                run.manifest.nodes.push(loadgen_record::NodeManifest { id, ..another });
            }
        });
        result(&reports, HistoryCheck::StaleReads).name()
    };
    assert_eq!((found(3, 500_000_000), found(5, 500_000_000)), ("fail", "fail"));
}
