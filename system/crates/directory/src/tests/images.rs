use super::{fixture::Fixture, *};

fn describe(owner: &str, image: ImageId, title: &str, description: &str) -> Action {
    let (title, description) = (title.to_owned(), description.to_owned());
    Action::Describe(Describe { owner: name(owner), image, title, description })
}

#[test]
fn an_image_is_described_and_its_viewers_read_it() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[("ben", 2), ("carl", 3)]);
    fixture.does(describe("anna", image, "The sea", "At dawn, from the pier")).unwrap();
    assert_eq!(fixture.directory.list(&name("ben"), None, 10).lines[0].title, "The sea");
    let all = fixture.directory.details(&name("anna"), image).unwrap();
    assert_eq!((all.title.as_str(), all.description.as_str()), ("The sea", "At dawn, from the pier"));
    assert_eq!(all.grants.len(), 2);
    let bens = fixture.directory.details(&name("ben"), image).unwrap();
    assert_eq!(bens.grants, [(name("ben"), Grant { left: 2, used: 0 })]);
    fixture.does(describe("anna", image, "", "")).unwrap();
    assert_eq!(fixture.directory.image(image).unwrap().about, None);

    let long = "ü".repeat(MAX_TITLE_LEN + 1);
    fixture.does(describe("anna", image, &long[2..], "")).unwrap();
    let refused = |fixture: &mut Fixture, title: &str, description: &str| {
        fixture.does(describe("anna", image, title, description)).unwrap_err().to_string()
    };
    let text = "length of the title in characters is 101, the limit is 100";
    assert_eq!(refused(&mut fixture, &long, ""), text);
    let long = "x".repeat(MAX_DESCRIPTION_LEN + 1);
    let text = "length of the description in characters is 1001, the limit is 1000";
    assert_eq!(refused(&mut fixture, "", &long), text);
    let text = "title refused: character 3 is a control character, such as a line break";
    for unseen in ["ab\n", "ab\u{1b}[2J", "ab\u{202e}c"] {
        assert_eq!(refused(&mut fixture, unseen, ""), text);
    }
    let unauthorised = fixture.does(describe("ben", image, "mine", ""));
    assert_eq!(unauthorised, Err(Refusal::NotOwner { image, user: name("ben") }));
}

#[test]
fn revoking_what_a_user_never_had_gives_no_access() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let image = fixture.image("anna", &[]);
    fixture.does(describe("anna", image, "The sea", "At dawn, from the pier")).unwrap();
    let ben = Identity::User(name("ben"), session(&name("ben")));
    let reads = |fixture: &Fixture| {
        let query = Query::from(question::Details { user: name("ben"), image });
        fixture.directory.authorise(&ben, &query.permission())
    };
    let none = Err(Refusal::NoGrant { image, viewer: name("ben") });
    assert_eq!(fixture.does(grant("anna", image, "ben", 0)).map(drop), none);
    assert_eq!((reads(&fixture), fixture.list("ben")), (none, vec![]));
    // Users who had views can still read the title, and so know which image they request again.
    for views in [1, 0] {
        fixture.does(grant("anna", image, "ben", views)).unwrap();
    }
    assert_eq!((reads(&fixture), fixture.list("ben")), (Ok(()), vec![image]));
    fixture.assert_sound();
}

#[test]
fn an_image_is_not_sealed_with_a_grant_of_no_views() {
    let refused = |error: Result<(), Refusal>| error.unwrap_err().to_string();
    let text = "views of a grant is 0, the minimum is 1";
    let to_ben = |views| BTreeMap::from([(name("ben"), views)]);
    let to_choir = BTreeMap::from([(fixture::group("choir"), 0)]);
    assert_eq!(check_first_views(&to_ben(1), &BTreeMap::new()), Ok(()));
    assert_eq!(refused(check_first_views(&to_ben(0), &BTreeMap::new())), text);
    assert_eq!(refused(check_first_views(&to_ben(1), &to_choir)), text);
}

#[test]
fn a_withdrawn_image_is_gone_for_everybody() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl", "dora"]);
    let image = fixture.image("anna", &[("ben", 2), ("carl", 0)]);
    let kept = fixture.image("anna", &[]);
    let sealed = fixture.last();
    fixture.create("anna", "choir").unwrap();
    fixture.grants_group("anna", image, "choir", 5).unwrap();
    fixture.does(open("ben", image)).unwrap();
    fixture.asks_for("dora", image, 1).unwrap();
    assert_eq!(fixture.withdraws("ben", image), Err(Refusal::NotOwner { image, user: name("ben") }));
    fixture.withdraws("anna", image).unwrap();
    let gone = Err(Refusal::UnknownImage { image });
    for user in ["anna", "ben"] {
        assert_eq!(fixture.does(open(user, image)), gone);
    }
    assert_eq!(fixture.does(grant("anna", image, "ben", 1)), gone);
    assert_eq!(fixture.grants_group("anna", image, "choir", 1), gone);
    assert_eq!(fixture.asks_for("ben", image, 1), gone);
    assert_eq!(fixture.withdraws("anna", image), gone);
    assert_eq!(fixture.list("ben"), []);
    let owned: Vec<_> =
        fixture.directory.owned(&name("anna"), None, 10).iter().map(|line| line.image).collect();
    assert_eq!(owned, [kept]);
    assert_eq!(fixture.directory.views(image, None, 10), []);
    assert_eq!(fixture.directory.requests(&name("anna"), None, 10), []);
    let withdrawn = [Notice::Withdrawn { image, owner: name("anna") }];
    assert_eq!((fixture.inbox("ben"), fixture.inbox("dora")), (withdrawn.to_vec(), withdrawn.to_vec()));
    assert_eq!((fixture.inbox("carl"), fixture.inbox("anna")), (vec![], vec![]));
    fixture.assert_sound();
    // Repeating the request that sealed the image does not create it again.
    fixture.withdraws("anna", kept).unwrap();
    let again = Command { request: sealed, ..command(0, record("anna", &[], 1)) };
    assert!(fixture.directory.apply(again).is_ok(), "the first answer");
    assert_eq!(fixture.directory.image(kept), None);
}

#[test]
fn an_owner_sees_who_viewed_and_when_newest_first() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[("ben", 200), ("carl", 1)]);
    fixture.does(open("carl", image)).unwrap();
    fixture.does(open("anna", image)).unwrap();
    let first = fixture.directory.views(image, None, 10);
    assert_eq!(first.len(), 1, "the owner is not counted");
    assert_eq!((first[0].0, first[0].1.viewer.as_str()), (0, "carl"));
    for _ in 0..VIEWS_KEPT {
        fixture.does(open("ben", image)).unwrap();
    }
    let all = fixture.directory.views(image, None, PAGE_LIMIT);
    assert_eq!((all.len(), all[0].0, all[VIEWS_KEPT - 1].0), (VIEWS_KEPT, VIEWS_KEPT as u64, 1));
    assert!(all.is_sorted_by(|a, b| a.1.at_ms > b.1.at_ms));
    assert_eq!(fixture.directory.views(image, Some(all[9].0), 5), all[10..15]);
    assert_eq!(fixture.directory.image(image).unwrap().grants[&name("ben")].used, VIEWS_KEPT as u64);
    fixture.assert_sound();
}

#[test]
fn lists_of_what_one_owns_and_may_view_are_merged_page_by_page() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    fixture.create("anna", "choir").unwrap();
    fixture.create("ben", "band").unwrap();
    fixture.joins("ben", "choir", "anna");
    fixture.joins("anna", "band", "ben");
    let mut images = Vec::new();
    for number in 0..12 {
        let image = match number % 3 {
            0 => fixture.image("ben", &[]),
            1 => fixture.image("anna", &[("ben", 1)]),
            _ => fixture.image("anna", &[]),
        };
        if number % 3 > 0 && number % 2 > 0 {
            fixture.grants_group("anna", image, "choir", 1).unwrap();
            fixture.grants_group("anna", image, "band", 1).unwrap();
        }
        if number % 3 < 2 || number % 2 > 0 {
            images.push(image);
        }
    }
    let (mut seen, mut after) = (Vec::new(), None);
    loop {
        let page = fixture.directory.list(&name("ben"), after, 3);
        seen.extend(page.lines.iter().map(|line| line.image));
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    assert_eq!(seen, images);
    let last = ListCursor { strangers: true, image: ImageId(u128::MAX) };
    assert_eq!(fixture.directory.list(&name("ben"), Some(last), 3), ListPage::default());
    assert_eq!(fixture.directory.owned(&name("ben"), None, 10).len(), 4);
}

#[test]
fn records_share_the_texts_of_their_users_names() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let image = fixture.image("anna", &[("ben", 2)]);
    fixture.create("anna", "choir").unwrap();
    fixture.does(grant("anna", image, "carl", 2)).unwrap();
    fixture.grants_group("anna", image, "choir", 5).unwrap();
    fixture.does(open("ben", image)).unwrap();

    let directory = &fixture.directory;
    let text = |user: &str| directory.users.get_key_value(&name(user)).unwrap().0.as_str().as_ptr();
    let image_of = directory.image(image).unwrap();
    let viewers: Vec<_> = image_of.grants.keys().map(|viewer| viewer.as_str().as_ptr()).collect();
    assert_eq!(viewers, [text("ben"), text("carl")]);
    assert_eq!(image_of.owner.as_str().as_ptr(), text("anna"));
    let group = directory.groups.keys().next().unwrap().as_str().as_ptr();
    assert_eq!(image_of.group_grants.keys().next().unwrap().as_str().as_ptr(), group);
    assert!(directory.views.values().all(|view| view.viewer.as_str().as_ptr() == text("ben")));
    let of_session = |session: &Session| session.user.as_str().as_ptr() == text(session.user.as_str());
    assert!(directory.sessions.values().all(of_session));
}
