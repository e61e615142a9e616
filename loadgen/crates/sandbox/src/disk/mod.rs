//! A FUSE file system that covers a folder, and can lose power, hang, fail, fill up and corrupt files.
//! `docs/internals/faulty-disk.md` states its crash model.

mod device;
mod fuse;
mod glob;
mod handle;
mod model;
mod mount;
mod operations;
mod protocol;
mod rot;
mod sentinel;
mod server;
mod tree;
mod volume;
mod xattr;

pub(crate) use fuse::{answer, timespec};
pub use handle::Disk;
pub use mount::check;
pub use protocol::{Counters, Damage, Entry, Error, Fault, Loss, Operation, Rot};
pub use server::server_main;
pub(crate) use volume::read as read_at;
pub(crate) use xattr::write_out;
