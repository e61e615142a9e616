//! Opens images, and fetches their files if they are not here.

use std::{path::PathBuf, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Path, State},
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::sleep;
use veil_env::{network::Tcp, os_error::with_causes};
use veil_peer::{
    DownloadError, Downloads, Library,
    transfer::{FetchProgress, PartialError},
};
use veil_types::{ImageId, Media, UserName};
use veil_user::{LoggedIn, Reading, SAMPLE_AVIF, Screen, Showable, Sight, UserError, Viewed};

use crate::{
    app::App,
    happened,
    news::{News, PageEvent},
    pictures::Picture,
    problem::Problem,
    words::{filled, text, views},
};

/// How often a file is looked for that the peer is fetching.
const LOOK: Duration = Duration::from_millis(100);

/// An image to be opened.
#[derive(Deserialize)]
pub struct Opening {
    image: ImageId,
    /// The [sitting](crate::pictures), if the page may want the picture again.
    sitting: Option<String>,
    /// Whether the user was told that this costs nothing. Then no view is used.
    #[serde(default)]
    free: bool,
    /// Whether the file is wanted as it was sealed, even if browsers cannot show it.
    #[serde(default)]
    original: bool,
    /// Whether the browser has failed to show the [`sample`].
    #[serde(default)]
    lacks_avif: bool,
    /// Whether to answer with a `question`, and use no view, if the photo may be of a kind that cannot be shown.
    #[serde(default)]
    ask: bool,
}

/// A picture with which the page tries the browser's decoder.
pub async fn sample() -> Response {
    ([(CONTENT_TYPE, Media::Avif.mime())], SAMPLE_AVIF).into_response()
}

/// Uses a view, unless the image was opened in this sitting. The answer has the address of the picture, or of the cover
/// if no view is left.
pub async fn open(State(app): State<Arc<App>>, Json(opening): Json<Opening>) -> Result<Json<Value>, Problem> {
    let Opening { image, free, .. } = opening;
    let sitting = opening.sitting.clone();
    let (address, picture) = match sitting.as_ref().and_then(|sitting| app.pictures.again(image, sitting)) {
        Some(held) => held,
        None if free => return Ok(Json(json!({ "said": text("viewer.ended") }))),
        None => {
            app.pictures.forget(image);
            let news = app.news.clone();
            let opened = app.work(move |me| open_one(me, opening, news)).await?;
            app.news.tell(PageEvent::Change);
            match opened {
                Ok((picture, viewed)) => app.pictures.add(picture, sitting, Some(viewed)),
                Err(answer) => return Ok(Json(answer)),
            }
        }
    };
    let message =
        picture.views_left.map_or_else(String::new, |left| filled("for_me.left", &[("views", &views(left))]));
    Ok(Json(
        json!({ "said": message, "picture": format!("picture/{address}"), "extension": picture.media.extension() }),
    ))
}

/// The picture, or the answer that says why there is none.
async fn open_one(
    me: LoggedIn,
    Opening { image, original, lacks_avif, ask, .. }: Opening,
    news: News,
) -> Result<Result<(Picture, Viewed), Value>, Problem> {
    let path = file(&me, image, &news).await?;
    let file = Reading::open(&path, me.timeout).and_then(|file| file.read()).map_err(UserError::from)?;
    let block = file.block.unverified();
    let screen = Screen { shows_avif: !lacks_avif };
    let is_own = block.owner == me.user;
    let cannot_show = |key, reason| json!({ "said": filled(key, &[("reason", &reason), ("image", &image)]) });
    if !original && !is_own {
        match screen.check(block.media) {
            Ok(Showable::CommonKinds) if ask => {
                return Ok(Err(json!({ "question": text("viewer.rare_kind") })));
            }
            Ok(_) => {}
            Err(reason) => return Ok(Err(cannot_show("viewer.no_decoder", reason))),
        }
    }
    let Sight::Original(mut viewed) = me.view(&file, || Ok::<_, UserError>(())).await? else {
        return Ok(Err(
            json!({ "said": text("viewer.refused"), "picture": format!("cover/{image}"), "refused": true }),
        ));
    };
    if let Err(error) = me.refresh_after_view(&path, block, viewed.key_source()).await {
        tracing::warn!("image {image} keeps its old permission block: {}", with_causes(&error));
    }
    let bytes = Bytes::from(std::mem::take(&mut viewed.original));
    let shown = if original { Ok((block.media, bytes)) } else { screen.picture(&bytes) };
    let (media, bytes) = match shown {
        Ok(shown) => shown,
        Err(reason) if is_own => return Ok(Err(cannot_show("viewer.own_undecodable", reason))),
        // The view is not settled, so the next attempt gets the same one.
        Err(reason) => return Ok(Err(cannot_show("viewer.undecodable", reason))),
    };
    Ok(Ok((Picture { image, media, bytes, views_left: viewed.views_left }, viewed)))
}

/// Whether the viewer of a page is open.
#[derive(Deserialize)]
pub struct Sitting {
    sitting: String,
    open: bool,
}

pub async fn sitting(State(app): State<Arc<App>>, Json(told): Json<Sitting>) -> StatusCode {
    app.pictures.note(&told.sitting, told.open);
    StatusCode::NO_CONTENT
}

/// Returns an opened picture, once.
pub async fn picture(State(app): State<Arc<App>>, Path(address): Path<String>) -> Response {
    match app.pictures.take(&address) {
        Ok(Some(Picture { media, bytes, .. })) => ([(CONTENT_TYPE, media.mime())], bytes).into_response(),
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(error) => Problem::from(error).into_response(),
    }
}

/// An image whose file is wanted.
#[derive(Deserialize)]
pub struct Wanted {
    image: ImageId,
}

pub async fn fetch(State(app): State<Arc<App>>, Json(wanted): Json<Wanted>) -> Result<Json<Value>, Problem> {
    let news = app.news.clone();
    app.change(async move |me| {
        file(&me, wanted.image, &news).await.map(|_| text("for_me.fetched").to_owned())
    })
    .await
}

/// The file of an image, which is fetched if it is not here.
async fn file(me: &LoggedIn, image: ImageId, news: &News) -> Result<PathBuf, Problem> {
    let (library, deadline) = (Library::of(&me.home, &me.user)?, tokio::time::Instant::now() + me.timeout);
    loop {
        if let Some(path) = library.files()?.remove(&image) {
            return Ok(path);
        }
        let details = me.client.image(me.user.clone(), image).timeout(me.timeout).await?;
        let downloads = Downloads::of(me, Arc::new(Tcp::default())).await?;
        let mut on_progress = |progress: FetchProgress| {
            news.tell(PageEvent::Progress(happened::progress(
                &details.title,
                progress.verified,
                progress.total,
            )));
        };
        let path = library.path_for(image, &details.title);
        let sentence = match downloads.download(image, path, Some(&library), &mut on_progress).await {
            Ok(downloaded) => return Ok(downloaded.path),
            // The peer is fetching it, too.
            Err(DownloadError::File { reason: PartialError::InUse | PartialError::Exists, .. }) => {
                if tokio::time::Instant::now() < deadline {
                    sleep(LOOK).await;
                    continue;
                }
                text("viewer.on_its_way").to_owned()
            }
            Err(DownloadError::NobodyOnline { .. }) => {
                offline(me, &details.owner, will_arrive(&library, news, image))
            }
            Err(error) if error.is_refusal() => text("viewer.refused").to_owned(),
            // The user's own peer counts as online, with or without the file.
            Err(DownloadError::Transfer(_)) if details.owner == me.user => {
                offline(me, &me.user, will_arrive(&library, news, image))
            }
            Err(error) => with_causes(&error),
        };
        return Err(Problem::bad(sentence));
    }
}

/// Whether the peer fetches a missing file by itself. It does not if the user has deleted it.
pub fn will_arrive(library: &Library, news: &News, image: ImageId) -> bool {
    !news.is_left_out(image) && !library.manifest_file(image).exists()
}

/// Says that nobody who has a file is online.
pub fn offline(me: &LoggedIn, owner: &UserName, will_arrive: bool) -> String {
    let key = match (*owner == me.user, will_arrive) {
        (true, true) => "viewer.device_offline",
        (true, false) => "viewer.device_offline_retry",
        (false, true) => "viewer.offline",
        (false, false) => "viewer.offline_retry",
    };
    filled(key, &[("owner", owner)])
}
