//! `veil library`: lists the sealed images on this device.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::{Value, json};
use veil_directory::Listing;
use veil_env::os_error::with_causes;
use veil_peer::{Item, Library};
use veil_types::ImageId;

use crate::cli::{
    args::session::UserArgs,
    complain, say, say_json,
    terminal::escape::{in_json, one_line, shown},
};

/// List the sealed images and originals that are stored on this device.
///
/// Titles and view counts come from the cluster. If it does not answer, only files are listed.
#[derive(Debug, Args)]
pub(crate) struct LibraryArgs {
    #[command(flatten)]
    who: UserArgs,
}

pub(crate) async fn run(args: LibraryArgs) -> anyhow::Result<()> {
    let LibraryArgs { who } = args;
    let me = who.logged_in().await?;
    let library = Library::of(&me.home, &me.user)?;
    let (items, partial) = match library.exists() {
        true => (library.items()?, library.partial()?),
        false => Default::default(),
    };
    let lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await;
    let lines = lines.unwrap_or_else(|error| {
        complain(format_args!("titles and views are not known: {}", with_causes(&error)));
        Vec::new()
    });
    let lines: BTreeMap<ImageId, Listing> = lines.into_iter().map(|line| (line.image, line)).collect();
    let originals = library.originals();
    if who.cluster.json {
        let row = |item: &Item| {
            let line = lines.get(&item.image);
            json!({
                "image": item.image.to_string(),
                "owner": item.owner.as_str(),
                "bytes": item.bytes(),
                "views_left": line.and_then(|line| line.views_left),
                "title": line.map(|line| &line.title),
                "file": in_json(&item.path),
                "original": originals.get(&item.image).map(|path| in_json(path)),
            })
        };
        let partial = Value::from_iter(partial.iter().map(|name| in_json(name.as_ref())));
        let folder = in_json(library.folder());
        let images = Value::from_iter(items.iter().map(row));
        return Ok(say_json(&json!({ "folder": folder, "images": images, "incomplete": partial }))?);
    }
    if items.is_empty() && partial.is_empty() {
        say(format_args!("nothing in {}", shown(library.folder())))?;
        return Ok(());
    }
    let row = |image: &str, bytes: &str, left: &str, owner: &str, title: &str| {
        say(format!("{image:32}  {bytes:>10}  {left:>10}  {owner:16}  {title}").trim_end())
    };
    row("IMAGE", "BYTES", "VIEWS LEFT", "OWNER", "TITLE")?;
    for item in &items {
        let line = lines.get(&item.image);
        let left = match line.map(|line| line.views_left) {
            None => "?".to_owned(),
            Some(None) => "own".to_owned(),
            Some(Some(left)) => left.to_string(),
        };
        let title = line.map_or("", |line| line.title.as_str());
        row(
            &item.image.to_string(),
            &item.bytes().to_string(),
            &left,
            item.owner.as_str(),
            &one_line(title),
        )?;
        if let Some(original) = originals.get(&item.image) {
            say(format_args!("    {}", shown(original)))?;
        }
    }
    for name in &partial {
        say(format_args!("not complete yet: {}", shown(name.as_ref())))?;
    }
    Ok(())
}
