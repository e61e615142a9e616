//! Waits until a node of another system has started.

use std::{io, path::Path, process::Stdio, time::Duration};

use loadgen_cluster::spec::{NodeSpec, Ready};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

/// How long one probe may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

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
/// # Errors
/// If it is no longer up, or takes too long.
pub async fn wait<F: Future<Output = bool>>(
    node: &NodeSpec,
    program: &Path,
    is_up: impl Fn() -> F,
) -> Result<(), NotReady> {
    let deadline = Instant::now() + node.ready_timeout;
    let pause = Duration::from_millis(if let Ready::Command(_) = node.ready { 100 } else { 10 });
    loop {
        let probed = timeout(PROBE_TIMEOUT, probe(&node.ready, program)).await;
        let Err(why) = probed.unwrap_or_else(|late| Err(late.into())) else { return Ok(()) };
        if !is_up().await {
            return Err(NotReady::Ended);
        }
        if Instant::now() > deadline {
            let what = match &node.ready {
                Ready::Port(address) => format!("it does not listen at {address}"),
                Ready::Http(address, path) => format!("http://{address}{path} is not ready"),
                Ready::Command(_) => "its ready command still fails".to_owned(),
            };
            return Err(NotReady::Late(format!("{what} after {:?}: {why}", node.ready_timeout)));
        }
        sleep(pause).await;
    }
}

async fn probe(ready: &Ready, program: &Path) -> io::Result<()> {
    let (is_ready, answer) = match ready {
        Ready::Port(address) => return TcpStream::connect(address).await.map(drop),
        Ready::Http(address, path) => {
            let mut stream = BufReader::new(TcpStream::connect(address).await?);
            let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
            stream.write_all(request.as_bytes()).await?;
            let line = stream.lines().next_line().await?.unwrap_or_default();
            (line.split(' ').nth(1).is_some_and(|status| status.starts_with('2')), line)
        }
        Ready::Command(launch) => {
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
