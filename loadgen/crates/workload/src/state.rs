//! The shared knowledge of a generator's simulated users: who exists, and which images can be viewed.
//!
//! Users share their images with users of the same generator. So a generator knows every image that its users may view,
//! and how many views they should have left, without asking others. And no two generators act for the same user.

use std::{
    any::{Any, TypeId},
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use crate::peer::{Libraries, identity::key_pair};
use loadgen_cluster::pool::Part;
use loadgen_photos::Photos;
use loadgen_record::{Call, Outcome, Reply};
use parking_lot::{Mutex, RwLock};
use rand::{Rng, RngExt};
use tokio::time::Instant;
use veil_client::{Client, ClientError, Credential, NewSession};
use veil_crypto::identity::SessionToken;
use veil_directory::MAX_SESSION_MS;
use veil_env::Entropy;
use veil_types::UserName;

use crate::{
    Names,
    published::{Gallery, NO_IMAGE, Published, Viewer},
};

/// How many images are tried in the search for one with views left.
const TRIES: usize = 8;

/// The number of users per generator who have several sessions and change their keys. They are few, so that each one
/// does several things at the same time.
pub(crate) const KEY_CHANGERS: usize = 16;
/// If there are peers, the first users of a generator keep their keys, so that one can fetch images from another.
pub(crate) const KEY_HOLDERS: usize = 2;

/// The knowledge of simulated users: names, images, groups, and libraries.
pub struct WorkloadState {
    /// The number of users of all generators.
    all: u32,
    /// The users of this generator.
    part: Part,
    /// The names of the users.
    pub(crate) names: Names,
    /// The client that registers users, if they do not register themselves.
    pub(crate) registrar: Option<Client>,
    /// Where users keep sealed images, if they pass them on to each other.
    pub(crate) libraries: Option<Libraries>,
    /// Whether some users change their keys.
    changes_keys: bool,
    /// The photos that owners seal.
    pub(crate) photos: Photos,
    /// Session tokens are derived from this and the name of the user, so that even a million sessions need no memory.
    sessions: [u8; 32],
    images: RwLock<Gallery>,
    memory: Memory,
}

impl WorkloadState {
    /// The state of one part of `all` users, without images.
    pub fn new(all: u32, part: Part, names: Names, photos: Photos) -> Self {
        let sessions = Entropy::from_system().draw(|rng| rng.random());
        Self {
            all,
            part,
            names,
            registrar: None,
            libraries: None,
            changes_keys: false,
            photos,
            sessions,
            images: RwLock::default(),
            memory: Memory::default(),
        }
    }

    /// The same state, with users that an operator registers.
    pub fn registered_by(self, registrar: Option<Client>) -> Self {
        Self { registrar, ..self }
    }

    /// The same state, with libraries for the users' sealed images, and with some users who change their keys.
    pub fn with_libraries(self, libraries: Option<Libraries>, changes_keys: bool) -> Self {
        Self { libraries, changes_keys, ..self }
    }

    /// Whether a user still has the first key, which peers need. Only some of the first users change theirs.
    pub(crate) fn keeps_key(&self, user: &UserName) -> bool {
        !self.changes_keys || self.key_changers().all(|changer| changer != *user)
    }

    /// The users who have several sessions and change their keys.
    pub(crate) fn key_changers(&self) -> impl Iterator<Item = UserName> {
        let keepers = if self.libraries.is_some() { KEY_HOLDERS.min(self.users().len() - 1) } else { 0 };
        self.users().skip(keepers).take(KEY_CHANGERS).map(|number| self.names.user(number))
    }

    /// Begins the main session of a user.
    pub(crate) async fn log_in(
        &self,
        user: &UserName,
        client: &Client,
        deadline: Instant,
    ) -> Result<(), ClientError> {
        let credential = Credential::Key(key_pair(user, 0));
        let token = self.session(user);
        let session = NewSession { token, device: "loadgen".to_owned(), lifetime_ms: MAX_SESSION_MS };
        client.log_in(user.clone(), &credential, &session).deadline(deadline).await.map(drop)
    }

    /// What users remember for a kind of operation, in a type that this operation defines.
    pub(crate) fn memory<T: Default + Send + 'static>(&self) -> Arc<Mutex<T>> {
        self.memory.of()
    }

    /// The token of a user's main session, which lives as long as the run.
    pub(crate) fn session(&self, user: &UserName) -> SessionToken {
        self.token(user.as_str())
    }

    /// The token of another session of a user, by its number.
    pub(crate) fn further_session(&self, user: &UserName, number: u32) -> SessionToken {
        // Names contain no slashes.
        self.token(&format!("{user}/{number}"))
    }

    fn token(&self, name: &str) -> SessionToken {
        SessionToken::from_bytes(*blake3::keyed_hash(&self.sessions, name.as_bytes()).as_bytes())
    }

    /// A client that acts as this user.
    pub(crate) fn client_of(&self, user: &UserName, client: &Client) -> Client {
        client.in_session(self.session(user))
    }

    /// The users, by number.
    pub fn users(&self) -> impl ExactSizeIterator<Item = u32> + use<> {
        self.part.users(self.all)
    }

    /// Any user.
    pub(crate) fn any_user(&self, rng: &mut impl Rng) -> UserName {
        self.name_at(rng.random_range(0..self.users().len()))
    }

    /// The number of any user except this one; `None` if there is no other.
    pub(crate) fn anybody_else(&self, than: u32, rng: &mut impl Rng) -> Option<UserName> {
        let others = self.users().len().checked_sub(1).filter(|others| *others > 0)?;
        let place = rng.random_range(0..others);
        Some(self.name_at(place + usize::from(place >= self.part.place(than))))
    }

    fn name_at(&self, place: usize) -> UserName {
        let number = self.users().nth(place).expect("a place below the number of users");
        self.names.user(number)
    }

    pub(crate) fn publish(&self, published: Published) -> Arc<Published> {
        let published = Arc::new(published);
        self.images.write().add(published.clone());
        published
    }

    /// Notes an image that was sealed in a system without files.
    pub(crate) fn learn(&self, call: &Call, outcome: &Outcome) {
        if let (Call::Seal { owner, grants, digest }, Outcome::Ok(Reply::Sealed { image, .. })) =
            (call, outcome)
            && let Ok(owner) = owner.parse::<UserName>()
        {
            let viewer = |(user, views): &(String, u32)| {
                Some(Viewer { user: user.parse().ok()?, left: AtomicU32::new(*views) })
            };
            let viewers: Vec<Viewer> = grants.iter().filter_map(viewer).collect();
            if !viewers.is_empty() {
                self.publish(Published {
                    image: *image,
                    owner,
                    digest: *digest,
                    viewers,
                    file: None,
                    root: None,
                });
            }
        }
    }

    /// Any image and one of its viewers, by preference one that should have views left. While there are no images, it
    /// is [one that does not exist](NO_IMAGE).
    pub(crate) fn any_view(&self, rng: &mut impl Rng) -> (Arc<Published>, usize) {
        self.any_published(rng).unwrap_or_else(|| (self.nothing(rng), 0))
    }

    /// An image that does not exist, with a viewer.
    pub(crate) fn nothing(&self, rng: &mut impl Rng) -> Arc<Published> {
        let viewer = Viewer { user: self.any_user(rng), left: AtomicU32::new(0) };
        let (owner, viewers) = (self.any_user(rng), vec![viewer]);
        Arc::new(Published { image: NO_IMAGE, owner, digest: [0; 32], viewers, file: None, root: None })
    }

    fn any_published(&self, rng: &mut impl Rng) -> Option<(Arc<Published>, usize)> {
        let images = &self.images.read().all;
        let mut pick = || {
            let image = images.get(rng.random_range(0..images.len().max(1)))?;
            Some((image.clone(), rng.random_range(0..image.viewers.len())))
        };
        for _ in 1..TRIES {
            let (image, viewer) = pick()?;
            if image.viewers[viewer].left.load(Ordering::Relaxed) > 0 {
                return Some((image, viewer));
            }
        }
        pick()
    }
}

/// What simulated users remember between operations. Each kind of operation stores one value of its own type, so that
/// the workload state need not know these types.
#[derive(Default)]
pub(crate) struct Memory(RwLock<HashMap<TypeId, Arc<dyn Any + Send + Sync>>>);

impl Memory {
    /// The value of this type. Its initial value is the default.
    pub(crate) fn of<T: Default + Send + 'static>(&self) -> Arc<Mutex<T>> {
        let id = TypeId::of::<T>();
        let known = self.0.read().get(&id).cloned();
        let value = known.unwrap_or_else(|| {
            self.0.write().entry(id).or_insert_with(|| Arc::new(Mutex::new(T::default()))).clone()
        });
        value.downcast().expect("every value is kept under its own type")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use veil_types::ImageId;

    use super::*;
    use crate::published::MAX_IMAGES;

    #[test]
    fn users_meet_everybody_of_their_part_and_nobody_else() {
        let photos = Photos::tiny(1);
        for (part, names) in Part::all(3).zip([["u0000000", "u0000003"], ["u0000001", "u0000004"]]) {
            let state = WorkloadState::new(5, part, Names::default(), photos.clone());
            let mut rng = ChaCha8Rng::seed_from_u64(1);
            let anybody: BTreeSet<_> = (0..100).map(|_| state.any_user(&mut rng).to_string()).collect();
            assert_eq!(anybody, BTreeSet::from(names.map(str::to_owned)));
            for (user, other) in state.users().zip(names.iter().rev()) {
                let met = state.anybody_else(user, &mut rng).map(|name| name.to_string());
                assert_eq!(met.as_deref(), Some(*other));
            }
        }
        let alone = WorkloadState::new(3, Part::all(3).next().unwrap(), Names::default(), photos);
        assert_eq!(alone.anybody_else(0, &mut ChaCha8Rng::seed_from_u64(1)), None);
    }

    #[test]
    fn every_session_has_a_token_of_its_own() {
        let state = WorkloadState::new(12, Part::WHOLE, Names::default(), Photos::tiny(1));
        let mut tokens = BTreeSet::new();
        for user in state.users().map(|user| state.names.user(user)) {
            let further = (0..12).map(|number| state.further_session(&user, number));
            tokens.extend(further.chain([state.session(&user)]).map(|token| token.id().to_string()));
        }
        assert_eq!(tokens.len(), 12 * 13);
    }

    #[test]
    fn a_workload_holds_only_so_many_images() {
        let state = WorkloadState::new(2, Part::WHOLE, Names::default(), Photos::tiny(1));
        let publish = |image| {
            let (owner, viewers) = (state.names.user(0), Vec::new());
            state.publish(Published {
                image: ImageId(image),
                owner,
                digest: [0; 32],
                viewers,
                file: None,
                root: None,
            });
        };
        (0..MAX_IMAGES as u128 + 10).for_each(publish);
        let images = state.images.read();
        assert_eq!(images.all.len(), MAX_IMAGES);
        // The oldest ten are gone.
        let oldest = images.all.iter().map(|published| published.image).min();
        assert_eq!(oldest, Some(ImageId(10)));
    }

    #[test]
    fn every_type_has_one_value() {
        let memory = Memory::default();
        *memory.of::<u32>().lock() += 3;
        memory.of::<String>().lock().push('x');
        assert_eq!((*memory.of::<u32>().lock(), memory.of::<String>().lock().as_str()), (3, "x"));
    }
}
