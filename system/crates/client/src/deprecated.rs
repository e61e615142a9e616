//! Members that earlier releases had. The facade has the other released names.

use std::time::Duration;

use tokio::time::Instant;
use veil_crypto::identity::KeyNumber;
use veil_directory::{DumpCursor, Record, Restore};
use veil_types::{Member, NodeId, RequestId, UserName};
use veil_wire::client::{ImageSummary, Leadership, MemberRole, NodeStatus, StageTimes};

use crate::{AskError, Client, ClientError};

#[doc(hidden)]
impl Client {
    #[deprecated = "use `operator().members()`"]
    pub async fn members(&self, deadline: Instant) -> Result<Vec<MemberRole>, ClientError> {
        self.operator().members().deadline(deadline).await
    }

    #[deprecated = "use `operator().add_member(member)`"]
    pub async fn add_member(&self, member: Member, deadline: Instant) -> Result<(), ClientError> {
        self.operator().add_member(member).deadline(deadline).await
    }

    #[deprecated = "use `operator().remove_member(id)`"]
    pub async fn remove_member(&self, id: NodeId, deadline: Instant) -> Result<(), ClientError> {
        self.operator().remove_member(id).deadline(deadline).await
    }

    #[deprecated = "use `operator().transfer_leadership(to)`"]
    pub async fn transfer_leadership(
        &self,
        to: Option<NodeId>,
        deadline: Instant,
    ) -> Result<Member, ClientError> {
        self.operator().transfer_leadership(to).deadline(deadline).await
    }

    #[deprecated = "use `operator().rewrap()`"]
    pub async fn rewrap(&self, deadline: Instant) -> Result<(KeyNumber, u64), ClientError> {
        self.operator().rewrap().deadline(deadline).await
    }

    #[deprecated = "use `operator().dump(from)`"]
    pub async fn dump(&self, from: DumpCursor, deadline: Instant) -> Result<(u64, Vec<Record>), ClientError> {
        self.operator().dump(from).deadline(deadline).await
    }

    #[deprecated = "use `operator().restore(restore)`"]
    pub async fn restore(
        &self,
        request: RequestId,
        restore: Restore,
        deadline: Instant,
    ) -> Result<u64, ClientError> {
        self.operator().restore(restore).request(request).deadline(deadline).await
    }

    #[deprecated = "use `node(address).status(timeout)`"]
    pub async fn status(&self, address: &str, timeout: Duration) -> Result<NodeStatus, AskError> {
        self.node(address).status(timeout).await
    }

    #[deprecated = "use `node(address).write_stages(timeout)`"]
    pub async fn write_stages(&self, address: &str, timeout: Duration) -> Result<Vec<StageTimes>, AskError> {
        self.node(address).write_stages(timeout).await
    }

    #[deprecated = "use `node(address).users(timeout)`"]
    pub async fn users_of(&self, address: &str, timeout: Duration) -> Result<Vec<UserName>, AskError> {
        self.node(address).users(timeout).await
    }

    #[deprecated = "use `node(address).images(timeout)`"]
    pub async fn images_of(&self, address: &str, timeout: Duration) -> Result<Vec<ImageSummary>, AskError> {
        self.node(address).images(timeout).await
    }

    #[deprecated = "use `node(address).hash(timeout)`"]
    pub async fn hash_of(&self, address: &str, timeout: Duration) -> Result<(u64, [u8; 32]), AskError> {
        self.node(address).hash(timeout).await
    }

    #[deprecated = "use `node(address).watch_leadership(seen)`"]
    pub async fn watch_leadership(&self, address: &str, seen: Leadership) -> Result<Leadership, AskError> {
        self.node(address).watch_leadership(seen).await
    }
}
