//! Replaces the container of a service by one with the same settings, addresses and volumes. Compose would take seconds
//! for that, which would count as downtime.

use bollard::{
    models::{ContainerCreateBody, EndpointSettings, MountType, NetworkConnectRequest, NetworkingConfig},
    query_parameters::RenameContainerOptionsBuilder,
};
use loadgen_cluster::DriverError;
use serde_json::{Value, json};

use crate::docker::{container::Container, definition::create_container, error::failed, mount::volume};
use crate::json::{entries, items_mut, take, text};

/// Recreates a container that is down, from this image or else from its first. `service` is its Compose configuration.
pub(super) async fn recreate(
    node: &Container,
    service: &Value,
    image: Option<&str>,
) -> Result<(), DriverError> {
    let Container { engine, name, .. } = node;
    // The first container stays, because its anonymous volumes are removed only with it.
    let first = format!("{name}.first");
    node.throttle(None).await?;
    if engine.state(&first).await?.is_some() {
        node.retire().await?;
    } else {
        node.archive_log().await?;
        let renamed = RenameContainerOptionsBuilder::default().name(&first).build();
        engine.docker.rename_container(name, renamed).await.map_err(failed(format!("rename {name}")))?;
    }
    let found =
        engine.docker.inspect_container(&first, None).await.map_err(failed(format!("inspect {first}")))?;
    let mut config = json!(found.config);
    if let Some(image) = image {
        change_image(&mut config, service, image);
    }
    let mut body: ContainerCreateBody = serde_json::from_value(config).map_err(DriverError::new)?;
    let host = body.host_config.insert(found.host_config.unwrap_or_default());
    let mounts = host.mounts.get_or_insert_default();
    mounts.retain(|mount| {
        mount.typ != Some(MountType::VOLUME) || mount.source.as_ref().is_some_and(|name| !name.is_empty())
    });
    for point in found.mounts.into_iter().flatten().filter(|point| point.rw == Some(true)) {
        let Some((name, target)) = point.name.zip(point.destination) else { continue };
        let is_named = host.binds.iter().flatten().any(|bind| bind.split(':').next() == Some(&name))
            || mounts.iter().any(|mount| mount.source.as_ref() == Some(&name));
        if !is_named {
            mounts.push(volume(&name, &target));
        }
    }
    let mut networks = found.network_settings.and_then(|settings| settings.networks).unwrap_or_default();
    for endpoint in networks.values_mut() {
        let EndpointSettings { ipam_config, aliases, links, .. } = std::mem::take(endpoint);
        *endpoint = EndpointSettings { ipam_config, aliases, links, ..EndpointSettings::default() };
    }
    // Older engines take only one network at creation.
    let primary = host.network_mode.as_ref().and_then(|mode| networks.remove_entry(mode));
    body.networking_config =
        primary.map(|primary| NetworkingConfig { endpoints_config: Some([primary].into()) });
    create_container(engine, name, body).await?;
    for (network, endpoint) in networks {
        let request = NetworkConnectRequest { container: name.clone(), endpoint_config: Some(endpoint) };
        engine
            .docker
            .connect_network(&network, request)
            .await
            .map_err(failed(format!("connect {name} to {network}")))?;
    }
    Ok(())
}

/// Removes the settings that came from the old image, so that those of the new one apply.
fn change_image(config: &mut Value, service: &Value, image: &str) {
    config["Image"] = image.into();
    for (key, field) in [
        ("command", "Cmd"),
        ("entrypoint", "Entrypoint"),
        ("healthcheck", "Healthcheck"),
        ("stop_signal", "StopSignal"),
        ("user", "User"),
        ("working_dir", "WorkingDir"),
    ] {
        if service[key].is_null() {
            take(config, field);
        }
    }
    let is_own = |variable: &Value| {
        text(variable).split('=').next().is_some_and(|name| service["environment"].get(name).is_some())
    };
    config["Env"] = items_mut(config, "Env").map(Value::take).filter(is_own).collect();
}

/// A service that uses a namespace of this one. It would stay with the old container.
pub(super) fn sidecar<'a>(services: &'a Value, name: &str) -> Option<&'a String> {
    let reference = format!("service:{name}");
    entries(services)
        .find(|(_, other)| super::plan::NAMESPACES.iter().any(|key| other[key] == *reference))
        .map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_settings_of_the_compose_file_outlast_an_image() {
        let mut config =
            json!({ "Image": "old", "Cmd": ["-v"], "Entrypoint": ["/old"], "Env": ["VERSION=1", "ID=a=b"] });
        change_image(&mut config, &json!({ "command": "-v", "environment": { "ID": "a=b" } }), "new");
        assert_eq!(config, json!({ "Image": "new", "Cmd": ["-v"], "Env": ["ID=a=b"] }));
    }
}
