//! Slow links, on which a transfer takes longer than any fixed timeout.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::{join_all, try_join_all};
use tokio::time::{Instant, sleep, timeout};
use veil_client::Client;
use veil_directory::{DumpCursor, Restore};
use veil_node::RaftConfig;
use veil_wire::alarm::Alarm;

use super::{
    harness::{Cluster, alarmed, join, leader, member, name, register, soon, until_risen},
    photo,
};

const MINUTES: Duration = Duration::from_secs(300);

async fn register_at_once(client: &Client, users: std::ops::Range<u32>) {
    let registering =
        users.map(|number| async move { register(client, &format!("{number:060}"), soon()).await });
    try_join_all(registering).await.unwrap();
}

fn slow_client(cluster: &Cluster, bandwidth: f64) -> Client {
    cluster.wires.set_bandwidth(0, bandwidth);
    Client::new(cluster.wires.of(0), vec![member(1).client], 1).unwrap()
}

#[test_support::simulated]
async fn an_answer_may_take_as_long_as_it_makes_progress() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    register_at_once(&cluster.client(), 0..1_000).await;
    let client = slow_client(&cluster, 5e3);
    let began = Instant::now();
    let (_, records) = client.operator().dump(DumpCursor::Users(None)).timeout(MINUTES).await.unwrap();
    assert!(records.len() >= 500, "{}", records.len());
    // Once, and not again.
    let took = began.elapsed();
    assert!((12..30).contains(&took.as_secs()), "{took:?}");
}

#[test_support::simulated]
async fn a_photo_is_sealed_although_buffers_hide_the_progress_of_its_upload() {
    let cluster = Cluster::start(1, RaftConfig::default()).await;
    let anna = join(&slow_client(&cluster, 50e3), "anna").await;
    let mut original = photo().to_vec();
    original.resize(200_000, 0);
    anna.seal(name("anna"), BTreeMap::new(), original.into()).timeout(MINUTES).await.unwrap();
}

#[test_support::simulated]
async fn a_snapshot_arrives_over_a_slow_link() {
    let raft = RaftConfig { snapshot_every: 500, keep_entries: 500, ..RaftConfig::default() };
    let mut cluster = Cluster::start(3, raft).await;
    let client = cluster.client();
    register_at_once(&client, 0..1).await;
    let leading = leader(&client).await;
    let away = leading % 3 + 1;
    cluster.stop_node(away).await;
    for hundred in 1..=20 {
        register_at_once(&client, 100 * hundred..100 * (hundred + 1)).await;
    }
    cluster.wires.set_bandwidth(away, 8e3);
    cluster.start_node(away).await;
    timeout(MINUTES, cluster.wait_until_equal(&client, [leading, away], 2_000)).await.unwrap();
}

#[test_support::simulated]
async fn a_follower_that_does_not_gain_raises_an_alarm_until_it_has_caught_up() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    register_at_once(&client, 0..1).await;
    let slow = leader(&client).await % 3 + 1;
    cluster.wires.set_bandwidth(slow, 5e3);
    let writing = async {
        for second in 1..90 {
            register_at_once(&client, 100 * second..100 * (second + 1)).await;
            sleep(Duration::from_secs(1)).await;
        }
    };
    let lagging = async {
        while !alarmed(&client, &cluster, slow, Some(Alarm::NotServing)).await.contains("has not shrunk") {
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        () = writing => panic!("no alarm was raised"),
        () = lagging => {}
    }
    timeout(MINUTES, alarmed(&client, &cluster, slow, None)).await.unwrap();
}

#[test_support::simulated]
async fn a_restore_is_replicated_once_although_its_client_repeats_it() {
    let source = Cluster::start(1, RaftConfig::default()).await;
    register_at_once(&source.client(), 0..1_000).await;
    let (_, records) = source.client().operator().dump(DumpCursor::Users(None)).await.unwrap();
    let count = records.len() as u64;

    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let leading = member(leader(&client).await);
    until_risen(&client, leading.id).await;
    let last_log = async || client.node(&leading.client).status(MINUTES).await.unwrap().last_log;
    let before = last_log().await;
    cluster.wires.set_bandwidth(leading.id, 10e3);
    assert_eq!(client.operator().restore(Restore { records }).timeout(MINUTES).await, Ok(count));
    assert_eq!(last_log().await, before + 1);
}

#[test_support::simulated]
async fn a_leader_that_fills_its_link_is_not_taken_for_a_distant_one() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let (term, leading) = client.leader().await.unwrap();
    sleep(Duration::from_secs(2)).await;
    cluster.wires.set_bandwidth(leading.id, 20e3);
    let end = Instant::now() + Duration::from_secs(20);
    let writers = (0..50).map(async |writer| {
        for number in (0..).take_while(|_| Instant::now() < end) {
            register(&client, &format!("user-{writer}-{number}"), soon()).await.unwrap();
        }
    });
    // The queue on a shared link delays all connections.
    let queueing = async {
        sleep(Duration::from_secs(1)).await;
        let [one, other] = [0, 1].map(|offset| (leading.id + offset) % 3 + 1);
        cluster.wires.make_near(one, other);
        cluster.wires.make_near(other, one);
        cluster.wires.set_round_trip(Duration::from_millis(80));
    };
    tokio::join!(join_all(writers), queueing);
    assert_eq!(client.leader().await.unwrap().0, term);
}
