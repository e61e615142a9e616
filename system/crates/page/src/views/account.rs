//! The user's devices, and the end of the account.

use std::sync::Arc;

use axum::{Extension, Json, extract::State, response::Response};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use veil_client::Credential;
use veil_env::executor;
use veil_types::one_line;
use veil_user::LoggedIn;

use super::{
    frame::{self, Tab},
    parts::time,
};
use crate::{
    app::{App, Closed},
    problem::Problem,
    words::{filled, text},
};

pub async fn show(State(app): State<Arc<App>>) -> Response {
    frame::show(&app, Tab::ACCOUNT, view).await
}

async fn view(me: LoggedIn) -> Result<Markup, Problem> {
    let sessions = me.client.sessions(me.user.clone()).timeout(me.timeout).await?;
    Ok(html! {
        div.panel data-parts="devices" {
            h2 { (text("account.devices")) }
            ul.rows {
                @for (id, session) in &sessions {
                    li {
                        span {
                            @if veil_user::PairingCode::is_session(session) { b { (text("account.open_code")) } }
                            @else { b { (one_line(&session.device)) } }
                            @if *id == me.session.token.id() { " " (text("account.this_one")) }
                            small { (text("account.since")) " " (time(session.began_ms)) }
                        }
                    }
                }
            }
            p { (text("account.pair_about")) }
            form data-to="pair" { button.primary { (text("account.pair")) } }
            div #invitation {}
        }
        div.panel {
            h2 { (text("account.delete")) }
            p { (text("account.delete_about")) }
            form data-to="delete-account" data-sure=(text("account.delete_sure")) {
                input name="name" required autocomplete="off" spellcheck="false" aria-label=(text("account.confirm")) placeholder=(text("account.confirm"));
                button.danger { (text("account.delete")) }
            }
        }
    })
}

/// Makes a pairing code.
pub async fn pair(State(app): State<Arc<App>>) -> Result<Json<Value>, Problem> {
    let authority = app.authority.ok_or_else(|| Problem::bad(text("people.no_authority")))?;
    let code = app
        .work(async move |me| me.pairing_code(authority).await?.to_text().map_err(Problem::broken))
        .await?;
    let drawn = html! {
        p { (text("account.paste")) }
        p { code { (code) } }
        button type="button" data-copy=(code) { (text("people.copy")) }
    };
    Ok(Json(json!({ "said": text("account.code_made"), "invitation": drawn.into_string() })))
}

/// The name that the user has typed to confirm.
#[derive(Deserialize)]
pub struct Confirmed {
    name: String,
}

pub async fn delete(
    State(app): State<Arc<App>>,
    Extension(closed): Extension<Closed>,
    Json(confirmed): Json<Confirmed>,
) -> Result<Response, Problem> {
    if confirmed.name.trim() != app.user().as_str() {
        return Err(Problem::bad(filled("account.other_name", &[("user", app.user())])));
    }
    let (answer, deleted) = oneshot::channel();
    executor::spawn(async move {
        let _running = app.news.last_work().await;
        let deleting = app.work(async |me| {
            let key = Credential::Key(me.home.own_key(&me.user)?);
            Ok(veil_peer::delete_account(&me, &key).await?)
        });
        // The browser may be gone.
        let _ = answer.send(deleting.await);
        closed.wait().await;
    });
    let deleted = deleted.await.map_err(Problem::broken)?;
    Ok(Closed::after(deleted.map(|_| Json(json!({ "said": text("account.deleted"), "ended": true })))))
}
