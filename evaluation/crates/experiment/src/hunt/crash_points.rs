//! Aims crashes at the file operations that earlier runs have seen, above all at rare ones, which timed crashes miss.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use evaluation_run::RunDirectory;
use loadgen_record::{
    RecordError,
    evidence::finding,
    file_operations::{self, FileOperationCount},
};
use loadgen_scenario::{
    After, Fault, Inventory, Member, Trigger,
    fault::{CrashPoint, FaultKind, FileOperation},
};
use rand::{RngExt as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use super::pace::{LEAD_IN, Pace};

/// Random file names must not fill the memory of a long hunt.
const MAX_POINTS: usize = 500;
/// This keeps a schedule within the limits of a scenario.
const MAX_FAULTS: usize = 300;
const MIN_WAIT: Duration = Duration::from_secs(1);
/// The values of `skip` for successive tries. The steps after a rare operation may be common ones, such as a write to the log.
const SKIPS: [u32; 6] = [0, 1, 0, 2, 1, 3];

/// The file operations of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct FileActivity {
    counts: Vec<FileOperationCount>,
    seconds: f64,
    /// The faults that waited in vain.
    pub(super) missed: Vec<usize>,
}

impl FileActivity {
    pub(super) fn read(folder: &Path, run: &RunDirectory) -> Result<Self, RecordError> {
        let is_missed = |fault: &usize| run.evidence.of(*fault).iter().any(|row| row.what == finding::MISSED);
        let missed = (0..run.scenario.faults.len()).filter(is_missed).collect();
        Ok(Self { counts: file_operations::read(folder)?, seconds: run.end_s(), missed })
    }
}

/// What is known of an operation. Members share it, because replicas run the same code.
#[derive(Default)]
struct Point {
    members: Vec<Member>,
    /// How often it came in `seconds`.
    count: f64,
    seconds: f64,
    tries: usize,
    /// How often in a row it did not come.
    misses: i32,
}

impl Point {
    fn interval_s(&self) -> f64 {
        self.seconds / self.count.max(1.0)
    }

    /// The lowest comes next. An operation that is a hundred times rarer is tried ten times as often.
    fn turn(&self) -> f64 {
        (self.tries + 1) as f64 * 4_f64.powi(self.misses) / self.interval_s().clamp(0.01, 4.0).sqrt()
    }
}

/// The operations that a hunt has seen, and how often it has aimed at each.
pub(super) struct CrashPoints {
    /// Each crash that can be aimed, with a member that can take it.
    crashes: Vec<(FaultKind, Member)>,
    points: BTreeMap<FileOperation, Point>,
    has_explored: bool,
}

impl CrashPoints {
    pub(super) fn new(inventory: &Inventory, kinds: &[FaultKind]) -> Self {
        let any_write = FileOperation { kind: "write".to_owned(), path: "*".to_owned() };
        let point = CrashPoint { before: Some(any_write), skip: None, within: Some(MIN_WAIT) };
        let mut crashes = Vec::new();
        for kind in kinds.iter().filter_map(|kind| kind.at_crash_point(point.clone())) {
            crashes
                .extend(inventory.targets(&kind).into_iter().map(|info| (kind.clone(), info.member.clone())));
        }
        Self { crashes, points: BTreeMap::new(), has_explored: false }
    }

    pub(super) fn learn(&mut self, faults: &[Fault], activity: &FileActivity) {
        for row in &activity.counts {
            let is_named = |member: &&Member| member.service().unwrap_or(&member.to_string()) == row.member;
            let Some(member) = self.crashes.iter().map(|(_, member)| member).find(is_named) else { continue };
            let operation = FileOperation { kind: row.operation.clone(), path: row.files.clone() };
            if self.points.len() < MAX_POINTS || self.points.contains_key(&operation) {
                let point = self.points.entry(operation).or_default();
                point.count += row.count as f64;
                point.seconds += activity.seconds.max(0.0);
                if !point.members.contains(member) {
                    point.members.push(member.clone());
                }
            }
        }
        for (index, fault) in faults.iter().enumerate() {
            if let Some(point) =
                fault.kind.crash_point().before.as_ref().and_then(|at| self.points.get_mut(at))
            {
                point.misses = if activity.missed.contains(&index) { point.misses + 1 } else { 0 };
            }
        }
    }

    /// Draws crashes of one member at a time, until they last for `length`. `None` if there is nothing to aim at.
    pub(super) fn schedule(
        &mut self,
        length: Duration,
        avoided: &BTreeSet<String>,
        pace: &Pace,
        rng: &mut ChaCha8Rng,
    ) -> Option<Vec<Fault>> {
        let mut crashes = self.crashes.clone();
        crashes.retain(|(kind, _)| !avoided.contains(kind.name()));
        // Perhaps no run has mounted the faulty disk. A crash at any write does that.
        let explores = self.points.is_empty() && !std::mem::replace(&mut self.has_explored, true);
        let mut faults = Vec::new();
        while faults.is_empty() || (pace.end(&faults) < length && faults.len() < MAX_FAULTS) {
            let (kind, member) =
                if explores { crashes.choose(rng)?.clone() } else { self.draw(&crashes, length, rng)? };
            let wait = if faults.is_empty() { Duration::ZERO } else { pace.election() };
            faults.push(Fault {
                at: LEAD_IN,
                heal: Some(Duration::from_millis(10 * rng.random_range(10..40))),
                trigger: Some(Trigger { after: After::AllHealed, wait }),
                ..Fault::new(kind, member.into())
            });
        }
        Some(faults)
    }

    fn draw(
        &mut self,
        crashes: &[(FaultKind, Member)],
        length: Duration,
        rng: &mut ChaCha8Rng,
    ) -> Option<(FaultKind, Member)> {
        let eligible = self
            .points
            .iter_mut()
            .filter(|(_, point)| crashes.iter().any(|(_, member)| point.members.contains(member)));
        let (operation, point) = eligible.min_by(|a, b| a.1.turn().total_cmp(&b.1.turn()))?;
        let crashes = Vec::from_iter(crashes.iter().filter(|(_, member)| point.members.contains(member)));
        let (kind, member) = crashes.choose(rng)?;
        let within = Duration::from_secs((2.0 * point.interval_s()).min(length.as_secs_f64()).ceil() as u64);
        let skip = Some(SKIPS[point.tries % SKIPS.len()]).filter(|skip| *skip > 0);
        point.tries += 1;
        let point = CrashPoint { before: Some(operation.clone()), skip, within: Some(within.max(MIN_WAIT)) };
        Some((kind.at_crash_point(point)?, member.clone()))
    }
}

#[cfg(test)]
mod tests {
    use loadgen_record::FIRST_SERVICE;
    use loadgen_scenario::Scenario;
    use rand::SeedableRng as _;

    use super::*;

    const COMPOSE: &str = "version = 1\n[load]\nstages = [{ for = '900s', rate = 1 }]\n[node]\ncompose = 'c.yaml'\n\
        services = ['app']\nports = { client = 80 }\n[client]\ncommand = ['c']\n[workload]\nname = 'set'\n";

    #[test]
    fn rare_operations_are_tried_most_until_they_fail_to_come() {
        let parse = |text: &str| Scenario::parse_changed(text, "a.toml", &[]).unwrap();
        let scenario = parse(COMPOSE);
        let services = [(FIRST_SERVICE, "db".to_owned())];
        let inventory = Inventory::new(&scenario.cluster).with_services(&services, &[]).unwrap();
        let mut points = CrashPoints::new(&inventory, &FaultKind::each());
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut draw = |points: &mut CrashPoints| {
            points.schedule(Duration::from_secs(200), &BTreeSet::new(), &Pace::default(), &mut rng)
        };
        assert!(draw(&mut points).is_some());
        assert!(draw(&mut points).is_none(), "it explores once");

        let counts = [("n1", "write", 2000), ("db", "rename", 5), ("other", "unlink", 1)].map(
            |(member, operation, count)| FileOperationCount {
                member: member.into(),
                operation: operation.into(),
                files: "*.db".into(),
                count,
            },
        );
        points.learn(&[], &FileActivity { counts: counts.into(), seconds: 10.0, missed: Vec::new() });
        let faults = draw(&mut points).unwrap();
        assert_eq!(parse(&Scenario { faults: faults.clone(), ..scenario }.to_toml()).faults, faults);
        let at = |faults: &[Fault], aim: &str| {
            let words = |fault: &Fault| {
                format!("{} {}", fault.target, fault.kind.crash_point().before.as_ref().unwrap())
            };
            Vec::from_iter((0..faults.len()).filter(|index| words(&faults[*index]) == aim))
        };
        let (rare, common) = (at(&faults, "db rename *.db"), at(&faults, "n1 write *.db"));
        assert_eq!(rare.len() + common.len(), faults.len());
        assert!(!common.is_empty() && rare.len() > 5 * common.len(), "{faults:?}");

        points.learn(&faults, &FileActivity { missed: rare, ..FileActivity::default() });
        assert!(at(&draw(&mut points).unwrap(), "db rename *.db").is_empty());
    }
}
