//! The status of this node.

use veil_wire::client::NodeStatus;

use super::ClientService;

impl ClientService {
    pub(crate) fn status(&self) -> NodeStatus {
        let progress = self.consensus.progress();
        let (users, images) = self.consensus.directory().counts();
        NodeStatus {
            node: self.id,
            disk: self.disk.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            leadership: self.consensus.leadership().borrow().clone(),
            members: self.consensus.members(),
            applied: progress.applied,
            first_log: progress.first_log,
            last_log: progress.last_log,
            snapshot: progress.snapshot,
            health: self.health.own(),
            users: users as u64,
            images: images as u64,
            wrapping_keys: self.keys.get().ring().numbers().collect(),
            alarms: self.alarms.active(),
            clock_off_ms: self.consensus.clock().off_ms(),
        }
    }
}
