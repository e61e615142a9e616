//! What a fault was seen to do.

/// Names of observations that are not measurements. Their subject is an explanation, with the remedy.
pub mod finding {
    /// The fault was in place, but nothing used what it had broken.
    pub const IDLE: &str = "idle";
    /// The fault touched nothing. The run is inconclusive if this holds at all of its nodes.
    pub const NO_EFFECT: &str = "no_effect";
    /// Nodes communicated where the fault has no effect. The run is inconclusive.
    pub const BYPASSED: &str = "bypassed";
    /// The history shows what the fault should have prevented. The run is inconclusive.
    pub const CONTRADICTED: &str = "contradicted";
    /// The fault may have had no effect, and that cannot be seen. The run is inconclusive.
    pub const UNVERIFIED: &str = "unverified";
    /// The file operation or the call for which the fault had waited did not come. The run is inconclusive.
    pub const MISSED: &str = "missed";
    /// The driver confirmed the fault, but counts nothing for it.
    pub const NOT_MEASURED: &str = "not_measured";
    /// The node runs with damaged files, which may explain its later failure.
    pub const ACCEPTED: &str = "accepted";
    /// The node may have timers that go by the right clock while it reads a wrong one, which may explain a failure.
    pub const UNSHIFTED_TIMERS: &str = "unshifted_timers";
    /// The disk could not see `sync_file_range`, which may explain lost data.
    pub const UNWATCHED: &str = "unwatched";
}

/// Counts the threads that still wait for a time of a shifted clock, which may explain a later outage.
pub const ABSOLUTE_WAITS: &str = "absolute_waits";

/// One effect of a fault on a node.
#[derive(Debug, Clone, PartialEq)]
pub struct Observation {
    /// Its name, which ends with the unit: `lost_bytes`, `clock_offset_ms`, `cpu_percent`. Or a [`finding`].
    pub what: String,
    /// How much of it there was.
    pub amount: Option<f64>,
    /// What the amount refers to, such as a file. Without an amount, any text.
    pub subject: Option<String>,
}

impl Observation {
    /// A measurement.
    pub fn new(what: impl Into<String>, amount: f64) -> Self {
        Self { what: what.into(), amount: Some(amount), subject: None }
    }

    /// A text, such as a [`finding`] or the output of a command.
    pub fn text(what: impl Into<String>, text: impl Into<String>) -> Self {
        Self { what: what.into(), amount: None, subject: Some(text.into()) }
    }

    /// The same measurement, of this subject.
    #[must_use]
    pub fn of(self, subject: impl Into<String>) -> Self {
        Self { subject: Some(subject.into()), ..self }
    }
}
