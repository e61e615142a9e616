//! Computes the figures of a fault.

use loadgen_record::{limit::Stalls, read::RunDirectory};

use super::{
    DECIDING_S, Elect, Failover, Recover, Stretch,
    catch_up::Progress,
    disturbance::Disturbances,
    impact::{End, Exposed},
    instant, kind, node_list,
    occurrence::Occurrence,
    part::Part,
    quiet,
    recovery::SLOWER,
    service::{self, Baseline, Service},
    tenures::Tenures,
    unavailable::{Begun, Unavailable, Window},
};

/// The minimum duration of *at the fault*, s. Immediate effects belong to the fault, even if service is good again very
/// soon.
const AT_FAULT_S: f64 = 0.1;
/// Answers that are on their way when a fault takes effect may arrive for this long, or for the p99 before it, s.
const IN_FLIGHT_S: f64 = 0.05;
/// Operations that are lost this long after a fault was healed still belong to it, s.
const AFTERMATH_S: f64 = 10.0;
/// Times that are equal on paper may differ in the last bit, s.
const ROUNDING_S: f64 = 1e-6;

/// The figures of every fault of the run, in order of time.
pub fn analyse(run: &RunDirectory) -> Vec<Failover> {
    let Some(part) = Part::around(run, &Occurrence::all(&run.events)) else { return Vec::new() };
    let failovers = analyse_service(run, &Service::of_part(run, part.operations));
    if part.tells_all_of(&failovers) { failovers } else { analyse_service(run, &Service::of(run)) }
}

pub(super) fn analyse_service(run: &RunDirectory, service: &Service<'_>) -> Vec<Failover> {
    let tenures = Tenures::of(run);
    let occurrences = instant::narrowed(run, &tenures);
    let mut failovers: Vec<Failover> = Vec::with_capacity(occurrences.len());
    let mut disturbances = Disturbances::default();
    let (progress, stalls) = (Progress::of(&run.nodes), run.stalls());
    for (i, fault) in occurrences.iter().enumerate() {
        let later = &occurrences[i + 1..];
        // Elections can go on after the end of the load, and while a further fault hits the old leader.
        let next = later.iter().find(|other| !other.overlays(fault));
        let next_asked_s = Ends::of(service, fault, next).next_asked_s;
        let elect = tenures.elect(fault, next_asked_s.unwrap_or(f64::INFINITY));
        let ends = Ends::of(service, fault, later.get(outlasted(service, fault, later)));
        let earlier = Earlier { last: failovers.last(), disturbances: &disturbances };
        let leadership = (tenures.before(fault.asked_s), elect);
        let mut failover = figures(run, (service, &stalls), fault, ends, leadership, earlier);
        failover.caught_up_ms = progress.caught_up_ms(fault);
        failover.detected_s =
            failover.elected_s().and_then(|to_s| instant::detected_s(run, &tenures, fault, to_s));
        // A node cannot recover from this fault while an earlier one still holds it.
        let hides_recovery = |earlier: &Occurrence| {
            fault.overlays(earlier) && earlier.healed_s.is_none_or(|at_s| at_s + DECIDING_S > ends.limit_s)
        };
        for figure in [&mut failover.recover, &mut failover.settle] {
            if *figure == Recover::Never && occurrences[..i].iter().any(hides_recovery) {
                *figure = Recover::Undecided { seen_ms: 0.0 };
            }
        }
        disturbances.add(&failover);
        failovers.push(failover);
    }
    failovers
}

/// Where the observation of a fault ends if it has not settled before.
#[derive(Clone, Copy)]
struct Ends {
    /// The next fault had happened, or the load ended, s.
    limit_s: f64,
    /// The next fault was asked for, s.
    next_asked_s: Option<f64>,
    /// Whether the next fault sets this limit, and not the end of the load.
    by_fault: bool,
}

impl Ends {
    fn of(service: &Service<'_>, fault: &Occurrence, next: Option<&Occurrence>) -> Self {
        // The next fault only limits the time of this one if it came later.
        let next = next.filter(|next| next.injected_s > fault.injected_s);
        Self {
            limit_s: next.map_or(service.end_s, |next| next.injected_s).max(fault.injected_s),
            // A fault that takes effect slowly may have been requested before one that took effect earlier.
            next_asked_s: next.map(|next| next.asked_s).filter(|&asked| asked > fault.asked_s),
            by_fault: next.is_some(),
        }
    }
}

/// How many of the `later` faults do not end the observation of this one: they came and went while it was active, and work
/// was lost after them.
fn outlasted(service: &Service<'_>, fault: &Occurrence, later: &[Occurrence]) -> usize {
    let active_until_s = fault.healing_s.unwrap_or(f64::INFINITY);
    let (mut alone_s, mut count) = (fault.injected_s, 0);
    for (place, other) in later.iter().enumerate() {
        let Some(healed_s) = other.healed_s.filter(|at_s| *at_s < active_until_s) else { break };
        alone_s = alone_s.max(healed_s + service::SECOND_S);
        let next_s = later.get(place + 1).map_or(service.end_s, |next| next.asked_s);
        if service.lost_between(alone_s, next_s.min(active_until_s)) > 0 {
            count = place + 1;
        }
    }
    count
}

/// The faults before the one that is analysed.
#[derive(Clone, Copy)]
struct Earlier<'a> {
    /// The last fault before this one.
    last: Option<&'a Failover>,
    /// The times that earlier faults have disturbed.
    disturbances: &'a Disturbances,
}

fn figures(
    run: &RunDirectory,
    (service, stalls): (&Service<'_>, &Stalls),
    fault: &Occurrence,
    Ends { limit_s, next_asked_s, by_fault }: Ends,
    (leader_before, elect): (Option<(u64, u64)>, Elect),
    earlier: Earlier<'_>,
) -> Failover {
    let baseline = baseline(run, service, fault.asked_s, earlier.last);
    // Whatever begins after the next fault is attributed to that one.
    let seen_s = next_asked_s.unwrap_or(f64::INFINITY);
    // Where requests overlap, only the first ones of a load leave a pause as long as their latency.
    let overlaps = |before: &Baseline| before.p99_ms * before.throughput > 1e3;
    let lead_s = baseline.filter(overlaps).map_or(0.0, |before| SLOWER * before.p99_ms / 1e3);
    let quiet = quiet::before(fault.asked_s, (&run.phases(), lead_s), earlier.disturbances);
    let measure = |window: Window| Unavailable::worst(service, (window, Begun::Whole), &quiet);
    let start = noticed_s(service, fault, seen_s, &quiet)
        .filter(|_| instant::has_first_evidence(run))
        .unwrap_or(fault.injected_s);
    let limit_s = limit_s.max(start);

    // The first good second without a distinguishable outage. A second can be good as a whole, and contain one
    // nevertheless.
    let good_from = |from_s: f64| {
        let mut from_s = from_s;
        loop {
            let good_s = service.first_good_second(&baseline?, start, from_s, limit_s)?;
            let second = measure(Window { from_s: good_s, to_s: good_s + service::SECOND_S, seen_s });
            // An outage that begins after the next fault belongs to that one.
            let is_own = second.stretch.from_s < seen_s && second.stretch.next_answer_s > good_s + ROUNDING_S;
            if second.is_distinguishable() != Some(true) || !is_own {
                return Some(good_s);
            }
            from_s = second.stretch.next_answer_s;
        }
    };

    // The first good second after the last loss of work before `to_s`.
    let good_after_losses = |good_s: f64, to_s: f64| match baseline
        .and_then(|before| service.last_loss(&before, good_s, to_s.min(limit_s).min(seen_s)))
    {
        Some(lost_s) => good_from(lost_s + ROUNDING_S),
        None => Some(good_s),
    };

    // A fault may take a while to have an effect, so service must stay good until the fault is healed. Operations
    // that were in flight then belong to the healing.
    let active_until_s = fault.healing_s.map_or(limit_s, |at_s| at_s - AT_FAULT_S).min(limit_s).min(seen_s);
    let mut good_s = good_from(start).and_then(|good_s| good_after_losses(good_s, active_until_s));
    while let Some(from_s) =
        good_s.map(|good_s| good_s + service::SECOND_S).filter(|at_s| *at_s < active_until_s)
    {
        let later = measure(Window { from_s, to_s: active_until_s, seen_s });
        let Stretch { from_s: began_s, to_s: ended_s, next_answer_s, .. } = later.stretch;
        if later.is_distinguishable() != Some(true) || stalls.explain(began_s, ended_s) {
            break;
        }
        good_s = good_from(next_answer_s.max(from_s));
    }
    let at_fault_to_s = good_s.unwrap_or(limit_s).max(start + AT_FAULT_S).min(seen_s).max(fault.asked_s);
    let at_fault = Window { from_s: fault.asked_s, to_s: at_fault_to_s, seen_s };
    let worst = Unavailable::worst(service, (at_fault, Begun::Rest), &quiet);
    // An outage that is distinguishable in the whole time need not be so within a single second.
    let recovered_s = match worst.is_distinguishable() {
        Some(false) => good_s,
        Some(true) | None => good_s.and_then(|good| good_from(good.max(worst.stretch.next_answer_s))),
    };

    let healed_s = recovered_s.zip(fault.healed_s).map(|(recovered, healed)| recovered.max(healed));
    let mut settled_s =
        healed_s.and_then(|healed_s| good_after_losses(good_from(healed_s)?, healed_s + AFTERMATH_S));
    let healing_from_s = at_fault_to_s.max(worst.stretch.next_answer_s);
    let healing = |settled_s: Option<f64>| {
        // A good second may contain a short outage, so include all of it.
        let to_s = settled_s.map_or(limit_s, |settled| settled + service::SECOND_S).min(seen_s);
        let window = Window { from_s: healing_from_s, to_s, seen_s };
        (to_s > healing_from_s).then(|| Unavailable::worst(service, (window, Begun::Later), &quiet))
    };
    let healing = healing(settled_s);
    if let Some(healing) = healing.as_ref().filter(|healing| healing.is_distinguishable() != Some(false)) {
        settled_s = settled_s.and_then(|settled| good_from(settled.max(healing.stretch.next_answer_s)));
    }
    let until_s = settled_s.unwrap_or(limit_s);

    // An outage that begins before there is a new leader is part of the failover.
    let elected_s = fault.asked_s + elect.ms().unwrap_or(0.0) / 1e3;
    let in_flight_s = baseline.map_or(0.0, |before| before.p99_ms / 1e3).max(IN_FLIGHT_S);
    let evident_s = if start == fault.injected_s { fault.latest_s } else { start };
    let onset_s = (evident_s.max(elected_s) + in_flight_s).max(start + AT_FAULT_S);
    let unavailable = Unavailable::worst(service, (at_fault, Begun::By(onset_s)), &quiet);
    // While one kind of request is down, every pause between the answers to others looks like an outage of all.
    let ended_s = if unavailable.is_notable() { unavailable.stretch.to_s } else { fault.asked_s };
    let later_s = onset_s.max(ended_s - ROUNDING_S);
    let relapse = (at_fault_to_s > later_s)
        .then(|| Unavailable::worst(service, (at_fault, Begun::After(later_s)), &quiet));
    let apart = |later: Unavailable| {
        if unavailable.is_notable() { later.without_due_before(run, ended_s) } else { later }
    };
    let (relapse, healing) = (relapse.map(apart), healing.map(apart));
    let relapse = relapse.filter(|later| later.is_notable() || later.figure_ms() > unavailable.figure_ms());
    let rank = |later: &Unavailable| (later.is_notable(), later.figure_ms());
    let net = |outage: Unavailable| {
        baseline.map_or(outage, |before| outage.without_usual_latency(service, &before, fault.asked_s))
    };
    let unavailable = net(unavailable);
    let healing =
        relapse.into_iter().chain(healing).map(net).reduce(|a, b| if rank(&a) > rank(&b) { a } else { b });

    let healed_in_time_s = fault.healed_s.filter(|&healed| healed < limit_s);
    // Too few operations followed, or there was nothing to compare them with.
    let is_open = |from_s: f64| {
        by_fault
            || service.cut_off
            || baseline.is_none()
            || (service.asked_seconds(from_s, limit_s) as f64) < DECIDING_S
    };
    let bad_until_s =
        |to_s: f64| baseline.map_or(start, |before| service.last_bad_second(&before, start, to_s));
    let undecided =
        |from_s: f64, seen_s: f64| Recover::Undecided { seen_ms: (seen_s - from_s).max(0.0) * 1e3 };
    let observed = (fault.asked_s, (until_s + service::SECOND_S).min(limit_s));
    let previous_s = earlier.last.map_or(f64::NEG_INFINITY, |last| last.until_s + service::SECOND_S);
    let exposed = Exposed::new(service, baseline, observed, (previous_s, seen_s));
    // Service may become slow again while the fault is active.
    let recovered_s = baseline.zip(recovered_s).and_then(|(before, good_s)| {
        service
            .last_relapse(&before, good_s + service::SECOND_S, active_until_s)
            .map_or(Some(good_s), good_from)
    });
    // Good seconds only say roughly when it was over. The last requests that suffered say it exactly.
    let end = baseline.zip(recovered_s).and_then(|(before, good_s)| {
        let last_step = Window { from_s: good_s - service::STEP_S, to_s: good_s, seen_s };
        let outages = [unavailable].into_iter().chain((good_s > start).then(|| net(measure(last_step))));
        let later = healing.filter(|later| !stalls.explain(later.stretch.from_s, later.stretch.to_s));
        let outages = outages.chain(later).filter(|outage| outage.is_distinguishable() == Some(true));
        let mut ends = Vec::from_iter(outages.map(|one| (one.stretch.to_s, one.stretch.next_answer_s)));
        ends.extend(exposed.end_of_losses(&before));
        if good_s > start {
            let bad_s = bad_until_s(good_s + service::SECOND_S - service::STEP_S);
            ends.extend(exposed.end_of_slowness(&before, bad_s));
            // If no single request stands out, most of a second was slower.
            ends.extend(ends.iter().all(|end| end.1 < bad_s).then_some((bad_s, good_s + service::SECOND_S)));
        }
        ends.into_iter().reduce(|a: End, b| (a.0.max(b.0), a.1.max(b.1)))
    });
    let (least_s, most_s) = end.unwrap_or((start, start));
    let recover = match recovered_s {
        // If there were no operations for a while, it is unknown when service became good.
        Some(_) if most_s - least_s > DECIDING_S => undecided(start, least_s),
        Some(_) => Recover::After { ms: (least_s - start).max(0.0) * 1e3 },
        None if is_open(healed_in_time_s.unwrap_or(start).max(start)) => {
            undecided(start, bad_until_s(limit_s))
        }
        None => Recover::Never,
    };
    let settle = match (healed_in_time_s, settled_s) {
        (Some(healed_s), Some(at_s)) => Recover::After { ms: (at_s - healed_s).max(0.0) * 1e3 },
        (Some(healed_s), None) if !is_open(healed_s.max(start)) => Recover::Never,
        (Some(healed_s), None) => undecided(healed_s, bad_until_s(limit_s)),
        // Nothing was seen of what the healing does.
        (None, _) => undecided(start, start),
    };
    let charged_s = until_s.min(seen_s).max(fault.asked_s);
    let lost_by_operation = exposed.lost_by_operation();
    let from_s = exposed.lost().next().map_or(fault.asked_s, |first| first.due_s().min(fault.asked_s));
    let impact = match recover {
        Recover::After { .. } => end.map(|_| least_s.max(start)),
        Recover::Never => Some(limit_s),
        Recover::Undecided { seen_ms } => {
            (seen_ms > 0.0 || !lost_by_operation.is_empty()).then_some(start + seen_ms / 1e3)
        }
    };
    let planned = run.scenario.faults.get(fault.index);
    let kind = planned.map_or_else(|| fault.name.clone(), |f| f.kind.name().to_owned());
    Failover {
        index: fault.index,
        labels: run.evidence.labels.clone(),
        group: kind::group(run, &kind, fault, leader_before.map(|(node, _)| node)),
        kind,
        target: planned.map_or_else(|| node_list(&fault.nodes), |f| f.target.to_string()),
        nodes: fault.nodes.clone(),
        asked_s: fault.asked_s,
        injected_s: start,
        healed_s: fault.healed_s,
        leader_before,
        elect,
        detected_s: None,
        unavailable,
        healing,
        unavailable_by_operation: service
            .kinds()
            .map(|kind| {
                (kind, net(Unavailable::of(service, Some(kind), (at_fault, Begun::By(onset_s)), &quiet)))
            })
            .collect(),
        longest_gap: service.longest_gap(fault.asked_s, charged_s),
        mean_gap_ms: baseline.and_then(|b| service.mean_gap_ms((b.from_s, b.to_s))),
        recover,
        recover_doubt_ms: (most_s.max(start) - least_s.max(start)) * 1e3,
        impact: impact.map(|to_s| (from_s, to_s)),
        settle,
        settled_s,
        lost_work: lost_by_operation.values().sum(),
        lost_by_operation,
        lost_anyway: baseline.map_or(0, |before| exposed.lost_anyway(&before)),
        caught_up_ms: None,
        baseline,
        until_s,
        cut_off: service.cut_off && settled_s.is_none() && limit_s >= service.end_s,
    }
}

/// When an outage had become longer than noise, if that was before any other evidence of the fault.
fn noticed_s(service: &Service<'_>, fault: &Occurrence, seen_s: f64, quiet: &[(f64, f64)]) -> Option<f64> {
    let to_s = fault.latest_s.max(fault.asked_s + AT_FAULT_S).min(seen_s);
    let window = Window { from_s: fault.asked_s, to_s, seen_s };
    let outage = Unavailable::worst(service, (window, Begun::Rest), quiet);
    let noise = outage.noise.filter(|_| outage.is_distinguishable() == Some(true))?;
    Some(outage.stretch.from_s + noise.threshold_ms() / 1e3).filter(|at_s| *at_s < fault.latest_s)
}

/// Service in the last five seconds before the fault was asked for, without warm-up and without what an earlier
/// fault still disturbed. When too little is left of them, what the earlier fault was compared with.
fn baseline(
    run: &RunDirectory,
    service: &Service<'_>,
    asked_s: f64,
    previous: Option<&Failover>,
) -> Option<Baseline> {
    let warm = run.phases().warmups().iter().map(|w| w.1).filter(|&end| end <= asked_s).fold(0.0, f64::max);
    let undisturbed = match previous {
        None => 0.0,
        Some(earlier) => match earlier.settled_s {
            Some(settled) if settled + 1.0 <= asked_s => settled,
            // If there is none, the service since the healing is better than nothing.
            _ if earlier.baseline.is_some() => return earlier.baseline,
            _ => earlier.healed_s.filter(|&healed| healed + 1.0 <= asked_s).unwrap_or(0.0),
        },
    };
    let from = (asked_s - 5.0).max(warm).max(undisturbed);
    // A fault within a second of the warm-up's end has nothing else to be compared with.
    let from = if asked_s - from < 1.0 && previous.is_none() { (asked_s - 5.0).max(0.0) } else { from };
    service.baseline(from, asked_s)
}
