//! The folder of a `veil dev` cluster: temporary, or kept with `--keep`.

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    net::{Ipv4Addr, SocketAddr},
    os::{
        fd::OwnedFd,
        unix::fs::{DirBuilderExt, OpenOptionsExt},
    },
    path::{Path, PathBuf},
};

use anyhow::Context;
use rustix::fs::OFlags;
use tempfile::TempDir;
use veil_config::NodeConfig;
use veil_env::{
    files::{LockFile, secret},
    network::bind,
};
use veil_types::{Member, NodeId};

use super::photo;
use crate::cli::{cluster, terminal::escape::shown};

/// The default and maximum number of nodes.
pub(super) const NODES: NodeId = 3;
/// Distance between the client port and the cluster port of a node.
const CLUSTER_PORTS_ABOVE: u16 = 100;

/// The folder of the cluster. A temporary folder is deleted when this is dropped.
pub(super) struct DevFolder {
    folder: PathBuf,
    members: Vec<Member>,
    thrown_away: Option<TempDir>,
    /// The lock prevents that the same nodes are started twice.
    _lock: LockFile,
    _ports: Vec<Reserved>,
}

/// A port that is bound but not listened on. A node can listen there, but the system gives it to nobody who asks for any
/// free port or opens a connection.
#[derive(Debug)]
struct Reserved {
    port: u16,
    _socket: OwnedFd,
}

impl Reserved {
    /// Reserves this port, or any free one for 0.
    fn at(port: u16) -> std::io::Result<Self> {
        let socket = bind(loopback(port), false)?;
        let port = socket.local_addr()?.as_socket().map_or(port, |address| address.port());
        Ok(Self { port, _socket: socket.into() })
    }
}

impl DevFolder {
    /// Creates the cluster in a temporary folder or in `keep`, or uses an existing one in `keep`.
    pub(super) fn prepare(keep: Option<PathBuf>, port: Option<u16>, size: NodeId) -> anyhow::Result<Self> {
        let (folder, thrown_away) = match keep {
            Some(folder) => {
                let made = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
                made.with_context(|| shown(&folder))?;
                (folder, None)
            }
            None => {
                let made = tempfile::Builder::new().prefix("veil-dev-").tempdir();
                let made = made.context("cannot make a folder for the cluster")?;
                (made.path().to_owned(), Some(made))
            }
        };
        // The printed commands must work in every current directory.
        let folder = fs::canonicalize(&folder).with_context(|| shown(&folder))?;
        let lock = lock(&folder)?;
        let (members, ports) = match folder.join("ca.key").exists() {
            true => (find(&folder, port, size)?, Vec::new()),
            false => make(&folder, port, size)?,
        };
        Ok(Self { folder, members, thrown_away, _lock: lock, _ports: ports })
    }

    pub(super) fn path(&self) -> &Path {
        &self.folder
    }

    pub(super) fn members(&self) -> &[Member] {
        &self.members
    }

    pub(super) fn is_kept(&self) -> bool {
        self.thrown_away.is_none()
    }

    pub(super) fn authority(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// The home folder for the users' keys and sessions.
    pub(super) fn home(&self) -> PathBuf {
        self.folder.join("home")
    }

    /// An example picture.
    pub(super) fn photo(&self) -> PathBuf {
        self.folder.join("photo.png")
    }

    pub(super) fn config(&self, id: NodeId) -> PathBuf {
        config(&self.folder, id)
    }

    /// The log file of a node.
    pub(super) fn log(&self, id: NodeId) -> PathBuf {
        self.folder.join(format!("n{id}/log.txt"))
    }

    /// A file with environment variables for shells. It exists while the cluster serves.
    fn environment(&self) -> PathBuf {
        self.folder.join("env")
    }

    pub(super) fn write_environment(&self, text: &str) -> anyhow::Result<()> {
        // The file must be complete as soon as it exists.
        Ok(secret::replace(&self.environment(), text, secret::PUBLIC)?)
    }

    /// Deletes everything that is not kept. No node may run any more.
    pub(super) fn leave(self) -> anyhow::Result<()> {
        // The file may not exist.
        let _ = fs::remove_file(self.environment());
        match self.thrown_away {
            Some(folder) => folder.close().with_context(|| shown(&self.folder)),
            None => Ok(()),
        }
    }
}

fn config(folder: &Path, id: NodeId) -> PathBuf {
    folder.join(format!("n{id}/node.toml"))
}

fn lock(folder: &Path) -> anyhow::Result<LockFile> {
    let path = folder.join("dev.lock");
    // Do not overwrite an existing file or follow a link.
    let mut options = File::options();
    options.write(true).create(true).truncate(false).mode(0o600).custom_flags(OFlags::NOFOLLOW.bits() as i32);
    let file = LockFile::from(options.open(&path).with_context(|| shown(&path))?);
    let present = file.metadata().with_context(|| shown(&path))?;
    anyhow::ensure!(
        present.is_file() && present.len() == 0,
        "{} is not the file that `veil dev` locks: use another folder",
        shown(&path)
    );
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            anyhow::bail!("{}: another `veil dev` runs this cluster", shown(folder))
        }
        Err(TryLockError::Error(error)) => Err(error).with_context(|| shown(&path)),
    }
}

fn make(folder: &Path, port: Option<u16>, size: NodeId) -> anyhow::Result<(Vec<Member>, Vec<Reserved>)> {
    let ports = match port {
        Some(base) => fixed_ports(base)?,
        None => (0..2 * NODES).map(|_| Reserved::at(0)).collect::<Result<_, _>>().context("no free port")?,
    };
    let at = |reserved: &Reserved| format!("127.0.0.1:{}", reserved.port);
    let member = |(id, [client, cluster]): (NodeId, &[Reserved; 2])| Member {
        id,
        client: at(client),
        cluster: at(cluster),
    };
    let members: Vec<_> = (1..=size).zip(ports.as_chunks().0).map(member).collect();
    photo::draw(&folder.join("photo.png"))?;
    cluster::make_on_this_machine(folder, &members)?;
    Ok((members, ports))
}

/// Reads an existing cluster. Its addresses are in the logs of the nodes and cannot be changed.
fn find(folder: &Path, port: Option<u16>, size: NodeId) -> anyhow::Result<Vec<Member>> {
    let first = NodeConfig::load(&config(folder, 1));
    let members = first.with_context(|| format!("{}: the cluster is incomplete", shown(folder)))?.members;
    let numbers = members.iter().map(|member| member.id);
    anyhow::ensure!(
        numbers.eq(1..=size),
        "{}: expected a cluster of {size} nodes, as `veil dev` makes it",
        shown(folder)
    );
    let used = members[0].client.rsplit(':').next().unwrap_or_default();
    if let Some(base) = port.filter(|base| base.to_string() != used) {
        anyhow::bail!(
            "--port {base}: the cluster in {} uses {used}, and keeps its ports: leave --port out",
            shown(folder)
        );
    }
    Ok(members)
}

/// The client port and the cluster port of each node.
fn fixed_ports(base: u16) -> anyhow::Result<Vec<Reserved>> {
    let ports = (base..).take(NODES as usize).flat_map(|port| [port, port + CLUSTER_PORTS_ABOVE]);
    ports.map(|port| Reserved::at(port).with_context(|| format!("--port {base}: port {port}"))).collect()
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_thrown_away_unless_it_is_to_be_kept() {
        let folder = DevFolder::prepare(None, None, NODES).unwrap();
        let path = folder.path().to_owned();
        assert!(path.join("n3/node.toml").exists() && folder.photo().exists());
        folder.leave().unwrap();
        assert!(!path.exists());

        let parent = tempfile::tempdir().unwrap();
        let keep = parent.path().join("new/cluster");
        let prepare = |port| DevFolder::prepare(Some(keep.clone()), port, NODES);
        let first = prepare(None).unwrap();
        let members = first.members().to_vec();
        let twice = prepare(None).err().unwrap().to_string();
        assert!(twice.ends_with("another `veil dev` runs this cluster"), "{twice}");
        first.leave().unwrap();
        let moved = prepare(Some(1)).err().unwrap().to_string();
        assert!(moved.ends_with("and keeps its ports: leave --port out"), "{moved}");
        assert_eq!(prepare(None).unwrap().members(), members);
    }

    #[test]
    fn what_is_in_the_place_of_its_lock_is_not_touched() {
        let folder = tempfile::tempdir().unwrap();
        let (own, path) = (folder.path().join("own"), folder.path().join("dev.lock"));
        fs::write(&own, "").unwrap();
        std::os::unix::fs::symlink("own", &path).unwrap();
        assert!(lock(folder.path()).is_err(), "a link was followed");
        fs::remove_file(&path).unwrap();
        fs::write(&path, "kept").unwrap();
        let refused = lock(folder.path()).unwrap_err().to_string();
        assert!(refused.contains("dev.lock is not the file"), "{refused}");
        assert_eq!(fs::read(&path).unwrap(), b"kept");
        fs::write(&path, "").unwrap();
        lock(folder.path()).unwrap();
    }

    #[test]
    fn a_port_that_is_taken_is_named() {
        let base: u16 = test_support::ports::reserve().parse().unwrap();
        let port = base + CLUSTER_PORTS_ABOVE;
        let taken = bind(loopback(port), false).unwrap();
        // Only a listening socket certainly blocks the port, because others may share a port that is merely bound.
        taken.listen(1).unwrap();
        let error = format!("{:#}", fixed_ports(base).unwrap_err());
        assert!(error.starts_with(&format!("--port {base}: port {port}: ")), "{error}");
    }

    #[test]
    fn the_ports_stay_reserved_for_the_nodes() {
        let folder = DevFolder::prepare(None, None, NODES).unwrap();
        for address in folder.members().iter().flat_map(|member| [&member.client, &member.cluster]) {
            let address = address.parse().unwrap();
            assert!(tokio::net::TcpSocket::new_v4().unwrap().bind(address).is_err(), "{address} is free");
            bind(address, false).unwrap().listen(1).unwrap();
        }
    }
}
