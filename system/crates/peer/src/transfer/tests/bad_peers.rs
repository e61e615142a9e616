//! Checks that a bad source is replaced by the next one, and that the caller learns who misbehaved.

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use veil_wire::frame::{Link, from_frame, handshake, to_frame};

use super::{protocol::*, *};

/// Changes what an honest peer would send: the answer, and a frame for each piece.
type Lie = fn(&mut Vec<Bytes>, &Holding);

/// A source that sends a changed answer to its first request, and then closes the connection.
fn lying(holding: &Holding, lie: Lie) -> Arc<dyn Source> {
    let holding = holding.clone();
    peer(move || {
        let (near, far) = duplex(64 << 10);
        let holding = holding.clone();
        tokio::spawn(async move {
            let mut frames = handshake(Box::new(far), Link::Peer).await.unwrap();
            frames.codec_mut().set_limit(1 << 20);
            let request: Request = from_frame(&frames.next().await?.ok()?).unwrap();
            let (manifest, hashes) = (*holding.manifest(), holding.hashes().to_bytes().into());
            let answer = match request.want {
                Want::Described => SourceAnswer::Described { manifest, hashes },
                _ => SourceAnswer::Follows,
            };
            let mut answers = vec![to_frame(&answer).unwrap()];
            let pieces = request.pieces_of(manifest.unverified().length).unwrap();
            answers.extend(pieces.into_iter().map(|piece| {
                let mut bytes = vec![0; PIECE_LEN];
                let length = holding.read(piece, &mut bytes).unwrap();
                bytes.truncate(length);
                Bytes::from(bytes)
            }));
            lie(&mut answers, &holding);
            for frame in answers {
                frames.send(frame).await.ok()?;
            }
            Some(())
        });
        Box::new(near)
    })
}

/// Replaces a piece.
fn change(frames: &mut [Bytes], piece: usize, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = frames[piece + 1].to_vec();
    change(&mut bytes);
    frames[piece + 1] = bytes.into();
}

/// Replaces the answer by one with another manifest, signed with a key.
fn describe(frames: &mut [Bytes], holding: &Holding, signer: u8, change: impl FnOnce(&mut Manifest)) {
    let mut manifest = *holding.manifest().unverified();
    change(&mut manifest);
    let manifest = manifest.sign(&KeyPair::from_seed([signer; 32]));
    let hashes = holding.hashes().to_bytes().into();
    frames[0] = to_frame(&SourceAnswer::Described { manifest, hashes }).unwrap();
}

const LIES: &[(Lie, &str)] = &[
    (|frames, _| change(frames, 2, |bytes| bytes[9] ^= 1), "it sent wrong bytes in piece 2"),
    (|frames, _| frames.swap(3, 4), "it sent wrong bytes in piece 2"),
    (
        |frames, _| change(frames, 1, |bytes| bytes.truncate(16_383)),
        "it sent 16383 bytes as piece 1, expected 16384",
    ),
    (|frames, _| change(frames, 1, |bytes| bytes.push(0)), "it sent 16385 bytes as piece 1, expected 16384"),
    (
        |frames, _| change(frames, 1, |bytes| bytes.resize(300_000, 0)),
        "it does not follow the protocol: a frame of 300000 bytes, the limit is 270336",
    ),
    (
        |frames, holding| describe(frames, holding, 3, |_| {}),
        "the manifest is forged: the owner did not sign it",
    ),
    (
        |frames, holding| describe(frames, holding, 1, |manifest| manifest.image = ImageId(8)),
        "the manifest is of image 00000000000000000000000000000008, expected 00000000000000000000000000000009",
    ),
    (
        |frames, holding| describe(frames, holding, 1, |manifest| manifest.length = 1 << 60),
        "the manifest names a file of 1152921504606846976 bytes, expected 1 to 134217728",
    ),
    (
        |frames, holding| describe(frames, holding, 1, |manifest| manifest.length -= 1 << 14),
        "it sent a wrong list of hashes",
    ),
    (
        |frames, holding| describe(frames, holding, 1, |manifest| manifest.root[0] ^= 1),
        "it sent a wrong list of hashes",
    ),
    (
        |frames, _| frames[0] = Bytes::from_static(&[2]),
        "it does not follow the protocol: this is not an answer to the request",
    ),
    (|frames, _| frames[0] = Bytes::from_static(&[9]), "malformed frame: 9 is not a valid variant"),
];

#[test]
fn a_liar_is_known_as_one_and_the_file_comes_from_another() {
    let scene = Scene::large();
    for (lie, expected) in LIES {
        let fetched = run(scene.fetch(&[lying(&scene.holding, *lie), honest(&scene.holding)])).unwrap();
        scene.take();
        let [Failure { source: 0, error }] = &fetched.failures[..] else { panic!("{:?}", fetched.failures) };
        assert!(error.to_string().starts_with(expected), "{error}, expected {expected}");
        assert!(error.is_misbehaviour(), "{error}");
    }
}

#[test]
fn a_liar_alone_leaves_nothing_wrong_behind() {
    let scene = Scene::large();
    for (lie, expected) in LIES {
        let failed = run(scene.fetch(&[lying(&scene.holding, *lie)])).unwrap_err();
        let FetchError::NoSource { progress, .. } = &failed else { panic!("{failed}") };
        assert!(
            failed.to_string().starts_with(&format!("no peer has sent the whole file: {expected}")),
            "{failed}"
        );
        match progress.is_some_and(|progress| progress.verified > 0) {
            true => assert_eq!(scene.endings(), [".part", ".part.info"]),
            false => assert_eq!(scene.endings(), [""; 0]),
        }
        run(scene.fetch(&[honest(&scene.holding)])).unwrap();
        scene.take();
    }
}

#[test]
fn whoever_stops_or_refuses_is_no_liar() {
    let stops: &[(Lie, &str)] = &[
        (|frames, _| frames.truncate(3), "connection closed by the other side"),
        (|frames, _| frames.clear(), "connection closed by the other side"),
        (|frames, _| frames[3] = Bytes::new(), "it has stopped, because it can no longer read its file"),
        (|frames, _| frames[0] = Bytes::from_static(&[0, 0]), "it does not have this image"),
        (|frames, _| frames[0] = Bytes::from_static(&[0, 1]), "it does not accept the permit"),
    ];
    let scene = Scene::large();
    for (stop, expected) in stops {
        let fetched = run(scene.fetch(&[lying(&scene.holding, *stop), honest(&scene.holding)])).unwrap();
        scene.take();
        let [Failure { source: 0, error }] = &fetched.failures[..] else { panic!("{:?}", fetched.failures) };
        assert_eq!(error.to_string(), *expected);
        assert!(!error.is_misbehaviour(), "{error}");
    }
}

#[test]
fn garbage_and_silence_instead_of_a_greeting_are_told_apart() {
    let scene = Scene::small();
    let garbage = peer(|| {
        let (near, mut far) = duplex(1 << 10);
        tokio::spawn(async move {
            far.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
            far.read_to_end(&mut Vec::new()).await
        });
        Box::new(near)
    });
    let silent = peer(|| {
        let (near, mut far) = duplex(1 << 10);
        tokio::spawn(async move { far.read_to_end(&mut Vec::new()).await });
        Box::new(near)
    });
    let FetchError::NoSource { failures, .. } = run(scene.fetch(&[garbage, silent])).unwrap_err() else {
        panic!()
    };
    let told: Vec<_> =
        failures.iter().map(|failure| (failure.source, failure.error.is_misbehaviour())).collect();
    assert_eq!(told, [(0, true), (1, false)], "{failures:?}");
    assert_eq!(failures[1].error.to_string(), "it has sent nothing for 5s");
}

#[test]
fn another_user_who_answers_is_misbehaving() {
    struct Imposter;
    impl Source for Imposter {
        fn name(&self) -> &str {
            "imposter"
        }

        fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
            Box::pin(async {
                let (near, far) = duplex(4 << 10);
                tokio::spawn(async move { accept(Box::new(far), &KeyPair::from_seed([3; 32])).await.err() });
                let stream = connect(Box::new(near), &KeyPair::from_seed([2; 32]), &owner().public()).await?;
                Connection::open(stream, TIMEOUT).await
            })
        }
    }
    let scene = Scene::small();
    let fetched = run(scene.fetch(&[Arc::new(Imposter), honest(&scene.holding)])).unwrap();
    let [Failure { source: 0, error }] = &fetched.failures[..] else { panic!("{:?}", fetched.failures) };
    assert!(matches!(error, SourceError::Link(LinkError::OtherKey(_))) && error.is_misbehaviour(), "{error}");
    scene.take();
}

#[test]
fn without_a_known_signer_only_the_file_that_the_cluster_has_recorded_is_kept() {
    let scene = Scene::large();
    let other = Scene::new(seal(&[8; 200_000], &Cover::standard()));
    let fetch_from = |holding: &Holding| {
        let (wanted, path, options) = (scene.wanted(), scene.path(), Fetching::default());
        run(fetch_signed_by(None, &wanted, &path, &[honest(holding)], &options, &mut |_| {}))
    };
    let refused = fetch_from(&other.holding);
    assert!(matches!(refused, Err(FetchError::File(PartialError::NotSealed(_)))), "{refused:?}");
    assert!(scene.endings().is_empty());
    fetch_from(&scene.holding).unwrap();
    scene.take();
}
