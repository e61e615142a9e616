//! Faults and their targets.
//!
//! A fault that these types cannot express has the nearest [`FaultKind`], and its target is a node with a reserved number: a
//! handle to the inner fault. Equal faults have equal handles, so programs can clone, sort and compare them. A handle is only
//! valid in its process.

use std::{
    fmt,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use loadgen_cluster::link::Quality;
use loadgen_scenario::{
    Member, When,
    fault::{
        self as inner, Bridge, Clock, Cut, Dice, Direction, DiskError, DiskFull, DiskHang, Flapping, Halves,
        Ignore, Kill, Link, OneWay, Partition, Pause, Period, PowerCut, Properties, Reach, Replace, Restart,
        Settings, Share, Site, Stop, Throttle, Upgrade,
    },
};
use veil_types::NodeId;

use super::{
    convert::{OperationNames, Released, convert},
    definition::{Definition, Effect, effect},
};

/// No scenario has a node with such a number, or a period of as many seconds.
const FIRST_HANDLE: u64 = 1 << 62;

static INTERNED: Mutex<Vec<loadgen_scenario::Fault>> = Mutex::new(Vec::new());

fn intern(fault: loadgen_scenario::Fault) -> u64 {
    let mut interned = INTERNED.lock().unwrap_or_else(PoisonError::into_inner);
    let index = interned.iter().position(|known| *known == fault).unwrap_or_else(|| {
        interned.push(fault);
        interned.len() - 1
    });
    FIRST_HANDLE + index as u64
}

fn look_up(handle: u64) -> Option<loadgen_scenario::Fault> {
    let index = usize::try_from(handle.checked_sub(FIRST_HANDLE)?).ok()?;
    INTERNED.lock().unwrap_or_else(PoisonError::into_inner).get(index).cloned()
}

macro_rules! faults {
    ($($fault:ident,)*) => {
        /// A fault with its settings. See [`Definition`].
        #[derive(Debug, Clone, Copy, PartialEq)]
        pub enum FaultKind {
            $(#[doc = concat!("See [`", stringify!($fault), "`].")] $fault($fault),)*
        }

        impl FaultKind {
            /// The number of faults.
            pub const COUNT: usize = [$(stringify!($fault)),*].len();

            /// Every fault with its default settings, in the order of tables and legends. With these, `link` has no
            /// effect.
            pub fn each() -> [Self; Self::COUNT] {
                [$(Self::$fault(Default::default())),*]
            }

            /// The variant with the same type of settings, if there is one.
            fn exactly(kind: &inner::FaultKind) -> Option<Self> {
                None$(.or(kind.downcast().copied().map(Self::$fault)))*
            }

            fn erased(self) -> inner::FaultKind {
                match self {
                    _ if self == BitRot.into() => inner::BitRot::default().into(),
                    $(Self::$fault(fault) => fault.into(),)*
                }
            }
        }

        impl std::ops::Deref for FaultKind {
            type Target = dyn Definition;

            fn deref(&self) -> &Self::Target {
                match self {
                    $(Self::$fault(fault) => fault,)*
                }
            }
        }

        impl std::ops::DerefMut for FaultKind {
            fn deref_mut(&mut self) -> &mut Self::Target {
                match self {
                    $(Self::$fault(fault) => fault,)*
                }
            }
        }

        $(impl Definition for $fault {
            fn name(&self) -> &'static str {
                self.inner_properties().name
            }

            fn about(&self) -> &'static str {
                self.inner_properties().about
            }

            fn participle(&self) -> &'static str {
                self.inner_properties().participle
            }

            fn effect(&self, nodes: &[NodeId], node: NodeId) -> Box<dyn Effect> {
                effect(&(*self).into(), nodes, node)
            }

            fn inner_properties(&self) -> Properties {
                inner::Definition::properties(self)
            }

            fn settings(&mut self) -> Settings<'_> {
                inner::settings(inner::Definition::keys(self))
            }

            fn draw(&mut self, dice: &mut Dice) {
                inner::Definition::draw(self, dice);
            }
        })*

        $(impl From<$fault> for FaultKind {
            fn from(fault: $fault) -> Self {
                Self::$fault(fault)
            }
        })*
    };
}

faults! {
    Kill, Stop, Restart, Pause, Throttle, DiskFull, Replace, Ignore, Partition, Halves, OneWay,
    Bridge, Flapping, Link, Clock, PowerCut, DiskHang, DiskError, BitRot, Upgrade,
}

impl FaultKind {
    /// The fault of that name, with its default settings.
    pub fn named(name: &str) -> Option<Self> {
        Self::each().into_iter().find(|kind| kind.name() == name)
    }

    /// The keys of its settings.
    pub fn setting_keys(mut self) -> Vec<&'static str> {
        self.settings().into_iter().map(|(key, _)| key).collect()
    }

    /// The keys of all settings, without duplicates: in alphabetical order, followed by those of faults with more than
    /// two settings, which stay together.
    pub fn all_setting_keys() -> Vec<&'static str> {
        let keys = Self::each().map(Self::setting_keys);
        let (few, many): (Vec<_>, Vec<_>) = keys.into_iter().partition(|keys| keys.len() <= 2);
        let mut few = few.concat();
        few.sort_unstable();
        few.dedup();
        few.extend(many.concat());
        few
    }

    fn nearest(kind: &inner::FaultKind) -> Self {
        let groups = kind.downcast::<inner::Groups>().map(|groups| groups.cut);
        let ring = kind.downcast::<inner::Ring>().map(|ring| ring.cut);
        Self::exactly(kind)
            .or(groups.or(ring).map(|cut| Partition { cut }.into()))
            .or(kind.downcast::<inner::SlowSync>().map(|slow| DiskHang { stall: slow.stall }.into()))
            .or(kind.downcast::<inner::DropConnections>().map(|_| Partition::default().into()))
            .or(Self::named(kind.name()))
            .unwrap_or(Restart.into())
    }
}

#[doc(hidden)]
impl FaultKind {
    #[deprecated = "use `each`, which also has the faults that were added since"]
    pub const EACH: [Self; 14] = {
        let cut = Cut::Silent;
        [
            Self::Kill(Kill),
            Self::Stop(Stop),
            Self::Restart(Restart),
            Self::Pause(Pause),
            Self::Throttle(Throttle { share: Share(0.1) }),
            Self::DiskFull(DiskFull),
            Self::Replace(Replace),
            Self::Ignore(Ignore { cut }),
            Self::Partition(Partition { cut }),
            Self::Halves(Halves { cut }),
            Self::OneWay(OneWay { direction: Direction::Out, cut }),
            Self::Bridge(Bridge { cut }),
            Self::Flapping(Flapping { period: Period(Duration::from_secs(1)), cut }),
            Self::Link(Link { quality: Quality::HARMLESS, links: Reach::All }),
        ]
    };

    #[deprecated = "use `has_one_target`"]
    pub fn strikes_one(self) -> bool {
        self.has_one_target()
    }
}

/// An entry of [`Chaos::faults`] has no target, so its handle is the period of a `flapping`.
impl Released for FaultKind {
    type Inner = inner::FaultKind;

    fn from_inner(kind: Self::Inner) -> Self {
        let nearest = Self::nearest(&kind);
        if nearest.erased() == kind {
            return nearest;
        }
        let handle = intern(loadgen_scenario::Fault::new(kind, loadgen_scenario::Target::Random));
        Flapping { period: Period(Duration::from_secs(handle)), cut: Cut::Silent }.into()
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        let Self::Flapping(Flapping { period, .. }) = self else { return self.erased() };
        look_up(period.0.as_secs()).map_or_else(|| self.erased(), |fault| fault.kind)
    }
}

/// The fault with its default settings.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct BitRot;

impl inner::Definition for BitRot {
    fn properties(&self) -> Properties {
        inner::BitRot::default().properties()
    }

    fn effect(&self, site: &Site) -> Box<dyn inner::Effect> {
        inner::BitRot::default().effect(site)
    }
}

/// The nodes at which a fault is injected. They are selected when it is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The node that leads at that moment.
    Leader,
    /// The node that assigns sealing tasks at that moment.
    Coordinator,
    /// Any node, drawn from the seed.
    Random,
    /// Node `n1`, `n2`, … Numbers from 2^62 on stand for targets and faults that have no variant, such as `follower`.
    Node(u64),
    /// As many nodes as the cluster can lose, drawn from the seed.
    Minority,
    /// One node more than the cluster can lose.
    Majority,
    /// Every node at once.
    All,
    /// A peer process, drawn from the seed.
    Peer,
    /// Server `d1`, `d2`, … of the database with the log.
    Database(u64),
}

impl Target {
    /// The number of targets in a cluster of `nodes`.
    pub fn count(self, nodes: usize) -> usize {
        self.resolved().count(nodes)
    }

    fn interned(self) -> Option<loadgen_scenario::Fault> {
        if let Self::Node(handle) = self { look_up(handle) } else { None }
    }

    fn resolved(self) -> loadgen_scenario::Target {
        use loadgen_scenario::Target as Inner;
        match self {
            Self::Node(id) => self.interned().map_or_else(|| Inner::node(id), |fault| fault.target),
            Self::Database(id) => Member::Database(id).into(),
            Self::Leader => Inner::Leader,
            Self::Coordinator => Inner::Coordinator,
            Self::Random => Inner::Random,
            Self::Minority => Inner::Minority,
            Self::Majority => Inner::Majority,
            Self::All => Inner::All,
            Self::Peer => Inner::Peer,
        }
    }

    fn exactly(target: &loadgen_scenario::Target) -> Option<Self> {
        let keywords = [
            Self::Leader,
            Self::Coordinator,
            Self::Random,
            Self::Minority,
            Self::Majority,
            Self::All,
            Self::Peer,
        ];
        match target.members() {
            [Member::Node(id)] => Some(Self::Node(*id)),
            [Member::Database(id)] => Some(Self::Database(*id)),
            _ => keywords.into_iter().find(|keyword| keyword.resolved() == *target),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.resolved().fmt(f)
    }
}

/// One entry of the fault schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Fault {
    /// When the fault is due, from the start of the first stage.
    pub at: Duration,
    /// The maximum random delay, which has not been drawn yet; see [`Scenario::settle`](crate::scenario::Scenario::settle).
    pub spread: Duration,
    /// Whether it waits for something when it is due.
    pub when: When,
    /// The type of the fault, with its settings.
    pub kind: FaultKind,
    /// The nodes into which it is injected.
    pub target: Target,
    /// How long after its injection was requested it is healed; `None` at the end of the load.
    pub heal: Option<Duration>,
}

impl Released for Fault {
    type Inner = loadgen_scenario::Fault;

    fn from_inner(fault: Self::Inner) -> Self {
        let Self::Inner { at, spread, when, heal, .. } = fault;
        let kind = FaultKind::nearest(&fault.kind);
        let fits = kind.erased() == fault.kind && fault.trigger.is_none();
        let target = Target::exactly(&fault.target).filter(|_| fits).unwrap_or_else(|| {
            // A released kind stays out of the handle, so that `follower` is the same target in all faults.
            let own = if kind.erased() == fault.kind { Kill.into() } else { fault.kind };
            Target::Node(intern(Self::Inner {
                trigger: fault.trigger,
                ..Self::Inner::new(own, fault.target)
            }))
        });
        Self { at, spread, when, kind, target, heal }
    }

    fn to_inner_with(&self, _: OperationNames) -> Self::Inner {
        let Self { at, spread, when, kind, target, heal } = *self;
        let mut fault =
            target.interned().unwrap_or_else(|| Self::Inner::new(kind.erased(), target.resolved()));
        // A program may have assigned another kind.
        if FaultKind::nearest(&fault.kind) != kind {
            fault.kind = kind.erased();
        }
        Self::Inner { at, spread, when, heal, ..fault }
    }
}

/// The settings for drawing a schedule.
#[derive(Debug, Clone, PartialEq)]
pub struct Chaos {
    /// The first fault is injected at the first of these times, and none after the second.
    pub between: [Duration; 2],
    /// The average time between faults.
    pub every: Duration,
    /// The shortest and the longest time that a fault is active.
    pub heal: [Duration; 2],
    /// How long a node still counts as affected after it was healed, because it has to catch up.
    pub recovery: Duration,
    /// The faults to choose from; those that the driver supports on any machine, if `None`.
    pub faults: Option<Vec<FaultKind>>,
}

convert!(Chaos = loadgen_scenario::Chaos { between, every, heal, recovery; faults });
