//! Fetches the user's own images from the user's other devices.

use std::{convert::Infallible, sync::Arc, time::Duration};

use tokio::{task::JoinSet, time::sleep};
use veil_client::ClientError;
use veil_user::LoggedIn;

use super::arrivals::Arrivals;
use crate::{Accept, event::Subject, live_library::LiveLibrary};

/// How often the cluster is asked whether another device is online, or has something new.
const LOOK: Duration = Duration::from_secs(10);
/// After this many looks, all images are compared although no device offers a new one. Devices offer only their newest.
const LOOKS_UNTIL_ALL: u32 = 30;

/// Fetches the images that another device of the user has sealed, while such a device is online.
pub async fn follow_other_devices(
    me: LoggedIn,
    accept: Accept,
    library: LiveLibrary,
    arrivals: Arc<Arrivals>,
) -> Infallible {
    if accept == Accept::Nobody {
        return std::future::pending().await;
    }
    // Dropped together with this future.
    let mut tasks = JoinSet::new();
    let mut offered = Vec::new();
    let mut looks = 0;
    loop {
        while tasks.try_join_next().is_some() {}
        if let Ok((mut devices, _)) = me.client.locate(me.user.clone()).await {
            devices.retain(|device| device.session != me.session.token.id());
            looks = (looks + 1) % LOOKS_UNTIL_ALL;
            let is_due = !devices.is_empty() && (devices != offered || looks == 0);
            match if is_due { missing(&me, &library).await } else { Ok(Vec::new()) } {
                Ok(subjects) => {
                    for subject in subjects.into_iter().filter(|subject| !arrivals.hurry(subject.image)) {
                        let arrivals = arrivals.clone();
                        tasks.spawn(async move { arrivals.fetch(subject).await });
                    }
                    offered = devices;
                }
                Err(error) => veil_env::debug!("the images of other devices are not known: {error}"),
            }
        }
        sleep(LOOK).await;
    }
}

/// The user's images that are not here, and were not deleted here, newest first.
async fn missing(me: &LoggedIn, library: &LiveLibrary) -> Result<Vec<Subject>, ClientError> {
    let lines = me.own_images().await?;
    let mut known = library.deleted().await.unwrap_or_default();
    known.extend(library.images());
    let missing = lines.into_iter().rev().filter(|line| !known.contains(&line.image));
    let images: Vec<_> = missing.clone().map(|line| line.image).collect();
    // If this fails, the peer's next comparison of its journal fetches them.
    let _ = me.fetch_receipts(&images, me.timeout).await;
    Ok(missing.map(|line| Subject { image: line.image, title: line.title, owner: line.owner }).collect())
}
