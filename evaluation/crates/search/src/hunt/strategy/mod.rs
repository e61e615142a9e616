//! The strategies that propose trials, and their shares of a hunt's time. No I/O.

mod aging;
mod context;
pub(crate) mod coverage;
mod crash_points;
mod data_loss;

mod episodes;
mod leaks;
mod outages;
mod overlaps;
mod patterns;
mod repeats;
mod retries;

mod startup;

use loadgen_run::search::Status;
use loadgen_scenario::Fault;

pub(crate) use self::context::{Context, Knowledge};
use crate::hunt::{outcome::Outcome, plan::Plan};

/// One idea of where bugs are.
pub(crate) trait Strategy {
    /// What to try next; `None` if it has nothing for this system, or not now.
    fn propose(&mut self, context: &mut Context) -> Option<Proposal>;

    /// Takes note of what a trial or a run has shown.
    fn hear(&mut self, _: &News, _: &Knowledge) {}

    /// Whether it comes next, whatever its share is.
    fn is_urgent(&self, _: &Knowledge) -> bool {
        false
    }
}

/// What a strategy wants to try.
pub(crate) enum Proposal {
    /// One or several trials in the system that is running.
    Trials(Vec<Fault>),
    /// A fresh copy, because it needs another load.
    Run(Box<Plan>),
}

/// What has happened.
pub(crate) enum News<'a> {
    /// A system has recovered from these faults, whoever has proposed them.
    Recovered(&'a [Fault], &'a Status),
    /// A run that this strategy has proposed has ended.
    Ended(&'a Outcome),
}

/// A line in the table of strategies.
pub struct StrategyEntry {
    /// Its name.
    pub name: &'static str,
    /// What it tries, for the manual.
    pub about: &'static str,
    /// Its part of the time in an application, relative to the others that apply.
    pub application: u32,
    /// The same in a data store, with one node or a cluster.
    pub store: u32,
    /// It has to save up for half of this before its turn, so that cheap and common trials come first, s.
    pub(crate) cost_s: f64,
    pub(crate) new: fn() -> Box<dyn Strategy>,
}

/// All strategies.
pub const STRATEGIES: &[StrategyEntry] = &[
    StrategyEntry {
        name: "coverage",
        about: "Each type of fault at each member, each way to break each [call](../testing/calls.md), and writes that are sent twice. [What covers the most for its time](../testing/hunt.md#the-order-of-trials) comes next. In an application, the others wait until that yields little.",
        application: 110,
        store: 28,
        cost_s: 0.0,
        new: || Box::<coverage::MostCoverage>::default(),
    },
    StrategyEntry {
        name: "repeats",
        about: "The same restart, kill or pause three times, with a recovery in between.",
        application: 14,
        store: 3,
        cost_s: 14.0,
        new: || Box::<repeats::Repeats>::default(),
    },
    StrategyEntry {
        name: "overlaps",
        about: "A member crashes while another is slow or away.",
        application: 10,
        store: 0,
        cost_s: 14.0,
        new: || Box::<overlaps::Overlaps>::default(),
    },
    StrategyEntry {
        name: "startup",
        about: "A member starts while another is away, or is killed again as soon as it has started.",
        application: 6,
        store: 0,
        cost_s: 14.0,
        new: || Box::<startup::Startup>::default(),
    },
    StrategyEntry {
        name: "outages",
        about: "A member is stopped or cut off for a minute.",
        application: 12,
        store: 3,
        cost_s: 60.0,
        new: || Box::<outages::Outages>::default(),
    },
    StrategyEntry {
        name: "episodes",
        about: "A few faults that trigger each other, aimed at a risky moment of a data store, such as an election.",
        application: 8,
        store: 55,
        cost_s: 0.0,
        new: || Box::<episodes::Episodes>::default(),
    },
    StrategyEntry {
        name: "crash_points",
        about: "A crash just before a file operation that the member was seen to make.",
        application: 5,
        store: 8,
        cost_s: 12.0,
        new: || Box::<crash_points::CrashPoints>::default(),
    },
    StrategyEntry {
        name: "retries",
        about: "A run on few keys, in which slow links make nodes send requests again.",
        application: 0,
        store: 7,
        cost_s: 8.0,
        new: || Box::<retries::Retries>::default(),
    },
    StrategyEntry {
        name: "aging",
        about: "A run that writes as much as it can before its first fault, so that logs are compacted and rotated.",
        application: 0,
        store: 22,
        cost_s: 25.0,
        new: || Box::<aging::Aging>::default(),
    },
    StrategyEntry {
        name: "leaks",
        about: "A run without faults, and longer ones while memory or file descriptors keep growing.",
        application: 8,
        store: 8,
        cost_s: 20.0,
        new: || Box::<leaks::Leaks>::default(),
    },
    StrategyEntry {
        name: "data_loss",
        about: "A run with one fault that destroys the data of a node, if the system is meant to survive that.",
        application: 3,
        store: 3,
        cost_s: 5.0,
        new: || Box::<data_loss::DataLoss>::default(),
    },
];
