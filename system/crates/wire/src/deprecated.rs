//! Members that earlier releases had. The facade has the other released names.

use crate::{
    client::{Asked, MemberError, Request},
    connections::Connections,
    frame::Link,
    limits::Limits,
};

#[doc(hidden)]
impl Asked {
    #[deprecated = "use `unauthenticated`"]
    pub fn stranger(request: Request) -> Self {
        Self::unauthenticated(request)
    }
}

#[doc(hidden)]
impl Connections {
    #[deprecated = "use `within`"]
    pub fn up_to(limit: usize) -> Self {
        Self::within(Limits { connections: limit, connections_per_address: limit, ..Limits::default() })
    }

    #[deprecated = "this is `Limits::connections`"]
    pub fn limit(&self) -> usize {
        self.limits.connections
    }
}

#[doc(hidden)]
impl Link {
    #[deprecated = "use `request_limit` or `answer_limit`"]
    pub fn frame_limit(self) -> usize {
        self.request_limit().max(self.answer_limit())
    }
}

#[doc(hidden)]
impl MemberError {
    #[deprecated = "use `InProgress`"]
    #[expect(non_upper_case_globals, reason = "it stands for a variant")]
    pub const UnderWay: Self = Self::InProgress;
}

#[doc(hidden)]
impl Request {
    #[deprecated = "use `timeout_ms`"]
    pub fn patience_ms(&self) -> u64 {
        self.timeout_ms()
    }
}
