//! Starts the session of the browser that `veil open` has opened, and serves the files that every page needs. The ticket
//! comes after the `#` of the address, so that only the script of this page sees it.

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::State,
    http::{
        StatusCode,
        header::{CONTENT_TYPE, SET_COOKIE},
    },
    middleware::from_fn_with_state,
    response::{Html, IntoResponse, Response},
    routing::{get, post},
};
use maud::html;
use serde::Deserialize;
use veil_env::system_clock;

use super::frame::document;
use crate::{
    session::access::{Access, guard},
    words::text,
};

const STYLE: &str = concat!(include_str!("../assets/page.css"), include_str!("../assets/gallery.css"));
/// The last part starts the others.
const SCRIPT: &str = concat!(
    include_str!("../assets/page.js"),
    include_str!("../assets/gallery.js"),
    include_str!("../assets/viewer.js"),
    include_str!("../assets/seal.js"),
    "\nstart();\n",
);

/// Adds the entrance to the routes of a page, and puts all of them behind the guard.
pub fn behind_entrance(routes: Router, access: &Arc<Access>) -> Router {
    let at = |path: &str| format!("{}{path}", access.folder());
    let file = |media: &'static str, content: &'static str| {
        get(move || async move { ([(CONTENT_TYPE, media)], content) })
    };
    let entrance: Router = Router::new()
        .route(&at("open"), get(show))
        .route(&at("session"), post(enter))
        .route(&at("peer"), get(peer))
        .route(&at("page.css"), file("text/css; charset=utf-8", STYLE))
        .route(&at("page.js"), file("text/javascript; charset=utf-8", SCRIPT))
        .route(&at("icon.svg"), file("image/svg+xml", include_str!("../assets/icon.svg")))
        .with_state(access.clone());
    routes.merge(entrance).layer(from_fn_with_state(access.clone(), guard))
}

/// The page that sends the ticket. It reveals nothing about the user.
async fn show(State(access): State<Arc<Access>>) -> Html<String> {
    let body = html! {
        body.alone data-entrance {
            main {
                img src="icon.svg" alt="";
                h1 { "Veil" }
                p #said role="status" {}
                noscript { p { (text("access.needs_script")) } }
            }
        }
    };
    Html(document(&access, "Veil", false, &body).into_string())
}

/// Proves to an open page that the peer that has created it still answers. Once that peer has ended, any program can
/// get its port.
async fn peer(State(access): State<Arc<Access>>) -> String {
    access.peer()
}

#[derive(Deserialize)]
struct Entering {
    ticket: String,
    /// How far the user's clock is ahead of UTC.
    #[serde(default)]
    utc_offset_minutes: i16,
}

async fn enter(State(access): State<Arc<Access>>, Json(entering): Json<Entering>) -> Response {
    match access.let_in(&entering.ticket, system_clock()()) {
        Some(cookie) => {
            *access.utc_offset_ms.lock() = i64::from(entering.utc_offset_minutes) * 60_000;
            (StatusCode::NO_CONTENT, [(SET_COOKIE, cookie)]).into_response()
        }
        None => (StatusCode::FORBIDDEN, text("access.used_ticket")).into_response(),
    }
}
