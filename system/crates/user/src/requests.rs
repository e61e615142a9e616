//! Looks up requests for views, and refuses all requests for views or to join a group at once.

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use veil_client::ClientError;
use veil_directory::{AnswerJoin, AnswerRequest, Refusal};
use veil_types::{GroupName, ImageId, UserName};

use crate::{LoggedIn, Settled, UserError};

/// How many requests are refused at a time.
const AT_A_TIME: usize = 16;
/// Time limit for asking who owns an image. A request for views can do without the answer.
const OWNER_TIMEOUT: Duration = Duration::from_secs(1);

impl LoggedIn {
    /// Fails if the cluster says that an image belongs to somebody other than `owner`. It only tells the owner, and
    /// users who were ever granted views of the image. For everybody else, and if it does not answer soon, this
    /// succeeds.
    ///
    /// # Errors
    /// If the image belongs to somebody else.
    pub async fn ensure_belongs(&self, image: ImageId, owner: &UserName) -> Result<(), ClientError> {
        let details = self.client.image(self.user.clone(), image);
        match details.deadline(self.short_deadline(OWNER_TIMEOUT).await).await {
            Ok(details) if details.owner != *owner => {
                Err(Refusal::NotOwner { image, user: owner.clone() }.into())
            }
            _ => Ok(()),
        }
    }

    /// How many views of the user's image somebody has asked for.
    ///
    /// # Errors
    /// [`Refusal::NoRequest`] if they have not asked, or if the cluster refuses or does not answer.
    pub async fn views_asked_for(&self, image: ImageId, by: &UserName) -> Result<u32, ClientError> {
        let requests = self.view_requests().await?;
        let asked = requests.into_iter().find(|(of, user, _)| (*of, user) == (image, by));
        asked
            .map(|(_, _, ask)| ask.views)
            .ok_or_else(|| Refusal::NoRequest { image, user: by.clone() }.into())
    }

    /// How many views somebody has left once their request is approved: as many as they have asked for, but no fewer than
    /// they have.
    ///
    /// # Errors
    /// Those of [`Self::views_asked_for`].
    pub async fn views_after_approval(&self, image: ImageId, by: &UserName) -> Result<u32, ClientError> {
        let asked = self.views_asked_for(image, by).await?;
        let details = self.client.image(self.user.clone(), image).timeout(self.timeout).await?;
        let grant = details.grants.iter().find(|(viewer, _)| viewer == by);
        Ok(grant.map_or(asked, |(_, grant)| grant.left.max(asked)))
    }

    /// Refuses all requests for views of the user's images, or only those of `from`. Returns how many this has refused.
    /// `on_settled` is called with the results of changes that waited for the cluster.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer, or a file cannot be written.
    pub async fn refuse_view_requests(
        &self,
        from: Option<&UserName>,
        on_settled: impl FnMut(Settled),
    ) -> Result<usize, UserError> {
        // Earlier answers of the user are delivered first.
        self.queue().deliver(self.timeout, on_settled).await?;
        let mut waiting = self.view_requests().await?;
        waiting.retain(|(_, user, _)| from.is_none_or(|from| from == user));
        let (client, owner, deadline) = (&self.client, &self.user, self.deadline());
        self.home.note_refused(owner, waiting.iter().map(|(image, user, _)| (*image, user.clone())))?;
        let refused = stream::iter(&waiting).map(|(image, user, _)| async move {
            let answer =
                AnswerRequest { owner: owner.clone(), image: *image, user: user.clone(), views: None };
            was_refused(client.answer_request(answer).deadline(deadline).await.map(drop))
        });
        let refused: Vec<bool> = refused.buffer_unordered(AT_A_TIME).try_collect().await?;
        Ok(refused.into_iter().filter(|refused| *refused).count())
    }

    /// Refuses all requests to join a group. Returns how many this has refused. The user has to be an admin of it.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn refuse_join_requests(&self, group: &GroupName) -> Result<usize, ClientError> {
        let waiting = self.join_requests(group).await?;
        let (client, admin, deadline) = (&self.client, &self.user, self.deadline());
        let refused = stream::iter(&waiting).map(|(user, _)| async move {
            let (admin, group, user) = (admin.clone(), group.clone(), user.clone());
            was_refused(
                client.answer_join(AnswerJoin { admin, group, user, accept: false }).deadline(deadline).await,
            )
        });
        let refused: Vec<bool> = refused.buffer_unordered(AT_A_TIME).try_collect().await?;
        Ok(refused.into_iter().filter(|refused| *refused).count())
    }
}

/// Whether this call refused the request. Otherwise, it was answered, taken back or dropped in the meantime.
fn was_refused(answered: Result<(), ClientError>) -> Result<bool, ClientError> {
    match answered {
        Ok(()) => Ok(true),
        Err(ClientError::Refused(
            Refusal::NoRequest { .. } | Refusal::NoJoinRequest { .. } | Refusal::UnknownImage { .. },
        )) => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_is_gone_was_not_refused_by_this_call() {
        let (image, user) = (ImageId(9), "ben".parse().unwrap());
        assert_eq!(was_refused(Ok(())), Ok(true));
        assert_eq!(was_refused(Err(Refusal::NoRequest { image, user }.into())), Ok(false));
        assert_eq!(was_refused(Err(Refusal::NoSession.into())), Err(Refusal::NoSession.into()));
    }
}
