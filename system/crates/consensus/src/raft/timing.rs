//! The configuration of openraft.

use std::{sync::Arc, time::Duration};

use openraft::{Config, SnapshotPolicy};
use veil_config::Timing;

use super::error::StartError;

/// Time limit for a vote request, including the write of the vote. openraft also uses this value as the
/// leader's lease; here, [`suspicion`](super::suspicion) and
/// [`tenure`](super::tenure) decide how long a leader is trusted.
pub(super) const LONGEST_ELECTION: Duration = Duration::from_secs(10);

/// The configuration of openraft.
pub(super) fn config(timing: &Timing) -> Result<Arc<Config>, StartError> {
    let millis = |duration: Duration| duration.as_millis() as u64;
    let config = Config {
        cluster_name: "veil".to_owned(),
        heartbeat_interval: millis(timing.heartbeat),
        election_timeout_min: millis(timing.lease.max(LONGEST_ELECTION)).saturating_sub(1),
        election_timeout_max: millis(timing.lease.max(LONGEST_ELECTION)),
        enable_pre_vote: Some(true),
        // See `campaign`.
        enable_elect: false,
        // A member that was restored from a copy has to receive again what it lacks. See `promise`.
        allow_log_reversion: Some(true),
        // A leader that was restarted has to be elected again, so that each tenure has its own term.
        enable_leader_restore: Some(false),
        // See `Consensus::make_snapshots`.
        snapshot_policy: SnapshotPolicy::Never,
        // See `housekeeping`.
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: 512,
        backoff: "20ms 40ms 80ms ...160ms".to_owned(),
        ..Config::default()
    };
    let config = config.validate().map_err(|error| StartError::Config(error.to_string()))?;
    Ok(Arc::new(config))
}
