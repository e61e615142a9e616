//! Alternates runs of two versions.

use std::{
    collections::BTreeSet,
    fs,
    io::{Read as _, Seek as _},
    path::{Path, PathBuf},
    process::{ExitCode, Stdio},
};

use anyhow::Context as _;
use evaluation_analysis::verdict::Verdict;
use loadgen_console as console;
use loadgen_run::{
    RunOptions,
    cli::{Failure, execute},
};
use loadgen_scenario::Scenario;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::process::Command;

use super::{SIDES, interrupt::Interrupts, machine::Disturbance, plan::RepeatedScenario, stage::Stage};
use crate::gate::{JudgedRun, run_folders};

/// The two versions, ready to run.
pub(super) enum Built {
    /// Veil's executables, each of which loads itself.
    Programs([PathBuf; 2]),
    /// The user's system, which this program loads.
    Custom(Box<Stage>),
}

/// Executes pairs of runs of one scenario.
pub(super) struct Runner<'a> {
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
    pub(super) runs: [Vec<JudgedRun>; 2],
}

impl Runner<'_> {
    /// The number of pairs that were run.
    pub(super) fn pairs(&self) -> usize {
        self.runs[0].len()
    }

    /// Runs the next pair.
    pub(super) fn add_pair(&mut self) -> anyhow::Result<()> {
        let number = self.pairs();
        for side in if head_first(self.order, number) { [1, 0] } else { [0, 1] } {
            let mut command = match &mut self.built {
                Built::Programs(programs) => {
                    let mut command = Command::new(&programs[side]);
                    command.arg("run").arg(&self.plan.file).args(self.plan.options(number));
                    command
                }
                Built::Custom(stage) => stage.command(side, self.interrupts)?,
            };
            let out = self.out.join(SIDES[side]);
            let run = self.disturbance.during(|| record(&mut command, &out, self.interrupts)).with_context(
                || {
                    format!(
                        "the {}, {}, has recorded no run of {}",
                        SIDES[side],
                        self.labels[side],
                        self.plan.file.display()
                    )
                },
            )?;
            self.runs[side].push(JudgedRun::read(&run)?);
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

/// Has a command record a run in `out`. Returns the run directory.
fn record(command: &mut Command, out: &Path, interrupts: &Interrupts) -> anyhow::Result<PathBuf> {
    let finished = || run_folders(out).unwrap_or_default();
    let before: BTreeSet<PathBuf> = finished().into_iter().collect();
    fs::create_dir_all(out).with_context(|| out.display().to_string())?;
    let mut errors = tempfile::tempfile()?;
    command.arg("--out").arg(out).stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors.try_clone()?);
    // In a group of its own, it does not get Ctrl-C.
    let ended = interrupts.wait(|| command.process_group(0).spawn(), |child| child);
    if ended.is_err() {
        let begun = fs::read_dir(out)?.flatten().map(|entry| entry.path());
        begun.filter(|run| !before.contains(run)).for_each(|run| drop(fs::remove_dir_all(run)));
    }
    let status = ended?;
    let mut printed = Vec::new();
    errors.rewind()?;
    errors.read_to_end(&mut printed)?;
    finished().into_iter().find(|run| !before.contains(run)).with_context(|| {
        let printed = String::from_utf8_lossy(&printed);
        let why = printed.split_once("error: ").map(|(_, why)| why.trim()).or_else(|| printed.lines().last());
        why.map_or_else(|| format!("it ended with {status}"), str::to_owned)
    })
}

/// Records one run of a system that is already built. It is what [`Stage::command`] starts.
pub(super) fn prepared_run(file: &Path, out: PathBuf) -> anyhow::Result<ExitCode> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM))?;
    let mut scenario = Scenario::load(file)?;
    if let Some(custom) = &mut scenario.cluster.custom {
        custom.node.skip_prepare();
    }
    let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let options = RunOptions::new(scenario, name, out, std::env::current_exe()?);
    match execute(options, None) {
        Ok(_) => Ok(ExitCode::SUCCESS),
        Err(Failure::Interrupted) => Ok(Verdict::Inconclusive.into()),
        Err(Failure::Unusable(error)) => Err(error),
    }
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
