//! Lets a run see which operations work at which node, pause the load, ask for rare operations, and duplicate requests.

use std::collections::{BTreeMap, VecDeque};

use loadgen_client::Twice;
use loadgen_judge::service::{Answers, Endpoint};
use loadgen_record::Outcome;
use loadgen_scenario::OperationId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// An order that changes a load in progress.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Control {
    /// Count anew, and only the operations that are sent from now on. The number names this period.
    Watch(u64),
    /// Whether to leave out the operations that are due, except for those that are asked for.
    Pause(bool),
    /// Send these in the place of operations that are due, so that the rate stays the same.
    Ask(Vec<OperationId>),
    /// Send the requests with these names twice.
    Duplicate(Vec<String>, Twice),
    /// Narrow the keys of named requests to this many for the fault with this number, or no longer.
    Narrow(usize, Option<u32>),
    /// A fault begins.
    Injected,
    /// One has ended.
    Healed,
}

/// The answers of one period so far.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Observed {
    /// The number that [`Control::Watch`] has given it.
    pub period: u64,
    /// Several generators may each have an entry for an endpoint.
    pub answers: Vec<(Endpoint, Answers)>,
    /// The highest latency of an operation that has ended in it, s.
    pub slowest_s: f64,
    /// How many requests were sent twice, in all periods.
    pub duplicates: u64,
    /// How many flows of earlier periods are still in progress.
    pub earlier_flows: FlowCount,
}

/// A number of flows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct FlowCount {
    /// All of them.
    pub all: u64,
    /// Those that must end within some time of the last heal.
    pub with_deadline: u64,
}

impl FlowCount {
    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self { all: self.all + other.all, with_deadline: self.with_deadline + other.with_deadline }
    }
}

#[derive(Debug, Default)]
struct State {
    /// `None` unless the run watches.
    period: Option<u64>,
    answers: BTreeMap<Endpoint, Answers>,
    /// The requests of this period that are in flight, by their numbers, and how many have got one. A flow has no time of
    /// sending: its users think, so it is never overdue.
    in_flight: BTreeMap<u64, (Endpoint, Option<Instant>)>,
    numbered: u64,
    slowest_s: f64,
    is_paused: bool,
    asked: VecDeque<OperationId>,
    has_replaced_last: bool,
    duplicated: Option<(Vec<String>, Twice)>,
    duplicates: u64,
    /// The flows in progress: of this period, and of earlier ones.
    flows: [FlowCount; 2],
    /// The most keys that each fault allows.
    narrowed: BTreeMap<usize, u32>,
    active_faults: u32,
    healed: Option<Instant>,
}

/// The generator's side.
#[derive(Debug, Default)]
pub struct Feedback(Mutex<State>);

/// What becomes of an operation that is due.
#[derive(Debug, PartialEq)]
pub enum Admission {
    /// It is sent.
    Send,
    /// This one is sent instead.
    Replace(OperationId),
    /// Nothing is sent.
    Skip,
}

/// An operation in flight that is watched.
pub struct Sent {
    number: u64,
    period: u64,
    is_flow: bool,
}

impl Feedback {
    /// Carries out an order.
    pub fn obey(&self, control: Control) {
        let mut state = self.0.lock();
        match control {
            Control::Watch(period) => {
                let State {
                    is_paused, duplicated, duplicates, flows, narrowed, active_faults, healed, ..
                } = std::mem::take(&mut *state);
                let (period, flows) = (Some(period), [FlowCount::default(), flows[0].plus(flows[1])]);
                *state = State {
                    period,
                    is_paused,
                    duplicated,
                    duplicates,
                    flows,
                    narrowed,
                    active_faults,
                    healed,
                    ..State::default()
                };
            }
            Control::Narrow(fault, Some(keys)) => _ = state.narrowed.insert(fault, keys),
            Control::Narrow(fault, None) => _ = state.narrowed.remove(&fault),
            Control::Injected => state.active_faults += 1,
            Control::Healed => {
                state.active_faults = state.active_faults.saturating_sub(1);
                state.healed = Some(Instant::now());
            }
            Control::Duplicate(names, twice) => {
                state.period.get_or_insert_default();
                state.duplicated = Some((names, twice));
            }
            Control::Pause(is_paused) => state.is_paused = is_paused,
            Control::Ask(operations) => {
                // Those that have waited keep their place, so that each gets its turn.
                state.asked.retain(|waiting| operations.contains(waiting));
                for operation in operations {
                    if !state.asked.contains(&operation) {
                        state.asked.push_back(operation);
                    }
                }
            }
        }
    }

    /// At least half of the load keeps its mix, since one request may only work after another.
    pub fn admit(&self) -> Admission {
        let mut state = self.0.lock();
        let asked = if state.has_replaced_last { None } else { state.asked.pop_front() };
        state.has_replaced_last = asked.is_some();
        asked.map_or(if state.is_paused { Admission::Skip } else { Admission::Send }, Admission::Replace)
    }

    /// How many of so many keys the next named request may use.
    pub(super) fn keys(&self, all: u32) -> u32 {
        self.0.lock().narrowed.values().copied().fold(all, u32::min)
    }

    /// How the next request with this name is sent twice, if it is.
    pub(super) fn twice(&self, request: &str) -> Option<Twice> {
        let mut state = self.0.lock();
        let twice =
            state.duplicated.as_ref().filter(|(names, _)| names.iter().any(|name| name == request))?.1;
        state.duplicates += 1;
        Some(twice)
    }

    /// Since when a load with this start has had no fault; `None` during one.
    pub(super) fn healed(&self, start: Instant) -> Option<Instant> {
        let state = self.0.lock();
        (state.active_faults == 0).then(|| state.healed.unwrap_or(start))
    }

    /// Counts a flow while it is in progress.
    pub(super) async fn during<T>(&self, has_deadline: bool, flow: impl Future<Output = T>) -> T {
        let period = {
            let mut state = self.0.lock();
            state.flows[0] = state.flows[0].plus(FlowCount { all: 1, with_deadline: has_deadline.into() });
            state.period.unwrap_or_default()
        };
        let result = flow.await;
        let mut state = self.0.lock();
        let is_earlier = state.period.unwrap_or_default() != period;
        let count = &mut state.flows[usize::from(is_earlier)];
        count.all -= 1;
        count.with_deadline -= u64::from(has_deadline);
        result
    }

    /// Counts a request as in flight, if the run watches.
    pub fn begin(&self, endpoint: Endpoint) -> Option<Sent> {
        self.count(endpoint, Some(Instant::now()))
    }

    /// The same for a flow.
    pub fn begin_flow(&self, flow: OperationId) -> Option<Sent> {
        self.count((flow, None), None)
    }

    fn count(&self, endpoint: Endpoint, sent: Option<Instant>) -> Option<Sent> {
        let mut state = self.0.lock();
        let (period, number) = (state.period?, state.numbered);
        state.numbered += 1;
        state.in_flight.insert(number, (endpoint, sent));
        Some(Sent { number, period, is_flow: sent.is_none() })
    }

    /// Counts its answer.
    pub fn end(&self, sent: Option<Sent>, outcome: &Outcome, latency: std::time::Duration) {
        let Some(Sent { number, period, is_flow }) = sent else { return };
        let mut state = self.0.lock();
        if !is_flow {
            state.slowest_s = state.slowest_s.max(latency.as_secs_f64());
        }
        if state.period != Some(period) {
            return;
        }
        let Some((endpoint, _)) = state.in_flight.remove(&number) else { return };
        let result = match outcome {
            Outcome::Ok(_) | Outcome::Refused(_) => Ok(()),
            Outcome::Failed(error) | Outcome::Unknown(error) => Err(&**error),
        };
        state.answers.entry(endpoint).or_default().add(result, latency);
    }

    /// The answers of the present period; `None` unless the run watches.
    pub fn observed(&self) -> Option<Observed> {
        let state = self.0.lock();
        let (period, mut all, now) = (state.period?, state.answers.clone(), Instant::now());
        for (endpoint, sent) in state.in_flight.values() {
            let answers = all.entry(*endpoint).or_default();
            answers.pending += 1;
            answers.overdue += u64::from(sent.is_some_and(|sent| answers.is_overdue(now - sent)));
        }
        Some(Observed {
            period,
            answers: Vec::from_iter(all),
            slowest_s: state.slowest_s,
            duplicates: state.duplicates,
            earlier_flows: state.flows[1],
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use loadgen_record::Reply;
    use loadgen_scenario::OperationKind::{Add, Read};

    use super::{Admission::*, *};

    #[test]
    fn an_answer_to_an_earlier_request_does_not_count() {
        let (feedback, endpoint) = (Feedback::default(), (Read.into(), Some(0)));
        feedback.obey(Control::Watch(1));
        let earlier = feedback.begin(endpoint);
        feedback.obey(Control::Watch(2));
        feedback.end(earlier, &Outcome::Ok(Reply::Done), Duration::ZERO);
        feedback.end(feedback.begin(endpoint), &Outcome::Failed("503".into()), Duration::ZERO);
        let expected = Answers { failed: 1, error: "503".into(), ..Answers::default() };
        assert_eq!(feedback.observed().unwrap().answers, [(endpoint, expected)]);
    }

    #[test]
    fn keys_are_narrowed_until_the_last_fault_that_asks_for_it_ends() {
        let feedback = Feedback::default();
        let orders = [
            Control::Narrow(1, Some(2)),
            Control::Narrow(2, Some(5)),
            Control::Watch(1),
            Control::Narrow(1, None),
            Control::Narrow(2, None),
        ];
        let keys = orders.map(|order| {
            feedback.obey(order);
            feedback.keys(9)
        });
        assert_eq!(keys, [2, 2, 2, 5, 9]);
    }

    #[test]
    fn a_paused_load_sends_only_what_is_asked_for() {
        let feedback = Feedback::default();
        assert_eq!(feedback.admit(), Send);
        feedback.obey(Control::Pause(true));
        feedback.obey(Control::Ask(vec![Read.into(), Add.into(), Read.into()]));
        let admitted = [(); 5].map(|()| feedback.admit());
        assert_eq!(admitted, [Replace(Read.into()), Skip, Replace(Add.into()), Skip, Skip]);
    }
}
