//! How the values of openraft are stored and sent: as types of Veil's own, so that a new openraft changes no format.
//!
//! A field with such a value says `#[serde(with = "encoding")]`, and [`encode`] and [`decode`] take whole values. The
//! order of the fields and variants here is the format.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{raft, vote::leader_id_std::CommittedLeaderId};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};
use veil_types::{
    NodeId,
    codec::{self, CodecError},
};

use super::types::{self, MemberRecord, Proposal, TypeConfig};

/// A value that is encoded as another one.
pub(crate) trait Encoded: Sized {
    type Form: Serialize + DeserializeOwned;

    fn to_form(&self) -> Self::Form;

    /// Fails with the reason if no value has this form.
    fn from_form(form: Self::Form) -> Result<Self, String>;
}

pub(crate) fn serialize<T: Encoded, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    value.to_form().serialize(to)
}

pub(crate) fn deserialize<'de, T: Encoded, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    T::from_form(T::Form::deserialize(from)?).map_err(serde::de::Error::custom)
}

pub(crate) fn encode<T: Encoded>(value: &T) -> Result<Vec<u8>, CodecError> {
    codec::encode(&value.to_form())
}

pub(crate) fn decode<T: Encoded>(bytes: &[u8]) -> Result<T, CodecError> {
    #[derive(Deserialize)]
    struct Whole<T: Encoded>(#[serde(deserialize_with = "deserialize")] T);
    codec::decode(bytes).map(|Whole(value)| value)
}

impl Encoded for u64 {
    type Form = Self;

    fn to_form(&self) -> Self {
        *self
    }

    fn from_form(form: Self) -> Result<Self, String> {
        Ok(form)
    }
}

impl<T: Encoded> Encoded for Option<T> {
    type Form = Option<T::Form>;

    fn to_form(&self) -> Self::Form {
        self.as_ref().map(T::to_form)
    }

    fn from_form(form: Self::Form) -> Result<Self, String> {
        form.map(T::from_form).transpose()
    }
}

impl<A: Encoded, B: Encoded> Encoded for (A, B) {
    type Form = (A::Form, B::Form);

    fn to_form(&self) -> Self::Form {
        (self.0.to_form(), self.1.to_form())
    }

    fn from_form((a, b): Self::Form) -> Result<Self, String> {
        Ok((A::from_form(a)?, B::from_form(b)?))
    }
}

/// Implements [`Encoded`]: the value, its form, and the conversions. In the second one, `?` may refuse.
macro_rules! encoded {
    ($value:ty as $form:ty, |$from:pat_param| $to_form:expr, |$back:pat_param| $from_form:expr) => {
        impl Encoded for $value {
            type Form = $form;

            fn to_form(&self) -> $form {
                let $from = self;
                $to_form
            }

            fn from_form($back: $form) -> Result<Self, String> {
                Ok($from_form)
            }
        }
    };
}

/// The value that has this form.
pub(crate) fn read<T: Encoded>(form: T::Form) -> Result<T, String> {
    T::from_form(form)
}

#[derive(Serialize, Deserialize)]
pub(crate) struct LogId {
    term: u64,
    index: u64,
}

encoded!(
    types::LogId as LogId,
    |id| LogId { term: id.leader_id.term, index: id.index },
    |LogId { term, index }| Self::new(CommittedLeaderId::new(term), index)
);

#[derive(Serialize, Deserialize)]
pub(crate) struct Vote {
    term: u64,
    /// Always present.
    node: Option<NodeId>,
    committed: bool,
}

encoded!(
    types::Vote as Vote,
    |vote| Vote {
        term: vote.leader_id.term,
        node: Some(vote.leader_id.voted_for),
        committed: vote.committed
    },
    |Vote { term, node, committed }| Self { committed, ..Self::new(term, node.ok_or("a vote for nobody")?) }
);

#[derive(Serialize, Deserialize)]
pub(crate) struct Membership {
    /// One set, or none before a cluster is founded.
    voters: Vec<BTreeSet<NodeId>>,
    members: BTreeMap<NodeId, MemberRecord>,
}

encoded!(
    types::Membership as Membership,
    |membership| Membership {
        voters: membership.get_joint_config().clone(),
        members: membership.nodes().map(|(id, record)| (*id, record.clone())).collect(),
    },
    |Membership { voters, members }| Self::new(voters, members).map_err(|error| error.to_string())?
);

encoded!(
    types::StoredMembership as (Option<LogId>, Membership),
    |stored| (stored.log_id().to_form(), stored.membership().to_form()),
    |(at, membership)| Self::new(read(at)?, read(membership)?)
);

#[derive(Serialize, Deserialize)]
pub(crate) enum EntryPayload {
    Blank,
    Normal(Proposal),
    Membership(Membership),
}

encoded!(
    types::Entry as (LogId, EntryPayload),
    |entry| {
        let payload = match &entry.payload {
            openraft::EntryPayload::Blank => EntryPayload::Blank,
            openraft::EntryPayload::Normal(proposal) => EntryPayload::Normal(proposal.clone()),
            openraft::EntryPayload::Membership(members) => EntryPayload::Membership(members.to_form()),
        };
        (entry.log_id.to_form(), payload)
    },
    |(log_id, payload)| {
        let payload = match payload {
            EntryPayload::Blank => openraft::EntryPayload::Blank,
            EntryPayload::Normal(proposal) => openraft::EntryPayload::Normal(proposal),
            EntryPayload::Membership(members) => openraft::EntryPayload::Membership(read(members)?),
        };
        Self { log_id: read(log_id)?, payload }
    }
);

#[derive(Serialize, Deserialize)]
pub(crate) struct AppendEntriesRequest {
    vote: Vote,
    previous: Option<LogId>,
    entries: Vec<(LogId, EntryPayload)>,
    committed: Option<LogId>,
}

encoded!(
    raft::AppendEntriesRequest<TypeConfig> as AppendEntriesRequest,
    |append| AppendEntriesRequest {
        vote: append.vote.to_form(),
        previous: append.prev_log_id.to_form(),
        entries: append.entries.iter().map(Encoded::to_form).collect(),
        committed: append.leader_commit.to_form(),
    },
    |append| Self {
        vote: read(append.vote)?,
        prev_log_id: read(append.previous)?,
        entries: append.entries.into_iter().map(read).collect::<Result<_, _>>()?,
        leader_commit: read(append.committed)?,
    }
);

#[derive(Serialize, Deserialize)]
pub(crate) enum AppendEntriesResponse {
    Success,
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(Vote),
}

encoded!(
    types::AppendAnswer as AppendEntriesResponse,
    |answer| match answer {
        Self::Success => AppendEntriesResponse::Success,
        Self::PartialSuccess(until) => AppendEntriesResponse::PartialSuccess(until.to_form()),
        Self::Conflict => AppendEntriesResponse::Conflict,
        Self::HigherVote(vote) => AppendEntriesResponse::HigherVote(vote.to_form()),
    },
    |answer| match answer {
        AppendEntriesResponse::Success => Self::Success,
        AppendEntriesResponse::PartialSuccess(until) => Self::PartialSuccess(read(until)?),
        AppendEntriesResponse::Conflict => Self::Conflict,
        AppendEntriesResponse::HigherVote(vote) => Self::HigherVote(read(vote)?),
    }
);

encoded!(
    raft::VoteRequest<TypeConfig> as (Vote, Option<LogId>, bool),
    |asked| (asked.vote.to_form(), asked.last_log_id.to_form(), asked.leadership_transfer_from.is_some()),
    |(vote, last, is_transfer)| {
        // The message does not name the leader that asked for the election. `answering` puts that in.
        let vote = read(vote)?;
        Self { vote, last_log_id: read(last)?, leadership_transfer_from: is_transfer.then_some(vote) }
    }
);

encoded!(
    raft::VoteResponse<TypeConfig> as (Vote, bool, Option<LogId>),
    |answer| (answer.vote.to_form(), answer.vote_granted, answer.last_log_id.to_form()),
    |(vote, vote_granted, last)| Self { vote: read(vote)?, vote_granted, last_log_id: read(last)? }
);

encoded!(
    raft::TransferLeaderRequest<TypeConfig> as (Vote, NodeId, Option<LogId>),
    |asked| (asked.from_leader().to_form(), *asked.to_node_id(), asked.last_log_id().map(Encoded::to_form)),
    |(from, to, last)| Self::new(read(from)?, to, read(last)?)
);

/// Each has what was expected, and then what was found.
#[derive(Serialize, Deserialize)]
pub(crate) enum TransferLeaderError {
    VoteChanged(Vote, Vote),
    LogNotFlushed(Option<LogId>, Option<LogId>),
}

encoded!(
    raft::TransferLeaderResponse<TypeConfig> as Result<(), TransferLeaderError>,
    |answer| match answer {
        Ok(()) => Ok(()),
        Err(raft::TransferLeaderError::VoteChanged { expected, actual }) => {
            Err(TransferLeaderError::VoteChanged(expected.to_form(), actual.to_form()))
        }
        Err(raft::TransferLeaderError::LogNotFlushed { expected, actual }) => {
            Err(TransferLeaderError::LogNotFlushed(expected.to_form(), actual.to_form()))
        }
    },
    |answer| match answer {
        Ok(()) => Ok(()),
        Err(TransferLeaderError::VoteChanged(expected, actual)) => {
            Err(raft::TransferLeaderError::VoteChanged { expected: read(expected)?, actual: read(actual)? })
        }
        Err(TransferLeaderError::LogNotFlushed(expected, actual)) => {
            Err(raft::TransferLeaderError::LogNotFlushed { expected: read(expected)?, actual: read(actual)? })
        }
    }
);

encoded!(raft::SnapshotResponse<TypeConfig> as Vote, |answer| answer.vote.to_form(), |vote| Self { vote: read(vote)? });
