//! Any bytes as a history of another tool: they are refused, or judged against every model and drawn.
#![no_main]

use evaluation_consistency::{Isolation, Model, Options, check, read};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Ok(history) = read(data) else { return };
    let mut options = Options::default();
    options.isolation = Isolation::ALL[data.len() % Isolation::ALL.len()];
    for analysis in Model::ALL.iter().filter_map(|&model| check(&history, model, &options).ok()) {
        for anomaly in &analysis.anomalies {
            let shown = format!("{}{anomaly}{}", analysis.summary, anomaly.svg());
            assert!(!shown.contains(|c: char| c.is_control() && c != '\n'));
        }
    }
});
