//! Three nodes in a simulation: one thread, a paused clock, and disks and connections in memory. The same seed gives
//! the same run, in another process: numbers of connections and tasks are counted per process.

#![expect(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

mod cluster;
#[cfg(target_os = "linux")]
mod randomness;

use std::{
    collections::BTreeMap,
    env,
    process::{Command, Stdio},
};

use veil_client::{Credential, NewSession};
use veil_crypto::{identity::KeyPair, seal::SealedFile};
use veil_types::UserName;

use self::cluster::{Cluster, TIMEOUT};

/// Set for a process that runs one simulation.
const SEED: &str = "VEIL_TEST_SEED";

fn main() {
    if let Ok(seed) = env::var(SEED) {
        return cluster::simulate(kill_the_leader(seed.parse().unwrap()));
    }
    let trace = trace_of(1);
    println!("{trace}");
    assert_ne!(trace_of(2), trace, "the seed has no effect");
    #[cfg(target_os = "linux")]
    assert_eq!(trace_of(1), trace, "the same seed gives another run");
}

/// What a run with this seed prints.
fn trace_of(seed: u64) -> String {
    let mut run = Command::new(env::current_exe().unwrap());
    let done = run.env(SEED, seed.to_string()).stderr(Stdio::inherit()).output().unwrap();
    assert!(done.status.success(), "seed {seed}: {}", done.status);
    String::from_utf8(done.stdout).unwrap()
}

/// Writes and reads, kills the leader, and goes on under its successor.
async fn kill_the_leader(seed: u64) {
    let mut cluster = Cluster::start(seed, 3).await;
    let client = cluster.client();
    let anna: UserName = "anna".parse().unwrap();
    let key = KeyPair::from_seed([7; 32]);

    client.register(anna.clone(), key.public(), None).timeout(TIMEOUT).await.unwrap();
    cluster.print("registered", &client).await;
    let session =
        NewSession { token: client.draw_token(), device: "test".to_owned(), lifetime_ms: 3_600_000 };
    client.log_in(anna.clone(), &Credential::Key(key), &session).timeout(TIMEOUT).await.unwrap();
    let session = client.in_session(session.token);
    let sealed = session.seal(anna.clone(), BTreeMap::new(), photo().into()).timeout(TIMEOUT).await.unwrap();
    let killed = cluster.print("sealed", &client).await;

    cluster.kill(killed);
    let opened = session.open_view(anna.clone(), sealed.image).timeout(TIMEOUT).await.unwrap();
    assert_eq!(SealedFile::read(&sealed.png).unwrap().open(&opened.key).unwrap(), photo());
    assert_ne!(cluster.print("viewed", &client).await, killed);

    cluster.start_node(killed).await;
    cluster.wait_until_equal(&client).await;
    let listed = session.list(anna, None).timeout(TIMEOUT).await.unwrap().lines;
    assert_eq!(listed.len(), 1);
    cluster.print("caught up", &client).await;
    #[cfg(target_os = "linux")]
    assert_eq!(std::fs::read_dir("/proc/self/task").unwrap().count(), 1, "a thread was started");
}

/// A small PNG.
fn photo() -> Vec<u8> {
    let mut file = std::io::Cursor::new(Vec::new());
    image::RgbImage::new(8, 8).write_to(&mut file, image::ImageFormat::Png).unwrap();
    file.into_inner()
}
