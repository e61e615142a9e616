//! Seals pictures for programs that keep their own record of what they have requested.
//!
//! [Pending](crate::device::pending) requests are remembered for as long as the directory remembers its answers, a few minutes.
//! This suits a person who repeats a command. A program that seals unattended may be killed and continue days later,
//! and must not seal a second image then.

use std::sync::Arc;

use stego::Cover;
use veil_client::{ClientError, Sealed};
use veil_directory::Refusal;
use veil_types::{ImageId, RequestId};
use veil_wire::client::NewImage;

use crate::{
    LoggedIn, Photo, UserError,
    device::pending::{Outcome, Turn, outcome},
    seal::device_sealer::DeviceSealer,
};

/// A request to seal a picture, which the program has already recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotedSeal {
    /// Its id. The image gets the same one.
    pub request: RequestId,
    /// Whether the request may have been made already.
    pub again: bool,
}

/// A picture was not sealed.
#[derive(Debug, thiserror::Error)]
pub enum NotSealed {
    /// The image may exist nevertheless. Only repeating the same request shows that.
    #[error("{0}")]
    Unknown(#[source] UserError),
    /// There is no image, and there never will be under this request id. Another attempt needs a new one.
    #[error("{0}")]
    Nothing(#[source] UserError),
}

impl LoggedIn {
    /// Seals a picture on this device. The cluster gets the content key, but never the picture. However often this is
    /// called with the same request id, there is one image.
    ///
    /// If the directory has forgotten its answer to an earlier attempt, the image of that attempt is withdrawn. So this
    /// must not be called after the sealed file was saved.
    ///
    /// # Errors
    /// [`NotSealed`] says whether to continue with the same request id.
    pub async fn seal_noted(
        &self,
        noted: NotedSeal,
        image: NewImage,
        photo: &Photo,
        cover: Arc<Cover>,
    ) -> Result<Sealed, NotSealed> {
        let NotedSeal { request, again } = noted;
        let device = DeviceSealer::new(self, image.clone(), photo.media(), photo.bytes().clone(), cover)
            .map_err(NotSealed::Unknown)?;
        let error = match device.seal(Turn { request, again }).await {
            Ok(sealed) => {
                self.keep_receipt(sealed.image, &image).await;
                return Ok(sealed);
            }
            Err(error) => error,
        };
        match outcome(&error, again.then_some(request)) {
            Outcome::Open => Err(NotSealed::Unknown(error.into())),
            Outcome::None => Err(NotSealed::Nothing(error.into())),
            Outcome::Outdated | Outcome::OutOfReach => {
                self.withdraw_if_there(ImageId(request.0)).await.map_err(NotSealed::Unknown)?;
                Err(NotSealed::Nothing(error.into()))
            }
        }
    }

    async fn withdraw_if_there(&self, image: ImageId) -> Result<(), UserError> {
        match self.client.block(image).timeout(self.timeout).await {
            Ok(_) => self.withdraw_unprepared(image).await,
            Err(ClientError::Refused(Refusal::UnknownImage { .. })) => self.forget_content_key(image),
            Err(error) => Err(error.into()),
        }
    }
}
