//! Complete stories: two users join, and one seals an image and sends it to the other, who fetches it and views it
//! until no view is left, gets more views, and loses them again.
//!
//! Each operation is the next step of a story. It is recorded under its own kind, such as a registration or a view. A
//! step whose answer was lost is repeated.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, atomic::AtomicU32},
};

use loadgen_photos::Photo;
use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::{Client, ClientError};
use veil_crypto::seal::SealedFile;
use veil_directory::{Refusal, SetGrant};
use veil_types::{ImageId, UserName};

use crate::{
    Done, Operation, Planned, Register, WorkloadState,
    fetch::Fetch,
    grant::Grant,
    outcome,
    published::{NO_IMAGE, Published, Viewer},
    seal::Seal,
    view,
};

/// The number of views that are granted first.
const VIEWS: std::ops::RangeInclusive<u32> = 1..=3;
/// The number of views that are granted later. One of them is used before they are revoked.
const MORE: u32 = 2;

/// The next step of a story.
#[derive(Debug)]
pub struct Story {
    tale: Tale,
    op: u64,
}

/// The progress of a story.
#[derive(Debug)]
struct Tale {
    /// The number of the operation with which it began, or which has failed last.
    turn: u64,
    owner: UserName,
    viewer: UserName,
    views: u32,
    /// The photo of the story.
    photo: Photo,
    published: Option<Arc<Published>>,
    step: Step,
    /// Whether a login got no verdict, for instance because it timed out.
    is_abandoned: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    OwnerJoins,
    ViewerJoins,
    Seal,
    Send,
    Fetch,
    /// Repeated until it is refused.
    View,
    SendMore,
    ViewOnce,
    Revoke,
    /// This must be refused.
    ViewRevoked,
    End,
}

/// The stories that wait for their next step, by turn. The oldest goes on until a step fails: a stall begins many
/// stories, and if they alternated, none would end for a long time.
#[derive(Debug, Default)]
struct Waiting(BTreeMap<u64, Tale>);

impl Tale {
    fn begin(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let [owner, viewer] = state.names.pair(planned.op);
        let (views, photo) = (rng.random_range(VIEWS), state.photos.pick(rng.next_u64()).clone());
        Self {
            turn: planned.op,
            owner,
            viewer,
            views,
            photo,
            published: None,
            step: Step::OwnerJoins,
            is_abandoned: false,
        }
    }

    fn image(&self) -> ImageId {
        self.published.as_ref().map_or(NO_IMAGE, |published| published.image)
    }

    fn register(&self) -> Register {
        let user = if self.step == Step::OwnerJoins { &self.owner } else { &self.viewer };
        Register::of(user.clone())
    }

    fn seal(&self) -> Seal {
        Seal::for_nobody_yet(self.owner.clone(), self.photo.clone())
    }

    fn grant(&self) -> Grant {
        let views = match self.step {
            Step::Send => self.views,
            Step::SendMore => MORE,
            _ => 0,
        };
        let (owner, viewer) = (self.owner.clone(), self.viewer.clone());
        Grant::of(SetGrant { owner, image: self.image(), viewer, views })
    }

    /// The step after this one, given its outcome. `None` if the story cannot continue.
    fn next(&self, outcome: &Outcome) -> Option<Step> {
        Some(match (self.step, outcome) {
            _ if self.is_abandoned => return None,
            (Step::OwnerJoins, Outcome::Ok(_)) => Step::ViewerJoins,
            (Step::ViewerJoins, Outcome::Ok(_)) => Step::Seal,
            (Step::Seal, Outcome::Ok(_)) => Step::Send,
            // It is unknown whether the user or the image exists.
            (Step::OwnerJoins | Step::ViewerJoins | Step::Seal, _) => return None,
            // Every further request of a user who could not log in would be refused.
            (_, Outcome::Refused(Refusal::NoSession)) => return None,
            (Step::Send, Outcome::Ok(_)) => Step::Fetch,
            (Step::Fetch, Outcome::Ok(Reply::Fetched { .. })) => Step::View,
            (Step::View, Outcome::Ok(Reply::Refused)) => Step::SendMore,
            (Step::SendMore, Outcome::Ok(_)) => Step::ViewOnce,
            (Step::ViewOnce, Outcome::Ok(_)) => Step::Revoke,
            (Step::Revoke, Outcome::Ok(_)) => Step::ViewRevoked,
            (Step::ViewRevoked, Outcome::Ok(_)) => Step::End,
            (Step::End, Outcome::Ok(_)) => return None,
            (step, _) => step,
        })
    }
}

impl Operation for Story {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let waiting = state.memory::<Waiting>().lock().0.pop_first().map(|(_, tale)| tale);
        Self { tale: waiting.unwrap_or_else(|| Tale::begin(planned, state, rng)), op: planned.op }
    }

    fn call(&self) -> Call {
        let Tale { owner, viewer, step, .. } = &self.tale;
        let (owner, viewer, image) = (owner.to_string(), viewer.to_string(), self.tale.image());
        match step {
            Step::OwnerJoins | Step::ViewerJoins => self.tale.register().call(),
            Step::Seal => self.tale.seal().call(),
            Step::Send | Step::SendMore | Step::Revoke => self.tale.grant().call(),
            Step::Fetch => Call::Fetch { viewer, image },
            Step::View | Step::ViewOnce | Step::ViewRevoked => Call::View { viewer, image },
            Step::End => Call::EndStory { owner, image, viewer },
        }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { mut tale, op } = self;
        let done = tale.take_step(op, client, state, deadline).await;
        if let Some(step) = tale.next(&done.outcome) {
            if step == tale.step && !matches!(done.outcome, Outcome::Ok(Reply::Viewed { .. })) {
                tale.turn = op;
            }
            tale.step = step;
            state.memory::<Waiting>().lock().0.insert(tale.turn, tale);
        }
        done
    }
}

impl Tale {
    async fn take_step(
        &mut self,
        op: u64,
        client: &Client,
        state: &WorkloadState,
        deadline: Instant,
    ) -> Done {
        match self.step {
            Step::OwnerJoins | Step::ViewerJoins => self.join(client, state, deadline).await,
            Step::Seal => {
                let (done, published) = self.seal().seal(client, state, deadline).await;
                self.published = published.map(Arc::new);
                done
            }
            Step::Send | Step::SendMore | Step::Revoke => self.grant().perform(client, state, deadline).await,
            Step::Fetch | Step::View | Step::ViewOnce | Step::ViewRevoked => {
                let Some(published) = self.published.clone() else {
                    // This step is never reached without an image.
                    return Done::now(Outcome::Failed("there is no image".to_owned()));
                };
                let viewer = self.viewer.clone();
                if self.step != Step::Fetch {
                    let client = state.client_of(&viewer, client);
                    return view::open(&client, viewer, published, deadline).await;
                }
                let fetch = Fetch { viewer: viewer.clone(), published: published.clone(), op };
                let (done, path) = fetch.fetch(client, state, deadline).await;
                if let Some(path) = path {
                    self.published = Some(Arc::new(as_fetched(&published, viewer, path).await));
                }
                done
            }
            Step::End => {
                let details = state.client_of(&self.owner, client);
                let details = details.image(self.owner.clone(), self.image()).deadline(deadline).await;
                Done::now(outcome(details.map(|details| {
                    let grant = details.grants.iter().find(|(viewer, _)| *viewer == self.viewer);
                    let (left, used) = grant.map_or((0, 0), |(_, grant)| (grant.left, grant.used));
                    Reply::Told { left, used }
                })))
            }
        }
    }

    async fn join(&mut self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let register = self.register();
        let user = register.user().clone();
        let done = register.perform(client, state, deadline).await;
        if let Outcome::Ok(_) = done.outcome {
            // The history does not contain logins. If one is refused, so are the next steps, and a check reports that.
            // After any other error, they would be refused rightly, and the check would accuse a correct system.
            if let Err(error) = state.log_in(&user, client, deadline).await {
                tracing::warn!(%user, %error, "not logged in");
                self.is_abandoned = !matches!(error, ClientError::Refused(_) | ClientError::NotProven);
            }
        }
        done
    }
}

/// The image with the file that the viewer has fetched, so that views open this file.
async fn as_fetched(published: &Published, viewer: UserName, path: PathBuf) -> Published {
    let reading = tokio::task::spawn_blocking(move || SealedFile::read(&std::fs::read(path).ok()?).ok());
    let file = reading.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
    let Published { image, ref owner, digest, root, .. } = *published;
    let viewers = vec![Viewer { user: viewer, left: AtomicU32::new(0) }];
    Published { image, owner: owner.clone(), digest, viewers, file, root }
}
