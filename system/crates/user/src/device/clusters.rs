//! The clusters that were joined on this device, in a text file that users can read and edit.
//!
//! Each cluster has a separate home for its users' keys and sessions, so that these are never sent to another cluster.

use std::{
    fs::{DirBuilder, File},
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use serde::{Deserialize, Serialize};
use veil_crypto::identity::Fingerprint;
use veil_env::{FileError, files::secret, network::address};
use veil_types::{ClusterName, shown};

use super::toml_text;
use crate::{CLUSTERS_FORMAT, Home, Invitation};

/// The name of the file, in the home folder.
const FILE: &str = "clusters.toml";
/// The name of the file that says to which cluster a home belongs, by the fingerprint of its authority.
const AUTHORITY: &str = "authority";
/// Maximum number of clusters.
const MAX_CLUSTERS: usize = 100;

const HEADER: &str = "# The clusters that were joined with `veil join`. Commands use the current one, unless options or\n\
                      # variables name another. `veil cluster use NAME` changes that.\n";

/// A cluster that was joined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinedCluster {
    /// The name of the cluster on this device.
    pub name: ClusterName,
    /// Addresses of nodes.
    pub nodes: Vec<String>,
    /// The fingerprint of its authority, by which its nodes are verified.
    pub fingerprint: Fingerprint,
}

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Content {
    version: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current: Option<ClusterName>,
    #[serde(default, rename = "cluster")]
    clusters: Vec<JoinedCluster>,
}

/// The file with the clusters that were joined.
#[derive(Debug, Clone)]
pub struct JoinedClusters {
    home: Home,
    path: PathBuf,
}

/// Why a cluster cannot be found or remembered.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum ClustersError {
    /// The file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The content of the file is wrong.
    #[error("{}: {reason}", shown(path))]
    Malformed { path: PathBuf, reason: String },
    /// No cluster of this name was joined.
    #[error("this device has not joined a cluster {name}: `veil cluster list` shows those that it has")]
    Unknown { name: ClusterName },
    /// The name belongs to another cluster.
    #[error("another cluster is already called {name} on this device: choose another name with --as")]
    NameTaken { name: ClusterName },
    /// The cluster has another name already.
    #[error("this device has already joined this cluster, and calls it {name}")]
    JoinedAs { name: ClusterName },
    /// There are too many clusters.
    #[error("{count} clusters on this device, the limit is {MAX_CLUSTERS}: remove some from {}", shown(path))]
    TooMany {
        /// How many there would be.
        count: usize,
        path: PathBuf,
    },
}

impl Home {
    /// The clusters that were joined.
    pub fn clusters(&self) -> JoinedClusters {
        JoinedClusters { home: self.clone(), path: self.folder().join(FILE) }
    }

    /// The home of a cluster's users.
    pub fn of_cluster(&self, name: &ClusterName) -> Self {
        Self::new(self.folder().join("clusters").join(name.as_str()))
    }
}

impl JoinedClusters {
    /// All clusters, and the name of the current one.
    ///
    /// # Errors
    /// If the file is malformed or cannot be read.
    pub fn list(&self) -> Result<(Vec<JoinedCluster>, Option<ClusterName>), ClustersError> {
        self.read().map(|content| (content.clusters, content.current))
    }

    /// The cluster of this name, otherwise the current one, if there is one.
    ///
    /// # Errors
    /// If there is no cluster of this name, or the file is malformed or cannot be read.
    pub fn find(&self, name: Option<&ClusterName>) -> Result<Option<JoinedCluster>, ClustersError> {
        let Content { current, clusters, .. } = self.read()?;
        let Some(name) = name.cloned().or(current) else { return Ok(None) };
        let found = clusters.into_iter().find(|cluster| cluster.name == name);
        found.map(Some).ok_or(ClustersError::Unknown { name })
    }

    /// Makes a cluster the current one.
    ///
    /// # Errors
    /// If there is no cluster of this name, or the file cannot be changed.
    pub fn make_current(&self, name: &ClusterName) -> Result<(), ClustersError> {
        self.change(|content| {
            if !content.clusters.iter().any(|cluster| cluster.name == *name) {
                return Err(ClustersError::Unknown { name: name.clone() });
            }
            content.current = Some(name.clone());
            Ok(())
        })
    }

    /// The cluster of an invitation, as it would be remembered: under its old name if it was joined before,
    /// otherwise under `name`, or one that follows from its first address. The name is reserved for it.
    ///
    /// # Errors
    /// If it has another name already, another cluster has this one, or a file cannot be used.
    pub fn propose(
        &self,
        invitation: &Invitation,
        name: Option<ClusterName>,
    ) -> Result<JoinedCluster, ClustersError> {
        let clusters = self.read()?.clusters;
        let known = clusters.iter().find(|cluster| cluster.fingerprint == invitation.authority);
        let reserve = |name: &ClusterName| {
            let is_taken = clusters.iter().any(|cluster| cluster.name == *name);
            Ok::<_, ClustersError>(!is_taken && self.reserve(name, invitation.authority)?)
        };
        let name = match (known, name) {
            (Some(known), Some(name)) if known.name != name => {
                return Err(ClustersError::JoinedAs { name: known.name.clone() });
            }
            (Some(known), _) => known.name.clone(),
            (None, Some(name)) if !reserve(&name)? => return Err(ClustersError::NameTaken { name }),
            (None, Some(name)) => name,
            (None, None) => {
                let reserved = names_for(invitation).find_map(|name| match reserve(&name) {
                    Ok(false) => None,
                    reserved => Some(reserved.map(|_| name)),
                });
                let too_many =
                    || ClustersError::TooMany { count: clusters.len() + 1, path: self.path.clone() };
                reserved.ok_or_else(too_many)??
            }
        };
        Ok(JoinedCluster { name, nodes: invitation.nodes.clone(), fingerprint: invitation.authority })
    }

    /// Creates the home of a cluster, and records to which cluster it belongs. Returns `false` if it belongs to another
    /// cluster, which another program may be joining.
    fn reserve(&self, name: &ClusterName, authority: Fingerprint) -> Result<bool, ClustersError> {
        let home = self.home.of_cluster(name);
        let folder = home.folder();
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(FileError::at(folder))?;
        let (path, text) = (folder.join(AUTHORITY), authority.to_string());
        if secret::create(&path, &text)?.is_some() {
            return Ok(true);
        }
        Ok(secret::read_if_there(&path)?.is_some_and(|found| found.trim() == text))
    }

    /// Remembers a [proposed](Self::propose) cluster, and makes it the current one.
    ///
    /// # Errors
    /// If another cluster has its name, there are too many, or the file cannot be changed.
    pub fn remember(&self, joined: &JoinedCluster) -> Result<(), ClustersError> {
        self.change(|content| {
            match content.clusters.iter_mut().find(|cluster| cluster.name == joined.name) {
                Some(known) if known.fingerprint == joined.fingerprint => known.clone_from(joined),
                Some(_) => return Err(ClustersError::NameTaken { name: joined.name.clone() }),
                None => content.clusters.push(joined.clone()),
            }
            let count = content.clusters.len();
            if count > MAX_CLUSTERS {
                return Err(ClustersError::TooMany { count, path: self.path.clone() });
            }
            content.current = Some(joined.name.clone());
            Ok(())
        })
    }

    /// The joined cluster that the cluster of an invitation may have replaced: one with another authority at one of its
    /// addresses.
    ///
    /// # Errors
    /// If the file is malformed or cannot be read.
    pub fn replaced_by(&self, invitation: &Invitation) -> Result<Option<JoinedCluster>, ClustersError> {
        let is_named = |node: &String| invitation.nodes.iter().any(|named| named.eq_ignore_ascii_case(node));
        let mut others =
            self.read()?.clusters.into_iter().filter(|known| known.fingerprint != invitation.authority);
        Ok(others.rfind(|known| known.nodes.iter().any(is_named)))
    }

    /// Gives the cluster of this name another authority and other nodes, and makes it the current one. Its users keep their
    /// keys and libraries.
    ///
    /// # Errors
    /// If there is no cluster of this name, or a file cannot be changed.
    pub fn replace(&self, joined: &JoinedCluster) -> Result<(), ClustersError> {
        self.change(|content| {
            let known = content.clusters.iter_mut().find(|cluster| cluster.name == joined.name);
            known.ok_or_else(|| ClustersError::Unknown { name: joined.name.clone() })?.clone_from(joined);
            content.current = Some(joined.name.clone());
            let path = self.home.of_cluster(&joined.name).folder().join(AUTHORITY);
            Ok(secret::replace(&path, &joined.fingerprint.to_string(), secret::PRIVATE)?)
        })
    }

    fn read(&self) -> Result<Content, ClustersError> {
        self.home.check_version()?;
        let Some(content) = toml_text::read::<Content>(&self.path, CLUSTERS_FORMAT)? else {
            return Ok(Content { version: CLUSTERS_FORMAT.written, current: None, clusters: Vec::new() });
        };
        let malformed = |reason: String| ClustersError::Malformed { path: self.path.clone(), reason };
        let content = content.map_err(malformed)?;
        for cluster in &content.clusters {
            let JoinedCluster { name, nodes, .. } = cluster;
            if nodes.is_empty() {
                return Err(malformed(format!("cluster {name} has no nodes")));
            }
            let usable = nodes.iter().try_for_each(|node| address::check_reachable(node));
            usable.map_err(|error| malformed(format!("cluster {name}: {error}")))?;
        }
        Ok(content)
    }

    /// Changes the file while no other program does.
    fn change(
        &self,
        change: impl FnOnce(&mut Content) -> Result<(), ClustersError>,
    ) -> Result<(), ClustersError> {
        let folder = self.home.folder();
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(FileError::at(folder))?;
        let lock = File::open(folder).and_then(|folder| folder.lock().map(|()| folder));
        let _lock = lock.map_err(FileError::at(folder))?;
        let mut content = self.read()?;
        change(&mut content)?;
        let text = toml::to_string(&content).map_err(|error| ClustersError::Malformed {
            path: self.path.clone(),
            reason: error.to_string(),
        })?;
        Ok(secret::update(&self.path, &format!("{HEADER}{}", text.trim_end()), secret::PRIVATE)?)
    }
}

/// Names for the cluster of an invitation: the host of its first node, or else `cluster`, and then the same with
/// numbers.
fn names_for(invitation: &Invitation) -> impl Iterator<Item = ClusterName> {
    let first = invitation.nodes.first().and_then(|node| node.rsplit_once(':'));
    let host = first.map(|(host, _)| host.to_ascii_lowercase()).filter(|host| {
        // There has to be room for a number.
        host.len() + 4 <= ClusterName::MAX_LEN && host.parse::<ClusterName>().is_ok()
    });
    let host = host.unwrap_or_else(|| "cluster".to_owned());
    let numbered = (2..=MAX_CLUSTERS + 1).map({
        let host = host.clone();
        move |number| format!("{host}-{number}")
    });
    std::iter::once(host).chain(numbered).filter_map(|name| name.parse().ok())
}

#[cfg(test)]
mod tests;
