//! How much a cluster on this machine can do: durable directory writes and linearizable reads a second with
//! three nodes, and seals a second with one node and with three.
//!
//!     cargo bench -p loadgen --bench throughput
//!
//! Closed loop: each client has one request in flight. The nodes are real processes with real syncs.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Context;
use clap::{Parser, ValueEnum};
use futures_util::{StreamExt, TryStreamExt, stream};
use loadgen_cli::node::{self as child, NodeCommand};
use loadgen_cluster::{Cluster, LinkNeeds, NodeLimits};
use loadgen_photos::Photos;
use loadgen_veil::{StartOptions, VeilNodes};
use serde::Serialize;
use veil_client::{Client, Credential, NewSession};
use veil_crypto::identity::KeyPair;
use veil_directory::Describe;
use veil_node::{RaftConfig, SealingConfig};
use veil_types::{ImageId, UserName};
use veil_wire::client::StageTimes;

/// The size of the value that is written or read, bytes.
const VALUE: usize = 100;
/// Connections to each node, shared by all clients. More of them are not faster.
const CONNECTIONS: usize = 2;
/// How many images are described and read, at most; clients take turns.
const IMAGES: u64 = 64;
/// How many of them are sealed at a time, beforehand.
const SEALED_AT_A_TIME: usize = 8;

/// The timeout for asking a node about its stages.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Parser)]
#[command(
    about = "Measures durable writes, linearizable reads and seals per second of clusters on this machine"
)]
struct Arguments {
    #[command(subcommand)]
    command: Option<NodeCommand>,
    /// How long each row is measured, after a warm-up of a fifth of that.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    time: Duration,
    /// Measures one kind of operation alone.
    #[arg(long)]
    only: Option<Kind>,
    /// How many clients there are, one row each; seals have 1 and 16.
    #[arg(long, value_delimiter = ',', default_value = "1,16,256,1000")]
    clients: Vec<u64>,
    /// Without TLS.
    #[arg(long)]
    plain: bool,
    /// Under each row of writes, says where they spent their time on the leader.
    #[arg(long)]
    stages: bool,
    /// Prints one JSON document in place of the table.
    #[arg(long)]
    json: bool,
    /// Passed by cargo.
    #[arg(long, hide = true)]
    bench: bool,
}

#[derive(Clone, Copy, PartialEq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Writes,
    Reads,
    Seals,
}

/// One line of the table.
#[derive(Serialize)]
struct Row {
    kind: Kind,
    nodes: u32,
    clients: u64,
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    /// Of writes, if they are asked for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stages: Vec<StageTimes>,
}

#[derive(Serialize)]
struct Document {
    tls: bool,
    seconds_a_row: f64,
    value_bytes: usize,
    rows: Vec<Row>,
}

// As in the executables.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<std::process::ExitCode> {
    let arguments = Arguments::parse();
    if let Some(command) = &arguments.command {
        return Ok(child::main(command));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(measure_all(&arguments))?;
    Ok(std::process::ExitCode::SUCCESS)
}

async fn measure_all(arguments: &Arguments) -> anyhow::Result<()> {
    let each = |kind, nodes, clients: &[u64]| clients.iter().map(|&c| (kind, nodes, c)).collect::<Vec<_>>();
    let all = [
        each(Kind::Writes, 3, &arguments.clients),
        each(Kind::Reads, 3, &arguments.clients),
        each(Kind::Seals, 1, &[1, 16]),
        each(Kind::Seals, 3, &[1, 16]),
    ];
    let mut rows = Vec::new();
    let wanted =
        all.into_iter().flatten().filter(|(kind, ..)| arguments.only.is_none_or(|only| only == *kind));
    if !arguments.json {
        println!("{:<34} {:>10} {:>10} {:>10}", "", "per second", "p50 ms", "p99 ms");
    }
    for (kind, nodes, clients) in wanted {
        let measured = match kind {
            Kind::Writes => measure(nodes, clients, arguments, write).await,
            Kind::Reads => measure(nodes, clients, arguments, read).await,
            Kind::Seals => measure(nodes, clients, arguments, seal).await,
        };
        let Measured { latencies, mut stages } = measured?;
        if kind != Kind::Writes {
            stages.clear();
        }
        let row = Row::new(kind, nodes, clients, &latencies, arguments.time, stages);
        if !arguments.json {
            let what = kind.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned());
            let Row { per_second, p50_ms, p99_ms, .. } = row;
            let what = format!("{what}, {nodes} nodes, {clients} clients");
            println!("{what:<34} {per_second:>10.0} {p50_ms:>10.2} {p99_ms:>10.2}");
            for StageTimes { stage, p50_us, p99_us, .. } in &row.stages {
                println!("  {stage:<43} {:>10.2} {:>10.2}", *p50_us as f64 / 1e3, *p99_us as f64 / 1e3);
            }
        }
        rows.push(row);
    }
    if arguments.json {
        let seconds_a_row = arguments.time.as_secs_f64();
        let document = Document { tls: !arguments.plain, seconds_a_row, value_bytes: VALUE, rows };
        println!("{}", serde_json::to_string_pretty(&document)?);
    }
    Ok(())
}

impl Row {
    /// `latencies` are sorted.
    fn new(
        kind: Kind,
        nodes: u32,
        clients: u64,
        latencies: &[Duration],
        time: Duration,
        stages: Vec<StageTimes>,
    ) -> Self {
        let at = |share: f64| match latencies.len() {
            0 => f64::NAN,
            count => latencies[((count - 1) as f64 * share) as usize].as_secs_f64() * 1e3,
        };
        let per_second = latencies.len() as f64 / time.as_secs_f64();
        Self { kind, nodes, clients, per_second, p50_ms: at(0.5), p99_ms: at(0.99), stages }
    }
}

struct Fixture {
    /// Asks in the session of the owner.
    client: Client,
    owner: UserName,
    images: Vec<ImageId>,
    photos: Photos,
}

impl Fixture {
    fn image(&self, client: u64) -> ImageId {
        self.images[client as usize % self.images.len()]
    }

    /// Says something new of an image, of [`VALUE`] bytes.
    async fn describe(&self, image: ImageId, number: u64) -> anyhow::Result<()> {
        let description = format!("{number:0VALUE$}");
        let describe = Describe { owner: self.owner.clone(), image, title: String::new(), description };
        Ok(self.client.describe(describe).deadline(deadline()).await?)
    }
}

/// One durable write: an owner describes an image.
async fn write(fixture: Arc<Fixture>, client: u64, number: u64) -> anyhow::Result<()> {
    fixture.describe(fixture.image(client), number).await
}

/// One linearizable read: what [`write`] writes.
async fn read(fixture: Arc<Fixture>, client: u64, _number: u64) -> anyhow::Result<()> {
    let details =
        fixture.client.image(fixture.owner.clone(), fixture.image(client)).deadline(deadline()).await?;
    anyhow::ensure!(details.description.len() == VALUE, "unexpected image details: {details:?}");
    Ok(())
}

/// One sealing of a photo, recorded in the directory.
async fn seal(fixture: Arc<Fixture>, client: u64, number: u64) -> anyhow::Result<()> {
    let number = (client * 1_000_000 + number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let original = bytes::Bytes::from_owner(fixture.photos.pick(number).clone().bytes);
    let request = fixture.client.request_id();
    fixture
        .client
        .seal(fixture.owner.clone(), BTreeMap::new(), original)
        .request(request)
        .deadline(deadline())
        .await?;
    Ok(())
}

fn deadline() -> tokio::time::Instant {
    tokio::time::Instant::now() + Duration::from_secs(20)
}

/// A user who is logged in, with images that are described.
async fn populate(client: Client, images: u64) -> anyhow::Result<Fixture> {
    let owner = UserName::try_from("owner".to_owned())?;
    let key = KeyPair::from_seed([1; 32]);
    client.register(owner.clone(), key.public(), None).deadline(deadline()).await?;
    let token = client.draw_token();
    let session = NewSession { token: token.clone(), device: String::new(), lifetime_ms: 3_600_000 };
    client.log_in(owner.clone(), &Credential::Key(key), &session).deadline(deadline()).await?;
    let client = client.in_session(token);
    let photos = Photos::built_in(1);
    let original = bytes::Bytes::from_owner(photos.pick(0).clone().bytes);
    let seals = (0..images).map(|_| {
        let (client, owner, original) = (client.clone(), owner.clone(), original.clone());
        async move { client.seal(owner, BTreeMap::new(), original).deadline(deadline()).await }
    });
    let sealed = stream::iter(seals).buffer_unordered(SEALED_AT_A_TIME);
    let images = sealed.map_ok(|sealed| sealed.image).try_collect().await?;
    let fixture = Fixture { client, owner, images, photos };
    for image in &fixture.images {
        fixture.describe(*image, 0).await?;
    }
    Ok(fixture)
}

struct Measured {
    /// The latencies of all operations that began and ended during the measurement, sorted.
    latencies: Vec<Duration>,
    /// Where writes spent their time on the leader, if that was asked for.
    stages: Vec<StageTimes>,
}

/// Measures one operation with this many clients, on a new cluster.
async fn measure<F>(
    nodes: u32,
    clients: u64,
    &Arguments { time, plain, stages, .. }: &Arguments,
    operation: impl Fn(Arc<Fixture>, u64, u64) -> F + Copy + Send + 'static,
) -> anyhow::Result<Measured>
where
    F: Future<Output = anyhow::Result<()>> + Send,
{
    let folder = tempfile::tempdir()?;
    let cluster = VeilNodes::start_processes(StartOptions {
        links: LinkNeeds::None,
        tls: !plain,
        seed: 1,
        operations: 0,
        limits: NodeLimits::default(),
        slow_disk: None,
        coordinator: Default::default(),
        store: None,
        keep_data: false,
        nodes,
        founders: nodes,
        folder: folder.path().to_owned(),
        program: std::env::current_exe()?,
        raft: RaftConfig::default(),
        sealing: SealingConfig::default(),
    })
    .await?;
    let addresses = cluster.members().iter().map(|member| member.client.clone()).collect();
    let client = Client::new(cluster.network()?, addresses, CONNECTIONS)?;
    let fixture = Arc::new(populate(client, clients.min(IMAGES)).await?);

    let begin = Instant::now() + time / 5;
    let end = begin + time;
    let mut tasks = tokio::task::JoinSet::new();
    for client in 0..clients {
        let fixture = fixture.clone();
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            for number in 0.. {
                let sent = Instant::now();
                if sent >= end {
                    break;
                }
                operation(fixture.clone(), client, number).await?;
                if sent >= begin && Instant::now() < end {
                    latencies.push(sent.elapsed());
                }
            }
            Ok::<_, anyhow::Error>(latencies)
        });
    }
    let mut latencies = Vec::new();
    while let Some(done) = tasks.join_next().await {
        latencies.extend(done.context("a client panicked")??);
    }
    latencies.sort_unstable();
    let stages = match stages {
        true => {
            let (_, leader) = fixture.client.leader().deadline(deadline()).await?;
            fixture.client.node(&leader.client).write_stages(TIMEOUT).await?
        }
        false => Vec::new(),
    };
    cluster.end().await;
    Ok(Measured { latencies, stages })
}
