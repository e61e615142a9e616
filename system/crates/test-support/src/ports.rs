//! Ports for the servers that tests start. A port found by binding port 0 may go to another test before its server listens.

use std::net::{TcpListener, TcpStream};

/// A value for `--port` that no other test gets while this program runs. The system does not hand out ports this low.
pub fn reserve() -> String {
    // Runs give ports below 30,000 to their servers, so those come last.
    let ports = (30_000..32_600_u16).chain(10_000..30_000);
    // A cluster uses three ports, and three more that are 100 higher.
    let mut bases = ports.step_by(4).filter(|base| base % 200 < 100);
    let base = bases.find(|base| {
        // Whoever listens at the fourth port has the others.
        let Ok(claim) = TcpListener::bind(("127.0.0.1", base + 3)) else { return false };
        std::mem::forget(claim);
        [0, 1, 2, 100, 101, 102].iter().all(|above| TcpStream::connect(("127.0.0.1", base + above)).is_err())
    });
    base.unwrap().to_string()
}
