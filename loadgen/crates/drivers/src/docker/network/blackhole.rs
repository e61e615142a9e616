//! Keeps this machine's packets from a container that has no agent yet. That takes root and `ip`.

use std::{io, net::IpAddr, process::Command};

/// A locally administered hardware address that no container has.
const NOBODY: &str = "02:00:00:00:00:00";

/// A wrong neighbour entry for a container, on the bridge of its network. Dropping it removes the entry.
pub(super) struct Blackhole(String);

impl Blackhole {
    pub(super) fn open(address: IpAddr) -> io::Result<Self> {
        let route = ip(&format!("route get {address}"))?;
        let device = route.split_whitespace().skip_while(|word| *word != "dev").nth(1);
        // Other devices are the machine's own.
        let bridge = device.filter(|device| device.starts_with("br-"));
        let bridge =
            bridge.ok_or_else(|| io::Error::other(format!("{address} is not behind a bridge of Docker")))?;
        let entry = format!("{address} dev {bridge}");
        ip(&format!("neighbour replace {entry} lladdr {NOBODY}"))?;
        Ok(Self(entry))
    }
}

impl Drop for Blackhole {
    fn drop(&mut self) {
        if let Err(error) = ip(&format!("neighbour delete {}", self.0)) {
            tracing::warn!(%error, entry = self.0, "cannot remove a neighbour entry");
        }
    }
}

fn ip(arguments: &str) -> io::Result<String> {
    let output = Command::new("ip").args(arguments.split(' ')).output()?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
