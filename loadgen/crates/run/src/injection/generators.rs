//! Has the load generators send requests twice or with few keys, and tells them of faults.

use loadgen_client::Twice;
use loadgen_cluster::{
    Cluster,
    evidence::{Observation, finding},
};
use loadgen_scenario::fault::{Duplicate, Effect, FaultFuture};
use loadgen_workload::generator::{REPORT_PERIOD, feedback::Control};
use tokio::{sync::mpsc, time::sleep};

use crate::pool::Tally;

/// The generators of a load in progress.
#[derive(Clone)]
pub(crate) struct Generators {
    pub(crate) controls: mpsc::UnboundedSender<Control>,
    pub(crate) tally: Tally,
    /// The requests that may be sent twice.
    pub(crate) idempotent: Vec<&'static str>,
    /// Whether their flows have deadlines, which count from the last heal.
    pub(crate) has_deadlines: bool,
}

impl Generators {
    /// Tells them that a fault begins or has ended, if they need to know.
    pub(super) fn note(&self, control: Control) {
        if self.has_deadlines {
            let _ = self.controls.send(control);
        }
    }

    /// Narrows the keys of requests for a fault, until the result is dropped.
    pub(super) async fn narrow(&self, fault: usize, keys: u32) -> Narrowed {
        let _ = self.controls.send(Control::Narrow(fault, Some(keys)));
        // Requests with other keys get out of the way.
        sleep(REPORT_PERIOD).await;
        Narrowed { controls: self.controls.clone(), fault }
    }

    pub(super) fn effect(&self, fault: &Duplicate) -> Box<dyn Effect> {
        Box::new(Duplicating {
            generators: self.clone(),
            fault: fault.clone(),
            before: self.tally.duplicates(),
        })
    }
}

/// See [`Generators::narrow`].
pub(super) struct Narrowed {
    controls: mpsc::UnboundedSender<Control>,
    fault: usize,
}

impl Drop for Narrowed {
    fn drop(&mut self) {
        let _ = self.controls.send(Control::Narrow(self.fault, None));
    }
}

struct Duplicating {
    generators: Generators,
    fault: Duplicate,
    before: u64,
}

impl Duplicating {
    fn order(&self, requests: Vec<String>) {
        let twice = if self.fault.together { Twice::Together } else { Twice::InARow };
        // If the generators have ended, so has the load.
        let _ = self.generators.controls.send(Control::Duplicate(requests, twice));
    }
}

impl Effect for Duplicating {
    fn inject<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async {
            let all = || self.generators.idempotent.iter().map(ToString::to_string).collect();
            self.order(self.fault.request.clone().map_or_else(all, |name| vec![name]));
            Ok(())
        })
    }

    fn heal<'a>(&'a self, _: &'a dyn Cluster) -> FaultFuture<'a> {
        Box::pin(async {
            self.order(Vec::new());
            sleep(REPORT_PERIOD * 3 / 2).await;
            Ok(())
        })
    }

    fn take_observations(&self) -> Vec<Observation> {
        vec![match self.generators.tally.duplicates() - self.before {
            0 => Observation::text(finding::NO_EFFECT, "no such request was due; lengthen the fault"),
            count => Observation::new("duplicated_requests", count as f64),
        }]
    }
}
