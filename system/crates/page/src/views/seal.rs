//! Seals a photo that was dropped on the page.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

use axum::{Json, extract::State, http::StatusCode};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use stego::Cover;
use veil_crypto::seal::MAX_ORIGINAL_BYTES;
use veil_directory::title_of;
use veil_env::os_error::with_causes;
use veil_peer::{Batch, BatchError, Extras, ThumbnailFor};
use veil_user::{KeptNames, LoggedIn, Photo, Removal, Sealer, UserOrGroup, split_title, tells_time};

use super::changes::{album_named, viewers};
use crate::{
    app::App,
    news::PageEvent,
    problem::Problem,
    words::{filled, title},
};

/// How long a request can be, bytes: a photo and a cover in Base64, and a few words.
pub const MAX_REQUEST: usize = 3 * MAX_ORIGINAL_BYTES as usize;

/// Preparing it takes longer than sealing a photo.
static STANDARD_COVER: LazyLock<Arc<Cover>> = LazyLock::new(|| Arc::new(Cover::standard()));

/// The content of the form, without its files.
#[derive(Deserialize)]
struct Form {
    /// The name of the photo's file.
    name: String,
    /// Whether that name becomes the title if there is no other. With `strip`, one that may tell the time does not.
    #[serde(default = "yes")]
    names: bool,
    #[serde(default)]
    title: String,
    #[serde(default)]
    album: String,
    /// Users and groups, separated by commas.
    whom: String,
    views: u32,
    /// Whether to remove the place, the time and the like.
    strip: bool,
    /// Whether viewers see a thumbnail.
    thumbnail: bool,
    /// The length of another cover than the standard one, bytes.
    #[serde(default)]
    cover_bytes: usize,
    /// When the browser has [queued](Photo::queued_at) it.
    queued_ms: Option<u64>,
}

fn yes() -> bool {
    true
}

/// Seals a photo. The request has the form as a line of JSON, then the cover, and then the photo.
pub async fn photo(State(app): State<Arc<App>>, mut body: Bytes) -> Result<Json<Value>, Problem> {
    let line = body.iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    let form: Form = serde_json::from_slice(&body.split_to(line)).map_err(Problem::bad)?;
    let cover = (form.cover_bytes > 0).then(|| body.split_to(form.cover_bytes.min(body.len())));
    answer(&app, form, body, cover).await
}

/// The form, with its files in Base64.
#[derive(Deserialize)]
pub struct Encoded {
    photo: String,
    cover: Option<String>,
    #[serde(flatten)]
    form: Form,
}

/// The same for a request that is all JSON, which is slower.
pub async fn seal(State(app): State<Arc<App>>, Json(encoded): Json<Encoded>) -> Result<Json<Value>, Problem> {
    let decode = |text: String| STANDARD.decode(text).map(Bytes::from).map_err(Problem::bad);
    answer(&app, encoded.form, decode(encoded.photo)?, encoded.cover.map(decode).transpose()?).await
}

async fn answer(app: &App, form: Form, photo: Bytes, cover: Option<Bytes>) -> Result<Json<Value>, Problem> {
    let sealed = app.work(move |me| seal_one(me, form, photo, cover)).await;
    app.news.outdate();
    app.news.tell(PageEvent::Change);
    Ok(Json(sealed?))
}

async fn seal_one(me: LoggedIn, form: Form, photo: Bytes, cover: Option<Bytes>) -> Result<Value, Problem> {
    let (mut grants, mut group_grants) = (BTreeMap::new(), BTreeMap::new());
    for whom in viewers(&form.whom)? {
        match whom {
            UserOrGroup::User(user) => grants.insert(user, form.views),
            UserOrGroup::Group(group) => group_grants.insert(group, form.views),
        };
    }
    let sealer = match cover {
        Some(cover) => Sealer::Device(Arc::new(Cover::decode(&cover).map_err(Problem::bad)?.prepared())),
        None => Sealer::DeviceOrNode(STANDARD_COVER.clone()),
    };
    // The page goes on with the other photos.
    let refuse = |sentence| Problem { status: StatusCode::UNSUPPORTED_MEDIA_TYPE, sentence };
    let removal = if form.strip { Removal::Metadata } else { Removal::Nothing };
    let photo = Photo::new(photo, removal).map_err(|error| refuse(with_causes(&error)))?;
    let photo = photo.queued_at(form.queued_ms);
    let name = match form.title.trim() {
        "" if form.names => &photo.title_keeping(&form.name, KeptNames::Undated),
        title => title,
    };
    let album = album_named(&form.album)?;
    let in_album =
        |name: &str| album.as_ref().map_or_else(|| title_of(name), |album| album.fitting_title(name));
    let named = in_album(name);
    // Release 0.1.2 kept every name, and has noted the photo under it.
    if name.is_empty()
        && me.sealed_before(&photo, &named).is_none()
        && let Some(image) = me.sealed_before(&photo, &in_album(&form.name))
    {
        me.note_sealed(&photo, &named, image);
    }
    let thumbnail = if form.thumbnail { ThumbnailFor::Viewers } else { ThumbnailFor::Owner };
    let batch = Batch::new(grants, group_grants, sealer, Extras { thumbnail, original: false });
    let sealed = batch.seal(&me, &photo, &named).await.map_err(|error| match error {
        BatchError::User(error) if error.is_about_photo() => refuse(with_causes(&error)),
        BatchError::User(error) => error.into(),
        error => Problem::broken(with_causes(&error)),
    })?;
    // The page proposes an album for whatever is dropped, which must not undo a move.
    let now = match sealed.is_new {
        true => named.clone(),
        false => me.client.image(me.user.clone(), sealed.image).timeout(me.timeout).await?.title,
    };
    Ok(json!({
        "said": filled("seal.sealed", &[("title", &title(&now))]),
        "is_withheld": !sealed.withheld.is_empty(),
        "is_new": sealed.is_new,
        "is_elsewhere": split_title(&now).0 != split_title(&named).0,
        // A photo that was sealed before keeps its title.
        "is_dated": form.strip && name.is_empty() && tells_time(split_title(&now).1),
        "no_preview": sealed.no_thumbnail,
        "has_location": photo.has_location(),
    }))
}
