//! Aims crashes at the file operations that were seen, above all at rare ones, which timed crashes miss.

use std::{collections::BTreeMap, time::Duration};

use loadgen_scenario::{
    Fault, Member,
    fault::{CrashPoint, FileOperation},
};
use rand::seq::SliceRandom as _;

use super::{Context, Knowledge, News, Proposal, Strategy};

/// Random file names must not fill the memory of a long hunt.
const MAX_POINTS: usize = 500;
/// How long a crash waits for its operation at most, s.
const MAX_WAIT_S: f64 = 15.0;
/// The values of `skip` for successive tries. The steps after a rare operation may be common ones, such as a write to the log.
const SKIPS: [u32; 6] = [0, 1, 0, 2, 1, 3];

/// What is known of an operation. Members share it, because replicas run the same code.
#[derive(Default)]
struct Point {
    members: Vec<Member>,
    /// The mean time between two of them.
    interval_s: f64,
    tries: usize,
    /// How often in a row it did not come.
    misses: i32,
}

impl Point {
    /// The lowest comes next. An operation that is a hundred times rarer is tried ten times as often.
    fn turn(&self) -> f64 {
        (self.tries + 1) as f64 * 4_f64.powi(self.misses) / self.interval_s.clamp(0.01, 4.0).sqrt()
    }
}

#[derive(Default)]
pub(super) struct CrashPoints(BTreeMap<FileOperation, Point>);

impl Strategy for CrashPoints {
    fn propose(&mut self, context: &mut Context) -> Option<Proposal> {
        let known = Some(context.known).filter(|known| context.has_disks && !known.settings.is_random)?;
        let mut crashes = known.pairs(&["power_cut", "kill"]);
        crashes.shuffle(context.rng);
        let mut points = Vec::from_iter(&mut self.0);
        points.sort_by(|a, b| a.1.turn().total_cmp(&b.1.turn()));
        points.into_iter().find_map(|(operation, point)| {
            let aim = CrashPoint {
                before: Some(operation.clone()),
                skip: Some(SKIPS[point.tries % SKIPS.len()]).filter(|skip| *skip > 0),
                within: Some(Duration::from_secs(
                    (2.0 * point.interval_s).clamp(1.0, MAX_WAIT_S).ceil() as u64
                )),
                ..CrashPoint::default()
            };
            let faults = crashes.iter().filter(|(_, member)| point.members.contains(member)).find_map(
                |(kind, member)| {
                    let timed = context.fault(kind, member, 0.1..0.4);
                    Some(vec![Fault { kind: timed.kind.at_crash_point(aim.clone())?, ..timed }])
                        .filter(|faults| context.allows(faults))
                },
            )?;
            point.tries += 1;
            Some(Proposal::Trials(faults))
        })
    }

    fn hear(&mut self, news: &News, known: &Knowledge) {
        let News::Recovered(faults, status) = news else { return };
        // What has come only once may belong to the set-up.
        for row in status.files.iter().filter(|row| row.count > 1) {
            let is_named = |member: &&Member| member.service().unwrap_or(&member.to_string()) == row.member;
            let Some(member) = known.inventory.members().iter().map(|info| &info.member).find(is_named)
            else {
                continue;
            };
            let operation = FileOperation { kind: row.operation.clone(), path: row.files.clone() };
            if self.0.len() < MAX_POINTS || self.0.contains_key(&operation) {
                let point = self.0.entry(operation).or_default();
                point.interval_s = status.trial.ended_s / row.count as f64;
                if !point.members.contains(member) {
                    point.members.push(member.clone());
                }
            }
        }
        for operation in faults.iter().filter_map(|fault| fault.kind.crash_point().before.as_ref()) {
            if let Some(point) = self.0.get_mut(operation) {
                point.misses = if status.missed.contains(&true) { point.misses + 1 } else { 0 };
            }
        }
    }
}
