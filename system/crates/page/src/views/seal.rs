//! Seals a photo that was dropped on the page.

use std::sync::Arc;

use axum::{Json, extract::State};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::Value;
use stego::Cover;
use veil_crypto::seal::{MAX_ORIGINAL_BYTES, without_metadata};
use veil_directory::title_of;
use veil_env::os_error::with_causes;
use veil_peer::{Extras, NotStored, ThumbnailFor, store_sealed};
use veil_types::one_line;
use veil_user::{LoggedIn, Sealer, UserError};
use veil_wire::client::NewImage;

use super::whom::grants;
use crate::{app::App, problem::Problem, words::filled};

/// How long a request can be, bytes: a photo and a cover in Base64, and a few words.
pub const MAX_REQUEST: usize = 3 * MAX_ORIGINAL_BYTES as usize;

/// The content of the form.
#[derive(Deserialize)]
pub struct Photo {
    /// The name of its file, which becomes the title if there is no other.
    name: String,
    /// The title, or nothing.
    #[serde(default)]
    title: String,
    /// The file, in Base64.
    photo: String,
    /// The file of another cover than the standard one.
    cover: Option<String>,
    /// Users and groups, separated by commas.
    whom: String,
    views: u32,
    /// Whether to remove the place, the time and the like.
    strip: bool,
    /// Whether viewers see a thumbnail.
    thumbnail: bool,
}

pub async fn seal(State(app): State<Arc<App>>, Json(photo): Json<Photo>) -> Result<Json<Value>, Problem> {
    app.change(move |me| seal_one(me, photo)).await
}

async fn seal_one(me: LoggedIn, photo: Photo) -> Result<String, Problem> {
    let Photo { name, title, photo, cover, whom, views, strip, thumbnail } = photo;
    let (grants, group_grants) = grants(&whom, views)?;
    let mut original = Bytes::from(STANDARD.decode(photo).map_err(Problem::bad)?);
    if strip {
        original = without_metadata(original).map_err(UserError::from)?;
    }
    let sealer = match cover {
        Some(cover) => {
            let cover = STANDARD.decode(cover).map_err(Problem::bad)?;
            Sealer::Device(Arc::new(Cover::decode(&cover).map_err(Problem::bad)?.prepared()))
        }
        None => Sealer::DeviceOrNode(Arc::new(Cover::standard())),
    };
    let title = title_of(match title.trim() {
        "" => &name,
        title => title,
    });
    let image = NewImage { owner: me.user.clone(), grants, group_grants, title: title.clone() };
    let sealed = me.begin_seal(image, original.clone()).await?.seal(sealer).await?;
    let thumbnail = if thumbnail { ThumbnailFor::Viewers } else { ThumbnailFor::Owner };
    let extras = Extras { thumbnail, original: false };
    for problem in store_sealed(&me, &sealed.answer, &title, &original, extras) {
        match problem {
            // The next attempt gets the same image.
            NotStored::File(_) => return Err(Problem::broken(with_causes(&problem))),
            NotStored::Thumbnail(_) | NotStored::Original(_) => veil_env::warn!("{}", with_causes(&problem)),
        }
    }
    sealed.settle()?;
    Ok(filled("mine.sealed", &[("title", &one_line(&title))]))
}
