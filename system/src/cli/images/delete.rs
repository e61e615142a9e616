//! `veil delete`: deletes images from this device.

use std::ffi::OsString;

use clap::Args;
use serde_json::json;
use veil_peer::delete_images;

use super::album::photos;
use crate::cli::args::{image::exact_image_of, session::UserArgs};

/// Delete images from your library, and withdraw those that are yours.
///
/// This deletes their sealed files, previews and kept originals from the library of this device. Nobody can open an image
/// of yours again, not even you. Files outside the library stay.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The images: their ids or titles, or the sealed files.
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<OsString>,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: DeleteArgs) -> anyhow::Result<()> {
    let DeleteArgs { images: named, who } = args;
    let (me, mut images) = (who.logged_in().await?, Vec::new());
    // If one name is wrong, nothing is deleted.
    for name in &named {
        images.push(exact_image_of(&me, name).await?);
    }
    images.sort();
    images.dedup();
    let withdrawn = delete_images(&me, &images).await?;
    who.cluster.done(
        format_args!("no longer in your library: {}; withdrawn: {withdrawn}", photos(images.len())),
        json!({ "images": images, "withdrawn": withdrawn }),
    )
}
