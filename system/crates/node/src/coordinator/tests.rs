//! Tests who coordinates, with a log in memory.

use veil_config::CoordinatorConfig;
use veil_election::{
    CoordinatorAnswer, CoordinatorRequest, Epoch, Message, Strategy,
    balance::{HealthSample, PolicyName, TaskState},
};
use veil_env::{
    Entropy,
    network::{Network as _, Pipes},
};
use veil_types::RequestId;
use veil_wire::{
    client::{Reply, Request},
    connections::Connections,
    frame::Link,
    server::{Caller, Service, serve},
};

use super::{cluster_port::CoordinatorLinks, health::Health, *};
use crate::{memory_log::SingleNode, metrics::Metrics, pool::Pool};

const ASSIGN: TaskRequest = TaskRequest::Assign { task: Some(RequestId(9)), avoid: Vec::new() };

/// Node `id` and its tasks. It has no measurements of load yet.
fn idle(id: NodeId, log: &Arc<SingleNode>) -> (Arc<Health>, Arc<Tasks>) {
    let pool = Arc::new(Pool::start(1, 1).unwrap());
    let health = Arc::new(Health::new(PolicyName::default(), pool, Connections::default()));
    let tasks = Tasks::new(id, log.clone(), health.clone(), Arc::new(Entropy::from_seed(id)));
    (health, Arc::new(tasks))
}

#[tokio::test]
async fn the_leader_of_the_log_coordinates_and_each_of_its_terms_is_an_epoch() {
    let log = Arc::new(SingleNode::new(1));
    let [first, second] = [1, 2].map(|id| Coordinator::new(id, &*log, idle(id, &log).1, None));
    let epochs = async || {
        let mut epochs = Vec::new();
        for coordinator in [&first, &second] {
            let tenure = coordinator.primary.tenure().await.ok().map(|tenure| tenure.epoch);
            let known = coordinator.coordination();
            assert_eq!(tenure, known.epoch.filter(|_| known.is_own).map(|epoch| epoch.number));
            epochs.push(tenure);
        }
        epochs
    };
    assert_eq!(epochs().await, [Some(1), None]);
    log.elect(2);
    assert_eq!(epochs().await, [None, Some(2)]);
    log.elect(1);
    assert_eq!(epochs().await, [Some(3), None]);
}

#[tokio::test(start_paused = true)]
async fn nobody_waits_for_a_task_that_has_ended() {
    let log = Arc::new(SingleNode::new(1));
    let ((_, tasks), began) = (idle(1, &log), Instant::now());
    let (task, until) = (RequestId(9), began + TASK_TIMEOUT);
    let (waited, ended) = tokio::join!(
        tasks.answer(1, TaskRequest::Await { task, worker: 2 }, until),
        tasks.answer(1, TaskRequest::End { tasks: vec![task] }, until)
    );
    assert_eq!((waited, ended), (TaskAnswer::Worker { node: 2 }, TaskAnswer::Ended));
    assert!(began.elapsed() < TASK_TIMEOUT / 2, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_that_was_paused_takes_nobody_for_lost_before_it_has_asked() {
    let log = Arc::new(SingleNode::new(1));
    let ((health, tasks), began) = (idle(1, &log), Instant::now());
    let report = |node| health.report(node, HealthSample::default(), began.elapsed());
    let tend = async || {
        tasks.tend(1);
        tasks.answer(1, TaskRequest::Await { task: RequestId(9), worker: 2 }, Instant::now()).await
    };
    report(2);
    assert_eq!(tend().await, TaskAnswer::Worker { node: 2 });
    tokio::time::advance(Duration::from_secs(5)).await;
    report(1);
    assert_eq!(tend().await, TaskAnswer::Worker { node: 2 });
    // Node 2 is still silent.
    tokio::time::advance(TENDING).await;
    assert_eq!(tend().await, TaskAnswer::Worker { node: 1 });
}

/// A node that is working on one task, and answers nothing else.
struct Busy;

impl Service for Busy {
    type Request = Asked;
    type Answer = Answer;

    async fn answer(self: Arc<Self>, _caller: Caller, asked: Asked) -> Answer {
        match asked.request {
            Request::Working => Ok(Reply::Working(vec![RequestId(9)])),
            _ => std::future::pending().await,
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_coordinator_learns_from_the_workers_which_tasks_they_have() {
    let (log, network) = (Arc::new(SingleNode::new(1)), Pipes::default());
    let clients = network.listen(&log.members()[0].client).await.unwrap();
    tokio::spawn(serve(clients, Link::Client, Arc::new(Busy), Connections::default()));
    let (_, tasks) = idle(1, &log);
    let nodes = Arc::new(Links::new(Arc::new(network), Link::Client, 1));
    tokio::spawn(Coordinator::new(1, &*log, tasks.clone(), None).tend_tasks(nodes));
    while tasks.counts().0 == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let TaskAnswer::Tasks(known) = tasks.answer(1, TaskRequest::List, Instant::now()).await else {
        panic!("no list")
    };
    assert_eq!(known.iter().map(|task| (task.image.0, task.worker)).collect::<Vec<_>>(), [(9, 1)]);
}

/// The elections of the only node of a cluster.
fn alone() -> Arc<Elections> {
    let config = CoordinatorConfig::of(Strategy::LoadBully);
    let links = CoordinatorLinks::new(Arc::new(Pipes::default()));
    let (log, metrics) = (Arc::new(SingleNode::new(1)), Arc::new(Metrics::new()));
    let (health, tasks) = idle(1, &log);
    let (elections, inbox) = Elections::new(1, &config, log, links, health, tasks, metrics);
    tokio::spawn(elections.clone().take_part(config.strategy.begin(1), inbox));
    elections
}

#[tokio::test(start_paused = true)]
async fn a_node_alone_coordinates_and_works_itself() {
    let elections = alone();
    assert_eq!(elections.ask_coordinator(ASSIGN).await, Ok(TaskAnswer::Worker { node: 1 }));
    let expected = Coordination { epoch: Some(Epoch { number: 1, node: 1 }), is_own: true };
    assert_eq!(elections.coordination(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_worker_refuses_the_orders_of_a_coordinator_whose_epoch_is_over() {
    let elections = alone();
    assert_eq!(elections.ask_coordinator(ASSIGN).await, Ok(TaskAnswer::Worker { node: 1 }));
    let order = async |number, node| {
        elections.clone().answer(CoordinatorRequest::Order { epoch: Epoch { number, node } }).await
    };
    let own = Some(Epoch { number: 1, node: 1 });
    assert_eq!(order(0, 9).await, CoordinatorAnswer::Refused { latest: own });
    // An order also informs the worker of a new coordinator.
    let later = Epoch { number: 5, node: 2 };
    assert_eq!(order(later.number, later.node).await, CoordinatorAnswer::Taken);
    while elections.coordination().epoch != Some(later) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(!elections.coordination().is_own);
    assert_eq!(order(1, 1).await, CoordinatorAnswer::Refused { latest: Some(later) });
    let refused = CoordinatorAnswer::Refused { latest: Some(later) };
    assert_eq!(elections.clone().answer(CoordinatorRequest::Task(ASSIGN)).await, refused);
}

#[tokio::test(start_paused = true)]
async fn the_elected_coordinator_keeps_the_tasks_and_learns_of_others_from_who_waits_for_them() {
    let elections = alone();
    let ask = async |request| match elections.clone().answer(CoordinatorRequest::Task(request)).await {
        CoordinatorAnswer::Task(answer) => answer,
        other => panic!("{other:?}"),
    };
    assert_eq!(elections.ask_coordinator(ASSIGN).await, Ok(TaskAnswer::Worker { node: 1 }));
    // An earlier coordinator has assigned this one.
    let (task, worker) = (RequestId(10), 2);
    let waited = ask(TaskRequest::Await { task, worker }).await;
    assert_eq!(waited, TaskAnswer::Worker { node: worker });
    let listed = async || {
        let TaskAnswer::Tasks(tasks) = ask(TaskRequest::List).await else { panic!("no list") };
        tasks.into_iter().map(|task| (task.image.0, task.worker, task.state)).collect::<Vec<_>>()
    };
    let (open, ended) = (TaskState::Assigned, TaskState::Acknowledged);
    assert_eq!(listed().await, [(9, 1, open), (10, 2, open)]);
    assert_eq!(ask(TaskRequest::End { tasks: vec![task] }).await, TaskAnswer::Ended);
    assert_eq!(listed().await, [(9, 1, open), (10, 2, ended)]);
}

#[tokio::test(start_paused = true)]
async fn who_waits_for_a_task_is_answered_when_another_node_coordinates() {
    let elections = alone();
    assert_eq!(elections.ask_coordinator(ASSIGN).await, Ok(TaskAnswer::Worker { node: 1 }));
    let wait = CoordinatorRequest::Task(TaskRequest::Await { task: RequestId(9), worker: 1 });
    let later = Epoch { number: 5, node: 2 };
    let (waited, ordered) = tokio::join!(
        elections.clone().answer(wait),
        elections.clone().answer(CoordinatorRequest::Order { epoch: later })
    );
    assert_eq!(ordered, CoordinatorAnswer::Taken);
    assert_eq!(waited, CoordinatorAnswer::Refused { latest: Some(later) });
}

#[tokio::test(start_paused = true)]
async fn a_stranger_does_not_take_part() {
    let elections = alone();
    assert_eq!(elections.ask_coordinator(ASSIGN).await, Ok(TaskAnswer::Worker { node: 1 }));
    let message = Message::Heartbeat { epoch: Epoch { number: 9, node: 7 }, line: Vec::new() };
    let heard = elections.clone().answer(CoordinatorRequest::Election { from: 7, message }).await;
    assert!(matches!(heard, CoordinatorAnswer::Heard { .. }));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(elections.coordination().is_own);
}
