//! Deletes unfinished files when a signal ends the program, and ends the programs that it has started.
//!
//! Every file that is being written is on a list until it has its final name. The task that receives the
//! signal first deletes the files on the list.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    process::{Child, Command},
    sync::Once,
};

use parking_lot::Mutex;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, kill_process, setrlimit};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Everything that is unfinished.
static UNFINISHED: Mutex<BTreeSet<Work>> = Mutex::new(BTreeSet::new());

/// Tells the user what a signal has interrupted.
static LAST_WORDS: Mutex<Option<Box<dyn FnOnce() + Send>>> = Mutex::new(None);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    /// A file, or a folder with its content.
    Path(PathBuf),
    /// A running program, by its process id.
    Program(i32),
}

impl Work {
    fn clean_up(&self) {
        // This program is about to end, so errors have no consequence.
        match self {
            Self::Path(path) => {
                let _ = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
            }
            Self::Program(id) => {
                let _ =
                    Pid::from_raw(*id).map(|program| kill_process(program, rustix::process::Signal::TERM));
            }
        }
    }
}

/// Something that is cleaned up on a signal, until this is dropped.
#[derive(Debug)]
pub struct Unfinished(Work);

impl Unfinished {
    /// Creates a file or folder that is on the list from the beginning.
    pub fn make<T>(path: &Path, make: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<(Self, T)> {
        // The program may change its current directory.
        let work = Work::Path(std::path::absolute(path)?);
        let mut list = UNFINISHED.lock();
        let made = make(path)?;
        list.insert(work.clone());
        Ok((Self(work), made))
    }

    /// Starts a program that is ended on a signal.
    pub fn spawn(command: &mut Command) -> io::Result<(Self, Child)> {
        let mut list = UNFINISHED.lock();
        let child = command.spawn()?;
        let work = Work::Program(Pid::from_child(&child).as_raw_nonzero().get());
        list.insert(work.clone());
        Ok((Self(work), child))
    }

    /// Does the last step, and takes the file off the list. A signal is handled before or after both.
    pub fn finish<T, E>(self, finish: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let finished = {
            let mut list = UNFINISHED.lock();
            let finished = finish();
            if finished.is_ok() {
                list.remove(&self.0);
            }
            finished
        };
        drop(self);
        finished
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        UNFINISHED.lock().remove(&self.0);
    }
}

/// Does a short step that a signal cannot interrupt.
pub fn undisturbed<T>(step: impl FnOnce() -> T) -> T {
    watch();
    let _list = UNFINISHED.lock();
    step()
}

/// Deletes the files on the list when a signal ends this program. Programs that handle signals themselves
/// must not call this.
pub fn watch() {
    static WATCHED: Once = Once::new();
    WATCHED.call_once(|| {
        // Without this, a signal leaves a file behind. That is no reason to stop here.
        if let Err(error) = start_watch() {
            tracing::warn!("signals cannot be watched: {error}");
        }
    });
}

/// Like [`watch`], but calls `tell` after the files are deleted and before the signal ends this program.
pub fn watch_and_tell(tell: impl FnOnce() + Send + 'static) {
    *LAST_WORDS.lock() = Some(Box::new(tell));
    watch();
}

#[expect(clippy::disallowed_methods, reason = "a simulation gets no signals")]
fn start_watch() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let ignored = ignored_signals();
    let mut waiting = Vec::new();
    {
        let _within = runtime.enter();
        for kind in ending() {
            let number = kind.as_raw_value();
            // If the program was started with a signal ignored, for instance by nohup, leave it so.
            if ignored & (1 << (number - 1)) == 0 {
                waiting.push((number, signal(kind)?));
            }
        }
        outlive_file_size_limit()?;
    }
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let number = runtime.block_on(first(waiting));
        let list = UNFINISHED.lock();
        list.iter().for_each(Work::clean_up);
        if let Some(tell) = LAST_WORDS.lock().take() {
            tell();
        }
        // The list stays locked, so nothing is finished after this.
        end_by(number)
    })?;
    Ok(())
}

/// Makes it an ordinary error to exceed the maximum file size. By default, that ends the program.
fn outlive_file_size_limit() -> io::Result<()> {
    #[cfg(any(target_os = "linux", target_os = "macos"))]
    drop(signal(SignalKind::from_raw(FILE_SIZE))?);
    Ok(())
}

/// The signals that end a program by default.
fn ending() -> [SignalKind; 4] {
    [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup(), SignalKind::quit()]
}

/// For programs that shut down in an orderly way: waits until the program should end, or its terminal is
/// closed.
pub fn shutdown_signal() -> io::Result<impl Future<Output = ()>> {
    outlive_file_size_limit()?;
    let hang_up_is_ignored = ignored_signals() & (1 << (SignalKind::hangup().as_raw_value() - 1)) != 0;
    let mut waiting = Vec::new();
    for kind in ending() {
        // Shells start background jobs with Ctrl-C ignored, but it may still be sent to them. Only an ignored
        // hangup is respected, because that is what nohup asks for.
        if kind != SignalKind::hangup() || !hang_up_is_ignored {
            waiting.push((kind.as_raw_value(), signal(kind)?));
        }
    }
    Ok(async move {
        first(waiting).await;
    })
}

/// Turns core dumps off, because memory may contain secrets.
pub fn keep_no_core() {
    let limit = Rlimit { current: Some(0), ..getrlimit(Resource::Core) };
    let _ = setrlimit(Resource::Core, limit);
}

/// Ends the program as if the signal had not been caught, so that a shell loop that runs it ends at Ctrl-C,
/// too.
fn end_by(number: i32) -> ! {
    keep_no_core();
    // This only returns if the signal is unknown.
    let _ = signal_hook::low_level::emulate_default_handler(number);
    std::process::exit(128 + number)
}

/// SIGXFSZ.
#[cfg(any(target_os = "linux", target_os = "macos"))]
const FILE_SIZE: i32 = 25;

/// Waits for the first of these signals and returns its number.
async fn first(signals: Vec<(i32, Signal)>) -> i32 {
    let waiting = signals.into_iter().map(|(number, mut signal)| {
        Box::pin(async move {
            signal.recv().await;
            number
        })
    });
    let waiting: Vec<_> = waiting.collect();
    if waiting.is_empty() {
        return std::future::pending().await;
    }
    futures_util::future::select_all(waiting).await.0
}

/// A bit mask of the signals that were ignored when the program started. 0 if the system does not tell.
fn ignored_signals() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}
