//! How long operations took over time: a count for each column (when they were due) and row (how long they took). All
//! rows have
//! the same height on a logarithmic scale.

use std::sync::LazyLock;

use loadgen_record::read::Operation;

/// The number of rows for a factor of ten.
pub const ROWS_A_DECADE: u32 = 7;
/// The lower edge of the lowest row, in ms. Shorter latencies are counted in this row.
pub const LOWEST_MS: f64 = 0.01;
/// Seven decades, up to 100 s. Longer latencies are counted in the last row.
pub const ROWS: usize = 7 * ROWS_A_DECADE as usize;

/// The operations that were due in one column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeatMapColumn {
    /// Answered operations, by how long they took.
    pub answered: [u32; ROWS],
    /// Operations that failed, were given up, or were never sent.
    pub unanswered: u32,
}

/// A heat map of latencies over time.
#[derive(Debug, Clone, PartialEq)]
pub struct HeatMap {
    /// How long each column is, s.
    pub width_s: f64,
    /// From 0 s on.
    pub columns: Vec<HeatMapColumn>,
}

impl HeatMap {
    /// A map without operations.
    pub fn new(columns: usize, width_s: f64) -> Self {
        Self { width_s, columns: vec![HeatMapColumn { answered: [0; ROWS], unanswered: 0 }; columns.max(1)] }
    }

    /// Counts an operation. Operations that are due after the last column are counted there.
    pub fn add(&mut self, operation: &Operation) {
        let last = self.columns.len() - 1;
        let column = &mut self.columns[((operation.due_s() / self.width_s).max(0.0) as usize).min(last)];
        match operation.latency_ns() {
            Some(ns) => column.answered[row(ns)] += 1,
            None => column.unanswered += 1,
        }
    }

    /// The rows that contain operations: the first one, and the one after the last.
    pub fn used_rows(&self) -> Option<(usize, usize)> {
        let is_used = |row: &usize| self.columns.iter().any(|column| column.answered[*row] > 0);
        Some(((0..ROWS).find(is_used)?, (0..ROWS).rfind(is_used)? + 1))
    }
}

/// The row of a latency.
fn row(ns: u64) -> usize {
    // Faster than a logarithm.
    static EDGES_NS: LazyLock<[u64; ROWS - 1]> =
        LazyLock::new(|| std::array::from_fn(|row| (edge_ms(row + 1) * 1e6).round() as u64));
    EDGES_NS.partition_point(|edge| *edge <= ns)
}

/// The lower edge of a row, ms, which is the upper one of the row below it.
pub fn edge_ms(row: usize) -> f64 {
    LOWEST_MS * 10f64.powf(row as f64 / f64::from(ROWS_A_DECADE))
}

#[cfg(test)]
mod tests {
    use loadgen_scenario::{OperationKind, OutcomeKind};

    use super::*;

    #[test]
    fn each_operation_counts_once_between_the_edges_of_its_row() {
        let mut map = HeatMap::new(3, 0.5);
        assert_eq!(map.used_rows(), None);
        let times = [(0, Some(1)), (499, Some(12)), (500, Some(12)), (5_000, Some(900_000)), (600, None)];
        for (due_ms, took_ms) in times {
            let due_ns = due_ms * 1_000_000;
            let done_ns = took_ms.map(|ms: i64| due_ns + ms * 1_000_000);
            let outcome = if took_ms.is_some() { OutcomeKind::Ok } else { OutcomeKind::Unknown };
            map.add(&Operation::new(OperationKind::View, outcome, due_ns, None, done_ns));
        }
        let counts: Vec<u32> = map.columns.iter().map(|column| column.answered.iter().sum()).collect();
        assert_eq!(counts, [2, 1, 1]);
        assert_eq!(map.columns[1].unanswered, 1);
        let twelve = row(12_000_000);
        assert!(edge_ms(twelve) <= 12.0 && 12.0 < edge_ms(twelve + 1));
        assert_eq!(map.columns[1].answered[twelve], 1);
        assert_eq!(map.columns[2].answered[ROWS - 1], 1, "slower than the slowest row");
        assert_eq!(map.used_rows(), Some((row(1_000_000), ROWS)));
    }
}
