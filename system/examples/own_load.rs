//! Generates load: requests the list of a user's images at a fixed rate, whether or not earlier requests were
//! answered.
//!
//! ```sh
//! veil dev                # in another terminal; run the line that begins with "export" here
//! cargo run --release --example own_load -- 500
//! ```
//!
//! Latencies are measured from the time at which a request was due. So a stall shows in all requests that it
//! has delayed ([coordinated omission](https://www.scylladb.com/2021/04/22/on-coordinated-omission/)). The
//! load generators of `loadgen` work in the same way, inject faults, and record everything for `evaluation`.

use std::time::Duration;

use anyhow::Context;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};
use veil::{
    client::{AuthorityCertificate, Client, Credential, NewSession, Trust},
    env::Entropy,
    identity::KeyPair,
    types::UserName,
};

const SECONDS: u32 = 5;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let rate = std::env::args().nth(1).unwrap_or_else(|| "100".to_owned());
    let rate: u32 =
        rate.parse().with_context(|| format!("{rate:?} is not a number of requests per second"))?;
    anyhow::ensure!(rate > 0, "the rate must be above 0");
    let nodes = std::env::var("VEIL_NODES").context("VEIL_NODES: the addresses of the nodes")?;
    let authority =
        std::env::var("VEIL_CA").context("VEIL_CA: the certificate of the cluster's authority")?;
    let authority = AuthorityCertificate::from_pem(&std::fs::read(authority)?)?;
    let client = Client::connect(&nodes, Trust::Authority(authority)).await?;

    let user: UserName = format!("reader-{}", client.request_id()).parse()?;
    let key = Entropy::from_system().draw(KeyPair::generate);
    client.register(user.clone(), key.public(), None).await?;
    let session =
        NewSession { token: client.draw_token(), device: "load".to_owned(), lifetime_ms: 3_600_000 };
    client.log_in(user.clone(), &Credential::Key(key), &session).await?;
    let client = client.in_session(session.token);

    let began = Instant::now();
    let mut requests = JoinSet::new();
    for number in 0..rate * SECONDS {
        let due = began + Duration::from_secs(1) / rate * number;
        sleep_until(due).await;
        let (client, user) = (client.clone(), user.clone());
        requests.spawn(async move {
            client.list(user, None).timeout(Duration::from_secs(1)).await.map(|_| due.elapsed())
        });
    }
    let (mut latencies, mut failed) = (Vec::new(), 0);
    for answered in requests.join_all().await {
        match answered {
            Ok(latency) => latencies.push(latency),
            Err(error) => {
                failed += 1;
                eprintln!("{error}");
            }
        }
    }
    latencies.sort();
    println!("{} lists read, {failed} failed", latencies.len());
    if let Some(last) = latencies.len().checked_sub(1) {
        let quantile = |per_cent: usize| latencies[last * per_cent / 100];
        println!(
            "latency: median {:.1?}, p99 {:.1?}, maximum {:.1?}",
            quantile(50),
            quantile(99),
            quantile(100)
        );
    }
    Ok(())
}
