//! Completes a scenario once its driver and its seed are final.

use std::{collections::BTreeSet, time::Duration};

use loadgen_cluster::LinkNeeds;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::{
    Driver, Images, LimitError, Member, Origin, Scenario, ScenarioError, Target,
    fault::{Capability, FaultKind},
};

/// A separate stream of random numbers, so that the delays of faults do not depend on anything else that the seed
/// decides.
const STREAM: u64 = 2;

impl Scenario {
    /// Checks that every limit can be meant, that the driver supports every fault and the origin of the load, and that
    /// nothing leaves this machine unencrypted. Then draws the random parts of the fault schedule. `faults` of the result contains the complete
    /// schedule, so that writing the scenario to a file and running it repeats the same faults.
    ///
    /// # Errors
    /// If the driver cannot do what the scenario asks for. The error names the key.
    pub fn settle(mut self) -> Result<Self, ScenarioError> {
        for (index, limit) in self.pass.limits.iter().enumerate() {
            limit.check(&self.load, self.operation_names()).map_err(|LimitError { wrong, expected }| {
                ScenarioError::Option {
                    option: format!("limit {:?}", limit.text),
                    key: format!("pass.limits[{index}]"),
                    wrong,
                    expected,
                }
            })?;
        }
        let driver = self.cluster.driver;
        let has_network = matches!(driver, Driver::Docker | Driver::Hosts | Driver::Kubernetes);
        if self.load.from == Origin::Inside && !has_network {
            return Err(ScenarioError::NoInside { driver: driver.name() });
        }
        if self.load.from == Origin::Inside && self.load.has_peers() {
            return Err(ScenarioError::NoPeersInside);
        }
        if !self.cluster.has_tls() && has_network && !self.system().has_own_client {
            return Err(ScenarioError::NotOnLoopback { driver: driver.name() });
        }
        if let Some((key, _)) = self.cluster.veil().and_then(|veil| veil.programs.named().next())
            && let Some(reason) = Capability::Programs.missing_with(driver, self.cluster.node_kind())
        {
            let (key, fault) = (format!("cluster.{key}"), "another executable");
            return Err(ScenarioError::Unavailable { key, fault, driver: driver.name(), reason });
        }
        if driver == Driver::Hosts {
            self.fits_on_hosts()?;
        }
        if driver == Driver::Kubernetes {
            self.fits_in_pods()?;
        }
        if driver == Driver::Simulated {
            self.fits_in_one_process()?;
        }
        for (index, fault) in self.faults.iter().enumerate() {
            self.available(&fault.kind, || format!("fault[{index}]"))?;
        }
        if let Some(chaos) = self.chaos.take() {
            for (index, kind) in chaos.faults.iter().flatten().enumerate() {
                self.available(kind, || format!("chaos.faults[{index}]"))?;
            }
            self.faults = chaos.draw(&self.cluster, self.seed);
        }
        self.draw_times();
        self.cluster.distance.settle(self.cluster.size(), self.seed);
        Ok(self)
    }

    /// Lengthens the last stage, if a fault would otherwise be due or healed too late for a scenario file.
    pub fn fit_load_to_faults(&mut self) {
        let ends = self.faults.iter().map(|fault| {
            let beyond = fault.heal.unwrap_or_default().saturating_sub(crate::tables::fault::HEAL_GRACE);
            fault.at + beyond + Duration::from_millis(1)
        });
        let missing = ends.max().unwrap_or_default().saturating_sub(self.load.length());
        if let Some(last) = self.load.stages.last_mut() {
            last.length += missing;
        }
    }

    /// The keys that are set, and that the driver does not use, in words.
    pub fn ignored_keys(&self) -> BTreeSet<String> {
        let (cluster, driver) = (&self.cluster, self.cluster.driver);
        let has_containers = matches!(driver, Driver::Docker | Driver::Hosts);
        let ignored = [
            ("cpus", cluster.limits.cpus.is_some() && !has_containers),
            ("memory", cluster.limits.memory_bytes.is_some() && !has_containers),
            (
                "disk",
                cluster.limits.disk_bytes.is_some() && matches!(driver, Driver::Process | Driver::Kubernetes),
            ),
            ("image", cluster.image.is_some() && driver != Driver::Kubernetes),
            ("hosts", !cluster.hosts.is_empty() && driver != Driver::Hosts),
        ];
        let keys = ignored.into_iter().filter(|(_, is_ignored)| *is_ignored);
        keys.map(|(key, _)| format!("cluster.{key} has no effect with the {} driver", driver.name()))
            .collect()
    }

    /// What the faults at some of the targets will do to links.
    pub fn link_needs(&self, at: impl Fn(&Target) -> bool) -> LinkNeeds {
        let faults = self.faults.iter().filter(|fault| at(&fault.target));
        faults.map(|fault| fault.kind.properties().link_needs).max().unwrap_or(LinkNeeds::None)
    }

    /// What the run will do to the links of the nodes.
    pub fn node_link_needs(&self) -> LinkNeeds {
        let mut links = self.link_needs(|target| *target != Target::Peer && !target.is_database());
        if self.cluster.distance.round_trips().next().is_some() {
            links = links.max(LinkNeeds::Shapes);
        }
        // A power cut silences links, which takes the link proxy.
        let cuts_power = self.faults.iter().any(|fault| fault.kind.capability() == Capability::Power);
        if self.faulty_disks().0 && cuts_power && self.system().works_behind_proxy {
            links = links.max(LinkNeeds::Cuts);
        }
        links
    }

    /// Whether the run records the calls between its members.
    pub fn observes_calls(&self) -> bool {
        self.cluster.node().is_some_and(|node| node.observes_calls)
            || self.faults.iter().any(|fault| fault.kind.requirement() == Capability::Calls)
    }

    /// Whether the nodes need the faulty file system, and which other Compose services do.
    pub fn faulty_disks(&self) -> (bool, Vec<String>) {
        let mut hits_nodes = false;
        let mut services = BTreeSet::new();
        for fault in self.faults.iter().filter(|fault| fault.kind.requirement().needs_mount(&self.cluster)) {
            hits_nodes |= fault.target.is_nodes();
            services.extend(fault.target.members().iter().filter_map(Member::service).map(str::to_owned));
        }
        (hits_nodes, Vec::from_iter(services))
    }

    /// Checks that there are hosts, and that they meet the requirements.
    fn fits_on_hosts(&self) -> Result<(), ScenarioError> {
        if self.cluster.hosts.is_empty() {
            return Err(ScenarioError::NoHosts);
        }
        match (self.load.from, &self.load.images) {
            (Origin::Inside, Images::Folder(_)) => Err(ScenarioError::NoFolderThere),
            _ => Ok(()),
        }
    }

    /// Checks that the load needs nothing of this machine, since its generators are pods.
    fn fits_in_pods(&self) -> Result<(), ScenarioError> {
        let system = self.cluster.user_system();
        let needs = [
            ("load.mix", "fetch, thumbnail or story, which take peers,", self.load.has_peers()),
            ("load.images", "a folder of photos", self.load.images != Images::Photos),
            ("workload.name", "a workload of test commands", self.cluster.runs_commands()),
            (
                "client.command",
                "a client program",
                system.is_some() && self.cluster.http_requests().is_none(),
            ),
            ("rule", "a rule for a database", !self.cluster.data_rules().is_empty()),
            (
                "check",
                "a check in a service",
                system.is_some_and(|one| one.checks.iter().any(|check| check.service.is_some())),
            ),
        ];
        needs
            .into_iter()
            .find(|need| need.2)
            .map_or(Ok(()), |(key, what, _)| Err(ScenarioError::NotInPods { key, what }))
    }

    /// Checks that nothing needs more than the single process of a simulation.
    fn fits_in_one_process(&self) -> Result<(), ScenarioError> {
        let outside = |key, what| Err(ScenarioError::NotSimulated { key, what });
        if !self.system().can_be_simulated {
            return outside("cluster.system", "another system than Veil");
        }
        if self.cluster.store().is_some() {
            return outside("cluster.store", "a database");
        }
        if self.load.generators > 1 {
            return outside("load.generators", "more than one load generator");
        }
        if self.load.has_peers() {
            return outside("load.mix", "fetch, thumbnail or story, which take peers,");
        }
        if let Images::Folder(_) = self.load.images {
            return outside("load.images", "a folder of photos");
        }
        Ok(())
    }

    /// Draws the random delays of faults, uniformly and in whole microseconds.
    fn draw_times(&mut self) {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(STREAM);
        for fault in &mut self.faults {
            let most = std::mem::take(&mut fault.spread).as_micros() as u64;
            if most > 0 {
                fault.at += Duration::from_micros(rng.random_range(0..most));
            }
        }
        self.faults.sort_by_key(|fault| fault.at);
    }

    fn available(&self, kind: &FaultKind, key: impl FnOnce() -> String) -> Result<(), ScenarioError> {
        let Some(reason) = kind.driver_obstacle(&self.cluster) else { return Ok(()) };
        Err(ScenarioError::Unavailable {
            key: key(),
            fault: kind.name(),
            driver: self.cluster.driver.name(),
            reason,
        })
    }
}
