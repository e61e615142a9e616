//! Faults. Each one is defined in its own file.
//!
//! To add one, write its file (`stop.rs` is a short one, `flapping.rs` has settings and cuts links), and add it to the
//! modules and to the list below.

mod bit_rot;
mod bridge;
mod clock;
mod cut;
mod definition;
mod disk_error;
mod disk_full;
mod disk_hang;
mod effect;
mod error;
mod flapping;
mod halves;
mod ignore;
mod kill;
mod kind;
mod link;
mod machine;
mod one_way;
mod partition;
mod pause;
mod power_cut;
mod probe;
mod replace;
mod restart;
mod setting;
mod stop;
pub mod table;
#[cfg(test)]
mod tests;
mod throttle;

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
}
