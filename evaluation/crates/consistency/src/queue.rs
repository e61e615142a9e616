//! What goes into a queue comes out, in any order, and nothing else does. Unlike in Jepsen's `total-queue`, a dequeue of
//! unknown outcome may have taken a message, which leaves the history undecided.

use std::collections::{BTreeMap, HashMap};

use crate::{
    CheckError, Diagnosis, Options, Type,
    findings::Findings,
    history::Op,
    object::Object,
    value::{Atom, Atoms, elements, show},
};

/// What happened to the messages with one value.
#[derive(Default)]
struct Message<'h> {
    /// The enqueues that may have taken effect, in the order of their invocations.
    sent: Vec<&'h Op>,
    failed: Option<&'h Op>,
    deliveries: Vec<&'h Op>,
}

pub(crate) fn check(object: &Object, options: &Options, findings: &mut Findings) -> Result<(), CheckError> {
    let mut atoms = Atoms::default();
    let mut messages = HashMap::<Atom, Message>::new();
    let (enqueues, mut takes): (Vec<&Op>, Vec<&Op>) =
        object.ops.iter().partition(|op| object.f(op) == "enqueue");
    for op in enqueues {
        let value = object.argument(op);
        if value.is_null() {
            return Err(object.error(op, "a message cannot be null, which stands for an empty queue"));
        }
        let message = messages.entry(atoms.written(&value)).or_default();
        if op.outcome == Type::Fail { message.failed = Some(op) } else { message.sent.push(op) }
    }
    takes.sort_by_key(|op| op.end);
    let mut repeated = 0;
    for op in takes.into_iter().filter(|op| op.is_ok()) {
        let result = object.result(op);
        let values = if object.f(op) == "drain" || result.is_null() {
            elements(&result).ok_or_else(|| object.error(op, "a drain must return a list"))?
        } else {
            std::slice::from_ref(&result)
        };
        for value in values {
            atoms.expect_written_type(value).map_err(|problem| object.error(op, problem))?;
            let Message { sent, failed, deliveries } = messages.entry(atoms.of(value)).or_default();
            let describe = |what| {
                let ops = [sent.first().or(failed.as_ref()), deliveries.last(), Some(&op)];
                let ops = ops.into_iter().flatten().map(|op| object.show(op)).collect();
                (format!("Message {}{} was delivered{what}.", show(value), object.of_key()), ops)
            };
            match sent.partition_point(|enqueue| enqueue.begin < op.end) {
                0 if failed.is_some() => {
                    findings
                        .add_wrong("unexpected", object, op, || describe(", although its enqueue failed"));
                }
                0 => findings
                    .add_wrong("unexpected", object, op, || describe(", although nobody had enqueued it")),
                copies if copies > deliveries.len() => {}
                _ if !options.no_duplicates => repeated += 1,
                _ => findings
                    .add_wrong("duplicate", object, op, || describe(" more often than it was enqueued")),
            }
            deliveries.push(op);
        }
    }
    if repeated > 0 {
        findings.note(format!("duplicate deliveries, which are allowed: {repeated}"));
    }
    let missing =
        messages.values().flat_map(|one| one.sent.iter().filter(|op| op.is_ok()).skip(one.deliveries.len()));
    judge_missing(object, missing.copied().collect(), options, findings);
    findings.checked += object.ops.iter().filter(|op| op.is_ok()).count() as u64;
    Ok(())
}

/// Judges the acknowledged enqueues whose messages were never delivered.
fn judge_missing(object: &Object, mut missing: Vec<&Op>, options: &Options, findings: &mut Findings) {
    let count = missing.len();
    if count == 0 {
        return;
    }
    let unknown = |f| object.ops.iter().filter(|op| op.outcome == Type::Info && object.f(op) == f).count();
    let undrained =
        format!("the queue was not drained after the last enqueue; undelivered messages: {count}");
    let Some(drain) = final_drain(object).filter(|_| !options.partial_drain && unknown("drain") == 0) else {
        findings.undecided = Some(undrained);
        return;
    };
    missing.retain(|op| op.end < drain.begin);
    missing.sort_by_key(|op| op.begin);
    let excused = unknown("dequeue");
    let mut doubt = String::new();
    if excused > 0 {
        doubt = format!(
            " Dequeues of unknown outcome explain at most {excused} of the {count} missing messages."
        );
    }
    if count <= excused {
        // Times do not narrow this down, because such a dequeue may take effect however late.
        findings.undecided = Some(format!(
            "missing messages, which were either lost or taken by dequeues of unknown outcome: {count}; to tell \
             which, dequeue only after the faults"
        ));
    } else if missing.len() <= excused {
        findings.undecided = Some(undrained);
    }
    // No node delivered them, so the one that was asked last is no more to blame than the others.
    let mut ends = BTreeMap::from_iter(object.ops.iter().map(|op| (object.history.node(op), *op)));
    ends.retain(|_, op| object.f(op) == "drain" || found_nothing(object, op));
    ends.insert(object.history.node(drain), drain);
    for op in missing.iter().skip(excused) {
        let answers = ends.values().copied().filter(|end| op.end < end.begin);
        findings.add_diagnosed(
            "lost",
            || Diagnosis::new(object, answers, Some(op)),
            || {
                let message = show(&object.argument(op)) + &object.of_key();
                let why = format!(
                    "Message {message} was acknowledged and never delivered, and the queue is empty.{doubt}"
                );
                (why, vec![object.show(op), object.show(drain)])
            },
        );
    }
}

/// The operation that shows that the queue ended empty. An empty dequeue before the end shows nothing, because a message
/// may be delayed.
fn final_drain<'h>(object: &Object<'h>) -> Option<&'h Op> {
    let drain = || object.ops.iter().rfind(|op| op.is_ok() && object.f(op) == "drain");
    object.ops.last().filter(|op| found_nothing(object, op)).or_else(drain).copied()
}

fn found_nothing(object: &Object, op: &Op) -> bool {
    op.is_ok() && object.f(op) == "dequeue" && object.result(op).is_null()
}
