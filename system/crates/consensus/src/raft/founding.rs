//! Founds a cluster.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use veil_types::{Member, NodeId};

use super::{Consensus, identity::GREET_PAUSE, message::NodeIdentity, types::MemberRecord};

/// A founder that has waited this long for another one logs it.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(5);

impl Consensus {
    /// Founds the cluster of these members if all their disks are empty.
    pub(super) async fn found(&self, members: BTreeMap<NodeId, Member>) -> Result<(), String> {
        let own = self.identity().await?;
        if !own.empty {
            return Ok(());
        }
        let records = join_all(members.into_iter().map(async |(id, member)| {
            let identity = match id == own.node {
                true => own,
                false => self.greet_founder(&member).await,
            };
            if identity.node != id {
                return Err(format!(
                    "the node at {} is node {}, not node {id}",
                    member.cluster, identity.node
                ));
            }
            if !identity.empty {
                return Err(format!("node {id} at {} already belongs to a cluster", member.cluster));
            }
            Ok((id, MemberRecord { member, disk: identity.disk }))
        }));
        let records: BTreeMap<_, _> = records.await.into_iter().collect::<Result<_, _>>()?;
        self.raft.initialize(records).await.map_err(|e| e.to_string())
    }

    /// Asks a founding member to identify itself until it answers.
    async fn greet_founder(&self, member: &Member) -> NodeIdentity {
        let began = Instant::now();
        let mut said = false;
        loop {
            match self.greet(member).await {
                Ok(identity) => return identity,
                Err(reason) if !said && began.elapsed() > FOUNDING_TIMEOUT => {
                    said = true;
                    veil_env::warn!("waiting for node {} before the cluster is founded: {reason}", member.id);
                }
                Err(_) => {}
            }
            sleep(GREET_PAUSE).await;
        }
    }
}
