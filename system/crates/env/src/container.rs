//! Measures how much of its processor time and memory a container uses.

use std::{fs, path::Path};

use tokio::time::Instant;

/// Where a container sees its own control group.
const GROUP: &str = "/sys/fs/cgroup";

/// The container in which this process runs, if it does.
#[derive(Default)]
pub struct Container {
    /// The last measurement, and when it was taken.
    last: Option<(Instant, ProcessorTime)>,
}

/// The processor time of a container that has a limit.
#[derive(Debug, Clone, Copy, PartialEq)]
struct ProcessorTime {
    /// What all its processes have used so far, seconds.
    used: f64,
    /// What they may use in a second, seconds.
    limit: f64,
}

impl Container {
    /// Processor time of all processes in the container since the last measurement, in percent of its limit. `None` if it has
    /// none, or one that exceeds what this number of processors can do.
    pub fn cpu_percent(&mut self, processors: usize) -> Option<f32> {
        let now = ProcessorTime::read(Path::new(GROUP)).filter(|time| time.limit < processors as f64);
        let last = std::mem::replace(&mut self.last, now.map(|now| (Instant::now(), now)));
        let now = now?;
        Some(last.map_or(0.0, |(at, last)| now.percent_since(last, at.elapsed().as_secs_f64())))
    }
}

/// The memory that the container uses without the page cache, which the kernel frees when needed, and its limit, in bytes.
pub fn memory() -> Option<(u64, u64)> {
    memory_of(Path::new(GROUP))
}

/// Reads the files of a control group, in version 2 or 1.
fn memory_of(group: &Path) -> Option<(u64, u64)> {
    let read = |group: &Path, [used, limit, prefix]: [&str; 3]| {
        let text = |file: &str| fs::read_to_string(group.join(file)).ok();
        let number = |file: &str| text(file)?.trim().parse::<u64>().ok();
        let stat = text("memory.stat")?;
        let cached = stat.lines().filter_map(|line| match line.strip_prefix(prefix)?.split_once(' ')? {
            ("active_file" | "inactive_file", bytes) => bytes.parse::<u64>().ok(),
            _ => None,
        });
        Some((number(used)?.saturating_sub(cached.sum()), number(limit)?))
    };
    read(group, ["memory.current", "memory.max", ""])
        .or_else(|| read(&group.join("memory"), ["memory.usage_in_bytes", "memory.limit_in_bytes", "total_"]))
}

impl ProcessorTime {
    /// Reads the files of a control group, in version 2 or 1.
    fn read(group: &Path) -> Option<Self> {
        let text = |file: &str| fs::read_to_string(group.join(file)).ok();
        let number = |text: &str| text.trim().parse::<f64>().ok();
        let (used, quota, period) = match text("cpu.max") {
            Some(max) => {
                let stat = text("cpu.stat")?;
                let used_us = stat.lines().find_map(|line| line.strip_prefix("usage_usec "))?;
                // Without a limit, the quota is `max`.
                let (quota, period) = max.split_once(' ')?;
                (number(used_us)? / 1e6, number(quota)?, number(period)?)
            }
            None => {
                let number_in = |file: &str| number(&text(file)?);
                let used_ns = number_in("cpuacct/cpuacct.usage")?;
                // Without a limit, the quota is -1.
                (used_ns / 1e9, number_in("cpu/cpu.cfs_quota_us")?, number_in("cpu/cpu.cfs_period_us")?)
            }
        };
        (quota > 0.0 && period > 0.0).then(|| Self { used, limit: quota / period })
    }

    /// What was used since `last`, this many seconds ago, in percent of the limit.
    fn percent_since(self, last: Self, seconds: f64) -> f32 {
        match seconds > 0.0 {
            true => (100.0 * (self.used - last.used) / (seconds * self.limit)).clamp(0.0, 100.0) as f32,
            false => 0.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A control group with these files.
    fn group(files: &[(&str, &str)]) -> tempfile::TempDir {
        let group = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = group.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        group
    }

    fn read(files: &[(&str, &str)]) -> Option<ProcessorTime> {
        ProcessorTime::read(group(files).path())
    }

    #[test]
    fn the_page_cache_does_not_count_as_used_memory() {
        let stat = ("memory.stat", "anon 90\nfile 810\nshmem 10\ninactive_file 500\nactive_file 300\n");
        let second =
            |limit| memory_of(group(&[("memory.current", "900\n"), ("memory.max", limit), stat]).path());
        assert_eq!([second("1000\n"), second("max\n")], [Some((100, 1000)), None]);
        let first = group(&[
            ("memory/memory.usage_in_bytes", "900\n"),
            ("memory/memory.limit_in_bytes", "1000\n"),
            ("memory/memory.stat", "active_file 1\ntotal_inactive_file 500\ntotal_active_file 300\n"),
        ]);
        assert_eq!(memory_of(first.path()), Some((100, 1000)));
    }

    #[test]
    fn the_limit_of_a_container_is_read_from_both_versions_of_control_groups() {
        let half = Some(ProcessorTime { used: 2.5, limit: 0.5 });
        let stat = ("cpu.stat", "usage_usec 2500000\nuser_usec 2000000\n");
        assert_eq!(read(&[("cpu.max", "50000 100000\n"), stat]), half);
        assert_eq!(read(&[("cpu.max", "max 100000\n"), stat]), None);
        let first = |quota| {
            let limit = [("cpu/cpu.cfs_quota_us", quota), ("cpu/cpu.cfs_period_us", "100000\n")];
            read(&[limit[0], limit[1], ("cpuacct/cpuacct.usage", "2500000000\n")])
        };
        assert_eq!(first("50000\n"), half);
        assert_eq!(first("-1\n"), None);
        assert_eq!(read(&[]), None);
    }

    #[test]
    fn who_uses_all_that_the_container_may_use_is_fully_busy() {
        let [before, after] = [2.0, 3.0].map(|used| ProcessorTime { used, limit: 0.5 });
        assert_eq!(after.percent_since(before, 2.0), 100.0);
        assert_eq!(after.percent_since(before, 4.0), 50.0);
        assert_eq!(after.percent_since(before, 0.0), 0.0);
    }
}
