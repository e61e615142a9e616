//! Writes a resolved scenario, including all defaults.

use std::{collections::BTreeMap, fmt::Write as _, time::Duration};

use veil_config::CoordinatorConfig;
use veil_election::balance::PolicyName;

use crate::{
    Arrival, Chaos, EtcdSettings, GaleraSettings, Host, Images, MariaDbSettings, Scenario, SlowDisk, Stage,
    System, When,
    document::{quoted, size, time},
    fault::FaultKind,
};

impl Scenario {
    /// The scenario as a file that [`Scenario::parse`] reads back to an equal one. Repeated faults
    /// are written one by one.
    pub fn to_toml(&self) -> String {
        let mut out = String::new();
        // Writing to a string cannot fail.
        let _ = self.write(&mut out);
        out
    }

    /// The same for a file that others may see. It takes its secrets from the [environment](Self::secret_variables).
    #[doc(hidden)]
    pub fn to_redacted_toml(&self) -> String {
        let mut redacted = self.clone();
        redacted.cluster.custom = self.cluster.custom.as_ref().map(|custom| Box::new(custom.redacted()));
        redacted.to_toml()
    }

    /// The environment variables that [`Self::to_redacted_toml`] names in the place of secrets.
    #[doc(hidden)]
    pub fn secret_variables(&self) -> BTreeMap<String, String> {
        self.cluster.custom.as_ref().map(|custom| custom.secret_variables()).unwrap_or_default()
    }

    fn write(&self, out: &mut String) -> std::fmt::Result {
        writeln!(out, "version = 1\nseed = {}\n", self.seed)?;
        writeln!(out, "[cluster]")?;
        write_system(out, self.cluster.system)?;
        writeln!(out, "nodes = {}", self.cluster.nodes)?;
        writeln!(out, "driver = {}", quoted(self.cluster.driver.name()))?;
        if !self.cluster.hosts.is_empty() {
            let hosts: Vec<String> = self.cluster.hosts.iter().map(host_text).collect();
            writeln!(out, "hosts = [{}]", hosts.join(", "))?;
        }
        writeln!(out, "tls = {}", self.cluster.tls)?;
        let limits = &self.cluster.limits;
        let sizes = [("memory", limits.memory_bytes), ("disk", limits.disk_bytes)];
        let sizes = sizes.into_iter().filter_map(|(name, bytes)| Some((name, quoted(&size(bytes?)))));
        let cpus = limits.cpus.map(|cpus| ("cpus", cpus.to_string()));
        write_keys(out, cpus.into_iter().chain(sizes))?;
        let slow =
            |SlowDisk { node, sync }| ("slow_disk", format!("{{ node = {node}, sync = {} }}", time(sync)));
        write_keys(out, self.cluster.slow_disk.map(slow))?;
        // These are left out if they have their defaults, so that earlier versions can read the file.
        let workers = Some(self.cluster.workers).filter(|workers| *workers > 0);
        write_keys(out, workers.map(|workers| ("workers", workers.to_string())))?;
        let policy = Some(self.cluster.policy).filter(|policy| *policy != PolicyName::default());
        write_keys(out, policy.map(|policy| ("policy", quoted(policy.name()))))?;
        let work = Some(self.cluster.simulated_work).filter(|work| !work.is_zero());
        write_keys(out, work.map(|work| ("simulated_work", time(work))))?;
        let coordinator = Some(&self.cluster.coordinator).filter(|own| **own != CoordinatorConfig::default());
        write_keys(out, coordinator.map(|coordinator| ("coordinator", coordinator_text(coordinator))))?;
        write_keys(out, self.cluster.store.as_ref().map(|store| ("store", quoted(store.text()))))?;
        write_keys(
            out,
            self.cluster.programs.named().map(|(key, path)| (key, quoted(&path.to_string_lossy()))),
        )?;
        write_keys(out, self.cluster.distance.write().map(|distance| ("distance", distance)))?;
        writeln!(out)?;
        if let Some(custom) = &self.cluster.custom {
            writeln!(out, "{}", custom.to_toml())?;
        }
        let load = &self.load;
        writeln!(out, "[load]\nclients = {}", load.clients)?;
        writeln!(out, "generators = {}", load.generators)?;
        writeln!(out, "from = {}", quoted(load.from.name()))?;
        writeln!(out, "arrival = {}", quoted(load.arrival.name()))?;
        writeln!(out, "max_in_flight = {}", load.max_in_flight)?;
        writeln!(out, "timeout = {}", time(load.timeout))?;
        writeln!(out, "stages = [")?;
        for stage in &load.stages {
            writeln!(out, "    {},", stage_text(stage, load.arrival))?;
        }
        writeln!(out, "]")?;
        let weights = load.mix.iter().map(|(kind, weight)| match self.operation_name(*kind) {
            name if name.is_ascii() => format!("{name} = {weight}"),
            name => format!("{} = {weight}", quoted(name)),
        });
        writeln!(out, "mix = {{ {} }}", weights.collect::<Vec<_>>().join(", "))?;
        let images = match &load.images {
            Images::Photos => "photos".into(),
            Images::Folder(folder) => folder.to_string_lossy(),
        };
        writeln!(out, "images = {}", quoted(&images))?;
        write_keys(out, load.multicast.then(|| ("multicast", "true".to_owned())))?;
        writeln!(out)?;
        for fault in &self.faults {
            writeln!(out, "[[fault]]\nat = {}", time(fault.at))?;
            write_keys(out, (!fault.spread.is_zero()).then(|| ("spread", time(fault.spread))))?;
            write_keys(out, (fault.when != When::Due).then(|| ("when", quoted(fault.when.name()))))?;
            if let Some(trigger) = fault.trigger {
                writeln!(out, "after = {}\nwait = {}", quoted(trigger.after.name()), time(trigger.wait))?;
            }
            let kind = &fault.kind;
            writeln!(out, "do = {}", quoted(kind.name()))?;
            write_keys(out, kind.written())?;
            if kind.own_targets(self.cluster.nodes).is_none() {
                writeln!(out, "target = {}", quoted(&fault.target.to_string()))?;
            }
            write_keys(out, fault.heal.map(|heal| ("heal", time(heal))))?;
            writeln!(out)?;
        }
        if let Some(Chaos { between, every, heal, recovery, faults }) = &self.chaos {
            let pair = |pair: &[Duration; 2]| format!("[{}, {}]", time(pair[0]), time(pair[1]));
            writeln!(out, "[chaos]\nbetween = {}\nevery = {}", pair(between), time(*every))?;
            writeln!(out, "heal = {}\nrecovery = {}", pair(heal), time(*recovery))?;
            let names = |faults: &[FaultKind]| {
                let names = faults.iter().map(|kind| quoted(kind.name())).collect::<Vec<_>>();
                ("faults", format!("[{}]", names.join(", ")))
            };
            write_keys(out, faults.as_deref().map(names))?;
            writeln!(out)?;
        }
        let names = self.pass.history.iter().map(|check| quoted(check.name()));
        writeln!(out, "[pass]\nhistory = [{}]", names.collect::<Vec<_>>().join(", "))?;
        let names = self.pass.implied.iter().map(|implied| quoted(implied.name()));
        writeln!(out, "implied = [{}]", names.collect::<Vec<_>>().join(", "))?;
        writeln!(out, "limits = [")?;
        for limit in &self.pass.limits {
            writeln!(out, "    {},", quoted(&limit.text))?;
        }
        writeln!(out, "]")
    }
}

/// Writes the system, unless it is Veil, which is the default, or a custom one.
fn write_system(out: &mut String, system: System) -> std::fmt::Result {
    let settings = match system {
        System::Veil | System::Custom => return Ok(()),
        System::Etcd(EtcdSettings { heartbeat, election, read }) => {
            let (heartbeat, election, read) = (time(heartbeat), time(election), quoted(read.name()));
            format!("{{ heartbeat = {heartbeat}, election = {election}, read = {read} }}")
        }
        System::MariaDb(MariaDbSettings { update, flush }) => {
            format!("{{ update = {}, flush = {} }}", quoted(update.name()), quoted(flush.name()))
        }
        System::Galera(GaleraSettings { suspect_timeout, sync_wait, flush }) => {
            let (timeout, flush) = (time(suspect_timeout), quoted(flush.name()));
            format!("{{ suspect_timeout = {timeout}, sync_wait = {sync_wait}, flush = {flush} }}")
        }
    };
    let name = system.name();
    writeln!(out, "system = {}\n{name} = {settings}", quoted(name))
}

fn write_keys(out: &mut String, keys: impl IntoIterator<Item = (&'static str, String)>) -> std::fmt::Result {
    keys.into_iter().try_for_each(|(name, value)| writeln!(out, "{name} = {value}"))
}

fn host_text(Host { engine, certificates, address, socket }: &Host) -> String {
    let (engine, address, socket) =
        (quoted(engine), quoted(&address.to_string()), quoted(&socket.to_string_lossy()));
    let certificates = certificates
        .as_ref()
        .map_or_else(String::new, |folder| format!("certificates = {}, ", quoted(&folder.to_string_lossy())));
    format!("{{ engine = {engine}, {certificates}address = {address}, socket = {socket} }}")
}

fn coordinator_text(coordinator: &CoordinatorConfig) -> String {
    let CoordinatorConfig { strategy, detect, heartbeat, failure_timeout, answer_timeout } = *coordinator;
    let (name, detect) = (quoted(strategy.name()), quoted(detect.name()));
    let [heartbeat, failure, answer] = [heartbeat, failure_timeout, answer_timeout].map(time);
    format!(
        "{{ strategy = {name}, detect = {detect}, heartbeat = {heartbeat}, failure_timeout = {failure}, \
         answer_timeout = {answer} }}"
    )
}

fn stage_text(stage: &Stage, arrival: Arrival) -> String {
    // `{}` writes an `f64` with all digits and without an exponent, so that TOML reads the same number back.
    let rate = if stage.rate_from == stage.rate_to {
        stage.rate_from.to_string()
    } else {
        format!("[{}, {}]", stage.rate_from, stage.rate_to)
    };
    let (length, warmup) = (time(stage.length), stage.warmup);
    if arrival == Arrival::Closed {
        return format!("{{ for = {length}, warmup = {warmup} }}");
    }
    format!("{{ for = {length}, rate = {rate}, warmup = {warmup} }}")
}
