//! Tests who counts as online.

use veil_crypto::identity::SessionToken;
use veil_wire::client::Request;

use super::*;
use crate::service::size::memory_of_answer;

const SECOND: Duration = Duration::from_secs(1);

fn session(byte: u8) -> SessionId {
    SessionToken::from_bytes([byte; 32]).id()
}

fn user(name: &str) -> UserName {
    name.parse().unwrap()
}

fn announce(presence: &mut Presence, byte: u8, name: &str, port: u16, now: Duration) {
    let peer = (format!("10.0.0.1:{port}"), vec![ImageId(u128::from(byte))]);
    presence.announce(session(byte), user(name), peer, u64::from(byte), None, now).unwrap();
}

fn names(presence: &mut Presence, now: Duration) -> Vec<String> {
    presence.online(None, now, |_| true).iter().map(|peer| peer.user.to_string()).collect()
}

#[test]
fn who_says_nothing_for_a_while_is_gone() {
    let mut presence = Presence::default();
    announce(&mut presence, 1, "anna", 5000, SECOND);
    announce(&mut presence, 2, "ben", 5001, SECOND);
    assert!(presence.beat(session(1), 1, None, 3 * SECOND));
    let gone = SECOND + INTERVAL + GRACE;
    assert_eq!(names(&mut presence, gone - Duration::from_millis(1)), ["anna", "ben"]);
    assert_eq!(names(&mut presence, gone), ["anna"]);
    assert!(!presence.beat(session(2), 2, None, gone), "it has to announce itself");
    assert!(gone - SECOND <= 5 * SECOND, "a crash is noticed too late");
}

#[test]
fn a_closed_connection_is_a_crash_unless_the_peer_comes_back() {
    let mut presence = Presence::default();
    announce(&mut presence, 1, "anna", 5000, SECOND);
    announce(&mut presence, 2, "ben", 5001, SECOND);
    presence.lose(1, SECOND);
    presence.lose(2, SECOND);
    assert!(presence.beat(session(2), 7, None, SECOND + RECONNECT / 2));
    assert_eq!(names(&mut presence, SECOND + RECONNECT), ["ben"]);
    // Only the connection on which it has returned counts.
    presence.lose(2, 2 * SECOND);
    assert_eq!(names(&mut presence, 2 * SECOND + RECONNECT), ["ben"]);
    presence.lose(7, 3 * SECOND);
    assert!(names(&mut presence, 3 * SECOND + RECONNECT).is_empty());
    assert!(presence.by_connection.is_empty() && presence.by_expiry.is_empty());
}

#[test]
fn a_new_epoch_begins_with_nobody_and_says_so() {
    let mut presence = Presence::default();
    presence.enter(1, SECOND);
    announce(&mut presence, 1, "anna", 5000, SECOND);
    presence.enter(1, 2 * SECOND);
    assert_eq!(presence.len(), 1);
    presence.enter(2, 20 * SECOND);
    assert_eq!((presence.len(), presence.is_settled(21 * SECOND)), (0, false));
    assert!(presence.is_settled(20 * SECOND + INTERVAL + GRACE));
    // A late request from the first epoch.
    announce(&mut presence, 1, "anna", 5000, 21 * SECOND);
    presence.enter(1, 21 * SECOND);
    assert_eq!(presence.len(), 1);
}

#[test]
fn an_address_is_that_of_its_session_and_is_replaced_by_it_alone() {
    let mut presence = Presence::default();
    announce(&mut presence, 1, "anna", 5000, SECOND);
    announce(&mut presence, 1, "anna", 6000, SECOND);
    announce(&mut presence, 3, "anna", 7000, SECOND);
    let mut found: Vec<_> =
        presence.of(&user("anna"), SECOND, |_| true).into_iter().map(|peer| peer.address).collect();
    found.sort();
    assert_eq!(found, ["10.0.0.1:6000", "10.0.0.1:7000"]);
    // A peer whose session was revoked is no longer online.
    assert_eq!(presence.of(&user("anna"), SECOND, |id| id == session(3)).len(), 1);
    presence.remove(session(3));
    assert_eq!(presence.of(&user("anna"), SECOND, |_| true).len(), 1);
}

#[test]
fn a_peer_whose_router_got_another_address_announces_itself_again() {
    let mut presence = Presence::default();
    let router = |last: u8| Some(IpAddr::from([203, 0, 113, last]));
    let announce = |presence: &mut Presence, connection, seen| {
        let peer = ("192.168.1.7:7300,[::]:7300".to_owned(), Vec::new());
        presence.announce(session(1), user("anna"), peer, connection, seen, SECOND).unwrap();
        presence.of(&user("anna"), SECOND, |_| true).remove(0).address
    };
    assert_eq!(announce(&mut presence, 1, router(9)), "192.168.1.7:7300,203.0.113.9:7300");
    assert!(presence.beat(session(1), 2, router(9), SECOND));
    assert!(!presence.beat(session(1), 3, router(10), SECOND));
    assert_eq!(announce(&mut presence, 3, router(10)), "192.168.1.7:7300,203.0.113.10:7300");
    assert!(presence.beat(session(1), 3, router(10), SECOND));
}

#[test]
fn lists_come_page_by_page() {
    let mut presence = Presence::default();
    for number in 0..=PAGE_LIMIT {
        let token = SessionToken::from_bytes(*blake3::hash(&number.to_be_bytes()).as_bytes());
        let peer = ("h:1".to_owned(), Vec::new());
        presence.announce(token.id(), user(&format!("u{number:05}")), peer, 1, None, SECOND).unwrap();
    }
    let first = presence.online(None, SECOND, |_| true);
    assert_eq!(first.len(), PAGE_LIMIT);
    let last = first.last().map(|peer| (peer.user.clone(), peer.session));
    let rest = presence.online(last.as_ref(), SECOND, |_| true);
    assert_eq!(rest.iter().map(|peer| peer.user.as_str()).collect::<Vec<_>>(), ["u01000"]);
}

#[test]
fn a_list_fits_into_the_memory_that_is_reserved_for_it() {
    let addresses = vec![format!("{}:80", "h".repeat(MAX_ADDRESS - 3)); MAX_ADDRESSES].join(",");
    let mut presence = Presence::default();
    for number in 0..PAGE_LIMIT as u32 {
        let peer = (addresses.clone(), Vec::new());
        presence.announce(numbered(number), user(&format!("u{number}")), peer, 1, None, SECOND).unwrap();
    }
    for number in 0..veil_directory::MAX_SESSIONS as u32 {
        let peer = (addresses.clone(), vec![ImageId(u128::MAX); MAX_OFFERS]);
        presence.announce(numbered(10_000 + number), user("anna"), peer, 1, None, SECOND).unwrap();
    }
    let length = |peers: Vec<OnlinePeer>| veil_types::codec::encode(&peers).unwrap().len();
    let after = Some((user("anna"), SessionId::BOUNDS.1));
    for (request, answer) in [
        (Request::Online { after: after.clone() }, presence.online(after.as_ref(), SECOND, |_| true)),
        (Request::Locate { user: user("anna") }, presence.of(&user("anna"), SECOND, |_| true)),
    ] {
        let (length, reserved) = (length(answer), memory_of_answer(&request));
        assert!(length <= reserved, "{request:?}: {length} bytes, and {reserved} are reserved");
    }
}

#[test]
fn what_is_no_address_or_too_much_is_refused() {
    let mut presence = Presence::default();
    for bad in [
        "",
        ",h:1",
        "h:1,",
        "h:1,host",
        "host",
        ":80",
        "host:0",
        "host:70000",
        "a b:80",
        // An unspecified address.
        "0.0.0.0:80",
        &format!("{}:80", "h".repeat(260)),
    ] {
        let refused = presence.announce(session(1), user("anna"), (bad.to_owned(), vec![]), 1, None, SECOND);
        assert!(matches!(refused, Err(PresenceError::BadAddress { .. })), "{bad}: {refused:?}");
    }
    // A peer of 0.1.6 may announce a relay.
    let more = format!("h:1,iroh:{}@relay.example.org.:443", "3b".repeat(32));
    presence.announce(session(1), user("anna"), (more, vec![]), 1, None, SECOND).unwrap();
    let eight = ["h:1"; MAX_ADDRESSES].join(",");
    let nine = format!("{eight},h:9");
    presence.announce(session(1), user("anna"), (eight, vec![]), 1, None, SECOND).unwrap();
    let refused = presence.announce(session(1), user("anna"), (nine, vec![]), 1, None, SECOND);
    assert_eq!(refused, Err(PresenceError::BadAddress { address: "h:9".to_owned() }));
    let many = ("h:1".to_owned(), vec![ImageId(1); MAX_OFFERS + 1]);
    let refused = presence.announce(session(1), user("anna"), many, 1, None, SECOND).unwrap_err();
    assert_eq!(refused.to_string(), "1001 images are offered, the limit is 1000");
}

/// The largest address and offers that a peer may have.
fn heavy() -> (String, Vec<ImageId>) {
    (format!("{}:80", "h".repeat(MAX_ADDRESS - 3)), vec![ImageId(1); MAX_OFFERS])
}

fn numbered(number: u32) -> SessionId {
    SessionToken::from_bytes(*blake3::hash(&number.to_be_bytes()).as_bytes()).id()
}

#[test]
fn memory_is_limited_for_a_user_and_in_all_and_is_given_back() {
    let mut presence = Presence::default();
    let sessions = veil_directory::MAX_SESSIONS as u32;
    for number in 0..sessions {
        presence.announce(numbered(number), user("anna"), heavy(), 1, None, SECOND).unwrap();
    }
    let refused = (sessions..1_000)
        .find_map(|number| presence.announce(numbered(number), user("anna"), heavy(), 1, None, SECOND).err());
    assert!(matches!(refused, Some(PresenceError::TooMuch { limit, bytes }) if bytes > limit), "{refused:?}");
    // Existing peers can change their announcement, and other users can still join.
    presence.announce(numbered(0), user("anna"), heavy(), 1, None, SECOND).unwrap();
    presence.announce(session(1), user("ben"), heavy(), 1, None, SECOND).unwrap();
    let each = presence.entries[&session(1)].memory();
    // Bounded, so that a missing limit does not use up all memory.
    let refused = (0..=(MAX_MEMORY / each) as u32).find_map(|number| {
        let (user, session) = (user(&format!("u{number}")), numbered(1_000 + number));
        presence.announce(session, user, heavy(), 1, None, SECOND).err()
    });
    let expected =
        PresenceError::TooMany { bytes: (presence.memory + each) as u64, limit: MAX_MEMORY as u64 };
    assert_eq!(refused, Some(expected));
    assert!(presence.memory <= MAX_MEMORY && presence.memory > MAX_MEMORY - each);
    presence.expire(SECOND + Duration::from_secs(3_600));
    assert_eq!((presence.memory, presence.len()), (0, 0));
    assert!(presence.of_user.is_empty() && presence.by_memory.is_empty());
}

#[test]
fn whoever_takes_most_gives_way_to_those_who_take_less() {
    let mut presence = Presence::default();
    announce(&mut presence, 1, "anna", 5000, SECOND);
    // Two peers per user, for as many users as there is room for.
    let full = (0u32..).find(|number| {
        let session = numbered(1_000 + number);
        let loud = user(&format!("u{:05}", number / 2));
        assert!(presence.memory <= MAX_MEMORY);
        presence.announce(session, loud, heavy(), 1, None, SECOND).is_err()
    });
    assert!(full.is_some());
    let peers = presence.len();
    presence.announce(session(2), user("ben"), heavy(), 1, None, SECOND).unwrap();
    assert_eq!((presence.len(), presence.memory <= MAX_MEMORY), (peers, true));
    assert_eq!(presence.of(&user("anna"), SECOND, |_| true).len(), 1);
    // One user has lost a peer. It cannot return at the expense of users who have no more than that.
    let gone = (0u32..).find(|number| !presence.entries.contains_key(&numbered(1_000 + number))).unwrap();
    let again = user(&format!("u{:05}", gone / 2));
    let refused = presence.announce(numbered(1_000 + gone), again, heavy(), 1, None, SECOND);
    assert!(matches!(refused, Err(PresenceError::TooMany { .. })), "{refused:?}");
    assert_eq!(presence.of(&user("ben"), SECOND, |_| true).len(), 1);
}

#[test]
fn what_came_in_more_room_than_it_needs_is_kept_in_less() {
    let mut presence = Presence::default();
    let mut offers = Vec::with_capacity(MAX_OFFERS);
    offers.push(ImageId(1));
    presence.announce(session(1), user("ben"), ("h:1".to_owned(), offers), 1, None, SECOND).unwrap();
    assert!(presence.entries[&session(1)].offers.capacity() < MAX_OFFERS / 10);
}

#[test]
fn with_many_peers_each_has_more_time() {
    let mut presence = Presence::default();
    assert_eq!(presence.interval(), INTERVAL);
    for number in 0..50_000u32 {
        let user = user(&format!("u{number}"));
        presence.announce(numbered(number), user, ("h:1".to_owned(), vec![]), 1, None, SECOND).unwrap();
    }
    assert_eq!(presence.interval(), 5 * SECOND);
}
