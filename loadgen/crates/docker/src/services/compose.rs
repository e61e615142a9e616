//! Has Compose start a file, as a project of the run's own.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    net::IpAddr,
    path::Path,
};

use bollard::{
    models::{ContainerUpdateBody, NetworkConnectRequest, RestartPolicy, RestartPolicyNameEnum},
    query_parameters::ListContainersOptionsBuilder,
};
use loadgen_cluster::{DriverError, error::at_path, launch::Launch, spec::NodeSpec};

use super::Services;
use crate::{container::at, error::failed, owner::PROJECT};

/// Compose as a plugin of Docker, and as a program of its own.
const PROGRAMS: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];

impl Services {
    /// Starts all services. The nodes also join the run's network, in which their addresses outlast a restart.
    pub(super) async fn compose(
        &mut self,
        file: &Path,
        services: &[String],
        env: &BTreeMap<String, String>,
        specs: Vec<NodeSpec>,
    ) -> Result<(), DriverError> {
        let (engine, project) = (self.made.engines[0].clone(), self.description.network.clone());
        let (folder, supervisor) = (self.options.folder.clone(), self.options.program.clone());
        fs::create_dir_all(&folder).map_err(at_path(&folder))?;
        file.metadata().map_err(at_path(file))?;
        let (log, file) = (folder.join("compose.txt"), file.to_string_lossy());
        let run = |words: &[&str], log: &Path| {
            let commands = vec![words.iter().map(|word| (*word).to_owned()).collect()];
            let (launch, supervisor, log) =
                (Launch { commands, env: env.clone(), ..Launch::default() }, &supervisor, log.to_owned());
            async move { launch.run(supervisor, &log).await.map(|status| status.success()).map_err(at_path(&log)) }
        };
        let mut found = None;
        for program in PROGRAMS {
            if found.is_none() && run(&[program, &["version"]].concat(), Path::new("/dev/null")).await? {
                found = Some(program);
            }
        }
        let program = found.ok_or_else(|| {
            DriverError::new("node.compose: neither `docker compose` nor `docker-compose` is installed")
        })?;
        let up = |how: &str| {
            let (running, log) = (
                run(&[program, &["--project-name", &project, "--file", &file, "up", how]].concat(), &log),
                &log,
            );
            async move {
                if running.await? {
                    return Ok(());
                }
                let message = fs::read_to_string(log).unwrap_or_default();
                let lines: Vec<_> = message.lines().collect();
                Err(DriverError::new(format!(
                    "Compose has failed:\n{}",
                    lines[lines.len().saturating_sub(10)..].join("\n")
                )))
            }
        };
        up("--no-start").await?;
        for (service, spec) in services.iter().zip(specs) {
            let labels =
                vec![format!("{PROJECT}={project}"), format!("com.docker.compose.service={service}")];
            let own = ListContainersOptionsBuilder::default()
                .all(true)
                .filters(&HashMap::from([("label", labels)]))
                .build();
            let containers =
                engine.docker.list_containers(Some(own)).await.map_err(failed("list containers"))?;
            let [container] = &containers[..] else {
                let count = containers.len();
                return Err(DriverError::new(format!(
                    "node.services: {service} has {count} containers in {file}; expected one"
                )));
            };
            self.adopt(&engine, container.id.as_deref().unwrap_or_default(), spec).await?;
        }
        up("--detach").await?;
        // Not before the start: Compose takes a container out of networks that the file does not name.
        for placement in &self.placements {
            let (node, IpAddr::V4(address)) = (self.node(placement.id)?, placement.direct) else { continue };
            // A restart by the engine would hide that a node has ended.
            let never = RestartPolicy { name: Some(RestartPolicyNameEnum::NO), ..RestartPolicy::default() };
            let change =
                ContainerUpdateBody { restart_policy: Some(never), ..ContainerUpdateBody::default() };
            let changed = engine.docker.update_container(&node.name, change).await;
            changed.map_err(failed(format!("turn off the restarts of {}", node.name)))?;
            let endpoint_config =
                at(&project, address).endpoints_config.and_then(|mut all| all.remove(&project));
            let request = NetworkConnectRequest { container: node.name.clone(), endpoint_config };
            let connected = engine.docker.connect_network(&project, request).await;
            connected.map_err(failed(format!(
                "give {} an address; a node needs a network of its own",
                node.name
            )))?;
        }
        Ok(())
    }
}
