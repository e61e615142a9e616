//! Names that earlier releases had, by module. `lib.rs` adds each of these modules to today's of the same name.
//!
//! An item that has only moved is re-exported, so that glob imports of both paths agree. So is a renamed enum, because
//! variants cannot be imported through a type alias. Methods are in the file `deprecated.rs` of the crate that has the
//! type.

#[deprecated = "use `escape`"]
pub use evaluation_run::escape as foreign_text;

pub mod check {
    use loadgen_scenario::HistoryCheck;

    #[deprecated = "use `HistoryCheck::ALL`, which also has the checks that were added since"]
    pub const ALL: [HistoryCheck; 3] =
        [HistoryCheck::NoLostAck, HistoryCheck::Quota, HistoryCheck::Converged];
}

pub mod failover {
    use loadgen_record::EventKind;

    use crate::compat::run::RunDirectory;

    /// When each leader was first seen, s, with its number and term.
    #[deprecated = "read the events of the kind `EventKind::Leader` in `RunDirectory::events`"]
    pub fn leaders(run: &RunDirectory) -> impl Iterator<Item = (f64, u64, u64)> {
        let seen = run.events.iter().filter(|event| event.event == EventKind::Leader);
        seen.filter_map(|event| Some((event.completed_s, event.node, event.term?)))
    }
}

pub mod figure {
    #[deprecated = "moved to `evaluation::quantity`"]
    pub use loadgen_record::quantity::thousands;
}

pub mod report {
    pub mod summary {
        #[deprecated = "use `evaluation::limit::LimitReport`"]
        pub type Limit = loadgen_record::limit::LimitReport;
    }
}

pub mod run {
    #[deprecated = "use `RunDirectoryError`"]
    pub use evaluation_run::RunDirectoryError as RunError;
}

pub mod simulate {
    #[deprecated = "use `run_seed`"]
    pub use evaluation_experiment::simulate::run_seed as play;

    #[deprecated = "use `SeedResult`"]
    pub type Played = crate::simulate::SeedResult;
}
