//! Decides when to tell the user how much of an image has arrived.

use std::time::Duration;

use tokio::time::Instant;

use crate::transfer::FetchProgress;

/// The shortest time between two events about one image.
const PAUSE: Duration = Duration::from_secs(1);

/// What was last reported to the user about one transfer.
#[derive(Default)]
pub struct LastProgress {
    /// When that was, or when the transfer began.
    at: Option<Instant>,
    percent: u64,
}

impl LastProgress {
    /// Whether to report this progress now. A complete file is reported separately, when it has its final name.
    pub fn is_outdated_by(&mut self, FetchProgress { verified, total }: FetchProgress) -> bool {
        let percent = 100 * verified / total.max(1);
        let at = self.at.get_or_insert_with(Instant::now);
        let is_outdated = verified < total && percent > self.percent && at.elapsed() >= PAUSE;
        if is_outdated {
            *self = Self { at: Some(Instant::now()), percent };
        }
        is_outdated
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn progress_is_told_once_a_second_and_never_as_complete() {
        let (mut told, total) = (LastProgress::default(), 10_000);
        let mut after = Vec::new();
        for tenth in 0..=30 {
            let verified = (400 * tenth).min(total);
            if told.is_outdated_by(FetchProgress { verified, total }) {
                after.push(tenth);
            }
            advance(PAUSE / 10).await;
        }
        assert_eq!(after, [10, 20]);
    }
}
