//! Invariant 20: a dump has all durable state.

use super::{
    dump::dumped,
    fixture::Fixture,
    quotas::{steps, take_step},
    sections::{everything, exported},
    *,
};
use crate::extension::{
    dump::{ExtensionRecord, RestoreExtensions, Restored},
    receipt::{Receipts, Reregister},
};

/// The sections of a snapshot that a restore does not bring back: sessions, whose they are, and the deduplication cache. Any
/// other section must survive, and `everything` must have an example of each, so new state fails here until it is dumped.
const TRANSIENT: [u8; 4] = [4, 5, 13, 27];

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
