//! The verdict about all runs of a hunt or a replay.

use loadgen_record::quantity::counted;

use crate::verdict::Verdict;

const ONLY_LIMITS: &str = "the scenario's only checks are limits, which a hunt drops because faults break them; replace them \
                           with answers of type = \"violation\", or add a [check]";

/// What a pass requires of the faults in decided runs, and they have not done.
#[derive(Debug, Clone, Default)]
pub struct Gaps<'a> {
    /// The members that were not killed or, if no kill is allowed, had no fault.
    pub members: Vec<&'a str>,
    /// The calls that write, and were not broken.
    pub writes: Vec<String>,
}

impl Gaps<'_> {
    fn reason(&self) -> Option<String> {
        let what = match (&self.members[..], &self.writes[..]) {
            ([], []) => return None,
            ([], [only]) => format!("the write `{only}` was not broken"),
            ([], all @ [first, ..]) => format!("{} writes were not broken, such as `{first}`", all.len()),
            (members, _) => format!("no fault took effect on {}, or no kill", members.join(", ")),
        };
        Some(format!("{what}; raise --time-limit"))
    }
}

/// What a hunt has seen.
#[derive(Debug, Clone, Default)]
pub struct Hunt<'a> {
    /// How many runs it has made.
    pub runs: u64,
    /// How many of those were undecided.
    pub undecided: u64,
    /// How many distinct findings are not accepted.
    pub failures: u64,
    /// Why it ended early.
    pub interrupted: Option<&'a str>,
    /// The first doubt that no further run has removed.
    pub open_doubt: Option<&'a str>,
    /// Whether limits were dropped from a scenario that checks nothing else.
    pub checks_nothing: bool,
    /// Whether any fault took effect in a decided run.
    pub has_faults: bool,
    /// Where none did.
    pub gaps: Gaps<'a>,
    /// A request with a rule, if none of those ever succeeded.
    pub unanswered: Option<&'a str>,
    /// Whether memory kept growing.
    pub may_leak: bool,
}

impl Hunt<'_> {
    /// The verdict, and the reason if it is no pass.
    pub fn verdict(&self) -> (Verdict, Option<String>) {
        let &Self { runs, undecided, failures, .. } = self;
        let when = |applies: bool, why: &str| applies.then(|| why.to_owned());
        let reasons = [
            when(failures > 0, &format!("{} in {}", counted(failures, "finding"), counted(runs, "run"))),
            self.interrupted.or(self.open_doubt).map(str::to_owned),
            when(runs == 0, "no run ended in time; raise --time-limit"),
            when(self.checks_nothing, ONLY_LIMITS),
            when(!self.has_faults, "no fault took effect in a decided run"),
            when(2 * undecided > runs, &format!("{undecided} of {runs} runs were undecided")),
            self.gaps.reason(),
            self.unanswered.map(|name| {
                format!("{name} never succeeded, so its rule was not tested; see `evaluation try`")
            }),
            when(self.may_leak, "a node may leak memory; say what is too much with --limit 'memory < 500MB'"),
        ];
        let reason = reasons.into_iter().flatten().next();
        (Verdict::of(failures > 0, reason.is_some()), reason)
    }
}

/// What the repeats of a finding have shown.
#[derive(Debug, Clone, Default)]
pub struct Replay<'a> {
    /// The signature of the failure, if there was one.
    pub failure: Option<&'a str>,
    /// A violation that may not be the system's. No later run clears it.
    pub doubt: Option<&'a str>,
    /// How many runs have passed.
    pub passed: u32,
    /// How many have to.
    pub needed: u32,
    /// Why no more were made, unless the time was up.
    pub given_up: Option<String>,
}

impl Replay<'_> {
    /// The verdict, and the reason if it is no pass.
    pub fn verdict(self) -> (Verdict, Option<String>) {
        let Self { failure, doubt, passed, needed, given_up } = self;
        let too_few = (passed < needed).then(|| {
            given_up
                .unwrap_or_else(|| format!("only {passed} of {needed} runs were made; raise --time-limit"))
        });
        let reason = failure.or(doubt).map(str::to_owned).or(too_few);
        (Verdict::of(failure.is_some(), reason.is_some()), reason)
    }
}
