//! What a comparison needs to know about the system and the load of a run.

use std::collections::{BTreeMap, BTreeSet};

use loadgen_scenario::{Scenario, client::OperationNames};

use super::{Metric, values::MIN_ANSWERS};

/// With fewer answers, the p99 of a run rests on less than ten requests.
const TAIL_ANSWERS: f64 = 1_000.0;
/// CPU time is counted in ticks of 10 ms. Less than this has an error of more than 1 %, ms.
const RESOLVED_CPU_MS: f64 = 1_000.0;
/// A shorter median latency varies with the time that the kernel takes to wake a process, ms.
const RESOLVED_LATENCY_MS: f64 = 2.0;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Profile {
    /// The user's names for requests.
    pub(crate) names: OperationNames,
    /// Those of the requests that are part of the load, unlike a login.
    pub(crate) sent: Vec<&'static str>,
    /// Whether the default limits and sample sizes may not suit the system.
    pub(crate) has_unknown_noise: bool,
    /// The metrics that the run cannot measure precisely.
    pub(crate) coarse: BTreeSet<Metric>,
}

impl Profile {
    pub(super) fn of(scenario: &Scenario, values: &BTreeMap<Metric, f64>) -> Self {
        let (load, names) = (&scenario.load, scenario.operation_names().only_own());
        let has_unknown_noise = !scenario.system().has_known_noise;
        let mut coarse = BTreeSet::new();
        if has_unknown_noise {
            let stages = load.stages.iter().filter(|stage| !stage.warmup);
            let value = |metric: &Metric| values.get(metric).copied().unwrap_or_default();
            let answers =
                value(&Metric::Goodput) * stages.map(|stage| stage.length.as_secs_f64()).sum::<f64>();
            coarse.extend((answers < TAIL_ANSWERS).then_some(Metric::Tail));
            let cpu_ms = value(&Metric::Processor) * answers;
            coarse.extend((cpu_ms < RESOLVED_CPU_MS).then_some(Metric::Processor));
            for kind in load.mix.keys() {
                let is_rare = answers * load.share(*kind) / load.requests_per_arrival() < MIN_ANSWERS as f64;
                let median = Metric::median(*kind, names);
                coarse.extend((is_rare || value(&median) < RESOLVED_LATENCY_MS).then_some(median));
            }
        }
        let sent = names.own().filter(|(kind, _)| load.mix.contains_key(kind) && load.sends(*kind));
        Self { names, sent: sent.map(|(_, name)| name).collect(), has_unknown_noise, coarse }
    }
}
