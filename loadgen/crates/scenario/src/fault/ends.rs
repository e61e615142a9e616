//! The key `with`, which names the other ends of the links that a fault affects.

use loadgen_cluster::{link::OUTSIDE, process_name};
use veil_types::NodeId;

use super::{CLIENTS, FaultKey, Setting, Topology};
use crate::{
    Cluster,
    document::{Invalid, Item},
    keys::format::*,
};

const EXPECTED: &str = "nodes, services or clients, such as \"db\", \"n1+n2\" or [\"app\", \"clients\"]";

/// The names of nodes and services, or [`CLIENTS`].
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Ends(Vec<String>);

impl Ends {
    pub(super) fn is_given(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn key(&mut self) -> FaultKey<'_> {
        let about = "only the [links to these](scenarios.md#single-links) nodes, services or `clients`";
        FaultKey::new("with", self, either(list(text()), text()), about)
    }

    /// Gives nodes their usual names, or says what is wrong, and what is expected.
    pub(super) fn resolve(&mut self, cluster: &Cluster) -> Result<(), (String, String)> {
        for name in std::mem::take(&mut self.0) {
            match cluster.nodes_named(&name) {
                _ if name == CLIENTS => self.0.push(name),
                nodes if !nodes.is_empty() => self.0.extend(nodes.into_iter().map(process_name)),
                _ if cluster.may_have_service(&name) => self.0.push(name),
                _ => {
                    let expected = format!("n1 to n{}, or {CLIENTS}", cluster.nodes);
                    return Err((format!("has the unknown member {name:?} in the key with"), expected));
                }
            }
        }
        Ok(())
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str).filter(|name| *name != CLIENTS)
    }

    pub(super) fn ids(&self, topology: &Topology) -> Vec<NodeId> {
        let named =
            self.0.iter().flat_map(|name| if name == CLIENTS { vec![OUTSIDE] } else { topology.named(name) });
        let mut ids = Vec::from_iter(named);
        ids.sort_unstable();
        ids.dedup();
        ids
    }
}

impl Setting for Ends {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        let names: Vec<String> = if item.is_string() {
            item.string(EXPECTED)?.split('+').map(|name| name.trim().to_owned()).collect()
        } else {
            item.array(EXPECTED)?
                .iter()
                .map(|name| name.string(EXPECTED).map(str::to_owned))
                .collect::<Result<_, _>>()?
        };
        if names.is_empty() || names.iter().any(String::is_empty) {
            return Err(item.invalid("lacks a name", EXPECTED));
        }
        self.0 = names;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        self.is_given().then(|| toml::Value::from(self.0.clone()).to_string())
    }
}
