//! Carries out changes that were requested while the cluster did not answer: exactly once, as soon as it answers again.
//!
//! A change is queued if the cluster does not answer. [Delivering](Queue::deliver) the queue records the id of each
//! request before it is sent. The directory answers a known id with its first answer, so nothing takes effect twice,
//! even if the program is killed. Changes are made in the order in which they were requested.

mod change;
mod file;
mod overruled;
pub(crate) mod revocation;

use std::{
    cell::{Cell, RefCell},
    fmt,
    path::PathBuf,
    time::Duration,
};

use futures_util::{StreamExt as _, stream};
use tokio::time::Instant;
use veil_client::ClientError;
use veil_directory::{AnswerRequest, Refusal, check_note};
use veil_env::{FileError, moment, system_clock};
use veil_types::RequestId;

use self::file::MAX_WAITING;
use crate::{
    LoggedIn, UserError,
    device::pending::{Outcome, Turn, is_out_of_time, lock, outcome},
};

pub use self::{change::QueuedChange, file::Waiting};

/// The changes of a user that wait for the cluster.
#[derive(Clone)]
pub struct Queue {
    me: LoggedIn,
    folder: PathBuf,
    /// The folder in which revocations are remembered.
    pub(crate) hints: PathBuf,
}

/// What has happened to a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Submitted {
    /// It is done.
    Done,
    /// The cluster does not answer. The change waits in the queue.
    Queued,
}

/// A change that has left the queue. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settled {
    /// The change as it was queued.
    pub waiting: Waiting,
    /// How it ended.
    pub end: SettledAs,
}

/// How a queued change ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettledAs {
    /// It was done.
    Done,
    /// The directory refused it.
    Refused(Refusal),
    /// It may have taken effect long ago, which can no longer be determined. It is not repeated.
    Unknown,
    /// It was dropped, because it could have undone a later revocation.
    Overruled,
}

impl fmt::Display for Settled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Waiting { since_ms, change, .. } = &self.waiting;
        let at = moment(*since_ms);
        match &self.end {
            SettledAs::Done => write!(f, "done now, queued at {at}: {change}"),
            SettledAs::Refused(refusal) => write!(f, "refused, queued at {at}: {change}: {refusal}"),
            SettledAs::Overruled => write!(
                f,
                "dropped, queued at {at}: {change}: that could undo a later revocation or block. If you still want it, \
                 grant the views again"
            ),
            SettledAs::Unknown => write!(
                f,
                "outcome unknown, and not tried again, queued at {at}: {change}. `veil describe` \
                 shows the views of an image"
            ),
        }
    }
}

impl LoggedIn {
    /// The user's queue.
    pub fn queue(&self) -> Queue {
        let folder = self.home.folder().join("queue").join(self.user.as_str());
        Queue { me: self.clone(), folder, hints: self.hints() }
    }

    /// Requests a change, after those in the queue. If the cluster does not answer, queues it. `on_settled` is called
    /// with the results of the other changes.
    ///
    /// # Errors
    /// If the cluster refuses, or the change cannot be queued.
    pub async fn submit(
        &self,
        change: QueuedChange,
        on_settled: impl FnMut(Settled),
    ) -> Result<Submitted, UserError> {
        if let QueuedChange::Answer(AnswerRequest { image, user, views: None, .. }) = &change {
            // Before the other user can learn of it and ask again.
            self.home.note_refused(&self.user, [(*image, user.clone())])?;
        }
        let queue = self.queue();
        match queue.deliver(self.timeout, on_settled).await {
            Ok(()) => {}
            Err(UserError::Delivering { .. }) => return queue.add(change, None),
            Err(UserError::Client(error)) if error.is_unanswered() => return queue.add(change, None),
            Err(error) => return Err(error),
        }
        let turn = Turn { request: self.client.request_id(), again: false };
        match change.ask(&self.client, turn, Instant::now() + self.timeout).await {
            Ok(()) => {
                queue.note_done(&change);
                Ok(Submitted::Done)
            }
            Err(error) if error.is_unanswered() => {
                let is_open = matches!(error, ClientError::OutcomeUnknown { .. });
                queue.add(change, is_open.then_some(turn.request))
            }
            Err(error) => {
                if matches!(&error, ClientError::Refused(refusal) if refusal.is_remembered()) {
                    self.note_ineffective(change.as_revocation());
                }
                Err(error.into())
            }
        }
    }
}

impl Queue {
    /// The changes that wait, in order.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn waiting(&self) -> Result<Vec<Waiting>, UserError> {
        Ok(file::read(&self.folder)?.waiting)
    }

    fn add(&self, change: QueuedChange, attempt: Option<RequestId>) -> Result<Submitted, UserError> {
        // The cluster would refuse it only later. In the meantime, it could make the file larger than the limit for
        // reading.
        if let QueuedChange::Ask(ask) = &change {
            check_note(&ask.note).map_err(ClientError::from)?;
        }
        file::change(&self.folder, |content| {
            if content.waiting.len() >= MAX_WAITING {
                return Err(UserError::QueueFull { limit: MAX_WAITING });
            }
            content.add(change, system_clock()(), attempt);
            Ok(Submitted::Queued)
        })?
    }

    /// Queues all of these changes, or none.
    pub(crate) fn add_all(&self, changes: &[QueuedChange]) -> Result<Submitted, UserError> {
        file::change(&self.folder, |content| {
            if content.waiting.len() + changes.len() > MAX_WAITING {
                return Err(UserError::QueueFull { limit: MAX_WAITING });
            }
            for change in changes {
                content.add(change.clone(), system_clock()(), None);
            }
            Ok(Submitted::Queued)
        })?
    }

    /// Removes a change from the queue and returns it. `None` if no change has this number. If it [may have been
    /// done](Waiting::is_open), that is not undone.
    ///
    /// # Errors
    /// If the file cannot be changed.
    pub fn cancel(&self, number: u64) -> Result<Option<Waiting>, UserError> {
        file::change(&self.folder, |content| {
            let at = content.waiting.iter().position(|waiting| waiting.number == number)?;
            Some(content.waiting.remove(at))
        })
    }

    /// Carries out the queued changes, in order, until the queue is empty. `on_settled` is called for each change that
    /// leaves the queue.
    ///
    /// # Errors
    /// If the cluster does not answer, another program delivers the queue for too long, or a file cannot be used. The
    /// rest stays in the queue.
    pub async fn deliver(
        &self,
        timeout: Duration,
        mut on_settled: impl FnMut(Settled),
    ) -> Result<(), UserError> {
        let deadline = Instant::now() + timeout;
        self.compare_with_directory(deadline).await?;
        Box::pin(self.drop_overruled(deadline, &mut on_settled)).await?;
        let ask = async |change: &QueuedChange, turn: Turn| change.ask(&self.me.client, turn, deadline).await;
        self.deliver_by(ask, timeout, on_settled).await
    }

    /// Asks the cluster about the first change. Until it answers, no attempt is recorded, because one that is left open may
    /// cost the change. Also forgets attempts that are too old to be repeated, if the directory shows that they had no effect.
    async fn compare_with_directory(&self, deadline: Instant) -> Result<(), UserError> {
        for (at, Waiting { number, since_ms, attempt, change }) in self.waiting()?.into_iter().enumerate() {
            let is_too_old = attempt.is_some_and(is_out_of_time);
            if at > 0 && !is_too_old {
                continue;
            }
            if change.is_undone(&self.me.client, since_ms, deadline).await? && is_too_old {
                file::change(&self.folder, |content| {
                    // Another program may have made a new attempt.
                    let is_same =
                        |waiting: &&mut Waiting| (waiting.number, waiting.attempt) == (number, attempt);
                    content.waiting.iter_mut().filter(is_same).for_each(|waiting| waiting.attempt = None);
                })?;
            }
        }
        Ok(())
    }

    async fn deliver_by(
        &self,
        mut ask: impl AsyncFnMut(&QueuedChange, Turn) -> Result<(), ClientError>,
        timeout: Duration,
        mut on_settled: impl FnMut(Settled),
    ) -> Result<(), UserError> {
        if self.is_empty()? {
            return Ok(());
        }
        let path = self.folder.join("delivering");
        let lock = lock(&path, timeout).await.map_err(FileError::at(&path))?;
        let _lock = lock.ok_or(UserError::Delivering { waited: timeout })?;
        loop {
            let waiting = self.waiting()?.into_iter().next();
            if let Some(first) = self.revocations()?.into_iter().next()
                && waiting.as_ref().is_none_or(|waiting| first.number < waiting.number)
            {
                Box::pin(self.settle_revocation(first, timeout)).await?;
                continue;
            }
            let Some(waiting) = waiting else { return Ok(()) };
            // `None` if it was cancelled in the meantime.
            if let Some(end) = self.settle(&waiting, &mut ask).await? {
                // The outage may have ended with a restore that lacks the grant.
                if let Some((image, whom, 0)) = waiting.change.views_set() {
                    self.me.note_unrecorded(image, &whom);
                }
                if end != SettledAs::Done {
                    self.me.note_ineffective(waiting.change.as_revocation());
                }
                self.cancel(waiting.number)?;
                on_settled(Settled { waiting, end });
            }
        }
    }

    /// Repeats one change until its outcome is certain. `None` if it is no longer in the queue.
    async fn settle(
        &self,
        waiting: &Waiting,
        ask: &mut impl AsyncFnMut(&QueuedChange, Turn) -> Result<(), ClientError>,
    ) -> Result<Option<SettledAs>, UserError> {
        let Waiting { number, ref change, attempt: mut earlier, .. } = *waiting;
        loop {
            if earlier.is_some_and(is_out_of_time) {
                if !change.is_revocation() {
                    return Ok(Some(SettledAs::Unknown));
                }
                earlier = None;
            }
            let request = earlier.unwrap_or_else(|| self.me.client.request_id());
            if !self.note(number, Some(request))? {
                return Ok(None);
            }
            let Err(error) = ask(change, Turn { request, again: earlier.is_some() }).await else {
                self.note_done(change);
                return Ok(Some(SettledAs::Done));
            };
            match (outcome(&error, earlier), error) {
                (Outcome::None, ClientError::Refused(refusal)) => {
                    return Ok(Some(SettledAs::Refused(refusal)));
                }
                // Certainly not done, so the next attempt counts as the first one.
                (Outcome::None, error) => {
                    self.note(number, None)?;
                    return Err(error.into());
                }
                (Outcome::Open, error @ ClientError::Refused(_)) if earlier.is_none() => {
                    self.note(number, None)?;
                    return Err(error.into());
                }
                (Outcome::Open, error) => return Err(error.into()),
                (Outcome::OutOfReach, _) if !change.is_revocation() => return Ok(Some(SettledAs::Unknown)),
                (Outcome::OutOfReach | Outcome::Outdated, _) => earlier = None,
            }
        }
    }

    /// Remembers which request may have done a change. Returns `false` if the change is not in the queue any more.
    fn note(&self, number: u64, attempt: Option<RequestId>) -> Result<bool, UserError> {
        file::change(&self.folder, |content| {
            let waiting = content.waiting.iter_mut().find(|waiting| waiting.number == number);
            waiting.map(|waiting| waiting.attempt = attempt).is_some()
        })
    }
}

impl Waiting {
    /// Whether it may have been done already.
    pub fn is_open(&self) -> bool {
        self.attempt.is_some()
    }
}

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

#[cfg(test)]
mod tests;
