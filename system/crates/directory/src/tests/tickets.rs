//! Tests who gets a ticket for an image, and who may hold its file.

use veil_crypto::seal::Ticket;

use super::{
    fixture::{Fixture, group},
    question::{Context, Question as _, SignedTicket},
    *,
};

/// Asks for a ticket, if the user may.
fn ticket(fixture: &Fixture, user: &str, image: ImageId) -> Result<Ticket, Refusal> {
    let keys = ClusterKeys::from_secret([1; 32]);
    let user = name(user);
    let query = question::Ticket { user: user.clone(), image };
    fixture.directory.authorise(&Identity::User(user.clone(), session(&user)), &query.permission())?;
    let context = Context { applied: 0, now_ms: NOW, keys: keys.clone() };
    let SignedTicket(signed) = query.answer(&fixture.directory, &context).unwrap();
    Ok(Ticket::verify(&signed, &keys.public()).unwrap())
}

#[test]
fn who_could_open_an_image_gets_a_ticket_for_it_and_nobody_else() {
    let mut fixture = Fixture::of(&["anna", "ben", "mia", "zoe"]);
    let image = fixture.image("anna", &[("ben", 1)]);
    fixture.create("anna", "choir").unwrap();
    fixture.joins("mia", "choir", "anna");
    let refused = |viewer| Err(Refusal::NoGrant { image, viewer: name(viewer) });
    assert_eq!(
        (ticket(&fixture, "mia", image), ticket(&fixture, "zoe", image)),
        (refused("mia"), refused("zoe"))
    );
    fixture.grants_group("anna", image, "choir", 1).unwrap();
    for user in ["anna", "ben", "mia"] {
        let ticket = ticket(&fixture, user, image).unwrap();
        assert!(ticket.may_view);
        assert_eq!((ticket.fetcher, ticket.owner, ticket.image), (name(user), name("anna"), image));
        assert_eq!(ticket.fetcher_key, fixture.directory.user(&name(user)).unwrap().key);
        assert_eq!(ticket.expires_ms, NOW + Ticket::LIFETIME_MS);
    }
    // The views are used up, the grant is revoked, and the image is withdrawn.
    fixture.does(open("ben", image)).unwrap();
    let used_up = |viewer| Err(Refusal::QuotaUsedUp { image, viewer: name(viewer) });
    assert_eq!(ticket(&fixture, "ben", image), used_up("ben"));
    fixture.grants_group("anna", image, "choir", 0).unwrap();
    assert_eq!(ticket(&fixture, "mia", image), used_up("mia"));
    fixture.withdraws("anna", image).unwrap();
    assert_eq!(ticket(&fixture, "anna", image), Err(Refusal::UnknownImage { image }));
}

#[test]
fn whoever_was_ever_granted_views_may_hold_an_image() {
    let mut fixture = Fixture::of(&["anna", "ben", "mia", "zoe"]);
    let image = fixture.image("anna", &[("ben", 1)]);
    fixture.does(open("ben", image)).unwrap();
    fixture.create("anna", "choir").unwrap();
    fixture.joins("mia", "choir", "anna");
    let holders = |fixture: &Fixture| -> Vec<_> {
        let holders = fixture.directory.possible_holders(image).into_iter();
        holders.map(|(user, _)| user.as_str().to_owned()).collect()
    };
    assert_eq!(holders(&fixture), ["anna", "ben"]);
    fixture.grants_group("anna", image, "choir", 1).unwrap();
    assert_eq!(holders(&fixture), ["anna", "ben", "mia"]);
}

#[test]
fn a_change_tells_into_whose_inboxes_it_has_put_something() {
    let mut fixture = Fixture::of(&["anna", "ben", "carl"]);
    let directory = &mut fixture.directory;
    let mut does = |number, action| {
        directory.apply(command(number, action)).unwrap();
        directory.told().to_vec()
    };
    let mut told = does(5_000, record("anna", &[("ben", 1), ("carl", 2)], 1));
    told.sort();
    assert_eq!(told, [name("ben"), name("carl")]);
    assert_eq!(does(5_001, record("anna", &[], 1)), []);
}

#[test]
fn keepers_hold_all_images_of_an_owner_and_open_none() {
    let mut fixture = Fixture::of(&["anna", "carl", "zoe"]);
    let image = fixture.image("anna", &[]);
    let set = |fixture: &mut Fixture, keepers: &[&str]| {
        let keepers = keepers.iter().map(|keeper| name(keeper)).collect();
        fixture.does(SetKeepers { user: name("anna"), keepers }.into())
    };
    let kept = |fixture: &Fixture, user: &str| -> Vec<ImageId> {
        let question = question::Kept { user: name(user), owner: name("anna"), after: None };
        let context = Context { applied: 0, now_ms: NOW, keys: ClusterKeys::from_secret([1; 32]) };
        let lines: Vec<Listing> = question.answer(&fixture.directory, &context).unwrap();
        assert!(lines.iter().all(|line| line.title.is_empty()));
        lines.into_iter().map(|line| line.image).collect()
    };
    let no_grant = Err(Refusal::NoGrant { image, viewer: name("carl") });
    assert_eq!((ticket(&fixture, "carl", image), kept(&fixture, "carl")), (no_grant.clone(), vec![]));
    let before = fixture.directory.usage(&name("anna"));
    set(&mut fixture, &["carl"]).unwrap();
    let of_keeper = ticket(&fixture, "carl", image).unwrap();
    assert_eq!((of_keeper.fetcher, of_keeper.may_view), (name("carl"), false));
    assert_eq!((kept(&fixture, "carl"), kept(&fixture, "zoe")), (vec![image], vec![]));
    assert_eq!(fixture.directory.possible_holders(image).len(), 2);
    assert_eq!(fixture.does(open("carl", image)), Err(Refusal::NoGrant { image, viewer: name("carl") }));
    assert_eq!(set(&mut fixture, &["carl", "anna"]), Err(Refusal::OwnSelf));
    assert!(matches!(set(&mut fixture, &["carl", "who"]), Err(Refusal::UnknownUser { .. })));
    assert!(matches!(set(&mut fixture, &["carl"; 9]), Err(Refusal::TooMuch { value: 9, limit: 8, .. })));
    assert_eq!(fixture.directory.keepers(&name("anna")), [name("carl")]);
    // Name other keepers instead of him.
    set(&mut fixture, &["zoe"]).unwrap();
    assert_eq!((ticket(&fixture, "carl", image), kept(&fixture, "carl")), (no_grant, vec![]));
    set(&mut fixture, &[]).unwrap();
    assert_eq!(fixture.directory.usage(&name("anna")), before);
}

#[test]
fn members_of_a_group_are_keepers_while_they_and_the_owner_are_in_it() {
    let mut fixture = Fixture::of(&["anna", "carl", "zoe"]);
    let image = fixture.image("anna", &[]);
    fixture.create("anna", "family").unwrap();
    let set = |groups: &[&str]| {
        let groups = groups.iter().map(|name| group(name)).collect();
        Action::from(SetKeeperGroups { user: name("anna"), groups })
    };
    let before = fixture.directory.usage(&name("anna"));
    fixture.does(set(&["family"])).unwrap();
    let keeps = |fixture: &Fixture, user: &str| fixture.directory.keeps(&name(user), &name("anna"));
    let kept = |fixture: &Fixture, user: &str| fixture.directory.kept_members(&group("family"), &name(user));
    assert!(!keeps(&fixture, "carl") && !keeps(&fixture, "anna"));
    // Users who join later become keepers as well.
    fixture.asks("carl", "family").unwrap();
    fixture.answers("anna", "family", "carl", true).unwrap();
    let of_keeper = ticket(&fixture, "carl", image).unwrap();
    assert_eq!((of_keeper.fetcher, of_keeper.may_view), (name("carl"), false));
    assert_eq!((kept(&fixture, "carl"), kept(&fixture, "anna")), (vec![name("anna")], vec![]));
    assert_eq!(fixture.directory.possible_holders(image).len(), 2);
    // Carl may always keep the images of a user who has named him individually.
    fixture.does(set(&[])).unwrap();
    assert_eq!((kept(&fixture, "carl"), fixture.directory.usage(&name("anna"))), (vec![], before));
    fixture.does(SetKeepers { user: name("anna"), keepers: vec![name("carl")] }.into()).unwrap();
    assert_eq!(kept(&fixture, "carl"), [name("anna")]);
    fixture.does(SetKeepers { user: name("anna"), keepers: vec![] }.into()).unwrap();
    fixture.does(set(&["family"])).unwrap();
    // If the owner leaves the group, its members stop being keepers. A new group with the same name does not change
    // that.
    fixture.leaves("anna", "family").unwrap();
    assert!(!keeps(&fixture, "carl"));
    fixture.leaves("carl", "family").unwrap();
    fixture.create("zoe", "family").unwrap();
    assert!(!keeps(&fixture, "zoe") && fixture.directory.keeper_groups(&name("anna")).is_empty());
}
