//! Decides which of a project's ports are published.

use std::{collections::BTreeSet, ops::RangeInclusive};

use loadgen_cluster::compose::External;
use serde_json::Value;

use super::{Inputs, PlanError, Table};
use crate::json::{items, take, text};

/// The ports of this machine that an entry of `ports` names, unless the engine chooses one.
pub(super) fn published(entry: &Value) -> Option<RangeInclusive<u16>> {
    let ports = match entry.as_str() {
        Some(short) => short.rsplit(':').nth(1)?.to_owned(),
        None => entry.get("published")?.to_string().replace('"', ""),
    };
    let (first, last) = ports.split_once('-').unwrap_or((&ports, &ports));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// Keeps the free ports of a run that shares this machine's resources, and removes all others.
pub(super) fn isolate(
    services: &mut Table,
    inputs: &Inputs,
    warnings: &mut BTreeSet<String>,
) -> Result<(), PlanError> {
    // An internal network publishes nothing.
    let obstacle = (inputs.external != External::Shared)
        .then_some("node.external is not \"shared\"")
        .or(inputs.egress.closed_by());
    let mut dropped = BTreeSet::new();
    for service in services.values_mut() {
        let mut kept = Vec::new();
        for entry in items(&take(service, "ports")) {
            let Some(ports) = published(entry) else { continue };
            let is_udp = entry["protocol"] == "udp" || text(entry).ends_with("/udp");
            if obstacle.is_none() && ports.clone().all(|port| (inputs.is_free)(port, is_udp)) {
                kept.push(entry.clone());
            } else {
                dropped.extend(ports);
            }
        }
        if !kept.is_empty() {
            service["ports"] = kept.into();
        }
    }
    let why = obstacle.unwrap_or("it is in use");
    if let Some(&port) = inputs.local_ports.iter().find(|port| dropped.contains(port)) {
        return Err(PlanError::ClientUsesPublishedPort { port, why });
    }
    for (name, service) in services {
        for rest in service.to_string().split("host.docker.internal:").skip(1) {
            let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
            if let Some(port) = digits.parse().ok().filter(|port| dropped.contains(port)) {
                return Err(PlanError::UsesPublishedPort { service: name.clone(), port, why });
            }
        }
    }
    if inputs.has_programs && !dropped.is_empty() {
        warnings.insert(format!(
            "the run does not publish ports ({}); clients must connect to a node's `host`, since localhost would be \
             your own stack",
            Vec::from_iter(dropped.iter().map(u16::to_string)).join(", ")
        ));
    }
    Ok(())
}
