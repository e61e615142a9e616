//! Strangers press on a peer, or break the rules, while others fetch from it.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::{
    io::AsyncReadExt as _,
    net::{TcpSocket, TcpStream},
    runtime::{Builder, Runtime},
    time::sleep,
};
use veil_crypto::identity::KeyPair;
use veil_peer::transfer::connect;
use veil_user::Home;
use veil_wire::frame::{Link, handshake};

use super::{Peer, seal};
use crate::commands::scene::{Scene, until};

/// How many connections are open, or about to be, all the time.
const CONNECTIONS: usize = 300;
/// How long each one waits after it was closed.
const PAUSE: Duration = Duration::from_millis(100);

fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

/// Connects from another address than everybody else, and says nothing until the peer closes the connection.
async fn say_nothing(to: SocketAddr) -> std::io::Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind("127.0.0.2:0".parse().unwrap())?;
    socket.connect(to).await?.read(&mut [0]).await.map(drop)
}

#[test]
fn a_fetch_succeeds_while_hundreds_of_connections_say_nothing() {
    let scene = Scene::new();
    let (_anna, online) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    let (runtime, closed) = (runtime(), Arc::<AtomicUsize>::default());
    let address: SocketAddr = online["listening"].as_str().unwrap().parse().unwrap();
    for _ in 0..CONNECTIONS {
        let closed = closed.clone();
        runtime.spawn(async move {
            loop {
                if say_nothing(address).await.is_ok() {
                    closed.fetch_add(1, Ordering::Relaxed);
                }
                sleep(PAUSE).await;
            }
        });
    }
    let closed = || closed.load(Ordering::Relaxed);
    until("the peer has closed many of them", || closed() > 2 * CONNECTIONS);
    let before = closed();
    scene.done(["fetch", &image, "--user", "ben", "-o", "ben.png"]);
    until("there are still new ones", || closed() > before + CONNECTIONS);
}

#[test]
fn whoever_calls_and_breaks_the_rules_is_not_served_again_and_others_are() {
    let scene = Scene::new();
    let (_anna, online) = Peer::start(&scene, "anna", &[]);
    let image = seal(&scene, &["ben=1"], "s.png");
    let address: SocketAddr = online["listening"].as_str().unwrap().parse().unwrap();
    let anna = Home::new(scene.home()).own_key(&"anna".parse().unwrap()).unwrap().public();
    let stranger = KeyPair::from_seed([3; 32]);
    let call = async || {
        let stream = TcpStream::connect(address).await.unwrap();
        let stream = connect(Box::new(stream), &stranger, &anna).await.ok()?;
        handshake(stream, Link::Peer).await.ok()
    };
    let runtime = runtime();
    runtime.block_on(async {
        let mut frames = call().await.unwrap();
        frames.send(Bytes::from_static(b"no request")).await.unwrap();
        assert!(!matches!(frames.next().await, Some(Ok(_))));
    });
    until("the stranger is banned", || runtime.block_on(call()).is_none());
    scene.done(["fetch", &image, "--user", "ben", "-o", "ben.png"]);
}
