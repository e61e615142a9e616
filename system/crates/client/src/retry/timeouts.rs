//! Decides how long an attempt waits for its answer.
//!
//! A node that is silent must be given up soon. But a request that waits in the queue of a busy node must not: the node
//! would do the work all the same, and then once more for the next attempt. It would get ever busier, and finish nothing
//! that anybody still waits for. Nor must a request whose data is still on a slow link.

use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout_at};
use veil_election::balance::HealthSample;
use veil_types::codec;
use veil_wire::{
    client::{Answer, Asked, Reply, Request},
    connection::Connection,
};

/// The timeout of an attempt, after which the request is repeated. The time for transferring the data is added.
pub(super) const ATTEMPT: Duration = Duration::from_millis(1_000);
/// How many round trips are added, too: to the node, and, if the nodes are as far apart, to the leader and to a majority.
const ROUND_TRIPS: u32 = 3;
/// The speed at which a request is expected to leave the buffers on its way and to be processed, in bytes per second. After
/// each attempt that timed out, a quarter of it is expected, down to the second figure.
const FIRST_SPEED: f64 = 1e6;
const SLOWEST: f64 = 4e3;
/// How long before the end of an attempt the node is asked whether it is at work.
const PROBE: Duration = Duration::from_millis(500);

/// Completes when an attempt that begins now is to be given up, after `timeouts` earlier ones were. It lasts while a transfer
/// on the connection makes progress. A request that needs a sealing thread gets another [`ATTEMPT`] whenever
/// the node shows on the same connection that these threads make progress.
pub(super) async fn runs_out(connection: &Connection<Asked, Answer>, request: &Asked, timeouts: u32) {
    let limit = ATTEMPT + ROUND_TRIPS * connection.round_trip();
    let held_back = Duration::from_millis(request.request.timeout_ms());
    let mut end = Instant::now() + limit + transfer_time(request, timeouts) + held_back;
    let takes_thread = request.request.takes_thread();
    let mut progress = Progress::default();
    loop {
        if takes_thread {
            sleep_until(end - PROBE).await;
            // Boxed, because it is rarely needed and would make the future of every request larger.
            let load = Box::pin(ask_load(connection, end)).await;
            if load.is_some_and(|load| progress.goes_on(&load, Instant::now())) {
                end += ATTEMPT;
                continue;
            }
        }
        sleep_until(end).await;
        match connection.transfers_until().map(|at| at + limit) {
            Some(later) if later > end => end = later,
            _ => return,
        }
    }
}

/// The time that the size of a request adds to an attempt.
fn transfer_time(request: &Asked, timeouts: u32) -> Duration {
    let bytes = match request.request.payload() {
        // Encoding it again is only worth it now.
        0 if timeouts > 0 => codec::encode(request).map_or(0, |encoded| encoded.len()),
        payload => payload,
    };
    let speed = (FIRST_SPEED / 4_f64.powf(timeouts.into())).max(SLOWEST);
    Duration::from_secs_f64(bytes as f64 / speed)
}

/// The load of the node, if it tells before `end`.
async fn ask_load(connection: &Connection<Asked, Answer>, end: Instant) -> Option<HealthSample> {
    match timeout_at(end, connection.call(&Asked::unauthenticated(Request::Status))).await {
        Ok(Ok(Ok(Reply::Status(status)))) => Some(status.health),
        _ => None,
    }
}

/// The average latency that a node has reported last, and since when. It changes whenever a task ends.
#[derive(Default)]
struct Progress(Option<(f32, Instant)>);

impl Progress {
    /// Whether the node's threads have tasks and are not stuck: one has ended within twice the usual latency.
    fn goes_on(&mut self, load: &HealthSample, now: Instant) -> bool {
        let unchanged = self.0.filter(|(latency_ms, _)| *latency_ms == load.latency_ms);
        let (latency_ms, since) = *self.0.insert(unchanged.unwrap_or((load.latency_ms, now)));
        let has_tasks = load.active > 0 || load.queued > 0;
        has_tasks && (now - since).as_secs_f32() * 1_000.0 <= 2.0 * latency_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a node is waited for, if it reports these active tasks and latencies, one each second.
    fn waited_for<const N: usize>(reports: [(u32, f32); N]) -> [bool; N] {
        let (mut progress, mut now) = (Progress::default(), Instant::now());
        reports.map(|(active, latency_ms)| {
            now += ATTEMPT;
            progress.goes_on(&HealthSample { active, latency_ms, ..HealthSample::default() }, now)
        })
    }

    #[test]
    fn a_node_is_waited_for_while_its_tasks_end() {
        assert_eq!(waited_for([(1, 0.0), (1, 60.0), (1, 70.0), (0, 80.0)]), [true, true, true, false]);
    }

    #[test]
    fn a_node_whose_threads_are_stuck_is_given_up_and_one_that_is_always_slow_is_not() {
        assert_eq!(waited_for([(1, 5.0); 2]), [true, false]);
        assert_eq!(waited_for([(1, 1_200.0); 4]), [true, true, true, false]);
    }
}
