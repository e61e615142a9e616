//! The checks that a scenario can ask for.

use serde::{Deserialize, Serialize};

/// The table of checks, in the order of reports. It is passed to the macro `$to`. Each row has the check and its name
/// in scenarios and reports, which is also the name of its module in `evaluation`.
#[macro_export]
macro_rules! history_checks {
    ($to:ident) => {
        $to! {
            /// Invariant 1: no acknowledged write is lost.
            NoLostAck no_lost_ack;
            /// Invariant 2: no grant is used more often than allowed, or without a cause.
            Quota quota;
            /// Invariant 5: after the last heal all nodes hold the same directory.
            Converged converged;
            /// Invariants 2, 3, 6 and 7: the history is linearizable.
            Linearizable linearizable;
            /// Invariant 4: no term has two leaders.
            OneLeaderATerm one_leader_a_term;
            /// Invariant 6: stale reads are no older than stated.
            StaleReads stale_reads;
            /// Invariant 3: no request that must succeed is refused.
            Refusals refusals;
            /// Invariant 7: sessions that were ended stay ended.
            Sessions sessions;
            /// Invariant 1: every user gets all notices, once and in order.
            Inbox inbox;
            /// Invariants 2 and 8: only users who may see an image get its file, and the file is the sealed one.
            Transfers transfers;
            /// Invariants 2, 7 and 8, for complete stories of two users and an image.
            Stories stories;
            /// The answers of the user's system obey the model of its workload.
            Consistency consistency;
        }
    };
}

macro_rules! kinds {
    ($($(#[$about:meta])* $check:ident $name:ident;)*) => {
        /// A check of the recorded history.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum HistoryCheck {
            $($(#[$about])* $check,)*
        }

        impl HistoryCheck {
            /// Every check, in the order of reports.
            pub const KNOWN: [Self; [$(stringify!($name)),*].len()] = [$(Self::$check),*];
            /// Those of Veil's directory, which all built-in systems keep.
            pub const ALL: [Self; 11] = *Self::KNOWN.first_chunk().expect("they come first");

            /// The name used in scenarios and reports.
            pub fn name(self) -> &'static str {
                [$(stringify!($name)),*][self as usize]
            }
        }
    };
}
history_checks!(kinds);
