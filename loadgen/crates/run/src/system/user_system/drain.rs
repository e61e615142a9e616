//! Empties a queue after the last heal, so that the checker sees which messages it has lost.

use std::{
    cell::RefCell,
    collections::{HashMap, HashSet},
    time::Duration,
};

use futures_util::future::join_all;
use loadgen_client::{Op, SystemClient};
use loadgen_record::{Call, HistoryRecord, Outcome, Reply};
use loadgen_scenario::{OperationKind, client::Timeouts, workload::Answer};
use tokio::time::{Instant, sleep};

use super::{PAUSE, StartedUserSystem, final_reads::Read};

/// How long the queue must stay empty if no message is awaited.
const QUIET: Duration = Duration::from_secs(1);
/// How many dequeues a node gets at a time.
const CONSUMERS: usize = 4;
/// How many messages a consumer takes in a round.
const BATCH: usize = 100;

/// The acknowledged messages that were not delivered, as JSON.
fn backlog(records: impl Iterator<Item = HistoryRecord>) -> HashSet<String> {
    let mut in_flight = HashMap::new();
    let mut acknowledged = HashSet::new();
    let mut delivered = HashSet::new();
    for record in records {
        match record {
            HistoryRecord::Invoke { op, call: Call::Standard { kind, .. }, .. } => {
                _ = in_flight.insert(op, kind);
            }
            HistoryRecord::Complete { op, outcome, .. } => match (in_flight.remove(&op), outcome) {
                (Some(OperationKind::Add), Outcome::Ok(Reply::Value(message))) => {
                    _ = acknowledged.insert(message);
                }
                (_, Outcome::Ok(Reply::Value(message))) => _ = delivered.insert(message),
                _ => {}
            },
            _ => {}
        }
    }
    &acknowledged - &delivered
}

impl StartedUserSystem {
    /// Dequeues until all nodes stay empty. A broker may hold a message back before it delivers it again, so missing ones
    /// are awaited for the convergence timeout.
    pub(super) async fn drain(&self, client: &SystemClient) -> Vec<Read> {
        let Timeouts { final_read, convergence, .. } = self.system.client.timeouts;
        let missing = RefCell::new(backlog(crate::rules::records(&self.folder)));
        let consume = async |node: usize| {
            let mut reads = Vec::new();
            loop {
                let read = Read::ask(client, node, Op::plain("dequeue"), final_read.min(convergence)).await;
                let is_new = read.is_ok() && missing.borrow_mut().remove(&read.answered.value.to_string());
                reads.push(read);
                if !is_new || reads.len() == BATCH {
                    return reads;
                }
            }
        };
        let has_message = |read: &Read| read.is_ok() && !read.answered.value.is_null();
        let mut all = Vec::new();
        let mut progress = Instant::now();
        let mut has_notified = false;
        let mut consumers = 1;
        loop {
            let before = missing.borrow().len();
            let round = join_all(self.asked().repeat(consumers).into_iter().map(&consume)).await;
            let mut round: Vec<_> = round.into_iter().flatten().collect();
            let left = missing.borrow().len();
            if left < before {
                progress = Instant::now();
            }
            let mut is_empty = !round.is_empty();
            for read in &round {
                is_empty &= !has_message(read) && (read.is_ok() || self.is_down(read.node).await);
            }
            let is_quiet = is_empty && progress.elapsed() >= QUIET;
            // Without all nodes, no message can be called lost.
            let is_done = is_quiet && (left == 0 || !round.iter().all(Read::is_ok));
            if is_done || progress.elapsed() >= convergence || client.defect().borrow().is_some() {
                all.extend(round);
                return all;
            }
            if is_quiet && !std::mem::replace(&mut has_notified, true) {
                loadgen_console::remark(format_args!(
                    "the queue is empty, but {left} messages are missing (waiting for {convergence:?}, see \
                     client.timeouts.convergence)"
                ));
            }
            if !round.iter().any(has_message) {
                sleep(PAUSE).await;
            }
            // Each dequeue of unknown outcome can leave a loss undecided, so a node that is not back gets few.
            consumers = if round.iter().all(Read::is_ok) { CONSUMERS } else { 1 };
            round.retain(|read| has_message(read) || read.answered.answer == Answer::Info);
            all.extend(round);
        }
    }
}
