//! A read of a counter must include every `add` that was acknowledged before it began, and may include those that had
//! begun when it ended.

use crate::{CheckError, Options, Type, findings::Findings, history::Op, object::Object, value::integer};

/// Running sums of additions, in the order of one of their events.
struct Sums<'h>(Vec<Sum<'h>>);

#[derive(Clone, Copy, Default)]
struct Sum<'h> {
    event: u32,
    last: Option<&'h Op>,
    increments: i128,
    decrements: i128,
}

impl<'h> Sums<'h> {
    fn new(adds: impl Iterator<Item = (u32, &'h Op, i64)>) -> Self {
        let one = |(event, op, amount): (u32, &'h Op, i64)| Sum {
            event,
            last: Some(op),
            increments: amount.max(0).into(),
            decrements: amount.min(0).into(),
        };
        let mut sums: Vec<_> = adds.map(one).collect();
        sums.sort_unstable_by_key(|sum| sum.event);
        for at in 1..sums.len() {
            sums[at].increments += sums[at - 1].increments;
            sums[at].decrements += sums[at - 1].decrements;
        }
        Self(sums)
    }

    fn before(&self, event: u32) -> Sum<'h> {
        self.0[..self.0.partition_point(|sum| sum.event < event)].last().copied().unwrap_or_default()
    }
}

pub(crate) fn check(object: &Object, _: &Options, findings: &mut Findings) -> Result<(), CheckError> {
    let mut adds = Vec::new();
    for &op in object.ops.iter().filter(|op| object.f(op) == "add") {
        let amount =
            integer(&object.argument(op)).ok_or_else(|| object.error(op, "`add` needs an integer"))?;
        if op.outcome != Type::Fail {
            adds.push((op, amount));
        }
    }
    let invoked = Sums::new(adds.iter().map(|&(op, amount)| (op.begin, op, amount)));
    let acknowledged =
        Sums::new(adds.iter().filter(|(op, _)| op.is_ok()).map(|&(op, amount)| (op.end, op, amount)));
    let mut last_end = 0;
    for &read in object.ops.iter().filter(|op| op.is_ok() && object.f(op) == "read") {
        let result = object.result(read);
        let value = if result.is_null() { Some(0) } else { integer(&result) };
        let value = i128::from(value.ok_or_else(|| object.error(read, "a read must return an integer"))?);
        let (certain, possible) = (acknowledged.before(read.begin), invoked.before(read.end));
        let (low, high) =
            (certain.increments + possible.decrements, possible.increments + certain.decrements);
        findings.checked += 1;
        last_end = last_end.max(read.end);
        if !(low..=high).contains(&value) {
            let (name, add) =
                if value < low { ("too low", certain.last) } else { ("too high", possible.last) };
            findings.add_wrong(name, object, read, || {
                let bounds = if low == high { low.to_string() } else { format!("between {low} and {high}") };
                let why = format!(
                    "A read{} returned {value}, but the sum of the adds so far was {bounds}.",
                    object.of_key()
                );
                (why, add.into_iter().chain([read]).map(|op| object.show(op)).collect())
            });
        }
    }
    findings.checked += adds.partition_point(|(op, _)| op.begin < last_end) as u64;
    Ok(())
}
