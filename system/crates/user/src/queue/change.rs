//! The changes that can wait for the cluster.

use std::fmt;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_directory::{AnswerRequest, AskForViews, SetGrant, SetGroupGrant};
use veil_types::count_of;

use crate::device::pending::Turn;

/// A change that can wait for the cluster. It is displayed as what the user wants, such as `grant ben 3 views of image …`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueuedChange {
    /// Sets the views that a user has left.
    Grant(SetGrant),
    /// Sets the views that a group has left.
    GroupGrant(SetGroupGrant),
    /// Asks an owner for views.
    Ask(AskForViews),
    /// Answers a request for views.
    Answer(AnswerRequest),
}

impl QueuedChange {
    /// Asks the cluster for it.
    pub(super) async fn ask(
        &self,
        client: &Client,
        turn: Turn,
        deadline: Instant,
    ) -> Result<(), ClientError> {
        let (client, request) = (turn.client(client), turn.request);
        match self.clone() {
            Self::Grant(grant) => client.set_grant(grant).request(request).deadline(deadline).await.map(drop),
            Self::GroupGrant(grant) => {
                client.set_group_grant(grant).request(request).deadline(deadline).await.map(drop)
            }
            Self::Ask(ask) => client.ask_for_views(ask).request(request).deadline(deadline).await,
            Self::Answer(answer) => {
                client.answer_request(answer).request(request).deadline(deadline).await.map(drop)
            }
        }
    }

    /// Whether repeating the change is harmless: a user without views still has none the second time.
    pub(super) fn is_revocation(&self) -> bool {
        matches!(
            self,
            Self::Grant(SetGrant { views: 0, .. }) | Self::GroupGrant(SetGroupGrant { views: 0, .. })
        )
    }
}

impl fmt::Display for QueuedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Grant(SetGrant { image, viewer, views: 0, .. }) => {
                write!(f, "revoke the views that {viewer} has of image {image}")
            }
            Self::Grant(SetGrant { image, viewer, views, .. }) => {
                write!(f, "grant {viewer} {} of image {image}", count_of(*views, "view"))
            }
            Self::GroupGrant(SetGroupGrant { image, group, views: 0, .. }) => {
                write!(f, "revoke the views that group {group} has of image {image}")
            }
            Self::GroupGrant(SetGroupGrant { image, group, views, .. }) => {
                write!(f, "grant group {group} {} of image {image}", count_of(*views, "view"))
            }
            Self::Ask(AskForViews { image, views, .. }) => {
                write!(f, "ask for {} of image {image}", count_of(*views, "view"))
            }
            Self::Answer(AnswerRequest { image, user, views: Some(views), .. }) => {
                write!(f, "answer {user}: {} of image {image}", count_of(*views, "view"))
            }
            Self::Answer(AnswerRequest { image, user, views: None, .. }) => {
                write!(f, "refuse {user} views of image {image}")
            }
        }
    }
}
