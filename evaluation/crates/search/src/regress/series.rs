//! Makes the pairs of runs of two versions.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    os::{
        fd::{AsFd as _, OwnedFd},
        unix::net::UnixStream,
    },
    path::{Path, PathBuf},
    process::{ExitCode, Stdio},
    sync::Arc,
};

use anyhow::Context as _;
use loadgen_console as console;
use loadgen_run::{
    RunOptions,
    duet::{Duet, Obstacle},
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::process::Command;

use super::{
    SIDES,
    machine::Disturbance,
    plan::RepeatedScenario,
    schedule::{Reason, Schedule, competition, is_worse_together},
    stage::{Review, Stage},
};
use crate::{
    child::{self, ChildError, Interrupts},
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
    pub(super) schedule: Schedule,
    /// The runs of the base, and those of the head.
    pub(super) runs: [Vec<Run>; 2],
}

impl Series<'_> {
    /// The number of pairs that were run.
    pub(super) fn pairs(&self) -> usize {
        self.runs[0].len()
    }

    /// Runs the next pair. If that shows that the earlier ones are not comparable with it, they are removed.
    pub(super) fn add_pair(&mut self) -> anyhow::Result<()> {
        while let Some(schedule) = self.try_pair()? {
            if let Schedule::AtOnce(_) = schedule {
                console::remark(format_args!("{}: base and head can run at once", self.plan.name));
            } else {
                console::remark(format_args!("{}: starting again; {}", self.plan.name, schedule.in_words()));
            }
            for side in SIDES {
                let folder = self.out.join(side);
                let cleared = match schedule {
                    Schedule::Alternate(Reason::Violation(_)) => {
                        fs::rename(&folder, self.out.join(format!("{side}-at-once")))
                    }
                    _ => fs::remove_dir_all(&folder),
                };
                cleared.with_context(|| folder.display().to_string())?;
            }
            (self.schedule, self.runs) = (schedule, Default::default());
        }
        console::remark(format_args!("{}: pair {} is done", self.plan.name, self.pairs()));
        Ok(())
    }

    /// Why the comparison cannot pass, apart from its runs.
    pub(super) fn doubt(&self) -> Option<String> {
        let Schedule::Alternate(Reason::Violation(violations)) = &self.schedule else { return None };
        let (found, runs) = (violations.first()?, self.out.join("head-at-once"));
        Some(format!(
            "a check of the head failed while it ran beside the base: {found}; see {}. If the copies disturb each other, add --alternate",
            runs.display()
        ))
    }

    /// Runs a pair. Returns another schedule if the series has to start again with that.
    fn try_pair(&mut self) -> anyhow::Result<Option<Schedule>> {
        let order = if head_first(self.order, self.pairs()) { [1, 0] } else { [0, 1] };
        if let Schedule::AtOnce(_) = self.schedule {
            return Ok(self.at_once(order)?.map(Schedule::Alternate));
        }
        order.into_iter().try_for_each(|side| self.alone(side))?;
        let has_violation = !self.last_pair()[1].violations.is_empty();
        let Built::Custom(stage) = &mut self.built else { return Ok(None) };
        if stage.review()? == Review::StartAgain {
            return Ok(Some(Schedule::Alternate(Reason::Reinstalled)));
        }
        let Schedule::Rehearsal(footprints) = &self.schedule else { return Ok(None) };
        if stage.is_watched() || has_violation {
            return Ok(None);
        }
        let obstacle = footprints.as_deref().and_then(Obstacle::between).map(Reason::Obstacle);
        let Some(reason) = obstacle.or_else(|| competition(self.last_pair())) else {
            return Ok(Some(Schedule::AtOnce(Box::new(self.last_pair().map(Run::clone)))));
        };
        self.schedule = Schedule::Alternate(reason);
        Ok(None)
    }

    fn last_pair(&self) -> [&Run; 2] {
        self.runs.each_ref().map(|runs| &runs[runs.len() - 1])
    }

    fn command(&mut self, side: usize) -> anyhow::Result<Command> {
        let number = self.runs[side].len();
        match &mut self.built {
            Built::Programs(programs) => {
                let mut command = Command::new(&programs[side]);
                command.arg("run").arg(&self.plan.file).args(self.plan.options(number));
                Ok(command)
            }
            Built::Custom(stage) => stage.command(side, self.interrupts),
        }
    }

    fn alone(&mut self, side: usize) -> anyhow::Result<()> {
        let command = vec![(self.command(side)?, Stdio::null(), self.out.join(SIDES[side]))];
        let recording = || record(command, self.interrupts);
        let recorded = self.disturbance.during(|| match &mut self.schedule {
            Schedule::Rehearsal(Some(footprints)) => footprints[side].during(recording),
            _ => recording(),
        })?;
        let (name, label, file) = (SIDES[side], &self.labels[side], self.plan.file.display());
        let run = recorded.with_context(|| format!("the {name}, {label}, has recorded no run of {file}"))?;
        if let Built::Custom(stage) = &mut self.built {
            stage.end_run(side);
        }
        self.runs[side].push(Run::read(&run[0])?);
        Ok(())
    }

    /// Runs both sides as a duet. Returns a reason if the runs have to alternate after all.
    fn at_once(&mut self, order: [usize; 2]) -> anyhow::Result<Option<Reason>> {
        let mut commands = Vec::new();
        let links: [UnixStream; 2] = UnixStream::pair()?.into();
        for (side, link) in order.into_iter().zip(links) {
            let mut command = self.command(side)?;
            command.arg(format!("--follows={}", side != order[0]));
            commands.push((command, OwnedFd::from(link).into(), self.out.join(SIDES[side])));
        }
        // If the cause is not the other copy, the error returns when the runs alternate.
        let Ok(runs) = self.disturbance.during(|| record(commands, self.interrupts))? else {
            return Ok(Some(Reason::Failed));
        };
        for (side, run) in order.into_iter().zip(runs) {
            self.runs[side].push(Run::read(&run)?);
        }
        let is_worse =
            matches!(&self.schedule, Schedule::AtOnce(alone) if is_worse_together(alone, &self.runs));
        // The copies may share something that the rehearsal has missed.
        let pair @ [_, head] = self.last_pair();
        let violation = pair
            .iter()
            .any(|run| !run.violations.is_empty())
            .then(|| Reason::Violation(head.violations.clone()));
        let failure = pair.iter().any(|run| run.interrupted.is_some()).then_some(Reason::Failed);
        Ok(violation.or(failure).or_else(|| competition(pair)).or(is_worse.then_some(Reason::WorseTogether)))
    }
}

/// Whether the head comes first in the pair with this number. The order of two consecutive pairs is base, head, head,
/// base, or the other way round. A steady change in the speed of the machine therefore affects both sides equally.
fn head_first(order: u64, number: usize) -> bool {
    let mut random = ChaCha8Rng::seed_from_u64(order.wrapping_add(number as u64 / 2));
    random.random::<bool>() != (number % 2 == 1)
}

/// Has commands, each with its standard input, record a run in their folders at the same time. Returns the run directories,
/// which are the only result that every release has, or why a command has recorded none.
fn record(
    commands: Vec<(Command, Stdio, PathBuf)>,
    interrupts: &Interrupts,
) -> anyhow::Result<Result<Vec<PathBuf>, ChildError>> {
    let finished = |out: &Path| run_folders(out).unwrap_or_default();
    let (mut children, mut outs, mut before) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (mut command, input, out) in commands {
        before.extend(finished(&out));
        fs::create_dir_all(&out).with_context(|| out.display().to_string())?;
        // In a group of its own, it does not get Ctrl-C.
        command.arg("--output").arg(&out).process_group(0);
        children.push((command, input));
        outs.push(out);
    }
    let ended = interrupts.run_all(children);
    if ended.is_err() {
        let begun = outs.iter().flat_map(fs::read_dir).flatten().flatten().map(|entry| entry.path());
        begun.filter(|run| !before.contains(run)).for_each(|run| drop(fs::remove_dir_all(run)));
    }
    let exited = ended?;
    anyhow::ensure!(
        !loadgen_console::reminders::are_pending(),
        "a fault was not healed, so further runs would not be comparable"
    );
    let new = |out| finished(out).into_iter().find(|run| !before.contains(run));
    Ok(outs.iter().zip(exited).map(|(out, exited)| new(out).ok_or_else(|| exited.error())).collect())
}

/// Records one run of a system that is already built. It is what [`Stage::command`] starts. With `follows`, the run is part of
/// a duet, and its standard input leads to the other part.
pub(super) fn prepared_run(file: &Path, out: PathBuf, follows: Option<bool>) -> anyhow::Result<ExitCode> {
    let duet = follows.map(|follows| {
        let link = io::stdin().as_fd().try_clone_to_owned()?.into();
        // The commands of the scenario must not inherit the link.
        rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
        io::Result::Ok(Arc::new(Duet { link, follows }))
    });
    let duet = duet.transpose()?;
    // Reading a source for its copy would look as if the system ran it.
    let record = |options| child::record(RunOptions { copies_sources: false, duet, ..options }, None);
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
