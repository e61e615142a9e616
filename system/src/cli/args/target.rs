//! Which cluster a command talks to: the one that options or variables describe, otherwise one that was joined.

use std::sync::Arc;

use parking_lot::Mutex;
use veil_client::Client;
use veil_crypto::identity::Fingerprint;
use veil_env::network::{Tcp, loopback::is_loopback};
use veil_peer::Route;
use veil_user::{Device, JoinedCluster, OnProgress};

use crate::cli::{ClusterArgs, TrustArgs, complain, terminal::unreachable};

/// The nodes of a cluster on this machine, as `veil cluster init` makes it.
const ON_THIS_MACHINE: [&str; 3] = ["127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"];

/// Proof that a cluster is the one that the user means. No password is read without it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Confirmed(());

impl Confirmed {
    /// An invitation names the cluster's CA.
    pub(crate) const BY_INVITATION: Self = Self(());
}

impl ClusterArgs {
    /// Fails for a cluster on other hosts that is only trusted on first use. An impostor may have been the first to answer.
    pub(crate) fn confirmed(&self) -> anyhow::Result<Confirmed> {
        let (nodes, trust) = self.reach(self.joined()?.as_ref());
        let is_verified = trust.describes_a_cluster() || trust.operator.is_some();
        match nodes.iter().find(|address| !is_verified && !is_loopback(address)) {
            None => Ok(Confirmed(())),
            Some(address) => anyhow::bail!(
                "no password is sent to {address}, because nothing confirms that it is your cluster: get the fingerprint \
                 from its operator and give it with --fingerprint, or use --ca or `veil join` with an invitation"
            ),
        }
    }

    /// The joined cluster that is meant, if options and variables do not describe one.
    fn joined(&self) -> anyhow::Result<Option<JoinedCluster>> {
        if self.nodes.is_some() || self.trust.describes_a_cluster() {
            return Ok(None);
        }
        match (self.home.home(), &self.joined) {
            (Ok(home), name) => {
                let joined = home.clusters().find(name.as_ref())?;
                if let Some(joined) = &joined {
                    unreachable::JOINED.get_or_init(|| joined.name.clone());
                }
                Ok(joined)
            }
            // Without a home, nothing was joined.
            (Err(_), None) => Ok(None),
            (Err(error), Some(_)) => Err(error),
        }
    }

    /// The addresses, and how nodes are verified.
    fn reach(&self, joined: Option<&JoinedCluster>) -> (Vec<String>, TrustArgs) {
        let trust = self.trust.clone();
        match (joined, &self.nodes) {
            (Some(joined), _) => {
                (joined.nodes.clone(), TrustArgs { fingerprint: Some(joined.fingerprint), ..trust })
            }
            (None, Some(nodes)) => (nodes.as_slice().to_vec(), trust),
            (None, None) => (Vec::from(ON_THIS_MACHINE.map(str::to_owned)), trust),
        }
    }

    fn client_of(&self, joined: Option<&JoinedCluster>) -> anyhow::Result<Client> {
        let (nodes, trust) = self.reach(joined);
        let network = trust.network(Arc::new(Tcp::default()), &nodes, &self.home)?;
        let client = Client::new(network, nodes, 1)?;
        unreachable::tell(&client, self.timeout, joined.map(|joined| &joined.name));
        Ok(client)
    }

    pub(crate) fn client(&self) -> anyhow::Result<Client> {
        self.client_of(self.joined()?.as_ref())
    }

    /// The way to this cluster for a program that keeps running, even if another one becomes the current one.
    pub(crate) fn route(&self) -> anyhow::Result<Box<dyn Route>> {
        let joined = self.joined()?;
        Ok(Box::new(ClusterRoute { args: self.clone(), joined: Mutex::new(joined) }))
    }

    /// The client and home folder of this device.
    pub(crate) fn device(&self) -> anyhow::Result<Device> {
        self.device_of(self.joined()?.as_ref())
    }

    /// The same for a certain cluster.
    pub(crate) fn device_of(&self, joined: Option<&JoinedCluster>) -> anyhow::Result<Device> {
        let home = self.home.home()?;
        let home = joined.map_or(home.clone(), |joined| home.of_cluster(&joined.name));
        let (client, timeout) = (self.client_of(joined)?, self.timeout);
        Ok(Device { home, client, timeout, on_progress: OnProgress::new(complain) })
    }

    /// The fingerprint of the cluster's authority. At least one of its nodes must have answered.
    pub(crate) fn authority(&self) -> anyhow::Result<Fingerprint> {
        let (nodes, trust) = self.reach(self.joined()?.as_ref());
        trust.fingerprint_of(&nodes, &self.home)
    }
}

/// Follows the entry of a joined cluster, which commands update after a move.
struct ClusterRoute {
    args: ClusterArgs,
    /// As it was when the last client was made.
    joined: Mutex<Option<JoinedCluster>>,
}

impl ClusterRoute {
    /// The entry, if it has changed.
    fn moved(&self) -> Option<JoinedCluster> {
        let before = self.joined.lock().clone()?;
        let now = self.args.home.home().ok()?.clusters().find(Some(&before.name)).ok()?;
        now.filter(|now| *now != before)
    }
}

impl Route for ClusterRoute {
    fn has_moved(&self) -> bool {
        self.moved().is_some()
    }

    fn connect(&self) -> Option<Client> {
        if let Some(moved) = self.moved() {
            *self.joined.lock() = Some(moved);
        }
        self.args.client_of(self.joined.lock().as_ref()).inspect_err(|error| complain(error)).ok()
    }
}
