//! Reads what a run has printed.

use std::process::Output;

use serde_json::Value;

/// The summary that `--json` gives. Also prints its verdict, so that the output of a failed test begins with the
/// cause: a log may be cut off long before the `reasons` of a whole summary.
#[track_caller]
pub fn summary(output: &Output) -> Value {
    let summary: Value = match serde_json::from_slice(&output.stdout) {
        Ok(summary) => summary,
        Err(error) => panic!("{}, {error}: {}", output.status, String::from_utf8_lossy(&output.stderr)),
    };
    println!("{}, verdict: {}, reasons: {}", output.status, summary["verdict"], summary["reasons"]);
    summary
}
