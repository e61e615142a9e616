//! Docker's restart policies, which the run applies in place of the engine.

use std::time::Duration;

use bollard::models::{RestartPolicy, RestartPolicyNameEnum as Name};
use loadgen_cluster::supervision::{Restart, SUCCESSFUL_START};

const FIRST_DELAY: Duration = Duration::from_millis(100);
/// Docker's longest delay. It applies if retries are limited, so that they last as long as with Docker.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// The longest delay otherwise. With Docker's, a short run would end before the service is back.
const SHORT_DELAY: Duration = Duration::from_secs(1);

/// The policy of a container, and its back-off.
#[derive(Debug)]
pub(crate) struct Policy {
    rule: RestartPolicy,
    restarts: i64,
    delay: Duration,
}

impl Policy {
    pub(crate) fn new(rule: RestartPolicy) -> Self {
        Self { rule, restarts: 0, delay: Duration::ZERO }
    }

    /// Forgets earlier exits, as `docker start` does.
    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.rule.clone());
    }

    /// Whether it also restarts a container that has exited with 0.
    pub(crate) fn repeats(&self) -> bool {
        matches!(self.rule.name, Some(Name::ALWAYS | Name::UNLESS_STOPPED))
    }

    /// Counts the exit of a container that has run for this long.
    pub(crate) fn on_exit(&mut self, is_success: bool, age: Duration) -> Restart {
        let limit = self.rule.maximum_retry_count.filter(|limit| *limit > 0);
        let longest = match (self.rule.name, limit) {
            (None | Some(Name::EMPTY | Name::NO), _) => return Restart::NoPolicy,
            (Some(Name::ON_FAILURE), _) if is_success => return Restart::Refused,
            (Some(Name::ON_FAILURE), Some(limit)) if self.restarts >= limit => return Restart::Refused,
            (Some(Name::ON_FAILURE), Some(_)) => MAX_DELAY,
            _ => SHORT_DELAY,
        };
        self.restarts += 1;
        self.delay =
            if age < SUCCESSFUL_START { (2 * self.delay).clamp(FIRST_DELAY, longest) } else { FIRST_DELAY };
        Restart::After(self.delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_until_the_retries_are_used_up() {
        for (name, limit, is_success, expected) in [
            (Name::NO, 0, false, &[][..]),
            (Name::ON_FAILURE, 0, true, &[]),
            (Name::ON_FAILURE, 5, false, &[100, 200, 400, 800, 1600]),
            (Name::ALWAYS, 0, false, &[100, 200, 400, 800, 1000, 1000]),
        ] {
            let mut policy =
                Policy::new(RestartPolicy { name: Some(name), maximum_retry_count: Some(limit) });
            let delays = (0..6).filter_map(|_| match policy.on_exit(is_success, Duration::ZERO) {
                Restart::After(delay) => Some(delay.as_millis()),
                _ => None,
            });
            assert_eq!(Vec::from_iter(delays), expected, "{name}");
        }
    }
}
