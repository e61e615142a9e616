//! Bugs that can be planted on purpose, to test whether the checks find them.
//!
//! In builds with the feature `mutants`, the environment variable `VEIL_MUTANT` selects one. With debug assertions, a test can
//! plant one in its own thread. In all other builds, [`is_planted`] is constant, and the program contains none of these bugs.

/// The number of an invariant, if a bug breaks one.
#[cfg(feature = "mutants")]
macro_rules! invariant {
    (none) => {
        None
    };
    ($number:literal) => {
        Some($number)
    };
}

/// Each bug has a name, the number of the invariant that it breaks (see `docs/testing/evidence.md`), the conditions
/// that reveal it (see `Needs`), and a description. Bugs that only cost time break no invariant.
macro_rules! mutants {
    ($($name:ident breaks $invariant:tt, needs $needs:ident: $broken:literal;)*) => {
        /// A bug that can be planted.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Mutant {
            $(#[doc = $broken] $name,)*
        }

        #[cfg(feature = "mutants")]
        impl Mutant {
            /// All bugs.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The name, which is also that of the variant.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }

            /// A description of the bug.
            pub fn broken(self) -> &'static str {
                match self {
                    $(Self::$name => $broken,)*
                }
            }

            /// The number of the invariant that it breaks, if any.
            pub fn invariant(self) -> Option<u8> {
                match self {
                    $(Self::$name => invariant!($invariant),)*
                }
            }

            /// The conditions that reveal it.
            pub fn needs(self) -> Needs {
                match self {
                    $(Self::$name => Needs::$needs,)*
                }
            }
        }
    };
}

mutants! {
    // In the directory.
    DroppedRegistration breaks 1, needs Load: "three registrations in a hundred are acknowledged and dropped";
    FreeView breaks 2, needs Load: "one view in eight is not taken off the grant";
    RefusedLastView breaks 6, needs Load: "the last view of a grant is refused";
    ViewsLeftOffByOne breaks 6, needs Load: "whoever opens an image is told of one view more than is left";
    IgnoredRevoke breaks 7, needs Load: "a revoke is acknowledged and ignored";
    ResurrectedGrant breaks 7, needs Load: "a change of one grant gives another one, revoked or used up, a view again";
    ForgottenRequest breaks 3, needs BadLinks: "request ids are not remembered: a retry has a second effect";
    NondeterministicApply breaks 5, needs Load: "applying an entry draws a random number";
    ShortListing breaks 6, needs Load: "a listing leaves out its last image";
    LostNotice breaks 1, needs Load: "one notice in ten is never put into the inbox";
    ReturningNotices breaks 1, needs Load: "notices that were acknowledged come back";
    RemovedMemberStays breaks 1, needs Load: "whoever is removed from a group stays a member";
    UndeadSession breaks 7, needs Load: "a session that was ended lives on";
    KeyChangeKeepsSessions breaks 7, needs Load: "a change of key leaves the user's other sessions alive";
    // In consensus.
    StaleRead breaks 6, needs BadLinks: "any node answers reads from what it holds, without a barrier";
    LeaseRead breaks 6, needs BadLinks: "whoever believes to lead answers reads without asking a majority";
    YoungStaleRead breaks 6, needs BadLinks: "a stale read says that it is not stale";
    EarlyAck breaks 1, needs Crashes: "a write is acknowledged before any other node has it";
    IgnoredTerm breaks 4, needs Bridge: "a follower obeys the leader of an earlier term";
    UsurpedTerm breaks 4, needs Crashes: "a node that knows of no leader takes itself for it";
    ForgottenVote breaks 4, needs Crashes: "a node that was restarted votes again in a term in which it has voted";
    VoteForLaggard breaks 1, needs Crashes: "votes are given to candidates that lack committed entries";
    SkippedEntry breaks 5, needs Load: "followers skip one log entry in a hundred";
    TornTail breaks 1, needs Crashes: "a node that is restarted takes the last entry of its log for torn";
    PurgeOffByOne breaks 11, needs Crashes: "a snapshot claims to cover one log entry more than it does";
    SnapshotForgetsRequests breaks 3, needs Crashes: "request ids are forgotten when a snapshot is read";
    SnapshotForgetsGroups breaks 11, needs Crashes: "groups are forgotten when a snapshot is read";
    SnapshotForgetsInboxes breaks 11, needs Crashes: "inboxes are forgotten when a snapshot is read";
    UnsyncedLog breaks 1, needs PowerCut: "the log is written and never synced";
    UnsyncedVote breaks 4, needs PowerCut: "votes are written and not synced";
    UnsyncedSegment breaks 1, needs PowerCut: "a new segment of the log is not synced before it gets its name";
    UnsyncedSegmentName breaks 1, needs PowerCut: "the folder of the log is not synced after a new segment got its name";
    UnsyncedTail breaks 1, needs DiskError: "a node that is restarted does not write and sync the end of its log again";
    UnsyncedSnapshot breaks 1, needs PowerCut: "a snapshot that a node makes is not synced";
    UnsyncedReceivedSnapshot breaks 1, needs CatchingUp: "a snapshot from the leader is not synced";
    UnsyncedSnapshotName breaks 1, needs PowerCut: "the folder is not synced after a snapshot has replaced another";
    UnsyncedFolder breaks 1, needs PowerCut: "the folders above the data folder of a new node are not synced";
    UnsyncedLogFolder breaks 1, needs PowerCut: "the data folder is not synced after the folder of the log was created in it";
    // In elections of coordinators.
    EverybodyCoordinates breaks 4, needs Search: "whoever knows the leader of the log takes itself for the coordinator";
    ObeyedPast breaks 4, needs Search: "a node obeys the coordinator of an earlier epoch";
    UndeadSuccessor breaks none, needs Search: "a successor that does not answer stays the next in line";
    // In nodes.
    SessionOfLaggard breaks 7, needs BadLinks: "a node that lags behind gives keys to a session that has ended";
    RenamedForward breaks 3, needs Crashes: "a worker asks again under another request id when the leader was lost";
    // In clients.
    HedgeForgets breaks 3, needs BadLinks: "once a second node has declined, a client forgets that the first was asked";
    AlteredOriginal breaks 8, needs Load: "the last byte of an opened image is wrong";
    // These cost time, and nothing else.
    SlowSeal breaks none, needs Comparison: "a node takes a fifth longer to seal an image";
    DoubleSync breaks none, needs Comparison: "the log is synced twice after every write";
    // These leave operations unanswered, or answer them late. Only `evaluation simulate --liveness` judges that.
    DroppedLateAnswer breaks 14, needs BadLinks: "a leader drops answers to its probes that take more than 25 ms";
    FixedConnectTimeout breaks 14, needs BadLinks: "a connection must open within 300 ms, at any distance";
    ConfirmationAfterFlush breaks 14, needs Load: "a follower confirms the leader only after it has flushed its log";
    WaitForSlowestDisk breaks 14, needs Crashes: "elections wait for the slowest disk, even if it hangs";
    // Tests find these: they cost less than the liveness check allows, or need a request or a store that is not simulated.
    SplitVoteWaits breaks none, needs Test: "after a split vote, the next attempt waits for the lease";
    DeposedRefusal breaks 6, needs Test: "a deposed leader refuses the stale reads of a session that it has missed";
    UnconfirmedKeyCheck breaks 6, needs Test: "a deposed leader checks keys without asking a majority";
    OvertakenReader breaks none, needs Test: "new requests of an address take the memory for which earlier ones wait";
    AcknowledgedAgain breaks 3, needs Test: "an acknowledged batch leaves no tombstone: a late duplicate has a second effect";
    EarlyAcknowledgement breaks 3, needs Test: "a client acknowledges a batch of requests while one is still in flight";
    LateRenewal breaks 10, needs Test: "the SQL store renews its lease only if no append waits";
}

/// The conditions under which a bug is revealed.
#[cfg(feature = "mutants")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// Load without faults.
    Load,
    /// Nodes that are killed, paused and cut off, and that restart from snapshots.
    Crashes,
    /// Slow and unreliable links, and nodes that are cut off.
    BadLinks,
    /// Disks that lose unsynced data. Killing a process is not enough, because the system still writes its
    /// data.
    PowerCut,
    /// A sync that fails, and a loss of power soon after the restart.
    DiskError,
    /// A loss of power soon after a node has received a snapshot.
    CatchingUp,
    /// A deposed leader that reaches a follower, but not its successor.
    Bridge,
    /// All orders of events in small clusters, which the tests of elections search.
    Search,
    /// Runs without the bug, to compare with: `evaluation regress`.
    Comparison,
    /// A situation that a test sets up.
    Test,
}

/// Whether this bug is planted.
#[cfg(not(any(feature = "mutants", debug_assertions)))]
#[inline]
pub const fn is_planted(_: Mutant) -> bool {
    false
}

/// Whether this bug is planted in this process, or by a test in this thread.
#[cfg(any(feature = "mutants", debug_assertions))]
pub fn is_planted(mutant: Mutant) -> bool {
    #[cfg(feature = "mutants")]
    if planted() == Some(mutant) {
        return true;
    }
    IN_THIS_THREAD.get() == Some(mutant)
}

#[cfg(any(feature = "mutants", debug_assertions))]
thread_local! {
    static IN_THIS_THREAD: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) };
}

/// Runs a test with a bug. Threads that the test starts do not have it.
///
/// # Panics
/// If the test passes.
#[cfg(debug_assertions)]
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "only tests call this, outside of any simulation")]
pub fn assert_found_by(mutant: Mutant, test: fn()) {
    let running = std::thread::spawn(move || {
        IN_THIS_THREAD.set(Some(mutant));
        test();
    });
    assert!(running.join().is_err(), "the test passes with {mutant:?}");
}

#[cfg(feature = "mutants")]
pub use planted::{VARIABLE, planted};

#[cfg(feature = "mutants")]
mod planted {
    use std::{ffi::OsStr, sync::LazyLock};

    use super::Mutant;

    /// The environment variable that selects the bug. Child processes inherit it.
    pub const VARIABLE: &str = "VEIL_MUTANT";

    static PLANTED: LazyLock<Option<Mutant>> = LazyLock::new(|| {
        let name = std::env::var_os(VARIABLE)?;
        let Some(mutant) = Mutant::named(&name) else {
            eprintln!("{VARIABLE} is {}: there is no such mutant", name.display());
            std::process::exit(2);
        };
        eprintln!("{VARIABLE}: this process has a bug: {}", mutant.broken());
        Some(mutant)
    });

    /// The bug that is planted in this process. Ends the process if the name is unknown.
    pub fn planted() -> Option<Mutant> {
        *PLANTED
    }

    impl Mutant {
        /// The bug with this name.
        pub fn named(name: &OsStr) -> Option<Self> {
            Self::ALL.iter().copied().find(|mutant| name == mutant.name())
        }
    }
}
