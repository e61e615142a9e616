//! The images that a user shows to another one, with thumbnails.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use veil_directory::Listing;
use veil_env::network::Network;
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, UserError};

use crate::{Library, ThumbnailError, fetch_thumbnails};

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
