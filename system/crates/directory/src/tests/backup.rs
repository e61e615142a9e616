//! Invariant 20: a dump has all durable state.

use super::{
    dump::dumped,
    fixture::Fixture,
    quotas::{steps, take_step},
    sections::{everything, exported},
    *,
};
use crate::extension::second_copies::{BackedUp, InBackup, KeptOwners, RecordBackup, StopKeeping};
use crate::extension::{
    dump::{ExtensionRecord, RestoreExtensions, Restored},
    receipt::{Receipts, Reregister},
    recovery::{RecoveryRecords, Undelete},
    rollback::{Checkpoint, NextCheckpoint, RecordRollback},
};

/// The sections of a snapshot that a restore does not bring back: sessions, whose they are, gaps, the last backup, holds, the times of deletions, and the deduplication cache. Any
/// other section must survive, and `everything` must have an example of each, so new state fails here until it is dumped.
const TRANSIENT: [u8; 10] = [4, 5, 13, 27, 29, 30, 31, 32, 33, 34];

fn extensions(directory: &Directory) -> Vec<ExtensionRecord> {
    let mut records = Vec::new();
    // One record a page, so that each serves as a cursor.
    while let Some(next) = directory.dump_extensions(records.last().cloned()).into_iter().next() {
        assert!(!records.contains(&next), "{next:?} comes twice");
        records.push(next);
    }
    records
}

/// Dumps a directory as JSON, and loads that twice into an empty one.
fn restored(directory: &Directory) -> Fixture {
    let json = serde_json::to_string(&(dumped(directory), extensions(directory))).unwrap();
    let mut fixture = Fixture::of(&[]);
    fixture.directory.cluster_version = directory.cluster_version;
    for _ in 0..2 {
        let (records, extensions) = serde_json::from_str(&json).unwrap();
        fixture.does(Restore { records }.into()).unwrap();
        fixture.extends(Actor::Operator, RestoreExtensions { records: extensions }).unwrap();
    }
    fixture.assert_sound();
    fixture
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn all_durable_state_survives_a_dump(steps in steps()) {
        let mut fixture = Fixture { directory: everything(), number: 2_000, work: 0 };
        let mut images: Vec<ImageId> = fixture.directory.images.keys().copied().collect();
        for step in steps {
            let _ = take_step(&mut fixture, &mut images, step);
        }
        let mut before = fixture.directory;
        while before.is_clearing_away() {
            before.clear_away();
        }
        let after = Directory { clock_ms: before.clock_ms, ..restored(&before).directory };
        let durable = |directory: &Directory| -> BTreeMap<u8, Vec<u8>> {
            exported(directory).into_iter().filter(|(section, _)| !TRANSIENT.contains(section)).collect()
        };
        let mut after = durable(&after);
        for (section, records) in durable(&before) {
            prop_assert_eq!(after.remove(&section), Some(records), "section {} of the snapshot", section);
        }
        prop_assert!(after.is_empty(), "a restore adds {:?}", after.keys());
    }
}

#[test]
fn only_the_owner_gets_a_receipt_and_it_only_works_after_a_restore() {
    let mut live = Fixture::of(&["anna", "ben"]);
    live.directory.cluster_version = 3;
    let mut old = restored(&live.directory);
    let image = live.image("anna", &[("ben", 2)]);
    let context = question::Context { applied: 0, now_ms: NOW, keys: ClusterKeys::from_secret([1; 32]) };
    let receipts = |user| {
        let question = Receipts { owner: name(user), images: vec![image] };
        question::Question::answer(question, &live.directory, &context).unwrap()
    };
    assert_eq!(receipts("ben"), []);
    let again = Reregister { owner: name("anna"), receipt: receipts("anna").remove(0) };

    old.does(log_in("anna")).unwrap();
    let anna = Actor::Session(session(&name("anna")));
    assert_eq!(old.extends(anna, again.clone()), Err(Refusal::UnknownImage { image }));
    let mark = RestoreExtensions {
        records: vec![ExtensionRecord::Restored(Restored { at_ms: NOW, taken_ms: NOW })],
    };
    assert_eq!(old.extends(anna, mark.clone()), Err(Refusal::OperatorsOnly));
    old.extends(Actor::Operator, mark).unwrap();
    old.extends(anna, again).unwrap();
    let private = Image { grants: Grants::default(), ..(*live.directory.images[&image]).clone() };
    assert_eq!(*old.directory.images[&image], private);
    old.assert_sound();
}

pub(super) fn ask<Q: question::Question>(
    fixture: &Fixture,
    secret: u8,
    now_ms: u64,
    question: Q,
) -> Q::Reply {
    let context = question::Context { applied: 0, now_ms, keys: ClusterKeys::from_secret([secret; 32]) };
    question.answer(&fixture.directory, &context).unwrap()
}

#[test]
fn only_keepers_and_the_owner_get_a_recovery_record_and_it_brings_back_a_private_image() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[("ben", 2)]);
    fixture.titles("anna", image, "lake").unwrap();
    fixture.does(SetKeepers { user: name("anna"), keepers: vec![name("carl")] }.into()).unwrap();
    let records = |keeper| {
        ask(
            &fixture,
            1,
            NOW,
            RecoveryRecords { keeper: name(keeper), owner: name("anna"), images: vec![image] },
        )
    };
    assert_eq!((records("ben").len(), records("anna").len()), (0, 1));
    let (_, record) = records("carl").remove(0);
    let stored = codec::encode(&record).unwrap();
    assert!(!stored.windows(4).any(|part| part == b"lake"));
    assert_eq!(blake3::hash(&stored).to_hex()[..16], *"c93e8c7973a43c5d", "keepers store these bytes");
    let (directory, mut namesake) = (fixture.directory.clone(), fixture.directory.clone());
    namesake.users[&name("anna")].registered_ms += 1;
    assert_eq!(record.open(&namesake, &ClusterKeys::from_secret([1; 32]), &name("anna")), None);
    let open = |secret, user| record.open(&directory, &ClusterKeys::from_secret([secret; 32]), &name(user));
    assert_eq!([open(1, "carl"), open(2, "anna")], [None, None]);

    let before = (*fixture.directory.images[&image]).clone();
    fixture.withdraws("anna", image).unwrap();
    let undelete =
        Undelete { owner: name("anna"), receipt: open(1, "anna").unwrap(), record, since_ms: None };
    let by = |user| Actor::Session(session(&name(user)));
    assert!(matches!(fixture.extends(by("carl"), undelete.clone()), Err(Refusal::NotYou { .. })));
    fixture.extends(by("anna"), undelete).unwrap();
    assert_eq!(
        *fixture.directory.images[&image],
        Image { grants: Grants::default(), revision: fixture.directory.clock_ms, ..before }
    );
    fixture.assert_sound();
}

#[test]
fn only_a_checkpoint_of_a_lost_history_proves_a_rollback_and_only_once() {
    let mut live = Fixture::of(&["anna"]);
    (live.directory.cluster_version, live.directory.clock_ms) = (4, NOW);
    let next = |fixture: &Fixture, secret, last: Option<Checkpoint>| {
        ask(fixture, secret, NOW + 9_000, NextCheckpoint { last })
    };
    let shared = next(&live, 1, None);
    let mut copy = Fixture { directory: live.directory.clone(), number: 2_000, work: 0 };
    live.directory.advance_clock(NOW + 2_000);
    let [lost, forged] = [1, 2].map(|secret| next(&live, secret, None));
    let replaces = |now_ms| shared.unwrap().replaces(&lost.unwrap(), now_ms);
    assert!(
        !replaces(NOW + 9_000) && replaces(NOW - 3_600_000),
        "only one from the future gives way to an older one"
    );
    // Before and after the copy has had commands of its own.
    for clock_ms in [NOW, NOW + 5_000, NOW + 8_000] {
        copy.directory.advance_clock(clock_ms);
        assert_eq!([shared, lost, forged].map(|last| next(&copy, 1, last).is_none()), [false, true, false]);
        assert!(next(&live, 1, lost).is_some());
    }
    for sessions_left in [0, 1] {
        copy.extends(Actor::Unauthenticated, RecordRollback { proof: lost.unwrap() }).unwrap();
        assert_eq!(copy.directory.sessions.len(), sessions_left);
        assert_eq!(
            Vec::from_iter(&copy.directory.restores),
            [&Restored { taken_ms: NOW, at_ms: NOW + 5_000 }]
        );
        assert!(next(&copy, 1, lost).is_some());
        let _ = copy.does(log_in("anna"));
    }
}

#[test]
fn a_long_gap_outlasts_many_short_ones() {
    let mut directory = Directory { cluster_version: 4, clock_ms: NOW, ..Directory::default() };
    let long = Restored { taken_ms: NOW, at_ms: NOW + 3_600_000 };
    (0..2_000).for_each(|second| directory.advance_clock(long.at_ms + 1_000 * second));
    assert!(directory.gaps.contains(&long) && directory.gaps.len() == 1_024);
}

#[test]
fn a_keeper_takes_only_himself_out_of_the_lists_of_owners() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    fixture.directory.cluster_version = 5;
    fixture.does(SetKeepers { user: name("anna"), keepers: vec![name("ben"), name("carl")] }.into()).unwrap();
    assert_eq!(ask(&fixture, 1, NOW, KeptOwners { keeper: name("ben") }), [name("anna")]);
    let stop = StopKeeping { keeper: name("ben"), owners: vec![name("anna"), name("carl"), name("nobody")] };
    assert!(fixture.extends(Actor::Session(session(&name("carl"))), stop.clone()).is_err());
    fixture.extends(Actor::Session(session(&name("ben"))), stop).unwrap();
    assert_eq!(fixture.directory.keepers(&name("anna")), [name("carl")]);
    fixture.assert_sound();
}

#[test]
fn an_account_is_in_a_backup_that_is_no_older_than_it_and_has_the_key_in_use() {
    let mut fixture = Fixture::of(&["anna"]);
    fixture.directory.cluster_version = 5;
    fixture.directory.wrapping_key = 2;
    let registered_ms = fixture.directory.users[&name("anna")].registered_ms;
    let is_in_backup = |fixture: &Fixture| ask(fixture, 1, NOW, InBackup { user: name("anna") });
    assert!(!is_in_backup(&fixture));
    for (registered_ms, wrapping_key, expected) in
        [(registered_ms - 1, 2, false), (registered_ms, 1, false), (registered_ms, 2, true)]
    {
        let record = RecordBackup(BackedUp { registered_ms, wrapping_key });
        assert_eq!(
            fixture.extends(Actor::Session(session(&name("anna"))), record.clone()),
            Err(Refusal::OperatorsOnly)
        );
        fixture.extends(Actor::Operator, record).unwrap();
        assert_eq!(is_in_backup(&fixture), expected);
    }
}
