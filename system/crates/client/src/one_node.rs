//! Requests that one particular node answers about itself, even if it is out of date. For operators and audits.

use std::time::Duration;

use veil_directory::{DumpCursor, Query, Record, UserRequest, question};
use veil_election::Epoch;
use veil_types::UserName;
use veil_wire::client::{
    Consistency, ElectionCost, ImageSummary, Leadership, NodeStatus, NodeTiming, NodeVersions, Request,
    StageTimes, Stale,
};

use crate::{AskError, Client, call::FromReply, follow::WATCH_TIMEOUT};

/// One particular node. Requests to it are sent once, and never to another node.
///
/// ```
/// # use std::time::Duration;
/// # use veil::client::{AskError, Client};
/// # async fn example(client: Client) -> Result<(), AskError> {
/// for address in client.nodes() {
///     let (applied, hash) = client.node(address).hash(Duration::from_secs(1)).await?;
///     println!("{address} had applied the log up to index {applied}: {hash:02x?}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Copy)]
pub struct OneNode<'a> {
    client: &'a Client,
    address: &'a str,
}

impl Client {
    /// Selects the node at an address, which need not be one of [those that the client was given](Self::nodes).
    ///
    /// ```
    /// # use veil::client::{AskError, Client};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let status = client.node("localhost:7101").status(std::time::Duration::from_secs(1)).await?;
    /// println!("{status:?}");
    /// # Ok(())
    /// # }
    /// ```
    pub fn node<'a>(&'a self, address: &'a str) -> OneNode<'a> {
        OneNode { client: self, address }
    }
}

/// All requests fail if the node does not answer within `timeout`.
impl OneNode<'_> {
    /// The status of the node.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let status = client.node("n2:7101").status(Duration::from_secs(1)).await?;
    /// println!("{} alarms", status.alarms.len());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn status(self, timeout: Duration) -> Result<NodeStatus, AskError> {
        self.ask(Request::Status, timeout).await
    }

    /// The version of the cluster, and those that the node supports.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let versions = client.node("n2:7101").versions(Duration::from_secs(1)).await?;
    /// println!("the cluster has version {}", versions.cluster);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn versions(self, timeout: Duration) -> Result<NodeVersions, AskError> {
        self.ask(Request::Versions, timeout).await
    }

    /// The round trips that the node has measured, and its timeouts.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::client::{AskError, Client};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// for (node, us) in client.node("n2:7101").timing(Duration::from_secs(1)).await?.round_trips_us {
    ///     println!("node {node} is {us} µs away");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn timing(self, timeout: Duration) -> Result<NodeTiming, AskError> {
        self.ask(Request::Timing, timeout).await
    }

    /// Who coordinates, which means who assigns sealing tasks, as far as the node knows.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// if let Some(epoch) = client.node("n2:7101").coordinator(Duration::from_secs(1)).await? {
    ///     println!("node {} coordinates", epoch.node);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn coordinator(self, timeout: Duration) -> Result<Option<Epoch>, AskError> {
        self.ask(Request::Coordinator, timeout).await
    }

    /// What elections of coordinators have cost this node since it was started.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let cost = client.node("n2:7101").election_cost(Duration::from_secs(1)).await?;
    /// println!("{} messages for {} elections", cost.messages, cost.won);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn election_cost(self, timeout: Duration) -> Result<ElectionCost, AskError> {
        self.ask(Request::ElectionCost, timeout).await
    }

    /// How long writes have spent in each stage while this node led.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// for times in client.node("n2:7101").write_stages(Duration::from_secs(1)).await? {
    ///     println!("{times:?}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn write_stages(self, timeout: Duration) -> Result<Vec<StageTimes>, AskError> {
        self.ask(Request::WriteStages, timeout).await
    }

    /// Lists all users in the node's directory, sorted by name.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let users = client.node("n2:7101").users(Duration::from_secs(1)).await?;
    /// println!("{} users", users.len());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn users(self, timeout: Duration) -> Result<Vec<UserName>, AskError> {
        let mut users = Vec::new();
        loop {
            let after = users.last().cloned();
            match self.holds(question::Users { after }, timeout).await? {
                page if page.is_empty() => return Ok(users),
                page => users.extend(page),
            }
        }
    }

    /// Lists all images in the node's directory with their grants, sorted by id.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let images = client.node("n2:7101").images(Duration::from_secs(1)).await?;
    /// println!("{} images", images.len());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn images(self, timeout: Duration) -> Result<Vec<ImageSummary>, AskError> {
        let mut images: Vec<ImageSummary> = Vec::new();
        loop {
            let after = images.last().map(|summary| summary.image);
            match self.holds(question::Images { after }, timeout).await? {
                page if page.is_empty() => return Ok(images),
                page => images.extend(page),
            }
        }
    }

    /// The log index up to which the node has applied the log, and the hash of its directory at that index.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let (index, hash) = client.node("n2:7101").hash(Duration::from_secs(1)).await?;
    /// println!("{hash:02x?} at index {index}");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn hash(self, timeout: Duration) -> Result<(u64, [u8; 32]), AskError> {
        self.holds(question::Hash, timeout).await
    }

    /// A page of records of the node's directory, with the log index to which they belong. The page is empty if there
    /// are no more records of this kind.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}, directory::DumpCursor};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let (index, records) = client.node("n2:7101").dump(DumpCursor::Settings, Duration::from_secs(1)).await?;
    /// println!("{records:?} at index {index}");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn dump(self, from: DumpCursor, timeout: Duration) -> Result<(u64, Vec<Record>), AskError> {
        self.holds(question::Dump { from }, timeout).await
    }

    /// Waits until the node's view of the leadership differs from `seen`, for at most one second.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use veil::{client::{AskError, Client}};
    /// # async fn example(client: Client) -> Result<(), AskError> {
    /// let mut known = Default::default();
    /// loop {
    ///     known = client.node("n2:7101").watch_leadership(known).await?;
    ///     println!("{known:?}");
    /// }
    /// # }
    /// ```
    pub async fn watch_leadership(self, seen: Leadership) -> Result<Leadership, AskError> {
        self.ask(Request::WatchLeadership { seen }, WATCH_TIMEOUT).await
    }

    async fn holds<Q>(self, question: Q, timeout: Duration) -> Result<Q::Reply, AskError>
    where
        Q: UserRequest<Reply: FromReply> + Into<Query>,
    {
        let ask = Request::Read { query: question.into(), consistency: Consistency::Stale };
        let Stale { reply, .. } = self.ask::<Stale>(ask, timeout).await?;
        Ok(Q::Reply::try_from(reply)?)
    }

    async fn ask<T: FromReply>(self, request: Request, timeout: Duration) -> Result<T, AskError> {
        let answer = self.client.inner.ask_once(self.address, &self.client.asked(request), timeout).await?;
        Ok(T::try_from(answer?)?)
    }
}
