//! Measures the machine during a run: how long a small sync takes, how late a timer fires, and what the kernel says about
//! pressure. A report can then tell a stall of the machine from one of the system under test. Also detects
//! stalls of the run itself.
//!
//! Each probe has a thread of its own, so that a stalled disk delays neither the timer nor the load.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant},
};

use loadgen_record::{
    MachineMetric, MachineSample,
    limit::{MIN_STALL_MS, PROBE_PERIOD},
};
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinSet};

use crate::observe::Sampled;

/// Of the measurements in this time, only the longest and the slow ones are recorded, s.
const WINDOW_S: f64 = 0.25;
/// How often the kernel's counters are read, and a median is recorded.
const SECOND: Duration = Duration::from_secs(1);

/// What is written before each sync.
const RECORD: [u8; 512] = [1; 512];
/// The file is emptied when it has this size, bytes.
const MAX_FILE: u64 = 1 << 20;

/// Measures until its last clone is dropped.
#[derive(Clone, Default)]
pub(crate) struct Probe(Arc<Mutex<Vec<MachineSample>>>);

impl Probe {
    /// Starts to measure, with syncs on the file system of `folder`. Times count from `start`.
    pub(crate) fn start(folder: &Path, start: Instant, nodes: Arc<Mutex<Sampled>>) -> Self {
        let probe = Self::default();
        let spawn = |name: &str, work: Box<dyn FnOnce(Sink) -> io::Result<()> + Send>| {
            let (sink, what) = (Sink { samples: Arc::downgrade(&probe.0), start }, name.to_owned());
            let warn = move |error: io::Error| tracing::warn!(%error, "{what} does not measure the machine");
            let failed = warn.clone();
            let thread = thread::Builder::new().name(name.to_owned());
            if let Err(error) = thread.spawn(move || work(sink).unwrap_or_else(failed)) {
                warn(error);
            }
        };
        let folder = folder.to_owned();
        spawn("probe-sync", Box::new(move |sink| syncs(&create_file(&folder)?, &sink)));
        spawn("probe-timer", Box::new(|sink| timers(&sink)));
        spawn("probe-kernel", Box::new(move |sink| counters(&sink, &nodes)));
        probe
    }

    /// The samples since the last call.
    pub(crate) fn take(&self) -> Vec<MachineSample> {
        std::mem::take(&mut *self.0.lock())
    }
}

/// A file without a name, so that nothing is left of it however the run ends.
fn create_file(folder: &Path) -> io::Result<File> {
    let path = folder.join("probe");
    let file = File::create_new(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}

/// Where a thread puts its samples.
struct Sink {
    samples: Weak<Mutex<Vec<MachineSample>>>,
    start: Instant,
}

impl Sink {
    fn is_open(&self) -> bool {
        self.samples.strong_count() > 0
    }

    fn sample(&self, metric: MachineMetric, from: Instant, to: Instant, value: f64) -> MachineSample {
        let seconds = |at: Instant| {
            let (after, before) = (at.duration_since(self.start), self.start.duration_since(at));
            (after.as_micros() as f64 - before.as_micros() as f64) / 1e6
        };
        let value = (value * 1e3).round() / 1e3;
        MachineSample { from_s: seconds(from), to_s: seconds(to.max(from)), metric, value }
    }

    /// A sample of the time from `from` until now.
    fn elapsed(&self, metric: MachineMetric, from: Instant) -> MachineSample {
        let now = Instant::now();
        self.sample(metric, from, now, now.duration_since(from).as_secs_f64() * 1e3)
    }

    fn push(&self, sample: impl IntoIterator<Item = MachineSample>) {
        if let Some(samples) = self.samples.upgrade() {
            samples.lock().extend(sample);
        }
    }
}

/// Thins out measurements: keeps every slow one, and of the others the longest of each window.
#[derive(Default)]
struct Longest {
    /// The start of the window, s, and its longest measurement so far.
    window: Option<(f64, MachineSample)>,
}

impl Longest {
    /// Returns what is to be recorded now.
    fn add(&mut self, sample: MachineSample) -> Option<MachineSample> {
        if sample.value >= MIN_STALL_MS {
            return Some(sample);
        }
        match &mut self.window {
            Some((from_s, longest)) if sample.from_s < *from_s + WINDOW_S => {
                if sample.value > longest.value {
                    *longest = sample;
                }
                None
            }
            window => window.replace((sample.from_s, sample)).map(|(_, longest)| longest),
        }
    }
}

/// Appends to a file and syncs it, as a log does. Unlike overwriting, this also waits for the file system's journal.
fn syncs(file: &File, sink: &Sink) -> io::Result<()> {
    let mut length = 0;
    let (mut longest, mut recent, mut since) = (Longest::default(), Vec::new(), Instant::now());
    while sink.is_open() {
        if length == MAX_FILE {
            file.set_len(0)?;
            length = 0;
        }
        let began = Instant::now();
        file.write_all_at(&RECORD, length)?;
        file.sync_data()?;
        length += RECORD.len() as u64;
        let sample = sink.elapsed(MachineMetric::SyncMs, began);
        sink.push(longest.add(sample));
        recent.push(sample.value);
        if since.elapsed() >= SECOND {
            recent.sort_unstable_by(f64::total_cmp);
            let now = Instant::now();
            sink.push([sink.sample(MachineMetric::SyncMedianMs, since, now, recent[(recent.len() - 1) / 2])]);
            recent.clear();
            since = now;
        }
        thread::sleep(PROBE_PERIOD);
    }
    Ok(())
}

fn timers(sink: &Sink) -> io::Result<()> {
    let (mut longest, mut woken) = (Longest::default(), Instant::now());
    while sink.is_open() {
        // Counted from the last wake-up, so that no time goes unmeasured.
        let due = woken + PROBE_PERIOD;
        thread::sleep(due.saturating_duration_since(Instant::now()));
        woken = Instant::now();
        let late_ms = woken.duration_since(due).as_secs_f64() * 1e3;
        sink.push(longest.add(sink.sample(MachineMetric::TimerLateMs, due, woken, late_ms)));
    }
    Ok(())
}

/// Records how fast each counter of the kernel grows. Those that this kernel lacks are left out.
fn counters(sink: &Sink, nodes: &Mutex<Sampled>) -> io::Result<()> {
    let mut before = Counters::read(nodes);
    let mut since = Instant::now();
    while sink.is_open() {
        thread::sleep(SECOND);
        let after = Counters::read(nodes);
        let now = Instant::now();
        let rates = after.rates(&before, now.duration_since(since).as_secs_f64());
        sink.push(rates.into_iter().map(|(metric, value)| sink.sample(metric, since, now, value)));
        (before, since) = (after, now);
    }
    Ok(())
}

/// Counters of Linux that only grow.
struct Counters {
    /// The time in which some task waited for a processor, and for I/O, µs.
    pressure_us: [Option<u64>; 2],
    /// The ticks of all processors, and how many of them were stolen, and idle.
    ticks: Option<(u64, u64, u64)>,
    /// What was written to all disks, KiB.
    written_kib: Option<u64>,
    /// The ticks and the written bytes of this process and its descendants, by process id.
    own: BTreeMap<u32, (u64, u64)>,
    /// The written bytes of the nodes' other processes, which are in containers.
    contained: BTreeMap<u32, u64>,
    /// The share of the processors that this process may use. In a container, it may be below 1.
    usable: f64,
}

impl Counters {
    fn read(nodes: &Mutex<Sampled>) -> Self {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let pressure = |of: &str| number_after(&read(&format!("/proc/pressure/{of}")), "total=");
        let names = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.file_name());
        let pids = names.filter_map(|name| name.to_str()?.parse::<u32>().ok());
        let all: Vec<_> =
            pids.filter_map(|pid| Some((pid, process(&read(&format!("/proc/{pid}/stat")))?))).collect();
        let written = |pid| number_after(&read(&format!("/proc/{pid}/io")), "\nwrite_bytes: ").unwrap_or(0);
        let stat = read("/proc/stat");
        let processors = stat.lines().skip(1).filter(|line| line.starts_with("cpu")).count();
        let usable = thread::available_parallelism().map_or(processors.max(1), std::num::NonZero::get);
        let own = descendants(std::process::id(), &all);
        let contained: Vec<u32> =
            nodes.lock().pids.values().flatten().copied().filter(|pid| !own.contains_key(pid)).collect();
        Self {
            contained: contained.into_iter().map(|pid| (pid, written(pid))).collect(),
            pressure_us: ["cpu", "io"].map(pressure),
            ticks: ticks(&stat),
            written_kib: number_after(&read("/proc/vmstat"), "\npgpgout "),
            usable: (usable as f64 / processors.max(1) as f64).min(1.0),
            own: own.into_iter().map(|(pid, ticks)| (pid, (ticks, written(pid)))).collect(),
        }
    }

    fn rates(&self, before: &Self, seconds: f64) -> Vec<(MachineMetric, f64)> {
        let grown = |now: u64, then: u64| now.saturating_sub(then) as f64;
        let mut rates = Vec::new();
        let pressures = [MachineMetric::CpuPressurePercent, MachineMetric::IoPressurePercent];
        for (place, metric) in pressures.into_iter().enumerate() {
            let both = self.pressure_us[place].zip(before.pressure_us[place]);
            rates.extend(both.map(|(now, then)| (metric, grown(now, then) / 1e4 / seconds)));
        }
        let written = self.written_kib.zip(before.written_kib);
        rates.extend(
            written.map(|(now, then)| (MachineMetric::WriteMibS, grown(now, then) / 1024.0 / seconds)),
        );
        if let Some((now, then)) = self.ticks.zip(before.ticks).filter(|(now, then)| now.0 > then.0) {
            // Totals are compared, since a parent inherits the counters of the children that it reaps.
            let total = |of: fn(&(u64, u64)) -> u64| {
                grown(self.own.values().map(of).sum(), before.own.values().map(of).sum())
            };
            let ticks = total(|own| own.0);
            let contained =
                self.contained.iter().filter_map(|(pid, now)| Some(grown(*now, *before.contained.get(pid)?)));
            let bytes = total(|own| own.1) + contained.sum::<f64>();
            let all = grown(now.0, then.0);
            rates.extend([
                (MachineMetric::StealPercent, 100.0 * grown(now.1, then.1) / all),
                (MachineMetric::OwnCpuPercent, 100.0 * ticks / (all * self.usable)),
                (MachineMetric::OwnWriteMibS, bytes / f64::from(1 << 20) / seconds),
                (MachineMetric::OtherCpuPercent, 100.0 * (all - grown(now.2, then.2) - ticks).max(0.0) / all),
            ]);
        }
        rates
    }
}

pub(crate) fn number_after(text: &str, label: &str) -> Option<u64> {
    text.split_once(label)?.1.split_whitespace().next()?.parse().ok()
}

/// All ticks with the stolen and the idle ones, from `/proc/stat`.
fn ticks(stat: &str) -> Option<(u64, u64, u64)> {
    let fields = stat.lines().next()?.split_whitespace().skip(1).take(8);
    let fields: Vec<u64> = fields.map_while(|field| field.parse().ok()).collect();
    Some((fields.iter().sum(), *fields.get(7)?, fields[3] + fields[4]))
}

/// The parent and the ticks of a process with its reaped children, from its `stat`. The name before them may contain anything.
fn process(stat: &str) -> Option<(u32, u64)> {
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |place: usize| fields.get(place)?.parse::<u64>().ok();
    Some((u32::try_from(number(1)?).ok()?, (11..15).map(number).sum::<Option<u64>>()?))
}

/// The ticks of `root` and its descendants. `all` has the id, the parent and the ticks of every process.
fn descendants(root: u32, all: &[(u32, (u32, u64))]) -> BTreeMap<u32, u64> {
    let mut found = BTreeMap::new();
    loop {
        let before = found.len();
        for (pid, (parent, ticks)) in all {
            if *pid == root || found.contains_key(parent) {
                found.insert(*pid, *ticks);
            }
        }
        if found.len() == before {
            return found;
        }
    }
}

/// The interval between checks for a stall of the run.
const PERIOD: Duration = Duration::from_millis(100);

/// Watches for stalls of the run itself, because it was suspended or got no processor time, until it is dropped.
///
/// The run injects faults, forwards connections through its proxies, and may contain the load generator. So nothing
/// that failed to happen during a stall can be blamed on the cluster.
pub(crate) struct Stalls {
    longest: watch::Receiver<Duration>,
    _watching: JoinSet<()>,
}

impl Stalls {
    /// Starts to watch for stalls of this process.
    pub(crate) fn watch() -> Self {
        let (found, longest) = watch::channel(Duration::ZERO);
        let mut watching = JoinSet::new();
        watching.spawn(async move {
            loop {
                let due = tokio::time::Instant::now() + PERIOD;
                tokio::time::sleep_until(due).await;
                let late = due.elapsed();
                found.send_if_modified(|longest| {
                    let longer = late > *longest;
                    *longest = late.max(*longest);
                    longer
                });
            }
        });
        Self { longest, _watching: watching }
    }

    /// The longest stall so far.
    pub(crate) fn longest(&self) -> Duration {
        *self.longest.borrow()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_slow_measurement_is_kept_and_of_the_others_the_longest_of_each_window() {
        let mut longest = Longest::default();
        let measured =
            [(0.0, 1.0), (0.1, 3.0), (0.12, 40.0), (0.2, 30.0), (0.24, 2.0), (0.3, 1.0), (0.6, 1.0)];
        let kept = measured.into_iter().filter_map(|(from_s, value)| {
            longest.add(MachineSample { from_s, to_s: from_s, metric: MachineMetric::SyncMs, value })
        });
        assert_eq!(kept.map(|sample| sample.value).collect::<Vec<_>>(), [40.0, 30.0, 3.0, 1.0]);
    }

    #[test]
    fn the_files_of_the_kernel_are_understood() {
        assert_eq!(ticks("cpu  10 0 20 60 5 0 1 4 7 7\ncpu0 1 2\n"), Some((100, 4, 65)));
        assert_eq!(process("9 (a) b (c) S 7 9 9 0 -1 4194304 90 0 0 0 30 12 5 5 20 0"), Some((7, 52)));
        assert_eq!(number_after("some avg10=0.50 total=309\nfull total=1\n", "total="), Some(309));
        let all = [(2, (9, 20)), (5, (1, 50)), (7, (1, 70)), (9, (5, 90))];
        assert_eq!(descendants(5, &all), BTreeMap::from([(2, 20), (5, 50), (9, 90)]));
    }

    #[test]
    fn counters_become_rates() {
        let before = Counters {
            pressure_us: [Some(0), None],
            ticks: Some((0, 0, 0)),
            contained: [(8, 1 << 20)].into(),
            written_kib: Some(0),
            own: [(1, (10, 0))].into(),
            usable: 0.5,
        };
        let own = [(1, (50, 2 << 20)), (2, (60, 4 << 20))].into();
        let after = Counters {
            pressure_us: [Some(500_000), None],
            ticks: Some((400, 40, 200)),
            contained: [(8, 3 << 20), (9, 1 << 30)].into(),
            written_kib: Some(8192),
            own,
            usable: 0.5,
        };
        use MachineMetric::{CpuPressurePercent, OwnCpuPercent, OwnWriteMibS, StealPercent, WriteMibS};
        let expected = [
            (CpuPressurePercent, 25.0),
            (WriteMibS, 4.0),
            (StealPercent, 10.0),
            (OwnCpuPercent, 50.0),
            (OwnWriteMibS, 4.0),
            (MachineMetric::OtherCpuPercent, 25.0),
        ];
        assert_eq!(after.rates(&before, 2.0), expected);
    }
}
