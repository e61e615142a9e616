//! Tests transfers that are interrupted at any time, on either side.

use std::{pin::pin, sync::Mutex};

use futures_util::poll;
use proptest::prelude::*;

use super::*;

#[test]
#[ignore = "slow: .ci/run --all runs it"]
fn the_connection_may_break_at_every_byte() {
    let scene = Scene::small();
    let passed = Arc::new(AtomicUsize::new(0));
    run(async {
        scene.fetch(&[breaking(&scene.holding, &[usize::MAX], &passed)]).await.unwrap();
    });
    scene.take();
    let whole = passed.load(Ordering::Relaxed);
    assert!(whole > scene.original.len());
    run(async {
        for at in 0..whole {
            passed.store(0, Ordering::Relaxed);
            let source = [breaking(&scene.holding, &[at, usize::MAX], &passed)];
            // A source that has delivered nothing is not asked again automatically.
            let failures = match scene.fetch(&source).await {
                Ok(fetched) => fetched.failures,
                Err(FetchError::NoSource { failures, progress }) => {
                    assert_eq!(progress.map_or(0, |progress| progress.verified), 0, "{at}");
                    assert_eq!(scene.endings(), [""; 0], "{at}");
                    scene.fetch(&source).await.unwrap();
                    failures
                }
                Err(error) => panic!("{at}: {error}"),
            };
            assert!(
                matches!(&failures[..], [failure] if !failure.error.is_misbehaviour()),
                "{at}: {failures:?}"
            );
            scene.take();
            // Only the piece that was in flight is sent again, and a few messages.
            let again = passed.load(Ordering::Relaxed).saturating_sub(whole);
            assert!(again <= PIECE_LEN + 400, "{again} bytes were sent again after {at}");
        }
    });
}

#[test]
fn a_fetch_may_be_dropped_at_any_time() {
    let scene = Scene::large();
    run(async {
        let source = [honest(&scene.holding)];
        for polls in 1.. {
            let is_done = {
                let mut fetching = pin!(scene.fetch(&source));
                let mut is_done = false;
                for _ in 0..polls {
                    is_done = poll!(&mut fetching).is_ready();
                    if is_done {
                        break;
                    }
                    tokio::task::yield_now().await;
                }
                is_done
            };
            if !is_done {
                match scene.fetch(&source).await {
                    // The file was already complete.
                    Ok(_) | Err(FetchError::File(PartialError::Exists)) => {}
                    Err(error) => panic!("after {polls} polls: {error}"),
                }
            }
            scene.take();
            if is_done {
                assert!(polls > 10);
                break;
            }
        }
    });
}

/// The content of a folder.
type Files = Vec<(PathBuf, Vec<u8>)>;

fn files(folder: &Path) -> Files {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// What a kill would leave behind, each time when pieces were written.
fn killed(scene: &Scene) -> Vec<(FetchProgress, Files)> {
    let states = Mutex::new(Vec::new());
    let (wanted, path) = (scene.wanted(), scene.path());
    let folder = path.parent().unwrap();
    let mut note = |progress| states.lock().unwrap().push((progress, files(folder)));
    run(async {
        let source = [honest(&scene.holding)];
        fetch(&wanted, &path, &source, &Fetching::default(), &mut note).await.unwrap();
    });
    scene.take();
    let mut states = states.into_inner().unwrap();
    let (last, _) = states.pop().unwrap();
    assert_eq!(last.verified, last.total);
    assert!(states.len() > 1 && states.iter().all(|(progress, _)| progress.verified < progress.total));
    states
}

#[test]
fn what_was_verified_survives_a_kill() {
    let scene = Scene::large();
    for (before, files) in killed(&scene) {
        files.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
        let mut first = None;
        run(async {
            let mut note = |progress: FetchProgress| {
                first.get_or_insert(progress);
            };
            let source = [honest(&scene.holding)];
            fetch(&scene.wanted(), &scene.path(), &source, &Fetching::default(), &mut note).await.unwrap();
        });
        assert!(first.unwrap().verified >= before.verified, "{first:?} after {before:?}");
        scene.take();
    }
}

#[test]
fn a_kill_between_permission_block_and_name_costs_nothing() {
    let scene = Scene::small();
    // The complete file with its permission block, under the name of the partial one.
    let path = scene.path();
    let partial = partial::PartialFile::open(&path, IMAGE, Some(&owner().public()), 1).unwrap();
    let hashes = scene.holding.hashes().to_bytes();
    let described = partial::Description::new(*scene.holding.manifest(), &hashes).unwrap();
    assert!(partial.describe(described).unwrap());
    drop(partial);
    fs::write(path.with_extension("png.part"), &scene.original).unwrap();
    let fetched = run(scene.fetch(&[])).unwrap();
    assert_eq!(fetched.delivered, [0; 0]);
    scene.take();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn whatever_a_loss_of_power_leaves_the_file_becomes_right(
        state in any::<prop::sample::Index>(),
        lost in prop::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>(), 0..40_000usize), 1..4),
    ) {
        static STATES: LazyLock<(Scene, Vec<(FetchProgress, Files)>)> = LazyLock::new(|| {
            let scene = Scene::large();
            let states = killed(&scene);
            (scene, states)
        });
        let (scene, states) = &*STATES;
        let (_, mut files) = state.get(states).clone();
        for (file, at, length) in lost {
            let (_, bytes) = &mut files[file.index(2)];
            let at = at.index(bytes.len());
            match length {
                0..1_000 => bytes.truncate(at + 1),
                _ => bytes[at..].iter_mut().take(length).for_each(|byte| *byte = 0),
            }
        }
        files.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
        run(scene.fetch(&[honest(&scene.holding)])).unwrap();
        scene.take();
    }
}

/// A source whose first connection has served a request before, and is dead.
struct Forgotten(Arc<dyn Source>, parking_lot::Mutex<Option<Connection>>);

impl Source for Forgotten {
    fn name(&self) -> &str {
        "forgotten"
    }

    fn connect(&self) -> BoxFuture<'_, Result<Connection, SourceError>> {
        match self.1.lock().take() {
            Some(dead) => Box::pin(std::future::ready(Ok(dead))),
            None => self.0.connect(),
        }
    }
}

#[test]
fn an_idle_connection_that_has_died_does_not_fail_a_fetch() {
    let scene = Scene::small();
    run(async {
        let ((near, mut router), mut far) = (duplex(64 << 10), served(Ok(scene.holding.clone())));
        let using = async {
            let mut connection = Connection::open(Box::new(near), TIMEOUT).await.unwrap();
            connection.thumbnail(IMAGE, scene.wanted().permit).await.unwrap_err();
            connection
        };
        let dead = tokio::select! {
            used = using => used,
            ended = tokio::io::copy_bidirectional(&mut router, &mut far) => panic!("{ended:?}"),
        };
        scene.fetch(&[Arc::new(Forgotten(honest(&scene.holding), Some(dead).into()))]).await.unwrap();
    });
    scene.take();
}
