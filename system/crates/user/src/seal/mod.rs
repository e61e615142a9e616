//! Seals pictures, and withdraws images.

mod device_sealer;
pub(super) mod history;
pub(super) mod noted_seal;
mod own_images;
pub(super) mod photo;
mod sealed_before;

use std::sync::Arc;

use bytes::Bytes;
use stego::Cover;
use tokio::time::Instant;
use veil_client::{ClientError, Sealed};
use veil_crypto::seal::{Original, without_location};
use veil_directory::{Refusal, Withdraw};
use veil_types::{ImageId, Media};
use veil_wire::client::NewImage;

use crate::{
    LoggedIn, Photo, Progress, UserError,
    device::pending::{Answered, Intent, Pending, forget_image},
    seal::device_sealer::DeviceSealer,
};

/// Who seals a picture.
#[derive(Clone)]
pub enum Sealer {
    /// The healthiest node of the cluster. It gets the picture.
    Node,
    /// This device, in a cover. The cluster gets the content key, but never the picture.
    Device(Arc<Cover>),
    /// This device. If the cluster [does not allow it](Refusal::SealedByNodesOnly), a node.
    DeviceOrNode(Arc<Cover>),
}

/// A seal that was prepared. The cluster has not been asked yet.
pub struct SealRequest<'a> {
    me: &'a LoggedIn,
    image: NewImage,
    media: Media,
    original: Bytes,
    pending: Pending,
}

impl LoggedIn {
    /// Prepares to seal a picture [without its location](without_location). If another program of this user is sealing
    /// the same one, this waits for it.
    ///
    /// # Errors
    /// If the picture cannot be sealed, the request cannot be written to a file first, or the other program takes too
    /// long.
    pub async fn begin_seal(&self, image: NewImage, original: Bytes) -> Result<SealRequest<'_>, UserError> {
        let original = without_location(original).map_err(ClientError::from)?;
        self.begin_seal_at(image, original, None).await
    }

    /// The same for a photo that may [keep its location](crate::Removal), or have a [place in a batch](Photo::queued_at).
    ///
    /// # Errors
    /// Those of [`Self::begin_seal`].
    pub async fn begin_photo(&self, image: NewImage, photo: &Photo) -> Result<SealRequest<'_>, UserError> {
        self.begin_seal_at(image, photo.bytes().clone(), photo.queued_ms).await
    }

    async fn begin_seal_at(
        &self,
        image: NewImage,
        original: Bytes,
        at_ms: Option<u64>,
    ) -> Result<SealRequest<'_>, UserError> {
        let media = Original::check(&original)?.media;
        // This must contain everything that is requested, because it identifies repeated requests.
        let asked = format!("{} {image:?}", blake3::hash(&original));
        let intent = Intent { user: &self.user, kind: "sealed image", content: asked.as_bytes() };
        let pending = self.note_at(intent, at_ms).await?;
        Ok(SealRequest { me: self, image, media, original, pending })
    }

    /// Withdraws an image. Nobody can open it again, unless it is [undeleted](Self::prepare_undelete).
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn withdraw(&self, image: ImageId) -> Result<(), UserError> {
        self.prepare_undelete(&[image]).await?;
        self.withdraw_unprepared(image).await
    }

    pub(crate) async fn withdraw_unprepared(&self, image: ImageId) -> Result<(), UserError> {
        // If the same picture is sealed again, it becomes a new image.
        forget_image(&self.home.pending(), image);
        let withdraw = Withdraw { owner: self.user.clone(), image };
        let withdrawn = self.client.withdraw(withdraw).timeout(self.timeout).await;
        // If the answer to an earlier attempt was lost, the image no longer exists.
        if matches!(withdrawn, Ok(()) | Err(ClientError::Refused(Refusal::UnknownImage { .. }))) {
            self.forget_content_key(image)?;
        }
        Ok(withdrawn?)
    }
}

impl SealRequest<'_> {
    /// Continues if `checked` is `Ok`. Otherwise nothing is sealed.
    ///
    /// # Errors
    /// The error in `checked`.
    pub fn unless<E: From<UserError>>(self, checked: Result<(), E>) -> Result<Self, E> {
        Ok(Self { pending: self.pending.unless(checked)?, ..self })
    }

    /// Seals nothing.
    pub fn cancel(self) {
        self.pending.cancel();
    }

    /// Seals the picture. Until [`Answered::settle`] is called, a repeated request returns the same image.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer.
    pub async fn seal(self, sealer: Sealer) -> Result<Answered<Sealed>, UserError> {
        let Self { me, image, media, original, pending } = self;
        let (cover, or_node) = match sealer {
            Sealer::Node => (None, true),
            Sealer::Device(cover) => (Some(cover), false),
            Sealer::DeviceOrNode(cover) => (Some(cover), true),
        };
        let device = cover.map(|cover| DeviceSealer::new(me, image.clone(), media, original.clone(), cover));
        let device = device.transpose()?;
        let sealed = pending.ask(&me.client, async |turn| {
            let began = Instant::now();
            if let Some(device) = &device {
                match device.seal(turn).await {
                    Err(ClientError::Refused(Refusal::SealedByNodesOnly)) if or_node => {
                        me.on_progress.call(Progress::SealedByNode);
                    }
                    // This says nothing about an earlier attempt by a node.
                    Err(error @ ClientError::Refused(Refusal::SealedByNodesOnly)) if turn.again => {
                        return Err(ClientError::OutcomeUnknown {
                            waited: began.elapsed(),
                            last: error.to_string(),
                        });
                    }
                    sealed => return sealed,
                }
            }
            let client = turn.client(&me.client);
            let seal = client.seal_with_location(image.clone(), original.clone());
            seal.request(turn.request).timeout(me.timeout).await
        });
        let sealed = sealed.await?;
        me.keep_receipt(sealed.answer.image, &image).await;
        Ok(sealed)
    }
}
