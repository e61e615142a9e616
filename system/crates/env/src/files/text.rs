//! Reads the text files that users write. Each function fails if a file has more than `limit` bytes.

use std::{
    fs::File,
    io::{self, ErrorKind, Read, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use veil_types::text;

/// Reads a text, with `\n` for every kind of line break.
pub fn read_lines(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_lines(&read(path, limit)?)?)
}

/// Reads the text of a TOML file.
pub fn read_toml(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_toml(&read(path, limit)?)?)
}

/// Reads certificates or a key.
pub fn read_pem(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_pem(&read(path, limit)?)?)
}

/// Reads the bytes of a file. A regular file that is too large is not read at all.
pub fn read(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    match file.metadata()?.len() {
        size if size > limit => Err(too_large(limit)),
        size => take_into(Vec::with_capacity(size as usize), file, limit),
    }
}

/// Reads bytes to their end.
pub fn take(from: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    take_into(Vec::new(), from, limit)
}

fn take_into(mut bytes: Vec<u8>, from: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    from.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit { Err(too_large(limit)) } else { Ok(bytes) }
}

fn too_large(limit: u64) -> io::Error {
    io::Error::new(ErrorKind::FileTooLarge, format!("larger than the limit of {limit} bytes"))
}

/// Adds a line to a file, which is created with this mode if necessary, and writes it to disk.
pub fn append_line(path: &Path, line: &str, mode: u32, limit: u64) -> io::Result<()> {
    let mut file = File::options().read(true).append(true).create(true).mode(mode).open(path)?;
    let content = take(&file, limit)?;
    // A single write, so that lines of concurrent programs do not mix.
    file.write_all(&text::line_to_append(&content, line))?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_beyond_the_limit_is_refused_unread() {
        let file = tempfile::NamedTempFile::new().unwrap();
        // No machine could read that into its memory.
        file.as_file().set_len(8 << 40).unwrap();
        assert_eq!(read(file.path(), 4 << 40).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }

    #[test]
    fn a_line_is_not_joined_to_the_last_one_and_a_long_file_is_not_cut_off() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list");
        std::fs::write(&path, b"\xff\xfea\0").unwrap();
        append_line(&path, "b", 0o600, 4).unwrap();
        assert_eq!(read_lines(&path, 10).unwrap(), "a\nb\n");
        assert_eq!(read_lines(&path, 9).unwrap_err().to_string(), "larger than the limit of 9 bytes");
    }
}
