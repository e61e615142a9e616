//! Checks that commands from earlier versions still have the same effect, so that a node that replays them reaches the
//! same state as one whose snapshot covers them.

use super::{
    fixture::{Fixture, group},
    *,
};

/// Anna's group `choir` with Ben and Carl, and her image, of which Ben has two views.
fn choir() -> (Fixture, ImageId) {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[("ben", 2)]);
    fixture.create("anna", "choir").unwrap();
    fixture.joins("ben", "choir", "anna");
    fixture.joins("carl", "choir", "anna");
    for user in ["anna", "ben", "carl"] {
        fixture.acknowledges(user, u64::MAX);
    }
    (fixture, image)
}

fn granted_earlier(image: ImageId, viewer: &str, views: u32) -> Action {
    SetGrantEarlier(SetGrant { owner: name("anna"), image, viewer: name(viewer), views }).into()
}

fn granted_to_group_earlier(image: ImageId, views: u32) -> Action {
    SetGroupGrantEarlier(SetGroupGrant { owner: name("anna"), image, group: group("choir"), views }).into()
}

#[test]
fn the_end_of_an_earlier_versions_log_does_what_it_did_then() {
    let (mut fixture, image) = choir();
    let snapshot = sections::copy(&fixture.directory);
    let tail = [
        granted_earlier(image, "ben", 2),
        granted_earlier(image, "anna", 1),
        granted_earlier(image, "carl", 0),
        granted_to_group_earlier(image, 3),
        granted_to_group_earlier(image, 0),
        granted_to_group_earlier(image, 0),
    ];
    let granted = |views_left| Notice::Granted { image, owner: name("anna"), views_left };
    let mut replayed = Fixture { directory: snapshot, number: fixture.number, work: 0 };
    for (revision, action) in tail.into_iter().enumerate() {
        let views_left = match &action {
            Action::SetGrantEarlier(SetGrantEarlier(set)) => set.views,
            Action::SetGroupGrantEarlier(SetGroupGrantEarlier(set)) => set.views,
            _ => unreachable!(),
        };
        let answer = Ok(Effect::Granted { views_left, revision: revision as u64 + 1 });
        assert_eq!(fixture.does(action.clone()), answer);
        assert_eq!(replayed.does(action), answer);
    }
    for fixture in [&fixture, &replayed] {
        // Users were notified of the same number, and of 0 views if they had none. Nobody was notified of a group's
        // views.
        assert_eq!(fixture.inbox("ben"), [granted(2)]);
        assert_eq!(fixture.inbox("carl"), [granted(0)]);
        assert_eq!(fixture.inbox("anna"), []);
        fixture.assert_sound();
    }
    assert_eq!(replayed.directory.hash().unwrap(), fixture.directory.hash().unwrap());
}

#[test]
fn revoking_what_a_user_never_had_is_replayed_as_a_grant_of_no_views() {
    let (mut fixture, image) = choir();
    let set = SetGrant { owner: name("anna"), image, viewer: name("carl"), views: 0 };
    let answer = fixture.does(SetGrantAlwaysRecorded(set).into());
    assert_eq!(answer, Ok(Effect::Granted { views_left: 0, revision: 1 }));
    assert_eq!(fixture.directory.image(image).unwrap().grants[&name("carl")], Grant::default());
    assert_eq!(fixture.inbox("carl"), []);
    fixture.assert_sound();
}

#[test]
fn a_grant_that_an_earlier_version_has_put_into_the_log_is_the_same_request_asked_again() {
    let (mut fixture, image) = choir();
    let to_ben = SetGrant { owner: name("anna"), image, viewer: name("ben"), views: 4 };
    let to_group = SetGroupGrant { owner: name("anna"), image, group: group("choir"), views: 3 };
    for (earlier, again) in [
        (granted_earlier(image, "ben", 5), grant("anna", image, "ben", 5)),
        (SetGrantAlwaysRecorded(to_ben.clone()).into(), to_ben.into()),
        (SetGroupGrantEarlier(to_group.clone()).into(), to_group.into()),
    ] {
        let answer = fixture.does(earlier);
        assert!(answer.is_ok(), "{answer:?}");
        let before = fixture.directory.clone();
        assert_eq!(fixture.directory.apply(command(fixture.number, again)), answer);
        assert_eq!(fixture.directory, before);
    }
}

#[test]
fn who_has_left_a_group_takes_back_as_known_as_they_gave() {
    let (mut fixture, image) = choir();
    fixture.grants_group("anna", image, "choir", 3).unwrap();
    fixture.leaves("anna", "choir").unwrap();
    fixture.grants_group("anna", image, "choir", 0).unwrap();
    let page = fixture.directory.inbox(&name("carl"), None, 10);
    let [(_, Posted { notice, known, .. })] = &page.notices[..] else { panic!("{page:?}") };
    let owner = name("anna");
    assert_eq!(*notice, Notice::GrantedToGroup { image, owner, group: group("choir"), views_left: 0 });
    assert!(known);
}
