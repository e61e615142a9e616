//! Albums: an owner seals several photos and shares them with one viewer, who opens each and asks for more. The owner
//! approves, and later takes the album back.
//!
//! Each operation is one request, and is recorded under its own kind, so that the checks count the views of each photo as
//! ever. As with `veil album`, the requests for the photos of one stage overlap, and the next stage waits for all of them.

use std::{collections::VecDeque, sync::Arc};

use loadgen_record::{Call, Outcome, Reply};
use parking_lot::Mutex;
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::{AnswerRequest, AskForViews, Refusal, SetGrant};
use veil_types::{ImageId, UserName};

use crate::{
    Done, Operation, Planned, WorkloadState, grant::Grant, outcome, outcome_among_others,
    published::Published, seal::Seal, view,
};

/// The number of photos in an album.
const PHOTOS: std::ops::RangeInclusive<usize> = 2..=12;
/// The views of each photo that are asked for. One of them is used before they are revoked.
const MORE: u32 = 2;

/// What happens to an album, in order.
const STAGES: [Stage; 8] = [
    Stage::Seal,
    Stage::Grant(1),
    Stage::View,
    Stage::Ask,
    Stage::Approve,
    Stage::View,
    Stage::Revoke,
    // These must be refused.
    Stage::View,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Seal,
    Grant(u32),
    View,
    /// One request, which is made for the first photo.
    Ask,
    /// The answer for the first photo, and a grant for each of the others.
    Approve,
    Revoke,
}

/// The next request for an album.
#[derive(Debug)]
pub struct Album {
    shared: Arc<Shared>,
    /// An index into [`STAGES`].
    stage: usize,
    request: Request,
}

/// An album that is in progress.
#[derive(Debug)]
struct Shared {
    owner: UserName,
    viewer: UserName,
    /// The photos that were certainly sealed, and the number of requests of this stage that have not ended.
    progress: Mutex<(Vec<Arc<Published>>, usize)>,
}

#[derive(Debug)]
enum Request {
    Seal(Seal),
    Grant(ImageId, u32),
    View(Arc<Published>),
    Ask(ImageId),
    Answer(ImageId),
    Revoke(ImageId),
}

/// The requests that can be sent.
#[derive(Debug, Default)]
struct Ready(VecDeque<Album>);

impl Shared {
    fn grant(&self, image: ImageId, views: u32) -> Grant {
        Grant::of(SetGrant { owner: self.owner.clone(), image, viewer: self.viewer.clone(), views })
    }
}

impl Stage {
    /// The requests of a stage after the first.
    fn requests(self, photos: &[Arc<Published>]) -> Vec<Request> {
        let request = |(number, photo): (usize, &Arc<Published>)| match (self, number) {
            (Stage::Seal, _) | (Stage::Ask, 1..) => None,
            (Stage::Grant(views), _) => Some(Request::Grant(photo.image, views)),
            (Stage::View, _) => Some(Request::View(photo.clone())),
            (Stage::Ask, 0) => Some(Request::Ask(photo.image)),
            (Stage::Approve, 0) => Some(Request::Answer(photo.image)),
            (Stage::Approve, 1..) => Some(Request::Grant(photo.image, MORE)),
            (Stage::Revoke, _) => Some(Request::Revoke(photo.image)),
        };
        photos.iter().enumerate().filter_map(request).collect()
    }
}

impl Operation for Album {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let ready = state.memory::<Ready>();
        let mut ready = ready.lock();
        if let Some(next) = ready.0.pop_front() {
            return next;
        }
        let (owner, count) = (state.names.user(planned.user), rng.random_range(PHOTOS));
        // A user who is alone has nobody to share with.
        let viewer = state.anybody_else(planned.user, rng);
        let stage = if viewer.is_some() { 0 } else { STAGES.len() };
        let viewer = viewer.unwrap_or_else(|| owner.clone());
        let shared = Arc::new(Shared { owner, viewer, progress: Mutex::new((Vec::new(), count)) });
        let mut seal = || {
            let photo = state.photos.pick(rng.next_u64()).clone();
            let request = Request::Seal(Seal::for_nobody_yet(shared.owner.clone(), photo));
            Self { shared: shared.clone(), stage, request }
        };
        ready.0.extend((1..count).map(|_| seal()));
        seal()
    }

    fn call(&self) -> Call {
        let (owner, viewer) = (self.shared.owner.to_string(), self.shared.viewer.to_string());
        match self.request {
            Request::Seal(ref seal) => seal.call(),
            Request::Grant(image, views) => Call::Grant { owner, image, viewer, views },
            Request::View(ref photo) => Call::View { viewer, image: photo.image },
            Request::Ask(image) => Call::AskForViews { user: viewer, image, views: MORE },
            Request::Answer(image) => Call::AnswerRequest { owner, image, user: viewer, views: Some(MORE) },
            Request::Revoke(image) => Call::Revoke { owner, image, viewer },
        }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let Self { shared, stage, request } = self;
        let (owner, user) = (shared.owner.clone(), shared.viewer.clone());
        let (owners, viewers) = (state.client_of(&owner, client), state.client_of(&user, client));
        let done = match request {
            Request::Seal(seal) => {
                let (done, photo) = seal.seal(client, state, deadline).await;
                shared.progress.lock().0.extend(photo.map(Arc::new));
                done
            }
            Request::Grant(image, views) => {
                let done = shared.grant(image, views).perform(client, state, deadline).await;
                if !matches!(done.outcome, Outcome::Ok(_)) {
                    // Without a grant, the later requests for this photo would fail.
                    shared.progress.lock().0.retain(|photo| photo.image != image);
                }
                done
            }
            Request::View(photo) => view::open(&viewers, user, photo, deadline).await,
            Request::Ask(image) => {
                let ask = AskForViews { user, image, views: MORE, note: String::new() };
                Done::now(outcome(viewers.ask_for_views(ask).deadline(deadline).await.map(|()| Reply::Done)))
            }
            Request::Answer(image) => {
                let answer = AnswerRequest { owner, image, user, views: Some(MORE) };
                let answered = owners.answer_request(answer).deadline(deadline).await;
                let reply =
                    answered.map(|left| left.map_or(Reply::Done, |views_left| Reply::Granted { views_left }));
                // The request may have been lost.
                Done::now(outcome_among_others(reply, |refusal| matches!(refusal, Refusal::NoRequest { .. })))
            }
            Request::Revoke(image) => shared.grant(image, 0).perform(client, state, deadline).await,
        };
        let requests = {
            let (photos, open) = &mut *shared.progress.lock();
            *open -= 1;
            let next = STAGES.get(stage + 1).filter(|_| *open == 0);
            let requests = next.map(|next| next.requests(photos)).unwrap_or_default();
            *open += requests.len();
            requests
        };
        let next =
            requests.into_iter().map(|request| Self { shared: shared.clone(), stage: stage + 1, request });
        state.memory::<Ready>().lock().0.extend(next);
        done
    }
}
