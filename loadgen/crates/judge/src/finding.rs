//! A reason why a run does not pass, as data.

use std::collections::BTreeSet;

use loadgen_record::{
    MemberKind,
    interruption::Cause,
    properties::{Harm, Modality, Source},
    text::short_line,
    trials::Unsteady,
};
use loadgen_scenario::{HistoryCheck, Implied};

/// What `fail: ` leaves of 100 columns.
pub const HEADLINE_WIDTH: usize = 94;

/// What was found. The failures come first, by their seriousness. The others make a run inconclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A check found a violation.
    WrongAnswer,
    /// A member exited by itself.
    Crash,
    /// The nodes disagree after the last heal.
    Diverged,
    /// Almost nothing was answered, although there was no fault.
    Outage,
    /// A member or the service did not come back.
    NotRecovered,
    /// A test command exited with an error that no fault excuses.
    CommandFailed,
    /// A member logged a line that it must not.
    LogMatch,
    /// A member's use of a resource grows without bound.
    Leak,
    /// A limit of the scenario is not met.
    Limit,
    /// Too little was answered, which faults may explain.
    Unavailable,
    /// The run ended early, or did not happen as planned.
    Incomplete,
    /// A fault may not have taken effect.
    IneffectiveFault,
    /// The load generator fell behind.
    GeneratorLate,
    /// A part of the history is missing.
    HistoryMissing,
    /// A required check or a limit could not be decided.
    Undecided,
    /// Nothing was offered.
    NoRequests,
    /// A fault of the scenario was never injected.
    NotInjected,
}

impl Kind {
    /// Its name in files.
    pub fn name(self) -> &'static str {
        match self {
            Self::WrongAnswer => "wrong_answer",
            Self::Crash => "crash",
            Self::Diverged => "diverged",
            Self::Outage => "outage",
            Self::NotRecovered => "not_recovered",
            Self::CommandFailed => "command_failed",
            Self::LogMatch => "log_match",
            Self::Leak => "leak",
            Self::Limit => "limit",
            Self::Unavailable => "unavailable",
            Self::Incomplete => "incomplete",
            Self::IneffectiveFault => "ineffective_fault",
            Self::GeneratorLate => "generator_late",
            Self::HistoryMissing => "history_missing",
            Self::Undecided => "undecided",
            Self::NoRequests => "no_requests",
            Self::NotInjected => "not_injected",
        }
    }

    /// Its name for people.
    pub fn label(self) -> String {
        match self {
            Self::Outage => "outage without a fault".to_owned(),
            _ => self.name().replace('_', " "),
        }
    }
}

/// What a pass requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rule {
    /// A check of the history passes.
    Check(HistoryCheck),
    /// A limit is met.
    Limit {
        /// The limit, as reports show it.
        text: String,
        /// The condition, unless the limit is written in the scenario.
        implied: Option<Implied>,
    },
    /// A property of the user's holds.
    Property(Source, Modality),
    /// No member exits by itself.
    NoCrash,
    /// Every member starts again after a fault.
    Restarts,
    /// Every node serves after the last heal.
    Serves,
    /// Every request works again after a trial.
    Steady,
    /// The final reads of all nodes agree.
    ReplicasAgree,
    /// There is no outage without a fault.
    NoOutage,
    /// No file descriptors leak.
    NoLeak,
    /// The run carries out its scenario.
    AsPlanned,
}

impl Rule {
    /// Its name in files. Checks and limits have the one that scenarios use.
    pub fn name(&self) -> &str {
        match self {
            Self::Check(check) => check.name(),
            Self::Limit { implied: Some(implied), .. } => implied.name(),
            Self::Limit { text, .. } => text,
            Self::Property(source, _) => source.name(),
            Self::NoCrash => "no_crash",
            Self::Restarts => "restarts",
            Self::Serves => "serves",
            Self::Steady => "steady",
            Self::ReplicasAgree => "replicas_agree",
            Self::NoOutage => "no_outage",
            Self::NoLeak => "no_leak",
            Self::AsPlanned => "as_planned",
        }
    }
}

/// What tells different findings of one rule apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Variant {
    /// The name of an anomaly, such as `lost`.
    Anomaly(&'static str),
    /// Why the run is not complete.
    Interruption(Cause),
    /// The type of a fault that proves nothing.
    FaultType(String),
    /// The name of a property.
    Property(String),
    /// The name of a request.
    Request(String),
    /// The name of a request that has become slow.
    Slow(String),
    /// No request that a limit covers was due.
    NothingDue,
}

impl Variant {
    /// Its name in files.
    pub fn name(&self) -> String {
        match self {
            Self::Anomaly(name) => (*name).to_owned(),
            Self::Interruption(cause) => cause.name(),
            Self::FaultType(name) | Self::Property(name) | Self::Request(name) => name.clone(),
            Self::Slow(name) => format!("{name}/slow"),
            Self::NothingDue => "nothing_due".to_owned(),
        }
    }
}

/// A node, a peer process, a database server or a Compose service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its number in the recordings.
    pub id: u64,
    /// `n1`, or the name of a service.
    pub name: String,
}

impl Member {
    /// What it shares with the members that run the same program; `None` for a node.
    fn role(&self) -> Option<&str> {
        match MemberKind::of(self.id) {
            MemberKind::Service => Some(&self.name),
            MemberKind::Database => Some("database"),
            MemberKind::Peer => Some("peer"),
            _ => None,
        }
    }
}

/// Why a failure may not be the system's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubt {
    /// Its name in the [table of excuses](crate::excuses::EXCUSES).
    pub reason: &'static str,
    /// The fault whose mechanism may have caused the failure.
    pub fault: Option<usize>,
    /// The doubt in words.
    pub text: String,
}

/// A reason why a run does not pass.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Finding {
    /// What was found.
    pub kind: Kind,
    /// The check or rule that is broken, or could not be decided.
    pub rule: Rule,
    /// In which way, if there are several.
    pub variant: Option<Variant>,
    /// The gist of what a member logged when it exited or panicked.
    pub cause: Option<String>,
    /// The members that it concerns, as far as they are known. Of a wrong answer, those that gave it.
    pub members: Vec<Member>,
    /// When it began and ended, s, if that is known.
    pub span_s: Option<(f64, f64)>,
    /// The index in the scenario of the fault that it concerns, or that was nearest. Nearness is no proof of cause.
    pub fault: Option<usize>,
    /// How many violations its check has counted in all; 0 for other rules.
    pub violations: u64,
    /// Counter-examples, measurements, errors or lines of a log.
    pub evidence: Vec<String>,
    /// Why a failure is not charged to the system.
    pub doubt: Option<Doubt>,
    /// The index of the trial in or after which it showed, if the run has trials and that is known.
    pub trial: Option<usize>,
    /// The finding in a sentence. It is only for people: no decision depends on it.
    pub text: String,
    /// What the headline says instead of the text.
    pub title: Option<String>,
    /// What did not work, for the rule `steady`.
    pub unsteady: Option<Unsteady>,
    /// What it means to users, if it violates a rule for data.
    pub harm: Option<Harm>,
    /// The name of another such rule that the same write has violated, and that comes first.
    pub follows: Option<String>,
}

impl Finding {
    /// One of which nothing else is known.
    pub(crate) fn new(kind: Kind, rule: Rule, text: String) -> Self {
        Self {
            kind,
            rule,
            variant: None,
            cause: None,
            title: None,
            members: Vec::new(),
            span_s: None,
            fault: None,
            violations: 0,
            evidence: Vec::new(),
            doubt: None,
            trial: None,
            unsteady: None,
            harm: None,
            follows: None,
            text,
        }
    }

    /// Whether it fails the run. Otherwise, it makes it inconclusive.
    pub fn is_failure(&self) -> bool {
        self.kind < Kind::Incomplete && self.doubt.is_none()
    }

    /// Whether something did not happen in time, as opposed to something wrong that has happened.
    pub fn is_lateness(&self) -> bool {
        let is_late =
            matches!(self.kind, Kind::NotRecovered | Kind::Outage | Kind::Unavailable | Kind::Diverged);
        is_late || matches!(self.rule, Rule::Property(_, Modality::Eventually))
    }

    /// The signatures under which runs without trials report the same failure.
    pub fn other_signatures(&self) -> &'static [&'static str] {
        match (self.kind, &self.rule) {
            _ if matches!(self.variant, Some(Variant::Slow(_))) => &[],
            (Kind::NotRecovered, Rule::Steady) if self.fault.is_none() => {
                &["not_recovered/recovered", "outage/no_outage", "unavailable/steady"]
            }
            (Kind::NotRecovered, Rule::Steady) => {
                &["not_recovered/recovered", "not_recovered/serves", "outage/no_outage"]
            }
            _ => &[],
        }
    }

    /// The text with the doubt.
    pub fn reason(&self) -> String {
        self.doubt
            .as_ref()
            .map_or_else(|| self.text.clone(), |doubt| format!("{}, but {}", self.text, doubt.text))
    }

    /// The finding in one line: how often, at which member, and when.
    pub fn title(&self) -> &str {
        self.title.as_ref().unwrap_or(&self.text)
    }

    /// The same, cut to the width of a terminal.
    pub fn headline(&self) -> String {
        short_line(self.title(), HEADLINE_WIDTH)
    }

    /// Equal for two occurrences of the same failure, whatever their times, faults, values and nodes:
    /// `wrong_answer/consistency/lost`, `crash/no_crash/KeyError@db`.
    pub fn signature(&self) -> String {
        let (kind, rule) = match &self.rule {
            // Timing decides whether a member exits before or after it counts as started.
            Rule::Restarts if self.cause.is_some() => (Kind::Crash, &Rule::NoCrash),
            rule => (self.kind, rule),
        };
        let mut signature = format!("{}/{}", kind.name(), rule.name());
        signature.extend(self.variant.iter().map(|variant| format!("/{}", variant.name())));
        signature.extend(self.cause.iter().map(|cause| format!("/{cause}")));
        let roles: BTreeSet<_> = self.members.iter().filter_map(Member::role).collect();
        signature.extend(roles.into_iter().flat_map(|role| ["@", role]));
        signature
    }
}
