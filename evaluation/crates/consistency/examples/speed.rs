//! Measures how long it takes to read and check a history.
//!
//! `speed MODEL OPERATIONS` simulates a correct database and one with a bug. `speed MODEL FILE...` takes files instead.

#[allow(dead_code, reason = "the tests use more of it")]
#[path = "../tests/it/database.rs"]
mod database;

use std::{error::Error, time::Instant};

use evaluation_consistency::{Model, Options, Writer, check, read};

use self::database::{Behaviour, Simulation};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [model, first, ..] = &arguments[..] else {
        return Err("usage: speed MODEL (OPERATIONS | FILE...)".into());
    };
    let model = model.parse()?;
    let Ok(operations) = first.parse() else {
        return arguments[1..].iter().try_for_each(|path| measure(path, &std::fs::read(path)?, model));
    };
    if !database::MODELS.contains(&model) {
        return Err(format!("{model} cannot be simulated; give files").into());
    }
    for behaviour in [Behaviour::Atomic, Behaviour::AppliesFailures] {
        let (mut writer, mut file) = (Writer::default(), Vec::new());
        let simulation =
            Simulation { operations, clients: 20, keys: 10, ..Simulation::new(model, behaviour, 1) };
        simulation.run(|event| writer.write_edn(&mut file, &event).expect("memory takes every write"));
        measure(&format!("{behaviour:?}"), &file, model)?;
    }
    Ok(())
}

fn measure(name: &str, file: &[u8], model: Model) -> Result<(), Box<dyn Error>> {
    let start = Instant::now();
    let history = read(file)?;
    let reading = start.elapsed();
    let summary = check(&history, model, &Options::default())?.summary;
    let checking = start.elapsed() - reading;
    println!("{name}: {} bytes read in {reading:.2?}, checked in {checking:.2?}: {summary}", file.len());
    Ok(())
}
