//! A user fetches a sealed image from a peer that has it, and keeps it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use crate::peer::{Libraries, identity::key_pair, libraries::root_of};
use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::{Instant, sleep_until, timeout_at};
use veil_client::{Client, ClientError};
use veil_directory::Refusal;
use veil_env::network::Tcp;
use veil_peer::{DownloadError, Downloaded, Downloads};
use veil_types::{ImageId, UserName};
use veil_user::UserError;

use crate::{Done, Operation, Planned, WorkloadState, outcome_among_others, published::Published};

/// The maximum number of images that can be fetched; the newest ones are kept.
const MAX_SHARED: usize = 1_024;
/// How many images are tried in the search for one whose viewer can fetch it.
const TRIES: usize = 8;
/// One in this many fetches is attempted by a user who was never given views.
const STRANGER_ONE_IN: u32 = 8;
/// The pause after no peer has delivered the file.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);

/// Fetches a sealed image.
#[derive(Debug)]
pub struct Fetch {
    pub(crate) viewer: UserName,
    pub(crate) published: Arc<Published>,
    /// The number of the operation, which is part of the names of incomplete files.
    pub(crate) op: u64,
}

/// The images that owners pass on to others.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    images: Vec<Arc<Published>>,
    /// The total number of images so far.
    count: usize,
}

impl Shared {
    /// Whether there is nothing to fetch yet.
    pub(crate) fn is_empty(&self) -> bool {
        self.images.is_empty()
    }

    /// Adds an image. If there is no room, it replaces the oldest one.
    pub(crate) fn add(&mut self, image: Arc<Published>) {
        match self.images.get_mut(self.count % MAX_SHARED) {
            Some(oldest) => *oldest = image,
            None => self.images.push(image),
        }
        self.count += 1;
    }

    /// Selects an image, and a user whose key is known: usually a viewer. If there are no images, it selects one that
    /// does not exist.
    pub(crate) fn any(state: &WorkloadState, rng: &mut impl Rng) -> (Arc<Published>, UserName) {
        let picked = state.memory::<Self>().lock().pick(state, rng);
        picked.unwrap_or_else(|| {
            let nothing = state.nothing(rng);
            let viewer = nothing.viewers[0].user.clone();
            (nothing, viewer)
        })
    }

    fn pick(&self, state: &WorkloadState, rng: &mut impl Rng) -> Option<(Arc<Published>, UserName)> {
        for _ in 0..TRIES {
            let published = self.images.get(rng.random_range(0..self.images.len().max(1)))?;
            let user = match rng.random_range(0..STRANGER_ONE_IN) {
                0 => state.any_user(rng),
                _ => published.viewers[rng.random_range(0..published.viewers.len())].user.clone(),
            };
            if user != published.owner && state.keeps_key(&user) {
                return Some((published.clone(), user));
            }
        }
        // Most users change their keys. Each of these images has a viewer who does not.
        let published = self.images.last()?;
        let viewer = published.viewers.iter().find(|viewer| state.keeps_key(&viewer.user))?;
        Some((published.clone(), viewer.user.clone()))
    }
}

impl Operation for Fetch {
    fn choose(planned: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        let (published, viewer) = Shared::any(state, rng);
        Self { viewer, published, op: planned.op }
    }

    fn call(&self) -> Call {
        Call::Fetch { viewer: self.viewer.to_string(), image: self.published.image }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        self.fetch(client, state, deadline).await.0
    }
}

impl Fetch {
    /// Fetches the file into the viewer's library, from where others can fetch it. Also returns its path.
    pub(crate) async fn fetch(
        self,
        client: &Client,
        state: &WorkloadState,
        deadline: Instant,
    ) -> (Done, Option<PathBuf>) {
        let Self { viewer, published, op } = self;
        let Some(libraries) = state.libraries.clone() else {
            return (Done::now(Outcome::Failed("there are no peers".to_owned())), None);
        };
        let folder = libraries.library(&viewer).folder().to_owned();
        let incoming = folder.join(format!("fetch-{op}.png"));
        let client = state.client_of(&viewer, client);
        let downloaded = match fs::create_dir_all(&folder) {
            Ok(()) => download(client, &libraries, &viewer, (published.image, &incoming), deadline).await,
            Err(error) => Err(Failed::Otherwise(error.to_string())),
        };
        let (image, root) = (published.image, published.root);
        let kept = match downloaded {
            Err(failed) => Err(failed),
            Ok(Downloaded { from, .. }) => {
                let keeping = tokio::task::spawn_blocking(move || {
                    let (path, found) = keep(&libraries, &viewer, image, &incoming)?;
                    Ok((path, root.map(|root| root == found)))
                });
                let kept: io::Result<_> =
                    keeping.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
                let kept = kept.map_err(|error| Failed::Otherwise(error.to_string()));
                kept.map(|(path, intact)| (path, Reply::Fetched { sources: from.len() as u32, intact }))
            }
        };
        match kept {
            Ok((path, reply)) => (Done::now(Outcome::Ok(reply)), Some(path)),
            Err(failed) => (Done::now(failed.outcome()), None),
        }
    }
}

/// Why nothing was fetched. In any case, the directory is unchanged.
pub(crate) enum Failed {
    Refused(Refusal),
    Otherwise(String),
}

impl Failed {
    pub(crate) fn outcome(self) -> Outcome {
        let refusal = match self {
            Self::Otherwise(reason) => return Outcome::Failed(reason),
            Self::Refused(refusal) => refusal,
        };
        // Views may be changed or used up at the same time, and strangers have none.
        let expected =
            |refusal: &Refusal| matches!(refusal, Refusal::QuotaUsedUp { .. } | Refusal::NoGrant { .. });
        outcome_among_others(Err(ClientError::Refused(refusal)), expected)
    }
}

/// Prepares fetches for a user until `deadline`. `client` uses the session of this user.
pub(crate) async fn downloads(
    client: Client,
    viewer: &UserName,
    deadline: Instant,
) -> Result<Downloads, Failed> {
    let cluster = match client.keys().deadline(deadline).await {
        Ok(keys) => keys.cluster,
        Err(ClientError::Refused(refusal)) => return Err(Failed::Refused(refusal)),
        Err(error) => return Err(Failed::Otherwise(error.to_string())),
    };
    let (key, network) = (key_pair(viewer, 0), Arc::new(Tcp::default()));
    let left = deadline.saturating_duration_since(Instant::now());
    Ok(Downloads::with_key(client, viewer.clone(), key, cluster, network, left))
}

/// Asks for holders until one of them delivers the file. The pieces that one holder has sent are used when another one
/// continues.
async fn download(
    client: Client,
    libraries: &Libraries,
    viewer: &UserName,
    (image, incoming): (ImageId, &Path),
    deadline: Instant,
) -> Result<Downloaded, Failed> {
    let (library, downloads) = (libraries.library(viewer), downloads(client, viewer, deadline).await?);
    let mut last = String::new();
    let failed = loop {
        let mut ignore = |_| {};
        let attempt = downloads.download(image, incoming.to_owned(), Some(&library), &mut ignore);
        match timeout_at(deadline, attempt).await {
            Ok(Ok(downloaded)) => return Ok(downloaded),
            Ok(Err(DownloadError::User(UserError::Client(ClientError::Refused(refusal))))) => {
                break Failed::Refused(refusal);
            }
            Ok(Err(error)) if error.is_final() => break Failed::Otherwise(error.to_string()),
            Ok(Err(error)) => last = format!(": {error}"),
            Err(_) => {}
        }
        if Instant::now() >= deadline {
            break Failed::Otherwise(format!("not fetched in time{last}"));
        }
        sleep_until((Instant::now() + PAUSE).min(deadline)).await;
    };
    // Another operation would not find these files. They may not exist.
    for ending in ["part", "part.info"] {
        let _ = fs::remove_file(incoming.with_added_extension(ending));
    }
    Err(failed)
}

/// Moves a complete file into the library. Also returns the hash of the file on disk.
fn keep(
    libraries: &Libraries,
    viewer: &UserName,
    image: ImageId,
    incoming: &Path,
) -> io::Result<(PathBuf, [u8; 32])> {
    let found = root_of(incoming, image, viewer)?;
    let path = libraries.library(viewer).path_for(image, "");
    fs::rename(incoming, &path)?;
    libraries.hold(viewer, image)?;
    Ok((path, found))
}
