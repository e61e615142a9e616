//! Notes when the lines of a log arrived, so that reports need not understand its format or trust the node's clock.
//!
//! Each line of `log.times` has a size of `log.txt` in bytes, a space, and when it had that size, in RFC 3339.

use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
    sync::{
        Arc,
        mpsc::{self, RecvTimeoutError},
    },
    thread::{self, JoinHandle},
    time::{Duration, SystemTime},
};

use loadgen_cluster::log::Log;

/// How often a log is looked at. A pipe would be exact, but would block the node whenever the run is late.
const PERIOD: Duration = Duration::from_millis(20);

/// Appends sizes of a log, with their times.
///
/// # Errors
/// If the file cannot be written.
pub fn append(log: &Path, sizes: impl IntoIterator<Item = (u64, String)>) -> io::Result<()> {
    let lines: Vec<String> = sizes.into_iter().map(|(size, time)| format!("{size} {time}\n")).collect();
    let mut file = File::options().create(true).append(true).open(log.with_extension("times"))?;
    file.write_all(lines.concat().as_bytes())
}

/// Follows the size of a log until it is dropped.
#[derive(Debug)]
pub(crate) struct LogWatcher {
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl LogWatcher {
    pub(crate) fn start(log: Arc<Log>) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let watch = move || {
            let mut known = 0;
            let mut is_running = true;
            while is_running {
                is_running = stopped.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout);
                log.flush();
                let size = log.path().metadata().map_or(0, |file| file.len());
                let now = humantime::format_rfc3339_micros(SystemTime::now());
                if size > known && append(log.path(), [(size, now.to_string())]).is_ok() {
                    known = size;
                }
            }
        };
        Ok(Self { stop, thread: Some(thread::Builder::new().name("log-times".to_owned()).spawn(watch)?) })
    }
}

impl Drop for LogWatcher {
    fn drop(&mut self) {
        // Both fail only if the thread has ended already.
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
