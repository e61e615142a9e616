//! `cluster.distance`: the round trips between nodes, and to the clients.

use std::{collections::BTreeMap, time::Duration};

use loadgen_cluster::link::{DirectedLink, OUTSIDE};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use veil_types::NodeId;

use crate::document::{Invalid, Item, quoted, time};

/// The longest round trip.
const LONGEST: Duration = Duration::from_secs(2);
/// The longest one that is drawn, in milliseconds.
const LONGEST_DRAWN: u64 = 400;
/// A separate stream of random numbers, so that distances change nothing else that the seed decides.
const STREAM: u64 = 3;

/// Round trips in microseconds: within a site, and from the first site to the second, from the first to the third, and from
/// the second to the third. The clients are at the first, and the nodes take the sites in turn.
type Sites = [u64; 4];

/// `None` is drawn from the seed.
const PRESETS: [(&str, Option<Sites>); 4] = [
    ("one-rack", Some([200; 4])),
    ("three-zones", Some([200, 2_000, 2_000, 2_000])),
    ("three-continents", Some([2_000, 80_000, 150_000, 200_000])),
    ("random", None),
];

/// How far apart nodes and clients are during the whole run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Distance {
    /// The round trips of pairs, with the lower number first. The clients are [`OUTSIDE`]. Other pairs have none.
    Fixed(BTreeMap<DirectedLink, Duration>),
    /// Drawn when the scenario is [settled](crate::Scenario::settle).
    Random,
}

impl Default for Distance {
    fn default() -> Self {
        Self::Fixed(BTreeMap::new())
    }
}

impl Distance {
    /// The round trips that are known and not zero.
    pub fn round_trips(&self) -> impl Iterator<Item = (DirectedLink, Duration)> {
        let fixed = if let Self::Fixed(fixed) = self { Some(fixed) } else { None };
        fixed.into_iter().flatten().map(|(pair, round_trip)| (*pair, *round_trip))
    }

    fn of(nodes: u32, round_trip: impl FnMut(DirectedLink) -> Duration) -> Self {
        let all = pairs(nodes).zip(pairs(nodes).map(round_trip));
        Self::Fixed(all.filter(|(_, round_trip)| !round_trip.is_zero()).collect())
    }

    /// Draws what is random. A limit for all pairs is drawn first, so that some clusters are near as a whole.
    pub(crate) fn settle(&mut self, nodes: u32, seed: u64) {
        if *self == Self::Random {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            rng.set_stream(STREAM);
            let longest = rng.random_range(0..=LONGEST_DRAWN);
            *self = Self::of(nodes, |_| Duration::from_millis(rng.random_range(0..=longest)));
        }
    }

    /// Reads the round trip between all nodes, the name of a preset, or a table of round trips.
    pub(crate) fn read(item: &Item, nodes: u32) -> Result<Self, Invalid> {
        if item.string("").is_ok_and(|text| text.starts_with(|first: char| first.is_ascii_digit())) {
            let between = round_trip(item)?;
            return Ok(Self::of(nodes, |(from, _)| if from == OUTSIDE { Duration::ZERO } else { between }));
        }
        if item.is_string() {
            let Some(sites) = item.choice(&PRESETS)? else { return Ok(Self::Random) };
            return Ok(Self::of(nodes, |(from, to)| {
                let [from, to] = [from, to].map(|id| id.saturating_sub(1) as usize % 3);
                Duration::from_micros(sites[if from == to { 0 } else { from + to }])
            }));
        }
        let keys: Vec<String> = pairs(nodes).map(key).collect();
        let known: Vec<&str> =
            ["nodes", "clients"].into_iter().chain(keys.iter().map(String::as_str)).collect();
        let section = item.section(&known)?;
        let mut given = BTreeMap::new();
        for (key, item) in known.iter().filter_map(|key| Some((*key, section.get(key)?))) {
            given.insert(key, round_trip(&item)?);
        }
        Ok(Self::of(nodes, |pair| {
            let all = if pair.0 == OUTSIDE { "clients" } else { "nodes" };
            given.get(key(pair).as_str()).or(given.get(all)).copied().unwrap_or_default()
        }))
    }

    /// The value in the syntax of scenarios; `None` if there is no distance.
    pub(crate) fn write(&self) -> Option<String> {
        let pairs =
            self.round_trips().map(|(pair, round_trip)| format!("{} = {}", key(pair), time(round_trip)));
        match (self, pairs.collect::<Vec<_>>()) {
            (Self::Random, _) => Some(quoted("random")),
            (Self::Fixed(_), pairs) => (!pairs.is_empty()).then(|| format!("{{ {} }}", pairs.join(", "))),
        }
    }
}

fn round_trip(item: &Item) -> Result<Duration, Invalid> {
    match item.duration()? {
        round_trip if round_trip <= LONGEST => Ok(round_trip),
        _ => Err(item.invalid("is too long", format_args!("a round trip of at most {}", time(LONGEST)))),
    }
}

fn pairs(nodes: u32) -> impl Iterator<Item = DirectedLink> {
    let last = NodeId::from(nodes);
    (OUTSIDE..last).flat_map(move |from| (from + 1..=last).map(move |to| (from, to)))
}

fn key((from, to): DirectedLink) -> String {
    if from == OUTSIDE { format!("clients-n{to}") } else { format!("n{from}-n{to}") }
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    /// The distance of three nodes as a settled scenario writes it.
    fn settled(distance: &str) -> Result<String, String> {
        let text = format!(
            "version = 1\n[cluster]\ndistance = {distance}\n[load]\nstages = [{{ for = '1s', rate = 1 }}]"
        );
        let scenario =
            Scenario::parse(&text, "a.toml").and_then(Scenario::settle).map_err(|e| e.to_string())?;
        assert_eq!(Scenario::parse(&scenario.to_toml(), "b.toml").unwrap(), scenario);
        Ok(scenario.cluster.distance.write().unwrap_or_default())
    }

    #[test]
    fn presets_and_tables_give_each_pair_its_round_trip() {
        assert_eq!(
            settled("'three-continents'").unwrap(),
            r#"{ clients-n1 = "2ms", clients-n2 = "80ms", clients-n3 = "150ms", n1-n2 = "80ms", n1-n3 = "150ms", n2-n3 = "200ms" }"#
        );
        assert_eq!(
            settled("{ nodes = '20ms', n1-n3 = '0ms', clients-n2 = '5ms' }").unwrap(),
            r#"{ clients-n2 = "5ms", n1-n2 = "20ms", n2-n3 = "20ms" }"#
        );
        assert_eq!(settled("'80ms'").unwrap(), r#"{ n1-n2 = "80ms", n1-n3 = "80ms", n2-n3 = "80ms" }"#);
        assert!(settled("'random'").unwrap().contains("n1-n2"));
    }

    #[test]
    fn an_unknown_node_and_a_round_trip_of_minutes_are_refused() {
        assert!(settled("{ n1-n4 = '5ms' }").unwrap_err().contains("cluster.distance.n1-n4: unknown key"));
        assert!(settled("{ nodes = '80m' }").unwrap_err().contains("cluster.distance.nodes: is too long"));
    }
}
