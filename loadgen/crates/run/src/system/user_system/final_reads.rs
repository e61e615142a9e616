//! Reads the user's system after the last heal, to see what it has lost, and whether every node is back.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{StreamExt as _, future::join_all, stream};
use loadgen_client::{Answered, ClientOptions, Op, SystemClient};
use loadgen_cluster::DriverError;
use loadgen_record::{
    Call, HistoryRecord, HistoryWriter, RecordError, file,
    problems::{NodeProblem, Symptom},
};
use loadgen_scenario::{
    OperationKind,
    client::Timeouts,
    workload::{Answer, Ending},
};
use loadgen_workload::standard;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{
    PAUSE, StartedUserSystem,
    replicas::{Replicas, canonical, divergence},
};

/// How long nodes must agree on a single object. A replica that is about to be overwritten still has its old content.
const STABLE: Duration = Duration::from_secs(1);
/// How long a follower gets that need not serve reads. Its client may wait for it to become the leader.
const OPTIONAL_READ: Duration = Duration::from_secs(1);
/// How long the first attempt may take at most. It doubles with each timeout.
const FIRST_ATTEMPT: Duration = Duration::from_secs(10);
/// How many keys are read from a node at a time.
const IN_FLIGHT: usize = 16;

/// A read with its answer.
pub(super) struct Read {
    pub node: usize,
    op: Op,
    sent: Instant,
    done: Instant,
    pub answered: Answered,
}

impl Read {
    pub async fn ask(client: &SystemClient, node: usize, op: Op, timeout: Duration) -> Self {
        let sent = Instant::now();
        let answered = client.ask(node, &op, sent + timeout).await;
        Self { node, op, sent, done: Instant::now(), answered }
    }

    pub fn is_ok(&self) -> bool {
        self.answered.answer == Answer::Ok
    }

    fn latency(&self) -> Duration {
        self.done - self.sent
    }
}

/// What the nodes have answered so far.
struct Survey {
    /// In the order of the operations.
    objects: Vec<Replicas<Read>>,
    /// The latest error of each node that runs but is not back.
    failures: BTreeMap<usize, Read>,
    /// How long each of the latest reads could take.
    timeout: Duration,
}

impl Survey {
    fn reads(&self) -> impl Iterator<Item = &Read> {
        self.objects.iter().flat_map(|object| object.answers.values().map(|(_, read)| read))
    }

    fn forget(&mut self, node: usize) {
        self.failures.remove(&node);
        for object in &mut self.objects {
            object.answers.remove(&node);
        }
    }
}

impl StartedUserSystem {
    /// Learns whether all nodes answer the probe while all is well, unless the set-up has shown that.
    pub(super) async fn probe_nodes(&self) {
        let nodes = self.client.nodes();
        // Without a request that is safe to send, only the load shows whether a node serves.
        if self.probe.f.is_empty() {
            return;
        }
        if self.asked().len() < nodes || (nodes > 1 && !self.spec().is_checked()) {
            let ask = |node| Read::ask(&self.client, node, self.probe.clone(), OPTIONAL_READ);
            let reads = join_all((0..nodes).map(ask)).await;
            self.all_serve.get_or_init(|| reads.iter().all(Read::is_ok));
        }
    }

    fn must_serve(&self, node: usize) -> bool {
        self.all_serve.get() == Some(&true) || self.asked().contains(&node)
    }

    /// Reads and records. `start` is when the first stage began.
    pub(super) async fn read_finally(&self, start: Instant) -> Result<(), DriverError> {
        let model = self.system.workload.model;
        // Connections from before the faults may lead to a node that has been deposed.
        let options = ClientOptions {
            timeout: FIRST_ATTEMPT,
            is_for_load: self.spec().ending == Ending::Drain
                || (model.reading().is_some() && !model.has_one_object()),
            ..self.options.clone()
        };
        let client = SystemClient::new(&self.system, self.client.nodes() as u32, &options)
            .map_err(DriverError::new)?;
        if self.spec().ending == Ending::Drain {
            self.record(OperationKind::Get, start, self.drain(&client).await).map_err(DriverError::new)?;
        }
        let ops = match model.reading() {
            // Nothing says that its reads of missing keys must succeed.
            None if !self.spec().is_checked() && self.all_serve.get() != Some(&true) => return Ok(()),
            Some(_) if !model.has_one_object() => {
                self.written_keys().into_iter().filter_map(|key| standard::read(model, key)).collect()
            }
            _ => vec![self.probe.clone()],
        };
        let survey = self.converge(&client, &ops).await;
        client.defect().borrow().clone().map_or(Ok(()), |defect| Err(DriverError::new(defect)))?;
        let reads = self.conclude(survey);
        model.reading().map_or(Ok(()), |kind| self.record(kind, start, reads).map_err(DriverError::new))
    }

    /// Repeats the reads until all nodes are back and agree, or have made no progress for the convergence timeout.
    async fn converge(&self, client: &SystemClient, ops: &[Op]) -> Survey {
        let Timeouts { final_read, convergence, .. } = self.system.client.timeouts;
        let model = self.system.workload.model;
        let nodes = client.nodes();
        let first_attempt =
            if nodes == 1 { final_read } else { (convergence / 2).clamp(STABLE, FIRST_ATTEMPT) };
        let objects = ops.iter().map(|op| Replicas { key: key_of(op), answers: BTreeMap::new() }).collect();
        let mut survey =
            Survey { objects, failures: BTreeMap::new(), timeout: first_attempt.min(final_read) };
        let must_be_stable = model.reading().is_some() && model.has_one_object();
        let mut deadline = Instant::now() + convergence;
        let catch_up_until = deadline + convergence;
        let mut fewest_open = ops.len() * nodes;
        let mut changed = Instant::now();
        loop {
            // However slow reads are, the last ones see the state after the deadline.
            let began = Instant::now();
            if self.read_round(client, ops, &mut survey, must_be_stable).await {
                changed = Instant::now();
                // A replica may be catching up.
                deadline = deadline.max(began.min(catch_up_until) + convergence);
            }
            let down = self.excuse_nodes(&mut survey).await;
            let objects = &survey.objects;
            let open =
                objects.iter().map(|object| (0..nodes).filter(|node| object.is_open(*node)).count()).sum();
            if open < fewest_open {
                fewest_open = open;
                deadline = began + convergence;
            }
            let asked = self.asked();
            let is_read =
                objects.iter().all(|object| asked.iter().any(|node| object.answers.contains_key(node)));
            let is_stable = !must_be_stable || changed.elapsed() >= STABLE;
            // Without a majority, the nodes that are left may never answer.
            let is_complete = (survey.failures.is_empty() && is_read) || 2 * down >= nodes;
            let is_settled = is_complete && is_stable && !objects.iter().any(Replicas::differ);
            let hangs = survey.failures.values().any(|read| read.latency() >= survey.timeout);
            // Only an answer shows how long a read takes.
            let needed =
                survey.reads().map(|read| 4 * read.latency()).max().unwrap_or(final_read).min(final_read);
            let is_late = if hangs {
                Instant::now() >= deadline && survey.timeout >= needed
            } else {
                began >= deadline
            };
            if is_settled || is_late || client.defect().borrow().is_some() {
                return survey;
            }
            if hangs {
                // Short attempts may all fail while clients start, and a long one would wait for a node that hangs.
                let shortest = if survey.timeout >= FIRST_ATTEMPT { needed } else { Duration::ZERO };
                survey.timeout = (2 * survey.timeout).clamp(shortest, final_read);
            }
            sleep(PAUSE).await;
        }
    }

    /// Asks each running node for what is open, or for everything, until its first error. Returns whether a value is new.
    async fn read_round(
        &self,
        client: &SystemClient,
        ops: &[Op],
        survey: &mut Survey,
        repeats: bool,
    ) -> bool {
        let model = self.system.workload.model;
        let has_state = model.reading().is_some();
        // A probe may be declined.
        let is_answer = |read: &Read| {
            read.is_ok()
                || (!has_state && read.answered.answer == Answer::Fail && read.answered.error.is_none())
        };
        let read_node = async |node: usize| {
            let has_failed = Cell::new(self.is_down(node).await);
            let timeout = if self.must_serve(node) { survey.timeout } else { OPTIONAL_READ };
            let read = async |place: usize| {
                let read = Read::ask(client, node, ops[place].clone(), timeout).await;
                has_failed.set(has_failed.get() || !is_answer(&read));
                (place, read)
            };
            let open = (0..ops.len()).filter(|place| repeats || survey.objects[*place].is_open(node));
            let reads = stream::iter(open.take_while(|_| !has_failed.get())).map(read);
            reads.buffer_unordered(IN_FLIGHT).collect::<Vec<_>>().await
        };
        let reads = join_all((0..client.nodes()).map(read_node)).await;
        survey.failures.clear();
        let mut has_changed = false;
        for (place, read) in reads.into_iter().flatten() {
            if !is_answer(&read) {
                survey.failures.entry(read.node).or_insert(read);
                continue;
            }
            let value = if has_state {
                canonical(&read.answered.value, self.spec().reads_all_elements)
            } else {
                Value::Null
            };
            let answers = &mut survey.objects[place].answers;
            // The answers of a follower that need not serve may come and go.
            has_changed |=
                answers.get(&read.node).map_or(self.must_serve(read.node), |(old, _)| *old != value);
            answers.insert(read.node, (value, read));
        }
        has_changed
    }

    /// Leaves out the followers that rightly refuse reads, and the nodes that have exited, which the driver reports.
    /// Returns the number of the latter.
    async fn excuse_nodes(&self, survey: &mut Survey) -> usize {
        let mut down = 0;
        let mut followers = Vec::new();
        for node in 0..self.client.nodes() {
            if self.is_down(node).await {
                down += 1;
                survey.forget(node);
            } else if survey.failures.contains_key(&node) && !self.must_serve(node) {
                followers.push(node);
                survey.forget(node);
            }
        }
        let Some((_, client)) = &self.leaders else { return down };
        let timeout = self.system.client.timeouts.status;
        let statuses =
            followers.into_iter().map(|node| Read::ask(client, node, Op::plain("status"), timeout));
        let statuses = join_all(statuses).await;
        // Some clients never name the leader at a follower.
        let is_named = statuses
            .iter()
            .any(|status| status.is_ok() && knows_leader(&status.answered.value) == Some(true));
        for mut status in statuses {
            if status.is_ok() && is_named && knows_leader(&status.answered.value) == Some(false) {
                status.answered.answer = Answer::Fail;
                status.answered.error = Some("it knows no leader, although other followers do".to_owned());
            }
            if !status.is_ok() {
                survey.failures.insert(status.node, status);
            }
        }
        down
    }

    /// Notes the nodes that are not back. Returns the reads for the checker.
    fn conclude(&self, survey: Survey) -> Vec<Read> {
        let Timeouts { final_read, convergence, .. } = self.system.client.timeouts;
        let has_one_object = self.system.workload.model.has_one_object();
        let has_answers = survey.reads().next().is_some();
        let Survey { mut objects, mut failures, timeout } = survey;
        // An earlier answer counts, unless it differs: the node may have been catching up.
        failures.retain(|node, _| objects.iter().any(|object| object.is_open(*node)));
        for object in objects.iter_mut().filter(|object| object.differ()) {
            object.answers.retain(|node, _| !failures.contains_key(node));
        }
        let mut problems = self.problems.lock();
        for (node, read) in &mut failures {
            // A set may have grown too large to be read in time.
            let may_be_slow = self.spec().reads_all_elements && !has_answers && read.latency() >= timeout;
            if read.latency() >= final_read {
                read.answered.name_timeout("final_read", final_read);
            } else {
                read.answered.name_timeout("convergence", convergence);
            }
            if !may_be_slow && !read.answered.has_crashed {
                let detail =
                    format!("the final {} {}", read.op.f, read.answered.error.as_deref().unwrap_or_default());
                problems.push(NodeProblem::new(Some(*node as u64 + 1), Symptom::NotServing, &detail));
            }
        }
        if self.asked().is_empty() {
            let detail = format!("there is no leader after {convergence:?}");
            problems.push(NodeProblem::new(None, Symptom::NotServing, &detail));
        }
        let remedy = format!(" (after {convergence:?}; raise client.timeouts.convergence to wait longer)");
        problems.extend((0..self.client.nodes()).filter_map(|node| divergence(&objects, node, &remedy)));
        // The model only applies to nodes that get load. Equal reads of a key would tell the checker nothing new.
        let asked = self.asked();
        let answers = objects.into_iter().flat_map(|object| {
            let count = if has_one_object || object.differ() { usize::MAX } else { 1 };
            object
                .answers
                .into_values()
                .map(|(_, read)| read)
                .filter(|read| asked.contains(&read.node))
                .take(count)
        });
        answers.chain(failures.into_values().filter(|read| read.op.f != "status")).collect()
    }

    /// The keys that the load may have changed.
    fn written_keys(&self) -> BTreeSet<u32> {
        let written = crate::rules::records(&self.folder).flat_map(|record| match record {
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
                outcome: standard::outcome(read.answered, &read.op),
            });
        }
        records.sort_by_key(HistoryRecord::at_ns);
        let mut history = HistoryWriter::create(&self.folder.join(file::FINAL_READS))?;
        records.iter().try_for_each(|record| history.append(record))?;
        history.finish().map(drop)
    }
}

/// The key of a read, also within a transaction.
fn key_of(op: &Op) -> Option<u32> {
    op.key.or_else(|| op.value[0][1].as_u64()?.try_into().ok())
}

/// Whether a status names a leader; `None` if it only says whether the node itself leads.
fn knows_leader(status: &Value) -> Option<bool> {
    let leader = status.get("leader").unwrap_or(status);
    (!leader.is_boolean()).then(|| !leader.is_null() && *leader != "")
}
