//! Replacing the certificates of nodes while the cluster runs.

use std::time::Duration;

use super::{
    harness::{TIMEOUT, leader, name, register, soon},
    secured::{authority, client, issue, operator, three},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_are_renewed_under_a_cluster_that_goes_on() {
    let authority = authority();
    let mut nodes = three(&authority).await;
    let before = client(&authority, &nodes);
    register(&before, "anna", soon()).await.unwrap();

    let shown: Vec<_> = nodes.iter().map(|secured| secured.tls.shown()).collect();
    for (id, secured) in [3, 2, 1].into_iter().zip(&nodes) {
        issue(&authority, id, &secured.files);
        secured.told.notify_one();
    }
    for (secured, old) in nodes.iter().zip(&shown) {
        while secured.tls.shown() == *old {
            tokio::time::sleep(Duration::from_millis(10)).await;
            secured.told.notify_one();
        }
    }
    // Old connections continue, and new ones can be made.
    register(&before, "ben", soon()).await.unwrap();
    let after = client(&authority, &nodes);
    register(&after, "cora", soon()).await.unwrap();

    // When the leader stops, another one takes over, with connections that are opened now.
    let leader = leader(&after).await;
    let at = nodes.iter().position(|secured| secured.node.member().id == leader).unwrap();
    nodes.remove(at).node.stop().await;
    register(&after, "dora", soon()).await.unwrap();
    let held =
        operator(&authority, &nodes).node(&nodes[0].node.member().client).users(TIMEOUT).await.unwrap();
    assert!(held.contains(&name("anna")) && held.contains(&name("ben")), "{held:?}");

    // Only operators may list all users.
    let refused = after.node(&nodes[0].node.member().client).users(TIMEOUT).await.unwrap_err();
    assert_eq!(refused.to_string(), "only operators may do this");

    // A client that trusts another authority cannot connect.
    let stranger = client(&super::secured::authority(), &nodes);
    let refused =
        stranger.node(&nodes[0].node.member().client).status(TIMEOUT).await.unwrap_err().to_string();
    assert!(refused.contains("not signed by this cluster's CA"), "{refused}");
}
