//! Remembers which photos this device has sealed, so that a batch can be repeated, and which of them have a location.
//!
//! These files are hints. The cluster says whether an image still exists, and its key shows what it contains.

use std::{
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt as _,
    path::PathBuf,
    sync::Arc,
};

use stego::Cover;
use veil_client::Sealed;
use veil_crypto::{
    ContentKey,
    seal::{PermissionBlock, Scratch, SealError, SealedFile, Subject, seal_image},
};
use veil_types::{ImageId, shown};

use crate::{LoggedIn, Photo, UserError, device_sealer::on_a_thread};

impl LoggedIn {
    fn hints(&self) -> PathBuf {
        self.home.folder().join("sealed").join(self.user.as_str())
    }

    fn hint_of(&self, photo: &Photo, title: &str) -> PathBuf {
        let hash = blake3::Hasher::new().update(&photo.digest()).update(title.as_bytes()).finalize();
        self.hints().join(&hash.to_hex()[..32])
    }

    fn location_hint(&self, image: ImageId) -> PathBuf {
        self.hints().join(format!("{image}.location"))
    }

    /// Remembers that a photo was sealed under this title. A failure is only reported.
    pub fn note_sealed(&self, photo: &Photo, title: &str, image: ImageId) {
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(self.hints())?;
            if photo.has_location() {
                fs::write(self.location_hint(image), "")?;
            }
            fs::write(self.hint_of(photo, title), image.to_string())
        };
        if let Err(error) = write() {
            veil_env::warn!("{}: image {image} is not remembered: {error}", shown(&self.hints()));
        }
    }

    /// The image that this device has last made of a photo under this title. It may have been withdrawn since.
    pub fn sealed_before(&self, photo: &Photo, title: &str) -> Option<ImageId> {
        fs::read_to_string(self.hint_of(photo, title)).ok()?.parse().ok()
    }

    /// Whether this device has sealed the image, and its viewers learn where the photo was taken.
    pub fn has_location(&self, image: ImageId) -> bool {
        self.location_hint(image).is_file()
    }

    /// Whether a sealed file is an image of this user that contains this photo. Uses no view.
    ///
    /// # Errors
    /// If that takes the key, and the cluster does not give it, for instance because the image was withdrawn.
    pub async fn is_sealed_from(&self, file: SealedFile, photo: &Photo) -> Result<bool, UserError> {
        let PermissionBlock { image, ref owner, original_len, .. } = *file.block.unverified();
        if *owner != self.user || original_len != photo.bytes().len() as u64 {
            return Ok(false);
        }
        // The file may claim any owner, and opening an image of somebody else would use a view.
        let genuine = self.client.block(image).timeout(self.timeout).await?;
        if genuine.unverified().owner != self.user
            || file.block.verify(&genuine.unverified().cluster).is_err()
        {
            return Ok(false);
        }
        let (key, photo) = (self.key_of_own(image).await?, photo.clone());
        Ok(on_a_thread(move || file.open(&key).is_ok_and(|original| original == *photo.bytes())).await)
    }

    /// Makes the file of an own image again, from its photo.
    ///
    /// # Errors
    /// If the cluster refuses or does not answer, or the image was sealed from another photo.
    pub async fn seal_again(
        &self,
        image: ImageId,
        photo: &Photo,
        cover: Arc<Cover>,
    ) -> Result<Sealed, UserError> {
        let block = self.client.block(image).timeout(self.timeout).await?;
        if block.unverified().owner != self.user {
            return Err(SealError::OtherImage { field: "owner" }.into());
        }
        let (key, photo) = (self.key_of_own(image).await?, photo.clone());
        let sealed = on_a_thread(move || {
            let PermissionBlock { ref owner, owner_key, media, original_len, .. } = *block.unverified();
            let digest = &photo.digest();
            let subject =
                Subject { image, owner, owner_key, media, original_len, digest, key: &key, body: None };
            let (mut scratch, mut png) = (Scratch::default(), Vec::new());
            subject.encrypt(photo.bytes(), &mut scratch)?;
            seal_image(&block, &cover, &mut scratch, &mut png).map(|_| Sealed { image, png: png.into() })
        });
        Ok(sealed.await?)
    }

    /// The views of an owner are not counted.
    async fn key_of_own(&self, image: ImageId) -> Result<ContentKey, UserError> {
        if let Some(key) = self.content_key(image)? {
            return Ok(key);
        }
        let key = self.client.open_view(self.user.clone(), image).timeout(self.timeout).await?.key;
        self.keep_content_key(image, &key);
        Ok(key)
    }
}
