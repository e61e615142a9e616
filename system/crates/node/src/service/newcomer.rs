//! Checks the addresses of a node before it becomes a member.
//!
//! Clients and nodes use the addresses in the membership. A wrong one would only be noticed when the node
//! leads, and then nobody would be served.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use veil_consensus::ReplicatedLog;
use veil_env::network::Network;
use veil_types::Member;
use veil_wire::{
    client::{AddressOf, Answer, Asked, MemberError, NodeStatus, Reply, Request},
    connection::{CallError, Connection},
    frame::Link,
};

/// How long a node may take to identify itself, and the pause before it is asked again.
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);

/// Checks new members.
pub(crate) struct Newcomers {
    pub(crate) consensus: Arc<dyn ReplicatedLog>,
    /// The network on which clients reach nodes.
    pub(crate) network: Arc<dyn Network>,
}

impl Newcomers {
    /// Checks that this node, and no other, answers at both addresses. A node that does not answer may still
    /// be starting, so it is asked until `timeout`. Existing members are not checked.
    ///
    /// # Errors
    /// If an address is invalid or taken, or another node or nothing answers there.
    pub(crate) async fn check(&self, member: &Member, timeout: Duration) -> Result<(), MemberError> {
        let members = self.consensus.members();
        if members.iter().any(|known| known.id == member.id) {
            // It may be down. The log checks whether it is the same node.
            return Ok(());
        }
        self.check_form(member)?;
        check_distinct(member, &members)?;
        let until = Instant::now() + timeout;
        let (status, disk) = tokio::try_join!(
            self.who_answers_clients(member, until, timeout),
            self.consensus.disk_of_newcomer(member, until, timeout),
        )?;
        if status.disk != disk.to_string() {
            let found = format!(
                "it is not the same node as the node {} that answers at {}",
                member.id, member.cluster
            );
            return Err(other(AddressOf::Clients, member, found));
        }
        Ok(())
    }

    fn check_form(&self, member: &Member) -> Result<(), MemberError> {
        for side in AddressOf::BOTH {
            let value = side.of(member);
            self.network.check(value).map_err(|bad| MemberError::BadAddress {
                side,
                value: bad.given,
                reason: bad.reason.to_string(),
            })?;
        }
        Ok(())
    }

    /// Asks whatever listens at the client address to identify itself.
    async fn who_answers_clients(
        &self,
        member: &Member,
        until: Instant,
        timeout: Duration,
    ) -> Result<NodeStatus, MemberError> {
        loop {
            let silent = match tokio::time::timeout(TIMEOUT, self.ask(&member.client)).await {
                Ok(Ok(Ok(Reply::Status(status)))) if status.node == member.id => return Ok(*status),
                Ok(Ok(Ok(Reply::Status(status)))) => {
                    return Err(other(
                        AddressOf::Clients,
                        member,
                        format!("node {} answers there", status.node),
                    ));
                }
                Ok(Ok(_)) => {
                    return Err(other(AddressOf::Clients, member, "no node answers there".to_owned()));
                }
                Ok(Err(error)) => match error.somebody_else() {
                    Some(found) => return Err(other(AddressOf::Clients, member, found)),
                    None => error.to_string(),
                },
                Err(_) => format!("no answer from {}", member.client),
            };
            if Instant::now() >= until {
                let reason = format!("nothing answers at that client address: {silent}");
                return Err(MemberError::NotCaughtUp { id: member.id, waited: timeout, reason });
            }
            sleep(PAUSE).await;
        }
    }

    async fn ask(&self, address: &str) -> Result<Answer, CallError> {
        let connection = Connection::open(&*self.network, address, Link::Client, TIMEOUT).await?;
        connection.call(&Asked::unauthenticated(Request::Status)).await
    }
}

/// Checks that the two addresses differ, and that no member uses them.
fn check_distinct(member: &Member, members: &[Member]) -> Result<(), MemberError> {
    if member.client == member.cluster {
        return Err(MemberError::BadAddress {
            side: AddressOf::Nodes,
            value: member.cluster.clone(),
            reason: "it is also the address for clients, and a node needs two different addresses".to_owned(),
        });
    }
    for side in AddressOf::BOTH {
        let value = side.of(member);
        for known in members {
            if let Some(of) = AddressOf::BOTH.into_iter().find(|of| of.of(known) == value) {
                return Err(MemberError::AddressTaken { side, value: value.to_owned(), node: known.id, of });
            }
        }
    }
    Ok(())
}

fn other(side: AddressOf, member: &Member, found: String) -> MemberError {
    MemberError::OtherAnswers { side, value: side.of(member).to_owned(), expected: member.id, found }
}
