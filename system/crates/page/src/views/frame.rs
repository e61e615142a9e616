//! The frame around all views.

use axum::response::{Html, IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use veil_user::LoggedIn;

use crate::{app::App, problem::Problem, words::text};

/// A view that the navigation lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tab {
    Mine,
    ForMe,
    People,
    Inbox,
    Cluster,
}

impl Tab {
    const ALL: [Self; 5] = [Self::Mine, Self::ForMe, Self::People, Self::Inbox, Self::Cluster];

    pub fn path(self) -> &'static str {
        match self {
            Self::Mine => "mine",
            Self::ForMe => "for-me",
            Self::People => "people",
            Self::Inbox => "inbox",
            Self::Cluster => "cluster",
        }
    }

    fn name(self) -> &'static str {
        text(match self {
            Self::Mine => "frame.mine",
            Self::ForMe => "frame.for_me",
            Self::People => "frame.people",
            Self::Inbox => "frame.inbox",
            Self::Cluster => "frame.cluster",
        })
    }
}

/// Shows a view, or the reason why it is not available.
pub async fn show<F>(app: &App, tab: Tab, view: impl FnOnce(LoggedIn) -> F + Send + 'static) -> Response
where
    F: Future<Output = Result<Markup, Problem>> + 'static,
{
    let is_away = app.news.is_away();
    match app.work(move |me| with_unread(me, view, is_away)).await {
        Ok((content, unread)) => Html(page(app, tab, unread, &content).into_string()).into_response(),
        Err(Problem { status, sentence }) => {
            let content = html! { p.problem { (sentence) } };
            (status, Html(page(app, tab, 0, &content).into_string())).into_response()
        }
    }
}

/// Also returns how many notices are in the inbox.
async fn with_unread<F>(
    me: LoggedIn,
    view: impl FnOnce(LoggedIn) -> F,
    is_away: bool,
) -> Result<(Markup, usize), Problem>
where
    F: Future<Output = Result<Markup, Problem>>,
{
    let unread = match is_away {
        true => 0,
        false => {
            let inbox = me.client.inbox(me.user.clone(), None).timeout(me.timeout).await;
            inbox.map_or(0, |page| page.notices.len())
        }
    };
    Ok((view(me).await?, unread))
}

fn page(app: &App, tab: Tab, unread: usize, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang=(text("frame.language")) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="change" content=(app.access.change());
                meta name="peer" content=(app.access.peer());
                base href=(app.access.folder());
                title { @if unread > 0 { "(" (unread) ") " } (tab.name()) " - Veil" }
                link rel="icon" href="icon.svg";
                link rel="stylesheet" href="page.css";
                script src="page.js" defer {}
            }
            body data-lost=(text("frame.lost")) {
                header {
                    nav aria-label=(text("frame.views")) {
                        ul {
                            @for one in Tab::ALL {
                                li {
                                    a href=(one.path()) aria-current=[(one == tab).then_some("page")] {
                                        (one.name())
                                        @if one == Tab::Inbox && unread > 0 { " " span.unread { (unread) } }
                                    }
                                }
                            }
                        }
                    }
                    p.user { (app.user()) }
                }
                main #main tabindex="-1" {
                    h1 { (tab.name()) }
                    @if app.news.is_away() { p.away { (text("frame.away")) } }
                    (content)
                    noscript { p { (text("frame.no_script")) } }
                }
                p #said role="status" {}
                dialog #sure aria-labelledby="sure-text" {
                    p #sure-text {}
                    button type="button" value="yes" { (text("frame.yes")) }
                    button type="button" value="" autofocus { (text("frame.no")) }
                }
                dialog #picture aria-label=(text("frame.picture")) {
                    img alt=(text("frame.picture"));
                    p {}
                    button type="button" { (text("frame.close")) }
                }
            }
        }
    }
}
