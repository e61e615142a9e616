//! Prints the leader whenever it changes.
//!
//! ```sh
//! veil dev                # in another terminal; run the line that begins with "export" here
//! cargo run --example watch_leader
//! ```
//!
//! To change the leader, use `veil leader transfer`.

use anyhow::Context;
use veil::client::{AuthorityCertificate, Client, Trust};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let nodes = std::env::var("VEIL_NODES").context("VEIL_NODES: the addresses of the nodes")?;
    let authority =
        std::env::var("VEIL_CA").context("VEIL_CA: the certificate of the cluster's authority")?;
    let authority = AuthorityCertificate::from_pem(&std::fs::read(authority)?)?;
    let client = Client::connect(&nodes, Trust::Authority(authority)).await?;

    // The nodes report changes at once; this does not poll.
    let mut leadership = client.leadership();
    loop {
        let now = leadership.borrow_and_update().clone();
        match now.leader {
            Some(leader) => println!("term {}: node {} at {}", now.term, leader.id, leader.client),
            None => println!("term {}: nobody", now.term),
        }
        leadership.changed().await?;
    }
}
