//! The operations of a run for the analysis, which reads them in order of their due times: from memory or, for a long
//! run, from a temporary file.

use crate::{
    HistoryRecord, Operation,
    statistics::Precision,
    table::{Rows, Sorter, Storage, Table},
};
use loadgen_scenario::OutcomeKind;

use crate::read::{History, HistoryError, RunDirectory, errors::Errors, hash::HashMap, history::Spilled};

/// Joins the records of a long run. It keeps neither requests nor answers, and forgets the numbers of operations that have
/// ended.
pub(crate) struct SpillingJoin {
    storage: Storage,
    in_flight: HashMap<u64, Operation>,
    ended: Sorter<Operation>,
    errors: Errors,
}

impl SpillingJoin {
    pub(crate) fn new(storage: &Storage) -> Self {
        Self {
            storage: storage.clone(),
            in_flight: HashMap::default(),
            ended: Sorter::new(storage),
            errors: Errors::default(),
        }
    }

    pub(crate) fn add(&mut self, record: HistoryRecord) -> Result<(), HistoryError> {
        match record {
            HistoryRecord::Invoke { op, .. } | HistoryRecord::InvokeNamed { op, .. } => {
                if record.sent().and_then(|sent| self.in_flight.insert(op, sent)).is_some() {
                    return Err(HistoryError::Twice(op));
                }
            }
            HistoryRecord::Complete { op, at_ns, outcome } => {
                let sent = self.in_flight.remove(&op).ok_or(HistoryError::NotInFlight(op))?;
                let mut operation = sent.at(sent.sent_ns(), Some(at_ns));
                operation.outcome = outcome.kind();
                self.errors.end(&operation, &outcome);
                self.ended.push(operation);
            }
            HistoryRecord::Shed { due_ns, kind, .. } => {
                let operation = Operation::new(kind, OutcomeKind::Shed, due_ns, None, None);
                self.errors.shed(&operation);
                self.ended.push(operation);
            }
        }
        Ok(())
    }

    pub(crate) fn finish(mut self) -> History {
        for operation in self.in_flight.into_values() {
            self.errors.in_flight(&operation);
            self.ended.push(operation);
        }
        let spilled = Some(Spilled::of(self.storage, self.ended.finish()));
        History {
            error_series: self.errors.take_series(),
            errors: self.errors.finish(),
            spilled,
            ..History::default()
        }
    }
}

impl RunDirectory {
    /// Where an analysis keeps what grows with the number of operations.
    pub fn storage(&self) -> &Storage {
        static MEMORY: Storage = Storage::Memory;
        self.history.spilled.as_ref().map_or(&MEMORY, |spilled| &spilled.storage)
    }

    /// How an analysis collects latencies.
    pub fn precision(&self) -> Precision {
        self.storage().precision()
    }

    /// All operations, with those of the set-up. Unlike [`History::operations`], this also works for a long run.
    pub fn all_rows(&self) -> Rows<'_, Operation> {
        match &self.history.spilled {
            Some(spilled) => spilled.operations.rows(),
            None => self.history.operations.as_slice().into(),
        }
    }

    /// The same for [`Self::load`].
    pub fn rows(&self) -> Rows<'_, Operation> {
        let all = self.all_rows();
        all.skip(all.partition_point(Operation::is_setup))
    }

    /// The same for [`Self::after_warmup`].
    pub fn rows_after_warmup(&self) -> impl Iterator<Item = Operation> + Clone {
        let rows = self.rows();
        let warmups = self.phases().warmups();
        let starts = std::iter::once(0).chain(warmups.iter().map(|warmup| rows.due_before(warmup.1)));
        let ends = warmups.iter().map(|warmup| rows.due_before(warmup.0)).chain([rows.len()]);
        let parts: Vec<_> = starts.zip(ends).map(|(start, end)| rows.slice(start..end)).collect();
        parts.into_iter().flatten()
    }

    /// A copy in which each operation is changed, but is due at the same time.
    pub fn with_operations(&self, change: impl Fn(Operation) -> Operation) -> Self {
        let mut run = self.clone();
        run.history.operations.iter_mut().for_each(|operation| *operation = change(*operation));
        if let Some(spilled) = &mut run.history.spilled {
            let operations = Table::of(&spilled.storage, spilled.operations.rows().iter().map(change));
            *spilled = Spilled::of(spilled.storage.clone(), operations);
        }
        run
    }
}
