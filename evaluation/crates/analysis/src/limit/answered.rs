//! The implied limits on answers. Each holds for all operations together and for each kind, so that what still works does
//! not hide what does not.

use std::{cell::LazyCell, collections::BTreeMap};

use loadgen_judge::{limits::Condition, steady::Count};
use loadgen_record::{
    MemberKind,
    limit::{Stalls, without_majority},
    quantity::counted,
    read::{Operation, RunDirectory},
};
use loadgen_scenario::{
    Inventory, Metric, OperationId, OutcomeKind, Scenario,
    fault::{Capability, FaultKind},
};

use crate::failover::{DECIDING_S, Failover};

/// The minimum share of the offered operations that must be answered.
const HALF: f64 = 0.5;
/// The minimum share in any case, whatever the scenario did to the nodes.
const TWENTIETH: f64 = 0.05;
/// The error rate that a load test tolerates by default.
const FEW_ERRORS: f64 = 0.01;
/// Fewer operations of a kind say nothing about its share of answers: all may have met a short outage.
const MIN_OFFERED: u64 = 20;
/// Fewer unanswered operations do not show that a kind is no longer answered.
const MIN_UNANSWERED: u64 = 5;
/// The length of the end of the load, s.
const END_S: f64 = 1.0;
/// An operation that waited this long and was answered only after the load had ended, and the run had healed all faults,
/// was not served during the load, s.
const WAITED_S: f64 = 0.25;

const TOO_SOON: &str = "the load ended before recovery could be seen";

/// How many operations were answered, of how many.
#[derive(Debug, Clone, Copy, Default)]
struct Share {
    ok: u64,
    offered: u64,
}

impl Share {
    fn add(&mut self, is_answered: bool) {
        self.ok += u64::from(is_answered);
        self.offered += 1;
    }

    fn ratio(self) -> f64 {
        if self.offered == 0 { 0.0 } else { self.ok as f64 / self.offered as f64 }
    }

    /// Rounded down, so that it never seems to reach a limit that it misses.
    fn digits(self) -> String {
        format!("{:.5}", (self.ratio() * 1e5).floor() / 1e5)
    }
}

/// The shares of all operations (`None`), and of each kind.
fn shares(operations: impl Iterator<Item = Operation>) -> BTreeMap<Option<OperationId>, Share> {
    let (mut all, mut each) = (Share::default(), vec![Share::default(); OperationId::COUNT]);
    for operation in operations {
        all.add(is_ok(&operation));
        each[operation.kind.index()].add(is_ok(&operation));
    }
    let each = OperationId::all().map(Some).zip(each).filter(|(_, share)| share.offered > 0);
    each.chain([(None, all)]).collect()
}

fn is_ok(operation: &Operation) -> bool {
    operation.outcome == OutcomeKind::Ok
}

/// Whether an operation says something about the system.
fn counts(operation: &Operation, stalls: &Stalls) -> bool {
    is_ok(operation) || stalls.discount(operation).is_some()
}

/// Operations were answered in every stage that has any. If the run was ended early, later stages do not count, and
/// there may have been no time for answers in the last one.
pub(super) fn every_stage(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let (mut silent, mut seen, mut last_is_silent) = (Vec::new(), 0, false);
    let kinds = run.totals().kinds;
    for (place, (from_s, to_s)) in run.phases().stages().into_iter().enumerate() {
        // Once every kind was answered, the rest of the stage changes nothing.
        let mut missing = kinds.clone();
        let deciding = run.rows().due_between(from_s, to_s).iter().take_while(|o| {
            let is_open = !missing.is_empty();
            missing.retain(|kind| *kind != o.kind || !is_ok(o));
            is_open
        });
        let shares = shares(deciding.filter(|o| counts(o, stalls)));
        if shares[&None].offered == 0 {
            continue;
        }
        seen += 1;
        let unanswered = shares
            .iter()
            .find(|(kind, share)| share.ok == 0 && (kind.is_none() || share.offered >= MIN_OFFERED));
        last_is_silent = unanswered.is_some();
        silent.extend(unanswered.map(|(kind, _)| match kind {
            None => format!("nothing in stage {}", place + 1),
            Some(kind) => format!("no {} in stage {}", run.scenario.operation_name(*kind), place + 1),
        }));
    }
    let only_cut_off = run.manifest.interrupted.is_some() && last_is_silent && silent.len() == 1;
    Condition {
        holds: silent.is_empty() && seen > 0,
        unseen: seen == 0 || only_cut_off,
        value: Some((seen - silent.len() as u64) as f64),
        shown: if silent.is_empty() { counted(seen, "stage") } else { silent.join(", ") },
        samples: seen,
    }
}

/// At least half of the operations were answered. Operations that waited while faults affected every node are ignored, if
/// others were answered afterwards. But in any case a twentieth must be answered, or the run has shown almost nothing. If
/// none was answered afterwards, the service was not seen to recover, and the run cannot pass.
pub(super) fn half_answered(run: &RunDirectory, failovers: &[Failover], stalls: &Stalls) -> Condition {
    let judge =
        |needs_services| half_answered_without(run, nobody_left(run, failovers, needs_services), stalls);
    // Nodes that answer enough in any case evidently do without the other services.
    Some(judge(false)).filter(|found| found.holds).unwrap_or_else(|| judge(true))
}

fn half_answered_without(run: &RunDirectory, times: Vec<(f64, f64)>, stalls: &Stalls) -> Condition {
    let last_answer_s = LazyCell::new(|| {
        let answered_s = run.rows_after_warmup().filter(is_ok).filter_map(|o| o.done_s());
        answered_s.fold(f64::NEG_INFINITY, f64::max)
    });
    let (nobody, for_good): (Vec<_>, Vec<_>) = times.into_iter().partition(|time| time.1 <= *last_answer_s);
    let timeout_s = run.scenario.load.timeout.as_secs_f64();
    let is_left_out = |o: &Operation| {
        let due_s = o.due_s();
        let next = nobody.partition_point(|time| time.1 <= due_s);
        // An operation that was not answered while all nodes were affected says nothing about the cluster.
        let until_s = if is_ok(o) { due_s } else { o.done_s().unwrap_or(due_s + timeout_s) };
        nobody.get(next).is_some_and(|time| time.0 <= until_s)
    };
    let operations = || run.rows_after_warmup().filter(|o| counts(o, stalls));
    let main = run.scenario.load.main_operations();
    let mut offered = shares(operations());
    offered.retain(|kind, all| all.offered >= MIN_OFFERED || kind.is_none_or(|kind| main.contains(&kind)));
    let judged =
        if nobody.is_empty() { offered.clone() } else { shares(operations().filter(|o| !is_left_out(o))) };
    let found = offered.into_iter().map(|(kind, all)| {
        let share = judged.get(&kind).copied().unwrap_or_default();
        let is_few = |share: Share| kind.is_some() && share.offered < MIN_OFFERED;
        let mut shown = format!("{} ({} of {})", share.digits(), share.ok, share.offered);
        if let Some(kind) = kind {
            shown.push_str(&format!(" for {}", run.scenario.operation_name(kind)));
        }
        if all.offered > share.offered {
            let left_out = all.offered - share.offered;
            let of_all = all.digits();
            shown.push_str(&format!(
                ", without {left_out} that waited while faults affected every node; of all {of_all}"
            ));
        }
        if !for_good.is_empty() {
            shown.push_str(", and no request succeeded after faults had affected every node");
        }
        Condition {
            holds: (is_few(share) || share.ratio() >= HALF) && all.ratio() >= TWENTIETH,
            // It was not observed whether service would have recovered, or the faults left it too few requests.
            unseen: share.offered == 0 || is_few(all) || !for_good.is_empty() || share.ratio() >= HALF,
            value: Some(share.ratio()),
            shown,
            samples: share.offered,
        }
    });
    worst(found)
}

/// Whether nothing in a scenario allows errors: a fault, a limit on them, a rate that changes in order to overload the system, or
/// operations that can conflict.
pub(super) fn expects_few_errors(scenario: &Scenario) -> bool {
    let has_limit = has_limit_on_errors(scenario, None);
    let stages = scenario.load.stages.iter().filter(|stage| !stage.warmup);
    let rates = Vec::from_iter(stages.flat_map(|stage| [stage.rate_from, stage.rate_to]));
    let is_steady = rates.windows(2).all(|pair| pair[0] == pair[1]);
    scenario.cluster.has_named_requests() && scenario.faults.is_empty() && !has_limit && is_steady
}

/// Whether the scenario limits the errors of this kind of request, or with `None` those of all.
fn has_limit_on_errors(scenario: &Scenario, kind: Option<OperationId>) -> bool {
    // Requests of a flow fail with it.
    let covers = |named: Option<OperationId>| {
        let steps = named.and_then(|flow| scenario.load.flows.get(&flow)).map_or(&[][..], |flow| &flow.steps);
        named == kind || kind.is_some_and(|kind| steps.contains(&kind))
    };
    scenario.pass.limits.iter().any(|limit| {
        covers(limit.operation)
            && matches!(
                limit.metric,
                Metric::SuccessRate | Metric::Count(OutcomeKind::Failed | OutcomeKind::Unknown)
            )
    })
}

pub(super) fn few_errors(run: &RunDirectory, stalls: &Stalls) -> Condition {
    let each = shares(run.rows_after_warmup().filter(|operation| counts(operation, stalls)));
    let unlimited =
        each.into_iter().filter(|(kind, _)| kind.is_some() && !has_limit_on_errors(&run.scenario, *kind));
    let all = unlimited.fold(Share::default(), |sum, (_, one)| Share {
        ok: sum.ok + one.ok,
        offered: sum.offered + one.offered,
    });
    let errors = Count { all: all.offered, bad: all.offered - all.ok };
    Condition {
        holds: !errors.is_above(FEW_ERRORS),
        unseen: false,
        value: Some(all.ratio()),
        shown: format!("{} of {}", errors.bad, errors.all),
        samples: all.offered,
    }
}

/// The first of the worst results. There is at least one.
fn worst(found: impl Iterator<Item = Condition>) -> Condition {
    let rank = |found: &Condition| (found.holds, found.holds || found.unseen);
    found.min_by_key(rank).expect("all operations together have a result")
}

/// The load ended with answers to every kind of operation. If not, and that lasted although the cluster should have served,
/// the kind was never answered reliably again. Otherwise, the load ended before recovery could be seen.
pub(super) fn at_the_end(run: &RunDirectory, failovers: &[Failover], stalls: &Stalls) -> Condition {
    let end_s = run.end_s();
    let is_served = |o: &Operation| match o.done_s() {
        Some(done_s) if is_ok(o) && done_s > end_s && done_s - o.due_s() > WAITED_S => {
            let mut healed_late =
                failovers.iter().filter_map(|fault| fault.healed_s).filter(|at_s| *at_s >= end_s);
            // The nodes answer a little before the run sees that they are healed.
            !healed_late.any(|healed_s| done_s > healed_s - WAITED_S) || stalls.explain(o.due_s(), done_s)
        }
        _ => is_ok(o),
    };
    let should_serve_s = should_serve_from(run, failovers);
    let main = run.scenario.load.main_operations();
    let mut ends = vec![End::default(); OperationId::COUNT];
    let mut rare = End::default();
    // Those that were in flight when the recording ended may have been answered.
    let has_ended = |o: &Operation| o.done_ns().is_some() || o.outcome == OutcomeKind::Shed;
    let mut open = run.totals().kinds;
    for operation in run.rows().reversed().filter(|o| has_ended(o) && counts(o, stalls)) {
        // Earlier operations only matter for a kind that has ended badly.
        open.pop_if(|kind| ends[kind.index()].is_good(operation.due_s()));
        if open.is_empty() && (rare.all.offered == 0 || rare.is_good(operation.due_s())) {
            break;
        }
        ends[operation.kind.index()].add(operation.due_s(), is_served(&operation), should_serve_s);
        if !main.contains(&operation.kind) {
            rare.add(operation.due_s(), is_served(&operation), should_serve_s);
        }
    }
    let asked = OperationId::all().map(Some).zip(ends).filter(|(_, end)| end.all.offered > 0);
    let kinds = asked.clone().count() as u64;
    let asked = asked.chain((rare.all.offered > 0).then_some((None, rare)));
    let unanswered = asked.filter(|(_, end)| end.last.ratio() < HALF).filter_map(|(kind, end)| {
        let End { bad: Share { ok, offered }, bad_from_s, .. } = end;
        // Without a fault, single failures are left to the limits on the share of answers.
        if failovers.is_empty() && offered - ok < MIN_UNANSWERED {
            return None;
        }
        let is_proven =
            end.last_s - bad_from_s.max(should_serve_s) >= DECIDING_S && end.owed >= MIN_UNANSWERED;
        // The last one of a rare request may well have fallen into a fault.
        if !is_proven && kind.is_some_and(|kind| !main.contains(&kind)) {
            return None;
        }
        let so = if is_proven { "it never recovered" } else { TOO_SOON };
        let shown = format!(
            "{ok} of {offered} for {} from {bad_from_s:.1} s on: {so}",
            kind.map_or("the rare requests", |kind| run.scenario.operation_name(kind))
        );
        Some((offered, Condition { holds: false, unseen: !is_proven, value: None, shown, samples: offered }))
    });
    let mut unanswered: Vec<(u64, Condition)> = unanswered.collect();
    unanswered.sort_by_key(|(offered, _)| std::cmp::Reverse(*offered));
    let shown = counted(kinds, "operation type");
    let answered = Condition { holds: true, unseen: false, value: None, shown, samples: kinds };
    worst(
        unanswered
            .into_iter()
            .map(|(_, found)| found)
            .chain(late_outage(end_s, failovers, stalls))
            .chain([answered]),
    )
}

/// An outage that was not followed by a whole second of load.
fn late_outage(end_s: f64, failovers: &[Failover], stalls: &Stalls) -> Option<Condition> {
    let outages = failovers.iter().flat_map(Failover::stretches);
    let mut notable =
        outages.filter(|outage| outage.is_distinguishable() != Some(false)).map(|outage| outage.stretch);
    let late = notable.find(|outage| {
        let own_s = outage.to_s - outage.from_s - stalls.delay_s(outage.from_s, outage.to_s);
        outage.to_s > end_s - END_S && own_s > WAITED_S
    })?;
    let shown = format!("an outage lasted until {:.1} s: {TOO_SOON}", late.to_s);
    Some(Condition { holds: false, unseen: true, value: None, shown, samples: 1 })
}

/// How the load ended for one kind of operation. Operations are added from the last to the first.
#[derive(Debug, Clone, Copy, Default)]
struct End {
    /// When the last one was due, s.
    last_s: f64,
    /// Those of its last [`END_S`].
    last: Share,
    /// All that were added.
    all: Share,
    /// The end in which the unanswered ones outnumber the others the most, and when it begins, s.
    bad: Share,
    bad_from_s: f64,
    /// How many were not answered in that end although the cluster should have served, and how many of all.
    owed: u64,
    all_owed: u64,
}

impl End {
    /// Whether it has ended with answers, whatever was due up to this time.
    fn is_good(&self, due_s: f64) -> bool {
        due_s <= self.last_s - END_S && self.last.ratio() >= HALF
    }

    fn add(&mut self, due_s: f64, is_served: bool, should_serve_s: f64) {
        if self.all.offered == 0 {
            self.last_s = due_s;
        }
        if due_s > self.last_s - END_S {
            self.last.add(is_served);
        }
        self.all.add(is_served);
        self.all_owed += u64::from(!is_served && due_s >= should_serve_s);
        let excess = |share: Share| share.offered as i64 - 2 * share.ok as i64;
        if excess(self.all) > excess(self.bad) {
            (self.bad, self.bad_from_s, self.owed) = (self.all, due_s, self.all_owed);
        }
    }
}

/// From when on the cluster should have served until the end, s: the last fault has been injected or healed, and those that
/// remain leave a majority. Infinite if they do not.
fn should_serve_from(run: &RunDirectory, failovers: &[Failover]) -> f64 {
    let healed_s = |fault: &Failover| fault.healed_s.filter(|at_s| *at_s < run.end_s());
    let times = without_majority(&run.events, run.scenario.cluster.nodes);
    // Peers and database servers may have no replacement.
    let is_missed = |fault: &Failover| {
        healed_s(fault).is_none() && fault.nodes.iter().any(|id| MemberKind::of(*id) != MemberKind::Node)
    };
    if times.iter().any(|time| time.1 >= run.end_s()) || failovers.iter().any(is_missed) {
        return f64::INFINITY;
    }
    failovers.iter().map(|fault| healed_s(fault).unwrap_or(fault.injected_s)).fold(0.0, f64::max)
}

/// The times during which faults affected every node, in seconds. With `needs_services`, each depends on all other services.
fn nobody_left(run: &RunDirectory, failovers: &[Failover], needs_services: bool) -> Vec<(f64, f64)> {
    let nodes = run.node_ids();
    let has_services = needs_services && Inventory::new(&run.scenario.cluster).has_project();
    // The changes in the number of affected nodes.
    let mut changes: Vec<(f64, u64, i64)> = Vec::new();
    for fault in failovers {
        let Some(kind) = FaultKind::named(&fault.kind).filter(|kind| !kind.properties().is_tolerable) else {
            continue;
        };
        let affected = match &fault.nodes {
            targets
                if needs_services && targets.iter().any(|id| MemberKind::of(*id) == MemberKind::Service) =>
            {
                &nodes
            }
            targets
                if kind.properties().silences
                    || (has_services
                        && matches!(kind.capability(), Capability::Network | Capability::Calls)) =>
            {
                targets
            }
            _ => continue,
        };
        for &node in affected {
            changes.push((fault.asked_s, node, 1));
            changes.push((fault.healed_s.unwrap_or(f64::INFINITY), node, -1));
        }
    }
    changes.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut affected: BTreeMap<u64, i64> = BTreeMap::new();
    let (mut times, mut since) = (Vec::new(), None);
    for (at_s, node, by) in changes {
        let count = affected.entry(node).or_default();
        *count += by;
        if *count == 0 {
            affected.remove(&node);
        }
        let is_all = !nodes.is_empty() && nodes.iter().all(|node| affected.contains_key(node));
        match (since, is_all) {
            (None, true) => since = Some(at_s),
            (Some(from_s), false) => {
                times.push((from_s, at_s));
                since = None;
            }
            (Some(_), true) | (None, false) => {}
        }
    }
    times
}
