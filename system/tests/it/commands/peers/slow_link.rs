//! A connection that carries a limited number of bytes towards whoever connects.

use std::{
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex},
    thread,
};

#[derive(Default)]
struct State {
    to: String,
    allowed: u64,
    passed: u64,
}

/// The link. Its threads end with the test.
pub struct SlowLink {
    address: String,
    state: Arc<(Mutex<State>, Condvar)>,
}

impl SlowLink {
    pub fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::<(Mutex<State>, Condvar)>::default();
        let shared = state.clone();
        thread::spawn(move || {
            for caller in listener.incoming().map_while(Result::ok) {
                let to = shared.0.lock().unwrap().to.clone();
                // A peer that was killed is not there.
                let Ok(peer) = TcpStream::connect(to) else { continue };
                let (from, mut up) = (caller.try_clone().unwrap(), peer.try_clone().unwrap());
                thread::spawn(move || std::io::copy(&mut &from, &mut up));
                let state = shared.clone();
                thread::spawn(move || carry(peer, caller, &state));
            }
        });
        Self { address, state }
    }

    pub fn address(&self) -> String {
        self.address.clone()
    }

    pub fn forward_to(&self, address: &str) {
        self.state.0.lock().unwrap().to = address.to_owned();
    }

    /// Carries so many bytes from now on.
    pub fn let_through(&self, bytes: u64) {
        let mut state = self.state.0.lock().unwrap();
        state.allowed = bytes;
        self.state.1.notify_all();
    }

    /// How many bytes it has ever carried.
    pub fn passed(&self) -> u64 {
        self.state.0.lock().unwrap().passed
    }
}

fn carry(mut from: TcpStream, mut to: TcpStream, (state, changed): &(Mutex<State>, Condvar)) {
    let mut bytes = [0; 16 << 10];
    while let Ok(count @ 1..) = from.read(&mut bytes) {
        let mut now = state.lock().unwrap();
        while now.allowed < count as u64 {
            now = changed.wait(now).unwrap();
        }
        now.allowed -= count as u64;
        now.passed += count as u64;
        drop(now);
        if to.write_all(&bytes[..count]).is_err() {
            return;
        }
    }
}
