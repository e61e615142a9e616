//! Limits on the figures of a run, and the conditions that every run must meet to pass.

use crate::{OperationId, OutcomeKind, ResourceMetric};

/// One limit: `metric comparison value [@ scope, …]`.
#[derive(Debug, Clone, PartialEq)]
pub struct Limit {
    /// As written in the scenario.
    pub text: String,
    /// The measured value.
    pub metric: Metric,
    /// The operation to which a count, a ratio or a latency is restricted.
    pub operation: Option<OperationId>,
    /// How it is compared.
    pub comparison: Comparison,
    /// The bound: milliseconds for times, a plain number for counts and ratios.
    pub value: f64,
    /// Which operations count.
    pub window: Window,
    /// Whether it has the scope `unstalled`, which leaves out the times in which the machine itself stalled.
    pub excludes_stalls: bool,
}

/// The metrics for limits.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Metric {
    /// `fault[*].downtime`, `fault[0].elect`: a failover figure of every fault, or of one.
    /// Each fault that has the figure must satisfy the limit.
    Fault {
        /// Zero-based; `None` is `*`.
        index: Option<usize>,
        /// The failover figure that is limited.
        figure: FailoverFigure,
    },
    /// `fault[*].downtime.p50`: a quantile of a failover figure, over all faults that have it.
    Faults {
        /// The failover figure that is limited.
        figure: FailoverFigure,
        /// 0.5, 0.9, 0.99, 0.999 or 1 (max).
        quantile: f64,
    },
    /// `elections`: the number of observed leaders of a higher term, without the first leader.
    Elections,
    /// `distinguishable`: the number of faults whose effect can be distinguished from no fault.
    Distinguishable,
    /// `success_rate`: the share of offered operations that were answered.
    SuccessRate,
    /// `ok`, `failed`, `unknown`, `shed`: the number of operations with this outcome.
    Count(OutcomeKind),
    /// `view.p99`, or `p99` for all operations together.
    Latency {
        /// 0.5, 0.9, 0.99, 0.999 or 1 (max).
        quantile: f64,
    },
    /// `memory`, `n1.disk.growth`: what nodes use.
    Resource(ResourceMetric),
}

impl Limit {
    /// What it measures, if that is a resource of the nodes.
    pub fn resource(&self) -> Option<ResourceMetric> {
        if let Metric::Resource(resource) = self.metric { Some(resource) } else { None }
    }

    /// Whether it can be judged without knowing what faults did to the service, in a scenario with this number of `faults`.
    pub fn is_about_load(&self, faults: usize) -> bool {
        !self.metric.is_about_faults() && (self.window == Window::Measured || faults == 0)
    }
}

impl Metric {
    /// Whether it is only defined if there are faults.
    pub fn is_about_faults(self) -> bool {
        match self {
            Self::Fault { .. } | Self::Faults { .. } | Self::Distinguishable => true,
            Self::Elections
            | Self::SuccessRate
            | Self::Count(_)
            | Self::Latency { .. }
            | Self::Resource(_) => false,
        }
    }

    /// Whether its values are times.
    pub fn is_time(self) -> bool {
        match self {
            Self::Latency { .. } => true,
            Self::Fault { figure, .. } | Self::Faults { figure, .. } => figure != FailoverFigure::LostWork,
            Self::SuccessRate
            | Self::Count(_)
            | Self::Elections
            | Self::Distinguishable
            | Self::Resource(_) => false,
        }
    }
}

/// The four failover figures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailoverFigure {
    /// The time from the fault to a leader of a higher term, ms.
    Elect,
    /// The longest time in which operations of one kind waited and none of them was answered, at the fault or later until
    /// the cluster had settled, ms.
    Unavailable,
    /// The time from the fault to the first good second, ms.
    Recover,
    /// The number of operations that were offered, but not completed in time.
    LostWork,
}

/// A comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `==`
    Equal,
    /// `>=`
    AtLeast,
    /// `>`
    Greater,
}

impl Comparison {
    /// Whether `left` and `right` satisfy the comparison.
    pub fn holds(self, left: f64, right: f64) -> bool {
        match self {
            Self::Less => left < right,
            Self::AtMost => left <= right,
            Self::Equal => left == right,
            Self::AtLeast => left >= right,
            Self::Greater => left > right,
        }
    }
}

/// Which operations a limit applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Window {
    /// All operations that were due outside warm-up.
    Measured,
    /// `@ steady`: only those that were due while no fault had an effect. A fault has one from its injection until it
    /// is healed and the cluster has recovered.
    Steady,
}

/// A condition for every run, unless the scenario disables it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Implied {
    /// Operations were answered in every stage that has any.
    EveryStage,
    /// The cluster recovered from every fault that was healed.
    Recovered,
    /// At least half of the offered operations were answered.
    HalfAnswered,
    /// A steady load of named requests, without faults or a limit on errors, has no error rate clearly above 1 %.
    FewErrors,
    /// No part of the history is missing.
    WholeHistory,
    /// The load generator sent operations when they were due.
    InTime,
}

impl Implied {
    /// All conditions, in the order of reports.
    pub const ALL: [Self; 6] = [
        Self::EveryStage,
        Self::Recovered,
        Self::HalfAnswered,
        Self::FewErrors,
        Self::WholeHistory,
        Self::InTime,
    ];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::EveryStage => "every_stage",
            Self::Recovered => "recovered",
            Self::HalfAnswered => "half_answered",
            Self::FewErrors => "few_errors",
            Self::WholeHistory => "whole_history",
            Self::InTime => "in_time",
        }
    }
}
