//! The rule that decides whether one version is worse than another.

use std::collections::BTreeSet;

use evaluation_analysis::{
    inference::{Estimate, more_in_pairs},
    verdict::Verdict,
};
use loadgen_record::quantity::percent;
use rand::Rng;

use super::{
    Limits, Looks, Metric, Numbers,
    broken::{blind, broken, broken_by},
    estimates::{ALPHA, DOUBTED_P, MIN_FAULTS, MIN_RUNS, Whole, estimates, is_exact},
    pairs::{differences, is_alternating},
};

/// Elections in this many runs of the head are doubted if the base has none.
const FEW_RUNS: usize = 3;

/// The result for one metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// It is not worse than its limit.
    Holds,
    /// It is worse, beyond the limit and beyond chance.
    Regressed,
    /// The runs do not show whether it is worse.
    Undecided,
}

impl Finding {
    /// The name used in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::Regressed => "regressed",
            Self::Undecided => "undecided",
        }
    }
}

/// One metric of all pairs.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// The metric that was compared.
    pub metric: Metric,
    /// The median of the base's runs.
    pub base: f64,
    /// The median of the head's.
    pub head: f64,
    /// How much worse the head is.
    pub worse: Estimate,
    /// How much worse it may be: 0.05 is 5 %.
    pub limit: f64,
    /// Whether the metric regressed, given the estimate and the limit.
    pub finding: Finding,
}

/// Whether the head is worse than the base.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// Passes if everything holds, fails if something regressed.
    pub verdict: Verdict,
    /// Why it does not pass, most serious first.
    pub reasons: Vec<String>,
    /// Remarks that do not change the verdict.
    pub notes: Vec<String>,
    /// Every metric that could be compared.
    pub rows: Vec<Row>,
    /// How many leaders were elected during the load, in the base's runs and in the head's.
    pub elections: [u64; 2],
    /// The probability of a false alarm about each metric.
    pub p: f64,
    /// How many pairs count.
    pub pairs: usize,
    /// The index of the pair that shows the regression best.
    pub worst: Option<usize>,
}

impl Decision {
    /// Adds runs of the head that have no counterpart. They are not compared, but a violation always fails.
    pub fn add_unpaired(&mut self, heads: &[Numbers]) {
        self.notes.extend(heads.iter().filter_map(broken_by));
        let found: Vec<String> = heads.iter().filter_map(violations).collect();
        if !found.is_empty() {
            self.verdict = Verdict::Fail;
            self.reasons.splice(0..0, found);
        }
    }

    /// Adds that a metric with a limit was not compared.
    pub(crate) fn doubt_unmeasured(&mut self, metric: &str) {
        self.doubt(format!("{metric} has a limit, but the runs do not measure it"));
    }

    /// Adds a reason why it cannot pass.
    pub(crate) fn doubt(&mut self, reason: String) {
        self.reasons.push(reason);
        if self.verdict == Verdict::Pass {
            self.verdict = Verdict::Inconclusive;
        }
    }
}

/// Lets no scenario pass while a metric for which a limit was `asked` was compared in none of them.
pub fn require<'a>(asked: impl IntoIterator<Item = &'a Metric>, decisions: &mut [(String, Decision)]) {
    for metric in asked {
        if decisions.iter().flat_map(|(_, decision)| &decision.rows).any(|row| row.metric == *metric) {
            continue;
        }
        for (_, decision) in &mut *decisions {
            decision.doubt_unmeasured(&metric.to_string());
        }
    }
}

/// What checks have found in a run, in words.
fn violations(run: &Numbers) -> Option<String> {
    let found = run.violations.join(", ");
    (!found.is_empty()).then(|| format!("{}: a check found violations: {found}", run.run.display()))
}

/// Compares pairs of runs, one of the base and one of the head. Each pair must have been executed in random order. If the
/// runs were
/// `disturbed` by other programs, as described in words, only the findings of checks count.
///
/// # Errors
/// If two runs cannot be compared. The error describes the differences.
pub fn decide(
    pairs: &[[Numbers; 2]],
    limits: &Limits,
    looks: Looks,
    disturbed: Option<&str>,
    random: &mut impl Rng,
) -> Result<Decision, Vec<String>> {
    let differences = differences(pairs);
    if !differences.is_empty() {
        return Err(differences);
    }
    let whole: Vec<(usize, &[Numbers; 2])> = pairs
        .iter()
        .enumerate()
        .filter(|(_, pair)| pair.iter().all(|run| run.interrupted.is_none()))
        .collect();
    let elections = [0, 1].map(|side| whole.iter().map(|(_, pair)| pair[side].elections).sum());
    let estimates = estimates(&whole, looks, random);
    let p = ALPHA / looks.tests(estimates.len()) as f64;

    let in_turns = is_alternating(pairs) || pairs.iter().flatten().all(Numbers::is_simulated);
    let mut rows: Vec<Row> = estimates
        .into_iter()
        .map(|(metric, [base, head], worse)| {
            let usual = limits.of(&metric);
            let limit = if is_exact(&metric, &whole) { limits.of_exact(&metric) } else { usual };
            let most = limit.ln_1p();
            let finding = match () {
                () if !in_turns && !metric.is_count() => Finding::Undecided,
                () if worse.low > most && worse.p < p => Finding::Regressed,
                // An exact count may be a little higher with one seed, and lower with another.
                () if worse.low <= most && worse.high <= usual.max(limit).ln_1p() => Finding::Holds,
                () => Finding::Undecided,
            };
            Row { metric, base, head, worse, limit, finding }
        })
        .collect();
    let of = |finding: Finding| rows.iter().filter(move |row| row.finding == finding);
    let name = |row: &Row| row.metric.name(limits.profile.names);
    let broken = broken(&whole, p);

    let mut failures: Vec<String> = pairs.iter().filter_map(|[_, head]| violations(head)).collect();
    let mut doubts = Vec::new();
    let mut measured = Vec::new();
    let more_elections = format!("{} elections instead of {}", elections[1], elections[0]);
    let mut notes = notes(pairs);
    match more_in_pairs(whole.iter().map(|(_, pair)| pair.each_ref().map(|run| run.elections))) {
        chance if chance < p => measured.push(more_elections),
        chance if chance < DOUBTED_P => doubts.push(format!("{more_elections}, which may be chance")),
        _ if elections[0] == 0
            && whole.iter().filter(|(_, pair)| pair[1].elections > 0).count() >= FEW_RUNS =>
        {
            doubts.push(format!("{more_elections}, which may be chance"));
        }
        _ if elections[1] > elections[0] => {
            notes.push(format!("{more_elections}, but in too few pairs to count"));
        }
        _ => {}
    }
    measured
        .extend(of(Finding::Regressed).map(|row| format!("{} is worse by {}", name(row), row.interval())));
    // A limit may be on a time.
    let trusted = if in_turns { &mut measured } else { &mut doubts };
    trusted.extend(broken.failures);
    match disturbed {
        None => failures.append(&mut measured),
        Some(why) => {
            doubts.push(why.to_owned());
            doubts.append(&mut measured);
        }
    }
    doubts.extend(broken.doubts);
    doubts.extend(unseen(pairs, &whole, &rows, limits));
    notes.extend(too_rare(&rows, limits));
    if !in_turns {
        let why = "a slower machine would look like a slower program";
        doubts.push(format!("the runs of base and head were not interleaved: {why}"));
    }
    // A pass says something about latency, however coarse the runs are.
    let is_median = |row: &Row| matches!(row.metric, Metric::Median(_));
    let has_latency = of(Finding::Holds).any(is_median);
    for row in of(Finding::Undecided).filter(|_| in_turns) {
        let doubt =
            format!("{} may be worse by {}; the limit is {}", name(row), row.interval(), percent(row.limit));
        match limits.requires(&row.metric) || row.worse.low > 0.0 || (is_median(row) && !has_latency) {
            true => doubts.push(doubt),
            false => notes.push(format!("{doubt}. It is too noisy to affect the verdict")),
        }
    }
    let verdict = Verdict::of(!failures.is_empty(), !doubts.is_empty());
    let worst = worst(&whole, &rows);
    failures.append(&mut doubts);
    notes.extend(broken.notes);
    let left_out = pairs.iter().filter(|pair| pair.iter().any(|run| run.interrupted.is_some()));
    notes.extend(left_out.filter_map(|[_, head]| broken_by(head)));
    // The table must not say more than the verdict.
    for row in rows.iter_mut().filter(|row| disturbed.is_some() && row.finding == Finding::Regressed) {
        row.finding = Finding::Undecided;
    }
    Ok(Decision { verdict, reasons: failures, notes, rows, elections, p, pairs: whole.len(), worst })
}

/// Names the user's requests whose latency was not compared.
fn too_rare(rows: &[Row], limits: &Limits) -> Option<String> {
    let own = limits.profile.names.own().filter(|(kind, _)| limits.profile.sent.contains(kind));
    let rare = own.filter(|(kind, _)| rows.iter().all(|row| row.metric != Metric::Median(*kind)));
    let rare: Vec<&str> = rare.map(|(_, name)| name).collect();
    (!rare.is_empty()).then(|| format!("too few samples to compare the latency of {}", rare.join(", ")))
}

/// The metrics that were not compared, although they should have been.
fn unseen(pairs: &[[Numbers; 2]], whole: &Whole<'_>, rows: &[Row], limits: &Limits) -> Vec<String> {
    let mut unseen = Vec::new();
    if whole.is_empty() {
        unseen.push("there is no pair of complete runs to compare".to_owned());
    } else if rows.is_empty() {
        unseen.push("the runs have no metric in common".to_owned());
    } else if limits.profile.has_unknown_noise
        && !rows.iter().any(|row| matches!(row.metric, Metric::Median(_)))
    {
        unseen.push("no request type has enough samples to compare its latency".to_owned());
    }
    unseen.extend(blind(whole));
    let missing = missing(whole).filter(|metric| limits.requires(metric));
    unseen.extend(
        missing.map(|metric| format!("{} is missing in runs of the head", metric.name(limits.profile.names))),
    );
    // Runs of the head may be incomplete because of the change.
    let broken = [0, 1].map(|side| pairs.iter().filter(|pair| pair[side].interrupted.is_some()).count());
    if broken[1] > broken[0] {
        unseen
            .push(format!("{} runs of the head are not complete, and {} of the base", broken[1], broken[0]));
    }
    let is_unseen = |(kind, faults): (&String, &Vec<f64>)| {
        !faults.is_empty() && !rows.iter().any(|row| row.metric == Metric::Outage(kind.clone()))
    };
    if whole.iter().flat_map(|(_, pair)| &pair[0].outages).any(is_unseen) {
        let [faults, _] = MIN_FAULTS;
        unseen.push(format!(
            "outages are not compared: that takes {faults} faults of one type on each side, in {MIN_RUNS} pairs"
        ));
    }
    unseen
}

impl Row {
    /// The interval in percent: `+7 to +12 %`.
    pub fn interval(&self) -> String {
        let [low, high] = [self.worse.low, self.worse.high].map(|value| value.exp_m1() * 100.0);
        // Any increase of an exact count is a regression, so it must not be rounded to zero.
        let is_visible = |digits: &usize| low * 10_f64.powi(*digits as i32) > 0.5;
        let digits = (1..=6).find(is_visible).unwrap_or(1);
        match (self.worse.low.is_finite(), self.worse.high.is_finite()) {
            (true, true) => format!("{low:+.digits$} to {high:+.digits$} %"),
            (true, false) => format!("{low:+.digits$} % or more"),
            _ => "an unknown amount".to_owned(),
        }
    }
}

/// The metrics that most runs of the base have, but fewer of the head, or too few of the same pairs to be compared. For instance,
/// too few operations were answered.
fn missing<'a>(pairs: &'a Whole<'_>) -> impl Iterator<Item = &'a Metric> {
    let metrics: BTreeSet<&Metric> = pairs.iter().flat_map(|(_, pair)| pair[0].values.keys()).collect();
    metrics.into_iter().filter(move |metric| {
        let having = |sides: &[usize]| {
            let has = |pair: &[Numbers; 2]| sides.iter().all(|side| pair[*side].values.contains_key(*metric));
            pairs.iter().filter(|(_, pair)| has(pair)).count()
        };
        let (base, head, both) = (having(&[0]), having(&[1]), having(&[0, 1]));
        2 * base >= pairs.len() && (head < base || 2 * both < pairs.len())
    })
}

/// The pair in which the worst regression is at its worst. Without a regression, that of the most undecided metric.
fn worst(pairs: &Whole<'_>, rows: &[Row]) -> Option<usize> {
    let beyond = |row: &&Row| row.worse.value - row.limit.ln_1p();
    let rank = |row: &&Row| (row.finding == Finding::Regressed, row.finding == Finding::Undecided);
    let row = rows.iter().max_by(|a, b| rank(a).cmp(&rank(b)).then(beyond(a).total_cmp(&beyond(b))))?;
    let worsening = |pair: &[Numbers; 2]| {
        let value = |side: usize| match &row.metric {
            Metric::Outage(kind) | Metric::LongOutage(kind) => {
                pair[side].outages.get(kind)?.iter().copied().reduce(f64::max)
            }
            metric => pair[side].values.get(metric).copied(),
        };
        value(0).zip(value(1)).map_or(f64::NEG_INFINITY, |(base, head)| row.metric.worsening(base, head))
    };
    let worst = pairs.iter().max_by(|a, b| worsening(a.1).total_cmp(&worsening(b.1)));
    worst.map(|(place, _)| *place)
}

fn notes(pairs: &[[Numbers; 2]]) -> Vec<String> {
    let mut notes = Vec::new();
    let interrupted = pairs.iter().flatten().filter_map(|run| Some((run, run.interrupted.as_ref()?)));
    notes.extend(interrupted.map(|(run, why)| {
        format!("{} is not complete, and its pair does not count: {why}", run.run.display())
    }));
    let wrong = pairs.iter().map(|pair| &pair[0]).filter(|run| !run.violations.is_empty());
    notes.extend(wrong.map(|run| {
        format!(
            "{}, a run of the base: a check found violations: {}",
            run.run.display(),
            run.violations.join(", ")
        )
    }));
    // Runs that can be compared have the same load.
    notes.extend(pairs.first().and_then(|pair| pair[0].caveat).map(str::to_owned));
    notes
}
