//! etcd, version 3, over gRPC.
//!
//! | key | value |
//! | --- | --- |
//! | `answer/<session>` | the answer to the session's last write |
//! | `grant/<viewer>/<image>` | the views left, or `own` for the owner |
//! | `image/<image>` | the owner, and the hash of the original |
//! | `used/<viewer>/<image>` | the views used |
//! | `user/<user>` | nothing |
//!
//! Each write is one transaction, which only takes effect if there is no answer to the request yet.

mod channel;
mod message;
mod sessions;

use std::{collections::BTreeMap, str::FromStr, sync::Arc};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use loadgen_cluster::{LinkNeeds, NodeState, NodeStates, Server};
use loadgen_record::{Call, Listing, Outcome, Reply};
use loadgen_scenario::EtcdRead;
use parking_lot::Mutex;
use veil_env::network::Network;
use veil_types::{ImageId, Member, NodeId};

use self::{
    channel::Channel,
    message::{Fields, Message},
    sessions::{Session, Sessions},
};
use crate::systems::{AttemptError, Held, LINES, Store, SystemError, no_grant, ports};

/// Methods of etcd.
const TXN: &str = "etcdserverpb.KV/Txn";
const PUT: &str = "etcdserverpb.KV/Put";
const RANGE: &str = "etcdserverpb.KV/Range";
const STATUS: &str = "etcdserverpb.Maintenance/Status";

/// Makes a member answer another one.
pub(crate) const GREETING: &str = "GET / HTTP/1.0\r\n\r\n";
/// Stands for this machine in the addresses of members that reach each other through a proxy. etcd does not use a proxy
/// for addresses on loopback.
const PROXIED: &str = "192.0.2.1";

/// The value that marks a grant to the owner.
const OWN: &str = "own";
/// How many keys are read at a time.
const PAGE: u64 = 10_000;
/// All keys except those of the answers are in this range.
const HELD: [&str; 2] = ["grant/", "v"];

/// The servers of a cluster.
pub(crate) fn servers(
    settings: loadgen_scenario::EtcdSettings,
    nodes: usize,
    links: LinkNeeds,
) -> Result<Vec<Server>, SystemError> {
    let program = ports::find("etcd", "etcd-server")?;
    let members = ports::members(nodes)?;
    let url = |host: &str, address: &str| format!("http://{}", ports::at(host, address));
    let is_direct = links == LinkNeeds::None;
    let host = if is_direct { "127.0.0.1" } else { PROXIED };
    let starter: &[&str] = if is_direct { &[] } else { &["/usr/bin/env", "HTTP_PROXY=socks5://@socks"] };
    let all: Vec<_> =
        members.iter().map(|member| format!("n{}={}", member.id, url(host, &member.cluster))).collect();
    let all = all.join(",");
    let server = |member: Member| {
        let arguments = [
            ("name", format!("n{}", member.id)),
            // etcd creates this folder itself, without access for other users.
            ("data-dir", "@data/etcd".to_owned()),
            ("listen-client-urls", url("@host", &member.client)),
            ("advertise-client-urls", url("127.0.0.1", &member.client)),
            ("listen-peer-urls", url("@host", &member.cluster)),
            ("initial-advertise-peer-urls", url(host, &member.cluster)),
            ("initial-cluster", all.clone()),
            ("initial-cluster-state", "new".to_owned()),
            ("heartbeat-interval", settings.heartbeat.as_millis().to_string()),
            ("election-timeout", settings.election.as_millis().to_string()),
            // Otherwise it keeps every revision, and a long run measures their cost.
            ("auto-compaction-mode", "periodic".to_owned()),
            ("auto-compaction-retention", "1m".to_owned()),
            // Otherwise it keeps 100,000 entries in memory.
            ("snapshot-count", "10000".to_owned()),
            ("logger", "zap".to_owned()),
            ("log-level", "warn".to_owned()),
        ];
        let arguments = arguments.map(|(name, value)| format!("--{name}={value}")).into();
        let starter = starter.iter().map(|word| (*word).to_owned()).collect();
        Server { member, program: program.clone(), arguments, starter, first_run: None }
    };
    Ok(members.into_iter().map(server).collect())
}

/// A cluster of etcd.
pub(crate) struct Etcd {
    nodes: Vec<Channel>,
    read: EtcdRead,
    /// Without them, a grant or a revocation is a plain put.
    has_request_ids: bool,
    sessions: Mutex<Sessions>,
    /// The nodes, by their ids in etcd.
    ids: Mutex<BTreeMap<u64, NodeId>>,
    /// The latest consistent pair of term and leader that each node has reported.
    settled: Mutex<BTreeMap<NodeId, (u64, NodeId)>>,
}

impl Etcd {
    pub(crate) fn new(
        settings: loadgen_scenario::EtcdSettings,
        has_request_ids: bool,
        network: Arc<dyn Network>,
        nodes: &[String],
    ) -> Self {
        let nodes = nodes.iter().map(|address| Channel::new(network.clone(), address.clone()));
        Self {
            nodes: nodes.collect(),
            read: settings.read,
            has_request_ids,
            sessions: Mutex::default(),
            ids: Mutex::default(),
            settled: Mutex::default(),
        }
    }

    async fn call(&self, node: NodeId, method: &str, request: &Message) -> Result<Bytes, AttemptError> {
        let channel = usize::try_from(node).ok().and_then(|node| self.nodes.get(node.checked_sub(1)?));
        let channel = channel.ok_or_else(|| AttemptError::NotDone(format!("there is no node n{node}")))?;
        channel.call(method, request).await
    }

    /// Writes these pairs, unless the session's request was carried out before. Returns whether they were written.
    async fn put_once(
        &self,
        node: NodeId,
        session: Session,
        unchanged: Option<&Pair>,
        pairs: impl IntoIterator<Item = (String, String)>,
    ) -> Result<bool, AttemptError> {
        let mut transaction = Message::default().message(1, is_new(session));
        if let Some(pair) = unchanged {
            transaction = transaction.message(1, is_unchanged(pair));
        }
        for (key, value) in pairs {
            let put = Message::default().bytes(1, key).bytes(2, value);
            transaction = transaction.message(2, Message::default().message(2, put));
        }
        Ok(Answer::read(&self.call(node, TXN, &transaction).await?).succeeded)
    }

    /// Writes these pairs once, and returns the reply, which is the same every time.
    async fn put(
        &self,
        node: NodeId,
        op: u64,
        pairs: Vec<(String, String)>,
        reply: Reply,
    ) -> Result<Outcome, AttemptError> {
        let session = self.sessions.lock().of(op);
        let answer = (session.key(), String::new());
        self.put_once(node, session, None, pairs.into_iter().chain([answer])).await?;
        self.sessions.lock().release(op, true);
        Ok(Outcome::Ok(reply))
    }

    async fn grant(
        &self,
        node: NodeId,
        op: u64,
        key: String,
        views_left: u32,
    ) -> Result<Outcome, AttemptError> {
        let (value, reply) = (views_left.to_string(), Reply::Granted { views_left });
        if self.has_request_ids {
            return self.put(node, op, vec![(key, value)], reply).await;
        }
        self.call(node, PUT, &Message::default().bytes(1, key).bytes(2, value)).await?;
        Ok(Outcome::Ok(reply))
    }

    /// Uses a view if one is left. If another request changes the grant at the same time, it starts again.
    async fn view(
        &self,
        node: NodeId,
        op: u64,
        viewer: &str,
        image: ImageId,
    ) -> Result<Outcome, AttemptError> {
        let (grant, used) = (grant_key(viewer, image), format!("used/{viewer}/{image}"));
        let session = self.sessions.lock().of(op);
        let get = |key: &str| Message::default().message(1, Message::default().bytes(1, key));
        let question = Message::default()
            .message(1, is_new(session))
            .message(2, get(&grant))
            .message(2, get(&used))
            .message(3, get(&session.key()));
        let viewed = |views_left| Ok(Outcome::Ok(Reply::Viewed { views_left, intact: None }));
        loop {
            let seen = self.call(node, TXN, &question).await.map_err(AttemptError::of_question)?;
            let seen = Answer::read(&seen);
            let pair = |key: &str| seen.pairs.iter().find(|pair| pair.key == key.as_bytes());
            if !seen.succeeded {
                return viewed(number(pair(&session.key()))?);
            }
            let Some(granted) = pair(&grant) else { return no_grant(viewer, image) };
            let Some(left) = number::<u32>(Some(granted))?.checked_sub(1) else {
                return Ok(Outcome::Ok(Reply::Refused));
            };
            let taken = pair(&used).map_or(Ok(0), |pair| number::<u64>(Some(pair)))? + 1;
            let pairs = [
                (grant.clone(), left.to_string()),
                (used.clone(), taken.to_string()),
                (session.key(), left.to_string()),
            ];
            if self.put_once(node, session, Some(granted), pairs).await? {
                return viewed(left);
            }
        }
    }

    /// Lists what a user may view.
    async fn list(&self, node: NodeId, user: &str, age_ns: Option<u64>) -> Result<Outcome, AttemptError> {
        let [from, to] = [format!("grant/{user}/"), format!("grant/{user}0")];
        let is_serializable = age_ns.is_none() || self.read == EtcdRead::Serializable;
        let question = Message::default()
            .bytes(1, from)
            .bytes(2, to)
            .number(3, LINES as u64 + 1)
            .number(7, is_serializable.into());
        let found =
            Answer::read(&self.call(node, RANGE, &question).await.map_err(AttemptError::of_question)?);
        let whole = found.pairs.len() <= LINES;
        let line = |pair: &Pair| -> Result<(ImageId, Option<u32>), AttemptError> {
            let (_, image) = pair.names()?;
            let left = if pair.value == OWN.as_bytes() { None } else { Some(number(Some(pair))?) };
            Ok((image, left))
        };
        let lines = found.pairs.iter().take(LINES).map(line).collect::<Result<_, AttemptError>>()?;
        Ok(Outcome::Ok(Reply::Images(Listing { lines, whole, age_ns })))
    }

    /// The state that a node reports. Its term is that of the last entry that it has applied, and may be older than
    /// that of its leader.
    async fn status(&self, node: NodeId) -> Option<NodeState> {
        let answer = self.call(node, STATUS, &Message::default()).await.ok()?;
        let header = Fields(&answer).find(|(field, _)| *field == 1)?.1.bytes();
        let member = Fields(header).find(|(field, _)| *field == 2)?.1.number();
        let (mut term, mut leader, mut applied) = (0, 0, 0);
        for (field, value) in Fields(&answer) {
            match field {
                4 => leader = value.number(),
                6 => term = value.number(),
                7 => applied = value.number(),
                _ => {}
            }
        }
        let mut ids = self.ids.lock();
        ids.insert(member, node);
        Some(NodeState { term, leader: ids.get(&leader).copied(), applied })
    }
}

impl NodeStates for Etcd {
    fn state(&self, node: NodeId) -> BoxFuture<'_, Option<NodeState>> {
        Box::pin(async move {
            let told = self.status(node).await?;
            let Some(leader) = told.leader else { return Some(told) };
            if self.settled.lock().get(&node) == Some(&(told.term, leader)) {
                return Some(told);
            }
            // A linearizable read is answered when the node has applied the first entry of its leader's term.
            let question = Message::default().bytes(1, HELD[0]);
            let is_led = self.call(node, RANGE, &question).await.is_ok();
            let state = self.status(node).await?;
            if !is_led || state.leader != Some(leader) {
                return Some(NodeState { leader: None, ..state });
            }
            self.settled.lock().insert(node, (state.term, leader));
            Some(state)
        })
    }
}

impl Store for Etcd {
    fn attempt<'a>(
        &'a self,
        node: NodeId,
        op: u64,
        call: &'a Call,
    ) -> BoxFuture<'a, Result<Outcome, AttemptError>> {
        Box::pin(async move {
            match call {
                Call::Register { user } => {
                    let pairs = vec![(format!("user/{user}"), String::new())];
                    self.put(node, op, pairs, Reply::Registered).await
                }
                Call::Seal { owner, grants, digest } => {
                    // Every attempt uses the same image id, which is never 0.
                    let image = ImageId(u128::from(op) + 1);
                    let digest = blake3::Hash::from_bytes(*digest).to_hex();
                    let mut pairs = vec![
                        (format!("image/{image}"), format!("{owner} {digest}")),
                        (grant_key(owner, image), OWN.to_owned()),
                    ];
                    let views =
                        grants.iter().map(|(viewer, views)| (grant_key(viewer, image), views.to_string()));
                    pairs.extend(views);
                    self.put(node, op, pairs, Reply::Sealed { image, intact: None }).await
                }
                Call::Grant { image, viewer, views, .. } => {
                    self.grant(node, op, grant_key(viewer, *image), *views).await
                }
                Call::Revoke { image, viewer, .. } => {
                    self.grant(node, op, grant_key(viewer, *image), 0).await
                }
                Call::View { viewer, image } => {
                    let outcome = self.view(node, op, viewer, *image).await?;
                    self.sessions.lock().release(op, matches!(outcome, Outcome::Ok(Reply::Viewed { .. })));
                    Ok(outcome)
                }
                Call::Discover { user } => self.list(node, user, Some(0)).await,
                Call::DiscoverStale { user } => self.list(node, user, None).await,
                // Scenarios with other operations are refused.
                other => Err(AttemptError::NotDone(format!("etcd does not offer {}", other.kind().name()))),
            }
        })
    }

    fn is_idempotent(&self, call: &Call) -> bool {
        self.has_request_ids || !matches!(call, Call::Grant { .. } | Call::Revoke { .. })
    }

    fn answers_alone(&self, call: &Call) -> bool {
        match call {
            Call::DiscoverStale { .. } => true,
            Call::Discover { .. } => self.read == EtcdRead::Serializable,
            _ => false,
        }
    }

    fn read_back(&self, node: NodeId) -> BoxFuture<'_, Result<Held, AttemptError>> {
        Box::pin(async move {
            let mut held = Held::default();
            let [mut from, to] = HELD.map(|key| key.as_bytes().to_vec());
            loop {
                // All pages are read at the revision of the first one.
                let question = Message::default().bytes(1, &from).bytes(2, &to).number(3, PAGE);
                let question = question.number(4, held.version).number(7, 1);
                let page = Answer::read(&self.call(node, RANGE, &question).await?);
                held.version = if held.version == 0 { page.revision } else { held.version };
                for pair in &page.pairs {
                    pair.add_to(&mut held)?;
                }
                match page.pairs.last() {
                    // The next key.
                    Some(last) if page.more => from = [&last.key[..], &[0]].concat(),
                    _ => return Ok(held),
                }
            }
        })
    }
}

fn grant_key(viewer: &str, image: ImageId) -> String {
    format!("grant/{viewer}/{image}")
}

/// The condition that a request has not taken effect yet: the key of its session has a lower version.
fn is_new(session: Session) -> Message {
    Message::default().number(1, 2).number(2, 0).bytes(3, session.key()).number(4, session.version)
}

/// The condition that a pair has not been changed since it was read: it has the same revision.
fn is_unchanged(pair: &Pair) -> Message {
    Message::default().number(1, 0).number(2, 2).bytes(3, &pair.key).number(6, pair.revision)
}

/// The value of a pair, as a number.
fn number<T: FromStr>(pair: Option<&Pair>) -> Result<T, AttemptError> {
    let text = pair.and_then(|pair| std::str::from_utf8(&pair.value).ok());
    text.and_then(|text| text.parse().ok()).ok_or_else(|| strange("a value that is not a number"))
}

fn strange(what: &str) -> AttemptError {
    AttemptError::Unknown(format!("etcd has {what}"))
}

/// A key with its value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Pair {
    key: Vec<u8>,
    /// The revision of its last change.
    revision: u64,
    value: Vec<u8>,
}

impl Pair {
    fn read(message: &[u8]) -> Self {
        let mut pair = Self::default();
        for (field, value) in Fields(message) {
            match field {
                1 => pair.key = value.bytes().to_vec(),
                3 => pair.revision = value.number(),
                5 => pair.value = value.bytes().to_vec(),
                _ => {}
            }
        }
        pair
    }

    /// The user and the image in a key like `grant/anna/…`.
    fn names(&self) -> Result<(String, ImageId), AttemptError> {
        let key = std::str::from_utf8(&self.key).unwrap_or_default();
        let names = key.split_once('/').and_then(|(_, rest)| rest.split_once('/'));
        let names = names.and_then(|(user, image)| Some((user.to_owned(), image.parse().ok()?)));
        names.ok_or_else(|| strange("a key of another form"))
    }

    fn add_to(&self, held: &mut Held) -> Result<(), AttemptError> {
        let key = std::str::from_utf8(&self.key).unwrap_or_default();
        let value = std::str::from_utf8(&self.value).unwrap_or_default();
        match key.split_once('/') {
            Some(("user", name)) => _ = held.users.insert(name.to_owned()),
            Some(("image", image)) => {
                let image = image.parse::<ImageId>().map_err(|_| strange("an image without an id"))?;
                let (owner, digest) =
                    value.split_once(' ').ok_or_else(|| strange("an image without an owner"))?;
                let digest =
                    blake3::Hash::from_hex(digest).map_err(|_| strange("an image without a hash"))?;
                held.images.insert(image, (owner.to_owned(), *digest.as_bytes()));
            }
            Some(("grant", _)) if value != OWN => {
                let (viewer, image) = self.names()?;
                held.left.insert((image, viewer), number(Some(self))?);
            }
            Some(("used", _)) => {
                let (viewer, image) = self.names()?;
                held.used.insert((image, viewer), number(Some(self))?);
            }
            _ => {}
        }
        Ok(())
    }
}

/// The answer to a transaction or to a range.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Answer {
    /// The revision of the store at the time of the answer.
    revision: u64,
    /// Whether the conditions of a transaction were met.
    succeeded: bool,
    /// The keys that were read, with their values.
    pairs: Vec<Pair>,
    /// Whether there are more keys in the range.
    more: bool,
}

impl Answer {
    /// Reads either type of answer. They can be told apart by the types of their second and third fields.
    fn read(message: &[u8]) -> Self {
        use message::Value::{Bytes, Number};
        let mut answer = Self::default();
        for (field, value) in Fields(message) {
            match (field, value) {
                (1, Bytes(header)) => {
                    let revision = Fields(header).find(|(field, _)| *field == 3);
                    answer.revision = revision.map_or(0, |(_, value)| value.number());
                }
                (2, Number(succeeded)) => answer.succeeded = succeeded != 0,
                (2, Bytes(pair)) => answer.pairs.push(Pair::read(pair)),
                // The answer to one operation of a transaction, which contains the answer to a range.
                (3, Bytes(operation)) => {
                    let ranges = Fields(operation).filter(|(field, _)| *field == 1);
                    answer.pairs.extend(ranges.flat_map(|(_, range)| Self::read(range.bytes()).pairs));
                }
                (3, Number(more)) => answer.more = more != 0,
                _ => {}
            }
        }
        answer
    }
}

#[cfg(test)]
mod tests;
