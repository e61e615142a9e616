//! Faults that meet on a node, in virtual time.

use futures_util::future::BoxFuture;
use loadgen_cluster::{
    Description, DiskControl, DriverFuture, LinkControl, MemberKind, NodeControl,
    access::NodeAccess,
    link::{DirectedLink, Links, Shape},
};
use loadgen_scenario::{After, Trigger, fault::FaultKind};

use super::*;

/// Three nodes and the service `db`. It records the calls that it gets, with their second.
#[derive(Debug)]
struct Recording {
    members: Vec<Member>,
    links: Links,
    start: Instant,
    calls: parking_lot::Mutex<Vec<String>>,
}

impl Recording {
    fn new() -> Self {
        Self {
            members: (1..=3).map(|id| Member { id, client: String::new(), cluster: String::new() }).collect(),
            links: Links::between(&[1, 2, 3, MemberKind::Service.number(0)]),
            start: Instant::now(),
            calls: Default::default(),
        }
    }

    fn call(&self, name: &str, node: NodeId) -> DriverFuture<'_> {
        self.calls.lock().push(format!("{name}:{node}@{}", self.start.elapsed().as_secs()));
        Box::pin(async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            Ok(())
        })
    }
}

macro_rules! recorded {
    ($($name:ident)*) => {
        $(fn $name(&self, node: NodeId) -> DriverFuture<'_> {
            self.call(stringify!($name), node)
        })*
    };
}

impl NodeControl for Recording {
    recorded!(kill stop restart pause resume wipe);

    fn throttle(&self, node: NodeId, share: Option<f64>) -> DriverFuture<'_> {
        self.call(if share.is_some() { "slow" } else { "fast" }, node)
    }
}

impl DiskControl for Recording {
    recorded!(fill free);
}

impl LinkControl for Recording {
    fn change_links<'a>(
        &'a self,
        links: &'a [DirectedLink],
        change: &'a (dyn Fn(&mut Shape) + Sync),
    ) -> DriverFuture<'a> {
        self.links.change(links, change);
        self.call(if self.shape(links[0]).is_cut() { "cut" } else { "open" }, links[0].0)
    }

    fn shape(&self, link: DirectedLink) -> Shape {
        self.links.shape(link)
    }

    fn comes_through(&self, from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>> {
        Box::pin(async move { Ok((!self.shape((from, to)).is_cut()).then_some(Duration::ZERO)) })
    }
}

impl Cluster for Recording {
    fn members(&self) -> &[Member] {
        &self.members
    }

    fn services(&self) -> Vec<(NodeId, String)> {
        vec![(MemberKind::Service.number(0), "db".to_owned())]
    }

    fn disks(&self) -> Option<&dyn DiskControl> {
        Some(self)
    }

    fn access(&self) -> NodeAccess {
        NodeAccess::plain()
    }

    fn describe(&self) -> Description {
        Description::default()
    }

    fn end(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// Reads `kill:n1@1+2`, or `kill:n1@1+2:heal`, which also waits until a second after that event.
fn fault(text: &str) -> Fault {
    let parts: Vec<_> = text.split([':', '@', '+']).collect();
    let target = match parts[1] {
        "leader" => Target::Leader,
        "random" => Target::Random,
        "all" => Target::All,
        "follower" => Target::Follower,
        "same" => Target::Same,
        "others" => Target::Others,
        name => loadgen_scenario::Member::named(name, 9).into(),
    };
    let seconds = |index: usize| Duration::from_secs(parts[index].parse().unwrap());
    let mut events = [After::Injection, After::Election, After::Heal, After::AllHealed].into_iter();
    let after = events.find(|after| parts.get(4) == Some(&after.name()));
    let trigger = after.map(|after| Trigger { after, wait: Duration::from_secs(1) });
    Fault {
        at: seconds(2),
        heal: Some(seconds(3)),
        trigger,
        ..Fault::new(FaultKind::named(parts[0]).unwrap(), target)
    }
}

/// The calls that these faults make while n1 leads. All of them must be injected and healed.
async fn calls(schedule: &str) -> String {
    let faults: Vec<_> = schedule.split(' ').map(fault).collect();
    let cluster = Arc::new(Recording::new());
    let targets = Targets { nodes: cluster.clone(), workers: 0, peers: None, database: None };
    let (_leads, leadership) =
        watch::channel(Leadership { term: 1, leader: Some(cluster.members[0].clone()) });
    let (_runs, load) = watch::channel(Progress::Running);
    let told = mpsc::unbounded_channel().0;
    let injector = Injector::new(targets, leadership, cluster.start, load, told, Recorder::default(), None);
    let log = timeout(HOUR, injector.run(&faults, 1)).await.expect(schedule);
    assert!(log.failures.is_empty() && injected(&log).len() >= faults.len(), "{schedule}: {log:?}");
    assert_eq!(nodes_of(&log, EventKind::Fault), nodes_of(&log, EventKind::Heal), "{schedule}");
    cluster.calls.lock().join(" ")
}

#[tokio::test(start_paused = true)]
async fn faults_on_one_node_overlap() {
    for (schedule, expected) in [
        ("partition:leader@1+8 kill:leader@2+1", "cut:1@1 kill:1@2 restart:1@3 open:1@9"),
        ("kill:db@1+3 partition:db@2+4", "kill:3001@1 cut:3001@2 restart:3001@4 open:3001@6"),
        ("partition:n1@1+2 partition:n1@2+2", "cut:1@1 cut:1@2 cut:1@3 open:1@4"),
        ("pause:n1@1+8 kill:n1@2+1", "pause:1@1 kill:1@2 restart:1@3"),
        ("pause:n1@1+8 stop:n1@2+1", "pause:1@1 resume:1@2 stop:1@2 restart:1@3"),
        (
            "pause:all@1+8 kill:n1@2+1",
            "pause:1@1 pause:2@1 pause:3@1 kill:1@2 restart:1@3 resume:2@9 resume:3@9",
        ),
        ("throttle:n1@1+8 kill:n1@2+1", "slow:1@1 kill:1@2 restart:1@3 slow:1@3 fast:1@9"),
        ("throttle:n1@1+2 pause:n1@2+3", "slow:1@1 pause:1@2 resume:1@5 fast:1@5"),
        ("kill:n1@1+4 disk_full:n1@2+9", "kill:1@1 fill:1@2 free:1@5 restart:1@5"),
    ] {
        assert_eq!(calls(schedule).await, expected, "{schedule}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_three_faults_block_each_other_or_signal_a_node_that_is_down() {
    let kinds = ["kill", "restart", "pause", "throttle", "disk_full"];
    let faults = kinds.map(|kind| ["1+1", "1+3", "2+2"].map(|time| format!("{kind}:n1@{time}"))).concat();
    let count = faults.len();
    for index in 0..count.pow(3) {
        let schedule = [1, count, count * count].map(|step| faults[index / step % count].as_str()).join(" ");
        let calls = calls(&schedule).await;
        let mut state = "up";
        for call in calls.split(' ').filter_map(|call| call.split(':').next()) {
            state = match (state, call) {
                ("up" | "paused", "kill") | ("up", "stop") => "down",
                ("up", "pause") => "paused",
                ("paused", "resume") | ("down", "restart") => "up",
                ("up", "slow" | "fast") | (_, "fill") | ("up" | "down", "free") => state,
                _ => panic!("{call} while {state}: {schedule}: {calls}"),
            };
        }
        assert_eq!(state, "up", "{schedule}: {calls}");
    }
}

#[tokio::test(start_paused = true)]
async fn drawn_targets_are_unaffected_nodes_if_there_are_any() {
    assert!(calls("throttle:n2@1+8 kill:follower@2+1").await.contains("kill:3@2"));
    assert!(calls("throttle:n1@1+8 throttle:n3@1+8 kill:random@2+1").await.contains("kill:2@2"));
    assert!(calls("kill:n2@1+8 throttle:n3@1+8 kill:follower@2+1").await.contains("kill:3@2"));
}

#[tokio::test(start_paused = true)]
async fn a_fault_waits_long_for_a_leader_and_stays_apart_from_later_ones() {
    let calls = calls("kill:n1@1+60 pause:leader@2+5 kill:all@63+1").await;
    assert!(calls.starts_with("kill:1@1 restart:1@61 pause:1@61 resume:1@66 kill:1@66"), "{calls}");
}

#[tokio::test]
async fn an_unknown_service_is_named_with_those_that_exist() {
    let topology = Topology::of(&Recording::new());
    let error = check_names(&["kill:db@1+1", "kill:bd@2+1"].map(fault), &topology).unwrap_err();
    assert_eq!(
        error.to_string(),
        "fault[1]: there is no node or service \"bd\"; expected one of n1, n2, n3, db"
    );
}

#[tokio::test(start_paused = true)]
async fn a_fault_waits_for_its_trigger() {
    for (schedule, expected) in [
        ("partition:leader@1+8 kill:same@1+1:injection", "cut:1@1 kill:1@2 restart:1@3 open:1@9"),
        (
            "pause:n2@1+2 kill:others@1+1:heal",
            "pause:2@1 resume:2@3 kill:1@4 kill:3@4 restart:1@5 restart:3@5",
        ),
        ("pause:n2@1+2 kill:same@7+1:heal", "pause:2@1 resume:2@3 kill:2@7 restart:2@8"),
        ("pause:n2@1+2 kill:n3@1+1:election", "pause:2@1 resume:2@3 kill:3@4 restart:3@5"),
        (
            "pause:n1@1+5 pause:n2@2+1 kill:n3@2+1:all_healed",
            "pause:1@1 pause:2@2 resume:2@3 resume:1@6 kill:3@7 restart:3@8",
        ),
    ] {
        assert_eq!(calls(schedule).await, expected, "{schedule}");
    }
}
