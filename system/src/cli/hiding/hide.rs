//! `veil hide`: hides any data in a picture, encrypted with a passphrase.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use serde_json::json;
use stego::{Cover, carrier::EmbeddingPlan, png, quality};
use veil_crypto::seal::{self, MAX_HIDDEN_BYTES, SALT_LEN};
use veil_env::{Entropy, files::Readers};

use super::{Carrying, capacity::read_cover};
use crate::cli::{
    args::{file::ensure_read_once, passphrase::PassphraseArgs},
    ensure_apart, read_file,
    terminal::{
        escape::in_json,
        output::{ForceArgs, Output},
        print::Form,
    },
};

/// Hide a file or a text in a picture, encrypted with a passphrase.
///
/// Needs no cluster; `veil reveal` returns the data. The picture looks like the cover, but any program can
/// detect that something is hidden. Programs that recompress the picture destroy the data.
#[derive(Debug, Args)]
pub(crate) struct HideArgs {
    /// The file to hide; - for standard input.
    #[arg(value_name = "INPUT", required_unless_present = "text")]
    file: Option<PathBuf>,
    /// A text to hide instead of a file. Other users of this machine may see it while the command runs, and
    /// it stays in the shell's history.
    #[arg(long, conflicts_with = "file")]
    text: Option<String>,
    /// The cover picture, PNG or JPEG; - for standard input. The default is the standard cover.
    #[arg(long, value_name = "FILE")]
    cover: Option<PathBuf>,
    /// Where to write the resulting PNG; - for standard output.
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    force: ForceArgs,
    #[command(flatten)]
    passphrase: PassphraseArgs,
    /// Print JSON, for scripts.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: HideArgs) -> anyhow::Result<()> {
    let HideArgs { file, text, cover: cover_path, output, force, passphrase, json } = args;
    for given in [&file, &cover_path].into_iter().flatten() {
        ensure_apart(given, &output)?;
    }
    let inputs = [file.as_deref(), cover_path.as_deref(), passphrase.file()];
    ensure_read_once(inputs.into_iter().flatten())?;
    let output = Output::prepare(&output, force.existing(), Readers::Usual, 0)?;
    let bytes = match (file, text) {
        (_, Some(text)) => text.into_bytes(),
        (Some(path), None) => read_file(&path, MAX_HIDDEN_BYTES)?,
        (None, None) => anyhow::bail!("nothing to hide: name a file or give --text"),
    };
    let cover = read_cover(cover_path.as_deref())?;
    let plan = EmbeddingPlan::new(&cover, seal::hidden_len(bytes.len()))?;
    let passphrase = passphrase.read(true)?;
    let salt = Entropy::from_system().draw(|random| {
        let mut salt = [0; SALT_LEN];
        rand::Rng::fill_bytes(random, &mut salt);
        salt
    });
    let (png, done) = seal::hide(&bytes, &passphrase, salt, &cover)?;
    let (name, path, on) = (output.name(), in_json(output.path()), output.beside());
    output.write(&png)?;
    let psnr = measured(&cover, &png)?;
    let picture = Carrying { geometry: done.geometry, density: done.density, psnr };
    let mut report = picture.json();
    report["file"] = json!(path);
    report["bytes"] = json!(png.len());
    report["hidden_bytes"] = json!(bytes.len());
    report["planned"] = json!({ "bytes": plan.file_len, "psnr_db": (plan.psnr * 10.0).round() / 10.0 });
    let own = (cover.raster().width(), cover.raster().height());
    // It is not known in advance how well the last rows of an enlarged cover compress.
    let (about, grown) = match own == (done.geometry.width(), done.geometry.height()) {
        true => ("", String::new()),
        false => ("about ", format!(", enlarged from {} x {}", own.0, own.1)),
    };
    let (hidden, planned, psnr) = (bytes.len(), plan.file_len, plan.psnr);
    let text = format!(
        "{hidden} bytes hidden in {name}\nplanned  {about}{planned} bytes of file, PSNR {psnr:.1} dB{grown}\n\
         written  {} bytes of file: {}",
        png.len(),
        picture.text()
    );
    Ok(Form::json_if(json).say_done(on, text, &report)?)
}

/// Measures how similar the result is to the cover.
fn measured(cover: &Cover, file: &[u8]) -> anyhow::Result<f64> {
    let picture = png::decode(file)?;
    let cover = cover.raster();
    if let Some(psnr) = quality::psnr(cover, &picture) {
        return Ok(psnr);
    }
    // Compare with the cover at its new size.
    let enlarged = cover.resized(picture.width(), picture.height())?;
    quality::psnr(&enlarged, &picture).context("pictures of different size")
}
