//! Probes whether each request is all or nothing: it is sent alone, with one of its calls broken, and its effect on the
//! databases is compared with its effects without a fault.

mod bench;
mod logs;
mod probe;
mod prober;
mod reply;
mod sender;

use std::{collections::BTreeSet, time::Duration};

use loadgen_cluster::DriverError;
use loadgen_data::DataError;
pub use loadgen_data::{Deviation, Judgement};
use loadgen_scenario::{Accepted, UserSystem};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use self::{bench::Bench, prober::Prober, sender::Sender};
use crate::{DryRun, Redaction, RunError, RunOptions};

/// How many characters of a value and of a log's line are kept.
const MAX_VALUE: usize = 120;
const MAX_LINE: usize = 400;

/// What is to be probed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Order {
    /// No probe begins after this time, but for the first at each write, which have as long again. With none, the requests are only timed.
    pub time_limit: Duration,
    /// The types of faults that are not to be used.
    pub excluded: Vec<String>,
    /// Whether the probes go on after a finding.
    pub keeps_going: bool,
    /// The findings that are known.
    pub accept: Vec<Accepted>,
    /// The only request to probe.
    pub request: Option<String>,
    /// The [`Broken::probe`] to begin with.
    pub first: Option<String>,
}

/// What the probes have shown.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Probed {
    /// How many probes have broken their call.
    pub probes: u64,
    /// How many there was no time for.
    pub left: u64,
    /// Whether the system or a request has stopped working before the last probe.
    pub is_cut_short: bool,
    /// The requests that had a probe.
    pub requests: BTreeSet<String>,
    /// The calls that a probe has reset.
    pub reset_calls: BTreeSet<String>,
    /// The requests that may write, and had none.
    pub skipped: BTreeSet<String>,
    /// What is neither all nor nothing, each once. This includes the states to review.
    pub broken: Vec<Broken>,
    /// What was not checked, and why.
    pub unchecked: Vec<String>,
    /// How long the system takes without a fault.
    pub latency: Latency,
    /// How long it has taken to start, s.
    pub start_s: f64,
}

/// How long the flows and single requests of the load take alone.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Latency {
    /// On average over the mix, s.
    pub mean_s: f64,
    /// The slowest, s.
    pub longest_s: f64,
}

/// A request that a probe has left neither whole nor undone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Broken {
    /// Such as `half_done/order/payments`.
    pub signature: String,
    /// The name of the request.
    pub request: String,
    /// The fault and its call.
    pub probe: String,
    /// What the client got.
    pub response: String,
    /// How its effect differs.
    pub deviation: Deviation,
    /// For how long that was seen to last, s.
    pub lasted_s: f64,
    /// How many probes have shown it.
    pub failed: u32,
    /// How many were made to show it.
    pub runs: u32,
    /// Why the scenario accepts it.
    pub accepted: Option<String>,
    /// When the probe began and ended, in seconds since the system was started.
    pub span_s: (f64, f64),
    /// What the members logged then, and not at other times.
    pub logs: Vec<String>,
}

impl Broken {
    /// Whether it fails a hunt, unless it is accepted.
    pub fn is_finding(&self) -> bool {
        self.deviation.judgement != Judgement::Review
    }

    /// What has become of the request, such as `is half done`.
    pub fn predicate(&self) -> &'static str {
        match self.deviation.judgement {
            Judgement::HalfDone => "is half done",
            Judgement::DoneTwice => "is done twice",
            Judgement::Lost => "is acknowledged and lost",
            Judgement::Review => "has another effect",
        }
    }

    /// What has happened, in a sentence.
    pub fn text(&self) -> String {
        let (Self { request, probe, response, deviation, .. }, what) = (self, self.predicate());
        let first = deviation
            .differences
            .iter()
            .take(2)
            .map(|[fact, expected, found]| format!("{fact}: {found}, not {expected}"));
        // If most is missing, what is left says more.
        let stored =
            Vec::from_iter(deviation.agreements.iter().map(|[fact, _, found]| format!("{fact}: {found}")));
        let details = match stored.len() {
            1 | 2 if deviation.differences.len() > 4 => {
                format!("most rows are missing, but not {}", stored.join("; "))
            }
            _ => Vec::from_iter(first).join("; "),
        };
        format!("{request} {what} after {probe}, and got {response}; {details}")
    }
}

/// Why the probes cannot go on.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error(transparent)]
    Data(#[from] DataError),
    #[error(transparent)]
    Driver(#[from] DriverError),
}

/// Starts a system with its files in the output folder, probes its requests, and ends it. `tell` is given the progress.
///
/// # Errors
/// If the system cannot be started or set up.
pub async fn probe(
    options: &RunOptions,
    system: &UserSystem,
    order: &Order,
    tell: &dyn Fn(String),
) -> Result<Probed, RunError> {
    let (redaction, began) = (Redaction::new(&options.scenario, &options.out)?, std::time::Instant::now());
    let run = DryRun::start(options, system).await.map_err(|error| redaction.error(error))?;
    run.set_up(&mut |_| {}).await.map_err(|error| redaction.error(error.into()))?;
    let (mut probed, mut usual_s, stop) = (Probed::default(), Vec::new(), watch::channel(false));
    probed.start_s = began.elapsed().as_secs_f64();
    let access = run.system.rules.databases(&stop.1);
    let result = async {
        let sender = Sender::new(&run, &options.scenario, system);
        sender.log_in().await.map_err(DriverError::new)?;
        probed.latency = sender.time().await;
        if order.time_limit.is_zero() {
            return Ok(());
        }
        let Some(bench) = Bench::new(&run, &access, sender, system, &mut probed.unchecked).await? else {
            return Ok(());
        };
        let tell = |text: String| tell(redaction.text(&text));
        Prober::new(bench, order, &tell, &mut probed, &mut usual_s).run().await
    };
    // The trials under load will meet the same trouble, and can judge it.
    let error: Option<ProbeError> = Box::pin(result).await.err();
    probed.is_cut_short |= error.is_some();
    probed.unchecked.splice(..0, error.map(|error| format!("the probes ended early: {error}")));
    drop(access);
    let started = run.started;
    probed.unchecked.extend(run.end().await.err().map(|crash| format!("during the probes, {crash}")));
    logs::add(&mut probed.broken, &usual_s, &options.out, started);
    for Broken { deviation, probe, logs, .. } in &mut probed.broken {
        let values = deviation.differences.iter_mut().chain(&mut deviation.agreements).flatten();
        // A secret that is cut in two would not be found.
        values.for_each(|text| *text = redaction.text(text).chars().take(MAX_VALUE).collect());
        logs.iter_mut()
            .chain([probe])
            .for_each(|text| *text = redaction.text(text).chars().take(MAX_LINE).collect());
    }
    probed.unchecked.iter_mut().for_each(|text| *text = redaction.text(text));
    Ok(probed)
}
