//! Finds the settings with which a service could leave its private networks and its copies of data.

use std::{collections::BTreeMap, path::Path};

use loadgen_cluster::compose::External;
use serde_json::{Value, json};

use super::{Inputs, NAMESPACES, PlanError, Table, external_name, mounts};
use crate::json::{entries, items, text};

/// With each of these, a container can leave its namespaces, or change the machine.
const CAPABILITIES: [&str; 10] = [
    "ALL",
    "BPF",
    "DAC_READ_SEARCH",
    "MAC_ADMIN",
    "SYSLOG",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_MODULE",
    "SYS_RAWIO",
    "SYS_TIME",
];
/// These devices lead nowhere.
const HARMLESS_DEVICES: [&str; 7] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/fuse", "/dev/net/tun"];
/// The logging drivers that keep logs on this machine's disk, with the container.
const LOCAL_LOGS: [&str; 3] = ["json-file", "local", "none"];

/// Refuses the services that open the copy without the scenario's consent. Their mounts are private by now, if they can be.
pub(super) fn check(services: &Table, volumes: &Value, inputs: &Inputs) -> Result<(), PlanError> {
    let (mut found, mut allowed) = (Vec::new(), inputs.unconfined.to_vec());
    for (name, service) in services.iter().filter(|(name, _)| !inputs.unconfined.contains(name)) {
        let openings = Vec::from_iter(settings(service).chain(open_mounts(service, volumes, inputs)));
        if !openings.is_empty() {
            found.push(format!("{name} has {}", openings.join(" and ")));
            allowed.push(name.clone());
        }
    }
    match found.is_empty() {
        true => Ok(()),
        false => Err(PlanError::Unconfined { openings: found.join("; "), services: allowed }),
    }
}

/// The external volumes that were not copied, although the scenario does not share them. Only the engine can look into them.
pub(super) fn read_volumes(services: &Table, volumes: &Value, inputs: &Inputs) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for (name, service) in services
        .iter()
        .filter(|(name, _)| inputs.external != External::Shared && !inputs.unconfined.contains(name))
    {
        let keys = items(&service["volumes"]).iter().filter_map(mounts::source).map(|(key, _)| key);
        found.extend(keys.filter_map(|key| Some((external_name(key, &volumes[key])?, name.clone()))));
    }
    found
}

/// Keeps the engine from sending anything out for a service: its log, or the names that it looks up.
pub(super) fn close(service: &mut Value) {
    if !LOCAL_LOGS.contains(&text(&service["logging"]["driver"])) {
        service["logging"] = json!({ "driver": "json-file" });
    }
    // The engine asks this machine's name servers from outside the container, but these from inside.
    if service["dns"].is_null() && entries(&service["networks"]).next().is_some() {
        service["dns"] = json!(["127.0.0.1"]);
    }
}

fn settings(service: &Value) -> impl Iterator<Item = String> {
    let hooks = ["pre_start", "post_start", "pre_stop"].into_iter().flat_map(|key| items(&service[key]));
    let is_privileged = hooks.chain([service]).any(|one| one["privileged"] == true);
    let is_set =
        |key: &&str| service[key] == true || service[key].is_object() || !items(&service[key]).is_empty();
    let switches = ["use_api_socket", "provider", "models", "device_cgroup_rules"].into_iter().filter(is_set);
    let namespaces = NAMESPACES.into_iter().filter_map(|key| {
        let mode = text(&service[key]);
        let is_own = matches!(mode, "" | "none" | "bridge" | "default" | "private" | "shareable");
        (!is_own && !mode.starts_with("service:")).then(|| format!("{key}: {mode}"))
    });
    let borrowed =
        items(&service["volumes_from"]).iter().map(text).filter(|from| from.starts_with("container:"));
    let capabilities = items(&service["cap_add"]).iter().map(|name| text(name).to_uppercase());
    let devices = items(&service["devices"]).iter().map(|device| match device.as_str() {
        Some(short) => short.split(':').next().unwrap_or(short),
        None => text(&device["source"]),
    });
    switches
        .chain(is_privileged.then_some("privileged"))
        .map(|key| format!("`{key}`"))
        .chain(namespaces)
        .chain(borrowed.map(|from| format!("volumes_from: {from}")))
        .chain(
            capabilities
                .filter(|name| CAPABILITIES.contains(&name.trim_start_matches("CAP_")))
                .map(|name| format!("the capability {name}")),
        )
        .chain(
            devices.filter(|path| !HARMLESS_DEVICES.contains(path)).map(|path| format!("the device {path}")),
        )
}

/// The mounts of this machine that have sockets, or are writable and cannot be copied.
fn open_mounts(service: &Value, volumes: &Value, inputs: &Inputs) -> impl Iterator<Item = String> {
    items(&service["volumes"]).iter().filter_map(mounts::source).filter_map(|(source, is_writable)| {
        let path = mounts::device(&volumes[source]).unwrap_or_else(|| source.into());
        if !path.is_absolute()
            || path.starts_with(inputs.store)
            || HARMLESS_DEVICES.iter().any(|device| path == Path::new(device))
        {
            return None;
        }
        let is_open = match is_writable && mounts::cannot_be_copied(&(inputs.resolve)(&path), inputs) {
            true => true,
            // These have no sockets, and take long to search.
            false if path.starts_with("/proc") || path.starts_with("/sys") => false,
            false => is_engine_socket(&path) || path.starts_with("/dev") || (inputs.has_socket)(&path),
        };
        is_open.then(|| format!("a mount of {}", path.display()))
    })
}

/// Whether a path is named like a socket, or is a folder with the engine's.
pub(super) fn is_engine_socket(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "sock")
        || ["/", "/run", "/var", "/var/run"].iter().any(|folder| Path::new(folder) == path)
}
