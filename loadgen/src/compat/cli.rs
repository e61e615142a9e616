//! The command line of a run.

use std::path::{Path, PathBuf};

use clap::{ArgMatches, Args, Command, FromArgMatches};
use loadgen_cli::{Failure, Recorded, Reseed, TrustArgs, WatchArgs};
use loadgen_scenario::{Driver, ScenarioError};
use veil_env::network::address::AddressList;

use super::{
    convert::{OperationNames, Released, convert, released},
    run::RunOptions,
    scenario::{Experiment, Scenario},
};

/// Runs this scenario as the command line says. See [`execute`].
///
/// # Errors
/// When there is nothing to judge.
pub fn run_scenario(args: RunArgs, scenario: Scenario, reseed: Option<Reseed>) -> Result<PathBuf, Failure> {
    loadgen_cli::run_scenario(args.to_inner(), scenario.to_inner(), reseed)
}

/// Carries out a run. The first Ctrl-C ends the load and keeps the recordings, the second
/// one ends everything at once. No process is left in either case, nor after the terminal or the session has ended.
///
/// Simulated clusters need `reseed`. Any signal ends them at once, and leaves an incomplete run directory.
///
/// # Errors
/// When there is nothing to judge.
pub fn execute(options: RunOptions, reseed: Option<Reseed>) -> Result<Recorded, Failure> {
    loadgen_cli::execute(options.into_inner(), reseed)
}

/// Carries out a simulated run.
///
/// # Errors
/// When it cannot be carried out there, or at all.
pub fn simulate(options: RunOptions, reseed: Option<Reseed>) -> anyhow::Result<PathBuf> {
    loadgen_cli::simulate(options.into_inner(), reseed)
}

/// The command line of `run`.
#[derive(Debug)]
pub struct RunArgs {
    /// Which scenario, and how options change it.
    pub scenario: ScenarioArgs,
    /// The folder in which the run directory is created.
    pub output: PathBuf,
    /// Whether and where the run is watched.
    pub watch: WatchArgs,
    /// Load the cluster of these nodes instead of starting one. Separate addresses by commas. The only possible faults are
    /// the commands of [node.faults]; --no-faults leaves the others out.
    pub nodes: Option<AddressList>,
    /// How the nodes of --nodes are verified.
    pub trust: TrustArgs,
    /// Keep the data folders of the nodes, whatever the verdict.
    pub keep_data: bool,
}

convert!(RunArgs = loadgen_cli::RunArgs { output, watch, nodes, trust, keep_data; scenario });

impl RunArgs {
    /// The scenario file, if there is one: neither standard input nor the default.
    pub fn file(&self) -> Option<&Path> {
        self.scenario.file.as_deref().filter(|file| file.as_os_str() != "-")
    }

    /// The base name of run folders: that of the scenario file or, if this is the copy in a run directory, of the
    /// original file.
    pub fn name(&self) -> String {
        self.to_inner().name()
    }
}

/// Which scenario, and how options change it.
#[derive(Debug)]
pub struct ScenarioArgs {
    /// The scenario file, the name of a shipped scenario, or - for standard input.
    pub file: Option<PathBuf>,
    /// The seed that replaces the scenario's.
    pub seed: Option<u64>,
    /// How nodes are started.
    pub driver: Option<Driver>,
    rest: loadgen_cli::ScenarioArgs,
}

impl Released for ScenarioArgs {
    type Inner = loadgen_cli::ScenarioArgs;

    fn from_inner(mut rest: Self::Inner) -> Self {
        Self { file: rest.file.take(), seed: rest.seed, driver: rest.driver, rest }
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        let mut inner = self.rest.clone();
        inner.file.clone_from(&self.file);
        inner.seed = self.seed;
        inner.driver = self.driver;
        inner
    }
}

impl ScenarioArgs {
    /// Reads the scenario and changes it.
    ///
    /// # Errors
    /// If the scenario, or its combination with the options, is invalid; or if it stands for several runs.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        self.to_inner().scenario().map(released)
    }

    /// Reads and changes everything that the scenario stands for.
    ///
    /// # Errors
    /// If the scenario, or its combination with the options, is invalid.
    pub fn experiment(&self) -> Result<Experiment, ScenarioError> {
        self.to_inner().experiment().map(released)
    }
}

/// Gives each type the options of its inner one.
macro_rules! parse_like_inner {
    ($($type:ident),*) => {$(
        impl FromArgMatches for $type {
            fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
                loadgen_cli::$type::from_arg_matches(matches).map(released)
            }

            fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
                let mut inner = self.to_inner();
                inner.update_from_arg_matches(matches)?;
                *self = released(inner);
                Ok(())
            }
        }

        impl Args for $type {
            fn group_id() -> Option<clap::Id> {
                loadgen_cli::$type::group_id()
            }

            fn augment_args(command: Command) -> Command {
                loadgen_cli::$type::augment_args(command)
            }

            fn augment_args_for_update(command: Command) -> Command {
                loadgen_cli::$type::augment_args_for_update(command)
            }
        }
    )*};
}

parse_like_inner!(RunArgs, ScenarioArgs);
