//! Decides whether the two runs of a pair are made at once, or alternate. Pure.

use evaluation_analysis::inference::MIN_PAIRS;
use loadgen_record::quantity::percent;
use loadgen_run::duet::{Footprint, Obstacle};

use crate::runs::{Metric, Run};

/// Copies that together use more of the CPUs or of the memory wait for one another.
const MAX_SHARE: f64 = 0.5;
/// A load saturates a system that leaves more of its requests unserved.
const MAX_UNSERVED: f64 = 0.01;
/// Copies compete if a side takes this many times as long, or has this many times the errors, in each run beside the other.
const WORSE_TOGETHER: f64 = 1.5;

/// How the next pair is run.
pub(super) enum Schedule {
    /// One side after the other, to see what each uses. Containers have no footprints.
    Rehearsal(Option<Box<[Footprint; 2]>>),
    /// At once. These runs were made alone.
    AtOnce(Box<[Run; 2]>),
    Alternate(Reason),
}

/// Why runs alternate.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum Reason {
    #[error(transparent)]
    Obstacle(Obstacle),
    #[error("each version of Veil brings its own load generator, and their logs would share a disk")]
    Veil,
    #[error("their recoveries from the faults would compete")]
    Faults,
    #[error("the build of one replaces that of the other")]
    Reinstalled,
    #[error("together they use {} of the {resource}", percent(*.share))]
    Demand { resource: &'static str, share: f64 },
    #[error("the load saturates the system")]
    Saturated,
    #[error("they did worse beside each other than alone")]
    WorseTogether,
    #[error("they did not run beside each other")]
    Failed,
    /// It has the violations of the head.
    #[error("a check failed while they ran beside each other")]
    Violation(Vec<String>),
    #[error("--alternate was given")]
    Asked,
}

impl Schedule {
    /// For the result.
    pub(super) fn in_words(&self) -> String {
        match self {
            Self::AtOnce(_) => "base and head ran at once, and got the same requests".to_owned(),
            Self::Alternate(reason) => format!("base and head ran alternately, because {reason}"),
            Self::Rehearsal(_) => "base and head ran alternately".to_owned(),
        }
    }
}

/// Why these two runs would compete if they were made at once, or have done so. A head that needs much more CPU time would
/// slow the base down, and so look less slow.
pub(super) fn competition(pair: [&Run; 2]) -> Option<Reason> {
    let [base, head] = pair.map(|run| run.demand);
    let shares = [("CPUs", base.cpu + head.cpu), ("memory", base.memory + head.memory)];
    let demand = shares.into_iter().find(|(_, share)| *share > MAX_SHARE);
    let saturated = (base.unserved.max(head.unserved) > MAX_UNSERVED).then_some(Reason::Saturated);
    demand.map(|(resource, share)| Reason::Demand { resource, share }).or(saturated)
}

/// Whether the runs that were made `together` show competition for something that no sample shows, such as a disk, a lock or the
/// CPU time of a database. Noise does not hit every run, so the best one counts.
pub(super) fn is_worse_together(alone: &[Run; 2], together: &[Vec<Run>; 2]) -> bool {
    let median = |run: &Run| run.value(&Metric::MedianOfAll);
    // One point more keeps a few errors from counting as a multiple of none.
    let errors = |run: &Run| Some(101.0 - run.value(&Metric::Answered)?);
    alone.iter().zip(together).filter(|(_, runs)| runs.len() >= MIN_PAIRS).any(|(alone, runs)| {
        [median, errors].iter().any(|of| {
            let best = runs.iter().filter_map(of).reduce(f64::min);
            best.zip(of(alone)).is_some_and(|(best, alone)| best > WORSE_TOGETHER * alone)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runs::Demand;

    #[test]
    fn copies_compete_if_both_together_need_half_of_the_machine_or_one_is_saturated() {
        let with = |head: Demand| {
            let run = |demand| Run { demand, ..Run::with(0, &[]) };
            competition([&run(Demand { cpu: 0.125, ..Demand::default() }), &run(head)])
        };
        assert_eq!(with(Demand { cpu: 0.25, ..Demand::default() }), None);
        assert_eq!(
            with(Demand { cpu: 0.5, ..Demand::default() }),
            Some(Reason::Demand { resource: "CPUs", share: 0.625 })
        );
        assert_eq!(with(Demand { unserved: 0.1, ..Demand::default() }), Some(Reason::Saturated));
    }

    #[test]
    fn only_a_loss_in_every_run_together_is_competition() {
        let run = |(ms, answered)| Run::with(0, &[(Metric::MedianOfAll, ms), (Metric::Answered, answered)]);
        let with = |usual, last| {
            let base = Vec::from_iter([usual; MIN_PAIRS - 1].into_iter().chain([last]).map(run));
            is_worse_together(&[(3.0, 100.0); 2].map(run), &[base, vec![run((3.0, 100.0)); MIN_PAIRS]])
        };
        assert!(with((6.0, 100.0), (5.0, 100.0)) && with((3.0, 90.0), (3.0, 95.0)));
        assert!(!with((6.0, 90.0), (3.1, 100.0)));
    }
}
