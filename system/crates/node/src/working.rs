//! The sealing tasks on which this node is working. A new coordinator asks for them.

use parking_lot::Mutex;
use veil_types::RequestId;

/// The ids of the requests to seal. If a client has sent a request twice, its id may be listed twice.
#[derive(Debug, Default)]
pub(crate) struct Working(Mutex<Vec<RequestId>>);

/// A task that the node is working on, until this is dropped.
pub(crate) struct Begun<'a> {
    working: &'a Working,
    task: RequestId,
}

impl Working {
    /// Adds a task.
    pub(crate) fn begin(&self, task: RequestId) -> Begun<'_> {
        self.0.lock().push(task);
        Begun { working: self, task }
    }

    /// All tasks.
    pub(crate) fn tasks(&self) -> Vec<RequestId> {
        self.0.lock().clone()
    }
}

impl Drop for Begun<'_> {
    fn drop(&mut self) {
        let mut tasks = self.working.0.lock();
        if let Some(place) = tasks.iter().position(|task| *task == self.task) {
            tasks.swap_remove(place);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_there_until_everybody_is_done_with_it() {
        let working = Working::default();
        let [first, second] = [1, 1].map(|number| working.begin(RequestId(number)));
        drop(first);
        assert_eq!(working.tasks(), [RequestId(1)]);
        drop(second);
        assert!(working.tasks().is_empty());
    }
}
