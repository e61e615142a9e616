//! What the tests of several packages share.

#![allow(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

pub mod browser;
pub mod delays;
pub mod manual;
pub mod ports;
pub mod processes;
pub mod released;
pub mod stored;
pub mod symbols;

use std::{
    fmt::Display, io::Write as _, os::unix::fs::PermissionsExt as _, path::Path, pin::Pin, sync::Arc,
    time::Duration,
};

pub use test_macros::simulated;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, duplex, split},
    runtime::Builder,
    time::{Instant, sleep, timeout},
};
use veil_env::{executor, network::BoxedStream, replace_system_clock, system_clock};

/// Says that the calling test cannot run, because a tool is missing. The test then returns.
///
/// # Panics
/// Under CI, where every tool has to be installed.
#[track_caller]
pub fn skip(why: impl Display) {
    assert!(std::env::var_os("CI").is_none(), "under CI, no test may be skipped: {why}");
    announce_skip(why);
}

/// Like [`skip`], for what not every CI machine can provide.
pub fn announce_skip(why: impl Display) {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    // Not `eprintln!`: the test harness hides that for a test that passes.
    let _ = writeln!(std::io::stderr(), "SKIPPED {test}: {why}");
}

/// The run directory in this folder. While the run lasts, its nodes' files are in a hidden folder beside it.
pub fn run_in(folder: impl AsRef<Path>) -> Option<std::path::PathBuf> {
    let mut entries = std::fs::read_dir(folder).ok()?.flatten();
    Some(entries.find(|entry| !entry.file_name().to_string_lossy().starts_with('.'))?.path())
}

/// The permission bits of a file.
///
/// # Panics
/// If there is no such file.
pub fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).expect("the file exists").permissions().mode() & 0o7777
}

/// Runs a test on a simulated clock, on one thread. Time only passes when every task waits, so a busy machine changes
/// nothing. Use it through [`macro@simulated`].
///
/// # Panics
/// If the test has not ended after a simulated hour.
pub fn simulate(test: impl Future<Output = ()>) {
    let test: Pin<Box<dyn Future<Output = ()>>> = Box::pin(test);
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let real = system_clock();
    let (began_ms, began) = (real(), runtime.block_on(async { Instant::now() }));
    replace_system_clock(Arc::new(move || began_ms + began.elapsed().as_millis() as u64));
    let ended = executor::simulate(|| {
        let ended = runtime.block_on(async { timeout(Duration::from_secs(3_600), test).await });
        drop(runtime);
        ended
    });
    // With one test thread, the next test runs on this one.
    replace_system_clock(real);
    ended.expect("the test ends within a simulated hour");
}

/// Moves the other end of a stream this far away, for a protocol in which it only answers: all that it sends is a round
/// trip late.
pub fn distant(stream: BoxedStream, round_trip: Duration) -> BoxedStream {
    const BUFFER: usize = 64 << 10;
    let (near, far) = duplex(BUFFER);
    let ((mut requests, mut to_near), (mut answers, mut to_far)) = (split(far), split(stream));
    executor::spawn(async move { copy(&mut requests, &mut to_far).await });
    executor::spawn(async move {
        let mut buffer = vec![0; BUFFER];
        while let Ok(length @ 1..) = answers.read(&mut buffer).await {
            sleep(round_trip).await;
            to_near.write_all(&buffer[..length]).await?;
        }
        to_near.shutdown().await
    });
    Box::new(near)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    #[ignore = "run by the test below"]
    fn lacks_a_tool() {
        super::skip("there is no such tool");
    }

    #[test]
    fn a_skip_is_seen_and_fails_under_ci() {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--ignored", "lacks_a_tool"]).env_remove("RUST_TEST_NOCAPTURE");
        let skipped = command.env_remove("CI").output().unwrap();
        let printed = String::from_utf8_lossy(&skipped.stderr);
        assert!(skipped.status.success() && printed.contains(": there is no such tool"), "{printed}");
        assert!(!command.env("CI", "true").output().unwrap().status.success());
    }
}
