//! `veil cluster restore`: makes the folder of a cluster from a backup.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufReader},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use anyhow::Context;
use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use toml::Table;
use tracing::{
    Dispatch, Level,
    instrument::WithSubscriber as _,
    subscriber::{NoSubscriber, set_default},
};
use veil_client::Client;
use veil_config::NodeConfig;
use veil_crypto::identity::{Authority, CertificateRole, ClusterKeys, Validity};
use veil_directory::{Backup, extension::hold::OldViews};
use veil_env::{
    Entropy,
    disk::Folder,
    files::{folder_of, interrupt::Unfinished, secret},
    network::{Pipes, loopback::is_loopback},
    system_clock,
};
use veil_node::{Environment, Node, SharedKeys, record_founding};
use veil_types::Member;
use veil_user::load_directory;

use super::{
    MadeArgs, NodeAddresses, all_in_json,
    archive::{Archive, DUMP},
    handout::{CONFIG, Handout},
    issue, say_made,
    volumes::{is_free, move_into},
};
use crate::cli::{
    args::{old_views::OldViewsArgs, published::PublishedArgs},
    terminal::{escape::shown, output::STANDARD},
};

/// Time limit for each step of loading the directory.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The keys of `node.toml` that describe the restored folder. All others are kept.
const RESTORED: [&str; 6] = ["id", "data", "cluster_key", "bootstrap", "tls", "member"];

/// Restore a cluster from a backup, with all users and images.
///
/// Creates DIR as `veil cluster init` does, but with the old CA, keys and addresses, and with the directory in
/// each node's data folder. Start all nodes from there; users then log in again. Never start the old nodes again.
#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// The backup; - for standard input.
    file: PathBuf,
    /// The folder for all files. It must be new, or contain only empty folders, such as mounted volumes.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Restore onto different hosts, given as for `veil cluster init`. Users then run `veil cluster use NAME --nodes`.
    #[arg(long = "host", value_name = "HOST", conflicts_with = "published_host")]
    hosts: Vec<String>,
    #[command(flatten)]
    views: OldViewsArgs,
    #[command(flatten)]
    published: PublishedArgs,
    #[command(flatten)]
    made: MadeArgs,
}

pub(super) async fn run(
    RestoreArgs { file, folder, hosts, views, published, made }: RestoreArgs,
) -> anyhow::Result<()> {
    let archive = match file.as_os_str() == STANDARD {
        true => Archive::read(io::stdin().lock()),
        false => File::open(&file).map_err(Into::into).and_then(|file| Archive::read(BufReader::new(file))),
    };
    let archive = archive.with_context(|| shown(&file))?;
    let directory = archive.directory().with_context(|| shown(&file))?;
    let users = directory.users.len();
    let images = directory.images.len();
    let mut nodes: Vec<_> = match hosts.is_empty() {
        true => archive.members.iter().map(at_its_address).collect(),
        false => NodeAddresses::on_each(&hosts)?,
    };
    for NodeAddresses { member, .. } in &mut nodes {
        if let Some(address) = published.address(member.id) {
            member.client = address;
        }
    }
    anyhow::ensure!(
        is_free(&folder),
        "{} already exists, and is not empty: name a new folder",
        shown(&folder)
    );

    // Nodes that were started from half a folder would be an empty cluster, in which anybody could take any name.
    let target = fs::canonicalize(&folder).or_else(|_| std::path::absolute(&folder))?;
    // A folder that exists keeps its owner, and may be a mount point.
    let parent = if target.exists() { target.as_path() } else { folder_of(&target) };
    let unfinished = parent.join(format!(".veil-restore-{}", std::process::id()));
    let create = |path: &Path| DirBuilder::new().recursive(true).mode(0o700).create(path);
    let (listed, ()) = Unfinished::make(&unfinished, create).with_context(|| shown(&folder))?;
    let restoring = async {
        let has_store =
            fill(&unfinished, &archive, directory, &nodes, hosts.is_empty(), made.validity(), views.chosen())
                .await?;
        listed.finish(|| move_into(&unfinished, &target)).with_context(|| shown(&folder))?;
        File::open(parent)?.sync_all()?;
        anyhow::Ok(has_store)
    };
    let has_store = restoring.await.inspect_err(|_| drop(fs::remove_dir_all(&unfinished)))?;

    let folders: Vec<_> = nodes.iter().map(|node| Handout::at(&folder).node(node.member.id)).collect();
    let mut text = format!("{users} users and {images} images are in {}; start all nodes:", shown(&folder));
    for node in &folders {
        text += &format!("\n  veil node --config {}", shown(&node.join(CONFIG)));
    }
    if has_store {
        let (dump, operator) = (shown(&folder.join(DUMP)), shown(&folder.join("operator")));
        text += &format!(
            "\nthe database of `store` has to be empty; then:\n  veil directory load {dump} --operator {operator}{}",
            views.typed()
        );
    }
    text += &format!("\n{}", views.outcome());
    let report =
        json!({ "users": users, "images": images, "nodes": all_in_json(&folders), "loaded": !has_store });
    say_made(&made, text, &report)
}

/// Restores the bytes of an archive into a temporary folder in `parent`, to show that this works.
pub(super) async fn verify(bytes: &[u8], parent: &Path) -> anyhow::Result<()> {
    let archive = Archive::read(bytes)?;
    let nodes: Vec<_> = archive.members.iter().map(at_its_address).collect();
    let create = |parent: &Path| {
        let folder =
            std::path::absolute(parent)?.join(format!(".veil-verify-{:x}", Entropy::from_system().bits()));
        let (listed, ()) = Unfinished::make(&folder, |path| DirBuilder::new().mode(0o700).create(path))?;
        io::Result::Ok((listed, folder))
    };
    // `parent` has the same secrets already, but may be read-only.
    let created = create(parent).or_else(|_| create(&std::env::temp_dir()));
    let (listed, folder) = created.context("cannot create a folder for the trial: set TMPDIR")?;
    let validity = Validity { from: SystemTime::now(), length: TIMEOUT };
    let filled =
        async { fill(&folder, &archive, archive.directory()?, &nodes, true, validity, OldViews::Hold).await }
            .await;
    listed.finish(|| fs::remove_dir_all(&folder))?;
    filled.map(drop)
}

/// Fills the folder of a cluster. Returns whether the nodes use a database, into which the dump has yet to be loaded.
async fn fill(
    folder: &Path,
    archive: &Archive,
    directory: Backup,
    nodes: &[NodeAddresses],
    has_same_addresses: bool,
    validity: Validity,
    views: OldViews,
) -> anyhow::Result<bool> {
    let Some(configs) = write_files(folder, archive, nodes, has_same_addresses, validity)? else {
        secret::replace(&folder.join(DUMP), str::from_utf8(&archive.dump)?, secret::PRIVATE)?;
        return Ok(true);
    };
    configs.iter().try_for_each(record_founding)?;
    let keys = archive.keys.clone();
    spawn_blocking(move || {
        // What these short-lived nodes log, such as a lost leader when they stop, would seem to be about the real ones.
        let log = Dispatch::default();
        let _quiet = (!tracing::enabled!(Level::INFO)).then(|| set_default(NoSubscriber::new()));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(Box::pin(load(configs, &keys, directory, views, log))).map(|()| false)
    })
    .await?
}

fn at_its_address(member: &Member) -> NodeAddresses {
    let listen = match (is_loopback(&member.client), member.client.starts_with('[')) {
        (true, false) => "127.0.0.1",
        (true, true) => "[::1]",
        (false, false) => "0.0.0.0",
        (false, true) => "[::]",
    };
    NodeAddresses { member: member.clone(), listen }
}

/// Writes what `veil cluster init` writes, and returns the configurations of the nodes; `None` if they use a database.
fn write_files(
    folder: &Path,
    archive: &Archive,
    nodes: &[NodeAddresses],
    has_same_addresses: bool,
    validity: Validity,
) -> anyhow::Result<Option<Vec<NodeConfig>>> {
    let (handout, authority) = (Handout::at(folder), Authority::from_pem(&archive.authority)?);
    let certificate = &archive.authority.certificate;
    handout.make_authority(&archive.authority)?;
    handout.make_operator(&issue(&authority, CertificateRole::Operator, validity)?, certificate)?;
    let members: Vec<_> = nodes.iter().map(|node| node.member.clone()).collect();
    let write = |node: &NodeAddresses| {
        let id = node.member.id;
        let mut config: Table = node.config(&members, id).text().parse()?;
        if let Some(earlier) = archive.configs.get(&id).or(archive.configs.values().next()) {
            let keeps_addresses = has_same_addresses && archive.configs.contains_key(&id);
            let is_kept = |key: &str| {
                !RESTORED.contains(&key) && (keeps_addresses || !["listen", "route"].contains(&key))
            };
            let earlier: Table = earlier.parse()?;
            keep_http(&earlier, &mut config);
            config.extend(earlier.into_iter().filter(|(key, _)| is_kept(key)));
        }
        let issued = issue(&authority, CertificateRole::Node(id), validity)?;
        let folder =
            handout.make_node((id, &config.to_string()), &issued, certificate, &archive.keys.to_text())?;
        // This machine may lack what the address of a database refers to.
        Ok((!config.contains_key("store")).then(|| NodeConfig::load(&folder.join(CONFIG))).transpose()?)
    };
    Ok(nodes.iter().map(write).collect::<anyhow::Result<Vec<_>>>()?.into_iter().collect())
}

/// Carries over the settings for health checks and metrics, unless they name an address of the old machine.
fn keep_http(earlier: &Table, config: &mut Table) {
    let (Some(old), Some(toml::Value::Table(new))) = (earlier.get("listen"), config.get_mut("listen")) else {
        return;
    };
    let is_anywhere =
        |http: &str| is_loopback(http) || http.starts_with("0.0.0.0:") || http.starts_with("[::]:");
    if old.get("http").and_then(toml::Value::as_str).is_some_and(is_anywhere) {
        new.extend(
            ["http", "http_hosts"]
                .into_iter()
                .filter_map(|key| Some((key.to_owned(), old.get(key)?.clone()))),
        );
    }
}

/// Runs the nodes in this process, connected by pipes instead of the network, until the directory is in their folders.
/// Warnings about the directory go to `log`.
async fn load(
    configs: Vec<NodeConfig>,
    keys: &ClusterKeys,
    directory: Backup,
    views: OldViews,
    log: Dispatch,
) -> anyhow::Result<()> {
    let network = Arc::new(Pipes::default());
    let mut nodes = Vec::new();
    for config in configs {
        let member =
            config.members.iter().find(|member| member.id == config.id).context("a node is not a member")?;
        let environment = Environment {
            cluster: network.clone(),
            clients: network.clone(),
            http: network.clone(),
            disk: Arc::new(Folder::create(&config.data)?.of(config.id)?),
            clock: system_clock(),
            entropy: Arc::new(Entropy::from_system()),
            keys: SharedKeys::new(keys.clone()),
            raft_runtime: tokio::runtime::Handle::current(),
        };
        let (bootstrap, members) = (config.bootstrap, config.members.clone());
        let config = NodeConfig { bootstrap, members, plain: true, ..NodeConfig::of(member) };
        nodes.push(Node::start(config, environment).await?);
    }
    let client = Client::new(network, nodes.iter().map(|node| node.member().client.clone()).collect(), 1)?;
    let loaded = async {
        load_directory(&client, directory, false, views, TIMEOUT).with_subscriber(log).await?;
        timeout(TIMEOUT, catch_up(&client)).await.context("not all nodes have got the directory")?
    };
    let loaded = loaded.await;
    join_all(nodes.into_iter().map(Node::stop)).await;
    loaded
}

/// Waits until every node has what any of them has applied, and not only a majority.
async fn catch_up(client: &Client) -> anyhow::Result<()> {
    let mut last = 0;
    for address in client.nodes() {
        last = last.max(client.node(address).status(TIMEOUT).await?.applied);
    }
    for address in client.nodes() {
        while client.node(address).status(TIMEOUT).await?.applied < last {
            sleep(Duration::from_millis(20)).await;
        }
    }
    Ok(())
}
