//! Gives a project private networks, in which each container has an address that outlasts a restart.

use std::net::IpAddr;

use ipnet::IpNet;
use loadgen_cluster::compose::External;
use serde_json::{Value, json};

use super::{Inputs, Plan, PlanError, Table, external_name, subnets};
use crate::json::{entries, items, items_mut, map_strings, take, text};

/// The network in which clients reach services that have only external ones.
const ACCESS: &str = "veil-access";
/// The keys of a container's addresses in a network.
const ADDRESSES: [&str; 2] = ["ipv4_address", "ipv6_address"];
/// The keys of a service that may mention addresses.
const MENTIONS: [&str; 7] =
    ["networks", "environment", "command", "entrypoint", "healthcheck", "extra_hosts", "dns"];

pub(super) fn isolate(plan: &mut Plan, services: &mut Table, inputs: &Inputs) -> Result<(), PlanError> {
    let mut private = Table::new();
    let mut shared = Table::new();
    for endpoints in services.values_mut().filter_map(|service| service.get_mut("networks")) {
        for (key, _) in entries(endpoints) {
            let network = plan.config["networks"][key].clone();
            let external = external_name(key, &network).filter(|_| inputs.external == External::Shared);
            match (external, inputs.egress.closed_by().filter(|_| network["internal"] != true)) {
                (Some(name), None) => {
                    shared.insert(key.clone(), json!({ "external": true, "name": name }));
                    continue;
                }
                (Some(name), Some(why)) => {
                    plan.warnings.insert(format!(
                        "the external network {name} is replaced by a private one, because {why}"
                    ));
                }
                (None, _) => {}
            }
            private.insert(key.clone(), network);
        }
        if entries(endpoints).all(|(key, _)| shared.contains_key(key)) {
            endpoints[ACCESS] = json!({});
            private.insert(ACCESS.to_owned(), json!({ "internal": true }));
        }
    }
    let fixed = private.values().flat_map(|network| items(&network["ipam"]["config"])).filter_map(subnet);
    let mut taken: Vec<_> = fixed.chain(inputs.taken.iter().copied()).collect();
    for (key, network) in &mut private {
        inputs.own(key, network);
        make_bridge(plan, key, network);
        if inputs.egress.closed_by().is_some() {
            network["internal"] = true.into();
            plan.closed_networks.push(text(&network["name"]).to_owned());
        }
        choose_subnets(plan, key, network, services, &mut taken, inputs)?;
        for pool in items_mut(&mut network["ipam"], "config") {
            assign(plan, key, pool, services).ok_or_else(|| PlanError::SubnetFull(key.clone()))?;
        }
    }
    for container in &mut plan.others {
        container.addresses = addresses(&container.name, services, &private);
        container.address = container.addresses.first().copied();
    }
    private.append(&mut shared);
    plan.config["networks"] = json!(private);
    Ok(())
}

fn subnet(pool: &Value) -> Option<IpNet> {
    text(&pool["subnet"]).parse().ok()
}

fn address(value: &Value) -> Option<IpAddr> {
    text(value).parse().ok()
}

/// Other drivers put containers on a real network, and out of this machine's reach.
fn make_bridge(plan: &mut Plan, key: &str, network: &mut Value) {
    if let Some(driver) = take(network, "driver").as_str().filter(|driver| *driver != "bridge") {
        plan.warnings.insert(format!("the {driver} network {key} is replaced by a private bridge"));
        take(network, "driver_opts");
    }
    if let Some(options) = network.get_mut("driver_opts") {
        take(options, "com.docker.network.bridge.name");
    }
}

/// A fixed subnet stays if it is free, because files and images may mention its addresses.
fn choose_subnets(
    plan: &mut Plan,
    key: &str,
    network: &mut Value,
    services: &mut Table,
    taken: &mut Vec<IpNet>,
    inputs: &Inputs,
) -> Result<(), PlanError> {
    let mut reserve = |is_ipv6, prefix| {
        let found = subnets::find(is_ipv6, prefix, taken, inputs.offset);
        taken.extend(found);
        found.ok_or_else(|| PlanError::NoSubnet(key.to_owned()))
    };
    let mut pools = items(&network["ipam"]["config"]).to_vec();
    let is_enabled = |is_ipv6| {
        let set = network.get(if is_ipv6 { "enable_ipv6" } else { "enable_ipv4" });
        set.and_then(Value::as_bool).unwrap_or(!is_ipv6)
    };
    pools.retain(|pool| subnet(pool).is_some_and(|subnet| is_enabled(subnet.addr().is_ipv6())));
    for (is_ipv6, prefix) in [(false, 24), (true, 64)] {
        if is_enabled(is_ipv6)
            && !pools.iter().filter_map(subnet).any(|subnet| subnet.addr().is_ipv6() == is_ipv6)
        {
            pools.push(json!({ "subnet": reserve(is_ipv6, prefix)?.to_string() }));
        }
    }
    for pool in &mut pools {
        let Some(from) = subnet(pool).filter(|subnet| !subnets::is_free(*subnet, inputs.taken)) else {
            continue;
        };
        let to = reserve(from.addr().is_ipv6(), from.prefix_len())?;
        plan.warnings.insert(format!(
            "the subnet {from} of the network {key} is in use, so the run takes {to}; addresses in the Compose file \
             follow, but not those in other files or images"
        ));
        let fields = services.values_mut().filter_map(Value::as_object_mut).flatten();
        let mentions =
            fields.filter_map(|(field, value)| MENTIONS.contains(&field.as_str()).then_some(value));
        let configs = plan.config.get_mut("configs").and_then(Value::as_object_mut).into_iter().flatten();
        for value in mentions.chain(configs.filter_map(|(_, config)| config.get_mut("content"))).chain([pool])
        {
            map_strings(value, &|text| subnets::relocate(text, from, to));
        }
    }
    network["ipam"] = json!({ "config": pools });
    Ok(())
}

/// Gives this machine and each container an address of the pool, unless they have one. `None` if there are too few.
fn assign(plan: &mut Plan, key: &str, pool: &mut Value, services: &mut Table) -> Option<()> {
    let subnet = subnet(pool)?;
    let field = ADDRESSES[usize::from(subnet.addr().is_ipv6())];
    let fixed = services.values().map(|service| &service["networks"][key][field]);
    let reserved = entries(&pool["aux_addresses"]).map(|(_, address)| address).chain(pool.get("gateway"));
    let used: Vec<_> = fixed.chain(reserved).filter_map(address).chain([subnet.network()]).collect();
    let range = text(&pool["ip_range"]).parse().unwrap_or(subnet);
    let mut free = range.hosts().filter(|address| !used.contains(address));
    let gateway = address(&pool["gateway"]).or_else(|| free.next())?;
    pool["gateway"] = gateway.to_string().into();
    for endpoint in services.values_mut().filter_map(|service| service.get_mut("networks")?.get_mut(key)) {
        if endpoint[field].is_null() {
            endpoint[field] = free.next()?.to_string().into();
        }
    }
    plan.subnets.push(subnet);
    plan.gateways.push(gateway);
    Some(())
}

/// The addresses of a service. The first is the one to which the engine resolves its own name: it may listen only there.
fn addresses(name: &str, services: &Table, networks: &Table) -> Vec<IpAddr> {
    let joined = |service: &&Value| services.get(text(&service["network_mode"]).strip_prefix("service:")?);
    let owner = std::iter::successors(services.get(name), joined).take(services.len()).last();
    let mut endpoints: Vec<_> = owner.into_iter().flat_map(|owner| entries(&owner["networks"])).collect();
    endpoints.retain(|(key, _)| networks.contains_key(*key));
    endpoints.sort_by_key(|&(key, endpoint)| {
        let priority = std::cmp::Reverse(endpoint["gw_priority"].as_i64().unwrap_or(0));
        (priority, networks[key]["internal"] == true, networks[key]["enable_ipv6"] != true, key)
    });
    endpoints
        .iter()
        .flat_map(|(_, endpoint)| ADDRESSES.map(|field| address(&endpoint[field])))
        .flatten()
        .collect()
}
