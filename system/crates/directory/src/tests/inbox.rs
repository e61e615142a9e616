use super::{fixture::Fixture, *};

#[test]
fn an_inbox_is_read_in_order_and_once() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let (one, two) = (fixture.image("anna", &[]), fixture.image("anna", &[]));
    fixture.does(grant("anna", one, "ben", 1)).unwrap();
    fixture.does(grant("anna", two, "ben", 2)).unwrap();
    fixture.does(grant("anna", one, "ben", 3)).unwrap();
    let granted = |image, views_left| Notice::Granted { image, owner: name("anna"), views_left };
    // A notice about the same subject replaces the earlier one, and comes last.
    assert_eq!(fixture.inbox("ben"), [granted(two, 2), granted(one, 3)]);
    let page = fixture.directory.inbox(&name("ben"), None, 1);
    let read = page.notices[0].0;
    assert_eq!(fixture.directory.inbox(&name("ben"), Some(read), 10).notices.len(), 1);
    fixture.acknowledges("ben", read);
    fixture.acknowledges("ben", read);
    assert_eq!(fixture.inbox("ben"), [granted(one, 3)]);
    fixture.does(grant("anna", two, "ben", 4)).unwrap();
    assert_eq!(fixture.inbox("ben"), [granted(one, 3), granted(two, 4)]);
    fixture.acknowledges("ben", u64::MAX);
    assert_eq!(fixture.inbox("ben"), []);
    fixture.does(grant("anna", one, "ben", 5)).unwrap();
    let page = fixture.directory.inbox(&name("ben"), None, 10);
    assert_eq!((page.notices[0].0, page.dropped), (5, 0), "numbers grow for ever");
    fixture.assert_sound();
}

#[test]
fn a_full_inbox_loses_one_and_says_how_many() {
    let mut directory = Fixture::of(&["ben"]).directory;
    let ben = name("ben");
    // A few notices from each sender, so that nobody has the most.
    for number in 1..=MAX_NOTICES + 3 {
        let (image, owner) = (ImageId(u128::from(number)), name(&format!("u{}", number % 100)));
        directory.notify(&ben, Notice::Granted { image, owner, views_left: 1 });
    }
    // The first notice of each sender who had 21, and so on.
    let page = directory.inbox(&ben, None, 1);
    assert_eq!((page.notices[0].0, page.dropped), (4, 3));
    assert_eq!(directory.notices_of(&ben, 0).count() as u64, MAX_NOTICES);
    // A reader who has read up to 2 has missed one notice. From 3 on, nothing was missed.
    let ack = |upto| Acknowledge { user: name("ben"), upto };
    ack(2).execute(&mut directory, request(2)).unwrap();
    assert_eq!(directory.inbox(&ben, None, 1).dropped, 3);
    ack(3).execute(&mut directory, request(3)).unwrap();
    assert_eq!(directory.inbox(&ben, None, 1).dropped, 0);
}

#[test]
fn notices_of_strangers_give_way_before_those_of_somebody_the_reader_knows() {
    let mut fixture = Fixture::of(&["ben", "carl"]);
    fixture.image("ben", &[("carl", 1)]);
    let mut refuse = |number: u64, owner: UserName| {
        let image = ImageId(number.into());
        fixture.directory.notify(&name("ben"), Notice::Refused { image, owner });
    };
    (0..400).for_each(|number| refuse(number, name("carl")));
    // Each of these users has one notice, and Carl has more than any of them.
    (400..MAX_NOTICES + 100).for_each(|number| refuse(number, name(&format!("u{number}"))));
    let notices = || fixture.directory.notices_of(&name("ben"), 0);
    let carls = notices().filter(|(_, posted)| posted.notice.sender() == Some(&name("carl")));
    assert_eq!((carls.count(), notices().count() as u64), (400, MAX_NOTICES));
}

fn granted(image: ImageId, views_left: u32) -> Notice {
    Notice::Granted { image, owner: name("anna"), views_left }
}

fn to_group(image: ImageId, group: &str, views_left: u32) -> Notice {
    Notice::GrantedToGroup { image, owner: name("anna"), group: fixture::group(group), views_left }
}

/// Anna's group `choir`, with Ben and Carl as members.
fn choir() -> Fixture {
    let mut fixture = Fixture::of(&["anna", "ben", "carl", "dora"]);
    fixture.create("anna", "choir").unwrap();
    fixture.joins("ben", "choir", "anna");
    fixture.joins("carl", "choir", "anna");
    for user in ["anna", "ben", "carl"] {
        fixture.acknowledges(user, u64::MAX);
    }
    fixture
}

#[test]
fn who_is_granted_views_when_an_image_is_sealed_is_told() {
    let mut fixture = choir();
    let new = RecordImage {
        group_grants: BTreeMap::from([(fixture::group("choir"), 4)]),
        title: "The sea".to_owned(),
        ..new_image("anna", &[("anna", 1), ("carl", 2), ("dora", 0)], 1)
    };
    fixture.does(Action::RecordImage(new)).unwrap();
    let image = ImageId(fixture.last().0);
    assert_eq!(fixture.inbox("ben"), [to_group(image, "choir", 4)]);
    assert_eq!(fixture.inbox("carl"), [granted(image, 2), to_group(image, "choir", 4)]);
    // Neither the owner nor users without a grant are notified.
    assert_eq!((fixture.inbox("anna"), fixture.inbox("dora")), (vec![], vec![]));
    let record = fixture.directory.image(image).unwrap();
    assert_eq!(record.group_grants[&fixture::group("choir")], Grant { left: 4, used: 0 });
    let titles = |user: &str| fixture.directory.inbox(&name(user), None, 10).titles;
    assert_eq!(titles("ben"), BTreeMap::from([(image, "The sea".to_owned())]));
    fixture.does(open("ben", image)).unwrap();
    fixture.assert_sound();
    // Users who lose access to the image no longer see its title either.
    fixture.leaves("ben", "choir").unwrap();
    let page = fixture.directory.inbox(&name("ben"), None, 10);
    assert_eq!((page.notices.len(), page.titles.len()), (1, 0));
}

#[test]
fn what_cannot_be_recorded_tells_nobody() {
    let mut fixture = choir();
    let new = |title: &str, groups: &[(&str, u32)]| {
        let group_grants = groups.iter().map(|(group, views)| (fixture::group(group), *views)).collect();
        let title = title.to_owned();
        Action::RecordImage(RecordImage { group_grants, title, ..new_image("anna", &[("ben", 2)], 1) })
    };
    let long = "x".repeat(MAX_TITLE_LEN + 1);
    for (action, message) in [
        (new(&long, &[]), "length of the title in characters is 101, the limit is 100"),
        (new("a\u{1b}", &[]), "title refused: character 2 is a control character, such as a line break"),
        (new("", &[("choir", MAX_VIEWS + 1)]), "views of a grant is 1000001, the limit is 1000000"),
        (new("", &[("band", 1)]), "no group band"),
    ] {
        assert_eq!(fixture.does(action).unwrap_err().to_string(), message);
    }
    fixture.create("dora", "duo").unwrap();
    let unauthorised = fixture.does(new("", &[("duo", 1)]));
    assert_eq!(unauthorised, Err(Refusal::NotMember { group: fixture::group("duo"), user: name("anna") }));
    assert_eq!((fixture.inbox("ben"), fixture.directory.counts().1), (vec![], 0));
}

#[test]
fn a_group_is_told_of_every_change_and_of_nothing_else() {
    let mut fixture = choir();
    let image = fixture.image("anna", &[]);
    fixture.grants_group("anna", image, "choir", 3).unwrap();
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    // A user's own views and those of the group are separate subjects.
    assert_eq!(fixture.inbox("ben"), [to_group(image, "choir", 3), granted(image, 1)]);
    assert_eq!(fixture.inbox("carl"), [to_group(image, "choir", 3)]);
    for user in ["ben", "carl"] {
        fixture.acknowledges(user, u64::MAX);
    }
    // Setting the same number again causes no notice, neither for the group nor for a user.
    fixture.grants_group("anna", image, "choir", 3).unwrap();
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    fixture.does(grant("anna", image, "dora", 0)).unwrap_err();
    assert_eq!(
        [fixture.inbox("ben"), fixture.inbox("carl"), fixture.inbox("dora")],
        [const { Vec::new() }; 3]
    );
    // More views, fewer views and none left each cause a notice.
    for views in [5, 2, 0] {
        fixture.grants_group("anna", image, "choir", views).unwrap();
        assert_eq!(fixture.inbox("carl"), [to_group(image, "choir", views)]);
    }
    fixture.grants_group("anna", image, "choir", 0).unwrap();
    assert_eq!(fixture.inbox("carl").len(), 1);
    // The answer to a request always causes a notice, whatever the number.
    fixture.acknowledges("ben", u64::MAX);
    fixture.asks_for("ben", image, 5).unwrap();
    fixture.settles("anna", image, "ben", Some(1)).unwrap();
    assert_eq!(fixture.inbox("ben"), [granted(image, 1)]);
    assert_eq!(fixture.inbox("anna"), []);
    fixture.assert_sound();
}

#[test]
fn who_has_blocked_the_owner_is_told_nothing_by_them() {
    let mut fixture = choir();
    fixture.blocks("carl", "anna").unwrap();
    let new = RecordImage {
        group_grants: BTreeMap::from([(fixture::group("choir"), 4)]),
        ..new_image("anna", &[], 1)
    };
    fixture.does(Action::RecordImage(new)).unwrap();
    let image = ImageId(fixture.last().0);
    fixture.grants_group("anna", image, "choir", 5).unwrap();
    assert_eq!((fixture.inbox("ben").len(), fixture.inbox("carl").len()), (1, 0));
    fixture.unblocks("carl", "anna").unwrap();
    assert_eq!(fixture.inbox("carl"), []);
}

#[test]
fn the_largest_group_is_told_by_one_command_of_bounded_work() {
    let mut fixture = Fixture::of(&["anna"]);
    fixture.create("anna", "choir").unwrap();
    // Members without accounts, which makes no difference to the number of notices.
    let group = fixture::group("choir");
    let member = Membership { role: Role::Member, joined_ms: NOW };
    for number in 1..MAX_MEMBERS {
        let user = name(&format!("m{number:04}"));
        fixture.directory.groups.get_mut(&group).unwrap().members.insert(user.clone(), member);
        fixture.directory.index.add_member(&group, &user, member);
    }
    let first = fixture.image("anna", &[]);
    // The first time, a second time that replaces the first notices, and when each member already has the maximum
    // number of notices from her.
    let mut most = 0;
    for views in 1..=3 {
        fixture.grants_group("anna", first, "choir", views).unwrap();
        most = fixture.work.max(most);
    }
    assert!(most > MAX_MEMBERS as u64, "{most}");
    let last = name(&format!("m{:04}", MAX_MEMBERS - 1));
    assert_eq!(fixture.inbox(last.as_str()), [to_group(first, "choir", 3)]);
    for user in ["m0001", last.as_str()] {
        for number in 0..MAX_NOTICES_OF_ONE {
            let image = ImageId(number.into());
            fixture.directory.notify(&name(user), Notice::Refused { image, owner: name("anna") });
        }
    }
    let new = |groups: &[&str]| {
        let group_grants = groups.iter().map(|group| (fixture::group(group), 4)).collect();
        Action::RecordImage(RecordImage { group_grants, ..new_image("anna", &[], 1) })
    };
    fixture.does(new(&["choir"])).unwrap();
    let image = ImageId(fixture.last().0);
    assert_eq!(fixture.inbox(last.as_str()).last(), Some(&to_group(image, "choir", 4)));
    assert_eq!(fixture.inbox(last.as_str()).len() as u64, MAX_NOTICES_OF_ONE);
    // Notifying more members at once is refused, with the limit.
    fixture.create("anna", "duo").unwrap();
    let refused = fixture.does(new(&["choir", "duo"])).unwrap_err().to_string();
    let field = "number of members of the groups that the image is granted to when it is sealed";
    assert_eq!(refused, format!("{field} is 1001, the limit is 1000"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// However often an inbox is read and acknowledged, the latest notice about each subject arrives once, in order.
    #[test]
    fn every_last_word_is_delivered_once_and_in_order(
        steps in prop::collection::vec((0usize..4, 0u32..5), 1..80)
    ) {
        let mut fixture = Fixture::of(&["anna", "ben"]);
        let images = [fixture.image("anna", &[]), fixture.image("anna", &[]), fixture.image("anna", &[])];
        // The notices that should arrive, in order. A later one about the same image replaces an unread one.
        let mut expected: Vec<(ImageId, u32)> = Vec::new();
        let (mut delivered, mut all) = (Vec::new(), Vec::new());
        // A grant that does not exist cannot be revoked.
        let mut left = [None; 3];
        let mut last = 0;
        for (what, views) in steps.into_iter().chain([(3, 99)]) {
            if what < 3 {
                if views == 0 && left[what].is_none() {
                    fixture.does(grant("anna", images[what], "ben", 0)).unwrap_err();
                    continue;
                }
                fixture.does(grant("anna", images[what], "ben", views)).unwrap();
                // Setting the same number causes no notice.
                if left[what].replace(views) != Some(views) {
                    expected.retain(|(image, _)| *image != images[what]);
                    expected.push((images[what], views));
                }
                continue;
            }
            let page = fixture.directory.inbox(&name("ben"), None, views as usize);
            for (number, posted) in page.notices {
                prop_assert!(number > last);
                last = number;
                let Notice::Granted { image, views_left, .. } = posted.notice else { panic!("{posted:?}") };
                delivered.push((image, views_left));
            }
            fixture.acknowledges("ben", last);
            all.extend(expected.drain(..expected.len().min(views as usize)));
            fixture.assert_sound();
        }
        prop_assert_eq!(delivered, all);
        prop_assert_eq!(fixture.inbox("ben"), []);
    }
}
