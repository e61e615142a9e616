//! Histories of a real directory with simultaneous users. Each operation takes effect at one moment between its request
//! and its answer, or later if there is no answer. If a check reports an error in such a history, the check is wrong.

mod carry_out;
mod choose;
mod readback;

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
    path::Path,
};

use loadgen_record::{Call, EventKind, HistoryRecord, Outcome};
use loadgen_scenario::Target;
use veil_directory::Directory;
use veil_types::ImageId;

use super::Noise;
use loadgen_record::read::{History, RunDirectory};

/// From one operation to the next.
const STEP_NS: i64 = 100_000;

/// The parameters of a history.
#[derive(Debug, Clone, Copy)]
pub struct HistoryPlan {
    pub seed: u64,
    pub operations: u64,
    pub users: u32,
    /// The maximum number of operations in flight.
    pub overlap: u64,
    /// One in this many operations gets no answer.
    pub unknown_one_in: u64,
    /// The number of nodes whose directory is read at the end.
    pub nodes: u64,
    /// Whether those who founded groups leave them, too: then others take over, or the group ends.
    pub founders_leave: bool,
}

/// An operation that has begun.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Begun {
    effect_ns: i64,
    op: u64,
    begin_ns: i64,
    end_ns: i64,
    heard: bool,
}

struct User {
    name: String,
    key: u32,
    keys: u32,
    sessions: u32,
    /// The number of the last notice that was read.
    read: u64,
}

/// The directory, and what users remember.
pub struct GeneratedDirectory {
    plan: HistoryPlan,
    noise: Noise,
    directory: Directory,
    requests: u64,
    users: Vec<User>,
    /// Images with their owners.
    images: Vec<(ImageId, usize)>,
    /// Groups with their founders.
    groups: Vec<(String, usize)>,
    /// Images that were shared with a group.
    shared: Vec<(ImageId, usize)>,
    /// Requests for views.
    asked: VecDeque<(ImageId, usize, String)>,
    /// An earlier state of the directory, with its time.
    earlier: (Directory, i64),
    begun: BinaryHeap<Reverse<Begun>>,
    next: u64,
    records: VecDeque<HistoryRecord>,
}

/// A whole run.
pub fn run(plan: HistoryPlan) -> RunDirectory {
    let mut stage = GeneratedDirectory::new(plan);
    let history = History::join(stage.by_ref()).unwrap();
    stage.run(history)
}

/// The records of a whole run.
pub fn records(plan: HistoryPlan) -> impl Iterator<Item = HistoryRecord> {
    GeneratedDirectory::new(plan)
}

/// Writes a whole run, in the middle of which another node takes the lead. Its history is never held in memory.
pub fn write(folder: &Path, plan: HistoryPlan) {
    let mut stage = GeneratedDirectory::new(plan);
    let count = super::write_history(folder, stage.by_ref());
    let mut run = stage.run(History::default());
    let middle_s = run.end_s() / 2.0;
    run.scenario.faults.push(super::fault(middle_s as u64, Target::Leader));
    run.events.extend([
        super::fault_event(EventKind::Fault, 0, 1, middle_s),
        super::leader(middle_s + 0.01, 2, 2),
        super::fault_event(EventKind::Heal, 0, 1, middle_s + 8.0),
    ]);
    super::write_all_else(folder, &run, &count);
}

impl Iterator for GeneratedDirectory {
    type Item = HistoryRecord;

    fn next(&mut self) -> Option<HistoryRecord> {
        while self.records.is_empty() {
            let begin_ns = self.next as i64 * STEP_NS;
            let due = self.begun.peek().is_some_and(|Reverse(first)| first.effect_ns <= begin_ns);
            let is_over = self.next == self.plan.operations;
            if due || is_over {
                let Reverse(begun) = self.begun.pop()?;
                self.generate_one(&begun);
            } else {
                self.begin(begin_ns);
            }
        }
        self.records.pop_front()
    }
}

impl GeneratedDirectory {
    /// The run to a history, when all of it is generated.
    fn run(&self, history: History) -> RunDirectory {
        let mut manifest = super::manifest();
        manifest.nodes.truncate(self.plan.nodes as usize);
        let a_second = 1_000_000_000 / STEP_NS as u64;
        let length = super::stage(self.plan.operations.div_ceil(a_second), a_second as f64, false);
        let events = vec![super::leader(-3.0, 1, 1)];
        let scenario = super::scenario(vec![length], vec![]);
        RunDirectory::from_parts(scenario, manifest, history, events, vec![], Some(self.readback()))
    }

    fn new(plan: HistoryPlan) -> Self {
        let mut stage = Self {
            plan,
            noise: Noise(plan.seed),
            directory: Directory::default(),
            requests: 0,
            users: Vec::new(),
            images: Vec::new(),
            groups: Vec::new(),
            shared: Vec::new(),
            asked: VecDeque::new(),
            earlier: (Directory::default(), i64::MIN),
            begun: BinaryHeap::new(),
            next: 0,
            records: VecDeque::new(),
        };
        let mut set_up = Vec::new();
        for user in 0..plan.users {
            set_up.push(Call::Register { user: format!("u{user}") });
        }
        for group in 0..plan.users.div_ceil(6) {
            set_up.push(Call::CreateGroup { user: format!("u{}", group * 6), group: format!("g{group}") });
        }
        let first = -(set_up.len() as i64 + 1) * 10;
        for (at, call) in (0..).zip(set_up) {
            let begin_ns = first + 10 * at;
            let outcome = stage.carry_out(&call, begin_ns);
            assert!(matches!(outcome, Outcome::Ok(_)), "{call:?}: {outcome:?}");
            stage.record(u64::MAX - at as u64, call, (begin_ns, begin_ns + 5), Some(outcome));
        }
        stage
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.noise.next() % limit.max(1)
    }

    fn begin(&mut self, begin_ns: i64) {
        let op = self.next;
        self.next += 1;
        let length = 1 + self.below(self.plan.overlap * STEP_NS as u64) as i64;
        let heard = self.below(self.plan.unknown_one_in) > 0;
        let reach = if heard { length } else { 20 * length };
        let effect_ns = begin_ns + self.below(reach as u64 + 1) as i64;
        self.begun.push(Reverse(Begun { effect_ns, op, begin_ns, end_ns: begin_ns + length, heard }));
    }

    fn generate_one(&mut self, Begun { effect_ns, op, begin_ns, end_ns, heard }: &Begun) {
        if op.is_multiple_of(200) {
            self.earlier = (self.directory.clone(), *effect_ns);
        }
        let call = self.choose();
        let outcome = match heard {
            true => Some(self.carry_out(&call, *begin_ns)),
            false => {
                if self.below(2) == 0 {
                    self.carry_out(&call, *begin_ns);
                }
                None
            }
        };
        self.record(*op, call, (*begin_ns, *end_ns), outcome);
    }

    fn record(&mut self, op: u64, call: Call, (begin_ns, end_ns): (i64, i64), outcome: Option<Outcome>) {
        self.records.push_back(HistoryRecord::Invoke { op, due_ns: begin_ns, at_ns: begin_ns, call });
        let outcome = outcome.unwrap_or_else(|| Outcome::Unknown("no answer".into()));
        self.records.push_back(HistoryRecord::Complete { op, at_ns: end_ns, outcome });
    }
}

/// The place of a user, which is in their name.
fn number(user: &str) -> usize {
    user[1..].parse().unwrap()
}
