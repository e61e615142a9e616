//! The verdict of a search, and its summary in words. Pure.

use std::{path::Path, time::Duration};

use evaluation_analysis::verdict::Verdict;
use evaluation_report::{ci, terminal};
use humantime::format_duration;
use loadgen_record::{
    quantity::{counted, percent},
    read::escape,
};

use super::{
    plan::{Plan, number},
    search::{Bounds, Outcome},
    step::Step,
};

/// Why a search ended.
pub(super) enum End {
    Complete,
    Interrupted,
    /// It could not go on, for this reason.
    Aborted(String),
    /// The system did this, which it must not do at any rate.
    Violation(String),
}

/// The result of a search.
pub(super) struct Summary {
    pub(super) name: String,
    pub(super) plan: Plan,
    pub(super) steps: Vec<Step>,
    /// Empty after a violation.
    pub(super) bounds: Bounds,
    pub(super) verdict: Verdict,
    pub(super) headline: String,
    pub(super) took: Duration,
}

impl Summary {
    pub(super) fn new(
        name: String,
        plan: Plan,
        steps: Vec<Step>,
        bounds: Bounds,
        end: &End,
        took: Duration,
    ) -> Self {
        let bounds = match end {
            End::Violation(_) => Bounds { met: None, not_met: None, generator: None, unsteady: Vec::new() },
            _ => bounds,
        };
        let mut summary =
            Self { name, plan, steps, bounds, verdict: Verdict::Inconclusive, headline: String::new(), took };
        (summary.verdict, summary.headline) = summary.judge(end);
        summary
    }

    fn judge(&self, end: &End) -> (Verdict, String) {
        let Bounds { met, not_met, generator, .. } = self.bounds;
        let known = self
            .capacity()
            .map_or_else(|| "the capacity is unknown".to_owned(), |rate| format!("the capacity is {rate}"));
        let why = match (end, met, not_met) {
            (End::Violation(what), ..) => return (Verdict::Fail, what.clone()),
            (End::Interrupted, ..) => "the search was interrupted",
            (End::Aborted(why), ..) => why,
            (End::Complete, Some(_), Some(_)) => return (Verdict::Pass, known),
            (End::Complete, Some(met), None) if met >= self.plan.range.highest => {
                return (Verdict::Pass, format!("{known}, the top of the range"));
            }
            (End::Complete, None, Some(rate)) if rate <= self.plan.range.lowest => {
                let why = self.reason(rate, Outcome::NotMet).unwrap_or_default();
                return (
                    Verdict::Fail,
                    format!("even at the lowest rate, {}, {why}", self.plan.per_second(rate)),
                );
            }
            _ if generator.is_some() => "the load generator was the bottleneck",
            _ => "steps disagreed or were undecided",
        };
        (Verdict::Inconclusive, format!("{known}: {why}"))
    }

    /// The capacity with its uncertainty and its faults, in words.
    pub(super) fn capacity(&self) -> Option<String> {
        let met = self.bounds.met?;
        let faults = self.faults();
        let faults =
            if faults.is_empty() { String::new() } else { format!(" with {}", faults.join(" and ")) };
        Some(match self.bounds.not_met {
            Some(not_met) => format!(
                "{} (upper bound {}, +{}){faults}",
                self.plan.per_second(met),
                number(not_met),
                percent(not_met / met - 1.0)
            ),
            None => format!("at least {}{faults}", self.plan.per_second(met)),
        })
    }

    pub(super) fn faults(&self) -> Vec<String> {
        let faults = self.plan.base.faults.iter();
        faults.map(|fault| format!("{} of {}", fault.kind.name(), fault.target)).collect()
    }

    pub(super) fn limits(&self) -> Vec<&str> {
        self.plan.base.pass.limits.iter().map(|limit| limit.text.as_str()).collect()
    }

    fn at(&self, rate: f64) -> impl DoubleEndedIterator<Item = &Step> {
        self.steps.iter().filter(move |step| step.rate == rate && step.outcome != Outcome::Invalid)
    }

    fn reason(&self, rate: f64, outcome: Outcome) -> Option<&str> {
        self.at(rate).rfind(|step| step.outcome == outcome)?.reason.as_deref()
    }

    /// How the load generator was the bottleneck, with the remedy.
    pub(super) fn generator(&self) -> Option<&str> {
        self.reason(self.bounds.generator?, Outcome::Generator)
    }

    /// The labelled rows below the headline.
    pub(super) fn rows(&self) -> Vec<(&'static str, String)> {
        let Bounds { met, not_met, generator, unsteady } = &self.bounds;
        let bound = |rate: Option<f64>, outcome| {
            let rate = rate?;
            let step = self.at(rate).rfind(|step| step.outcome == outcome)?;
            let what = step.reason.clone().unwrap_or_else(|| step.figures.describe());
            Some(format!("{} in {}: {what}", self.plan.per_second(rate), self.share(rate, outcome)))
        };
        let shares = unsteady
            .iter()
            .map(|rate| format!("{}/s met in {}", number(*rate), self.share(*rate, Outcome::Met)));
        let undecided = unsteady.iter().find_map(|rate| self.reason(*rate, Outcome::Undecided));
        let warmup = format_duration(self.plan.warmup);
        let cpu = met.and_then(|rate| self.at(rate).next_back()).and_then(|step| {
            let machine = step.figures.machine_cpu_percent?;
            let generator = step.figures.generator_cpu_percent?;
            Some(format!(
                "at {}, this machine was {machine} % busy; the load generator used {generator} %",
                self.plan.per_second(step.rate)
            ))
        });
        let has_faults = !self.plan.base.faults.is_empty();
        let advice = match (met, not_met) {
            (None, Some(_)) if has_faults => Some(
                "--rate A..B tries lower rates; if the failover takes longer than the warm-up, raise --warmup",
            ),
            (None, Some(_)) => Some("--rate A..B tries lower rates"),
            _ if !unsteady.is_empty() => Some("a longer --duration or a quieter machine narrows the result"),
            _ => None,
        };
        let steps = format!(
            "{} in {}; each measures for {} after a warm-up of {warmup}",
            counted(self.steps.len() as u64, "step"),
            format_duration(Duration::from_secs(self.took.as_secs())),
            format_duration(self.plan.length(met.or(*not_met).unwrap_or(self.plan.range.first))),
        );
        let violation = self
            .steps
            .last()
            .filter(|step| step.outcome == Outcome::Violation)
            .and_then(|step| step.run.as_ref());
        let is_outlier = |step: &&Step| step.outcome != Outcome::Met && Some(step.rate) < *met;
        let outliers = self.steps.iter().filter(is_outlier).count() as u64;
        let outliers = (outliers > 0).then(|| {
            format!("{} at lower rates did not pass, but repetitions did", counted(outliers, "step"))
        });
        let rows = [
            ("met", bound(*met, Outcome::Met)),
            ("unsteady", (!unsteady.is_empty()).then(|| shares.collect::<Vec<_>>().join(", "))),
            ("outliers", outliers),
            ("undecided", undecided.map(str::to_owned)),
            ("not met", bound(*not_met, Outcome::NotMet)),
            ("generator", bound(*generator, Outcome::Generator)),
            (
                "violation",
                violation.map(|run| format!("see {}", run.join(evaluation_report::file::HTML).display())),
            ),
            ("limits", Some(format!("{}, no growing backlog", self.limits().join(", ")))),
            (
                "faults",
                has_faults.then(|| {
                    format!("{}, from the warm-up to the end of each step", self.faults().join(", "))
                }),
            ),
            ("CPU", cpu),
            ("search", Some(steps)),
            ("note", advice.map(str::to_owned)),
        ];
        rows.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
    }

    /// How many of the steps at a rate had this outcome: `1 of 3 steps`.
    fn share(&self, rate: f64, outcome: Outcome) -> String {
        let count = self.at(rate).filter(|step| step.outcome == outcome).count();
        format!("{count} of {}", counted(self.at(rate).count() as u64, "step"))
    }

    /// The summary for a terminal.
    pub(super) fn text(&self, html: &Path) -> String {
        format!(
            "{}: {}\n\n{}\nreport: {}\n",
            self.verdict.name(),
            escape::line(&self.headline),
            terminal::labelled(&self.rows()),
            escape::line(&html.display().to_string())
        )
    }

    /// Steps are no test cases: those above the capacity are meant to fail.
    pub(super) fn suite(&self) -> ci::Suite {
        let reasons =
            Vec::from_iter([self.headline.as_str()].into_iter().chain(self.generator()).map(str::to_owned));
        ci::Suite {
            name: format!("{} capacity", self.name),
            verdict: ci::Outcome::of(self.verdict, &reasons),
            cases: Vec::new(),
        }
    }
}

/// A step in one line.
pub(super) fn describe(step: &Step, plan: &Plan) -> String {
    let what = step.reason.clone().unwrap_or_else(|| step.figures.describe());
    format!("{}: {}: {what}", plan.per_second(step.rate), step.outcome.name().replace('_', " "))
}
