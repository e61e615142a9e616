//! `veil capacity`: shows how much data fits into a cover.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use stego::{Cover, carrier::EmbeddingPlan, layout::Geometry, lsb::Density};
use veil_crypto::seal::{MAX_HIDDEN_BYTES, hidden_len};

use super::bits_a_channel;
use crate::cli::{COVER_LIMIT, read_file, say, say_json, terminal::escape::shown};

/// Show how much data fits into a cover picture.
///
/// For each number of bits per colour channel, shows how many bytes fit, and the file size and PSNR when the picture is
/// full. At 40 dB or more, it looks the same as the cover. For more data, the cover is enlarged.
#[derive(Debug, Args)]
pub(crate) struct CapacityArgs {
    /// The cover picture, PNG or JPEG; - for standard input. The default is the standard cover.
    cover: Option<PathBuf>,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

/// The values for one density.
struct Row {
    density: Density,
    /// Number of bytes that fit.
    fits: u64,
    full: EmbeddingPlan,
}

pub(crate) fn run(args: &CapacityArgs) -> anyhow::Result<()> {
    let cover = read_cover(args.cover.as_deref())?;
    let (width, height) = (cover.raster().width(), cover.raster().height());
    let rows = rows(&cover);
    if args.json {
        let densities = rows.iter().map(|row| {
            json!({
                "bits_a_channel": row.density.bits(),
                "fits_bytes": row.fits,
                "file_bytes": row.full.file_len,
                "psnr_db": (row.full.psnr * 10.0).round() / 10.0,
            })
        });
        let densities = densities.collect::<Vec<_>>();
        say_json(&json!({
            "width": width, "height": height, "densities": densities, "enlarged_fits_bytes": MAX_HIDDEN_BYTES,
        }))?;
        return Ok(());
    }
    say(format_args!("{width} x {height} pixels"))?;
    match rows.is_empty() {
        true => say("too small to carry anything as it is")?,
        false => say(format_args!(
            "{:<16} {:>14} {:>14} {:>10}",
            "bits per channel", "payload bytes", "file bytes", "PSNR"
        ))?,
    }
    for Row { density, fits, full } in rows {
        let bits = bits_a_channel(density);
        let (file_len, psnr) = (full.file_len, full.psnr);
        say(format_args!("{bits:<16} {fits:>14} {file_len:>14} {psnr:>7.1} dB"))?;
    }
    say(format_args!("enlarged, up to {MAX_HIDDEN_BYTES} bytes fit"))?;
    Ok(())
}

/// Reads a cover, or returns the standard one. It is packed already, so that file sizes are exact.
pub(crate) fn read_cover(path: Option<&std::path::Path>) -> anyhow::Result<Cover> {
    let Some(path) = path else { return Ok(Cover::standard()) };
    let cover = Cover::decode(&read_file(path, COVER_LIMIT)?).with_context(|| shown(path))?;
    Ok(cover.prepared())
}

fn rows(cover: &Cover) -> Vec<Row> {
    // A picture that is too small for any data.
    let Ok(geometry) = Geometry::new(cover.raster().width(), cover.raster().height()) else {
        return Vec::new();
    };
    let around = hidden_len(0) as u64;
    let row = |density: Density| {
        let fits = geometry.capacity(density).checked_sub(around)?.min(MAX_HIDDEN_BYTES);
        let full = EmbeddingPlan::at(cover, geometry, density, (fits + around) as usize);
        Some(Row { density, fits, full })
    };
    Density::ALL.into_iter().filter_map(row).collect()
}

#[cfg(test)]
mod tests {
    use stego::Raster;
    use veil_crypto::seal::hide;

    use super::*;

    #[test]
    fn as_many_bytes_fit_as_is_said_and_not_one_more() {
        let cover: Cover =
            Raster::new(150, 120, (0..54_000).map(|i| (i / 450) as u8).collect()).unwrap().into();
        for Row { density, fits, .. } in rows(&cover) {
            let geometry = Geometry::new(150, 120).unwrap();
            assert_eq!(geometry.capacity(density), fits + hidden_len(0) as u64);
        }
        let most = rows(&cover).last().unwrap().fits as usize;
        let plan = |len| hide(&vec![7; len], "any", [1; 16], &cover).unwrap().1;
        assert_eq!((plan(most).geometry.height(), plan(most).density), (120, Density::Four));
        assert!(plan(most + 1).geometry.height() > 120);
    }

    #[test]
    fn a_cover_too_small_has_no_rows() {
        assert!(rows(&Raster::new(40, 40, vec![9; 4_800]).unwrap().into()).is_empty());
    }
}
