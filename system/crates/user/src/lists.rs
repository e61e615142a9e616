//! Reads whole lists, which the cluster returns in pages.

use tokio::time::Instant;
use veil_client::ClientError;
use veil_directory::{Ask, Listing, Membership};
use veil_types::{GroupName, ImageId, UserName};
use veil_wire::client::OnlinePeer;

use crate::LoggedIn;

impl LoggedIn {
    /// The images that the user owns.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn own_images(&self) -> Result<Vec<Listing>, ClientError> {
        let deadline = self.deadline();
        let page = async |last: Option<&Listing>| {
            let after = last.map(|line| line.image);
            self.client.owned(self.user.clone(), after).deadline(deadline).await
        };
        all(page).await
    }

    /// The images for which a group has views left. The user has to be a member.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn group_images(&self, group: &GroupName) -> Result<Vec<Listing>, ClientError> {
        let deadline = self.deadline();
        let page = async |last: Option<&Listing>| {
            let after = last.map(|line| line.image);
            self.client.group_images(self.user.clone(), group.clone(), after).deadline(deadline).await
        };
        all(page).await
    }

    /// The requests for views of the user's images that wait for an answer, each with its image and the user who asked.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn view_requests(&self) -> Result<Vec<(ImageId, UserName, Ask)>, ClientError> {
        let deadline = self.deadline();
        let page = async |last: Option<&(ImageId, UserName, Ask)>| {
            let after = last.map(|(image, user, _)| (*image, user.clone()));
            self.client.requests(self.user.clone(), after).deadline(deadline).await
        };
        all(page).await
    }

    /// The names of all groups.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn all_groups(&self) -> Result<Vec<GroupName>, ClientError> {
        let deadline = self.deadline();
        all(async |last: Option<&GroupName>| self.client.groups(last.cloned()).deadline(deadline).await).await
    }

    /// The members of a group. The user has to be one of them.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn group_members(&self, group: &GroupName) -> Result<Vec<(UserName, Membership)>, ClientError> {
        let deadline = self.deadline();
        let page = async |last: Option<&(UserName, Membership)>| {
            let after = last.map(|(user, _)| user.clone());
            self.client.group_members(self.user.clone(), group.clone(), after).deadline(deadline).await
        };
        all(page).await
    }

    /// Who asks to join a group, and since when, milliseconds since the Unix epoch. The user has to be an admin of it.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn join_requests(&self, group: &GroupName) -> Result<Vec<(UserName, u64)>, ClientError> {
        let deadline = self.deadline();
        let page = async |last: Option<&(UserName, u64)>| {
            let after = last.map(|(user, _)| user.clone());
            self.client.join_requests(self.user.clone(), group.clone(), after).deadline(deadline).await
        };
        all(page).await
    }

    /// Who is online, and whether all peers have had time to announce themselves since the leader was elected.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn online(&self) -> Result<(Vec<OnlinePeer>, bool), ClientError> {
        let (deadline, mut all_settled) = (self.deadline(), true);
        let page = async |last: Option<&OnlinePeer>| {
            let after = last.map(|last| (last.user.clone(), last.session));
            let (page, settled) = self.client.online(after).deadline(deadline).await?;
            all_settled &= settled;
            Ok::<_, ClientError>(page)
        };
        let peers = all(page).await?;
        Ok((peers, all_settled))
    }

    /// The deadline of an operation that begins now.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }
}

/// Reads a whole list. `page` gets the last item so far, and returns those after it.
pub(crate) async fn all<T>(
    mut page: impl AsyncFnMut(Option<&T>) -> Result<Vec<T>, ClientError>,
) -> Result<Vec<T>, ClientError> {
    let mut items: Vec<T> = Vec::new();
    loop {
        let next = page(items.last()).await?;
        if next.is_empty() {
            return Ok(items);
        }
        items.extend(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_list_is_read_to_its_end() {
        let read = all(async |last: Option<&u32>| {
            let first = last.map_or(0, |last| last + 1);
            Ok::<Vec<u32>, ClientError>((first..7).take(3).collect())
        });
        assert_eq!(read.await.unwrap(), (0..7).collect::<Vec<_>>());
    }
}
