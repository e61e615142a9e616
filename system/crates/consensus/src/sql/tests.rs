//! Tests nodes that share a simulated database: leases, lost answers, lost connections, lost data.
//!
//! The clock is paused, and only advances while all tasks are idle. So no lease expires because the machine is busy.

mod database;

use std::{collections::BTreeMap, time::Duration};

use tokio::task::JoinHandle;
use veil_crypto::identity::PublicKey;
use veil_directory::{Action, Actor, Applied, Effect, Register};
use veil_env::{network::Pipes, system_clock};
use veil_types::RequestId;
use veil_wire::{alarm::Alarm, connections::Connections, server::serve};

use self::database::{Connection, Fault, Tables};
use super::*;
use crate::{BarrierError, ProposeError, ReplicatedLog as _};

/// A snapshot is made after this many entries.
const EVERY: u64 = 16;

fn member(id: NodeId) -> Member {
    Member { id, client: format!("c{id}"), cluster: format!("p{id}") }
}

/// A process that runs as a node.
struct Process {
    log: Arc<SqlLog>,
    connection: Arc<Connection>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for Process {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Process {
    async fn register(&self, request: RequestId, number: u32) -> Result<Applied, ProposeError> {
        let user = format!("user-{number}").parse().unwrap();
        let register = Register { user, key: PublicKey::from_bytes([1; 32]), password: None };
        self.log.propose(request, Actor::Unauthenticated, Action::Register(register)).await
    }

    fn users(&self) -> usize {
        self.log.directory().counts().0
    }
}

#[derive(Default)]
struct Scene {
    tables: Tables,
    pipes: Pipes,
    nodes: BTreeMap<NodeId, Process>,
    processes: u64,
}

impl Scene {
    /// Three nodes, which found a cluster.
    async fn new() -> Self {
        let mut scene = Self::default();
        for id in 1..=3 {
            scene.start(id).await;
        }
        scene
    }

    /// Starts a process that other nodes cannot reach.
    fn process(&mut self, id: NodeId) -> Process {
        self.processes += 1;
        let connection = Arc::new(Connection::to(&self.tables));
        let disk = DiskId::new(self.processes, id.into());
        let network = Arc::new(self.pipes.clone());
        let log = SqlLog::on(id, connection.clone(), network, disk, system_clock(), EVERY);
        let founding = (id == 1).then(|| (1..=3).map(member).collect());
        let tasks = vec![tokio::spawn(log.clone().take_part(founding))];
        Process { log, connection, tasks }
    }

    async fn start(&mut self, id: NodeId) {
        let mut process = self.process(id);
        let listener = self.pipes.listen(&member(id).cluster).await.unwrap();
        let serving = serve(listener, Link::Cluster, process.log.clone(), Connections::default());
        process.tasks.push(tokio::spawn(serving));
        self.nodes.insert(id, process);
    }

    async fn stop(&mut self, id: NodeId) {
        let mut process = self.nodes.remove(&id).unwrap();
        for task in std::mem::take(&mut process.tasks) {
            task.abort();
            // Its address is free when the task has ended.
            let _ = task.await;
        }
    }

    /// Waits for a leader in an epoch after this one.
    async fn leader_after(&self, epoch: u64) -> (u64, NodeId) {
        until(|| {
            let leads = |(id, node): (&NodeId, &Process)| Some((node.log.leads_in()?, *id));
            self.nodes.iter().filter_map(leads).max().filter(|(now, _)| *now > epoch)
        })
        .await
    }

    fn request(&self, number: u32) -> RequestId {
        RequestId::new(self.tables.now_ms(), number.into())
    }

    /// Registers a user, asking one node after the other until there is an answer.
    async fn register(&self, number: u32) {
        let request = self.request(number);
        for node in self.nodes.values().cycle() {
            match node.register(request, number).await {
                Ok(answer) => return assert_eq!(answer, Ok(Effect::Registered)),
                Err(_) => tokio::time::sleep(Duration::from_millis(1)).await,
            }
        }
    }

    /// Waits until all nodes are equal and reflect the whole log.
    async fn converge(&self) {
        until(|| {
            let last = self.tables.extent().1;
            let hash = |node: &Process| {
                let directory = node.log.directory();
                (directory.applied() == last).then(|| directory.hash().unwrap())
            };
            let mut hashes = self.nodes.values().map(hash);
            let first = hashes.next()??;
            hashes.all(|hash| hash == Some(first)).then_some(())
        })
        .await;
    }
}

/// Polls until there is a value, with a generous time limit: snapshots are made by real threads, for which the clock does not
/// wait.
async fn until<T>(mut found: impl FnMut() -> Option<T>) -> T {
    let looking = async {
        loop {
            if let Some(found) = found() {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(3_600), looking).await.expect("it never came to that")
}

#[tokio::test(start_paused = true)]
async fn one_node_leads_all_have_the_same_directory_and_read_what_was_acknowledged() {
    let scene = Scene::new().await;
    let (_, leader) = scene.leader_after(0).await;
    let followers = || scene.nodes.iter().filter(move |(id, _)| **id != leader).map(|(_, node)| node);
    for number in 0..40 {
        scene.register(number).await;
        for node in followers() {
            node.log.read_barrier().await.unwrap();
            assert_eq!(node.users(), number as usize + 1);
        }
    }
    for node in followers() {
        assert_eq!(node.log.leader_barrier().await, Err(BarrierError::NotLeader));
        assert_eq!(node.register(scene.request(1_000), 1_000).await, Err(ProposeError::NotLeader));
    }
    scene.nodes[&leader].log.leader_barrier().await.unwrap();
    scene.converge().await;
}

#[tokio::test(start_paused = true)]
async fn another_node_passes_a_proposal_on() {
    let scene = Scene::new().await;
    let (_, leader) = scene.leader_after(0).await;
    let follower = &scene.nodes[&(leader % 3 + 1)];
    let known = until(|| follower.log.leadership().borrow().leader.clone()).await;
    assert_eq!(known, member(leader));
    let (user, key) = ("anna".parse().unwrap(), PublicKey::from_bytes([1; 32]));
    let register = Action::Register(Register { user, key, password: None });
    let answer = follower.log.propose_to(&known, scene.request(1), Actor::Unauthenticated, register).await;
    assert_eq!(answer, Ok(Ok(Effect::Registered)));
}

#[tokio::test(start_paused = true)]
async fn a_change_is_made_once_whatever_happens_to_its_transaction() {
    let scene = Scene::new().await;
    let (_, leader) = scene.leader_after(0).await;
    let leader = &scene.nodes[&leader];
    let faults =
        [Fault::Conflict, Fault::Lost { done: true, cut: false }, Fault::Lost { done: false, cut: false }];
    for (number, fault) in (1..).zip(faults) {
        leader.connection.inject(fault);
        assert_eq!(
            leader.register(scene.request(number), number).await,
            Ok(Ok(Effect::Registered)),
            "{fault:?}"
        );
        assert_eq!(scene.tables.extent().1, u64::from(number), "{fault:?}");
    }
    scene.converge().await;
}

/// What other transactions see may not be on the disk yet, so finding a change in the log does not confirm it.
#[tokio::test(start_paused = true)]
async fn only_a_commit_confirms_a_change_and_whoever_asks_again_gets_the_first_answer() {
    for done in [true, false] {
        let scene = Scene::new().await;
        let (epoch, first) = scene.leader_after(0).await;
        let (first, request) = (&scene.nodes[&first], scene.request(1));
        first.connection.inject(Fault::Lost { done, cut: true });
        let (answer, next) = tokio::join!(first.register(request, 1), async {
            let (_, next) = scene.leader_after(epoch).await;
            first.connection.cut(false);
            next
        });
        assert!(matches!(answer, Err(ProposeError::OutcomeUnknown(_))), "{answer:?}");
        assert_eq!(scene.nodes[&next].register(request, 1).await, Ok(Ok(Effect::Registered)));
        scene.converge().await;
        assert_eq!(first.users(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_another_leader_has_prevented_was_certainly_not_made() {
    let scene = Scene::new().await;
    let (epoch, first) = scene.leader_after(0).await;
    let first = &scene.nodes[&first];
    // The node does not know it yet.
    let lease = store::Lease { epoch: epoch + 1, holder: None, process: String::new(), left: Duration::ZERO };
    assert_eq!(first.connection.grant(epoch, &lease).await, Ok(true));
    assert_eq!(first.register(scene.request(1), 1).await, Err(ProposeError::NotLeader));
}

#[tokio::test(start_paused = true)]
async fn nothing_of_an_earlier_epoch_is_appended() {
    let scene = Scene::new().await;
    let (epoch, leader) = scene.leader_after(0).await;
    let stale = &scene.nodes[&leader];
    let previous = stale.log.machine.at();
    let batch = batch::Batch { at: previous.next(1, b"late"), commands: b"late".to_vec() };
    stale.log.leave_to(None).await.unwrap();
    assert_eq!(stale.connection.append(epoch, &previous, &batch).await, Ok(false));
    assert_eq!(scene.tables.extent(), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn without_the_database_nodes_answer_stale_reads_and_say_so() {
    let scene = Scene::new().await;
    scene.register(1).await;
    scene.converge().await;
    for node in scene.nodes.values() {
        node.connection.cut(true);
    }
    for node in scene.nodes.values() {
        until(|| node.log.alarms().is_active(Alarm::Database).then_some(())).await;
        assert_eq!(node.log.leadership().borrow().leader, None);
        assert!(matches!(node.log.read_barrier().await, Err(BarrierError::Unconfirmed(_))));
        assert_eq!(node.users(), 1);
        assert!(node.log.age() >= Some(lease::LEASE / 2));
    }
    for node in scene.nodes.values() {
        node.connection.cut(false);
    }
    scene.register(2).await;
    for node in scene.nodes.values() {
        until(|| (!node.log.alarms().is_active(Alarm::Database)).then_some(())).await;
    }
    scene.converge().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lacks_what_is_no_longer_in_the_log_reads_a_snapshot() {
    let mut scene = Scene::new().await;
    let mut number = 0;
    while scene.tables.extent().0 == 0 {
        scene.register(number).await;
        number += 1;
        // The leader makes snapshots when it looks at the database.
        for node in scene.nodes.values() {
            node.log.read_barrier().await.unwrap();
        }
    }
    scene.stop(3).await;
    scene.start(3).await;
    scene.converge().await;
    assert_eq!(scene.nodes[&3].users(), number as usize);
}

#[tokio::test(start_paused = true)]
async fn nodes_follow_a_database_that_has_lost_something_and_say_so() {
    let scene = Scene::new().await;
    scene.register(1).await;
    scene.register(2).await;
    scene.converge().await;
    scene.tables.lose_last();
    for node in scene.nodes.values() {
        until(|| node.log.alarms().is_active(Alarm::Database).then_some(())).await;
        let alarms = node.log.alarms().active();
        assert!(alarms[0].reason.contains("lacks entry 2"), "{alarms:?}");
    }
    scene.converge().await;
    scene.register(3).await;
    scene.converge().await;
    assert_eq!(scene.nodes[&1].users(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_of_what_the_database_has_lost_does_not_count() {
    let scene = Scene::new().await;
    scene.register(1).await;
    scene.converge().await;
    let node = &scene.nodes[&1];
    let state = node.log.machine.copy();
    scene.tables.lose_last();
    let written = snapshot::write(&*node.connection, state, 1).await;
    assert!(matches!(written, Err(snapshot::SnapshotError::NotInLog)), "{written:?}");
    assert_eq!(node.connection.snapshot().await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn snapshots_that_fail_do_not_pile_up_in_the_database() {
    let scene = Scene::new().await;
    scene.tables.fill(true);
    let mut numbers = 0..;
    for failures in 1..=3 {
        for number in numbers.by_ref().take(EVERY as usize) {
            scene.register(number).await;
        }
        let before = scene.tables.chunks().1;
        until(|| (scene.tables.chunks().1 > before).then_some(())).await;
        assert_eq!(scene.tables.chunks().0, 1, "after {failures} failures");
    }
    scene.tables.fill(false);
    until(|| scene.nodes.values().all(|node| node.log.seen.lock().progress.snapshot > 0).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn no_second_cluster_is_founded_when_the_tables_are_gone() {
    let scene = Scene::new().await;
    scene.register(1).await;
    scene.converge().await;
    scene.tables.remove();
    for node in scene.nodes.values() {
        until(|| node.log.alarms().is_active(Alarm::Database).then_some(())).await;
        assert_eq!(node.users(), 1);
    }
    assert!(!scene.tables.is_founded());
}

#[tokio::test(start_paused = true)]
async fn members_come_lead_and_go() {
    let mut scene = Scene::new().await;
    let (_, leader) = scene.leader_after(0).await;
    scene.start(4).await;
    let log = scene.nodes[&leader].log.clone();
    log.add_member(member(4), false, Duration::ZERO).await.unwrap();
    assert!(log.transfer(Some(4)).await.is_err(), "it has no vote");
    log.add_member(member(4), true, Duration::ZERO).await.unwrap();
    assert_eq!(log.transfer(Some(4)).await.unwrap().leader, Some(member(4)));
    let (_, now) = scene.leader_after(0).await;
    assert_eq!(now, 4);
    scene.nodes[&4].log.remove_member(leader).await.unwrap();
    assert_eq!(log.failed().await, format!("node {leader} was removed from the cluster"));
    scene.nodes[&4].log.hand_over().await;
    assert!(!scene.nodes[&4].log.leads());
}

#[tokio::test(start_paused = true)]
async fn a_late_change_of_the_members_undoes_no_later_one() {
    let scene = Scene::new().await;
    let (epoch, leader) = scene.leader_after(0).await;
    let leader = &scene.nodes[&leader];
    let known = leader.log.roles().await.unwrap();
    let newcomer = MemberRole { member: member(4), voter: false };
    let late = [known.clone(), vec![newcomer]].concat();
    let removed = leader.log.id % 3 + 1;
    leader.log.remove_member(removed).await.unwrap();
    assert_eq!(leader.connection.set_members(epoch, &known, &late).await, Ok(false));
    assert!(leader.log.roles().await.unwrap().iter().all(|role| role.member.id != removed));
}

#[tokio::test(start_paused = true)]
async fn of_two_processes_of_a_node_the_later_one_stays() {
    let mut scene = Scene::new().await;
    let (epoch, leader) = scene.leader_after(0).await;
    let later = scene.process(leader);
    let reason = scene.nodes[&leader].log.failed().await;
    assert!(reason.contains("another process"), "{reason}");
    assert!(until(|| later.log.leads_in()).await > epoch);
}

#[tokio::test(start_paused = true)]
async fn newer_tables_stop_running_and_starting_nodes_and_stay_as_they_are() {
    let mut scene = Scene::new().await;
    scene.register(0).await;
    scene.tables.upgrade(crate::SQL_FORMAT.written + 1);
    let before = (scene.tables.epoch(), scene.tables.extent());
    scene.stop(1).await;
    scene.start(1).await;
    for node in scene.nodes.values() {
        let reason = node.log.failed().await;
        assert!(
            reason.ends_with("veil_format: version is 2, this program reads 1: upgrade the program"),
            "{reason}"
        );
    }
    assert!(scene.nodes.values().all(|node| node.log.leads_in() != before.0));
    assert_eq!((scene.tables.epoch(), scene.tables.extent()), before);

    scene.tables.remove();
    scene.tables.upgrade(crate::SQL_FORMAT.written + 1);
    let founder = scene.process(1);
    founder.log.failed().await;
    assert!(!scene.tables.is_founded());
}

#[tokio::test(start_paused = true)]
async fn slow_appends_in_a_row_do_not_cost_the_leader_its_lease() {
    const APPENDS: u32 = 14;
    let scene = &Scene::new().await;
    let (epoch, leader) = scene.leader_after(0).await;
    let node = &scene.nodes[&leader];
    let slow = Duration::from_millis(600);
    // Each proposal arrives while the previous one is appended.
    let proposing = (0..APPENDS).map(|number| async move {
        tokio::time::sleep((slow * number).saturating_sub(slow / 2)).await;
        node.connection.inject(Fault::Slow(slow));
        assert_eq!(node.register(scene.request(number), number).await, Ok(Ok(Effect::Registered)));
    });
    futures_util::future::join_all(proposing).await;
    assert_eq!(scene.tables.epoch(), Some(epoch));
}

#[test]
#[cfg(debug_assertions)]
fn planted_bugs_are_found() {
    use veil_types::mutant::{Mutant, assert_found_by};
    assert_found_by(Mutant::LateRenewal, slow_appends_in_a_row_do_not_cost_the_leader_its_lease);
}
