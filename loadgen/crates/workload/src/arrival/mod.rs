//! Computes when each operation is due. This depends only on the scenario and its seed, so nothing that happens during
//! a run can delay an operation. The times are drawn one by one when they are needed, so even the schedule of a whole
//! day takes no memory.

use loadgen_scenario::{Arrival, Load, Stage, random::exponential};
use rand::Rng;

/// Nanoseconds per second.
const SECOND: f64 = 1e9;

/// The due times of all operations of `load`: nanoseconds since the start of the first stage, ascending, all before the
/// end of the last stage. The same seed of `rng` gives the same times on every machine.
///
/// # How
///
/// Let r(t) be the rate at time t, and Λ(t) = ∫₀ᵗ r the average number of operations that are due by then.
///
/// - *Constant*: operation k = 0, 1, 2, … is due where Λ(t) = k. At a constant rate the gaps are
///   equal, and in a ramp they shrink or grow smoothly.
/// - *Poisson*: the points of a Poisson process of rate r, moved by Λ, are a Poisson process of
///   rate 1, whose gaps are exponential with mean 1. So the gaps E₁, E₂, … are drawn, and operation
///   k is due where Λ(t) = E₁ + … + Eₖ. This is exact for any rate that changes with time.
///
/// At the time t within a stage of length L, whose rate goes from a to b,
///
/// ```text
/// Λ(t) = a t + s t² / 2        with the slope s = (b - a) / L
/// ```
///
/// So the time at which Λ reaches m is the smaller root of a quadratic equation. In the form
///
/// ```text
/// t = 2 m / (a + √(a² + 2 s m))
/// ```
///
/// no nearly equal numbers are subtracted. It also holds for s = 0, where it is m / a. √(a² + 2 s m) is the rate at t.
/// The part of a gap that is left at the end of a stage is carried over into the next one.
///
/// Only additions, multiplications, divisions and roots are used. Their results are the same on all machines. The last
/// digit of a logarithm may differ, so `exponential` does not use one.
pub fn schedule<R: Rng>(load: &Load, mut rng: R) -> Schedule<R> {
    let first = match load.arrival {
        // A closed loop has no rate, so nothing is due by itself.
        Arrival::Constant | Arrival::Closed => 0.0,
        Arrival::Poisson => exponential(&mut rng),
    };
    Schedule {
        arrival: load.arrival,
        stages: load.stages.clone().into_iter(),
        stage: None,
        began: 0,
        first,
        point: first,
        passed: 0,
        rng,
    }
}

/// The due times of a load, see [`schedule`].
#[derive(Debug, Clone)]
pub struct Schedule<R> {
    arrival: Arrival,
    /// The stages that have not begun yet.
    stages: std::vec::IntoIter<Stage>,
    /// The current stage.
    stage: Option<Stage>,
    /// When the current stage began, ns since the first one.
    began: u64,
    /// Λ at the first operation of the current stage, counted from the beginning of the stage.
    first: f64,
    /// Λ at its next operation.
    point: f64,
    /// The number of operations of the current stage so far.
    passed: u64,
    rng: R,
}

impl<R: Rng> Schedule<R> {
    /// When the next operation of this stage is due, nanoseconds after it began; `None` if there are no more.
    fn next_of(&mut self, stage: &Stage) -> Option<u64> {
        let (length, mass) = (nanoseconds(stage), stage.operations());
        while self.point < mass {
            let into = time_of(stage, self.point).round() as u64;
            self.passed += 1;
            self.point = match self.arrival {
                Arrival::Constant | Arrival::Closed => self.first + self.passed as f64,
                Arrival::Poisson => self.point + exponential(&mut self.rng),
            };
            // An operation just before the end of the stage may be rounded to the end. It is then left out.
            if into < length {
                return Some(into);
            }
        }
        None
    }
}

impl<R: Rng> Iterator for Schedule<R> {
    type Item = u64;

    fn next(&mut self) -> Option<u64> {
        loop {
            let stage = match self.stage {
                Some(stage) => stage,
                None => *self.stage.insert(self.stages.next()?),
            };
            if let Some(into) = self.next_of(&stage) {
                return Some(self.began + into);
            }
            self.first = self.point - stage.operations();
            (self.point, self.passed, self.stage) = (self.first, 0, None);
            self.began += nanoseconds(&stage);
        }
    }
}

fn nanoseconds(stage: &Stage) -> u64 {
    u64::try_from(stage.length.as_nanos()).unwrap_or(u64::MAX)
}

/// When Λ has grown by `mass` since `stage` began, nanoseconds after that.
fn time_of(stage: &Stage, mass: f64) -> f64 {
    if mass <= 0.0 {
        return 0.0;
    }
    let slope = (stage.rate_to - stage.rate_from) / stage.length.as_secs_f64();
    // At the end of a ramp down to 0, rounding may make the sum negative.
    let rate = (stage.rate_from * stage.rate_from + 2.0 * slope * mass).max(0.0).sqrt();
    2.0 * mass / (stage.rate_from + rate) * SECOND
}

#[cfg(test)]
mod tests;
