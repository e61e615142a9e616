//! The secret of a cluster that a run starts.

use std::{
    fs::{self, DirBuilder, File, Permissions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt as _},
    path::{Path, PathBuf},
};

use loadgen_cluster::{DriverError, error::at_path};
use veil_crypto::identity::ClusterKeys;
use veil_env::Entropy;

/// Its folder, in the folder of the nodes.
const FOLDER: &str = "key";
const FILE: &str = "cluster.key";

/// The file with the secret, which all nodes share as long as the cluster exists. Dropping this removes the file,
/// unless the nodes' data is kept, which is useless without it.
#[derive(Debug)]
pub struct ClusterKey {
    folder: PathBuf,
    keep: bool,
}

impl ClusterKey {
    /// Generates a secret, and writes it beside the folders of the nodes.
    pub fn create(nodes: &Path, keep: bool) -> Result<Self, DriverError> {
        let folder = nodes.join(FOLDER);
        let io = at_path(&folder);
        fs::create_dir_all(nodes).map_err(&io)?;
        DirBuilder::new().mode(0o700).create(&folder).map_err(&io)?;
        let key = Self { folder, keep };
        let text = Entropy::from_system().draw(ClusterKeys::generate).to_text();
        write_readable(&key.path(), &format!("{text}\n"))?;
        Ok(key)
    }

    /// The folder with the secrets of the run.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The path of the file with the key.
    pub fn path(&self) -> PathBuf {
        self.folder.join(FILE)
    }

    /// Where that file is, given the folder of the nodes.
    pub fn path_in(nodes: &Path) -> PathBuf {
        nodes.join(FOLDER).join(FILE)
    }

    /// The path of the file, relative to the folder of a node.
    pub fn from_node() -> PathBuf {
        Self::path_in(Path::new(".."))
    }
}

/// Writes a file into the folder of secrets, which is closed to other users. The file itself is readable whatever the umask
/// is, because in a container the node runs as another user.
pub(crate) fn write_readable(path: &Path, text: &str) -> Result<(), DriverError> {
    let write = |mut file: File| {
        file.write_all(text.as_bytes())?;
        file.set_permissions(Permissions::from_mode(0o444))
    };
    File::create_new(path).and_then(write).map_err(at_path(path))
}

impl Drop for ClusterKey {
    fn drop(&mut self) {
        if self.keep {
            return;
        }
        match fs::remove_dir_all(&self.folder) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, path = %self.folder.display(), "the cluster's key is left behind");
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_key_is_out_of_reach_of_others_and_gone_with_its_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = folder.path().join("nodes");
        let key = ClusterKey::create(&nodes, false).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let path = key.path();
        assert_eq!(mode(path.parent().unwrap()), 0o700);
        assert_eq!(mode(&path) & 0o333, 0, "it can be written");
        let text = fs::read_to_string(&path).unwrap();
        ClusterKeys::from_text(&text).unwrap();
        // The path also works from n1, even if that folder does not exist.
        fs::create_dir(nodes.join("n1")).unwrap();
        assert_eq!(fs::read_to_string(nodes.join("n1").join(ClusterKey::from_node())).unwrap(), text);
        drop(key);
        assert!(!path.exists());

        let kept = ClusterKey::create(&nodes, true).unwrap();
        assert_ne!(fs::read_to_string(kept.path()).unwrap(), text, "two clusters have the same key");
        drop(kept);
        assert!(path.exists());
    }
}
