//! Tells the page which of the files that were dropped or chosen are meant, and which albums have them already.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use axum::{Json, extract::State};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use veil_peer::{Library, choice::Tree};
use veil_user::{Album, LoggedIn, Photo, Removal, split_title, tells_time};

use super::mine::in_library;
use crate::{app::App, problem::Problem};

/// Maximum number of folders above a file.
const MAX_DEPTH: usize = 256;

/// What a browser has found.
#[derive(Deserialize)]
pub struct Found {
    /// Each begins with a file or folder that the user has named.
    paths: Vec<PathBuf>,
}

/// Answers with the paths to seal, the user's albums, and whether the name of the only folder may tell the time.
pub async fn choose(
    State(app): State<Arc<App>>,
    Json(Found { paths }): Json<Found>,
) -> Result<Json<Value>, Problem> {
    if paths.iter().any(|path| path.iter().count() > MAX_DEPTH) {
        return Err(Problem::bad(format!("folders are nested too deeply, the limit is {MAX_DEPTH}")));
    }
    let albums = app.work(albums).await?;
    let tree = Tree::Listed(paths.into_iter().collect());
    let named = Vec::from_iter(tree.entries(Path::new("")).map_err(Problem::bad)?);
    let paths: Vec<_> =
        tree.choose(&named).into_iter().filter_map(|(path, chosen)| chosen.is_ok().then_some(path)).collect();
    let is_dated = |path: &PathBuf| tells_time(&path.file_name().unwrap_or_default().to_string_lossy());
    Ok(Json(json!({
        "paths": paths,
        "albums": albums,
        "is_folder_dated": named.iter().all(is_dated),
    })))
}

/// The name of each album, with the names of its photos.
async fn albums(me: LoggedIn) -> Result<Vec<(String, Vec<String>)>, Problem> {
    let lines = match me.own_images().await {
        Err(error) if error.is_unanswered() => in_library(&me, &Library::of(&me.home, &me.user)?)?,
        lines => lines?,
    };
    let albums = Album::all(lines).into_iter().map(|Album { name, photos, .. }| {
        (name, photos.iter().map(|line| split_title(&line.title).1.to_owned()).collect())
    });
    Ok(albums.collect())
}

/// Answers with the albums that have this photo, under any name.
pub async fn albums_with(State(app): State<Arc<App>>, file: Bytes) -> Result<Json<Vec<String>>, Problem> {
    app.work(async move |me| {
        let (same, similar) =
            me.images_of(&Photo::new(file, Removal::Nothing).map_err(Problem::bad)?).await?;
        let albums = same.iter().chain(&similar).filter_map(|image| split_title(&image.title).0);
        Ok(Json(albums.map(str::to_owned).collect()))
    })
    .await
}
