//! Exits that need not be crashes. A driver reports them, and the run, which knows the faults, decides.

use std::time::Duration;

use futures_util::future::BoxFuture;
use veil_types::NodeId;

use crate::DriverFuture;

/// Docker counts a start as successful once the container has run for this long.
pub const SUCCESSFUL_START: Duration = Duration::from_secs(10);

/// What the restart policy of a member says about an exit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Restart {
    /// It has no policy.
    #[default]
    NoPolicy,
    /// It is started again after this delay.
    After(Duration),
    /// The policy does not cover this exit code, or its retries are used up.
    Refused,
}

/// An exit that the run has not asked for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Exit {
    /// How it ended, and the end of its log.
    pub evidence: String,
    /// Whether its disk has returned an error to this process.
    pub follows_disk_error: bool,
    /// Whether it is a job that has completed: no node, and its exit code is 0.
    pub is_completion: bool,
    /// Whether the kernel ended it, for lack of memory or a segmentation fault, say. No program exits so by design.
    pub is_fatal: bool,
    /// How long ago the process was started; zero if that is unknown.
    pub age: Duration,
    /// What its policy says.
    pub restart: Restart,
}

/// Lets the run act as the service manager of the members.
pub trait Supervision: Sync {
    /// Takes over from the container engine, whose restarts would hide crashes and undo faults.
    fn take_over(&self) -> DriverFuture<'_> {
        Box::pin(async { Ok(()) })
    }

    /// Whether an exit of the member is left to the run. The driver then reports no crash, and faults succeed although
    /// the member is down.
    fn is_supervised(&self, member: NodeId) -> bool;

    /// Ends that, because the run will not start the member again.
    fn release(&self, member: NodeId);

    /// Reports an exit of a supervised member, once.
    fn take_exit(&self, member: NodeId) -> BoxFuture<'_, Option<Exit>>;

    /// Starts a member unless it runs, and does not wait for it.
    fn respawn(&self, member: NodeId) -> DriverFuture<'_>;

    /// Waits until a member is ready, without blocking faults. Fails if it is down, or takes too long.
    fn until_ready(&self, member: NodeId) -> DriverFuture<'_>;
}
