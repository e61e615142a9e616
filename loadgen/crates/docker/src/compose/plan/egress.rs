//! Tells the user how a copy can reach other hosts.

use std::path::Path;

use loadgen_cluster::compose::Egress;
use serde_json::Value;

use super::{Plan, Table, mounts};
use crate::compose::config::{entries, items, text};

/// Warns of an open copy that nobody asked for, and of the ways out of a closed one.
pub(super) fn warn(plan: &mut Plan, services: &Table, egress: Egress) {
    let mut gaps = services.iter().flat_map(|(name, service)| gaps(service).map(move |gap| (name, gap)));
    let is_open = entries(&plan.config["networks"]).any(|(_, network)| network["internal"] != true);
    if let Some(why) = egress.closed_by() {
        plan.warnings.extend(
            gaps.map(|(name, gap)| format!("{why}, but {name} can still reach other hosts through {gap}")),
        );
    } else if egress == Egress::Unset && (is_open || gaps.next().is_some()) {
        plan.warnings.insert(Egress::WARNING.to_owned());
    }
}

/// The settings of a service that internal networks do not confine.
fn gaps(service: &Value) -> impl Iterator<Item = String> {
    let mode = text(&service["network_mode"]);
    let is_foreign = !matches!(mode, "" | "none") && !mode.starts_with("service:");
    let keys = ["privileged", "use_api_socket", "provider"].into_iter();
    keys.filter(|key| service[key] == true || service[key].is_object())
        .map(|key| format!("`{key}`"))
        .chain(is_foreign.then(|| format!("network_mode: {mode}")))
        .chain(sockets(service).map(|path| format!("the mount of {path}")))
}

/// The mounted sockets, and folders with the engine's. A read-only socket still takes requests.
pub(super) fn sockets(service: &Value) -> impl Iterator<Item = &str> {
    items(&service["volumes"]).iter().filter_map(mounts::source).map(|(path, _)| path).filter(|path| {
        Path::new(path).extension().is_some_and(|extension| extension == "sock")
            || ["/", "/run", "/var/run"].iter().any(|folder| Path::new(folder) == Path::new(path))
    })
}
