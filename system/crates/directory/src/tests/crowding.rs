//! Checks that users who fill an inbox or a list cannot displace the entries of others.

use super::{
    fixture::{Fixture, group},
    *,
};

fn asked(fixture: &Fixture, owner: &str) -> Vec<String> {
    let waiting = fixture.directory.requests(&name(owner), None, PAGE_LIMIT);
    let mut names: Vec<_> = waiting.into_iter().map(|(_, user, _)| user.to_string()).collect();
    names.dedup();
    names
}

#[test]
fn a_thousand_strangers_who_ask_keep_no_friend_out_and_no_newcomer() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    let image = fixture.image("anna", &[]);
    // Ben has been granted something before, and asks first.
    let other = fixture.image("anna", &[("ben", 1)]);
    fixture.asks_for("ben", image, 1).unwrap();
    for number in 0..MAX_ASKS + 1 {
        fixture.add_user(&format!("u{number}"));
        fixture.asks_for(&format!("u{number}"), image, 1).unwrap();
    }
    fixture.asks_for("zoe", image, 1).unwrap();
    let names = asked(&fixture, "anna");
    assert_eq!(names.len(), MAX_ASKS);
    assert!(names.contains(&"ben".to_owned()) && names.contains(&"zoe".to_owned()));
    assert!(!names.contains(&"u0".to_owned()), "the oldest of the strangers gives way");
    // Of the strangers, one with several requests gives way before the others.
    fixture.asks_for("zoe", other, 1).unwrap();
    let (last, names) = (format!("u{MAX_ASKS}"), asked(&fixture, "anna"));
    assert!(names.contains(&last) && names.contains(&"zoe".to_owned()));
    let zoes = fixture.directory.requests(&name("anna"), None, PAGE_LIMIT);
    assert_eq!(zoes.iter().filter(|(_, user, _)| user.as_str() == "zoe").count(), 1);
    fixture.assert_sound();
}

#[test]
fn when_only_friends_wait_a_stranger_is_told_so() {
    let mut fixture = Fixture::of(&["anna", "zoe"]);
    let image = fixture.image("anna", &[]);
    fixture.create("anna", "choir").unwrap();
    for number in 0..MAX_ASKS {
        let user = format!("u{number}");
        fixture.add_user(&user);
        fixture.image("anna", &[(&user, 1)]);
        fixture.asks_for(&user, image, 1).unwrap();
        fixture.asks(&user, "choir").unwrap();
    }
    let refused = fixture.asks_for("zoe", image, 1).unwrap_err().to_string();
    assert_eq!(refused, "number of requests that wait for the owner is 1001, the limit is 1000");
    assert_eq!(asked(&fixture, "anna").len(), MAX_ASKS);
    let refused = fixture.asks("zoe", "choir").unwrap_err().to_string();
    assert_eq!(refused, "number of requests to join is 1001, the limit is 1000");
    fixture.assert_sound();
}

#[test]
fn a_thousand_who_ask_to_join_keep_nobody_out() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    fixture.create("anna", "choir").unwrap();
    fixture.image("anna", &[("ben", 1)]);
    fixture.asks("ben", "choir").unwrap();
    for number in 0..MAX_JOIN_REQUESTS + 1 {
        fixture.add_user(&format!("u{number}"));
        fixture.asks(&format!("u{number}"), "choir").unwrap();
    }
    fixture.asks("zoe", "choir").unwrap();
    let waiting = fixture.directory.join_requests(&group("choir"), None, PAGE_LIMIT);
    assert_eq!(waiting.len(), MAX_JOIN_REQUESTS);
    let waits = |user| waiting.iter().any(|(name, _)| name.as_str() == user);
    assert!(waits("ben") && waits("zoe") && !waits("u0"));
    fixture.assert_sound();
}

#[test]
fn one_sender_fills_neither_an_inbox_nor_a_list_and_is_shown_last() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe", "carl"]);
    fixture.sets(Quota::ImagesToStranger, 600);
    // Carl has granted Ben two images, and Ben has opened one of them. Anna is in a group with Ben.
    let first = fixture.image("carl", &[("ben", 2)]);
    fixture.does(open("ben", first)).unwrap();
    let mut loud = Vec::new();
    for _ in 0..600 {
        let image = fixture.image("zoe", &[]);
        fixture.does(grant("zoe", image, "ben", 1)).unwrap();
        loud.push(image);
    }
    let more = fixture.image("zoe", &[]);
    let refused = fixture.does(grant("zoe", more, "ben", 1)).unwrap_err().to_string();
    assert!(
        refused.starts_with(
            "number of your images for a user who has never dealt with you is 601, the quota is 600: they have to open"
        ),
        "{refused}"
    );
    assert!(fixture.does(record("zoe", &[("ben", 1)], 1)).is_err());
    let second = fixture.image("carl", &[]);
    fixture.does(grant("carl", second, "ben", 1)).unwrap();
    fixture.create("anna", "choir").unwrap();
    fixture.joins("ben", "choir", "anna");
    let third = fixture.image("anna", &[("ben", 1)]);
    // Images of strangers come last, and their notices do not displace those of others.
    let list = fixture.list("ben");
    assert_eq!(list[..3], [first, second, third]);
    assert_eq!(list[3..], loud[..]);
    let notices = fixture.inbox("ben");
    let of = |sender| notices.iter().filter(|notice| notice.sender() == Some(&name(sender))).count();
    assert_eq!((of("zoe") as u64, of("carl")), (MAX_NOTICES_OF_ONE, 2));
    // Reading page by page gives the same result.
    let (mut pages, mut after) = (Vec::new(), None);
    loop {
        let page = fixture.directory.list(&name("ben"), after, 7);
        pages.extend(page.lines.iter().map(|line| line.image));
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    assert_eq!(pages, list);
    // Once he has opened one of their images, they are no longer strangers.
    fixture.does(open("ben", loud[0])).unwrap();
    fixture.does(grant("zoe", more, "ben", 1)).unwrap();
    assert_eq!(fixture.list("ben")[0], first);
    assert_eq!(fixture.list("ben")[1], loud[0]);
    fixture.assert_sound();
}

#[test]
fn a_page_looks_at_so_many_images_and_no_more() {
    const GRANTED: usize = 4 * PAGE_LIMIT + 100;
    let mut fixture = Fixture::of(&["ben", "zoe"]);
    fixture.sets(Quota::ImagesToStranger, 10_000);
    let granted =
        (0..GRANTED as u128).map(|number| command(10_000 + number, record("zoe", &[("ben", 1)], 1)));
    assert!(granted.map(|recorded| fixture.directory.apply(recorded)).all(|answer| answer.is_ok()));
    let own = ImageId(request(100_000).0);
    fixture.directory.apply(command(100_000, record("ben", &[], 1))).unwrap();
    // Ben's own image is listed first, but it is only found after all others were examined, so the first page is empty.
    let page = fixture.directory.list(&name("ben"), None, 10);
    assert_eq!(page.lines, []);
    let next = fixture.directory.list(&name("ben"), page.next, 1);
    assert_eq!(next.lines[0].image, own);
    assert_eq!(fixture.list("ben").len(), GRANTED + 1);
}

#[test]
fn whoever_is_blocked_is_neither_heard_nor_seen() {
    let mut fixture = Fixture::of(&["anna", "ben", "zoe"]);
    let image = fixture.image("anna", &[]);
    let zoes = fixture.image("zoe", &[]);
    fixture.does(grant("zoe", zoes, "anna", 1)).unwrap();
    fixture.asks_for("zoe", image, 1).unwrap();
    fixture.asks_for("ben", image, 1).unwrap();
    fixture.blocks("anna", "zoe").unwrap();
    fixture.blocks("anna", "zoe").unwrap();
    assert_eq!(fixture.directory.blocked(&name("anna")), [name("zoe")]);
    assert_eq!((asked(&fixture, "anna"), fixture.list("anna")), (vec!["ben".to_owned()], vec![image]));
    assert_eq!(fixture.inbox("anna").len(), 1);
    let blocked = Err(Refusal::Blocked { user: name("anna") });
    assert_eq!(fixture.asks_for("zoe", image, 1), blocked);
    let second = fixture.image("zoe", &[]);
    assert_eq!(fixture.does(grant("zoe", second, "anna", 1)), blocked);
    assert_eq!(fixture.does(record("zoe", &[("anna", 1)], 1)), blocked);
    // Earlier grants can be changed and revoked, without a notice.
    fixture.does(grant("zoe", zoes, "anna", 5)).unwrap();
    assert_eq!(fixture.inbox("anna").len(), 1);
    // Blocking only affects these two users. Users cannot block themselves, or users who do not exist.
    fixture.does(grant("zoe", second, "ben", 1)).unwrap();
    assert_eq!(fixture.blocks("anna", "anna"), Err(Refusal::OwnSelf));
    assert_eq!(fixture.blocks("anna", "nobody"), Err(Refusal::UnknownUser { user: name("nobody") }));
    fixture.assert_sound();
    fixture.unblocks("anna", "zoe").unwrap();
    assert_eq!(fixture.list("anna"), [image, zoes]);
    // Earlier notices are shown again, but there are none about what happened in the meantime.
    let told = Notice::Granted { image: zoes, owner: name("zoe"), views_left: 1 };
    assert!(fixture.inbox("anna").contains(&told), "{:?}", fixture.inbox("anna"));
    fixture.asks_for("zoe", image, 1).unwrap();
    fixture.assert_sound();
}

#[test]
fn a_user_blocks_as_many_as_the_limit_says() {
    let mut fixture = Fixture::of(&["anna"]);
    for number in 0..=MAX_BLOCKED {
        fixture.does(register(&format!("u{number}"))).unwrap();
        let blocked = fixture.blocks("anna", &format!("u{number}"));
        assert_eq!(blocked.is_ok(), number < MAX_BLOCKED, "{number}: {blocked:?}");
    }
    fixture.assert_sound();
}
