//! `groups`: nodes and services only reach those with which they share a group. Clients still reach all nodes.

use std::collections::BTreeSet;

use loadgen_cluster::{LinkNeeds, process_name};

use super::{cut::Cutting, probe::both_ways};
use crate::{
    Cluster, Member,
    document::{Invalid, Item},
    fault::{Capability, Cut, Definition, Dice, Effect, FaultKey, Properties, Setting, Site},
    keys::format::*,
};

const EXPECTED: &str = "groups = [[\"n1\", \"n2\"], [\"n3\"]], or \"n1+n2/n3\"";

/// The groups, and how the links between them are cut.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Groups {
    groups: Members,
    /// Silently or with resets.
    pub cut: Cut,
}

impl Definition for Groups {
    fn properties(&self) -> Properties {
        let cuts_nothing = self.names().iter().all(|name| self.groups.apart_from(name).is_empty());
        Properties {
            name: "groups",
            about: "the links between the given groups of nodes are cut both ways",
            participle: "partitioned from the largest group",
            contradiction: cuts_nothing.then_some(("cuts no link", "two members that share no group")),
            capability: Capability::Network,
            link_needs: LinkNeeds::Cuts,
            // Given groups may separate a single node from a service, but drawn ones have only nodes.
            least_nodes: if self.groups.0.is_empty() { 2 } else { 1 },
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let Site { node, topology, .. } = *site;
        let own = self.names().into_iter().filter(|name| topology.named(name).contains(&node));
        let apart = own.flat_map(|name| self.groups.apart_from(name));
        Box::new(Cutting::new(both_ways(node, apart.flat_map(|name| topology.named(name))), self.cut))
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        vec![
            FaultKey::new(
                "groups",
                &mut self.groups,
                either(list(list(text())), text()),
                "who still [reaches whom](scenarios.md#partitions): `[[\"n1\", \"n2\"], [\"n3\"]]` or `\"n1+n2/n3\"`",
            ),
            self.cut.key(),
        ]
    }

    /// Gives nodes their usual names, and puts those that are not listed into a further group.
    fn resolve(&mut self, cluster: &Cluster) -> Result<(), (String, String)> {
        if self.groups.0.is_empty() {
            return Err(("needs the key groups".to_owned(), EXPECTED.to_owned()));
        }
        let resolve = |name: &String| match cluster.nodes_named(name) {
            nodes if !nodes.is_empty() => Ok(nodes.into_iter().map(process_name).collect()),
            _ if cluster.may_have_service(name) => Ok(vec![name.clone()]),
            _ => Err((format!("has the unknown member {name:?}"), format!("n1 to n{}", cluster.nodes))),
        };
        for group in &mut self.groups.0 {
            *group =
                group.iter().map(resolve).collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect();
        }
        let listed = self.names();
        let rest: BTreeSet<_> =
            node_names(cluster.nodes).filter(|name| !listed.contains(&name.as_str())).collect();
        if !rest.is_empty() {
            self.groups.0.push(rest);
        }
        Ok(())
    }

    /// Those outside the group with the most nodes. Each link that is cut has an end among them.
    fn own_targets(&self, nodes: u32) -> Option<Vec<Member>> {
        let size = |group: &&BTreeSet<String>| node_names(nodes).filter(|name| group.contains(name)).count();
        let largest = self.groups.0.iter().max_by_key(size);
        let outside =
            self.names().into_iter().filter(|name| largest.is_none_or(|group| !group.contains(*name)));
        Some(
            outside
                .filter(|name| !self.groups.apart_from(name).is_empty())
                .map(|name| Member::named(name, nodes))
                .collect(),
        )
    }

    fn names(&self) -> Vec<&str> {
        self.groups.all().into_iter().collect()
    }
}

fn node_names(nodes: u32) -> impl Iterator<Item = String> {
    (1..=u64::from(nodes)).map(process_name)
}

/// The names in each group. Groups may overlap.
#[derive(Debug, Clone, PartialEq, Default)]
struct Members(Vec<BTreeSet<String>>);

impl Members {
    fn all(&self) -> BTreeSet<&str> {
        self.0.iter().flatten().map(String::as_str).collect()
    }

    /// Those that share no group with this one.
    fn apart_from(&self, name: &str) -> BTreeSet<&str> {
        let mut apart = self.all();
        apart.retain(|other| !self.0.iter().any(|group| group.contains(name) && group.contains(*other)));
        apart
    }
}

impl Setting for Members {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        let groups: Vec<BTreeSet<String>> = if item.is_string() {
            let group = |text: &str| text.split('+').map(|name| name.trim().to_owned()).collect();
            item.string(EXPECTED)?.split('/').map(group).collect()
        } else {
            let name = |name: &Item| name.string(EXPECTED).map(str::to_owned);
            let group = |group: &Item| group.array(EXPECTED)?.iter().map(name).collect();
            item.array(EXPECTED)?.iter().map(group).collect::<Result<_, Invalid>>()?
        };
        let is_malformed = |name: &String| name.is_empty() || name.contains(['[', ',', ' ']);
        if groups.iter().any(|group| group.is_empty() || group.iter().any(is_malformed)) {
            return Err(item.invalid("has an empty or malformed group", EXPECTED));
        }
        self.0 = groups;
        Ok(())
    }

    fn write(&self) -> Option<String> {
        let groups: Vec<Vec<String>> = self.0.iter().map(|group| group.iter().cloned().collect()).collect();
        Some(toml::Value::from(groups).to_string())
    }

    /// Two or three groups, none of them empty.
    fn draw(&mut self, dice: &mut Dice) {
        let mut left: Vec<_> = node_names(dice.nodes).collect();
        let count = dice.among([2, 2, 3]).min(left.len());
        self.0 = (0..count).map(|_| BTreeSet::from([left.remove(dice.below(left.len()))])).collect();
        for name in left {
            self.0[dice.below(count)].insert(name);
        }
    }
}
