//! The letters of figures: the bundled DejaVu Sans, through `plotters`' `ab_glyph`. Mind: if any crate of the
//! build turns on `plotters/ttf`, `ab_glyph` is ignored without a word and these fonts with it.

use std::sync::LazyLock;

use plotters::style::{FontDesc, FontFamily, FontStyle, register_font};

/// Where SVG viewers look for letters, in this order; `plotters` knows the bundled font by this name too.
const FAMILY: &str = "DejaVu Sans, Verdana, sans-serif";
static REGULAR: &[u8] = include_bytes!("../../../fonts/DejaVuSans.ttf");
static BOLD: &[u8] = include_bytes!("../../../fonts/DejaVuSans-Bold.ttf");

/// `ab_glyph` scales a font by the sum of ascent and descent, which is this many em for DejaVu Sans.
pub const BITMAP_SIZE: f64 = 1.164;

static FONTS: LazyLock<bool> = LazyLock::new(|| {
    register_font(FAMILY, FontStyle::Normal, REGULAR).is_ok()
        && register_font(FAMILY, FontStyle::Bold, BOLD).is_ok()
});

/// The font in a given size, in the units of the backend that paints it.
pub fn of(size: f64, bold: bool) -> FontDesc<'static> {
    let style = if bold { FontStyle::Bold } else { FontStyle::Normal };
    FontDesc::new(FontFamily::Name(FAMILY), size, style)
}

/// Whether the bundled font can be read. It must be asked once before anything is painted.
pub fn is_registered() -> bool {
    *FONTS
}

/// The width of a text, pixels.
pub fn text_width(text: &str, size: f64, bold: bool) -> f64 {
    // Measured in a large size, because the result is a whole number.
    const LARGE: f64 = 20.0;
    let measured =
        is_registered().then(|| of(size * BITMAP_SIZE * LARGE, bold).layout_box(text).ok()).flatten();
    match measured {
        Some(((left, _), (right, _))) => f64::from(right - left) / LARGE,
        None => text.chars().count() as f64 * size * 0.62,
    }
}
