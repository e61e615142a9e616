//! Remembers which users were refused views of an image on this device, in a text file with one line for each. No rule
//! grants them views when they ask again.

use std::{collections::BTreeSet, fs, io::ErrorKind, path::PathBuf};

use veil_env::{FileError, files::secret};
use veil_types::{ImageId, UserName};

use crate::{Home, UserError};

/// How many refusals are remembered. Older ones are forgotten.
const KEPT: usize = 10_000;

/// An image, and a user who was refused views of it.
pub type Refused = (ImageId, UserName);

impl Home {
    fn refused_file(&self, user: &UserName) -> PathBuf {
        self.folder().join("users").join(format!("{user}.refused"))
    }

    /// The refusals of a user, the latest last.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn refused(&self, user: &UserName) -> Result<Vec<Refused>, UserError> {
        let path = self.refused_file(user);
        let text = match fs::read(&path).and_then(|bytes| Ok(veil_types::text::decode_lines(&bytes)?)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            text => text.map_err(FileError::at(&path))?,
        };
        let refused = |line: &str| {
            let (image, user) = line.split_once(' ')?;
            Some((image.parse().ok()?, user.parse().ok()?))
        };
        Ok(text.lines().filter_map(refused).collect())
    }

    /// Notes that a user has refused somebody views of an image.
    ///
    /// # Errors
    /// If the file cannot be changed.
    pub fn note_refused(
        &self,
        user: &UserName,
        new: impl IntoIterator<Item = Refused>,
    ) -> Result<(), UserError> {
        // Another program may add some at the same time.
        let _lock = self.lock_users()?;
        let mut refused = self.refused(user)?;
        let new: BTreeSet<_> = new.into_iter().collect();
        refused.retain(|known| !new.contains(known));
        refused.extend(new);
        let latest = refused.iter().skip(refused.len().saturating_sub(KEPT));
        let lines: Vec<_> = latest.map(|(image, user)| format!("{image} {user}")).collect();
        Ok(secret::replace(&self.refused_file(user), &lines.join("\n"), secret::PRIVATE)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_are_remembered_in_a_file_that_is_held_still() {
        let folder = tempfile::tempdir().unwrap();
        let (home, anna) = (Home::new(folder.path()), "anna".parse().unwrap());
        let refused = |image, user: &str| -> Refused { (ImageId(image), user.parse().unwrap()) };
        assert_eq!(home.refused(&anna).unwrap(), []);
        home.note_refused(&anna, [refused(9, "ben"), refused(10, "carl")]).unwrap();
        home.note_refused(&anna, [refused(9, "ben")]).unwrap();
        assert_eq!(
            fs::read_to_string(folder.path().join("users/anna.refused")).unwrap(),
            "0000000000000000000000000000000a carl\n00000000000000000000000000000009 ben\n"
        );
        assert_eq!(home.refused(&anna).unwrap(), [refused(10, "carl"), refused(9, "ben")]);
        home.note_refused(&anna, (0..KEPT as u128).map(|image| refused(image, "dora"))).unwrap();
        let kept = home.refused(&anna).unwrap();
        assert_eq!((kept.len(), &kept[0]), (KEPT, &refused(0, "dora")));
    }
}
