//! Shapes and texts, and their painting as PNG and SVG. It works pixel by pixel, so it is optimised in every build.

pub mod data;
pub mod drawing;
pub mod font;
mod labels;
pub mod paint;
#[expect(missing_docs, reason = "colours are named for what they show")]
pub mod palette;
