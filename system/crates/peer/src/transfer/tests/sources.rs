//! Tests files that come from several sources.

use std::{fs::OpenOptions, os::unix::fs::FileExt as _};

use veil_crypto::identity::ClusterKeys;
use veil_user::{SealedCopy, sealed_copy::fixtures::block};

use super::*;

#[test]
fn holders_with_different_permission_blocks_serve_one_download() {
    let scene = Scene::large();
    let other = scene.folder.path().join("other.png");
    fs::write(&other, &scene.original).unwrap();
    let newer = newer_block(&scene);
    SealedCopy::open(&other, TIMEOUT).unwrap().replace_block(&newer).unwrap();
    assert!(fs::read(&other).unwrap() != scene.original);
    let other = Holding::open(&other, scene.holding.manifest(), &HashCache::default()).unwrap();

    let passed = Arc::default();
    let half = scene.original.len() / 2;
    let sources = [breaking(&scene.holding, &[half], &passed), honest(&other)];
    let fetched = run(scene.fetch(&sources)).unwrap();
    assert!(fetched.delivered.iter().all(|bytes| *bytes > half as u64 / 2), "{:?}", fetched.delivered);
    assert_eq!(fetched.delivered.iter().sum::<u64>(), scene.original.len() as u64);
    // Whoever has the file can serve it.
    Holding::open(&scene.path(), &fetched.manifest, &HashCache::default()).unwrap();
    scene.take();
}

/// The next permission block of the scene's image.
fn newer_block(scene: &Scene) -> SignedBlock {
    let mut next = scene.block.unverified().clone();
    next.revision += 1;
    next.sign(&ClusterKeys::from_secret([1; 32])).unwrap()
}

#[test]
fn a_source_that_changes_its_file_stops_and_another_goes_on() {
    let scene = Scene::large();
    let copy = scene.folder.path().join("copy.png");
    fs::write(&copy, &scene.original).unwrap();
    let changing = Holding::open(&copy, scene.holding.manifest(), &HashCache::default()).unwrap();
    let file = OpenOptions::new().write(true).open(&copy).unwrap();
    let mut note = |progress: FetchProgress| {
        if progress.verified > 0 {
            file.write_all_at(&[0; 1 << 14], scene.original.len() as u64 - (1 << 15)).unwrap();
        }
    };
    let sources = [honest(&changing), honest(&scene.holding)];
    let (wanted, path) = (scene.wanted(), scene.path());
    let fetched = run(fetch(&wanted, &path, &sources, &Fetching::default(), &mut note)).unwrap();
    assert!(matches!(&fetched.failures[..], [Failure { source: 0, error: SourceError::Stopped }]));
    assert!(fetched.delivered.iter().all(|bytes| *bytes > 0), "{:?}", fetched.delivered);
    scene.take();
}

#[test]
fn a_slow_source_gets_help() {
    let scene = Scene::large();
    let slow = limited(&scene.holding, &Arc::new(RateLimit::new(20_000)));
    let began = tokio::time::Instant::now;
    let (fetched, took) = run(async {
        let began = began();
        (scene.fetch(&[slow, honest(&scene.holding)]).await.unwrap(), began.elapsed())
    });
    assert!(fetched.failures.is_empty() && fetched.delivered.iter().all(|bytes| *bytes > 0), "{fetched:?}");
    // Alone, the first one would take more than ten.
    assert!(took < Duration::from_secs(3), "{took:?}");
    scene.take();
}

#[test]
fn a_file_is_whole_as_soon_as_two_sources_have_sent_all_of_it_together() {
    let scene = Scene::large();
    // Each of them needs 16 s for the whole file. The second one begins after 10.
    let rate = scene.original.len() as u64 / 16;
    let source = || limited(&scene.holding, &Arc::new(RateLimit::new(rate)));
    let sources = [source(), source()];
    let options = Fetching { next_source_after: Duration::from_secs(10), ..Fetching::default() };
    let (wanted, path) = (scene.wanted(), scene.path());
    let began = tokio::time::Instant::now;
    let took = run(async {
        let began = began();
        fetch(&wanted, &path, &sources, &options, &mut |_| {}).await.unwrap();
        began.elapsed()
    });
    assert!(took < Duration::from_secs(14), "{took:?}");
    scene.take();
}

#[test]
fn a_version_that_nobody_has_any_more_is_given_up_for_another() {
    let scene = Scene::large();
    let passed = Arc::default();
    let half = scene.original.len() / 2;
    run(scene.fetch(&[breaking(&scene.holding, &[half, 0], &passed)])).unwrap_err();
    assert_eq!(scene.endings(), [".part", ".part.info"]);
    // The owner has sealed the image again, with another original.
    let (other, _) = seal(&vec![8; 200_000], &Cover::standard());
    let path = scene.folder.path().join("other.png");
    fs::write(&path, &other).unwrap();
    let other = Holding::sign(&path, IMAGE, &owner(), &HashCache::default()).unwrap();
    let fetched = run(scene.fetch(&[honest(&other)])).unwrap();
    assert_eq!(&fetched.manifest, other.manifest());
    assert!(matches!(fetched.failures[0].error, SourceError::Refused(TransferRefusal::OtherVersion)));
    assert_eq!(scene.endings(), [""]);
}

#[test]
fn an_existing_file_is_never_overwritten() {
    let scene = Scene::small();
    fs::write(scene.path(), "mine").unwrap();
    let refused = run(scene.fetch(&[honest(&scene.holding)])).unwrap_err();
    assert!(matches!(refused, FetchError::File(PartialError::Exists)), "{refused}");
    assert_eq!((fs::read(scene.path()).unwrap(), scene.endings()), (b"mine".to_vec(), vec![String::new()]));
    fs::remove_file(scene.path()).unwrap();

    // A file that appears in the meantime is not overwritten either.
    let (wanted, path) = (scene.wanted(), scene.path());
    let mut note = |_| fs::write(&path, "mine").unwrap();
    let sources = [breaking(&scene.holding, &[25_000, usize::MAX], &Arc::default())];
    let refused = run(fetch(&wanted, &path, &sources, &Fetching::default(), &mut note)).unwrap_err();
    assert!(matches!(refused, FetchError::File(PartialError::Exists)), "{refused}");
    assert_eq!(fs::read(&path).unwrap(), b"mine");
}

#[test]
fn two_fetches_of_one_file_do_not_mix() {
    let scene = Scene::small();
    let partial = partial::PartialFile::open(&scene.path(), IMAGE, Some(&owner().public()), 1).unwrap();
    let refused = run(scene.fetch(&[honest(&scene.holding)])).unwrap_err();
    assert!(matches!(refused, FetchError::File(PartialError::InUse)), "{refused}");
    drop(partial);
    run(scene.fetch(&[honest(&scene.holding)])).unwrap();
    scene.take();
}

#[test]
fn a_permission_block_of_another_image_and_too_long_a_permit_are_refused_at_once() {
    let scene = Scene::small();
    let fetch = |wanted: Wanted| {
        let error = run(fetch(&wanted, &scene.path(), &[], &Fetching::default(), &mut |_| {})).unwrap_err();
        assert_eq!(scene.endings(), [""; 0]);
        error
    };
    let refused = fetch(Wanted { block: block(8, 0), ..scene.wanted() });
    assert!(matches!(refused, FetchError::OtherBlock { found: ImageId(8), .. }), "{refused}");
    let refused = fetch(Wanted { permit: vec![0; 4_097].into(), ..scene.wanted() });
    assert_eq!(refused.to_string(), "the permit has 4097 bytes, the limit is 4096");
}

#[test]
fn what_was_fetched_survives_an_attempt_with_another_key_and_the_manifest_is_kept() {
    let scene = Scene::large();
    let half = scene.original.len() / 2;
    run(scene.fetch(&[breaking(&scene.holding, &[half, 0], &Arc::default())])).unwrap_err();
    // The owner has another key now, but only others are online, whose manifest is older.
    let wanted = Wanted { owner: caller(), ..scene.wanted() };
    let (path, source) = (scene.path(), [honest(&scene.holding)]);
    run(fetch(&wanted, &path, &source, &Fetching::default(), &mut |_| {})).unwrap_err();
    let kept = scene.folder.path().join("kept/manifest");
    let options = Fetching { manifest: Some(kept.clone()), ..Fetching::default() };
    let fetched = run(fetch(&scene.wanted(), &path, &source, &options, &mut |_| {})).unwrap();
    assert!(fetched.delivered[0] < scene.original.len() as u64 * 3 / 4, "{:?}", fetched.delivered);
    assert_eq!(SignedManifest::read(&kept), Some(fetched.manifest));
    scene.take();
}
