//! Finds images by id or title, and the newest one that the user can view.

use std::collections::BTreeSet;

use veil_client::ClientError;
use veil_directory::Listing;
use veil_types::{ImageId, UserName, one_line};
use veil_user::{LoggedIn, UserError};

use crate::{Library, listed::images_of_strangers};

/// An image that a user has named by its id or title.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named {
    /// Its id in the directory.
    pub image: ImageId,
    /// Its title, as far as it is known.
    pub title: String,
}

/// Why an image was not found.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum FindError {
    /// The cluster refused or did not answer, or a file cannot be read.
    #[error("{0}")]
    User(#[from] UserError),
    /// There is no image of this title.
    #[error("{}: you have no image of this title", one_line(title))]
    Unknown { title: String },
    /// Several images have this title.
    #[error("{}: several images have this title: {}. Name one by its id", one_line(title), listed(images))]
    Several { title: String, images: Vec<ImageId> },
    /// The newest image is a stranger's, and the user may mean that of somebody else.
    #[error(
        "the newest image, {image}, is from {owner}, whom you do not know yet: name the image that you want to view"
    )]
    OfStranger { image: ImageId, owner: UserName },
}

impl From<ClientError> for FindError {
    fn from(error: ClientError) -> Self {
        Self::User(error.into())
    }
}

fn listed(images: &[ImageId]) -> String {
    images.iter().map(ImageId::to_string).collect::<Vec<_>>().join(", ")
}

/// Finds the image with this id or title among those that the user owns or may view. If several have the title, those of
/// `owner` count first. If the cluster does not answer, looks for it in the library.
///
/// # Errors
/// If there is no such image, or it is not clear which one is meant.
pub async fn find(me: &LoggedIn, named: &str, owner: Option<&UserName>) -> Result<Named, FindError> {
    let id = named.parse::<ImageId>().ok();
    if let [image] = *Library::location(&me.home, &me.user)?.named(named)
        && me.is_cluster_away().await
    {
        return Ok(Named { image, title: if id.is_some() { String::new() } else { named.to_owned() } });
    }
    let lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    match id {
        Some(image) => {
            let line = lines.into_iter().find(|line| line.image == image);
            Ok(Named { image, title: line.map(|line| line.title).unwrap_or_default() })
        }
        None => match with_title(lines.clone(), named, owner) {
            // A photo can be named without its album.
            Err(FindError::Unknown { .. }) => {
                let without_album = |line: Listing| Listing {
                    title: veil_user::split_title(&line.title).1.to_owned(),
                    ..line
                };
                with_title(lines.into_iter().map(without_album).collect(), named, owner)
            }
            found => found,
        },
    }
}

fn with_title(mut lines: Vec<Listing>, title: &str, owner: Option<&UserName>) -> Result<Named, FindError> {
    lines.retain(|line| !line.title.is_empty());
    lines = veil_types::text::best_matches(title, lines, |line| &line.title);
    if lines.iter().any(|line| Some(&line.owner) == owner) {
        lines.retain(|line| Some(&line.owner) == owner);
    }
    let title = title.to_owned();
    match lines.as_slice() {
        [] => Err(FindError::Unknown { title }),
        [line] => Ok(Named { image: line.image, title: line.title.clone() }),
        several => Err(FindError::Several { title, images: several.iter().map(|line| line.image).collect() }),
    }
}

/// The newest image in the user's library that is from somebody else, and of which the user has views left.
///
/// # Errors
/// If the cluster does not answer, or the library cannot be read. Also if that image is a stranger's, and there are some of
/// other owners: anybody can send an image just after the one that the user waits for, and opening it makes them a contact.
pub async fn newest_to_view(me: &LoggedIn) -> Result<Option<Named>, FindError> {
    let library = Library::of(&me.home, &me.user)?;
    let items = if library.exists() { library.items()? } else { Vec::new() };
    let here: BTreeSet<ImageId> = items.into_iter().map(|item| item.image).collect();
    let lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?.into_iter();
    let to_view: Vec<Listing> = lines
        .filter(|line| line.views_left.is_some_and(|left| left > 0) && here.contains(&line.image))
        .collect();
    // Ids begin with the time.
    let Some(Listing { image, title, owner, .. }) = to_view.iter().max_by_key(|line| line.image).cloned()
    else {
        return Ok(None);
    };
    if to_view.iter().any(|line| line.owner != owner)
        && images_of_strangers(&me.client, &me.user).await?.contains_key(&image)
    {
        return Err(FindError::OfStranger { image, owner });
    }
    Ok(Some(Named { image, title }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_means_the_image_of_whoever_was_named() {
        let user = |name: &str| -> UserName { name.parse().unwrap() };
        let line = |id, owner: &str, title: &str| Listing {
            image: ImageId(id),
            owner: user(owner),
            length: 1,
            views_left: None,
            title: title.to_owned(),
        };
        let lines = || {
            vec![line(1, "anna", "Lake"), line(2, "ben", "Lake"), line(3, "ben", "Sea"), line(4, "ben", "")]
        };
        let found = |title, owner: Option<&str>| {
            let owner = owner.map(user);
            with_title(lines(), title, owner.as_ref()).map(|named| named.image.0).map_err(|e| e.to_string())
        };
        assert_eq!(found("Sea", None), Ok(3));
        assert_eq!((found("Lake", Some("anna")), found("Lake", Some("ben"))), (Ok(1), Ok(2)));
        // The owner is only determined later.
        assert_eq!(found("Sea", Some("anna")), Ok(3));
        for owner in [None, Some("carl")] {
            let message = found("Lake", owner).unwrap_err();
            let both = format!("{}, {}", ImageId(1), ImageId(2));
            assert_eq!(message, format!("Lake: several images have this title: {both}. Name one by its id"));
        }
        assert_eq!(found("", None), Err(": you have no image of this title".to_owned()));
    }
}
