//! Sends changes of many photos as one command.

use std::collections::BTreeMap;

use veil_client::ClientError;
use veil_directory::extension::{
    access::GrantStates,
    album::{EndGrants, MAX_GRANTEES, MAX_GRANTS_AT_ONCE, SetGrants, Share},
};
use veil_types::UserName;

use crate::{LoggedIn, QueuedChange, Settled, Submitted, UserError};

impl LoggedIn {
    /// Makes grants and revocations, and the answer that ends an approval, all or none. If the cluster does not answer,
    /// they are queued, as other changes are.
    pub async fn submit_together(
        &self,
        changes: &[QueuedChange],
        mut on_settled: impl FnMut(Settled),
    ) -> Result<Submitted, UserError> {
        self.note_wanted(changes);
        if let [change] = changes {
            return self.submit(change.clone(), on_settled).await;
        }
        let Some(commands) = commands(&self.user, changes) else {
            return self.submit_all(changes.to_vec(), on_settled).await;
        };
        let queue = self.queue();
        let mut is_repeatable = true;
        let sent = async {
            queue.deliver(self.timeout, &mut on_settled).await?;
            // A grant with an unknown outcome cannot be queued, so first see whether the cluster answers.
            let probe = GrantStates { user: self.user.clone(), images: Vec::new() };
            self.client.query(probe).timeout(self.timeout).await?;
            is_repeatable = changes.iter().all(QueuedChange::is_revocation);
            let is_for_everybody = changes.iter().any(|change| matches!(change, QueuedChange::End(_)));
            for command in commands {
                if is_for_everybody {
                    match self.client.execute(EndGrants(command.clone())).timeout(self.timeout).await {
                        Ok(()) => continue,
                        Err(error) if error.needs_upgrade() => {}
                        Err(error) => return Err(error.into()),
                    }
                }
                self.client.execute(command).timeout(self.timeout).await?;
            }
            Ok::<_, UserError>(Submitted::Done)
        };
        let sent = sent.await;
        let must_wait = |error: &ClientError| error.is_unanswered() && is_repeatable;
        match sent {
            Err(UserError::Client(error)) if must_wait(&error) => queue.add_all(changes),
            Err(UserError::Delivering { .. }) => queue.add_all(changes),
            sent => sent,
        }
    }
}

/// One command for several changes; above its limits, more. A viewer's photos stay together if they fit into one.
fn commands(owner: &UserName, changes: &[QueuedChange]) -> Option<Vec<SetGrants>> {
    let (grants, answer) = match changes {
        [grants @ .., QueuedChange::Answer(answer)] => (grants, Some(answer.clone())),
        grants => (grants, None),
    };
    let mut shares = BTreeMap::<_, Vec<_>>::new();
    for grant in grants {
        let (image, whom, views) = grant.views_set()?;
        shares.entry((whom.grantee(), views)).or_default().push(image);
    }
    let mut commands = Vec::<SetGrants>::new();
    let mut room = 0;
    for ((grantee, views), images) in shares {
        for images in images.chunks(MAX_GRANTS_AT_ONCE) {
            if images.len() > room || commands.last()?.shares.len() == MAX_GRANTEES {
                commands.push(SetGrants { owner: owner.clone(), shares: Vec::new(), answer: None });
                room = MAX_GRANTS_AT_ONCE;
            }
            room -= images.len();
            commands.last_mut()?.shares.push(Share {
                grantee: grantee.clone(),
                views,
                images: images.to_vec(),
            });
        }
    }
    commands.last_mut()?.answer = answer;
    Some(commands)
}

#[cfg(test)]
mod tests {
    use veil_directory::SetGrant;
    use veil_types::{ImageId, codec};

    use super::*;

    #[test]
    fn changes_are_split_only_above_the_limits_and_fit_into_a_request() {
        let owner: UserName = "anna".parse().unwrap();
        for (viewers, photos, expected) in [(5, 10_000, &[5][..]), (6, 10_000, &[5, 1]), (65, 2, &[64, 1])] {
            let mut changes = Vec::new();
            for viewer in 0..viewers {
                let viewer: UserName = format!("user{viewer}").parse().unwrap();
                changes.extend((0..photos).map(|photo| ImageId(u128::MAX - photo)).map(|image| {
                    QueuedChange::Grant(SetGrant {
                        owner: owner.clone(),
                        image,
                        viewer: viewer.clone(),
                        views: 0,
                    })
                }));
            }
            let commands = commands(&owner, &changes).unwrap();
            assert_eq!(commands.iter().map(|command| command.shares.len()).collect::<Vec<_>>(), expected);
            let bytes = codec::encode(&commands[0]).unwrap();
            assert!(bytes.len() < 1_000_000);
            assert!(codec::untrusted::decode_first::<SetGrants>(&mut &bytes[..]).unwrap() == commands[0]);
        }
    }
}
