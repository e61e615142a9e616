//! Reads the text files that users write, however their editor has saved them. Each function fails if a file has more than
//! `limit` bytes.

use std::{
    fs::File,
    io::{self, ErrorKind, Read, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use veil_types::text;

/// Reads a text that is ASCII except for comments, such as a key or a list of addresses.
pub fn read_ascii(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_lossy(&take(File::open(path)?, limit)?))
}

/// Reads the text of a TOML file.
pub fn read_toml(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_toml(&take(File::open(path)?, limit)?)?)
}

/// Reads certificates or a key.
pub fn read_pem(path: &Path, limit: u64) -> io::Result<String> {
    Ok(text::decode_pem(&take(File::open(path)?, limit)?))
}

/// Reads bytes to their end.
pub fn take(from: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > limit {
        true => {
            Err(io::Error::new(ErrorKind::FileTooLarge, format!("larger than the limit of {limit} bytes")))
        }
        false => Ok(bytes),
    }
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
    fn a_line_is_not_joined_to_the_last_one_and_a_long_file_is_not_cut_off() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list");
        std::fs::write(&path, b"\xff\xfea\0").unwrap();
        append_line(&path, "b", 0o600, 4).unwrap();
        assert_eq!(read_ascii(&path, 10).unwrap(), "a\nb\n");
        assert_eq!(read_ascii(&path, 9).unwrap_err().to_string(), "larger than the limit of 9 bytes");
    }
}
