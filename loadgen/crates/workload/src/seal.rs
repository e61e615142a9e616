//! An owner seals a photo and grants views of it to a few others.

use std::{collections::BTreeMap, sync::atomic::AtomicU32};

use bytes::Bytes;
use loadgen_photos::Photo;
use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::{Client, Sealed};
use veil_crypto::seal::SealedFile;
use veil_env::executor;
use veil_types::{ImageId, NodeId, UserName};
use veil_wire::client::NewImage;

use crate::{
    Done, Operation, Planned, WorkloadState,
    fetch::Shared,
    outcome,
    published::{Published, Viewer},
};

/// Viewers of an image.
const VIEWERS: std::ops::RangeInclusive<usize> = 1..=4;
/// The number of views of a grant.
const VIEWS: std::ops::RangeInclusive<u32> = 1..=20;
/// For one in this many images, the file is kept, and the results of views are checked.
const KEEP_ONE_IN: u64 = 8;

/// The node that has sealed each image, until the generator has counted it.
#[derive(Default)]
struct Workers(BTreeMap<ImageId, NodeId>);

/// The node that has sealed the image of an outcome. It is told only once.
pub(crate) fn take_worker(outcome: &Outcome, state: &WorkloadState) -> Option<NodeId> {
    let Outcome::Ok(Reply::Sealed { image, .. }) = outcome else { return None };
    state.memory::<Workers>().lock().0.remove(image)
}

/// Seals a photo and grants views of it.
#[derive(Debug)]
pub struct Seal {
    owner: UserName,
    photo: Photo,
    grants: BTreeMap<UserName, u32>,
    keep: bool,
}

impl Operation for Seal {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let photo = state.photos.pick(rng.next_u64()).clone();
        let viewers = rng.random_range(VIEWERS);
        let mut grants = BTreeMap::new();
        for _ in 0..viewers {
            // The owner needs no grant.
            if let Some(viewer) = state.anybody_else(planned.user, rng) {
                grants.insert(viewer, rng.random_range(VIEWS));
            }
        }
        let owner = state.names.user(planned.user);
        // With several load generators, each one needs an image that its users can fetch.
        let is_needed = state.libraries.is_some() && state.memory::<Shared>().lock().is_empty();
        if is_needed && !grants.keys().any(|viewer| state.keeps_key(viewer)) {
            let mut others = state.users().map(|number| state.names.user(number));
            let viewer = others.find(|user| *user != owner && state.keeps_key(user));
            grants.extend(viewer.map(|viewer| (viewer, *VIEWS.end())));
        }
        Self { owner, photo, grants, keep: is_needed || planned.op.is_multiple_of(KEEP_ONE_IN) }
    }

    fn call(&self) -> Call {
        Call::Seal {
            owner: self.owner.to_string(),
            grants: self.grants.iter().map(|(viewer, views)| (viewer.to_string(), *views)).collect(),
            digest: self.photo.digest,
        }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        let (done, published) = self.seal(client, state, deadline).await;
        if let Some(published) = published.filter(|published| !published.viewers.is_empty()) {
            let published = state.publish(published);
            if published.root.is_some() && published.viewers.iter().any(|one| state.keeps_key(&one.user)) {
                state.memory::<Shared>().lock().add(published);
            }
        }
        done
    }
}

impl Seal {
    /// Seals a photo of which views are granted later.
    pub(crate) fn for_nobody_yet(owner: UserName, photo: Photo) -> Self {
        Self { owner, photo, grants: BTreeMap::new(), keep: true }
    }

    /// Seals the photo. Also returns the image, if it is certain that there is one.
    pub(crate) async fn seal(
        self,
        client: &Client,
        state: &WorkloadState,
        deadline: Instant,
    ) -> (Done, Option<Published>) {
        let Self { owner, photo, grants, keep } = self;
        let original = Bytes::from_owner(photo.bytes.clone());
        let client = state.client_of(&owner, client);
        let image = NewImage { grants: grants.clone(), ..NewImage::of(owner.clone()) };
        let sealed = client.seal_by_worker(image, original).deadline(deadline).await;
        let at = Instant::now();
        let (Sealed { image, png }, worker) = match sealed {
            Ok(sealed) => sealed,
            Err(error) => return (Done { outcome: outcome(Err(error)), at }, None),
        };
        state.memory::<Workers>().lock().0.insert(image, worker);
        let root =
            if keep { hand_over(state, &owner, image, png.clone(), photo.clone()).await } else { None };
        let (file, intact) = if keep { read(png, image).await } else { (None, None) };
        let viewers =
            grants.into_iter().map(|(user, views)| Viewer { user, left: AtomicU32::new(views) }).collect();
        let done = Done { outcome: Outcome::Ok(Reply::Sealed { image, intact }), at };
        (done, Some(Published { image, owner, digest: photo.digest, viewers, file, root }))
    }
}

/// Puts the sealed file and a thumbnail into the owner's library, if there are peers. Returns the hash that all copies
/// share.
async fn hand_over(
    state: &WorkloadState,
    owner: &UserName,
    image: ImageId,
    png: Bytes,
    photo: Photo,
) -> Option<[u8; 32]> {
    let libraries = state.libraries.clone().filter(|_| state.keeps_key(owner))?;
    let owner = owner.clone();
    let putting = executor::spawn_blocking(move || libraries.put(&owner, image, &png, photo.thumbnail()));
    let put = putting.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
    put.inspect_err(|error| tracing::warn!(%image, %error, "cannot be served to others")).ok()
}

/// Reads the sealed file, on another thread than those that send operations. Also returns whether it belongs to this
/// image. The sealing was acknowledged in any case.
async fn read(png: Bytes, image: ImageId) -> (Option<SealedFile>, Option<bool>) {
    let reading = executor::spawn_blocking(move || SealedFile::read(&png));
    let read = reading.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
    let file = read.ok().filter(|file| file.block.unverified().image == image);
    let intact = file.is_some();
    (file, Some(intact))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_that_cannot_be_read_is_not_intact() {
        let (file, intact) = read(Bytes::from_static(b"not a picture"), ImageId(1)).await;
        assert!(file.is_none());
        assert_eq!(intact, Some(false));
    }
}
