//! What one command needs for all its runs: the versions, a calm machine, and a folder.

use std::{path::PathBuf, time::SystemTime};

use loadgen_console as console;
use loadgen_run::make_folder;
use loadgen_scenario::Driver;

use super::{
    RunnerArgs,
    machine::{self, Disturbance},
    plan::RepeatedScenario,
    same,
    schedule::{Reason, Schedule},
    series::{Built, Series},
    source::{Source, Versions},
    stage::Stage,
};
use crate::child::{Interrupted, Interrupts};

/// How much of the CPU other programs may use beside Veil, whose latencies are mostly CPU time, percent.
const OTHERS_BESIDE_VEIL: f64 = 20.0;

/// The scenarios of a command, each with its two versions.
pub(super) struct Session<'a> {
    plans: &'a [RepeatedScenario],
    args: &'a RunnerArgs,
    /// One for each scenario.
    pub(super) versions: Vec<Versions>,
    /// Where everything is recorded.
    pub(super) out: PathBuf,
    interrupts: Interrupts,
}

impl<'a> Session<'a> {
    /// Resolves the names of base and head, and builds them if they are commits of Veil.
    pub(super) fn begin(
        names: [&String; 2],
        allow_same: bool,
        plans: &'a [RepeatedScenario],
        args: &'a RunnerArgs,
    ) -> anyhow::Result<Self> {
        let versions = plans.iter().map(|plan| Versions::find(names.map(String::as_str), plan, allow_same));
        let versions = versions.collect::<anyhow::Result<Vec<_>>>()?;
        let mut timed = plans.iter().zip(&versions).filter(|(plan, _)| plan.driver() != Driver::Simulated);
        let limit = timed.find_map(|(_, versions)| others(args, versions));
        if let Some(of_veil) = versions.iter().find(|versions| versions.scenarios.is_none()) {
            // A build takes minutes, in which the user can end what disturbs.
            if of_veil.sources.iter().any(|source| matches!(source, Source::Commit(..)))
                && let Some(Err(busy)) = limit.map(machine::ensure_calm)
            {
                console::aside(format_args!(
                    "warning: the runs will not begin if this still holds after the builds: {busy}"
                ));
            }
            let [base, head] = programs(of_veil, plans)?;
            anyhow::ensure!(
                allow_same || !same::programs([&base, &head])?,
                "--base and --head are the same executable, or copies of it; {}",
                same::ADVICE
            );
        }
        limit.map(machine::ensure_calm).transpose()?;
        let out = make_folder(&args.out, "regress", SystemTime::now())?;
        Ok(Self { plans, args, versions, out, interrupts: Interrupts::listen()? })
    }

    /// The percentage of the CPU that other programs may use during the scenario with this index.
    pub(super) fn others(&self, index: usize) -> Option<f64> {
        others(self.args, &self.versions[index])
    }

    /// Makes both versions ready for the scenario with this index. The user's system is built only now, because the build for
    /// one scenario may replace that for another.
    pub(super) fn series(&self, index: usize) -> anyhow::Result<Series<'_>> {
        let plan = &self.plans[index];
        let versions = &self.versions[index];
        let out = self.out.join(&plan.name);
        let built = match &versions.scenarios {
            None => Built::Programs(programs(versions, self.plans)?),
            Some(scenarios) => {
                match Stage::new(plan, versions, scenarios, out.clone(), &self.interrupts) {
                    // Ctrl-C also reaches git, which then fails.
                    Err(_) if self.interrupts.is_pending() => return Err(Interrupted.into()),
                    stage => Built::Custom(Box::new(stage?)),
                }
            }
        };
        let schedule = match &built {
            _ if self.args.alternate => Schedule::Alternate(Reason::Asked),
            Built::Programs(_) => Schedule::Alternate(Reason::Veil),
            Built::Custom(stage) => stage.schedule(),
        };
        Ok(Series {
            schedule,
            plan,
            built,
            labels: &versions.labels,
            out,
            order: self.args.order,
            interrupts: &self.interrupts,
            disturbance: Disturbance::of(plan.driver()),
            runs: Default::default(),
        })
    }
}

/// By default, a busy machine only widens the intervals for the user's system. CI runners are rarely idle, and a service that
/// is already running counts as another program.
fn others(args: &RunnerArgs, versions: &Versions) -> Option<f64> {
    args.others.or(versions.scenarios.is_none().then_some(OTHERS_BESIDE_VEIL))
}

/// Veil's executables for all these scenarios. A commit is built the first time.
fn programs(versions: &Versions, plans: &[RepeatedScenario]) -> anyhow::Result<[PathBuf; 2]> {
    let simulated = plans.iter().any(|plan| plan.driver() == Driver::Simulated);
    let [base, head] = &versions.sources;
    Ok([base.program(simulated)?, head.program(simulated)?])
}
