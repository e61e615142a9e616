//! Checks the histories of Jepsen's standard workloads, whichever system they are of.
//!
//! ```
//! use evaluation::consistency::{
//!     Validity,
//!     checker::{Isolation, Model, Options, check},
//!     read,
//! };
//!
//! // Write skew: each transaction misses the other's write.
//! let edn = "
//!     {:process 0, :type :invoke, :value [[:r :x nil] [:w :y 1]]}
//!     {:process 1, :type :invoke, :value [[:r :y nil] [:w :x 1]]}
//!     {:process 0, :type :ok,     :value [[:r :x nil] [:w :y 1]]}
//!     {:process 1, :type :ok,     :value [[:r :y nil] [:w :x 1]]}";
//! let history = read(edn.as_bytes())?;
//!
//! let mut options = Options::default();
//! options.isolation = Isolation::SnapshotIsolation;
//! assert_eq!(check(&history, Model::RwRegister, &options)?.validity, Validity::Valid);
//!
//! options.isolation = Isolation::Serializable;
//! let analysis = check(&history, Model::RwRegister, &options)?;
//! assert_eq!(analysis.validity, Validity::Invalid);
//! assert_eq!(analysis.anomalies[0].name, "G2");
//! println!("{}", analysis.anomalies[0]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A [`History`] is built from [`Event`]s, or [`read`] from a file. [`checker::check`] judges it against a
//! [`checker::Model`]. Each [`Anomaly`] has a counter-example, as text and as a drawing. A [`Writer`] writes events for
//! other tools.

pub use evaluation_consistency::{
    Analysis, Anomaly, CheckError, Dependency, Diagnosis, Edge, Event, History, HistoryError, LostWrite,
    Operation, ReadError, Type, UnknownName, Validity, Writer, read,
};

/// Models, isolation levels and options, and the function that applies them.
pub mod checker {
    pub use evaluation_consistency::{Isolation, Model, Options, check};
}
