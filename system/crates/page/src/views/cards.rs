//! The pictures that stand for images: thumbnails and covers.

use std::{fs, sync::Arc};

use axum::{
    extract::{Path, State},
    http::{
        StatusCode,
        header::{CACHE_CONTROL, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use veil_env::FileError;
use veil_peer::Library;
use veil_types::ImageId;
use veil_user::{LoggedIn, Reading, Sight, UserError};

use crate::{app::App, problem::Problem};

/// What stands for a photo without a thumbnail.
const BLANK: &str = include_str!("../assets/blank.svg");

/// The address of an own photo's preview. It changes when the preview is made, so that an open page loads it then.
pub fn preview_address(library: &Library, image: ImageId) -> String {
    format!("thumbnail/{image}{}", if library.preview(image).is_some() { "" } else { "?pending" })
}

/// The picture of a thumbnail. The browser may keep the user's own for a while: they never change.
pub async fn thumbnail_file(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    match app.work(move |me| read_thumbnail(me, image)).await {
        Ok(Some((picture, true))) => {
            ([(CONTENT_TYPE, "image/jpeg"), (CACHE_CONTROL, "private, max-age=3600")], picture)
                .into_response()
        }
        // Its owner may take it back.
        Ok(Some((picture, false))) => ([(CONTENT_TYPE, "image/jpeg")], picture).into_response(),
        // Browsers show it all the same.
        Ok(None) => (StatusCode::NOT_FOUND, [(CONTENT_TYPE, "image/svg+xml")], BLANK).into_response(),
        Err(problem) => problem.into_response(),
    }
}

/// Also returns whether it is the user's own.
async fn read_thumbnail(me: LoggedIn, image: String) -> Result<Option<(Vec<u8>, bool)>, Problem> {
    let image = image.parse::<ImageId>().map_err(Problem::bad)?;
    let library = Library::of(&me.home, &me.user)?;
    if library.preview(image).is_none()
        && library.manifest_file(image).exists()
        && let Err(problem) = make_thumbnail(&me, &library, image).await
    {
        tracing::debug!("image {image} has no thumbnail: {}", problem.sentence);
    }
    let Some(path) = library.preview(image) else { return Ok(None) };
    Ok(Some((
        fs::read(&path).map_err(FileError::at(&path))?,
        library.fetched_thumbnails().find(image).is_none(),
    )))
}

/// Makes the thumbnail of a photo that the user has sealed on another device. The owner's views are not counted.
async fn make_thumbnail(me: &LoggedIn, library: &Library, image: ImageId) -> Result<(), Problem> {
    let Some(path) = library.files()?.remove(&image) else { return Ok(()) };
    let file = Reading::open(&path, me.timeout).and_then(|file| file.read()).map_err(UserError::from)?;
    if file.block.unverified().owner == me.user
        && let Sight::Original(mut viewed) = me.view(&file, || Ok::<_, UserError>(())).await?
    {
        let original = std::mem::take(&mut viewed.original);
        viewed.settle()?;
        library.make_preview(image, &original)?;
    }
    Ok(())
}

/// The sealed file of an image. Any program shows its cover.
pub async fn cover_file(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    match app.work(move |me| read_cover(me, image)).await {
        Ok(Some(picture)) => ([(CONTENT_TYPE, "image/png")], picture).into_response(),
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(problem) => problem.into_response(),
    }
}

async fn read_cover(me: LoggedIn, image: String) -> Result<Option<Vec<u8>>, Problem> {
    let image = image.parse::<ImageId>().map_err(Problem::bad)?;
    let Some(path) = Library::of(&me.home, &me.user)?.files()?.remove(&image) else { return Ok(None) };
    let file = Reading::open(&path, me.timeout).and_then(|file| file.bytes());
    Ok(Some(file.map_err(UserError::from)?))
}
