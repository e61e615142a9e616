//! Makes a dump fit today's limits. The first release allowed more notices and more requests, and a directory that was
//! upgraded from it still has them.

use std::collections::{HashMap, HashSet};

use super::backup::Backup;
use crate::{MAX_ASKS_OF_ONE, MAX_NOTICES, MAX_NOTICES_OF_ONE, Notice};

impl Backup {
    /// Drops what exceeds the limits for inboxes and for the requests of one user, which no directory would load. Returns
    /// the number of notices and of requests that were dropped. The latest notices stay, and their reader is told how many
    /// were dropped.
    pub fn fit_limits(&mut self) -> (usize, usize) {
        let (mut counts, mut dropped_asks) = (HashMap::new(), HashSet::new());
        for line in &mut self.images {
            let (image, owner) = (line.image.image, &line.image.owner);
            line.image.requests.retain(|ask| {
                let count = counts.entry((owner.clone(), ask.user.clone())).or_insert(0);
                *count += 1;
                *count <= MAX_ASKS_OF_ONE || !dropped_asks.insert((image, ask.user.clone()))
            });
        }
        let mut dropped_notices = 0;
        for inbox in &mut self.inboxes {
            let (mut kept, mut of_sender) = (Vec::new(), HashMap::new());
            for record in std::mem::take(&mut inbox.notices).into_iter().rev() {
                let notice = &record.posted.notice;
                let count = of_sender.entry(notice.sender().cloned()).or_insert(0);
                let is_void = matches!(notice, Notice::Requested { image, user, .. }
                    if dropped_asks.contains(&(*image, user.clone())));
                let is_surplus = notice.sender().is_some() && *count >= MAX_NOTICES_OF_ONE;
                if is_void || is_surplus || kept.len() as u64 >= MAX_NOTICES {
                    inbox.dropped = inbox.dropped.saturating_add(1);
                    inbox.last_dropped = inbox.last_dropped.max(record.number);
                    dropped_notices += 1;
                } else {
                    *count += 1;
                    kept.push(record);
                }
            }
            inbox.notices = kept.into_iter().rev().collect();
        }
        (dropped_notices, dropped_asks.len())
    }
}
