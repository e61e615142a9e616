//! The result of an implied limit.

use loadgen_record::limit::{LimitReport, Stalls};
use loadgen_scenario::Implied;

/// What was seen of the condition behind an implied limit.
pub struct Condition {
    /// Whether it was seen to hold.
    pub holds: bool,
    /// If not, whether it merely could not be observed.
    pub unseen: bool,
    /// See [`LimitReport::value`].
    pub value: Option<f64>,
    /// The same in words.
    pub shown: String,
    /// How many operations or faults it was taken from.
    pub samples: u64,
}

impl Condition {
    /// Observes it again without what stalls explain, unless it holds anyway.
    pub fn beside_stalls(stalls: &Stalls, observe: impl Fn(&Stalls) -> Self) -> Self {
        let whole = observe(&Stalls::default());
        if whole.holds || (stalls.is_empty() && stalls.contended_share() == 0.0) {
            return whole;
        }
        match observe(stalls) {
            // Stalls can make a failure undecided, but not a pass.
            rest if rest.holds && !whole.unseen => Self {
                unseen: true,
                shown: format!("{}, but only while the machine stalled or was busy", whole.shown),
                ..whole
            },
            rest => rest,
        }
    }

    /// The first of the worst. There is at least one.
    pub(crate) fn worst(all: impl Iterator<Item = Self>) -> Self {
        all.min_by_key(|one| (one.holds, one.holds || one.unseen))
            .expect("all requests together have a result")
    }

    /// The report about its limit.
    pub fn report(self, implied: Implied, text: &str) -> LimitReport {
        let Self { holds, unseen, value, shown, samples } = self;
        let undecided = !holds && unseen;
        LimitReport { text: text.to_owned(), implied: Some(implied), holds, undecided, value, shown, samples }
    }
}
