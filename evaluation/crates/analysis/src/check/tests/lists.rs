//! Lists of images that are wrong as a whole, or name what they must not.

use loadgen_record::{Call, Listing};

use super::*;

const OTHER: ImageId = ImageId(0xdef);

/// Somebody lists their images, from one time to another.
fn lists(
    script: Script,
    user: &str,
    span: (i64, i64),
    lines: &[(ImageId, Option<u32>)],
    whole: bool,
) -> Script {
    let listing = Listing { lines: lines.to_vec(), whole, age_ns: Some(0) };
    script.at(span, Call::Discover { user: user.into() }, Some(Outcome::Ok(Reply::Images(listing))))
}

/// Anna seals an image with so many views for ben.
fn seals(script: Script, span: (i64, i64), image: ImageId, views: u32) -> Script {
    let grants = vec![("ben".to_owned(), views)];
    let call = Call::Seal { owner: "anna".into(), grants, digest: DIGEST };
    script.at(span, call, Some(Outcome::Ok(Reply::Sealed { image, intact: None })))
}

fn sets(script: Script, span: (i64, i64), image: ImageId, views: u32) -> Script {
    let call = Call::Grant { owner: "anna".into(), image, viewer: "ben".into(), views };
    script.at(span, call, Some(Outcome::Ok(Reply::Granted { views_left: views })))
}

/// What is found where nodes hold both images with so many views for ben.
fn reports(script: Script, left: u32, other: u32) -> Vec<CheckReport> {
    script.reports_with(left, 0, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            let grants = vec![GrantState { viewer: "ben".into(), left: other, used: 0 }];
            node.images.push(ImageState { image: OTHER, grants, ..node.images[0].clone() });
        }
    })
}

fn says(script: Script, left: u32, other: u32) -> String {
    told(&reports(script, left, other))
}

fn told(reports: &[CheckReport]) -> String {
    match result(reports, HistoryCheck::Linearizable) {
        CheckResult::Pass => "pass".to_owned(),
        CheckResult::Fail { examples, .. } => examples.join("\n"),
        CheckResult::Inconclusive { reason } => reason.clone(),
    }
}

fn two_images() -> Script {
    seals(seals(Script::default(), (0, 10), IMAGE, 5), (0, 10), OTHER, 5)
}

#[test]
fn all_lines_of_a_list_were_so_at_one_moment() {
    // First one is set anew, and then the other, while ben lists them.
    let script = || sets(sets(two_images(), (30, 40), IMAGE, 7), (50, 60), OTHER, 7);
    let listed = |left, other| {
        says(lists(script(), "ben", (20, 70), &[(IMAGE, Some(left)), (OTHER, Some(other))], true), 7, 7)
    };
    for (left, other) in [(5, 5), (7, 5), (7, 7)] {
        assert_eq!(listed(left, other), "pass", "{left} and {other}");
    }
    let found = listed(5, 7);
    assert!(
        found.starts_with("ben lists images (operation 8), but the list was never true as a whole"),
        "{found}"
    );
    // If both are set at the same time, either may come first.
    let script = sets(sets(two_images(), (30, 55), IMAGE, 7), (50, 60), OTHER, 7);
    assert_eq!(
        says(lists(script, "ben", (20, 70), &[(IMAGE, Some(5)), (OTHER, Some(7))], true), 7, 7),
        "pass"
    );
    // What may have been set, may have been so later.
    let unknown = Call::Grant { owner: "anna".into(), image: IMAGE, viewer: "ben".into(), views: 5 };
    let script = script_with_unknown(unknown);
    assert_eq!(
        says(lists(script, "ben", (20, 70), &[(IMAGE, Some(5)), (OTHER, Some(7))], true), 7, 7),
        "pass"
    );
}

fn script_with_unknown(unknown: Call) -> Script {
    let script = sets(sets(two_images(), (30, 40), IMAGE, 7), (50, 60), OTHER, 7);
    script.at((25, 35), unknown, timeout())
}

#[test]
fn a_list_that_lacks_an_image_is_older_than_that_image() {
    let script = || seals(seals(Script::default(), (20, 30), IMAGE, 5), (40, 50), OTHER, 5);
    for user in ["anna", "ben"] {
        let left = (user == "ben").then_some(5);
        let listed = |image| says(lists(script(), user, (10, 60), &[(image, left)], true), 5, 5);
        assert_eq!(listed(IMAGE), "pass", "{user}");
        assert!(listed(OTHER).contains("the list was never true as a whole"), "{user}: {}", listed(OTHER));
    }
}

#[test]
fn an_old_list_was_so_at_one_moment_too() {
    let found = |left, other| {
        let lines = vec![(IMAGE, Some(left)), (OTHER, Some(other))];
        let listing = Listing { lines, whole: true, age_ns: Some(80) };
        let script = sets(sets(two_images(), (30, 40), IMAGE, 7), (50, 60), OTHER, 7);
        let call = Call::DiscoverStale { user: "ben".into() };
        let script = script.at((100, 110), call, Some(Outcome::Ok(Reply::Images(listing))));
        result(&reports(script, 7, 7), HistoryCheck::StaleReads).name()
    };
    assert_eq!([found(5, 5), found(7, 5), found(7, 7), found(5, 7)], ["pass", "pass", "pass", "fail"]);
}

#[test]
fn nobody_is_shown_somebody_elses_image_as_their_own() {
    let found = says(lists(two_images(), "ben", (20, 30), &[(IMAGE, None), (OTHER, Some(5))], false), 5, 5);
    assert!(found.contains("as their own (operation 4); anna has sealed it"), "{found}");
    let own = [(IMAGE, None), (OTHER, None)];
    assert_eq!(says(lists(two_images(), "anna", (20, 30), &own, true), 5, 5), "pass");
    // Nor their own as somebody else's.
    let found = says(lists(two_images(), "anna", (20, 30), &[(IMAGE, Some(5)), (OTHER, None)], true), 5, 5);
    assert!(found.contains("in the list, 5 left"), "{found}");
}

/// Anna has a group with carl in it, and shares the image with it.
fn shared(views: u32) -> Script {
    let (anna, carl, group) = (|| "anna".to_owned(), || "carl".to_owned(), || "hikers".to_owned());
    let script = seals(Script::default().known("carl"), (0, 10), IMAGE, 5);
    let script = script.at((11, 12), Call::CreateGroup { user: anna(), group: group() }, done());
    let script = script.at((13, 14), Call::AskToJoin { user: carl(), group: group() }, done());
    let answer = Call::AnswerJoin { admin: anna(), group: group(), user: carl(), accept: true };
    let share = Call::GrantToGroup { owner: anna(), image: IMAGE, group: group(), views };
    let shared = Some(Outcome::Ok(Reply::Granted { views_left: views }));
    script.at((15, 16), answer, done()).at((17, 18), share, shared)
}

fn only_image(script: Script) -> String {
    told(&script.reports_with(5, 0, |_| {}))
}

#[test]
fn what_a_group_has_views_of_is_in_its_members_lists() {
    let empty = |script: Script| only_image(lists(script, "carl", (30, 40), &[], true));
    let found = empty(shared(2));
    assert!(found.contains("carl is in group hikers, which had views left of image"), "{found}");
    // Where none are left, or may be, or carl may have left, it needs not be there.
    let view = || Call::ViewInGroup { viewer: "carl".into(), image: IMAGE, group: "hikers".into() };
    let leave = || Call::LeaveGroup { user: "carl".into(), group: "hikers".into() };
    assert_eq!(empty(shared(0)), "pass");
    assert_eq!(empty(shared(1).at((20, 21), view(), timeout())), "pass");
    assert_eq!(empty(shared(2).at((20, 21), leave(), timeout())), "pass");
    assert_eq!(empty(shared(2).at((35, 50), leave(), done())), "pass");
    // A list that was cut off may name it further on.
    assert_eq!(only_image(lists(shared(2), "carl", (30, 40), &[], false)), "pass");
}

#[test]
fn what_somebody_was_given_in_person_stays_in_their_list_whatever_a_group_has() {
    let script = || {
        let view = Call::Grant { owner: "anna".into(), image: IMAGE, viewer: "carl".into(), views: 0 };
        shared(0).at((20, 21), view, Some(Outcome::Ok(Reply::Granted { views_left: 0 })))
    };
    let given = |lines: &[(ImageId, Option<u32>)], span| {
        let script = lists(script(), "carl", span, lines, true);
        let reports = script.reports_with(5, 0, |run| {
            for node in &mut run.readback.as_mut().unwrap().nodes {
                node.images[0].grants.push(GrantState { viewer: "carl".into(), left: 0, used: 0 });
            }
        });
        result(&reports, HistoryCheck::Linearizable).clone()
    };
    let CheckResult::Fail { examples, .. } = given(&[], (30, 40)) else { panic!("not found") };
    assert!(examples[0].contains("carl had been given views of image"), "{examples:?}");
    assert_eq!(given(&[(IMAGE, Some(0))], (30, 40)), CheckResult::Pass);
    assert_eq!(given(&[], (20, 40)), CheckResult::Pass);
}

#[test]
fn a_list_that_was_cut_off_has_all_that_comes_before_its_end() {
    let cut = |user: &str, lines: &[(ImageId, Option<u32>)]| {
        says(lists(two_images(), user, (20, 30), lines, false), 5, 5)
    };
    // Their own come first, in order.
    assert!(cut("anna", &[(OTHER, None)]).contains("lists their own images"));
    assert_eq!(cut("anna", &[(IMAGE, None)]), "pass");
    // A stranger's come last: where only one part is shown, nobody can say which it is.
    assert_eq!(cut("ben", &[(OTHER, Some(5))]), "pass");
    let later = ImageId(0xfff);
    let script = || {
        let call = Call::Seal { owner: "carl".into(), grants: vec![("ben".into(), 5)], digest: DIGEST };
        let sealed = Outcome::Ok(Reply::Sealed { image: later, intact: None });
        two_images().known("carl").at((11, 12), call, Some(sealed))
    };
    let lines = [(later, Some(5)), (OTHER, Some(5))];
    let reports = lists(script(), "ben", (20, 30), &lines, false).reports_with(5, 0, |run| {
        for node in &mut run.readback.as_mut().unwrap().nodes {
            let known = node.images[0].clone();
            node.images.push(ImageState { image: OTHER, ..known.clone() });
            node.images.push(ImageState { image: later, owner: "carl".into(), ..known });
        }
    });
    let examples = failure(&reports, HistoryCheck::Linearizable);
    assert_eq!(examples.len(), 1, "{examples:?}");
    assert!(examples[0].contains(&format!("views of image {IMAGE} by ben")), "{examples:?}");
}
