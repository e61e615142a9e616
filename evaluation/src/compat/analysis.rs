//! What a run shows: failovers, limits, waits and the verdict.

use std::collections::BTreeMap;

use evaluation_analysis::{
    failover::{Again, Baseline, Elect, Gap, KindFigures, Noise, Recover, Stretch, words},
    findings,
    heat_map::HeatMapColumn,
    load::LoadFigures,
    series::Bucket,
    verdict::Judgement,
    waits::Cause,
};
use evaluation_check::CheckReport;
use loadgen::{
    compat::convert::{OperationNames, Released, convert, each_to_inner, released},
    limit::{LimitReport, Stalls},
    record::Operation,
    scenario::{FailoverFigure, OperationKind, Window},
    statistics::Latencies,
};
use loadgen_record::statistics::Precision;

use super::run::{ErrorCount, RunDirectory};

/// Computes all results of a run. This is a pure function without I/O.
pub fn assess(run: &RunDirectory) -> Assessment {
    released(evaluation_analysis::assessment::assess(&run.to_inner()))
}

/// Everything that a run shows.
#[derive(Debug, Clone)]
pub struct Assessment {
    /// The verdict and its reasons.
    pub judgement: Judgement,
    /// All operations of the load together, warm-up included.
    pub total: Tally,
    /// The same for each kind of operation.
    pub by_operation: BTreeMap<OperationKind, Tally>,
    /// The figures of every fault.
    pub failovers: Vec<Failover>,
    /// The same for each kind of fault.
    pub kinds: Vec<KindFigures>,
    /// The results of the checkers.
    pub checks: Vec<CheckReport>,
    /// Which limits hold.
    pub limits: Vec<LimitReport>,
    /// The times in which the machine itself stalled.
    pub stalls: Stalls,
    /// The long waits with their causes, the longest first.
    pub waits: Vec<Wait>,
    /// Why operations were not answered, the most frequent error first.
    pub errors: Vec<ErrorCount>,
    /// How operations ended in each tenth of a second.
    pub series: Vec<Bucket>,
    /// A caveat about latencies that were measured in this way, if they are easily misunderstood.
    pub caveat: Option<&'static str>,
}

convert!(Assessment = evaluation_analysis::assessment::Assessment {
    judgement, kinds, checks, limits, series, caveat; total, by_operation, failovers, stalls, waits, errors
} + { findings: Vec::new(), properties: Vec::new(), excludes_stalls: false, load: Default::default(), names: Default::default() });

impl Assessment {
    /// The inner assessment, without findings and throughput. Only the run could tell its warm-up from the rest.
    pub(super) fn without_run(&self, names: OperationNames) -> <Self as Released>::Inner {
        let mut inner = self.to_inner_with(names);
        inner.names = names;
        inner.load.all.due = inner.total.clone();
        inner.excludes_stalls =
            self.limits.iter().any(|limit| limit.text.to_lowercase().contains("unstalled"));
        inner
    }

    /// The inner run and assessment. This type has no room for findings, properties and the figures after the warm-up, so they are found again.
    pub(super) fn with_run(
        &self,
        run: &RunDirectory,
    ) -> (evaluation_run::RunDirectory, <Self as Released>::Inner) {
        let mut inner = self.without_run(run.names());
        let run = run.to_inner();
        inner.findings = findings::find(&run, &inner.failovers, &inner.checks, &inner.limits);
        inner.load = LoadFigures::of(&run);
        inner.properties.clone_from(&run.properties.all);
        (run, inner)
    }
}

/// How operations ended, and how long the answered ones took.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Tally {
    /// Operations that were due.
    pub offered: u64,
    /// Operations that were answered.
    pub ok: u64,
    /// Operations that certainly had no effect.
    pub failed: u64,
    /// Operations that got no answer in time and may have taken effect.
    pub unknown: u64,
    /// Operations that were never sent, because too many were in flight.
    pub shed: u64,
    /// Latencies of the answered operations, from when they were due.
    pub latencies: Latencies,
    /// How late each operation was sent: the load generator's own error.
    pub send_errors: Latencies,
}

convert!(
    Tally =
        evaluation_analysis::assessment::Tally { offered, ok, failed, unknown, shed, latencies, send_errors }
);

impl Tally {
    /// Counts operations.
    pub fn of<'a>(operations: impl Iterator<Item = &'a Operation>) -> Self {
        released(evaluation_analysis::assessment::Tally::count(
            operations.map(Released::to_inner),
            Precision::Exact,
        ))
    }
}

/// Runs every checker of Veil's directory; for a custom system, those that the scenario asks for.
pub fn run_all(run: &RunDirectory) -> Vec<CheckReport> {
    evaluation_check::run_all(&run.to_inner())
}

/// The counter-examples of the check `consistency` as `<svg>` elements, in the order of its examples. This checks the
/// history, unless that has been done.
pub fn drawings(run: &RunDirectory) -> Vec<String> {
    evaluation_check::drawings(&run.to_inner())
}

/// Judges a run.
///
/// It fails when a limit does not hold, written or implied, when a check found a violation, asked for or not, when a
/// node crashed, leaked or was not back after the last heal, or when there was an outage without a fault.
/// It is inconclusive when nothing failed, but the record is not complete, a check that the
/// scenario asks for could not see everything, a limit could not be decided, nothing was offered, a fault of the scenario
/// was never injected or did not take effect, or the load generator was not in time.
pub fn judge(
    run: &RunDirectory,
    failovers: &[Failover],
    checks: &[CheckReport],
    limits: &[LimitReport],
) -> Judgement {
    evaluation_analysis::verdict::judge(&findings::find(
        &run.to_inner(),
        &each_to_inner(failovers, run.names()),
        checks,
        limits,
    ))
}

/// Evaluates the scenario's limits, followed by those that it implies.
pub fn evaluate(run: &RunDirectory, failovers: &[Failover]) -> Vec<LimitReport> {
    evaluation_analysis::limit::evaluate(&run.to_inner(), &each_to_inner(failovers, run.names()))
}

/// The operations that each window contains.
///
/// `measured`: due outside warm-up. `steady`: due outside warm-up and outside every fault. A fault lasts from its
/// request until it
/// is healed and service is good again. If that did not happen, it lasts until a later fault has settled, if it was
/// healed by
/// then, or until the end of the load.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct Windows(evaluation_analysis::limit::Windows);

impl Windows {
    /// The windows of a run.
    pub fn of(run: &RunDirectory, failovers: &[Failover]) -> Self {
        Self(evaluation_analysis::limit::Windows::of(&run.to_inner(), &each_to_inner(failovers, run.names())))
    }

    /// Whether an operation lies in a window.
    pub fn contains(&self, operation: &Operation, window: Window) -> bool {
        self.0.contains(&operation.to_inner(), window)
    }
}

/// The long waits of the load, the longest first.
pub fn find(run: &RunDirectory, failovers: &[Failover], stalls: &Stalls) -> Vec<Wait> {
    released(evaluation_analysis::waits::find(
        &run.to_inner(),
        &each_to_inner(failovers, run.names()),
        &stalls.to_inner(),
    ))
}

/// Long waits that overlap in time.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Wait {
    /// When the first of the operations was due, s.
    pub from_s: f64,
    /// When the last of them ended, s.
    pub to_s: f64,
    /// How many operations waited long.
    pub operations: u64,
    /// The longest wait among them, ms.
    pub longest_ms: f64,
    /// The kind of that operation.
    pub operation: OperationKind,
    /// Why it waited.
    pub cause: Cause,
    /// What was recorded of the cause, in words.
    pub evidence: String,
}

convert!(Wait = evaluation_analysis::waits::Wait {
    from_s, to_s, operations, longest_ms, cause, evidence; operation
});

/// Puts operations into buckets, from 0 s until `end_s` and the last completion. They must come in order of their due
/// times.
pub fn buckets<'a>(operations: impl Iterator<Item = &'a Operation> + Clone, end_s: f64) -> Vec<Bucket> {
    evaluation_analysis::series::buckets(operations.map(Released::to_inner), end_s)
}

/// The figures of every fault of the run, in order of time.
pub fn analyse(run: &RunDirectory) -> Vec<Failover> {
    released(evaluation_analysis::failover::analyse(&run.to_inner()))
}

/// The times that faults have disturbed: from the request of each fault until it had settled. A fault that did not
/// settle is
/// over when a later one has settled, if it was healed by then. The times are in order, and do not touch.
pub fn disturbed(failovers: &[Failover]) -> Vec<(f64, f64)> {
    evaluation_analysis::failover::disturbed(&each_to_inner(failovers, Default::default()))
}

/// The figures of each kind of fault, in the order in which they were first injected.
pub fn kinds(failovers: &[Failover]) -> Vec<KindFigures> {
    evaluation_analysis::failover::kinds(&each_to_inner(failovers, Default::default()))
}

/// A fault, and its effect on users.
#[derive(Debug, Clone, PartialEq)]
pub struct Failover {
    /// The index in the scenario's list of faults.
    pub index: usize,
    /// The type of the fault, as in the scenario.
    pub kind: String,
    /// The target, as in the scenario: `leader`, `random`, `minority`, `majority`, `all`, `n2`.
    pub target: String,
    /// The numbers of the nodes into which it was injected.
    pub nodes: Vec<u64>,
    /// When it was requested, s.
    pub asked_s: f64,
    /// The first evidence of its effect, s, at the latest the confirmation of the driver. *recover* is counted from here.
    pub injected_s: f64,
    /// When the last of these nodes served again, s; `None` if it never did.
    pub healed_s: Option<f64>,
    /// The leader and its term when the fault was requested.
    pub leader_before: Option<(u64, u64)>,
    /// *elect*: from the request of the fault to the first leader of a higher term. It was shorter by up to
    /// `injected_s - asked_s`.
    pub elect: Elect,
    /// *unavailable*, the downtime: the time that began with the fault, in which users waited for a kind of operation and none
    /// of them was answered.
    pub unavailable: Unavailable,
    /// The longest later outage, until the end of the second in which it settled. `None` if there was no time for one.
    pub healing: Option<Unavailable>,
    /// *unavailable* at the fault for each kind of operation in the load, counting only users who requested it.
    pub unavailable_by_operation: BTreeMap<OperationKind, Unavailable>,
    /// The longest gap between two answers that overlaps the fault, with or without requests in it.
    pub longest_gap: Gap,
    /// The mean time between answers before the fault, ms.
    pub mean_gap_ms: Option<f64>,
    /// *recover*: from the fault to the beginning of the first second that is about as good as before for every kind of
    /// operation, but not before the end of an outage at the fault that is distinguishable from noise, or of a loss of
    /// work. Seconds slide in steps of 100 ms, which is the resolution.
    pub recover: Recover,
    /// Whether it was healed and service was good again after that. If so, `After` says when it settled. `Undecided`
    /// also if it was
    /// healed only after the load had ended.
    pub settle: Recover,
    /// Whether users were answered as reliably as before after the healing, however slowly.
    pub again: Again,
    /// When the fault was healed and service was good again after that, s: the beginning of the first good second.
    /// `None` if that
    /// did not happen before the next fault or the end of the load.
    pub settled_s: Option<f64>,
    /// *lost work*: operations that were not answered in time (failed, unknown, shed), and were due between the fault and
    /// the end of the second in which it settled; if it did not, the next fault or the end.
    pub lost_work: u64,
    /// *caught up*: from the healing until every node of the fault was seen to have everything that the cluster had
    /// then, ms. Nodes
    /// are asked once a second, so it may have been up to a second earlier. `None` if it was not seen.
    pub caught_up_ms: Option<f64>,
    /// The service before the fault, with which *recover* compares.
    pub baseline: Option<Baseline>,
    /// The end of the time in which this fault is observed, s.
    pub until_s: f64,
    /// Whether the run was ended early while this fault was observed. What was still going on may have ended soon
    /// after.
    pub cut_off: bool,
}

convert!(Failover = evaluation_analysis::failover::Failover {
    index, kind, target, nodes, asked_s, injected_s, healed_s, leader_before, elect, longest_gap,
    mean_gap_ms, recover, settle, again, settled_s, lost_work, caught_up_ms, baseline, until_s, cut_off;
    unavailable, healing, unavailable_by_operation
} + { labels: Default::default(), detected_s: None });

impl Failover {
    /// One of the four figures, in ms, or a number of operations; infinite if it did not end, and `None` if the fault
    /// does not have
    /// it. *unavailable* is the lower bound at the fault.
    pub fn figure(&self, figure: FailoverFigure) -> Option<f64> {
        self.to_inner().figure(figure)
    }

    /// Whether any of its outages is distinguishable from noise; `None` if there is nothing to compare them with.
    pub fn is_distinguishable(&self) -> Option<bool> {
        self.to_inner().is_distinguishable()
    }

    /// The target in words: `the leader`, `n2`.
    pub fn victim(&self) -> String {
        self.to_inner().victim()
    }

    /// Whether an outage of this fault is the one at the healing.
    pub fn is_at_healing(&self, stretch: &Unavailable) -> bool {
        self.healing.as_ref().is_some_and(|healing| std::ptr::eq(healing, stretch))
    }

    /// Both possible outages: the one at the fault, and the one at the healing.
    pub fn stretches(&self) -> impl Iterator<Item = &Unavailable> {
        std::iter::once(&self.unavailable).chain(&self.healing)
    }

    /// The outage that reports show: the one at the fault, unless only the one at the healing is distinguishable from
    /// noise.
    pub fn main_stretch(&self) -> &Unavailable {
        let is_told = |u: &&Unavailable| u.is_distinguishable() == Some(true);
        self.stretches().find(is_told).unwrap_or(&self.unavailable)
    }

    /// The longest outage that is distinguishable from noise, at the fault or at the healing. If there is none, the one
    /// at the fault.
    pub fn worst_stretch(&self) -> &Unavailable {
        let told = self.stretches().filter(|u| u.is_distinguishable() == Some(true));
        told.max_by(|a, b| a.figure_ms().total_cmp(&b.figure_ms())).unwrap_or(&self.unavailable)
    }
}

/// The longest time in which users waited and none was answered, with the noise to compare it with.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Unavailable {
    /// The longest outage.
    pub stretch: Stretch,
    /// The longest outages without a fault; `None` if there was no time without one.
    pub noise: Option<Noise>,
    /// The kind of operation that was not answered; `None` if no operation of any kind was.
    pub operation: Option<OperationKind>,
}

convert!(Unavailable = evaluation_analysis::failover::Unavailable { stretch, noise; operation });

impl Unavailable {
    /// The lower bound of the outage, ms.
    pub fn at_least_ms(&self) -> f64 {
        self.to_inner().at_least_ms()
    }

    /// The upper bound of the outage, ms. `None` if its end was not seen.
    pub fn at_most_ms(&self) -> Option<f64> {
        self.to_inner().at_most_ms()
    }

    /// The lower bound, ms; infinite if there were requests until the end, and no answers.
    pub fn figure_ms(&self) -> f64 {
        self.to_inner().figure_ms()
    }

    /// Whether it is distinguishable from noise, which means longer. `None` if there is no noise to compare it with, or
    /// too little.
    pub fn is_distinguishable(&self) -> Option<bool> {
        self.to_inner().is_distinguishable()
    }

    /// Whether no user waited, usually because there were no requests.
    pub fn nobody_waited(&self) -> bool {
        self.to_inner().nobody_waited()
    }

    /// From the last answer to the next one, or to the end of the load.
    #[deprecated = "use `at_least_ms` and `at_most_ms`"]
    pub fn ms(&self) -> f64 {
        (self.stretch.next_answer_s - self.stretch.last_answer_s) * 1e3
    }
}

/// *caught up* in words, if it was seen.
pub fn caught_up(fault: &Failover) -> Option<String> {
    words::caught_up(&fault.to_inner())
}

/// *elect* in words.
pub fn elect(fault: &Failover) -> String {
    words::elect(&fault.to_inner())
}

/// `kill of the leader (n2)`; `kill of n2`.
pub fn fault_name(fault: &Failover) -> String {
    words::fault_name(&fault.to_inner())
}

/// When it was healed, in words.
pub fn healed(fault: &Failover) -> String {
    words::healed(&fault.to_inner())
}

/// The noise beside *unavailable*, and whether *unavailable* is distinguishable from it.
pub fn noise(stretch: &Unavailable) -> String {
    words::noise(&stretch.to_inner())
}

/// *recover* in words.
pub fn recover(fault: &Failover) -> String {
    words::recover(&fault.to_inner())
}

/// *unavailable* in words: `352 to 354 ms`, or `nobody waited`.
pub fn unavailable(stretch: &Unavailable) -> String {
    words::unavailable(&stretch.to_inner())
}

/// `n2, the leader, was killed`.
pub fn what_happened(fault: &Failover) -> String {
    words::what_happened(&fault.to_inner())
}

/// *unavailable* at the fault, in short.
pub fn at_fault(fault: &Failover) -> String {
    words::or_noise(&fault.unavailable.to_inner(), OperationNames::default())
}

/// Whether there was an outage at the healing, in words.
pub fn healing(fault: &Failover) -> String {
    fault
        .healing
        .to_inner()
        .map_or_else(|| "–".to_owned(), |stretch| words::or_noise(&stretch, OperationNames::default()))
}

/// *unavailable* in words, with the kind of operation if others were answered sooner: `8.0 s (grant requests)`.
pub fn with_operation(stretch: &Unavailable) -> String {
    words::with_name(&stretch.to_inner(), OperationNames::default())
}

/// An outage as a part of a sentence: `no request succeeded for 8.0 s`.
pub fn not_answered(stretch: &Unavailable) -> String {
    let length = unavailable(stretch);
    match stretch.operation {
        Some(kind) => format!("no {} request succeeded for {length}", kind.name()),
        None => format!("no request succeeded for {length}"),
    }
}

/// A heat map of latencies over time.
#[derive(Debug, Clone, PartialEq)]
pub struct HeatMap {
    /// How long each column is, s.
    pub width_s: f64,
    /// From 0 s on.
    pub columns: Vec<HeatMapColumn>,
}

convert!(HeatMap = evaluation_analysis::heat_map::HeatMap { width_s, columns });

impl HeatMap {
    /// A map without operations.
    pub fn new(columns: usize, width_s: f64) -> Self {
        released(evaluation_analysis::heat_map::HeatMap::new(columns, width_s))
    }

    /// The rows that contain operations: the first one, and the one after the last.
    pub fn used_rows(&self) -> Option<(usize, usize)> {
        self.to_inner().used_rows()
    }

    /// Counts an operation. Operations that are due after the last column are counted there.
    pub fn add(&mut self, operation: &Operation) {
        let columns = std::mem::take(&mut self.columns);
        let mut inner = evaluation_analysis::heat_map::HeatMap { columns, width_s: self.width_s };
        inner.add(&operation.to_inner());
        *self = released(inner);
    }
}

/// One quantile of latency in intervals of equal length.
#[derive(Debug, Clone, PartialEq)]
pub struct QuantileLine {
    /// The length of each interval, s.
    pub width_s: f64,
    /// The quantile in each interval, from 0 s on, ms; `None` if too few operations were answered.
    pub values: Vec<Option<f64>>,
}

convert!(QuantileLine = evaluation_analysis::quantile_line::QuantileLine { width_s, values });

impl QuantileLine {
    /// The quantile `q` of operations until `end_s`, by when they were due. They come in this order. `None` if there
    /// are too few.
    pub fn of<'a>(
        operations: impl Iterator<Item = &'a Operation> + Clone,
        q: f64,
        end_s: f64,
    ) -> Option<Self> {
        let operations = Vec::from_iter(operations.map(Released::to_inner));
        released(evaluation_analysis::quantile_line::QuantileLine::of(operations.iter(), q, end_s))
    }

    /// The middle of each interval and its quantile: `(s, ms)`.
    pub fn points(&self) -> impl Iterator<Item = (f64, Option<f64>)> + '_ {
        self.values.iter().enumerate().map(|(place, ms)| ((place as f64 + 0.5) * self.width_s, *ms))
    }
}

/// Builds a line from a sequence of operations.
#[derive(Debug)]
pub struct Maker(evaluation_analysis::quantile_line::Maker);

impl Maker {
    /// For this number of answered operations until `end_s`. The intervals are as short as possible, with enough
    /// operations in most
    /// of them. `None` if there are too few.
    pub fn new(answered: usize, q: f64, end_s: f64) -> Option<Self> {
        evaluation_analysis::quantile_line::Maker::new(answered, q, end_s).map(Self)
    }

    /// Takes the next operation, in order of the due time.
    pub fn add(&mut self, operation: &Operation) {
        self.0.add(&operation.to_inner());
    }

    /// The line of all operations that were added.
    pub fn finish(self) -> QuantileLine {
        released(self.0.finish())
    }
}
