//! Answers requests for views by the user's rules.
//!
//! A rule applies only once for each user and image. If a user was ever granted or refused views of the image, the
//! owner has to decide. So nobody gets more views than the rules allow, and revoked views are not granted again, even
//! if this peer has lost its data.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use tokio::{sync::Notify, time::timeout};
use veil_client::ClientError;
use veil_directory::{AnswerRequest, Ask, Refusal};
use veil_env::os_error::with_causes;
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, Queue, UserError};

use super::outbox::deliver;
use crate::{Event, Locations, OnEvent, event::Subject, listed::members_of};

/// How often requests are checked without news, because the rules may have changed.
const LOOK: Duration = Duration::from_secs(60);

/// Answers requests.
pub struct Answers {
    me: LoggedIn,
    queue: Queue,
    on_event: OnEvent,
    news: Notify,
}

/// A request: who wants to see what, and when they have asked.
type Key = (ImageId, UserName, u64);

impl Answers {
    pub fn new(me: &LoggedIn, on_event: OnEvent) -> Self {
        Self { me: me.clone(), queue: me.queue(), on_event, news: Notify::new() }
    }

    /// Makes the peer check the requests soon.
    pub fn wake(&self) {
        self.news.notify_one();
    }

    /// Answers requests whenever there are new ones.
    pub async fn run(&self) -> Infallible {
        // Requests that only the owner can answer.
        let mut left_alone = BTreeSet::new();
        loop {
            match self.answer(&mut left_alone).await {
                Ok(()) => {}
                Err(error @ (UserError::Client(_) | UserError::Delivering { .. })) => {
                    tracing::debug!("requests are answered later: {error}");
                }
                Err(error) => tracing::warn!("requests are not answered: {}", with_causes(&error)),
            }
            // Continue even without news.
            let _ = timeout(LOOK, self.news.notified()).await;
        }
    }

    async fn answer(&self, left_alone: &mut BTreeSet<Key>) -> Result<(), UserError> {
        let rules = self.me.home.answer_rules(&self.me.user)?;
        if rules.is_empty() {
            return Ok(());
        }
        // Answers that the user gave while the cluster was away take precedence over rules.
        deliver(&self.queue, &self.on_event).await?;
        let requests = self.requests().await?;
        // Read after the requests, because a refused user may have asked again.
        let refused: BTreeSet<_> = self.me.home.refused(&self.me.user)?.into_iter().collect();
        let key = |(image, user, ask): &(ImageId, UserName, Ask)| (*image, user.clone(), ask.asked_ms);
        let waiting: BTreeSet<Key> = requests.iter().map(key).collect();
        left_alone.retain(|key| waiting.contains(key));
        let members = match requests.iter().all(|request| left_alone.contains(&key(request))) {
            true => return Ok(()),
            false => members_of(&self.me.client, &self.me.user, rules.groups.keys().collect()).await?,
        };
        for request in requests {
            let key = key(&request);
            let (image, user, ask) = request;
            let groups = members.iter().filter(|(_, members)| members.contains(&user));
            let views = rules.views_for(&user, ask.known, groups.map(|(group, _)| *group));
            if views == 0 || left_alone.contains(&key) {
                continue;
            }
            if refused.contains(&(image, user.clone())) || !self.grant(image, user, views).await? {
                left_alone.insert(key);
            }
        }
        Ok(())
    }

    /// Grants views to the user who has asked, unless they were ever granted some before, directly or through a group,
    /// or might learn where the photo was taken.
    async fn grant(&self, image: ImageId, user: UserName, views: u32) -> Result<bool, ClientError> {
        let (owner, client) = (self.me.user.clone(), &self.me.client);
        if self.me.has_lost_revocations(image).await? {
            return Ok(false);
        }
        let details = client.image(owner.clone(), image).await?;
        let groups = details.group_grants.iter().map(|(group, _)| group).collect();
        let groups = members_of(client, &self.me.user, groups).await?;
        // The user may be a member of a group that the owner has left.
        let is_unknown = groups.len() < details.group_grants.len();
        if is_unknown
            || details.grants.iter().any(|(viewer, _)| *viewer == user)
            || groups.values().any(|members| members.contains(&user))
            || !Locations::of(&self.me, [image]).await.is_empty()
        {
            return Ok(false);
        }
        let answer = AnswerRequest { owner: owner.clone(), image, user: user.clone(), views: Some(views) };
        match client.answer_request(answer).await {
            // The owner was faster, or the user has taken it back.
            Err(ClientError::Refused(Refusal::NoRequest { .. })) => Ok(true),
            Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => {
                tracing::warn!("{user} gets no views of image {image}: {refusal}");
                Ok(false)
            }
            answered => {
                answered?;
                let subject = Subject { image, title: details.title, owner };
                self.on_event.call(Event::Answered { subject, user, views });
                Ok(true)
            }
        }
    }

    async fn requests(&self) -> Result<Vec<(ImageId, UserName, Ask)>, ClientError> {
        let mut requests: Vec<(ImageId, UserName, Ask)> = Vec::new();
        loop {
            let after = requests.last().map(|(image, user, _)| (*image, user.clone()));
            let page = self.me.client.requests(self.me.user.clone(), after).await?;
            if page.is_empty() {
                return Ok(requests);
            }
            requests.extend(page);
        }
    }
}
