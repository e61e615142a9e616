//! The hidden `peer` subcommand, which runs this executable as the peer process of many simulated users.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::Context as _;
use loadgen_cluster::access::{Routed, Security};
use loadgen_console as console;
use serde::{Deserialize, Serialize};
use tokio::{sync::Semaphore, time::timeout};
use veil_client::Client;
use veil_env::{
    network::{Network as _, Opening, Tcp},
    system_clock,
};
use veil_peer::transfer::{HashCache, KeysByName, Serving, accept_by_name, serve};
use veil_types::UserName;

use crate::peer::{holdings::UserHoldings, identity::key_pair, libraries::library_in, online::Speaker};

/// How long a caller may take to identify.
const HELLO: Duration = Duration::from_secs(5);
/// The maximum number of simultaneous connections. Others have to wait.
const CONNECTIONS: usize = 1_024;

/// The configuration of a peer process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HostConfig {
    /// The address at which it listens.
    pub listen: String,
    /// The address at which others reach it.
    pub address: String,
    /// The folder with its users' libraries.
    pub folder: PathBuf,
    /// The addresses at which the nodes serve clients.
    pub nodes: Vec<String>,
    /// Addresses that are replaced when dialling, for instance by that of a proxy.
    pub routes: BTreeMap<String, String>,
    /// How the nodes are verified.
    pub security: Security,
    /// The session tokens of its users are derived from it.
    pub secret: [u8; 32],
}

/// Serves until the process is ended.
pub fn main(config: &Path) -> anyhow::Result<()> {
    let text = fs::read(config).with_context(|| config.display().to_string())?;
    let config: HostConfig = serde_json::from_slice(&text).with_context(|| config.display().to_string())?;
    let _log = veil_env::stderr::non_blocking().context("cannot start a thread")?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(host(config, |address| Ok(console::print(&format!("{address}\n"))?)))
}

/// Serves all users. Calls `listening` with the address as soon as it listens.
pub(crate) async fn host(
    config: HostConfig,
    listening: impl FnOnce(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let HostConfig { listen, address, folder, nodes, routes, security, secret } = config;
    // The run reserves the port while the process is down.
    let tcp = Tcp { shared_port: true, ..Tcp::default() };
    let mut listener = tcp.listen(&listen).await.with_context(|| format!("cannot listen on {listen}"))?;
    let network = Routed { network: Arc::new(Tcp::default()), routes: routes.into_iter().collect() };
    let client = Client::new(security.over(Arc::new(network), None)?, nodes, 1)?;
    let is_here = folder.clone();
    let keys: KeysByName = Arc::new(move |name| {
        let user: UserName = name.parse().ok()?;
        is_here.join(user.as_str()).is_dir().then(|| key_pair(&user, 0))
    });
    let (hashes, cluster) = (Arc::new(HashCache::default()), Arc::new(OnceLock::new()));
    let speaker = Speaker { client, address, secret, cluster: cluster.clone() };
    listening(&listener.local_address())?;
    let users = folder.clone();
    let serving = async {
        let places = Arc::new(Semaphore::new(CONNECTIONS));
        loop {
            let Ok(place) = places.clone().acquire_owned().await else { return };
            let Ok((opening, _)) = listener.accept().await else {
                // File descriptors may have run out for a moment.
                tokio::time::sleep(Duration::from_millis(10)).await;
                continue;
            };
            let holdings = {
                let (users, hashes, cluster) = (users.clone(), hashes.clone(), cluster.clone());
                move |user: &UserName| UserHoldings {
                    library: library_in(&users, user),
                    cluster,
                    clock: system_clock(),
                    hashes,
                }
            };
            let serving = serve_one(opening, keys.clone(), holdings);
            tokio::spawn(async move {
                if let Err(error) = serving.await {
                    tracing::debug!(%error, "a connection has ended early");
                }
                drop(place);
            });
        }
    };
    tokio::select! {
        () = serving => Ok(()),
        error = speaker.keep_online(&folder) => Err(error).context("cannot read what users have"),
    }
}

async fn serve_one(
    opening: Opening,
    keys: KeysByName,
    holdings: impl FnOnce(&UserName) -> UserHoldings + Send,
) -> anyhow::Result<()> {
    let greeted = async {
        let (stream, _) = opening.await?;
        accept_by_name(stream, keys).await.map_err(io::Error::other)
    };
    let (stream, caller, name) = timeout(HELLO, greeted).await??;
    let holdings = holdings(&name.parse()?);
    Ok(serve(stream, caller, &holdings, &Serving::default()).await?)
}
