//! The HTTP endpoints of nodes, over in-memory pipes.

#[cfg(target_os = "linux")]
mod compose;
mod container;
mod docker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::Instant,
};
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_crypto::identity::{ClusterKeys, KeyPair};
use veil_directory::{Quota, Refusal};
use veil_env::{
    Entropy,
    disk::Folder,
    network::{Network, Pipes},
    system_clock,
};
use veil_node::{Environment, Node, NodeConfig, RaftConfig, SealingConfig, SharedKeys};
use veil_types::{Member, UserName};
use veil_wire::client::NodeStatus;

/// A node with its own runtime for Raft, so that it can be killed abruptly.
struct Running {
    node: Node,
    raft: tokio::runtime::Runtime,
    _folder: tempfile::TempDir,
}

impl Running {
    /// Starts a node of a cluster of `size`.
    async fn start(network: &Pipes, id: u64, size: u64) -> Self {
        let member = |id| Member { id, client: format!("n{id}:client"), cluster: format!("n{id}:cluster") };
        let folder = tempfile::tempdir().unwrap();
        let mut config = NodeConfig {
            bootstrap: id == 1,
            plain: true,
            members: (1..=size).map(member).collect(),
            // A long lease, so that the leader does not change during a test on a busy machine.
            raft: RaftConfig { lease: Duration::from_millis(600), ..RaftConfig::default() },
            sealing: SealingConfig { threads: 1, queue: 8, ..SealingConfig::default() },
            ..NodeConfig::of(&member(id))
        };
        config.listen.http = Some(format!("n{id}:http"));
        let raft =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let environment = Environment {
            cluster: Arc::new(network.clone()),
            clients: Arc::new(network.clone()),
            http: Arc::new(network.clone()),
            disk: Arc::new(Folder::create(folder.path()).unwrap()),
            clock: system_clock(),
            entropy: Arc::new(Entropy::from_seed(id)),
            keys: SharedKeys::new(ClusterKeys::from_secret([7; 32])),
            raft_runtime: raft.handle().clone(),
        };
        Self { node: Node::start(config, environment).await.unwrap(), raft, _folder: folder }
    }

    fn kill(self) {
        drop(self.node);
        self.raft.shutdown_background();
    }
}

fn name(text: &str) -> UserName {
    text.parse().unwrap()
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(20)
}

/// A small real PNG.
fn photo() -> bytes::Bytes {
    let mut file = std::io::Cursor::new(Vec::new());
    image::RgbImage::new(64, 48).write_to(&mut file, image::ImageFormat::Png).unwrap();
    file.into_inner().into()
}

/// Head and body of a node's response.
async fn ask(network: &Pipes, id: u64, method: &str, path: &str) -> (String, String) {
    ask_with(network, id, method, path, "").await
}

async fn ask_with(network: &Pipes, id: u64, method: &str, path: &str, headers: &str) -> (String, String) {
    let mut stream = network.dial(&format!("n{id}:http")).await.unwrap();
    let request = format!("{method} {path} HTTP/1.1\r\nHost: n{id}\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

/// Polls the health of a node until it is as expected.
async fn wait_for_health(network: &Pipes, id: u64, code: u16, sentence: &str) {
    let waiting = async {
        loop {
            let (head, body) = ask(network, id, "GET", "/healthz").await;
            if head.starts_with(&format!("HTTP/1.1 {code} ")) && body.contains(sentence) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(20), waiting).await;
    waited.unwrap_or_else(|_| panic!("n{id} never said {code}, {sentence}"));
}

/// The value of a metric with its labels.
fn value(metrics: &str, series: &str) -> f64 {
    let line = metrics.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("no {series} in\n{metrics}")).parse().unwrap()
}

/// Starts three nodes and waits until all are healthy. Also returns the leader, and what the nodes reported
/// before.
async fn cluster(network: &Pipes) -> (BTreeMap<u64, Running>, u64) {
    let mut nodes = BTreeMap::from([(1, Running::start(network, 1, 3).await)]);
    wait_for_health(network, 1, 503, "no leader is known\n").await;
    for id in [2, 3] {
        nodes.insert(id, Running::start(network, id, 3).await);
    }
    for id in [1, 2, 3] {
        wait_for_health(network, id, 200, "ok\n").await;
    }
    let (_, status) = ask(network, 1, "GET", "/status").await;
    let status: NodeStatus = serde_json::from_str(&status).unwrap();
    assert_eq!((status.node, status.members.len()), (1, 3));
    (nodes, status.leadership.leader.unwrap().id)
}

/// Kills all nodes but one. The leader is the last, so that nobody can succeed it.
fn leave_alone(nodes: &mut BTreeMap<u64, Running>, leader: u64, left: u64) {
    let mut others: Vec<u64> = nodes.keys().copied().filter(|id| *id != left).collect();
    others.sort_by_key(|id| *id == leader);
    others.into_iter().filter_map(|id| nodes.remove(&id)).for_each(Running::kill);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_left_alone_is_not_healthy() {
    let network = Pipes::default();
    let (mut nodes, leader) = cluster(&network).await;
    leave_alone(&mut nodes, leader, leader);
    wait_for_health(&network, leader, 503, "no majority confirms that this node still leads").await;
    nodes.into_values().for_each(Running::kill);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_is_left_alone_is_not_healthy_although_it_remembers_its_leader() {
    let network = Pipes::default();
    let (mut nodes, leader) = cluster(&network).await;
    let follower = if leader == 3 { 2 } else { 3 };
    leave_alone(&mut nodes, leader, follower);
    wait_for_health(&network, follower, 503, &format!("no message from the leader, node {leader}, for"))
        .await;
    nodes.into_values().for_each(Running::kill);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_counted_by_kind_and_outcome() {
    let network = Pipes::default();
    let node = Running::start(&network, 1, 1).await;
    wait_for_health(&network, 1, 200, "ok\n").await;
    let client = Client::new(Arc::new(network.clone()), vec!["n1:client".to_owned()], 1).unwrap();
    let key = KeyPair::from_seed([1; 32]);
    let began = Instant::now();
    let register = || client.register(name("anna"), key.public(), None).deadline(soon());
    register().await.unwrap();
    let taken = register().await;
    assert_eq!(taken, Err(ClientError::Refused(Refusal::NameTaken { user: name("anna") })));
    let token = client.draw_token();
    let session = NewSession { token: token.clone(), device: String::new(), lifetime_ms: 60_000 };
    let credential = Credential::Key(key);
    client.log_in(name("anna"), &credential, &session).deadline(soon()).await.unwrap();
    let anna = client.in_session(token);
    anna.seal(name("anna"), BTreeMap::new(), photo()).deadline(soon()).await.unwrap();
    anna.keys().deadline(soon()).await.unwrap();
    // The client repeats a request that is not answered within a second, and the node counts each attempt.
    let repeats = began.elapsed().as_secs() as f64;

    let (head, metrics) = ask(&network, 1, "GET", "/metrics").await;
    assert!(head.contains("content-type: application/openmetrics-text; version=1.0.0"), "{head}");
    for (series, expected) in [
        (r#"veil_requests_total{kind="register",outcome="ok"}"#, 1.0),
        (r#"veil_requests_total{kind="register",outcome="refused"}"#, 1.0),
        (r#"veil_requests_total{kind="keys",outcome="ok"}"#, 1.0),
        (r#"veil_request_duration_seconds_count{kind="register"}"#, 2.0),
        (r#"veil_request_duration_seconds_bucket{le="+Inf",kind="seal"}"#, 1.0),
        ("veil_seal_duration_seconds_count", 1.0),
    ] {
        // A repeated seal is done twice: the second time with the key that is on record.
        let (counted, most) = (value(&metrics, series), expected + 2.0 * repeats);
        assert!((expected..=most).contains(&counted), "{series} is {counted}");
    }
    for (series, expected) in [
        (r#"veil_requests_total{kind="grant",outcome="ok"}"#, 0.0),
        (r#"veil_link_delay_seconds{node="1"}"#, 0.0),
        ("veil_is_leader", 1.0),
        ("veil_leader_id", 1.0),
        ("veil_leader_changes_total", 1.0),
        ("veil_members", 1.0),
        ("veil_users", 1.0),
        ("veil_images", 1.0),
        (&format!("veil_build_info{{version=\"{}\"}}", env!("CARGO_PKG_VERSION")), 1.0),
    ] {
        assert_eq!(value(&metrics, series), expected, "{series}");
    }
    for positive in [
        "veil_term",
        "veil_log_applied_index",
        "veil_client_connections",
        "veil_seal_threads",
        "veil_seal_latency_seconds",
        "veil_cpu_seconds_total",
    ] {
        assert!(value(&metrics, positive) > 0.0, "{positive}");
    }
    node.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quota_that_is_nearly_reached_is_in_the_metrics_and_the_status_until_it_is_raised() {
    let network = Pipes::default();
    let node = Running::start(&network, 1, 1).await;
    wait_for_health(&network, 1, 200, "ok\n").await;
    let client = Client::new(Arc::new(network.clone()), vec!["n1:client".to_owned()], 1).unwrap();
    let key = KeyPair::from_seed([1; 32]);
    client.register(name("anna"), key.public(), None).deadline(soon()).await.unwrap();
    for (users, expected) in [(1, 1.0), (2, 0.0)] {
        client.operator().set_quotas(vec![(Quota::Users, users)]).deadline(soon()).await.unwrap();
        let deadline = soon();
        while value(&ask(&network, 1, "GET", "/metrics").await.1, r#"veil_alarm{kind="quota"}"#) != expected {
            assert!(Instant::now() < deadline, "the alarm is not {expected}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let (_, status) = ask(&network, 1, "GET", "/status").await;
        let status: NodeStatus = serde_json::from_str(&status).unwrap();
        let reasons: Vec<_> = status.alarms.iter().map(|active| active.reason.as_str()).collect();
        let printed = reasons.iter().any(|reason| reason.contains("1 of 1 (100 % of the quota users)"));
        assert_eq!(printed, expected == 1.0, "{reasons:?}");
    }
    node.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_metric_is_explained_and_in_the_manual() {
    let network = Pipes::default();
    let node = Running::start(&network, 1, 1).await;
    // These values are not reported before the node knows whose clocks count, and has measured its load.
    let told = async {
        loop {
            let (_, metrics) = ask(&network, 1, "GET", "/metrics").await;
            if metrics.contains("veil_clock_offset_seconds") && metrics.contains("veil_health_age_seconds{") {
                return metrics;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let told = tokio::time::timeout(Duration::from_secs(20), told).await;
    let metrics = told.expect("it tells how far its clock is off");
    let lines = metrics.strip_suffix("# EOF\n").expect("it ends as OpenMetrics does").lines();
    let mut explained = BTreeSet::new();
    for line in lines {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, text) = help.split_once(' ').unwrap();
            assert!(name.starts_with("veil_") && text.len() > 8, "{line}");
            assert!(explained.insert(name), "{name} is explained twice");
        } else if !line.starts_with("# ") {
            let (series, number) = line.rsplit_once(' ').unwrap();
            number.parse::<f64>().unwrap();
            let name = series.split('{').next().unwrap();
            let mut suffixes = ["_total", "_bucket", "_count", "_sum", "_info"].iter();
            let family = suffixes.find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
            assert!(explained.contains(family), "{line}");
        }
    }
    node.kill();

    let (mut rows, mut help) = (BTreeMap::new(), "");
    for line in metrics.lines() {
        match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["#", "HELP", _, text] => help = text.trim_end_matches('.'),
            ["#", "TYPE", name, kind] => {
                let series = match kind {
                    "counter" => format!("{name}_total"),
                    "info" => format!("{name}_info"),
                    _ => name.to_owned(),
                };
                let labels: BTreeSet<_> = metrics
                    .lines()
                    .filter_map(|line| {
                        line.strip_prefix(&series)?.trim_start_matches("_count").strip_prefix('{')
                    })
                    .flat_map(|labels| labels.split(',').filter_map(|label| label.split_once('=')))
                    .map(|(label, _)| format!("`{label}`"))
                    .collect();
                let row =
                    format!("| `{series}` | {kind} | {} | {help} |\n", Vec::from_iter(labels).join(", "));
                rows.insert(series, row);
            }
            _ => {}
        }
    }
    let counted = metrics.lines().filter_map(|line| line.strip_prefix("veil_requests_total{kind=\""));
    let kinds: BTreeSet<_> =
        counted.map(|rest| format!("- `{}`\n", rest.split('"').next().unwrap())).collect();
    let body = format!(
        "[Monitoring](../operating/monitoring.md) explains alarms, outcomes and stages.\n\n\
         | metric | type | labels | meaning |\n| --- | --- | --- | --- |\n{}\n## Request kinds\n\n{}",
        String::from_iter(rows.into_values()),
        String::from_iter(kinds)
    );
    test_support::manual::generated("metrics", "Metrics", "a node's `/metrics`", &body);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_paths_and_methods_are_refused_with_a_sentence() {
    let network = Pipes::default();
    let node = Running::start(&network, 1, 1).await;
    let (head, body) = ask(&network, 1, "GET", "/admin").await;
    assert!(head.starts_with("HTTP/1.1 404 "), "{head}");
    assert_eq!(body, "Available: /metrics, /healthz and /status.\n");
    let (head, body) = ask(&network, 1, "POST", "/status").await;
    assert!(head.starts_with("HTTP/1.1 405 ") && head.contains("\r\nallow: GET, HEAD\r\n"), "{head}");
    assert_eq!(body, "Only GET and HEAD are supported.\n");
    let (head, body) = ask(&network, 1, "HEAD", "/status").await;
    assert!(head.starts_with("HTTP/1.1 200 ") && body.is_empty(), "{head}\n{body}");
    node.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promtool_accepts_the_metrics_that_curl_gets() {
    let network = Pipes::default();
    let node = Running::start(&network, 1, 1).await;
    let (head, metrics) = ask_with(&network, 1, "GET", "/metrics", "Accept: */*\r\n").await;
    node.kill();
    assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, metrics).unwrap();
    let mut promtool = std::process::Command::new("promtool");
    let Ok(checked) = promtool.args(["check", "metrics"]).stdin(file.reopen().unwrap()).output() else {
        return test_support::skip("there is no promtool");
    };
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));
}
