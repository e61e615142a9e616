//! Checks `repeat` and `[matrix]`, as far as this is possible without computing the combinations.

use super::RootKeys;
use crate::{
    Experiment,
    document::{Invalid, Item},
};

const EXPECTED: &str = "keys of the scenario with lists of values, such as cluster.nodes = [1, 3]";

/// Makes sure that every key in `[matrix]` has a list of values, and that there are not too many runs.
pub(crate) fn check(root: &RootKeys) -> Result<(), Invalid> {
    let most = Experiment::MAX_RUNS;
    let repeat = root.repeat()? as usize;
    let Some(matrix) = root.matrix() else { return Ok(()) };
    match combinations(&matrix)?.saturating_mul(repeat) {
        runs if runs > most => {
            Err(matrix.invalid(format_args!("stands for {runs} runs"), format_args!("at most {most}")))
        }
        _ => Ok(()),
    }
}

/// How many combinations there are of the values in a table.
fn combinations(item: &Item) -> Result<usize, Invalid> {
    if item.is_array() {
        return match item.array(EXPECTED)?.len() {
            0 => Err(item.invalid("is empty", EXPECTED)),
            values => Ok(values),
        };
    }
    let mut all = 1usize;
    for entry in item.entries(EXPECTED)? {
        all = all.saturating_mul(combinations(&entry)?);
    }
    Ok(all)
}
