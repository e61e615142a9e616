//! Runs the programs that decode what Veil cannot: libheif's for HEIC and AVIF, and ImageMagick for rare kinds of TIFF.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use tempfile::TempDir;
use veil_types::one_line;

/// How long a program may take, and how often it is checked.
const TIMEOUT: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(10);

/// A program that converts the file `in` to `out.jpg`.
pub struct Program {
    /// Its names, that of the newest version first.
    pub names: [&'static str; 2],
    pub arguments: &'static str,
}

pub const LIBHEIF: Program = Program { names: ["heif-dec", "heif-convert"], arguments: "-q 90 in out.jpg" };

/// The format is named, so that a file cannot select another decoder.
pub const IMAGEMAGICK: Program = Program {
    names: ["magick", "convert"],
    arguments: "-limit memory 1GiB -limit disk 0 tiff:in[0] -auto-orient -colorspace sRGB -background white -alpha remove \
                -quality 95 out.jpg",
};

impl Program {
    /// The first picture of a file as a JPEG. `None` if the program is not installed.
    pub fn convert(&self, original: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let folder = private_folder(original.len())?;
        let messages = folder.path().join("messages");
        fs::write(folder.path().join("in"), original)?;
        let start = |name: &&str| {
            let mut command = Command::new(name);
            command.args(self.arguments.split(' ')).current_dir(&folder);
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&messages)?).spawn()
        };
        let is_missing = |error: &io::Error| error.kind() == ErrorKind::NotFound;
        let child = self.names.iter().map(start).find(|child| !child.as_ref().is_err_and(is_missing));
        let Some(child) = child else { return Ok(None) };
        let status = wait(child?)?;
        // Several pictures get numbers.
        let output = ["out.jpg", "out-1.jpg"].iter().find_map(|name| fs::read(folder.path().join(name)).ok());
        output.filter(|_| status.success()).map(Some).ok_or_else(|| {
            let message = fs::read_to_string(&messages).unwrap_or_default();
            io::Error::other(
                message.lines().next().map_or(status.to_string(), |line| one_line(line).to_string()),
            )
        })
    }
}

/// A folder that only this user can read. It is in memory if possible, because a viewer's photo should not reach a disk.
fn private_folder(original_len: usize) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix("veil-photo-").permissions(Permissions::from_mode(0o700));
    // Containers have little room there. The JPEG is a few times as large as the original.
    let needed = (16 << 20) + 8 * original_len as u64;
    let has_room = |folder: &PathBuf| {
        rustix::fs::statvfs(folder).is_ok_and(|disk| disk.f_bavail * disk.f_frsize > needed)
    };
    let in_memory =
        ["/dev/shm".into()].into_iter().chain(std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from));
    in_memory
        .filter(has_room)
        .find_map(|folder| builder.tempdir_in(folder).ok())
        .map_or_else(|| builder.tempdir(), Ok)
}

#[expect(
    clippy::disallowed_methods,
    reason = "it waits for another process, which a simulated run does not have"
)]
fn wait(mut child: Child) -> io::Result<ExitStatus> {
    let deadline = std::time::Instant::now() + TIMEOUT;
    while std::time::Instant::now() < deadline {
        match child.try_wait()? {
            Some(status) => return Ok(status),
            None => std::thread::sleep(PAUSE),
        }
    }
    child.kill().and_then(|()| child.wait())?;
    Err(io::Error::new(ErrorKind::TimedOut, format!("it takes longer than {TIMEOUT:?}")))
}
