//! How limits are measured and judged.

use std::{path::Path, time::Duration};

use loadgen_record::{
    Event, MachineSample, Manifest, NodeSample, RecordError,
    limit::{LimitReport, Range, Stall},
};
use loadgen_scenario::OperationId;

use super::{
    convert::{OperationNames, Released, convert, each_to_inner, released},
    record::Operation,
    scenario::{Limit, Scenario},
};

/// Decides whether a limit holds for the whole range of a value, and whether for any part of it.
pub fn decide(limit: &Limit, range: Range) -> (bool, bool) {
    loadgen_judge::limits::decide(&limit.to_inner(), range)
}

/// The number of elections, including those that the same node won again.
pub fn elections(events: &[Event]) -> Measured {
    released(loadgen_record::limit::elections(events))
}

/// The same, without those that a stall of the machine explains.
pub fn unstalled_elections(events: &[Event], stalls: &Stalls) -> Measured {
    released(loadgen_record::limit::unstalled_elections(events, &stalls.to_inner()))
}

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

impl Released for Measured {
    type Inner = loadgen_record::limit::Measured;

    fn from_inner(inner: Self::Inner) -> Self {
        match inner {
            Self::Inner::Nothing(why) => Self::Nothing(why),
            Self::Inner::Undecided(why) => Self::Undecided(why),
            Self::Inner::Between { value, shown, samples } => Self::Between { value, shown, samples },
        }
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        match self {
            Self::Nothing(why) => Self::Inner::Nothing(why.clone()),
            Self::Undecided(why) => Self::Inner::Undecided(why.clone()),
            Self::Between { value, shown, samples } => {
                Self::Inner::Between { value: *value, shown: shown.clone(), samples: *samples }
            }
        }
    }
}

impl Measured {
    /// A value that is known exactly.
    pub fn value(value: f64, shown: String, samples: u64) -> Self {
        released(loadgen_record::limit::Measured::value(value, shown, samples))
    }

    /// Judges the limit. A run that `ended_early` has not shown that there was nothing to measure.
    pub fn report(self, limit: &Limit, ended_early: bool) -> LimitReport {
        loadgen_judge::limits::compare(&limit.to_inner(), self.to_inner(), ended_early)
    }
}

/// The limits of a run. Those that need an analysis of its faults are not judged.
#[derive(Debug, Clone, PartialEq)]
pub struct Judged {
    /// Those that were judged, in the order of the scenario.
    pub limits: Vec<LimitReport>,
    /// The others, as written in the scenario. Only `evaluation` can judge them.
    pub not_judged: Vec<String>,
}

convert!(Judged = loadgen_run::limits::Judged { limits, not_judged });

impl Judged {
    /// Judges the limits of the run in `folder`. Those that only measured delays break are undecided.
    ///
    /// # Errors
    /// If its records cannot be read.
    pub fn of(folder: &Path, scenario: &Scenario, manifest: &Manifest) -> Result<Self, RecordError> {
        let mut inner = scenario.to_inner();
        // The history may tell requests apart that the released scenario has grouped.
        if let Ok(stored) = loadgen_scenario::Scenario::load(&folder.join(loadgen_record::file::SCENARIO))
            && stored.operation_names().own().len() > scenario.names().own().len()
        {
            for id in inner.pass.limits.iter_mut().filter_map(|limit| limit.operation.as_mut()) {
                let names = stored.operation_names();
                *id = names.exactly(scenario.names().of(*id)).unwrap_or(OperationId::own(names.own().len()));
            }
            inner.cluster.custom = stored.cluster.custom;
        }
        loadgen_run::limits::Judged::of(folder, &inner, manifest).map(released)
    }

    /// Those that certainly do not hold.
    pub fn broken(&self) -> impl Iterator<Item = &LimitReport> {
        self.limits.iter().filter(|limit| !limit.holds && !limit.undecided)
    }
}

/// The figures of a set of operations that limits can refer to.
#[derive(Debug, Default)]
pub struct Population(loadgen_record::limit::Population);

impl Population {
    /// Counts operations that had this timeout, without the time that they spent in `stalls`.
    pub fn of(
        operations: impl IntoIterator<Item = Operation>,
        timeout: Option<Duration>,
        stalls: &Stalls,
    ) -> Self {
        Self(loadgen_record::limit::Population::of(
            operations.into_iter().map(|one| one.to_inner()),
            timeout,
            &stalls.to_inner(),
        ))
    }

    /// The value to which a limit on operations applies.
    pub fn measure(&self, limit: &Limit) -> Measured {
        released(self.0.measure(&limit.to_inner()))
    }
}

impl FromIterator<Operation> for Population {
    fn from_iter<I: IntoIterator<Item = Operation>>(operations: I) -> Self {
        Self::of(operations, None, &Stalls::default())
    }
}

/// The stalls of a run as a limit is measured without them: none, all, and also competition for the CPU and pauses of
/// the load generator.
#[derive(Debug)]
pub struct Exclusions(loadgen_judge::limits::Exclusions);

impl Exclusions {
    /// How many ways there are to measure a limit.
    pub const COUNT: usize = loadgen_judge::limits::Exclusions::COUNT;

    /// What the limits of a run with these stalls are judged without.
    pub fn of(stalls: &Stalls) -> Self {
        Self(loadgen_judge::limits::Exclusions::of(&stalls.to_inner()))
    }

    /// Judges a limit. `measure` finds its value without some stalls. It also gets their number, to cache by.
    ///
    /// A limit with the scope `unstalled` is judged without stalls. Any other is undecided if only stalls break it. So
    /// is one that is met without the delays from competition for the CPU and from the load generator.
    pub fn judge(
        &self,
        limit: &Limit,
        ended_early: bool,
        measure: impl Fn(usize, &Stalls) -> Measured,
    ) -> LimitReport {
        self.0.judge(&limit.to_inner(), ended_early, |place, stalls| {
            measure(place, &Stalls(stalls.clone())).to_inner()
        })
    }
}

/// What a run has recorded.
#[derive(Debug, Clone, Copy)]
pub struct Recordings<'a> {
    /// What was to happen.
    pub scenario: &'a Scenario,
    /// What ran where.
    pub manifest: &'a Manifest,
    /// The samples of the machine.
    pub machine: &'a [MachineSample],
    /// The samples of the nodes. They tell what containers have used, which are no child processes of the run.
    pub nodes: &'a [NodeSample],
    /// Faults and heals, in order of time.
    pub events: &'a [Event],
    /// The operations, in order of their due times.
    pub operations: &'a [Operation],
    /// When the load ended, s.
    pub end_s: f64,
}

/// The stalls of a run. The default has none.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Stalls(loadgen_record::limit::Stalls);

convert!(Stalls(loadgen_record::limit::Stalls));

impl Stalls {
    /// Finds the stalls of a run.
    pub fn of(recordings: Recordings<'_>) -> Self {
        let Recordings { scenario, manifest, machine, nodes, events, operations, end_s } = recordings;
        Self(loadgen_record::limit::Stalls::of(loadgen_record::limit::Recordings {
            scenario: &scenario.to_inner(),
            operations: &each_to_inner(operations, scenario.names()),
            manifest,
            machine,
            nodes,
            events,
            end_s,
        }))
    }

    /// Every stall, in order of their beginning.
    pub fn all(&self) -> &[Stall] {
        self.0.all()
    }

    /// Whether the machine never stalled, or was not measured.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How much of the load after the warm-up is excluded, s.
    pub fn excluded_s(&self) -> f64 {
        self.0.excluded_s()
    }

    /// The same as a share.
    pub fn share(&self) -> f64 {
        self.0.share()
    }

    /// When the stalls began that still had an effect at some moment, s; that moment, if there are none.
    pub fn began_s(&self, at_s: f64) -> f64 {
        self.0.began_s(at_s)
    }

    /// By how much stalls may have lengthened an outage, s. Those that were over before it ended have not.
    pub fn delay_s(&self, from_s: f64, to_s: f64) -> f64 {
        self.0.delay_s(from_s, to_s)
    }

    /// How much of the time between two moments is excluded, s.
    pub fn overlap_s(&self, from_s: f64, to_s: f64) -> f64 {
        self.0.overlap_s(from_s, to_s)
    }

    /// Whether a wait was spent in stalls, but for a short time.
    pub fn explain(&self, from_s: f64, to_s: f64) -> bool {
        self.0.explain(from_s, to_s)
    }

    /// An operation without the time that it spent in stalls. `None` if it says nothing about the system: stalls
    /// explain its wait, and it was due in one or got no answer.
    pub fn discount(&self, operation: &Operation) -> Option<Operation> {
        released(self.0.discount(&operation.to_inner()))
    }
}
