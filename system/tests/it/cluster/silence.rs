//! A silent leader is noticed because somebody waits. Otherwise the cluster is quiet, and a leader that runs keeps its term.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};
use veil_client::Client;
use veil_crypto::identity::SessionToken;
use veil_directory::Block;
use veil_node::RaftConfig;
use veil_wire::{
    alarm::Alarm,
    client::{Answer, Asked, Reply, Request},
    connection::Connection,
    frame::Link,
};

use super::harness::{Cluster, TIMEOUT, Writer, alarmed, join, leader, member, name, register, soon};

/// After this long without a stall, the nodes use their shortest timeout.
const CALM: Duration = Duration::from_secs(60);
/// What an election and a write take on the simulated clock apart from the network: seven syncs.
const SYNCS: Duration = ms(35);

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

struct Scene {
    cluster: Cluster,
    anna: Client,
    leader: u64,
    term: u64,
}

impl Scene {
    async fn calm() -> Self {
        Self::of(3, RaftConfig::default(), ms(2)).await
    }

    /// Nodes that are this far apart and have been idle for long.
    async fn of(size: u64, raft: RaftConfig, round_trip: Duration) -> Self {
        let cluster = Cluster::start(size, raft).await;
        let anna = join(&cluster.client(), "anna").await;
        cluster.wires.set_round_trip(round_trip);
        for (from, to) in (1..=size).flat_map(|from| (1..=size).map(move |to| (from, to))) {
            cluster.wires.close(from, to);
        }
        sleep(CALM).await;
        let (term, leader) = anna.leader().await.unwrap();
        Self { cluster, anna, leader: leader.id, term }
    }

    fn followers(&self) -> impl Iterator<Item = u64> {
        self.cluster.nodes.keys().copied().filter(|id| *id != self.leader)
    }

    /// Some writes, from which the client learns how long they take.
    async fn work(&self) {
        for number in 0..20 {
            register(&self.anna, &format!("user-{number}"), soon()).await.unwrap();
        }
    }

    /// How long a write takes now.
    async fn wait_of_a_user(&self) -> Duration {
        let began = Instant::now();
        register(&self.anna, "ben", soon()).await.unwrap();
        began.elapsed()
    }

    /// Holds back the leader's messages, as if it did not get a processor.
    async fn stall(&self, time: Duration) {
        self.cluster.wires.cut_off(self.leader);
        sleep(time).await;
        self.cluster.wires.heal(self.leader);
    }

    /// Tells the followers every millisecond that an answer is overdue.
    async fn complain(&self, session: Option<SessionToken>) {
        let overdue = Asked { session, request: Request::Overdue };
        let mut followers: Vec<Connection<Asked, Answer>> = Vec::new();
        for id in self.followers() {
            let address = member(id).client;
            followers.push(
                Connection::open(&self.cluster.network, &address, Link::Client, TIMEOUT).await.unwrap(),
            );
        }
        loop {
            for follower in &followers {
                assert_eq!(follower.call(&overdue).await.unwrap(), Ok(Reply::Done));
            }
            sleep(ms(1)).await;
        }
    }

    /// Whether the leader survives a second of complaints and then a stall.
    async fn survives_complaints(&self, session: Option<SessionToken>, stall: Duration) -> bool {
        tokio::select! {
            () = self.complain(session) => unreachable!(),
            survives = async {
                sleep(ms(1_000)).await;
                self.stall(stall).await;
                self.keeps_its_term().await
            } => survives,
        }
    }

    async fn keeps_its_term(&self) -> bool {
        sleep(ms(500)).await;
        self.anna.leader().await.unwrap().0 == self.term
    }

    async fn writes_a_second(&self) -> usize {
        let before = self.cluster.wires.writes();
        sleep(ms(10_000)).await;
        (self.cluster.wires.writes() - before) / 10
    }
}

async fn replaced_for_a_waiting_user(size: u64, round_trip: Duration, idle: Duration) {
    let scene = Scene::of(size, RaftConfig::default(), round_trip).await;
    scene.work().await;
    sleep(idle).await;
    assert_eq!(scene.anna.leader().await.unwrap().0, scene.term, "elected without a fault");
    scene.cluster.wires.cut_off(scene.leader);
    let waited = scene.wait_of_a_user().await;
    assert!(waited <= 6 * round_trip + ms(40) + SYNCS, "{round_trip:?}, idle for {idle:?}: {waited:?}");
}

#[test_support::simulated]
async fn a_user_of_a_busy_cluster_waits_six_round_trips_and_40_ms_for_a_silent_leader() {
    for (size, round_trip) in [(3, 2), (5, 2), (3, 20), (3, 80), (3, 200)] {
        replaced_for_a_waiting_user(size, ms(round_trip), Duration::ZERO).await;
    }
}

#[test_support::simulated]
async fn a_new_leader_commits_in_one_round_trip_however_many_terms_its_log_has() {
    let round_trip = ms(80);
    let Scene { cluster, anna, .. } = Scene::of(3, RaftConfig::default(), round_trip).await;
    register(&anna, "ben", soon()).await.unwrap();
    let write = async || anna.block_user(Block { user: name("anna"), blocked: name("ben") }).await;
    for term in 0..4 {
        for _ in 0..30 {
            try_join_all((0..20).map(|_| write())).await.unwrap();
        }
        let (before, old) = anna.leader().await.unwrap();
        cluster.wires.cut_off(old.id);
        let mut leadership = anna.leadership();
        drop(leadership.wait_for(|now| now.term > before && now.leader.is_some()).await.unwrap());
        let elected = Instant::now();
        write().await.unwrap();
        assert!(elected.elapsed() <= round_trip + SYNCS, "term {term}: {:?}", elected.elapsed());
        cluster.wires.heal(old.id);
        sleep(ms(5_000)).await;
    }
}

#[test_support::simulated]
async fn a_user_of_an_idle_cluster_waits_no_longer() {
    for round_trip in [2, 20, 80, 200] {
        replaced_for_a_waiting_user(3, ms(round_trip), ms(5_100)).await;
    }
}

#[test_support::simulated]
async fn an_idle_cluster_is_quiet_and_still_replaces_a_leader_that_nobody_waits_for() {
    for deaf in [false, true] {
        let scene = Scene::calm().await;
        let writes = scene.writes_a_second().await;
        assert!(writes <= 40, "{writes} messages a second");
        assert!(scene.keeps_its_term().await);
        match deaf {
            true => scene.cluster.wires.deafen(scene.leader),
            false => scene.cluster.wires.cut_off(scene.leader),
        }
        sleep(ms(1_300)).await;
        assert_ne!(leader(&scene.anna).await, scene.leader, "deaf: {deaf}");
    }
}

#[test_support::simulated]
async fn an_idle_leader_that_dies_is_replaced_at_once() {
    let mut scene = Scene::calm().await;
    for follower in scene.followers() {
        scene.cluster.wires.refuse(scene.leader, follower);
        scene.cluster.wires.close(scene.leader, follower);
    }
    scene.cluster.crash_node(scene.leader);
    sleep(ms(20) + SYNCS).await;
    assert!(scene.anna.leadership().borrow().term > scene.term);
}

#[test_support::simulated]
async fn an_idle_leader_keeps_its_term_when_connections_break_under_a_waiting_user() {
    let scene = Scene::calm().await;
    let breaking = async {
        for _ in 0..5 {
            for follower in scene.followers() {
                scene.cluster.wires.close(follower, scene.leader);
                scene.cluster.wires.close(scene.leader, follower);
            }
            sleep(ms(3_100)).await;
        }
    };
    tokio::select! {
        () = scene.complain(None) => unreachable!(),
        () = breaking => assert!(scene.keeps_its_term().await),
    }
}

#[test_support::simulated]
async fn complaints_depose_no_leader_that_answers_and_a_stranger_does_not_shorten_its_time() {
    let scene = Scene::calm().await;
    let stranger = scene.anna.draw_token();
    assert!(scene.survives_complaints(Some(stranger), ms(120)).await);
    assert!(Scene::calm().await.survives_complaints(None, ms(20)).await);
    assert!(!Scene::calm().await.survives_complaints(None, ms(120)).await, "an operator is believed to wait");
}

#[test_support::simulated]
async fn followers_whose_turns_overlap_need_one_term() {
    for later in 19..=27 {
        let scene = Scene::calm().await;
        scene.cluster.wires.cut_off(scene.leader);
        let followers: Vec<u64> = scene.followers().collect();
        // The second in turn learns of the user first.
        for id in followers.into_iter().rev() {
            let address = member(id).client;
            let follower: Connection<Asked, Answer> =
                Connection::open(&scene.cluster.network, &address, Link::Client, TIMEOUT).await.unwrap();
            assert_eq!(
                follower.call(&Asked::unauthenticated(Request::Overdue)).await.unwrap(),
                Ok(Reply::Done)
            );
            sleep(ms(later)).await;
        }
        sleep(ms(500)).await;
        assert_eq!(scene.anna.leader().await.unwrap().0, scene.term + 1, "{later} ms later");
    }
}

#[test_support::simulated]
async fn a_long_lease_stays_long() {
    let scene = Scene::of(3, RaftConfig { lease: ms(600), ..RaftConfig::default() }, ms(2)).await;
    assert!(scene.survives_complaints(None, ms(400)).await);
}

#[test_support::simulated]
async fn a_machine_that_gets_busy_elects_nobody() {
    let scene = Scene::calm().await;
    let writer = Writer::start(&scene.cluster.client());
    for stall in [20, 50, 110, 5, 110, 30, 110] {
        sleep(ms(310)).await;
        scene.stall(ms(stall)).await;
    }
    writer.finish().await;
    assert!(scene.keeps_its_term().await);
}

#[test_support::simulated]
async fn a_sudden_stall_costs_one_election_at_most() {
    let mut scene = Scene::calm().await;
    let (writer, first) = (Writer::start(&scene.cluster.client()), scene.term);
    for _ in 0..4 {
        sleep(ms(310)).await;
        scene.leader = leader(&scene.anna).await;
        scene.stall(ms(90)).await;
    }
    writer.finish().await;
    assert!(scene.anna.leader().await.unwrap().0 <= first + 1);
}

#[test_support::simulated]
async fn a_node_tells_its_round_trips_and_timeouts() {
    let scene = Scene::of(3, RaftConfig::default(), ms(80)).await;
    let timing = scene.anna.node(&member(1).client).timing(TIMEOUT).await.unwrap();
    let round_trips: Vec<_> = timing.round_trips_us.iter().map(|(node, us)| (*node, us / 1_000)).collect();
    assert_eq!(round_trips, [(2, 80), (3, 80)]);
    let timeouts = ["lease", "ping", "resign"].map(|name| timing.timeouts_us[name] / 1_000);
    assert_eq!(timeouts, [150, 105, 280]);
}

#[test_support::simulated]
async fn a_cluster_that_cannot_serve_says_so() {
    let Scene { cluster, anna, leader, .. } = Scene::calm().await;
    (1..=3).for_each(|id| cluster.wires.cut_off(id));
    for id in 1..=3 {
        let reason = alarmed(&anna, &cluster, id, Some(Alarm::NotServing)).await;
        let expected = if id == leader { "no majority confirms" } else { "no message from the leader" };
        assert!(reason.contains(expected), "{reason}");
    }
    (1..=2).for_each(|id| cluster.wires.heal(id));
    for id in 1..=2 {
        alarmed(&anna, &cluster, id, None).await;
    }
    anna.list(name("anna"), None).deadline(soon()).await.unwrap();
    alarmed(&anna, &cluster, 3, Some(Alarm::NotServing)).await;
}
