//! Pictures that carry something: a PNG file is written with it, read, and given another permission block.

mod chunks;
mod front;
mod payload;
mod picture;
mod plan;
mod read;
mod rewrite;
mod write;

#[cfg(test)]
mod tests;

pub use self::{
    front::{Front, Patch},
    payload::Payload,
    picture::is_marked,
    plan::{EmbeddingPlan, expected_psnr},
    read::{Hidden, read},
    rewrite::rewrite,
    write::write,
};
