//! Commands that hide any data in a picture, without a cluster.

pub(super) mod capacity;
pub(super) mod hide;
pub(super) mod reveal;

use serde_json::{Value, json};
use stego::{carrier::expected_psnr, layout::Geometry, lsb::Density};

/// A picture with hidden data: size, density, and similarity to the cover.
pub(crate) struct Carrying {
    pub(crate) geometry: Geometry,
    pub(crate) density: Density,
    /// Similarity to the cover in dB, expected or measured.
    pub(crate) psnr: f64,
}

impl Carrying {
    /// The expected values, for which the cover is not needed.
    pub(crate) fn expected(geometry: Geometry, density: Density, body_len: usize) -> Self {
        Self { geometry, density, psnr: expected_psnr(geometry, density, body_len) }
    }

    pub(crate) fn text(&self) -> String {
        let Self { geometry, density, psnr } = self;
        let bits = bits_a_channel(*density);
        format!("{} x {} pixels, {bits} per channel, PSNR {psnr:.1} dB", geometry.width(), geometry.height())
    }

    /// The same as JSON.
    pub(crate) fn json(&self) -> Value {
        json!({
            "width": self.geometry.width(),
            "height": self.geometry.height(),
            "bits_a_channel": self.density.bits(),
            "psnr_db": (self.psnr * 10.0).round() / 10.0,
        })
    }
}

pub(crate) fn bits_a_channel(density: Density) -> String {
    match density.bits() {
        1 => "1 bit".to_owned(),
        several => format!("{several} bits"),
    }
}
