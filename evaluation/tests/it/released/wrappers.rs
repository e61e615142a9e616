//! The deprecated functions do what they did.

use std::{
    collections::HashMap,
    env,
    process::{Command, ExitCode},
    sync::Arc,
    time::Duration,
};

use clap::Parser as _;
use evaluation_synthetic::SyntheticRun;
use loadgen::{
    cluster::{Cluster, LinkNeeds, NodeLimits, ProcessCluster, StartOptions},
    fault::inject_all,
    photos::Photos,
    record::{Call, EventKind, Outcome},
    scenario::{Fault, FaultKind, OperationKind, Target, When},
    workload::{Names, Part, Planned, Prepared, World},
};
use tokio::{sync::watch, time::Instant};
use veil::{
    balance::{HealthSample, HealthTable},
    client::Client,
    consensus::{Disk, Folder},
    directory::{Actor, Caller, Directory, MAX_GROUPS, Place, Query, Quotas, Refusal, Restore, Wish},
    identity::SessionToken,
    node::{RaftConfig, SealingConfig},
    peer::SealedCopy,
    wire::{
        client::Leadership,
        connections::Connections,
        frame::{CLIENT_FRAME_LIMIT, Link, PEER_FRAME_LIMIT},
    },
};

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_operated_with_the_methods_of_the_first_release() {
    let folder = tempfile::tempdir().unwrap();
    let options = StartOptions {
        nodes: 2,
        founders: 1,
        folder: folder.path().join("nodes"),
        program: env!("CARGO_BIN_EXE_evaluation").into(),
        raft: RaftConfig::default(),
        sealing: SealingConfig::default(),
        links: LinkNeeds::Cuts,
        tls: true,
        seed: 1,
        operations: 0,
        limits: NodeLimits::default(),
        slow_disk: None,
        coordinator: Default::default(),
        store: None,
        keep_data: false,
    };
    let cluster: Arc<dyn Cluster> = Arc::new(ProcessCluster::start(options).await.unwrap());
    let [first, second] = cluster.members() else { panic!("{cluster:?}") };
    let (at, soon) = (first.client.as_str(), || Instant::now() + TIMEOUT);
    let outside = cluster.outside();
    let client = Client::new(outside.network().unwrap(), vec![at.to_owned()], 1).unwrap();

    // Users have no operator's certificate, and take their routes.
    let routes = HashMap::from([("localhost:1".to_owned(), at.to_owned())]);
    let user = Client::new(outside.security.network(routes).unwrap(), vec![at.to_owned()], 1).unwrap();
    let world = World::new(1, Part::WHOLE, Names::default(), Photos::tiny(1));
    let planned = Planned { op: 7, due_ns: 0, kind: OperationKind::Register, user: 0, draw: 1 };
    for operation in [Prepared::register(0), Prepared::choose(planned, &world)] {
        assert!(matches!(operation.call(), Call::Register { .. }));
        let done = operation.perform(&user, &world, soon()).await;
        assert!(matches!(done.outcome, Outcome::Ok(_)), "{done:?}");
    }
    let status = user.status("localhost:1", TIMEOUT).await.unwrap();
    assert_eq!((status.node, status.users), (1, 2));
    assert!(user.users_of(at, TIMEOUT).await.is_err());

    let users = client.users_of(at, TIMEOUT).await.unwrap();
    assert_eq!(users.iter().map(|name| name.as_str()).collect::<Vec<_>>(), ["r0000007", "u0000000"]);
    assert_eq!(client.images_of(at, TIMEOUT).await.unwrap(), []);
    assert!(client.hash_of(at, TIMEOUT).await.unwrap().0 >= 2);
    assert!(!client.write_stages(at, TIMEOUT).await.unwrap().is_empty());
    let seen = client.watch_leadership(at, Leadership::default()).await.unwrap();
    assert_eq!(seen.leader.as_ref(), Some(first));
    let (_, records) = client.dump(Place::Users(None), soon()).await.unwrap();
    assert_eq!(records.len(), 2);
    assert_eq!(client.restore(client.request_id(), Restore { records }, soon()).await, Ok(0));
    assert_eq!(client.rewrap(soon()).await.unwrap().1, 0);

    client.add_member(second.clone(), soon()).await.unwrap();
    assert_eq!(&client.transfer_leadership(Some(2), soon()).await.unwrap(), second);
    client.remove_member(1, soon()).await.unwrap();
    let members = client.members(soon()).await.unwrap();
    assert_eq!(members.iter().map(|role| role.member.id).collect::<Vec<_>>(), [2]);

    let pause = |at_s| Fault {
        kind: FaultKind::named("pause").unwrap(),
        heal: Some(Duration::from_millis(10)),
        at: Duration::from_secs(at_s),
        spread: Duration::ZERO,
        when: When::Due,
        target: Target::Node(2),
    };
    let (end, over) = watch::channel(false);
    let inject = async |fault| {
        inject_all(&[fault], 1, cluster.clone(), client.leadership(), Instant::now(), over.clone()).await
    };
    let events = inject(pause(0)).await.events;
    assert_eq!(
        events.iter().map(|event| event.event).collect::<Vec<_>>(),
        [EventKind::Fault, EventKind::Heal]
    );
    let late = tokio::time::timeout(TIMEOUT, inject(pause(3_600)));
    let (late, _) = tokio::join!(late, async { end.send_replace(true) });
    assert_eq!(late.unwrap().events, []);

    for refused in [cluster.fill_disk(2).await, cluster.free_disk(2).await] {
        assert_eq!(refused.unwrap_err().to_string(), "node n2 has no disk of its own");
    }
    // These have moved to supertraits.
    cluster.change_links(&[(1, 2)], &|shape| shape.cuts += 1).await.unwrap();
    assert!(cluster.shape((1, 2)).is_cut());
    cluster.kill(2).await.unwrap();
}

/// The log and the handlers of signals belong to the process, so the test starts itself again.
#[test]
fn the_main_function_of_the_first_release_works() {
    const FOLDER: &str = "RELEASED_MAIN_FOLDER";
    if let Ok(folder) = env::var(FOLDER) {
        veil::cli::init_tracing();
        let code = veil::cli::run(veil::cli::Cli::parse_from(["veil", "cluster", "init", &folder]));
        assert_eq!(code, ExitCode::SUCCESS);
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut itself = Command::new(env::current_exe().unwrap());
    let output =
        itself.arg("the_main_function_of_the_first_release").env(FOLDER, folder.path()).output().unwrap();
    assert!(output.status.success() && folder.path().join("n1/node.toml").exists(), "{output:?}");
}

#[test]
fn an_error_is_described_with_each_cause_once() {
    let error = anyhow::anyhow!("no room").context("log: no room").context("cannot start");
    assert_eq!(veil::cli::describe(&error), "cannot start: log: no room");
}

#[test]
fn a_health_table_chooses_the_least_busy_node_that_has_reported_recently() {
    let (mut table, now) = (HealthTable::default(), Duration::from_secs(100));
    let sample = |active| HealthSample { active, latency_ms: 5.0, workers: 1, ..HealthSample::default() };
    table.report(1, sample(3), now);
    table.report(2, sample(0), now);
    assert_eq!([(); 4].map(|()| table.assign(&[], now).unwrap()), [2, 2, 2, 1]);
    assert_eq!(table.assign(&[2], now), Some(1));
    assert_eq!(table.assign(&[], now + Duration::from_secs(1)), None);
}

#[test]
fn a_wish_becomes_the_permission_that_it_needs() {
    let (anna, ben) = ("anna".parse().unwrap(), "ben".parse().unwrap());
    let user = Caller::User("anna".parse().unwrap(), SessionToken::from_bytes([1; 32]).id());
    let ask = |caller, wish: Wish<'_>| Directory::default().authorise(caller, &wish.into());
    assert_eq!(ask(&user, Wish::User), Ok(()));
    assert_eq!(ask(&Caller::Stranger, Wish::User), Err(Refusal::NoSession));
    assert_eq!(ask(&user, Wish::Seal { owner: &anna }), Ok(()));
    assert!(matches!(ask(&user, Wish::Seal { owner: &ben }), Err(Refusal::NotYou { .. })));
    let hash = Query::from(veil::directory::question::Hash);
    for wish in [Wish::Cluster, Wish::Query(&hash)] {
        assert_eq!(ask(&user, wish), Err(Refusal::OperatorsOnly));
        assert_eq!(ask(&Caller::Operator, wish), Ok(()));
    }
}

#[test]
fn a_sealed_copy_is_read_directly() {
    let (file, sealed) =
        (tempfile::NamedTempFile::new().unwrap(), veil_user::sealed_copy::fixtures::sealed());
    std::fs::write(&file, &sealed).unwrap();
    let copy = SealedCopy::open(file.path(), TIMEOUT).unwrap();
    assert_eq!(copy.bytes().unwrap(), sealed);
    assert_eq!(copy.block().unwrap().as_bytes(), copy.read().unwrap().block.as_bytes());
}

#[test]
fn a_snapshot_is_saved_and_loaded_in_one_piece() {
    let folder = tempfile::tempdir().unwrap();
    let disk: Arc<dyn Disk> = Arc::new(Folder::create(folder.path()).unwrap());
    assert_eq!(disk.load_snapshot().unwrap(), None);
    for bytes in [&b"the first one"[..], b"another"] {
        disk.save_snapshot(bytes).unwrap();
        assert_eq!(disk.load_snapshot().unwrap().as_deref(), Some(bytes));
    }
}

#[test]
fn limits_have_their_released_values() {
    assert_eq!([CLIENT_FRAME_LIMIT, PEER_FRAME_LIMIT], [80 << 20, 16 << 20]);
    assert_eq!([Link::Client, Link::Cluster].map(Link::frame_limit), [CLIENT_FRAME_LIMIT, PEER_FRAME_LIMIT]);
    assert_eq!(Connections::up_to(7).limit(), 7);
    assert_eq!(MAX_GROUPS as u64, Quotas::default().groups_per_user);
}

#[test]
fn renamed_variants_are_patterns() {
    assert!(matches!(Actor::Unauthenticated, Actor::Stranger));
    let waits = When::ALL.map(|when| match when {
        When::Due => false,
        When::Whole => true,
    });
    assert_eq!(waits, [false, true]);
}

#[test]
fn the_released_faults_have_their_defaults_and_their_methods() {
    assert!(FaultKind::EACH.iter().all(|kind| FaultKind::named(kind.name()) == Some(*kind)));
    let single = FaultKind::EACH.iter().filter(|kind| kind.strikes_one()).map(|kind| kind.name());
    assert_eq!(single.collect::<Vec<_>>(), ["replace", "halves", "bridge"]);
}

#[test]
fn a_failover_has_its_leaders_and_the_time_from_answer_to_answer() {
    let run = loadgen::compat::convert::released(SyntheticRun::leader_kill().run());
    let leaders: Vec<_> = evaluation::failover::leaders(&run).collect();
    let [before, after] = leaders[..] else { panic!("{leaders:?}") };
    let failover = &evaluation::failover::analyse(&run)[0];
    assert_eq!(failover.nodes, [before.1]);
    assert!(before.0 < failover.injected_s && failover.injected_s < after.0 && before.2 < after.2);
    assert_eq!(Some(failover.unavailable.ms()), failover.unavailable.at_most_ms());
}
