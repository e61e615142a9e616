//! `[pass]`.

use crate::{
    Cluster, FailoverFigure, HistoryCheck, Implied, Limit, Metric, Pass,
    client::NEEDS_STATUS,
    document::{Invalid, Item},
    keys::{format::*, one_per_line, table},
};

/// The maximum number of limits. Each one examines the whole load.
const MAX_LIMITS: usize = 1000;

table! {
    PassKeys "pass" "`[pass]`" write(pass: &Pass) {
        /// the [checks](scenarios.md#checks) that must be conclusive
        history = list(choice(&HistoryCheck::KNOWN, HistoryCheck::name)).by_default("all")
            => Vec::from_iter(pass.history.iter().map(|check| check.name()));
        /// up to 1000 [limits](scenarios.md#limits)
        limits = list(text()).written_after("implied") => one_per_line(pass.limits.iter().map(|limit| &*limit.text));
        /// the [implied limits](verdict.md#implied-limits) that apply
        implied: Vec<Implied> =
            list(choice(&Implied::ALL, Implied::name)).read(implied).or_value(Implied::ALL.into()).by_default("all")
            => Vec::from_iter(pass.implied.iter().map(|implied| implied.name()));
        /// by how much faults may raise the error rate of a request [for good](verdict.md#service)
        error_tolerance: Option<f64> = number().read(error_tolerance).optional().by_default("10 %; half of the successes of an operation that can conflict")
            => pass.error_tolerance;
        /// how many times slower they may leave it
        latency_tolerance: Option<f64> = number().read(latency_tolerance).optional().by_default("10 for named requests")
            => pass.latency_tolerance;
    }
}

/// `faults` is the number of faults, if it is already known.
pub(super) fn read(keys: &PassKeys, faults: Option<usize>, cluster: &Cluster) -> Result<Pass, Invalid> {
    Ok(Pass {
        history: history(keys.history(), cluster)?,
        limits: keys.limits().map_or(Ok(Vec::new()), |item| limits(&item, faults, cluster))?,
        implied: keys.implied()?,
        error_tolerance: keys.error_tolerance()?,
        latency_tolerance: keys.latency_tolerance()?,
    })
}

fn error_tolerance(item: &Item) -> Result<f64, Invalid> {
    const EXPECTED: &str = "a share from \"0.1%\" to \"100%\"";
    let share = item.share(EXPECTED)?;
    (0.001..=1.0).contains(&share).then_some(share).ok_or_else(|| item.invalid("is out of range", EXPECTED))
}

fn latency_tolerance(item: &Item) -> Result<f64, Invalid> {
    const EXPECTED: &str = "a factor from 1.5 to 1000000";
    let factor = item.number(EXPECTED)?;
    (1.5..=1e6).contains(&factor).then_some(factor).ok_or_else(|| item.invalid("is out of range", EXPECTED))
}

fn history(item: Option<Item>, cluster: &Cluster) -> Result<Vec<HistoryCheck>, Invalid> {
    let (required, possible) = match cluster.user_system() {
        Some(system) => system.checks(),
        None if item.is_none() => return Ok(HistoryCheck::ALL.into()),
        None => (Vec::new(), HistoryCheck::ALL.into()),
    };
    let Some(item) = item else { return Ok(required) };
    let listed = item.array("a list of checks such as [\"no_lost_ack\", \"quota\"]")?;
    let history = distinct(&listed, &choice(&possible, HistoryCheck::name), "each check once")?;
    if !required.iter().all(|check| history.contains(check)) {
        let expected = "that check; or workload.name = \"load\", which checks nothing";
        return Err(item.invalid("lacks \"consistency\"", expected));
    }
    Ok(history)
}

fn implied(item: &Item) -> Result<Vec<Implied>, Invalid> {
    let listed = item.array("a list of implied limits such as [\"recovered\"]")?;
    distinct(&listed, &choice(&Implied::ALL, Implied::name), "each once")
}

fn distinct<T: PartialEq>(items: &[Item], format: &Format<T>, expected: &str) -> Result<Vec<T>, Invalid> {
    let mut values = Vec::new();
    for item in items {
        match (format.read)(item)? {
            value if values.contains(&value) => return Err(item.invalid("is listed twice", expected)),
            value => values.push(value),
        }
    }
    Ok(values)
}

fn limits(item: &Item, faults: Option<usize>, cluster: &Cluster) -> Result<Vec<Limit>, Invalid> {
    let texts = item.array("a list of limits such as [\"success_rate >= 0.99\"]")?;
    if texts.len() > MAX_LIMITS {
        let wrong = format!("has {} limits", texts.len());
        return Err(item.invalid(wrong, format!("at most {MAX_LIMITS}")));
    }
    texts.iter().map(|item| limit(item, faults, cluster)).collect()
}

fn limit(item: &Item, faults: Option<usize>, cluster: &Cluster) -> Result<Limit, Invalid> {
    const EXPECTED: &str = "a limit such as \"success_rate >= 0.99\"";
    let limit = Limit::parse(item.string(EXPECTED)?, faults.unwrap_or(usize::MAX), cluster.operation_names());
    let limit = limit.map_err(|e| item.invalid(e.wrong, e.expected))?;
    if let (Metric::Fault { index: Some(index), .. }, None) = (limit.metric, faults) {
        let wrong = format!("which fault is fault[{index}] is not known before it is drawn");
        return Err(item.invalid(wrong, "fault[*]"));
    }
    if limit.resource().is_some() && cluster.is_running() {
        return Err(
            item.invalid("the resources of running nodes are not measured", "nodes that the run starts")
        );
    }
    let last = u64::from(cluster.size());
    let named = limit.resource().and_then(|metric| metric.node);
    if let Some(node) = named.filter(|node| !(1..=last).contains(node)) {
        return Err(item.invalid(format!("there is no n{node}"), format!("a node up to n{last}")));
    }
    let needs_leader = match limit.metric {
        Metric::Fault { figure, .. } | Metric::Faults { figure, .. } => figure == FailoverFigure::Elect,
        metric => metric == Metric::Elections,
    };
    if needs_leader && !cluster.names_leader() {
        return Err(item.invalid("no leader is known", NEEDS_STATUS));
    }
    Ok(limit)
}
