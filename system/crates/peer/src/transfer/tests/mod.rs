//! Tests complete transfers between peers in one process.

mod bad_peers;
mod interruptions;
mod serving;
mod sources;

use std::{
    fs,
    future::Future,
    io,
    path::{Path, PathBuf},
    pin::Pin,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use futures_util::future::BoxFuture;
use stego::{Cover, Raster};
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf, duplex};
use veil_crypto::{
    identity::{KeyPair, PublicKey},
    seal::SignedBlock,
};
use veil_env::{
    executor::simulate,
    network::{BoxedStream, Stream},
};
use veil_types::ImageId;
use veil_user::sealed_copy::fixtures::seal;

use super::*;

const IMAGE: ImageId = ImageId(9);
const TIMEOUT: Duration = Duration::from_secs(5);

fn owner() -> KeyPair {
    KeyPair::from_seed([1; 32])
}

fn caller() -> PublicKey {
    KeyPair::from_seed([2; 32]).public()
}

/// Runs a test on this thread alone. Time passes only while everything waits.
fn run<T>(test: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    simulate(|| runtime.enable_time().start_paused(true).build().unwrap().block_on(test))
}

/// A sealed file and its permission block.
type Sealed = (Vec<u8>, SignedBlock);

/// A sealed image that its owner holds, and a folder for those who fetch it.
struct Scene {
    folder: TempDir,
    original: Vec<u8>,
    block: SignedBlock,
    holding: Holding,
}

impl Scene {
    /// One of 3 pieces. None is much smaller, because of the room for permission blocks.
    fn small() -> Self {
        static SEALED: LazyLock<Sealed> = LazyLock::new(|| {
            let channels = (0..512 * 23 * 3).map(|at| (at / 99) as u8).collect();
            seal(b"as if it were a JPEG", &Raster::new(512, 23, channels).unwrap().into())
        });
        Self::new(SEALED.clone())
    }

    /// One of some dozen pieces.
    fn large() -> Self {
        static SEALED: LazyLock<Sealed> = LazyLock::new(|| seal(&[7; 200_000], &Cover::standard()));
        Self::new(SEALED.clone())
    }

    fn new((original, block): Sealed) -> Self {
        // In memory if possible, because files are synced often.
        let memory = Path::new("/dev/shm");
        let folder = if memory.is_dir() { TempDir::new_in(memory) } else { TempDir::new() }.unwrap();
        fs::create_dir(folder.path().join("got")).unwrap();
        let path = folder.path().join("own.png");
        fs::write(&path, &original).unwrap();
        let holding = Holding::sign(&path, IMAGE, &owner(), &HashCache::default()).unwrap();
        Self { folder, original, block, holding }
    }

    fn wanted(&self) -> Wanted {
        let permit = bytes::Bytes::from_static(b"permit");
        Wanted { image: IMAGE, owner: owner().public(), permit, block: self.block.clone() }
    }

    /// Where the file is fetched to.
    fn path(&self) -> PathBuf {
        self.folder.path().join("got").join(file_name(IMAGE, "Photo"))
    }

    async fn fetch(&self, sources: &[Arc<dyn Source>]) -> Result<Fetched, FetchError> {
        fetch(&self.wanted(), &self.path(), sources, &Fetching::default(), &mut |_| {}).await
    }

    /// The file names in the receiver's folder, without the common beginning.
    fn endings(&self) -> Vec<String> {
        let name = file_name(IMAGE, "Photo");
        let names = fs::read_dir(self.folder.path().join("got")).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut endings: Vec<_> = names.map(|found| found.strip_prefix(&name).unwrap().to_owned()).collect();
        endings.sort();
        endings
    }

    /// Checks that the file was fetched, and that nothing else is left. Then deletes it.
    fn take(&self) {
        assert_eq!(self.endings(), [""]);
        assert!(fs::read(self.path()).unwrap() == self.original);
        fs::remove_file(self.path()).unwrap();
    }
}

/// Serves one file to anybody, or refuses it.
struct OneFile(Result<Holding, TransferRefusal>);

impl Holdings for OneFile {
    fn open<'a>(
        &'a self,
        caller: &'a PublicKey,
        image: ImageId,
        permit: &'a [u8],
    ) -> BoxFuture<'a, Result<Holding, TransferRefusal>> {
        assert_eq!((caller, image, permit), (&tests::caller(), IMAGE, &b"permit"[..]));
        Box::pin(std::future::ready(self.0.clone()))
    }
}

/// A source whose connections are made by a function.
struct Peer(Box<dyn Fn() -> BoxedStream + Send + Sync>);

impl Source for Peer {
    fn name(&self) -> &str {
        "peer"
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        Box::pin(Connection::open((self.0)(), TIMEOUT))
    }
}

fn peer(connect: impl Fn() -> BoxedStream + Send + Sync + 'static) -> Arc<dyn Source> {
    Arc::new(Peer(Box::new(connect)))
}

/// Serves a connection, and returns its other end.
fn served(live_library: Result<Holding, TransferRefusal>) -> DuplexStream {
    let (near, far) = duplex(64 << 10);
    tokio::spawn(
        async move { serve(Box::new(far), caller(), &OneFile(live_library), &Serving::default()).await },
    );
    near
}

fn honest(holding: &Holding) -> Arc<dyn Source> {
    let holding = holding.clone();
    peer(move || Box::new(served(Ok(holding.clone()))))
}

/// An honest source that sends no faster than it may.
fn limited(holding: &Holding, rate: &Arc<RateLimit>) -> Arc<dyn Source> {
    let (holding, rate) = (holding.clone(), rate.clone());
    peer(move || {
        let (near, far) = duplex(64 << 10);
        let (live_library, rate) = (OneFile(Ok(holding.clone())), Some(rate.clone()));
        tokio::spawn(async move {
            serve(Box::new(far), caller(), &live_library, &Serving { rate, ..Serving::default() }).await
        });
        Box::new(near)
    })
}

/// A stream that breaks after some bytes, in both directions together.
struct Cut {
    inner: DuplexStream,
    /// How many more bytes may pass.
    left: usize,
    /// Counts the bytes that have passed.
    passed: Arc<AtomicUsize>,
}

impl Cut {
    fn pass(&mut self, bytes: usize) {
        self.left -= bytes;
        self.passed.fetch_add(bytes, Ordering::Relaxed);
    }
}

impl AsyncRead for Cut {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.left == 0 {
            return Poll::Ready(Ok(()));
        }
        let mut some = vec![0; into.remaining().min(self.left)];
        let mut some = ReadBuf::new(&mut some);
        let polled = Pin::new(&mut self.inner).poll_read(cx, &mut some);
        into.put_slice(some.filled());
        self.pass(some.filled().len());
        polled
    }
}

impl AsyncWrite for Cut {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.left == 0 {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let some = &bytes[..bytes.len().min(self.left)];
        let polled = Pin::new(&mut self.inner).poll_write(cx, some);
        if let Poll::Ready(Ok(bytes)) = polled {
            self.pass(bytes);
        }
        polled
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

impl Stream for Cut {
    fn move_here(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An honest source whose connections break after these numbers of bytes. The last one applies to all further
/// connections.
fn breaking(holding: &Holding, after: &[usize], passed: &Arc<AtomicUsize>) -> Arc<dyn Source> {
    let (holding, after, passed) = (holding.clone(), after.to_vec(), passed.clone());
    let connections = AtomicUsize::new(0);
    peer(move || {
        let number = connections.fetch_add(1, Ordering::Relaxed).min(after.len() - 1);
        Box::new(Cut { inner: served(Ok(holding.clone())), left: after[number], passed: passed.clone() })
    })
}
