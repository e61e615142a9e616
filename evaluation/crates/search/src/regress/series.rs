//! Alternates runs of two versions.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context as _;
use loadgen_console as console;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::process::Command;

use super::{
    SIDES,
    machine::Disturbance,
    plan::RepeatedScenario,
    stage::{Review, Stage},
};
use crate::{
    child::{self, Interrupts},
    runs::{Run, run_folders},
};

/// The two versions, ready to run.
pub(super) enum Built {
    /// Veil's executables, each of which loads itself.
    Programs([PathBuf; 2]),
    /// The user's system, which this program loads.
    Custom(Box<Stage>),
}

/// Executes pairs of runs of one scenario.
pub(super) struct Series<'a> {
    pub(super) plan: &'a RepeatedScenario,
    pub(super) built: Built,
    pub(super) labels: &'a [String; 2],
    /// Where the runs are recorded.
    pub(super) out: PathBuf,
    /// The seed of the order.
    pub(super) order: u64,
    pub(super) interrupts: &'a Interrupts,
    /// How much other programs have disturbed the runs.
    pub(super) disturbance: Disturbance,
    /// The runs of the base, and those of the head.
    pub(super) runs: [Vec<Run>; 2],
}

impl Series<'_> {
    /// The number of pairs that were run.
    pub(super) fn pairs(&self) -> usize {
        self.runs[0].len()
    }

    /// Runs the next pair.
    pub(super) fn add_pair(&mut self) -> anyhow::Result<()> {
        let number = self.pairs();
        for side in if head_first(self.order, number) { [1, 0] } else { [0, 1] } {
            let command = match &mut self.built {
                Built::Programs(programs) => {
                    let mut command = Command::new(&programs[side]);
                    command.arg("run").arg(&self.plan.file).args(self.plan.options(number));
                    command
                }
                Built::Custom(stage) => stage.command(side, self.interrupts)?,
            };
            let out = self.out.join(SIDES[side]);
            let run =
                self.disturbance.during(|| record(command, &out, self.interrupts)).with_context(|| {
                    format!(
                        "the {}, {}, has recorded no run of {}",
                        SIDES[side],
                        self.labels[side],
                        self.plan.file.display()
                    )
                })?;
            if let Built::Custom(stage) = &mut self.built {
                stage.end_run(side);
            }
            self.runs[side].push(Run::read(&run)?);
        }
        if let Built::Custom(stage) = &mut self.built
            && stage.review()? == Review::StartAgain
        {
            for run in self.runs.iter_mut().flat_map(std::mem::take) {
                fs::remove_dir_all(&run.path)?;
            }
            return self.add_pair();
        }
        console::remark(format_args!("{}: pair {} is done", self.plan.name, number + 1));
        Ok(())
    }
}

/// Whether the head comes first in the pair with this number. The order of two consecutive pairs is base, head, head,
/// base, or the other way round. A steady change in the speed of the machine therefore affects both sides equally.
fn head_first(order: u64, number: usize) -> bool {
    let mut random = ChaCha8Rng::seed_from_u64(order.wrapping_add(number as u64 / 2));
    random.random::<bool>() != (number % 2 == 1)
}

/// Has a command record a run in `out`. Returns the run directory, which is the only result that every release has.
fn record(mut command: Command, out: &Path, interrupts: &Interrupts) -> anyhow::Result<PathBuf> {
    let finished = || run_folders(out).unwrap_or_default();
    let before: BTreeSet<PathBuf> = finished().into_iter().collect();
    fs::create_dir_all(out).with_context(|| out.display().to_string())?;
    // In a group of its own, it does not get Ctrl-C.
    command.arg("--output").arg(out).process_group(0);
    let ended = interrupts.run(command);
    if ended.is_err() {
        let begun = fs::read_dir(out)?.flatten().map(|entry| entry.path());
        begun.filter(|run| !before.contains(run)).for_each(|run| drop(fs::remove_dir_all(run)));
    }
    let exited = ended?;
    anyhow::ensure!(
        !loadgen_console::reminders::are_pending(),
        "a fault was not healed, so further runs would not be comparable"
    );
    finished().into_iter().find(|run| !before.contains(run)).ok_or_else(|| exited.error().into())
}

/// Records one run of a system that is already built. It is what [`Stage::command`] starts.
pub(super) fn prepared_run(file: &Path, out: PathBuf) -> anyhow::Result<ExitCode> {
    // Reading a source for its copy would look as if the system ran it.
    let record = |options| child::record(loadgen_run::RunOptions { copies_sources: false, ..options }, None);
    child::reply(child::options(file, out, true).and_then(record).map(drop))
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
