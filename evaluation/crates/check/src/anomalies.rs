//! The anomalies of the check `consistency`, each reduced to the operation that a reader should look at.

use evaluation_consistency::{Anomaly, Diagnosis, Operation, Type};
use evaluation_run::RunDirectory;

use crate::consistency;

/// An anomaly on the run's clock.
#[derive(Debug, Clone, Copy)]
pub struct Located<'a> {
    /// The anomaly, with all its operations.
    pub anomaly: &'a Anomaly,
    /// What the checker knows about it.
    pub diagnosis: &'a Diagnosis,
    /// The write that was lost, or else the last of the anomaly's operations during the load.
    pub operation: &'a Operation,
    /// When that ended, s.
    pub at_s: f64,
}

impl Located<'_> {
    /// What it means, in a few words.
    pub fn symptom(&self) -> &'static str {
        consistency::symptom(self.anomaly.name)
    }

    /// Whether an acknowledged write is gone.
    pub fn is_loss(&self) -> bool {
        self.diagnosis.lost_write.is_some()
    }

    /// The name of the anomaly, or the more exact one of a register's: `stale read`.
    pub fn kind(&self) -> String {
        self.diagnosis.variant.map_or_else(|| self.anomaly.name.to_owned(), str::to_lowercase)
    }
}

fn answered(anomaly: &Anomaly) -> impl Iterator<Item = &Operation> {
    anomaly.operations.iter().filter(|operation| operation.outcome == Type::Ok)
}

fn end_s(operation: &Operation) -> f64 {
    operation.end.or(operation.start).unwrap_or(0) as f64 / 1e9
}

/// The anomalies of a run that has been checked, in order of time.
pub fn anomalies(run: &RunDirectory) -> Vec<Located<'_>> {
    let load_s = run.end_s();
    let all = run.history.exchanges.standard.anomalies.get().into_iter().flatten();
    let located = all.filter_map(|(anomaly, diagnosis)| {
        let in_load = answered(anomaly).filter(|operation| end_s(operation) <= load_s);
        let last = in_load.max_by_key(|operation| operation.end);
        let lost = diagnosis.lost_write.as_ref();
        let lost = lost
            .and_then(|write| answered(anomaly).find(|operation| operation.start_index == write.start_index));
        let operation = lost.or(last).or(anomaly.operations.first())?;
        Some(Located { anomaly, diagnosis, operation, at_s: end_s(operation) })
    });
    let mut located: Vec<_> = located.collect();
    located.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
    located
}
