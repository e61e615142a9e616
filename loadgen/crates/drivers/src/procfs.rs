//! What the kernel says about processes and their connections (proc(5)).

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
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

    /// Its resident memory, in which a shared page counts in part.
    fn memory_bytes(&self) -> Option<u64> {
        let totals = fs::read_to_string(format!("/proc/{}/smaps_rollup", self.pid.as_raw_nonzero())).ok()?;
        let line = totals.lines().find_map(|line| line.strip_prefix("Pss:"))?;
        Some(line.split_whitespace().next()?.parse::<u64>().ok()? << 10)
    }
}

/// The children of a process, their children and so on, parents first.
pub fn descendants(root: Pid) -> Vec<Process> {
    descendants_except(root, &[])
}

/// The same without these processes and their descendants.
pub(crate) fn descendants_except(root: Pid, excluded: &[Pid]) -> Vec<Process> {
    // A kernel without CONFIG_PROC_CHILDREN only tells the parent of each process.
    let all: Option<Vec<Process>> = (!Path::new("/proc/thread-self/children").exists())
        .then(|| numbered_entries("/proc").filter_map(Pid::from_raw).filter_map(Process::of).collect());
    let mut found: Vec<Process> = Vec::new();
    let mut parent = Some(root);
    let mut next = 0;
    while let Some(pid) = parent {
        let pid = pid.as_raw_nonzero().get();
        let children = match &all {
            Some(all) => all.iter().filter(|process| process.parent == pid).copied().collect(),
            None => children(pid),
        };
        found.extend(children.into_iter().filter(|child| !excluded.contains(&child.pid)));
        parent = found.get(next).map(|process| process.pid);
        next += 1;
    }
    found
}

/// The children of all threads of a process.
fn children(pid: i32) -> Vec<Process> {
    let threads = format!("/proc/{pid}/task");
    let list = |thread| fs::read_to_string(format!("{threads}/{thread}/children")).ok();
    // Each ID is followed by a space.
    let lists: String = numbered_entries(&threads).filter_map(list).collect();
    lists.split_whitespace().filter_map(|child| Process::of(Pid::from_raw(child.parse().ok()?)?)).collect()
}

pub(crate) fn numbered_entries(folder: &str) -> impl Iterator<Item = i32> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().map_while(Result::ok);
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// The file descriptors and inodes of the sockets of a process. The highest, which tend to be the newest, come first.
pub(crate) fn open_sockets(pid: Pid) -> impl Iterator<Item = (i32, u64)> {
    let descriptors: Vec<i32> = numbered_entries(&format!("/proc/{}/fd", pid.as_raw_nonzero())).collect();
    descriptors.into_iter().rev().filter_map(move |fd| Some((fd, socket_inode(pid, fd)?)))
}

/// The inode of a file descriptor, if it is a socket.
pub(crate) fn socket_inode(pid: Pid, fd: i32) -> Option<u64> {
    let target = fs::read_link(format!("/proc/{}/fd/{fd}", pid.as_raw_nonzero())).ok()?;
    target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// What the descendants of a process use together.
pub(crate) fn usage(root: Pid) -> Option<Usage> {
    let processes = descendants(root);
    (!processes.is_empty()).then(|| Usage {
        cpu: processes.iter().map(|process| TICK * process.ticks).sum(),
        memory_bytes: processes.iter().filter_map(Process::memory_bytes).sum(),
    })
}

/// A TCP or UDP socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Socket {
    /// Its own address.
    pub local: SocketAddr,
    /// That of the other end; its port is 0 if there is none.
    pub remote: SocketAddr,
    /// 0 if no process has it open.
    pub inode: u64,
}

/// The TCP sockets in the network namespace of a process, over IPv4 first.
pub fn sockets(pid: i64) -> impl Iterator<Item = Socket> {
    read_tables(pid, ["tcp", "tcp6"])
}

/// The UDP sockets in the network namespace of a process.
pub(crate) fn udp_sockets(pid: i64) -> impl Iterator<Item = Socket> {
    read_tables(pid, ["udp", "udp6"])
}

/// How many UDP datagrams were received in the network namespace of a process.
pub(crate) fn datagrams(pid: i64) -> u64 {
    let count = |(file, label): (&str, &str)| {
        let text = fs::read_to_string(format!("/proc/{pid}/net/{file}")).ok()?;
        text.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next()?.parse::<u64>().ok())
    };
    [("snmp", "Udp:"), ("snmp6", "Udp6InDatagrams")].into_iter().filter_map(count).sum()
}

fn read_tables(pid: i64, tables: [&'static str; 2]) -> impl Iterator<Item = Socket> {
    tables.into_iter().flat_map(move |table| {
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
