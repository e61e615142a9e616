//! Delivery through routers that translate addresses.

mod internet;

use serde_json::{Value, json};

use self::internet::{Access, Host, Internet, PORT};
use super::Peer;
use crate::commands::scene::{Ended, until};

/// Seals the photo once the peer has set up the library, and returns the id of the image.
fn seal(owner: &Host, peer: &Peer, options: &str) -> String {
    peer.wait_for("online");
    let sealed: Value =
        serde_json::from_str(&owner.done(&format!("seal photo.png --json {options}"))).unwrap();
    sealed["image"].as_str().unwrap().to_owned()
}

/// Waits until an image has come from this host, and returns its id.
fn arrival(peer: &Peer, from: &Host) -> String {
    let arrived = peer.wait_for("arrived");
    assert!(arrived["addresses"][0].as_str().unwrap().contains(&from.public), "{arrived}");
    arrived["image"].as_str().unwrap().to_owned()
}

#[test]
fn an_owner_behind_a_router_delivers_to_a_group_and_to_her_second_device() {
    let Some(internet) = Internet::new() else { return };
    let anna = internet.user("anna", Access::Nat);
    let ben = internet.user("ben", Access::Forwarded);
    anna.done("group create family");
    ben.done("group ask family");
    anna.done("group accept family ben");
    // With the same port, ben finds himself at anna's private address.
    let listen = format!("--listen 0.0.0.0:{PORT}");
    let annas = anna.peer(&listen);
    let image = seal(&anna, &annas, "--for-group family=2 --thumbnail");
    let bens = ben.peer(&listen);
    assert_eq!(arrival(&bens, &anna), image);
    ben.opens(&image);
    // A command is called back through the port of the peer.
    let gallery = ben.done("gallery anna --json");
    assert!(gallery.contains(&format!("{image}.jpg")), "{gallery}");
    bens.kill();

    let second = internet.host(Access::Public);
    second.done(&format!("join {}", anna.done("pair")));
    // Without a peer, it listens itself.
    assert!(second.done(&format!("fetch {image} -o fetched.png")).contains(&anna.public));
    assert_eq!(arrival(&second.peer(""), &anna), image);
}

#[test]
fn an_owner_is_told_that_both_are_behind_routers_and_sends_through_a_keeper() {
    let Some(internet) = Internet::new() else { return };
    let anna = internet.user("anna", Access::Nat);
    let ben = internet.user("ben", Access::Nat);
    let carl = internet.user("carl", Access::Public);
    let annas = anna.peer("");
    let image = seal(&anna, &annas, "--for ben=2");
    let bens = ben.peer("");
    let told = annas.wait_for_undelivered("unreachable");
    assert_eq!((&told["user"], &told["images"]), (&json!("ben"), &json!([image])));
    let listed = anna.done("undelivered");
    assert!(
        listed.contains("to ben: neither peer can reach the other") && listed.contains(&image),
        "{listed}"
    );
    annas.kill();
    bens.kill();

    anna.done("keepers add carl");
    let _carls = carl.peer("--keep-for anna");
    let mut sending = Peer::of(anna.veil(&format!("send {image} --json")));
    until("anna can go offline", || sending.child.try_wait().unwrap().is_some());
    assert_eq!(sending.events.iter().last().unwrap()["keeper"], "carl");
    assert_eq!(arrival(&ben.peer(""), &carl), image);
    ben.opens(&image);
    assert_eq!(anna.done("undelivered"), "nothing is waiting for delivery\n");
}

#[test]
fn a_keeper_behind_a_router_delivers_while_the_owner_is_offline() {
    let Some(internet) = Internet::new() else { return };
    let anna = internet.user("anna", Access::Public);
    let ben = internet.user("ben", Access::Public);
    let carl = internet.user("carl", Access::Nat);
    anna.done("keepers add carl");
    let annas = anna.peer("");
    let image = seal(&anna, &annas, "--for ben=1");
    let carls = carl.peer("--keep-for anna");
    assert_eq!(arrival(&carls, &anna), image);
    annas.kill();
    assert_eq!(arrival(&ben.peer(""), &carl), image);
    ben.opens(&image);
}

#[test]
fn where_anybody_can_register_only_the_images_of_contacts_are_fetched_unasked() {
    let Some(internet) = Internet::new() else { return };
    let [anna, ben] = ["anna", "ben"].map(|name| internet.user(name, Access::Public));
    anna.done("cluster registration open --operator cluster/operator");
    let annas = anna.peer("");
    let image = seal(&anna, &annas, "--for ben=1");
    let bens = ben.peer("");
    assert_eq!(bens.wait_for("not_accepted")["image"], *image);
    assert_eq!(annas.wait_for_undelivered("not_accepted")["images"], json!([image]));
    ben.done(&format!("fetch {image}"));
    ben.opens(&image);
    anna.done("seal photo.png -o second.png --for ben=1");
    assert_ne!(arrival(&bens, &anna), image);
}

#[test]
fn a_remote_cluster_that_is_trusted_on_first_use_gets_no_password() {
    let Some(internet) = Internet::new() else { return };
    let anna = internet.user("anna", Access::Public);
    let run = |line: &str, has_ca: bool| {
        let mut command = anna.veil(line);
        if !has_ca {
            command.env_remove("VEIL_CA");
        }
        Ended::of(command.env("VEIL_PASSWORD", "correct horse").output().unwrap())
    };
    assert_eq!(run("list", false).code, Some(0));
    for line in
        ["register ben", "login anna", "passwd", "passwd --key", "rekey --password", "delete-account anna"]
    {
        let ended = run(line, false);
        assert!(ended.code == Some(1) && ended.err.contains("no password is sent"), "{line}: {ended:?}");
    }
    assert!(run("login anna", true).err.contains("is wrong"));
}
