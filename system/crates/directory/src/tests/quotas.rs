//! Tests the quotas of single users and of the whole cluster.

use super::{
    fixture::{Fixture, group},
    *,
};

fn message(answer: Applied) -> String {
    answer.unwrap_err().to_string()
}

#[test]
fn every_quota_refuses_growth_and_says_the_limit() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let image = fixture.image("anna", &[]);
    fixture.sets(Quota::ImagesPerUser, 2);
    fixture.image("anna", &[]);
    let remedy = "withdraw some, or ask an operator for more";
    assert_eq!(
        message(fixture.does(record("anna", &[], 1))),
        format!("number of images of anna is 3, the quota is 2: {remedy}")
    );
    // Only growth is refused. Existing records stay when the quota is lowered, and deleting them makes room.
    fixture.sets(Quota::ImagesPerUser, 1);
    assert_eq!(fixture.list("anna").len(), 2);
    fixture.does(grant("anna", image, "ben", 1)).unwrap();
    fixture.withdraws("anna", image).unwrap();
    assert!(message(fixture.does(record("anna", &[], 1))).contains("is 2, the quota is 1"));
    fixture.sets(Quota::ImagesPerUser, 10);

    let image = fixture.image("anna", &[]);
    fixture.sets(Quota::RequestsPerUser, 1);
    fixture.create("anna", "choir").unwrap();
    fixture.asks("ben", "choir").unwrap();
    let waits = "number of requests that wait of ben is 2, the quota is 1";
    assert!(message(fixture.asks_for("ben", image, 1)).starts_with(waits));
    fixture.leaves("ben", "choir").unwrap();
    fixture.asks_for("ben", image, 1).unwrap();
    // Asking again replaces the request, and does not count as another one.
    fixture.asks_for("ben", image, 2).unwrap();
    assert!(message(fixture.asks("ben", "choir")).starts_with(waits));

    fixture.sets(Quota::Users, 2);
    let text = message(fixture.does(register("carl")));
    assert!(
        text.starts_with("number of users of the cluster is 3, the quota is 2: an operator has to"),
        "{text}"
    );
    fixture.sets(Quota::Users, 10);

    let used = fixture.directory.usage(&name("anna")).bytes;
    fixture.sets(Quota::BytesPerUser, used + 100);
    let describe = |text: &str| {
        let (title, description) = (String::new(), text.to_owned());
        Action::Describe(Describe { owner: name("anna"), image, title, description })
    };
    fixture.does(describe(&"x".repeat(100))).unwrap();
    let text = message(fixture.does(describe(&"x".repeat(101))));
    let limit = used + 100;
    assert!(text.starts_with(&format!("size of all records of anna is {}, the quota is {limit}", limit + 1)));
    for action in [record("anna", &[], 1), grant("anna", image, "ben", 1)] {
        assert!(message(fixture.does(action)).starts_with("size of all records of anna"));
    }
    // Removing data needs no space.
    fixture.does(describe("")).unwrap();
    fixture.withdraws("anna", image).unwrap();
    fixture.sets(Quota::BytesPerUser, 1 << 20);

    fixture.sets(Quota::Bytes, fixture.directory.limits().bytes);
    for action in [record("ben", &[], 1), register("carl")] {
        assert!(message(fixture.does(action)).starts_with("size of all records of the cluster"));
    }
    fixture.assert_sound();
}

#[test]
fn whoever_has_used_up_all_bytes_grows_in_no_way() {
    for quota in [Quota::BytesPerUser, Quota::Bytes] {
        let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
        let (own, bens) = (fixture.image("anna", &[]), fixture.image("ben", &[]));
        fixture.create("anna", "choir").unwrap();
        fixture.create("ben", "band").unwrap();
        fixture.create("ben", "tenors").unwrap();
        fixture.asks("anna", "band").unwrap();
        let before = fixture.directory.usage(&name("anna"));
        let (used, whose) = match quota {
            Quota::Bytes => (fixture.directory.limits().bytes, "the cluster"),
            _ => (before.bytes, "anna"),
        };
        fixture.sets(quota, used);
        let (anna, note) = (name("anna"), String::new());
        let (title, description) = ("t".to_owned(), String::new());
        for action in [
            record("anna", &[], 1),
            grant("anna", own, "carl", 1),
            Action::Describe(Describe { owner: anna.clone(), image: own, title, description }),
            Action::SetGroupGrant(SetGroupGrant {
                owner: anna.clone(),
                image: own,
                group: group("choir"),
                views: 1,
            }),
            Action::CreateGroup(CreateGroup { user: anna.clone(), group: group("altos") }),
            Action::AskToJoin(AskToJoin { user: anna.clone(), group: group("tenors") }),
            Action::AnswerJoin(AnswerJoin {
                admin: name("ben"),
                group: group("band"),
                user: anna.clone(),
                accept: true,
            }),
            Action::AskForViews(AskForViews { user: anna.clone(), image: bens, views: 1, note }),
            Action::Block(Block { user: anna.clone(), blocked: name("carl") }),
        ] {
            let text = message(fixture.does(action));
            assert!(text.starts_with(&format!("size of all records of {whose} is ")), "{text}");
        }
        assert_eq!(fixture.directory.usage(&anna), before);
        fixture.assert_sound();
    }
}

#[test]
fn without_room_one_still_logs_in_is_heard_and_revokes() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    let image = fixture.image("anna", &[("ben", 5)]);
    fixture.sets(Quota::Bytes, 0);
    // Views are counted even if there is no room to record them.
    fixture.does(open("ben", image)).unwrap();
    assert_eq!(fixture.directory.views(image, None, 10), []);
    assert_eq!(fixture.directory.image(image).unwrap().grants[&name("ben")], Grant { left: 4, used: 1 });
    fixture.does(grant("anna", image, "ben", 0)).unwrap();
    let page = fixture.directory.inbox(&name("ben"), None, 10);
    assert_eq!((page.notices.len(), page.dropped), (0, 1), "there was something, and no room to say what");
    // A new session replaces another one.
    let session = SessionToken::from_bytes([7; 32]).id();
    let (device, lifetime_ms) = ("phone".to_owned(), 1_000);
    let log_in = LogIn { user: name("anna"), session, device, lifetime_ms, credentials: 0 };
    fixture.does(Action::LogIn(log_in)).unwrap();
    assert_eq!(fixture.directory.sessions(&name("anna"), NOW).len(), 1);
    fixture.assert_sound();
}

#[test]
fn quotas_are_set_by_operators_and_once_by_whoever_founds() {
    let mut fixture = Fixture::of(&["anna"]);
    assert_eq!((fixture.directory.quotas(), fixture.directory.has_quotas()), (Quotas::default(), false));
    let set =
        |limit, founding| Action::SetQuotas(SetQuotas { set: vec![(Quota::ImagesPerUser, limit)], founding });
    fixture.does(set(7, true)).unwrap();
    fixture.does(set(8, true)).unwrap();
    assert_eq!(fixture.directory.quotas().images_per_user, 7);
    fixture.does(set(9, false)).unwrap();
    assert_eq!(fixture.directory.quotas(), Quotas { images_per_user: 9, ..Quotas::default() });
    for (quota, limit, text) in [
        (Quota::GroupsPerUser, 1_001, "quota groups-per-user is 1001, the limit is 1000"),
        (Quota::AnswerBytes, 5, "quota answer-bytes is 5, the minimum is 1048576"),
    ] {
        let set = SetQuotas { set: vec![(quota, limit)], founding: false };
        assert_eq!(message(fixture.does(Action::SetQuotas(set))), text);
    }
    fixture.assert_sound();
}

#[test]
fn what_is_brought_back_counts_and_only_the_quotas_of_the_cluster_refuse_it() {
    let mut fixture = Fixture::of(&["anna", "ben"]);
    for _ in 0..3 {
        fixture.image("anna", &[("ben", 1)]);
    }
    fixture.sets(Quota::ImagesPerUser, 1);
    let records: Vec<Record> = [DumpCursor::Settings, DumpCursor::Users(None), DumpCursor::Images(None)]
        .iter()
        .flat_map(|place| fixture.directory.dump(place).unwrap())
        .collect();
    let restore = || Action::Restore(Restore { records: records.clone() });
    let mut empty = Directory::default();
    empty.apply(command(1, restore())).unwrap();
    assert_eq!(empty.usage(&name("anna")).images, 3);
    assert_eq!(empty.quotas().images_per_user, 1, "they come with it");
    let mut small = Directory::default();
    let set = SetQuotas { set: vec![(Quota::Users, 1)], founding: false };
    small.apply(command(1, Action::SetQuotas(set))).unwrap();
    let refused = small.apply(command(2, restore())).unwrap_err().to_string();
    assert!(refused.starts_with("number of users of the cluster is 2, the quota is 1"), "{refused}");
    let set = SetQuotas { set: vec![(Quota::Users, 2), (Quota::Bytes, 1_000)], founding: false };
    small.apply(command(3, Action::SetQuotas(set))).unwrap();
    let refused = small.apply(command(4, restore())).unwrap_err().to_string();
    assert!(refused.starts_with("size of all records of the cluster is "), "{refused}");
    assert_eq!(small.counts(), (0, 0));
}

const USERS: [&str; 4] = ["anna", "ben", "carl", "dora"];
const GROUPS: [&str; 2] = ["choir", "band"];

/// What to do, two users, and a small number.
type Step = (u8, usize, usize, u32);

pub(super) fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0u8..22, 0usize..4, 0usize..4, 0u32..4), 1..100)
}

pub(super) fn take_step(
    fixture: &mut Fixture,
    images: &mut Vec<ImageId>,
    (what, one, other, number): Step,
) -> Applied {
    let a = USERS[one];
    let b = USERS[other];
    let group = GROUPS[number as usize % 2];
    let image = images[(one + 4 * number as usize) % images.len()];
    match what {
        0 => fixture.create(a, group),
        1 => fixture.asks(a, group),
        2 | 3 => fixture.answers(a, group, b, what == 2),
        4 => fixture.leaves(a, group),
        5 => fixture.removes(a, group, b),
        6 => fixture.sets_role(a, group, b, if number > 0 { Role::Admin } else { Role::Member }),
        7 => fixture.grants_group(a, image, group, number),
        8 => fixture.asks_for(a, image, number + 1),
        9 => fixture.settles(a, image, b, Some(number).filter(|number| *number > 0)),
        10 => fixture.withdraws(a, image),
        11 => fixture.does(open(a, image)),
        12 | 13 => fixture.does(grant(a, image, b, number)),
        14 => fixture.blocks(a, b),
        15 => fixture.unblocks(a, b),
        16 => {
            fixture.acknowledges(a, u64::from(number) * 2);
            Ok(Effect::Done)
        }
        17 => {
            let title = "t".repeat(number as usize * 9);
            let description = String::new();
            fixture.does(Action::Describe(Describe { owner: name(a), image, title, description }))
        }
        18 => fixture.does(SetKeepers { user: name(a), keepers: vec![name(b)] }.into()),
        19 => fixture.does(SetKeeperGroups { user: name(a), groups: vec![group.parse().unwrap()] }.into()),
        _ => {
            let answer = fixture.does(record(a, &[(b, number)], 1));
            images.extend(answer.is_ok().then(|| ImageId(fixture.last().0)));
            answer
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// Whatever happens, the updated sizes equal a new count, no command does too much work, and no user exceeds a
    /// quota.
    #[test]
    fn usage_is_what_is_counted_anew(
        steps in steps()
    ) {
        let mut fixture = Fixture::of(&USERS);
        fixture.sets(Quota::ImagesPerUser, 6);
        fixture.sets(Quota::GroupsPerUser, 1);
        fixture.sets(Quota::RequestsPerUser, 2);
        fixture.sets(Quota::ImagesToStranger, 2);
        fixture.sets(Quota::BytesPerUser, 4_000);
        let mut images = vec![fixture.image("anna", &[("ben", 1)]), fixture.image("ben", &[])];
        for step in steps {
            let a = USERS[step.1];
            let before = fixture.directory.usage(&name(a));
            let answer = take_step(&mut fixture, &mut images, step);
            let (after, quotas) = (fixture.directory.usage(&name(a)), fixture.directory.quotas());
            prop_assert!(after.images <= before.images || u64::from(after.images) <= quotas.images_per_user);
            prop_assert!(after.requests <= before.requests || u64::from(after.requests) <= 2, "{answer:?}");
            prop_assert!(after.groups <= 1, "{answer:?}");
            prop_assert!(after.bytes <= before.bytes || after.bytes <= quotas.bytes_per_user, "{answer:?}");
            fixture.assert_sound();
        }
    }
}
