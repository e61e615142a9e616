//! The user's deleted photos that keepers or this device still hold.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::{Json, extract::State, response::Response};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::{Value, json};
use veil_peer::UndeleteError;
use veil_types::{ImageId, UserName, one_line};
use veil_user::{KeptCopy, LoggedIn, split_title};

use super::{
    frame::{self, Tab},
    parts::time,
};
use crate::{
    app::App,
    problem::Problem,
    words::{filled, photos, spoken, text},
};

/// How many photos of an album have a row of their own.
const ROWS: usize = 200;

/// A link to this page, if it has anything.
pub async fn link(app: &App, me: &LoggedIn) -> Html {
    let holders = if app.news.is_away() {
        Vec::new()
    } else {
        me.client.inventories().timeout(me.timeout).await.unwrap_or_default()
    };
    let has_any = holders.iter().any(|one| one.has_recoverable) || !me.undeletable().is_empty();
    html! { @if has_any { p { a.button href="deleted" { (text("deleted.heading")) } } } }
}

pub async fn show(State(app): State<Arc<App>>) -> Response {
    frame::show(&app, Tab::MINE, view).await
}

async fn view(me: LoggedIn) -> Result<Html, Problem> {
    let (kept, mut albums) = (me.kept_copies().await?, BTreeMap::<_, Vec<_>>::new());
    for copy in kept.iter().rev() {
        albums.entry(split_title(&copy.undelete.receipt.title).0).or_default().push(copy);
    }
    Ok(html! {
        div.panel {
            h2 { (text("deleted.heading")) }
            p { (text("deleted.about")) }
            p { (text("deleted.empty")) " " code { "veil delete --empty-trash" } }
            p { (text("deleted.erase")) " " code { "veil keepers erase " (me.user) } }
            @if kept.is_empty() { p { (text("deleted.none")) } }
        }
        @for (album, copies) in albums {
            @let name = one_line(album.unwrap_or(text("deleted.no_album"))).to_string();
            div.panel {
                h2 { (name) }
                ul.rows { @for copy in copies.iter().take(ROWS) { (row(copy, &me.user)) } }
                @if copies.len() > 1 { (button(&copies, &filled("deleted.restore_all", &[("photos", &photos(copies.len()))]), &name)) }
            }
        }
    })
}

fn row(copy: &KeptCopy, user: &UserName) -> Html {
    let place = match copy.is_keeper {
        _ if copy.keeper == *user => "deleted.here",
        true => "deleted.with",
        false => "deleted.with_former",
    };
    let name = Some(split_title(&copy.undelete.receipt.title).1).filter(|name| !name.is_empty());
    let name = one_line(name.unwrap_or(text("deleted.no_name"))).to_string();
    html! {
        li {
            span { b { (name) } small {
                (filled(place, &[("whom", &copy.keeper)]))
                @if let Some(until_ms) = copy.until_ms { " " (text("deleted.until")) " " (time(until_ms)) }
            } }
            (button(&[copy], text("deleted.restore"), &name))
        }
    }
}

fn button(copies: &[&KeptCopy], label: &str, subject: &str) -> Html {
    html! {
        form data-to="undelete" {
            input type="hidden" name="images" value=(json!(Vec::from_iter(copies.iter().map(|copy| copy.undelete.receipt.image)))) data-json;
            button aria-label=(spoken(label, &subject)) { (label) }
        }
    }
}

/// The photos to get back.
#[derive(Deserialize)]
pub struct Chosen {
    images: BTreeSet<ImageId>,
}

pub async fn undelete(
    State(app): State<Arc<App>>,
    Json(chosen): Json<Chosen>,
) -> Result<Json<Value>, Problem> {
    app.change(async move |me| {
        let mut kept = me.kept_copies().await?;
        kept.retain(|copy| chosen.images.contains(&copy.undelete.receipt.image));
        if kept.is_empty() {
            return Err(Problem::bad(text("deleted.none")));
        }
        let said = |key, whom: &UserName| Problem::bad(filled(key, &[("whom", whom)]));
        let missing =
            veil_peer::undelete(&me, &Vec::from_iter(&kept)).await.map_err(|error| match error {
                UndeleteError::FormerKeeper(keeper) => said("deleted.with_former", &keeper),
                UndeleteError::Unconfirmed { keeper, .. } => said("deleted.unconfirmed", &keeper),
                UndeleteError::User(error) => error.into(),
            })?;
        Ok(filled(
            if missing > 0 { "deleted.restored_elsewhere" } else { "deleted.restored" },
            &[("photos", &photos(kept.len()))],
        ))
    })
    .await
}
