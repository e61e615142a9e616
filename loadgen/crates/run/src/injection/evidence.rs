//! Measures what each fault does.

use std::{future::pending, sync::Arc, time::Duration};

use futures_util::future::join_all;
use loadgen_cluster::{
    Cluster,
    evidence::{Observation, finding},
    link::{DirectedLink, Traffic},
    process_name,
};
use loadgen_record::evidence::EvidenceRow;
use loadgen_scenario::fault::{Capability, Definition, ProcessState};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use veil_types::NodeId;

/// How often a driver is asked for bypasses, or for CPU time, while a fault is active.
const POLL_PERIOD: Duration = Duration::from_millis(500);

const NO_LINKS: &str = "it affects no link; add nodes, target the Compose service that the node depends on, or cut off \
                        its clients with the fault `ignore`";
const NO_TRAFFIC: &str = "no traffic on its links";
const NO_PROCESSES: &str = "no process of the node was running; keep the server in the foreground of node.command, and \
                            do not inject this fault while another one has the node down";

/// Where a fault is injected.
pub(crate) struct Site {
    /// The number of the fault in the scenario.
    pub(crate) fault: usize,
    /// The node's ID in `cluster`.
    pub(crate) node: NodeId,
    /// What is added to that ID in the run directory.
    pub(crate) offset: u64,
    pub(crate) cluster: Arc<dyn Cluster>,
    /// The links that the fault changes.
    pub(crate) links: Vec<DirectedLink>,
}

impl Site {
    /// The counters of each link; `None` where the driver has none.
    async fn traffic(&self) -> Vec<Option<Traffic>> {
        join_all(self.links.iter().map(|link| self.cluster.traffic(*link))).await
    }

    /// How the first link with a bypass was bypassed.
    async fn bypass(&self) -> Option<String> {
        for link in &self.links {
            if let Some(how) = self.cluster.bypass(*link).await {
                return Some(how);
            }
        }
        None
    }
}

/// Collects the evidence for all faults of a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recorder(Arc<Mutex<Vec<EvidenceRow>>>);

impl Recorder {
    /// Starts to measure a fault that is about to be injected.
    pub(crate) async fn meter(&self, site: Site, definition: &dyn Definition) -> Meter {
        let capability = definition.properties().capability;
        let mut state = State::default();
        let verb = match definition.properties().process_state {
            ProcessState::Paused => Some("paused"),
            ProcessState::Stopped => Some("stopped"),
            ProcessState::Killed => Some("killed"),
            ProcessState::Untouched | ProcessState::Slowed | ProcessState::Unstable => None,
        };
        if let Some(verb) = verb {
            state.observations.extend(site.cluster.processes(site.node).await.map(|count| match count {
                0 if site.cluster.supervision().is_some_and(|driver| driver.is_supervised(site.node)) => {
                    Observation::new("delayed_restarts", 1.0)
                }
                // A power cut also acts on the disk of a node that has exited.
                0 if capability != Capability::Power => Observation::text(finding::NO_EFFECT, NO_PROCESSES),
                count => Observation::new(format!("{verb}_processes"), count as f64),
            }));
        }
        let before = site.traffic().await;
        Meter {
            recorder: self.clone(),
            kind: definition.properties().name,
            capability,
            site,
            before,
            state: Mutex::new(state),
        }
    }

    /// Records what was observed of a fault of this type.
    pub(crate) fn add(
        &self,
        Site { fault, node, offset, cluster, .. }: &Site,
        kind: &str,
        observations: Vec<Observation>,
    ) {
        let service = cluster.services().into_iter().find(|(id, _)| id == node);
        let name = service.map_or_else(|| process_name(node + offset), |(_, name)| name);
        let rows = observations.into_iter().map(|Observation { what, amount, subject }| EvidenceRow {
            fault: *fault,
            kind: kind.to_owned(),
            node: node + offset,
            name: name.clone(),
            what,
            amount,
            subject,
        });
        self.0.lock().extend(rows);
    }

    /// Whether this was observed of a fault.
    pub(crate) fn has(&self, fault: usize, what: &str) -> bool {
        self.0.lock().iter().any(|row| row.fault == fault && row.what == what)
    }

    /// The evidence for the faults that have been healed.
    pub(crate) fn take(&self) -> Vec<EvidenceRow> {
        std::mem::take(&mut self.0.lock())
    }
}

/// Measures one fault at one node.
pub(crate) struct Meter {
    recorder: Recorder,
    kind: &'static str,
    capability: Capability,
    site: Site,
    before: Vec<Option<Traffic>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    observations: Vec<Observation>,
    /// The latest reading of the node's CPU time.
    last_cpu: Option<(Instant, Duration)>,
    /// The CPU time that it has used in the time `sampled`.
    cpu: Duration,
    sampled: Duration,
}

impl Meter {
    /// Watches the fault until `active` completes.
    pub(crate) async fn during<T>(&self, active: impl Future<Output = T>) -> T {
        self.collect_effects().await;
        let watch = async {
            // A simulation has neither bypasses nor CPU time, and timers would change the history of a seed.
            if veil_env::executor::is_simulated() {
                return pending().await;
            }
            loop {
                self.sample_cpu().await;
                sleep(POLL_PERIOD).await;
                // The driver remembers what it finds, so a connection need not last until the heal.
                self.site.bypass().await;
            }
        };
        tokio::select! {
            biased;
            output = active => output,
            never = watch => never,
        }
    }

    pub(crate) fn note(&self, observed: Option<Observation>) {
        self.state.lock().observations.extend(observed);
    }

    /// Records the evidence, once the fault is healed.
    pub(crate) async fn finish(&self, observed: Vec<Observation>) {
        self.state.lock().observations.extend(observed);
        self.collect_effects().await;
        self.sample_cpu().await;
        let after = self.site.traffic().await;
        let bypass = self.site.bypass().await;

        let State { mut observations, cpu, sampled, .. } = std::mem::take(&mut *self.state.lock());
        if self.capability == Capability::Network {
            observations.extend(traffic_between(&self.before, &after));
        }
        if !sampled.is_zero() {
            observations
                .push(Observation::new("cpu_percent", (1e3 * cpu.div_duration_f64(sampled)).round() / 10.0));
        }
        observations.extend(bypass.map(|how| Observation::text(finding::BYPASSED, how)));
        if observations.is_empty() {
            observations.push(Observation::text(finding::NOT_MEASURED, "confirmed by the driver"));
        }
        self.recorder.add(&self.site, self.kind, observations);
    }

    async fn collect_effects(&self) {
        let effects = self.site.cluster.take_effects(self.site.node).await;
        let commands =
            self.site.cluster.operator().map(|operator| operator.take_effects(self.kind, self.site.node));
        self.state.lock().observations.extend(effects.into_iter().chain(commands.unwrap_or_default()));
    }

    async fn sample_cpu(&self) {
        if self.capability != Capability::Cpu {
            return;
        }
        let now = self.site.cluster.usage(self.site.node).await.map(|usage| (Instant::now(), usage.cpu));
        let mut state = self.state.lock();
        // The count starts again if another fault restarts the node.
        if let (Some((then, before)), Some((at, after))) = (state.last_cpu, now)
            && let Some(used) = after.checked_sub(before)
        {
            state.cpu += used;
            state.sampled += at - then;
        }
        state.last_cpu = now;
    }
}

/// What happened on some links between two readings of their counters.
fn traffic_between(before: &[Option<Traffic>], after: &[Option<Traffic>]) -> Vec<Observation> {
    if before.is_empty() {
        return vec![Observation::text(finding::NO_EFFECT, NO_LINKS)];
    }
    let counted: Vec<_> = before.iter().zip(after).filter_map(|(before, after)| before.zip(*after)).collect();
    let increase = |what: &str, counter: fn(&Traffic) -> u64| {
        let sum: u64 =
            counted.iter().map(|(before, after)| counter(after).saturating_sub(counter(before))).sum();
        (sum > 0).then(|| Observation::new(what, sum as f64))
    };
    let increases = [
        increase("dropped_packets", |traffic| traffic.dropped_packets),
        increase("blocked_connections", |traffic| traffic.blocked_connections),
        increase("reset_connections", |traffic| traffic.reset_connections),
        increase("dropped_connections", |traffic| traffic.dropped_connections),
        increase("blocked_bytes", |traffic| traffic.blocked_bytes),
        increase("delayed_bytes", |traffic| traffic.delayed_bytes),
    ];
    if increases.iter().all(Option::is_none) && counted.len() == before.len() {
        return vec![Observation::text(finding::IDLE, NO_TRAFFIC)];
    }
    increases.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dropped(dropped_packets: u64) -> Option<Traffic> {
        Some(Traffic { dropped_packets, ..Traffic::default() })
    }

    #[test]
    fn only_traffic_during_the_fault_counts() {
        let observed = traffic_between(&[dropped(5), dropped(0), None], &[dropped(7), dropped(1), None]);
        assert_eq!(observed, [Observation::new("dropped_packets", 3.0)]);
        assert_eq!(traffic_between(&[dropped(5)], &[dropped(5)])[0].what, finding::IDLE);
        assert_eq!(traffic_between(&[], &[])[0].what, finding::NO_EFFECT);
    }

    #[test]
    fn a_link_without_counters_is_not_called_idle() {
        assert_eq!(traffic_between(&[dropped(0), None], &[dropped(0), None]), []);
    }
}
