//! Checks that callers cannot harm the peer that serves them.

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use veil_wire::frame::{FrameStream, Link, Unsupported, WireError, from_frame, handshake, to_frame};

use super::{protocol::*, *};

fn request() -> Request {
    Request { image: IMAGE, permit: Bytes::from_static(b"permit"), want: Want::Described, pieces: vec![0..1] }
}

/// Serves a caller who does what it wants, and returns how that ends.
async fn served_to<F: Future<Output = ()>>(
    scene: &Scene,
    caller: impl FnOnce(FrameStream) -> F,
) -> Result<(), ServeError> {
    let (near, far) = duplex(1 << 10);
    let live_library = OneFile(Ok(scene.holding.clone()));
    let options = Serving::default();
    let calling = async { caller(handshake(Box::new(near), Link::Peer).await.unwrap()).await };
    tokio::join!(serve(Box::new(far), super::caller(), &live_library, &options), calling).0
}

#[test]
fn an_unknown_request_of_a_newer_peer_is_refused_and_is_no_misbehaviour() {
    let scene = Scene::small();
    let ended = run(served_to(&scene, async |mut frames: FrameStream| {
        frames.send(Bytes::from_static(b"\x09\x06permit\x63\x00")).await.unwrap();
        let answer: SourceAnswer = from_frame(&frames.next().await.unwrap().unwrap()).unwrap();
        let unsupported = Unsupported { speaks: Link::Peer.protocols() };
        assert_eq!(answer, SourceAnswer::Refused(TransferRefusal::Unsupported(unsupported)));
    }));
    ended.unwrap();
}

#[test]
fn one_connection_takes_several_requests() {
    let scene = Scene::small();
    let ended = run(served_to(&scene, async |mut frames: FrameStream| {
        for _ in 0..3 {
            frames.send(to_frame(&request()).unwrap()).await.unwrap();
            let answer: SourceAnswer = from_frame(&frames.next().await.unwrap().unwrap()).unwrap();
            assert!(matches!(answer, SourceAnswer::Described { .. }));
            assert_eq!(frames.next().await.unwrap().unwrap().len(), PIECE_LEN);
        }
    }));
    ended.unwrap();
}

#[test]
fn bad_requests_end_the_connection() {
    let scene = Scene::small();
    let long = Request { permit: vec![0; MAX_PERMIT + 1].into(), ..request() };
    let many = Request { pieces: vec![0..3, 0..1], ..request() };
    let requests = [long, many].map(|request| to_frame(&request).unwrap());
    let [long, many] = requests.map(|frame| {
        run(served_to(&scene, async |mut frames: FrameStream| frames.send(frame).await.unwrap())).unwrap_err()
    });
    assert!(matches!(long, ServeError::Permit { bytes: 4_097 }), "{long}");
    assert!(matches!(many, ServeError::Pieces), "{many}");
    for frame in [vec![0xff; 30], vec![0; 20_000]] {
        let ended = run(served_to(&scene, async |mut frames: FrameStream| {
            // The other side may close the connection before it has read all.
            let _ = frames.send(frame.into()).await;
        }));
        assert!(
            matches!(ended, Err(ServeError::Wire(WireError::Malformed(_) | WireError::Io(_)))),
            "{ended:?}"
        );
    }
}

#[test]
fn whoever_takes_nothing_or_asks_nothing_is_let_go() {
    let scene = Scene::large();
    let ended = run(served_to(&scene, async |mut frames: FrameStream| {
        let all = Request { pieces: vec![0..u32::MAX], ..request() };
        frames.send(to_frame(&all).unwrap()).await.unwrap();
        tokio::time::sleep(Duration::from_secs(600)).await;
    }));
    assert!(matches!(ended, Err(ServeError::Stalled(_))), "{ended:?}");
    let began = tokio::time::Instant::now;
    let waited = run(async {
        let began = began();
        let idle =
            served_to(&scene, async |mut frames: FrameStream| assert!(frames.next().await.is_none())).await;
        idle.map(|()| began.elapsed())
    });
    assert_eq!(waited.unwrap().as_secs(), 60);
}

#[test]
fn no_further_transfer_begins_while_others_take_all_turns_for_seconds() {
    let scene = Scene::small();
    run(async {
        let rate = Arc::new(RateLimit::new(100_000));
        let source = [limited(&scene.holding, &rate)];
        rate.wait(300_000).await;
        let refused = scene.fetch(&source).await.unwrap_err().to_string();
        assert_eq!(refused, "no peer has sent the whole file: it is busy");
        // They are over by now.
        scene.fetch(&source).await.unwrap();
    });
    scene.take();
}
