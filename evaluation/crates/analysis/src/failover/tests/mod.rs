mod healing;
mod impact;
mod one_fault;
mod several_faults;

use evaluation_synthetic::{SyntheticRun, fault, fault_event, leader, manifest, scenario, stage};
use loadgen_record::{
    Call, Event, EventKind, HistoryRecord, Outcome, Reply,
    read::{History, RunDirectory},
};
use loadgen_scenario::Target;

use super::*;

/// A listing due every 10 ms for `seconds`, answered after 2 ms, except that `change` may say when it
/// is answered instead (ms), or that it is not.
fn run(seconds: u64, events: Vec<Event>, change: impl Fn(i64) -> Option<i64>) -> RunDirectory {
    asked(seconds, events, |_| true, change)
}

/// The same of a load in which only those ask whom `asks` lets.
fn asked(
    seconds: u64,
    events: Vec<Event>,
    asks: impl Fn(i64) -> bool,
    change: impl Fn(i64) -> Option<i64>,
) -> RunDirectory {
    let mut records = Vec::new();
    for op in (0..seconds * 100).filter(|&op| asks(op as i64 * 10)) {
        let due_ms = op as i64 * 10;
        records.push(HistoryRecord::Invoke {
            op,
            due_ns: due_ms * 1_000_000,
            at_ns: due_ms * 1_000_000,
            call: Call::Discover { user: "ben".into() },
        });
        let (done_ms, outcome) = match change(due_ms) {
            Some(done_ms) => (done_ms, Outcome::Ok(Reply::Listed { images: 1 })),
            None => (due_ms + 2000, Outcome::Unknown("timeout".into())),
        };
        records.push(HistoryRecord::Complete { op, at_ns: done_ms * 1_000_000, outcome });
    }
    let faults =
        events.iter().filter(|e| e.event == EventKind::Fault).map(|_| fault(0, Target::Leader)).collect();
    RunDirectory::from_parts(
        scenario(vec![stage(seconds, 100.0, false)], faults),
        manifest(),
        History::join(records).unwrap(),
        events,
        vec![],
        None,
    )
}

/// The election came so long after the confirmation of a fault, which was requested 2 ms earlier.
fn elected(fault: &Failover, ms: f64) {
    let (least, most) = fault.elect_ms().unwrap();
    close(least, ms);
    close(most, ms + 2.0);
}

fn close(measured: f64, expected: f64) {
    assert!((measured - expected).abs() < 1e-6, "measured {measured}, expected {expected}");
}

/// Checks both bounds of *recover*, ms.
fn recovered(fault: &Failover, least: f64, most: f64) {
    close(fault.recover.ms().unwrap(), least);
    close(least + fault.recover_doubt_ms, most);
}
