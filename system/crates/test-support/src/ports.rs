//! Ports for `veil dev`. Those that it chooses itself are free until its nodes listen, so another test may get them.

use std::net::{TcpListener, TcpStream};

/// A value for `--port` that no other test gets while this program runs. The system does not hand out ports this low.
pub fn reserve() -> String {
    // A cluster uses three ports, and three more that are 100 higher.
    let mut bases = (10_000..30_000_u16).step_by(4).filter(|base| base % 200 < 100);
    let base = bases.find(|base| {
        // Whoever listens at the fourth port has the others.
        let Ok(claim) = TcpListener::bind(("127.0.0.1", base + 3)) else { return false };
        std::mem::forget(claim);
        [0, 1, 2, 100, 101, 102].iter().all(|above| TcpStream::connect(("127.0.0.1", base + above)).is_err())
    });
    base.unwrap().to_string()
}
