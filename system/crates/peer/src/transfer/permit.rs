//! Decides whether a caller gets a file or a thumbnail.

use veil_crypto::{identity::PublicKey, seal::Ticket};
use veil_types::ImageId;

use super::TransferRefusal;

/// What a caller shows to get an image.
#[derive(Debug, Clone, Copy)]
pub struct Permit<'a> {
    /// The key that the caller has proven in TLS.
    pub caller: &'a PublicKey,
    /// The image that it asks for.
    pub image: ImageId,
    /// Its signed ticket, which is not verified yet.
    pub ticket: &'a [u8],
}

impl Permit<'_> {
    /// The ticket, if it allows the caller to fetch the sealed file. `now_ms` is the time since the Unix epoch.
    ///
    /// # Errors
    /// If the cluster with this key did not sign it, it is for another caller or image, or it has expired.
    pub fn for_file(self, cluster: &PublicKey, now_ms: u64) -> Result<Ticket, TransferRefusal> {
        let Self { caller, image, ticket } = self;
        let permitted = Ticket::verify(ticket, cluster)
            .and_then(|ticket| ticket.check(image, caller, now_ms).map(|()| ticket));
        permitted.map_err(|error| {
            tracing::info!("image {image} was asked for without permission: {error}");
            TransferRefusal::Denied
        })
    }

    /// Checks that the caller may see the thumbnail.
    ///
    /// # Errors
    /// As [`Self::for_file`], and if the caller only keeps the file for others.
    pub fn for_thumbnail(self, cluster: &PublicKey, now_ms: u64) -> Result<(), TransferRefusal> {
        self.for_file(cluster, now_ms)?.may_view.then_some(()).ok_or(TransferRefusal::Denied)
    }
}
