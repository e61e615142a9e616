//! Hides a copy from reverse proxies that watch the engine, which would send it the user's own requests.

use std::{collections::BTreeSet, path::Path};

use serde_json::Value;

use super::{Inputs, Table, confinement::is_engine_socket, mounts, ports};
use crate::json::{items, text};

/// Each is the first word of its labels.
const PROXIES: [&str; 7] = ["traefik", "caddy", "easyhaproxy", "reproxy", "tsdproxy", "dockflare", "swag"];

/// Removes the labels of proxies, except those by which the project's own proxy routes the load.
pub(super) fn hide(services: &mut Table, inputs: &Inputs, warnings: &mut BTreeSet<String>) {
    for proxy in PROXIES {
        let mut is_needed = false;
        for (name, service) in services.iter().filter(|(name, service)| runs(proxy, name, service)) {
            let calls = |other: &Value| other["environment"].to_string().contains(&format!("//{name}"));
            let mut published = items(&service["ports"]).iter().filter_map(ports::published).flatten();
            let has_clients =
                inputs.nodes.contains(name) || published.any(|port| inputs.local_ports.contains(&port));
            warnings.insert(if has_clients || services.values().any(calls) {
                is_needed = true;
                format!(
                    "the copy keeps its {proxy} labels, because {name} routes the load by them; stop any other {proxy} \
                     on this engine, or it discovers the copy"
                )
            } else {
                format!("the copy has no {proxy} labels, so {name} does not route to it; add {name} to node.services to keep them")
            });
        }
        if !is_needed {
            services.values_mut().for_each(|service| remove_labels(proxy, service));
        }
    }
}

/// Whether a service is this proxy, and watches the engine, directly or through a socket proxy.
fn runs(proxy: &str, name: &str, service: &Value) -> bool {
    let settings = service.to_string().to_lowercase();
    let signs = ["providers.docker", "providers_docker", "docker_host", "docker-proxy", "socket-proxy"];
    let mut sources = items(&service["volumes"]).iter().filter_map(mounts::source);
    format!("{name} {} {}", service["image"], service["build"]).contains(proxy)
        && (sources.any(|(path, _)| is_engine_socket(Path::new(path)))
            || signs.iter().any(|sign| settings.contains(sign)))
}

fn remove_labels(proxy: &str, service: &mut Value) {
    let stays = |label: &str| {
        !label.split(['.', '_', '=']).next().is_some_and(|first| first.eq_ignore_ascii_case(proxy))
    };
    // By default, Traefik also serves containers without labels. This overrides the image's labels too.
    let opt_out = (proxy == "traefik").then_some("traefik.enable");
    match &mut service["labels"] {
        Value::Array(labels) => {
            labels.retain(|label| stays(text(label)));
            labels.extend(opt_out.map(|label| format!("{label}=false").into()));
        }
        labels => {
            labels.as_object_mut().into_iter().for_each(|labels| labels.retain(|label, _| stays(label)));
            if let Some(label) = opt_out {
                labels[label] = "false".into();
            }
        }
    }
}
