//! Delays changes while the space for remembered answers fills, so that users are slowed evenly and not stopped. Pure.

use std::time::Duration;

use veil_directory::Pace;
use veil_wire::client::ServiceError;

use super::rate::{Allowance, Counts};

/// A change that would wait longer is declined as busy, so that the queue stays short.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// The changes that were admitted, by share.
#[derive(Debug, Default)]
pub(crate) struct Pacing(Counts<Option<[u8; 8]>>);

impl Pacing {
    /// Admits a change, and returns how long it has to wait.
    pub(crate) fn admit(
        &mut self,
        paces: [Option<Pace>; 2],
        now: Duration,
    ) -> Result<Duration, ServiceError> {
        let allowance = |pace: &Pace| Allowance { at_once: 1, each: pace.interval };
        let mut longest = Duration::ZERO;
        let mut counted = paces;
        for pace in &mut counted {
            let Some(one) = *pace else { continue };
            match self.0.wait(&one.share, allowance(&one), now) {
                // Otherwise exempt users could build up a debt that stops the others for long.
                wait if one.is_exempt => *pace = pace.filter(|_| wait <= MAX_WAIT / 2),
                wait if wait > MAX_WAIT => {
                    return Err(ServiceError::busy("bytes in the deduplication cache", one.used, one.limit));
                }
                wait => longest = longest.max(wait),
            }
        }
        counted.iter().flatten().for_each(|pace| self.0.note(&pace.share, allowance(pace), now));
        Ok(longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(400);

    fn pace(share: Option<[u8; 8]>, is_exempt: bool) -> Option<Pace> {
        Some(Pace { share, interval: INTERVAL, is_exempt, used: 1, limit: 4 })
    }

    #[test]
    fn changes_queue_for_up_to_a_second_and_light_users_do_not_wait() {
        let mut pacing = Pacing::default();
        let mut admit = |paces, now| pacing.admit(paces, now).ok().map(|wait| wait.as_millis());
        let heavy = [pace(Some([1; 8]), false), pace(None, false)];
        let waits = [(); 5].map(|()| admit(heavy, Duration::ZERO));
        assert_eq!(waits, [Some(0), Some(400), Some(800), None, None]);
        for _ in 0..100 {
            assert_eq!(admit([None, pace(None, true)], Duration::ZERO), Some(0));
        }
        assert_eq!(admit(heavy, INTERVAL), Some(800));
    }
}
