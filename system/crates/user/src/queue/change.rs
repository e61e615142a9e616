//! The changes that can wait for the cluster.

use std::fmt;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_directory::{
    AnswerRequest, Ask, AskForViews, Refusal, SetGrant, SetGroupGrant,
    extension::album::{EndGrants, Grantee, SetGrants, Share},
};
use veil_types::{ImageId, UserName, count_of};

use crate::{UserOrGroup, device::pending::Turn};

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
    /// Revokes a user's grant because the image is taken back from everybody. See [`EndGrants`].
    End(SetGrant),
}

impl QueuedChange {
    /// The image of which this grants views, if it does.
    pub fn granted_image(&self) -> Option<ImageId> {
        self.views_set().filter(|(_, _, views)| *views > 0).map(|(image, ..)| image)
    }

    /// The image whose views this sets, for whom, and to how many.
    pub(crate) fn views_set(&self) -> Option<(ImageId, UserOrGroup, u32)> {
        match self {
            Self::Grant(SetGrant { image, viewer: user, views, .. })
            | Self::End(SetGrant { image, viewer: user, views, .. })
            | Self::Answer(AnswerRequest { image, user, views: Some(views), .. }) => {
                Some((*image, UserOrGroup::User(user.clone()), *views))
            }
            Self::GroupGrant(SetGroupGrant { image, group, views, .. }) => {
                Some((*image, UserOrGroup::Group(group.clone()), *views))
            }
            Self::Ask(_) | Self::Answer(_) => None,
        }
    }

    /// Asks the cluster for it.
    pub(super) async fn ask(
        &self,
        client: &Client,
        turn: Turn,
        deadline: Instant,
    ) -> Result<(), ClientError> {
        if let Self::End(SetGrant { owner, image, viewer, .. }) = self.clone() {
            let shares = vec![Share { grantee: Grantee::User(viewer), views: 0, images: vec![image] }];
            // It is idempotent, so it does not need the turn. The previous release bars nobody.
            match client
                .execute(EndGrants(SetGrants { owner, shares, answer: None }))
                .deadline(deadline)
                .await
            {
                Err(error) if error.needs_upgrade() => {}
                done => return done,
            }
        }
        let (client, request) = (turn.client(client), turn.request);
        match self.clone() {
            Self::Grant(grant) | Self::End(grant) => {
                client.set_grant(grant).request(request).deadline(deadline).await.map(drop)
            }
            Self::GroupGrant(grant) => {
                client.set_group_grant(grant).request(request).deadline(deadline).await.map(drop)
            }
            Self::Ask(ask) => client.ask_for_views(ask).request(request).deadline(deadline).await,
            Self::Answer(answer) => {
                client.answer_request(answer).request(request).deadline(deadline).await.map(drop)
            }
        }
    }

    /// Whether the directory shows that the change, which was wanted at `since_ms`, has never been made. A grant stays on
    /// record when it is used up or revoked, and an answer removes its request.
    pub(super) async fn is_undone(
        &self,
        client: &Client,
        since_ms: u64,
        deadline: Instant,
    ) -> Result<bool, ClientError> {
        let details = |user: &UserName, image| client.image(user.clone(), image).deadline(deadline);
        let is_undone = match self {
            Self::Grant(SetGrant { owner, image, viewer, .. })
            | Self::End(SetGrant { owner, image, viewer, .. }) => {
                details(owner, *image).await.map(|image| image.grants.iter().all(|(user, _)| user != viewer))
            }
            Self::GroupGrant(SetGroupGrant { owner, image, group, .. }) => {
                let image = details(owner, *image).await;
                image.map(|image| image.group_grants.iter().all(|(granted, _)| granted != group))
            }
            Self::Answer(AnswerRequest { owner, image, user, .. }) => {
                let before = image.0.checked_sub(1).map(|before| (ImageId(before), user.clone()));
                let requests = client.requests(owner.clone(), before).deadline(deadline).await;
                let is_open =
                    |(of, by, ask): &(_, _, Ask)| (of, by) == (image, user) && ask.asked_ms <= since_ms;
                requests.map(|requests| requests.iter().any(is_open))
            }
            // Only the owner sees requests.
            Self::Ask(ask) => details(&ask.user, ask.image).await.map(|_| false),
        };
        match is_undone {
            Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => Ok(false),
            is_undone => is_undone,
        }
    }

    /// Whether repeating the change is harmless: a user without views still has none the second time.
    pub(crate) fn is_revocation(&self) -> bool {
        matches!(
            self,
            Self::Grant(SetGrant { views: 0, .. })
                | Self::End(_)
                | Self::GroupGrant(SetGroupGrant { views: 0, .. })
        )
    }
}

impl fmt::Display for QueuedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Grant(SetGrant { image, viewer, views: 0, .. })
            | Self::End(SetGrant { image, viewer, .. }) => {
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
