//! Sends what the user has asked for while the cluster was away.

use std::{convert::Infallible, time::Duration};

use tokio::time::sleep;
use veil_env::os_error::with_causes;
use veil_user::{Queue, UserError};

use crate::{Event, OnEvent};

/// How often the queue is checked for new changes from commands.
const LOOK: Duration = Duration::from_secs(1);
/// How long the cluster is asked each time.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Delivers the queue now.
pub async fn deliver(queue: &Queue, on_event: &OnEvent) -> Result<(), UserError> {
    queue.deliver(TIMEOUT, |settled| on_event.call(Event::Settled(settled))).await
}

/// Delivers the queue whenever there is something in it and the cluster answers.
pub async fn keep_delivering(queue: Queue, on_event: &OnEvent) -> Infallible {
    loop {
        match deliver(&queue, on_event).await {
            Ok(()) | Err(UserError::Client(_) | UserError::Delivering { .. }) => {}
            Err(error) => tracing::warn!("queued changes are not sent: {}", with_causes(&error)),
        }
        sleep(LOOK).await;
    }
}
