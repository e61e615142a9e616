//! Views that a grant has left, and that a revocation, a block or a restore keeps closed.

use super::{
    backup::ask,
    fixture::{Fixture, group},
    *,
};
use crate::extension::{
    access::Closures,
    album::{EndGrants, Grantee, SetGrants, Share},
    dump::{ExtensionRecord, RestoreExtensions, Restored},
    hold::{HoldViews, OldViews, ReleaseViews, RepeatGrants},
    old_keys::{KeyUse, TRASH_MS},
    recovery::{RecoveryRecords, Undelete},
    rollback::RevokeViews,
};

/// Anna has shared an image with ben, and with a group that he and carl are in.
fn shared_at(version: u16) -> (Fixture, ImageId) {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    fixture.directory.cluster_version = version;
    fixture.create("anna", "family").unwrap();
    fixture.joins("ben", "family", "anna");
    fixture.joins("carl", "family", "anna");
    let image = fixture.image("anna", &[("ben", 9)]);
    fixture.grants_group("anna", image, "family", 9).unwrap();
    (fixture, image)
}

fn opens(fixture: &mut Fixture, image: ImageId) -> [bool; 3] {
    fixture.assert_sound();
    ["anna", "ben", "carl"].map(|user| fixture.does(open(user, image)).is_ok())
}

fn anna() -> Actor {
    Actor::Session(session(&name("anna")))
}

fn share(user: &str, views: u32, image: ImageId) -> SetGrants {
    let shares = vec![Share { grantee: Grantee::User(name(user)), views, images: vec![image] }];
    SetGrants { owner: name("anna"), shares, answer: None }
}

#[test]
fn a_revocation_ends_the_views_through_a_group_until_the_user_gets_a_grant() {
    let (mut fixture, image) = shared_at(6);
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, true]);
    // Carl has no grant of his own, and cannot prevent this.
    fixture.blocks("carl", "anna").unwrap();
    fixture.extends(anna(), share("carl", 0, image)).unwrap();
    fixture.acknowledges("ben", u64::MAX);
    let inbox = fixture.inbox("ben");
    fixture.grants_group("anna", image, "family", 20).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, false]);
    assert_eq!(fixture.inbox("ben"), inbox);
    assert_eq!(fixture.directory.group_images(&name("ben"), &group("family"), None, 10), []);
    assert!(fixture.directory.viewer(&name("ben"), image).is_err(), "he gets no ticket");
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    assert_eq!([opens(&mut fixture, image), opens(&mut fixture, image)], [[true, true, false]; 2]);
}

#[test]
fn taking_a_photo_back_from_everybody_bars_only_those_who_were_barred() {
    for is_operator in [false, true] {
        let (mut fixture, image) = shared_at(6);
        fixture.does(grant("anna", image, "carl", 0)).unwrap();
        let mut all = share("ben", 0, image);
        all.shares.extend(share("carl", 0, image).shares);
        all.shares.push(Share { grantee: Grantee::Group(group("family")), views: 0, images: vec![image] });
        match is_operator {
            true => fixture.extends(Actor::Operator, RevokeViews::of([image].into_iter()).remove(0)),
            false => fixture.extends(anna(), EndGrants(all)),
        }
        .unwrap();
        assert_eq!(opens(&mut fixture, image), [true, false, false]);
        fixture.grants_group("anna", image, "family", 9).unwrap();
        assert_eq!(opens(&mut fixture, image), [true, true, false]);
        fixture.does(grant("anna", image, "ben", 0)).unwrap();
        assert_eq!(opens(&mut fixture, image), [true, false, false]);
    }
}

/// Whether a dump brings the bars back that have no grant.
fn assert_bars_are_dumped(fixture: &Fixture) {
    let mut loaded = Fixture { directory: fixture.directory.clone(), number: 5_000, work: 0 };
    loaded.directory.ended_grants.clear();
    let records = fixture.directory.dump_extensions(None);
    loaded.extends(Actor::Operator, RestoreExtensions { records }).unwrap();
    assert_eq!(loaded.directory.ended_grants, fixture.directory.ended_grants);
}

#[test]
fn a_member_is_revoked_from_a_photo_that_has_no_room_for_a_grant() {
    let others = Vec::from_iter((0..MAX_GRANTS).map(|number| format!("v{number}")));
    let others = Vec::from_iter(others.iter().map(String::as_str));
    let mut fixture = Fixture::of(&[&["anna", "ben", "carl"], &others[..]].concat());
    fixture.directory.cluster_version = 6;
    fixture.create("anna", "family").unwrap();
    fixture.joins("ben", "family", "anna");
    fixture.joins("carl", "family", "anna");
    let image = fixture.image("anna", &Vec::from_iter(others.iter().map(|user| (*user, 1))));
    fixture.grants_group("anna", image, "family", 9).unwrap();
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, true]);
    let closed = ask(&fixture, 1, NOW, Closures { owner: name("anna"), images: vec![image] });
    assert_eq!(closed.revoked, [(image, name("ben"))]);
    assert_bars_are_dumped(&fixture);
}

#[test]
fn a_bar_outlasts_a_deletion_for_as_long_as_that_can_be_undone() {
    let (mut fixture, image) = shared_at(6);
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    let records = RecoveryRecords { keeper: name("anna"), owner: name("anna"), images: vec![image] };
    let (_, record) = ask(&fixture, 1, NOW, records).remove(0);
    let receipt = record.open(&fixture.directory, &ClusterKeys::from_secret([1; 32]), &name("anna")).unwrap();
    fixture.withdraws("anna", image).unwrap();
    assert_bars_are_dumped(&fixture);
    let mut later = fixture.directory.clone();
    later.clock_ms += TRASH_MS + 1;
    later.expire_bars();
    assert!(later.ended_grants.is_empty() && later.deleted_with_bars.is_empty());

    fixture.extends(anna(), Undelete { owner: name("anna"), record, receipt, since_ms: None }).unwrap();
    fixture.grants_group("anna", image, "family", 9).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, true]);
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    assert_eq!(opens(&mut fixture, image), [true; 3]);
}

#[test]
fn a_block_ends_all_views_until_it_is_lifted() {
    let (mut fixture, image) = shared_at(6);
    fixture.blocks("anna", "ben").unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, true]);
    assert_eq!(fixture.list("ben"), []);
    for refused in [grant("anna", image, "ben", 10), record("anna", &[("ben", 1)], 2)] {
        assert!(fixture.does(refused).unwrap_err().to_string().contains("you have blocked ben"));
    }
    fixture.unblocks("anna", "ben").unwrap();
    assert_eq!(opens(&mut fixture, image), [true; 3]);
}

#[test]
fn a_log_of_cluster_version_5_is_applied_as_it_was() {
    let (mut fixture, image) = shared_at(5);
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    assert!(matches!(fixture.does(grant("anna", image, "carl", 0)), Err(Refusal::NoGrant { .. })));
    fixture.blocks("anna", "carl").unwrap();
    assert_eq!(opens(&mut fixture, image), [true; 3]);
    fixture.directory.cluster_version = 6;
    assert_eq!(opens(&mut fixture, image), [true, false, false]);
}

#[test]
fn only_what_the_owner_grants_after_a_restore_opens_while_it_is_held() {
    let (mut fixture, image) = shared_at(6);
    assert_eq!(fixture.extends(anna(), HoldViews), Err(Refusal::OperatorsOnly));
    fixture.extends(Actor::Operator, HoldViews).unwrap();
    fixture.extends(anna(), RepeatGrants(share("ben", 5, image))).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, false, false]);
    let newer = fixture.image("anna", &[("carl", 1)]);
    assert_eq!(opens(&mut fixture, newer), [true, false, true]);
    fixture.does(grant("anna", image, "ben", 2)).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, true, false]);
    fixture.extends(anna(), ReleaseViews { owner: name("anna"), session: None }).unwrap();
    assert_eq!(opens(&mut fixture, image), [true; 3]);
}

#[test]
fn an_unfinished_load_holds_only_what_it_has_brought_until_the_owner_decides() {
    let mark = |fixture: &mut Fixture, taken_ms, at_ms| {
        let records = vec![ExtensionRecord::Restored(Restored { taken_ms, at_ms })];
        fixture.extends(Actor::Operator, RestoreExtensions { records }).unwrap();
    };
    let upgraded = |dump_is_older: bool| {
        let (mut fixture, image) = shared_at(5);
        let taken_ms = RequestId(image.0).unix_ms() - u64::from(dump_is_older);
        mark(&mut fixture, taken_ms, 0);
        fixture.directory.apply(command(1, RaiseClusterVersion { to: 6 }.into())).unwrap();
        (fixture, image, taken_ms)
    };
    let (mut fixture, image, _) = upgraded(true);
    assert_eq!(opens(&mut fixture, image), [true; 3]);

    let (mut fixture, image, _) = upgraded(false);
    assert_eq!(opens(&mut fixture, image), [true, false, false]);
    let newer = fixture.image("anna", &[("carl", 1)]);
    assert_eq!(opens(&mut fixture, newer), [true, false, true]);
    fixture.does(grant("anna", image, "ben", 2)).unwrap();
    assert_eq!(opens(&mut fixture, image), [true, true, false]);
    fixture.extends(anna(), ReleaseViews { owner: name("anna"), session: None }).unwrap();
    assert_eq!(opens(&mut fixture, image), [true; 3]);

    let (mut fixture, image, taken_ms) = upgraded(false);
    mark(&mut fixture, taken_ms, NOW + 1_000);
    assert_eq!(opens(&mut fixture, image), [true; 3]);
}

#[test]
fn a_recovery_holds_the_views_of_any_cluster_version_unless_they_are_kept() {
    for (version, views, is_open) in [
        (1, OldViews::Hold, false),
        (1, OldViews::Keep, true),
        (5, OldViews::Hold, false),
        (5, OldViews::Keep, true),
    ] {
        let (mut fixture, image) = shared_at(version);
        for entry in fixture.directory.rollback_entries(NOW + 1_000, views).unwrap() {
            fixture.directory.apply(entry).unwrap();
        }
        assert_eq!(fixture.directory.cluster_version(), if is_open { 5 } else { 6 });
        fixture.does(log_in("ben")).unwrap();
        assert_eq!(fixture.does(open("ben", image)).is_ok(), is_open, "{version} {views:?}");
    }
}

#[test]
fn a_key_is_needed_while_a_photo_that_was_deleted_under_it_can_return() {
    let needs = |fixture: &Fixture, now_ms| {
        let needs = ask(fixture, 1, now_ms, KeyUse { number: 1 });
        (needs.images, needs.trash_until_ms.is_some())
    };
    let (mut fixture, image) = shared_at(6);
    assert_eq!(needs(&fixture, NOW), (1, false));
    fixture.withdraws("anna", image).unwrap();
    assert_eq!(
        [needs(&fixture, NOW + TRASH_MS), needs(&fixture, NOW + TRASH_MS + 1_000)],
        [(0, true), (0, false)]
    );
    // An earlier version has not recorded its deletions.
    let (mut fixture, _) = shared_at(5);
    fixture.directory.apply(command(1, RaiseClusterVersion { to: 6 }.into())).unwrap();
    assert_eq!(needs(&fixture, NOW), (1, true));
}
