//! The table of faults and of the drivers that can inject them, for `loadgen faults`.

use std::{collections::BTreeMap, fmt::Write as _};

use loadgen_cluster::{Driver, compose::Part};
use serde::Serialize;

use super::{FaultKind, NodeKind};

/// One kind of fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Row {
    /// The name used in scenarios.
    pub name: &'static str,
    /// The effect on a node.
    pub does: &'static str,
    /// Its own settings, in addition to those of every fault.
    pub settings: Vec<&'static str>,
    /// The drivers that can inject it.
    pub drivers: Vec<&'static str>,
    /// For each driver that cannot inject it, or not with all of its settings, the reason.
    pub unavailable: BTreeMap<&'static str, &'static str>,
}

/// Every kind of fault.
pub fn table() -> Vec<Row> {
    FaultKind::each().iter().map(row).collect()
}

impl Row {
    /// Where it can be injected into Veil's nodes, commands, images and Compose services: `yes`, `no`, or the drivers.
    pub fn support(&self) -> [String; 4] {
        let columns: [(_, &[Driver]); 4] = [
            (NodeKind::Veil, &Driver::ALL),
            (NodeKind::Commands, &[Driver::Process]),
            (NodeKind::Image, &[Driver::Docker, Driver::Hosts, Driver::Kubernetes]),
            (NodeKind::Compose, &[Driver::Docker]),
        ];
        let kind = FaultKind::named(self.name);
        columns.map(|(nodes, drivers)| {
            let is_able =
                |driver: &Driver| kind.as_ref().is_some_and(|kind| missing(kind, *driver, nodes).is_none());
            let able = Vec::from_iter(drivers.iter().copied().filter(is_able).map(Driver::name));
            match able.len() {
                0 => "no".to_owned(),
                count if count == drivers.len() => "yes".to_owned(),
                _ => able.join(", "),
            }
        })
    }

    /// What the fault needs of its target, apart from a driver that can inject it.
    pub fn restrictions(&self) -> Vec<String> {
        let Some(kind) = FaultKind::named(self.name) else { return Vec::new() };
        let mut all = Vec::from_iter(kind.capability().restriction().map(str::to_owned));
        if kind.properties().least_nodes > 1 && kind.own_targets(1).is_none_or(|members| !members.is_empty())
        {
            all.push(format!("needs {} nodes", kind.properties().least_nodes));
        } else if kind.needs_second_member() {
            all.push("needs a second node or service".to_owned());
        }
        if kind.capability().needs(Part::Volume) {
            all.push("in Compose, needs a volume".to_owned());
        }
        if !kind.suits_services() {
            all.push("hits only nodes".to_owned());
        }
        all
    }
}

fn missing(kind: &FaultKind, driver: Driver, nodes: NodeKind) -> Option<&'static str> {
    let not_simulated = kind.properties().not_simulated.filter(|_| driver == Driver::Simulated);
    not_simulated.or(kind.capability().missing_with(driver, nodes))
}

fn row(kind: &FaultKind) -> Row {
    let missing = |driver| missing(kind, driver, kind.capability().typical_nodes());
    let available = |driver: &Driver| missing(*driver).is_none();
    let partly = |driver| kind.properties().partly_only_simulated.filter(|_| driver != Driver::Simulated);
    let reason = |driver: Driver| Some((driver.name(), missing(driver).or(partly(driver))?));
    Row {
        name: kind.name(),
        does: kind.properties().about,
        settings: kind.setting_keys(),
        drivers: Driver::ALL.into_iter().filter(available).map(Driver::name).collect(),
        unavailable: Driver::ALL.into_iter().filter_map(reason).collect(),
    }
}

/// The table as text.
pub fn text() -> String {
    let rows = table();
    let longest = |text: fn(&Row) -> &str| rows.iter().map(text).map(str::len).max().unwrap_or_default();
    let names = longest(|row| row.name);
    let effects = longest(|row| row.does);
    let mut out = String::new();
    for row in &rows {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{:names$}  {:effects$}  {}", row.name, row.does, row.drivers.join(", "));
        for (driver, reason) in &row.unavailable {
            let how = if row.drivers.contains(driver) { "partly" } else { "not" };
            let _ = writeln!(out, "{:names$}  {how} with {driver}: {reason}", "");
        }
        if let restrictions @ [_, ..] = &row.restrictions()[..] {
            let _ = writeln!(out, "{:names$}  {}", "", restrictions.join("; "));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_left_out_is_told_why() {
        let rows = table();
        let slow = rows.iter().find(|row| row.name == "slow_sync").unwrap();
        assert_eq!(slow.drivers, ["process", "docker"]);
        assert_eq!(slow.support(), ["process, docker", "yes", "docker", "yes"]);
        let partial =
            rows.iter().filter(|row| row.drivers.len() + row.unavailable.len() != Driver::ALL.len());
        assert_eq!(Vec::from_iter(partial.map(|row| row.name)), ["clock"]);
        let text = text();
        assert!(
            text.contains("partly with process: only the clocks of simulated nodes have a speed"),
            "{text}"
        );
        assert!(
            text.contains("\n                   not with hosts: it needs nodes on this machine"),
            "{text}"
        );
        assert!(
            text.lines().any(|line| line.starts_with("kill ")
                && line.ends_with(" process, docker, hosts, kubernetes, simulated")),
            "{text}"
        );
    }
}
