//! Checks that importing an exported directory gives the same directory.

use std::sync::Arc;

use serde::Serialize;

use super::{
    fixture::{Fixture, group},
    *,
};
use crate::extension::dump::{ExtensionRecord, RestoreExtensions, Restored};
use crate::extension::hold::HoldViews;
use crate::extension::second_copies::{BackedUp, RecordBackup};

/// Collects the records of each section.
#[derive(Default)]
struct Kept(Vec<(u8, Vec<Vec<u8>>)>);

impl Export for Kept {
    type Error = codec::CodecError;

    fn record<T: Serialize>(&mut self, section: u8, record: &T) -> Result<(), codec::CodecError> {
        if self.0.last().is_none_or(|(last, _)| *last != section) {
            self.0.push((section, Vec::new()));
        }
        self.0.last_mut().unwrap().1.push(codec::encode(record)?);
        Ok(())
    }
}

fn kept(directory: &Directory) -> Kept {
    let mut kept = Kept::default();
    directory.export(&mut kept).unwrap();
    kept
}

/// The bytes of each section.
pub(super) fn exported(directory: &Directory) -> Vec<(u8, Vec<u8>)> {
    kept(directory).0.into_iter().map(|(section, records)| (section, records.concat())).collect()
}

/// Copies a directory by exporting its records, and importing `at_a_time` of them at once.
fn copy_by(directory: &Directory, at_a_time: usize) -> Directory {
    let mut import = Import::default();
    for (section, records) in kept(directory).0 {
        records.chunks(at_a_time).for_each(|some| import.take(section, &some.concat()).unwrap());
    }
    import.finish()
}

pub(super) fn copy(directory: &Directory) -> Directory {
    copy_by(directory, usize::MAX)
}

/// The sections that each cluster version writes. Those of a released version never change.
const SECTIONS: [&[u8]; CLUSTER_VERSIONS.newest as usize] = [
    &[1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18],
    &[1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19],
    &[1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 26, 27, 28],
    &[1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 26, 27, 28, 29],
    &[1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 26, 27, 28, 29, 30],
    &[
        1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 26, 27, 28, 29, 30,
        31, 32, 33, 34,
    ],
];

fn raise(directory: &mut Directory, actor: Actor, to: u16) -> Applied {
    let (request, action) = (RequestId::new(NOW, 1 << 70), RaiseClusterVersion { to }.into());
    directory.apply(Command { request, at_ms: NOW, actor, action })
}

pub(super) fn everything() -> Directory {
    everything_at(CLUSTER_VERSIONS.newest)
}

/// A directory with records in every section that a cluster version has.
fn everything_at(version: u16) -> Directory {
    let mut fixture = Fixture::of(&["anna", "ben", "carl", "dora"]);
    raise(&mut fixture.directory, Actor::Node, version).unwrap();
    let image = fixture.image("anna", &[("ben", 2)]);
    fixture.does(open("ben", image)).unwrap();
    fixture.create("anna", "choir").unwrap();
    fixture.asks("carl", "choir").unwrap();
    let (user, note) = (name("carl"), "please".to_owned());
    fixture.does(Action::AskForViews(AskForViews { user, image, views: 3, note })).unwrap();
    fixture.does(Action::Block(Block { user: name("ben"), blocked: name("carl") })).unwrap();
    fixture.does(Action::SetQuotas(SetQuotas { set: vec![(Quota::ALL[0], 70)], founding: false })).unwrap();
    let mode = Some(RegistrationMode::Invited);
    fixture.does(SetRegistration { mode, ..SetRegistration::default() }.into()).unwrap();
    let invitation = veil_crypto::identity::InvitationToken::from_bytes([1; 16]).id();
    fixture.does(Invite { user: name("anna"), invitation, valid_s: None }.into()).unwrap();
    fixture.does(SetKeepers { user: name("anna"), keepers: vec![name("ben")] }.into()).unwrap();
    fixture.does(SetKeeperGroups { user: name("anna"), groups: vec![group("choir")] }.into()).unwrap();
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    fixture.titles("anna", image, "Trip › lake").unwrap();
    if version >= 3 {
        devices::add_examples(&mut fixture);
        let records = vec![ExtensionRecord::Restored(Restored { at_ms: NOW, taken_ms: NOW - 1 })];
        fixture.extends(Actor::Operator, RestoreExtensions { records }).unwrap();
    }
    if version >= 5 {
        fixture
            .extends(Actor::Operator, RecordBackup(BackedUp { registered_ms: NOW, wrapping_key: 1 }))
            .unwrap();
    }
    if version >= 6 {
        let deleted = fixture.image("dora", &[("anna", 1)]);
        fixture.does(grant("dora", deleted, "anna", 0)).unwrap();
        fixture.withdraws("dora", deleted).unwrap();
        fixture.does(grant("anna", image, "dora", 1)).unwrap();
        fixture.extends(Actor::Operator, HoldViews).unwrap();
        fixture.does(grant("anna", image, "dora", 2)).unwrap();
    }
    fixture.directory.clock_ms = NOW - 5_000;
    fixture.directory.advance_clock(NOW);
    let mut forgotten = Forgotten::default();
    forgotten.add(NOW - 2 * REQUEST_WINDOW_MS);
    fixture.directory.answers.set_forgotten(forgotten);
    fixture.directory
}

#[test]
fn every_section_of_a_cluster_version_is_exported_in_order_and_comes_back() {
    for (version, expected) in (1..).zip(SECTIONS) {
        let directory = everything_at(version);
        let sections: Vec<u8> = exported(&directory).into_iter().map(|(section, _)| section).collect();
        assert_eq!(sections, expected, "cluster version {version}");
        for at_a_time in [1, 2, 3, usize::MAX] {
            let copy = copy_by(&directory, at_a_time);
            assert_eq!(copy, directory, "{at_a_time} at a time");
            assert_eq!(copy.hash().unwrap(), directory.hash().unwrap());
        }
    }
    // A section that is in no list has no example either.
    let next = SECTIONS.concat().into_iter().max().unwrap() + 1;
    assert!(matches!(Import::default().take(next, &[]), Err(ImportError::UnknownSection(_))));
}

#[test]
fn only_nodes_raise_the_cluster_version_and_it_never_falls() {
    let mut directory = Directory::default();
    assert_eq!(raise(&mut directory, Actor::Operator, 2), Err(Refusal::NodesOnly));
    assert_eq!(directory.cluster_version(), 1);
    for to in [2, 1] {
        assert_eq!(raise(&mut directory, Actor::Node, to), Ok(Effect::Done));
        assert_eq!(directory.cluster_version(), 2);
    }
}

#[test]
fn a_later_cluster_version_is_refused_by_its_number() {
    let later = CLUSTER_VERSIONS.newest + 1;
    let refused = Import::default().take(19, &codec::encode(&later).unwrap());
    assert!(matches!(refused, Err(ImportError::Newer(NewerCluster(found))) if found == later), "{refused:?}");
    assert_eq!(Action::from(RaiseClusterVersion { to: later }).check_supported(), Err(NewerCluster(later)));
}

#[test]
fn images_of_an_earlier_version_come_in_without_a_body() {
    let mut directory = everything();
    let without = |image: &Image| Image { body: None, ..image.clone() };
    directory.images = directory.images.iter().map(|(id, image)| (*id, Arc::new(without(image)))).collect();
    let mut import = Import::default();
    let mut sections = exported(&directory);
    let at = sections.iter().position(|(section, _)| *section == 14).unwrap();
    let (_, images) = sections.remove(at);
    // New fields are at the end of a record, and empty here.
    let record = codec::encode(directory.images.iter().next().unwrap().1.as_ref()).unwrap();
    assert_eq!((record.last(), directory.images.len()), (Some(&0), 1));
    sections.push((3, images[..images.len() - 1].to_vec()));
    sections.sort();
    for (section, bytes) in sections {
        import.take(section, &bytes).unwrap();
    }
    assert_eq!(import.finish(), directory);
}

#[test]
fn sections_out_of_order_unknown_ones_and_cut_records_are_refused() {
    let sections = exported(&everything());
    let mut import = Import::default();
    import.take(sections[2].0, &sections[2].1).unwrap();
    let earlier = import.take(sections[1].0, &sections[1].1);
    assert!(matches!(earlier, Err(ImportError::OutOfOrder { section: 2, after: 4 })), "{earlier:?}");
    let unknown = import.take(200, &[]);
    assert!(matches!(unknown, Err(ImportError::UnknownSection(200))), "{unknown:?}");
    // Nothing is left of a single byte.
    for (section, bytes) in sections.iter().filter(|(_, bytes)| bytes.len() > 1) {
        let cut = Import::default().take(*section, &bytes[..bytes.len() - 1]);
        assert!(matches!(cut, Err(ImportError::Malformed { .. })), "section {section}: {cut:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn any_directory_comes_back_with_the_same_hash(
        steps in prop::collection::vec((0u8..6, 0u32..6, 0u32..6, 0u32..4), 1..120),
        at_a_time in 1usize..40,
    ) {
        let users = ["anna", "ben", "carl", "dora", "emil", "fay"];
        let mut fixture = Fixture::of(&users);
        let mut images = Vec::new();
        for (what, one, other, count) in steps {
            let (one, other) = (users[one as usize], users[other as usize]);
            let group = format!("group-{count}");
            let image = images.get(count as usize).copied();
            // Some of these are refused, and the refusals are remembered.
            let answer = match (what, image) {
                (0, _) | (_, None) => fixture.does(record(one, &[(other, count)], 1)),
                (1, Some(image)) => fixture.does(open(one, image)),
                (2, Some(image)) => fixture.does(grant(one, image, other, count)),
                (3, Some(_)) => fixture.create(one, &group),
                (4, Some(_)) => fixture.asks(one, &group),
                (_, Some(image)) => {
                    let (user, note) = (name(one), String::new());
                    fixture.does(Action::AskForViews(AskForViews { user, image, views: count, note }))
                }
            };
            if let Ok(Effect::Recorded { .. }) = answer {
                images.insert(0, ImageId(fixture.last().0));
            }
        }
        let directory = fixture.directory;
        let copy = copy_by(&directory, at_a_time);
        prop_assert_eq!(copy.hash().unwrap(), directory.hash().unwrap());
        prop_assert_eq!(copy, directory);
    }
}
