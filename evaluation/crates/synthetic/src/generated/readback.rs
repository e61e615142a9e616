//! The directories of the nodes at the end.

use loadgen_record::{GrantState, GroupState, ImageState, InboxState, NodeReadback, Readback, Social};
use veil_directory::{DumpCursor, PAGE_LIMIT};
use veil_types::{GroupName, ImageId, UserName};

use super::GeneratedDirectory;

impl GeneratedDirectory {
    /// What nodes hold now.
    pub(super) fn readback(&self) -> Readback {
        let mut users = Vec::new();
        let mut after = None;
        loop {
            let page = self.directory.users(after.as_ref(), PAGE_LIMIT);
            let Some(last) = page.last() else { break };
            after = Some(last.clone());
            users.extend(page);
        }
        let mut ids: Vec<ImageId> = self.images.iter().map(|(image, _)| *image).collect();
        ids.sort_unstable();
        let images = ids.iter().map(|id| {
            let image = self.directory.image(*id).unwrap();
            let grant = |(viewer, grant): (&UserName, &veil_directory::Grant)| GrantState {
                viewer: viewer.to_string(),
                left: grant.left,
                used: grant.used,
            };
            let mut grants: Vec<_> = image.grants.iter().map(grant).collect();
            grants.sort_unstable_by(|a, b| a.viewer.cmp(&b.viewer));
            ImageState { image: *id, owner: image.owner.to_string(), digest: image.digest, grants }
        });
        let images: Vec<_> = images.collect();
        let requests = users.iter().flat_map(|owner| self.directory.requests(owner, None, PAGE_LIMIT));
        let mut requests: Vec<_> = requests.map(|(image, user, _)| (image, user.to_string())).collect();
        requests.sort_unstable();
        let inboxes = self.inboxes();
        let mut groups: Vec<_> = self.groups.iter().map(|(group, _)| self.group(group, &ids)).collect();
        groups.sort_unstable_by(|a, b| a.group.cmp(&b.group));
        let social = Some(Social { groups, requests, inboxes });
        let users = users.iter().map(UserName::to_string).collect();
        let node = NodeReadback { node: 1, applied: self.requests, hash: [7; 32], users, images, social };
        let nodes = (1..=self.plan.nodes).map(|number| NodeReadback { node: number, ..node.clone() });
        Readback { nodes: nodes.collect(), silent: Vec::new() }
    }

    fn inboxes(&self) -> Vec<InboxState> {
        let (mut inboxes, mut next) = (Vec::new(), DumpCursor::Inboxes(None));
        loop {
            let records = self.directory.dump(&next).unwrap();
            let Some(last) = records.last() else { return inboxes };
            next = last.next();
            for record in records {
                let veil_directory::Record::Inbox(inbox) = record else { continue };
                let notices = inbox.notices.into_iter().map(|one| (one.number, one.posted.notice));
                let (notices, dropped): (Vec<_>, _) = (notices.collect(), inbox.last_dropped > 0);
                if !notices.is_empty() || dropped {
                    inboxes.push(InboxState { user: inbox.user.to_string(), notices, dropped });
                }
            }
        }
    }

    fn group(&self, group: &str, images: &[ImageId]) -> GroupState {
        let name: GroupName = group.parse().unwrap();
        let grants = images.iter().filter_map(|id| {
            let grant = self.directory.image(*id)?.group_grants.get(&name)?;
            Some((*id, grant.left, grant.used))
        });
        let asking = self.directory.join_requests(&name, None, PAGE_LIMIT);
        GroupState {
            group: group.to_owned(),
            members: self
                .directory
                .members(&name, None, PAGE_LIMIT)
                .iter()
                .map(|(user, _)| user.to_string())
                .collect(),
            asking: asking.iter().map(|(user, _)| user.to_string()).collect(),
            grants: grants.collect(),
        }
    }
}
