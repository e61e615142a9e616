//! Paints a drawing with `plotters`, as PNG and as SVG.
//!
//! The PNG is painted several times as large and then scaled down, which smooths the edges. The SVG is painted in tenths
//! of a
//! pixel, because `plotters` only knows whole numbers.

use plotters::{
    backend::{BitMapBackend, SVGBackend},
    style::{
        TextStyle,
        text_anchor::{HPos, Pos, VPos},
    },
};
use plotters_backend::{BackendColor, BackendStyle, DrawingBackend};

use crate::{
    drawing::{Anchor, Drawing, Shape, Text, WIDTH},
    font,
    palette::Ink,
};

/// What a drawing is painted on.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Canvas {
    /// Its width, in pixels of the drawing.
    pub width: f64,
    /// How many dots of the PNG make such a pixel.
    dots: f64,
    /// How many times larger the PNG is painted.
    supersampling: u32,
    /// The dots per inch, if it has a physical size.
    dpi: Option<f64>,
}

impl Canvas {
    /// For a page or a screen.
    pub const SCREEN: Self = Self { width: WIDTH, dots: 1.0, supersampling: 3, dpi: None };
    /// A column of a paper: 3.3 inches, on which text of 12 pixels has 7.2 points.
    pub const COLUMN: Self = Self { width: 396.0, dots: 2.5, supersampling: 2, dpi: Some(300.0) };
}

/// How many units of the SVG make a pixel.
const SVG_UNITS: u32 = 10;
/// Maximum height of a figure, pixels. Painting takes 32 KB of memory for each row.
const MAX_HEIGHT: f64 = 8000.0;
/// `plotters` divides a font's size by this for SVG.
const SVG_SIZE: f64 = 1.24;

/// A figure that cannot be painted.
#[derive(Debug, thiserror::Error)]
pub enum PaintError {
    /// The bundled font is damaged.
    #[error("the bundled font cannot be read")]
    Font,
    /// `plotters` reports an error.
    #[error("painting a figure: {0}")]
    Backend(String),
    /// The figure would be too high for a picture.
    #[error("a figure would be {height:.0} pixels high, the limit is {MAX_HEIGHT}")]
    TooHigh {
        /// How high it would be, pixels.
        height: f64,
    },
    /// The PNG cannot be written.
    #[error("encoding a figure: {0}")]
    Png(#[from] png::EncodingError),
}

/// The drawing as PNG.
///
/// # Errors
/// When the fonts are damaged or the picture cannot be encoded.
pub fn png(drawing: &Drawing, canvas: Canvas) -> Result<Vec<u8>, PaintError> {
    let (width, height) = size(drawing, canvas, canvas.dots)?;
    let Canvas { supersampling, dots, dpi, .. } = canvas;
    let large = (width * supersampling, height * supersampling);
    let mut pixels = vec![255; (large.0 * large.1 * 3) as usize];
    {
        let mut backend = BitMapBackend::with_buffer(&mut pixels, large);
        paint(&mut backend, drawing, canvas, &Brush::Bitmap(dots * f64::from(supersampling)))?;
    }
    let small = average(&pixels, width as usize, height as usize, supersampling);
    let mut out = Vec::new();
    let mut encoder = png::Encoder::new(&mut out, width, height);
    encoder.set_color(png::ColorType::Rgb);
    encoder.set_depth(png::BitDepth::Eight);
    encoder.set_pixel_dims(dpi.map(|dpi| {
        let per_metre = (dpi / 0.0254).round() as u32;
        png::PixelDimensions { xppu: per_metre, yppu: per_metre, unit: png::Unit::Meter }
    }));
    let mut writer = encoder.write_header()?;
    writer.write_image_data(&small)?;
    writer.finish()?;
    Ok(out)
}

/// How large a drawing is, in whole units of which `scale` make a pixel.
fn size(drawing: &Drawing, canvas: Canvas, scale: f64) -> Result<(u32, u32), PaintError> {
    // This also catches NaN.
    if !(drawing.height >= 0.0 && drawing.height <= MAX_HEIGHT) {
        return Err(PaintError::TooHigh { height: drawing.height });
    }
    Ok(((canvas.width * scale) as u32, (drawing.height * scale).ceil() as u32))
}

fn average(large: &[u8], width: usize, height: usize, supersampling: u32) -> Vec<u8> {
    let n = supersampling as usize;
    let mut small = Vec::with_capacity(width * height * 3);
    for y in 0..height {
        for x in 0..width {
            for channel in 0..3 {
                let mut sum = 0u32;
                for dy in 0..n {
                    let row = (y * n + dy) * width * n;
                    for dx in 0..n {
                        sum += u32::from(large[(row + x * n + dx) * 3 + channel]);
                    }
                }
                small.push((sum / (supersampling * supersampling)) as u8);
            }
        }
    }
    small
}

/// The drawing as SVG.
///
/// # Errors
/// When the fonts are damaged.
pub fn svg(drawing: &Drawing, canvas: Canvas) -> Result<String, PaintError> {
    let (width, height) = size(drawing, canvas, 1.0)?;
    let fine = (width * SVG_UNITS, height * SVG_UNITS);
    let mut text = String::new();
    {
        let mut backend = SVGBackend::with_string(&mut text, fine);
        paint(&mut backend, drawing, canvas, &Brush::Vector(f64::from(SVG_UNITS)))?;
    }
    // The view box has these fine units, while the picture is shown in pixels.
    let fine_size = format!("width=\"{}\" height=\"{}\"", fine.0, fine.1);
    // XML cannot have these, even as references.
    let text = text
        .replace(|c: char| matches!(c, '\u{fffe}' | '\u{ffff}') || (c.is_control() && c != '\n'), "\u{fffd}");
    let [width, height] = [width, height].map(|pixels| match canvas.dpi {
        Some(dpi) => format!("{:.3}in", f64::from(pixels) * canvas.dots / dpi),
        None => pixels.to_string(),
    });
    Ok(text.replacen(&fine_size, &format!("width=\"{width}\" height=\"{height}\""), 1))
}

/// How pixels of the drawing become units of a backend.
enum Brush {
    Bitmap(f64),
    Vector(f64),
}

struct Stroke {
    color: BackendColor,
    width: u32,
}

impl BackendStyle for Stroke {
    fn color(&self) -> BackendColor {
        self.color
    }

    fn stroke_width(&self) -> u32 {
        self.width
    }
}

fn color(ink: Ink) -> BackendColor {
    BackendColor { alpha: ink.alpha, rgb: ink.rgb }
}

fn paint<B: DrawingBackend>(
    backend: &mut B,
    drawing: &Drawing,
    canvas: Canvas,
    brush: &Brush,
) -> Result<(), PaintError> {
    if !font::is_registered() {
        return Err(PaintError::Font);
    }
    let failed = |e: plotters_backend::DrawingErrorKind<B::ErrorType>| PaintError::Backend(e.to_string());
    let (Brush::Bitmap(scale) | Brush::Vector(scale)) = *brush;
    let px = |v: f64| (v * scale).round() as i32;
    let at = |(x, y): (f64, f64)| (px(x), px(y));
    backend.ensure_prepared().map_err(failed)?;
    let background = Shape::Rect([0.0, 0.0, canvas.width, drawing.height], crate::palette::PAPER);
    for shape in std::iter::once(&background).chain(&drawing.shapes) {
        match shape {
            Shape::Rect([x0, y0, x1, y1], ink) => {
                // `plotters` paints the last row and column of a bitmap's rectangle too.
                let last = i32::from(matches!(brush, Brush::Bitmap(_)));
                let (from, to) = (at((*x0, *y0)), at((*x1, *y1)));
                let to = ((to.0 - last).max(from.0), (to.1 - last).max(from.1));
                backend.draw_rect(from, to, &color(*ink), true)
            }
            Shape::Polygon(points, ink) => backend.fill_polygon(points.iter().map(|&p| at(p)), &color(*ink)),
            Shape::Line(points, width, ink) => {
                let style = Stroke { color: color(*ink), width: ((width * scale).round() as u32).max(1) };
                match brush {
                    Brush::Vector(_) => backend.draw_path(points.iter().map(|&p| at(p)), &style),
                    // Sharp corners of a thick path come out as spikes: paint it piece by piece.
                    Brush::Bitmap(_) => points.windows(2).try_for_each(|pair| {
                        let quad = thick(pair[0], pair[1], *width);
                        backend.fill_polygon(quad.map(at), &style.color)
                    }),
                }
            }
            Shape::Dot(centre, radius, ink) => {
                backend.draw_circle(at(*centre), px(*radius).max(1) as u32, &color(*ink), true)
            }
            Shape::Text(text) => paint_text(backend, text, brush, scale),
        }
        .map_err(failed)?;
    }
    backend.present().map_err(failed)
}

/// A piece of a line as a rectangle, a little longer than itself so that pieces join.
fn thick((x0, y0): (f64, f64), (x1, y1): (f64, f64), width: f64) -> [(f64, f64); 4] {
    let length = (x1 - x0).hypot(y1 - y0).max(1e-9);
    let (ux, uy) = ((x1 - x0) / length * width / 2.0, (y1 - y0) / length * width / 2.0);
    let reach = 0.5;
    let (ax, ay) = (x0 - ux * reach, y0 - uy * reach);
    let (bx, by) = (x1 + ux * reach, y1 + uy * reach);
    [(ax - uy, ay + ux), (bx - uy, by + ux), (bx + uy, by - ux), (ax + uy, ay - ux)]
}

fn paint_text<B: DrawingBackend>(
    backend: &mut B,
    text: &Text,
    brush: &Brush,
    scale: f64,
) -> Result<(), plotters_backend::DrawingErrorKind<B::ErrorType>> {
    // Both backends place the top of a text at its point, but disagree about the position of the baseline.
    let (size, above) = match brush {
        Brush::Bitmap(_) => (text.size * font::BITMAP_SIZE * scale, text.size * font::BITMAP_SIZE / 2.0),
        Brush::Vector(_) => (text.size * SVG_SIZE * scale, text.size * 0.76),
    };
    let horizontal = match text.anchor {
        Anchor::Start => HPos::Left,
        Anchor::Middle => HPos::Center,
        Anchor::End => HPos::Right,
    };
    let style = TextStyle {
        font: font::of(size, text.bold),
        color: color(text.ink),
        pos: Pos::new(horizontal, VPos::Top),
    };
    let point = ((text.x * scale).round() as i32, ((text.y - above) * scale).round() as i32);
    backend.draw_text(&text.text, &style, point)
}
