//! Finds out which of the user's images tell their viewers where they were taken. Whatever grants views of an image that
//! is sealed already asks here, and tells the owner.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use futures_util::future::join_all;
use veil_client::ClientError;
use veil_directory::Refusal;
use veil_env::os_error::with_causes;
use veil_types::{ImageId, count_of};
use veil_user::{LoggedIn, QueuedChange, UserError};

use crate::Library;

/// How many images are opened at a time. Each is in memory meanwhile.
const AT_A_TIME: usize = 4;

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
        let (mut all, mut rest) = (Self::default(), Vec::new());
        for image in images {
            match me.known_location(image) {
                Some(has_location) => all.found.extend(has_location.then_some(image)),
                None => rest.push(image),
            }
        }
        if rest.is_empty() {
            return all;
        }
        let (files, mut is_away) = (files_of(me), me.is_cluster_away().await);
        for some in rest.chunks(AT_A_TIME) {
            if is_away {
                all.unknown.extend(some);
                continue;
            }
            let look = |image: &ImageId| me.look_for_location(*image, files.get(image).map(PathBuf::as_path));
            let results = join_all(some.iter().map(look)).await;
            for (image, result) in some.iter().zip(results) {
                is_away |= matches!(&result, Err(UserError::Client(error)) if error.is_unanswered());
                all.add(*image, result);
            }
        }
        all
    }

    fn add(&mut self, image: ImageId, has_location: Result<Option<bool>, UserError>) {
        match has_location {
            Ok(Some(has_location)) => self.found.extend(has_location.then_some(image)),
            Ok(None) => self.unknown.push(image),
            // It cannot be granted either.
            Err(UserError::Client(ClientError::Refused(
                Refusal::UnknownImage { .. } | Refusal::NotOwner { .. },
            ))) => {}
            Err(error) => {
                tracing::debug!("image {image} is not opened: {}", with_causes(&error));
                self.unknown.push(image);
            }
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_hides_the_warning_only_if_the_image_cannot_be_granted() {
        let (mut all, image) = (Locations::default(), ImageId(1));
        let refused = |refusal| Err(UserError::Client(ClientError::Refused(refusal)));
        all.add(image, refused(Refusal::NotOwner { image, user: "ben".parse().unwrap() }));
        assert!(all.is_empty());
        all.add(image, refused(Refusal::NoSession));
        assert_eq!(all.unknown, [image]);
    }
}
