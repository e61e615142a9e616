//! Determines how large a request may be, and how much memory it needs, from its first bytes.

use veil_consensus::COMMAND_LIMIT;
use veil_crypto::identity::SessionToken;
use veil_directory::{Query, Refusal};
use veil_types::{RequestId, codec::untrusted};
use veil_wire::client::{Request, ServiceError};

use crate::{presence::MAX_MEMORY_OF_USER, sealing::MAX_SENT_ORIGINAL};

/// Maximum size of a request from an unauthenticated client, bytes.
pub(crate) const UNAUTHENTICATED_LIMIT: usize = 64 << 10;
/// Maximum size of a request that contains neither a file nor records, bytes.
const LIMIT: usize = 1 << 20;
/// Maximum size of a request without its file or records, bytes.
const AROUND: usize = 64 << 10;

/// Memory of a decoded request, as a multiple of its length.
const DECODED: usize = 4;
/// Maximum size of a sealed image as a multiple of its original, in addition to [`COVER`].
const SEALED: usize = 4;
/// Minimum size of a sealed image, bytes: the pixels of the standard cover.
const COVER: usize = 3 << 19;
/// Approximate size of a page of a list, bytes.
const PAGE: usize = 512 << 10;
/// Approximate size of a page of a dump, bytes.
const DUMP: usize = 2 << 20;

/// Numbers of enum variants in the encoding.
const EXECUTE: u32 = 2;
const SEAL: u32 = 4;
const RESTORE: u32 = 21;

/// The kinds of requests that may be large.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LargeKind {
    /// Contains an original.
    Seal,
    /// Contains records of a dump.
    Restore,
    /// All other requests.
    Other,
}

/// The information in the first bytes of a request.
pub(crate) struct Beginning {
    /// The session of the request.
    pub(crate) session: Option<SessionToken>,
    /// The kind of the request.
    pub(crate) kind: LargeKind,
}

impl Beginning {
    /// Decodes the first bytes. If they are invalid, the limits for unauthenticated clients apply.
    pub(crate) fn of(bytes: &[u8]) -> Self {
        let mut rest = bytes;
        let Ok((session, request)) = untrusted::decode_first::<(Option<SessionToken>, u32)>(&mut rest) else {
            return Self { session: None, kind: LargeKind::Other };
        };
        let kind = match request {
            SEAL => LargeKind::Seal,
            EXECUTE => match untrusted::decode_first::<(RequestId, u32)>(&mut rest) {
                Ok((_, RESTORE)) => LargeKind::Restore,
                _ => LargeKind::Other,
            },
            _ => LargeKind::Other,
        };
        Self { session, kind }
    }
}

impl LargeKind {
    /// Refuses a request that is too large for its kind.
    pub(crate) fn check(self, length: usize) -> Result<(), ServiceError> {
        let limit = match self {
            Self::Seal => MAX_SENT_ORIGINAL + AROUND,
            Self::Restore => COMMAND_LIMIT as usize + AROUND,
            Self::Other => LIMIT,
        };
        if length <= limit {
            return Ok(());
        }
        let field = "size of the request in bytes".to_owned();
        Err(ServiceError::Declined(Refusal::TooMuch { field, value: length as u64, limit: limit as u64 }))
    }

    /// Memory for a request of this length and its answer, bytes.
    pub(crate) fn memory(self, length: usize) -> usize {
        match self {
            Self::Seal => length + sealed(length),
            Self::Restore | Self::Other => DECODED * length,
        }
    }
}

fn sealed(original: usize) -> usize {
    SEALED * original + COVER
}

/// Memory for the answer to a small request, bytes; 0 if it is small as well.
pub(crate) fn memory_of_answer(request: &Request) -> usize {
    match request {
        Request::Seal { original, .. } => sealed(original.len()),
        Request::Online { .. } | Request::Tasks | Request::Working => PAGE,
        Request::Extension(_) if !request.is_long_poll() => PAGE,
        Request::Locate { .. } => MAX_MEMORY_OF_USER,
        Request::Read { query, .. } => match query {
            Query::Dump(_) => DUMP,
            Query::Hash(_)
            | Query::Block(_)
            | Query::Sessions(_)
            | Query::Details(_)
            | Query::MyGroups(_)
            | Query::Limits(_)
            | Query::Usage(_)
            | Query::Ticket(_)
            | Query::Keepers(_)
            | Query::KeeperGroups(_) => 0,
            _ => PAGE,
        },
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use veil_directory::{Describe, Restore};
    use veil_types::{ImageId, codec};
    use veil_wire::client::{Asked, Change, NewImage};

    use super::*;

    fn kind(request: Request, session: Option<SessionToken>) -> LargeKind {
        let beginning = codec::encode(&Asked { session: session.clone(), request }).unwrap();
        let found = Beginning::of(&beginning[..beginning.len().min(55)]);
        assert_eq!(found.session.is_some(), session.is_some());
        found.kind
    }

    #[test]
    fn what_may_be_large_is_known_by_its_first_bytes() {
        let (request, owner) = (RequestId::new(u64::MAX >> 16, u128::MAX), "anna".parse().unwrap());
        for session in [None, Some(SessionToken::from_bytes([9; 32]))] {
            let execute = |change| Request::Execute { request, change };
            let restore = execute(Change::Restore(Restore { records: Vec::new() }));
            assert_eq!(kind(restore, session.clone()), LargeKind::Restore);
            let text = "x".repeat(1_000);
            let describe = Describe {
                owner: "anna".parse().unwrap(),
                image: ImageId(1),
                title: text.clone(),
                description: text,
            };
            assert_eq!(kind(execute(Change::Describe(describe)), session.clone()), LargeKind::Other);
            assert_eq!(kind(Request::AssignWorker { avoid: vec![1] }, session.clone()), LargeKind::Other);
            let (owner, original) = (Clone::clone(&owner), Bytes::from(vec![0; 1_000]));
            let seal = Request::Seal { request, image: NewImage::of(owner), original, time_left_ms: 0 };
            assert_eq!(kind(seal, session), LargeKind::Seal);
        }
        assert!(Beginning::of(&[7; 3]).session.is_none());
    }

    #[test]
    fn only_files_and_records_may_be_larger_than_a_mebibyte() {
        assert!(LargeKind::Seal.check(16 << 20).is_ok());
        assert!(LargeKind::Restore.check(8 << 20).is_ok());
        let refused = LargeKind::Other.check((1 << 20) + 1).unwrap_err().to_string();
        assert_eq!(refused, "size of the request in bytes is 1048577, the limit is 1048576");
        assert!(LargeKind::Seal.check(17 << 20).is_err());
    }
}
