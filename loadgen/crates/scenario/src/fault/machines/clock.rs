//! `clock`: the node's clocks are wrong, run too fast or too slowly, or stand still; healed by correcting them.

use std::time::Duration;

use loadgen_cluster::{ClockControl, Cluster, WrongClock};
use veil_types::NodeId;

use crate::{
    document::{Invalid, Item},
    fault::{
        Capability, Definition, Dice, Effect, FaultError, FaultFuture, FaultKey, Properties, Setting, Site,
    },
    keys::format::*,
};

/// Fifty years, which keeps the time of real nodes after 1970.
const MAX_REAL_OFFSET: Duration = Duration::from_secs(50 * 31_557_600);

/// How the clocks are wrong. The default has no effect, and is not allowed in scenarios.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Clock {
    /// How far the time of day is ahead.
    pub ahead: Duration,
    /// How far it is behind.
    pub behind: Duration,
    /// How fast time passes.
    pub speed: Speed,
    /// Whether the time of day stands still.
    pub stopped: bool,
}

impl Definition for Clock {
    fn properties(&self) -> Properties {
        let offset = self.ahead.abs_diff(self.behind);
        let is_out_of_range = offset > MAX_REAL_OFFSET || !offset.is_zero() && offset.as_millis() == 0;
        let no_speed = "only the clocks of simulated nodes have a speed; use ahead, behind or stopped";
        let is_right = self.ahead == self.behind && self.speed == Speed::default() && !self.stopped;
        Properties {
            name: "clock",
            about: "its clocks are wrong, too fast or too slow, or stand still",
            participle: "given wrong clocks",
            is_tolerable: true,
            capability: Capability::Clock,
            only_simulated: (self.speed != Speed::default())
                .then_some(no_speed)
                .or(is_out_of_range.then_some("the clocks of real nodes move by 1 ms to 50 years")),
            partly_only_simulated: Some(no_speed),
            contradiction: is_right.then_some((
                "does not change the clocks",
                "ahead, behind, stopped, or a speed that is not 1",
            )),
            ..Properties::DEFAULT
        }
    }

    fn effect(&self, site: &Site) -> Box<dyn Effect> {
        let off_ms = self.ahead.as_millis() as i64 - self.behind.as_millis() as i64;
        Box::new(ClockSkew {
            node: site.node,
            wrong: WrongClock { off_ms, rate: self.speed.0, stopped: self.stopped },
        })
    }

    fn keys(&mut self) -> Vec<FaultKey<'_>> {
        let Self { ahead, behind, speed, stopped } = self;
        vec![
            FaultKey::field("ahead", ahead, duration().or_omitted("0s"), "offset of the wall clock"),
            FaultKey::field("behind", behind, duration().or_omitted("0s"), "the same in the other direction"),
            FaultKey::new(
                "speed",
                speed,
                number().or(1),
                "how fast time passes, 0.1 to 10; simulated nodes only",
            ),
            FaultKey::field(
                "stopped",
                stopped,
                flag().or_omitted(false),
                "the wall clock is frozen; timers keep running",
            ),
        ]
    }

    fn draw(&mut self, dice: &mut Dice) {
        let offsets = if dice.has_real_nodes { [100, 1000, 10_000] } else { [0, 1000, 10_000] };
        let off = Duration::from_millis(dice.among(offsets));
        (self.ahead, self.behind) = dice.among([(off, Duration::ZERO), (Duration::ZERO, off)]);
        if !dice.has_real_nodes {
            // The clock always gets an error.
            self.speed =
                Speed(if off.is_zero() { dice.among([0.9, 1.1]) } else { dice.among([0.9, 1.0, 1.1]) });
        }
        self.stopped = dice.among([false, false, true]);
    }
}

/// How fast a clock runs, from 0.1 to 10; 1 is correct.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Speed(pub f64);

impl Default for Speed {
    fn default() -> Self {
        Self(1.0)
    }
}

impl Setting for Speed {
    fn read(&mut self, item: &Item) -> Result<(), Invalid> {
        const EXPECTED: &str = "how fast the clock runs, from 0.1 to 10";
        match item.share(EXPECTED)? {
            speed if (0.1..=10.0).contains(&speed) => *self = Self(speed),
            speed => return Err(item.invalid(format_args!("{speed} is not possible"), EXPECTED)),
        }
        Ok(())
    }

    fn write(&self) -> Option<String> {
        (*self != Self::default()).then(|| self.0.to_string())
    }
}

struct ClockSkew {
    node: NodeId,
    wrong: WrongClock,
}

impl ClockSkew {
    fn clocks<'a>(&self, cluster: &'a dyn Cluster) -> Result<&'a dyn ClockControl, FaultError> {
        cluster.clocks().ok_or(FaultError::NoClock { node: self.node })
    }
}

impl Effect for ClockSkew {
    fn inject<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move { Ok(self.clocks(cluster)?.set_clock(self.node, self.wrong).await?) })
    }

    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async move { Ok(self.clocks(cluster)?.set_clock(self.node, WrongClock::RIGHT).await?) })
    }
}

#[cfg(test)]
mod tests {
    use loadgen_cluster::Driver;
    use rand::SeedableRng as _;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn real_nodes_refuse_what_only_a_simulation_can_do() {
        for clock in [
            Clock { speed: Speed(2.0), ..Clock::default() },
            Clock { behind: 2 * MAX_REAL_OFFSET, ..Clock::default() },
            Clock { ahead: Duration::from_micros(10), ..Clock::default() },
        ] {
            assert!(clock.properties().unavailable(Driver::Process).is_some());
            assert_eq!(clock.properties().unavailable(Driver::Simulated), None);
        }
    }

    #[test]
    fn only_supported_settings_are_drawn_for_real_nodes() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut dice = Dice::new(&mut rng);
        dice.has_real_nodes = true;
        for _ in 0..50 {
            let mut clock = Clock::default();
            clock.draw(&mut dice);
            assert_eq!(
                (clock.properties().unavailable(Driver::Process), clock.properties().contradiction),
                (None, None)
            );
        }
    }
}
