//! Invariant 5: after the last fault heals, all nodes hold the same directory, which means the same hash at the same
//! log index. The
//! examined operations are the log entries that every node had applied. An existing cluster may have other clients that
//! write to
//! it. Then its nodes are never at the same index.

use crate::check::{Checker, Evidence, Examined, Violations, histories::short};

pub(crate) const CHECKER: Checker = Checker {
    invariants: &[5],
    symptom: "the replicas diverged",
    promise: "after the last heal all nodes hold the same directory at the same log index",
    examine,
};

fn examine(evidence: &Evidence<'_>) -> Examined {
    let nodes = evidence.answered();
    let (mut violations, mut busy) = (Violations::default(), None);
    if let Some((first, others)) = nodes.split_first() {
        for other in others {
            if other.applied != first.applied && !evidence.own {
                busy = Some("others wrote to this cluster while its nodes were read".to_owned());
            } else if other.applied != first.applied {
                violations.add(|| {
                    format!(
                        "n{} had applied the log up to index {}, n{} up to {}",
                        first.node, first.applied, other.node, other.applied
                    )
                });
            } else if other.hash != first.hash {
                violations.add(|| {
                    format!(
                        "at log index {} the directory of n{} has hash {}…, that of n{} has {}…",
                        first.applied,
                        first.node,
                        short(&first.hash),
                        other.node,
                        short(&other.hash)
                    )
                });
            }
        }
    }
    let entries = nodes.iter().map(|n| n.applied).min().unwrap_or(0);
    let result = violations.conclude(evidence.blind_spot().or(busy));
    Examined { result, operations: entries, effort: None }
}
