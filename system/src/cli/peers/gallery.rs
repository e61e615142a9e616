//! `veil gallery`: the images that a user shows, with thumbnails.

use std::{fs, path::PathBuf, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use clap::Args;
use maud::{DOCTYPE, html};
use serde_json::{Value, json};
use veil_directory::Listing;
use veil_env::{files::Readers, network::Tcp, os_error::with_causes};
use veil_peer::{GalleryImage, gallery};
use veil_types::{UserName, count_of};

use crate::cli::{
    args::session::UserArgs,
    complain, say, say_json,
    terminal::{
        escape::{in_json, one_line, shown},
        output::{ForceArgs, Output},
        print::Form,
    },
};

/// The complete style of a page, which loads no other files.
const STYLE: &str = "body { font: 1rem system-ui; margin: 2rem; display: flex; flex-wrap: wrap; gap: 1.5rem } \
                     h1 { width: 100%; margin: 0 } figure { width: 256px; margin: 0 } \
                     img, .none { display: block; width: 100%; aspect-ratio: 4/3; object-fit: contain; background: #8882 }";

/// Show the images that a user lets you view, with thumbnails.
///
/// Thumbnails come from the user's peer. A user decides for each image whether there is one (`veil seal
/// --thumbnail`). They use no views. Your library keeps the 4,096 thumbnails of others' images that were used
/// last.
#[derive(Debug, Args)]
pub(crate) struct GalleryArgs {
    /// The owner of the images. The default is you.
    owner: Option<UserName>,
    /// Write a page with the thumbnails, for a browser. It is a single file.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    #[command(flatten)]
    force: ForceArgs,
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: GalleryArgs) -> anyhow::Result<()> {
    let GalleryArgs { owner, output, force, who } = args;
    let output =
        output.map(|path| Output::prepare(&path, force.existing(), Readers::Owner, 0)).transpose()?;
    let me = who.logged_in().await?;
    let owner = owner.unwrap_or_else(|| me.user.clone());
    let (images, problem) = gallery(&me, Arc::new(Tcp::default()), &owner).await?;
    if let Some(error) = problem {
        complain(format_args!("some thumbnails may be missing: {}", with_causes(&error)));
    }
    if let Some(output) = output {
        let (name, path, on) = (output.name(), in_json(output.path()), output.beside());
        output.write(page(&owner, &images).as_bytes())?;
        let text =
            format!("the gallery of {owner}, with {}, is in {name}", count_of(images.len() as u32, "image"));
        let json = json!({ "file": path, "images": images.len() });
        return Ok(Form::json_if(who.cluster.json).say_done(on, text, &json)?);
    }
    if who.cluster.json {
        return Ok(say_json(&Value::from_iter(images.iter().map(row)))?);
    }
    if images.is_empty() {
        say(format_args!("{owner} shows you no images"))?;
    }
    for GalleryImage { line, file, thumbnail } in &images {
        let here = if file.is_some() { "here" } else { "not here" };
        say(format_args!("{}  {:>10}  {here:8}  {}", line.image, left(line), one_line(&line.title)))?;
        if let Some(thumbnail) = thumbnail {
            say(format_args!("    {}", shown(thumbnail)))?;
        }
    }
    Ok(())
}

fn left(line: &Listing) -> String {
    line.views_left.map_or("own".to_owned(), |left| format!("{left} left"))
}

fn row(GalleryImage { line, file, thumbnail }: &GalleryImage) -> Value {
    json!({
        "image": line.image.to_string(),
        "owner": line.owner.as_str(),
        "title": line.title,
        "views_left": line.views_left,
        "file": file.as_deref().map(in_json),
        "thumbnail": thumbnail.as_deref().map(in_json),
    })
}

/// A self-contained page.
fn page(owner: &UserName, images: &[GalleryImage]) -> String {
    let picture = |image: &GalleryImage| {
        let bytes = fs::read(image.thumbnail.as_deref()?).ok()?;
        Some(format!("data:image/jpeg;base64,{}", STANDARD.encode(bytes)))
    };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta http-equiv="Content-Security-Policy"
                    content="default-src 'none'; img-src data:; style-src 'unsafe-inline'";
                title { "Images of " (owner) }
                style { (STYLE) }
            }
            body {
                h1 { "Images of " (owner) }
                @for image in images {
                    figure {
                        @match picture(image) {
                            Some(data) => { img src=(data) alt=""; }
                            None => { div.none {} }
                        }
                        figcaption { (one_line(&image.line.title)) " (" (left(&image.line)) ")" br; code { (image.line.image) } }
                    }
                }
            }
        }
    };
    page.into_string()
}

#[cfg(test)]
mod tests {
    use veil_types::ImageId;

    use super::*;

    #[test]
    fn a_page_shows_titles_as_text() {
        let line = Listing {
            image: ImageId(9),
            owner: "anna".parse().unwrap(),
            length: 1,
            views_left: Some(2),
            title: "<script>\u{202e}".to_owned(),
        };
        let page = page(&line.owner.clone(), &[GalleryImage { line, file: None, thumbnail: None }]);
        assert!(page.contains("&lt;script&gt;\\u{202e} (2 left)"), "{page}");
    }
}
