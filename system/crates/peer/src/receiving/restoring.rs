//! Fetches the files that are missing in a library, for instance after a disk was lost.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc, time::Duration};

use stego::StegoError;
use veil_client::ClientError;
use veil_crypto::seal::SealError;
use veil_directory::Listing;
use veil_env::{FileError, network::Network};
use veil_types::ImageId;
use veil_user::{CopyError, LoggedIn, Reading, UserError, pictures};

use crate::{
    DownloadError, Downloaded, Downloads, Library, OnEvent, listed::images_of_strangers, transfer::image_in,
};

/// Gives damaged files of a library the further ending `.damaged`, so that their images count as missing. Returns the images
/// with the new paths. Waits for up to `timeout` for a file that another program is changing.
///
/// # Errors
/// If the library cannot be read, or a file cannot be renamed.
pub fn set_damaged_aside(library: &Library, timeout: Duration) -> Result<Vec<(ImageId, PathBuf)>, UserError> {
    let readable: BTreeMap<PathBuf, ImageId> =
        library.items()?.into_iter().map(|item| (item.path, item.image)).collect();
    let mut damaged = Vec::new();
    for path in pictures(library.folder())? {
        // Without a permission block, only the name tells a damaged file from another picture.
        let in_name = || image_in(path.file_name()?.to_str()?);
        let Some(image) = readable.get(&path).copied().or_else(in_name) else { continue };
        let read = Reading::open(&path, timeout).and_then(|copy| match copy.read()?.block.is_consistent() {
            true => Ok(()),
            false => Err(SealError::Forged.into()),
        });
        if let Err(CopyError::Seal(error)) = read {
            if matches!(error, SealError::Picture(StegoError::NewerVersion { .. })) {
                tracing::warn!("{}: {error}", veil_types::shown(&path));
                continue;
            }
            let aside = path.with_added_extension("damaged");
            fs::rename(&path, &aside).map_err(FileError::at(&path))?;
            damaged.push((image, aside));
        }
    }
    Ok(damaged)
}

/// Fetches images that are `missing` in a library from the peers of others, one after the other. Images of strangers
/// are left out. Passes the result for each of the others to `on_result`.
///
/// # Errors
/// If the cluster refuses or does not answer, the user's key is missing, or `on_result` fails. The rest is not fetched then.
pub async fn fetch_missing<E>(
    me: &LoggedIn,
    network: Arc<dyn Network>,
    library: &Library,
    missing: &[Listing],
    on_event: OnEvent,
    mut on_result: impl FnMut(&Listing, Result<Downloaded, DownloadError>) -> Result<(), E>,
) -> Result<(), E>
where
    E: From<ClientError> + From<UserError> + From<DownloadError>,
{
    let strangers = images_of_strangers(&me.client, &me.user).await?;
    let downloads = Downloads::of(me, network).await?.telling(on_event);
    for line in missing.iter().filter(|line| !strangers.contains_key(&line.image)) {
        let path = library.path_for(line.image, &line.title);
        match downloads.download(line.image, path, Some(library), &mut |_| {}).await {
            // The cluster does not answer, or the user's key is missing.
            Err(error @ DownloadError::User(_)) if !error.is_final() => return Err(error.into()),
            fetched => on_result(line, fetched)?,
        }
    }
    Ok(())
}
