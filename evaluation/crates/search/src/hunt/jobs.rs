//! How many runs are made at once.

use std::{
    fs,
    time::{Duration, Instant},
};

use loadgen_scenario::{Driver, Scenario, node::Source};

use crate::batch::cpus;

/// How long the use of the CPUs is measured before the number changes.
const PERIOD: Duration = Duration::from_secs(1);
/// No run is added with less free memory than this.
const RESERVE_KIB: u64 = 1 << 20;

/// The number of runs at once. Runs mostly wait, so it grows while the CPUs have time.
pub(crate) struct Jobs {
    limit: usize,
    /// When the CPU time was last read, with the idle and all ticks; `None` if the number is fixed.
    sample: Option<(Instant, [u64; 2])>,
}

impl Jobs {
    pub(crate) fn new(asked: Option<u16>, scenario: &Scenario) -> Self {
        match asked {
            Some(limit) => Self { limit: limit.into(), sample: None },
            None if may_share_state(scenario) => Self { limit: 1, sample: None },
            None => Self { limit: 2, sample: cpu_ticks().map(|ticks| (Instant::now(), ticks)) },
        }
    }

    /// Whether runs never overlap.
    pub(crate) fn is_serial(&self) -> bool {
        self.limit == 1
    }

    /// Keeps runs from overlapping, unless the user has asked for that.
    pub(crate) fn make_serial(&mut self) {
        if self.sample.take().is_some() {
            self.limit = 1;
        }
    }

    /// Whether another run may begin beside those that are `running`.
    pub(crate) fn has_room(&mut self, running: usize) -> bool {
        if let Some((_, before)) = self.sample.filter(|(at, _)| at.elapsed() >= PERIOD)
            && let Some(now) = cpu_ticks()
        {
            let [idle, all] = [0, 1].map(|index| now[index].saturating_sub(before[index]));
            if idle * 4 > all && running >= self.limit && free_kib().is_some_and(|free| free > RESERVE_KIB) {
                self.limit = (self.limit + 1).min(3 * cpus()).min(16);
            } else if idle * 20 < all && running <= self.limit {
                self.limit = (self.limit - 1).max(2);
            }
            self.sample = Some((Instant::now(), now));
        }
        running < self.limit
    }
}

/// Whether two runs might see each other's data, which would look like a bug.
fn may_share_state(scenario: &Scenario) -> bool {
    let cluster = &scenario.cluster;
    let is_shared = cluster.node().is_some_and(|node| match node.source {
        Source::Compose(_) | Source::Manifests(_) => true,
        Source::Commands => !node.uses_data_folder(),
        Source::Image(_) => false,
    });
    is_shared || cluster.is_running() || cluster.driver == Driver::Hosts || cluster.store().is_some()
}

fn cpu_ticks() -> Option<[u64; 2]> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    let ticks: Vec<u64> =
        text.split_whitespace().skip(1).take(8).map_while(|ticks| ticks.parse().ok()).collect();
    Some([ticks.get(3)? + ticks.get(4)?, ticks.iter().sum()])
}

pub(crate) fn free_kib() -> Option<u64> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    text.split_once("MemAvailable:")?.1.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_data_folder_of_the_nodes_keeps_copies_apart() {
        for (node, path, is_shared) in [
            ("command = ['n', '{{ data }}']", "/", false),
            ("command = ['n'], env.DATA = '{{data}}/db'", "/", false),
            ("command = ['n', '{{ vars.database }}']", "/", true),
            ("command = ['n']", "/{{ vars.database }}?folder={{ data }}", true),
        ] {
            let text = format!(
                "version = 1\nvars.database = 'a'\nnode = {{ {node} }}\nclient.http.get.request = 'GET {path}'\n\
                 load.stages = [{{ for = '1s', rate = 1 }}]"
            );
            assert_eq!(may_share_state(&Scenario::parse(&text, "a.toml").unwrap()), is_shared, "{text}");
        }
    }
}
