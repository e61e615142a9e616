//! The figures of experiments.

use evaluation_analysis::{
    curve::{Curve, Repeated},
    load::Step,
};

use super::{super::line::spread, *};

/// A combination with this capacity, under three loads, in so many runs.
fn line(letter: char, (key, value): (&str, String), capacity: f64, runs: u32) -> Line {
    let steps = |run: u32| {
        [100.0, 200.0, 400.0].map(|rate: f64| {
            let throughput = rate.min(capacity + f64::from(run));
            let (p50_ms, p99_ms) = (Some(rate / 10.0), Some(rate * 1e3 / capacity));
            let (success_rate, kept_up) = (Some(throughput / rate), throughput / rate);
            Step {
                from_s: 0.0,
                to_s: 5.0,
                arrivals: rate,
                rate,
                offered: rate,
                throughput,
                success_rate,
                p50_ms,
                p99_ms,
                kept_up,
            }
        })
    };
    let steps = Vec::from_iter((0..runs).map(steps));
    Line {
        letter,
        label: format!("{key} = {value}"),
        settings: [(key.to_owned(), value)].into(),
        runs: runs as usize,
        size: (3, 0),
        curve: Curve::of(&Vec::from_iter(steps.iter().map(|steps| &steps[..]))),
        ..Line::default()
    }
}

/// The names of the figures, and the result of the first.
fn drawn(folder: &str, lines: &[Line]) -> (Vec<String>, String) {
    let figures = experiment(lines, &Setting::default()).unwrap();
    keep(folder, &figures);
    assert_legible(&figures);
    let (name, result) = answer(lines).unwrap();
    assert!(figures[0].name == name && figures[0].caption.contains(&result));
    (figures.into_iter().map(|figure| figure.name).collect(), result)
}

#[test]
fn cluster_sizes_get_their_peak_and_their_knee() {
    let of = |(letter, nodes): (char, u32)| Line {
        size: (nodes, 0),
        ..line(letter, ("cluster.nodes", nodes.to_string()), f64::from(nodes) * 110.0, 3)
    };
    let (names, result) = drawn("sizes", &[('A', 1), ('B', 3), ('C', 5)].map(of));
    assert_eq!(names, ["experiment-load", "experiment-nodes"]);
    assert_eq!(
        result,
        "peak throughput from 400/s with nodes = 5 (knee at least 400/s) down to 111/s with nodes = 1 (knee 100/s)"
    );
}

#[test]
fn policies_lead_with_the_shares_of_even_ten_nodes() {
    let of = |letter: char| Line {
        shares: (1..=10).map(|node| (node, Repeated::mean([9.0, 11.0], 100.0).unwrap())).collect(),
        evenness: Some(1.0),
        outages: [("kill".to_owned(), (1..=30).map(f64::from).collect())].into(),
        tasks: vec![NodeTasks { node: 1, tasks: vec![(0.0, 1.0), (1.0, 3.0)] }],
        ..line(letter, ("cluster.policy", format!("policy_{letter}")), 300.0, 2)
    };
    let (names, _) = drawn("policies", &Vec::from_iter(('A'..='H').map(of)));
    assert_eq!(names, ["experiment-shares", "experiment-ecdf", "experiment-load", "experiment-tasks"]);
}

#[test]
fn few_runs_are_drawn_themselves_and_many_as_an_interval() {
    let of = |runs: u32| Repeated::duration((1..=runs).map(f64::from)).unwrap();
    assert_eq!(spread(&of(1)), [0.0; 0]);
    assert_eq!(spread(&of(4)), [1.0, 2.0, 3.0, 4.0]);
    assert_eq!(spread(&of(5)), <[f64; 2]>::from(of(5).interval.bounds.unwrap()));
}

#[test]
fn nothing_measured_has_no_figure_and_an_endless_name_is_cut() {
    for lines in [&[][..], &[Line::default()]] {
        assert!(experiment(lines, &Setting::default()).unwrap().is_empty());
    }
    drawn(
        "endless-name",
        &['A', 'B'].map(|letter| line(letter, ("vars.name", "i".repeat(1 << 20)), 150.0, 1)),
    );
}
