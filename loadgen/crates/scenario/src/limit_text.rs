//! Reads a limit, `metric comparison value [@ scope, …]`, and finds limits that cannot be what their author meant.

use veil_types::text::{folded, normal, quantity};

use crate::{
    Comparison, FailoverFigure, Limit, Load, Metric, OperationId, OperationKind, OutcomeKind, ResourceMetric,
    Window,
    client::OperationNames,
    document::{duration, one_of},
};

/// Why the text of a limit is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{wrong}; expected {expected}")]
pub struct LimitError {
    /// What is wrong with the text, in words.
    pub wrong: String,
    /// What would have been right.
    pub expected: String,
}

fn error(wrong: impl Into<String>, expected: impl Into<String>) -> LimitError {
    LimitError { wrong: wrong.into(), expected: expected.into() }
}

const SHAPE: &str = "a metric, a comparison and a value, such as \"view.p99 < 50ms @ steady\"";

/// The scope without the times in which the machine stalled.
const UNSTALLED: &str = "unstalled";

const COMPARISONS: [(&str, Comparison); 5] = [
    ("<", Comparison::Less),
    ("<=", Comparison::AtMost),
    ("==", Comparison::Equal),
    (">=", Comparison::AtLeast),
    (">", Comparison::Greater),
];

const FIGURES: [(&str, FailoverFigure); 4] = [
    ("elect", FailoverFigure::Elect),
    ("downtime", FailoverFigure::Unavailable),
    ("recover", FailoverFigure::Recover),
    ("lost_work", FailoverFigure::LostWork),
];

const QUANTILES: [(&str, f64); 6] =
    [("p50", 0.5), ("p90", 0.9), ("p95", 0.95), ("p99", 0.99), ("p999", 0.999), ("max", 1.0)];

fn find<T: Copy>(table: &[(&str, T)], name: &str) -> Option<T> {
    table.iter().find(|(known, _)| *known == name).map(|(_, value)| *value)
}

/// All metrics, for error messages.
fn metrics(names: OperationNames) -> String {
    let figures = FIGURES.map(|(name, _)| name).join("|");
    let quantiles = QUANTILES.map(|(name, _)| name).join("|");
    let resources = ResourceMetric::SYNTAX;
    let outcomes = OutcomeKind::ALL.map(OutcomeKind::name).join(", ");
    let own: Vec<_> = names.own().map(|(_, name)| name).collect();
    if !own.is_empty() {
        return format!(
            "({quantiles}), success_rate or {outcomes}, alone or after the name of a request, as in {}.p99; the requests \
             are {}",
            own[0],
            own.join(", ")
        );
    }
    let operations = OperationKind::ALL.map(OperationKind::name).join("|");
    format!(
        "fault[*].({figures}), fault[*].({figures}).({quantiles}), elections, distinguishable, success_rate, \
         {outcomes}, {resources}, ({quantiles}) or ({operations}).({quantiles})"
    )
}

impl Limit {
    /// Parses a limit for a scenario with this number of `faults`, and these `names` of operations.
    ///
    /// # Errors
    /// If the text is not a limit, or names a fault that does not exist.
    pub fn parse(text: &str, faults: usize, names: OperationNames) -> Result<Self, LimitError> {
        let relation = relation(text);
        let Some(sign) = relation.find(['<', '=', '>', '!']) else {
            return Err(error("has no comparison", SHAPE));
        };
        let (name, rest) = relation.split_at(sign);
        let length = rest.find(|c| !matches!(c, '<' | '=' | '>' | '!')).unwrap_or(rest.len());
        let (sign, value) = rest.split_at(length);
        let comparison = find(&COMPARISONS, sign).ok_or_else(|| {
            error(format!("{sign} is not a comparison"), one_of(&COMPARISONS.map(|(sign, _)| sign)))
        })?;
        let (metric, operation) = metric(&metric_name(name), faults, names)?;
        let value = match metric {
            Metric::Resource(_) if text.contains('@') => {
                return Err(error("a limit on a resource has no scope", "nothing after the value"));
            }
            Metric::Resource(resource) => resource.value(value.trim()).ok_or_else(|| {
                let wrong = format!("\"{}\" is not a value for {}", value.trim(), name.trim());
                error(wrong, format!("one such as {}", resource.example()))
            })?,
            _ => value_of(metric, value.trim())?,
        };
        let mut window = Window::Measured;
        for scope in scopes(text).filter(|scope| scope != UNSTALLED) {
            window = window_of(metric, &scope)?;
        }
        let excludes_stalls = scopes(text).any(|scope| scope == UNSTALLED);
        Ok(Self { text: text.to_owned(), metric, operation, comparison, value, window, excludes_stalls })
    }

    /// Checks that the limit can be meant for this load. This is no part of [`Self::parse`], so that recorded runs with
    /// such limits can be read.
    ///
    /// # Errors
    /// If it cannot. The error has the spelling that was probably intended.
    pub fn check(&self, load: &Load, names: OperationNames) -> Result<(), LimitError> {
        let relation = relation(&self.text);
        let is_sign = |c| matches!(c, '<' | '=' | '>');
        let name = relation.split(is_sign).next().unwrap_or_default().trim();
        let typed = relation.rsplit(is_sign).next().unwrap_or_default().trim();
        let sign =
            COMPARISONS.iter().find(|(_, known)| *known == self.comparison).map_or("", |(sign, _)| sign);
        let refuse = |wrong: String, meant: String| Err(error(wrong, format!("perhaps \"{meant}\"")));
        let (value, is_below) =
            (self.value, matches!(self.comparison, Comparison::Less | Comparison::AtMost));
        let metric = metric_name(name);
        let operation = metric.split('.').next().unwrap_or_default();

        // Longer than a latency can be, or than anybody would wait for a fault of this run.
        let endless = match self.metric {
            Metric::Latency { .. } => load.timeout,
            _ => 2 * load.length().max(std::time::Duration::from_secs(60)),
        };
        match self.metric {
            Metric::Resource(_) => Ok(()),
            Metric::SuccessRate if value > 1.0 => {
                let ratio = if value <= 100.0 { round(value / 100.0) } else { 0.99 };
                refuse(
                    format!("a ratio is at most 1, and not {typed}"),
                    format!("success_rate {sign} {ratio}"),
                )
            }
            Metric::SuccessRate if value == 1.0 && self.comparison == Comparison::Greater => {
                refuse("a ratio is never above 1".to_owned(), "success_rate == 1".to_owned())
            }
            Metric::Count(outcome) if value > 0.0 && value <= 1.0 && typed.contains('.') => {
                let meant = match (outcome, is_below) {
                    (OutcomeKind::Ok, _) => format!("success_rate {sign} {value}"),
                    (_, true) => format!("success_rate {} {}", sign.replace('<', ">"), round(1.0 - value)),
                    (_, false) => format!("success_rate {} {}", sign.replace('>', "<"), round(1.0 - value)),
                };
                refuse(format!("{name} is a count, and {typed} is a share"), meant)
            }
            // The steps of a story are recorded as other operations.
            _ if self.operation.is_some_and(|kind| {
                folded(names.of(kind)) != folded(operation)
                    || (!load.sends(kind)
                        && !OperationKind::WITH_STEPS.into_iter().any(|kind| load.sends(kind)))
            }) =>
            {
                let mix: Vec<&str> =
                    load.mix.keys().filter(|kind| load.sends(**kind)).map(|kind| names.of(*kind)).collect();
                let expected =
                    format!("a limit on {}, or a weight for {operation} in load.mix", mix.join(" or "));
                Err(error(format!("{operation} is not in the mix"), expected))
            }
            Metric::Latency { .. } if self.comparison == Comparison::Equal => {
                refuse("a latency is never exactly equal to a time".to_owned(), format!("{name} <= {typed}"))
            }
            metric
                if metric.is_time() && typed.ends_with(['m', 'M']) && value > endless.as_secs_f64() * 1e3 =>
            {
                let unit = if typed.ends_with('m') { "minutes" } else { "months" };
                let number = typed.trim_end_matches(['m', 'M']).trim();
                refuse(format!("{typed} is {number} {unit}"), format!("{name} {sign} {number}ms"))
            }
            metric if !metric.is_time() && metric != Metric::SuccessRate && value.fract() != 0.0 => {
                let rounds_up = matches!(self.comparison, Comparison::Less | Comparison::AtLeast);
                let whole = if rounds_up { value.ceil() } else { value.floor() };
                refuse(
                    format!("{name} is a count, and {typed} is not a whole number"),
                    format!("{name} {sign} {whole}"),
                )
            }
            _ if value == 0.0 && self.comparison == Comparison::Less => {
                refuse(format!("{name} is never below 0"), format!("{name} <= {typed}"))
            }
            _ => Ok(()),
        }
    }
}

/// Without the error of binary fractions.
fn round(ratio: f64) -> f64 {
    (ratio * 1e9).round() / 1e9
}

/// The text of a limit before its scopes, in plain characters.
fn relation(text: &str) -> String {
    normal(text.split('@').next().unwrap_or(text)).replace('\u{2264}', "<=").replace('\u{2265}', ">=")
}

/// The name of a metric, which may be typed as other tools have it: `View.p(99.9)` is `view.p999`.
fn metric_name(typed: &str) -> String {
    let name = folded(typed).replace(['(', ')'], "");
    let aliases = [
        ("p99.9", "p999"),
        ("p99,9", "p999"),
        ("p100", "max"),
        ("median", "p50"),
        ("med", "p50"),
        ("ok-ratio", "success_rate"),
        ("ok_ratio", "success_rate"),
    ];
    let alias = aliases.iter().find_map(|(alias, known)| {
        let before = name.strip_suffix(alias).filter(|before| before.is_empty() || before.ends_with('.'))?;
        Some(format!("{before}{known}"))
    });
    alias.unwrap_or(name)
}

/// The scopes in the text of a limit.
fn scopes(text: &str) -> impl Iterator<Item = String> {
    text.split('@').skip(1).flat_map(|scopes| scopes.split(',')).map(folded)
}

/// The metric of this name, and the operation to which it is restricted.
fn metric(
    name: &str,
    faults: usize,
    names: OperationNames,
) -> Result<(Metric, Option<OperationId>), LimitError> {
    if let Some(resource) = ResourceMetric::named(name) {
        return Ok((Metric::Resource(resource), None));
    }
    let unknown = || error(format!("\"{name}\" is not a metric"), metrics(names));
    if let Some(rest) = name.strip_prefix("fault[") {
        let (index, figure) = rest.split_once("].").ok_or_else(unknown)?;
        let (figure, quantile) = match figure.split_once('.') {
            None => (figure, None),
            Some((figure, quantile)) => (figure, Some(find(&QUANTILES, quantile).ok_or_else(unknown)?)),
        };
        // Stored scenarios call the downtime `unavailable`.
        let figure = figure.replace('-', "_").replace("unavailable", "downtime");
        let figure = find(&FIGURES, &figure).ok_or_else(unknown)?;
        return match (fault_index(index, faults)?, quantile) {
            (index, None) => Ok((Metric::Fault { index, figure }, None)),
            (None, Some(quantile)) => Ok((Metric::Faults { figure, quantile }, None)),
            (Some(_), Some(_)) => Err(error(format!("\"{name}\" is a quantile of one fault"), "fault[*]")),
        };
    }
    if name == "elections" {
        return Ok((Metric::Elections, None));
    }
    if name == "distinguishable" {
        return match faults {
            0 => Err(error(
                "distinguishable needs a fault, and the scenario has none",
                "a [[fault]], or a limit on something else",
            )),
            _ => Ok((Metric::Distinguishable, None)),
        };
    }
    let (operation, name) = match name.split_once('.') {
        None => (None, name),
        Some((operation, rest)) => (Some(names.find(operation).ok_or_else(unknown)?), rest),
    };
    if name == "success_rate" {
        return Ok((Metric::SuccessRate, operation));
    }
    if let Some(outcome) = OutcomeKind::ALL.into_iter().find(|kind| kind.name() == name) {
        return Ok((Metric::Count(outcome), operation));
    }
    let quantile = find(&QUANTILES, name).ok_or_else(unknown)?;
    Ok((Metric::Latency { quantile }, operation))
}

fn fault_index(index: &str, faults: usize) -> Result<Option<usize>, LimitError> {
    if faults == 0 {
        let wrong = format!("fault[{index}] needs a fault, and the scenario has none");
        return Err(error(wrong, "a [[fault]], or a limit on something else"));
    }
    if index == "*" {
        return Ok(None);
    }
    match index.parse::<usize>() {
        Ok(number) if number < faults && !index.starts_with('+') => Ok(Some(number)),
        _ => Err(error(
            format!("there is no fault[{index}]"),
            match faults {
                1 => "* or 0".to_owned(),
                _ => format!("* or a number from 0 to {}", faults - 1),
            },
        )),
    }
}

/// The value of a limit: milliseconds for times, and otherwise a plain number.
fn value_of(metric: Metric, text: &str) -> Result<f64, LimitError> {
    if metric.is_time() {
        let length = duration(text).map_err(|wrong| error(wrong, "a time with a unit such as 50ms"))?;
        return Ok(length.as_secs_f64() * 1e3);
    }
    if let Some(share) = quantity::share(text).filter(|_| text.ends_with('%')) {
        return match metric {
            Metric::SuccessRate if (0.0..=1.0).contains(&share) => Ok(share),
            Metric::SuccessRate => Err(error(format!("\"{text}\" is not a share"), "from 0% to 100%")),
            _ => Err(error(
                format!("\"{text}\" is a share, and the metric is a count"),
                "a whole number, or a limit such as \"success_rate >= 99%\"",
            )),
        };
    }
    let example = if metric == Metric::SuccessRate { "0.99" } else { "0" };
    match quantity::number(text) {
        Some(number) if number.is_finite() && number >= 0.0 => Ok(number),
        _ => Err(error(
            format!("\"{text}\" is not a count or ratio"),
            format!("a number without a unit such as {example}"),
        )),
    }
}

fn window_of(metric: Metric, name: &str) -> Result<Window, LimitError> {
    let of_the_whole_run = match metric {
        Metric::Fault { .. } | Metric::Faults { .. } => Some("a figure of a fault"),
        Metric::Resource(_) => Some("a resource"),
        Metric::Elections => Some("the number of elections"),
        Metric::Distinguishable => Some("the number of faults with downtime above noise"),
        Metric::SuccessRate | Metric::Count(_) | Metric::Latency { .. } => None,
    };
    match (name, of_the_whole_run) {
        ("steady", None) => Ok(Window::Steady),
        ("steady", Some(what)) => {
            Err(error(format!("\"@ {name}\" cannot be combined with {what}"), "@ unstalled, or no scope"))
        }
        _ => Err(error(
            format!("\"@ {name}\" is not a scope"),
            "@ steady, @ unstalled, both with a comma, or nothing",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;

    fn checked(text: &str) -> Result<Limit, String> {
        let scenario =
            "version = 1\n[load]\nstages = [{ for = \"40s\", rate = 9 }]\nmix = { view = 1, grant = 1 }";
        let limit = Limit::parse(text, 1, Default::default()).map_err(|error| error.to_string())?;
        limit
            .check(&Scenario::parse(scenario, "a").unwrap().load, OperationNames::default())
            .map_err(|error| error.to_string())?;
        Ok(limit)
    }

    #[test]
    fn a_limit_that_cannot_be_meant_is_refused_with_what_probably_was() {
        for (text, meant) in [
            ("ok >= 0.99", "\"success_rate >= 0.99\""),
            ("ok >= 1.0", "\"success_rate >= 1\""),
            ("failed < 0.01", "\"success_rate > 0.99\""),
            ("success_rate >= 99.9", "\"success_rate >= 0.999\""),
            ("success_rate > 1", "\"success_rate == 1\""),
            ("fault[*].lost_work <= 0.5", "\"fault[*].lost_work <= 0\""),
            ("elections < 0", "\"elections <= 0\""),
            ("seal.p99 < 50ms", "a limit on view or grant, or a weight for seal in load.mix"),
            ("p99 < 500m @ steady", "\"p99 < 500ms\""),
            ("view.max <= 5M", "\"view.max <= 5ms\""),
            ("fault[*].downtime <= 100m", "\"fault[*].downtime <= 100ms\""),
            ("p50 == 2ms", "\"p50 <= 2ms\""),
        ] {
            let refused = checked(text).unwrap_err();
            assert!(refused.ends_with(meant), "{text}: {refused}");
        }
        for text in [
            "ok >= 100",
            "success_rate == 1",
            "fault[*].recover <= 1m",
            "fault[*].recover == 0ms",
            "max < 3s",
        ] {
            assert!(checked(text).is_ok(), "{text}");
        }
        assert_eq!(checked("success_rate >= 99.9%").unwrap().value, 0.999);
    }

    #[test]
    fn limits_on_resources_need_their_units() {
        for (text, node, value) in [
            ("memory < 2KiB", None, 2048.0),
            ("n2.cpu.mean <= 150%", Some(2), 150.0),
            ("open_files.growth < 0.5/s", None, 30.0),
            ("N1.disk.growth < 1kB/min", Some(1), 1000.0),
        ] {
            let limit = checked(text).unwrap();
            assert_eq!((limit.resource().unwrap().node, limit.value), (node, value), "{text}");
        }
        for text in ["memory < 500", "cpu < 1", "disk.growth < 1MB", "disk < 1MB/s", "cpu < 5% @ steady"] {
            assert!(checked(text).is_err(), "{text}");
        }
        assert_eq!(checked("shed == 0").unwrap().resource(), None);
    }

    #[test]
    fn scopes_can_be_combined() {
        let scopes = |text| checked(text).map(|limit| (limit.window, limit.excludes_stalls));
        assert_eq!(scopes("p99 < 5ms"), Ok((Window::Measured, false)));
        assert_eq!(scopes("p99 < 5ms @ steady"), Ok((Window::Steady, false)));
        assert_eq!(scopes("p99 < 5ms @ unstalled, steady"), Ok((Window::Steady, true)));
        assert_eq!(scopes("fault[*].downtime < 5ms @unstalled"), Ok((Window::Measured, true)));
        assert!(scopes("p99 < 5ms @").is_err());
    }
}
