//! Creates the volume and the container of a node from its description.

use std::{collections::BTreeSet, fs, path::Path, sync::Arc};

use bollard::models::{
    ContainerCreateBody, HostConfig, Mount, MountVolumeOptions, PortBinding, VolumeCreateRequest,
};
use loadgen_cluster::{DriverError, error::at_path, mask::Mask, sdk, spec::NodeSpec};

use crate::docker::{
    container::Container,
    definition::{
        DATA, FILES, NODE_MEMORY, PERIOD, at, confined, create_container, hold, holder, limited_disk,
        no_health_check, quota,
    },
    engine::Engine,
    error::failed,
    files, image,
    mount::{Access, bind, volume},
    resources::Resources,
    sdk::native,
};

/// Creates the containers of nodes, unless Compose does.
pub(crate) struct Factory {
    pub(crate) resources: Arc<Resources>,
    /// The user's image. Without one, each node gets an image of its executable, and no privileges.
    pub(crate) image: Option<String>,
}

impl Factory {
    /// Makes sure that all engines have the image of a node. Returns it with the arguments for its entry point.
    pub(crate) async fn image_for(
        &self,
        spec: &NodeSpec,
    ) -> Result<(String, Option<Vec<String>>), DriverError> {
        let command = spec.commands.first();
        let Some(name) = spec.image.as_ref().or(self.image.as_ref()) else {
            let parts = command.and_then(|command| command.split_first());
            let (program, arguments) =
                parts.ok_or_else(|| DriverError::new("a node needs an image or a command"))?;
            return Ok((self.resources.image_of(Path::new(program)).await?.id, Some(arguments.to_vec())));
        };
        ensure_image(&self.resources.engines, name).await?;
        Ok((name.clone(), command.cloned()))
    }

    /// Creates the empty volume for a node's data.
    pub(crate) async fn create_volume(
        &self,
        Container { engine, name, .. }: &Container,
    ) -> Result<(), DriverError> {
        let size = self.resources.options.limits.disk_bytes;
        let labels = Some(self.resources.labels());
        // The user of another image is not known.
        let mode = if self.image.is_some() { 0o777 } else { 0o755 };
        let request = VolumeCreateRequest {
            name: Some(name.clone()),
            driver_opts: size.map(|bytes| limited_disk(bytes, mode)),
            labels: labels.clone(),
            ..VolumeCreateRequest::default()
        };
        engine.docker.create_volume(request).await.map_err(failed(format!("make the volume {name}")))?;
        if size.is_some() {
            let image = Some(self.resources.own_image().await?.id);
            hold(engine, name, ContainerCreateBody { image, labels, ..Default::default() }).await?;
        }
        Ok(())
    }

    /// Removes the container of a node with its volumes, and creates an empty one for its data.
    pub(crate) async fn retire_with_data(&self, node: &Container) -> Result<(), DriverError> {
        let mounts = node.inspect().await?.mounts.unwrap_or_default();
        node.retire().await?;
        node.engine.remove_container(&holder(&node.name)).await?;
        for mount in mounts {
            if let Some(name) = mount.name {
                node.engine.remove_volume(&name).await?;
            }
        }
        self.create_volume(node).await
    }

    /// A named volume for each further `VOLUME` of an image. An anonymous one would not outlast an upgrade.
    async fn image_volumes(&self, node: &Container, image: &str) -> Result<Vec<Mount>, DriverError> {
        let found = node.engine.image(image).await.map_err(failed(format!("inspect {image}")))?;
        let targets = found.config.and_then(|config| config.volumes).unwrap_or_default();
        let targets: BTreeSet<_> =
            targets.iter().map(|target| format!("/{}", target.trim_matches('/'))).collect();
        let mounts =
            targets.iter().filter(|target| ![DATA, FILES].contains(&target.as_str())).map(|target| {
                let name = format!("{}-{}", node.name, &blake3::hash(target.as_bytes()).to_hex()[..8]);
                let options =
                    MountVolumeOptions { labels: Some(self.resources.labels()), ..Default::default() };
                Mount { volume_options: Some(options), ..volume(&name, target) }
            });
        Ok(mounts.collect())
    }

    /// Creates a node's container with its files, but does not start it.
    pub(crate) async fn create_container(
        &self,
        node: &Container,
        spec: &NodeSpec,
        has_data: bool,
    ) -> Result<(), DriverError> {
        let (image, cmd) = self.image_for(spec).await?;
        let is_confined = self.image.is_none();
        let network = self.resources.network();
        let ports: Vec<_> = spec.published.iter().map(|port| format!("{port}/tcp")).collect();
        let any_port = PortBinding { host_ip: Some("127.0.0.1".to_owned()), host_port: None };
        // An anonymous volume takes the files, because the root may be read-only.
        let mut mounts = vec![volume(&node.name, DATA), Mount { source: None, ..volume("", FILES) }];
        mounts.extend(self.image_volumes(node, &image).await?);
        let mut env = spec.env.clone();
        if let Some(root) = &self.resources.options.assertions {
            mounts.push(bind(&crate::docker::sdk::create(root, &node.label())?, sdk::MOUNT, Access::Write)?);
            env.extend(sdk::env(Path::new(sdk::MOUNT), sdk::LOCAL));
            if !is_confined
                && let Some(library) =
                    native::replacement(&node.engine, &image, &self.resources.labels(), root).await?
            {
                mounts.push(bind(&library, native::PATH, Access::Read)?);
            }
        }
        let body = ContainerCreateBody {
            image: Some(image),
            cmd,
            env: Some(env.iter().map(|(name, value)| format!("{name}={value}")).collect()),
            labels: Some(self.resources.labels()),
            healthcheck: is_confined.then(no_health_check),
            networking_config: self.resources.subnet.map(|subnet| at(&network, subnet.node(node.id))),
            host_config: Some(HostConfig {
                mounts: Some(mounts),
                network_mode: Some(network),
                port_bindings: Some(
                    ports.iter().map(|port| (port.clone(), Some(vec![any_port.clone()]))).collect(),
                ),
                ..self.limits()
            }),
            exposed_ports: Some(ports),
            ..ContainerCreateBody::default()
        };
        create_container(&node.engine, &node.name, body).await?;
        for (name, text) in &spec.files {
            let path = node.folder.join(name);
            let folder = path.parent().unwrap_or(&node.folder);
            fs::create_dir_all(folder)
                .and_then(|()| fs::write(&path, Mask::of(&path).redact(text)))
                .map_err(at_path(&path))?;
        }
        files::send(&node.engine, &node.name, spec).await?;
        if !is_confined {
            // A server may have restricted the folder with its data, and insist on that.
            let folders: &[&str] = if has_data { &[FILES] } else { &[FILES, DATA] };
            files::make_writable(&node.engine, &node.name, folders).await?;
        }
        Ok(())
    }

    fn limits(&self) -> HostConfig {
        let limits = self.resources.options.limits;
        let memory = limits.memory_bytes.map(|bytes| bytes.try_into().unwrap_or(i64::MAX));
        let others = match self.image {
            Some(_) => HostConfig { memory, memory_swap: memory, ..HostConfig::default() },
            None => confined(limits.memory_bytes.unwrap_or(NODE_MEMORY)),
        };
        HostConfig { cpu_period: Some(PERIOD), cpu_quota: Some(quota(limits.cpus)), ..others }
    }
}

/// Makes sure that all engines have an image of the user's.
pub(crate) async fn ensure_image(engines: &[Engine], name: &str) -> Result<(), DriverError> {
    engines[0].image(name).await.map_err(|error| {
        DriverError::new(format!(
            "the image {name}: {error}; pull or build it first, for instance with node.prepare"
        ))
    })?;
    image::send(name, &engines[0], &engines[1..]).await
}
