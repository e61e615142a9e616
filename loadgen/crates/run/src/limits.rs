//! Judges the limits of a scenario as far as the run itself can.

use std::{cell::OnceCell, path::Path};

use loadgen_judge::{
    excuses::{self, Circumstances},
    limits::{Exclusions, compare},
};
use loadgen_record::{
    Manifest, Operation, Operations, RecordError, file,
    limit::{LimitReport, Population, Recordings, Stalls, flows, unstalled_elections},
    read_events, read_machine_samples, read_node_samples,
    resources::{self, Resources},
    statistics::milliseconds,
    table::{Sorter, Storage},
    traffic::{self, read_flows},
};
use loadgen_scenario::{Limit, Metric, Scenario};

/// The limits of a run. Those that need an analysis of its faults are not judged.
#[derive(Debug, Clone, PartialEq)]
pub struct Judged {
    /// Those that were judged, in the order of the scenario.
    pub limits: Vec<LimitReport>,
    /// The others, as written in the scenario. Only `evaluation` can judge them.
    pub not_judged: Vec<String>,
}

impl Judged {
    /// Judges the limits of the run in `folder`, with its operations in `storage`. Those that only measured delays break are
    /// undecided.
    ///
    /// # Errors
    /// If its records cannot be read.
    pub fn of(
        folder: &Path,
        scenario: &Scenario,
        manifest: &Manifest,
        storage: &Storage,
    ) -> Result<Self, RecordError> {
        let faults = scenario.faults.len();
        let (known, others): (Vec<&Limit>, Vec<&Limit>) =
            scenario.pass.limits.iter().partition(|limit| limit.is_about_load(faults));
        let not_judged = others.into_iter().map(|limit| limit.text.clone()).collect();
        if known.is_empty() {
            return Ok(Self { limits: Vec::new(), not_judged });
        }
        let events = read_events(&folder.join(file::EVENTS))?;
        let mut sorter = Sorter::new(storage);
        let mut latest_ns = 0;
        for operation in Operations::open(&folder.join(file::HISTORY), scenario.operation_names())? {
            let operation = operation?;
            latest_ns = latest_ns.max(operation.send_error_ns().unwrap_or(0));
            sorter.push(operation);
        }
        let table = sorter.finish();
        let operations = table.rows();
        let end_s = match manifest.interrupted {
            None => scenario.load.length().as_secs_f64(),
            Some(_) => operations.last().map_or(0.0, |last| last.due_s()),
        };
        let present = |name| Some(folder.join(name)).filter(|path| path.exists());
        let machine = &present(file::MACHINE).map_or(Ok(Vec::new()), |path| read_machine_samples(&path))?;
        let nodes = &present(file::NODES).map_or(Ok(Vec::new()), |path| read_node_samples(&path))?;
        let samples = &resources::read(folder)?;
        let resources = Resources { load: &scenario.load, nodes, samples, events: &events };
        let recordings = Recordings { scenario, manifest, machine, nodes, events: &events, end_s };
        let stalls = Stalls::of(recordings, operations);
        let exclusions = Exclusions::of(&stalls);
        let measured = || operations.iter().filter(|operation| scenario.load.is_measured(operation.due_ns));
        let populations: [OnceCell<Population>; Exclusions::COUNT] = Default::default();
        let ended = read_flows(&folder.join(file::FLOWS), scenario, storage)?;
        let judge = |limit: &Limit| {
            exclusions.judge(limit, manifest.interrupted.is_some(), |place, stalls| {
                let is_due = |flow: &Operation| scenario.load.is_measured(flow.due_ns);
                if let Some(measured) =
                    flows::measure(limit, ended.rows(), is_due, scenario, stalls, storage.precision())
                {
                    return measured;
                }
                let count = || Population::of_scenario(measured(), scenario, stalls, storage.precision());
                match limit.metric {
                    Metric::Elections => unstalled_elections(&events, stalls),
                    _ => populations[place].get_or_init(count).measure(limit),
                }
            })
        };
        let limits = known.into_iter().map(|limit| {
            resources.measure(limit).map_or_else(|| judge(limit), |measured| compare(limit, measured, false))
        });
        let mut limits = Vec::from_iter(limits);
        let circumstances = Circumstances {
            scenario,
            interruption: manifest.interruptions.first().map(|first| first.cause),
            flows: ended.rows(),
            traffic: &traffic::read(folder)?,
            stalls: &stalls,
            latest_ms: milliseconds(latest_ns).max(manifest.stood_still_s.unwrap_or(0.0) * 1e3),
            in_flight: 0,
            at_best: &[],
            starvation: excuses::starvation(&recordings, operations),
        };
        excuses::doubt_limits(&circumstances, &mut limits);
        Ok(Self { limits, not_judged })
    }

    /// Those that certainly do not hold.
    pub fn broken(&self) -> impl Iterator<Item = &LimitReport> {
        self.limits.iter().filter(|limit| !limit.holds && !limit.undecided)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use loadgen_record::{
        Call, Event, EventKind, HistoryRecord, HistoryWriter, Outcome, Reply, write_events,
    };

    const SCENARIO: &str = r#"version = 1
[load]
stages = [{ for = "1s", rate = 2, warmup = true }, { for = "2s", rate = 2 }]
[[fault]]
at = "1s"
do = "kill"
target = "leader"
heal = "500ms"
[pass]
limits = ["p50 < 50ms", "success_rate >= 0.9", "elections == 0", "max < 50ms @ steady", "fault[*].elect < 1s"]
"#;

    /// A run in which the measured operations took 20 ms, 100 ms, and for ever, and a second leader was elected.
    fn write_run(folder: &Path) {
        let mut history = HistoryWriter::create(&folder.join(file::HISTORY)).unwrap();
        for (op, due_ms, took_ms) in
            [(0, 500, Some(900)), (1, 1_500, Some(20)), (2, 2_000, Some(100)), (3, 2_500, None)]
        {
            let due_ns = due_ms * 1_000_000;
            let call = Call::Register { user: format!("u{op}") };
            history.append(&HistoryRecord::Invoke { op, due_ns, at_ns: due_ns, call }).unwrap();
            if let Some(took_ms) = took_ms {
                let (at_ns, outcome) = (due_ns + took_ms * 1_000_000, Outcome::Ok(Reply::Registered));
                history.append(&HistoryRecord::Complete { op, at_ns, outcome }).unwrap();
            }
        }
        history.finish().unwrap();
        let leader = |term: u64| Event {
            event: EventKind::Leader,
            fault: None,
            node: term,
            term: Some(term),
            invoked_s: term as f64,
            completed_s: term as f64,
            detail: String::new(),
        };
        write_events(&folder.join(file::EVENTS), &[leader(1), leader(2)]).unwrap();
    }

    #[test]
    fn limits_on_operations_and_elections_are_judged_and_those_on_faults_are_named() {
        let folder = tempfile::tempdir().unwrap();
        write_run(folder.path());
        let scenario = Scenario::parse(SCENARIO, "test").unwrap();
        let mut manifest: Manifest = serde_json::from_value(json!({
            "format": 1, "name": "a-1", "scenario": "a", "seed": 1, "driver": "process", "version": "0.1.0",
            "commit": null, "build": "debug", "started": "2026-11-21T03:50:07Z", "load_s": 3.0, "users": 4,
            "interrupted": null, "complete": true, "nodes": [],
            "machine": { "os": "Linux", "kernel": "6", "cpu": "one", "cores": 2, "memory_bytes": 1 },
        }))
        .unwrap();
        let judged = Judged::of(folder.path(), &scenario, &manifest, &Storage::Memory).unwrap();
        let shown: Vec<_> = judged.limits.iter().map(|limit| (limit.holds, limit.shown.as_str())).collect();
        assert_eq!(shown, [(true, "20 ms"), (false, "0.66666 (2 of 3)"), (false, "1")]);
        let broken: Vec<_> = judged.broken().map(|limit| limit.text.as_str()).collect();
        assert_eq!(broken, ["success_rate >= 0.9", "elections == 0"]);
        assert_eq!(judged.not_judged, ["max < 50ms @ steady", "fault[*].elect < 1s"]);

        // Its own timeouts explain errors, but no election.
        let timings = vec![traffic::Timing { unread: 1, ..Default::default() }];
        traffic::write(folder.path(), &[traffic::Traffic { timings, matches: Vec::new() }]).unwrap();
        let judged = Judged::of(folder.path(), &scenario, &manifest, &Storage::Memory).unwrap();
        assert_eq!(Vec::from_iter(judged.broken().map(|limit| &limit.text)), ["elections == 0"]);
        std::fs::remove_file(folder.path().join(file::TIMINGS)).unwrap();

        // If the load generator stood still at an unknown time, the cluster is not to blame.
        manifest.stood_still_s = Some(2.0);
        let judged = Judged::of(folder.path(), &scenario, &manifest, &Storage::Memory).unwrap();
        assert_eq!(judged.broken().count(), 0);
        assert_eq!(judged.limits.iter().filter(|limit| limit.undecided).count(), 2);
    }
}
