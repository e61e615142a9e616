//! Faults. Each one is defined in its own file.
//!
//! To add one, write its file, like `links/ring.rs`, and list it in `on_request` below.

mod call_point;
mod capability;
mod crash_point;
mod definition;
mod effect;
mod ends;
mod error;
mod kind;
mod links;
mod machines;
mod nodes;
mod properties;
mod setting;
pub mod table;
#[cfg(test)]
mod tests;
mod topology;

pub use loadgen_cluster::disk::FileOperation;

pub(crate) use self::capability::NodeKind;
pub use self::{
    call_point::{CLIENTS, CallName, CallPoint},
    capability::Capability,
    crash_point::CrashPoint,
    definition::Definition,
    effect::{Effect, Healthy},
    error::{FaultError, FaultFuture},
    kind::FaultKind,
    links::{break_call::BreakCall, flapping::Period, link::Reach, one_way::Direction},
    machines::{clock::Speed, disk_hang::Stall},
    nodes::throttle::Share,
    properties::{ProcessState, Properties},
    setting::{Cut, Dice, FaultKey, Setting, Settings, settings},
    topology::{Site, Topology},
};

/// Exports faults, and defines functions that list them with their default settings.
macro_rules! faults {
    ($($(#[$doc:meta])* $list:ident: [$($group:ident::$module:ident::$fault:ident,)*])*) => {$(
        $(pub use $group::$module::$fault;)*

        $(#[$doc])*
        pub(crate) fn $list() -> Vec<FaultKind> {
            vec![$(<$fault as Default>::default().into()),*]
        }
    )*};
}

faults! {
    /// The faults that chaos draws if it names none. A change here would change the schedule of every seed.
    usual: [
        nodes::kill::Kill,
        nodes::stop::Stop,
        nodes::restart::Restart,
        nodes::pause::Pause,
        nodes::throttle::Throttle,
        machines::disk_full::DiskFull,
        nodes::replace::Replace,
        links::ignore::Ignore,
        links::partition::Partition,
        links::halves::Halves,
        links::one_way::OneWay,
        links::bridge::Bridge,
        links::flapping::Flapping,
        links::link::Link,
        machines::clock::Clock,
        machines::power_cut::PowerCut,
        machines::disk_hang::DiskHang,
        machines::disk_error::DiskError,
        machines::bit_rot::BitRot,
        nodes::upgrade::Upgrade,
    ]
    /// The faults that chaos only draws if it names them.
    on_request: [
        links::groups::Groups,
        links::ring::Ring,
        machines::slow_sync::SlowSync,
        links::drop_connections::DropConnections,
        links::duplicate::Duplicate,
        nodes::rolling_update::RollingUpdate,
    ]
}
