//! Peers that find one another by multicast DNS, here on the loopback interface.

use super::{Peer, seal};
use crate::commands::scene::Scene;

#[test]
fn peers_on_one_network_need_no_address_from_the_cluster() {
    let scene = Scene::new();
    // Nobody listens there.
    let wrong = ["--address", "127.0.0.1:1", "--lan", "--listen", "127.0.0.1:0"];
    let (_anna, _) = Peer::start(&scene, "anna", &wrong);
    let (ben, _) = Peer::unreachable(&scene, "ben", &["--lan", "--listen", "127.0.0.1:0"]);
    let image = seal(&scene, &["ben=1"], "s.png");
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}
