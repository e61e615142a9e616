//! What the kernel says about processes and their connections (proc(5)).

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use loadgen_cluster::Usage;
use rustix::process::Pid;

/// The unit of processor times: `USER_HZ` is 100 on every architecture that is in use.
const TICK: Duration = Duration::from_millis(10);

/// A process at one moment.
#[derive(Debug, Clone, Copy)]
pub struct Process {
    /// Its id.
    pub pid: Pid,
    /// The id of its parent.
    pub parent: i32,
    /// Whether it runs or sleeps, and is neither stopped nor a zombie.
    pub is_active: bool,
    /// Its processor time and that of the children that it has reaped.
    ticks: u32,
}

impl Process {
    /// The process with this id, if it exists.
    pub fn of(pid: Pid) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
        // The fields follow the name of the command, which is in parentheses and may contain anything.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().take(15).collect();
        let ticks = fields.get(11..15)?.iter().filter_map(|field| field.parse::<u32>().ok()).sum();
        Some(Self {
            pid,
            parent: fields[1].parse().ok()?,
            is_active: matches!(fields[0], "R" | "S" | "D"),
            ticks,
        })
    }

    /// The inodes of its sockets.
    pub(crate) fn sockets(&self) -> Vec<u64> {
        let files =
            fs::read_dir(format!("/proc/{}/fd", self.pid.as_raw_nonzero())).into_iter().flatten().flatten();
        let inode = |file: fs::DirEntry| {
            fs::read_link(file.path())
                .ok()?
                .to_str()?
                .strip_prefix("socket:[")?
                .strip_suffix(']')?
                .parse()
                .ok()
        };
        files.filter_map(inode).collect()
    }

    /// Its resident memory, in which a shared page counts in part.
    fn memory_bytes(&self) -> Option<u64> {
        let totals = fs::read_to_string(format!("/proc/{}/smaps_rollup", self.pid.as_raw_nonzero())).ok()?;
        let line = totals.lines().find_map(|line| line.strip_prefix("Pss:"))?;
        Some(line.split_whitespace().next()?.parse::<u64>().ok()? << 10)
    }
}

/// The children of a process, their children and so on, parents first.
pub fn descendants(root: Pid) -> Vec<Process> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
    let mut others: Vec<Process> = pids.filter_map(Process::of).collect();
    let (mut found, mut parent, mut next) = (Vec::new(), Some(root), 0);
    while let Some(pid) = parent {
        found.extend(others.extract_if(.., |process| process.parent == pid.as_raw_nonzero().get()));
        parent = found.get(next).map(|process| process.pid);
        next += 1;
    }
    found
}

/// What the descendants of a process use together.
pub(crate) fn usage(root: Pid) -> Option<Usage> {
    let processes = descendants(root);
    (!processes.is_empty()).then(|| Usage {
        cpu: processes.iter().map(|process| TICK * process.ticks).sum(),
        memory_bytes: processes.iter().filter_map(Process::memory_bytes).sum(),
    })
}

/// One end of a TCP connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Socket {
    /// Its own address.
    pub local: SocketAddr,
    /// That of the other end.
    pub remote: SocketAddr,
    /// 0 if no process has it open.
    pub inode: u64,
}

/// The TCP sockets in the network namespace of a process, over IPv4 first.
pub fn sockets(pid: i64) -> impl Iterator<Item = Socket> {
    ["tcp", "tcp6"].into_iter().flat_map(move |table| {
        let text = fs::read_to_string(format!("/proc/{pid}/net/{table}")).unwrap_or_default();
        text.lines().filter_map(socket).collect::<Vec<_>>()
    })
}

fn socket(line: &str) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().take(10).collect();
    Some(Socket {
        inode: fields.get(9)?.parse().ok()?,
        local: address(fields[1])?,
        remote: address(fields[2])?,
    })
}

/// An address in hexadecimal words of the machine's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let word = |at: usize| Some(u32::from_str_radix(ip.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    let ip: IpAddr = match ip.len() {
        8 => Ipv4Addr::from(word(0)?).into(),
        _ => {
            let bytes: [u8; 16] = [word(0)?, word(8)?, word(16)?, word(24)?].concat().try_into().ok()?;
            Ipv6Addr::from(bytes).to_canonical()
        }
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}
