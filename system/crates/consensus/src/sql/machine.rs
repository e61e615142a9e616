//! The directory of this node, and how much of the log it reflects.

use parking_lot::{RwLock, RwLockReadGuard};
use veil_directory::{Applied, Command, Directory};
use veil_env::executor;

use super::batch::LogPosition;
use crate::{LocalDirectory, News};

/// A directory that reflects the log up to a batch. Clones share the records until they change.
#[derive(Clone, Default)]
pub(super) struct State {
    pub at: LogPosition,
    pub directory: Directory,
}

/// The state of this node.
#[derive(Default)]
pub(super) struct Machine {
    state: RwLock<State>,
    news: News,
}

impl Machine {
    /// The last batch that the directory reflects.
    pub(super) fn at(&self) -> LogPosition {
        self.state.read().at
    }

    /// A copy of the current state.
    pub(super) fn copy(&self) -> State {
        self.state.read().clone()
    }

    pub(super) fn into_state(self) -> State {
        self.state.into_inner()
    }

    /// Applies the batch at `at`, and returns the answers.
    pub(super) fn apply(&self, at: LogPosition, commands: Vec<Command>) -> Vec<Applied> {
        let (mut answers, mut told) = (Vec::with_capacity(commands.len()), Vec::new());
        {
            let mut state = self.state.write();
            // Checked under the lock, so that requests that begin to wait later read what is applied here.
            let awaited = self.news.is_awaited();
            for command in commands {
                answers.push(state.directory.apply(command));
                if awaited {
                    told.extend_from_slice(state.directory.told());
                }
            }
            state.at = at;
        }
        if !told.is_empty() {
            self.news.tell(&told);
        }
        answers
    }

    /// Replaces the whole state.
    pub(super) fn replace(&self, state: State) {
        let replaced = std::mem::replace(&mut *self.state.write(), state);
        // Dropping a large directory takes a while.
        drop(executor::spawn_blocking(move || drop(replaced)));
        self.news.tell_all();
    }

    /// The directory in its current state.
    pub(super) fn directory(&self) -> LocalDirectory<'_> {
        let state = self.state.read();
        let applied = state.at.last;
        LocalDirectory::new(RwLockReadGuard::map(state, |state| &state.directory), applied)
    }

    /// The requests that wait for an inbox on this node.
    pub(super) fn news(&self) -> &News {
        &self.news
    }
}
