//! How the first release loaded the records of a dump.

use std::collections::BTreeMap;

use serde::{Serialize, de::DeserializeOwned};
use veil_types::{ImageId, UserName, codec};

use super::{
    commands::{Answer, Effect, Refusal, about, at_most, check_ask, check_views},
    records::{
        AskRecord, GrantRecord, GroupRecord, ImageRecord, InboxRecord, JoinRecord, MemberRecord,
        NoticeRecord, Record, SettingsRecord, UserRecord, ViewRecord,
    },
    state::{Ask, FirstDirectory, Grant, Group, Image, Mailbox, Membership, User, View, WrappedKey},
};

/// Why a record is refused, in the words of that release: they are part of the remembered answer.
struct Flaw(String);

impl From<Refusal> for Flaw {
    fn from(refusal: Refusal) -> Self {
        Self(match refusal {
            Refusal::UnknownUser { user } => format!("no user {user}"),
            Refusal::UnknownGroup { group } => format!("no group {group}"),
            Refusal::TooMuch { field, value, limit } => format!("{field} is {value}, the limit is {limit}"),
            Refusal::TooLittle { field, value, least } => format!("{field} is {value}, the least is {least}"),
            Refusal::Unseen { field, at } => {
                format!("{field} refused: character {at} is a control character, such as a line break")
            }
            // No record is refused for another reason.
            other => format!("{other:?}"),
        })
    }
}

fn sound(holds: bool, flaw: &str) -> Result<(), Flaw> {
    if holds { Ok(()) } else { Err(Flaw(flaw.to_owned())) }
}

const NO_KEY: &str = "key and digest have 64 digits";

fn from_digits<T: DeserializeOwned>(digits: &str, flaw: &str) -> Result<T, Flaw> {
    hex::decode(digits).ok().and_then(|bytes| codec::decode(&bytes).ok()).ok_or_else(|| Flaw(flaw.to_owned()))
}

fn digits(bytes: &impl Serialize) -> String {
    // Arrays of bytes can always be encoded.
    hex::encode(codec::encode(bytes).unwrap_or_default())
}

fn unique<Name: Ord, T>(mut entries: impl Iterator<Item = (Name, T)>) -> Result<BTreeMap<Name, T>, Flaw> {
    let mut map = BTreeMap::new();
    sound(entries.all(|(name, value)| map.insert(name, value).is_none()), "a name is in a list twice")?;
    Ok(map)
}

fn grants<Name: Ord>(
    list: Vec<GrantRecord<Name>>,
    what: &str,
    limit: u64,
) -> Result<BTreeMap<Name, Grant>, Flaw> {
    at_most(what, list.len(), limit)?;
    list.iter().try_for_each(|record| check_views(record.left))?;
    unique(list.into_iter().map(|GrantRecord { to, left, used }| (to, Grant { left, used })))
}

fn grant_records<Name: Clone>(grants: &BTreeMap<Name, Grant>) -> Vec<GrantRecord<Name>> {
    grants.iter().map(|(to, &Grant { left, used })| GrantRecord { to: to.clone(), left, used }).collect()
}

/// What a record is about, how many things it lists, and its counters.
fn measure(record: &Record) -> (String, usize, Vec<u64>) {
    match record {
        Record::Settings(settings) => {
            ("settings".to_owned(), 0, vec![u64::from(settings.wrapping_key) << 33])
        }
        Record::User(user) => (format!("user {}", user.user), 0, vec![user.credentials]),
        Record::Group(group) => {
            (format!("group {}", group.group), group.members.len() + group.requests.len(), Vec::new())
        }
        Record::Image(record) => {
            let ImageRecord { image, grants, group_grants, views, requests, revision, .. } = &**record;
            let used =
                grants.iter().map(|grant| grant.used).chain(group_grants.iter().map(|grant| grant.used));
            let listed = grants.len() + group_grants.len() + views.len() + requests.len();
            (format!("image {image}"), listed, used.chain([*revision]).collect())
        }
        Record::Inbox(inbox) => {
            (format!("inbox of {}", inbox.user), inbox.notices.len(), vec![inbox.last, inbox.dropped])
        }
    }
}

impl FirstDirectory {
    /// Inserts the records that do not exist yet: all of them, or none.
    pub(super) fn restore(&mut self, records: Vec<Record>) -> Answer {
        at_most("number of records", records.len(), 500)?;
        let measures: Vec<_> = records.iter().map(measure).collect();
        at_most(
            "weight of the records",
            measures.iter().map(|(_, listed, _)| listed + 1).sum::<usize>(),
            20_000,
        )?;
        for counter in measures.iter().flat_map(|(.., counters)| counters) {
            at_most("counter of a record", *counter, 1 << 53)?;
        }
        let (mut after, mut count) = (self.clone(), 0);
        for (record, (subject, ..)) in records.into_iter().zip(measures) {
            match after.present(&record) {
                Some(present) if present == record => continue,
                Some(Record::Settings(_)) | None => {}
                Some(_) => return Err(Refusal::OtherRecord { record: subject }),
            }
            after.put(record).map_err(|Flaw(reason)| Refusal::BadRecord { record: subject, reason })?;
            count += 1;
        }
        *self = after;
        Ok(Effect::Restored { count })
    }

    /// The existing record about the same thing.
    fn present(&self, record: &Record) -> Option<Record> {
        Some(match record {
            Record::Settings(_) => Record::Settings(SettingsRecord { wrapping_key: self.wrapping_key }),
            Record::User(UserRecord { user, .. }) => {
                let User { registered_ms, key, password, credentials } = *self.users.get(user)?;
                let (user, key, password_hash) = (user.clone(), digits(&key), password.as_ref().map(digits));
                let blocked = Vec::new();
                Record::User(UserRecord { user, registered_ms, key, password_hash, credentials, blocked })
            }
            Record::Group(GroupRecord { group, .. }) => {
                let Group { founded_ms, members, requests } = self.groups.get(group)?.clone();
                let member = |(user, Membership { role, joined_ms })| MemberRecord { user, role, joined_ms };
                let request = |(user, asked_ms)| JoinRecord { user, asked_ms, known: false };
                let members = members.into_iter().map(member).collect();
                let requests = requests.into_iter().map(request).collect();
                Record::Group(GroupRecord { group: group.clone(), founded_ms, members, requests })
            }
            Record::Image(record) => Record::Image(Box::new(self.image_record(record.image)?)),
            Record::Inbox(InboxRecord { user, .. }) => {
                let Mailbox { last, dropped, last_dropped, .. } = *self.mailboxes.get(user)?;
                let notices = self.notices.range((user.clone(), 0)..=(user.clone(), u64::MAX));
                let notices =
                    notices.map(|(&(_, number), posted)| NoticeRecord { number, posted: posted.clone() });
                let (user, notices) = (user.clone(), notices.collect());
                Record::Inbox(InboxRecord { user, last, read: 0, dropped, last_dropped, notices })
            }
        })
    }

    fn image_record(&self, id: ImageId) -> Option<ImageRecord> {
        let image = self.images.get(&id)?;
        let (title, description) = image.about.clone().unwrap_or_default();
        let view = |(&(_, number), view): (_, &View)| ViewRecord {
            number,
            viewer: view.viewer.clone(),
            at_ms: view.at_ms,
        };
        let ask = |(user, ask): (&UserName, &Ask)| {
            let Ask { views, note, asked_ms, known } = ask.clone();
            AskRecord { user: user.clone(), views, note, asked_ms, known }
        };
        Some(ImageRecord {
            image: id,
            owner: image.owner.clone(),
            owner_key: digits(&image.owner_key),
            title,
            description,
            media: image.media,
            length: image.length,
            digest: digits(&image.digest),
            wrapped_under: image.key.under,
            wrapped_key: digits(&image.key.sealed),
            revision: image.revision,
            grants: grant_records(&image.grants),
            group_grants: grant_records(&image.group_grants),
            views: self.views.range((id, 0)..=(id, u64::MAX)).map(view).collect(),
            requests: self.asks_for(&image.owner, id).map(ask).collect(),
        })
    }

    fn put(&mut self, record: Record) -> Result<(), Flaw> {
        match record {
            Record::Settings(settings) => self.wrapping_key = self.wrapping_key.max(settings.wrapping_key),
            Record::User(UserRecord { user, registered_ms, key, password_hash, credentials, .. }) => {
                let password =
                    password_hash.map(|hash| from_digits(&hash, "password_hash is none")).transpose()?;
                let key = from_digits(&key, NO_KEY)?;
                self.users.insert(user, User { registered_ms, key, password, credentials });
            }
            Record::Group(record) => self.put_group(record)?,
            Record::Image(record) => self.put_image(*record)?,
            Record::Inbox(InboxRecord { user, last, dropped, last_dropped, notices, .. }) => {
                self.user(&user)?;
                at_most("number of notices", notices.len(), 10_000)?;
                self.mailboxes.insert(user.clone(), Mailbox { last, held: 0, dropped, last_dropped });
                let mut before = 0;
                for NoticeRecord { number, posted } in notices {
                    let is_new = !self.index.subjects.contains_key(&(user.clone(), posted.notice.subject()));
                    let flaw = "its notices are not in order, or two are about the same";
                    sound(before < number && number <= last && is_new, flaw)?;
                    before = number;
                    self.insert_notice((user.clone(), number), posted);
                }
            }
        }
        Ok(())
    }

    fn put_group(&mut self, record: GroupRecord) -> Result<(), Flaw> {
        let member = |MemberRecord { user, role, joined_ms }| (user, Membership { role, joined_ms });
        let members = unique(record.members.into_iter().map(member))?;
        let requests = unique(record.requests.into_iter().map(|request| (request.user, request.asked_ms)))?;
        at_most("number of members", members.len(), 1_000)?;
        at_most("number of requests to join", requests.len(), 1_000)?;
        let group = Group { founded_ms: record.founded_ms, members, requests };
        at_most("number of admins", group.admins().len(), 16)?;
        sound(!group.admins().is_empty(), "it has no admin")?;
        for user in group.members.keys() {
            self.user(user)?;
            self.room_for_group(user)?;
        }
        for user in group.requests.keys() {
            self.user(user)?;
            sound(!group.members.contains_key(user), "a member asks to join")?;
        }
        self.insert_group(record.group, group);
        Ok(())
    }

    fn put_image(&mut self, record: ImageRecord) -> Result<(), Flaw> {
        let ImageRecord { image: id, owner, media, length, revision, .. } = record;
        self.user(&owner)?;
        let sealed = from_digits(&record.wrapped_key, "wrapped_key is none")?;
        let key = WrappedKey { under: record.wrapped_under, sealed };
        let of_users = grants(record.grants, "number of grants", 48)?;
        let group_grants = grants(record.group_grants, "number of groups that the image is granted to", 16)?;
        for viewer in of_users.keys() {
            self.user(viewer)?;
        }
        for group in group_grants.keys() {
            self.group(group)?;
            self.room_for_image(group)?;
        }
        let about = about(record.title, record.description)?;
        let (digest, owner_key) =
            (from_digits(&record.digest, NO_KEY)?, from_digits(&record.owner_key, NO_KEY)?);
        at_most("number of views one by one", record.views.len(), 100)?;
        let mut next = record.views.first().map_or(0, |view| view.number);
        for ViewRecord { number, viewer, at_ms } in record.views {
            sound(number == next, "the numbers of its views do not follow one another")?;
            sound(number < u64::MAX, "the number of a view is the last")?;
            next = number + 1;
            self.user(&viewer)?;
            self.views.insert((id, number), View { viewer, at_ms });
        }
        for AskRecord { user, views, note, asked_ms, known } in record.requests {
            self.user(&user)?;
            self.room_for_ask(&owner)?;
            check_ask(views, &note)?;
            let (is_owner, ask) = (user == owner, Ask { views, note, asked_ms, known });
            let is_new = self.asks.insert((owner.clone(), id, user), ask).is_none();
            sound(is_new && !is_owner, "the owner asks, or somebody twice")?;
        }
        let grants = of_users;
        let image =
            Image { owner, key, media, length, digest, revision, grants, owner_key, group_grants, about };
        self.insert_image(id, image);
        Ok(())
    }
}
