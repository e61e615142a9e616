//! A peer that has its user's key, and sends something else than it should.

use std::{
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex},
    net::{TcpListener, TcpStream},
    runtime::{Builder, Runtime},
};
use veil_crypto::identity::{KeyPair, PublicKey};
use veil_peer::transfer::{HashCache, Holding, Holdings, Manifest, Serving, TransferRefusal, accept, serve};
use veil_types::ImageId;
use veil_user::Home;
use veil_wire::frame::to_frame;

use crate::commands::scene::Scene;

/// What a peer does wrong.
#[derive(Clone, Copy)]
pub struct Lie {
    /// How others tell of it.
    pub told: &'static str,
    /// Whether it has another key than its user.
    other_key: bool,
    /// Whether it signs the manifest with another key.
    other_signer: bool,
    /// Changes the manifest before it is signed.
    describe: fn(&mut Manifest),
    /// Changes the content of a frame. The hello, the versions and the answer come first. Then the pieces follow.
    change: fn(usize, &mut Vec<u8>),
}

const HONEST: Lie =
    Lie { told: "", other_key: false, other_signer: false, describe: |_| {}, change: |_, _| {} };

pub const LIES: &[Lie] = &[
    Lie {
        told: "it sent wrong bytes in piece 1",
        change: |number, frame| {
            if number == 4 {
                frame[9] ^= 1;
            }
        },
        ..HONEST
    },
    Lie {
        told: "it sent 16385 bytes as piece 1, expected 16384",
        change: |number, frame| {
            if number == 4 {
                frame.push(0);
            }
        },
        ..HONEST
    },
    Lie {
        told: "a frame of 300000 bytes, the limit is 270336",
        change: |number, frame| {
            if number == 4 {
                frame.resize(300_000, 0);
            }
        },
        ..HONEST
    },
    Lie { told: "it sent a wrong list of hashes", describe: |manifest| manifest.length -= 1 << 14, ..HONEST },
    Lie { told: "the manifest names a file of", describe: |manifest| manifest.length = 1 << 60, ..HONEST },
    Lie { told: "the manifest is forged", other_signer: true, ..HONEST },
    Lie { told: "the key of the other side is", other_key: true, ..HONEST },
    Lie {
        told: "malformed frame",
        change: |number, frame| {
            if number == 2 {
                *frame = vec![9];
            }
        },
        ..HONEST
    },
    Lie {
        told: "the other side does not speak Veil's protocol",
        change: |number, frame| {
            if number == 0 {
                *frame = b"HTTP/1.1".to_vec();
            }
        },
        ..HONEST
    },
];

/// A peer that lies. It ends with the test.
pub struct Liar {
    address: String,
    bytes: usize,
    lie: Arc<Mutex<Lie>>,
    _runtime: Runtime,
}

impl Liar {
    /// A peer of `user`, who owns the image in this file.
    pub fn new(scene: &Scene, user: &str, image: &str, file: &str) -> Self {
        let key = Home::new(scene.home()).own_key(&user.parse().unwrap()).unwrap();
        let holding =
            Holding::sign(&scene.at(file), image.parse().unwrap(), &key, &HashCache::default()).unwrap();
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let lie = Arc::new(Mutex::new(HONEST));
        let told = lie.clone();
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let lie = *told.lock().unwrap();
                // Whoever notices the lie closes the connection.
                tokio::spawn(tell(stream, lie, key.clone(), holding.clone()));
            }
        });
        let bytes = fs::metadata(scene.at(file)).unwrap().len() as usize;
        Self { address, bytes, lie, _runtime: runtime }
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// Length of the file, bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// What it tells from now on.
    pub fn tells(&self, lie: &Lie) {
        *self.lie.lock().unwrap() = *lie;
    }
}

/// Gives its file to everybody.
struct OneFile(Holding);

impl Holdings for OneFile {
    fn open<'a>(
        &'a self,
        _caller: &'a PublicKey,
        _image: ImageId,
        _permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        Box::pin(async { Ok(self.0.clone()) })
    }
}

/// Serves a connection honestly, and changes what is sent.
async fn tell(stream: TcpStream, lie: Lie, key: KeyPair, holding: Holding) -> Option<()> {
    let other = KeyPair::from_seed([3; 32]);
    let own = if lie.other_key { &other } else { &key };
    let (outside, caller) = accept(Box::new(stream), own).await.ok()?;
    let (inside, honest) = duplex(64 << 10);
    let honest_manifest = to_frame(holding.manifest()).unwrap();
    let mut manifest = *holding.manifest().unverified();
    (lie.describe)(&mut manifest);
    let manifest = to_frame(&manifest.sign(if lie.other_signer { &other } else { &key })).unwrap();
    let library = OneFile(holding);
    let serving = Serving { timeout: Duration::from_secs(5), ..Serving::default() };
    let serving = serve(Box::new(honest), caller, &library, &serving);
    let (mut from_caller, mut to_caller) = tokio::io::split(outside);
    let (mut from_honest, mut to_honest) = tokio::io::split(inside);
    let asking = tokio::io::copy(&mut from_caller, &mut to_honest);
    let answering = async {
        for number in 0.. {
            let mut frame = vec![0; from_honest.read_u32().await.ok()? as usize];
            from_honest.read_exact(&mut frame).await.ok()?;
            // After the kind of answer.
            if number == 2 && frame[1..].starts_with(&honest_manifest) {
                drop(frame.splice(1..=honest_manifest.len(), manifest.iter().copied()));
            }
            (lie.change)(number, &mut frame);
            to_caller.write_u32(frame.len() as u32).await.ok()?;
            to_caller.write_all(&frame).await.ok()?;
            to_caller.flush().await.ok()?;
        }
        Some(())
    };
    tokio::select! {
        _ = serving => None,
        _ = asking => None,
        answered = answering => answered,
    }
}
