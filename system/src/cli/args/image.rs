//! Finds the image that a command is about.

use std::{
    ffi::OsStr,
    fs,
    path::{Component, Path},
};

use anyhow::Context;
use veil_crypto::seal::SealedFile;
use veil_peer::{FindError, Named, find};
use veil_types::{ImageId, UserName, one_line, text::best_matches};
use veil_user::{LoggedIn, Photo, PhotoError, split_title};

use super::{file::LOCK_TIMEOUT, session::is_unanswered};
use crate::cli::{
    read_sealed,
    terminal::{escape::shown, output::STANDARD},
};

/// The image with this id, in this sealed file, or with this title. If several have the title, those of `owner` count
/// first.
pub(crate) async fn image_of(me: &LoggedIn, named: &OsStr, owner: &UserName) -> anyhow::Result<ImageId> {
    let found = identify(me, named, owner).await.map(|found| found.image);
    if *owner != me.user {
        return found;
    }
    let found = found.or_else(|error| by_receipt(me, named, error, |title| title));
    found.or_else(|error| by_receipt(me, named, error, |title| split_title(title).1))
}

/// While the cluster does not answer, the only own image for which this `part` of its receipt's title matches.
fn by_receipt(
    me: &LoggedIn,
    named: &OsStr,
    error: anyhow::Error,
    part: fn(&str) -> &str,
) -> anyhow::Result<ImageId> {
    let receipts = if is_unanswered(&error) && !named.is_empty() {
        me.journal().receipts()?
    } else {
        return Err(error);
    };
    match &best_matches(&named.to_string_lossy(), receipts.into_values().collect::<Vec<_>>(), |one| {
        part(&one.title)
    })[..]
    {
        [only] => Ok(only.image),
        _ => Err(error),
    }
}

/// The same for a command that cannot be undone. The title must have the album, because names repeat in albums, and a
/// repeated command would take the next one.
pub(crate) async fn exact_image_of(me: &LoggedIn, named: &OsStr) -> anyhow::Result<ImageId> {
    let Named { image, title } = match identify(me, named, &me.user).await {
        Ok(found) => found,
        Err(error) => return by_receipt(me, named, error, |title| title),
    };
    if title.is_empty() {
        return Ok(image);
    }
    // That title may lack the album.
    let Named { title, .. } = find(me, &image.to_string(), None).await?;
    anyhow::ensure!(
        split_title(&title).0.is_none() || split_title(&named.to_string_lossy()).0.is_some(),
        "{}: you have no image of this title outside an album. If you mean \"{}\", name it so, or as {image}",
        shown(named.as_ref()),
        one_line(&title)
    );
    Ok(image)
}

/// The image, with its title if it was found by that.
async fn identify(me: &LoggedIn, named: &OsStr, owner: &UserName) -> anyhow::Result<Named> {
    // An id is always valid text.
    if let Ok(image) = named.to_string_lossy().parse::<ImageId>() {
        return Ok(Named { image, title: String::new() });
    }
    let path = Path::new(named);
    if is_file(path) {
        if let Some(found) = behind_path(me, path, Some(owner)).await? {
            return Ok(found);
        }
        let bytes = read_sealed(path, LOCK_TIMEOUT)?;
        let sealed = match named == STANDARD {
            true => SealedFile::read(&bytes).map(Some),
            // This may be the photo from which the image was sealed, and whose name is its title.
            false => SealedFile::read_unless_plain(&bytes),
        };
        if let Some(file) = sealed.with_context(|| shown(path))? {
            return Ok(Named { image: file.block.unverified().image, title: String::new() });
        }
    }
    find_named(me, named, Some(owner)).await
}

/// The image whose title looks like this path, unless a sealed file is there.
pub(crate) async fn behind_path(
    me: &LoggedIn,
    path: &Path,
    owner: Option<&UserName>,
) -> anyhow::Result<Option<Named>> {
    if !may_be_title(path) {
        return Ok(None);
    }
    // Albums are often named after their folders.
    if path.is_dir() && is_album(me, &path.to_string_lossy()).await {
        return find_named(me, path.as_os_str(), owner).await.map(Some);
    }
    with_title(me, path, owner).await
}

/// Whether a path may be a title as well, because no sealed file is there. It may be another photo of the same name, a
/// folder, or nothing, as for `AC/DC`.
pub(crate) fn may_be_title(path: &Path) -> bool {
    if path.as_os_str() == STANDARD || !matches!(path.components().next(), Some(Component::Normal(_))) {
        return false;
    }
    // A pipe can be read only once.
    if !path.is_file() {
        return path.is_dir() || !path.exists();
    }
    // The mark saves reading most sealed files twice.
    !matches!(Photo::rule_out(path), Ok(Some(PhotoError::Sealed)))
        && read_sealed(path, LOCK_TIMEOUT)
            .is_ok_and(|bytes| matches!(SealedFile::read_unless_plain(&bytes), Ok(None)))
}

/// The image with this id or title, if there is one.
async fn with_title(me: &LoggedIn, named: &Path, owner: Option<&UserName>) -> anyhow::Result<Option<Named>> {
    match find(me, &named.to_string_lossy(), owner).await {
        Err(FindError::Unknown { .. }) => Ok(None),
        Err(error @ FindError::Several { .. }) => anyhow::bail!("{error}; `veil list` shows which is which"),
        found => Ok(Some(found?)),
    }
}

/// The image with this id or title. No sealed file has this name.
pub(crate) async fn find_named(
    me: &LoggedIn,
    named: &OsStr,
    owner: Option<&UserName>,
) -> anyhow::Result<Named> {
    if let Some(found) = with_title(me, named.as_ref(), owner).await? {
        return Ok(found);
    }
    let why = match is_album(me, &named.to_string_lossy()).await {
        true => "this is an album, not an image: see `veil album --help`",
        false => "there is no such sealed file, and you have no image of this title",
    };
    anyhow::bail!("{}: {why}", shown(named.as_ref()))
}

/// Whether the user knows an album of this name. For messages: `false` if the cluster does not answer.
pub(crate) async fn is_album(me: &LoggedIn, name: &str) -> bool {
    !best_matches(name, me.albums().await.unwrap_or_default(), |album| &album.name).is_empty()
}

/// Whether a text means a file, because the file exists, or because it cannot mean anything else.
pub(crate) fn is_file(path: &Path) -> bool {
    // Even a broken link means that the user has named a file.
    path.as_os_str() == STANDARD
        || fs::symlink_metadata(path).is_ok()
        || path.components().count() != 1
        || path.is_absolute()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_no_title() {
        for path in ["-", "./lake", "/lake", "photos/lake.png", "src"] {
            assert!(is_file(Path::new(path)), "{path}");
        }
        for title in ["lake.jpg", "The lake", "..."] {
            assert!(!is_file(Path::new(title)), "{title}");
        }
    }
}
