//! What a hunt has tried and found, as JSON and in words.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use evaluation_analysis::{absences::Absences, verdict::Verdict};
use evaluation_report::quoted;
use loadgen_judge::{
    excuses,
    search::{Gaps, Hunt},
};
use loadgen_record::{
    excused::Excused,
    properties::{Source, Status},
    quantity::counted,
    read::escape,
};
use loadgen_run::atomicity::Probed;
use loadgen_scenario::Fault;
use serde::Serialize;

use crate::hunt::{
    calls::CallCoverage,
    coverage::Coverage,
    doubts::{Doubts, Resolution},
    findings::{Findings, Reproduction, Smallest},
    growth::Suspicion,
    outcome::{Hit, Outcome},
    probe_report,
    properties::Totals,
};

/// How many reasons for undecided runs are listed.
const LISTED: usize = 3;
/// How many unreached properties are listed.
const UNREACHED: usize = 20;
/// How many faults of a finding are listed.
const FAULTS: usize = 10;

/// The runs of a search, without those that shrink a finding.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Summary {
    pub(crate) seed: u64,
    /// Until the finding, or the end.
    pub(crate) seconds: f64,
    pub(crate) runs: u64,
    pub(crate) undecided: u64,
    undecided_reasons: Vec<String>,
    /// Why the search ended early.
    pub(crate) interrupted: Option<String>,
    operations: u64,
    /// How many faults of each type took effect.
    faults: BTreeMap<String, u64>,
    /// The types that did so in a decided run. Only they count for a pass.
    #[serde(skip)]
    decided: BTreeSet<String>,
    /// What faults were expected to cause.
    excused: Vec<Excused>,
    /// What was not tried, and why.
    pub(crate) not_tried: BTreeMap<String, String>,
    /// That of the first finding.
    pub(crate) smallest: Option<Smallest>,
    pub(crate) findings: Findings,
    /// The page that lists them.
    pub(crate) page: Option<PathBuf>,
    /// The directory of the last undecided run.
    pub(crate) undecided_run: Option<PathBuf>,
    /// The operations of the largest run that aged the system.
    pub(crate) aged_operations: u64,
    /// Growth that no longer run has seen level off.
    pub(crate) growth: Option<Suspicion>,
    pub(crate) coverage: Coverage,
    properties: Totals,
    /// How many trials were begun.
    pub(crate) trials: u64,
    pub(crate) doubts: Doubts,
    pub(crate) shard: Option<String>,
    pub(crate) call_points: CallCoverage,
    pub(crate) absences: Absences,
    /// What the probes have covered. Its `broken` has only the states to review.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) probes: Option<Probed>,
    /// Whether limits were dropped from a scenario whose workload checks nothing.
    #[serde(skip)]
    pub(crate) has_dropped_checks: bool,
    /// For how long the control of excused exits had load.
    #[serde(skip)]
    pub(crate) exit_control_s: Option<f64>,
    /// The requests that write, and that no `[rule]` follows to their rows, if nothing but such rules checks the data.
    #[serde(skip)]
    pub(crate) unchecked_writes: Vec<String>,
    /// Whether the workload has a checker.
    #[serde(skip)]
    pub(crate) checks_history: bool,
}

impl Summary {
    /// Counts a run, but not its findings. Returns whether it was decided.
    pub(crate) fn add(&mut self, outcome: &Outcome, faults: &[Fault]) -> bool {
        self.operations += outcome.operations;
        self.properties.add(&outcome.properties);
        self.absences.merge(&outcome.absences);
        for (kind, why) in outcome.ineffective.iter().filter(|(kind, _)| !self.faults.contains_key(kind)) {
            self.not_tried.insert(kind.clone(), why.clone());
        }
        self.undecided_reasons
            .extend(outcome.fault_error.clone().filter(|_| self.undecided_reasons.len() < LISTED));
        // An accepted crash may have kept the checker from seeing another failure.
        let fails =
            outcome.findings.iter().any(|finding| self.findings.reason(finding, outcome, faults).is_none());
        let undecided = outcome.undecided.as_ref().filter(|_| !fails);
        match undecided {
            Some(why) => self.add_undecided(why.clone()),
            None => self.runs += 1,
        }
        outcome.effective.iter().for_each(|hit| self.add_fault(hit, faults, undecided.is_none()));
        outcome.excused.iter().for_each(|one| one.clone().add_to(&mut self.excused));
        undecided.is_none()
    }

    /// Counts one of the faults of a run.
    pub(crate) fn add_fault(&mut self, hit: &Hit, faults: &[Fault], is_decided: bool) {
        *self.faults.entry(hit.kind.clone()).or_default() += 1;
        self.decided.extend(is_decided.then(|| hit.kind.clone()));
        self.not_tried.remove(&hit.kind);
        self.coverage.add(hit, is_decided);
        faults.get(hit.index).inspect(|fault| self.call_points.add(fault));
    }

    pub(crate) fn add_undecided(&mut self, why: String) {
        self.runs += 1;
        self.undecided += 1;
        if self.undecided_reasons.len() < LISTED && !self.undecided_reasons.contains(&why) {
            self.undecided_reasons.push(why);
        }
    }

    /// The verdict, and the reason if it is no pass.
    pub(crate) fn verdict(&self) -> (Verdict, Option<String>) {
        let mut writes = self.call_points.unbroken_writes();
        writes.retain(|call| self.probes.as_ref().is_none_or(|probed| !probed.reset_calls.contains(call)));
        let hunt = Hunt {
            runs: self.runs,
            undecided: self.undecided,
            failures: self.findings.failures().count() as u64,
            interrupted: self.interrupted.as_deref(),
            open_doubt: self.doubts.first_open().map(|doubt| &*doubt.text),
            checks_nothing: self.has_dropped_checks && self.properties.examined_by().next().is_none(),
            has_faults: !self.decided.is_empty(),
            gaps: Gaps { members: self.coverage.missed(), writes },
            unanswered: self.properties.unanswered(),
            may_leak: self.growth.as_ref().is_some_and(|growth| growth.is_undecided),
        };
        hunt.verdict()
    }

    /// What a pass means, and what it covers.
    pub(crate) fn success(&self) -> String {
        let result = match self.findings.all.len() as u64 {
            0 if self.doubts.0.iter().any(|one| one.resolution == Resolution::Cleared) => {
                "nothing was found that occurred again".to_owned()
            }
            0 => "nothing was found".to_owned(),
            count => format!("nothing was found but {}", counted(count, "accepted finding")),
        };
        let mut parts = vec![format!("{result}, with {}", counted(self.faults.values().sum(), "fault"))];
        parts.extend(self.probes.iter().map(probe_report::coverage));
        if let (tried, all) = self.coverage.types()
            && tried < all
        {
            parts.push(format!("{tried} of {all} types tried"));
        }
        if let (broken, all @ 1..) = self.call_points.counts() {
            parts.push(format!("{broken} of {all} call points broken"));
        }
        parts.extend(match &self.coverage.never_killed()[..] {
            [] => None,
            names @ ([_] | [_, _]) => Some(format!("{} never killed", names.join(" and "))),
            names => Some(format!("{} members never killed", names.len())),
        });
        parts.push(match (self.checks_history || self.has_data_rule(), &self.unchecked_writes[..]) {
            (false, _) if self.has_probes() => "data not checked under load".to_owned(),
            (false, _) => "data not checked".to_owned(),
            (true, []) => "data checked".to_owned(),
            (true, [only]) => format!("data of {only} not checked"),
            (true, all) => format!("data of {} requests not checked", all.len()),
        });
        parts.join("; ")
    }

    fn has_probes(&self) -> bool {
        self.probes.as_ref().is_some_and(|probed| probed.probes > 0)
    }

    fn has_data_rule(&self) -> bool {
        self.properties.examined_by().any(|source| source != Source::Log)
    }

    pub(crate) fn totals(&self) -> String {
        let shard = self.shard.as_ref().map(|shard| format!(", shard {shard}")).unwrap_or_default();
        let counts = match &self.probes {
            Some(probed) if self.operations == 0 => counted(probed.probes, "probe"),
            _ => self.counts(),
        };
        format!("{:.0} s with seed {}{shard}: {counts}", self.seconds, self.seed)
    }

    /// What else a reader needs to weigh the result, as labels and texts.
    pub(crate) fn remarks(&self) -> Vec<(&'static str, String)> {
        let mut rows = self.probes.as_ref().map(probe_report::remarks).unwrap_or_default();
        rows.extend(self.call_points.describe().map(|text| ("calls", text)));
        for doubt in &self.doubts.0 {
            match doubt.resolution {
                Resolution::Open => rows.push(("in doubt", doubt.text.clone())),
                Resolution::Cleared => {
                    rows.push(("cleared", format!("{}. It did not occur again", doubt.text)));
                }
                Resolution::Expected if doubt.is_of_isolation => {}
                Resolution::Expected => {
                    rows.push(("excused", format!("{}. It does so without a fault too", doubt.text)));
                }
                Resolution::Confirmed => {}
            }
        }
        for service in self.coverage.unexercised() {
            rows.push((
                "unused",
                format!("the load does not exercise {service}: stopping it changed no answer and no check"),
            ));
        }
        if self.aged_operations > 0 {
            rows.push(("aged", format!("up to {} in one run", counted(self.aged_operations, "operation"))));
        }
        rows.extend(self.growth.iter().map(|growth| ("growth", growth.to_string())));
        rows.extend(self.excused.iter().map(|one| ("excused", excuses::describe(one))));
        let verdict = self.verdict().0;
        let control = self.exit_control_s.filter(|_| verdict == Verdict::Pass);
        rows.extend(
            control.map(|seconds| ("control", format!("no member exited in {seconds:.0} s without faults"))),
        );
        let data = match (self.checks_history, self.has_data_rule()) {
            (true, _) => "checked by the workload",
            (false, true) => "checked only as far as your rules and test commands look at it",
            (false, false) if self.has_probes() => {
                "checked only by the probes; a [check] would also look at it under load"
            }
            (false, false) => {
                "not checked beyond single answers; hunt with --learn, or add a [check], to find lost or wrong data"
            }
        };
        let unchecked = Some(self.unchecked_writes.join(", ")).filter(|names| !names.is_empty());
        let gap =
            unchecked.map(|names| format!("; no rule follows the writes of {names}")).unwrap_or_default();
        rows.extend((verdict == Verdict::Pass).then(|| ("data", format!("{data}{gap}"))));
        let [passed, unreached] =
            [Status::Pass, Status::NotReached].map(|status| self.properties.with(status).count());
        if passed + unreached > 0 {
            rows.push(("properties", format!("{passed} passed, {unreached} not reached")));
        }
        for property in self.properties.with(Status::NotReached).take(UNREACHED) {
            rows.push(("not reached", format!("{} ({})", property.title(), property.kind.name())));
        }
        if unreached > UNREACHED {
            rows.push(("", "--json lists the others".to_owned()));
        }
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        self.not_tried.iter().for_each(|(what, why)| by_reason.entry(why).or_default().push(what));
        rows.extend(by_reason.iter().map(|(why, what)| ("not tried", format!("{}: {why}", what.join(", ")))));
        let Findings { all, accept } = &self.findings;
        let unused = accept.iter().filter(|one| {
            all.iter()
                .all(|entry| entry.signature != one.signature && entry.accepted.as_ref() != Some(&one.reason))
        });
        rows.extend(unused.map(|one| ("not seen", format!("the accepted finding {}", one.signature))));
        rows.extend(self.undecided_reasons.iter().map(|why| ("undecided", why.clone())));
        rows.extend(
            self.undecided_run.iter().map(|run| ("inspect", format!("evaluation report {}", run.display()))),
        );
        rows.extend(self.interrupted.iter().map(|why| ("ended early", why.clone())));
        rows
    }

    pub(crate) fn counts(&self) -> String {
        let runs = counted(self.runs, "run");
        let faults = counted(self.faults.values().sum::<u64>(), "fault");
        let found = match self.findings.all.len() as u64 {
            0 => String::new(),
            count => format!(", {}", counted(count, "finding")),
        };
        format!(
            "{runs} ({} undecided), {}, {faults}, {}{found}",
            self.undecided,
            counted(self.trials, "trial"),
            counted(self.operations, "operation")
        )
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |label: &str, text: &str| {
            writeln!(f, "{}", format!("{label:<11} {}", escape::line(text)).trim_end())
        };
        row("hunt", &self.totals())?;
        for entry in &self.findings.all {
            let label = if entry.accepted.is_some() { "accepted" } else { "finding" };
            row("", "")?;
            row(label, &entry.text)?;
            for line in entry.probe.iter().flat_map(probe_report::lines) {
                row("", &line)?;
            }
            entry.harm.iter().try_for_each(|harm| row("harm", harm.label()))?;
            entry.trial.iter().try_for_each(|trial| row("trial", trial))?;
            row("signature", &entry.signature)?;
            row(
                "occurred",
                &format!("in {}, first after {:.0} s", counted(entry.runs, "run"), entry.seconds),
            )?;
            entry.accepted.iter().try_for_each(|reason| row("reason", reason))?;
            entry.caveat.iter().try_for_each(|caveat| row("note", caveat))?;
            let Some(Smallest { scenario, faults, shrunk_from, reproduction }) = &entry.smallest else {
                continue;
            };
            match faults.len() {
                _ if entry.probe.is_some() => row("smallest", "one request, and one fault")?,
                count if count > *shrunk_from => {
                    row("smallest", &format!("{count} faults, which repeat its trial"))?;
                }
                count @ 2.. if count == *shrunk_from => {
                    row("smallest", &format!("{count} faults; none was removed"))?;
                }
                count => row("smallest", &format!("{count} of {}", counted(*shrunk_from as u64, "fault")))?,
            }
            faults.iter().take(FAULTS).try_for_each(|fault| row("", fault))?;
            faults.get(FAULTS).map_or(Ok(()), |_| row("", "…"))?;
            row("reproduces", &reproduction.to_string())?;
            row("scenario", &scenario.display().to_string())?;
        }
        if let Some(Smallest { scenario, .. }) = &self.smallest {
            let command = format!("evaluation replay {}", quoted(&scenario.to_string_lossy()));
            row("next", &format!("`{command}` repeats the finding; report.md beside it is the bug report"))?;
            if self.page.is_none() {
                let reviews = self.probes.iter().flat_map(probe_report::remarks);
                reviews
                    .filter(|_| self.interrupted.is_some())
                    .try_for_each(|(label, text)| row(label, &text))?;
                return self.interrupted.iter().try_for_each(|why| row("ended early", why));
            }
        }
        if !self.findings.all.is_empty() {
            row("", "")?;
        }
        for (index, line) in self.coverage.table().iter().enumerate().filter(|_| !self.faults.is_empty()) {
            row(if index == 0 { "tried" } else { "" }, line)?;
        }
        let answers = self.absences.rows();
        let width =
            |column: usize| answers.iter().map(|cells| cells[column].chars().count()).max().unwrap_or(0);
        for (index, [service, request, answer]) in answers.iter().enumerate() {
            let text = format!("{service:0$}  {request:1$}  {answer}", width(0), width(1));
            row(if index == 0 { "while away" } else { "" }, &text)?;
        }
        if !answers.is_empty() {
            row(
                "",
                "look for answers that would mislead a user, such as 401 or 404; only a rule fails them",
            )?;
        }
        self.remarks().iter().try_for_each(|(label, text)| row(label, text))?;
        self.page.iter().try_for_each(|page| row("page", &page.display().to_string()))
    }
}

impl fmt::Display for Reproduction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.runs {
            0 => f.write_str("not measured; raise --shrink-limit"),
            runs => write!(f, "in {} of {}", self.failed, counted(runs.into(), "run")),
        }
    }
}
