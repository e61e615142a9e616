//! The rule that decides whether one version is worse than another.

use std::collections::BTreeSet;

use evaluation_analysis::{
    inference::{MIN_PAIRS, more_in_pairs},
    verdict::Verdict,
};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

use super::{
    Finding, Limits, Looks, Row,
    broken::{blind, broken, broken_by},
    estimates::{ALPHA, MIN_FAULTS, MIN_RUNS, estimates, is_exact, may_hide},
    pairs::{Pair, Whole, is_alternating, unlike},
    row::DOUBTED_P,
};
use crate::runs::{Metric, Profile, Run, SHORTEST_MS, facts::Difference, remarks};

/// Elections in this many runs of the head are doubted if the base has none.
const FEW_RUNS: usize = 3;

/// How runs are compared.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rule<'a> {
    pub(crate) limits: &'a Limits,
    pub(crate) looks: Looks,
    /// The keys of the scenario in which the sides may differ.
    pub(crate) varied: &'a [String],
}

/// Whether the head is worse than the base, in one scenario.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Decision {
    /// The scenario's name.
    pub(crate) name: String,
    /// What the base and the head are, if known.
    pub(crate) versions: Option<[String; 2]>,
    /// The runs of the base and those of the head, in the order of their pairs.
    pub(crate) runs: [Vec<Run>; 2],
    /// Passes if everything holds, fails if something regressed.
    pub(crate) verdict: Verdict,
    /// Whether nothing but noise keeps it from passing, if anything does.
    pub(crate) can_pass: bool,
    /// Whether further pairs are needless.
    pub(crate) is_clear: bool,
    /// Whether the runs of each pair were made at the same time, if that is known.
    pub(crate) at_once: Option<bool>,
    /// Why it does not pass, most serious first.
    pub(crate) reasons: Vec<String>,
    /// Remarks that do not change the verdict.
    pub(crate) notes: Vec<String>,
    /// Every metric that could be compared.
    pub(crate) rows: Vec<Row>,
    /// How many leaders were elected during the load, in the base's runs and in the head's.
    pub(crate) elections: [u64; 2],
    /// The probability of a false alarm about each metric.
    pub(crate) p: f64,
    /// How many pairs count.
    pub(crate) pairs: usize,
    /// The index of the pair that shows the regression best.
    pub(crate) worst: Option<usize>,
}

impl Decision {
    /// After how many such pairs the p99 of each downtime can be compared whose median was.
    pub(crate) fn pairs_for_tails(&self) -> usize {
        let needs = self.rows.iter().filter_map(|row| {
            let Metric::Faults(time, _, kind) = &row.metric else { return None };
            let faults = |runs: &Vec<Run>| {
                runs.iter().filter_map(|run| Some(run.times(*time, kind)?.count())).sum::<usize>()
            };
            Some((MIN_FAULTS[1] * self.pairs).div_ceil(self.runs.iter().map(faults).min()?))
        });
        needs.max().unwrap_or(0)
    }

    /// Adds a reason why it cannot pass, which is not noise.
    pub(crate) fn block(&mut self, reason: String) {
        self.can_pass = false;
        if self.verdict == Verdict::Fail {
            return self.reasons.push(reason);
        }
        self.verdict = Verdict::Inconclusive;
        self.reasons.insert(0, reason);
    }
}

/// Lets no scenario pass while a metric with a limit was compared in none of them. `limited` has their names.
pub(crate) fn require(limited: &[String], decisions: &mut [Decision]) {
    for metric in limited {
        if !decisions.iter().flat_map(|decision| &decision.rows).any(|row| row.metric.to_string() == *metric)
        {
            for decision in &mut *decisions {
                decision.block(format!("{metric} has a limit, but the runs do not measure it"));
            }
        }
    }
}

/// What checks have found in a run, in words.
fn violations(run: &Run) -> Option<String> {
    let found = run.violations.join(", ");
    (!found.is_empty()).then(|| format!("{}: a check found violations: {found}", run.path.display()))
}

/// The profile of the base. A metric is coarse if it is in half of the runs: one with a stall must not excuse it.
fn profile(base: &[Run]) -> Profile {
    let all = || base.iter().flat_map(|run| &run.profile.coarse);
    let coarse = all().filter(|metric| 2 * all().filter(|other| other == metric).count() >= base.len());
    let first = base.first().map(|run| run.profile.clone()).unwrap_or_default();
    Profile { coarse: coarse.cloned().collect(), ..first }
}

/// The commits of these runs, if all are known.
fn commits(runs: &[Run]) -> Option<String> {
    let all: Option<BTreeSet<&str>> = runs.iter().map(|run| run.commit.as_deref()).collect();
    Some(Vec::from_iter(all?).join(", "))
}

/// Compares the n-th run of the base with the n-th of the head, with the same resamples each time. Each pair must have been
/// executed in random order. If the runs were `disturbed` by other programs, as described in words, only the findings of checks
/// count. So do they for a run without a counterpart. The error lists how runs differ that must not.
pub(crate) fn decide(
    name: &str,
    sides: &[Vec<Run>; 2],
    Rule { limits, looks, varied }: Rule<'_>,
    disturbed: Option<&str>,
) -> Result<Decision, Vec<Difference>> {
    let [base, head] = sides;
    let pairs = &Vec::from_iter(base.iter().zip(head).map(Pair::from))[..];
    let differences = unlike(pairs, varied);
    if !differences.is_empty() {
        return Err(differences);
    }
    let limits = &limits.clone().with(profile(base));
    let is_whole = |pair: &Pair<'_>| pair.iter().all(|run| run.interrupted.is_none());
    let whole = Vec::from_iter(pairs.iter().copied().enumerate().filter(|(_, pair)| is_whole(pair)));
    let elections = [0, 1].map(|side| whole.iter().map(|(_, pair)| pair[side].elections).sum());
    let estimates = estimates(&whole, &mut ChaCha8Rng::seed_from_u64(1));
    let p = ALPHA / looks.tests(estimates.len()) as f64;

    let in_turns = is_alternating(pairs) || pairs.iter().flatten().all(|run| run.is_simulated());
    let mut rows: Vec<Row> = estimates
        .into_iter()
        .map(|(metric, [base, head], worse)| {
            let usual = limits.of(&metric);
            let limit = if is_exact(&metric, &whole) { limits.of_exact(&metric) } else { usual };
            let most = metric.worsening_by(limit);
            let finding = match () {
                () if !in_turns && !metric.is_count() => Finding::Undecided,
                () if worse.low > most && worse.p < p => Finding::Regressed,
                // An exact count may be a little higher with one seed, and lower with another.
                () if worse.low <= most && worse.high <= metric.worsening_by(usual.max(limit)) => {
                    Finding::Holds
                }
                () => Finding::Undecided,
            };
            Row { metric, base, head, worse, limit, finding }
        })
        .collect();
    let mut ranked = Vec::from_iter(&rows);
    ranked.sort_by(|a, b| b.excess().total_cmp(&a.excess()));
    let of = |finding: Finding| ranked.iter().copied().filter(move |row| row.finding == finding);
    let broken = broken(&whole, p);

    let mut failures: Vec<String> = head.iter().filter_map(violations).collect();
    let mut doubts = Vec::new();
    let mut measured = Vec::from_iter(of(Finding::Regressed).map(Row::sentence));
    let more_elections = format!("{} elections instead of {}", elections[1], elections[0]);
    let mut notes = notes(pairs);
    match more_in_pairs(whole.iter().map(|(_, pair)| pair.map(|run| run.elections))) {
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
    let mut blocks = unseen(pairs, &whole, &rows, limits);
    for (text, may_be_chance) in blind(&whole) {
        if may_be_chance { &mut doubts } else { &mut blocks }.push(text);
    }
    notes.extend(too_rare(&rows, limits));
    let downtimes =
        whole.iter().flat_map(|(_, pair)| pair[0].outages()).flat_map(|(kind, _)| Metric::outages(kind));
    let rare = BTreeSet::from_iter(downtimes.filter(|metric| rows.iter().all(|row| row.metric != *metric)));
    notes.extend(rare.iter().map(|metric| format!("too few faults to compare {metric}")));
    if !in_turns {
        let why = "a slower machine would look like a slower program";
        blocks.push(format!("the runs of base and head were not interleaved: {why}"));
    }
    // A pass says something about latency, however coarse the runs are.
    let is_median = |row: &Row| matches!(row.metric, Metric::Median(..));
    let has_latency = of(Finding::Holds).any(is_median);
    for row in of(Finding::Undecided).filter(|_| in_turns) {
        let is_worse = row.worse.low > 0.0 || (row.excess() > 0.0 && row.worse.p < DOUBTED_P);
        match limits.requires(&row.metric) || is_worse || (is_median(row) && !has_latency) {
            // The whole interval is beyond the limit, and only pairs are lacking.
            true if row.worse.low > row.metric.worsening_by(row.limit)
                && disturbed.is_none()
                && whole.len() < MIN_RUNS =>
            {
                blocks.push(row.sentence());
            }
            true => doubts.push(row.sentence()),
            false => notes.push(format!("{}. It is too noisy to affect the verdict", row.sentence())),
        }
    }
    let verdict = Verdict::of(!failures.is_empty(), !doubts.is_empty() || !blocks.is_empty());
    let can_pass = failures.is_empty() && blocks.is_empty();
    // An early pass must not hide what further pairs could show, such as a rare, slow request.
    let has_hint =
        rows.iter().any(|row| row.is_suspect() || may_hide(row, &whole)) || elections[1] > elections[0];
    let is_clear = verdict == Verdict::Fail || (verdict == Verdict::Pass && !has_hint);
    let leading = of(Finding::Regressed).chain(of(Finding::Undecided)).chain(of(Finding::Holds)).next();
    let worst = leading.and_then(|row| worst(&whole, row));
    failures.extend(blocks.into_iter().chain(doubts));
    notes.extend(broken.notes);
    let left_out = pairs.iter().filter(|pair| !is_whole(pair)).map(|pair| pair[1]);
    notes.extend(left_out.chain(&head[pairs.len()..]).filter_map(broken_by));
    // The table must not say more than the verdict.
    for row in rows.iter_mut().filter(|row| disturbed.is_some() && row.finding == Finding::Regressed) {
        row.finding = Finding::Undecided;
    }
    Ok(Decision {
        name: name.to_owned(),
        versions: commits(base).zip(commits(head)).map(Into::into),
        runs: sides.clone(),
        verdict,
        can_pass,
        is_clear,
        at_once: None,
        reasons: failures,
        notes,
        rows,
        elections,
        p,
        pairs: whole.len(),
        worst,
    })
}

/// Names the user's requests whose latency was not compared.
fn too_rare(rows: &[Row], limits: &Limits) -> Option<String> {
    let is_compared =
        |name: &str| rows.iter().any(|row| matches!(row.metric, Metric::Median(_, own) if own == name));
    let rare: Vec<&str> = limits.profile.sent.iter().copied().filter(|name| !is_compared(name)).collect();
    (!rare.is_empty()).then(|| format!("too few samples to compare the latency of {}", rare.join(", ")))
}

/// The metrics that were not compared, although they should have been.
fn unseen(pairs: &[Pair<'_>], whole: &Whole<'_>, rows: &[Row], limits: &Limits) -> Vec<String> {
    let mut unseen = Vec::new();
    if whole.is_empty() {
        unseen.push("there is no pair of complete runs to compare".to_owned());
    } else if rows.is_empty() {
        unseen.push("the runs have no metric in common".to_owned());
    } else if limits.profile.has_unknown_noise
        && !rows.iter().any(|row| matches!(row.metric, Metric::Median(..)))
    {
        unseen.push("no request type has enough samples to compare its latency".to_owned());
    }
    if (1..MIN_PAIRS).contains(&whole.len()) {
        unseen.push(format!(
            "a decision takes {MIN_PAIRS} pairs, and there {}",
            match whole.len() {
                1 => "is 1".to_owned(),
                count => format!("are {count}"),
            }
        ));
    }
    let missing = missing(whole).filter(|metric| limits.requires(metric));
    unseen.extend(missing.map(|metric| format!("{metric} is missing in runs of the head")));
    // Runs of the head may be incomplete because of the change.
    let broken = [0, 1].map(|side| pairs.iter().filter(|pair| pair[side].interrupted.is_some()).count());
    if broken[1] > broken[0] {
        unseen
            .push(format!("{} runs of the head are not complete, and {} of the base", broken[1], broken[0]));
    }
    // A role that is rarely hit only gets a note.
    let is_unseen = |kind: &str| {
        rows.iter().all(|row| row.metric.of_any_role() != Metric::outages(kind)[0].of_any_role())
    };
    if whole.iter().flat_map(|(_, pair)| pair[0].outages()).any(|(kind, _)| is_unseen(kind)) {
        let [faults, _] = MIN_FAULTS;
        unseen.push(format!(
            "outages are not compared: that takes {faults} faults of one type and role on each side, in {MIN_RUNS} pairs"
        ));
    }
    unseen
}

/// The metrics that most runs of the base have, but fewer of the head, or too few of the same pairs to be compared. For instance,
/// too few operations were answered.
fn missing<'a>(pairs: &'a Whole<'_>) -> impl Iterator<Item = &'a Metric> {
    let metrics: BTreeSet<&Metric> = pairs.iter().flat_map(|(_, pair)| pair[0].compared()).collect();
    metrics.into_iter().filter(move |metric| {
        let having = |sides: &[usize]| {
            let has = |pair: &Pair<'_>| sides.iter().all(|side| pair[*side].values.contains_key(*metric));
            pairs.iter().filter(|(_, pair)| has(pair)).count()
        };
        let (base, head, both) = (having(&[0]), having(&[1]), having(&[0, 1]));
        2 * base >= pairs.len() && (head < base || 2 * both < pairs.len())
    })
}

/// The pair in which a metric is at its worst.
fn worst(pairs: &Whole<'_>, row: &Row) -> Option<usize> {
    let worsening = |pair: &Pair<'_>| {
        let value = |side: usize| match &row.metric {
            Metric::Faults(time, _, kind) => {
                Some(pair[side].times(*time, kind)?.quantile(1.0)?.max(SHORTEST_MS))
            }
            metric => pair[side].value(metric),
        };
        value(0).zip(value(1)).map_or(f64::NEG_INFINITY, |(base, head)| row.metric.worsening(base, head))
    };
    let worst = pairs.iter().max_by(|a, b| worsening(&a.1).total_cmp(&worsening(&b.1)));
    worst.map(|(place, _)| *place)
}

fn notes(pairs: &[Pair<'_>]) -> Vec<String> {
    let mut notes = Vec::new();
    let interrupted = pairs.iter().flatten().filter_map(|run| Some((run, run.interrupted.as_ref()?)));
    notes.extend(interrupted.map(|(run, why)| {
        format!("{} is not complete, and its pair does not count: {why}", run.path.display())
    }));
    let wrong = pairs.iter().map(|pair| &pair[0]).filter(|run| !run.violations.is_empty());
    notes.extend(wrong.map(|run| {
        format!(
            "{}, a run of the base: a check found violations: {}",
            run.path.display(),
            run.violations.join(", ")
        )
    }));
    // Runs that can be compared have the same load.
    notes.extend(pairs.first().and_then(|pair| pair[0].caveat).map(str::to_owned));
    notes.extend(remarks(pairs.iter().flatten().copied()));
    notes
}
