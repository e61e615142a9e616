//! Albums, atomic changes, and what former viewers learn.

use super::{
    fixture::{Fixture, group},
    *,
};
use crate::extension::{
    ExtensionCommand,
    album::{
        AlbumId, Ending, Grantee, MAX_GRANTS_AT_ONCE, MovePhotos, RenameAlbum, SetGrants, Share, WHOLE_ALBUM,
    },
};

/// Anna's album "Trip", sealed at a cluster version that is then raised. Ben has a view of each photo.
fn trip(version: u16) -> (Fixture, [ImageId; 3]) {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    fixture.directory.cluster_version = version;
    let images = ["Trip › a", "Trip › b", "Trip › c"].map(|title| fixture.seals(title));
    fixture.directory.cluster_version = 3;
    (fixture, images)
}

fn share(viewer: &str, views: u32, images: &[ImageId]) -> Share {
    Share { grantee: Grantee::User(name(viewer)), views, images: images.to_vec() }
}

fn grants(shares: Vec<Share>) -> SetGrants {
    SetGrants { owner: name("anna"), shares, answer: None }
}

impl Fixture {
    fn seals(&mut self, title: &str) -> ImageId {
        let record = RecordImage { title: title.to_owned(), ..new_image("anna", &[("ben", 1)], 1) };
        self.does(Action::RecordImage(record)).unwrap();
        ImageId(self.last().0)
    }

    fn by(&mut self, user: &str, command: impl Into<ExtensionCommand>) -> Applied {
        let answer = self.extends(Actor::Session(session(&name(user))), command);
        self.assert_sound();
        answer
    }

    fn album(&self, album: &str) -> Option<AlbumId> {
        self.directory.album_id(&name("anna"), album)
    }

    fn renames(&mut self, album: AlbumId, to: &str) -> Applied {
        self.by("anna", RenameAlbum { owner: name("anna"), album, name: to.to_owned() })
    }

    fn moves(&mut self, images: &[ImageId], to: &str) -> Applied {
        self.by(
            "anna",
            MovePhotos { owner: name("anna"), images: images.to_vec(), album: Some(to.to_owned()) },
        )
    }

    /// The titles in a user's list, which must be those in the details and the inbox.
    fn titles_of(&self, user: &str) -> Vec<String> {
        let user = name(user);
        let inbox = self.directory.inbox(&user, None, PAGE_LIMIT).titles;
        let lines = self.directory.list(&user, None, PAGE_LIMIT).lines;
        for line in &lines {
            assert_eq!(self.directory.details(&user, line.image).unwrap().title, line.title);
            assert!(inbox.get(&line.image).is_none_or(|title| *title == line.title));
        }
        lines.into_iter().map(|line| line.title).collect()
    }

    fn asks_for_album(&mut self, image: ImageId) {
        self.does(AskForViews { user: name("ben"), image, views: 2, note: WHOLE_ALBUM.to_owned() }.into())
            .unwrap();
    }

    fn requested(&self) -> Vec<ImageId> {
        self.directory
            .requests(&name("anna"), None, PAGE_LIMIT)
            .into_iter()
            .map(|(image, ..)| image)
            .collect()
    }
}

#[test]
fn an_album_keeps_its_id_under_any_name_and_without_any_of_its_first_photos() {
    for version in [2, 3] {
        let (mut fixture, images) = trip(version);
        let id = fixture.album("Trip").unwrap();
        assert!(
            fixture.by("ben", RenameAlbum { owner: name("ben"), album: id, name: "x".to_owned() }).is_err()
        );
        fixture.renames(id, "Alps").unwrap();
        let later = fixture.seals("Alps › d");
        for image in images {
            fixture.withdraws("anna", image).unwrap();
        }
        fixture.seals("Trip › e");
        assert_eq!(fixture.album("Alps"), Some(id));
        assert_ne!(fixture.album("Trip"), Some(id));
        for bad in ["Trip", "", "a › b"] {
            assert!(fixture.renames(id, bad).is_err(), "{bad}");
        }
        fixture.withdraws("anna", later).unwrap();
        assert!(fixture.renames(id, "Gone").is_err());
        assert_eq!(fixture.directory.albums.len(), 1);
    }
}

#[test]
fn a_former_viewer_learns_no_new_title() {
    let (mut fixture, [a, b, c]) = trip(3);
    fixture.create("anna", "family").unwrap();
    fixture.joins("carl", "family", "anna");
    for views in [1, 0] {
        fixture.grants_group("anna", a, "family", views).unwrap();
    }
    fixture.does(grant("anna", a, "ben", 0)).unwrap();
    fixture.does(open("ben", b)).unwrap();
    let endings = [a, b, c].map(|image| fixture.directory.grant_states(&name("ben"), image)[0].ending);
    assert_eq!(endings, [Some(Ending::Revoked), Some(Ending::UsedUp), None]);
    assert_eq!(fixture.directory.grant_states(&name("carl"), b), []);

    fixture.titles("anna", a, "Trip › secret").unwrap();
    fixture.moves(&[a], "Private").unwrap();
    assert_eq!(fixture.directory.details(&name("carl"), a).unwrap().title, "Trip › a");
    let id = fixture.album("Trip").unwrap();
    fixture.renames(id, "Alps").unwrap();
    fixture.does(open("ben", c)).unwrap();
    fixture.renames(id, "Without Ben").unwrap();
    assert_eq!(fixture.titles_of("ben"), ["Trip › a", "Alps › b", "Alps › c"]);
    fixture.does(grant("anna", a, "ben", 1)).unwrap();
    assert_eq!(fixture.titles_of("ben")[0], "Private › secret");

    for user in ["carl", "anna"] {
        fixture.leaves(user, "family").unwrap();
    }
    for image in [a, b, c] {
        fixture.withdraws("anna", image).unwrap();
        fixture.assert_sound();
    }
    assert!(fixture.directory.ended_grants.is_empty() && fixture.directory.first_names.is_empty());
}

#[test]
fn a_request_stays_with_its_album_and_never_reaches_a_photo_that_was_not_shared() {
    let (mut fixture, [a, b, c]) = trip(3);
    let private = fixture.image("anna", &[]);
    fixture.moves(&[private], "Trip").unwrap();
    fixture.does(open("ben", a)).unwrap();
    fixture.asks_for_album(a);
    fixture.moves(&[a], "Other").unwrap();
    assert_eq!(fixture.requested(), [b]);
    // He still sees the photo in "Trip".
    fixture.asks_for_album(a);
    assert_eq!(fixture.requested(), [b]);
    fixture.withdraws("anna", b).unwrap();
    fixture.renames(fixture.album("Trip").unwrap(), "Alps").unwrap();
    assert_eq!(fixture.requested(), [c]);
    fixture.withdraws("anna", c).unwrap();
    assert_eq!(fixture.requested(), []);
}

#[test]
fn a_refused_change_reaches_no_photo() {
    let (mut fixture, images) = trip(3);
    let foreign = fixture.image("carl", &[("ben", 1)]);
    let long = fixture.seals(&"x".repeat(MAX_TITLE_LEN));
    fixture.create("carl", "club").unwrap();
    fixture.sets(Quota::ImagesToStranger, 2);
    let before = fixture.directory.clone();
    for bad in [
        share("nobody", 1, &images),
        share("carl", 1, &images),
        share("ben", 0, &[foreign]),
        share("ben", 1, &vec![long; MAX_GRANTS_AT_ONCE]),
        Share { grantee: Grantee::Group(group("club")), ..share("ben", 1, &images) },
    ] {
        assert!(fixture.by("anna", grants(vec![share("ben", 5, &images), bad])).is_err());
    }
    assert!(fixture.by("ben", grants(vec![share("ben", 5, &images)])).is_err());
    for bad in [foreign, long] {
        assert!(fixture.moves(&[images[0], bad], "Alps").is_err());
    }
    // A grant of 0 views would show Carl the titles.
    fixture.by("anna", grants(vec![share("carl", 0, &[images[0], ImageId(1)])])).unwrap();
    assert_eq!(fixture.directory.images, before.images);
    assert_eq!(fixture.directory.notices, before.notices);
}

#[test]
fn one_command_changes_six_thousand_photos() {
    let (Fixture { mut directory, .. }, _) = trip(3);
    directory.quotas = Some(Quotas { images_to_stranger: 6_000, ..Quotas::default() });
    let seal = |number| {
        directory.apply(command(number, record("anna", &[], 1))).unwrap();
        ImageId(request(number).0)
    };
    let images: Vec<_> = (10_000..16_000).map(seal).collect();
    let carl = name("carl");
    for (number, views) in [(1, 2), (2, 0)] {
        let action = Action::Extension(grants(vec![share("carl", views, &images)]).into());
        let actor = Actor::Session(session(&name("anna")));
        directory.apply(Command { request: request(number), at_ms: NOW, actor, action }).unwrap();
        assert!(directory.work() <= 6_000 + 2 * MAX_NOTICES_OF_ONE);
        assert!(images.iter().all(|id| directory.images[id].grants[&carl].left == views));
        let inbox = directory.inbox(&carl, None, PAGE_LIMIT);
        assert_eq!((inbox.notices.len(), inbox.dropped), (500, 5_500 * number as u64));
    }
}
