//! How suitable a node is as the coordinator.

/// From this number of images on, a node counts as fully busy.
const BUSY: f32 = 10.0;

/// The load of a node, from 0 to 10,000; the least loaded node should coordinate.
///
/// Processor time counts for a half, the number of images being sealed for 30 % and memory for 20 %. Processor time and
/// memory are percentages; more than 100 counts as 100.
pub fn load_score(cpu_percent: f32, active: u32, memory_percent: f32) -> u32 {
    let percent = |value: f32| value.clamp(0.0, 100.0);
    let busy = (active as f32 / BUSY).min(1.0) * 100.0;
    let score = 0.5 * percent(cpu_percent) + 0.3 * busy + 0.2 * percent(memory_percent);
    (score * 100.0).round() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_of_the_load_has_its_weight_and_its_limit() {
        assert_eq!(load_score(0.0, 0, 0.0), 0);
        assert_eq!(load_score(50.0, 0, 0.0), 2_500);
        assert_eq!(load_score(0.0, 5, 0.0), 1_500);
        assert_eq!(load_score(0.0, 0, 50.0), 1_000);
        assert_eq!(load_score(800.0, 1_000, 200.0), 10_000);
        assert_eq!(load_score(f32::NAN, 0, -1.0), 0);
    }
}
