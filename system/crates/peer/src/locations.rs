//! Finds out which of the user's images tell their viewers where they were taken. Whatever grants views of an image that
//! is sealed already asks here, and tells the owner.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use veil_client::ClientError;
use veil_env::os_error::with_causes;
use veil_types::{ImageId, count_of};
use veil_user::{LoggedIn, QueuedChange, UserError};

use crate::Library;

/// What the owner has to be told before others get some images. It is displayed as a sentence, unless it is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Locations {
    /// The images that have a location.
    pub found: Vec<ImageId>,
    /// The images that this device cannot look into.
    pub unknown: Vec<ImageId>,
}

impl Locations {
    /// Those of the images of which these changes grant views.
    pub async fn granted_by(me: &LoggedIn, changes: &[QueuedChange]) -> Self {
        let images: BTreeSet<ImageId> = changes.iter().filter_map(QueuedChange::granted_image).collect();
        Self::of(me, images).await
    }

    /// Those of these images. One that was sealed on another device, or by an earlier release, is opened once from the
    /// library. That uses no view.
    pub async fn of(me: &LoggedIn, images: impl IntoIterator<Item = ImageId>) -> Self {
        let (mut all, mut files, mut is_away) = (Self::default(), None, false);
        for image in images {
            let mut has_location = me.known_location(image);
            if has_location.is_none() && !is_away {
                let file = files.get_or_insert_with(|| files_of(me)).get(&image);
                match me.look_for_location(image, file.map(PathBuf::as_path)).await {
                    Ok(found) => has_location = found,
                    // It cannot be granted either.
                    Err(UserError::Client(ClientError::Refused(_))) => continue,
                    Err(UserError::Client(_)) => is_away = true,
                    Err(error) => veil_env::debug!("image {image} is not opened: {}", with_causes(&error)),
                }
            }
            match has_location {
                Some(true) => all.found.push(image),
                Some(false) => {}
                None => all.unknown.push(image),
            }
        }
        all
    }

    /// Whether there is nothing to tell.
    pub fn is_empty(&self) -> bool {
        self.found.is_empty() && self.unknown.is_empty()
    }
}

/// A library that cannot be read has no files to look into.
fn files_of(me: &LoggedIn) -> BTreeMap<ImageId, PathBuf> {
    Library::of(&me.home, &me.user).ok().and_then(|library| library.files().ok()).unwrap_or_default()
}

impl fmt::Display for Locations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |images: &[ImageId]| match images {
            [] => None,
            [image] => Some(format!("image {image}")),
            _ => Some(count_of(u32::try_from(images.len()).unwrap_or(u32::MAX), "photo")),
        };
        let found = named(&self.found).map(|images| format!("viewers get the location of {images}"));
        let unknown = named(&self.unknown)
            .map(|images| format!("this device cannot check whether viewers get the location of {images}"));
        f.write_str(&Vec::from_iter(found.into_iter().chain(unknown)).join(", and "))
    }
}
