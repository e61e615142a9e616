//! Reads files that the user names.

use std::{fs, io, os::unix::fs::MetadataExt as _, path::Path, time::Duration};

use anyhow::Context;
use veil_types::text;
use veil_user::Reading;

use crate::cli::{
    SEALED_LIMIT,
    terminal::{escape::shown, output::STANDARD},
};

/// How long to wait for a sealed file that another program is changing.
pub(crate) const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a file with a password or passphrase, bytes.
const SECRET_LIMIT: u64 = 64 << 10;

/// Reads a file, or standard input if the path is `-`. Fails if there are more than `limit` bytes, without
/// reading them.
pub(crate) fn read_file(path: &Path, limit: u64) -> anyhow::Result<Vec<u8>> {
    let (name, read) = if path.as_os_str() == STANDARD {
        ("standard input".to_owned(), veil_env::files::text::take(io::stdin().lock(), limit))
    } else {
        (shown(path), veil_env::files::text::read(path, limit))
    };
    read.map_err(|error| anyhow::anyhow!("{name}: {error}"))
}

/// Reads a sealed file. Waits for up to `timeout` while its permissions are being updated.
pub(crate) fn read_sealed(path: &Path, timeout: Duration) -> anyhow::Result<Vec<u8>> {
    // Locks only apply to regular files. A missing file is reported when it is opened.
    if fs::metadata(path).is_ok_and(|data| !data.is_file()) || path.as_os_str() == STANDARD {
        return read_file(path, SEALED_LIMIT);
    }
    Reading::open(path, timeout).and_then(|copy| copy.bytes()).with_context(|| shown(path))
}

/// Reads the first line of a file with a password or passphrase.
pub(crate) fn read_secret(path: &Path) -> anyhow::Result<String> {
    let bytes = read_file(path, SECRET_LIMIT)?;
    let decoded = text::decode_lines(&bytes).with_context(|| shown(path));
    // Releases before 0.1.2 derived keys from the line as it is, even with a byte order mark.
    let raw = str::from_utf8(&bytes).ok().filter(|raw| !raw.contains('\0')).map(str::to_owned);
    let line = raw.map_or(decoded, Ok)?.lines().next().unwrap_or_default().to_owned();
    anyhow::ensure!(
        !line.trim_matches(['\u{feff}', '\r']).is_empty(),
        "{}: its first line is empty",
        shown(path)
    );
    Ok(line)
}

/// Fails if both paths are the same file.
pub(crate) fn ensure_apart(input: &Path, output: &Path) -> anyhow::Result<()> {
    if input.as_os_str() == STANDARD || output.as_os_str() == STANDARD {
        return Ok(());
    }
    let identity = |path: &Path| fs::metadata(path).ok().map(|data| (data.dev(), data.ino()));
    let same = identity(input).is_some_and(|input| identity(output) == Some(input));
    anyhow::ensure!(!same && input != output, "{} would be overwritten", shown(input));
    Ok(())
}

/// Fails if standard input is used twice.
pub(crate) fn ensure_read_once<'a>(inputs: impl IntoIterator<Item = &'a Path>) -> anyhow::Result<()> {
    let standard = inputs.into_iter().filter(|input| input.as_os_str() == STANDARD).count();
    anyhow::ensure!(standard <= 1, "-: standard input can be read only once, and is named {standard} times");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_an_end_is_read_up_to_the_limit() {
        let refused = read_file(Path::new("/dev/zero"), 1_000).unwrap_err().to_string();
        assert_eq!(refused, "/dev/zero: larger than the limit of 1000 bytes");
    }

    #[test]
    fn what_is_read_is_not_written_under_another_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("photo");
        let other = folder.path().join(".").join("photo");
        assert!(ensure_apart(&path, &path).is_err(), "even before it exists");
        fs::write(&path, "photo").unwrap();
        assert!(ensure_apart(&path, &other).is_err());
        assert!(ensure_apart(&path, &folder.path().join("another")).is_ok());
        assert!(ensure_apart(Path::new(STANDARD), Path::new(STANDARD)).is_ok());
    }

    #[test]
    fn standard_input_is_read_once() {
        let [standard, file] = [STANDARD, "photo.png"].map(Path::new);
        assert!(ensure_read_once([standard, file]).is_ok());
        assert!(ensure_read_once([standard, standard]).is_err());
    }
}
