//! `veil cluster`: creates and maintains the keys and certificates of a cluster.

mod archive;
mod backup;
mod handout;
mod joined;
mod limits;
mod recover;
mod registration;
mod restore;
mod rotate;
mod running;
mod set_clock;
mod volumes;

use std::{
    net::{IpAddr, Ipv6Addr},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use veil_crypto::identity::{Authority, CertificateRole, ClusterKeys, Fingerprint, PublicKey, Validity};
use veil_env::{Entropy, network::address};
use veil_types::{Member, NodeId};

use self::handout::Handout;
use super::terminal::{
    escape::{in_json, shown},
    print::{Form, Stream},
};

/// The ports of the first node. Further nodes on the same machine use the next ones.
const CLIENT_PORT: u64 = 7101;
const CLUSTER_PORT: u64 = 7201;

/// Create, maintain, back up and restore a cluster.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Create a new cluster.
    ///
    /// Creates these files in DIR, which is for the operator of the cluster:
    ///
    /// n1, n2, ...: a folder for each node, with node.toml, its certificate, and the cluster's keys. Start a
    /// node with `veil node --config DIR/n1/node.toml`, or copy its folder to another machine first.
    ///
    /// operator: the certificate for commands such as `veil member`, used as `--operator DIR/operator`.
    ///
    /// ca.pem: the certificate by which clients verify the nodes, used as `--ca DIR/ca.pem`.
    ///
    /// ca.key: the key that signs certificates. Keep it away from the nodes.
    ///
    /// Existing files are never replaced.
    Init(InitArgs),
    /// Create new certificates before the current ones expire.
    ///
    /// Creates new certificates and keys for all nodes and the operator in DIR, signed with DIR/ca.key. A
    /// node that runs from its folder there uses them within seconds, without a restart. For nodes on other
    /// machines, copy node.pem and node.key. The files keep their owner, mode and symbolic links.
    Renew(RenewArgs),
    /// Create the folder for an additional node.
    ///
    /// Start the node, and then use `veil member add`.
    AddNode(AddNodeArgs),
    /// Generate another key-encryption key, which encrypts the content keys of images.
    ///
    /// Adds it to the cluster.key of every node in DIR. A node that runs from its folder there uses it within
    /// seconds. For nodes on other machines, copy cluster.key. Then use `veil cluster rewrap`. Does nothing if the
    /// cluster says that the last key that was added is not in use yet.
    AddKey(rotate::AddKeyArgs),
    /// Encrypt the content keys of all images under the newest key-encryption key.
    ///
    /// Every node must have this key. Otherwise, names the node that lacks it and changes nothing. Needs
    /// --operator.
    Rewrap(rotate::RewrapArgs),
    /// Delete a key-encryption key that is no longer in use.
    ///
    /// Asks the running cluster, and refuses if a photo needs the key, or if there is no answer. Older dumps are useless
    /// without it.
    DropKey(rotate::DropKeyArgs),
    /// Show the quotas of the cluster and how much of them is used, or set quotas.
    ///
    /// If you lower a quota, existing data stays; only growth is refused. Needs --operator.
    Limits(limits::LimitsArgs),
    /// Show or set who may register, and how long invitations are valid.
    ///
    /// A new cluster is `open` if it is on loopback, and otherwise `invited`. With `invited`, users let others in with `veil invite`. With `closed`, only
    /// operators register users: `veil register NAME --operator DIR`. Needs --operator.
    Registration(registration::RegistrationArgs),
    /// List the clusters that were joined on this device. `*` marks the one that commands use.
    List(joined::ListArgs),
    /// Use another cluster that was joined on this device.
    Use(joined::UseArgs),
    /// Reset the cluster's replicated clock to the nodes' system time.
    ///
    /// Use this if the clocks of nodes and clients were all ahead, so that the replicated clock is now in the future;
    /// `veil status` reports that. First correct the clocks of the nodes. Needs --operator.
    SetClock(set_clock::SetClockArgs),
    /// Continue with a single node after a majority of the disks was lost for good.
    ///
    /// Run this on the node's machine while the node is stopped. It shows what the node has. Everything that the
    /// cluster has acknowledged and only the lost nodes had will be lost. With --yes, the node becomes the only
    /// member of the cluster. Start it, and then add further nodes with empty data folders. If several nodes are
    /// left, choose the one whose last entry has the highest term, and among these the highest index. The other
    /// nodes are no longer members: never start them with their old data folders.
    Recover(recover::RecoverArgs),
    Backup(backup::BackupArgs),
    Restore(restore::RestoreArgs),
}

/// Options of `veil cluster init`.
#[derive(Debug, Args)]
pub struct InitArgs {
    /// The folder for all files. It is created if necessary.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The number of nodes, all on this machine's loopback interface.
    #[arg(long, value_name = "N")]
    #[arg(default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=99))]
    size: u64,
    /// Place the nodes on these hosts instead of this machine: one name or IP address per node, separated by
    /// commas. The nodes use ports 7101 and 7201.
    #[arg(long = "host", value_name = "HOST", conflicts_with = "size")]
    hosts: Vec<String>,
    #[command(flatten)]
    made: MadeArgs,
}

/// Options of all commands that create certificates.
#[derive(Debug, Args)]
struct MadeArgs {
    /// The validity of the certificates in days.
    #[arg(long, value_name = "N", default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..=3650))]
    days: u16,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

impl MadeArgs {
    fn validity(&self) -> Validity {
        let length = Duration::from_secs(u64::from(self.days) * 24 * 3600);
        Validity { from: SystemTime::now(), length }
    }
}

/// Options of `veil cluster renew`.
#[derive(Debug, Args)]
pub struct RenewArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    #[command(flatten)]
    made: MadeArgs,
}

/// Options of `veil cluster add-node`.
#[derive(Debug, Args)]
pub struct AddNodeArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The node ID. It must never have been used before.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    id: NodeId,
    /// The node's host name or IP address. The default is this machine's loopback interface.
    #[arg(long, value_name = "HOST")]
    host: Option<String>,
    #[command(flatten)]
    made: MadeArgs,
}

impl Command {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Init(args) => init(&args),
            Self::Renew(args) => renew(&args),
            Self::AddNode(args) => add_node(&args),
            Self::AddKey(args) => rotate::add_key(&args),
            Self::Rewrap(args) => rotate::rewrap(&args),
            Self::DropKey(args) => rotate::drop_key(&args),
            Self::Limits(args) => limits::run(&args),
            Self::Registration(args) => registration::run(&args),
            Self::List(args) => joined::list(&args),
            Self::Use(args) => joined::make_current(&args),
            Self::SetClock(args) => set_clock::set_clock(&args),
            Self::Recover(args) => recover::recover(&args),
            Self::Backup(args) => super::block_on(backup::run(args)),
            Self::Restore(args) => super::block_on(restore::run(args)),
        }
    }
}

fn init(InitArgs { folder, size, hosts, made }: &InitArgs) -> anyhow::Result<()> {
    let addresses = match hosts.is_empty() {
        true => (1..=*size).map(NodeAddresses::on_loopback).collect::<Result<Vec<_>, _>>()?,
        false => NodeAddresses::on_each(hosts)?,
    };
    let Made { fingerprint, public } = make(folder, &addresses, made.validity())?;
    let nodes: Vec<_> = addresses.iter().map(|node| folder.join(format!("n{}", node.member.id))).collect();
    let json = json!({
        "fingerprint": fingerprint.to_string(),
        "public_key": public.to_string(),
        "authority": in_json(&folder.join("ca.pem")),
        "authority_key": in_json(&folder.join("ca.key")),
        "nodes": all_in_json(&nodes),
        "operator": in_json(&folder.join("operator")),
    });
    let mut lines = vec![format!("fingerprint  {fingerprint}"), format!("public key   {public}")];
    let at = |name: &str| shown(&folder.join(name));
    let rows = nodes
        .iter()
        .map(|node| (shown(node), format!("`veil node --config {}`", shown(&node.join("node.toml")))));
    let others = [
        (at("operator"), "operator's certificate, for --operator; nobody else should read it".to_owned()),
        (at("ca.pem"), "CA certificate, for --ca; clients can use --fingerprint instead".to_owned()),
        (at("ca.key"), "CA key, signs certificates: keep it away from the nodes, and keep a copy".to_owned()),
    ];
    let rows: Vec<_> = rows.chain(others).collect();
    let width = rows.iter().map(|(path, _)| path.len()).max().unwrap_or_default();
    lines.extend(rows.into_iter().map(|(path, what)| format!("{path:width$}  {what}")));
    say_made(made, lines.join("\n"), &json)
}

fn say_made(made: &MadeArgs, text: String, json: &Value) -> anyhow::Result<()> {
    Ok(Form::json_if(made.json).say_done(Stream::Output, text, json)?)
}

fn all_in_json(paths: &[PathBuf]) -> Vec<Value> {
    paths.iter().map(|path| in_json(path)).collect()
}

fn renew(RenewArgs { folder, made }: &RenewArgs) -> anyhow::Result<()> {
    let (authority, handout) = (read_authority(folder)?, Handout::at(folder));
    handout.ensure_links_are_pairs()?;
    let nodes = handout.nodes()?;
    let mut renewed = Vec::new();
    for id in nodes {
        let issued = issue(&authority, CertificateRole::Node(id), made.validity())?;
        renewed.push(handout.replace_node(id, &issued)?);
    }
    if handout.has_operator() {
        let issued = issue(&authority, CertificateRole::Operator, made.validity())?;
        renewed.push(handout.replace_operator(&issued)?);
    }
    anyhow::ensure!(!renewed.is_empty(), "{}: not the folder of a node, such as n1", shown(folder));
    let line = |path: &PathBuf| format!("{}: new certificate, for {} days", shown(path), made.days);
    let text = renewed.iter().map(line).collect::<Vec<_>>().join("\n");
    say_made(made, text, &json!({ "renewed": all_in_json(&renewed), "days": made.days }))
}

fn add_node(AddNodeArgs { folder, id, host, made }: &AddNodeArgs) -> anyhow::Result<()> {
    let node = match host {
        Some(host) => NodeAddresses::on(*id, host),
        None => NodeAddresses::on_loopback(*id),
    }?;
    let (authority, handout) = (read_authority(folder)?, Handout::at(folder));
    let keys = handout.cluster_keys()?.to_text();
    let issued = issue(&authority, CertificateRole::Node(*id), made.validity())?;
    handout.ensure_free([*id], false)?;
    handout.record_founding()?;
    let authority = authority.to_pem().certificate;
    let path = handout.make_node((*id, &node.config(&[], *id).text()), &issued, &authority, &keys)?;
    let Member { client, cluster, .. } = &node.member;
    let add = format!("veil member add {id} --client {client} --cluster {cluster}");
    let config = shown(&path.join("node.toml"));
    let text = format!("{}: start it with `veil node --config {config}`, then `{add}`", shown(&path));
    let json = json!({ "id": id, "folder": in_json(&path), "client": client, "cluster": cluster });
    say_made(made, text, &json)
}

/// Creates the folder of a cluster on this machine, as described at [`InitArgs`].
pub(super) fn make_on_this_machine(folder: &Path, members: &[Member]) -> anyhow::Result<()> {
    let nodes: Vec<_> =
        members.iter().map(|member| NodeAddresses { member: member.clone(), listen: "127.0.0.1" }).collect();
    let validity = Validity { from: SystemTime::now(), length: Duration::from_secs(365 * 24 * 3600) };
    make(folder, &nodes, validity).map(drop)
}

/// The public properties of a new cluster.
struct Made {
    fingerprint: Fingerprint,
    public: PublicKey,
}

fn make(folder: &Path, nodes: &[NodeAddresses], validity: Validity) -> anyhow::Result<Made> {
    let handout = Handout::at(folder);
    handout.ensure_free(nodes.iter().map(|node| node.member.id), true)?;
    let authority = Entropy::from_system().draw(|random| Authority::generate(random, validity.from))?;
    let keys = Entropy::from_system().draw(ClusterKeys::generate);
    let pem = authority.to_pem();
    // Start with what cannot be created again.
    handout.make_authority(&pem)?;
    let members: Vec<_> = nodes.iter().map(|node| node.member.clone()).collect();
    for node in nodes {
        let issued = issue(&authority, CertificateRole::Node(node.member.id), validity)?;
        let config = node.config(&members, node.member.id);
        handout.make_node((config.id, &config.text()), &issued, &pem.certificate, &keys.to_text())?;
    }
    handout.make_operator(&issue(&authority, CertificateRole::Operator, validity)?, &pem.certificate)?;
    Ok(Made { fingerprint: Fingerprint::of(authority.certificate()), public: keys.public() })
}

fn issue(
    authority: &Authority,
    role: CertificateRole,
    validity: Validity,
) -> anyhow::Result<veil_crypto::identity::Issued> {
    Ok(Entropy::from_system().draw(|random| authority.issue(role, random, validity))?)
}

fn read_authority(folder: &Path) -> anyhow::Result<Authority> {
    let pem = Handout::at(folder).authority()?;
    let authority = Authority::from_pem(&pem).with_context(|| {
        format!("{} and {}", shown(&folder.join("ca.pem")), shown(&folder.join("ca.key")))
    })?;
    Handout::at(folder).ensure_trusted(&authority.to_pem().certificate)?;
    Ok(authority)
}

/// The addresses of a node.
struct NodeAddresses {
    member: Member,
    /// The host part of the addresses at which it listens.
    listen: &'static str,
}

impl NodeAddresses {
    /// On this machine's loopback interface, each node has its own ports.
    fn on_loopback(id: NodeId) -> anyhow::Result<Self> {
        anyhow::ensure!(
            id < 100,
            "--id {id}: ids above 99 need --host, because there are no ports for them on loopback"
        );
        let at = |port: u64| format!("127.0.0.1:{}", port + id - 1);
        Ok(Self {
            member: Member { id, client: at(CLIENT_PORT), cluster: at(CLUSTER_PORT) },
            listen: "127.0.0.1",
        })
    }

    /// One node on each machine of `--host`.
    fn on_each(lists: &[String]) -> anyhow::Result<Vec<Self>> {
        let hosts: Vec<_> = lists.iter().flat_map(|list| address::entries(list)).collect();
        anyhow::ensure!(!hosts.is_empty(), "--host is empty: expected names or IP addresses");
        let mut distinct = std::collections::BTreeSet::new();
        if let Some(twice) = hosts.iter().find(|host| !distinct.insert(host.to_ascii_lowercase())) {
            anyhow::bail!("--host {twice} is given twice");
        }
        (1..).zip(&hosts).map(|(id, host)| Self::on(id, host)).collect()
    }

    /// On a separate machine. Others use this host name; the node listens on all addresses.
    fn on(id: NodeId, host: &str) -> anyhow::Result<Self> {
        let usable = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let host = &*veil_types::text::normal(host);
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        anyhow::ensure!(
            !bare.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified()),
            "--host {host}: this is only for listening; expected an address of the host"
        );
        let (host, listen) = match bare.parse::<Ipv6Addr>() {
            Ok(address) => (format!("[{address}]"), "[::]"),
            Err(_) => (host.to_owned(), "0.0.0.0"),
        };
        let named = !host.is_empty() && host.chars().all(usable);
        anyhow::ensure!(
            named || listen == "[::]",
            "--host {host}: expected a name or an IP address, without a port"
        );
        let at = |port: u64| format!("{host}:{port}");
        Ok(Self { member: Member { id, client: at(CLIENT_PORT), cluster: at(CLUSTER_PORT) }, listen })
    }

    /// Its configuration file. The first founding member founds the cluster.
    fn config(&self, founders: &[Member], id: NodeId) -> handout::Config {
        let port = |address: &str| address.rsplit(':').next().unwrap_or_default().to_owned();
        let Member { client, cluster, .. } = &self.member;
        let listen = |address| format!("{}:{}", self.listen, port(address));
        handout::Config {
            id,
            bootstrap: founders.first().is_some_and(|first| first.id == id),
            client: listen(client),
            cluster: listen(cluster),
            founders: founders.to_vec(),
        }
    }
}

#[cfg(test)]
mod tests;
