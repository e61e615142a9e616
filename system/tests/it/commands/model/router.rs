//! A proxy between all clients and the nodes, which can forget its connections as a router does.

use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    thread,
};

#[derive(Default)]
struct State {
    /// Connections of earlier generations carry nothing, not even their end.
    generation: AtomicUsize,
    is_down: AtomicBool,
}

/// Its threads end with the test.
pub struct Router {
    /// A loopback address for `--published-host`.
    pub host: String,
    state: Arc<State>,
}

impl Router {
    /// Forwards to three ports from `port` on. Each router has another host.
    pub fn new(port: u16) -> Self {
        static ROUTERS: AtomicUsize = AtomicUsize::new(0);
        let host = format!("127.{}.{}.{}", port >> 8, port & 255, 1 + ROUTERS.fetch_add(1, SeqCst) % 250);
        let state = Arc::<State>::default();
        for node in 0..3 {
            let listener = TcpListener::bind((&*host, 7101 + node)).unwrap();
            let state = state.clone();
            thread::spawn(move || {
                for client in listener.incoming().flatten().filter(|_| !state.is_down.load(SeqCst)) {
                    let Ok(server) = TcpStream::connect(("127.0.0.1", port + node)) else { continue };
                    carry(client.try_clone().unwrap(), server.try_clone().unwrap(), state.clone());
                    carry(server, client, state.clone());
                }
            });
        }
        Self { host, state }
    }

    /// Silently drops all that open connections send from now on.
    pub fn forget_connections(&self) {
        self.state.generation.fetch_add(1, SeqCst);
    }

    /// While it is down, new connections are closed at once.
    pub fn set_down(&self, is_down: bool) {
        self.state.is_down.store(is_down, SeqCst);
    }
}

fn carry(mut from: TcpStream, mut to: TcpStream, state: Arc<State>) {
    let generation = state.generation.load(SeqCst);
    let _ = to.set_nodelay(true);
    thread::spawn(move || {
        let mut bytes = [0; 16 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes) {
            if state.generation.load(SeqCst) == generation && to.write_all(&bytes[..count]).is_err() {
                break;
            }
        }
        if state.generation.load(SeqCst) == generation {
            let _ = to.shutdown(Shutdown::Both);
        }
    });
}
