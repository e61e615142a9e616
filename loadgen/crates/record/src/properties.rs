//! `properties.csv` and `commands.csv`: what became of the user's own rules, and the commands that ran.

use std::path::Path;

pub use loadgen_cluster::sdk::MAX_DETAIL;
use serde::{Deserialize, Serialize};

use crate::{
    Bounds, RecordError,
    rows::{self, Row},
};

/// The maximum length of a name, characters.
pub const MAX_NAME: usize = 300;
/// The maximum number of rows of each file.
pub const MAX_ROWS: usize = 20_000;
/// Counts up to this can be added without overflow.
const MAX_COUNT: u64 = 1 << 40;

/// Where a property is stated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    /// In a response rule or a client program.
    Response,
    /// In `[check]`.
    Check,
    /// With an SDK.
    Assertion,
    /// By the exit code of a command.
    Command,
    /// In `[logs]`.
    Log,
}

impl Source {
    /// Its name in files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Response => "response",
            Self::Check => "check",
            Self::Assertion => "assertion",
            Self::Command => "command",
            Self::Log => "log",
        }
    }
}

/// When a property must hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Modality {
    /// Each time, and it should be evaluated.
    Always,
    /// Each time, if there is one.
    AlwaysOrUnreachable,
    /// Some time after the last heal.
    Eventually,
    /// At least once.
    Sometimes,
    /// It should be reached.
    Reachable,
    /// It must not be reached.
    Unreachable,
}

impl Modality {
    /// Its name in files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::AlwaysOrUnreachable => "always_or_unreachable",
            Self::Eventually => "eventually",
            Self::Sometimes => "sometimes",
            Self::Reachable => "reachable",
            Self::Unreachable => "unreachable",
        }
    }
}

/// What became of a property, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It is violated.
    Fail,
    /// It had to be decided, and was not.
    Inconclusive,
    /// It should have held at some time, and never did. That does not affect the verdict.
    NotReached,
    /// It holds.
    Pass,
}

impl Status {
    /// Its name for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::Fail => "fail",
            Self::Inconclusive => "inconclusive",
            Self::NotReached => "not reached",
            Self::Pass => "pass",
        }
    }
}

/// What the violation of a rule for data means to users, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Harm {
    /// A write that was acknowledged is lost or doubled.
    Acknowledged,
    /// Other data is wrong.
    Inconsistent,
    /// A request that failed has left something behind.
    Leftover,
}

impl Harm {
    /// What it means, for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::Acknowledged => "an acknowledged write is lost or doubled",
            Self::Inconsistent => "data is inconsistent",
            Self::Leftover => "a failed request has left rows behind",
        }
    }
}

/// A rule of the user's, with what the run has seen of it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Property {
    /// Where it is stated: `response`, `check`, `assertion`, `command` or `log`.
    pub source: Source,
    /// The name of the operation, check, command or pattern, or the message of the assertion.
    pub name: String,
    /// `always`, `always_or_unreachable`, `eventually`, `sometimes`, `reachable` or `unreachable`.
    pub kind: Modality,
    /// How often it was seen to hold. An SDK reports only the first time in each process.
    pub passes: u64,
    /// How often it was seen to be violated.
    pub failures: u64,
    /// How many evaluations had no result, or one that a fault explains.
    pub ignored: u64,
    /// Whether a result is missing that a pass needs.
    pub undecided: bool,
    /// When the first counter-example was seen.
    pub at_s: Option<f64>,
    /// The ID of the member at which it was seen, as in `events.csv`.
    pub node: Option<u64>,
    /// The name of that member, or of the client or command.
    pub origin: Option<String>,
    /// The first counter-example, or why it is undecided.
    pub detail: Option<String>,
    /// For a violated `[rule]`: `acknowledged`, `inconsistent` or `leftover`.
    #[serde(default)]
    pub harm: Option<Harm>,
    /// For a violated `[rule]`, the name of the rule whose violation has the same cause and is the finding.
    #[serde(default)]
    pub follows: Option<String>,
    /// For a violated `[rule]`, when the request ended that wrote its first wrong row.
    #[serde(default)]
    pub written_s: Option<f64>,
}

impl Property {
    /// The name of the file.
    pub const FILE: &str = "properties.csv";

    /// One that has not been evaluated.
    pub fn new(source: Source, name: String, kind: Modality) -> Self {
        Self {
            source,
            name,
            kind,
            passes: 0,
            failures: 0,
            ignored: 0,
            undecided: false,
            at_s: None,
            node: None,
            origin: None,
            detail: None,
            harm: None,
            follows: None,
            written_s: None,
        }
    }

    /// What became of it.
    pub fn status(&self) -> Status {
        match self.kind {
            _ if self.failures > 0 => Status::Fail,
            _ if self.undecided => Status::Inconclusive,
            Modality::AlwaysOrUnreachable | Modality::Unreachable => Status::Pass,
            _ if self.passes == 0 => Status::NotReached,
            _ => Status::Pass,
        }
    }

    /// `check "stock"`.
    pub fn title(&self) -> String {
        format!("{} \"{}\"", self.source.name(), self.name)
    }
}

impl Row for Property {
    const MAX_ROWS: usize = MAX_ROWS;
    const MAX_BYTES: u64 = 160 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        for (field, count) in
            [("passes", self.passes), ("failures", self.failures), ("ignored", self.ignored)]
        {
            bounds.most(field, count, MAX_COUNT)?;
        }
        bounds.time_s("at_s", self.at_s.unwrap_or_default())?;
        bounds.text("name", &self.name, 4 * MAX_NAME)?;
        bounds.time_s("written_s", self.written_s.unwrap_or_default())?;
        bounds.text("follows", self.follows.as_deref().unwrap_or_default(), 4 * MAX_NAME)?;
        bounds.text("origin", self.origin.as_deref().unwrap_or_default(), 4 * MAX_NAME)?;
        bounds.text("detail", self.detail.as_deref().unwrap_or_default(), 4 * MAX_DETAIL)
    }
}

/// How an execution has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// A command exited with 0, or a check holds.
    Ok,
    /// A command exited with another code, or a check does not hold.
    Failed,
    /// It could not be run, or a check could not tell.
    Error,
    /// It was killed at its time limit.
    TimedOut,
    /// It was killed because the load was over.
    Stopped,
}

/// One execution of a check or of a command of the workload.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Execution {
    /// `check` or `command`.
    pub source: Source,
    /// Its name.
    pub name: String,
    /// When it began.
    pub from_s: f64,
    /// When it ended.
    pub to_s: f64,
    /// `ok`, `failed`, `error`, `timed_out` or `stopped`.
    pub ending: Ending,
    /// Its exit code, if it exited.
    pub code: Option<i32>,
    /// The end of its output; for a failed command, the part with the cause.
    pub output: String,
}

impl Execution {
    /// The name of the file.
    pub const FILE: &str = "commands.csv";

    /// How it ended, in words.
    pub fn result(&self) -> String {
        match (self.ending, self.code) {
            (Ending::Ok, _) => "ok".to_owned(),
            (Ending::TimedOut, _) => format!("timed out after {:.1} s", self.to_s - self.from_s),
            (Ending::Stopped, _) => "stopped".to_owned(),
            (_, Some(0)) => "does not hold".to_owned(),
            (_, Some(code)) => format!("exit code {code}"),
            (_, None) => "could not be run".to_owned(),
        }
    }
}

impl Row for Execution {
    const MAX_ROWS: usize = MAX_ROWS;
    const MAX_BYTES: u64 = 160 << 20;

    fn check(&self, bounds: Bounds<'_>) -> Result<(), RecordError> {
        bounds.time_s("from_s", self.from_s)?;
        bounds.time_s("to_s", self.to_s)?;
        bounds.text("name", &self.name, 4 * MAX_NAME)?;
        bounds.text("output", &self.output, 4 * MAX_DETAIL)
    }
}

/// The content of both files.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Properties {
    /// The worst first.
    pub all: Vec<Property>,
    /// In the order of their starts.
    pub executions: Vec<Execution>,
}

impl Properties {
    /// Reads those of a run directory.
    ///
    /// # Errors
    /// If a file exists, but cannot be read or is malformed.
    pub fn read(run: &Path) -> Result<Self, RecordError> {
        Ok(Self {
            all: rows::read_optional(&run.join(Property::FILE))?,
            executions: rows::read_optional(&run.join(Execution::FILE))?,
        })
    }

    /// Writes the files that have rows.
    ///
    /// # Errors
    /// If one cannot be written.
    pub fn write(&self, run: &Path) -> Result<(), RecordError> {
        rows::write_optional(&run.join(Property::FILE), &self.all)?;
        rows::write_optional(&run.join(Execution::FILE), &self.executions)
    }
}
