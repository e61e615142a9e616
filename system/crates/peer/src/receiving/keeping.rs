//! Keeps the sealed images of other users, so that viewers get them while the owners are away.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};

use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};
use veil_client::{Client, ClientError};
use veil_env::os_error::with_causes;
use veil_types::{GroupName, ImageId, UserName};

use super::arrivals::Arrivals;
use crate::{event::Subject, live_library::LiveLibrary};

/// How often the cluster is asked for new images.
const LOOK: Duration = Duration::from_secs(2);
/// How often it is asked for all of them. An image whose sealing took long comes later than others with higher ids.
const LOOK_AT_ALL: Duration = Duration::from_secs(60);
/// While this many images are awaited, the cluster is not asked for more.
const WAITING: usize = 10_000;

/// Keeps the images of some users.
pub struct Keeping {
    pub client: Client,
    pub user: UserName,
    /// The owners of these images. They have to name this user as a keeper.
    pub owners: BTreeSet<UserName>,
    /// Members of these groups are owners, too.
    pub groups: BTreeSet<GroupName>,
    pub live_library: LiveLibrary,
    pub arrivals: Arc<Arrivals>,
}

impl Keeping {
    /// Fetches all images that the owners seal.
    pub async fn run(self) -> Infallible {
        // Dropped together with this future.
        let mut tasks = JoinSet::new();
        let (mut last, mut looked) = (BTreeMap::new(), Instant::now());
        loop {
            if looked.elapsed() >= LOOK_AT_ALL {
                (last, looked) = (BTreeMap::new(), Instant::now());
            }
            while tasks.try_join_next().is_some() {}
            for owner in self.all_owners().await {
                let last = last.entry(owner.clone()).or_default();
                if let Err(error) = self.look(&owner, last, &mut tasks).await {
                    veil_env::debug!("new images of {owner} are not known: {}", with_causes(&error));
                }
            }
            // Without owners, there is nothing to do.
            match self.owners.is_empty() && self.groups.is_empty() {
                true => std::future::pending().await,
                false => sleep(LOOK).await,
            }
        }
    }

    /// The owners at this moment: members of groups come and go.
    async fn all_owners(&self) -> BTreeSet<UserName> {
        let ((client, _), mut owners) = (self.client.reading_stale(), self.owners.clone());
        for group in &self.groups {
            match client.kept_members(self.user.clone(), group.clone()).await {
                Ok(members) => {
                    // They share the group with the user.
                    members.iter().for_each(|member| self.arrivals.note(member, true));
                    owners.extend(members);
                }
                Err(error) => {
                    veil_env::debug!(
                        "cannot list the members of {group} whose images this peer keeps: {}",
                        with_causes(&error)
                    );
                }
            }
        }
        owners
    }

    /// Begins to fetch the images after the last one that was looked at.
    async fn look(
        &self,
        owner: &UserName,
        last: &mut Option<ImageId>,
        tasks: &mut JoinSet<()>,
    ) -> Result<(), ClientError> {
        // Any node can answer this, which saves work for the leader.
        let (client, _) = self.client.reading_stale();
        while tasks.len() < WAITING {
            let page = client.kept(self.user.clone(), owner.clone(), *last).await?;
            let Some(end) = page.last() else { return Ok(()) };
            *last = Some(end.image);
            // An image that the user has deleted is not kept any more.
            let mut known = self.live_library.deleted().await.unwrap_or_default();
            known.extend(self.live_library.images());
            for line in page.into_iter().filter(|line| !known.contains(&line.image)) {
                let subject = Subject { image: line.image, title: line.title, owner: line.owner };
                let arrivals = self.arrivals.clone();
                tasks.spawn(async move { arrivals.fetch(subject).await });
            }
        }
        Ok(())
    }
}
