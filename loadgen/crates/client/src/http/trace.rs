//! What happens to a request on its way, over all its redirects.

use std::time::Duration;

use loadgen_cluster::requests::Timing;
use tokio::time::Instant;

pub(super) struct Trace {
    /// The number of its user.
    pub(super) client: u32,
    /// Whether it may be sent again, if its method is idempotent.
    pub(super) may_repeat: bool,
    /// Whether a server may have processed it.
    pub(super) is_sent: bool,
    /// Whether it was sent with cookies from its user's jar.
    pub(super) has_cookies: bool,
    /// When its latest phase ended.
    pub(super) at: Instant,
    /// How long its response has waited for memory, and whether it had to.
    pub(super) held: Duration,
    pub(super) was_held: bool,
    pub(super) timing: Timing,
    /// The lines of its redirects, if a transcript is kept.
    pub(super) transcript: Option<Vec<String>>,
}

impl Trace {
    /// Ends the first phase, which began when the request was `due`.
    pub(super) fn new(client: u32, due: Option<Instant>) -> Self {
        let at = Instant::now();
        let timing = Timing { queued_ms: (at - due.unwrap_or(at)).as_secs_f64() * 1e3, ..Timing::default() };
        Self {
            client,
            may_repeat: false,
            is_sent: false,
            has_cookies: false,
            at,
            held: Duration::ZERO,
            was_held: false,
            timing,
            transcript: None,
        }
    }

    /// Ends a phase, adds its length to a figure, and returns it.
    pub(super) fn end(&mut self, phase: fn(&mut Timing) -> &mut f64) -> Duration {
        let began = std::mem::replace(&mut self.at, Instant::now());
        let length = self.at - began;
        *phase(&mut self.timing) += length.as_secs_f64() * 1e3;
        length
    }
}
