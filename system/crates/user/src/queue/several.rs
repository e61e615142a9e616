//! Requests many changes at once.

use std::cell::{Cell, RefCell};

use futures_util::{StreamExt as _, stream};

use super::{QueuedChange, Settled, Submitted};
use crate::{LoggedIn, UserError};

/// How many requests are in flight at a time.
pub(crate) const AT_A_TIME: usize = 16;

impl LoggedIn {
    /// [Submits](Self::submit) changes that do not depend on each other. If one has to wait for the cluster, the rest
    /// is queued at once. One that is refused does not keep the others from being made.
    ///
    /// # Errors
    /// The first one, if any change was refused or could not be queued.
    pub async fn submit_all(
        &self,
        changes: Vec<QueuedChange>,
        mut on_settled: impl FnMut(Settled),
    ) -> Result<Submitted, UserError> {
        let queue = self.queue();
        let waits = Cell::new(match queue.deliver(self.timeout, &mut on_settled).await {
            Ok(()) => false,
            Err(UserError::Delivering { .. }) => true,
            Err(UserError::Client(error)) if error.is_unanswered() => true,
            Err(error) => return Err(error),
        });
        let on_settled = RefCell::new(on_settled);
        let each = stream::iter(changes).map(async |change| {
            let submitted = match waits.get() {
                true => queue.add(change, None)?,
                false => self.submit(change, |settled| on_settled.borrow_mut()(settled)).await?,
            };
            waits.set(waits.get() || submitted == Submitted::Queued);
            Ok(())
        });
        let results: Vec<Result<(), UserError>> = each.buffer_unordered(AT_A_TIME).collect().await;
        results.into_iter().collect::<Result<(), _>>()?;
        Ok(if waits.get() { Submitted::Queued } else { Submitted::Done })
    }
}
