//! How much processor time others use: processes that do not belong to the runs, and other guests of the host.

use std::{
    thread,
    time::{Duration, Instant},
};

use loadgen_record::quantity::percent;
use loadgen_scenario::Driver;

/// How long the machine is observed before runs are executed.
const LOOK: Duration = Duration::from_secs(2);

/// Processor time since the machine was started, in ticks of all cores together. The kernel counts both in the same unit.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Times {
    total: u64,
    busy: u64,
    stolen: u64,
    /// Processor time of this process, and of its children that have ended.
    ours: u64,
}

impl Times {
    /// `None` without `/proc`.
    fn now() -> Option<Self> {
        let read = |path: &str| std::fs::read_to_string(path).ok();
        Self::parse(&read("/proc/stat")?, &read("/proc/self/stat")?)
    }

    fn parse(machine: &str, process: &str) -> Option<Self> {
        let first = machine.lines().next()?.strip_prefix("cpu ")?;
        let fields: Vec<u64> = first.split_whitespace().map_while(|field| field.parse().ok()).collect();
        // See proc_stat(5). `user` already includes the time of guests.
        let &[user, nice, system, idle, waiting, irq, softirq, stolen, ..] = &fields[..] else { return None };
        let busy = user + nice + system + irq + softirq;
        // The name of the program may contain anything, and ends with the last parenthesis.
        let (_, process) = process.rsplit_once(')')?;
        let ours =
            process.split_whitespace().skip(11).take(4).filter_map(|field| field.parse::<u64>().ok()).sum();
        Some(Self { total: busy + idle + waiting + stolen, busy, stolen, ours })
    }
}

/// The processor time that others used while runs were executed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Disturbance {
    /// How the nodes of these runs were started.
    driver: Driver,
    total: u64,
    others: u64,
    stolen: u64,
}

impl Disturbance {
    /// For runs that are yet to be executed.
    pub(super) fn of(driver: Driver) -> Self {
        Self { driver, total: 0, others: 0, stolen: 0 }
    }

    /// Runs `work`, and adds the time that others used meanwhile.
    pub(super) fn during<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let before = Times::now();
        let done = work();
        if let Some((before, after)) = before.zip(Times::now()) {
            self.add(before, after);
        }
        done
    }

    fn add(&mut self, before: Times, after: Times) {
        let busy = after.busy.saturating_sub(before.busy);
        let stolen = after.stolen.saturating_sub(before.stolen);
        // The time spent waiting for disks may decrease, see proc_stat(5). The result is never more than there is.
        self.total += after.total.saturating_sub(before.total).max(busy + stolen);
        self.others += busy.saturating_sub(after.ours.saturating_sub(before.ours));
        self.stolen += stolen;
    }

    /// Parts of the total processor time: that of other processes, if known, and that of other guests.
    fn parts(self) -> (Option<f64>, f64) {
        let part = |ticks: u64| ticks as f64 / self.total.max(1) as f64;
        // The engine starts containers, so they look like processes of others.
        let is_known = !matches!(self.driver, Driver::Docker | Driver::Hosts | Driver::Kubernetes);
        (is_known.then(|| part(self.others)), part(self.stolen))
    }

    /// What others used, in words. `None` for simulated runs, which do not depend on it.
    pub(super) fn in_words(self) -> Option<String> {
        let in_words = match self.parts() {
            _ if self.driver == Driver::Simulated => return None,
            _ if self.total == 0 => "it is not known how much CPU other processes used".to_owned(),
            (Some(others), stolen) => format!(
                "other processes used {} of the CPU, and steal time was {}",
                percent(others),
                percent(stolen)
            ),
            (None, stolen) => format!(
                "CPU steal time was {}. The CPU use of other processes is unknown, because it cannot be separated from that of the containers",
                percent(stolen)
            ),
        };
        Some(in_words)
    }

    /// The same, if it is more than this percentage.
    pub(super) fn beyond(self, limit: f64) -> Option<String> {
        let (others, stolen) = self.parts();
        let is_beyond = (others.unwrap_or_default() + stolen) * 100.0 > limit;
        let in_words = self.in_words().filter(|_| is_beyond)?;
        Some(format!("the machine was disturbed: {in_words}. The limit is {limit} %"))
    }
}

/// How long processes have waited for a processor since the machine was started: the time in which at least one did.
/// `None` where the kernel does not tell.
fn queued() -> Option<Duration> {
    parse_queued(&std::fs::read_to_string("/proc/pressure/cpu").ok()?)
}

fn parse_queued(pressure: &str) -> Option<Duration> {
    let some = pressure.lines().find_map(|line| line.strip_prefix("some "))?;
    let (_, total) = some.rsplit_once("total=")?;
    total.parse().ok().map(Duration::from_micros)
}

/// Checks that the machine is idle enough.
///
/// # Errors
/// If others use more than this percentage of the processor, or processes have to wait for it for more than this
/// percentage of
/// the time.
pub(super) fn ensure_calm(limit: f64) -> anyhow::Result<()> {
    let mut disturbance = Disturbance::of(Driver::Process);
    let (began, before) = (Instant::now(), queued());
    disturbance.during(|| thread::sleep(LOOK));
    // This process was asleep, so the waiting processes were others.
    let queued = before.zip(queued()).map_or(0.0, |(before, after)| {
        100.0 * after.saturating_sub(before).div_duration_f64(began.elapsed()).min(1.0)
    });
    let in_words = disturbance.in_words().unwrap_or_default();
    anyhow::ensure!(
        disturbance.beyond(limit).is_none() && queued <= limit,
        "{in_words}; CPU pressure was {queued:.0} %. The limit is {limit} %. Wait until the machine is idle, or raise --others"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_neither_idle_nor_ours_is_others() {
        let times = |machine: &str, ours: &str| {
            let process = format!("7 (a ) b) S 1 7 7 0 -1 4194560 1 2 3 4 {ours} 20 0 1 0 5");
            Times::parse(machine, &process).unwrap()
        };
        let before = times("cpu  100 0 50 800 10 0 0 40 5 0\ncpu0 1", "10 5 20 5");
        assert_eq!(before, Times { total: 1000, busy: 150, stolen: 40, ours: 40 });
        let after = times("cpu  400 0 150 1300 10 0 0 140 5 0\ncpu0 1", "20 5 200 15");
        let mut disturbance = Disturbance::of(Driver::Process);
        disturbance.add(before, after);
        // 400 were used, 200 of them by us.
        assert_eq!(
            disturbance,
            Disturbance { driver: Driver::Process, total: 1000, others: 200, stolen: 100 }
        );
        let message = disturbance.in_words().unwrap();
        assert_eq!(message, "other processes used 20 % of the CPU, and steal time was 10 %");
        assert_eq!(Times::parse("nothing", "7 (a) S"), None);
    }

    #[test]
    fn nobody_takes_more_than_the_whole_processor() {
        let mut disturbance = Disturbance::of(Driver::Process);
        // All were busy all the time, and the time spent waiting for disks went back by 10.
        let before = Times { total: 1_000, busy: 500, stolen: 0, ours: 0 };
        disturbance.add(before, Times { total: 1_390, busy: 800, stolen: 100, ours: 0 });
        assert_eq!(disturbance.beyond(100.0), None);
    }

    #[test]
    fn what_others_took_counts_together_and_containers_are_no_others() {
        let of = |driver| Disturbance { driver, total: 1000, others: 200, stolen: 100 };
        assert_eq!([29.0, 31.0].map(|limit| of(Driver::Process).beyond(limit).is_some()), [true, false]);
        assert_eq!([9.0, 11.0].map(|limit| of(Driver::Docker).beyond(limit).is_some()), [true, false]);
        let in_words = of(Driver::Docker).in_words().unwrap();
        assert!(in_words.starts_with("CPU steal time was 10 %. The CPU use"), "{in_words}");
        assert_eq!((of(Driver::Simulated).in_words(), of(Driver::Simulated).beyond(1.0)), (None, None));
    }

    #[test]
    fn the_kernel_tells_how_long_processes_have_queued() {
        let pressure =
            "some avg10=37.70 avg60=33.96 avg300=15.80 total=78982340\nfull avg10=0.00 avg60=0.00 total=7\n";
        assert_eq!(parse_queued(pressure), Some(Duration::from_micros(78_982_340)));
        assert_eq!(parse_queued("full total=7"), None);
    }
}
