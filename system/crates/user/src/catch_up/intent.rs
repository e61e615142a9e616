//! Folds the entries of a journal into what the user has wanted last. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use veil_directory::{
    Change, REQUEST_WINDOW_MS, Role, Withdraw,
    extension::{
        ExtensionCommand,
        album::{AlbumId, Share},
        recovery::Undelete,
    },
};
use veil_types::ImageId;

use crate::{
    UserOrGroup,
    journal::{Entry, Noted},
    split_title,
};

/// The outcome of a sequence of changes.
#[derive(Default)]
pub(super) struct Intent {
    /// The views that were set last; `None` for those that an image was sealed with.
    pub(super) views: BTreeMap<ImageId, BTreeMap<UserOrGroup, Option<u32>>>,
    /// The revocations among them of which no grant is known.
    pub(super) ungranted: BTreeSet<(ImageId, UserOrGroup)>,
    /// Those that only took the image back from everybody, and so bar nobody.
    pub(super) cleared: BTreeSet<(ImageId, UserOrGroup)>,
    /// When each image was deleted last.
    pub(super) withdrawn: BTreeMap<ImageId, u64>,
    /// The images that were brought back after that.
    pub(super) undeleted: BTreeMap<ImageId, Undelete>,
    /// The names and descriptions that photos were given last, and the names of albums.
    pub(super) described: BTreeMap<ImageId, (String, String)>,
    pub(super) renamed: BTreeMap<AlbumId, String>,
    /// The album to which a photo was moved last.
    pub(super) albums: BTreeMap<ImageId, Option<String>>,
    /// The last change of each other subject.
    pub(super) others: BTreeMap<String, Change>,
}

impl Intent {
    fn set(&mut self, image: ImageId, whom: UserOrGroup, views: u32) {
        self.ungranted.remove(&(image, whom.clone()));
        self.cleared.remove(&(image, whom.clone()));
        self.views.entry(image).or_default().insert(whom, Some(views));
    }

    fn revoke_if_granted(&mut self, image: ImageId, whom: UserOrGroup) {
        if self.views.entry(image).or_default().insert(whom.clone(), Some(0)).is_none() {
            self.ungranted.insert((image, whom));
        }
    }

    pub(super) fn add(&mut self, Entry { at_ms, change }: Entry) {
        match change {
            Noted::Base(ref change) if let Change::Withdraw(Withdraw { image, .. }) = **change => {
                self.withdrawn.insert(image, at_ms);
                self.undeleted.remove(&image);
                // Whom it was taken back from matters again if it is undeleted.
                self.views.entry(image).and_modify(|all| all.retain(|_, views| *views == Some(0)));
            }
            Noted::Extension(ExtensionCommand::Undelete(undelete)) if undelete.since_ms.is_none() => {
                // Another device may have deleted it.
                self.withdrawn
                    .entry(undelete.receipt.image)
                    .or_insert(at_ms.saturating_sub(REQUEST_WINDOW_MS));
                self.undeleted
                    .insert(undelete.receipt.image, Undelete { since_ms: Some(at_ms), ..*undelete });
            }
            Noted::Extension(ExtensionCommand::RenameAlbum(rename)) => {
                self.renamed.insert(rename.album, rename.name);
            }
            Noted::Base(change) => self.add_base(*change),
            Noted::Extension(ExtensionCommand::SetGrants(set)) => {
                if let Some(answer) = set.answer {
                    self.add_base(answer.into());
                }
                for Share { grantee, views, images } in set.shares {
                    images
                        .into_iter()
                        .for_each(|image| self.set(image, UserOrGroup::of(grantee.clone()), views));
                }
            }
            Noted::Extension(ExtensionCommand::EndGrants(end)) => {
                for Share { grantee, images, .. } in end.0.shares {
                    let whom = UserOrGroup::of(grantee);
                    for image in images {
                        if self.views.entry(image).or_default().insert(whom.clone(), Some(0)) != Some(Some(0))
                        {
                            self.cleared.insert((image, whom.clone()));
                        }
                    }
                }
            }
            Noted::Extension(ExtensionCommand::MovePhotos(moved)) => {
                self.albums.extend(moved.images.iter().map(|image| (*image, moved.album.clone())));
            }
            Noted::Extension(_) | Noted::LastTitle(..) | Noted::LockedOut => {}
            Noted::Ineffective(change) => match *change {
                Change::SetGrant(set) => self.revoke_if_granted(set.image, UserOrGroup::User(set.viewer)),
                Change::SetGroupGrant(set) => {
                    self.revoke_if_granted(set.image, UserOrGroup::Group(set.group));
                }
                other => self.add_base(other),
            },
            Noted::Sealed(image, viewers) => {
                for viewer in viewers {
                    self.views.entry(image).or_default().entry(UserOrGroup::of(viewer)).or_default();
                }
            }
        }
    }

    fn add_base(&mut self, change: Change) {
        let removal = |user, group| format!("removal of {user} from group {group}");
        let subject = match &change {
            Change::SetGrant(set) => {
                return self.set(set.image, UserOrGroup::User(set.viewer.clone()), set.views);
            }
            Change::SetGroupGrant(set) => {
                return self.set(set.image, UserOrGroup::Group(set.group.clone()), set.views);
            }
            Change::AnswerRequest(answer) if let Some(views) = answer.views => {
                return self.set(answer.image, UserOrGroup::User(answer.user.clone()), views);
            }
            Change::Describe(new) => {
                let about = (split_title(&new.title).1.to_owned(), new.description.clone());
                return self.described.extend([(new.image, about)]);
            }
            Change::RemoveMember(remove) => removal(&remove.member, &remove.group),
            Change::AnswerJoin(answer) if answer.accept => removal(&answer.user, &answer.group),
            // These sort last, after the changes that take an admin.
            Change::LeaveGroup(leave) => format!("your leaving group {}", leave.group),
            Change::AskToJoin(ask) => format!("your leaving group {}", ask.group),
            Change::SetRole(set) => {
                format!("revocation of the admin role of {} in group {}", set.member, set.group)
            }
            Change::Block(block) => format!("block of {}", block.blocked),
            Change::Unblock(unblock) => format!("block of {}", unblock.blocked),
            Change::SetKeepers(_) => "removal of keepers".to_owned(),
            Change::SetKeeperGroups(_) => "removal of keeper groups".to_owned(),
            Change::RevokeInvitation(revoke) => format!("revocation of invitation {}", revoke.invitation),
            _ => return,
        };
        self.others.insert(subject, change);
    }
}

/// Names a change that gives access. It is not repeated, because another device may have undone it since.
pub(super) fn widening(change: &Change) -> Option<String> {
    Some(match change {
        Change::AnswerJoin(answer) => format!("admission of {} to group {}", answer.user, answer.group),
        Change::AskToJoin(ask) => format!("your request to join group {}", ask.group),
        Change::SetRole(set) if set.role == Role::Admin => {
            format!("admin role of {} in group {}", set.member, set.group)
        }
        Change::Unblock(unblock) => format!("unblocking of {}", unblock.blocked),
        _ => return None,
    })
}
