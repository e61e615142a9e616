//! Names that earlier releases had, by module. `lib.rs` adds each of these modules to today's of the same name.
//!
//! An item that has only moved is re-exported, so that glob imports of both paths agree. So is a renamed enum, because
//! variants cannot be imported through a type alias. Methods are in the file `deprecated.rs` of the crate that has the
//! type.

pub mod cli {
    #[deprecated = "use `execute`"]
    pub use crate::compat::cli::execute as play;
}

pub mod cluster {
    #[deprecated = "moved to `loadgen::access`"]
    pub use loadgen_cluster::access::Security;
    #[deprecated = "moved to `loadgen::link`"]
    pub use loadgen_cluster::link::OUTSIDE;
    #[deprecated = "use `in_simulation`"]
    pub use loadgen_veil::in_simulation as in_a_world;

    #[deprecated = "use `DriverError`"]
    pub type ClusterError = loadgen_cluster::DriverError;

    pub use crate::compat::cluster::Detours;

    #[deprecated = "use `DriverFuture`"]
    pub type Doing<'a> = loadgen_cluster::DriverFuture<'a>;

    #[deprecated = "use `loadgen::access::NodeAccess`"]
    pub type Outside = loadgen_cluster::access::NodeAccess;
}

pub mod fault {
    pub use crate::compat::run::inject_until as inject_all;
    #[deprecated = "moved to `loadgen::injection`"]
    pub use loadgen_run::injection::FaultLog;
}

pub mod generator {
    #[deprecated = "use `loadgen::pool::Handle`"]
    pub use loadgen_cluster::pool::Handle as Behind;
    #[deprecated = "moved to `loadgen::pool`"]
    pub use loadgen_cluster::pool::{Launched, Launcher};

    #[deprecated = "use `MessageReader`"]
    pub type Hearing<R> = loadgen_workload::generator::MessageReader<R>;

    #[deprecated = "use `MessageWriter`"]
    pub type Speaking<W> = loadgen_workload::generator::MessageWriter<W>;

    pub mod clock {
        #[deprecated = "use `ClockMismatch`"]
        pub type ForeignClock = loadgen_workload::generator::clock::ClockMismatch;
    }
}

pub mod live {
    #[deprecated = "use `DisplayMode`"]
    pub use loadgen_run::live::DisplayMode as Shown;
}

pub mod record {
    #[deprecated = "use `HistoryRecord`"]
    pub use crate::compat::record::HistoryRecord as Record;
    #[deprecated = "use `untrusted`"]
    pub use loadgen_record::untrusted as foreign;
}

pub mod run {
    #[deprecated = "use `Pool`"]
    pub type Team = crate::compat::run::Pool;
}

pub mod scenario {
    #[deprecated = "moved to `loadgen::fault`"]
    pub use crate::compat::fault::FaultKind;
    #[deprecated = "moved to `loadgen::fault`"]
    pub use loadgen_scenario::fault::{Cut, Direction, Reach};
}

pub mod workload {
    #[deprecated = "moved to `loadgen::pool`"]
    pub use loadgen_cluster::pool::{NoSuchPart, Part};
    pub use loadgen_workload::deprecated::Prepared;

    #[deprecated = "use `WorkloadState`"]
    pub type World = loadgen_workload::WorkloadState;
}
