//! `veil cluster backup`: writes everything that users depend on to one file.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write as _,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use anyhow::Context;
use clap::Args;
use serde_json::json;
use veil_client::Client;
use veil_directory::extension::second_copies::{BackedUp, RecordBackup};
use veil_env::{
    files::{Readers, text::read_toml},
    network::{Tcp, address::AddressList},
    os_error::with_causes,
};
use veil_user::dump_directory;

use super::{
    archive::Archive,
    handout::{AUTHORITY, CONFIG, Handout, OPERATOR},
    read_authority,
    restore::verify,
};
use crate::cli::{
    Form, TrustArgs,
    args::{duration, published::PublishedArgs, session::HomeArgs},
    complain,
    terminal::{
        escape::{in_json, shown},
        output::{ForceArgs, Output},
        unreachable,
    },
};

/// How often the directory is read if it changes meanwhile.
const ATTEMPTS: usize = 3;

/// Back up a running cluster to one file.
///
/// The file has the directory, the cluster's keys, its CA and the nodes' settings, and is checked before it is
/// written. Whoever has it can open every image and act as the cluster: keep it as safe as ca.key.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// The folder made by `veil cluster init`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Where to write the backup, a tar archive that only you can read; - for standard output.
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    force: ForceArgs,
    /// Addresses of nodes, separated by commas. The default is the members in the nodes' node.toml in DIR.
    #[arg(long, value_name = "HOST:PORT")]
    nodes: Option<AddressList>,
    #[command(flatten)]
    published: PublishedArgs,
    /// How long to keep trying each request: seconds, or a time such as 10s, 500ms or 2m.
    #[arg(long, value_parser = duration::parse, default_value = "10s", value_name = "TIME")]
    timeout: Duration,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: BackupArgs) -> anyhow::Result<()> {
    let BackupArgs { folder, output, force, nodes, published, timeout, json } = args;
    let handout = Handout::at(&folder);
    let (authority, keys) = (read_authority(&folder)?.to_pem(), handout.cluster_keys()?);
    let (mut configs, mut founders) = (BTreeMap::new(), BTreeSet::new());
    // A router may not let this machine reach its own published ports.
    let mut routes = Vec::new();
    for id in handout.nodes()? {
        let path = handout.node(id).join(CONFIG);
        if path.exists() {
            // Not as a node reads it: this machine may lack what it refers to.
            let text = read_toml(&path, u64::MAX).with_context(|| shown(&path))?;
            let table: toml::Table = text.parse().with_context(|| shown(&path))?;
            let members = table.get("member").and_then(toml::Value::as_array).into_iter().flatten();
            routes.extend(members.clone().filter_map(|member| {
                let to = published.address(member.get("id")?.as_integer()?.try_into().ok()?)?;
                Some((to, member.get("client")?.as_str()?.to_owned()))
            }));
            founders.extend(members.filter_map(|member| Some(member.get("client")?.as_str()?.to_owned())));
            configs.insert(id, text);
        }
    }
    let nodes = nodes.map_or_else(|| Vec::from_iter(founders), AddressList::into_vec);
    anyhow::ensure!(!nodes.is_empty(), "no {CONFIG} in {} lists members: use --nodes", shown(&folder));
    let mut output = Output::prepare(&output, force.existing(), Readers::Owner, 0)?;

    let (ca, operator) = (Some(folder.join(AUTHORITY)), Some(folder.join(OPERATOR)));
    let trust = TrustArgs { ca, operator, ..TrustArgs::default() };
    let tcp = Tcp { routes: routes.into_iter().collect(), ..Tcp::default() };
    let network = trust.network(Arc::new(tcp), &nodes, &HomeArgs::default())?;
    let client = Client::new(network, nodes, 1)?;
    unreachable::tell(&client, timeout, None);
    let roles = client.operator().members().timeout(timeout).await?;
    let members: Vec<_> = roles.into_iter().filter(|role| role.voter).map(|role| role.member).collect();
    configs.retain(|id, _| members.iter().any(|member| member.id == *id));
    let mut archive = Archive { authority, keys, members, configs, dump: Vec::new() };
    let (users, images, consistent, state) = dump(&client, &mut archive, timeout).await?;

    let mut bytes = Vec::new();
    archive.write(&mut bytes)?;
    drop(archive);
    verify(&bytes, &folder).await.context("no backup was written, because a trial restore failed")?;
    output.write_all(&bytes).with_context(|| format!("{} cannot be written", output.name()))?;
    let text = format!("{users} users, {images} images, the keys and the CA are in {}", output.name());
    let report =
        json!({ "file": in_json(output.path()), "users": users, "images": images, "consistent": consistent });
    let stream = output.beside();
    output.finish()?;
    match client.execute(RecordBackup(state)).timeout(timeout).await {
        Err(error) if !error.needs_upgrade() => {
            complain(format_args!(
                "the backup is complete, but users are not told of it: {}",
                with_causes(&error)
            ));
        }
        _ => {}
    }
    if users == 0 {
        complain(
            "warning: nobody has registered yet. Back up again after that: an account that a backup lacks loses all its photos, even those that keepers hold",
        );
    }
    if !consistent {
        complain(
            "the directory was changed while it was read: the backup can be restored, but is not a point-in-time copy",
        );
    }
    Ok(Form::json_if(json).say_done(stream, text, &report)?)
}

/// Reads the directory until its records fit together. Returns the numbers of users and images, whether nothing has
/// changed meanwhile, and which accounts and keys it has.
async fn dump(
    client: &Client,
    archive: &mut Archive,
    timeout: Duration,
) -> anyhow::Result<(usize, usize, bool, BackedUp)> {
    let mut attempt = 1;
    loop {
        archive.dump.clear();
        let began_ms = veil_env::system_clock()();
        let dumped = dump_directory(client, &mut archive.dump, timeout).await?;
        let mut directory = archive.directory()?;
        directory.base.fit_limits();
        let newest_ms = directory.base.users.iter().map(|user| user.registered_ms).max().unwrap_or(0);
        // It may lack somebody who registered while it was read.
        let registered_ms = if dumped.consistent { newest_ms } else { newest_ms.min(began_ms) };
        let state = BackedUp { registered_ms, wrapping_key: directory.base.settings.wrapping_key };
        let found = (directory.base.users.len(), directory.base.images.len(), dumped.consistent, state);
        match directory.into_portions() {
            Ok(_) => return Ok(found),
            Err(_) if !dumped.consistent && attempt < ATTEMPTS => attempt += 1,
            Err(refusal) => {
                return Err(refusal).context("the records are inconsistent: try again with less traffic");
            }
        }
    }
}
