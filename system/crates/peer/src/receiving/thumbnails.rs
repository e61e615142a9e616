//! Fetches thumbnails, and whole galleries, from the peers of their owner.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    path::PathBuf,
    sync::Arc,
};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use veil_client::ClientError;
use veil_crypto::seal::{Ticket, TicketError};
use veil_directory::Listing;
use veil_env::{FileError, network::Network};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, UserError};
use veil_wire::client::Holder;

use super::download::who_has;
use crate::{
    Downloads, Library,
    transfer::{BadThumbnail, Connection, SourceError, TransferRefusal},
};

/// Why thumbnails were not fetched.
#[derive(Debug, thiserror::Error)]
pub enum ThumbnailError {
    /// The cluster refused a request or did not answer, or the user's key is missing.
    #[error(transparent)]
    User(#[from] UserError),
    /// The cluster has sent an invalid ticket.
    #[error(transparent)]
    Ticket(#[from] TicketError),
    /// The owner's peer is not online.
    #[error("{owner}'s peer is not online")]
    Offline {
        /// The user whose thumbnails were wanted.
        owner: UserName,
    },
    /// The owner's peer cannot be reached, or does not follow the protocol.
    #[error(transparent)]
    Peer(#[from] SourceError),
    /// The owner's peer has sent something else than a thumbnail.
    #[error(transparent)]
    Bad(#[from] BadThumbnail),
    /// A thumbnail cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
}

impl From<ClientError> for ThumbnailError {
    fn from(error: ClientError) -> Self {
        Self::User(error.into())
    }
}

/// Fetches the thumbnails of images of `owner` into a library. Returns the images that have one. Those that the user may
/// not view now are left out.
///
/// # Errors
/// If the owner's peer is not online, or the rest cannot be fetched.
pub async fn fetch_thumbnails(
    me: &LoggedIn,
    network: Arc<dyn Network>,
    library: &Library,
    owner: &UserName,
    images: &[ImageId],
) -> Result<Vec<ImageId>, ThumbnailError> {
    let downloads = Downloads::of(me, network).await?;
    let mut thumbnails = Thumbnails::of(owner, &downloads);
    let (mut fetched, mut failure) = (Vec::new(), None);
    for &image in images {
        match thumbnails.fetch(image).await {
            Ok(picture) => {
                library.fetched_thumbnails().keep(image, &picture)?;
                fetched.push(image);
            }
            Err(
                ThumbnailError::User(UserError::Client(ClientError::Refused(_)))
                | ThumbnailError::Peer(SourceError::Refused(TransferRefusal::NotHeld)),
            ) => {}
            // Another device may have the others.
            Err(error @ (ThumbnailError::Peer(_) | ThumbnailError::Bad(_))) => {
                failure.get_or_insert(error);
            }
            // A device that has failed is not asked again.
            Err(error @ ThumbnailError::Offline { .. }) if !thumbnails.connections.is_empty() => {
                failure.get_or_insert(error);
            }
            Err(error) => return Err(error),
        }
    }
    failure.map_or(Ok(fetched), Err)
}

/// Asks the devices of one owner for thumbnails, over one connection each.
pub struct Thumbnails<'a> {
    downloads: &'a Downloads,
    owner: &'a UserName,
    /// By address. `None` for a device that has failed, which is not asked again.
    connections: BTreeMap<String, Option<Connection>>,
}

impl<'a> Thumbnails<'a> {
    /// Thumbnails of images of `owner`, for the user of these downloads.
    pub fn of(owner: &'a UserName, downloads: &'a Downloads) -> Self {
        Self { downloads, owner, connections: BTreeMap::new() }
    }

    /// Fetches the thumbnail of an image: a small JPEG that the owner has signed. Any of the owner's devices may have it:
    /// the one on which the photo was sealed.
    ///
    /// # Errors
    /// If the user may not view the image now, none of the owner's devices is online or has a thumbnail of it, or one
    /// sends something else.
    pub fn fetch(&mut self, image: ImageId) -> BoxFuture<'_, Result<Bytes, ThumbnailError>> {
        self.fetch_from_any(image).boxed()
    }

    async fn fetch_from_any(&mut self, image: ImageId) -> Result<Bytes, ThumbnailError> {
        let Downloads { client, user, cluster, timeout, .. } = self.downloads;
        let signed = client.ticket(user.clone(), image).timeout(*timeout).await?;
        let ticket = Ticket::verify(&signed, cluster)?;
        let permit = signed.into();
        let owner = self.owner;
        let is_owners = |holder: &Holder| holder.user == *owner;
        let mut holders = who_has(client, image, *timeout, is_owners).await?;
        holders.retain(is_owners);
        let mut failure = None;
        for holder in &holders {
            let was_open = matches!(self.connections.get(&holder.address), Some(Some(_)));
            let mut answer = self.ask(holder, &ticket, &permit).await;
            // A router may have forgotten the connection, which says nothing about the holder.
            if was_open && matches!(&answer, Err(ThumbnailError::Peer(error)) if error.is_break()) {
                self.connections.remove(&holder.address);
                answer = self.ask(holder, &ticket, &permit).await;
            }
            match answer {
                Ok(thumbnail) => return Ok(thumbnail),
                // If one device has no thumbnail and another one does not answer, report the second error.
                Err(error @ ThumbnailError::Peer(SourceError::Refused(TransferRefusal::NotHeld))) => {
                    failure.get_or_insert(error);
                }
                Err(error) => {
                    self.connections.insert(holder.address.clone(), None);
                    failure = Some(error);
                }
            }
        }
        Err(failure.unwrap_or_else(|| self.offline()))
    }

    async fn ask(
        &mut self,
        holder: &Holder,
        ticket: &Ticket,
        permit: &Bytes,
    ) -> Result<Bytes, ThumbnailError> {
        let offline = self.offline();
        let connection = match self.connections.entry(holder.address.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let own = self.downloads.key.read()?;
                new.insert(Some(self.downloads.connect(&own, holder, ticket.image).await?.0))
            }
        };
        let thumbnail = connection.as_mut().ok_or(offline)?.thumbnail(ticket.image, permit.clone()).await?;
        Ok(thumbnail.verify(ticket.image, &[ticket.owner_key, ticket.sealing_key])?.clone())
    }

    fn offline(&self) -> ThumbnailError {
        ThumbnailError::Offline { owner: self.owner.clone() }
    }
}

/// An image in a gallery.
#[derive(Debug)]
pub struct GalleryImage {
    /// What the cluster says about it.
    pub line: Listing,
    /// The sealed file, if it is in the library.
    pub file: Option<PathBuf>,
    /// Its thumbnail, if there is one.
    pub thumbnail: Option<PathBuf>,
}

/// The images of `owner` that the user owns or may view. Fetches the thumbnails that are not in the library yet, and also
/// returns why some are missing.
///
/// # Errors
/// If the cluster refuses or does not answer, or the library cannot be read.
pub async fn gallery(
    me: &LoggedIn,
    network: Arc<dyn Network>,
    owner: &UserName,
) -> Result<(Vec<GalleryImage>, Option<ThumbnailError>), UserError> {
    let mut lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    lines.retain(|line| line.owner == *owner);
    let library = Library::of(&me.home, &me.user)?;
    let missing = library.fetched_thumbnails().missing(&lines);
    let missing: Vec<ImageId> = missing.into_iter().map(|line| line.image).collect();
    let fetched = match missing.is_empty() {
        true => Ok(Vec::new()),
        false => fetch_thumbnails(me, network, &library, owner, &missing).await,
    };
    let items = if library.exists() { library.items()? } else { Vec::new() };
    let mut files: BTreeMap<_, _> = items.into_iter().map(|item| (item.image, item.path)).collect();
    let image = |line: Listing| GalleryImage {
        file: files.remove(&line.image),
        thumbnail: library.thumbnail(line.image),
        line,
    };
    Ok((lines.into_iter().map(image).collect(), fetched.err()))
}
