//! Measures how fast sealed files go from peer to peer, with TLS and all hashes.
//!
//! ```text
//! cargo bench -p veil --bench transfer
//! ```
//!
//! prints the rate for 1 GiB over loopback, beside that of `iperf3` (if it is installed), of plain TCP, and of TLS with nothing
//! else, where the processor time goes, and the time for a small image over a connection that is open already. A sealed file
//! has at most 128 MiB, so 1 GiB are many files, one after the other over one connection.
//!
//! ```text
//! cargo bench -p veil --bench transfer -- serve 10.0.0.1:7300
//! cargo bench -p veil --bench transfer -- fetch 10.0.0.1:7300
//! ```
//!
//! compares sizes of the sockets' buffers, over whatever is between the two.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use stego::Cover;
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::Runtime,
};

use veil_crypto::{
    ContentKey,
    identity::{ClusterKeys, KeyPair, PublicKey},
    seal::{Scratch, SignedBlock, Subject, seal_image},
};
use veil_env::network::BoxedStream;
use veil_peer::transfer::{
    Connection, Fetching, HashCache, Holding, Holdings, Serving, Source, SourceError, TransferRefusal,
    Wanted, accept, connect, fetch, serve,
};
use veil_types::{ImageId, Media};

// The same allocator as in the executables.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const IMAGE: ImageId = ImageId(9);
/// Name of the file that is served.
const OWN: &str = "own.png";
/// Bytes to send in each round, for the rate. Without optimisation, the program is only tried out.
const TOTAL: usize = if cfg!(debug_assertions) { 1 << 26 } else { 1 << 30 };
/// How often the rates are compared.
const ROUNDS: usize = 5;
/// Length of the large original, bytes: almost as much as can be sealed.
const LARGE: usize = 16_000_000;
/// Length of the small original, bytes. Its file has about 1.4 MB.
const SMALL: usize = 680_000;
/// Transfers of the small image.
const REPEATS: usize = 200;
/// Sizes of the buffers for sending and for receiving, bytes. `None` leaves them to the system.
const BUFFERS: [Option<u32>; 4] = [None, Some(256 << 10), Some(1 << 20), Some(4 << 20)];
/// Transfers with each of these sizes.
const TRANSFERS: usize = 3;

fn owner() -> KeyPair {
    KeyPair::from_seed([1; 32])
}

/// A sealed image with its permission block. Always the same one.
fn sealed(original: usize) -> (Vec<u8>, SignedBlock) {
    let (name, key) = ("anna".parse().expect("a name"), ContentKey::from_bytes([7; 32]));
    let original: Vec<u8> = (0..original).map(|at| (at * at / 7) as u8).collect();
    let digest = blake3::hash(&original);
    let mut subject = Subject {
        image: IMAGE,
        owner: &name,
        owner_key: owner().public(),
        media: Media::Jpeg,
        original_len: original.len() as u64,
        digest: digest.as_bytes(),
        key: &key,
        body: None,
    };
    let (mut scratch, mut file) = (Scratch::default(), Vec::new());
    subject.body = Some(subject.encrypt(&original, &mut scratch).expect("the length is right"));
    let block = subject.block([], 0, 5, &ClusterKeys::from_secret([1; 32])).expect("a small block");
    seal_image(&block, &Cover::standard(), &mut scratch, &mut file).expect("the cover grows");
    (file, block)
}

/// In memory if possible: this is not about the disk.
fn folder() -> io::Result<TempDir> {
    let memory = Path::new("/dev/shm");
    if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() }
}

#[derive(Clone)]
struct OneFile(Holding);

impl OneFile {
    fn new(folder: &Path, file: &[u8]) -> Self {
        let path = folder.join(OWN);
        fs::write(&path, file).expect("a file is written");
        Self(Holding::sign(&path, IMAGE, &owner(), &HashCache::default()).expect("a sealed image"))
    }
}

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

/// A socket with buffers of this size.
fn socket(buffers: Option<u32>) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    if let Some(bytes) = buffers {
        socket.set_send_buffer_size(bytes)?;
        socket.set_recv_buffer_size(bytes)?;
    }
    Ok(socket)
}

fn listen(address: SocketAddr, buffers: Option<u32>) -> io::Result<TcpListener> {
    let socket = socket(buffers)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(16)
}

async fn serve_all(listener: TcpListener, library: OneFile) -> io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let library = library.clone();
        tokio::spawn(async move {
            let (stream, caller) = accept(Box::new(stream), &owner()).await.expect("a peer");
            serve(stream, caller, &library, &Serving::default()).await
        });
    }
}

/// Keeps its connection for the next request.
struct Owner {
    name: String,
    address: SocketAddr,
    buffers: Option<u32>,
    open: Mutex<Option<Connection>>,
}

impl Source for Owner {
    fn name(&self) -> &str {
        &self.name
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        let open = self.open.lock().take();
        Box::pin(async {
            if let Some(open) = open {
                return Ok(open);
            }
            let stream = socket(self.buffers)?.connect(self.address).await?;
            stream.set_nodelay(true)?;
            let own = KeyPair::from_seed([2; 32]);
            let stream = connect(Box::new(stream), &own, &owner().public()).await?;
            Connection::open(stream, Duration::from_secs(10)).await
        })
    }

    fn keep(&self, connection: Connection) {
        *self.open.lock() = Some(connection);
    }
}

/// Fetches the same file again and again.
struct Fetcher {
    wanted: Wanted,
    path: PathBuf,
    sources: [Arc<dyn Source>; 1],
}

impl Fetcher {
    fn new(folder: &Path, block: SignedBlock, address: SocketAddr, buffers: Option<u32>) -> Self {
        let wanted = Wanted { image: IMAGE, owner: owner().public(), permit: Default::default(), block };
        let owner = Owner { name: address.to_string(), address, buffers, open: Mutex::default() };
        Self { wanted, path: folder.join("got.png"), sources: [Arc::new(owner)] }
    }

    /// Fetches the file once and deletes it. Returns how long the fetch took.
    async fn fetch(&self) -> Duration {
        let took = self.fetch_and_keep().await;
        fs::remove_file(&self.path).expect("the file is there");
        took
    }

    async fn fetch_and_keep(&self) -> Duration {
        let began = Instant::now();
        let fetched = fetch(&self.wanted, &self.path, &self.sources, &Fetching::default(), &mut |_| {}).await;
        let took = began.elapsed();
        fetched.expect("an honest peer");
        took
    }
}

/// Serves a file over loopback, and fetches it once, which opens the connection. Also returns its length, bytes.
async fn pair(folder: &Path, original: usize) -> io::Result<(Fetcher, usize)> {
    let (file, block) = sealed(original);
    let listener = listen(SocketAddr::from(([127, 0, 0, 1], 0)), None)?;
    let address = listener.local_addr()?;
    tokio::spawn(serve_all(listener, OneFile::new(folder, &file)));
    let fetcher = Fetcher::new(folder, block, address, None);
    fetcher.fetch().await;
    Ok((fetcher, file.len()))
}

/// Sends bytes over plain TCP, or over TLS as peers use it.
async fn bytes_alone(with_tls: bool) -> io::Result<Duration> {
    let listener = listen(SocketAddr::from(([127, 0, 0, 1], 0)), None)?;
    let address = listener.local_addr()?;
    let accepting = tokio::spawn(async move {
        let (stream, _) = listener.accept().await?;
        match with_tls {
            true => Ok(accept(Box::new(stream), &owner()).await.map_err(io::Error::other)?.0),
            false => io::Result::Ok(Box::new(stream) as BoxedStream),
        }
    });
    let stream: BoxedStream = Box::new(TcpStream::connect(address).await?);
    let mut sender = match with_tls {
        true => connect(stream, &KeyPair::from_seed([2; 32]), &owner().public())
            .await
            .map_err(io::Error::other)?,
        false => stream,
    };
    let mut receiver = accepting.await??;
    let began = Instant::now();
    let sending = tokio::spawn(async move {
        let bytes = vec![0; 128 << 10];
        for _ in 0..TOTAL / bytes.len() {
            sender.write_all(&bytes).await?;
        }
        sender.shutdown().await
    });
    let mut buffer = vec![0; 128 << 10];
    while receiver.read(&mut buffer).await? > 0 {}
    sending.await??;
    Ok(began.elapsed())
}

/// Reads, hashes and writes a file, which any transfer that verifies it must do.
fn copy_and_hash(from: &Path, to: &Path) -> io::Result<()> {
    let (mut source, mut copy) = (fs::File::open(from)?, fs::File::create(to)?);
    let (mut buffer, mut hasher) = (vec![0; 128 << 10], blake3::Hasher::new());
    while let length @ 1.. = source.read(&mut buffer)? {
        hasher.update(&buffer[..length]);
        copy.write_all(&buffer[..length])?;
    }
    std::hint::black_box(hasher.finalize());
    Ok(())
}

/// Also returns the processor time of all threads, seconds.
fn with_processor_time<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let now = || {
        let time = clock_gettime(ClockId::ProcessCPUTime);
        time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
    };
    let began = now();
    (work(), now() - began)
}

/// What `iperf3` receives over loopback, MB/s. `None` if it is not installed.
fn iperf3() -> io::Result<Option<f64>> {
    let port = test_support::ports::reserve();
    let server = ["--server", "--one-off", "--forceflush", "--bind", "127.0.0.1", "--port", &port];
    let mut server = match Command::new("iperf3").args(server).stdout(Stdio::piped()).spawn() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        server => server?,
    };
    let mut printed = BufReader::new(server.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?).lines();
    // It listens now.
    printed.by_ref().map_while(Result::ok).find(|line| line.contains("listening"));
    let bytes = TOTAL.to_string();
    let client = ["--client", "127.0.0.1", "--port", &port, "--bytes", &bytes, "--json"];
    let report = Command::new("iperf3").args(client).output()?;
    printed.for_each(drop);
    server.wait()?;
    let report: serde_json::Value = serde_json::from_slice(&report.stdout)?;
    let bits = report["end"]["sum_received"]["bits_per_second"].as_f64();
    Ok(Some(bits.ok_or_else(|| io::Error::other(report.to_string()))? / 8e6))
}

/// MB/s.
fn rate(bytes: usize, time: Duration) -> f64 {
    bytes as f64 / time.as_secs_f64() / 1e6
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Compares the rates, in turns.
fn rates(runtime: &Runtime) -> io::Result<()> {
    let folder = folder()?;
    let (fetcher, length) = runtime.block_on(pair(folder.path(), LARGE))?;
    let files = TOTAL.div_ceil(length);
    println!("{files} files of {length} bytes, one after the other, over loopback, MB/s:");
    println!("| round | iperf3 | plain TCP | TLS alone | Veil | of iperf3 | of TLS |");
    println!("| --- | --- | --- | --- | --- | --- | --- |");
    let (mut of_iperf3, mut of_tls) = (Vec::new(), Vec::new());
    let mut processor = [const { Vec::new() }; 3];
    for round in 1..=ROUNDS {
        let iperf3 = iperf3()?;
        let plain = rate(TOTAL, runtime.block_on(bytes_alone(false))?);
        let (tls, for_tls) = with_processor_time(|| runtime.block_on(bytes_alone(true)));
        let tls = rate(TOTAL, tls?);
        let (mut took, mut for_veil, mut for_files) = (Duration::ZERO, 0.0, 0.0);
        for _ in 0..files {
            let (time, used) = with_processor_time(|| runtime.block_on(fetcher.fetch_and_keep()));
            took += time;
            for_veil += used;
            fs::remove_file(&fetcher.path)?;
            let (copied, used) =
                with_processor_time(|| copy_and_hash(&folder.path().join(OWN), &fetcher.path));
            copied?;
            for_files += used;
            fs::remove_file(&fetcher.path)?;
        }
        processor[0].push(for_tls * 1e9 / TOTAL as f64);
        processor[1].push(for_files * 1e9 / (files * length) as f64);
        processor[2].push(for_veil * 1e9 / (files * length) as f64);
        let veil = rate(files * length, took);
        of_tls.push(100.0 * veil / tls);
        let (found, percent) = match iperf3 {
            None => ("not installed".to_owned(), String::new()),
            Some(iperf3) => {
                of_iperf3.push(100.0 * veil / iperf3);
                (format!("{iperf3:.0}"), format!("{:.0} %", 100.0 * veil / iperf3))
            }
        };
        println!(
            "| {round} | {found} | {plain:.0} | {tls:.0} | {veil:.0} | {percent} | {:.0} % |",
            100.0 * veil / tls
        );
    }
    if !of_iperf3.is_empty() {
        println!("median: {:.0} % of iperf3", median(of_iperf3));
    }
    println!("median: {:.0} % of TLS alone", median(of_tls));
    let [tls, files, veil] = processor.map(median);
    println!(
        "CPU seconds per GB: TLS alone {tls:.2}; reading, hashing and writing alone {files:.2}; Veil {veil:.2}"
    );
    Ok(())
}

/// Measures a small image over an open connection.
fn small(runtime: &Runtime) -> io::Result<()> {
    let folder = folder()?;
    let (fetcher, length) = runtime.block_on(pair(folder.path(), SMALL))?;
    let mut times = runtime.block_on(async {
        let mut times = Vec::new();
        for _ in 0..REPEATS {
            times.push(fetcher.fetch().await);
        }
        times
    });
    times.sort();
    let at = |percent: usize| times[times.len() * percent / 100];
    println!("{length} bytes over an open connection: p50 {:.2?}, p99 {:.2?}", at(50), at(99));
    Ok(())
}

/// Where the peers with each size of buffers listen: at consecutive ports.
fn addresses(first: SocketAddr) -> impl Iterator<Item = (SocketAddr, Option<u32>)> {
    (first.port()..).map(move |port| SocketAddr::new(first.ip(), port)).zip(BUFFERS)
}

/// Serves the large file until it is killed.
async fn serve_with_each(first: SocketAddr) -> io::Result<()> {
    let folder = folder()?;
    let library = OneFile::new(folder.path(), &sealed(LARGE).0);
    for (address, buffers) in addresses(first) {
        tokio::spawn(serve_all(listen(address, buffers)?, library.clone()));
    }
    println!("serving");
    std::future::pending().await
}

/// Fetches the large file with each size of buffers in turn.
async fn fetch_with_each(first: SocketAddr) -> io::Result<()> {
    let folder = folder()?;
    let (file, block) = sealed(LARGE);
    let fetcher =
        |(address, buffers)| (Fetcher::new(folder.path(), block.clone(), address, buffers), buffers);
    let fetchers: Vec<_> = addresses(first).map(fetcher).collect();
    for (fetcher, _) in &fetchers {
        fetcher.fetch().await;
    }
    let mut rates = vec![Vec::new(); fetchers.len()];
    for _ in 0..TRANSFERS {
        for ((fetcher, _), rates) in fetchers.iter().zip(&mut rates) {
            rates.push(rate(file.len(), fetcher.fetch().await));
        }
    }
    for ((_, buffers), rates) in fetchers.iter().zip(rates) {
        let buffers = buffers.map_or("the system's".to_owned(), |bytes| format!("{} KiB", bytes >> 10));
        println!("| {buffers} | {:.1} MB/s |", median(rates));
    }
    Ok(())
}

fn main() -> io::Result<()> {
    let runtime = Runtime::new()?;
    // Cargo adds this one.
    let arguments: Vec<_> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let address = |text: &str| text.parse().map_err(|error| io::Error::other(format!("{text:?}: {error}")));
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => rates(&runtime).and_then(|()| small(&runtime)),
        ["serve", first] => runtime.block_on(serve_with_each(address(first)?)),
        ["fetch", first] => runtime.block_on(fetch_with_each(address(first)?)),
        _ => Err(io::Error::other("expected nothing, or serve ADDRESS, or fetch ADDRESS")),
    }
}
