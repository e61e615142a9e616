//! A user reads the inbox, or acknowledges notices.

use loadgen_record::{Call, Outcome, Reply};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::Client;
use veil_directory::{Acknowledge, InboxPage, Notice, PAGE_LIMIT};
use veil_types::UserName;

use crate::{Done, Operation, Planned, WorkloadState, outcome};

/// The maximum number of notices that are recorded and counted as read.
const NOTICES: usize = 256;
/// The maximum number of users for whom unacknowledged notices are remembered.
const MAX_READ: usize = 64;

/// Reads an inbox, or acknowledges notices.
#[derive(Debug)]
pub struct Inbox {
    action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Action {
    Read(UserName),
    Acknowledge(Acknowledge),
}

/// Notices that were read but not acknowledged, with their readers.
#[derive(Debug, Default)]
pub(crate) struct ReadInboxes(Vec<Acknowledge>);

impl ReadInboxes {
    /// Reading and acknowledging are equally frequent.
    fn next(&mut self, reader: UserName, rng: &mut impl Rng) -> Action {
        match self.0.is_empty() || rng.random() {
            true => Action::Read(reader),
            false => Action::Acknowledge(self.0.swap_remove(rng.random_range(0..self.0.len()))),
        }
    }

    /// Notes that a user has read notices. If there are too many users, the oldest one is forgotten, and will read the
    /// notices again.
    fn note(&mut self, read: Acknowledge) {
        if self.0.len() == MAX_READ {
            self.0.remove(0);
        }
        self.0.push(read);
    }
}

impl Operation for Inbox {
    fn choose(_: Planned, state: &WorkloadState, rng: &mut impl Rng) -> Self {
        // Owners and viewers of images are the users who get notices.
        let (published, index) = state.any_view(rng);
        let reader = if rng.random() { &published.owner } else { &published.viewers[index].user };
        Self { action: state.memory::<ReadInboxes>().lock().next(reader.clone(), rng) }
    }

    fn call(&self) -> Call {
        match &self.action {
            Action::Read(user) => Call::ReadInbox { user: user.to_string() },
            Action::Acknowledge(Acknowledge { user, upto }) => {
                Call::Acknowledge { user: user.to_string(), upto: *upto }
            }
        }
    }

    async fn perform(self, client: &Client, state: &WorkloadState, deadline: Instant) -> Done {
        match self.action {
            Action::Read(user) => {
                let page = state.client_of(&user, client).inbox(user.clone(), None).deadline(deadline).await;
                let done = Done::now(outcome(page.map(recorded)));
                if let Outcome::Ok(Reply::Inbox { notices, .. }) = &done.outcome
                    && let Some((upto, _)) = notices.last()
                {
                    state.memory::<ReadInboxes>().lock().note(Acknowledge { user, upto: *upto });
                }
                done
            }
            Action::Acknowledge(read) => {
                let client = state.client_of(&read.user, client);
                let acknowledged = client.acknowledge(read).deadline(deadline).await;
                Done::now(outcome(acknowledged.map(|()| Reply::Done)))
            }
        }
    }
}

/// A notice without the messages of users, which do not belong in a run directory.
pub fn without_words(mut notice: Notice) -> Notice {
    if let Notice::Requested { note, .. } = &mut notice {
        note.clear();
    }
    notice
}

fn recorded(InboxPage { notices, dropped, .. }: InboxPage) -> Reply {
    let whole = notices.len() < PAGE_LIMIT && notices.len() <= NOTICES;
    let notices =
        notices.into_iter().take(NOTICES).map(|(number, posted)| (number, without_words(posted.notice)));
    Reply::Inbox { notices: notices.collect(), whole, dropped }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use veil_directory::Posted;
    use veil_types::ImageId;

    use super::*;

    #[test]
    fn only_what_was_read_is_acknowledged_and_each_reading_once() {
        let reader: UserName = "anna".parse().unwrap();
        let (mut inboxes, mut rng) = (ReadInboxes::default(), ChaCha8Rng::seed_from_u64(1));
        let (mut read, mut acknowledged) = (0, Vec::new());
        for _ in 0..10_000 {
            match inboxes.next(reader.clone(), &mut rng) {
                Action::Read(_) => {
                    read += 1;
                    inboxes.note(Acknowledge { user: reader.clone(), upto: read });
                }
                Action::Acknowledge(Acknowledge { upto, .. }) => {
                    assert!((1..=read).contains(&upto) && !acknowledged.contains(&upto), "{upto}");
                    acknowledged.push(upto);
                }
            }
            assert!(inboxes.0.len() <= MAX_READ);
        }
        assert!((4_000..6_000).contains(&acknowledged.len()), "{}", acknowledged.len());
    }

    #[test]
    fn what_people_write_to_one_another_is_not_recorded() {
        let asked = |note: &str| {
            let user = "ben".parse().unwrap();
            Notice::Requested { image: ImageId(7), user, views: 3, note: note.to_owned() }
        };
        assert_eq!(without_words(asked("please")), asked(""));
    }

    #[test]
    fn an_inbox_is_whole_if_neither_the_node_nor_the_record_left_anything_out() {
        let of = |count: usize| {
            let notice = Notice::Joined { group: "chess".parse().unwrap() };
            let posted = Posted { at_ms: 1, notice, known: true };
            let notices = (1..=count as u64).map(|number| (number, posted.clone())).collect();
            recorded(InboxPage { notices, dropped: 3, ..InboxPage::default() })
        };
        for (count, recorded, is_whole) in
            [(0, 0, true), (NOTICES, NOTICES, true), (NOTICES + 1, NOTICES, false)]
        {
            let Reply::Inbox { notices, whole, dropped } = of(count) else { panic!("no inbox") };
            assert_eq!((notices.len(), whole, dropped), (recorded, is_whole, 3));
        }
    }
}
