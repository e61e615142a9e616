//! Gives the nodes of the process driver their addresses and folders.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    os::unix::fs::{PermissionsExt as _, chown, symlink},
    path::{Path, PathBuf},
    sync::Arc,
};

use loadgen_cluster::{
    DriverError, LinkNeeds,
    error::{LocalError, at_path},
    log::Log,
    mask::Mask,
    process_name,
    retention::Retention,
    spec::{DriverOptions, Layout, Placement, Routing},
};
use socket2::Socket;
use tempfile::TempDir;
use veil_env::network::bind;
use veil_types::NodeId;

use crate::{
    fabric::Fabric,
    gates::{FOR_CLIENTS, Gates},
    isolated::Isolated,
    log_times::LogWatcher,
    routes::Routes,
};

/// The folders of a node, in its home and later in the run directory.
const FILES: &str = "files";
const DATA: &str = "data";
const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The network of the nodes.
pub(super) struct Wiring {
    /// Absent if links are direct.
    pub(super) fabric: Option<Box<dyn Fabric>>,
    /// Reserve the ports of stopped nodes, so that no other program gets them.
    _reserved: Vec<Socket>,
}

impl Wiring {
    /// Chooses addresses, and sets up what link faults need.
    pub(super) async fn open(
        layout: &Layout,
        options: &DriverOptions,
    ) -> Result<(Self, Vec<Placement>), DriverError> {
        let mut reserved = Vec::new();
        let mut placements = Vec::new();
        for (id, mut ports) in layout.nodes.clone() {
            for (_, port) in ports.iter_mut().filter(|(_, port)| *port == 0) {
                *port = reserve(&mut reserved)
                    .map_err(|source| LocalError::Port { address: LOOPBACK, source })?;
            }
            placements.push(Placement::at(id, LOOPBACK, ports));
        }
        let fabric: Option<Box<dyn Fabric>> = match layout.routing {
            Routing::Isolated => Some(Box::new(Isolated::open(&mut placements, options).await?)),
            _ if options.links == LinkNeeds::None => None,
            Routing::Table => Some(Box::new(Routes::open(&mut placements, LOOPBACK, options.seed).await?)),
            Routing::Socks | Routing::Transparent => {
                for (last_byte, placement) in (2..).zip(&mut placements) {
                    // On Linux, all of these are addresses of this machine.
                    placement.bind = Ipv4Addr::new(127, 0, 0, last_byte).into();
                    placement.direct = placement.bind;
                    if layout.routing == Routing::Transparent {
                        placement.outside = FOR_CLIENTS;
                    }
                }
                Some(Box::new(Gates::open(&mut placements, options.seed).await?))
            }
        };
        Ok((Self { fabric, _reserved: reserved }, placements))
    }
}

fn reserve(reserved: &mut Vec<Socket>) -> io::Result<u16> {
    let socket = bind(SocketAddr::new(LOOPBACK, 0), true)?;
    let address = socket.local_addr()?.as_socket().ok_or_else(|| io::Error::other("not an IP address"))?;
    reserved.push(socket);
    Ok(address.port())
}

/// The folders of one node. Dropping this removes its data, unless that is kept.
#[derive(Debug)]
pub(super) struct Folders {
    /// Its folder in the run directory, with its log.
    pub(super) record: PathBuf,
    pub(super) log: Arc<Log>,
    /// The folder around its files during the run.
    home: PathBuf,
    /// Where its files are.
    pub(super) dir: PathBuf,
    pub(super) data: PathBuf,
    /// Where it writes assertions.
    pub(super) assertions: Option<PathBuf>,
    /// The user and group of its processes.
    pub(super) user: Option<(u32, u32)>,
    /// The home, if that user cannot enter the usual place.
    pub(super) temporary: Option<TempDir>,
    retention: Retention,
    _times: LogWatcher,
}

impl Folders {
    pub(super) fn create(id: NodeId, layout: &Layout, options: &DriverOptions) -> Result<Self, DriverError> {
        let user = layout.user.as_deref().filter(|_| rustix::process::geteuid().is_root());
        let user = user.map(account).transpose()?;
        let record = options.folder.join(process_name(id));
        fs::create_dir_all(&record).map_err(at_path(&record))?;
        let is_closed =
            |path: &Path| path.metadata().is_ok_and(|file| file.permissions().mode() & 0o001 == 0);
        let usual = options.work.as_ref().unwrap_or(&options.folder);
        let is_unreachable = user.is_some() && usual.ancestors().any(is_closed);
        let temporary = is_unreachable.then(|| TempDir::with_prefix("veil-"));
        let temporary = temporary.transpose().map_err(at_path(&std::env::temp_dir()))?;
        let home =
            temporary.as_ref().map_or_else(|| usual.join(process_name(id)), |folder| folder.path().into());
        // The names of another system's files could collide with the run's.
        let dir = if layout.is_self_contained { home.clone() } else { home.join(FILES) };
        // Data that is to be kept also outlasts a run that is killed.
        let data = if options.retention.keeps() && user.is_none() { &record } else { &home }.join(DATA);
        let log = Arc::new(Log::open(&record.join("log.txt"), Mask::of(&record)).map_err(at_path(&record))?);
        let mut folders = Self {
            assertions: None,
            _times: LogWatcher::start(log.clone()).map_err(at_path(&record))?,
            log,
            record,
            home: home.clone(),
            dir,
            data,
            user,
            temporary,
            retention: options.retention.clone(),
        };
        [&home, &folders.dir, &folders.data].into_iter().try_for_each(|path| folders.make(path))?;
        if home != folders.record {
            fs::set_permissions(&home, fs::Permissions::from_mode(0o700)).map_err(at_path(&home))?;
        }
        if let Some(root) = &options.assertions {
            let mut folder = root.join(process_name(id));
            if user.is_some() {
                let link = std::mem::replace(&mut folder, home.join("sdk"));
                fs::create_dir_all(root).and_then(|()| symlink(&folder, &link)).map_err(at_path(&link))?;
            }
            folders.make(&folder)?;
            folders.assertions = Some(folder);
        }
        Ok(folders)
    }

    /// Creates a folder that belongs to the node.
    pub(super) fn make(&self, path: &Path) -> Result<(), DriverError> {
        fs::create_dir_all(path).and_then(|()| self.hand_over(path)).map_err(at_path(path))
    }

    /// Writes one of the node's files.
    pub(super) fn write(&self, name: &str, text: &str) -> Result<(), DriverError> {
        let path = self.dir.join(name);
        fs::write(&path, text).and_then(|()| self.hand_over(&path)).map_err(at_path(&path))
    }

    fn hand_over(&self, path: &Path) -> io::Result<()> {
        self.user.map_or(Ok(()), |(uid, gid)| chown(path, Some(uid), Some(gid)))
    }
}

impl Drop for Folders {
    fn drop(&mut self) {
        // Only if it is empty.
        let _ = fs::remove_dir(&self.dir);
        if self.home != self.record && self.dir.exists() {
            let (mask, files) = (Mask::of(&self.record), self.record.join(FILES));
            let is_moved = mask.is_empty() && fs::rename(&self.dir, &files).is_ok();
            if !is_moved && let Err(error) = mask.copy(&self.dir, &files) {
                tracing::warn!(%error, path = %files.display(), "the files of the node are not all kept");
            }
        }
        let inside = self.record.join(DATA);
        if !matches!(self.retention, Retention::Remove) && fs::rename(&self.data, &inside).is_ok() {
            self.data = inside;
            self.temporary = None;
        }
        self.retention.release(self.data.clone(), self.temporary.take());
    }
}

/// The ids of a user and its group.
fn account(name: &str) -> Result<(u32, u32), DriverError> {
    let accounts = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let found = accounts.lines().find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
        [user, _, uid, gid, ..] if user == name => Some((uid.parse().ok()?, gid.parse().ok()?)),
        _ => None,
    });
    found.ok_or_else(|| DriverError::new(format!("node.user: {name:?} is not in /etc/passwd")))
}
