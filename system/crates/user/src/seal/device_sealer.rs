//! Seals pictures on the user's device. The cluster gets the content key and the record, but never the picture.

use std::{panic::resume_unwind, sync::Arc};

use bytes::Bytes;
use stego::Cover;
use tokio::time::Instant;
use veil_client::{Client, ClientError, Sealed};
use veil_crypto::{
    ContentKey,
    identity::PublicKey,
    seal::{BodyHash, Scratch, SealError, SignedBlock, Subject, seal_image},
};
use veil_directory::{Refusal, SealedByOwner};
use veil_env::executor::spawn_blocking;
use veil_types::{ImageId, Media, RequestId};
use veil_wire::client::NewImage;

use crate::{LoggedIn, UserError, device::pending::Turn};

/// The keys that the body of an image depends on: its content key, and the owner's public key.
type Keys = (ContentKey, PublicKey);

/// Seals one picture.
pub(crate) struct DeviceSealer<'a> {
    me: &'a LoggedIn,
    picture: Arc<Picture>,
    cover: Arc<Cover>,
    keys: Keys,
}

/// A picture, and what is recorded about it.
struct Picture {
    new: NewImage,
    media: Media,
    digest: [u8; 32],
    original: Bytes,
}

impl<'a> DeviceSealer<'a> {
    /// Draws a content key for a picture.
    pub(crate) fn new(
        me: &'a LoggedIn,
        new: NewImage,
        media: Media,
        original: Bytes,
        cover: Arc<Cover>,
    ) -> Result<Self, UserError> {
        // If the user's key is not on this device, none is sent, and the answer of the cluster contains it.
        let owner_key = me.home.key(&me.user)?.map_or(PublicKey::from_bytes([0; 32]), |pair| pair.public());
        let digest = blake3::hash(&original).into();
        let picture = Arc::new(Picture { new, media, digest, original });
        Ok(Self { me, picture, cover, keys: (me.client.draw_content_key(), owner_key) })
    }

    /// Records the picture, and hides it in the cover.
    pub(crate) async fn seal(&self, turn: Turn) -> Result<Sealed, ClientError> {
        let (began, image) = (Instant::now(), ImageId(turn.request.0));
        let deadline = began + self.me.timeout;
        let keys = match self.record(&self.me.client, turn.request, deadline).await {
            // The error of this attempt says nothing about earlier ones.
            Err(ClientError::TimedOut { waited, last }) if turn.again => {
                return Err(ClientError::OutcomeUnknown { waited, last });
            }
            // Only a remembered refusal also applies to earlier attempts.
            Err(error) if turn.again && error != ClientError::Refused(Refusal::SealedByNodesOnly) => {
                self.record(&turn.client(&self.me.client), turn.request, deadline).await?
            }
            recorded => recorded?,
        };
        // From here on, the image exists.
        self.me.keep_content_key(image, &keys.0);
        let hidden = self.hide(image, keys, deadline).await;
        hidden
            .map_err(|error| ClientError::OutcomeUnknown { waited: began.elapsed(), last: error.to_string() })
    }

    async fn hide(&self, image: ImageId, keys: Keys, deadline: Instant) -> Result<Sealed, UserError> {
        let block = self.me.client.block(image).deadline(deadline).await?;
        let (picture, cover) = (self.picture.clone(), self.cover.clone());
        let png = on_a_thread(move || picture.hide(image, &keys, &block, &cover)).await?;
        Ok(Sealed { image, png: png.into() })
    }

    /// Returns the keys on record, which may be those of an earlier attempt.
    async fn record(
        &self,
        client: &Client,
        request: RequestId,
        deadline: Instant,
    ) -> Result<Keys, ClientError> {
        let mut keys = self.keys.clone();
        loop {
            let (picture, under) = (self.picture.clone(), keys.clone());
            let encrypt = move || picture.encrypt(ImageId(request.0), &under, &mut Scratch::default());
            // Encryption only fails if the length differs from that in `record`, or for originals of 64 GiB or more.
            let body = on_a_thread(encrypt).await.expect("the original was checked");
            let record = self.picture.record(&keys, body);
            match client.record_image(record).request(request).deadline(deadline).await {
                // The user has changed the key on another device.
                Err(ClientError::Refused(Refusal::OtherOwnerKey { in_use })) if in_use != keys.1 => {
                    keys.1 = in_use;
                }
                // In the meantime, the cluster has begun to use another key-encryption key.
                Err(ClientError::Refused(Refusal::OlderKey { .. })) => {}
                answer => return answer,
            }
        }
    }
}

impl Picture {
    fn subject<'a>(&'a self, image: ImageId, (key, owner_key): &'a Keys) -> Subject<'a> {
        let Self { new, media, digest, original } = self;
        Subject {
            image,
            owner: &new.owner,
            owner_key: *owner_key,
            media: *media,
            original_len: original.len() as u64,
            digest,
            key,
            body: None,
        }
    }

    fn encrypt(&self, image: ImageId, keys: &Keys, scratch: &mut Scratch) -> Result<BodyHash, SealError> {
        self.subject(image, keys).encrypt(&self.original, scratch)
    }

    fn hide(
        &self,
        image: ImageId,
        keys: &Keys,
        block: &SignedBlock,
        cover: &Cover,
    ) -> Result<Vec<u8>, SealError> {
        let (mut scratch, mut png) = (Scratch::default(), Vec::new());
        self.encrypt(image, keys, &mut scratch)?;
        seal_image(block, cover, &mut scratch, &mut png)?;
        Ok(png)
    }

    fn record(&self, (key, owner_key): &Keys, body: BodyHash) -> SealedByOwner {
        let NewImage { owner, grants, group_grants, title } = self.new.clone();
        SealedByOwner {
            owner,
            owner_key: *owner_key,
            key: key.clone(),
            media: self.media,
            length: self.original.len() as u64,
            digest: self.digest,
            body,
            grants,
            group_grants,
            title,
        }
    }
}

/// Runs work that keeps a processor busy.
pub(crate) async fn on_a_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    // It is cancelled only when the runtime shuts down, and then nobody waits for it.
    spawn_blocking(work).await.unwrap_or_else(|panicked| resume_unwind(panicked.into_panic()))
}
