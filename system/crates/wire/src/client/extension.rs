//! The requests that were added after release 0.1.2, because [`Request`] and [`Reply`] are exhaustive and cannot grow.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use veil_crypto::identity::SessionToken;
use veil_directory::extension::{
    Extended, ExtensionCommand, ExtensionQuery, ExtensionQuestion, ExtensionReply,
};
use veil_types::{
    RequestId,
    codec::{self, CodecError, untrusted},
};

use super::{
    NEWS_TIMEOUT_MS, Reply, Request, Unexpected, inventory::InventoryRequest, rendezvous::RendezvousRequest,
};

/// A further variant of [`Request`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ExtensionRequest {
    /// Like [`Request::Execute`].
    Execute(RequestId, ExtensionCommand),
    /// Like a linearizable [`Request::Read`].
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

impl ExtensionRequest {
    /// Whether the node holds back the answer, which is small, until there is news.
    pub fn is_long_poll(&self) -> bool {
        matches!(self, Self::Rendezvous(request) if matches!(**request, RendezvousRequest::AwaitSignals(_)))
    }
}

/// An [`Asked`](super::Asked) whose request may be an extension.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AnyAsked {
    /// The session token, if the user is logged in.
    pub session: Option<SessionToken>,
    /// What the client asks for.
    pub request: Extended<Request, ExtensionRequest>,
}

impl AnyAsked {
    /// A released request.
    pub fn new(session: Option<SessionToken>, request: Request) -> Self {
        Self { session, request: Extended::Base(request) }
    }

    /// See [`Request::protocol`].
    pub fn protocol(&self) -> u16 {
        let cluster_version = match &self.request {
            Extended::Base(request) => return request.protocol(),
            Extended::Extension(ExtensionRequest::Rendezvous(_)) => return 15,
            Extended::Extension(ExtensionRequest::Inventory(_)) => return 16,
            Extended::Extension(ExtensionRequest::Execute(_, command)) => command.cluster_version(),
            Extended::Extension(ExtensionRequest::Read(query)) => query.cluster_version(),
        };
        match cluster_version {
            ..=3 => 15,
            4 => 16,
            5 => 17,
            _ => 18,
        }
    }

    /// See [`Request::timeout_ms`].
    pub fn timeout_ms(&self) -> u64 {
        match &self.request {
            Extended::Base(request) => request.timeout_ms(),
            Extended::Extension(request) if request.is_long_poll() => NEWS_TIMEOUT_MS,
            Extended::Extension(_) => 0,
        }
    }

    /// Whether the request can change anything.
    pub fn has_effect(&self) -> bool {
        match &self.request {
            Extended::Base(request) => request.has_effect(),
            Extended::Extension(request) => matches!(request, ExtensionRequest::Execute(..)),
        }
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
