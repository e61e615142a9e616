//! Measures what limits on operations, elections and resources refer to. The judge compares the values with them.

pub mod flows;

mod measured;
mod overload;
mod own_load;
mod population;
mod spans;
mod stalls;
mod usage;

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

pub use self::{
    measured::{Measured, Range},
    overload::{CONTENDED_PERCENT, is_overloaded, mean, was_overloaded},
    own_load::own_load,
    population::Population,
    stalls::{MIN_STALL_MS, PROBE_PERIOD, Recordings, Resource, Stall, Stalls, without_majority},
};
use loadgen_scenario::Implied;

use crate::{Event, EventKind};

/// If an operation was sent later than this, the run has measured the load generator instead of the cluster, ms. On a
/// shared machine, delays of a few hundred are normal.
pub const LATEST_MS: f64 = 1000.0;

/// A stall explains an election if it took most of this time before the new leader was seen, s.
const ELECTION_S: f64 = 0.2;

/// A limit, and whether it holds.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LimitReport {
    /// The limit, as written in the scenario, or in words where it is implied.
    pub text: String,
    /// The condition, if it is implied.
    #[serde(serialize_with = "name")]
    pub implied: Option<Implied>,
    /// Whether the limit is met. A limit without samples is not.
    pub holds: bool,
    /// It could not be observed whether the limit is met: the run ended too early, or the limit is within the range of
    /// the measured value. The cluster is not to blame for this.
    pub undecided: bool,
    /// The measured value: milliseconds for times, otherwise counts and ratios. For several faults, the worst lower
    /// bound. `None` if there was nothing to measure, or if an outage never ended.
    pub value: Option<f64>,
    /// The measured value, or its absence, in words.
    pub shown: String,
    /// How many operations or faults the value was taken from.
    pub samples: u64,
}

fn name<S: Serializer>(implied: &Option<Implied>, serializer: S) -> Result<S::Ok, S::Error> {
    implied.map(Implied::name).serialize(serializer)
}

/// The number of elections, including those that the same node won again, without those that a stall explains.
pub fn unstalled_elections(events: &[Event], stalls: &Stalls) -> Measured {
    let leaders = events.iter().filter(|event| event.event == EventKind::Leader).enumerate();
    // The first leader was elected before the load.
    let leaders = leaders
        .filter(|(place, event)| {
            *place == 0 || !stalls.explain(event.completed_s - ELECTION_S, event.completed_s)
        })
        .map(|(_, event)| event);
    let mut terms = BTreeSet::new();
    // Without terms, only changes of the leader are recorded.
    match leaders.filter(|event| event.term.is_none_or(|term| terms.insert(term))).count() {
        0 => Measured::Nothing("no leader was observed".to_owned()),
        seen => {
            let value = seen - 1;
            Measured::value(value as f64, value.to_string(), seen as u64)
        }
    }
}
