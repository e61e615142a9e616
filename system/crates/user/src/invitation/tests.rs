use proptest::prelude::*;

use super::*;

fn invitation(nodes: &[&str], token: Option<u8>) -> Invitation {
    Invitation {
        nodes: nodes.iter().map(|node| (*node).to_owned()).collect(),
        authority: Fingerprint::from_bytes([9; 32]),
        token: token.map(|byte| InvitationToken::from_bytes([byte; 16])),
    }
}

/// Encodes bytes that Veil itself would never encode.
fn text_of(bytes: &[u8]) -> String {
    bech32::encode::<Bech32m>(Hrp::parse(PREFIX).unwrap(), bytes).unwrap()
}

#[test]
fn the_text_of_an_invitation_is_held_still() {
    let made = invitation(&["10.0.0.1:7101", "[::1]:7102", "n3.example.org:7103"], Some(7));
    let text = made.to_text().unwrap();
    assert_eq!(
        text,
        "veil1qypsqzsqqqqlh0gmqyqqqqqqqqqqqqqqqqqqqqqqqqqlh0smqgfkuvewv4uxzmtsd3jjummjvuarwvfsxvysjzgfpyysjzgfpyysjzgfpyysjzgfpyysjzgfpyysjzgfpyysjqg8qurswpc8qurswpc8qurswpc8z5n06n"
    );
    assert_eq!(text.parse(), Ok(made));
}

#[test]
fn it_is_read_as_people_copy_it() {
    let made = invitation(&["10.0.0.1:7101"], None);
    let text = made.to_text().unwrap();
    let (first, second) = text.split_at(40);
    for copied in [format!(" {text}\n"), text.to_uppercase(), format!("V{}\n  {second}", &first[1..])] {
        assert_eq!(copied.parse(), Ok(made.clone()), "{copied:?}");
    }
}

#[test]
fn people_are_told_what_is_wrong() {
    let text = invitation(&["10.0.0.1:7101"], Some(1)).to_text().unwrap();
    let message = |text: &str| text.parse::<Invitation>().unwrap_err().to_string();
    // Replaces character 17 with another one of the alphabet, and with one that never occurs.
    let with = |c: char| [&text[..16], &c.to_string(), &text[17..]].concat();
    let other = if text.as_bytes()[16] == b'q' { 'p' } else { 'q' };
    for c in [other, 'b', '1', 'é'] {
        assert_eq!(message(&with(c)), format!("character 17 of the invitation, {c:?}, is mistyped"));
    }
    for damaged in [&text[..text.len() - 1], &text[..60]] {
        assert!(message(damaged).contains("mistyped"), "{damaged}");
    }
    assert!(
        message("https://example.org")
            .starts_with("this is not an invitation: expected a text that starts with")
    );
    assert!(message("").starts_with("this is not an invitation"));
    assert_eq!(
        message(&format!("veil1{}", "q".repeat(9_999))),
        "the invitation has 10004 characters, the limit is 1023"
    );
    let newer = message(&text_of(&[2, 200, 200]));
    assert_eq!(
        newer,
        "the invitation was made for a newer veil: its format is 2, this program reads 1: upgrade the program"
    );
    for bytes in [&[][..], &[1], &[1, 0], &[1, 255, 255, 255]] {
        assert!(message(&text_of(bytes)).starts_with("this is not a valid invitation"), "{bytes:?}");
    }
    let nobody = invitation(&["0.0.0.0:7101"], None).to_text().unwrap();
    assert!(message(&nobody).contains("only for listening"));
}

#[test]
fn it_names_as_many_nodes_as_there_is_room_for() {
    let long = |number: usize| format!("{}{number}.example.org:7101", "n".repeat(230));
    let nodes: Vec<String> = (0..9).map(long).collect();
    let made = Invitation { nodes, ..invitation(&[], Some(3)) };
    let read: Invitation = made.to_text().unwrap().parse().unwrap();
    assert_eq!(read.nodes, made.nodes[..2]);
    let short: Vec<String> = (0..9).map(|number| format!("10.0.0.{number}:7101")).collect();
    let made = Invitation { nodes: short, ..made };
    assert_eq!(made.to_text().unwrap().parse::<Invitation>().unwrap().nodes.len(), MAX_NODES);
}

fn address() -> impl Strategy<Value = String> {
    prop_oneof![
        (any::<[u8; 4]>(), 1..=u16::MAX)
            .prop_map(|(ip, port)| SocketAddrV4::new(ip.into(), port).to_string()),
        (any::<[u8; 16]>(), 1..=u16::MAX)
            .prop_map(|(ip, port)| SocketAddrV6::new(ip.into(), port, 0, 0).to_string()),
        "[a-z0-9][a-z0-9.-]{0,30}:[1-9][0-9]{0,3}",
    ]
    .prop_filter("only for listening", |address| address::check_reachable(address).is_ok())
}

proptest! {
    #[test]
    fn every_invitation_comes_back(
        nodes in proptest::collection::vec(address(), 1..=MAX_NODES),
        authority in any::<[u8; 32]>(),
        token in proptest::option::of(any::<[u8; 16]>()),
    ) {
        let (authority, token) = (Fingerprint::from_bytes(authority), token.map(InvitationToken::from_bytes));
        let made = Invitation { nodes, authority, token };
        prop_assert_eq!(made.to_text().unwrap().parse(), Ok(made));
    }

    #[test]
    #[ignore = "slow: .ci/run --all runs it"]
    fn no_damaged_invitation_is_accepted(
        damage in proptest::collection::btree_map(0..70_usize, 1..32_usize, 1..=3),
    ) {
        // Short, because the search for the wrong character takes quadratic time.
        let text = invitation(&["10.0.0.1:7101"], None).to_text().unwrap();
        let mut damaged = text.into_bytes();
        for (at, by) in &damage {
            let byte = &mut damaged[BEGINNING.len() + at];
            let value = ALPHABET.iter().position(|c| c == byte).unwrap();
            *byte = ALPHABET[(value + by) % ALPHABET.len()];
        }
        let refused = String::from_utf8(damaged).unwrap().parse::<Invitation>().unwrap_err();
        if let (1, Some((at, _))) = (damage.len(), damage.first_key_value()) {
            let found = matches!(refused, BadInvitation::Mistyped { at: found, .. } if found == BEGINNING.len() + at + 1);
            prop_assert!(found, "{refused}");
        }
    }

    #[test]
    fn nothing_that_is_typed_panics(text in "(veil1)?\\PC{0,60}", bytes in proptest::collection::vec(any::<u8>(), 0..80)) {
        prop_assert!(text.parse::<Invitation>().is_err());
        // With a correct checksum.
        let _ = text_of(&bytes).parse::<Invitation>();
        let _ = text_of(&[&[VERSION], &bytes[..]].concat()).parse::<Invitation>();
    }
}

#[test]
fn an_invitation_is_read_as_it_was_pasted() {
    let nodes = vec!["n1.example:7101".to_owned()];
    let invitation = Invitation { nodes, authority: Fingerprint::from_bytes([1; 32]), token: None };
    let text = invitation.to_text().unwrap();
    let (first, second) = text.split_at(40);
    for pasted in [format!("\u{feff}\u{201c}{text}\u{201d}."), format!("> {first}\r\n> \u{200b}{second}\r\n")]
    {
        assert_eq!(pasted.parse().as_ref(), Ok(&invitation), "{pasted:?}");
    }
}
