//! The measured value for a limit.

/// The measured value for one limit.
#[derive(Debug)]
pub enum Measured {
    /// There was nothing to measure. Contains the reason.
    Nothing(String),
    /// There was no time to observe it. Contains the reason.
    Undecided(String),
    /// It was measured.
    Between {
        /// The value: milliseconds for times, otherwise counts and ratios.
        value: Range,
        /// The value in words.
        shown: String,
        /// How many operations or faults it was taken from.
        samples: u64,
    },
}

/// The range of a value; usually both ends are equal. Infinite means that it did not end.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Range {
    /// The lowest possible value.
    pub least: f64,
    /// The highest possible value.
    pub most: f64,
    /// The value without the delay of the load generator, for which the cluster is not responsible.
    pub own: f64,
}

impl Range {
    /// A value that is known exactly.
    pub fn of(value: f64) -> Self {
        Self::between(value, value)
    }

    /// A value between two others.
    pub fn between(least: f64, most: f64) -> Self {
        Self { least, most, own: least }
    }

    /// A time that was measured while operations were sent up to `late_ms` late.
    pub fn sent_late(self, late_ms: f64) -> Self {
        Self { own: (self.least - late_ms).max(0.0).min(self.least), ..self }
    }
}

impl Measured {
    /// A value that is known exactly.
    pub fn value(value: f64, shown: String, samples: u64) -> Self {
        Self::Between { value: Range::of(value), shown, samples }
    }
}
