//! Starts the session of the browser that `veil open` has opened. The ticket comes after the `#` of the address, so
//! that only the script of this page sees it.

use std::sync::Arc;

use axum::{
    Json,
    extract::State,
    http::{StatusCode, header::SET_COOKIE},
    response::{Html, IntoResponse, Response},
};
use maud::{DOCTYPE, html};
use serde::Deserialize;
use veil_env::system_clock;

use crate::{app::App, words::text};

/// The page that sends the ticket. It reveals nothing about the user.
pub async fn show(State(app): State<Arc<App>>) -> Html<String> {
    let page = html! {
        (DOCTYPE)
        html lang=(text("frame.language")) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                base href=(app.access.folder());
                title { "Veil" }
                link rel="icon" href="icon.svg";
                link rel="stylesheet" href="page.css";
                script src="page.js" defer {}
            }
            body data-entrance {
                main {
                    h1 { "Veil" }
                    p #said role="status" {}
                    noscript { p { (text("access.needs_script")) } }
                }
            }
        }
    };
    Html(page.into_string())
}

/// Proves to an open page that the peer that has created it still answers. Once that peer has ended, any program can
/// get its port.
pub async fn peer(State(app): State<Arc<App>>) -> String {
    app.access.peer()
}

#[derive(Deserialize)]
pub struct Entering {
    ticket: String,
}

pub async fn enter(State(app): State<Arc<App>>, Json(entering): Json<Entering>) -> Response {
    match app.access.let_in(&entering.ticket, system_clock()()) {
        Some(cookie) => (StatusCode::NO_CONTENT, [(SET_COOKIE, cookie)]).into_response(),
        None => (StatusCode::FORBIDDEN, text("access.used_ticket")).into_response(),
    }
}
