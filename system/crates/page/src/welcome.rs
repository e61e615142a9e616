//! The page on which a newcomer joins with an invitation, or a user pairs this device.

use std::sync::Arc;

use axum::{
    Extension, Json, Router,
    extract::State,
    response::{Html, Response},
    routing::{get, post},
};
use maud::html;
use serde::Deserialize;
use serde_json::json;
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
};
use veil_env::executor;

use crate::{
    PageAddress, PageError,
    app::Closed,
    problem::Problem,
    serve::{listen, serve_all},
    session::access::Access,
    views::{entrance::behind_entrance, frame::document},
    words::text,
};

/// The page for joining. It is served until this is dropped.
pub struct Welcome {
    place: PageAddress,
    forms: mpsc::Receiver<JoinForm>,
    serving: JoinHandle<()>,
}

/// What the user has entered. The browser waits for an answer.
pub struct JoinForm {
    /// An invitation or a pairing code.
    pub invitation: String,
    /// The name that the user wants; may be empty.
    pub name: String,
    answer: oneshot::Sender<Result<String, String>>,
    closed: Closed,
}

impl Welcome {
    /// Begins to serve the page.
    ///
    /// # Errors
    /// If no port can be used.
    pub async fn serve() -> Result<Self, PageError> {
        let (listener, place) = listen().await?;
        let (access, (tell, forms)) = (Arc::new(Access::to(&place)), mpsc::channel(1));
        let page = Html(page(&access));
        let routes = Router::new()
            .route(&format!("{}mine", access.folder()), get(move || std::future::ready(page.clone())))
            .route(&format!("{}join", access.folder()), post(join))
            .with_state(tell);
        Ok(Self {
            place,
            forms,
            serving: executor::spawn(serve_all(listener, behind_entrance(routes, &access))),
        })
    }

    /// Where it is.
    pub fn address(&self) -> &PageAddress {
        &self.place
    }

    /// Waits until the user sends the form. `None` if the page has failed.
    pub async fn next(&mut self) -> Option<JoinForm> {
        self.forms.recv().await
    }

    /// Takes no more forms. Those that were taken can still be answered.
    pub fn close(&mut self) {
        self.forms.close();
    }
}

impl Drop for Welcome {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl JoinForm {
    /// Sends the browser to the page of the user's peer, or shows why the user has not joined.
    pub fn answer(self, result: Result<&PageAddress, String>) {
        // The browser may be gone.
        let _ = self.answer.send(result.map(PageAddress::entrance));
    }

    /// Sends the browser to the page of the user's peer, and waits until that answer is sent.
    pub async fn answer_and_wait(self, place: &PageAddress) {
        let closed = self.closed.clone();
        self.answer(Ok(place));
        closed.wait().await;
    }
}

fn page(access: &Access) -> String {
    let body = html! {
        body.alone {
            main {
                img src="icon.svg" alt="";
                h1 { (text("welcome.heading")) }
                p { (text("welcome.about")) }
                form data-to="join" {
                    label {
                        (text("welcome.invitation"))
                        textarea name="invitation" rows="4" required autofocus spellcheck="false" placeholder="veil1…" {}
                    }
                    label { (text("welcome.name")) input name="name" autocomplete="off" spellcheck="false"; }
                    p.error role="alert" {}
                    button.primary { (text("welcome.join")) }
                }
            }
        }
    };
    document(access, "Veil", true, &body).into_string()
}

#[derive(Deserialize)]
struct Entered {
    invitation: String,
    name: String,
}

async fn join(
    State(tell): State<mpsc::Sender<JoinForm>>,
    Extension(closed): Extension<Closed>,
    Json(entered): Json<Entered>,
) -> Result<Response, Problem> {
    // People paste the whole command, or the link.
    let pasted = entered.invitation.trim();
    let invitation = pasted.trim_start_matches("veil join ").trim_start_matches("veil:").to_owned();
    let (name, (answer, answered)) = (entered.name.trim().to_lowercase(), oneshot::channel());
    let over = || Problem::bad(text("welcome.over"));
    tell.send(JoinForm { invitation, name, answer, closed }).await.map_err(|_| over())?;
    let entrance = answered.await.map_err(|_| over())?.map_err(Problem::bad)?;
    Ok(Closed::after(Json(json!({ "then": entrance }))))
}
