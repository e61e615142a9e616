//! How fast the system recovers. All times of a schedule are multiples of that.

use std::{collections::BTreeMap, time::Duration};

use loadgen_scenario::{
    After, Fault, Load,
    fault::{DropConnections, FaultKind, ProcessState},
};

use crate::search::shrink::episodes;

/// The load before the first fault.
pub(super) const LEAD_IN: Duration = Duration::from_millis(800);
/// The shortest time without an answer that counts as a failure to recover.
pub(super) const MIN_PATIENCE: Duration = Duration::from_secs(20);

/// Measured times, in seconds.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Pace {
    pub(super) elections: Vec<f64>,
    pub(super) restarts: Vec<f64>,
    /// From the start of the load to the first write that succeeds.
    pub(super) first_write_s: f64,
    /// How much longer than planned faults lasted, by [`overhead_key`]. A service may take its whole grace period to stop,
    /// and a whole interval of its health check to be ready.
    overheads: BTreeMap<String, f64>,
}

impl Pace {
    pub(super) fn add(&mut self, more: &Self) {
        /// Older samples are dropped, because the load of the machine changes.
        const KEPT: usize = 30;
        for (own, more) in [(&mut self.elections, &more.elections), (&mut self.restarts, &more.restarts)] {
            own.extend(more);
            own.drain(..own.len().saturating_sub(KEPT));
        }
        self.first_write_s = more.first_write_s.max(0.8 * self.first_write_s).min(120.0);
        self.add_overheads(more);
    }

    /// How much longer than usual the first fault will have to wait for a write.
    pub(super) fn start_delay(&self) -> Duration {
        Duration::from_millis((self.first_write_s * 10.0) as u64 * 100).saturating_sub(LEAD_IN)
    }

    pub(super) fn add_overheads(&mut self, more: &Self) {
        for (key, seconds) in &more.overheads {
            let known = self.overheads.entry(key.clone()).or_insert(*seconds);
            *known = known.midpoint(*seconds);
        }
    }

    pub(super) fn note_overhead(&mut self, fault: &Fault, seconds: f64) {
        if fault.heal.is_some() || fault.kind.heals_by_itself() {
            self.overheads.insert(overhead_key(fault), seconds.max(0.0));
        }
    }

    fn overhead(&self, fault: &Fault) -> Duration {
        match self.overheads.get(&overhead_key(fault)) {
            Some(seconds) => Duration::from_millis((seconds * 1e3) as u64),
            None if restarts(&fault.kind) => self.restart(),
            None => Duration::ZERO,
        }
    }

    /// From the loss of a leader until there is another.
    pub(super) fn election(&self) -> Duration {
        typical(&self.elections, 0.6).clamp(Duration::from_millis(400), Duration::from_secs(15))
    }

    /// From the start of a node until it is ready.
    pub(super) fn restart(&self) -> Duration {
        typical(&self.restarts, 0.3).min(Duration::from_secs(60))
    }

    /// How long a node gets to come back. No less than in any other run, so that a busy machine causes no finding.
    pub(super) fn deadline(&self) -> Duration {
        self.patience().max(Duration::from_secs(60))
    }

    /// How long the service as a whole gets to recover after the last heal.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_secs((10 * (self.election() + self.restart())).as_secs()).max(MIN_PATIENCE)
    }

    /// The same after these faults. A dead connection is only noticed by its timeout, which is often half a minute.
    pub(super) fn patience_after(&self, faults: &[Fault]) -> Duration {
        if faults.iter().any(|fault| drops_connections(&fault.kind)) {
            self.deadline()
        } else {
            self.patience()
        }
    }

    /// When the last of these faults is expected to be healed.
    pub(super) fn end(&self, faults: &[Fault]) -> Duration {
        let mut injected = LEAD_IN;
        let mut healed = LEAD_IN;
        let mut end = LEAD_IN;
        for fault in faults {
            injected = fault
                .trigger
                .map_or(fault.at, |trigger| {
                    trigger.wait
                        + match trigger.after {
                            After::Injection => injected,
                            After::Election => healed.min(injected + self.election()),
                            After::Heal => healed,
                            After::AllHealed => end,
                        }
                })
                .max(fault.at);
            injected += fault.kind.crash_point().longest_wait();
            healed = injected + fault.heal.unwrap_or_default() + self.overhead(fault);
            end = end.max(healed);
        }
        end
    }

    /// The load after the last heal. Part of it is a margin for faults that come late.
    pub(super) fn tail(&self, faults: &[Fault]) -> Duration {
        2 * self.election() + self.restart() + Duration::from_millis(150) * episodes(faults).count() as u32
    }
}

/// How long the warm-up lasts.
pub(super) fn warmup(load: &Load) -> Duration {
    load.stages.iter().filter(|stage| stage.warmup).map(|stage| stage.length).sum()
}

fn overhead_key(fault: &Fault) -> String {
    format!("{:?} {}", fault.kind.process_state(), fault.target)
}

/// Below the median, because other faults and a busy machine only ever add time.
fn typical(seconds: &[f64], default: f64) -> Duration {
    let mut sorted = seconds.to_vec();
    sorted.sort_by(f64::total_cmp);
    Duration::from_millis((sorted.get(sorted.len() / 3).unwrap_or(&default) * 1e3) as u64)
}

/// Whether healing the fault may start the node.
pub(super) fn restarts(kind: &FaultKind) -> bool {
    matches!(kind.process_state(), ProcessState::Killed | ProcessState::Stopped | ProcessState::Unstable)
}

/// Whether connections stay dead after the heal.
pub(super) fn drops_connections(kind: &FaultKind) -> bool {
    kind.downcast::<DropConnections>().is_some_and(|drop| !drop.reset)
}
