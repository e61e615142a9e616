//! Faults. Each one is defined in its own file.
//!
//! To add one, write its file (`nodes/stop.rs` is a short one, `links/flapping.rs` has settings and cuts links), and add
//! it to the modules of its folder, and to the imports and the list below.

mod definition;
mod effect;
mod error;
mod kind;
mod links;
mod machines;
mod nodes;
mod setting;
pub mod table;
#[cfg(test)]
mod tests;

use self::{
    links::{bridge, flapping, halves, ignore, link, one_way, partition},
    machines::{bit_rot, clock, disk_error, disk_full, disk_hang, power_cut},
    nodes::{kill, pause, replace, restart, stop, throttle, upgrade},
};
pub use clock::Speed;
pub use definition::Definition;
pub use disk_hang::Stall;
pub use effect::{Effect, Healthy};
pub use error::{FaultError, FaultFuture};
pub use flapping::Period;
pub use link::Reach;
pub use one_way::Direction;
pub use setting::{Cut, Dice, Setting, Settings};
pub use throttle::Share;

// In the order of tables and legends. Chaos draws from this list, so changing it changes the schedule of every seed.
kind::faults! {
    kill::Kill,
    stop::Stop,
    restart::Restart,
    pause::Pause,
    throttle::Throttle,
    disk_full::DiskFull,
    replace::Replace,
    ignore::Ignore,
    partition::Partition,
    halves::Halves,
    one_way::OneWay,
    bridge::Bridge,
    flapping::Flapping,
    link::Link,
    clock::Clock,
    power_cut::PowerCut,
    disk_hang::DiskHang,
    disk_error::DiskError,
    bit_rot::BitRot,
    upgrade::Upgrade,
}
