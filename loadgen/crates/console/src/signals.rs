//! Signals that end a program, from a user or because a terminal or a session ends.

use std::{io, time::Duration};

use futures_util::future::select_all;
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::Instant,
};

/// A signal that is repeated this soon counts once: timeout(1) signals its child, and then its whole process group.
const DEBOUNCE: Duration = Duration::from_millis(100);

/// Listens for all of them. Once it exists, none of them ends the program directly.
#[derive(Debug)]
pub struct Stops {
    signals: Vec<Signal>,
    /// The index of the last signal that counted, and its time.
    last: Option<(usize, Instant)>,
}

impl Stops {
    /// Begins to listen, on a tokio runtime.
    ///
    /// # Errors
    /// When the system refuses.
    pub fn listen() -> io::Result<Self> {
        let mut kinds = vec![SignalKind::interrupt(), SignalKind::terminate(), SignalKind::quit()];
        // A program that was started with `nohup` continues after its terminal is closed.
        if !is_ignored(SignalKind::hangup()) {
            kinds.push(SignalKind::hangup());
        }
        Ok(Self { signals: kinds.into_iter().map(signal).collect::<io::Result<_>>()?, last: None })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        loop {
            let (_, index, _) =
                select_all(self.signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
            if self.last.is_none_or(|(last, at)| last != index || at.elapsed() >= DEBOUNCE) {
                self.last = Some((index, Instant::now()));
                return;
            }
        }
    }
}

/// Whether a signal has been ignored since the program was started, as with `nohup`. If the system does not tell, this
/// is false.
fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    kind.as_raw_value().checked_sub(1).is_some_and(|bit| mask >> bit & 1 == 1)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_signal_that_is_repeated_at_once_counts_once() {
        let mut stops = Stops::listen().unwrap();
        let mut counts = async |kind: SignalKind| {
            let mut delivered = signal(kind).unwrap();
            let kill = format!("kill -{} {}", kind.as_raw_value(), std::process::id());
            assert!(std::process::Command::new("sh").args(["-c", &kill]).status().unwrap().success());
            delivered.recv().await;
            stops.next().now_or_never().is_some()
        };
        assert!(counts(SignalKind::interrupt()).await);
        assert!(!counts(SignalKind::interrupt()).await);
        tokio::time::advance(DEBOUNCE).await;
        assert!(counts(SignalKind::interrupt()).await);
        assert!(counts(SignalKind::terminate()).await);
    }
}
