//! Extended attributes. They pass through to the covered folder, apart from one that stands for `sync_file_range`.

use std::{ffi::OsStr, io, ops::Range, path::Path};

use rustix::{
    fs::{XattrFlags, getxattr, lgetxattr, llistxattr, lsetxattr},
    io::Errno,
};

/// A range follows. The kernel checks no permissions in this namespace.
const WRITE_OUT: &str = "system.faulty-disk.write-out.";
/// Linux allows no longer value or list.
const MAX_BYTES: usize = 64 << 10;

/// Tells the faulty disk that holds a file, if one does, that these bytes have reached the drive.
pub(crate) fn write_out(file: &Path, range: &Range<u64>) {
    // No file system has this attribute.
    let _ = getxattr(file, format!("{WRITE_OUT}{}-{}", range.start, range.end), &mut [0_u8; 1]);
}

/// The range, if [`write_out`] has asked for this name.
pub(super) fn written_out(name: &OsStr) -> Option<Range<u64>> {
    let (start, end) = name.to_str()?.strip_prefix(WRITE_OUT)?.split_once('-')?;
    Some(start.parse().ok()?..end.parse().ok()?)
}

pub(super) fn get(path: &Path, name: &OsStr) -> io::Result<Vec<u8>> {
    // Before each write, the kernel asks for one that is missing. That needs no buffer.
    rustix::fs::lgetxattr_query(path, name)?;
    let mut value = Vec::with_capacity(MAX_BYTES);
    lgetxattr(path, name, rustix::buffer::spare_capacity(&mut value))?;
    Ok(value)
}

pub(super) fn list(path: &Path) -> io::Result<Vec<u8>> {
    let mut names = Vec::with_capacity(MAX_BYTES);
    llistxattr(path, rustix::buffer::spare_capacity(&mut names))?;
    Ok(names)
}

pub(super) fn set(path: &Path, name: &OsStr, value: &[u8], flags: i32) -> io::Result<()> {
    // Access control lists, which the kernel would not enforce here.
    if name.as_encoded_bytes().starts_with(b"system.") {
        return Err(Errno::OPNOTSUPP.into());
    }
    Ok(lsetxattr(path, name, value, XattrFlags::from_bits_retain(flags.cast_unsigned()))?)
}
