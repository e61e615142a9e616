//! Waits for the services behind a proxy, which listens before they do.

use loadgen_client::SystemClient;
use loadgen_cluster::DriverError;
use loadgen_scenario::{client::Driving, node::Source};
use loadgen_workload::standard;
use tokio::time::{Instant, sleep};

use super::{PAUSE, StartedUserSystem};
use crate::progress::Step;

impl StartedUserSystem {
    /// Running out of time is no error: the load then shows what the system answers.
    pub(super) async fn wait_for_upstreams(&self) -> Result<(), DriverError> {
        let (node, settings) = (&self.system.node, &self.system.client);
        let Driving::Http(requests) = &settings.driving else { return Ok(()) };
        // The set-up repeats the first read of a workload until it succeeds.
        if node.is_running() || standard::probe(self.system.workload.model).is_some() {
            return Ok(());
        }
        let names: Vec<_> = match &settings.named {
            Some(named) => {
                let used = named.by_operation.values().flatten().filter(|(_, weight)| *weight > 0);
                used.map(|&(name, _)| settings.flow(name).map_or(name, |flow| flow.steps[0].request))
                    .collect()
            }
            None => requests.keys().copied().collect(),
        };
        // Its connections end with it. An idle one would block a server with a single thread.
        let client = SystemClient::new(&self.system, self.client.nodes() as u32, &self.options)
            .map_err(DriverError::new)?;
        let limit = settings.timeouts.setup / 2;
        let deadline = Instant::now() + limit;
        let mut step = None;
        for index in self.asked() {
            while let Some(status) =
                client.gateway_error(index, &names, node.source != Source::Commands).await
            {
                if Instant::now() >= deadline {
                    loadgen_console::aside(format_args!(
                        "warning: n{} still answers {status} after {limit:?}; raise client.timeouts.setup to wait longer",
                        index + 1
                    ));
                    return Ok(());
                }
                step.get_or_insert_with(|| Step::begin("waiting for the services behind a proxy"));
                sleep(PAUSE).await;
            }
        }
        Ok(())
    }
}
