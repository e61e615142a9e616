//! How much of its machine a run has used.

use std::collections::BTreeMap;

use evaluation_analysis::{assessment::Assessment, inference::mean};
use loadgen_record::{MachineMetric, read::RunDirectory};

use super::Metric;

/// Each field is a share, from 0 to 1.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Demand {
    /// Of the CPUs.
    pub(crate) cpu: f64,
    /// Of the memory.
    pub(crate) memory: f64,
    /// The requests that were shed or timed out.
    pub(crate) unserved: f64,
}

impl Demand {
    pub(super) fn of(run: &RunDirectory, assessment: &Assessment, values: &BTreeMap<Metric, f64>) -> Self {
        let (machine, due) = (&run.manifest.machine, &assessment.load.all.due);
        let value = |metric| values.get(&metric).copied().unwrap_or_default();
        let own = run.machine.iter().filter(|sample| sample.metric == MachineMetric::OwnCpuPercent);
        let own = mean(&Vec::from_iter(own.map(|sample| sample.value / 100.0))).map_or(0.0, |own| own.value);
        // Nodes in containers are not among the run's own processes.
        let nodes = value(Metric::Processor) * value(Metric::Goodput) / 1e3 / machine.cores.max(1) as f64;
        Self {
            cpu: own.max(nodes),
            memory: value(Metric::Memory) * 1e6 / machine.memory_bytes.max(1) as f64,
            unserved: (due.shed + due.unknown) as f64 / due.offered.max(1) as f64,
        }
    }
}
