//! Why users waited or got no answer, in `summary.json`.

use evaluation_analysis::{assessment::Assessment, waits};
use loadgen_record::read::RunDirectory;
use loadgen_scenario::client::OperationNames;
use serde::Serialize;

use super::rounded;

/// How much the machine itself stalled.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct MachineStalls {
    /// How many slow syncs and late timers there were.
    pub count: usize,
    /// How much of the load after the warm-up limits with `@ unstalled` exclude.
    pub excluded_s: f64,
    /// The same as a share.
    pub excluded_share: f64,
    /// Above this share, such limits are undecided.
    pub max_excluded_share: f64,
}

impl MachineStalls {
    /// `None` if the machine was not measured.
    pub(super) fn of(run: &RunDirectory, Assessment { stalls, .. }: &Assessment) -> Option<Self> {
        (!run.machine.is_empty()).then(|| Self {
            count: stalls.all().len(),
            excluded_s: rounded(stalls.excluded_s()),
            excluded_share: rounded(stalls.share()),
            max_excluded_share: evaluation_analysis::limit::MAX_STALLED_SHARE,
        })
    }
}

/// Long waits that overlap. [`waits::Wait`] describes the fields.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "they bear the names of its fields")]
pub struct Wait {
    pub from_s: f64,
    pub to_s: f64,
    pub operations: u64,
    pub longest_ms: f64,
    pub operation: &'static str,
    pub cause: &'static str,
    pub evidence: String,
}

impl Wait {
    pub(super) fn of(wait: &waits::Wait, names: OperationNames) -> Self {
        Self {
            from_s: rounded(wait.from_s),
            to_s: rounded(wait.to_s),
            operations: wait.operations,
            longest_ms: rounded(wait.longest_ms),
            operation: names.of(wait.operation),
            cause: wait.cause.name(),
            evidence: wait.evidence.clone(),
        }
    }
}

/// Operations that ended with the same error. [`loadgen_record::read::ErrorCount`] describes the fields.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
#[expect(missing_docs, reason = "they bear the names of its fields")]
pub struct ErrorCount {
    pub operation: &'static str,
    pub outcome: &'static str,
    pub count: u64,
    pub first_s: f64,
    pub last_s: f64,
    pub message: String,
    pub example: String,
}

impl ErrorCount {
    pub(super) fn of(error: &loadgen_record::read::ErrorCount, names: OperationNames) -> Self {
        Self {
            operation: names.of(error.operation),
            outcome: error.outcome.name(),
            count: error.count,
            first_s: rounded(error.first_s),
            last_s: rounded(error.last_s),
            message: error.message.clone(),
            example: error.example.clone(),
        }
    }
}
