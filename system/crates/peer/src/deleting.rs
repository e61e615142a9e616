//! Deletes photos and accounts.

use std::collections::BTreeSet;

use veil_client::Credential;
use veil_types::ImageId;
use veil_user::{LoggedIn, UserError};

use crate::Library;

/// Deletes images from this device. The user's own are withdrawn first, so that nobody waits for them in vain. Returns how
/// many were withdrawn.
///
/// # Errors
/// If the cluster refuses or does not answer, in which case no file is deleted; or if a file cannot be deleted.
pub async fn delete_images(me: &LoggedIn, images: &[ImageId]) -> Result<usize, UserError> {
    let library = Library::of(&me.home, &me.user)?;
    let own: BTreeSet<ImageId> = me.own_images().await?.iter().map(|line| line.image).collect();
    let (own, others): (Vec<ImageId>, Vec<ImageId>) = images.iter().partition(|image| own.contains(image));
    me.withdraw_all(&own).await?;
    // Some may have been withdrawn on another device.
    me.forget_content_keys(&others)?;
    library.delete(images)?;
    Ok(own.len())
}

/// [Closes](LoggedIn::close_account) the user's account, and deletes the library. Returns how many images were withdrawn.
///
/// # Errors
/// If the credential is wrong, the cluster does not answer, or a file cannot be deleted.
pub async fn delete_account(me: &LoggedIn, credential: &Credential) -> Result<usize, UserError> {
    let library = Library::location(&me.home, &me.user)?;
    me.close_account(credential, || library.delete_all()).await
}
