//! Passes images on to callers with a ticket, and decides which file of an image they get.

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::time::timeout;
use veil_crypto::identity::{KeyPair, PublicKey};
use veil_types::{ImageId, UserName, shown};
use veil_user::{CopyError, Reading};

use super::{Inner, LOCKED, LiveLibrary, off_thread};
use crate::{
    library::Item,
    transfer::{Holding, HoldingError, Holdings, Permit, SignedManifest, SignedThumbnail, TransferRefusal},
};

/// How long a request for an own image waits for its file. Viewers are notified when the image is sealed, which may be
/// before its file is in the library.
const JUST_SEALED: Duration = Duration::from_secs(3);

impl Inner {
    /// The files with an image, in the order in which they are passed on: first those with a manifest, then those whose
    /// names `veil` has given. Others may come from anywhere, and their covers may be changed.
    pub(super) fn copies(&self, image: ImageId) -> Vec<Item> {
        let mut copies: Vec<_> = self.scan.lock().copies(image).cloned().collect();
        copies.sort_by(|a, b| {
            let rank = |item: &Item| (item.manifest.is_none(), !item.has_given_name());
            rank(a).cmp(&rank(b)).then_with(|| a.path.cmp(&b.path))
        });
        copies
    }

    /// Opens a file with an image, as its owner has signed it. An own image is signed when it is first requested.
    pub(super) fn open(
        self: &Arc<Self>,
        image: ImageId,
        owner: &UserName,
    ) -> Result<Holding, TransferRefusal> {
        if *owner != self.user {
            return self.open_signed(image, None);
        }
        self.deliveries.notify_one();
        let key = self.key.read().map_err(|error| {
            tracing::warn!("image {image} cannot be served: {error}");
            TransferRefusal::Unreadable
        })?;
        // The user may have another key since the manifest was signed.
        let signed_by = Some(key.public());
        self.open_signed(image, signed_by).or_else(|_| {
            // Many viewers may want a new image at the same time. One of them is enough to sign it.
            let _signing = self.signing.lock();
            self.open_signed(image, signed_by)
                .or_else(|_| first(self.copies(image), |item| Some(self.sign(item, &key))))
        })
    }

    /// Opens the first file that matches its manifest, which has to be signed by this key if there is one. Without a
    /// manifest, nobody would believe that the file is the owner's.
    fn open_signed(&self, image: ImageId, signed_by: Option<PublicKey>) -> Result<Holding, TransferRefusal> {
        first(self.copies(image), |Item { path, manifest, .. }| {
            let is_signed =
                |manifest: &SignedManifest| signed_by.is_none_or(|key| manifest.verify(image, &key).is_ok());
            let manifest = manifest.filter(is_signed)?;
            Some(Holding::open(path, &manifest, &self.hashes))
        })
    }

    /// Signs the manifest of an own image, if the file contains what the cluster has on record.
    fn sign(&self, item: &Item, key: &KeyPair) -> Result<Holding, HoldingError> {
        let sealed = Reading::open(&item.path, LOCKED)?.read()?;
        if sealed.block.verify(&self.cluster).map_err(CopyError::from)?.image != item.image {
            return Err(HoldingError::OtherFile);
        }
        let holding = Holding::sign(&item.path, item.image, key, &self.hashes)?;
        let signed = Item { manifest: Some(*holding.manifest()), ..item.clone() };
        if let Some(known) = self.scan.lock().get_mut(&item.path) {
            known.manifest = signed.manifest;
        }
        self.unsaved.lock().push(signed);
        Ok(holding)
    }

    /// Waits for an own image that may just have been sealed.
    async fn find_or_wait(&self, image: ImageId, owner: &UserName) -> Option<Item> {
        let mut changes = self.changes.subscribe();
        let found = async {
            loop {
                match self.find(image) {
                    Some(item) => return Some(item),
                    None if *owner != self.user => return None,
                    // Cannot fail: this has the sender.
                    None => drop(changes.changed().await),
                }
            }
        };
        timeout(JUST_SEALED, found).await.ok().flatten()
    }

    async fn serve_file(
        self: &Arc<Self>,
        caller: &PublicKey,
        image: ImageId,
        permit: &[u8],
    ) -> Result<Holding, TransferRefusal> {
        let ticket = Permit { caller, image, ticket: permit }.for_file(&self.cluster, (self.clock)())?;
        self.find_or_wait(image, &ticket.owner).await.ok_or(TransferRefusal::NotHeld)?;
        let inner = self.clone();
        let opened = off_thread(move || inner.open(image, &ticket.owner))
            .await
            .map_err(|_| TransferRefusal::Unreadable)?;
        if opened.is_err() && self.unverified.lock().insert(image) {
            self.changes.send_modify(|count| *count += 1);
        }
        opened
    }
}

/// Opens the first file that can be opened. `open` returns `None` for those that are left out.
fn first(
    items: Vec<Item>,
    open: impl Fn(&Item) -> Option<Result<Holding, HoldingError>>,
) -> Result<Holding, TransferRefusal> {
    let mut refusal = TransferRefusal::NotHeld;
    for item in items {
        match open(&item) {
            None => {}
            Some(Ok(holding)) => return Ok(holding),
            Some(Err(error)) => {
                tracing::warn!("{} cannot be served: {error}", shown(&item.path));
                refusal = TransferRefusal::Unreadable;
            }
        }
    }
    Err(refusal)
}

impl Holdings for LiveLibrary {
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        self.0.serve_file(caller, image, permit).boxed()
    }

    fn thumbnail<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<SignedThumbnail, TransferRefusal>> {
        let thumbnail = async move {
            Permit { caller, image, ticket: permit }.for_thumbnail(&self.0.cluster, (self.0.clock)())?;
            let library = self.0.library.clone();
            let shown = off_thread(move || library.shown_thumbnail(image)).await;
            shown.map_err(|_| TransferRefusal::Unreadable)?.ok_or(TransferRefusal::NotHeld)
        };
        thumbnail.boxed()
    }
}
