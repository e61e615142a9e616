//! Reads from every node how long writes spent in each stage.

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::StageSample;
use veil_client::Client;
use veil_types::NodeId;
use veil_wire::client::StageTimes;

/// How long a node may take for its answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns a row for each node and stage. A node that does not answer has none.
pub(crate) async fn ask(client: &Client, ids: &BTreeMap<String, NodeId>) -> Vec<StageSample> {
    let mut samples = Vec::new();
    for address in client.nodes() {
        let node = ids.get(address).copied().unwrap_or_default();
        match client.node(address).write_stages(TIMEOUT).await {
            Ok(times) => samples.extend(times.into_iter().map(|times| sample(node, times))),
            Err(error) => tracing::warn!(node, %error, "the node reports no write latency by stage"),
        }
    }
    samples
}

fn sample(node: NodeId, times: StageTimes) -> StageSample {
    let StageTimes { stage, count, p50_us, p99_us, max_us } = times;
    StageSample { node, stage, count, p50_us, p99_us, max_us }
}

#[cfg(test)]
mod tests {
    use loadgen_record::STAGES;
    use veil_consensus::WriteStage;

    #[test]
    fn the_stages_are_those_of_the_nodes() {
        assert_eq!(STAGES, WriteStage::ALL.map(WriteStage::name));
    }
}
