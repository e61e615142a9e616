//! The tables of an experiment, as CSV.

use evaluation_report::{csv, csv::digits, figure::NodeTasks, file, narrow};

use super::{
    report::{FIGURES, Made},
    table::{Row, name},
};

/// The name and the content of each file.
pub(super) fn tables(made: &Made) -> [(&'static str, String); 5] {
    [
        (FIGURES, narrow::csv(&Vec::from_iter(made.rows.iter().flat_map(Row::narrow)))),
        (file::LOAD, csv::load(made.rows.iter().map(|Row { line, .. }| (&*line.label, &line.curve)))),
        ("runs.csv", runs(made)),
        ("outages.csv", outages(made)),
        ("tasks.csv", tasks(made)),
    ]
}

/// The figures of each run.
fn runs(made: &Made) -> String {
    let rows = made.measured.iter().flat_map(|one| {
        let (run, verdict) = (&one.run, one.run.verdict.name());
        run.values.iter().map(move |(metric, value)| {
            let (unit, value) = (metric.unit().to_owned(), digits(Some(*value)));
            [run.name.clone(), name(&one.settings), metric.to_string(), unit, value, verdict.to_owned()]
        })
    });
    csv::table(["run", "combination", "figure", "unit", "value", "verdict"], rows)
}

/// The downtime after each fault.
fn outages(made: &Made) -> String {
    let rows = made.measured.iter().flat_map(|one| {
        one.run.outages().flat_map(move |(kind, outages)| {
            let row = move |ms: &f64| {
                [one.run.name.clone(), name(&one.settings), kind.to_owned(), digits(Some(*ms))]
            };
            outages.sorted().iter().map(row)
        })
    });
    csv::table(["run", "combination", "fault", "downtime_ms"], rows)
}

/// The sealing tasks of each node over time.
fn tasks(made: &Made) -> String {
    let rows = made.rows.iter().flat_map(|row| {
        row.line.tasks.iter().flat_map(move |NodeTasks { node, tasks }| {
            tasks.iter().map(move |(at_s, tasks)| {
                [row.line.label.clone(), node.to_string(), digits(Some(*at_s)), digits(Some(*tasks))]
            })
        })
    });
    csv::table(["combination", "node", "at_s", "tasks"], rows)
}
