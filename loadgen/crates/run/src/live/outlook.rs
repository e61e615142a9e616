//! Finds limits that can no longer hold, whatever happens in the rest of the load.

use std::{collections::BTreeMap, time::Duration};

use loadgen_cluster::pool::Part;
use loadgen_record::interval::Ended;
use loadgen_scenario::{
    Arrival, Comparison, Limit, Metric, OperationId, OperationKind, OutcomeKind, Scenario,
};
use loadgen_workload::Plan;

use super::Model;

/// The rest of the load, and the limits that apply to it.
#[derive(Debug, Clone)]
pub struct Outlook {
    /// The limits whose failure can be detected during the load.
    limits: Vec<Limit>,
    /// How many operations of each kind are due outside warm-up stages. In a closed loop or with flows, that is not known.
    due: Option<BTreeMap<OperationId, u64>>,
}

/// The possible values of a metric.
#[derive(Debug, Clone, Copy)]
struct Range {
    least: f64,
    most: f64,
}

impl Outlook {
    /// The limits of a scenario, and its planned load. Limits on faults are only judged after the run. So are limits on
    /// the time without faults, if the scenario has faults.
    pub fn of(scenario: &Scenario) -> Self {
        let is_seen = |limit: &&Limit| {
            let counts_all = matches!(limit.metric, Metric::Latency { .. }) || limit.operation.is_none();
            limit.is_about_load(scenario.faults.len()) && counts_all
        };
        let limits = scenario.pass.limits.iter().filter(is_seen).cloned().collect();
        let load = &scenario.load;
        let due = (load.arrival != Arrival::Closed && load.flows.is_empty()).then(|| {
            let mut due = BTreeMap::new();
            for planned in Plan::draw(load, scenario.seed, Part::WHOLE).load {
                if load.is_measured(planned.due_ns as i64) {
                    *due.entry(planned.kind).or_default() += 1;
                }
            }
            due
        });
        Self { limits, due }
    }

    /// The first limit that can no longer hold.
    pub fn broken(&self, model: &Model) -> Option<&Limit> {
        self.limits.iter().find(|limit| !self.can_hold(limit, model))
    }

    fn can_hold(&self, limit: &Limit, model: &Model) -> bool {
        let total = model.total();
        let ended = |outcome| total.count(|ended| ended.measured && ended.outcome == outcome) as f64;
        let all = || total.count(|ended| ended.measured) as f64;
        let due = self.due(None);
        let range = match limit.metric {
            Metric::Count(outcome) => {
                let so_far = ended(outcome);
                Range { least: so_far, most: due.map_or(f64::INFINITY, |due| due - all() + so_far) }
            }
            Metric::SuccessRate => {
                let ok = ended(OutcomeKind::Ok);
                match due {
                    Some(due) => Range { least: ok / due, most: (due - all() + ok) / due },
                    None => return true,
                }
            }
            Metric::Elections => Range { least: model.elections() as f64, most: f64::INFINITY },
            Metric::Latency { quantile } => {
                return self.latency_can_hold(limit, limit.operation, quantile, model);
            }
            Metric::Fault { .. } | Metric::Faults { .. } | Metric::Distinguishable | Metric::Resource(_) => {
                return true;
            }
        };
        match limit.comparison {
            Comparison::Less => range.least < limit.value,
            Comparison::AtMost => range.least <= limit.value,
            Comparison::Equal => (range.least..=range.most).contains(&limit.value),
            Comparison::AtLeast => range.most >= limit.value,
            Comparison::Greater => range.most > limit.value,
        }
    }

    /// Whether a quantile can still stay below a limit. It cannot if the number of slower operations already exceeds
    /// what the quantile ignores in the whole load. Delays of the load generator itself are not counted.
    fn latency_can_hold(&self, limit: &Limit, of: Option<OperationId>, q: f64, model: &Model) -> bool {
        let (Comparison::Less | Comparison::AtMost, Some(due)) = (limit.comparison, self.due(of)) else {
            return true;
        };
        let is_it = |ended: &Ended| ended.measured && of.is_none_or(|kind| kind == ended.kind);
        let total = model.total();
        let lost = total.count(|ended| is_it(ended) && ended.outcome != OutcomeKind::Ok) as f64;
        let answered = total.times_of(|ended| is_it(ended) && ended.outcome == OutcomeKind::Ok);
        // Slightly above the limit, because an equal latency may be allowed.
        let bound = Duration::from_secs_f64(limit.value.max(0.0) / 1e3) + Duration::from_nanos(1);
        let slower = answered.at_least(bound + total.late.longest()) as f64;
        let can_be_answered = due - lost;
        slower <= can_be_answered - (q * can_be_answered - 1e-9).ceil()
    }

    /// How many operations are due, of one kind or in total. For one kind, this is unknown if there are stories, whose
    /// steps are recorded as separate operations.
    fn due(&self, kind: Option<OperationId>) -> Option<f64> {
        let due = self.due.as_ref()?;
        if kind.is_some() && OperationKind::WITH_STEPS.into_iter().any(|kind| due.contains_key(&kind.into()))
        {
            return None;
        }
        let of = due.iter().filter(|(due, _)| kind.is_none_or(|kind| kind == **due));
        Some(of.map(|(_, count)| *count).sum::<u64>() as f64)
    }
}
