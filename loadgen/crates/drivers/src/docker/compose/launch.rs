//! Starts the containers of a project in the order of `depends_on`. Compose would wait for the engine's health checks.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::future::try_join_all;
use loadgen_cluster::{DriverError, MemberKind};
use serde_json::Value;
use tokio::{
    sync::{Mutex, OnceCell, watch},
    task::yield_now,
    time::{sleep, timeout},
};
use veil_types::NodeId;

use super::{
    cli::Cli,
    plan::{NAMESPACES, Plan},
};
use crate::docker::{
    engine::Engine,
    error::failed,
    health::{Health, Outcome, POLL_INTERVAL},
    network::early::{EarlyAgents, Planned},
    order::Order,
};
use crate::json::{entries, items, text};

/// Who runs the health checks for which `depends_on` waits.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// Only the engine.
    pub(crate) is_patient: bool,
    /// Set once the run has done so.
    pub(crate) has_hurried: AtomicBool,
}

/// A project whose containers exist.
pub(super) struct Launch<'a> {
    engine: &'a Engine,
    cli: &'a Cli<'a>,
    plan: &'a Plan,
    pace: &'a Pace,
    members: Vec<Planned<'a>>,
    agents: Option<&'a EarlyAgents>,
    /// The configuration, without conditions for which Compose would wait.
    config: Value,
    services: BTreeMap<&'a str, Service<'a>>,
    /// The services that the next call of Compose starts.
    queue: parking_lot::Mutex<Vec<&'a str>>,
    calling: Mutex<()>,
}

struct Service<'a> {
    container: &'a str,
    is_started: watch::Sender<bool>,
    is_healthy: OnceCell<bool>,
}

impl<'a> Launch<'a> {
    /// Has Compose pull the images, and create everything.
    pub(super) async fn create(
        engine: &'a Engine,
        cli: &'a Cli<'a>,
        plan: &'a Plan,
        pace: &'a Pace,
        node_ids: &[NodeId],
        agents: Option<&'a EarlyAgents>,
    ) -> Result<Self, DriverError> {
        let mut config = plan.config.clone();
        for (name, service) in entries(&plan.config["services"]) {
            for (other, _) in entries(&service["depends_on"]) {
                config["services"][name]["depends_on"][other]["condition"] = "service_started".into();
            }
        }
        cli.apply(&config, &["up", "--no-start", "--no-build"]).await?;
        let mut services = BTreeMap::new();
        for one in plan.nodes.iter().chain(&plan.others) {
            let is_started = watch::Sender::new(false);
            services.insert(
                &*one.name,
                Service { container: &one.container, is_started, is_healthy: OnceCell::new() },
            );
        }
        Ok(Self {
            engine,
            cli,
            plan,
            pace,
            members: node_ids
                .iter()
                .copied()
                .zip(&plan.nodes)
                .chain(MemberKind::Service.numbers().zip(&plan.others))
                .map(|(id, one)| Planned { id, container: &one.container, addresses: &one.addresses })
                .collect(),
            agents,
            config,
            services,
            queue: Default::default(),
            calling: Mutex::default(),
        })
    }

    pub(super) async fn start_all(&self, limit: Duration) -> Result<(), DriverError> {
        let starting = Vec::from_iter(self.services.keys().map(|name| self.start(name)));
        let late =
            |_| DriverError::new(format!("`compose up` took longer than node.compose_timeout, {limit:?}"));
        timeout(limit, try_join_all(starting)).await.map_err(late)?.map(drop)
    }

    async fn start(&self, name: &'a str) -> Result<(), DriverError> {
        let settings = &self.plan.config["services"][name];
        let waiting = Vec::from_iter(dependencies(settings).map(|other| self.wait_for(name, other)));
        try_join_all(waiting).await?;
        let Service { container, is_started, .. } = &self.services[name];
        if self.cli.is_legacy && namespace_owners(settings).next().is_some() {
            // Compose 1 only lets a new container join one that runs.
            let _turn = self.calling.lock().await;
            self.up("--force-recreate", &[name]).await?;
        } else if self.needs_compose(settings) {
            self.queue.lock().push(name);
            // Services that become due together share a call.
            yield_now().await;
            let _turn = self.calling.lock().await;
            let names = self.queue.lock().split_off(0);
            if !names.is_empty() {
                self.up("--no-recreate", &names).await?;
            }
        } else {
            let started = self.engine.docker.start_container(container, None).await;
            started.map_err(failed(format!("start the service {name}")))?;
        }
        if let Some(agents) = self.agents.filter(|_| namespace_owners(settings).next().is_none()) {
            agents.attach(self.engine, &self.members, container).await;
        }
        is_started.send_replace(true);
        Ok(())
    }

    async fn up(&self, flag: &str, names: &[&str]) -> Result<(), DriverError> {
        self.cli
            .apply(&self.config, &[&["up", "--detach", "--no-build", "--no-deps", flag], names].concat())
            .await
    }

    /// Whether Compose does more than start the container: Compose 1 connects it, later ones copy files and run hooks.
    fn needs_compose(&self, service: &Value) -> bool {
        let has_any = |keys: &[&str]| keys.iter().any(|key| !items(&service[key]).is_empty());
        if self.cli.is_legacy {
            entries(&service["networks"]).count() > 1 || has_any(&["links", "external_links"])
        } else {
            has_any(&["configs", "secrets", "pre_start", "post_start"])
        }
    }

    /// Waits until `other` meets the condition that `name` has for it.
    async fn wait_for(&self, name: &str, other: &str) -> Result<(), DriverError> {
        // It may have no replicas, or be a container outside the project.
        let Some(Service { container, is_started, is_healthy }) = self.services.get(other) else {
            return Ok(());
        };
        is_started.subscribe().wait_for(|is_started| *is_started).await.map_err(DriverError::new)?;
        let how = &self.plan.config["services"][name]["depends_on"][other];
        let condition = text(&how["condition"]);
        let is_met = match condition {
            "service_healthy" => *is_healthy.get_or_try_init(|| self.gets_healthy(container)).await?,
            "service_completed_successfully" => self.completes(container).await?,
            _ => true,
        };
        if is_met || how["required"] == false {
            return Ok(());
        }
        Err(DriverError::new(format!("`compose up` has failed: {name} depends on {other} with {condition}")))
    }

    async fn gets_healthy(&self, container: &str) -> Result<bool, DriverError> {
        let health =
            Health { engine: self.engine, container, order: &Order::default(), is_first_start: true };
        let outcome = if self.pace.is_patient {
            health.wait_for_engine(None).await?
        } else {
            self.pace.has_hurried.store(true, Ordering::SeqCst);
            health.wait(None).await?
        };
        Ok(matches!(outcome, Outcome::Healthy))
    }

    async fn completes(&self, container: &str) -> Result<bool, DriverError> {
        loop {
            let state = self.engine.state(container).await?.unwrap_or_default();
            if state.running != Some(true) {
                return Ok(state.exit_code == Some(0));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// The services that start before this one.
fn dependencies(service: &Value) -> impl Iterator<Item = &str> {
    let references = items(&service["links"]).iter().chain(items(&service["volumes_from"]));
    let implied =
        references.filter_map(|reference| text(reference).trim_start_matches("service:").split(':').next());
    entries(&service["depends_on"])
        .map(|(name, _)| name.as_str())
        .chain(implied)
        .chain(namespace_owners(service))
}

fn namespace_owners(service: &Value) -> impl Iterator<Item = &str> {
    NAMESPACES.into_iter().filter_map(|key| text(&service[key]).strip_prefix("service:"))
}
