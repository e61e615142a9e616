//! Synthetic runs whose leader is killed: operations of two users, with an outage.

use std::collections::BTreeMap;

use loadgen_record::{
    Call, Event, EventKind, GrantState, HistoryRecord, ImageState, InboxState, NodeReadback, NodeSample,
    Outcome, Readback, Reply, Social,
};
use loadgen_scenario::{Fault, HistoryCheck, Implied, Limit, Pass, Stage, Target};
use veil_directory::Notice;
use veil_types::ImageId;

use super::{Noise, fault, fault_event, leader, manifest, node_state, scenario, stage};
use loadgen_record::read::{History, RunDirectory};

/// Views of every grant: more than anybody takes.
const VIEWS: u32 = 100_000;

/// The parameters of a synthetic run.
pub struct SyntheticRun {
    pub stages: Vec<Stage>,
    pub faults: Vec<Fault>,
    /// When service stops, and until when.
    pub outages: Vec<(f64, f64)>,
    pub events: Vec<Event>,
    /// One in this many operations during an outage is abandoned.
    pub give_up_one_in: u64,
}

impl SyntheticRun {
    /// 200/s for 5 s of warm-up, 800/s for 40 s; n2 leads and is killed at 15 s, service stops for
    /// 350 ms, n2 is back 8 s later.
    pub fn leader_kill() -> Self {
        Self {
            stages: vec![stage(5, 200.0, true), stage(40, 800.0, false)],
            faults: vec![fault(15, Target::Leader)],
            outages: vec![(15.003, 15.353), (23.2, 23.23)],
            events: vec![
                leader(-3.0, 2, 1),
                fault_event(EventKind::Fault, 0, 2, 15.003),
                leader(15.301, 3, 2),
                fault_event(EventKind::Heal, 0, 2, 23.2),
            ],
            give_up_one_in: 20,
        }
    }

    /// 500 operations per second. The leader of three nodes is killed `count` times, every 2.5 s from 6 s on, and is
    /// back one second later. Outages last from 10 to 60 ms, most of them short. The other two nodes take turns as the
    /// leader.
    pub fn many_kills(count: usize) -> Self {
        let mut noise = Noise(100);
        let length = 10 + (count as f64 * 2.5).ceil() as u64;
        let mut plan = Self {
            stages: vec![stage(5, 500.0, true), stage(length, 500.0, false)],
            faults: vec![],
            outages: vec![],
            events: vec![leader(-3.0, 1, 1)],
            give_up_one_in: u64::MAX,
        };
        for index in 0..count {
            let (at, term) = (6.0 + 2.5 * index as f64, index as u64 + 1);
            let victim = (term - 1) % 3 + 1;
            let gap = noise.lognormal(0.018, 0.45).clamp(0.004, 0.2);
            let elected = leader(at + gap * 0.7, victim % 3 + 1, term + 1);
            plan.faults.push(fault(at as u64, Target::Leader));
            plan.outages.push((at, at + gap));
            plan.events.extend([
                fault_event(EventKind::Fault, index, victim, at),
                elected,
                fault_event(EventKind::Heal, index, victim, at + 1.0),
            ]);
        }
        plan
    }

    /// The whole run. Every call returns the same.
    pub fn run(self) -> RunDirectory {
        self.run_and_records().0
    }

    /// The run, and the records that its history was joined from.
    pub fn run_and_records(self) -> (RunDirectory, Vec<HistoryRecord>) {
        let mut noise = Noise(1);
        let mut records = Vec::new();
        let mut op = 0;
        let mut effects = Effects::default();
        for user in ["anna", "ben"] {
            let call = Call::Register { user: user.into() };
            let due_ns = -2_900_000_000 + op as i64 * 1_000_000;
            push(&mut records, op, due_ns, due_ns + 500_000, call, Outcome::Ok(Reply::Registered));
            op += 1;
        }
        let images: Vec<u128> = (0..40).collect();
        for &image in &images {
            let due_ns = -2_000_000_000 + image as i64 * 1_000_000;
            let call = Call::Seal {
                owner: "anna".into(),
                grants: vec![("ben".into(), VIEWS)],
                digest: [image as u8; 32],
            };
            push(
                &mut records,
                op,
                due_ns,
                due_ns + 900_000,
                call,
                Outcome::Ok(Reply::Sealed { image: ImageId(image), intact: None }),
            );
            op += 1;
        }
        let mut at = 0.0;
        for stage in &self.stages {
            let end = at + stage.length.as_secs_f64();
            let mut due = at;
            loop {
                due += -noise.uniform().ln() / stage.rate_from;
                if due >= end {
                    break;
                }
                self.operation(&mut noise, &mut records, op, due, &mut effects, &images);
                op += 1;
            }
            at = end;
        }
        let held = effects.carried_out(&mut records);
        let grant = |image: &u128| {
            let (left, used) = held.get(image).copied().unwrap_or((VIEWS, 0));
            GrantState { viewer: "ben".into(), left, used }
        };
        // He has as many views after each grant as the sealing gave, or may have.
        let granted = |&image: &u128| {
            let (image, owner) = (ImageId(image), "anna".parse().unwrap());
            (image.0 as u64 + 1, Notice::Granted { image, owner, views_left: VIEWS })
        };
        let notices = images.iter().map(granted).collect();
        let inboxes = vec![InboxState { user: "ben".into(), notices, dropped: false }];
        let social = Some(Social { inboxes, ..Social::default() });
        let states = |node| {
            let held = images.iter().map(|&image| ImageState {
                image: ImageId(image),
                owner: "anna".into(),
                digest: [image as u8; 32],
                grants: vec![grant(&image)],
            });
            NodeReadback { social: social.clone(), ..node_state(node, held.collect()) }
        };
        let readback = Readback { nodes: (1..=3).map(states).collect(), silent: vec![] };
        let mut scenario = scenario(self.stages.clone(), self.faults.clone());
        scenario.pass = pass();
        let nodes = samples(at, &mut noise, &self.events);
        let mut run = RunDirectory::from_parts(
            scenario,
            manifest(),
            History::join(records.clone()).unwrap(),
            self.events,
            nodes,
            Some(readback),
        );
        run.scenario_text = "version = 1\nseed = 42\n# as <resolved>\n".into();
        (run, records)
    }

    fn operation(
        &self,
        noise: &mut Noise,
        records: &mut Vec<HistoryRecord>,
        op: u64,
        due: f64,
        effects: &mut Effects,
        images: &[u128],
    ) {
        let due_ns = (due * 1e9) as i64;
        let image = images[(noise.next() % images.len() as u64) as usize];
        let (call, reply, median_ms) = match noise.next() % 100 {
            0..10 => (
                Call::Grant {
                    owner: "anna".into(),
                    image: ImageId(image),
                    viewer: "ben".into(),
                    views: VIEWS,
                },
                Reply::Granted { views_left: VIEWS },
                3.0,
            ),
            10..30 => (Call::Discover { user: "ben".into() }, Reply::Listed { images: 40 }, 0.8),
            _ => (
                Call::View { viewer: "ben".into(), image: ImageId(image) },
                // How many there are is known when all is known.
                Reply::Viewed { views_left: 0, intact: Some(true) },
                2.5,
            ),
        };
        let mut done = due + noise.lognormal(median_ms, 0.45) / 1e3;
        let met = self.outages.iter().find(|(from, to)| done >= *from && due < *to);
        let mut outcome = Outcome::Ok(reply);
        if let Some((_, to)) = met {
            done = to + noise.lognormal(12.0, 0.8) / 1e3;
            if noise.next().is_multiple_of(self.give_up_one_in) {
                done = due + 2.0;
                outcome = Outcome::Unknown("no answer within 2 s".into());
            }
        }
        let done_ns = (done * 1e9) as i64;
        match (&call, &outcome) {
            (Call::View { .. }, Outcome::Ok(_)) => effects.0.push((done_ns, op, image, None)),
            (Call::Grant { views, .. }, Outcome::Ok(_)) => effects.0.push((done_ns, op, image, Some(*views))),
            _ => {}
        }
        push(records, op, due_ns, done_ns, call, outcome);
    }
}

/// The effects of views (`None`) and grants on ben's grant of an image: when, and by which operation.
#[derive(Default)]
struct Effects(Vec<(i64, u64, u128, Option<u32>)>);

impl Effects {
    /// The views left and used of each image, if all operations take effect when they are answered. Sets the answers of
    /// views.
    fn carried_out(mut self, records: &mut [HistoryRecord]) -> BTreeMap<u128, (u32, u64)> {
        self.0.sort_unstable_by_key(|(at_ns, op, ..)| (*at_ns, *op));
        let (mut held, mut told) = (BTreeMap::new(), BTreeMap::new());
        for (_, op, image, set) in self.0 {
            let (left, used) = held.entry(image).or_insert((VIEWS, 0));
            match set {
                Some(views) => *left = views,
                None => (*left, *used) = (*left - 1, *used + 1),
            }
            told.insert(op, *left);
        }
        for record in records {
            if let HistoryRecord::Complete {
                op,
                outcome: Outcome::Ok(Reply::Viewed { views_left, .. }),
                ..
            } = record
            {
                *views_left = told[op];
            }
        }
        held
    }
}

fn push(records: &mut Vec<HistoryRecord>, op: u64, due_ns: i64, done_ns: i64, call: Call, outcome: Outcome) {
    records.push(HistoryRecord::Invoke { op, due_ns, at_ns: due_ns + 20_000, call });
    records.push(HistoryRecord::Complete { op, at_ns: done_ns, outcome });
}

fn samples(end_s: f64, noise: &mut Noise, events: &[Event]) -> Vec<NodeSample> {
    let mut samples = Vec::new();
    for second in 0..end_s as u64 {
        for node in 1..=3 {
            let at_s = second as f64 + 0.5;
            if node == 2 && (15.0..23.5).contains(&at_s) {
                continue;
            }
            let mut leaders = events.iter().filter(|event| event.event == EventKind::Leader);
            let leader = leaders.rfind(|event| event.completed_s <= at_s);
            let base = if second < 5 { 12.0 } else { 38.0 };
            samples.push(NodeSample {
                at_s,
                node,
                cpu_percent: (base + node as f64 * 3.0 + noise.uniform() * 8.0) as f32,
                memory_bytes: 60 << 20,
                health_score: 0.2,
                tasks_active: (noise.next() % 4) as u32,
                tasks_queued: (noise.next() % 3) as u32,
                term: leader.and_then(|leader| leader.term).unwrap_or(0),
                leader: leader.map(|leader| leader.node),
                applied: second * 100,
                seal_threads: Some(2),
                seal_latency_ms: Some(0.5),
                elections_won: None,
                election_messages: None,
                election_bytes: None,
                machine_cpu_percent: None,
                machine_memory_percent: None,
                connections: None,
                answer_ms: None,
            });
        }
    }
    samples
}

fn pass() -> Pass {
    let limits = ["fault[*].downtime <= 1s", "success_rate >= 0.99", "view.p99 < 50ms @ steady"];
    Pass {
        implied: Implied::ALL.to_vec(),
        history: HistoryCheck::ALL.to_vec(),
        limits: limits.map(|text| Limit::parse(text, 1, Default::default()).expect("it is valid")).into(),
        ..Pass::default()
    }
}
