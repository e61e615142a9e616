//! Keeps the content keys of a user's own images on this device, so that they can be viewed without the cluster.
//!
//! A key is kept when the user seals an image on this device, or opens it here. Withdrawing the image deletes it.

use std::{
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::DirBuilderExt as _,
    path::PathBuf,
};

use veil_crypto::ContentKey;
use veil_env::{
    FileError,
    files::secret::{self, PRIVATE},
    os_error::with_causes,
};
use veil_types::ImageId;

use crate::{LoggedIn, UserError};

impl LoggedIn {
    fn content_keys(&self) -> PathBuf {
        self.home.folder().join("content-keys").join(self.user.as_str())
    }

    /// Keeps the content key of one of the user's own images. The cluster has the key, too, so an error is only
    /// reported.
    pub(crate) fn keep_content_key(&self, image: ImageId, key: &ContentKey) {
        if let Err(error) = self.write_content_key(image, key) {
            tracing::warn!("image {image} can only be viewed with the cluster: {}", with_causes(&error));
        }
    }

    fn write_content_key(&self, image: ImageId, key: &ContentKey) -> Result<(), UserError> {
        let folder = self.content_keys();
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(FileError::at(&folder))?;
        let text = blake3::Hash::from_bytes(*key.as_bytes()).to_hex();
        Ok(secret::replace(&folder.join(image.to_string()), &text, PRIVATE)?)
    }

    /// The content key of one of the user's own images, if it is on this device.
    pub(crate) fn content_key(&self, image: ImageId) -> Result<Option<ContentKey>, UserError> {
        let text = secret::read_if_there(&self.content_keys().join(image.to_string()))?;
        // A damaged file counts as a missing one: the cluster has the key, too.
        let bytes = text.and_then(|text| blake3::Hash::from_hex(text.trim()).ok());
        Ok(bytes.map(|bytes| ContentKey::from_bytes(*bytes.as_bytes())))
    }

    /// Deletes the content key and the receipt of an image that is withdrawn.
    pub(crate) fn forget_content_key(&self, image: ImageId) -> Result<(), UserError> {
        // A full disk must not prevent a deletion.
        if let Err(error) = self.journal().note_withdrawn(&self.user, image) {
            tracing::warn!("this deletion would not be repeated after a restore: {}", with_causes(&error));
        }
        let path = self.content_keys().join(image.to_string());
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(FileError::at(&path)(error).into()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use veil_client::Client;
    use veil_env::network::Pipes;

    use super::*;
    use crate::{Home, OnProgress, StoredSession};

    #[tokio::test]
    async fn golden_bytes_of_a_content_key() {
        let folder = tempfile::tempdir().unwrap();
        let client = Client::new(Arc::new(Pipes::default()), vec!["n1".to_owned()], 1).unwrap();
        let session = StoredSession { token: client.draw_token(), expires_ms: 0 };
        let home = Home::new(folder.path());
        let (user, on_progress) = ("anna".parse().unwrap(), OnProgress::new(drop));
        let me = LoggedIn { user, home, client, session, timeout: Duration::ZERO, on_progress };
        let image = ImageId(9);
        assert_eq!(me.content_key(image).unwrap(), None);
        me.keep_content_key(image, &ContentKey::from_bytes([0xab; 32]));
        let path = folder.path().join("content-keys/anna/00000000000000000000000000000009");
        assert_eq!(fs::read_to_string(&path).unwrap(), "ab".repeat(32) + "\n");
        assert_eq!(test_support::mode(&path), 0o600);
        assert_eq!(me.content_key(image).unwrap(), Some(ContentKey::from_bytes([0xab; 32])));
        for damaged in [&b"ab"[..], &[0; 65], &[0xe9; 65]] {
            fs::write(&path, damaged).unwrap();
            assert_eq!(me.content_key(image).unwrap(), None);
        }
        me.forget_content_key(image).unwrap();
        me.forget_content_key(image).unwrap();
        assert!(!path.exists());
    }
}
