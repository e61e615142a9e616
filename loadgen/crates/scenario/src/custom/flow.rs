//! `[client.flows]`: requests that a user sends one after the other.

use std::{collections::BTreeMap, time::Duration};

use super::{Request, Template, named::check_name, request::placeholder};
use crate::{
    OperationId,
    document::{Invalid, Item, one_of},
    keys::{REQUIRED, format::*, table},
};

const MAX_STEPS: usize = 1000;

/// The shortest and the longest think time.
type Think = [Duration; 2];

table! {
    FlowKeys "flow" "`[client.flows.NAME]`" {
        /// the names of its requests, in order; `{ think = "2s" }` between two replaces the think time there
        steps = list(either(text(), map(any()))).by_default(REQUIRED);
        /// the pause between two steps, or a range `["1s", "3s"]`
        think: Think = either(text(), list(text())).read(think).or("0s");
        /// its relative frequency
        weight: u32 = count(0..=1_000_000).or(1);
        /// each user goes through it once, before the load: a login
        once: bool = flag().or(false);
        /// templates that are filled in when it starts, as placeholders for all its steps
        values: Vec<(String, Template)> = map(text()).read(values).or_value(Vec::new());
    }
}

/// Requests that a user sends in order, until one fails.
#[derive(Debug, Clone, PartialEq)]
pub struct Flow {
    /// At least one.
    pub steps: Vec<FlowStep>,
    /// Its default weight.
    pub weight: u32,
    /// Whether it precedes the load, instead of being part of it.
    pub is_once: bool,
    /// The placeholders that its steps share.
    pub values: Vec<(String, Template)>,
}

/// A request in a flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FlowStep {
    /// The name of the request.
    pub request: &'static str,
    /// The shortest and the longest pause before it.
    pub think: Think,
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
        const EXPECTED: &str = "names of requests, such as [\"create\", \"read\"]";
        let keys = FlowKeys::of(item)?;
        let (usual, is_once) = (keys.think()?, keys.once()?);
        let list = keys.need("steps", EXPECTED)?;
        let (mut steps, mut pause) = (Vec::new(), None);
        let items = list.array(EXPECTED)?;
        for (index, item) in items.iter().enumerate() {
            if !item.is_string() {
                let length = think(&item.section(&["think"])?.need("think", "a time such as \"2s\"")?)?;
                if pause.replace(length).is_some() || index == 0 || index + 1 == items.len() || is_once {
                    return Err(
                        item.invalid("is not between two requests of the load", "the name of a request")
                    );
                }
                continue;
            }
            let name = item.string(EXPECTED)?;
            let (&request, _) = requests.get_key_value(name).ok_or_else(|| {
                let known = Vec::from_iter(requests.keys().copied());
                item.invalid(format!("there is no [client.http.{name}]"), one_of(&known))
            })?;
            let think = if index == 0 { Think::default() } else { pause.take().unwrap_or(usual) };
            steps.push(FlowStep { request, think });
        }
        if !(1..=MAX_STEPS).contains(&steps.len()) {
            return Err(list.invalid(format!("has {} steps", steps.len()), format!("1 to {MAX_STEPS}")));
        }
        match keys.get("weight").or(keys.get("think")) {
            Some(item) if is_once => Err(item.invalid("cannot be combined with once", "no such key")),
            _ => Ok(Self { steps, weight: keys.weight()?, is_once, values: keys.values()? }),
        }
    }
}

pub(super) fn read(
    table: &Item,
    requests: &BTreeMap<&'static str, Request>,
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
        if let Some((request, value)) = used_too_early(&flows[item.name_in(table)], &flows, requests) {
            let expected = "an earlier step that saves it, or a flow with once = true that does";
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
