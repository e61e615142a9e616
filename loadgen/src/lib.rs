//! Reads the histories that the `loadgen` program records.

/// The history of a run: `history.bin` in its directory.
pub mod record {
    pub use loadgen_record::{
        Call, Counted, EncodedRecords, HistoryReader, HistoryRecord, Listing, NamedCall, Operation, Outcome,
        RecordError, Reply,
    };
    pub use loadgen_scenario::{OperationId, OperationKind, OutcomeKind, client::OperationNames};
}
