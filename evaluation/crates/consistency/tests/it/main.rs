//! Tests of the checkers, on histories that they generate or spell out.

mod brute_force;
mod database;
mod examples;
mod formats;
mod set_full;
mod simulated;
mod unique;

use evaluation_consistency::{Analysis, Event, History, Isolation, Model, Options, check};

use self::database::Simulation;

fn events(simulation: Simulation) -> Vec<Event> {
    let mut events = Vec::new();
    simulation.run(|event| events.push(event));
    events
}

fn options_with(change: impl FnOnce(&mut Options)) -> Options {
    let mut options = Options::default();
    change(&mut options);
    options
}

fn judge(events: &[Event], model: Model, isolation: Isolation) -> Analysis {
    let mut history = History::default();
    events.iter().for_each(|event| history.push(event.clone()).expect("events pair up"));
    check(&history, model, &options_with(|it| it.isolation = isolation)).expect("events fit the model")
}

fn names(analysis: &Analysis) -> Vec<&'static str> {
    analysis.counts.keys().copied().collect()
}
