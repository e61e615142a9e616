//! Lets a command in a container use the files of the machine that has started it, although the container's engine may
//! share none of them. The container mounts a FUSE file system, whose requests travel over a pair of byte streams.

mod files;

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, BufRead as _, Read as _, Write as _},
    os::{
        fd::{AsFd as _, AsRawFd as _},
        unix::{fs::MetadataExt as _, net::UnixDatagram, process::CommandExt as _},
    },
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use fuser::{Config, Session, SessionACL};
use rustix::mount::{MountFlags, mount, mount_bind, mount_bind_recursive};
use serde::{Deserialize, Serialize};

/// The largest read or write. With its header, it has to fit a datagram.
const MAX_DATA: u32 = 128 << 10;
/// The size of a buffer for any message.
pub const MAX_MESSAGE: usize = 2 * MAX_DATA as usize;
/// Where the container has the machine's files. Its image has this folder.
const ROOT: &str = "/data";
/// The [`Entry`], once those are mounted.
const ENTRY: &str = "/dev/entry.json";
/// The container's executable and its name servers, in a folder that the command keeps.
const PROGRAM: &str = "/dev/veil";
const RESOLVER: &str = "/dev/resolv.conf";

/// How the container's executable is run among the machine's files.
#[derive(Debug, Serialize, Deserialize)]
pub struct Entry {
    /// Its name and its arguments.
    pub words: Vec<OsString>,
    /// All of its environment.
    pub env: Vec<(OsString, OsString)>,
    /// Its working directory.
    pub folder: OsString,
    /// The ID of its user.
    pub user: u32,
    /// Its file mode creation mask.
    pub umask: u32,
    /// A file of the container, whose group it gets.
    pub group_of: PathBuf,
    /// A folder of the container, which its user gets.
    pub own_folder: PathBuf,
}

/// Serves this machine's files with the rights of this process. Each datagram of the result is one message of FUSE.
///
/// # Errors
/// If the root folder cannot be opened.
pub fn serve() -> io::Result<UnixDatagram> {
    let ((ours, theirs), files) = (UnixDatagram::pair()?, files::Files::new()?);
    let mut config = Config::default();
    // A sync must not hold up all other requests.
    config.n_threads = Some(3);
    thread::Builder::new()
        .name("mirror".to_owned())
        .spawn(move || Session::from_fd(files, theirs.into(), SessionACL::All, config)?.run())?;
    Ok(ours)
}

/// Reads an [`Entry`] as a line of JSON, mounts the files if it `is_allowed`, answers with the result, and then relays messages.
///
/// # Errors
/// It only returns with an error, as when its input ends.
pub fn relay(is_allowed: Result<(), String>) -> io::Result<std::convert::Infallible> {
    let (mut input, mut entry) = (io::stdin().lock(), String::new());
    input.read_line(&mut entry)?;
    let mounted =
        is_allowed.and_then(|()| prepare(&entry).map_err(|error| format!("cannot mount FUSE: {error}")));
    writeln!(io::stdout(), "{}", serde_json::to_string(&mounted.as_ref().map(drop))?)?;
    let mut device = mounted.map_err(io::Error::other)?;
    // Standard output would split a message at its line breaks.
    let (mut requests, mut output) =
        (device.try_clone()?, File::from(io::stdout().as_fd().try_clone_to_owned()?));
    thread::Builder::new().spawn(move || -> io::Result<()> {
        let mut message = vec![0; MAX_MESSAGE];
        loop {
            match requests.read(&mut message) {
                // That request was withdrawn.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                length => output.write_all(&message[..length?])?,
            }
        }
    })?;
    loop {
        let mut length = [0; 4];
        input.read_exact(&mut length)?;
        let mut message = length.to_vec();
        message.resize(u32::from_ne_bytes(length) as usize, 0);
        input.read_exact(&mut message[4..])?;
        // The kernel refuses the reply to a withdrawn request.
        let _ = device.write_all(&message);
    }
}

fn prepare(entry: &str) -> io::Result<File> {
    let device = File::options().read(true).write(true).open("/dev/fuse")?;
    let options = format!(
        "fd={},rootmode=40000,user_id=0,group_id=0,allow_other,max_read={MAX_DATA}",
        device.as_raw_fd()
    );
    let options = std::ffi::CString::new(options)?;
    mount("mirror", ROOT, "fuse", MountFlags::NOSUID | MountFlags::NODEV, options.as_c_str())?;
    let unfinished = Path::new(ENTRY).with_extension("new");
    fs::write(&unfinished, entry).and_then(|()| fs::rename(unfinished, ENTRY))?;
    Ok(device)
}

/// Waits until the files are mounted, and becomes the command of the [`Entry`].
///
/// # Errors
/// It only returns with an error.
pub fn enter() -> io::Result<std::convert::Infallible> {
    while !Path::new(ENTRY).exists() {
        thread::sleep(Duration::from_millis(5));
    }
    let Entry { words, env, folder, user, umask, group_of, own_folder } =
        serde_json::from_slice(&fs::read(ENTRY)?)?;
    fs::remove_file(ENTRY)?;
    for (from, to) in [(std::env::current_exe()?, PROGRAM), ("/etc/resolv.conf".into(), RESOLVER)] {
        File::create(to)?;
        mount_bind(from, to)?;
    }
    for kernel in ["/proc", "/sys", "/dev"] {
        mount_bind_recursive(kernel, format!("{ROOT}{kernel}"))?;
    }
    std::os::unix::fs::chroot(ROOT)?;
    std::env::set_current_dir(folder)?;
    // The machine's name servers may be on its own loopback. It need not have the file.
    let _ = mount_bind(RESOLVER, "/etc/resolv.conf");
    let group = fs::metadata(group_of)?.gid();
    std::os::unix::fs::chown(own_folder, Some(user), None)?;
    rustix::process::umask(umask.into());
    Err(Command::new(PROGRAM)
        .arg0(&words[0])
        .args(&words[1..])
        .env_clear()
        .envs(env)
        .uid(user)
        .gid(group)
        .exec())
}
