//! The user's own rules and commands, in words and tables.

use loadgen_record::{
    properties::{Ending, Execution, Property, Status},
    quantity::{thousands, time},
};

use crate::table::Table;

/// The first properties, at most so many.
pub(crate) fn table(all: &[Property], most: usize) -> Table {
    let columns = &["property", "kind", "result", "held", "violated", "ignored", "first counter-example"];
    Table::of(columns, all, most, |one| {
        let words = [one.title(), one.kind.name().replace('_', " "), one.status().label().to_owned()];
        words
            .into_iter()
            .chain([one.passes, one.failures, one.ignored].map(thousands))
            .chain([example(one)])
            .collect()
    })
}

/// `at 3.142 s, in n1: …`.
pub(crate) fn example(property: &Property) -> String {
    let time = property.at_s.map(|at_s| format!("at {at_s:.3} s"));
    let place =
        Vec::from_iter(time.into_iter().chain(property.origin.iter().map(|name| format!("in {name}"))))
            .join(", ");
    let colon = if place.is_empty() { "" } else { ": " };
    format!("{place}{colon}{}", property.detail.as_deref().unwrap_or_default())
}

/// At most so many executions, in order of time. Successes are left out first.
pub(crate) fn notable(all: &[Execution], most: usize) -> Vec<&Execution> {
    let mut notable = Vec::from_iter(all);
    notable.sort_by_key(|one| one.ending == Ending::Ok);
    notable.truncate(most);
    notable.sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
    notable
}

/// The same as a table.
pub(crate) fn executions(all: &[Execution], most: usize) -> Table {
    let mut table = Table::of(
        &["start", "duration", "command", "result", "end of its output"],
        &notable(all, most),
        most,
        |one| {
            vec![
                format!("{:.3} s", one.from_s),
                duration(one),
                one.name.clone(),
                one.result(),
                one.output.clone(),
            ]
        },
    );
    table.more = all.len().saturating_sub(most);
    table
}

pub(crate) fn duration(execution: &Execution) -> String {
    time((execution.to_s - execution.from_s).max(0.0) * 1e3)
}

/// `1 failed, 4 passed`; `None` without properties.
pub(crate) fn counts(all: &[Property]) -> Option<String> {
    let words = [
        (Status::Fail, "failed"),
        (Status::Inconclusive, "inconclusive"),
        (Status::Pass, "passed"),
        (Status::NotReached, "not reached"),
    ];
    let counts = words.into_iter().filter_map(|(status, word)| {
        let count = all.iter().filter(|one| one.status() == status).count() as u64;
        (count > 0).then(|| format!("{} {word}", thousands(count)))
    });
    (!all.is_empty()).then(|| Vec::from_iter(counts).join(", "))
}
