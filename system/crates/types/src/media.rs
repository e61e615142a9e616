//! Formats of originals.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The format of an original.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Media {
    /// Portable Network Graphics.
    Png,
    /// JPEG, baseline or progressive.
    Jpeg,
    /// HEVC in a HEIF file, as iPhones save it.
    Heic,
    /// AV1 in a HEIF file.
    Avif,
    /// WebP, lossy or lossless.
    Webp,
    /// Graphics Interchange Format.
    Gif,
    /// Tagged Image File Format.
    Tiff,
}

impl Media {
    /// The usual file extension, without the dot.
    pub fn extension(self) -> &'static str {
        self.names().1
    }

    /// The media type, as HTTP names it.
    pub fn mime(self) -> &'static str {
        self.names().2
    }

    /// Whether sealed images of version 3 can have this format. The others need version 4.
    pub fn is_png_or_jpeg(self) -> bool {
        matches!(self, Self::Png | Self::Jpeg)
    }

    fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Png => ("PNG", "png", "image/png"),
            Self::Jpeg => ("JPEG", "jpg", "image/jpeg"),
            Self::Heic => ("HEIC", "heic", "image/heic"),
            Self::Avif => ("AVIF", "avif", "image/avif"),
            Self::Webp => ("WebP", "webp", "image/webp"),
            Self::Gif => ("GIF", "gif", "image/gif"),
            Self::Tiff => ("TIFF", "tiff", "image/tiff"),
        }
    }
}

impl fmt::Display for Media {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.names().0)
    }
}
