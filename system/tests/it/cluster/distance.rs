//! Nodes and clients that are far apart, with the default settings.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use veil_client::Client;
use veil_env::disk::{Folder, SlowDisk};
use veil_node::RaftConfig;
use veil_user::LoggedIn;

use super::{
    harness::{Cluster, TIMEOUT, join, leader, member, name, register, register_many, soon},
    sealing::{device, registered},
};

const DISTANCES_MS: [u64; 4] = [20, 80, 200, 400];
/// What a write takes on the simulated clock apart from the network: a few syncs.
const SYNCS: Duration = Duration::from_millis(25);

/// Three nodes that are this far apart, and a user who is near all of them. The log is not short, because a new leader
/// searches it for what the others have.
async fn apart(round_trip_ms: u64) -> (Cluster, Client, Duration) {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    register_many(&cluster, &cluster.client(), 0..300).await;
    let round_trip = Duration::from_millis(round_trip_ms);
    cluster.wires.set_round_trip(round_trip);
    for (from, to) in (1..=3).flat_map(|from| (1..=3).map(move |to| (from, to))) {
        cluster.wires.close(from, to);
    }
    let anna = join(&cluster.client(), "anna").await;
    (cluster, anna, round_trip)
}

async fn timed<T>(request: impl Future<Output = T>) -> Duration {
    let began = Instant::now();
    request.await;
    began.elapsed()
}

async fn read(client: &Client) {
    client.list(name("anna"), None).deadline(soon()).await.unwrap();
}

async fn write(client: &Client, user: &str) {
    register(client, user, soon()).await.unwrap();
}

#[test_support::simulated]
#[ignore = "slow: .ci/run --all runs it"]
async fn after_a_quiet_spell_a_read_and_a_write_take_one_round_trip_and_nobody_was_elected() {
    for round_trip_ms in DISTANCES_MS {
        let (_cluster, anna, round_trip) = apart(round_trip_ms).await;
        let (term, _) = anna.leader().await.unwrap();
        sleep(Duration::from_secs(12)).await;
        let took = [timed(read(&anna)).await, timed(write(&anna, "ben")).await];
        assert!(
            took[0] <= round_trip + Duration::from_millis(5) && took[1] <= round_trip + SYNCS,
            "{round_trip:?}: {took:?}"
        );
        assert_eq!(anna.leader().await.unwrap().0, term, "{round_trip:?}");
    }
}

#[test_support::simulated]
#[ignore = "slow: .ci/run --all runs it"]
async fn a_silent_leader_is_replaced_within_a_lease_and_six_round_trips() {
    for round_trip_ms in DISTANCES_MS {
        let (cluster, anna, round_trip) = apart(round_trip_ms).await;
        sleep(Duration::from_secs(3)).await;
        cluster.wires.cut_off(leader(&anna).await);
        let took = timed(write(&anna, "ben")).await;
        assert!(took <= RaftConfig::default().lease + 6 * round_trip + 4 * SYNCS, "{round_trip:?}: {took:?}");
    }
}

#[test_support::simulated]
async fn a_distant_client_connects_and_is_answered_by_any_node() {
    let (cluster, _, _) = apart(400).await;
    let far = Client::new(cluster.wires.of(0), vec![member(2).client], 1).unwrap();
    assert_eq!(far.node(&member(3).client).status(TIMEOUT).await.unwrap().node, 3);
    let wrong_port = far.node(&member(3).cluster).status(TIMEOUT).await.unwrap_err().to_string();
    assert!(wrong_port.contains("is this the right address?"), "{wrong_port}");
    let ben = join(&far, "ben").await;
    ben.list(name("ben"), None).deadline(soon()).await.unwrap();
}

#[test_support::simulated]
async fn a_new_command_tells_a_distant_cluster_from_one_that_is_away() {
    let (mut cluster, _, _) = apart(400).await;
    let (device, _home) = device(&cluster.client());
    let ben = registered(device, &name("ben")).await;
    let command = |cluster: &Cluster| {
        let far = Client::new(cluster.wires.of(0), (1..=3).map(|id| member(id).client).collect(), 1).unwrap();
        LoggedIn { client: far.in_session(ben.session.token.clone()), ..ben.clone() }
    };
    let mut renewing = command(&cluster);
    renewing.session.expires_ms -= 6 * 24 * 3_600_000;
    renewing.renew().await.unwrap();
    let is_renewed = renewing.session.expires_ms > ben.session.expires_ms;
    assert_eq!((command(&cluster).is_cluster_away().await, is_renewed), (false, true));

    // The leader resigns, but still accepts connections.
    let leading = leader(&ben.client).await;
    (1..=3).filter(|id| *id != leading).for_each(|id| cluster.crash_node(id));
    sleep(2 * TIMEOUT).await;
    for (round_trip_ms, timeout_s, limit_ms) in [(400, 10, 2_850), (400, 1, 1_000), (0, 10, 450)] {
        cluster.wires.set_round_trip(Duration::from_millis(round_trip_ms));
        let me = LoggedIn { timeout: Duration::from_secs(timeout_s), ..command(&cluster) };
        let took = timed(async { assert!(me.is_cluster_away().await) }).await;
        assert!(took <= Duration::from_millis(limit_ms), "{round_trip_ms} ms: {took:?}");
    }
}

#[test_support::simulated]
async fn a_near_node_that_is_cut_off_does_not_hide_a_distant_majority() {
    let (cluster, _, _) = apart(200).await;
    let (device, _home) = device(&cluster.client());
    let ben = registered(device, &name("ben")).await;
    let near = leader(&ben.client).await % 3 + 1;
    cluster.wires.make_near(0, near);
    for (from, to) in (1..=3).flat_map(|other| [(near, other), (other, near)]) {
        cluster.wires.hang(from, to);
        cluster.wires.close(from, to);
    }
    sleep(2 * TIMEOUT).await;
    let client = Client::new(cluster.wires.of(0), (1..=3).map(|id| member(id).client).collect(), 1).unwrap();
    assert!(!LoggedIn { client, ..ben }.is_cluster_away().await);
}

#[test_support::simulated]
async fn a_write_that_waits_for_slow_disks_does_not_delay_reads() {
    let sync = Duration::from_millis(400);
    let mut cluster = Cluster::start(3, RaftConfig::default()).await;
    let client = cluster.client();
    let anna = join(&client, "anna").await;
    let leading = leader(&anna).await;
    for id in (1..=3).filter(|id| *id != leading) {
        cluster.stop_node(id).await;
        let folder = tempfile::tempdir().unwrap();
        client.operator().remove_member(id).deadline(soon()).await.unwrap();
        cluster
            .start_node_on(
                id,
                Arc::new(SlowDisk::new(Arc::new(Folder::create(folder.path()).unwrap()), sync)),
            )
            .await;
        cluster.disks.insert(id, folder);
        client.operator().add_member(member(id)).deadline(soon()).await.unwrap();
    }
    sleep(4 * sync).await;
    let reading = async {
        sleep(sync / 8).await;
        timed(read(&anna)).await
    };
    let (wrote, read) = tokio::join!(timed(write(&anna, "ben")), reading);
    assert!(wrote >= sync && read < sync / 8, "{wrote:?}, {read:?}");
}

#[test_support::simulated]
async fn a_distant_leader_hands_over_once_and_equal_distances_move_nothing() {
    let cluster = Cluster::start(3, RaftConfig::default()).await;
    let anna = join(&cluster.client(), "anna").await;
    let (term, distant) = anna.leader().await.unwrap();
    cluster.wires.set_round_trip(Duration::from_millis(200));
    sleep(Duration::from_secs(40)).await;
    assert_eq!(anna.leader().await.unwrap().0, term);

    let [one, other] = [0, 1].map(|offset| (distant.id + offset) % 3 + 1);
    cluster.wires.make_near(one, other);
    cluster.wires.make_near(other, one);
    sleep(Duration::from_secs(150)).await;
    let (later, near) = anna.leader().await.unwrap();
    assert_eq!((later, near.id == distant.id), (term + 1, false));
    let took = timed(write(&anna, "ben")).await;
    assert!(took <= SYNCS, "{took:?}");
}
