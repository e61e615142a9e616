//! Periods without a fault, in which noise is measured. Pure.

use loadgen_record::read::Phases;

use super::disturbance::Disturbances;

/// How far to look back, s. The load may have been different before that.
pub(super) const BACK_S: f64 = 60.0;
/// If less time than this is left without warm-ups, they are included, s.
const LITTLE_S: f64 = 1.0;

/// The quiet periods before `asked_s`, in order: those with the same rate of requests as then, without warm-ups, and
/// without the
/// times that an earlier fault may have disturbed. Each rate counts from `lead_s` after it begins.
pub(super) fn before(
    asked_s: f64,
    (phases, lead_s): (&Phases, f64),
    earlier: &Disturbances,
) -> Vec<(f64, f64)> {
    let from_s = (asked_s - BACK_S).max(0.0);
    let (faults, warmups) = (earlier.between(from_s, asked_s), phases.warmups());
    let alike = phases.alike(asked_s).into_iter().filter_map(|(from, to)| {
        let (from, to) = ((from + lead_s).max(from_s), to.min(asked_s));
        (from < to).then_some((from, to))
    });
    let alike: Vec<(f64, f64)> = alike.collect();
    let quiet = |others: Vec<(f64, f64)>| -> Vec<(f64, f64)> {
        let others = joined(others);
        alike.iter().flat_map(|&whole| without(whole, &others)).collect()
    };
    let cold = quiet([&faults[..], &warmups[..]].concat());
    if cold.iter().map(|(from, to)| to - from).sum::<f64>() >= LITTLE_S {
        return cold;
    }
    quiet(faults)
}

/// Sorts periods, and merges those that touch.
fn joined(mut times: Vec<(f64, f64)>) -> Vec<(f64, f64)> {
    times.sort_by(|a, b| a.0.total_cmp(&b.0));
    times.dedup_by(|next, before| {
        let touches = next.0 <= before.1;
        before.1 = if touches { before.1.max(next.1) } else { before.1 };
        touches
    });
    times
}

/// The parts of a period that are not covered by others, which are [`joined`].
fn without(whole: (f64, f64), others: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let first = others.partition_point(|other| other.1 <= whole.0);
    let (mut from_s, mut left) = (whole.0, Vec::new());
    for &(other_from, other_to) in others[first..].iter().take_while(|other| other.0 < whole.1) {
        if other_from > from_s {
            left.push((from_s, other_from));
        }
        from_s = from_s.max(other_to);
    }
    if whole.1 > from_s {
        left.push((from_s, whole.1));
    }
    left
}

#[cfg(test)]
mod tests {
    use evaluation_synthetic::stage;

    use super::*;

    #[test]
    fn what_is_left_between_disturbances_is_quiet() {
        let left = |others: &[(f64, f64)]| without((0.0, 10.0), &joined(others.to_vec()));
        assert_eq!(left(&[]), [(0.0, 10.0)]);
        assert_eq!(left(&[(5.0, 6.0), (0.0, 2.0)]), [(2.0, 5.0), (6.0, 10.0)]);
        assert_eq!(left(&[(1.0, 8.0), (2.0, 3.0)]), [(0.0, 1.0), (8.0, 10.0)]);
        assert_eq!(left(&[(4.0, f64::INFINITY)]), [(0.0, 4.0)]);
        assert_eq!(left(&[(-5.0, 0.0), (10.0, 12.0), (15.0, 20.0)]), [(0.0, 10.0)]);
        assert_eq!(left(&[(-5.0, 30.0)]), []);
    }

    fn load(stages: &[(u64, f64, bool)]) -> Phases {
        let stages: Vec<_> =
            stages.iter().map(|&(length, rate, warmup)| stage(length, rate, warmup)).collect();
        Phases::of(&stages)
    }

    #[test]
    fn a_warm_up_is_quiet_only_where_there_is_nothing_else() {
        let phases = load(&[(5, 100.0, true), (200, 100.0, false)]);
        assert_eq!(before(15.0, (&phases, 0.0), &Disturbances::default()), [(5.0, 15.0)]);
        assert_eq!(before(5.5, (&phases, 0.0), &Disturbances::default()), [(0.0, 5.0), (5.0, 5.5)]);
        assert_eq!(before(100.0, (&phases, 0.0), &Disturbances::default()), [(40.0, 100.0)]);
    }

    #[test]
    fn a_stage_of_another_rate_says_nothing_of_noise() {
        let phases = load(&[(10, 100.0, false), (10, 400.0, false), (10, 0.0, false), (10, 105.0, false)]);
        assert_eq!(before(15.0, (&phases, 0.0), &Disturbances::default()), [(10.0, 15.0)]);
        assert_eq!(before(35.0, (&phases, 0.0), &Disturbances::default()), [(0.0, 10.0), (30.0, 35.0)]);
        assert_eq!(
            before(10.0, (&phases, 0.0), &Disturbances::default()),
            [],
            "nothing is known of this rate"
        );
    }
}
