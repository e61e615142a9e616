//! Connects as the operator to the cluster that a folder of `veil cluster init` describes.

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use anyhow::Context;
use clap::Args;
use veil_client::Client;
use veil_env::network::{Tcp, address::AddressList};

use super::handout::{AUTHORITY, CONFIG, Handout, OPERATOR};
use crate::cli::{
    TrustArgs,
    args::{duration, published::PublishedArgs, session::HomeArgs},
    terminal::{escape::shown, unreachable},
};

/// Options of the commands that ask the cluster of a folder.
#[derive(Debug, Default, Args)]
pub(super) struct RunningArgs {
    /// Addresses of nodes, separated by commas. The default is the members in the nodes' node.toml in DIR.
    #[arg(long, value_name = "HOST:PORT")]
    nodes: Option<AddressList>,
    #[command(flatten)]
    published: PublishedArgs,
    /// How long to keep trying each request: seconds, or a time such as 10s, 500ms or 2m.
    #[arg(long, value_parser = duration::parse, default_value = "10s", value_name = "TIME")]
    pub(super) timeout: Duration,
}

impl RunningArgs {
    pub(super) fn client(&self, folder: &Path) -> anyhow::Result<Client> {
        let mut founders = BTreeSet::new();
        // A router may not let this machine reach its own published ports.
        let mut routes = Vec::new();
        for (id, text) in Handout::at(folder).configs()? {
            // Not as a node reads it: this machine may lack what it refers to.
            let table: toml::Table =
                text.parse().with_context(|| shown(&Handout::at(folder).node(id).join(CONFIG)))?;
            let members = table.get("member").and_then(toml::Value::as_array).into_iter().flatten();
            routes.extend(members.clone().filter_map(|member| {
                let to = self.published.address(member.get("id")?.as_integer()?.try_into().ok()?)?;
                Some((to, member.get("client")?.as_str()?.to_owned()))
            }));
            founders.extend(members.filter_map(|member| Some(member.get("client")?.as_str()?.to_owned())));
        }
        let nodes = self.nodes.clone().map_or_else(|| Vec::from_iter(founders), AddressList::into_vec);
        anyhow::ensure!(!nodes.is_empty(), "no {CONFIG} in {} lists members: use --nodes", shown(folder));
        let (ca, operator) = (Some(folder.join(AUTHORITY)), Some(folder.join(OPERATOR)));
        let trust = TrustArgs { ca, operator, ..TrustArgs::default() };
        let tcp = Tcp { routes: routes.into_iter().collect(), ..Tcp::default() };
        let network = trust.network(Arc::new(tcp), &nodes, &HomeArgs::default())?;
        let client = Client::new(network, nodes, 1)?;
        unreachable::tell(&client, self.timeout, None);
        Ok(client)
    }
}
