//! A load test of an HTTP service with known delays. Its history is written as it is made, so it can have any length.

use std::{cmp::Reverse, collections::BinaryHeap, path::Path};

use loadgen_record::{
    EventKind, HistoryRecord, MachineMetric, MachineSample, NamedCall, Outcome, Readback, Reply, file,
    write_machine_samples,
};
use loadgen_scenario::Scenario;

use super::{Noise, fault_event, manifest, write_all_else, write_history};
use loadgen_record::read::{History, RunDirectory};

/// Requests are due at a constant rate, and the service delays each by 1 to 11 ms, uniformly.
#[derive(Debug, Clone, Default)]
pub struct LoadTest {
    /// Requests per second.
    pub rate: u64,
    pub seconds: u64,
    /// Requests that are due in these times are only taken up at their end, s.
    pub stalls: Vec<(f64, f64)>,
    /// Requests that are due in these times are refused, s.
    pub refusals: Vec<(f64, f64)>,
    /// When the node is killed, and when it is back, s.
    pub faults: Vec<(f64, f64)>,
    pub limits: Vec<&'static str>,
}

impl LoadTest {
    /// Writes the run directory.
    pub fn write(&self, folder: &Path) {
        let scenario = self.scenario();
        let count = write_history(folder, self.records(&scenario));
        let events = self.faults.iter().enumerate().flat_map(|(index, (from_s, to_s))| {
            [fault_event(EventKind::Fault, index, 1, *from_s), fault_event(EventKind::Heal, index, 1, *to_s)]
        });
        let mut manifest = manifest();
        manifest.name = "load-test".into();
        manifest.load_s = self.seconds as f64;
        manifest.nodes.truncate(1);
        let readback = Some(Readback { nodes: Vec::new(), silent: Vec::new() });
        let run = RunDirectory::from_parts(
            scenario,
            manifest,
            History::default(),
            events.collect(),
            Vec::new(),
            readback,
        );
        write_all_else(folder, &run, &count);
        let mut noise = Noise(2);
        let probes = (0..4 * self.seconds).flat_map(|quarter| {
            let from_s = quarter as f64 / 4.0;
            [MachineMetric::SyncMs, MachineMetric::TimerLateMs].map(|metric| {
                let value = noise.lognormal(1.0, 0.7);
                MachineSample { from_s, to_s: from_s + value / 1e3, metric, value }
            })
        });
        write_machine_samples(&folder.join(file::MACHINE), &probes.collect::<Vec<_>>()).unwrap();
    }

    fn scenario(&self) -> Scenario {
        let Self { rate, seconds, limits, .. } = self;
        let mut text = format!(
            r#"version = 1
[cluster]
nodes = 1
[node]
command = ["service"]
[client.http]
list = {{ request = "GET /items", weight = 3 }}
item = {{ request = "GET /items/1", weight = 1 }}
[load]
arrival = "constant"
timeout = "10s"
stages = [{{ for = "{seconds}s", rate = {rate} }}]
[pass]
limits = {limits:?}
"#
        );
        for (from_s, to_s) in &self.faults {
            let [at, heal] = [*from_s, to_s - from_s].map(|s| (s * 1e3).round());
            text +=
                &format!("[[fault]]\nat = \"{at}ms\"\ndo = \"kill\"\ntarget = \"n1\"\nheal = \"{heal}ms\"\n");
        }
        Scenario::parse(&text, "load-test.toml").unwrap()
    }

    /// The records in order of time.
    fn records(&self, scenario: &Scenario) -> impl Iterator<Item = HistoryRecord> {
        let kinds: Vec<_> = scenario.operation_names().own().map(|(kind, _)| kind).collect();
        let mut noise = Noise(1);
        let mut in_flight = BinaryHeap::<Reverse<(i64, u64, bool)>>::new();
        let mut next = 0;
        std::iter::from_fn(move || {
            let due_ns = (next * 1_000_000_000 / self.rate) as i64;
            let is_over = next == self.rate * self.seconds;
            if in_flight.peek().is_some_and(|first| is_over || first.0.0 <= due_ns) {
                let Reverse((at_ns, op, is_refused)) = in_flight.pop()?;
                let outcome = match is_refused {
                    true => Outcome::Failed("connection refused".into()),
                    false => Outcome::Ok(Reply::Value("null".into())),
                };
                return Some(HistoryRecord::Complete { op, at_ns, outcome });
            }
            if is_over {
                return None;
            }
            let op = next;
            next += 1;
            let during = |time: &&(f64, f64)| (time.0..time.1).contains(&(due_ns as f64 / 1e9));
            let taken_ns = self.stalls.iter().find(during).map_or(due_ns, |stall| (stall.1 * 1e9) as i64);
            let done_ns = taken_ns + (1e6 + noise.uniform() * 1e7) as i64;
            in_flight.push(Reverse((done_ns, op, self.refusals.iter().any(|time| during(&time)))));
            let kind = kinds[usize::from(op % 4 == 3)];
            let call = NamedCall { node: "n1".into(), kind, key: Some(1), value: "null".into() };
            Some(HistoryRecord::InvokeNamed { op, due_ns, at_ns: due_ns + (op % 50) as i64 * 1000, call })
        })
    }
}
