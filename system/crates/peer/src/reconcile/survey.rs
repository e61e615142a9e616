//! Reads from the directory what a library should hold, and moves what was deleted to the trash.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use veil_client::ClientError;
use veil_directory::{Listing, PAGE_LIMIT, Refusal};
use veil_env::{os_error::with_causes, system_clock};
use veil_types::{GroupName, ImageId, UserName};
use veil_user::LoggedIn;

use super::{
    deletions::Deletions,
    plan::{Entry, Role, Survey},
};
use crate::{
    Accept, Subject,
    listed::{images_of_group, images_of_strangers, members_of},
    live_library::{LiveLibrary, off_thread},
    receiving::{accept::Granted, arrivals::Arrivals},
};

/// Which images of others the user wants.
#[derive(Default)]
pub struct Policy {
    pub accept: Accept,
    pub keep_for: BTreeSet<UserName>,
    pub keep_for_groups: BTreeSet<GroupName>,
}

/// The images of some owners.
pub type Listed = BTreeMap<UserName, BTreeSet<ImageId>>;

/// Reads the directory for one library.
pub struct Surveyor {
    pub me: LoggedIn,
    pub policy: Policy,
    pub library: LiveLibrary,
    pub arrivals: Arc<Arrivals>,
    pub deletions: tokio::sync::Mutex<Deletions>,
    /// What the last survey has listed of the user and of those for whom the user keeps. Empty before the first.
    pub listed: watch::Sender<Arc<Listed>>,
    /// The user's groups whose members are recorded already.
    groups: Mutex<BTreeSet<GroupName>>,
    /// What the policy meant at the last survey.
    accept: Mutex<Accept>,
}

pub fn entry(Listing { image, title, owner, .. }: Listing, role: Role) -> Entry {
    (Subject { image, title, owner }, role)
}

impl Surveyor {
    pub fn new(me: LoggedIn, policy: Policy, library: LiveLibrary, arrivals: Arc<Arrivals>) -> Self {
        let deletions = Deletions::of(library.library()).into();
        Self {
            accept: Mutex::new(policy.accept.clone()),
            me,
            policy,
            library,
            arrivals,
            deletions,
            listed: watch::Sender::default(),
            groups: Mutex::default(),
        }
    }

    /// Whether an image that was granted is fetched.
    pub fn accepts(&self, granted: Granted<'_>) -> bool {
        self.accept.lock().accepts(granted)
    }

    pub async fn survey(&self) -> Result<Survey, ClientError> {
        let LoggedIn { client, user, .. } = &self.me;
        let accept = self.policy.accept.resolved(client).await?;
        *self.accept.lock() = accept;
        self.note_members().await?;
        let strangers = images_of_strangers(client, user).await?;
        let mut for_groups = BTreeMap::new();
        if let Accept::Only { groups, .. } = &self.policy.accept {
            for group in groups {
                let images = images_of_group(client, user, group).await?;
                for_groups.extend(images.into_iter().map(|image| (image, group)));
            }
        }
        // Before the list, which could otherwise still have an image that is being deleted.
        let own_trash = self.own_trash().await;
        let mut survey = Survey::default();
        let mut own = Vec::new();
        for line in client.whole_list(user.clone()).await? {
            // Strangers come last. So they are strangers even if a group may view other images of theirs.
            let known = !strangers.contains_key(&line.image);
            self.arrivals.note(&line.owner, known);
            survey.views.insert(line.image, line.views_left);
            if line.owner == *user {
                own.push(entry(line, Role::Owner));
            } else if line.views_left != Some(0) {
                let group = for_groups.get(&line.image).copied();
                let is_accepted = self.accepts(Granted { owner: &line.owner, group, known });
                survey.wanted.push(entry(line, Role::Viewer { is_accepted }));
            }
        }
        // Another device has undeleted them.
        for folder in own.iter().filter_map(|(subject, _)| own_trash.get(&subject.image)) {
            if let Err(error) = self.library.library().untrash_own(folder) {
                tracing::warn!("an undeleted image stays in the trash: {}", with_causes(&error));
            }
        }
        let mut listed =
            Listed::from([(user.clone(), own.iter().map(|(subject, _)| subject.image).collect())]);
        // The newest first, as on the page.
        survey.wanted.extend(own.into_iter().rev());

        // Locked before the lists are read, so that no newer image is recorded meanwhile.
        let mut deletions = self.deletions.lock().await;
        let mut kept = BTreeSet::new();
        for owner in self.kept_owners().await? {
            let lines = self.kept(&owner, None).await?;
            kept.extend(lines.iter().map(|line| line.image));
            listed.insert(owner, lines.iter().map(|line| line.image).collect());
            survey.wanted.extend(lines.into_iter().map(|line| entry(line, Role::Keeper)));
        }
        // What was offered has to come back, even if this peer no longer keeps for its owner.
        let trashed = BTreeSet::from_iter(self.library.trash().files.values().map(|file| file.owner.clone()));
        for owner in trashed.iter().filter(|owner| !listed.contains_key(owner)) {
            for line in self.kept(owner, None).await? {
                kept.extend(self.library.untrash(line.image).await.then_some(line.image));
            }
        }
        let is_held = |image| self.arrivals.is_awaited(image) || self.library.find(image).is_some();
        let deleted = deletions.prove(&self.me, &kept, is_held).await?;
        // Before they are reported as unlisted, or they would be taken for lost, and registered again.
        if !deleted.is_empty() {
            let library = self.library.clone();
            let trashed = off_thread(move || {
                for item in deleted.iter().filter_map(|image| library.find(*image)) {
                    library.trash().put(&item, system_clock()())?;
                }
                Ok(library.library().delete_visible(deleted.into_iter().collect())?)
            });
            if let Err(error) = trashed.await.flatten().and(self.library.look().await) {
                tracing::warn!("images that their owners have deleted stay: {}", with_causes(&error));
            }
        }
        self.listed.send_replace(Arc::new(listed));
        Ok(survey)
    }

    /// Erases the user's deleted images whose time is over, and returns the others. Returns none while a restored cluster may
    /// list them only because their deletion is yet to be repeated.
    async fn own_trash(&self) -> BTreeMap<ImageId, PathBuf> {
        let (me, library) = (self.me.clone(), self.library.library().clone());
        let read = off_thread(move || {
            me.undeletable();
            (!me.journal().is_check_due()).then(|| library.own_trash())
        });
        read.await.ok().flatten().unwrap_or_default()
    }

    /// The users whose images this peer would keep at this moment.
    pub async fn kept_owners(&self) -> Result<BTreeSet<UserName>, ClientError> {
        let (client, _) = self.me.client.reading_stale();
        let mut owners = self.policy.keep_for.clone();
        // The page writes this file, and says so if it cannot be read.
        owners.extend(self.me.home.keeps_for(&self.me.user).unwrap_or_default());
        for group in &self.policy.keep_for_groups {
            owners.extend(unless_refused(client.kept_members(self.me.user.clone(), group.clone()).await)?);
        }
        owners.remove(&self.me.user);
        owners.iter().for_each(|owner| self.arrivals.note(owner, true));
        Ok(owners)
    }

    /// The images of an owner after this one. None unless the owner has named the user as a keeper.
    pub async fn kept(
        &self,
        owner: &UserName,
        mut after: Option<ImageId>,
    ) -> Result<Vec<Listing>, ClientError> {
        // Any node can answer this, which saves work for the leader.
        let (client, _) = self.me.client.reading_stale();
        let mut lines = Vec::new();
        loop {
            let page = unless_refused(client.kept(self.me.user.clone(), owner.clone(), after).await)?;
            after = page.get(PAGE_LIMIT - 1).map(|line| line.image);
            lines.extend(page);
            if after.is_none() {
                return Ok(lines);
            }
        }
    }

    /// Records whom the user knows from groups. The list leaves out images of which a group has used up the views.
    ///
    /// Asks for the members of each group only once, because all peers catch up at the same time after an outage.
    async fn note_members(&self) -> Result<(), ClientError> {
        let LoggedIn { client, user, .. } = &self.me;
        let groups = client.groups_of(user.clone()).await?;
        let groups: BTreeSet<GroupName> = groups.into_iter().map(|(group, _)| group).collect();
        let noted = self.groups.lock().clone();
        let members = members_of(client, user, groups.difference(&noted).collect()).await?;
        members.into_values().flatten().for_each(|member| self.arrivals.note(&member, true));
        *self.groups.lock() = groups;
        Ok(())
    }
}

/// Nothing is kept for a group of which the user is not a member.
fn unless_refused<T>(list: Result<Vec<T>, ClientError>) -> Result<Vec<T>, ClientError> {
    match list {
        Err(ClientError::Refused(refusal)) if refusal != Refusal::NoSession => Ok(Vec::new()),
        list => list,
    }
}
