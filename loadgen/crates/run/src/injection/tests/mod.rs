mod overlaps;
mod processes;

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use loadgen_cluster::{LinkNeeds, NodeControl as _, NodeLimits};
use loadgen_record::EventKind;
use loadgen_scenario::{
    Fault, Target, When,
    fault::{Kill, Restart},
};
use loadgen_veil::{StartOptions, VeilNodes};
use tokio::{sync::watch, time::Instant};
use veil_config::{NodeConfig, RaftConfig, SealingConfig};
use veil_types::{Member, NodeId};
use veil_wire::client::Leadership;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

/// A cluster of processes that do nothing, and the channels that faults use.
struct StandIns {
    cluster: Arc<loadgen_drivers::Processes>,
    leadership: watch::Sender<Leadership>,
    load: watch::Sender<Progress>,
    folder: tempfile::TempDir,
}

impl StandIns {
    async fn new(nodes: u32) -> Self {
        Self::of(nodes, "node.sh").await
    }

    /// Starts a script of this folder in place of each node.
    async fn of(nodes: u32, script: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder for the nodes");
        let options = StartOptions {
            nodes,
            founders: nodes,
            folder: folder.path().to_owned(),
            program: Path::new(env!("CARGO_MANIFEST_DIR")).join("src/injection/tests").join(script),
            raft: RaftConfig::default(),
            sealing: SealingConfig::default(),
            links: LinkNeeds::None,
            tls: false,
            seed: 1,
            operations: 0,
            limits: NodeLimits::default(),
            slow_disk: None,
            coordinator: Default::default(),
            store: None,
            keep_data: false,
        };
        let cluster = Arc::new(VeilNodes::start_processes(options).await.expect("the stand-ins start"));
        Self {
            cluster,
            leadership: watch::Sender::default(),
            load: watch::Sender::new(Progress::Running),
            folder,
        }
    }

    fn lead(&self, id: NodeId) {
        let leader = Member { id, client: String::new(), cluster: String::new() };
        self.leadership.send_replace(Leadership { term: id, leader: Some(leader) });
    }

    async fn inject_all(&self, faults: &[Fault]) -> Injected {
        self.run_with_events(faults, mpsc::unbounded_channel().0).await
    }

    async fn run_with_events(&self, faults: &[Fault], told: mpsc::UnboundedSender<Event>) -> Injected {
        let (cluster, leadership) = (self.cluster.clone(), self.leadership.subscribe());
        let targets = Targets { nodes: cluster, workers: 0, peers: None, database: None };
        Injector::new(
            targets,
            leadership,
            Instant::now(),
            self.load.subscribe(),
            told,
            Recorder::default(),
            None,
        )
        .run(faults, 1)
        .await
    }

    /// Injects these faults, and ends the load when this many nodes were affected.
    async fn run_until(&self, faults: &[Fault], affected: usize) -> Injected {
        let (told, mut events) = mpsc::unbounded_channel::<Event>();
        let ending = async {
            let mut seen = 0;
            while seen < affected {
                let event = events.recv().await.expect("another fault is injected");
                seen += usize::from(event.event == EventKind::Fault);
            }
            self.load.send_replace(Progress::Over);
        };
        tokio::join!(self.run_with_events(faults, told), ending).0
    }
}

fn kill(target: Target, at_ms: u64, heal: Duration) -> Fault {
    Fault {
        at: Duration::from_millis(at_ms),
        spread: Duration::ZERO,
        when: When::Due,
        trigger: None,
        kind: Kill.into(),
        target,
        heal: Some(heal),
    }
}

fn nodes_of(log: &Injected, kind: EventKind) -> Vec<NodeId> {
    let mut nodes: Vec<_> = log.events.iter().filter(|e| e.event == kind).map(|e| e.node).collect();
    nodes.sort_unstable();
    nodes
}

/// Waits until `condition` holds, and then ends the load.
async fn end_when(stage: &StandIns, condition: impl Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    stage.load.send_replace(Progress::Over);
}

#[tokio::test]
async fn a_fault_that_is_not_injected_when_the_load_is_over_never_is() {
    let stage = StandIns::new(1).await;
    let late = Fault { at: HOUR, ..kill(Target::node(1), 0, HOUR) };
    let began = Instant::now();
    // There is no leader, so the second fault waits for one.
    let leaderless = Fault { heal: None, ..kill(Target::Leader, 0, HOUR) };
    let faults = [late, leaderless];
    let (log, ()) = tokio::join!(stage.inject_all(&faults), end_when(&stage, || true));
    assert_eq!((log.events, log.failures), (vec![], vec![]));
    assert!(began.elapsed() < HOUR);
}

#[tokio::test]
async fn without_a_coordinator_there_is_nobody_to_kill() {
    // The stand-ins do not answer, so no coordinator is known.
    let stage = StandIns::new(1).await;
    let faults = [kill(Target::Coordinator, 0, HOUR)];
    let (log, ()) = tokio::join!(stage.inject_all(&faults), end_when(&stage, || true));
    assert_eq!((log.events, log.failures), (vec![], vec![]));
}

#[tokio::test]
async fn a_fault_that_was_due_a_moment_before_the_load_was_over_is_injected() {
    let stage = StandIns::new(1).await;
    stage.lead(1);
    stage.load.send_replace(Progress::Over);
    let log = stage.inject_all(&[kill(Target::Leader, 0, HOUR)]).await;
    assert_eq!(nodes_of(&log, EventKind::Fault), [1], "{log:?}");
    assert_eq!(nodes_of(&log, EventKind::Heal), [1], "{log:?}");
}

#[tokio::test]
async fn nothing_is_injected_once_the_load_was_cut_short() {
    let stage = StandIns::new(1).await;
    stage.lead(1);
    stage.load.send_replace(Progress::CutShort);
    let log = stage.inject_all(&[kill(Target::Leader, 0, HOUR)]).await;
    assert_eq!((log.events, log.failures), (vec![], vec![]));
}

#[tokio::test]
async fn a_fault_that_is_active_is_healed_at_once_when_the_load_is_over() {
    let stage = StandIns::new(1).await;
    let injected = || stage.cluster.is_down(1);
    let faults = [kill(Target::node(1), 0, HOUR)];
    let (log, ()) = tokio::join!(stage.inject_all(&faults), end_when(&stage, injected));
    assert_eq!(nodes_of(&log, EventKind::Fault), [1]);
    assert_eq!(nodes_of(&log, EventKind::Heal), [1]);
    assert!(log.failures.is_empty() && !stage.cluster.is_down(1));
}

/// The fault and node of each injection, in order.
fn injected(log: &Injected) -> Vec<(usize, NodeId)> {
    let faults = log.events.iter().filter(|event| event.event == EventKind::Fault);
    faults.filter_map(|event| Some((event.fault?, event.node))).collect()
}

#[tokio::test]
async fn overlapping_random_faults_affect_different_nodes_and_wait_until_one_is_free() {
    let stage = StandIns::new(3).await;
    let mut faults: Vec<_> = (0..4).map(|i| kill(Target::Random, i * 50, HOUR)).collect();
    faults[1].heal = Some(Duration::from_millis(300));
    let log = stage.run_until(&faults, 4).await;
    let nodes: Vec<_> = injected(&log).into_iter().map(|(_, node)| node).collect();
    assert_eq!(nodes_of(&log, EventKind::Heal).len(), 4, "{log:?}");
    assert_eq!(BTreeSet::from_iter(&nodes[..3]).len(), 3, "{log:?}");
    // The last fault gets the node that was healed.
    assert_eq!(nodes[3], nodes[1], "{log:?}");
    assert!(log.failures.is_empty(), "{log:?}");
}

#[tokio::test]
async fn what_finds_no_free_node_until_the_load_is_over_is_not_injected() {
    let stage = StandIns::new(2).await;
    let faults: Vec<_> = (0..3).map(|_| kill(Target::Random, 0, HOUR)).collect();
    let log = stage.run_until(&faults, 2).await;
    assert_eq!(nodes_of(&log, EventKind::Fault), [1, 2], "{log:?}");
    assert!(log.failures.is_empty(), "{log:?}");
}

#[tokio::test]
async fn a_fault_that_waits_until_the_load_is_over_says_why() {
    let stage = StandIns::new(2).await;
    let long = LONG_WAIT + Duration::from_millis(500);
    let faults = [
        kill(Target::node(1), 0, HOUR),
        kill(Target::node(1), 0, HOUR),
        kill(Target::node(2), long.as_millis() as u64, HOUR),
    ];
    let log = stage.run_until(&faults, 2).await;
    assert_eq!(log.failures.len(), 1, "{log:?}");
    assert!(log.failures[0].detail.contains("another fault blocked it (target: n1)"), "{log:?}");
}

#[tokio::test]
async fn all_leaves_out_who_is_down_and_the_leader_is_one_who_is_up() {
    let stage = StandIns::new(3).await;
    stage.lead(1);
    let faults = [
        kill(Target::Leader, 0, HOUR),
        kill(Target::Leader, 100, HOUR),
        kill(Target::All, 1500, Duration::from_millis(50)),
    ];
    let leading = async {
        while !stage.cluster.is_down(1) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        // The second fault waits until there is another leader.
        tokio::time::sleep(Duration::from_millis(200)).await;
        stage.lead(2);
    };
    let (log, ()) = tokio::join!(stage.run_until(&faults, 3), leading);
    assert_eq!(injected(&log), [(0, 1), (1, 2), (2, 3)], "{:?}", log.failures);
    assert!(log.failures.is_empty(), "{log:?}");
}

#[tokio::test]
async fn a_minority_and_a_majority_are_drawn_from_the_seed() {
    for (target, nodes, count) in [
        (Target::Minority, 3, 1),
        (Target::Majority, 3, 2),
        (Target::Minority, 5, 2),
        (Target::Majority, 5, 3),
    ] {
        let stage = StandIns::new(nodes).await;
        let down = || (1..=u64::from(nodes)).filter(|node| stage.cluster.is_down(*node)).count();
        let faults = [kill(target.clone(), 0, HOUR)];
        let (log, ()) = tokio::join!(stage.inject_all(&faults), end_when(&stage, || down() == count));
        assert_eq!(nodes_of(&log, EventKind::Fault).len(), count, "{target} of {nodes}");
        assert!(log.failures.is_empty(), "{:?}", log.failures);
    }
}

#[tokio::test]
async fn a_fault_that_waits_for_a_healthy_cluster_spares_one_that_does_not_answer() {
    let stage = StandIns::new(1).await;
    let waiting = [Fault { when: When::Healthy, ..kill(Target::node(1), 0, HOUR) }];
    let ending = async {
        // The stand-ins do not answer, so the fault waits until the load is over.
        tokio::time::sleep(Duration::from_millis(300)).await;
        stage.load.send_replace(Progress::Over);
    };
    let (log, ()) = tokio::join!(stage.inject_all(&waiting), ending);
    assert_eq!((log.events, log.failures), (vec![], vec![]));
    assert!(!stage.cluster.is_down(1));
}

#[tokio::test]
async fn who_is_restarted_is_back_as_soon_as_it_has_ended() {
    let stage = StandIns::new(1).await;
    let restart = Fault { kind: Restart.into(), heal: None, ..kill(Target::node(1), 0, HOUR) };
    let log = stage.inject_all(&[restart]).await;
    assert!(log.failures.is_empty(), "{:?}", log.failures);
    let [injected, healed] = &log.events[..] else { panic!("{:?}", log.events) };
    assert_eq!((injected.event, healed.event), (EventKind::Fault, EventKind::Heal));
    assert!(stage.folder.path().join("n1/ended-in-order").exists() && !stage.cluster.is_down(1));
    assert!(healed.invoked_s - injected.completed_s < 0.1, "{:?}", log.events);
}

#[tokio::test]
async fn a_node_that_is_down_cannot_be_killed_or_paused() {
    let stage = StandIns::new(1).await;
    stage.cluster.kill(1).await.unwrap();
    let again = stage.cluster.kill(1).await.unwrap_err();
    assert_eq!(again.to_string(), "node n1: it is not running");
    assert!(stage.cluster.pause(1).await.is_err());
    assert!(stage.cluster.kill(9).await.is_err());
    // Killing the remaining processes is no error.
    stage.cluster.end().await;
}

#[tokio::test]
async fn a_dropped_cluster_leaves_configurations_and_logs_and_no_data() {
    let stage = StandIns::new(2).await;
    let node = stage.folder.path().join("n2");
    let config = NodeConfig::load(&node.join("node.toml")).expect("it was written");
    config.cluster_keys().expect("the configuration says where the key is");
    while !node.join("data/log").exists() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    drop(stage.cluster);
    assert!(node.join("node.toml").exists() && node.join("log.txt").exists());
    assert!(!node.join("data").exists() && config.cluster_keys().is_err());
}

#[tokio::test]
async fn a_node_that_is_asked_to_end_is_given_the_time_to() {
    let stage = StandIns::new(1).await;
    stage.cluster.stop(1).await.expect("the stand-in ends");
    assert!(stage.folder.path().join("n1/ended-in-order").exists(), "its parent hurried it");
    assert!(stage.cluster.is_down(1));
    assert!(stage.cluster.stop(1).await.is_err());
}
