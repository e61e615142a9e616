//! Decides how long a probed leader may take to answer, by how long nodes have lately been kept from running. Pure.
//!
//! A leader that waits for a processor looks like one that has stopped. So the timeout is a multiple of the longest recent
//! stall of any node. On a busy machine, that is the whole lease.

use std::time::Duration;

use tokio::time::Instant;

/// The timeout is at least this, and at most [`MAX_SAVING`] shorter than the lease, so that a long lease stays long.
const MIN_TIMEOUT: Duration = Duration::from_millis(25);
const MAX_SAVING: Duration = Duration::from_millis(125);
/// The timeout as a multiple of the longest stall.
const MARGIN: u32 = 4;
/// After this time, a stall counts half.
const HALF_LIFE: Duration = Duration::from_secs(20);
/// What is assumed before anything was measured.
const AT_FIRST: Duration = Duration::from_millis(40);
/// A longer stall counts as this, so that it is forgotten within two minutes.
const MAX_STALL: Duration = Duration::from_millis(150);
/// A stall of this length is a fault, and says nothing about the load of the machine.
pub(crate) const FAULT: Duration = Duration::from_millis(500);
/// How long the leader may need to apply a byte of log entries. It answers nothing meanwhile.
const APPLY_A_BYTE: Duration = Duration::from_nanos(30);

/// The longest recent stall.
#[derive(Debug, Default)]
pub(crate) struct Stalls(Option<(Duration, Instant)>);

impl Stalls {
    /// A timer or an answer has come this much too late.
    pub(crate) fn note(&mut self, late: Duration, now: Instant) {
        let counted = if late < FAULT { late.min(MAX_STALL) } else { Duration::ZERO };
        self.0 = Some((counted.max(self.longest(now)), now));
    }

    /// The leader has sent entries of this size, and will stall while it applies them.
    pub(crate) fn expect(&mut self, bytes: usize, now: Instant) {
        let applying = APPLY_A_BYTE.saturating_mul(u32::try_from(bytes).unwrap_or(u32::MAX));
        self.note(applying.min(MAX_STALL), now);
    }

    fn longest(&self, now: Instant) -> Duration {
        self.0.map_or(AT_FIRST, |(longest, at)| {
            longest.mul_f64(0.5_f64.powf(now.saturating_duration_since(at).div_duration_f64(HALF_LIFE)))
        })
    }

    /// How much longer than a round trip the leader may take to answer a ping.
    pub(crate) fn timeout(&self, lease: Duration, now: Instant) -> Duration {
        (MARGIN * self.longest(now)).max(MIN_TIMEOUT).max(lease.saturating_sub(MAX_SAVING)).min(lease)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn the_timeout_is_the_lease_until_the_nodes_have_been_prompt_for_a_while() {
        let (mut stalls, mut now) = (Stalls::default(), Instant::now());
        stalls.note(ms(1), now);
        assert_eq!(stalls.timeout(ms(150), now), ms(150));
        now += 3 * HALF_LIFE;
        assert_eq!([20, 150, 5_000].map(|lease| stalls.timeout(ms(lease), now)), [20, 25, 4_875].map(ms));
        stalls.note(ms(1_000), now);
        assert_eq!(stalls.timeout(ms(150), now), ms(25), "a fault is no load");
        stalls.note(ms(20), now);
        stalls.note(ms(1), now);
        assert_eq!([now, now + HALF_LIFE].map(|at| stalls.timeout(ms(150), at)), [ms(80), ms(40)]);
        stalls.expect(8 << 20, now);
        assert_eq!(stalls.timeout(ms(150), now), ms(150));
    }
}
