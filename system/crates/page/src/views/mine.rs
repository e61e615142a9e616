//! The user's own images, and the form that seals photos.

use std::{collections::BTreeSet, iter::repeat, sync::Arc};

use axum::{extract::State, http::HeaderMap, response::Response};
use futures_util::future::join_all;
use maud::{Markup, html};
use veil_crypto::seal::MAX_ORIGINAL_BYTES;
use veil_directory::MAX_VIEWS;
use veil_peer::Library;
use veil_types::{ImageId, UserName};
use veil_user::LoggedIn;

use super::{
    cards::thumbnail,
    frame::{self, Tab},
    sharing::{Present, summary},
};
use crate::{
    app::App,
    problem::Problem,
    remembered::{NEWEST, Remembered},
    words::{filled, text, title},
};

pub async fn show(State(app): State<Arc<App>>, head: HeaderMap) -> Response {
    let remembered = app.remembered(&head);
    frame::show(&app, Tab::Mine, move |me| view(me, remembered)).await
}

async fn view(me: LoggedIn, remembered: Remembered) -> Result<Markup, Problem> {
    let library = Library::of(&me.home, &me.user)?;
    let images = listed(&me, &library).await?;
    let (groups, present, newest) = tokio::join!(
        me.client.groups_of(me.user.clone()).timeout(me.timeout).into_future(),
        Present::of(&me),
        join_all(images.iter().take(NEWEST).map(|(image, _)| remembered.image(&me, *image))),
    );
    let groups = groups.unwrap_or_default();
    let viewers = newest.iter().flatten().flat_map(|sharing| &sharing.details.grants).map(|(user, _)| user);
    let names: BTreeSet<&UserName> = present.users().chain(viewers).collect();
    let suggested =
        groups.iter().map(|(group, _)| format!("@{group}")).chain(names.into_iter().map(ToString::to_string));
    // Older images show this only on their own pages.
    let sharing = newest.iter().map(Option::as_ref).chain(repeat(None));
    Ok(html! {
        (seal_form(suggested))
        @if images.is_empty() { p.empty { (text("mine.none")) } }
        ul.gallery {
            @for ((image, name), sharing) in images.iter().zip(sharing) {
                li {
                    a href={ "image/" (image) } { (thumbnail(&library, *image)) span { (title(name)) } }
                    @if let Some(sharing) = sharing { (summary(sharing, &present)) }
                }
            }
        }
    })
}

/// The images with their titles, newest first. While the cluster does not answer, those in the library.
async fn listed(me: &LoggedIn, library: &Library) -> Result<Vec<(ImageId, String)>, Problem> {
    let mut images: Vec<(ImageId, String)> = match me.own_images().await {
        Ok(lines) => lines.into_iter().map(|line| (line.image, line.title)).collect(),
        Err(error) if error.is_unanswered() && library.exists() => {
            let own = library.items()?.into_iter().filter(|item| item.owner == me.user);
            own.map(|item| (item.image, item.title().to_owned())).collect()
        }
        Err(error) => return Err(error.into()),
    };
    // Their ids begin with the time.
    images.sort_by_key(|(image, _)| std::cmp::Reverse(*image));
    Ok(images)
}

fn seal_form(suggested: impl Iterator<Item = String>) -> Markup {
    let too_large = filled("mine.too_large", &[("megabytes", &(MAX_ORIGINAL_BYTES / 1_000_000))]);
    html! {
        form #seal data-waiting=(text("mine.waiting")) data-sealing=(text("mine.sealing"))
            data-largest=(MAX_ORIGINAL_BYTES) data-too-large=(too_large) {
            h2 { (text("mine.seal")) }
            p {
                label for="photos" { (text("mine.photos")) }
                input #photos type="file" accept="image/png,image/jpeg" multiple required;
            }
            p {
                label for="whom" { (text("mine.whom")) }
                input #whom name="whom" autocomplete="off" spellcheck="false" list="names" placeholder=(text("mine.example"));
                datalist #names { @for name in suggested { option value=(name) {} } }
            }
            p {
                label for="views" { (text("mine.views")) }
                input #views name="views" type="number" min="1" max=(MAX_VIEWS) value="3" required;
            }
            details {
                summary { (text("mine.more")) }
                p.choice {
                    input #strip name="strip" type="checkbox" checked;
                    label for="strip" { (text("mine.strip")) }
                }
                p.choice {
                    input #thumbnail name="thumbnail" type="checkbox";
                    label for="thumbnail" { (text("mine.thumbnail")) }
                }
                p {
                    label for="title" { (text("mine.title")) }
                    input #title name="title" autocomplete="off";
                }
                p {
                    label for="cover" { (text("mine.cover")) }
                    input #cover type="file" accept="image/png,image/jpeg";
                }
            }
            button { (text("mine.seal")) }
            ul #files {}
        }
    }
}
