mod converged;
mod generated;
mod inbox;
mod leaders;
mod linearizable;
mod lists;
mod no_lost_ack;
mod quota;
mod refusals;
mod sessions;
mod shared;
mod stale_reads;
mod stories;
mod transfers;

use evaluation_synthetic::{SyntheticRun, manifest, node_state, scenario, stage};
use loadgen_record::{
    GrantState, HistoryCount, HistoryRecord, ImageState, InboxState, Outcome, Reply, Social,
};
use veil_directory::Notice;
use veil_types::ImageId;

use super::*;

pub(crate) const IMAGE: ImageId = ImageId(0xabc);
const DIGEST: [u8; 32] = [9; 32];

/// A history written down call by call.
#[derive(Default)]
pub(crate) struct Script(Vec<HistoryRecord>, Vec<&'static str>);

impl Script {
    /// Somebody else whom all nodes know.
    pub(crate) fn known(mut self, user: &'static str) -> Self {
        self.1.push(user);
        self
    }

    /// Says it after all that was said before.
    pub(crate) fn say(self, call: loadgen_record::Call, outcome: Option<Outcome>) -> Self {
        // Negative due times: what was set up before the load counts too.
        let sent_ns = -1_000_000 + 2 * self.0.len() as i64;
        self.at((sent_ns, sent_ns + 1), call, outcome)
    }

    pub(crate) fn at(
        mut self,
        (sent, done): (i64, i64),
        call: loadgen_record::Call,
        outcome: Option<Outcome>,
    ) -> Self {
        let op = self.0.len() as u64;
        self.0.push(HistoryRecord::Invoke { op, due_ns: sent, at_ns: sent, call });
        if let Some(outcome) = outcome {
            self.0.push(HistoryRecord::Complete { op, at_ns: done, outcome });
        }
        self
    }

    /// Sets ben's views, answered or not, from one time to another.
    pub(crate) fn grant_at(self, span: (i64, i64), views: u32, outcome: Option<Outcome>) -> Self {
        self.at(span, grant_call("ben", views), outcome)
    }

    pub(crate) fn register(self, user: &str) -> Self {
        let call = loadgen_record::Call::Register { user: user.into() };
        self.say(call, Some(Outcome::Ok(Reply::Registered)))
    }

    pub(crate) fn seal(self, views: u32, outcome: Option<Outcome>) -> Self {
        let call = loadgen_record::Call::Seal {
            owner: "anna".into(),
            grants: vec![("ben".into(), views)],
            digest: DIGEST,
        };
        self.say(call, outcome)
    }

    pub(crate) fn sealed(self, views: u32) -> Self {
        self.seal(views, Some(Outcome::Ok(Reply::Sealed { image: IMAGE, intact: None })))
    }

    pub(crate) fn grant(self, viewer: &str, views: u32, outcome: Option<Outcome>) -> Self {
        self.say(grant_call(viewer, views), outcome)
    }

    pub(crate) fn view(self, outcome: Option<Outcome>) -> Self {
        let call = loadgen_record::Call::View { viewer: "ben".into(), image: IMAGE };
        self.say(call, outcome)
    }

    pub(crate) fn viewed(self) -> Self {
        self.view(viewed())
    }

    pub(crate) fn viewed_with(self, views_left: u32) -> Self {
        self.view(Some(Outcome::Ok(Reply::Viewed { views_left, intact: None })))
    }

    pub(crate) fn granted(self, views: u32) -> Self {
        self.grant("ben", views, Some(Outcome::Ok(Reply::Granted { views_left: views })))
    }

    pub(crate) fn viewed_at(self, span: (i64, i64)) -> Self {
        let call = loadgen_record::Call::View { viewer: "ben".into(), image: IMAGE };
        self.at(span, call, viewed())
    }

    /// The reports, by name, after a change to what the nodes held: of the first sealing's views `used`
    /// are used and the others left.
    pub(crate) fn reports(self, used: u64, change: impl FnOnce(&mut RunDirectory)) -> Vec<CheckReport> {
        let sealed = self.0.iter().find_map(|record| match record {
            HistoryRecord::Invoke { call: loadgen_record::Call::Seal { grants, .. }, .. } => {
                Some(grants[0].1)
            }
            _ => None,
        });
        let left = sealed.unwrap_or(0).saturating_sub(used as u32);
        self.reports_with(left, used, change)
    }

    pub(crate) fn reports_with(
        mut self,
        left: u32,
        used: u64,
        change: impl FnOnce(&mut RunDirectory),
    ) -> Vec<CheckReport> {
        // All nodes know them.
        let others = std::mem::take(&mut self.1);
        let users = ["ben", "anna"].into_iter().chain(others.iter().copied());
        for (back, user) in (0..).zip(users) {
            let op = u64::MAX - back;
            let call = loadgen_record::Call::Register { user: user.into() };
            self.0.push(HistoryRecord::Invoke { op, due_ns: -2_000_000, at_ns: -2_000_000, call });
            self.0.push(HistoryRecord::Complete {
                op,
                at_ns: -1_900_000,
                outcome: Outcome::Ok(Reply::Registered),
            });
        }
        let state = ImageState {
            image: IMAGE,
            owner: "anna".into(),
            digest: DIGEST,
            grants: vec![GrantState { viewer: "ben".into(), left, used }],
        };
        let mut nodes: Vec<_> = (1..=3).map(|n| node_state(n, vec![state.clone()])).collect();
        for node in &mut nodes {
            node.users.extend(others.iter().map(|user| (*user).to_owned()));
        }
        let readback = Readback { nodes, silent: vec![] };
        let mut run = RunDirectory::from_parts(
            scenario(vec![stage(1, 1.0, false)], vec![]),
            manifest(),
            History::join(self.0).unwrap(),
            vec![],
            vec![],
            Some(readback),
        );
        change(&mut run);
        run_all(&run)
    }
}

fn grant_call(viewer: &str, views: u32) -> loadgen_record::Call {
    loadgen_record::Call::Grant { owner: "anna".into(), image: IMAGE, viewer: viewer.into(), views }
}

/// Anna answers ben's request with so many views.
fn approve(views: u32) -> loadgen_record::Call {
    loadgen_record::Call::AnswerRequest {
        owner: "anna".into(),
        image: IMAGE,
        user: "ben".into(),
        views: Some(views),
    }
}

fn revoke() -> loadgen_record::Call {
    loadgen_record::Call::Revoke { owner: "anna".into(), image: IMAGE, viewer: "ben".into() }
}

fn viewed() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::Viewed { views_left: 1, intact: Some(true) }))
}

fn granted() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::Granted { views_left: 1 }))
}

/// It was done.
fn done() -> Option<Outcome> {
    Some(Outcome::Ok(Reply::Done))
}

pub(crate) fn timeout() -> Option<Outcome> {
    Some(Outcome::Unknown("timeout".into()))
}

pub(crate) fn result(reports: &[CheckReport], check: HistoryCheck) -> &CheckResult {
    &reports.iter().find(|r| r.check == check).unwrap().result
}

pub(crate) fn failure(reports: &[CheckReport], check: HistoryCheck) -> &[String] {
    match result(reports, check) {
        CheckResult::Fail { examples, .. } => examples,
        other => panic!("{check:?} should fail, and is {other:?}"),
    }
}

fn node(run: &mut RunDirectory, index: usize) -> &mut NodeReadback {
    &mut run.readback.as_mut().unwrap().nodes[index]
}

/// So many views of the image.
fn granted_notice(views_left: u32) -> Notice {
    Notice::Granted { image: IMAGE, owner: "anna".parse().unwrap(), views_left }
}

/// Every node holds these notices for ben: their numbers, and of how many views.
fn leave_for_ben(run: &mut RunDirectory, held: &[(u64, u32)]) {
    let notices = held.iter().map(|(number, views)| (*number, granted_notice(*views))).collect();
    let inboxes = vec![InboxState { user: "ben".into(), notices, dropped: false }];
    let social = Some(Social { inboxes, ..Social::default() });
    run.readback.as_mut().unwrap().nodes.iter_mut().for_each(|node| node.social = social.clone());
}

#[test]
fn a_history_that_agrees_with_every_node_passes() {
    let script = Script::default().sealed(3).viewed_with(2).view(timeout()).granted(2);
    let reports = script.reports_with(1, 2, |run| leave_for_ben(run, &[(2, 2)]));
    for report in reports.iter().filter(|report| report.check != HistoryCheck::OneLeaderATerm) {
        assert_eq!(report.result, CheckResult::Pass, "{:?}", report.check);
    }
    let operations: Vec<_> = reports.iter().map(|r| r.operations).collect();
    // Two registrations, seal, grant; seal, two views, grant; log entries; all of them; and a notice. Of the rest there is
    // nothing.
    assert_eq!(operations, [4, 4, 1000, 6, 0, 0, 0, 0, 1, 0, 0]);
}

#[test]
fn a_silent_node_makes_every_check_inconclusive_but_hides_no_violation() {
    let silence = |run: &mut RunDirectory| {
        let readback = run.readback.as_mut().unwrap();
        readback.nodes.remove(2);
        readback.silent.push((3, "connection refused".into()));
    };
    for report in Script::default().sealed(3).reports(0, silence).into_iter().take(4) {
        let CheckResult::Inconclusive { reason } = &report.result else { panic!("{report:?}") };
        assert_eq!(reason, "n3 did not answer: connection refused");
    }
    let reports = Script::default().sealed(3).reports(4, silence);
    assert_eq!(failure(&reports, HistoryCheck::Quota).len(), 4);
    for report in Script::default().reports(0, |run| run.readback = None).into_iter().take(4) {
        assert_eq!(report.result.name(), "inconclusive");
    }
    // A node that is neither among those that answered nor among the silent ones was forgotten.
    let forgotten = Script::default().reports(0, |run| {
        run.readback.as_mut().unwrap().nodes.pop();
    });
    assert_eq!(forgotten[2].result.name(), "inconclusive");
}

#[test]
fn a_history_that_was_cut_off_accuses_nobody() {
    let reports = Script::default().sealed(3).reports(2, |run| run.manifest.complete = false);
    assert_eq!(result(&reports, HistoryCheck::Quota).name(), "inconclusive");
    // Whoever used two views may have been given nine in what was cut off.
    let reports = Script::default().sealed(3).reports_with(7, 2, |run| run.manifest.complete = false);
    assert_eq!(result(&reports, HistoryCheck::NoLostAck).name(), "inconclusive");
}

#[test]
fn a_run_that_was_ended_early_is_checked_all_the_same() {
    let no_lost_ack = |cut_off: bool| {
        let reports = Script::default().sealed(3).reports_with(7, 2, |run| {
            run.manifest.complete = false;
            run.manifest.history = Some(HistoryCount { cut_off: Some(cut_off), ..HistoryCount::default() });
        });
        result(&reports, HistoryCheck::NoLostAck).name()
    };
    assert_eq!((no_lost_ack(false), no_lost_ack(true)), ("fail", "inconclusive"));
}

#[test]
fn a_history_that_has_lost_records_accuses_nobody() {
    let carl = |flaw: Option<&str>| {
        let reports = Script::default().reports(0, |run| {
            run.history_flaw = flaw.map(str::to_owned);
            run.readback.as_mut().unwrap().nodes.iter_mut().for_each(|node| node.users.push("carl".into()));
        });
        result(&reports, HistoryCheck::NoLostAck).name()
    };
    assert_eq!(carl(None), "fail");
    // His registration was the last record.
    assert_eq!(carl(Some("6 records were written, but the history has 4")), "inconclusive");
}

#[test]
fn examples_are_limited_and_violations_counted() {
    let script = (0..30).fold(Script::default().sealed(3), |s, i| s.register(&format!("lost{i}")));
    let reports = script.reports(0, |_| {});
    let CheckResult::Fail { violations, examples } = result(&reports, HistoryCheck::NoLostAck) else {
        panic!("{reports:?}")
    };
    assert_eq!((*violations, examples.len()), (90, MAX_EXAMPLES));
}

#[test]
fn every_check_has_an_invariant() {
    assert!(HistoryCheck::ALL.iter().all(|check| !invariants(*check).is_empty()));
}

/// What it counts, and what it does not find.
#[test]
fn every_check_has_a_row_on_the_page_about_evidence() {
    let page = include_str!("../../../../../../docs/testing/evidence.md");
    for check in HistoryCheck::ALL.map(HistoryCheck::name) {
        let row = format!("| `{check}`");
        assert!(page.lines().any(|line| line.starts_with(&row)), "no row for {check}");
    }
}

#[test]
fn the_made_up_leader_kill_passes() {
    for report in run_all(&SyntheticRun::leader_kill().run()) {
        assert_eq!(report.result, CheckResult::Pass);
        assert!(report.required);
    }
}
