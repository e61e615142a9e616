//! Chooses the services that run, and gives their containers and images private names.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Container, Inputs, PlanError, Table};
use crate::json::{entries, items, items_mut, take, text};

/// The keys with which a container joins a namespace of another.
pub(in crate::docker::compose) const NAMESPACES: [&str; 3] = ["network_mode", "pid", "ipc"];

/// The nodes, the services of active profiles, and all that these need.
pub(super) fn active(mut all: Table, inputs: &Inputs) -> Result<Table, PlanError> {
    if let Some(service) = inputs.nodes.iter().find(|service| !all.contains_key(*service)) {
        let known = Vec::from_iter(all.into_keys()).join(", ");
        return Err(PlanError::UnknownService { service: service.clone(), known });
    }
    let is_active = |profile: &Value| inputs.profiles.iter().any(|active| active == "*" || profile == active);
    let mut wanted = inputs.nodes.to_vec();
    for (name, service) in &mut all {
        let profiles = take(service, "profiles");
        if items(&profiles).is_empty() || items(&profiles).iter().any(is_active) {
            wanted.push(name.clone());
        }
    }
    let mut active = Table::new();
    while let Some(name) = wanted.pop() {
        let Some(service) = all.remove(&name) else { continue };
        let required = entries(&service["depends_on"]).filter(|(_, how)| how["required"] != false);
        wanted.extend(required.map(|(name, _)| name.clone()));
        active.insert(name, service);
    }
    Ok(active)
}

/// The name of an image without the parts that are implied.
pub(in crate::docker::compose) fn canonical_image(name: &str) -> &str {
    name.trim_start_matches("docker.io/").trim_start_matches("library/").trim_end_matches(":latest")
}

/// Gives built images private tags, also where other services use them. Returns these by the original names.
pub(super) fn tag_builds(services: &mut Table, inputs: &Inputs) -> BTreeMap<String, String> {
    let mut tags = BTreeMap::new();
    let built = services.iter_mut().filter(|(_, service)| service["build"].is_object());
    for (index, (key, service)) in built.enumerate() {
        let tag = format!("{}:{index}", inputs.project);
        if service.get("image").is_none() {
            tags.extend(
                ['-', '_'].map(|separator| (format!("{}{separator}{key}", inputs.original), tag.clone())),
            );
        }
        let aliases = take(&mut service["build"], "tags");
        for name in items(&aliases).iter().chain(service.get("image")) {
            tags.insert(canonical_image(text(name)).to_owned(), tag.clone());
        }
        take(&mut service["build"], "cache_to");
        inputs.label(&mut service["build"]);
        take(service, "pull_policy");
        service["image"] = tag.into();
    }
    for service in services.values_mut() {
        if let Some(tag) = tags.get(canonical_image(text(&service["image"]))) {
            take(service, "pull_policy");
            service["image"] = json!(tag);
        }
    }
    tags
}

/// Makes each replica a service, so that it can have a fixed address. Returns the containers, still without addresses.
pub(super) fn isolate(services: &mut Table, inputs: &Inputs) -> Vec<Container> {
    let originals = std::mem::take(services);
    let mut containers = Vec::new();
    for (key, original) in &originals {
        let mut service = original.clone();
        inputs.label(&mut service);
        if matches!(text(&service["network_mode"]), "" | "bridge" | "default") {
            take(&mut service, "network_mode");
            if entries(&service["networks"]).next().is_none() {
                service["networks"] = json!({ "default": null });
            }
        }
        if let Some(name) = take(&mut service, "container_name").as_str() {
            add_alias(&mut service, name);
        }
        let replicas = service.get_mut("deploy").and_then(|deploy| take(deploy, "replicas").as_u64());
        let replicas = take(&mut service, "scale").as_u64().or(replicas).unwrap_or(1);
        if replicas == 0 {
            // Others may still need its image.
            service["scale"] = 0.into();
            services.insert(key.clone(), service.clone());
        }
        for number in 1..=replicas {
            let mut replica = service.clone();
            let mut name = key.clone();
            if number > 1 {
                while originals.contains_key(&name) || services.contains_key(&name) {
                    name = format!("{name}-{number}");
                }
                take(&mut replica, "build");
                // Replicas can share a range of ports, but not a single one.
                if let Some(ports) = replica.get_mut("ports").and_then(Value::as_array_mut) {
                    ports.retain(|entry| {
                        super::ports::published(entry).is_some_and(|range| range.len() as u64 >= number)
                    });
                }
                add_alias(&mut replica, key);
            }
            let container = format!("{}_{name}", inputs.project);
            replica["container_name"] = json!(container);
            // The name that Compose would have given it.
            add_alias(&mut replica, &format!("{}-{key}-{number}", inputs.project));
            services.insert(name.clone(), replica);
            containers.push(Container {
                service: key.clone(),
                name,
                container,
                address: None,
                addresses: Vec::new(),
            });
        }
    }
    for dependencies in services.values_mut().filter_map(|service| service.get_mut("depends_on")) {
        let of_replica =
            |replica: &Container| Some((replica.name.clone(), dependencies.get(&replica.service)?.clone()));
        *dependencies = containers.iter().filter_map(of_replica).collect();
    }
    containers
}

fn add_alias(service: &mut Value, alias: &str) {
    for (_, endpoint) in service.get_mut("networks").and_then(Value::as_object_mut).into_iter().flatten() {
        let others = items(&endpoint["aliases"]).iter().map(text).filter(|other| *other != alias);
        endpoint["aliases"] = others.chain([alias]).collect();
    }
}

/// A reference to a `container_name` of the project would reach the user's own stack, so it names the service instead.
pub(super) fn redirect_references(services: &mut Table) {
    let all = services.clone();
    let redirect = |reference: &mut Value, prefix: &str| {
        let Some(target) = text(reference).strip_prefix("container:") else { return };
        let (name, mode) = target.split_at(target.find(':').unwrap_or(target.len()));
        if let Some((owner, _)) = all.iter().find(|(_, other)| other["container_name"] == name) {
            *reference = format!("{prefix}{owner}{mode}").into();
        }
    };
    for service in services.values_mut() {
        for field in NAMESPACES {
            service.get_mut(field).into_iter().for_each(|reference| redirect(reference, "service:"));
        }
        items_mut(service, "volumes_from").for_each(|reference| redirect(reference, ""));
    }
}
