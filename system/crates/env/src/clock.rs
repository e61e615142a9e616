//! The time of day.

use std::{
    cell::RefCell,
    fmt,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// A function that returns the time in milliseconds since the Unix epoch.
pub type UnixClock = Arc<dyn Fn() -> u64 + Send + Sync>;

thread_local! {
    /// In a simulation, the clock of its system.
    static SIMULATED: RefCell<Option<UnixClock>> = const { RefCell::new(None) };
}

/// Makes this the clock of the system, as this thread sees it. A simulation does this.
pub fn replace_system_clock(clock: UnixClock) {
    SIMULATED.set(Some(clock));
}

/// The system's clock.
#[expect(clippy::disallowed_methods, reason = "everything else gets the time from here")]
pub fn system_clock() -> UnixClock {
    if let Some(clock) = SIMULATED.with_borrow(Clone::clone) {
        return clock;
    }
    Arc::new(|| {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        // A clock before 1970 counts as 1970.
        since.map_or(0, |duration| duration.as_millis() as u64)
    })
}

/// Formats a time, given in milliseconds since the Unix epoch.
pub fn moment(unix_ms: u64) -> String {
    let at = UNIX_EPOCH.checked_add(Duration::from_millis(unix_ms));
    // humantime supports times up to the year 9999.
    let at = at.filter(|_| unix_ms < 253_402_300_800_000);
    at.map_or("after the year 9999".to_owned(), |at| humantime::format_rfc3339_seconds(at).to_string())
}

/// The difference between two clocks in milliseconds. It is displayed as `365 days ahead of` or `310 s
/// behind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Off(pub i64);

impl fmt::Display for Off {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.unsigned_abs() / 1_000;
        match seconds {
            0..7_200 => write!(f, "{seconds} s")?,
            7_200..172_800 => write!(f, "{} hours", seconds / 3_600)?,
            _ => write!(f, "{} days", seconds / 86_400)?,
        }
        f.write_str(if self.0 < 0 { " behind" } else { " ahead of" })
    }
}

#[cfg(test)]
mod tests {
    use super::Off;

    #[test]
    fn how_far_a_clock_is_off_is_told_in_words() {
        for (ms, words) in [
            (310_500, "310 s ahead of"),
            (-310_500, "310 s behind"),
            (-7_200_000, "2 hours behind"),
            (365 * 86_400_000, "365 days ahead of"),
        ] {
            assert_eq!(Off(ms).to_string(), words);
        }
    }
}
