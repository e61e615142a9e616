//! A file goes from one user to another over TCP and TLS, and takes little memory whatever its size.
//!
//! This is the only test in this program, because it counts all allocations of the process.

use std::{fs, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use stego::Cover;
use tokio::net::{TcpListener, TcpStream};

use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, KeyPair, PublicKey},
    seal::{Scratch, SignedBlock, Subject, seal_image},
};
use veil_peer::transfer::{
    Connection, Fetching, HashCache, Holding, Holdings, Serving, Source, SourceError, TransferRefusal,
    Wanted, accept, connect, fetch, file_name, serve,
};
use veil_types::{ImageId, Media};

use crate::{ALLOCATED, TURN};

const IMAGE: ImageId = ImageId(9);
/// Length of the original, bytes.
const ORIGINAL: usize = 8 << 20;
/// Maximum memory for sender and receiver together, bytes.
const LIMIT: usize = 8 << 20;

fn owner() -> KeyPair {
    KeyPair::from_seed([1; 32])
}

fn viewer() -> KeyPair {
    KeyPair::from_seed([2; 32])
}

fn sealed() -> (Vec<u8>, SignedBlock) {
    let (name, key) = ("anna".parse().unwrap(), ContentKey::from_bytes([7; 32]));
    let original: Vec<u8> = (0..ORIGINAL).map(|at| (at * at / 7) as u8).collect();
    let digest = blake3::hash(&original);
    let mut subject = Subject {
        image: IMAGE,
        owner: &name,
        owner_key: owner().public(),
        media: Media::Jpeg,
        original_len: ORIGINAL as u64,
        digest: digest.as_bytes(),
        key: &key,
        body: None,
    };
    let (mut scratch, mut file) = (Scratch::default(), Vec::new());
    subject.body = Some(subject.encrypt(&original, &mut scratch).unwrap());
    let block = subject.block([], 0, 5, &ClusterKeys::from_secret([1; 32])).unwrap();
    seal_image(&block, &Cover::standard(), &mut scratch, &mut file).unwrap();
    (file, block)
}

/// Gives its file to the viewer alone.
struct OneFile(Holding);

impl Holdings for OneFile {
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        _permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        let may = *caller == viewer().public() && image == IMAGE;
        Box::pin(async move { if may { Ok(self.0.clone()) } else { Err(TransferRefusal::Denied) } })
    }
}

struct Owner(String);

impl Source for Owner {
    fn name(&self) -> &str {
        &self.0
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        Box::pin(async {
            let stream = TcpStream::connect(&self.0).await?;
            let stream = connect(Box::new(stream), &viewer(), &owner().public()).await?;
            Connection::open(stream, Duration::from_secs(10)).await
        })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_file_takes_little_memory_on_either_side() {
    let _turn = TURN.lock().await;
    let folder = tempfile::tempdir().unwrap();
    let own = folder.path().join("own.png");
    let (file, block) = sealed();
    fs::write(&own, &file).unwrap();
    let (length, hash) = (file.len(), blake3::hash(&file));
    assert!(length > 2 * LIMIT, "{length} bytes would prove nothing");
    drop(file);

    let holding = Holding::sign(&own, IMAGE, &owner(), &HashCache::default()).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let library = OneFile(holding);
        while let Ok((stream, _)) = listener.accept().await {
            let (stream, caller) = accept(Box::new(stream), &owner()).await.unwrap();
            // The viewer leaves without a farewell. To panic for that would take memory, for the backtrace.
            let _ = serve(stream, caller, &library, &Serving::default()).await;
        }
    });

    let path = folder.path().join(file_name(IMAGE, "Holiday"));
    let wanted = Wanted { image: IMAGE, owner: owner().public(), permit: Default::default(), block };
    let sources: [Arc<dyn Source>; 1] = [Arc::new(Owner(address))];
    let before = ALLOCATED.current_usage();
    ALLOCATED.reset_peak_usage();
    fetch(&wanted, &path, &sources, &Fetching::default(), &mut |_| {}).await.unwrap();
    let peak = ALLOCATED.peak_usage() - before;
    println!("{} kB of memory for {} kB", peak >> 10, length >> 10);
    assert!(peak <= LIMIT, "{peak} bytes of memory, the limit is {LIMIT}");
    assert_eq!(blake3::hash(&fs::read(&path).unwrap()), hash);
}
