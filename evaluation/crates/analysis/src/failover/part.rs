//! The part of a load that matters for its faults. Operations that were due long before the first fault, or long after
//! the last
//! one had settled, do not affect their figures. So a large run need not be indexed as a whole.

use loadgen_record::{
    read::{Operation, RunDirectory},
    table::Rows,
};
use loadgen_scenario::OperationId;

use super::{Failover, occurrence::Occurrence, quiet};
use crate::downtime;

/// Within this time before the first quiet period, every kind of operation should have been answered, s.
const BEFORE_S: f64 = 10.0;
/// Within this time after the last fault was healed, everything should have settled, s.
const SETTLING_S: f64 = 60.0;
/// How much of the time after the recovery is examined, s.
const GOOD_S: f64 = 2.0;

/// Consecutive operations of a load.
pub(super) struct Part<'a> {
    run: &'a RunDirectory,
    pub operations: Rows<'a, Operation>,
    /// Whether the load has other operations before these, and after them.
    others: (bool, bool),
    /// These operations contain every answer between these two times, s.
    known_s: (f64, f64),
    /// The beginning of the examined time, s.
    first_s: f64,
}

impl<'a> Part<'a> {
    /// The part that matters for `faults`; `None` if there are none.
    pub(super) fn around(run: &'a RunDirectory, faults: &[Occurrence]) -> Option<Self> {
        let first_s = faults.iter().map(|fault| fault.asked_s).reduce(f64::min)? - quiet::BACK_S;
        let over_s = faults.iter().map(|fault| fault.healed_s.unwrap_or(fault.injected_s));
        let known_s = (first_s - BEFORE_S, over_s.fold(0.0, f64::max) + SETTLING_S);
        let load = run.rows();
        let demand = downtime::demand(run);
        let waits_s =
            load.iter().map(|operation| demand(&operation)).map(|demand| demand.end_s - demand.due_s);
        let from = load.due_before(known_s.0 - waits_s.fold(0.0, f64::max));
        let to = load.due_before(known_s.1).max(from);
        let others = (from > 0, to < load.len());
        Some(Self { run, operations: load.slice(from..to), others, known_s, first_s })
    }

    /// Whether `failovers`, which were computed from this part, are the same as for the whole load. Outages lie between
    /// two answers,
    /// so they are if every kind of operation was answered before and after the examined time.
    pub(super) fn tells_all_of(&self, failovers: &[Failover]) -> bool {
        let until_s =
            failovers.iter().map(|fault| fault.settled_s.map_or(fault.until_s, |at_s| at_s + GOOD_S));
        let until_s = until_s.fold(self.first_s, f64::max);
        let demand = downtime::demand(self.run);
        let is_answered = |kind: OperationId, from_s: f64, to_s: f64| {
            self.operations.iter().filter(|operation| operation.kind == kind).any(|operation| {
                let demand = demand(&operation);
                demand.answered && from_s <= demand.end_s && demand.end_s < to_s
            })
        };
        if self.others == (false, false) {
            return true;
        }
        self.run.totals().kinds.into_iter().all(|kind| {
            (!self.others.0 || is_answered(kind, self.known_s.0, self.first_s))
                && (!self.others.1 || is_answered(kind, until_s, self.known_s.1))
        })
    }
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::{SyntheticRun, fault_event, leader, stage};
    use loadgen_record::EventKind;
    use proptest::prelude::*;

    use super::*;
    use crate::failover::{
        analysis::{analyse, analyse_service},
        service::Service,
    };

    /// Five minutes, of which the leader is dead for 8 s. Service stops for a moment, long before that and after it, too.
    fn long(killed_s: f64, outages: &[(f64, f64)]) -> RunDirectory {
        let usual = [(20.0, 20.4), (killed_s, killed_s + 0.35), (280.0, 281.0)];
        let run = SyntheticRun {
            stages: vec![stage(300, 100.0, false)],
            outages: [&usual[..], outages].concat(),
            events: vec![
                leader(-3.0, 2, 1),
                fault_event(EventKind::Fault, 0, 2, killed_s),
                leader(killed_s + 0.3, 3, 2),
                fault_event(EventKind::Heal, 0, 2, killed_s + 8.0),
            ],
            ..SyntheticRun::leader_kill()
        };
        run.run()
    }

    fn part(run: &RunDirectory) -> (usize, bool) {
        let part = Part::around(run, &Occurrence::all(&run.events)).unwrap();
        let failovers = analyse_service(run, &Service::of_part(run, part.operations));
        (part.operations.len(), part.tells_all_of(&failovers))
    }

    #[test]
    fn a_part_tells_of_a_fault_what_the_whole_load_does() {
        for killed_s in [100.0, 150.0, 200.0] {
            let run = long(killed_s, &[]);
            let (length, is_enough) = part(&run);
            assert!(is_enough && length < run.load().len() * 2 / 3, "{length} of {}", run.load().len());
            assert_eq!(analyse(&run), analyse_service(&run, &Service::of(&run)));
        }
    }

    #[test]
    fn the_whole_load_is_looked_at_where_a_part_is_not_enough() {
        // Service does not come back for long; or there is an outage where the part begins.
        for outages in [[(100.35, 279.0)], [(20.5, 45.0)]] {
            let run = long(100.0, &outages);
            assert!(!part(&run).1, "{outages:?}");
            assert_eq!(analyse(&run), analyse_service(&run, &Service::of(&run)));
        }
        let run = SyntheticRun { events: Vec::new(), ..SyntheticRun::leader_kill() }.run();
        assert_eq!(analyse(&run), []);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        /// Whether a part was enough or not.
        #[test]
        fn figures_are_those_of_the_whole_load(
            killed_s in 65.0..230.0_f64,
            outages in proptest::collection::vec((0.0..290.0_f64, 0.01..30.0_f64), 0..4),
        ) {
            let outages = outages.into_iter().map(|(from_s, length_s)| (from_s, from_s + length_s));
            let outages: Vec<(f64, f64)> = outages.collect();
            let run = long(killed_s, &outages);
            prop_assert_eq!(analyse(&run), analyse_service(&run, &Service::of(&run)));
        }
    }
}
