//! Where simulated users keep their sealed images.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use veil_peer::{
    Library,
    transfer::{HashCache, Holding, SignedThumbnail},
};
use veil_types::{ImageId, UserName};

use crate::peer::identity::key_pair;

/// The name of a file in the folder of a peer process. It has a line for each image of one of its users, and only
/// grows.
const HELD: &str = "held.txt";

/// The libraries of all simulated users. Each peer process has the folder with those of its users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Libraries {
    /// The folder of each process.
    pub folders: Vec<PathBuf>,
}

impl Libraries {
    /// The folder of the process that serves a user. It depends on the user's name.
    fn folder_of(&self, user: &UserName) -> &Path {
        let hash = blake3::hash(user.as_str().as_bytes());
        let place = usize::from(hash.as_bytes()[0]) % self.folders.len().max(1);
        self.folders.get(place).map_or(Path::new(""), PathBuf::as_path)
    }

    /// The library of a user.
    pub fn library(&self, user: &UserName) -> Library {
        library_in(self.folder_of(user), user)
    }

    /// Adds an image to the library of its owner, who signs the manifest of the file and the thumbnail, if there is
    /// one. Returns the hash that all copies share.
    ///
    /// # Errors
    /// If the file cannot be written, or is not a sealed image.
    pub fn put(
        &self,
        owner: &UserName,
        image: ImageId,
        png: &[u8],
        thumbnail: Option<&Bytes>,
    ) -> io::Result<[u8; 32]> {
        let (library, key) = (self.library(owner), key_pair(owner, 0));
        fs::create_dir_all(library.folder())?;
        let path = library.put(image, "", png).map_err(io::Error::other)?;
        let signed = Holding::sign(&path, image, &key, &HashCache::default());
        let manifest = *signed.map_err(io::Error::other)?.manifest();
        manifest.write(&library.manifest_file(image))?;
        if let Some(thumbnail) = thumbnail {
            let signed = SignedThumbnail::sign(image, thumbnail.clone(), &key);
            library.show_thumbnail(image, &signed).map_err(io::Error::other)?;
        }
        self.hold(owner, image)?;
        Ok(manifest.unverified().root)
    }

    /// Informs the peer process of a user that this image is in the user's library.
    ///
    /// # Errors
    /// If the file for this cannot be written.
    pub fn hold(&self, user: &UserName, image: ImageId) -> io::Result<()> {
        let mut held = File::options().create(true).append(true).open(self.folder_of(user).join(HELD))?;
        // In a single write, because several generators write to this file.
        held.write_all(format!("{user} {image}\n").as_bytes())
    }
}

/// The library of a user in the folder of a peer process.
pub(crate) fn library_in(folder: &Path, user: &UserName) -> Library {
    Library::at(folder.join(user.as_str()))
}

/// The hash that all copies of a sealed file share, read from the file itself.
///
/// # Errors
/// If the file cannot be read, or is not a sealed image.
pub fn root_of(path: &Path, image: ImageId, user: &UserName) -> io::Result<[u8; 32]> {
    let holding = Holding::sign(path, image, &key_pair(user, 0), &HashCache::default());
    Ok(holding.map_err(io::Error::other)?.manifest().unverified().root)
}

/// Reads the images of a peer process's users as they are added.
#[derive(Debug)]
pub(crate) struct Held {
    path: PathBuf,
    file: Option<io::BufReader<File>>,
    /// The beginning of an incomplete line.
    line: String,
}

impl Held {
    /// Starts reading at the beginning of the file.
    pub(crate) fn in_folder(folder: &Path) -> Self {
        Self { path: folder.join(HELD), file: None, line: String::new() }
    }

    /// The next image; `None` if there is none yet. Invalid entries are skipped.
    pub(crate) fn next(&mut self) -> io::Result<Option<(UserName, ImageId)>> {
        let file = match &mut self.file {
            Some(file) => file,
            None => match File::open(&self.path) {
                Ok(file) => self.file.insert(io::BufReader::new(file)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                Err(error) => return Err(error),
            },
        };
        loop {
            io::BufRead::read_line(file, &mut self.line)?;
            if !self.line.ends_with('\n') {
                return Ok(None);
            }
            let line = std::mem::take(&mut self.line);
            let held = line.trim_end().split_once(' ');
            if let Some(held) = held.and_then(|(user, image)| Some((user.parse().ok()?, image.parse().ok()?)))
            {
                return Ok(Some(held));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_learns_what_its_users_have() {
        let folder = tempfile::tempdir().unwrap();
        let folders = ["p1", "p2"].map(|name| folder.path().join(name)).to_vec();
        folders.iter().for_each(|folder| fs::create_dir(folder).unwrap());
        let libraries = Libraries { folders: folders.clone() };
        let mut held: Vec<_> = folders.iter().map(|folder| Held::in_folder(folder)).collect();
        let mut read = || -> usize {
            held.iter_mut().map(|held| std::iter::from_fn(|| held.next().unwrap()).count()).sum()
        };
        assert_eq!(read(), 0);
        let users: Vec<UserName> = (0..20).map(|user| format!("u{user}").parse().unwrap()).collect();
        users.iter().for_each(|user| libraries.hold(user, ImageId(7)).unwrap());
        assert_eq!((read(), read()), (20, 0));
        assert!(users.iter().any(|user| libraries.folder_of(user) == folders[0]));
        assert!(users.iter().any(|user| libraries.folder_of(user) == folders[1]));
        // An incomplete line and an invalid one.
        let path = folders[0].join(HELD);
        let append = |text: &str| {
            File::options().append(true).open(&path).unwrap().write_all(text.as_bytes()).unwrap();
        };
        append("nonsense\nanna ");
        assert_eq!(read(), 0);
        append(&format!("{}\n", ImageId(9)));
        assert_eq!(read(), 1);
    }
}
