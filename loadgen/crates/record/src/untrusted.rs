//! Opens files of a run directory that may come from others. Only regular files of limited size are accepted, and links
//! are never followed.

use std::{
    fs::{File, Metadata},
    io::{self, Read as _},
    os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _},
    path::{Component, Path},
};

use rustix::fs::{CWD, Mode, OFlags, openat};

use crate::{Bounds, RecordError};

/// Opens a regular file of at most `limit` bytes for reading.
///
/// # Errors
/// If it cannot be opened, is larger, or is a link, folder, pipe or device.
pub fn open(path: &Path, limit: u64) -> Result<File, RecordError> {
    // Opening a pipe or a device can have effects, so the path is checked first. It may have been replaced in the
    // meantime, so the opened file is checked again.
    check_type(path, &path.symlink_metadata().map_err(|e| RecordError::io(path, e))?)?;
    let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::options()
        .read(true)
        .custom_flags(flags.bits().cast_signed())
        .open(path)
        .map_err(|e| RecordError::io(path, e))?;
    let about = file.metadata().map_err(|e| RecordError::io(path, e))?;
    check_type(path, &about)?;
    Bounds::of(path).most("size in bytes", about.len(), limit)?;
    Ok(file)
}

/// Reads a regular file of at most `limit` bytes.
///
/// # Errors
/// As for [`open`].
pub fn read(path: &Path, limit: u64) -> Result<Vec<u8>, RecordError> {
    let mut bytes = Vec::new();
    // The file may grow while it is read.
    let file = open(path, limit)?.take(limit.saturating_add(1));
    io::BufReader::new(file).read_to_end(&mut bytes).map_err(|e| RecordError::io(path, e))?;
    Bounds::of(path).most("size in bytes", bytes.len() as u64, limit)?;
    Ok(bytes)
}

/// Like [`read`], for a text file.
///
/// # Errors
/// As for [`open`], and if the text is not UTF-8.
pub fn read_text(path: &Path, limit: u64) -> Result<String, RecordError> {
    String::from_utf8(read(path, limit)?).map_err(|e| RecordError::malformed(path, e))
}

/// Opens a regular file within a folder. No component of the path may be a link, or lead out of the folder.
///
/// # Errors
/// If it cannot be opened, or is not a regular file.
pub fn open_inside(folder: &Path, way: &Path) -> io::Result<File> {
    let step = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mut place = openat(CWD, folder, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
    let mut steps = way.components().peekable();
    while let Some(next) = steps.next() {
        let Component::Normal(name) = next else { break };
        if steps.peek().is_some() {
            place = openat(&place, name, step, Mode::empty())?;
            continue;
        }
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = File::from(openat(&place, name, flags, Mode::empty())?);
        return if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("not a file")) };
    }
    Err(io::Error::other("not a relative path inside the folder"))
}

fn check_type(path: &Path, about: &Metadata) -> Result<(), RecordError> {
    let kind = about.file_type();
    let what = if kind.is_file() {
        return Ok(());
    } else if kind.is_symlink() {
        "a link"
    } else if kind.is_dir() {
        "a folder"
    } else if kind.is_fifo() {
        "a pipe"
    } else {
        "a socket or a device"
    };
    Err(RecordError::NotAFile { path: path.to_owned(), what })
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use super::*;

    #[test]
    fn a_file_as_large_as_it_may_be_is_read_and_a_larger_one_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("some.txt");
        fs::write(&path, "12345").unwrap();
        assert_eq!(read(&path, 5).unwrap(), b"12345");
        let error = read(&path, 4).unwrap_err().to_string();
        assert!(error.ends_with("some.txt: size in bytes is 5, the limit is 4"), "{error}");
    }

    #[test]
    fn only_plain_files_are_opened() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("file"), "1").unwrap();
        symlink("file", folder.path().join("link")).unwrap();
        fs::create_dir(folder.path().join("folder")).unwrap();
        for (name, what) in [("link", "is a link, not a file"), ("folder", "is a folder, not a file")] {
            let error = open(&folder.path().join(name), 9).unwrap_err().to_string();
            assert!(error.ends_with(what), "{error}");
        }
        let error = open(Path::new("/dev/zero"), 9).unwrap_err().to_string();
        assert!(error.ends_with("is a socket or a device, not a file"), "{error}");
    }

    #[test]
    fn no_way_inside_of_a_folder_leads_out_of_it() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("inner");
        fs::create_dir_all(folder.join("a/b")).unwrap();
        fs::write(folder.join("a/b/log"), "1").unwrap();
        fs::write(root.path().join("secret"), "2").unwrap();
        symlink(root.path(), folder.join("out")).unwrap();
        symlink("../../secret", folder.join("a/link")).unwrap();
        assert!(open_inside(&folder, Path::new("a/b/log")).is_ok());
        for way in ["out/secret", "a/link", "../secret", "/etc/passwd", "a/b", "", "a/../../secret"] {
            assert!(open_inside(&folder, Path::new(way)).is_err(), "{way}");
        }
    }
}
