//! Alternates runs of two versions.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::Context as _;
use loadgen_console as console;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{machine::Disturbance, plan::RepeatedScenario};
use crate::gate::{Numbers, read_run, run_folders};

/// The folders of the runs of each version.
const SIDES: [&str; 2] = ["base", "head"];

/// Executes pairs of runs.
pub(super) struct Runner {
    /// The program of the base, and that of the head.
    pub(super) programs: [PathBuf; 2],
    /// Where everything is recorded.
    pub(super) out: PathBuf,
    /// The seed of the order.
    pub(super) order: u64,
}

impl Runner {
    /// The folder of a scenario.
    pub(super) fn folder(&self, scenario: &str) -> PathBuf {
        self.out.join(scenario)
    }

    /// Runs the pair with this number, and records how much other programs disturbed it.
    pub(super) fn pair(
        &self,
        plan: &RepeatedScenario,
        number: usize,
        disturbance: &mut Disturbance,
    ) -> anyhow::Result<[Numbers; 2]> {
        let head_first = head_first(self.order, number);
        let mut run_once = |side: usize| {
            let out = self.folder(&plan.name).join(SIDES[side]);
            let run = disturbance.during(|| run_once(&self.programs[side], plan, number, &out))?;
            anyhow::Ok(read_run(&run)?)
        };
        let pair = if head_first {
            let head = run_once(1)?;
            [run_once(0)?, head]
        } else {
            [run_once(0)?, run_once(1)?]
        };
        console::remark(format_args!("{}: pair {} is done", plan.name, number + 1));
        Ok(pair)
    }
}

/// Whether the head comes first in the pair with this number. The order of two consecutive pairs is base, head, head,
/// base, or the other way round. A steady change in the speed of the machine therefore affects both sides equally.
fn head_first(order: u64, number: usize) -> bool {
    let mut random = ChaCha8Rng::seed_from_u64(order.wrapping_add(number as u64 / 2));
    random.random::<bool>() != (number % 2 == 1)
}

/// Runs a scenario with a program, for the pair with this number. Returns the run directory.
fn run_once(program: &Path, plan: &RepeatedScenario, number: usize, out: &Path) -> anyhow::Result<PathBuf> {
    let before: BTreeSet<PathBuf> = run_folders(out).unwrap_or_default().into_iter().collect();
    fs::create_dir_all(out).with_context(|| out.display().to_string())?;
    let output = Command::new(program)
        .arg("run")
        .arg(&plan.file)
        .args(plan.options(number))
        .arg("--out")
        .arg(out)
        .stdin(Stdio::null())
        .output()
        .with_context(|| program.display().to_string())?;
    let recorded = run_folders(out).unwrap_or_default().into_iter().find(|run| !before.contains(run));
    recorded.with_context(|| {
        let printed = String::from_utf8_lossy(&output.stderr);
        let why = printed.lines().last().unwrap_or("there was no output").to_owned();
        format!("{} has recorded no run of {}: {why}", program.display(), plan.file.display())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_side_comes_first_equally_often_and_never_three_times_in_a_row() {
        for order in 0..50 {
            let sides: Vec<bool> = (0..40)
                .flat_map(|number| {
                    let head_first = head_first(order, number);
                    [head_first, !head_first]
                })
                .collect();
            assert!(sides.windows(3).all(|three| three.iter().any(|side| *side != three[0])), "{sides:?}");
            let first = (0..40).filter(|number| head_first(order, *number)).count();
            assert_eq!(first, 20);
        }
        let orders: BTreeSet<Vec<bool>> =
            (0..50).map(|order| (0..8).map(|number| head_first(order, number)).collect()).collect();
        assert!(orders.len() > 10, "the order is drawn");
    }
}
