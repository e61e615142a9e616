//! Members that earlier releases had. The facade has the other released names.

use crate::failover::Unavailable;

#[doc(hidden)]
impl Unavailable {
    /// From the last answer to the next one, or to the end of the load.
    #[deprecated = "use `at_least_ms` and `at_most_ms`"]
    pub fn ms(&self) -> f64 {
        (self.stretch.next_answer_s - self.stretch.last_answer_s) * 1e3
    }
}
