//! Tests that dead connections are replaced, and no others.

use std::{future::pending, io};

use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split},
    sync::watch,
    time::{sleep, timeout},
};
use veil_env::network::{BoxedStream, Listener, Pipes};

use super::*;
use crate::{
    client::Asked,
    connections::Connections,
    frame::{Envelope, from_frame, ping_frame},
    server::{Caller, Service, serve},
};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

/// Answers after so many seconds.
struct Late;

impl Service for Late {
    type Request = (u32, String);
    type Answer = ();

    async fn answer(self: Arc<Self>, _: Caller, (seconds, _): (u32, String)) {
        sleep(seconds * SECOND).await;
    }
}

/// The way to the node.
#[derive(Clone, Default)]
struct Router {
    pipes: Pipes,
    /// The time for each 4 KiB or less.
    delay: Duration,
    dialled: Arc<AtomicUsize>,
    /// The data of so many of the first connections is discarded.
    forgotten: Arc<AtomicUsize>,
    is_paused: watch::Sender<bool>,
}

impl Router {
    async fn start(delay_ms: u64) -> (Self, Links<(u32, String), ()>) {
        let router = Self { delay: Duration::from_millis(delay_ms), ..Self::default() };
        let listener = router.listen("node").await.unwrap();
        tokio::spawn(serve(listener, Link::Cluster, Arc::new(Late), Connections::default()));
        let links = Links::new(Arc::new(router.clone()), Link::Cluster, 1);
        assert!(ask(&links, 0, 0, HOUR).await);
        (router, links)
    }

    fn dialled(&self) -> usize {
        self.dialled.load(Ordering::SeqCst)
    }

    fn forget(&self) {
        self.forgotten.store(self.dialled(), Ordering::SeqCst);
    }

    async fn forward(self, number: usize, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let mut bytes = [0; 4 << 10];
        while let Ok(length @ 1..) = from.read(&mut bytes).await {
            sleep(self.delay).await;
            drop(self.is_paused.subscribe().wait_for(|is_paused| !is_paused).await);
            if number >= self.forgotten.load(Ordering::SeqCst) {
                drop(to.write_all(&bytes[..length]).await);
            }
        }
        pending::<()>().await;
    }
}

impl Network for Router {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<BoxedStream>> {
        let (router, dialled) = (self.clone(), self.pipes.dial(address));
        let number = self.dialled.fetch_add(1, Ordering::SeqCst);
        Box::pin(async move {
            let (near, far) = duplex(128 << 10);
            let (client, node) = (split(far), split(dialled.await?));
            tokio::spawn(router.clone().forward(number, client.0, node.1));
            tokio::spawn(router.forward(number, node.0, client.1));
            Ok(Box::new(near) as BoxedStream)
        })
    }

    fn listen(&self, address: &str) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.pipes.listen(address)
    }
}

async fn ask(links: &Links<(u32, String), ()>, seconds: u32, bytes: usize, limit: Duration) -> bool {
    links.ask("node", &(seconds, "x".repeat(bytes)), limit).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_connection_is_replaced_although_its_callers_give_up_early() {
    for (delay_ms, bytes, seconds) in [(0, 0, 3), (200, 0, 8), (0, 500_000, 8)] {
        let (router, links) = Router::start(delay_ms).await;
        router.forget();
        let retrying = async { while !ask(&links, 0, bytes, SECOND).await {} };
        assert!(timeout(seconds * SECOND, retrying).await.is_ok(), "{delay_ms} ms, {bytes} bytes");
        assert_eq!(router.dialled(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_poll_lasts_as_long_as_its_connection_works() {
    let (router, links) = Router::start(0).await;
    let began = Instant::now();
    let forgetting = async {
        sleep(60 * SECOND).await;
        router.forget();
    };
    tokio::join!(ask(&links, 600, 0, HOUR), forgetting);
    assert!((60..63).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_slow_node_a_distant_one_and_a_long_upload_cause_no_further_connection() {
    for (delay_ms, seconds, bytes) in [(0, 100, 0), (1_000, 100, 0), (100, 0, 4 << 20)] {
        let (router, links) = Router::start(delay_ms).await;
        assert!(ask(&links, seconds, bytes, HOUR).await);
        assert_eq!(router.dialled(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_stuck_in_the_buffers_of_a_very_slow_link_gets_through() {
    let (router, links) = Router::start(800).await;
    while !ask(&links, 0, 120_000, HOUR).await {
        assert!(router.dialled() <= 5);
    }
}

#[tokio::test(start_paused = true)]
async fn a_paused_node_keeps_its_requests_and_is_seldom_dialled() {
    let (router, links) = Router::start(0).await;
    router.is_paused.send_replace(true);
    let resuming = async {
        sleep(60 * SECOND).await;
        router.is_paused.send_replace(false);
    };
    assert!(tokio::join!(ask(&links, 10, 0, HOUR), resuming).0);
    assert!(router.dialled() <= 11, "{}", router.dialled());
}

#[test]
fn a_ping_is_an_unknown_request() {
    let [client, cluster] = [Link::Client, Link::Cluster].map(|link| ping_frame(link, 7).unwrap());
    assert_eq!(&client[..], b"\xfd\x07\0\0\0\0\0\0\x40\0\xf9");
    assert!(from_frame::<Envelope<Asked>>(&client).unwrap_err().is_unknown_variant());
    assert!(from_frame::<Envelope<Link>>(&cluster).unwrap_err().is_unknown_variant());
}
