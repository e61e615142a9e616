//! The one measure of an overloaded machine: the share of the time in which some task has waited for a CPU.

use std::ops::Range;

use crate::{MachineMetric, MachineSample};

/// From this pressure on, programs compete for the processors, percent.
pub const CONTENDED_PERCENT: f64 = 75.0;

/// Whether a machine under this CPU pressure is overloaded.
pub fn is_overloaded(pressure_percent: f64) -> bool {
    pressure_percent >= CONTENDED_PERCENT
}

/// Whether it was so on average in some time.
pub fn was_overloaded(machine: &[MachineSample], span_s: &Range<f64>) -> bool {
    let samples = machine.iter().filter(|one| one.metric == MachineMetric::CpuPressurePercent);
    mean(samples.filter(|one| span_s.contains(&one.from_s)).map(|one| one.value)).is_some_and(is_overloaded)
}

/// The mean of some samples; `None` without any.
pub fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
    (count > 0.0).then(|| sum / count)
}
