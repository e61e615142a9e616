//! Many photos for a viewer who is far from their owner.
//!
//!     PHOTOS=200 cargo test -p veil --test it -- --ignored --nocapture share_of_the_link
//!
//! The cluster is near, because clients find the leader's own address. An image takes one round trip to the cluster and one
//! to the owner, so `ROUND_TRIP_MS=160` stands for a cluster that is 80 ms away as well.

use std::{
    env, fs,
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, LazyLock, Mutex, OnceLock, mpsc::channel},
    thread,
    time::{Duration, Instant},
};

use super::{Peer, noise, seal};
use crate::commands::scene::Scene;

static ROUND_TRIP: LazyLock<Duration> = LazyLock::new(|| Duration::from_millis(setting("ROUND_TRIP_MS", 80)));
/// 100 Mbit/s in each direction.
const BYTES_A_SECOND: f64 = 12.5e6;
/// How much the link queues. That keeps it busy while the threads of the test wait for a processor.
const QUEUE: Duration = Duration::from_millis(20);

fn setting(variable: &str, default: u64) -> u64 {
    env::var(variable).map_or(default, |value| value.parse().unwrap())
}

/// A relay on loopback whose connections share a rate. It knows neither loss nor slow start. Its threads end with the test.
struct DistantLink {
    address: String,
    to: OnceLock<String>,
    /// When each connection was opened.
    opened: Mutex<Vec<Instant>>,
}

impl DistantLink {
    fn new() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let link = Arc::new(Self { address, to: OnceLock::new(), opened: Mutex::default() });
        let shared = link.clone();
        thread::spawn(move || {
            let [up, down] = [(); 2].map(|()| Arc::new(Mutex::new(Instant::now())));
            for caller in listener.incoming().map_while(Result::ok) {
                shared.opened.lock().unwrap().push(Instant::now());
                let Ok(called) = TcpStream::connect(shared.to.wait()) else { continue };
                carry(caller.try_clone().unwrap(), called.try_clone().unwrap(), up.clone());
                carry(called, caller, down.clone());
            }
        });
        link
    }
}

/// Carries one direction of a connection. `free` is when the link has sent all that is queued.
fn carry(mut from: TcpStream, mut to: TcpStream, free: Arc<Mutex<Instant>>) {
    let (send, on_the_way) = channel();
    thread::spawn(move || {
        // The handshake of TCP.
        thread::sleep(*ROUND_TRIP);
        let mut bytes = vec![0; 32 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes) {
            let sent = {
                let mut free = free.lock().unwrap();
                *free = Instant::now().max(*free) + Duration::from_secs_f64(count as f64 / BYTES_A_SECOND);
                *free
            };
            if send.send((sent + *ROUND_TRIP / 2, bytes[..count].to_vec())).is_err() {
                break;
            }
            thread::sleep(sent.saturating_duration_since(Instant::now() + QUEUE));
        }
    });
    thread::spawn(move || {
        to.set_nodelay(true)?;
        for (arrives, bytes) in on_the_way {
            thread::sleep(arrives.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)?;
        }
        to.shutdown(Shutdown::Write)
    });
}

/// How the photos have reached ben's library.
struct Transfer {
    connections: usize,
    /// Of all sealed files.
    bytes: u64,
    /// From the first connection to anna until the last file is there.
    took: Duration,
}

/// Anna seals the photo so many times, and then ben starts his peer.
fn transfer(scene: &Scene, photos: u64) -> Transfer {
    // Images of strangers are fetched one at a time.
    scene.done(["seal", "photo.png", "--user", "ben", "--for", "anna=1", "-o", "bens.png"]);
    let to_anna = DistantLink::new();
    let (_anna, online) = Peer::start(scene, "anna", &["--address", &to_anna.address, "--accept", "nobody"]);
    to_anna.to.set(online["listening"].as_str().unwrap().to_owned()).unwrap();
    for _ in 0..photos {
        seal(scene, &["ben=1"], "s.png");
        fs::remove_file(scene.at("s.png")).unwrap();
    }
    let ben = Peer::spawn(scene, "ben", &[]);
    let bytes = (0..photos).map(|_| ben.wait_for("arrived")["bytes"].as_u64().unwrap()).sum();
    let opened = to_anna.opened.lock().unwrap();
    Transfer { connections: opened.len(), bytes, took: opened[0].elapsed() }
}

#[test]
fn many_photos_need_no_more_connections_than_are_fetched_at_a_time() {
    let Transfer { connections, .. } = transfer(&Scene::new(), 18);
    assert!(connections <= 6, "{connections} connections");
}

#[test]
#[ignore = "prints figures"]
fn share_of_the_link() {
    let photos = setting("PHOTOS", 200);
    let scene = Scene::new();
    // 3 MB. The sealed file has twice as much.
    noise(&scene, 1_000, 1_000);
    let Transfer { connections, bytes, took } = transfer(&scene, photos);
    let percent = 100.0 * bytes as f64 / took.as_secs_f64() / BYTES_A_SECOND;
    println!(
        "{photos} photos, {bytes} bytes, {took:.1?}, {connections} connections: {percent:.1} % of the link"
    );
}
