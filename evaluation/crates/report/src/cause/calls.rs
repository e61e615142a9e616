//! Chooses the calls around a fault that tell its story: those of the caller, and what these have caused.

use std::collections::{BTreeMap, BTreeSet};

use evaluation_analysis::failover::Failover;
use loadgen_calls::{Access, Phase, control::Action};
use loadgen_record::{
    EventKind,
    calls::{CallCount, CallRecord},
    quantity::counted,
    read::RunDirectory,
};
use loadgen_scenario::fault::{BreakCall, CLIENTS, Capability, ProcessState};

use super::{
    diagram::{Shape, Step},
    sentence,
};
use crate::words::time;

/// How many rows precede the fault, and how many follow it.
const BEFORE: usize = 8;
const AFTER: usize = 12;
/// How many follow the heal on the connection of a held message.
const RESUMED: usize = 4;
/// A longer pause between two calls is pointed out, s.
const PAUSE_S: f64 = 0.5;

/// A service logs a line this soon after the call that it is about, s.
const LOGGED_WITHIN_S: f64 = 0.1;

/// `None` if no call near the fault was recorded. `mentions` says which services have logged the counter-example, and when.
pub(super) fn steps(run: &RunDirectory, injected: &Failover, mentions: &[(&str, f64)]) -> Option<Vec<Step>> {
    let mut steps = story(run, injected, mentions)?;
    // A message without a reply is one arrow, from its sender.
    for step in steps.iter_mut().filter(|step| step.port.is_some()) {
        let is_own = |kind: &&CallCount| {
            (&kind.caller, &kind.callee) == (&step.from, &step.to) && step.text.contains(&kind.name)
        };
        let kind = run.calls.counts.iter().filter(is_own).max_by_key(|kind| kind.name.len());
        let Some(only) = kind.and_then(|kind| kind.only) else { continue };
        step.text = step.text.replace(" → ok", "");
        if only == Phase::Reply {
            std::mem::swap(&mut step.from, &mut step.to);
        }
    }
    Some(steps)
}

fn story(run: &RunDirectory, injected: &Failover, mentions: &[(&str, f64)]) -> Option<Vec<Step>> {
    let (calls, fault) = (&run.calls.near_faults, run.scenario.faults.get(injected.index)?);
    let target = run.service_name(*injected.nodes.first()?);
    let hit = calls.iter().position(|call| call.fault == Some(injected.index));
    let member = hit.map_or(&target, |place| &calls[place].caller);
    let place = hit.unwrap_or_else(|| calls.partition_point(|call| call.at_s < injected.asked_s));
    let concerns = |call: &&CallRecord| call.caller == *member || call.callee == *member;
    let mut before = Vec::from_iter(calls[..place].iter().filter(concerns));
    // The story begins with the request that the caller was serving.
    let request = hit.and_then(|place| before.iter().rposition(|outer| calls[place].is_within(outer)));
    let mut steps = rows(&before.split_off(request.unwrap_or(0)));
    let kept = usize::from(request.is_some());
    steps.drain(kept..steps.len().saturating_sub(BEFORE).max(kept));

    let on_member = sentence::on_member(run, fault, injected).replace('`', "");
    let on_member =
        Step { from: target.clone(), to: target.clone(), text: on_member, shape: Shape::Fault, port: None };
    if let Some((call, point)) = hit.map(|place| &calls[place]).zip(fault.kind.crash_point().call()) {
        let is_one_way = run.calls.counts.iter().any(|kind| kind.name == call.name && kind.only.is_some());
        let is_reply = point.phase == Phase::Reply && !is_one_way;
        let arrives = matches!(fault.kind.process_state(), ProcessState::Stopped | ProcessState::Paused);
        match (arrives, is_reply) {
            (true, _) => steps.push(between(call, label(call), Shape::Call)),
            (false, false) => steps.push(between(call, call.name.clone(), Shape::Broken)),
            (false, true) => {
                steps.push(between(call, call.name.clone(), Shape::Call));
                let nested = calls[place..].iter().filter(|inner| inner.is_within(call));
                steps.extend(rows(&Vec::from_iter(nested.take(RESUMED))));
                let text = call.outcome.clone().unwrap_or_default();
                steps.push(Step {
                    from: call.callee.clone(),
                    to: call.caller.clone(),
                    text,
                    shape: Shape::Broken,
                    port: None,
                });
            }
        }
        let note = |what| {
            between(call, format!("this {} {what}", if is_reply { "reply" } else { "call" }), Shape::Fault)
        };
        steps.push(sentence::on_message(fault).map_or(on_member, note));
    } else {
        steps.retain(|_| fault.kind.capability() != Capability::Requests);
        steps.push(on_member);
    }

    let later = calls[place..].iter().skip(hit.iter().count()).filter(concerns);
    let is_held = matches!(fault.kind.downcast(), Some(BreakCall { action: Action::Hold, .. }));
    let heal =
        run.events.iter().find(|event| event.event == EventKind::Heal && event.fault == Some(injected.index));
    let held = hit.map(|place| &calls[place]).zip(heal).filter(|_| is_held);
    let until_s = held.map_or(f64::INFINITY, |(_, heal)| heal.invoked_s);
    let (during, after): (Vec<_>, Vec<_>) = later.partition(|call| call.at_s < until_s);
    steps.extend(during.first().and_then(|first| pause(injected.asked_s, first)));
    // Calls are recorded without their values, so the logs have to tell which are about the counter-example.
    let mentioned = mentions.iter().filter_map(|(service, at_s)| {
        let is_end = |call: &CallRecord| call.caller == *service || call.callee == *service;
        let last = during
            .iter()
            .rposition(|call| call.at_s <= *at_s && is_end(call) && call.access > Access::Session)?;
        (at_s - during[last].ended_s.unwrap_or(*at_s) < LOGGED_WITHIN_S).then_some(last)
    });
    steps.extend(aftermath(&during, hit.map(|place| &calls[place]), &Vec::from_iter(mentioned)));
    if let Some((call, _)) = held {
        steps.push(between(call, format!("the held message arrives: {}", label(call)), Shape::Fault));
        let resumed = after.into_iter().filter(|next| next.port == call.port || during.is_empty());
        steps.extend(rows(&Vec::from_iter(resumed.take(RESUMED))));
    }
    number_connections(&mut steps);
    steps
        .iter()
        .any(|step| step.shape == Shape::Broken || (step.shape == Shape::Call && step.from != CLIENTS))
        .then_some(steps)
}

/// The rows after a fault: the next calls, and those later ones that have failed, repeat the one that was hit, or have
/// one of the `mentioned` places.
fn aftermath(later: &[&CallRecord], hit: Option<&CallRecord>, mentioned: &[usize]) -> Vec<Step> {
    let is_repeat =
        |call: &CallRecord| hit.is_some_and(|hit| (&hit.callee, &hit.name) == (&call.callee, &call.name));
    let mut shown = BTreeSet::new();
    // Of equal ones, the first tells the story.
    let telling = (0..later.len()).filter(|place| {
        let call = later[*place];
        mentioned.contains(place)
            || ((call.has_failed() || is_repeat(call)) && shown.insert((&call.callee, label(call))))
    });
    let telling = Vec::from_iter(telling.take(AFTER / 2));
    let next = later
        .chunk_by(|a, b| (a.port, label(a)) == (b.port, label(b)))
        .take(AFTER - telling.len())
        .map(<[_]>::len)
        .sum();
    let (mut steps, mut end) = (rows(&later[..next]), next);
    for place in telling.into_iter().filter(|place| *place >= next) {
        let left_out = (place > end).then(|| counted((place - end) as u64, "other call"));
        steps.extend(left_out.map(|text| between(later[place], text, Shape::Note)));
        steps.extend(rows(&later[place..=place]));
        end = place + 1;
    }
    steps
}

/// What the caller did next when it last made the same call without a fault.
pub(super) fn usual_sequel(run: &RunDirectory, injected: &Failover) -> Option<String> {
    let calls = &run.calls.near_faults;
    let place = calls.iter().position(|call| call.fault == Some(injected.index))?;
    let hit = &calls[place];
    let matters = |call: &&CallRecord| {
        call.callee == hit.caller || (call.caller == hit.caller && call.access > Access::Session)
    };
    let mut own = Vec::from_iter(calls[..=place].iter().filter(matters));
    own.dedup_by_key(|call| (&call.callee, &call.name));
    let [.., previous, last] = own[..] else { return None };
    let is_same = |pair: &[&CallRecord]| {
        pair[0].name == previous.name && pair[1].name == hit.name && pair[1].fault.is_none()
    };
    let earlier = own[..own.len() - 1].windows(2).rposition(is_same).filter(|_| last.name == hit.name)?;
    let next = Vec::from_iter(
        own[earlier + 2..].iter().take_while(|call| call.caller == hit.caller).take(RESUMED + 1),
    );
    let (from_s, to_s) = (own[earlier].at_s, next.last()?.at_s);
    // With several things in progress, the order of calls says nothing.
    let then = Vec::from_iter(calls.iter().filter(|call| call.at_s <= to_s && call.ended_s > Some(from_s)));
    let made = Vec::from_iter(then.iter().filter(|call| call.caller == hit.caller));
    let is_sequential = then.iter().filter(|call| call.callee == hit.caller).count() <= 1
        && made.windows(2).all(|pair| pair[0].port == pair[1].port || pair[0].ended_s < Some(pair[1].at_s));
    let is_calm = !run
        .events
        .iter()
        .any(|event| event.fault.is_some() && (from_s - PAUSE_S..to_s).contains(&event.completed_s));
    let names = Vec::from_iter(next.iter().map(|call| &*call.name)).join("`, `");
    (is_sequential && is_calm).then(|| {
        format!("Without a fault, `{}` had gone on after `{}` with `{names}`.", hit.caller, hit.name)
    })
}

/// Tells concurrent requests and reconnections apart, where a service has used several connections to another.
fn number_connections(steps: &mut [Step]) {
    let mut ports = BTreeMap::<_, Vec<u16>>::new();
    for step in steps.iter().filter(|step| step.from != CLIENTS) {
        let known = ports.entry((step.from.clone(), step.to.clone())).or_default();
        known.extend(step.port.filter(|port| !known.contains(port)));
    }
    for step in steps {
        let known = ports.get(&(step.from.clone(), step.to.clone())).filter(|known| known.len() > 1);
        if let Some(index) = known.and_then(|known| known.iter().position(|port| Some(*port) == step.port)) {
            step.text += &format!(" (connection {})", index + 1);
        }
    }
}

/// A row for each call, or for several equal ones.
fn rows(calls: &[&CallRecord]) -> Vec<Step> {
    let (mut steps, mut last_s) = (Vec::new(), f64::INFINITY);
    for same in calls.chunk_by(|a, b| (a.port, label(a)) == (b.port, label(b))) {
        let times = if same.len() > 1 { format!("{} × ", same.len()) } else { String::new() };
        steps.extend(pause(last_s, same[0]));
        steps.push(between(
            same[0],
            times + &label(same[0]),
            if same[0].fault.is_some() { Shape::Broken } else { Shape::Call },
        ));
        last_s = same[same.len() - 1].at_s;
    }
    steps
}

fn pause(since_s: f64, next: &CallRecord) -> Option<Step> {
    (next.at_s - since_s > PAUSE_S)
        .then(|| between(next, format!("{} later", time((next.at_s - since_s) * 1e3)), Shape::Note))
}

fn label(call: &CallRecord) -> String {
    format!("{} → {}", call.name, call.outcome.as_deref().unwrap_or("no reply"))
}

fn between(call: &CallRecord, text: String, shape: Shape) -> Step {
    let port = matches!(shape, Shape::Call | Shape::Broken).then_some(call.port);
    Step { from: call.caller.clone(), to: call.callee.clone(), text, shape, port }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_call_and_a_repeat_are_shown_however_many_others_come_first() {
        let call = |name: String, outcome: &str| CallRecord {
            name,
            outcome: Some(outcome.to_owned()),
            ..CallRecord::default()
        };
        let mut later = Vec::from_iter((0..20).map(|number| call(format!("SELECT t{number}"), "ok")));
        later.extend([call("POST /orders".into(), "500"), call("COMMIT".into(), "ok")]);
        let steps = aftermath(&Vec::from_iter(&later), Some(&call("COMMIT".into(), "ok")), &[14]);
        let texts = Vec::from_iter(steps.iter().map(|step| &*step.text));
        assert_eq!(
            texts[8..],
            [
                "SELECT t8 → ok",
                "5 other calls",
                "SELECT t14 → ok",
                "5 other calls",
                "POST /orders → 500",
                "COMMIT → ok"
            ]
        );
    }
}
