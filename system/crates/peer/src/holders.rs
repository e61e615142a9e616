//! Finds online users who have an image.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use veil_client::{Client, ClientError};
use veil_types::ImageId;
use veil_wire::client::Holder;

/// The first pause before a new leader is asked again. Each one is twice as long as the one before.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Asks the leader who has an image and is online. Right after its election, the leader does not know this yet. Then it
/// is asked again until it does, or until it names a user for whom `who_counts` is true, but not longer than `limit`.
pub async fn who_has(
    client: &Client,
    image: ImageId,
    limit: Duration,
    who_counts: impl Fn(&Holder) -> bool,
) -> Result<Vec<Holder>, ClientError> {
    let (deadline, mut pause) = (Instant::now() + limit, FIRST_PAUSE);
    loop {
        let (holders, settled) = client.holders(image).deadline(deadline).await?;
        if settled || holders.iter().any(&who_counts) || Instant::now() + pause >= deadline {
            return Ok(holders);
        }
        veil_env::debug!("a new leader does not know yet who has image {image}");
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(2 * pause);
    }
}
