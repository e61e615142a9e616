//! Sends the user's own images to their viewers, and waits until they have them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::time::{Instant, sleep};
use veil_client::ClientError;
use veil_crypto::seal::SealedFile;
use veil_directory::{ImageDetails, SetGrant};
use veil_types::{ImageId, UserName};
use veil_user::{LoggedIn, QueuedChange, Settled, UserError};

use crate::{Accept, Delivery, KeepError, Library, OnEvent, PeerError, Settings, deliveries, run};

/// How often the cluster is asked who has the images.
const LOOK: Duration = Duration::from_millis(500);
/// How long a transfer may take before the user is informed that a viewer does not have the image yet.
const REPORT_AFTER: Duration = Duration::from_secs(5);

/// Why an image is not sent to its viewers.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum SendError {
    /// The cluster refused or did not answer, or a file cannot be used.
    #[error("{0}")]
    User(#[from] UserError),
    /// The library cannot be served.
    #[error("{0}")]
    Peer(#[source] Box<PeerError>),
    /// The image belongs to somebody else.
    #[error("image {image} belongs to {owner}, and only {owner} can send it")]
    NotOwner {
        image: ImageId,
        /// Whose it is.
        owner: UserName,
    },
    /// There is no sealed file to send.
    #[error("the file of image {image} is not in your library")]
    NoFile { image: ImageId },
    /// There is nobody to send it to.
    #[error("no user has views left of image {image}")]
    NoViewers { image: ImageId },
}

impl From<ClientError> for SendError {
    fn from(error: ClientError) -> Self {
        Self::User(error.into())
    }
}

/// Makes sure that an image belongs to the user, and that its sealed file is in the library, from which viewers get it.
/// `file` is the content of the sealed file, if the user has it somewhere else.
///
/// # Errors
/// [`SendError::NotOwner`], [`SendError::NoFile`], or if the cluster does not answer.
pub async fn offer(me: &LoggedIn, image: ImageId, file: Option<&[u8]>) -> Result<ImageDetails, SendError> {
    let details = me.client.image(me.user.clone(), image).timeout(me.timeout).await?;
    if details.owner != me.user {
        return Err(SendError::NotOwner { image, owner: details.owner });
    }
    let library = Library::of(&me.home, &me.user)?;
    if library.intact(me, image, &details.title).await?.is_none() {
        let file = file.ok_or(SendError::NoFile { image })?;
        let cluster = me.client.keys().timeout(me.timeout).await?.cluster;
        SealedFile::read(file)
            .and_then(|file| file.block.verify(&cluster).map(drop))
            .map_err(UserError::from)?;
        let _space = library.room_for(file.len()).map_err(UserError::from)?;
        library.put(image, &details.title, file).map_err(UserError::from)?;
    }
    Ok(details)
}

/// Grants views of an image, and returns the viewers who have to get it: those who are granted views or, if there are
/// none, all users who have views left. `on_settled` gets the results of changes that waited for the cluster.
///
/// # Errors
/// [`SendError::NoViewers`], or if the cluster refuses or does not answer.
pub async fn grant_views(
    me: &LoggedIn,
    details: &ImageDetails,
    grants: &BTreeMap<UserName, u32>,
    on_settled: impl FnMut(Settled),
) -> Result<BTreeSet<UserName>, SendError> {
    let image = details.image;
    if grants.is_empty() {
        let with_views = details.grants.iter().filter(|(_, grant)| grant.left > 0);
        let viewers: BTreeSet<_> = with_views.map(|(viewer, _)| viewer.clone()).collect();
        return if viewers.is_empty() { Err(SendError::NoViewers { image }) } else { Ok(viewers) };
    }
    // Otherwise, an older grant that waits for the cluster would replace a new one later.
    me.queue().deliver(me.timeout, on_settled).await?;
    for (viewer, views) in grants {
        let grant = SetGrant { owner: me.user.clone(), image, viewer: viewer.clone(), views: *views };
        me.client.set_grant(grant.clone()).timeout(me.timeout).await?;
        me.queue().note_done(&QueuedChange::Grant(grant));
    }
    Ok(grants.keys().cloned().collect())
}

/// The state of delivery of each image to each of its viewers, without images about which nothing is known yet.
pub type Deliveries = BTreeMap<ImageId, BTreeMap<UserName, Delivery>>;

/// A report while images are being delivered.
#[derive(Debug)]
pub enum SendProgress<'a> {
    /// The current state of all deliveries.
    Now(&'a Deliveries),
    /// One delivery has made progress, or is stuck.
    Changed {
        /// The image that is delivered.
        image: ImageId,
        /// The user who is to get it.
        viewer: &'a UserName,
        /// The state of the delivery.
        delivery: &'a Delivery,
    },
    /// The cluster does not answer, so the state is unknown. It is asked again.
    Unknown(&'a ClientError),
}

/// Waits until all these viewers have these images, or can get them from a keeper. Meanwhile, serves the user's library
/// whenever no other peer does, and reports its events to `on_event`. Ends early if `on_progress` fails.
///
/// # Errors
/// If the library cannot be served, the user is logged out, or `on_progress` fails.
pub async fn deliver<E: From<SendError>>(
    me: &LoggedIn,
    images: &BTreeMap<ImageId, BTreeSet<UserName>>,
    on_event: OnEvent,
    on_progress: impl FnMut(SendProgress<'_>) -> Result<(), E>,
) -> Result<(), E> {
    tokio::select! {
        delivered = wait(me, images, on_progress) => delivered,
        error = serve(me, on_event) => Err(SendError::Peer(Box::new(error)).into()),
    }
}

/// Serves the library whenever no other peer of the user does. Returns only if that fails.
async fn serve(me: &LoggedIn, on_event: OnEvent) -> PeerError {
    loop {
        let settings = Settings { accept: Accept::Nobody, ..Settings::default() };
        match run(me.clone(), settings, crate::Hooks::default(), on_event.clone(), std::future::pending())
            .await
        {
            // The other peer may end before all viewers have the images.
            Err(PeerError::Keep(KeepError::Taken { .. })) | Ok(()) => sleep(LOOK).await,
            // The task that asks the cluster about the viewers gets the same error.
            Err(PeerError::LoggedOut { .. }) => std::future::pending().await,
            Err(error) => return error,
        }
    }
}

async fn wait<E: From<SendError>>(
    me: &LoggedIn,
    images: &BTreeMap<ImageId, BTreeSet<UserName>>,
    mut on_progress: impl FnMut(SendProgress<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let (began, mut is_away) = (Instant::now(), false);
    let (mut now, mut told) = (Deliveries::new(), Deliveries::new());
    loop {
        match look(me, images, &mut now).await {
            Ok(()) => is_away = false,
            // For instance, the user has logged out.
            Err(error) if !error.is_unanswered() => return Err(SendError::from(error).into()),
            Err(error) => {
                if !is_away {
                    on_progress(SendProgress::Unknown(&error))?;
                }
                is_away = true;
            }
        }
        on_progress(SendProgress::Now(&now))?;
        for (image, viewers) in &now {
            let told = told.entry(*image).or_default();
            for (viewer, delivery) in viewers {
                let may_arrive = *delivery == Delivery::Online && began.elapsed() < REPORT_AFTER;
                if told.get(viewer) != Some(delivery) && !may_arrive {
                    on_progress(SendProgress::Changed { image: *image, viewer, delivery })?;
                    told.insert(viewer.clone(), delivery.clone());
                }
            }
        }
        if images.keys().all(|image| is_delivered(&now, *image)) {
            return Ok(());
        }
        sleep(LOOK).await;
    }
}

/// Updates the state of deliveries that are not complete.
async fn look(
    me: &LoggedIn,
    images: &BTreeMap<ImageId, BTreeSet<UserName>>,
    now: &mut Deliveries,
) -> Result<(), ClientError> {
    for (image, viewers) in images {
        if is_delivered(now, *image) {
            continue;
        }
        let found = deliveries(&me.client, (&me.user, *image), viewers.iter().cloned(), me.timeout).await?;
        now.extend(found.map(|found| (*image, found)));
    }
    Ok(())
}

fn is_delivered(now: &Deliveries, image: ImageId) -> bool {
    now.get(&image).is_some_and(|viewers| viewers.values().all(Delivery::is_done))
}
