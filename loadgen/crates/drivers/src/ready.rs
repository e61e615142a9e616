//! Waits until a node has started.

use std::{io, net::SocketAddr, path::Path, process::Stdio, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use loadgen_cluster::{
    launch::Launch,
    spec::{NodeSpec, Placement, Ready},
};
use loadgen_sandbox::network::Namespace;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpSocket, TcpStream},
    time::{Instant, sleep, timeout_at},
};

/// When a probe has taken this long, another one starts beside it: it may be slow, or hang. This doubles each time.
const HEDGE_AFTER: Duration = Duration::from_secs(5);

/// Why a node is not ready.
#[derive(Debug)]
pub enum NotReady {
    /// It has ended.
    Ended,
    /// Its time is up; with the reason.
    Late(String),
}

/// Probes a node until it is ready. `program` supervises a probe that is a command.
///
/// An isolated node is probed from its own namespace, where no fault is in the way.
///
/// # Errors
/// If it is no longer up, or takes too long.
pub async fn wait<F: Future<Output = bool>>(
    node: &NodeSpec,
    placement: &Placement,
    program: &Path,
    is_up: impl Fn() -> F,
) -> Result<(), NotReady> {
    let what = match &node.ready {
        Ready::Output => return Ok(()),
        Ready::Port(address) => format!("it does not listen at {address}"),
        Ready::Http(address, path, _) => format!("http://{address}{path} is not ready"),
        Ready::Command(_) => "its ready command still fails".to_owned(),
    };
    let deadline = Instant::now() + node.ready_timeout;
    let pause = Duration::from_millis(if let Ready::Command(_) = node.ready { 100 } else { 10 });
    let mut probes = FuturesUnordered::new();
    let mut hedge_after = HEDGE_AFTER;
    let mut why = io::Error::other("the probe has not returned");
    loop {
        probes.push(probe(&node.ready, placement.namespace.as_deref(), program));
        match timeout_at(deadline.min(Instant::now() + hedge_after), probes.select_next_some()).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => why = error,
            Err(_) => hedge_after *= 2,
        }
        if !is_up().await {
            return Err(NotReady::Ended);
        }
        if Instant::now() >= deadline {
            return Err(NotReady::Late(format!(
                "{what} after {:?}: {why}; if it needs longer, raise node.ready.timeout",
                node.ready_timeout
            )));
        }
        sleep(pause).await;
    }
}

async fn probe(ready: &Ready, namespace: Option<&str>, program: &Path) -> io::Result<()> {
    let (is_ready, answer) = match ready {
        Ready::Output => return Ok(()),
        Ready::Port(address) => return connect(*address, namespace).await.map(drop),
        Ready::Http(address, path, host) => {
            let mut first = None;
            // The path may belong to another virtual host than the load.
            for host in host.iter().chain([&address.to_string()]) {
                let mut stream = BufReader::new(connect(*address, namespace).await?);
                let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
                stream.write_all(request.as_bytes()).await?;
                let line = stream.lines().next_line().await?.unwrap_or_default();
                if line.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
                    return Ok(());
                }
                first.get_or_insert(line);
            }
            (false, first.unwrap_or_default())
        }
        Ready::Command(launch) => {
            let launch = Launch { namespace: namespace.map(str::to_owned), ..Launch::clone(launch) };
            let mut probe = launch.spawn(program, [Stdio::null(), Stdio::null(), Stdio::piped()])?;
            let mut errors = Vec::new();
            if let Some(mut stream) = probe.0.stderr.take() {
                tokio::io::copy(&mut stream, &mut errors).await?;
            }
            (probe.0.wait().await?.success(), String::from_utf8_lossy(&errors).trim().to_owned())
        }
    };
    if is_ready { Ok(()) } else { Err(io::Error::other(answer)) }
}

async fn connect(address: SocketAddr, namespace: Option<&str>) -> io::Result<TcpStream> {
    let Some(namespace) = namespace else { return TcpStream::connect(address).await };
    TcpSocket::from_std_stream(namespace.parse::<Namespace>()?.tcp_socket()?.into()).connect(address).await
}
