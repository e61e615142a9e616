//! The frame around all views.

use axum::response::{self, IntoResponse, Response};
use maud::{DOCTYPE, Html, html};
use veil_user::{LoggedIn, group_notices};

use super::{
    dialogs::dialogs,
    parts::{Icon, avatar},
};
use crate::{
    app::App,
    problem::Problem,
    session::access::Access,
    words::{for_script, text},
};

/// A view that the navigation lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tab {
    path: &'static str,
    /// The key of its name.
    name: &'static str,
    icon: Icon,
}

impl Tab {
    pub const MINE: Self = Self { path: "mine", name: "frame.mine", icon: Icon::PHOTO };
    pub const FOR_ME: Self = Self { path: "for-me", name: "frame.for_me", icon: Icon::LOCK };
    pub const PEOPLE: Self = Self { path: "people", name: "frame.people", icon: Icon::PEOPLE };
    pub const INBOX: Self = Self { path: "inbox", name: "frame.inbox", icon: Icon::INBOX };
    pub const CLUSTER: Self = Self { path: "cluster", name: "frame.cluster", icon: Icon::CLUSTER };
    pub const ACCOUNT: Self = Self { path: "account", name: "frame.account", icon: Icon::ACCOUNT };

    const ALL: [Self; 6] =
        [Self::MINE, Self::FOR_ME, Self::INBOX, Self::PEOPLE, Self::CLUSTER, Self::ACCOUNT];
}

/// Shows a view, or the reason why it is not available.
pub async fn show<F>(app: &App, tab: Tab, view: impl FnOnce(LoggedIn) -> F + Send + 'static) -> Response
where
    F: Future<Output = Result<Html, Problem>> + 'static,
{
    let is_away = app.news.is_away();
    match app.work(move |me| with_unread(me, view, is_away)).await {
        Ok((content, unread)) => {
            response::Html(page(app, tab, unread, &content).into_string()).into_response()
        }
        Err(Problem { status, sentence }) => {
            let content = html! { p.problem { (sentence) } };
            (status, response::Html(page(app, tab, 0, &content).into_string())).into_response()
        }
    }
}

/// Also returns how many notices the inbox shows.
async fn with_unread<F>(
    me: LoggedIn,
    view: impl FnOnce(LoggedIn) -> F,
    is_away: bool,
) -> Result<(Html, usize), Problem>
where
    F: Future<Output = Result<Html, Problem>>,
{
    let unread = match is_away {
        true => 0,
        false => me.inbox().await.map_or(0, |inbox| group_notices(&inbox.notices, &inbox.titles).len()),
    };
    Ok((view(me).await?, unread))
}

/// A whole document. Only pages for browsers that were let in may `reveal` the secrets.
pub fn document(access: &Access, title: &str, reveal: bool, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang=(text("frame.language")) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                @if reveal {
                    meta name="change" content=(access.change());
                    meta name="peer" content=(access.peer());
                }
                meta name="words" content=(for_script());
                base href=(access.folder());
                title { (title) }
                link rel="icon" href="icon.svg";
                link rel="stylesheet" href="page.css";
                script src="page.js" defer {}
            }
            (body)
        }
    }
}

fn page(app: &App, tab: Tab, unread: usize, content: &Html) -> Html {
    let has_photos = [Tab::MINE, Tab::FOR_ME].contains(&tab);
    let body = html! {
        body data-user=(app.user()) {
            header {
                a.brand href="mine" { img src="icon.svg" alt=""; span { "Veil" } }
                @if has_photos {
                    label.search {
                        (Icon::SEARCH)
                        input #search type="search" placeholder=(text("frame.search")) aria-label=(text("frame.search"));
                    }
                }
                button.primary.add type="button" data-choose="photos" { (Icon::ADD) span { (text("frame.add")) } }
                a.user href="account" { (avatar(app.user().as_str())) span { (app.user()) } }
                @if has_photos { (selection(tab)) }
            }
            nav aria-label=(text("frame.views")) {
                @for one in Tab::ALL {
                    a href=(one.path) aria-current=[(one == tab).then_some("page")] {
                        (one.icon) span { (text(one.name)) }
                        @if one == Tab::INBOX && unread > 0 { span.unread { (unread) } }
                    }
                }
            }
            main #main.wide[has_photos] tabindex="-1" {
                h1 { (text(tab.name)) }
                @if app.news.is_away() { p.away { (text("frame.away")) } }
                (content)
                noscript { p.away { (text("frame.no_script")) } }
            }
            (dialogs())
        }
    };
    let unread = if unread > 0 { format!("({unread}) ") } else { String::new() };
    document(&app.access, &format!("{unread}{} - Veil", text(tab.name)), true, &body)
}

/// The bar with what can be done with the selected photos.
fn selection(tab: Tab) -> Html {
    let is_own = tab == Tab::MINE;
    html! {
        div #selection hidden {
            button.round #unselect type="button" aria-label=(text("gallery.unselect")) { (Icon::CLOSE) }
            p role="status" {}
            @if is_own {
                button type="button" data-open="share" { (Icon::SHARE) span { (text("gallery.share")) } }
                button type="button" data-open="move" { (Icon::ALBUM) span { (text("gallery.move")) } }
                form data-to="revoke" data-images data-sure=(text("gallery.revoke_sure")) {
                    button { (Icon::BACK) span { (text("gallery.revoke")) } }
                }
            } @else {
                button type="button" data-open="ask" { (Icon::ADD) span { (text("for_me.ask")) } }
            }
            form data-to="delete" data-images data-sure=(text(if is_own { "gallery.delete_sure" } else { "for_me.delete_sure" })) {
                button { (Icon::DELETE) span { (text("gallery.delete")) } }
            }
        }
    }
}
