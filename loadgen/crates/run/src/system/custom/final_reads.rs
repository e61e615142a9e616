//! Reads a custom system after the last heal, so that the checker sees what it has lost.

use std::{cell::Cell, collections::BTreeSet, fs, time::Duration};

use futures_util::{StreamExt as _, future::join_all, stream};
use loadgen_cluster::DriverError;
use loadgen_record::{Call, HistoryReader, HistoryRecord, HistoryWriter, RecordError, file};
use loadgen_scenario::{
    OperationKind,
    custom::{Answer, Model},
};
use loadgen_systems::custom::{Answered, ClientOptions, CustomClient, Op};
use loadgen_workload::standard;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{CustomSystem, PAUSE, SETTLE_TIMEOUT, TIMEOUT};

/// How long nodes must agree. A replica that is about to be overwritten still has its old content.
const STABLE: Duration = Duration::from_secs(1);
/// How many keys are read at a time.
const IN_FLIGHT: usize = 16;

/// A read with its answer.
struct Read {
    node: usize,
    op: Op,
    sent: Instant,
    done: Instant,
    answered: Answered,
}

impl Read {
    async fn ask(client: &CustomClient, node: usize, op: Op, deadline: Instant) -> Self {
        let sent = Instant::now();
        let answered = client.ask(node, &op, deadline).await;
        Self { node, op, sent, done: Instant::now(), answered }
    }

    fn content(&self) -> Option<Value> {
        let mut value = self.answered.value.clone();
        value.as_array_mut().into_iter().for_each(|set| set.sort_by_key(Value::as_i64));
        (self.answered.answer == Answer::Ok).then_some(value)
    }
}

impl CustomSystem {
    /// Reads and records. `start` is when the first stage began.
    pub(super) async fn read_finally(&self, start: Instant) -> Result<(), DriverError> {
        let model = self.custom.workload.model;
        let (Some(kind), Some(read)) = (model.reading(), standard::read(model, 0)) else { return Ok(()) };
        // Connections from before the faults may lead to a node that has been deposed.
        let options =
            ClientOptions { timeout: TIMEOUT, is_for_load: !model.has_one_object(), ..self.options.clone() };
        let client = CustomClient::new(&self.custom, self.client.nodes() as u32, &options)
            .map_err(DriverError::new)?;
        let reads = if model.has_one_object() {
            self.read_every_node(&client, &read).await
        } else {
            self.read_every_key(&client, model).await
        };
        client.defect().borrow().clone().map_or(Ok(()), |defect| Err(DriverError::new(defect)))?;
        self.record(kind, start, reads).map_err(DriverError::new)
    }

    /// Repeats a read until all nodes keep giving the same answer, or the time is up.
    async fn read_every_node(&self, client: &CustomClient, op: &Op) -> Vec<Read> {
        let (deadline, mut agreed) = (Instant::now() + SETTLE_TIMEOUT, (None, Instant::now()));
        loop {
            // A large set takes its time.
            let limit = deadline.max(Instant::now() + TIMEOUT);
            let reads = self.asked().into_iter().map(|node| Read::ask(client, node, op.clone(), limit));
            let reads = join_all(reads).await;
            let first = reads.first().and_then(Read::content);
            let content = first.clone().filter(|_| reads.iter().all(|read| read.content() == first));
            if content != agreed.0 {
                agreed = (content, Instant::now());
            }
            let is_settled = agreed.0.is_some() && agreed.1.elapsed() >= STABLE;
            if is_settled || Instant::now() >= deadline || client.defect().borrow().is_some() {
                return reads;
            }
            sleep(PAUSE).await;
        }
    }

    /// Reads each key that the load has written, at the nodes in turn. Gives up when none has answered for a while.
    async fn read_every_key(&self, client: &CustomClient, model: Model) -> Vec<Read> {
        let progress = Cell::new(Instant::now());
        let is_over = || progress.get().elapsed() >= SETTLE_TIMEOUT || client.defect().borrow().is_some();
        let read = async |key: u32| {
            let (op, mut last, mut turn) = (standard::read(model, key)?, None, key as usize);
            while !is_over() {
                let nodes = self.asked();
                let node = nodes.get(turn % nodes.len().max(1)).copied().unwrap_or_default();
                let read = Read::ask(client, node, op.clone(), Instant::now() + TIMEOUT).await;
                if read.answered.answer == Answer::Ok {
                    progress.set(read.done);
                    return Some(read);
                }
                (last, turn) = (Some(read), turn + 1);
                sleep(PAUSE).await;
            }
            last
        };
        let reads: Vec<_> =
            stream::iter(self.written_keys()).map(read).buffer_unordered(IN_FLIGHT).collect().await;
        reads.into_iter().flatten().collect()
    }

    /// The keys in the histories of all generators. A damaged history is reported when they are merged.
    fn written_keys(&self) -> BTreeSet<u32> {
        let parts = fs::read_dir(self.folder.join(file::PARTS)).into_iter().flatten().flatten();
        let folders = parts.map(|part| part.path()).chain([self.folder.clone()]);
        let histories = folders.filter_map(|folder| HistoryReader::open(&folder.join(file::HISTORY)).ok());
        let records = histories.flat_map(|history| history.map_while(Result::ok));
        let written = records.flat_map(|record| match record {
            HistoryRecord::Invoke { call: Call::Standard { kind, key, value, .. }, .. } => {
                standard::written_keys(kind, key, &value)
            }
            _ => Vec::new(),
        });
        written.collect()
    }

    fn record(&self, kind: OperationKind, start: Instant, reads: Vec<Read>) -> Result<(), RecordError> {
        let (mut records, ns) = (Vec::new(), |at: Instant| (at - start).as_nanos() as i64);
        for (op, read) in (0..).zip(reads) {
            let (node, value, at_ns) =
                (format!("n{}", read.node + 1), read.op.value.to_string(), ns(read.sent));
            let call = Call::Standard { node, kind, key: read.op.key, value };
            records.push(HistoryRecord::Invoke { op, due_ns: at_ns, at_ns, call });
            records.push(HistoryRecord::Complete {
                op,
                at_ns: ns(read.done),
                outcome: read.answered.outcome(&read.op),
            });
        }
        records.sort_by_key(HistoryRecord::at_ns);
        let mut history = HistoryWriter::create(&self.folder.join(file::FINAL_READS))?;
        records.iter().try_for_each(|record| history.append(record))?;
        history.finish().map(drop)
    }
}
