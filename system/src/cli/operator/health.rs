//! `veil health`: checks the health of a node on this machine.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use anyhow::Context;
use bytes::Bytes;
use clap::Args;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::{Request, StatusCode, client::conn::http1, header::HOST};
use hyper_util::rt::TokioIo;
use veil_config::NodeConfig;
use veil_env::{
    executor,
    network::{Network, Tcp},
};

use crate::cli::{block_on, say, terminal::escape::shown};

/// Time limit for the node's answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum length of an answer, bytes.
const ANSWER_LIMIT: usize = 4096;

/// Check the health of a node.
///
/// Exits with 0 if the node serves and knows the leader. Otherwise prints the reason and exits with 1, within
/// 2 s. Uses the address `listen.http`. Made for the health check of a container.
#[derive(Debug, Args)]
pub struct HealthArgs {
    /// The node's configuration file.
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
}

/// Prints the node's answer.
///
/// # Errors
/// If the node is unhealthy, does not answer, or serves no HTTP.
pub fn run(args: &HealthArgs) -> anyhow::Result<()> {
    let config = NodeConfig::load(&args.config)?;
    let address = config.listen.http.as_deref().with_context(|| {
        format!("{}: listen.http is not set, so the node's health cannot be checked", shown(&args.config))
    })?;
    let address = reachable(address);
    block_on(async {
        let asked = tokio::time::timeout(TIMEOUT, ask(&address)).await;
        let (status, answer) = asked
            .map_err(|_| anyhow::anyhow!("no answer from {address} within {TIMEOUT:?}"))?
            .with_context(|| format!("no answer from {address}"))?;
        anyhow::ensure!(status == StatusCode::OK, "{answer}");
        Ok(say(answer)?)
    })
}

async fn ask(address: &str) -> anyhow::Result<(StatusCode, String)> {
    let stream = Tcp::default().dial(address).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // This task ends with the runtime at the latest.
    executor::spawn(connection);
    let request = Request::get("/healthz").header(HOST, address).body(Empty::<Bytes>::new())?;
    let response = sender.send_request(request).await?;
    let status = response.status();
    let body = Limited::new(response.into_body(), ANSWER_LIMIT).collect().await;
    let body = body.map_err(anyhow::Error::from_boxed)?.to_bytes();
    Ok((status, String::from_utf8_lossy(&body).trim_end().to_owned()))
}

/// The address for connecting to a local listener. 0.0.0.0 is only valid for listening.
fn reachable(address: &str) -> String {
    let Ok(mut socket) = address.parse::<SocketAddr>() else { return address.to_owned() };
    if socket.ip().is_unspecified() {
        socket.set_ip(match socket.ip() {
            IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
        });
    }
    socket.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_on_every_address_is_asked_on_loopback() {
        assert_eq!(reachable("0.0.0.0:7300"), "127.0.0.1:7300");
        assert_eq!(reachable("[::]:7300"), "[::1]:7300");
        assert_eq!(reachable("172.30.71.11:7300"), "172.30.71.11:7300");
        assert_eq!(reachable("n1:7300"), "n1:7300");
    }
}
