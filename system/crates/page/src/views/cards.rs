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
use maud::{Markup, html};
use veil_env::FileError;
use veil_peer::{Library, file_of};
use veil_types::ImageId;
use veil_user::{LoggedIn, Reading, UserError};

use crate::{app::App, problem::Problem};

/// The thumbnail of an image, or a space of the same shape.
pub fn thumbnail(library: &Library, image: ImageId) -> Markup {
    html! {
        @if library.thumbnail(image).is_some() {
            img src={ "thumbnail/" (image) } alt="" loading="lazy";
        } @else {
            span.none {}
        }
    }
}

/// The picture of a thumbnail. The browser may keep it for a while: it never changes.
pub async fn thumbnail_file(State(app): State<Arc<App>>, Path(image): Path<String>) -> Response {
    match app.work(move |me| read_thumbnail(me, image)).await {
        Ok(Some(picture)) => {
            let head = [(CONTENT_TYPE, "image/jpeg"), (CACHE_CONTROL, "private, max-age=3600")];
            (head, picture).into_response()
        }
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(problem) => problem.into_response(),
    }
}

async fn read_thumbnail(me: LoggedIn, image: String) -> Result<Option<Vec<u8>>, Problem> {
    let image = image.parse::<ImageId>().map_err(Problem::bad)?;
    let Some(path) = Library::of(&me.home, &me.user)?.thumbnail(image) else { return Ok(None) };
    Ok(Some(fs::read(&path).map_err(FileError::at(&path))?))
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
    let Some(path) = file_of(&me, image)? else { return Ok(None) };
    let file = Reading::open(&path, me.timeout).and_then(|file| file.bytes());
    Ok(Some(file.map_err(UserError::from)?))
}
