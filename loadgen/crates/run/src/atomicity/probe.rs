//! Derives the probes of a request from the calls that it makes without a fault. No I/O.

use std::{collections::BTreeMap, fmt};

use loadgen_calls::{Access, Phase, Protocol, control::Action, name::UNNAMED};
use loadgen_client::Twice;
use loadgen_data::Effect;
use loadgen_record::calls::CallCount;
use loadgen_scenario::fault::{BreakCall, CallPoint, Duplicate, FaultKind};

/// Of the repeats of a call, this many at the start and the last are broken.
const FIRST_REPEATS: usize = 2;

/// One fault at one call.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Probe {
    pub(super) point: CallPoint,
    /// How many such calls pass first.
    pub(super) skip: usize,
    pub(super) fault: Fault,
    /// Probes of a lower rank come first. Those of rank 0 are at the calls that make a change last.
    pub(super) rank: u8,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Fault {
    Break(Action),
    /// The request is sent twice. The call is only held for a moment, so that a second copy can catch up with the first.
    Duplicate(Twice),
}

impl Probe {
    /// The type of its fault.
    pub(super) fn fault(&self) -> &'static str {
        match self.fault {
            Fault::Break(action) => FaultKind::from(BreakCall::once(action)).name(),
            Fault::Duplicate(_) => FaultKind::from(Duplicate::default()).name(),
        }
    }

    /// The name of the call, if it resets that.
    pub(super) fn reset_call(&self) -> Option<String> {
        (self.fault == Fault::Break(Action::Reset)).then(|| self.point.call.to_string())
    }

    pub(super) fn twice(&self) -> Option<Twice> {
        if let Fault::Duplicate(twice) = self.fault { Some(twice) } else { None }
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.fault())?;
        match self.fault {
            Fault::Break(Action::Reject(status)) => write!(f, " with {status}")?,
            Fault::Break(_) => {}
            Fault::Duplicate(Twice::InARow) => return f.write_str(" in a row"),
            Fault::Duplicate(Twice::Together) => return f.write_str(" together"),
        }
        write!(f, " at {}", self.point)?;
        if self.skip > 0 { write!(f, ", number {}", self.skip + 1) } else { Ok(()) }
    }
}

/// How many of these calls a breakpoint would count.
fn count(calls: &[CallCount], CallPoint { call, previous, .. }: &CallPoint) -> usize {
    let is_match = |one: &&CallCount| {
        (&one.caller, &one.callee, &one.name) == (&call.caller, &call.callee, &call.name)
            && previous.as_ref().is_none_or(|previous| *previous == one.previous)
    };
    calls.iter().filter(is_match).count()
}

/// The probes at the calls that each sample has, and that an `idle` system does not make.
pub(super) fn all(samples: &[Vec<CallCount>], idle: &[CallCount]) -> Vec<Probe> {
    let (mut probes, calls) = (Vec::new(), samples.last().map_or(&[][..], Vec::as_slice));
    for (index, call) in calls.iter().enumerate() {
        let point = call.point(Phase::Request);
        let skip = count(&calls[..index], &point);
        let least = samples.iter().map(|sample| count(sample, &point)).min().unwrap_or(0);
        let is_chosen = skip < least.min(FIRST_REPEATS) || skip + 1 == least;
        if !is_chosen
            || call.access == Access::Session
            || call.pipelined == call.count
            || count(idle, &point) > 0
        {
            continue;
        }
        let (commits, is_service) = (call.access == Access::Commit, call.protocol.is_between_services());
        let rank = match call.access {
            Access::Commit => 0,
            Access::Read if !is_service => 2,
            _ => 1,
        };
        let is_http = call.protocol == Protocol::Http;
        let faults = [
            (true, Phase::Request, Action::Reset, rank),
            (commits && call.only.is_none(), Phase::Reply, Action::Reset, rank),
            (is_http, Phase::Request, Action::Reject(503), rank),
            (is_http && commits, Phase::Request, Action::Reject(429), rank),
            (is_service && commits, Phase::Request, Action::Lose, 1),
        ];
        let possible = faults.into_iter().filter(|(applies, ..)| *applies);
        probes.extend(possible.map(|(_, phase, action, rank)| Probe {
            point: call.point(phase),
            skip,
            fault: Fault::Break(action),
            rank,
        }));
    }
    probes
}

/// The probes that send a request twice. They hold the first of its `probes`' calls that makes a change last.
pub(super) fn duplicates(probes: &[Probe]) -> Vec<Probe> {
    let held = probes.iter().min_by_key(|probe| probe.rank);
    let both = |held: &Probe| {
        [Twice::InARow, Twice::Together].map(|twice| Probe {
            fault: Fault::Duplicate(twice),
            rank: 0,
            ..held.clone()
        })
    };
    held.into_iter().flat_map(both).collect()
}

/// The calls that are a part of a request's effect, since no table may show them, as with a mail. Each has the number of
/// messages that must arrive.
#[derive(Debug, Default)]
pub(super) struct Deliveries(BTreeMap<String, usize>);

/// The name of a delivery. It has no caller, since a job may make up for a request.
fn delivery(callee: &str, name: &str) -> String {
    format!("{callee}: {name}")
}

fn count_delivered(calls: &[CallCount], name: &str) -> usize {
    calls.iter().filter(|call| delivery(&call.callee, &call.name) == name).count()
}

impl Deliveries {
    pub(super) fn new(samples: &[Vec<CallCount>], idle: &[CallCount]) -> Self {
        let calls = samples.iter().flatten();
        let is_named = |callee: &String| {
            calls.clone().any(|one| one.callee == *callee && one.protocol != Protocol::Other)
        };
        let deliveries = calls.clone().filter(|call| call.access >= Access::Write).filter_map(|call| {
            let name = delivery(&call.callee, &call.name);
            let least = samples.iter().map(|sample| count_delivered(sample, &name)).min()?;
            match call.protocol {
                _ if least == 0 || count_delivered(idle, &name) > 0 => None,
                protocol if protocol.is_between_services() => Some((name, 1)),
                // As in SMTP, the last turn may only say goodbye.
                Protocol::Other if call.name == UNNAMED[0] && !is_named(&call.callee) => {
                    Some((name, (least - 1).max(1)))
                }
                _ => None,
            }
        });
        Self(deliveries.collect())
    }

    /// Adds those that have arrived to an effect, given the calls that began and the probe that has hit.
    pub(super) fn add_to(&self, effect: &mut Effect, calls: &[CallCount], hit: Option<&Probe>) {
        let stops = |probe: &&Probe| probe.point.phase == Phase::Request && probe.twice().is_none();
        let stopped = hit.filter(stops).map(|probe| &probe.point.call);
        for (name, needed) in &self.0 {
            let is_stopped = stopped.is_some_and(|call| delivery(&call.callee, &call.name) == *name);
            if count_delivered(calls, name) >= needed + usize::from(is_stopped) {
                effect.add_call(name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(name: &str, protocol: Protocol, access: Access) -> CallCount {
        let (caller, callee) = ("app".to_owned(), format!("{protocol:?}"));
        CallCount {
            caller,
            callee,
            name: name.to_owned(),
            protocol,
            access,
            count: 1,
            ..CallCount::default()
        }
    }

    #[test]
    fn polls_rare_calls_and_the_middle_of_a_loop_are_not_broken() {
        let sql = |name, access| call(name, Protocol::Postgres, access);
        let (poll, line) = (sql("SELECT jobs", Access::Read), sql("INSERT lines", Access::Write));
        let usual = [
            vec![sql("BEGIN", Access::Session), poll.clone()],
            vec![line; 5],
            vec![sql("COMMIT", Access::Commit)],
        ]
        .concat();
        let with_rare = [usual.clone(), vec![sql("DELETE old", Access::Commit)]].concat();
        assert_eq!(
            Vec::from_iter(
                all(&[usual, with_rare], &[poll]).iter().map(|probe| format!("{} {probe}", probe.rank))
            ),
            [
                "1 reset_call at `app -> Postgres: INSERT lines`",
                "1 reset_call at `app -> Postgres: INSERT lines`, number 2",
                "1 reset_call at `app -> Postgres: INSERT lines`, number 5",
                "0 reset_call at `app -> Postgres: COMMIT`",
                "0 reset_call at the reply to `app -> Postgres: COMMIT`",
            ]
        );
    }

    #[test]
    fn a_mail_has_arrived_without_its_goodbye_but_not_without_its_text() {
        let mut sample = vec![call("TCP", Protocol::Other, Access::Commit); 6];
        sample.push(call("SET cache", Protocol::Redis, Access::Commit));
        let needed = Deliveries::new(std::slice::from_ref(&sample), &[]);
        for (turns, phase, expected) in
            [(6, Phase::Request, true), (5, Phase::Reply, true), (5, Phase::Request, false)]
        {
            let probe = Probe {
                point: sample[0].point(phase),
                skip: turns - 1,
                fault: Fault::Break(Action::Reset),
                rank: 0,
            };
            let mut effect = Effect::default();
            needed.add_to(&mut effect, &sample[..turns], Some(&probe));
            assert_eq!(!effect.is_empty(), expected, "{probe}");
        }
        assert_eq!(needed.0.len(), 1);
    }
}
