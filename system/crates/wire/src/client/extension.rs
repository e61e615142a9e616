//! The requests in [`Request::Extension`](super::Request::Extension).

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use veil_directory::extension::{ExtensionCommand, ExtensionQuery, ExtensionQuestion, ExtensionReply};
use veil_types::{
    RequestId,
    codec::{self, CodecError, untrusted},
};

use super::{Reply, Unexpected, inventory::InventoryRequest, rendezvous::RendezvousRequest};

/// The requests that share one variant of the encoding.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ExtensionRequest {
    /// Changes the directory.
    Execute(RequestId, ExtensionCommand),
    /// A linearizable read. The reply is [packed](pack).
    Read(ExtensionQuery),
    /// Between peers. The reply is [packed](pack).
    Rendezvous(Box<RendezvousRequest>),
    /// About second copies. The reply is [packed](pack).
    Inventory(Box<InventoryRequest>),
}

impl From<RendezvousRequest> for ExtensionRequest {
    fn from(request: RendezvousRequest) -> Self {
        Self::Rendezvous(Box::new(request))
    }
}

impl From<InventoryRequest> for ExtensionRequest {
    fn from(request: InventoryRequest) -> Self {
        Self::Inventory(Box::new(request))
    }
}

/// Puts the reply to a question into [`Reply::Block`], whose bytes the protocol does not interpret.
pub fn pack(reply: &impl Serialize) -> Result<Reply, CodecError> {
    Ok(Reply::Block { block: codec::encode(reply)?.into() })
}

/// Reads the reply to a question that was [packed](pack).
pub fn unpack<Q: ExtensionQuestion>(reply: &Reply) -> Result<Q::Reply, Unexpected> {
    Q::reply(unpack_value::<ExtensionReply>(reply)?).ok_or_else(|| reply.into())
}

/// Reads any value that was [packed](pack).
pub fn unpack_value<T: DeserializeOwned>(reply: &Reply) -> Result<T, Unexpected> {
    let Reply::Block { block } = reply else { return Err(reply.into()) };
    untrusted::decode(block).map_err(|_| reply.into())
}
