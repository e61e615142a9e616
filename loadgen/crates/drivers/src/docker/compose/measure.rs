//! The helper that measures data before it is copied. It runs in a container, because the files often belong to other users.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::ExitCode,
};

/// Reads two lists of paths as a line of JSON. Answers with the free bytes of the store, the size of each path in the first
/// list, and whether each in the second has a socket.
pub fn main() -> ExitCode {
    let serve = || {
        let line = io::stdin().lines().next().ok_or(io::ErrorKind::UnexpectedEof)??;
        let (copied, searched): (Vec<PathBuf>, Vec<PathBuf>) = serde_json::from_str(&line)?;
        let free =
            rustix::fs::statvfs(super::store::MOUNT).map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        let sizes = Vec::from_iter(copied.iter().map(|path| size(path)));
        let sockets = Vec::from_iter(searched.iter().map(|path| super::store::has_socket(path)));
        let answer = free.map(|free| (free, sizes, sockets));
        writeln!(io::stdout(), "{}", serde_json::to_string(&answer.map_err(|error| error.to_string()))?)
    };
    serve().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// The bytes that a copy takes. The holes of sparse files count, since the engine fills them.
fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => {
            fs::read_dir(path).into_iter().flatten().flatten().map(|entry| size(&entry.path())).sum()
        }
        found => found.map_or(0, |found| found.len()),
    }
}
