//! Describes the run in lines, for use without a terminal.

use loadgen_scenario::OutcomeKind;

use super::model::Model;

impl Model {
    /// The state of the run, in one line.
    pub(super) fn line(&self) -> String {
        let (answered, [p50, p99]) = (self.second().answered, self.second().latencies());
        let counts = &self.now.counts;
        let lost: u64 = OutcomeKind::ALL.into_iter().skip(1).map(|outcome| counts.ended(outcome)).sum();
        let leader = match &self.now.leadership.leader {
            Some(leader) => format!("n{} leads term {}", leader.id, self.now.leadership.term),
            None => "nobody leads".to_owned(),
        };
        format!(
            "{}: {answered}/s answered, p50 {p50}, p99 {p99}; {} in flight, {lost} not answered so far; {leader}",
            self.phase(),
            counts.in_flight,
        )
    }
}
