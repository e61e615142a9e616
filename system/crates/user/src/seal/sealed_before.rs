//! Remembers which photos this device has sealed, so that a batch can be repeated, and which of them have a location.
//!
//! These files are hints. The cluster says whether an image still exists, and its key shows what it contains.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use stego::Cover;
use veil_client::{ClientError, Sealed};
use veil_crypto::{
    ContentKey,
    seal::{PermissionBlock, Scratch, SealError, SealedFile, Subject, has_location, seal_image},
};
use veil_directory::Refusal;
use veil_types::ImageId;

use crate::{
    LoggedIn, Photo, Reading, UserError, device::hint::write_hint, seal::device_sealer::on_a_thread,
    split_title,
};

impl LoggedIn {
    pub(crate) fn hints(&self) -> PathBuf {
        self.home.folder().join("sealed").join(self.user.as_str())
    }

    /// Remembers where a sealed file was written while this device had no library.
    pub fn note_output(&self, image: ImageId, file: &Path) {
        let link = self.outputs().join(image.to_string());
        let linked = fs::create_dir_all(self.outputs())
            .and_then(|()| std::os::unix::fs::symlink(file.canonicalize()?, link));
        if let Err(error) = linked {
            tracing::debug!("a later peer will not find the file of image {image}: {error}");
        }
    }

    /// The folder with links to such files, named after their images.
    pub fn outputs(&self) -> PathBuf {
        self.hints().join("outputs")
    }

    fn hint_of(&self, photo: &Photo, title: &str) -> PathBuf {
        let hash = blake3::Hasher::new().update(&photo.digest()).update(title.as_bytes()).finalize();
        self.hints().join(&hash.to_hex()[..32])
    }

    fn location_hint(&self, image: ImageId, has_location: bool) -> PathBuf {
        self.hints().join(format!("{image}.{}", if has_location { "location" } else { "no-location" }))
    }

    /// Remembers that a photo was sealed under this title. A failure is only reported.
    pub fn note_sealed(&self, photo: &Photo, title: &str, image: ImageId) {
        write_hint(&self.location_hint(image, photo.has_location()), "");
        write_hint(&self.hint_of(photo, title), &image.to_string());
        // An image outside of albums has no other hint than this, and must keep it.
        let by_name = self.hint_of(photo, split_title(title).1);
        if !by_name.exists() {
            write_hint(&by_name, &image.to_string());
        }
    }

    /// The image that this device has last made of a photo under this title, or else one under its name in any album. It
    /// may have been withdrawn since.
    pub fn sealed_before(&self, photo: &Photo, title: &str) -> Option<ImageId> {
        let read = |name| fs::read_to_string(self.hint_of(photo, name)).ok()?.parse().ok();
        read(title).or_else(|| read(split_title(title).1))
    }

    /// Whether this device knows that the viewers of an image learn where the photo was taken.
    pub fn has_location(&self, image: ImageId) -> bool {
        self.known_location(image) == Some(true)
    }

    /// Whether an image has a location. `None` unless this device has sealed it, or [looked](Self::look_for_location).
    pub fn known_location(&self, image: ImageId) -> Option<bool> {
        [true, false].into_iter().find(|has_location| self.location_hint(image, *has_location).is_file())
    }

    /// Finds out from its sealed file whether an own image has a location, and remembers that. `None` without a file. Uses
    /// no view.
    ///
    /// # Errors
    /// If the image is not the user's, the cluster does not answer, or the file does not open.
    pub async fn look_for_location(
        &self,
        image: ImageId,
        file: Option<&Path>,
    ) -> Result<Option<bool>, UserError> {
        if self.client.block(image).timeout(self.timeout).await?.unverified().owner != self.user {
            return Err(ClientError::from(Refusal::NotOwner { image, user: self.user.clone() }).into());
        }
        let Some(path) = file.map(Path::to_owned) else { return Ok(None) };
        let (key, timeout) = (self.key_of_own(image).await?, self.timeout);
        let found = on_a_thread(move || -> Result<bool, UserError> {
            let original = Reading::open(&path, timeout)?.read()?.open(&key)?;
            Ok(has_location(&original))
        });
        let found = found.await?;
        write_hint(&self.location_hint(image, found), "");
        Ok(Some(found))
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
