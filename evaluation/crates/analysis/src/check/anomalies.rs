//! The anomalies of the check `consistency`, each reduced to the operation that a reader should look at.

use evaluation_consistency::{Anomaly, Operation, Type};
use loadgen_record::read::RunDirectory;

use crate::check::consistency;

const DIRTY_READ: &str = "dirty read";

/// An anomaly on the run's clock.
#[derive(Debug, Clone, Copy)]
pub struct Located<'a> {
    /// The anomaly, with all its operations.
    pub anomaly: &'a Anomaly,
    /// The write that was lost, or the wrong answer, or else the last of the anomaly's operations during the load.
    pub operation: &'a Operation,
    /// When that ended, s.
    pub at_s: f64,
}

impl<'a> Located<'a> {
    /// The node and the time of each wrong answer. If answers contradict each other, these are all their nodes, at the
    /// time of the last one.
    pub fn answers(&self) -> Vec<(&'a str, f64)> {
        let wrong = &self.anomaly.diagnosis.wrong_answers;
        if !wrong.is_empty() {
            return wrong.iter().filter_map(|one| Some((one.node.as_deref()?, end_s(one)))).collect();
        }
        let at_s = self.anomaly.operations.iter().map(end_s).fold(0.0, f64::max);
        self.anomaly.operations.iter().filter_map(|one| Some((one.node.as_deref()?, at_s))).collect()
    }

    /// The name that all anomalies of one bug are likely to share. Whether a register shows a stale read, a lost write or
    /// a repeated one depends on what happens to be read next.
    pub fn class(&self) -> &'static str {
        match self.anomaly.diagnosis.variant {
            _ if self.is_dirty_read() => DIRTY_READ,
            Some("Failed write visible") => "failed write visible",
            Some("Unexpected value") => "unexpected",
            _ => self.anomaly.name,
        }
    }

    /// What is counted.
    pub fn noun(&self) -> &'static str {
        match self.anomaly.name {
            "lost" if self.is_dirty_read() => DIRTY_READ,
            "lost" => "lost write",
            "stale" => "stale read",
            "back again" => "vanished write",
            "duplicate" => "duplicate value",
            "unexpected" => "unexpected value",
            "too low" | "too high" => "wrong count",
            "two holders" | "not held" => "lock violation",
            "not linearizable" => "non-linearizable key",
            name if name.starts_with('G') => "isolation violation",
            _ => "violation",
        }
    }

    /// What it means, in a few words.
    pub fn symptom(&self) -> &'static str {
        if self.is_dirty_read() {
            "writes were read, and then rolled back"
        } else {
            consistency::symptom(self.anomaly.name)
        }
    }

    /// Whether a write is gone that was read, but never acknowledged.
    fn is_dirty_read(&self) -> bool {
        self.anomaly.name == "lost" && !self.is_loss()
    }

    /// Whether an acknowledged write is gone.
    pub fn is_loss(&self) -> bool {
        self.anomaly.diagnosis.lost_write.is_some()
    }

    /// The name of the anomaly, or the more exact one of a register's: `stale read`.
    pub fn kind(&self) -> String {
        self.anomaly.diagnosis.variant.map_or_else(|| self.class().to_owned(), str::to_lowercase)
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
    let located = all.filter_map(|anomaly @ Anomaly { diagnosis, .. }| {
        let in_load = answered(anomaly).filter(|operation| end_s(operation) <= load_s);
        let last = in_load.max_by_key(|operation| operation.end);
        let lost = diagnosis.lost_write.as_ref();
        let lost = lost
            .and_then(|write| answered(anomaly).find(|operation| operation.start_index == write.start_index));
        let operation = lost.or(diagnosis.wrong_answers.first()).or(last).or(anomaly.operations.first())?;
        Some(Located { anomaly, operation, at_s: end_s(operation) })
    });
    let mut located: Vec<_> = located.collect();
    located.sort_by(|a, b| a.at_s.total_cmp(&b.at_s));
    located
}
