//! Groups, requests and inboxes of one node, as read from its backup records.

use std::{collections::BTreeMap, time::Duration};

use loadgen_record::{GroupState, InboxState, Social};
use loadgen_workload::without_words;
use veil_client::{AskError, Client};
use veil_directory::{DumpCursor, GroupRecord, ImageRecord, InboxRecord, Record, Refusal};
use veil_types::{GroupName, ImageId};
use veil_wire::client::ServiceError;

/// The maximum number of groups, members, requests and notices that are recorded per node: about 10 MB.
const MAX_SIZE: usize = 200_000;

/// Reads all of them from a node, with a `timeout` for each answer. Returns `None` if only operators may read them, or
/// if there are too many to record.
pub(crate) async fn social_of(
    client: &Client,
    address: &str,
    timeout: Duration,
) -> Result<Option<Social>, AskError> {
    let mut gathered = Gathered::default();
    // Groups come first, because images contain the grants to them.
    for first in [DumpCursor::Groups(None), DumpCursor::Images(None), DumpCursor::Inboxes(None)] {
        let mut next = first;
        loop {
            let records = match client.node(address).dump(next, timeout).await {
                Ok((_, records)) => records,
                Err(AskError::Service(ServiceError::Declined(Refusal::OperatorsOnly))) => return Ok(None),
                Err(error) => return Err(error),
            };
            let Some(last) = records.last() else { break };
            next = last.next();
            records.into_iter().for_each(|record| gathered.add(record));
            if gathered.size > MAX_SIZE {
                return Ok(None);
            }
        }
    }
    Ok(Some(gathered.finish()))
}

#[derive(Default)]
struct Gathered {
    groups: BTreeMap<GroupName, GroupState>,
    requests: Vec<(ImageId, String)>,
    inboxes: Vec<InboxState>,
    size: usize,
}

impl Gathered {
    fn add(&mut self, record: Record) {
        // Only the recorded part of images counts, see `add_image`.
        self.size += usize::from(!matches!(record, Record::Image(_) | Record::Sealed(..)));
        match record {
            Record::Group(record) => self.add_group(record),
            Record::Image(record) | Record::Sealed(record, _) => self.add_image(record),
            Record::Inbox(record) => self.add_inbox(record),
            Record::Settings(_) | Record::Registration(_) | Record::User(_) => {}
        }
    }

    fn add_group(&mut self, GroupRecord { group, members, requests, .. }: GroupRecord) {
        self.size += members.len() + requests.len();
        let state = GroupState {
            group: group.to_string(),
            members: members.into_iter().map(|member| member.user.into()).collect(),
            asking: requests.into_iter().map(|request| request.user.into()).collect(),
            grants: Vec::new(),
        };
        self.groups.insert(group, state);
    }

    fn add_image(&mut self, ImageRecord { image, group_grants, requests, .. }: ImageRecord) {
        self.size += group_grants.len() + requests.len();
        for grant in group_grants {
            // A group that was created after the groups were read is found when the node is read again.
            if let Some(group) = self.groups.get_mut(&grant.to) {
                group.grants.push((image, grant.left, grant.used));
            }
        }
        self.requests.extend(requests.into_iter().map(|request| (image, request.user.into())));
    }

    fn add_inbox(&mut self, InboxRecord { user, notices, last_dropped, .. }: InboxRecord) {
        self.size += notices.len();
        // The number of dropped notices is reset once they are acknowledged, but not the number of the last one.
        let dropped = last_dropped > 0;
        if !notices.is_empty() || dropped {
            let notices = notices
                .into_iter()
                .map(|record| (record.number, without_words(record.posted.notice)))
                .collect();
            self.inboxes.push(InboxState { user: user.into(), notices, dropped });
        }
    }

    /// Sorts everything, as a readback requires.
    fn finish(self) -> Social {
        let Self { groups, mut requests, mut inboxes, .. } = self;
        let mut groups: Vec<GroupState> = groups.into_values().collect();
        for group in &mut groups {
            group.members.sort_unstable();
            group.asking.sort_unstable();
            group.grants.sort_unstable();
        }
        requests.sort_unstable();
        inboxes.sort_unstable_by(|a, b| a.user.cmp(&b.user));
        Social { groups, requests, inboxes }
    }
}

#[cfg(test)]
mod tests {
    use veil_crypto::identity::FIRST_KEY;
    use veil_directory::{
        AskRecord, GrantRecord, GroupMemberRecord, Hex, JoinRecord, Notice, NoticeRecord, Posted, Role,
    };
    use veil_types::{Media, UserName};

    use super::*;

    fn user(name: &str) -> UserName {
        name.parse().unwrap()
    }

    fn group(name: &str) -> Record {
        let member = |name| GroupMemberRecord { user: user(name), role: Role::Member, joined_ms: 1 };
        let asks = JoinRecord { user: user("cleo"), asked_ms: 1, known: false };
        let group = name.parse().unwrap();
        let members = vec![member("anna"), member("ben")];
        Record::Group(GroupRecord { group, founded_ms: 1, members, requests: vec![asks] })
    }

    fn image(id: u128) -> Record {
        let asks = AskRecord { user: user("emil"), views: 3, note: String::new(), asked_ms: 1, known: true };
        Record::Image(ImageRecord {
            image: ImageId(id),
            owner: user("anna"),
            owner_key: Hex(Vec::new()),
            title: String::new(),
            description: String::new(),
            media: Media::Png,
            length: 1,
            digest: Hex(Vec::new()),
            wrapped_under: FIRST_KEY,
            wrapped_key: Hex(Vec::new()),
            revision: 1,
            grants: Vec::new(),
            group_grants: ["chess", "gone"]
                .map(|to| GrantRecord { to: to.parse().unwrap(), left: 2, used: 5 })
                .into(),
            views: Vec::new(),
            requests: vec![asks],
        })
    }

    fn inbox(name: &str, notices: u64, last_dropped: u64) -> Record {
        let notice = |number| {
            let posted =
                Posted { at_ms: 1, notice: Notice::Joined { group: "chess".parse().unwrap() }, known: true };
            NoticeRecord { number, posted }
        };
        let notices = (1..=notices).map(notice).collect();
        Record::Inbox(InboxRecord { user: user(name), last: 9, read: 0, dropped: 0, last_dropped, notices })
    }

    #[test]
    fn groups_requests_and_inboxes_are_found_in_a_dump() {
        let mut gathered = Gathered::default();
        let inboxes = [inbox("ben", 2, 0), inbox("anna", 0, 0), inbox("cleo", 0, 3)];
        let records = [group("chess"), group("art"), image(7), image(8)].into_iter().chain(inboxes);
        records.for_each(|record| gathered.add(record));
        assert_eq!(gathered.size, 5 + 2 * 3 + 2 * 3 + 2);
        let Social { groups, requests, inboxes } = gathered.finish();
        let names: Vec<_> = groups.iter().map(|group| group.group.as_str()).collect();
        assert_eq!(names, ["art", "chess"]);
        assert_eq!(
            (&groups[1].members[..], &groups[1].asking[..]),
            (&["anna".into(), "ben".into()][..], &["cleo".into()][..])
        );
        assert_eq!(groups[1].grants, [(ImageId(7), 2, 5), (ImageId(8), 2, 5)]);
        assert_eq!(requests, [(ImageId(7), "emil".to_owned()), (ImageId(8), "emil".to_owned())]);
        let notices: Vec<_> =
            inboxes.iter().map(|inbox| (inbox.user.as_str(), inbox.notices.len(), inbox.dropped)).collect();
        assert_eq!(notices, [("ben", 2, false), ("cleo", 0, true)]);
    }
}
