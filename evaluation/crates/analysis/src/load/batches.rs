//! The throughput of a system that answers in batches. A period seldom holds a whole number of them, so one batch more would
//! look like a rate that the system cannot sustain. Pure.

/// A period is divided into this many bins.
const BINS: usize = 1000;
/// A pause between batches is at least this many times the mean gap between answers.
const PAUSE: f64 = 3.0;
/// Pauses take at least this share of the time. With random arrivals, they take a fifth.
const PAUSED: f64 = 0.75;
/// Pauses between batches differ by at most this factor.
const IRREGULAR: usize = 3;
/// A single pause lies between batches if it takes this share of the time. Otherwise it is an outage.
const ALONE: f64 = 0.98;

/// When the successes of a period arrived.
#[derive(Debug, Clone)]
pub(super) struct Arrivals([u32; BINS]);

impl Default for Arrivals {
    fn default() -> Self {
        Self([0; BINS])
    }
}

impl Arrivals {
    /// Adds a success that arrived after this share of the period.
    pub(super) fn add(&mut self, share: f64) {
        self.0[((share * BINS as f64) as usize).min(BINS - 1)] += 1;
    }

    /// The successes per period. If they came in batches, that is measured from the end of the first one to that of the last.
    pub(super) fn sustained(&self) -> f64 {
        let all: f64 = self.0.iter().copied().map(f64::from).sum();
        let pause = (PAUSE * BINS as f64 / all).max(PAUSE);
        let used = Vec::from_iter((0..BINS).filter(|bin| self.0[*bin] > 0));
        let pauses = Vec::from_iter(used.windows(2).filter(|pair| (pair[1] - pair[0]) as f64 >= pause));
        let lengths = || pauses.iter().map(|pair| pair[1] - pair[0]);
        let is_regular =
            pauses.len() > 1 && lengths().max() <= lengths().min().map(|least| IRREGULAR * least);
        let (paused, share) = (lengths().sum::<usize>(), if is_regular { PAUSED } else { ALONE });
        match (pauses.first(), used.first().zip(used.last())) {
            (Some(&&[end, _]), Some((first, last))) if paused as f64 >= share * (last - first) as f64 => {
                let later: f64 = self.0[end + 1..].iter().copied().map(f64::from).sum();
                // An outage at either end of the period is no pause between batches.
                all.min(later * BINS as f64 / (last - end) as f64)
            }
            _ => all,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sustained(shares: impl Iterator<Item = f64>) -> f64 {
        let mut arrivals = Arrivals::default();
        shares.for_each(|share| arrivals.add(share));
        arrivals.sustained().round()
    }

    #[test]
    fn a_further_batch_is_no_higher_rate() {
        let batches = [0.05, 0.35, 0.65, 0.95].into_iter().flat_map(|share| [share; 30]);
        assert_eq!(sustained(batches), 100.0);
        assert_eq!(sustained((0..120).map(|place| f64::from(place) / 120.0)), 120.0);
        let stalled =
            (0..120).map(|place| f64::from(if (30..60).contains(&place) { 60 } else { place }) / 120.0);
        assert_eq!(sustained(stalled), 120.0);
        let refused = (0..150).chain(950..1000).map(|place| f64::from(place) / 1000.0);
        assert_eq!(sustained(refused), 200.0);
    }
}
