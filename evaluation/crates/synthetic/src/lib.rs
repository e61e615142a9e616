//! Synthetic runs for tests, which need no cluster.
#![allow(missing_docs, clippy::unwrap_used, clippy::should_implement_trait, reason = "only tests use it")]

pub mod generated;
mod leader_kill;
pub mod load_test;
pub mod machine;

use std::{borrow::Borrow, collections::BTreeMap, path::Path, time::Duration};

use loadgen_record::{
    Counted, Event, EventKind, HistoryCount, HistoryRecord, HistoryWriter, ImageState, Machine, Manifest,
    NodeManifest, NodeReadback, file,
    interruption::{Cause, Interruption},
    write_events, write_node_samples, write_stage_samples,
};
use loadgen_scenario::{
    Arrival, Cluster, Fault, Images, Load, OperationKind, Origin, Pass, Scenario, Stage, Target,
    VeilSettings, When,
};

pub use self::leader_kill::SyntheticRun;
use loadgen_record::read::RunDirectory;

/// Writes a synthetic run like a load generator. Returns the count of its history for the manifest.
pub fn write(folder: &Path, run: &RunDirectory, records: &[HistoryRecord]) -> HistoryCount {
    let count = write_history(folder, records);
    write_all_else(folder, run, &count);
    count
}

/// Writes a history, and counts it.
fn write_history(folder: &Path, records: impl IntoIterator<Item: Borrow<HistoryRecord>>) -> HistoryCount {
    let path = folder.join(file::HISTORY);
    let mut history = HistoryWriter::create(&path).unwrap();
    for record in records {
        history.append(record.borrow()).unwrap();
    }
    history.finish().unwrap();
    let whole = Counted::of(&path).unwrap();
    HistoryCount { parts: vec![whole.clone()], whole, cut_off: None }
}

/// Writes all files but the history, which has this count.
fn write_all_else(folder: &Path, run: &RunDirectory, count: &HistoryCount) {
    std::fs::write(folder.join(file::SCENARIO), run.scenario.to_toml()).unwrap();
    write_events(&folder.join(file::EVENTS), &run.events).unwrap();
    write_node_samples(&folder.join(file::NODES), &run.nodes).unwrap();
    if !run.stages.is_empty() {
        write_stage_samples(&folder.join(file::STAGES), &run.stages).unwrap();
    }
    run.readback.as_ref().unwrap().write(&folder.join(file::READBACK)).unwrap();
    let manifest = Manifest { history: Some(count.clone()), ..run.manifest.clone() };
    manifest.write(&folder.join(file::MANIFEST)).unwrap();
}

/// A small random number generator: SplitMix64. Enough to look like noise, and always the same.
pub struct Noise(pub u64);

impl Noise {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Uniform in (0, 1).
    pub fn uniform(&mut self) -> f64 {
        ((self.next() >> 11) as f64 + 0.5) / (1u64 << 53) as f64
    }

    /// Lognormal, with this median and shape.
    pub fn lognormal(&mut self, median: f64, sigma: f64) -> f64 {
        let normal = (-2.0 * self.uniform().ln()).sqrt() * (std::f64::consts::TAU * self.uniform()).cos();
        median * (sigma * normal).exp()
    }
}

pub fn stage(seconds: u64, rate: f64, warmup: bool) -> Stage {
    Stage { length: Duration::from_secs(seconds), rate_from: rate, rate_to: rate, warmup }
}

pub fn fault(at_s: u64, target: Target) -> Fault {
    Fault {
        at: Duration::from_secs(at_s),
        spread: Duration::ZERO,
        when: When::Due,
        trigger: None,
        kind: loadgen_scenario::fault::Kill.into(),
        target,
        heal: Some(Duration::from_secs(8)),
    }
}

pub fn scenario(stages: Vec<Stage>, faults: Vec<Fault>) -> Scenario {
    Scenario {
        seed: 42,
        cluster: Cluster::new(VeilSettings::default().into(), 3),
        load: Load {
            flows: Default::default(),
            clients: 256,
            generators: 1,
            from: Origin::Outside,
            arrival: Arrival::Poisson,
            max_in_flight: 4096,
            timeout: Duration::from_secs(2),
            stages,
            mix: BTreeMap::from(OperationKind::ALL.map(|kind| match kind {
                OperationKind::View => (kind.into(), 60),
                OperationKind::Seal => (kind.into(), 10),
                _ => (kind.into(), 0),
            })),
            images: Images::Photos,
            multicast: false,
            request_ids: true,
            photo_size: None,
        },
        faults,
        chaos: None,
        pass: Pass::default(),
    }
}

pub fn manifest() -> Manifest {
    Manifest {
        format: 1,
        name: "leader-kill-20261121-015536".into(),
        scenario: "leader-kill.toml".into(),
        seed: 42,
        driver: "process".into(),
        version: env!("CARGO_PKG_VERSION").into(),
        commit: Some("fcd257a".into()),
        build: "release".into(),
        started: "2026-11-21T01:55:36Z".into(),
        load_s: 45.0,
        users: 256,
        interrupted: None,
        complete: true,
        machine: Machine {
            os: "Debian GNU/Linux 12".into(),
            kernel: "6.1.0".into(),
            cpu: "A <processor> & more".into(),
            cores: 2,
            memory_bytes: 8 << 30,
        },
        nodes: (1..=3)
            .map(|id| NodeManifest {
                id,
                client_address: format!("127.0.0.1:{}", 4000 + id),
                peer_address: Some(format!("127.0.0.1:{}", 5000 + id)),
                container: None,
                log: None,
            })
            .collect(),
        containers: None,
        limits: None,
        links: None,
        server_version: None,
        first_request_s: None,
        stood_still_s: None,
        clock_error_s: None,
        cluster_bytes: None,
        interruptions: Vec::new(),
        history: None,
        load_began: Some("2026-11-21T01:55:40.250Z".into()),
        generators: 1,
    }
}

/// Marks a run as stopped by the user.
pub fn stop(run: &mut RunDirectory) {
    let stopped = Interruption::new(Cause::Stopped, "stopped by the user");
    run.manifest.interrupted = Some(stopped.detail.clone());
    run.manifest.interruptions = vec![stopped];
}

pub fn leader(at_s: f64, node: u64, term: u64) -> Event {
    Event {
        event: EventKind::Leader,
        fault: None,
        node,
        term: Some(term),
        invoked_s: at_s,
        completed_s: at_s,
        detail: String::new(),
    }
}

pub fn fault_event(event: EventKind, index: usize, node: u64, at_s: f64) -> Event {
    Event {
        event,
        fault: Some(index),
        node,
        term: None,
        invoked_s: at_s - 0.002,
        completed_s: at_s,
        detail: "kill".into(),
    }
}

pub fn node_state(node: u64, images: Vec<ImageState>) -> NodeReadback {
    NodeReadback {
        node,
        applied: 1000,
        hash: [7; 32],
        users: vec!["anna".into(), "ben".into()],
        images,
        social: None,
    }
}
