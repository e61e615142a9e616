//! The images of simulated users' peers, and access to them.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use veil_crypto::identity::PublicKey;
use veil_env::UnixClock;
use veil_peer::{
    Library,
    transfer::{HashCache, Holding, Holdings, Permit, SignedManifest, SignedThumbnail, TransferRefusal},
};
use veil_types::ImageId;

/// The library of one user.
pub(crate) struct UserHoldings {
    pub(crate) library: Library,
    /// Verifies tickets. It is known before any user is online.
    pub(crate) cluster: Arc<OnceLock<PublicKey>>,
    pub(crate) clock: UnixClock,
    /// Shared by all users of the process.
    pub(crate) hashes: Arc<HashCache>,
}

impl UserHoldings {
    fn cluster(&self) -> Result<&PublicKey, TransferRefusal> {
        self.cluster.get().ok_or(TransferRefusal::Busy)
    }
}

impl Holdings for UserHoldings {
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        async move {
            Permit { caller, image, ticket: permit }.for_file(self.cluster()?, (self.clock)())?;
            let (library, hashes) = (self.library.clone(), self.hashes.clone());
            let opening = tokio::task::spawn_blocking(move || {
                let manifest =
                    SignedManifest::read(&library.manifest_file(image)).ok_or(TransferRefusal::NotHeld)?;
                let path = library.path_for(image, "");
                if matches!(path.try_exists(), Ok(false) | Err(io::Error { .. })) {
                    return Err(TransferRefusal::NotHeld);
                }
                Holding::open(&path, &manifest, &hashes).map_err(|error| {
                    tracing::warn!("{}: {error}", path.display());
                    TransferRefusal::Unreadable
                })
            });
            opening.await.map_err(|_| TransferRefusal::Unreadable)?
        }
        .boxed()
    }

    fn thumbnail<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<SignedThumbnail, TransferRefusal>> {
        async move {
            Permit { caller, image, ticket: permit }.for_thumbnail(self.cluster()?, (self.clock)())?;
            let library = self.library.clone();
            let reading = tokio::task::spawn_blocking(move || library.shown_thumbnail(image));
            reading.await.map_err(|_| TransferRefusal::Unreadable)?.ok_or(TransferRefusal::NotHeld)
        }
        .boxed()
    }
}
