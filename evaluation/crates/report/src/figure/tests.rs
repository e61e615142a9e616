use evaluation_analysis::assessment::assess;
use evaluation_drawing::drawing::{Shape, Text, WIDTH};
use evaluation_synthetic::{SyntheticRun, fault, fault_event, leader, stage};
use loadgen_record::{EventKind, STAGES, StageSample};
use loadgen_scenario::Target;

use super::*;

mod combinations;

/// Three faults: one long, one short, one that never heals; the last two close together.
fn many_faults() -> RunDirectory {
    let mut plan = SyntheticRun::leader_kill();
    plan.stages.push(stage(15, 1600.0, false));
    plan.faults.extend([fault(44, Target::Random), fault(46, Target::All)]);
    plan.outages.extend([(44.0, 44.9), (46.0, 46.6)]);
    plan.events.extend([
        fault_event(EventKind::Fault, 1, 3, 44.0),
        leader(44.8, 1, 3),
        fault_event(EventKind::Heal, 1, 3, 45.0),
        fault_event(EventKind::Fault, 2, 1, 46.0),
        leader(46.5, 2, 4),
    ]);
    plan.run()
}

fn figures(run: &RunDirectory) -> Vec<Figure> {
    all(run, &assess(run)).unwrap()
}

/// Set to a folder, tests leave their figures there to be looked at.
fn keep(folder: &str, figures: &[Figure]) {
    if let Some(root) = std::env::var_os("VEIL_KEEP_FIGURES") {
        let folder = std::path::Path::new(&root).join(folder);
        std::fs::create_dir_all(&folder).unwrap();
        for figure in figures {
            std::fs::write(folder.join(format!("{}.png", figure.name)), &figure.png).unwrap();
            std::fs::write(folder.join(format!("{}.svg", figure.name)), &figure.svg).unwrap();
        }
    }
}

fn texts(figure: &Figure) -> Vec<&Text> {
    figure
        .drawing
        .shapes
        .iter()
        .filter_map(|s| match s {
            Shape::Text(text) => Some(text),
            _ => None,
        })
        .collect()
}

fn says(figure: &Figure, words: &str) -> bool {
    texts(figure).iter().any(|text| text.text == words)
}

/// No text leaves the figure, no two touch, no line crosses one, and nothing is painted over one.
fn assert_legible(figures: &[Figure]) {
    for figure in figures {
        for (i, shape) in figure.drawing.shapes.iter().enumerate() {
            let Shape::Text(text) = shape else { continue };
            let (left, right) = text.extent();
            for shape in &figure.drawing.shapes {
                let Shape::Line(points, ..) = shape else { continue };
                let is_level = |y: f64| text.y - text.size * 0.7 < y && y < text.y;
                let crosses = points.array_windows().any(|&[(x0, y0), (x1, y1)]| {
                    let is_near = y0.min(y1) < text.y && y0.max(y1) > text.y - text.size;
                    let mut along = (0..=50).map(|step| f64::from(step) / 50.0);
                    is_near
                        && along.any(|at| {
                            is_level(y0 + at * (y1 - y0)) && (left..right).contains(&(x0 + at * (x1 - x0)))
                        })
                });
                assert!(!crosses, "{}: a line crosses {:?}", figure.name, text.text);
            }
            for later in &figure.drawing.shapes[i..] {
                let Shape::Rect([l, t, r, b], ink) = later else { continue };
                let apart = right <= *l || *r <= left || text.y <= *t || *b <= text.y - text.size * 0.5;
                assert!(apart || ink.alpha < 1.0, "{}: {:?} is painted over", figure.name, text.text);
            }
        }
        let boxes: Vec<_> = texts(figure)
            .into_iter()
            .map(|t| {
                let (left, right) = t.extent();
                (t.text.as_str(), left, right, t.y - t.size * 0.76, t.y + t.size * 0.24)
            })
            .collect();
        for (i, &(text, left, right, top, bottom)) in boxes.iter().enumerate() {
            assert!(
                left >= 0.0 && right <= WIDTH && top >= 0.0 && bottom <= figure.drawing.height,
                "{}: {text:?} is cut off: {left} to {right}, {top} to {bottom}",
                figure.name
            );
            for &(other, l, r, t, b) in &boxes[..i] {
                let apart = right <= l || r <= left || bottom <= t || b <= top;
                assert!(apart, "{}: {text:?} lies over {other:?}", figure.name);
            }
        }
    }
}

fn size_of_png(bytes: &[u8]) -> (u32, u32) {
    let reader = png::Decoder::new(std::io::Cursor::new(bytes)).read_info().unwrap();
    (reader.info().width, reader.info().height)
}

#[test]
fn every_figure_is_painted_as_png_and_svg() {
    let figures = figures(&SyntheticRun::leader_kill().run());
    keep("leader-kill", &figures);
    let names: Vec<_> = figures.iter().map(|f| f.name.as_str()).collect();
    assert_eq!(names, ["timeline", "fault-0", "percentiles", "nodes", "quota"]);
    for figure in &figures {
        let (width, height) = size_of_png(&figure.png);
        assert_eq!((width, f64::from(height)), (1200, figure.drawing.height.ceil()));
        assert!(figure.png.len() > 10_000, "{} is empty", figure.name);
        assert!(figure.svg.starts_with("<svg width=\"1200\"") && figure.svg.trim_end().ends_with("</svg>"));
        assert!(figure.svg.contains("<text"));
    }
    assert_legible(&figures);
}

#[test]
fn every_figure_has_its_points_and_a_version_for_a_column() {
    let mut run = SyntheticRun::many_kills(11).run();
    // As in a simulated run.
    run.nodes.iter_mut().for_each(|sample| (sample.cpu_percent, sample.memory_bytes) = (0.0, 0));
    for figure in figures(&run) {
        assert!(figure.for_paper().unwrap().drawing.height > 100.0, "{}", figure.name);
        assert!(figure.csv().lines().count() > 1, "{}", figure.name);
        assert!(!figure.caption.contains("p99") || figure.name != "ecdf", "{}", figure.caption);
        let paper = figure.for_paper().unwrap();
        let reader = png::Decoder::new(std::io::Cursor::new(&paper.png)).read_info().unwrap();
        assert_eq!((reader.info().width, reader.info().pixel_dims.unwrap().xppu), (990, 11_811));
        assert!(paper.svg.starts_with("<svg width=\"3.300in\""));
        assert!(texts(&paper).iter().all(|text| !text.bold && text.extent().1 <= 396.0), "{}", paper.name);
        assert_legible(&[paper]);
    }
}

#[test]
fn an_election_is_not_drawn_longer_than_its_downtime() {
    let mut plan = SyntheticRun::many_kills(11);
    // The driver confirms each kill late, and each leader comes just before the end of the outage.
    for event in plan.events.iter_mut().filter(|event| event.event == EventKind::Fault) {
        event.invoked_s -= 0.2;
    }
    let figures = figures(&plan.run());
    let series = &figures[0].drawing.panels[0].series;
    let steps = |name: &str| &series.iter().find(|one| one.name.starts_with(name)).unwrap().points;
    assert!(steps("election").iter().zip(steps("downtime")).all(|(elect, down)| elect.x <= down.x));
}

#[test]
fn whoever_does_not_see_a_figure_is_told_its_numbers() {
    let figures = figures(&SyntheticRun::leader_kill().run());
    for Figure { name, caption, .. } in &figures {
        assert!(caption.contains(|c: char| c.is_ascii_digit()), "{name}: {caption}");
    }
    let percentiles = figures.iter().find(|figure| figure.name == "percentiles").unwrap();
    let told = &percentiles.caption;
    assert!(told.contains("; before: p50 ") && told.contains("; after: p50 "), "{told}");
}

#[test]
fn the_timeline_names_the_gap_the_fault_and_the_leaders() {
    let figures = figures(&SyntheticRun::leader_kill().run());
    let labels: Vec<&str> = texts(&figures[0]).iter().map(|t| t.text.as_str()).collect();
    for expected in ["n2 · term 1", "n3 · term 2", "kill · 8.2 s", "warm-up"] {
        assert!(labels.contains(&expected), "{expected} in {labels:?}");
    }
    assert!(labels.iter().any(|t| t.ends_with("ms downtime")));
}

#[test]
fn many_faults_stay_legible() {
    let figures = figures(&many_faults());
    keep("many-faults", &figures);
    assert_eq!(figures.iter().filter(|f| f.name.starts_with("fault-")).count(), 3);
    assert_legible(&figures);
}

#[test]
fn of_very_many_faults_the_longest_outages_are_named() {
    let mut plan = SyntheticRun::leader_kill();
    plan.faults.clear();
    plan.events.truncate(1);
    plan.outages.clear();
    for index in 0..12 {
        let at = 6.0 + 3.0 * index as f64;
        plan.faults.push(fault(at as u64, Target::Random));
        plan.outages.push((at, at + 0.1 + 0.05 * index as f64));
        plan.events.extend([
            fault_event(EventKind::Fault, index, 1, at),
            fault_event(EventKind::Heal, index, 1, at + 1.5),
        ]);
    }
    let figures = figures(&plan.run());
    keep("very-many-faults", &figures);
    let timeline = figures.iter().find(|figure| figure.name == "timeline").unwrap();
    let named = texts(timeline).iter().filter(|text| text.text.ends_with("ms downtime")).count();
    assert_eq!(named, 8);
    assert_legible(&figures);
}

#[test]
fn a_hundred_faults_are_a_distribution_and_a_few_are_not() {
    let figures = figures(&SyntheticRun::many_kills(100).run());
    keep("hundred-kills", &figures);
    let names: Vec<_> = figures.iter().map(|f| f.name.as_str()).collect();
    assert_eq!(names[..2], ["ecdf", "timeline"]);
    assert_eq!(names.iter().filter(|name| name.starts_with("fault-")).count(), closeup::CLOSEUPS.len());
    let labels: Vec<&str> = texts(&figures[0]).iter().map(|t| t.text.as_str()).collect();
    for mark in ["median ", "p99 ", "worst "] {
        let shown = labels.iter().find(|text| text.starts_with(mark)).unwrap();
        assert!(figures[0].caption.contains(shown), "{shown} in {}", figures[0].caption);
    }
    assert!(
        labels.contains(&"downtime, at least (n = 100)") && labels.contains(&"election, at least (n = 100)"),
        "{labels:?}"
    );
    assert_legible(&figures);

    let has_ecdf = |count| {
        let run = SyntheticRun::many_kills(count).run();
        !ecdf::sketch(&run, &assess(&run)).is_empty()
    };
    assert_eq!([LEAST_FOR_ECDF - 1, LEAST_FOR_ECDF].map(has_ecdf), [false, true]);
}

#[test]
fn faults_that_did_not_end_hold_their_curve_down() {
    let mut plan = SyntheticRun::many_kills(20);
    // From the last on nobody is served, and nobody is elected.
    plan.outages[19].1 = 1e6;
    plan.give_up_one_in = 1;
    let last = plan.events.iter().rposition(|event| event.term.is_some()).unwrap();
    plan.events.remove(last);
    let figures = figures(&plan.run());
    keep("endless", &figures);
    let labels: Vec<&str> = texts(&figures[0]).iter().map(|t| t.text.as_str()).collect();
    assert!(labels.contains(&"downtime, at least (n = 20; 1 did not end)"), "{labels:?}");
    assert!(labels.contains(&"election, at least (n = 20; 1 did not end)"), "{labels:?}");
    assert!(figures[0].caption.contains("worst never ended"), "{}", figures[0].caption);
    assert!(!labels.iter().any(|text| text.starts_with("worst")), "it has no place: {labels:?}");
    assert_legible(&figures);
}

/// What three nodes tell of the stages of a write, n2 leading.
fn stages() -> Vec<StageSample> {
    let mut stages = Vec::new();
    for (place, stage) in STAGES.into_iter().enumerate() {
        for node in 1..=3 {
            let leads = node == 2;
            let p50_us = [30, 12, 55, 900, 640, 8, 25, 18, 850][place] * (10 + node) / 10;
            let count =
                if leads || matches!(stage, "append" | "fsync" | "apply" | "sync") { 81_234 } else { 0 };
            stages.push(StageSample {
                node,
                stage: stage.into(),
                count,
                p50_us,
                p99_us: p50_us * 9 / 2,
                max_us: p50_us * 31,
            });
        }
    }
    // Told in no order, and one that nobody knows.
    stages.reverse();
    stages.push(StageSample { stage: "ponder".into(), node: 1, ..stages[0].clone() });
    stages
}

#[test]
fn stages_of_a_write_are_bars_in_their_order() {
    let mut run = SyntheticRun::leader_kill().run();
    run.stages = stages();
    let figures = figures(&run);
    keep("stages", &figures);
    let figure = figures.last().unwrap();
    assert_eq!(figure.name, "stages");
    assert!(figure.caption.contains("fsync on n3, 1.2 ms"), "{}", figure.caption);
    let labels: Vec<&str> = texts(figure).iter().map(|t| t.text.as_str()).collect();
    let places: Vec<_> = STAGES
        .into_iter()
        .chain(["ponder"])
        .map(|stage| labels.iter().position(|text| *text == stage))
        .collect();
    assert!(places.is_sorted() && places.iter().all(Option::is_some), "{labels:?}");
    assert_legible(&figures);
    run.stages.iter_mut().for_each(|sample| sample.count = 0);
    assert!(self::figures(&run).iter().all(|figure| figure.name != "stages"), "no write went through any");
}

/// Of more than an hour, with operations in every column and a sample of each node in every second.
#[test]
fn figures_of_a_long_run_are_as_large_as_they_can_be_seen() {
    let mut plan = SyntheticRun::leader_kill();
    (plan.events, plan.faults, plan.outages) = (vec![], vec![], vec![]);
    plan.stages = vec![stage(4000, 3.0, false)];
    let run = plan.run();
    let assessment = assess(&run);
    assert!(
        assessment.series.len() > 10 * columns::MAX_COLUMNS && run.nodes.len() > 5 * columns::MAX_COLUMNS
    );
    let points = |shape: &Shape| match shape {
        Shape::Line(points, ..) | Shape::Polygon(points, _) => points.len(),
        _ => 0,
    };
    let timeline = timeline::sketch(&run, &assessment).remove(0).drawing;
    // A column has four corners.
    let most = 6 * columns::MAX_COLUMNS;
    assert!(timeline.shapes.iter().map(points).sum::<usize>() < most, "the timeline has too many points");
    let nodes = nodes::sketch(&run, &assessment).remove(0).drawing;
    assert!(nodes.shapes.iter().map(points).all(|points| points <= columns::MAX_COLUMNS));
}

/// Each file draws at least one figure of a run that shows everything, and the page about run directories has a row for it.
#[test]
fn every_figure_is_documented() {
    let mut plan = SyntheticRun::many_kills(LEAST_FOR_ECDF);
    plan.stages.extend([stage(5, 200.0, false), stage(5, 300.0, false)]);
    let mut run = plan.run();
    run.stages = stages();
    let (assessment, page) = (assess(&run), include_str!("../../../../../docs/reference/run-directory.md"));
    for draw in FIGURES {
        let sketches = draw(&run, &assessment);
        let name = &sketches.first().expect("a figure of a run with everything in it").name;
        // One row for all faults.
        let row = format!("| `{}", name.trim_end_matches(char::is_numeric));
        assert!(page.lines().any(|line| line.starts_with(&row)), "{name} has no row");
    }
}

#[test]
fn throughput_is_drawn_against_offered_load_if_several_rates_were_measured() {
    let drawn = |rates: &[f64]| {
        let mut plan = SyntheticRun::leader_kill();
        (plan.events, plan.faults, plan.outages) = (vec![], vec![], vec![]);
        plan.stages = vec![stage(5, 200.0, true)];
        plan.stages.extend(rates.iter().map(|rate| stage(15, *rate, false)));
        let run = plan.run();
        let assessment = assess(&run);
        (paint_all(experiment::of_run(&run, &assessment)).unwrap(), lead(&assessment))
    };
    assert_eq!(drawn(&[400.0, 400.0]).1, "timeline", "the warm-up does not count");
    let (figures, lead) = drawn(&[400.0, 800.0, 1200.0]);
    assert_eq!((figures[0].name.as_str(), lead), ("throughput", "throughput"));
    assert!(texts(&figures[0])[0].text.ends_with("knee at least 1,200/s"), "{}", figures[0].caption);
    keep("throughput", &figures);
    assert_legible(&figures);
}

#[test]
fn a_system_without_a_leader_has_no_lane_for_one() {
    let mut run = SyntheticRun::leader_kill().run();
    run.events.retain(|event| event.event != EventKind::Leader);
    let timeline = &figures(&run)[0];
    assert!(says(timeline, "Faults") && !says(timeline, "leader"));
}

#[test]
fn the_heatmap_labels_both_ends_of_its_colour_scale() {
    let timeline = &figures(&SyntheticRun::leader_kill().run())[0];
    assert!(says(timeline, "1 request"));
    let is_count =
        |text: &&Text| text.text.strip_suffix(" requests").is_some_and(|n| n.parse::<u32>().is_ok());
    assert!(texts(timeline).iter().any(is_count));
}

#[test]
fn a_run_without_faults_samples_or_answers_has_figures_too() {
    let mut quiet = SyntheticRun::leader_kill();
    quiet.events.clear();
    quiet.faults.clear();
    quiet.outages.clear();
    let mut run = quiet.run();
    run.nodes.clear();
    let without_faults = figures(&run);
    keep("no-fault", &without_faults);
    let names: Vec<_> = without_faults.iter().map(|f| f.name.as_str()).collect();
    assert_eq!(names, ["timeline", "percentiles", "quota"]);
    assert!(!says(&without_faults[0], "leader"), "nobody led");
    assert_legible(&without_faults);
    run.history.operations.clear();
    let without_answers = figures(&run);
    assert!(without_answers.iter().all(|figure| figure.name != "percentiles"), "it would be empty");
    assert_legible(&without_answers);
}

/// Lays assessed runs over one another, as `overlay::make` does.
fn overlaid(folder: &str, runs: &[(String, RunDirectory)]) -> Vec<Figure> {
    let assessments: Vec<Assessment> = runs.iter().map(|(_, run)| assess(run)).collect();
    let traces: Vec<Trace<'_>> = ('A'..)
        .zip(runs.iter().zip(&assessments))
        .map(|(letter, ((label, run), assessment))| Trace { letter, label: label.clone(), run, assessment })
        .collect();
    let figures = overlay("leader-kill: some runs", &traces).unwrap();
    keep(folder, &figures);
    assert_legible(&figures);
    figures
}

#[test]
fn runs_are_laid_over_one_another_each_with_its_name_its_colour_and_its_faults() {
    let mut slower = SyntheticRun::leader_kill();
    slower.outages = vec![(15.003, 15.9), (23.2, 23.5)];
    slower.events[2] = leader(15.8, 3, 2);
    let runs = [
        ("A  by process".to_owned(), SyntheticRun::leader_kill().run()),
        ("B  by docker".to_owned(), slower.run()),
    ];
    let figures = overlaid("overlay-2", &runs);
    let names: Vec<_> = figures.iter().map(|f| f.name.as_str()).collect();
    assert_eq!(names, ["overlay-timeline", "overlay-percentiles"]);
    let labels: Vec<&str> = texts(&figures[0]).iter().map(|t| t.text.as_str()).collect();
    for expected in [
        "A  by process",
        "B  by docker",
        "kill n2 · 8.2 s · 351 to 354 ms downtime",
        "kill n2 · 8.2 s · 896 to 899 ms downtime",
    ] {
        assert!(labels.contains(&expected), "{expected} in {labels:?}");
    }
    let lines = |figure: &Figure, ink| {
        let is_line = |s: &&Shape| matches!(s, Shape::Line(points, _, of) if *of == ink && points.len() > 20);
        figure.drawing.shapes.iter().filter(is_line).count()
    };
    for ink in [palette::run(0), palette::run(1)] {
        assert!(lines(&figures[0], ink) >= 3, "throughput, p99, p50");
        assert_eq!(lines(&figures[1], ink), 1);
    }
}

#[test]
fn faults_have_lanes_and_a_legend_only_where_there_were_any() {
    let mut quiet = SyntheticRun::leader_kill();
    (quiet.events, quiet.faults, quiet.outages) = (vec![leader(-3.0, 2, 1)], vec![], vec![]);
    let [quiet, killed] = [quiet, SyntheticRun::leader_kill()].map(SyntheticRun::run);
    let alone = figures(&quiet);
    assert!(says(&alone[0], "Leader") && !says(&alone[0], "n1"));
    for (folder, other, expected) in [("overlay-quiet", &quiet, false), ("overlay-mixed", &killed, true)] {
        let figures = overlaid(folder, &[&quiet, other].map(|run| ("A  run".to_owned(), run.clone())));
        for words in ["fault", "healed", "Faults"] {
            assert_eq!(says(&figures[0], words), expected, "{folder}: {words}");
        }
    }
}

#[test]
fn a_quantile_of_too_few_operations_has_no_panels() {
    let few = || {
        let mut plan = SyntheticRun::leader_kill();
        (plan.events, plan.faults, plan.outages) = (vec![], vec![], vec![]);
        plan.stages = vec![stage(20, 5.0, false)];
        plan.run()
    };
    let figures = overlaid("overlay-few", &["A  one", "B  other"].map(|name| (name.to_owned(), few())));
    let labels: Vec<&str> = texts(&figures[0]).iter().map(|t| t.text.as_str()).collect();
    let has = |quantile: &str| labels.iter().any(|text| text.contains(&format!("Latency ({quantile}")));
    assert_eq!(["p50", "p99"].map(has), [true, false], "{labels:?}");
}

#[test]
fn distributions_are_laid_over_one_another_where_two_runs_have_one() {
    let runs = |counts: [usize; 3]| {
        ["A  first", "B  second", "C  third"]
            .map(str::to_owned)
            .into_iter()
            .zip(counts)
            .map(|(label, count)| (label, SyntheticRun::many_kills(count).run()))
    };
    let two: Vec<_> = runs([100, 40, 3]).collect();
    let figures = overlaid("overlay-ecdf", &two);
    let ecdf = figures.iter().find(|figure| figure.name == "overlay-ecdf").unwrap();
    let labels: Vec<&str> = texts(ecdf).iter().map(|t| t.text.as_str()).collect();
    for expected in ["A (n = 100)", "B (n = 40)"] {
        assert!(labels.contains(&expected), "{expected} in {labels:?}");
    }
    assert!(labels.iter().any(|text| text.starts_with("B worst ")), "{labels:?}");
    assert!(!labels.iter().any(|text| text.starts_with("C, of")), "three are no distribution: {labels:?}");
    let one: Vec<_> = runs([100, 5, 3]).collect();
    assert_eq!(overlaid("overlay-no-ecdf", &one).len(), 2);
}

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn as_many_runs_as_there_are_colours_stay_legible_whatever_they_are_like() {
    let mut quiet = SyntheticRun::leader_kill();
    (quiet.events, quiet.faults, quiet.outages) = (vec![], vec![], vec![]);
    let mut silent = SyntheticRun::leader_kill().run();
    silent.history.operations.clear();
    let runs =
        [many_faults(), SyntheticRun::leader_kill().run(), quiet.run(), silent, many_faults(), many_faults()];
    assert_eq!(runs.len(), MAX_TRACES);
    let named = runs.map(|run| (format!("A  {}", "a-very-long-name-".repeat(20)), run));
    overlaid("overlay-6", &named);
}

#[test]
fn colours_of_runs_differ_and_can_be_read_on_white() {
    let luminance = |ink: palette::Ink| {
        let linear = |c: u8| (f64::from(c) / 255.0).powf(2.2);
        0.2126 * linear(ink.rgb.0) + 0.7152 * linear(ink.rgb.1) + 0.0722 * linear(ink.rgb.2)
    };
    for (place, ink) in palette::RUNS.into_iter().enumerate() {
        assert!(1.05 / (luminance(ink) + 0.05) >= 4.5, "{ink:?} is too pale for words");
        assert!(!palette::RUNS[..place].contains(&ink), "{ink:?} occurs twice");
    }
    assert_eq!(trace_colour(0), "#0068A3");
}

#[test]
fn letters_come_from_the_bundled_font() {
    // An M of DejaVu Sans is 0.863 em wide. Another font here means that some crate turned on
    // `plotters/ttf`, which silences `ab_glyph`.
    let width = evaluation_drawing::font::text_width("M", 100.0, false);
    assert!((width - 86.3).abs() < 0.5, "{width}");
    assert!(evaluation_drawing::font::text_width("M", 100.0, true) > width + 5.0, "bold letters are wider");
}

#[test]
fn a_close_up_shows_the_downtime_with_its_noise_and_a_longer_later_outage() {
    for (name, outages, noise, has_later) in [
        ("late-gap", vec![(23.2, 23.5)], "within noise", true),
        ("two-gaps", vec![(15.003, 15.06), (23.2, 23.5)], "(noise: ", true),
        ("no-gap", vec![], "within noise", false),
    ] {
        let run = SyntheticRun { outages, ..SyntheticRun::leader_kill() }.run();
        let fault = &assess(&run).failovers[0];
        let figures = figures(&run);
        keep(name, &figures);
        let title = Vec::from_iter(texts(&figures[1]).iter().take(4).map(|t| t.text.as_str())).join(" ");
        let impact = evaluation_analysis::failover::words::impact(fault);
        assert!(title.starts_with(&format!("Leader n2 killed: {impact}")), "{title}");
        let downtime = evaluation_analysis::failover::words::unavailable(&fault.unavailable);
        assert!(title.contains(&format!("{downtime} downtime")) && title.contains(noise), "{title}");
        assert_eq!(title.contains("later outage of "), has_later, "{title}");
        let (main, (from, to)) = (fault.main_stretch(), closeup::View::of(&run, fault).range);
        assert!(from < fault.asked_s && main.stretch.to_s < to, "{name}: {from} {to} {main:?}");
        assert_legible(&figures);
    }
}

#[test]
fn the_closeup_of_a_rolling_update_names_all_nodes_and_shows_it_to_its_end() {
    let mut plan = SyntheticRun { outages: vec![(15.003, 15.353)], ..SyntheticRun::leader_kill() };
    plan.faults[0].kind = loadgen_scenario::fault::FaultKind::named("rolling_update").unwrap();
    let run = plan.run();
    assert!(closeup::View::of(&run, &assess(&run).failovers[0]).range.1 > 23.2);
    let figures = figures(&run);
    let title = &texts(&figures[1])[0].text;
    assert!(title.starts_with("All nodes replaced by a rolling update: "), "{title}");
    assert_legible(&figures);
}

#[test]
fn a_pause_of_the_load_is_named_and_an_outage_is_not() {
    let mut run = SyntheticRun { outages: vec![(15.0, 25.0)], ..SyntheticRun::leader_kill() }.run();
    run.trials.push(loadgen_record::trials::TrialRecord::default());
    assert!(!says(&figures(&run)[0], "load paused"));
    run.history.operations.retain(|one| !(30.0..40.0).contains(&one.due_s()));
    let figures = figures(&run);
    assert!(says(&figures[0], "load paused"));
    assert_legible(&figures);
}
