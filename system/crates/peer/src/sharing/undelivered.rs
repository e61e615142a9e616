//! Finds out who lacks images of the user, and why.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    fmt, fs,
    time::Duration,
};

use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use veil_client::ClientError;
use veil_directory::PAGE_LIMIT;
use veil_env::files::secret::{self, PRIVATE};
use veil_types::{ImageId, UserName, count_of};
use veil_user::LoggedIn;
use veil_wire::client::rendezvous::{CopyState, Obstacle, Recipient};

use crate::{Library, live_library::off_thread};

/// The shortest time between two checks. A reason is only reported if both find it.
const SHORTEST_PAUSE: Duration = Duration::from_secs(2);
/// The longest. All peers ask the leader at this interval.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// After a check, the next one waits this many times as long as it took, up to [`LONGEST_REST`].
const REST: u32 = 10;
const LONGEST_REST: Duration = Duration::from_secs(20);

/// Why a user lacks images.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "`words` explains them")]
pub enum Reason {
    Unreachable,
    Connection,
    NoSource,
    NotAccepted,
    Quota,
    Storage,
    NotKeeping,
    Pending,
    Offline,
    Kept,
    Unknown,
}

impl Reason {
    /// `None` if the recipient has the file.
    fn of(recipient: &Recipient) -> Option<Self> {
        Some(match recipient.state {
            CopyState::Held => return None,
            CopyState::Offline => Self::Offline,
            CopyState::Kept => Self::Kept,
            CopyState::Pending | CopyState::OldPeer if recipient.is_viewer => Self::Pending,
            CopyState::Pending | CopyState::OldPeer => Self::NotKeeping,
            CopyState::Unknown => Self::Unknown,
            CopyState::Obstructed(Obstacle::Connection) => Self::Connection,
            CopyState::Obstructed(Obstacle::Unreachable) => Self::Unreachable,
            CopyState::Obstructed(Obstacle::NoSource) => Self::NoSource,
            CopyState::Obstructed(Obstacle::NotAccepted) => Self::NotAccepted,
            CopyState::Obstructed(Obstacle::Quota) => Self::Quota,
            CopyState::Obstructed(Obstacle::Storage) => Self::Storage,
        })
    }

    /// Whether somebody has to act, because waiting may not help.
    pub fn needs_action(self) -> bool {
        !matches!(self, Self::NotKeeping | Self::Pending | Self::Offline | Self::Kept | Self::Unknown)
    }

    /// Its name in JSON, and the cause with the next step.
    pub fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Unreachable => (
                "unreachable",
                "neither peer can reach the other. Forward a port on one router (`veil peer --listen`), or add a keeper \
                 that both can reach (`veil keepers add`)",
            ),
            Self::Connection => (
                "connection",
                "the connection has failed. Their peer tries again: keep yours running, and check `veil blocked`",
            ),
            Self::Unknown => {
                ("unknown", "their peer announces only newer images, so it may have these. Ask them")
            }
            Self::NoSource => {
                ("no_source", "no peer with the file is online. Run `veil peer` on the device that has it")
            }
            Self::NotAccepted => (
                "not_accepted",
                "their peer does not fetch your images automatically. They can use `veil fetch`",
            ),
            Self::Quota => (
                "quota",
                "your images exceed a quota of their peer. They can delete some, use `veil fetch`, or raise \
                 `veil peer --quota`",
            ),
            Self::Storage => ("storage", "their peer cannot write the file. Ask them to check their disk"),
            Self::NotKeeping => (
                "not_kept_yet",
                "this keeper is still fetching, or has not agreed, on the page or with `--keep-for`",
            ),
            Self::Pending => ("pending", "their peer is online, and reports no problem"),
            Self::Offline => {
                ("offline", "their peer is offline. Keep yours running until they or a keeper are online")
            }
            Self::Kept => {
                ("kept", "their peer is offline, and gets the file from a keeper if one can reach the other")
            }
        }
    }
}

/// Images that one user was never seen to have, for one reason. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undelivered {
    /// A viewer, a keeper, or the owner on another device.
    pub user: UserName,
    /// Why they lack the images.
    pub reason: Reason,
    /// At least one.
    pub images: BTreeSet<ImageId>,
}

impl Undelivered {
    fn overlaps(&self, other: &Self) -> bool {
        self.user == other.user && self.reason == other.reason && !self.images.is_disjoint(&other.images)
    }
}

impl fmt::Display for Undelivered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let images = count_of(self.images.len() as u32, "image");
        write!(f, "{images} not delivered to {}: {}", self.user, self.reason.words().1)
    }
}

/// Who lacks `only` these images of the user, or any. The flag is false while a new leader may take users for offline.
///
/// # Errors
/// If the cluster does not answer.
pub async fn check(me: &LoggedIn, only: Option<&[ImageId]>) -> Result<(Vec<Undelivered>, bool), ClientError> {
    let images: Vec<ImageId> = match only {
        Some(images) => images.to_vec(),
        None => me.own_images().await?.into_iter().map(|line| line.image).collect(),
    };
    let mut recipients = Vec::new();
    let mut is_settled = true;
    while recipients.len() < images.len() {
        let next: Vec<ImageId> = images.iter().skip(recipients.len()).take(PAGE_LIMIT).copied().collect();
        let (page, settled) = me.client.recipients(next).timeout(me.timeout).await?;
        is_settled &= settled;
        recipients.extend(page);
    }
    let library = Library::of(&me.home, &me.user).ok().filter(Library::exists);
    let is_all = only.is_none();
    let found = off_thread(move || compare(images.into_iter().zip(recipients), library.as_ref(), is_all));
    Ok((found.await.unwrap_or_default(), is_settled))
}

/// The leader only knows the files of peers that are online. So the library remembers who was seen with which, a line each.
fn compare(
    recipients: impl Iterator<Item = (ImageId, Vec<Recipient>)>,
    library: Option<&Library>,
    is_all: bool,
) -> Vec<Undelivered> {
    let path = library.map(|library| library.hidden().join("delivered"));
    let text = path.as_ref().and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default();
    let before: BTreeSet<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let mut delivered = if is_all { BTreeSet::new() } else { before.clone() };
    let mut lacking = BTreeMap::<_, BTreeSet<ImageId>>::new();
    for (image, recipients) in recipients {
        for recipient in recipients {
            let line = format!("{image} {}\n", recipient.user);
            let is_needed_again = match recipient.state {
                CopyState::Obstructed(_) => true,
                // Viewers may delete what they have got.
                CopyState::Pending | CopyState::OldPeer => !recipient.is_viewer,
                _ => false,
            };
            let had_it = before.contains(&line) && !is_needed_again;
            match Reason::of(&recipient).filter(|_| !had_it) {
                Some(reason) => lacking.entry((reason, recipient.user)).or_default().insert(image),
                None => delivered.insert(line),
            };
        }
    }
    if let Some(path) = path.filter(|_| delivered != before)
        && let Err(error) = secret::replace(&path, &String::from_iter(delivered), PRIVATE)
    {
        tracing::debug!("cannot save the delivery status: {error}");
    }
    lacking.into_iter().map(|((reason, user), images)| Undelivered { user, reason, images }).collect()
}

/// A change of what is undelivered.
#[derive(Debug)]
pub struct Report {
    /// All that has lasted for a moment.
    pub all: Vec<Undelivered>,
    /// The part of it that was not reported before.
    pub new: Vec<Undelivered>,
}

/// [Checks](check) after each `hint`, and ever more rarely while nothing changes.
pub async fn follow(
    me: &LoggedIn,
    only: Option<&[ImageId]>,
    hint: &Notify,
    on_report: impl Fn(Report),
) -> Infallible {
    let mut previous: Vec<Undelivered> = Vec::new();
    let mut reported: Vec<Undelivered> = Vec::new();
    let mut pause = SHORTEST_PAUSE;
    loop {
        sleep(SHORTEST_PAUSE).await;
        let began = Instant::now();
        pause = LONGEST_PAUSE.min(2 * pause);
        match check(me, only).await {
            Ok((found, true)) => {
                if found != previous {
                    pause = SHORTEST_PAUSE;
                } else if found.is_empty() {
                    pause = LONGEST_PAUSE;
                }
                let mut all = found.clone();
                all.retain(|one| {
                    !matches!(one.reason, Reason::Pending | Reason::Unknown)
                        && previous.iter().any(|old| old.overlaps(one))
                });
                previous = found;
                if all != reported {
                    let mut new = all.clone();
                    new.retain(|one| !reported.iter().any(|old| old.overlaps(one)));
                    reported.clone_from(&all);
                    on_report(Report { all, new });
                }
            }
            Ok((_, false)) => pause = SHORTEST_PAUSE,
            Err(error) => tracing::debug!("cannot list the undelivered images: {error}"),
        }
        // Keepers may be offline again by the time that the user looks.
        if only.is_none()
            && let Err(error) = Box::pin(me.look_for_copies()).await
        {
            tracing::debug!("cannot look for second copies: {error}");
        }
        sleep(LONGEST_REST.min(began.elapsed() * REST)).await;
        // Continue even without a hint.
        let _ = timeout(pause.saturating_sub(SHORTEST_PAUSE), hint.notified()).await;
    }
}
