//! Takes a service's usual latency out of an outage. Pure.
//!
//! A service that is back still needs its usual time for the first answer. From outside, that looks like a service that
//! has held back finished answers, so the lower bound leaves this time out, and the upper bound keeps it.

use loadgen_record::{read::Operation, statistics::milliseconds};

use super::{
    Stretch, Unavailable,
    service::{Baseline, Service},
};

impl Unavailable {
    /// The same outage without the latency that was usual `before`. It began no earlier than `asked_s`.
    pub(super) fn without_usual_latency(
        self,
        service: &Service<'_>,
        before: &Baseline,
        asked_s: f64,
    ) -> Self {
        let Stretch { last_answer_s, from_s, to_s, next_answer_s, open_ended } = self.stretch;
        if open_ended || to_s <= from_s {
            return self;
        }
        let usual = service.usual(before);
        let usual_s = |one: &Operation, q| usual.quantile_ms(one.kind, q).unwrap_or(0.0) / 1e3;
        let latency_s = |one: &Operation| one.latency_ns().map_or(0.0, milliseconds) / 1e3;
        let in_gap = || {
            let all = service.operations.due_between(last_answer_s - service.longest_wait_s, next_answer_s);
            let own = all.iter().filter(|one| self.operation.is_none_or(|kind| kind == one.kind));
            own.filter(|one| service.end_of(one) >= last_answer_s.max(asked_s))
        };
        let answered =
            || in_gap().filter(|one| one.latency_ns().is_some() && service.end_of(one) >= next_answer_s);
        let lost = || in_gap().filter(|one| one.latency_ns().is_none());
        let Some(first) = answered().min_by(|a, b| service.end_of(a).total_cmp(&service.end_of(b))) else {
            return self;
        };

        let waited_s = if to_s < next_answer_s {
            to_s - from_s
        } else if next_answer_s - from_s >= usual_s(&first, 0.0) {
            next_answer_s - from_s - usual_s(&first, 0.5)
        } else {
            // The gap is too short for a whole request, so those in flight were held, as long as they are late.
            let late = answered().filter(|one| one.due_s() <= from_s);
            late.map(|one| latency_s(&one) - usual_s(&one, 0.5)).fold(0.0, f64::max).min(to_s - from_s)
        };
        let mut stretch = Stretch { to_s: from_s + waited_s.max(0.0), ..self.stretch };

        let failed = lost().map(|one| (service.end_of(&one).min(one.due_s().max(from_s)), one));
        let failed = failed.filter(|(_, one)| one.due_s() < first.due_s());
        let failed = failed.map(|(at_s, one)| (at_s, at_s, service.end_of(&one)));
        if let Some((began_s, until_s, ended_s)) =
            failed.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1), a.2.max(b.2)))
        {
            // Requests that were lost show an outage, however slow the service is.
            let began_s = began_s.max(last_answer_s);
            if until_s - began_s > waited_s {
                (stretch.from_s, stretch.to_s) = (began_s, until_s);
            }
            // So does one that came after all failures and took no longer than usual show the end.
            let gap_s = service.mean_gap_ms((before.from_s, before.to_s)).unwrap_or(0.0) / 1e3;
            if ended_s <= first.due_s() && (gap_s..=usual_s(&first, 1.0)).contains(&latency_s(&first)) {
                stretch.next_answer_s = first.due_s().max(stretch.to_s);
            }
        }
        let left_out_s = (to_s - from_s) - (stretch.to_s - stretch.from_s);
        let noise_s = self.noise.map_or(f64::INFINITY, |noise| noise.worst.at_least_ms() / 1e3);
        Self { stretch, usual_s: left_out_s.min(noise_s).max(0.0), ..self }
    }
}
