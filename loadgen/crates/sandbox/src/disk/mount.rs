//! Mounts the file system so that it cannot outlive its server.

use std::{
    fs::{self, File},
    io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
};

use fuser::{Config, Filesystem, MountOption, Notifier, Session, SessionACL};
use rustix::process::geteuid;

use super::{protocol::Error, tree::HIDDEN};

/// Unmounts when its input ends. It is a shell, so that it survives when all processes of our name are killed.
/// FUSE's own `auto_unmount` needs `allow_other`, which most users may not set.
const WATCHDOG: &str = r#"trap '' HUP INT TERM; read -r _
umount -cl "$FOLDER" || fusermount3 -uz "$FOLDER" || fusermount -uz "$FOLDER"
rm -rf "./$HIDDEN""#;

/// Checks that this user can mount a disk.
///
/// # Errors
/// With the reason and the remedy.
pub fn check() -> Result<(), Error> {
    if let Err(error) = File::options().read(true).write(true).open("/dev/fuse") {
        let remedy = match error.raw_os_error() {
            Some(libc::EACCES) => "run as root, or open it to users with `sudo chmod 666 /dev/fuse`",
            _ => "run `sudo modprobe fuse`, or give this container `--device /dev/fuse --cap-add SYS_ADMIN`",
        };
        return Err(Error::Refused(format!("cannot open /dev/fuse: {error}; {remedy}")));
    }
    let exists = |helper| Command::new(helper).arg("-V").output().is_ok();
    if geteuid().is_root() || exists("fusermount3") || exists("fusermount") {
        return Ok(());
    }
    Err(Error::Refused("cannot find `fusermount3`; install the package fuse3, or run as root".to_owned()))
}

/// Whether other users, and so containers, can use a disk. It takes root, or `user_allow_other` in `/etc/fuse.conf`.
fn admits_other_users() -> bool {
    let allows = |text: String| text.lines().any(|line| line.trim() == "user_allow_other");
    geteuid().is_root() || fs::read_to_string("/etc/fuse.conf").is_ok_and(allows)
}

/// Unmounts when it is dropped, or this process dies.
pub(super) struct Mount {
    watchdog: Child,
    pub(super) kernel: Notifier,
}

impl Mount {
    /// Serves `files` over `folder`, which is the working directory.
    pub(super) fn new(files: impl Filesystem, folder: &Path) -> io::Result<Self> {
        let mut config = Config::default();
        config.mount_options =
            vec![MountOption::FSName("faulty-disk".to_owned()), MountOption::DefaultPermissions];
        config.acl = if admits_other_users() { SessionACL::All } else { SessionACL::Owner };
        let mut watchdog = Command::new("/bin/sh")
            .args(["-c", WATCHDOG])
            .env("FOLDER", folder)
            .env("HIDDEN", HIDDEN)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let session = Session::new(files, folder, &config).and_then(Session::spawn).inspect_err(|_| {
            // The folder may be somebody else's mount point.
            let _ = watchdog.kill();
            let _ = fs::remove_dir_all(HIDDEN);
        })?;
        let kernel = session.notifier();
        // It would unmount a second time.
        std::mem::forget(session);
        // Only root may.
        let _ = lift_dirty_limit(folder);
        Ok(Self { watchdog, kernel })
    }
}

/// Lets this mount have as many dirty pages as a real disk. FUSE gets 1 % of that, and the writeback that follows would
/// be taken for a `sync`.
fn lift_dirty_limit(folder: &Path) -> io::Result<()> {
    let device = rustix::fs::stat(folder)?.st_dev;
    let settings = format!("/sys/class/bdi/{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
    fs::write(format!("{settings}/max_ratio"), "100")?;
    fs::write(format!("{settings}/strict_limit"), "0")
}

impl Drop for Mount {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.watchdog.wait();
    }
}
