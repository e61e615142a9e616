//! Requests of operators: members, leadership, keys, quotas, registration, backups and the directory's clock.

use tokio::time::Instant;
use veil_crypto::identity::{KeyNumber, WrappedKey};
use veil_directory::{
    ClockCorrection, DumpCursor, Quota, QuotaStatus, Record, RegistrationPolicy, Restore, SetQuotas,
    SetRegistration, question,
};
use veil_election::balance::TaskRecord;
use veil_types::{ImageId, Member, NodeId};
use veil_wire::client::{CHECKED_MAX, MemberError, MemberRole, Request, TransferError};

use crate::{Call, Client, ClientError};

/// The part of the remaining time that [`Operator::add_member`] gives the new member to catch up.
const ADD_SHARE: f64 = 0.8;

/// How long a new member may take to catch up, in milliseconds. The rest of the time is for the answer to arrive.
fn time_to_catch_up(deadline: Instant) -> u64 {
    deadline.saturating_duration_since(Instant::now()).mul_f64(ADD_SHARE).as_millis() as u64
}

/// Requests that need an operator's certificate.
///
/// ```
/// # use veil::client::{Client, ClientError};
/// # async fn example(client: Client) -> Result<(), ClientError> {
/// for member in client.operator().members().await? {
///     println!("{member:?}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Copy)]
pub struct Operator<'a>(&'a Client);

impl Client {
    /// Gives access to the requests that need an operator's certificate.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// println!("{} members", client.operator().members().await?.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn operator(&self) -> Operator<'_> {
        Operator(self)
    }
}

impl<'a> Operator<'a> {
    /// Lists the members, as the leader knows them.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let members = client.operator().members().await?;
    /// println!("{} of {} members have a vote", members.iter().filter(|role| role.voter).count(), members.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn members(self) -> Call<'a, Vec<MemberRole>> {
        Call::new(self.0, move |terms| async move {
            let members: Vec<MemberRole> = self.0.ask(Request::Members).on(terms).await?;
            self.0.inner.learn_members(&members);
            Ok(members)
        })
    }

    /// Lists the images that nodes seal now, the oldest first, and then the latest that they have sealed.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// for task in client.operator().tasks().await? {
    ///     println!("node {} has image {}", task.worker, task.image);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn tasks(self) -> Call<'a, Vec<TaskRecord>> {
        self.0.ask(Request::Tasks)
    }

    /// Adds a node to the cluster, and waits until it has caught up and has a vote. Does nothing if the node is already
    /// a member. A node that does not catch up in time is not added.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::Member};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let node = Member { id: 4, client: "n4:7101".to_owned(), cluster: "n4:7201".to_owned() };
    /// client.operator().add_member(node).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn add_member(self, member: Member) -> Call<'a, ()> {
        Call::new(self.0, move |terms| async move {
            let add = Request::AddMember { member, timeout_ms: time_to_catch_up(terms.deadline) };
            self.0.ask(add).on(terms).await
        })
    }

    /// Adds a node without a vote to the cluster, and waits until it has caught up. Such a learner seals images, answers
    /// reads, and does not slow down writes. [`add_member`](Self::add_member) gives it a vote. Does nothing if the node has
    /// one already.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, types::Member};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let node = Member { id: 4, client: "n4:7101".to_owned(), cluster: "n4:7201".to_owned() };
    /// client.operator().add_learner(node).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn add_learner(self, member: Member) -> Call<'a, ()> {
        Call::new(self.0, move |terms| async move {
            let add = Request::AddLearner { member, timeout_ms: time_to_catch_up(terms.deadline) };
            self.0.ask(add).on(terms).await
        })
    }

    /// Removes a node from the cluster. Does nothing if the node is not a member.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// client.operator().remove_member(4).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn remove_member(self, id: NodeId) -> Call<'a, ()> {
        Call::new(self.0, move |terms| async move {
            match self.0.ask(Request::RemoveMember { id }).on(terms).await {
                // An earlier attempt, or somebody else, has removed it.
                Err(ClientError::Membership(MemberError::Unknown { .. })) => Ok(()),
                done => done,
            }
        })
    }

    /// Moves the leadership to the given node, or else to the voter with the most complete log. Returns the new leader.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let leader = client.operator().transfer_leadership(None).await?;
    /// println!("node {} leads now", leader.id);
    /// # Ok(())
    /// # }
    /// ```
    pub fn transfer_leadership(self, to: Option<NodeId>) -> Call<'a, Member> {
        Call::new(self.0, move |terms| async move {
            // All attempts name the same term, so the leadership moves only once.
            let (term, _) = self.0.leader().on(terms).await?;
            let leader: Member = self.0.ask(Request::TransferLeadership { term, to }).on(terms).await?;
            match to {
                Some(id) if id != leader.id => Err(TransferError::Elsewhere { id, leader: leader.id }.into()),
                _ => Ok(leader),
            }
        })
    }

    /// Wraps all content keys with the newest key-encryption key that the leader has. Returns its number, and how many
    /// content keys there were.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let (number, keys) = client.operator().rewrap().await?;
    /// println!("{keys} content keys are under key {number}");
    /// # Ok(())
    /// # }
    /// ```
    pub fn rewrap(self) -> Call<'a, (KeyNumber, u64)> {
        self.0.ask(Request::Rewrap)
    }

    /// The quotas, and how much of them is used.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let status = client.operator().limits().await?;
    /// println!("{} bytes of {} are used", status.bytes, status.quotas.bytes);
    /// # Ok(())
    /// # }
    /// ```
    pub fn limits(self) -> Call<'a, QuotaStatus> {
        self.0.read(question::Limits)
    }

    /// Sets quotas. Quotas that are not listed stay as they are.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::Quota};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// client.operator().set_quotas(vec![(Quota::ImagesPerUser, 5_000)]).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_quotas(self, set: Vec<(Quota, u64)>) -> Call<'a, ()> {
        self.0.change(SetQuotas { set, founding: false })
    }

    /// Who may register.
    ///
    /// ```
    /// # use veil::client::{Client, ClientError};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// println!("{:?}", client.operator().registration().await?.mode);
    /// # Ok(())
    /// # }
    /// ```
    pub fn registration(self) -> Call<'a, RegistrationPolicy> {
        self.0.read(question::Registration)
    }

    /// Sets who may register, and the limits for users' invitations.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::{RegistrationMode, SetRegistration}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let set = SetRegistration { mode: Some(RegistrationMode::Invited), ..SetRegistration::default() };
    /// client.operator().set_registration(set).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_registration(self, set: SetRegistration) -> Call<'a, ()> {
        self.0.change(set)
    }

    /// A page of records of the directory, with the log index to which they belong. The page is empty if there are no
    /// more records of this kind.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::DumpCursor};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let (index, records) = client.operator().dump(DumpCursor::Users(None)).await?;
    /// println!("{} users at index {index}", records.len());
    /// # Ok(())
    /// # }
    /// ```
    pub fn dump(self, from: DumpCursor) -> Call<'a, (u64, Vec<Record>)> {
        self.0.read(question::Dump { from })
    }

    /// Checks that the cluster has the key-encryption key with number `in_use`, and those that wrap the content keys of
    /// a dump. Changes nothing. Fails with [`ClientError::Refused`], which names the first image whose key cannot be
    /// unwrapped.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, identity::{KeyNumber, WrappedKey}, types::ImageId};
    /// # async fn example(client: Client, number: KeyNumber, keys: Vec<(ImageId, WrappedKey)>) -> Result<(), ClientError> {
    /// client.operator().check_keys(number, &keys).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn check_keys(self, in_use: KeyNumber, keys: &'a [(ImageId, WrappedKey)]) -> Call<'a, ()> {
        Call::new(self.0, move |terms| async move {
            // The key in use is checked even if there are no content keys.
            let first: &[_] = &[];
            for keys in keys.chunks(CHECKED_MAX).chain(keys.is_empty().then_some(first)) {
                let check = Request::CheckKeys { in_use, keys: keys.to_vec() };
                self.0.ask::<()>(check).on(terms).await?;
            }
            Ok(())
        })
    }

    /// Restores records from a dump. Returns how many of them did not exist yet.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}, directory::{Record, Restore}};
    /// # async fn example(client: Client, records: Vec<Record>) -> Result<(), ClientError> {
    /// let added = client.operator().restore(Restore { records }).await?;
    /// println!("{added} records were missing");
    /// # Ok(())
    /// # }
    /// ```
    pub fn restore(self, restore: Restore) -> Call<'a, u64> {
        self.0.change(restore)
    }

    /// Sets the directory's clock to the leader's. Returns what it showed before and what it shows now, in milliseconds
    /// since the Unix epoch.
    ///
    /// ```
    /// # use veil::{client::{Client, ClientError}};
    /// # async fn example(client: Client) -> Result<(), ClientError> {
    /// let (before_ms, now_ms) = client.operator().set_clock().await?;
    /// println!("the directory's clock went from {before_ms} to {now_ms}");
    /// # Ok(())
    /// # }
    /// ```
    pub fn set_clock(self) -> Call<'a, (u64, u64)> {
        self.0.change(ClockCorrection)
    }
}
