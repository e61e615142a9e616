//! The events that a running peer reports to its user.

use std::{fmt, path::PathBuf, sync::Arc, time::Duration};

use veil_types::{ImageId, UserName, count_of, one_line, shown};
use veil_user::Settled;

/// The function that is called for each [`Event`].
#[derive(Clone)]
pub struct OnEvent(Arc<dyn Fn(Event) + Send + Sync>);

impl OnEvent {
    /// Calls this function.
    pub fn new(call: impl Fn(Event) + Send + Sync + 'static) -> Self {
        Self(Arc::new(call))
    }

    /// Reports an event.
    pub fn call(&self, event: Event) {
        (self.0)(event);
    }
}

impl fmt::Debug for OnEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OnEvent")
    }
}

/// An image of somebody else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// Its id in the directory.
    pub image: ImageId,
    /// Its title; may be empty.
    pub title: String,
    /// Who owns it.
    pub owner: UserName,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.title.as_str() {
            "" => write!(f, "image {} of {}", self.image, self.owner),
            title => write!(f, "\"{}\" of {}", one_line(title), self.owner),
        }
    }
}

/// Something that has happened. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields speak for themselves")]
pub enum Event {
    /// Others can reach the peer.
    Online {
        user: UserName,
        /// The addresses that are announced to others, separated by commas. The cluster adds the one from which it sees
        /// the peer.
        address: String,
        /// The address at which it listens. It may be behind a router.
        listening: String,
        /// The folder with the library.
        library: PathBuf,
        /// Number of images in it.
        images: usize,
    },
    /// The library does not have all images that the user has sealed. Viewers wait for them in vain.
    NotHere {
        /// How many are missing.
        images: usize,
        /// The folder with the library.
        library: PathBuf,
    },
    /// There are more images than the cluster lists for a peer.
    NotAllAnnounced {
        /// Number of images that the peer can pass on.
        images: usize,
        /// How many are announced: the newest.
        limit: usize,
    },
    /// More of an image has arrived. Reported at most once per second, and not when the file is complete.
    Progress {
        subject: Subject,
        /// Number of bytes that are here and verified.
        verified: u64,
        /// Length of the file, bytes.
        total: u64,
    },
    /// An image has arrived.
    Arrived {
        subject: Subject,
        /// Where it is now.
        path: PathBuf,
        bytes: u64,
        /// How long it took since the peer had learned of it.
        took: Duration,
        /// Who has sent it, and the address at which each was reached.
        from: Vec<(UserName, String)>,
    },
    /// Nobody who has an image is online. It will be fetched later.
    Waiting { subject: Subject },
    /// An image could not be fetched for the first time, although somebody who has it is online. It is tried again.
    Failing {
        subject: Subject,
        /// What went wrong.
        reason: String,
    },
    /// A peer has misbehaved. It is not asked again for a while, and others are asked instead.
    Banned {
        /// Whose peer it is.
        user: UserName,
        address: String,
        /// What it did.
        reason: String,
        /// How long it is not asked.
        lasts: Duration,
    },
    /// An image was granted that is not fetched automatically. Reported once.
    NotAccepted { subject: Subject },
    /// Strangers have sent too much.
    TooMuch {
        /// The image that was not fetched.
        subject: Subject,
        /// Maximum size of all images of strangers, bytes.
        limit: u64,
    },
    /// An image will not be fetched any more.
    Abandoned {
        subject: Subject,
        /// Why the last attempt failed.
        reason: String,
    },
    /// The cluster cannot be reached. The peer keeps trying, and goes on serving.
    ClusterAway {
        /// What was tried last.
        reason: String,
    },
    /// The cluster answers again.
    ClusterBack,
    /// Somebody has asked for views of an image of the user, and was granted some by a rule.
    Answered {
        subject: Subject,
        /// Who has asked.
        user: UserName,
        /// How many views they have now.
        views: u32,
    },
    /// A change that waited for the cluster has left the queue.
    Settled(Settled),
    /// New photos in a folder are sealed from now on.
    Watching {
        folder: PathBuf,
        /// How many files were there before. They are left alone.
        before: usize,
    },
    /// A photo from the watched folder was sealed.
    Sealed { path: PathBuf, image: ImageId, title: String },
    /// A file in the watched folder is not sealed.
    LeftOut {
        path: PathBuf,
        /// Why it is not sealed.
        reason: String,
    },
    /// Photos in the watched folder cannot be sealed at the moment. The peer keeps trying.
    SealingFails {
        folder: PathBuf,
        /// What went wrong.
        reason: String,
    },
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Online { user, address, library, images, .. } => {
                let noun = if *images == 1 { "image" } else { "images" };
                let address = address.replace(',', " and ");
                write!(
                    f,
                    "{user} is online at {address} until Ctrl-C; {} has {images} {noun}",
                    shown(library)
                )
            }
            Self::NotHere { images, library } => write!(
                f,
                "viewers cannot get {} of yours from here yet: unless other peers have them, copy the sealed files to {}",
                count_of(*images as u32, "image"),
                shown(library)
            ),
            Self::NotAllAnnounced { images, limit } => write!(
                f,
                "only {limit} of {images} images are announced, the newest first and those of strangers last: of the rest, \
                 others find your own here, and not those of other users"
            ),
            Self::Progress { subject, verified, total } => {
                write!(f, "{subject}: {} % of {total} bytes are here", 100 * verified / total.max(&1))
            }
            Self::Arrived { subject, bytes, took, from, .. } => {
                let from: Vec<_> =
                    from.iter().map(|(user, address)| format!("{user} at {address}")).collect();
                write!(
                    f,
                    "{subject} is here: {bytes} bytes from {} in {} ms",
                    from.join(" and "),
                    took.as_millis()
                )
            }
            Self::Waiting { subject } => {
                write!(f, "{subject} comes later: nobody who has it is online")
            }
            Self::Failing { subject, reason } => write!(f, "{subject} comes later: {reason}"),
            Self::Banned { user, address, reason, lasts } => {
                let minutes = lasts.as_secs() / 60;
                write!(f, "{user} at {address} is skipped for {minutes} minutes: {reason}")
            }
            Self::NotAccepted { subject } => {
                write!(f, "{subject} can be fetched: `veil fetch {}`", subject.image)
            }
            Self::TooMuch { subject, limit } => write!(
                f,
                "{subject} was not fetched, because images of strangers take {limit} bytes already: `veil fetch {}`",
                subject.image
            ),
            Self::Abandoned { subject, reason } => write!(f, "{subject} was not fetched: {reason}"),
            Self::ClusterAway { reason } => {
                write!(f, "the cluster does not answer, and is asked again: {reason}")
            }
            Self::ClusterBack => f.write_str("the cluster answers again"),
            Self::Answered { subject, user, views } => {
                let views = count_of(*views, "view");
                write!(f, "{user} has asked for views of {subject}, and has {views} now by your rules")
            }
            Self::Settled(settled) => write!(f, "{settled}"),
            Self::Watching { folder, before } => {
                write!(f, "new photos in {} are sealed", shown(folder))?;
                match before {
                    0 => Ok(()),
                    1 => f.write_str("; a file that was there before is not"),
                    _ => write!(f, "; {before} files that were there before are not"),
                }
            }
            Self::Sealed { path, image, .. } => write!(f, "{} is sealed: image {image}", shown(path)),
            Self::LeftOut { path, reason } => write!(f, "{} is not sealed: {reason}", shown(path)),
            Self::SealingFails { folder, reason } => {
                write!(f, "new photos in {} are sealed later: {reason}", shown(folder))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_sentences() {
        let subject = Subject { image: ImageId(1), title: "Lake".to_owned(), owner: "anna".parse().unwrap() };
        let (bytes, took, from) =
            (1_400_000, Duration::from_millis(35), vec![("anna".parse().unwrap(), "10.0.0.1:7".to_owned())]);
        let arrived = Event::Arrived { subject: subject.clone(), path: PathBuf::new(), bytes, took, from };
        assert_eq!(
            arrived.to_string(),
            "\"Lake\" of anna is here: 1400000 bytes from anna at 10.0.0.1:7 in 35 ms"
        );
        let progress = Event::Progress { subject: subject.clone(), verified: 1_399_999, total: 1_400_000 };
        assert_eq!(progress.to_string(), "\"Lake\" of anna: 99 % of 1400000 bytes are here");
        let untitled = Subject { title: String::new(), ..subject };
        let waiting = Event::Waiting { subject: untitled }.to_string();
        assert!(
            waiting.starts_with("image 00000000000000000000000000000001 of anna comes later"),
            "{waiting}"
        );
    }
}
