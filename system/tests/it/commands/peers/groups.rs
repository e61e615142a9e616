//! Images that are for a group.

use super::{Peer, seal};
use crate::commands::scene::Scene;

#[test]
fn whoever_joins_a_group_gets_the_images_that_it_has() {
    let scene = Scene::new();
    let ((_anna, _), (ben, _)) = (Peer::start(&scene, "anna", &[]), Peer::start(&scene, "ben", &[]));
    scene.done(["group", "create", "family", "--user", "anna"]);
    let image = seal(&scene, &[], "s.png");
    scene.done(["grant", &image, "family", "3", "--group", "--user", "anna"]);
    scene.done(["group", "ask", "family", "--user", "ben"]);
    scene.done(["group", "accept", "family", "ben", "--user", "anna"]);
    assert_eq!(ben.wait_for("arrived")["image"], *image);
}
