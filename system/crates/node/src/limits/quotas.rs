//! Sets the quotas of a new cluster, and raises an alarm when one is nearly reached.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use veil_consensus::ReplicatedLog;
use veil_directory::{Action, Actor, Quota, QuotaStatus, Quotas, REQUEST_WINDOW_MS, SetQuotas};
use veil_env::Entropy;
use veil_wire::alarm::{Alarm, Alarms};

use crate::forward::Forwarder;

/// Time limit for an attempt, and the pause after it.
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_secs(1);

/// Time between two checks.
const LOOK: Duration = Duration::from_secs(1);

/// The alarm begins when this much of a quota is used, percent, and ends below the lower value.
const NEAR: u64 = 90;
const NOT_NEAR: u64 = 85;

/// Sets the quotas when this node founds the cluster, unless they were set before.
pub(crate) async fn found(forwarder: Forwarder, entropy: Arc<Entropy>, quotas: Quotas) {
    while !forwarder.consensus.directory().has_quotas() {
        let Ok(request) = forwarder.consensus.own_request(entropy.bits()) else {
            tokio::time::sleep(PAUSE).await;
            continue;
        };
        let action = Action::SetQuotas(SetQuotas { set: quotas.all(), founding: true });
        match forwarder.propose(request, Actor::Node, action, TIMEOUT).await {
            Ok(Ok(_)) => return,
            Ok(Err(refusal)) => {
                tracing::warn!("the quotas of node.toml are not set: {refusal}");
                return;
            }
            // The cluster is still being founded, or has no leader.
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Raises an alarm when a cluster-wide quota is nearly reached. Never returns.
pub(crate) async fn watch(consensus: Arc<dyn ReplicatedLog>, alarms: Alarms) {
    let mut near = BTreeSet::new();
    loop {
        // The directory keeps these sizes up to date, so this is cheap.
        let (mut limits, newest_ms) = {
            let directory = consensus.directory();
            (directory.limits(), directory.newest_request_ms())
        };
        // Expired answers are deleted by later commands. Without commands, nobody can be refused.
        let quiet_ms = consensus.time().now_ms.saturating_sub(newest_ms.unwrap_or_default());
        if quiet_ms > REQUEST_WINDOW_MS {
            limits.answer_bytes = 0;
        }
        near = nearly_reached(&limits, &near);
        alarms.set(Alarm::Quota, complaint(&limits, &near));
        tokio::time::sleep(LOOK).await;
    }
}

/// The quotas that are nearly reached. `before` contains those of the last check.
fn nearly_reached(limits: &QuotaStatus, before: &BTreeSet<Quota>) -> BTreeSet<Quota> {
    let is_near = |quota: &Quota| {
        let least = if before.contains(quota) { NOT_NEAR } else { NEAR };
        let used = limits.used(*quota).map(u128::from);
        used.is_some_and(|used| used * 100 >= u128::from(limits.refused_from(*quota)) * u128::from(least))
    };
    Quota::ALL.into_iter().filter(is_near).collect()
}

/// The text of the alarm.
fn complaint(limits: &QuotaStatus, near: &BTreeSet<Quota>) -> Option<String> {
    if near.is_empty() {
        return None;
    }
    let each = near.iter().filter_map(|quota| {
        let (used, limit) = (limits.used(*quota)?, limits.quotas.get(*quota));
        let percent = (u128::from(used) * 100).checked_div(u128::from(limit));
        let percent = percent.map_or(String::new(), |percent| format!("{percent} % of "));
        let heavy = match quota {
            Quota::AnswerBytes => "; from 75 %, users with many changes are told to try again later",
            _ => "",
        };
        Some(format!(
            "the {} is {used} of {limit} ({percent}the quota {}{heavy})",
            quota.field(None),
            quota.name()
        ))
    });
    let each = each.collect::<Vec<_>>().join(", ");
    let set: String = near.iter().map(|quota| format!(" --set {}=LIMIT", quota.name())).collect();
    Some(format!(
        "{each}: anything beyond it is refused. Make room, or raise it with `veil cluster limits{set}` if the nodes \
         have the memory"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The usage of a cluster whose quotas are 100 users, 1,000 bytes, and 2^20 bytes of answers.
    fn holding(users: u64, bytes: u64) -> QuotaStatus {
        let quotas = Quotas { users: 100, bytes: 1_000, answer_bytes: 1 << 20, ..Quotas::default() };
        QuotaStatus { quotas, users, images: 0, bytes, answers: 0, answer_bytes: 0 }
    }

    #[test]
    fn a_quota_is_near_from_90_per_cent_on_until_it_is_below_85() {
        let mut near = BTreeSet::new();
        for (users, is_near) in [
            (89, false),
            (90, true),
            (89, true),
            (85, true),
            (84, false),
            (89, false),
            (100, true),
            (200, true),
        ] {
            near = nearly_reached(&holding(users, 0), &near);
            assert_eq!(near.contains(&Quota::Users), is_near, "{users}");
            assert_eq!(near.len(), usize::from(is_near), "{users}");
        }
    }

    #[test]
    fn each_quota_that_is_near_is_named_with_what_is_used_and_how_to_raise_it() {
        let message = |limits: &QuotaStatus| complaint(limits, &nearly_reached(limits, &BTreeSet::new()));
        assert_eq!(message(&holding(89, 899)), None);
        let one = "the number of users of the cluster is 90 of 100 (90 % of the quota users): anything beyond it is \
                   refused. Make room, or raise it with `veil cluster limits --set users=LIMIT` if the nodes have the \
                   memory";
        assert_eq!(message(&holding(90, 0)).as_deref(), Some(one));
        let two = message(&holding(90, 1_999)).unwrap();
        let bytes = "the size of all records of the cluster is 1999 of 1000 (199 % of the quota bytes): ";
        assert!(
            two.contains(bytes) && two.contains("`veil cluster limits --set users=LIMIT --set bytes=LIMIT`")
        );
        let mut answers = holding(0, 0);
        answers.answer_bytes = 1 << 20;
        assert!(
            message(&answers)
                .unwrap()
                .contains("deduplication cache is 1048576 of 1048576 (100 % of the quota")
        );
        // Some requests are refused long before the space is used up.
        answers.answer_bytes = (1 << 20) / 4 * 3;
        assert!(message(&answers).unwrap().contains("(75 % of the quota answer-bytes; from 75 %, users"));
        answers.answer_bytes = (1 << 20) / 100 * 67;
        assert_eq!(message(&answers), None);
        // A quota of 0 is not reached while there is nothing.
        let mut nobody = holding(0, 0);
        nobody.quotas.users = 0;
        assert!(message(&nobody).unwrap().contains("is 0 of 0 (the quota users)"));
    }
}
