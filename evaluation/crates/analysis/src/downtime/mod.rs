//! The one definition of "no service": a time in which users waited and none was answered. Pure.
//!
//! Between two answers is a *gap*. Only the part of it counts as an outage in which users waited: from the first operation
//! in it that was due and had to wait. An answered operation waited from when it was due to its answer. An operation that
//! was refused, given up or never sent was not served either. So the time between two of those, without an answer, counts
//! as well: a cluster that refuses everybody at once serves nobody. But if a later request was answered, only that one
//! operation is lost, and service is not down.
//!
//! Callers only choose the requests: a failover takes each kind of operation, a hunt the writes, and the rule against
//! outages a smoothed load.

pub(crate) mod smoothed;
mod stretch;
mod sweep;

pub(crate) use loadgen_judge::service::DECIDING_S;
use loadgen_record::{
    read::{Operation, RunDirectory},
    table::Table,
};
use loadgen_scenario::OutcomeKind;

pub use self::stretch::Stretch;
pub(crate) use self::{
    stretch::{Demand, Stretches},
    sweep::Sweep,
};

/// The times without service for some operations of a run, which are in order of their due times.
pub fn of(run: &RunDirectory, operations: impl Iterator<Item = Operation>) -> Table<Stretch> {
    let demand = demand(run);
    let mut sweep = Sweep::new(run.end_s(), run.storage());
    operations.for_each(|operation| sweep.add(demand(&operation)));
    sweep.finish()
}

/// How long the user of each operation waited. If no end was recorded, this is the timeout. Operations that were never
/// sent did
/// not wait, and were not answered.
pub(crate) fn demand(run: &RunDirectory) -> impl Fn(&Operation) -> Demand {
    let timeout_s = run.scenario.load.timeout.as_nanos() as f64 / 1e9;
    // After an early end, only few operations were still waiting, so later answers do not count.
    let seen_s = if run.manifest.interrupted.is_some() { run.end_s() } else { f64::INFINITY };
    move |operation| {
        let due_s = operation.due_s();
        let end_s = match (operation.outcome, operation.done_s()) {
            (OutcomeKind::Shed, _) => due_s,
            (_, Some(done_s)) => done_s.max(due_s),
            (_, None) => due_s + timeout_s,
        };
        Demand { due_s, end_s, answered: operation.outcome == OutcomeKind::Ok && end_s <= seen_s }
    }
}
