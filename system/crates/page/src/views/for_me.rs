//! The images of others that the user may view, and viewing itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::{
    Json,
    extract::{Path, State},
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use maud::{Markup, html};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use veil_directory::{AskForViews, Listing, MAX_VIEWS};
use veil_env::{executor, network::Tcp, os_error::with_causes};
use veil_peer::{Downloads, Library, Subject, fetch_thumbnails, file_of, transfer::FetchProgress};
use veil_types::{ImageId, Media, UserName, one_line};
use veil_user::{LoggedIn, QueuedChange, Reading, Sight, UserError};

use super::{
    cards::thumbnail,
    frame::{self, Tab},
};
use crate::{
    app::App,
    happened,
    news::{News, PageEvent},
    problem::Problem,
    words::{filled, spoken, text, title, views},
};

pub async fn show(State(app): State<Arc<App>>) -> Response {
    let shown = frame::show(&app, Tab::ForMe, view).await;
    executor::spawn(add_thumbnails(app));
    shown
}

/// Fetches the thumbnails that owners share and that are missing here. The page then shows them.
async fn add_thumbnails(app: Arc<App>) {
    let asked_for = app.asked_for.clone();
    if let Ok(true) = app.work(move |me| fetch_missing(me, asked_for)).await {
        app.news.tell(PageEvent::Change);
    }
}

/// Returns whether there are new thumbnails. Most images have none, and are asked for once.
async fn fetch_missing(me: LoggedIn, asked_for: Arc<Mutex<BTreeSet<ImageId>>>) -> Result<bool, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    let lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    let mut missing = BTreeMap::<&UserName, Vec<ImageId>>::new();
    for line in library.fetched_thumbnails().missing(&lines) {
        if asked_for.lock().insert(line.image) {
            missing.entry(&line.owner).or_default().push(line.image);
        }
    }
    for (owner, images) in &missing {
        let again = match fetch_thumbnails(&me, Arc::new(Tcp::default()), &library, owner, images).await {
            // Some of these thumbnails may be deleted again to make room.
            Ok(fetched) => fetched,
            // The owner may be online later.
            Err(_) => images.clone(),
        };
        for image in again {
            asked_for.lock().remove(&image);
        }
    }
    Ok(missing.into_values().flatten().any(|image| library.thumbnail(image).is_some()))
}

async fn view(me: LoggedIn) -> Result<Markup, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    let mut lines = me.client.whole_list(me.user.clone()).timeout(me.timeout).await?;
    lines.retain(|line| line.owner != me.user);
    // Their ids begin with the time.
    lines.sort_by_key(|line| std::cmp::Reverse(line.image));
    let items = if library.exists() { library.items()? } else { Vec::new() };
    let here: BTreeSet<ImageId> = items.into_iter().map(|item| item.image).collect();
    Ok(html! {
        @if lines.is_empty() { p.empty { (text("for_me.none")) } }
        ul.gallery {
            @for line in &lines {
                li {
                    (thumbnail(&library, line.image))
                    span { (title(&line.title)) }
                    span { (filled("for_me.of", &[("owner", &line.owner)])) ", " (views(line.views_left.unwrap_or(0))) }
                    (offered(line, here.contains(&line.image)))
                }
            }
        }
    })
}

/// What the user can do with an image.
fn offered(line: &Listing, is_here: bool) -> Markup {
    let left = line.views_left.unwrap_or(0);
    let image = filled("happened.image", &[("title", &title(&line.title)), ("owner", &line.owner)]);
    html! {
        @if left == 0 {
            @if is_here {
                a.cover href={ "cover/" (line.image) } data-said=(text("for_me.only_cover")) aria-label=(spoken(text("for_me.cover"), &image)) { (text("for_me.cover")) }
            }
            form data-to="request" {
                input type="hidden" name="image" value=(line.image);
                input type="hidden" name="owner" value=(line.owner);
                input name="views" type="number" min="1" max=(MAX_VIEWS) value="1" required aria-label=(spoken(text("for_me.how_many"), &image));
                button aria-label=(spoken(text("for_me.ask"), &image)) { (text("for_me.ask")) }
            }
        } @else if is_here {
            form data-to="view" data-sure=(filled("for_me.sure", &[("views", &views(left))])) {
                input type="hidden" name="image" value=(line.image);
                button aria-label=(spoken(text("for_me.view"), &image)) { (text("for_me.view")) }
            }
        } @else {
            form data-to="fetch" {
                input type="hidden" name="image" value=(line.image);
                input type="hidden" name="title" value=(line.title);
                input type="hidden" name="owner" value=(line.owner);
                button aria-label=(spoken(text("for_me.fetch"), &image)) { (text("for_me.fetch")) }
            }
        }
    }
}

/// The image of a request.
#[derive(Deserialize)]
pub struct Meant {
    image: ImageId,
}

/// Uses a view. The answer has the address of the picture, or of the cover if no view is left.
pub async fn open(State(app): State<Arc<App>>, Json(meant): Json<Meant>) -> Result<Json<Value>, Problem> {
    let image = meant.image;
    app.pictures.forget(image);
    let (media, sight) = app.work(move |me| open_one(me, image)).await?;
    app.news.tell(PageEvent::Change);
    Ok(Json(match sight {
        Sight::Original(viewed) => {
            let sentence = viewed
                .views_left
                .map_or_else(String::new, |left| filled("for_me.left", &[("views", &views(left))]));
            json!({ "said": sentence, "picture": format!("picture/{}", app.pictures.add(image, media, viewed)) })
        }
        Sight::Cover(refusal) => {
            json!({ "said": refusal.to_string(), "picture": format!("cover/{image}") })
        }
    }))
}

async fn open_one(me: LoggedIn, image: ImageId) -> Result<(Media, Sight), Problem> {
    let path = file_of(&me, image)?.ok_or_else(|| Problem::bad(text("for_me.not_here")))?;
    let file = Reading::open(&path, me.timeout).and_then(|file| file.read()).map_err(UserError::from)?;
    let block = file.block.unverified();
    let sight = me.view(&file, || Ok::<_, UserError>(())).await?;
    if let Sight::Original(viewed) = &sight
        && let Err(error) = me.refresh_after_view(&path, block, viewed.key_source()).await
    {
        veil_env::warn!("image {image} keeps its old permission block: {}", with_causes(&error));
    }
    Ok((block.media, sight))
}

/// Returns an opened original, once.
pub async fn picture(State(app): State<Arc<App>>, Path(address): Path<String>) -> Response {
    match app.pictures.take(&address) {
        Ok(Some((media, original))) => ([(CONTENT_TYPE, media.mime())], original).into_response(),
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(error) => Problem::from(error).into_response(),
    }
}

/// An image that the peer does not fetch by itself.
#[derive(Deserialize)]
pub struct Wanted {
    image: ImageId,
    title: String,
    owner: UserName,
}

pub async fn fetch(State(app): State<Arc<App>>, Json(wanted): Json<Wanted>) -> Result<Json<Value>, Problem> {
    let Wanted { image, title, owner } = wanted;
    let (subject, news) = (Subject { image, title, owner }, app.news.clone());
    app.change(move |me| fetch_one(me, subject, news)).await
}

async fn fetch_one(me: LoggedIn, subject: Subject, news: News) -> Result<String, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    let downloads = Downloads::of(&me, Arc::new(Tcp::default())).await?;
    let path = library.path_for(subject.image, &subject.title);
    let mut on_progress = |progress: FetchProgress| {
        let sentence = happened::progress(&subject.title, progress.verified, progress.total);
        news.tell(PageEvent::Progress(sentence));
    };
    let fetched = downloads.download(subject.image, path, Some(&library), &mut on_progress).await;
    fetched.map_err(|error| Problem::bad(with_causes(&error)))?;
    Ok(filled("for_me.fetched", &[("title", &one_line(&subject.title))]))
}

/// A request for more views.
#[derive(Deserialize)]
pub struct Request {
    image: ImageId,
    owner: UserName,
    views: u32,
}

pub async fn request(
    State(app): State<Arc<App>>,
    Json(asked): Json<Request>,
) -> Result<Json<Value>, Problem> {
    let Request { image, owner, views } = asked;
    let ask = AskForViews { user: app.user().clone(), image, views, note: String::new() };
    let done = filled("for_me.asked", &[("owner", &owner)]);
    app.submit(QueuedChange::Ask(ask), done).await
}
