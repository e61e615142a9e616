//! The tables of an experiment, as CSV.

use evaluation_analysis::curve::Repeated;
use evaluation_report::{
    csv,
    figure::NodeTasks,
    narrow::{self, digits},
};

use super::{
    report::{FIGURES, Made},
    table::{Row, name},
};

/// The name and the content of each file.
pub(super) fn tables(made: &Made) -> [(&'static str, String); 5] {
    [
        (FIGURES, narrow::csv(&Vec::from_iter(made.rows.iter().flat_map(Row::narrow)))),
        ("load.csv", load(made)),
        ("runs.csv", runs(made)),
        ("outages.csv", outages(made)),
        ("tasks.csv", tasks(made)),
    ]
}

/// The results of each combination under each load.
fn load(made: &Made) -> String {
    const HEAD: &str = "combination,offered,answered,low,high,p50_ms,p99_ms,p50_low_ms,p50_high_ms,p99_low_ms,p99_high_ms,\
        throughput,throughput_low,throughput_high,errors_percent,scheduled";
    let numbers = |figure: Option<&Repeated>| {
        let (low, high) = figure.and_then(|figure| figure.interval.bounds).unzip();
        [figure.map(Repeated::value), low, high]
    };
    let mut rows = vec![Vec::from_iter(HEAD.split(',').map(str::to_owned))];
    for Row { line, .. } in &made.rows {
        for point in &line.curve.points {
            let [p50, p99, errors] =
                [&point.p50_ms, &point.p99_ms, &point.errors].map(|one| numbers(one.as_ref()));
            let [answered, throughput] = [Some(&point.answered), Some(&point.throughput)].map(numbers);
            let latencies = [p50[0], p99[0], p50[1], p50[2], p99[1], p99[2]];
            let (offered, last) = ([Some(point.offered)], [errors[0], Some(point.rate)]);
            let numbers = [&offered[..], &answered, &latencies, &throughput, &last].concat();
            rows.push([line.label.clone()].into_iter().chain(numbers.into_iter().map(digits)).collect());
        }
    }
    csv::text(rows)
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
    csv::table(["run", "combination", "fault", "unavailable_ms"], rows)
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
