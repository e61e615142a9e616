//! `[client.flows]`: requests that a user sends one after the other.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use super::{
    Expectation, Request,
    named::check_name,
    request::{DataFiles, OF_A_RESPONSE, expectation, expression, placeholder},
};
use crate::{
    OperationId,
    document::{Invalid, Item, one_of},
    keys::{REQUIRED, format::*, table},
    template::{CONDITION, Template},
};

const MAX_STEPS: usize = OperationId::MAX_OWN;
/// How often a step without a bound of its own is sent.
const ATTEMPTS: u32 = 100;
const STEPS: &str = "names of requests, such as [\"create\", \"read\"]";

/// The shortest and the longest think time.
type Think = [Duration; 2];

table! {
    FlowKeys "flow" "`[client.flows.NAME]`" {
        /// the names of its requests in order, or tables for steps with conditions and for pauses
        steps = list(either(text(), subtable("step"))).by_default(REQUIRED);
        /// the pause between two steps, or a range `["1s", "3s"]`
        think: Think = either(text(), list(text())).read(think).or("0s");
        /// its relative frequency
        weight: u32 = count(0..=1_000_000).or(1);
        /// the share of its users who leave it early, before or after a request that writes
        abandon: f64 = number().read(|item| item.share("a share from 0 to 1")).or_value(0.0).by_default("0");
        /// each user goes through it once, before the load: a login
        once: bool = flag().or(false);
        /// templates that are filled in when it starts, as placeholders for all its steps
        values: Vec<(String, Template)> = map(text()).read(values).or_value(Vec::new());
        /// the saved values that its user keeps for later flows, such as a renewed token
        keep = list(text());
        /// it starts without cookies, saved values and open connections, and without a login
        new_visitor: bool = flag().or(false);
        /// with `once`: a status, a condition, or a list of them; after any such response, the user logs in again and
        /// repeats the request
        again_on: Expectation = either(either(number(), text()), list(either(number(), text())))
            .read(expectation).or_value(Expectation::default());
        /// with `once`: the age at which a login is repeated
        again_after: Option<Duration> = positive_duration().optional();
    }
}

table! {
    StepKeys "step" "`client.flows.NAME.steps[]`" {
        /// the name of its request
        request = text();
        /// alone in its table, a pause; it replaces the think time there, or follows the last step
        think: Option<Think> = either(text(), list(text())).read(think).optional();
        /// a condition on saved values; the step is skipped unless it holds
        when: Option<Template> = expression(CONDITION, "an expression such as \"stock > 0\"");
        /// a condition on the response and on saved values; the step repeats until it holds
        until: Option<Template> = expression(CONDITION, "an expression such as \"body.state == 'done'\"");
        /// the pause between two attempts, or a range
        every: Option<Think> = either(text(), list(text())).read(think).optional().by_default("the flow's `think`; 100 ms with `timeout`");
        /// the maximum number of attempts
        at_most: Option<u32> = count(1..=1_000_000).optional().by_default("100; none with `timeout`");
        /// for how long it repeats
        timeout: Option<Duration> = positive_duration().optional();
        /// what reaching a bound means; for a `violation`, `timeout` counts from the last heal
        otherwise: Otherwise = named([("fail", Otherwise::Fail), ("continue", Otherwise::Continue), ("violation", Otherwise::Violation)]).or("fail");
    }
}

/// Requests that a user sends in order, until one fails.
#[derive(Debug, Clone, PartialEq)]
pub struct Flow {
    /// At least one.
    pub steps: Vec<FlowStep>,
    /// Its default weight.
    pub weight: u32,
    /// The share of its users who leave it early.
    pub abandon: f64,
    /// Before which steps they can, each with whether they leave before the redirect of the step before it.
    pub exits: Vec<(usize, bool)>,
    /// Whether it precedes the load, instead of being part of it.
    pub is_once: bool,
    /// The placeholders that its steps share.
    pub values: Vec<(String, Template)>,
    /// The pause after its last step.
    pub pause: Option<Think>,
    /// The saved values that outlast it, if the scenario says so.
    pub keep: Option<Vec<String>>,
    /// Whether it starts without what its user has kept.
    pub is_new_visitor: bool,
    /// The responses that show that a login has expired. Any one entry is enough.
    pub again_on: Expectation,
    /// How long a login lasts.
    pub again_after: Option<Duration>,
    has_think: bool,
}

/// A request in a flow.
#[derive(Debug, Clone, PartialEq)]
pub struct FlowStep {
    /// The name of the request.
    pub request: &'static str,
    /// The shortest and the longest pause before it.
    pub think: Think,
    /// It is skipped unless this holds.
    pub when: Option<Template>,
    /// How it repeats, if it does.
    pub repeat: Option<Repeat>,
}

/// How a step repeats.
#[derive(Debug, Clone, PartialEq)]
pub struct Repeat {
    /// The condition that ends it.
    pub until: Arc<Template>,
    /// The pause between two attempts.
    pub every: Think,
    /// The maximum number of attempts.
    pub at_most: u32,
    /// The first attempt after this time is the last.
    pub within: Option<Duration>,
    /// What follows the last attempt.
    pub otherwise: Otherwise,
}

/// What it means that a step has reached its bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Otherwise {
    /// The step and its flow fail.
    Fail,
    /// The flow goes on.
    Continue,
    /// The system has broken a rule.
    Violation,
}

impl FlowStep {
    /// The time after the last heal in which it must end, if that is a rule.
    pub fn deadline(&self) -> Option<Duration> {
        self.repeat.as_ref().filter(|repeat| repeat.otherwise == Otherwise::Violation)?.within
    }

    /// Its `when` and its `until`.
    pub fn conditions(&self) -> impl Iterator<Item = &Template> {
        self.when.iter().chain(self.repeat.as_ref().map(|repeat| &*repeat.until))
    }

    fn named(item: &Item, requests: &BTreeMap<&'static str, Request>) -> Result<Self, Invalid> {
        let name = item.string(STEPS)?;
        let (&request, _) = requests.get_key_value(name).ok_or_else(|| {
            let known = Vec::from_iter(requests.keys().copied());
            item.invalid(format!("there is no [client.http.{name}]"), one_of(&known))
        })?;
        Ok(Self { request, think: Think::default(), when: None, repeat: None })
    }
}

impl Repeat {
    fn read(keys: &StepKeys, usual: Think) -> Result<Option<Self>, Invalid> {
        let Some(until) = keys.until()? else {
            let stray =
                ["every", "at_most", "timeout", "otherwise"].into_iter().find_map(|key| keys.get(key));
            return stray
                .map_or(Ok(None), |item| Err(item.invalid("is for a step that repeats", "until beside it")));
        };
        let (within, at_most, otherwise) = (keys.timeout()?, keys.at_most()?, keys.otherwise()?);
        if otherwise == Otherwise::Violation && (within.is_none() || at_most.is_some()) {
            return Err(keys.invalid(
                "otherwise",
                "a violation is bounded by time",
                "timeout, and no at_most",
            ));
        }
        let (every, attempts) =
            if within.is_some() { ([Duration::from_millis(100); 2], u32::MAX) } else { (usual, ATTEMPTS) };
        let (every, at_most) = (keys.every()?.unwrap_or(every), at_most.unwrap_or(attempts));
        Ok(Some(Self { until: Arc::new(until), every, at_most, within, otherwise }))
    }
}

impl Flow {
    /// The names of its requests.
    pub fn requests(&self) -> impl Iterator<Item = &'static str> + Clone {
        self.steps.iter().map(|step| step.request)
    }

    /// Whether a request is one of its steps.
    pub fn has(&self, request: &str) -> bool {
        self.requests().any(|own| own == request)
    }

    /// The index of the first step that has a value from this flow, if the flow provides it.
    pub fn provides_from(&self, value: &str, requests: &BTreeMap<&'static str, Request>) -> Option<usize> {
        if self.values.iter().any(|(name, _)| name == value) {
            return Some(0);
        }
        self.requests().position(|name| requests[name].saved().any(|own| own == value)).map(|index| index + 1)
    }

    fn read(item: &Item, requests: &BTreeMap<&'static str, Request>) -> Result<Self, Invalid> {
        let keys = FlowKeys::of(item)?;
        let (usual, is_once) = (keys.think()?, keys.once()?);
        let list = keys.need("steps", STEPS)?;
        let (mut steps, mut pause) = (Vec::new(), None);
        for item in &list.array(STEPS)? {
            let step = if item.is_string() {
                FlowStep::named(item, requests)?
            } else if is_once {
                return Err(item.invalid("cannot be combined with once", "the name of a request"));
            } else {
                let keys = StepKeys::of(item)?;
                if let Some(length) = keys.think()? {
                    item.section(&["think"])?;
                    if pause.replace(length).is_some() || steps.is_empty() {
                        return Err(item.invalid("does not follow a request", "the name of a request"));
                    }
                    continue;
                }
                let step = FlowStep::named(&keys.need("request", "the name of a request")?, requests)?;
                FlowStep { when: keys.when()?, repeat: Repeat::read(&keys, usual)?, ..step }
            };
            let think = if steps.is_empty() { Think::default() } else { pause.take().unwrap_or(usual) };
            steps.push(FlowStep { think, ..step });
        }
        if !(1..=MAX_STEPS).contains(&steps.len()) {
            return Err(list.invalid(format!("has {} steps", steps.len()), format!("1 to {MAX_STEPS}")));
        }
        let (foreign, why): (&[&str], _) = match is_once {
            true => (&["weight", "think", "keep", "new_visitor", "abandon"], "cannot be combined with once"),
            false => (&["again_on", "again_after"], "is for the flow with once = true"),
        };
        if let Some(item) = foreign.iter().find_map(|key| keys.get(key)) {
            return Err(item.invalid(why, "no such key"));
        }
        let saved = Vec::from_iter(steps.iter().flat_map(|step| requests[step.request].saved()));
        let kept = |item: &Item| match item.string("the name of a saved value")? {
            name if saved.contains(&name) => Ok(name.to_owned()),
            name => Err(item.invalid(format!("no step saves {name}"), "the name of a saved value")),
        };
        let writes = |index: usize| requests[steps[index].request].may_write();
        let between = (1..steps.len()).filter(|index| writes(index - 1) || writes(*index));
        let redirecting =
            (0..steps.len()).filter(|index| writes(*index) && requests[steps[*index].request].redirects);
        let exits =
            between.map(|index| (index, false)).chain(redirecting.map(|index| (index + 1, true))).collect();
        Ok(Self {
            abandon: keys.abandon()?,
            exits,
            keep: keys.keep().map(|list| list.one_or_more().iter().map(kept).collect()).transpose()?,
            steps,
            weight: keys.weight()?,
            is_once,
            values: keys.values()?,
            pause,
            is_new_visitor: keys.new_visitor()?,
            again_on: keys.again_on()?,
            again_after: keys.again_after()?,
            has_think: !usual[1].is_zero(),
        })
    }

    /// How long it may rightly take if a step has a deadline, without its requests.
    pub fn deadline(&self) -> Option<Duration> {
        let last = self.steps.iter().rposition(|step| step.deadline().is_some())?;
        let repeating = |repeat: &Repeat| {
            repeat.within.map_or_else(|| repeat.every[1] * repeat.at_most, |within| within + repeat.every[1])
        };
        Some(
            self.steps[..=last]
                .iter()
                .map(|step| step.think[1] + step.repeat.as_ref().map(repeating).unwrap_or_default())
                .sum(),
        )
    }

    /// A placeholder of a condition that can have no value. The condition would quietly never hold.
    fn unknown(&self, is_known: impl Fn(&str) -> bool) -> Option<&str> {
        self.steps.iter().find_map(|step| {
            let until = || {
                step.repeat.as_ref()?.until.unknown(|name| is_known(name) || OF_A_RESPONSE.contains(&name))
            };
            step.when.as_ref().and_then(|when| when.unknown(&is_known)).or_else(until)
        })
    }
}

/// Where a flow may not do what its author thinks. All requests have the `headers`.
pub(super) fn warnings(
    flows: &BTreeMap<&'static str, Flow>,
    requests: &BTreeMap<&'static str, Request>,
    headers: &[(String, Template)],
    is_closed_loop: bool,
) -> Vec<String> {
    let load = || flows.iter().filter(|(_, flow)| !flow.is_once && flow.weight > 0);
    let comes_from_login = |value: &&str| {
        load().any(|(_, flow)| {
            let mut before = flow.requests().take(flow.provides_from(value, requests).unwrap_or(MAX_STEPS));
            before.any(|name| requests[name].templates().any(|template| template.uses(value)))
        }) || (headers.iter().any(|(_, header)| header.uses(value))
            && flows.values().any(|flow| flow.is_once && flow.provides_from(value, requests).is_some()))
    };
    let mut warnings = Vec::new();
    for (name, flow) in load() {
        let is_unused = matches!(&flow.steps[..], [only] if only.repeat.is_none());
        if flow.has_think && flow.pause.is_none() && (is_closed_loop || is_unused) {
            warnings.push(format!(
                    "client.flows.{name}.think only applies between steps; to pause between flows, end its steps with \
                     {{ think = \"1s\" }}"
                ));
        }
        let saved = flow.requests().flat_map(|name| requests[name].saved());
        let renewed = Vec::from_iter(std::collections::BTreeSet::from_iter(saved.filter(comes_from_login)));
        if flow.keep.is_none() && !flow.is_new_visitor && !renewed.is_empty() {
            warnings.push(format!(
                "client.flows.{name} renews {}, but the user's next flow sends the login's again; add keep = \
                     {renewed:?}, or keep = [] if that is intended",
                renewed.join(" and ")
            ));
        }
    }
    warnings
}

pub(super) fn read(
    table: &Item,
    requests: &BTreeMap<&'static str, Request>,
    data: &DataFiles,
) -> Result<BTreeMap<&'static str, Flow>, Invalid> {
    let entries = table.entries("a table for each flow, such as [client.flows.checkout]")?;
    if entries.len() + requests.len() > OperationId::MAX_OWN {
        return Err(table
            .invalid("has too many flows", format!("at most {} with the requests", OperationId::MAX_OWN)));
    }
    let mut flows = BTreeMap::<_, Flow>::new();
    for item in &entries {
        let flow = Flow::read(item, requests)?;
        if flow.is_once && flows.values().any(|other| other.is_once) {
            return Err(item.invalid("is the second flow with once", "one flow with the steps of both"));
        }
        // A login has no figures, so it may have the name of a request.
        let taken = Vec::from_iter(requests.keys().filter(|_| !flow.is_once).chain(flows.keys()).copied());
        flows.insert(check_name(item, item.name_in(table), &taken)?, flow);
    }
    for item in &entries {
        let own = &flows[item.name_in(table)];
        let is_known = |name: &str| {
            ["vars", "key", "value", "client", "run", "cookies"].contains(&name)
                || data.contains_key(name)
                || flows
                    .values()
                    .filter(|flow| flow.is_once)
                    .chain([own])
                    .any(|flow| flow.provides_from(name, requests).is_some())
                || flows.values().flat_map(|flow| flow.keep.iter().flatten()).any(|kept| kept == name)
        };
        if let Some(name) = own.unknown(is_known) {
            return Err(
                item.invalid(format!("a condition uses {name}"), "a value that this flow or the login saves")
            );
        }
        if let Some((request, value)) = used_too_early(&flows[item.name_in(table)], &flows, requests) {
            let expected =
                "a first value in `values`, or an earlier step or a flow with once = true that saves it";
            return Err(item.invalid(format!("{request} uses {value} before it is saved"), expected));
        }
    }
    Ok(flows)
}

/// A step, and a value that it uses although only later steps or other flows of the load save it.
fn used_too_early<'a>(
    flow: &Flow,
    flows: &BTreeMap<&'static str, Flow>,
    requests: &'a BTreeMap<&'static str, Request>,
) -> Option<(&'static str, &'a str)> {
    let may_precede = |name: &str| {
        flows.values().all(|other| !other.has(name))
            || (!flow.is_once && flows.values().any(|other| other.is_once && other.has(name)))
    };
    let known = Vec::from_iter(
        requests.iter().filter(|(name, _)| may_precede(name)).flat_map(|(_, one)| one.saved()),
    );
    requests.values().flat_map(Request::saved).filter(|value| !known.contains(value)).find_map(|value| {
        let mut before = flow.requests().take(flow.provides_from(value, requests).unwrap_or(MAX_STEPS));
        Some((before.find(|name| requests[name].templates().any(|template| template.uses(value)))?, value))
    })
}

fn think(item: &Item) -> Result<Think, Invalid> {
    const EXPECTED: &str = "a time, or a range such as [\"1s\", \"3s\"]";
    match item.one_or_more().iter().map(Item::duration).collect::<Result<Vec<_>, _>>()?[..] {
        [length] => Ok([length; 2]),
        [least, most] if least <= most => Ok([least, most]),
        _ => Err(item.invalid("is not a range", EXPECTED)),
    }
}

fn values(table: &Item) -> Result<Vec<(String, Template)>, Invalid> {
    const EXPECTED: &str = "a table such as { title = \"{{ uuid() }}\" }";
    table.entries(EXPECTED)?.iter().try_for_each(|item| placeholder(item, table).map(drop))?;
    Template::table(table, EXPECTED)
}
