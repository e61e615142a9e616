//! Problems of a node, described for its operator.
//!
//! An alarm is raised when a problem begins, and cleared when it ends; both are logged. While it is active,
//! `veil status` and `/status` show its text, and the metric `veil_alarm` is 1.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use veil_env::os_error::plain;

/// The kind of a problem. Each kind is active at most once per node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Alarm {
    /// A snapshot could not be made, written or received. The log grows until one succeeds.
    Snapshot,
    /// The node's clock disagrees with those of a majority.
    Clock,
    /// A write to the disk does not finish.
    Disk,
    /// A sync of the disk usually takes half of the leader's lease or longer.
    DiskSlow,
    /// The directory's clock is in the future.
    DirectoryClock,
    /// A cluster-wide quota is nearly reached.
    Quota,
    /// The data folder of this node, or of another one, was restored from an older copy.
    PutBack,
    /// This node lacks the key-encryption key that is in use.
    Keys,
    /// The database with the log does not answer, or has lost something.
    Database,
    /// For several seconds, the node has had no leader, no majority, or no commit.
    NotServing,
}

impl Alarm {
    /// All kinds.
    pub const ALL: [Self; 10] = [
        Self::Snapshot,
        Self::Clock,
        Self::Disk,
        Self::DiskSlow,
        Self::DirectoryClock,
        Self::Quota,
        Self::PutBack,
        Self::Keys,
        Self::Database,
        Self::NotServing,
    ];

    /// The name in messages and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Snapshot => "snapshot",
            Self::Clock => "clock",
            Self::Disk => "disk",
            Self::DiskSlow => "disk_slow",
            Self::DirectoryClock => "directory_clock",
            Self::Quota => "quota",
            Self::PutBack => "put_back",
            Self::Keys => "keys",
            Self::Database => "database",
            Self::NotServing => "not_serving",
        }
    }
}

/// An active alarm.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveAlarm {
    /// Its kind.
    pub alarm: Alarm,
    /// What is wrong and what to do, in one or two sentences.
    pub reason: String,
}

/// The active alarms of a node. Clones share state.
#[derive(Debug, Clone, Default)]
pub struct Alarms(Arc<Mutex<BTreeMap<Alarm, String>>>);

impl Alarms {
    /// Raises an alarm, or updates the text of an active one. Only its beginning is logged.
    pub fn raise(&self, alarm: Alarm, reason: impl Into<String>) {
        let reason = plain(&reason.into()).into_owned();
        let mut active = self.0.lock();
        match active.entry(alarm) {
            Entry::Vacant(entry) => {
                tracing::warn!(alarm = alarm.name(), "{reason}");
                entry.insert(reason);
            }
            Entry::Occupied(mut entry) => *entry.get_mut() = reason,
        }
    }

    /// Ends an alarm if it is active.
    pub fn clear(&self, alarm: Alarm) {
        if self.0.lock().remove(&alarm).is_some() {
            tracing::warn!(alarm = alarm.name(), "the alarm is over");
        }
    }

    /// Raises an alarm if there is a reason. Otherwise ends it.
    pub fn set(&self, alarm: Alarm, reason: Option<String>) {
        match reason {
            Some(reason) => self.raise(alarm, reason),
            None => self.clear(alarm),
        }
    }

    /// All active alarms, in the order of [`Alarm`].
    pub fn active(&self) -> Vec<ActiveAlarm> {
        let active = self.0.lock();
        active.iter().map(|(alarm, reason)| ActiveAlarm { alarm: *alarm, reason: reason.clone() }).collect()
    }

    /// Whether this alarm is active.
    pub fn is_active(&self, alarm: Alarm) -> bool {
        self.0.lock().contains_key(&alarm)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_is_active_from_when_it_is_raised_until_it_is_cleared() {
        let alarms = Alarms::default();
        let shared = alarms.clone();
        alarms.raise(Alarm::Disk, "a sync has not ended for 3 s");
        shared.raise(Alarm::Clock, "the clock is 301 s ahead");
        alarms.raise(Alarm::Disk, "a sync has not ended for 4 s");
        let reasons: Vec<_> = alarms.active().into_iter().map(|active| active.reason).collect();
        assert_eq!(reasons, ["the clock is 301 s ahead", "a sync has not ended for 4 s"]);
        alarms.set(Alarm::Quota, Some("the number of users is 9 of 10".to_owned()));
        assert!(shared.is_active(Alarm::Quota));
        alarms.set(Alarm::Quota, None);
        assert!(!shared.is_active(Alarm::Quota));
        alarms.clear(Alarm::Clock);
        assert!(!shared.is_active(Alarm::Clock) && shared.is_active(Alarm::Disk));
    }

    #[test]
    fn every_alarm_has_a_name_of_its_own() {
        let mut names = Alarm::ALL.map(Alarm::name).to_vec();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Alarm::ALL.len());
    }
}
