//! The memory of another process, with its vDSO and its counter of clock reads.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
};

use rustix::process::Pid;

const AT_EXECFN: u64 = 31;
const AT_SYSINFO_EHDR: u64 = 33;

/// The memory of a process until its next exec.
pub(crate) struct Memory {
    file: File,
    pub(crate) vdso: u64,
    /// The process cannot write to its vDSO, so it counts in the last word of its stack. The kernel leaves that unused,
    /// after the path of the executable.
    pub(crate) counter: u64,
}

impl Memory {
    /// Fails with `WouldBlock` during an exec.
    pub(crate) fn open(pid: Pid) -> io::Result<Self> {
        let file = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
        let vector = fs::read(format!("/proc/{pid}/auxv"))?;
        let words: Vec<_> = vector.as_chunks().0.iter().copied().map(u64::from_ne_bytes).collect();
        if words.first().is_none_or(|key| *key == 0) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let value = |key| {
            let pair = words.as_chunks().0.iter().find(|[found, value]| *found == key && *value != 0);
            pair.map(|[_, value]| *value).ok_or_else(|| io::Error::other("it has no 64-bit vDSO"))
        };
        Ok(Self {
            file,
            vdso: value(AT_SYSINFO_EHDR)?,
            counter: (value(AT_EXECFN)? + 1).next_multiple_of(4096) - 8,
        })
    }

    /// At most `length` bytes from the start of the vDSO.
    pub(crate) fn read_vdso(&self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, self.vdso)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    /// The kernel copies pages of the vDSO first, as for a breakpoint, so no other process is affected.
    pub(crate) fn write(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, address)
    }

    pub(crate) fn read<const N: usize>(&self, address: u64) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.file.read_exact_at(&mut bytes, address).map(|()| bytes)
    }
}
