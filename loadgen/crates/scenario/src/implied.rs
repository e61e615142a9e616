//! Conditions that every run must meet to pass, so that a run without evidence does not pass.

/// A condition for every run, unless the scenario disables it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Implied {
    /// Operations were answered in every stage that has any.
    EveryStage,
    /// The cluster recovered from every fault that was healed.
    Recovered,
    /// At least half of the offered operations were answered.
    HalfAnswered,
    /// No part of the history is missing.
    WholeHistory,
    /// The load generator sent operations when they were due.
    InTime,
}

impl Implied {
    /// All conditions, in the order of reports.
    pub const ALL: [Self; 5] =
        [Self::EveryStage, Self::Recovered, Self::HalfAnswered, Self::WholeHistory, Self::InTime];

    /// The name used in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::EveryStage => "every_stage",
            Self::Recovered => "recovered",
            Self::HalfAnswered => "half_answered",
            Self::WholeHistory => "whole_history",
            Self::InTime => "in_time",
        }
    }
}
