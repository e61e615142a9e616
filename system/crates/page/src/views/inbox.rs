//! Notices, and requests that wait for an answer.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Json, extract::State, response::Response};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;
use veil_directory::{Acknowledge, AnswerRequest, Notice, Posted};
use veil_types::{ImageId, UserName, one_line};
use veil_user::{LoggedIn, QueuedChange};

use super::{
    frame::{self, Tab},
    image::time,
    people::member_form,
};
use crate::{
    app::App,
    problem::Problem,
    words::{filled, spoken, text, title, views},
};

pub async fn show(State(app): State<Arc<App>>) -> Response {
    frame::show(&app, Tab::Inbox, view).await
}

async fn view(me: LoggedIn) -> Result<Markup, Problem> {
    let (mut inbox, waiting) = (me.inbox().await?, me.view_requests().await?);
    if waiting.iter().any(|(image, ..)| !inbox.titles.contains_key(image)) {
        // The notice of this request was read, and the request itself has no title.
        let own = me.own_images().await?.into_iter();
        inbox.titles.extend(own.map(|line| (line.image, line.title)));
    }
    // The others are shown once, with their buttons.
    let is_news = |notice: &Notice| !matches!(notice, Notice::Requested { .. });
    let notices: Vec<&Posted> = inbox.notices.iter().map(|(_, posted)| posted).collect();
    Ok(html! {
        // The script shows this button if the browser supports notifications, and the user was not asked yet.
        p { button #notify type="button" hidden { (text("inbox.notify")) } }
        h2 { (text("inbox.requests")) }
        @if waiting.is_empty() { p.empty { (text("inbox.no_requests")) } }
        ul.rows {
            @for (image, user, ask) in &waiting {
                @let asks = filled("inbox.asks", &[("user", user), ("views", &views(ask.views)), ("image", &called(&inbox.titles, *image))]);
                li {
                    span {
                        (asks)
                        @if !ask.note.is_empty() { ": " (one_line(&ask.note)) }
                        " " (time(ask.asked_ms))
                    }
                    (answer_form(*image, user, Some(ask.views), &asks))
                    (answer_form(*image, user, None, &asks))
                }
            }
        }
        h2 { (text("inbox.notices")) }
        @if !notices.iter().any(|posted| is_news(&posted.notice)) { p.empty { (text("inbox.none")) } }
        ul.rows {
            @for posted in notices.iter().rev().filter(|posted| is_news(&posted.notice)) {
                li {
                    span { (sentence(&posted.notice, &inbox.titles)) " " (time(posted.at_ms)) }
                    // The notice disappears when one of the admins has answered.
                    @if let Notice::JoinRequested { group, user } = &posted.notice {
                        (member_form(group, user, "accept", text("people.accept")))
                        (member_form(group, user, "refuse", text("people.refuse")))
                    }
                }
            }
        }
        @if let Some((last, _)) = inbox.notices.last() {
            form data-to="acknowledge" {
                input type="hidden" name="upto" value=(last) data-number;
                button { (text("inbox.acknowledge")) }
            }
        }
    })
}

/// A form that grants views, or refuses them if there is no number. `asks` is the request in words.
fn answer_form(image: ImageId, user: &UserName, views: Option<u32>, asks: &str) -> Markup {
    let answer = text(if views.is_some() { "inbox.grant" } else { "inbox.refuse" });
    html! {
        form data-to="answer" {
            input type="hidden" name="image" value=(image);
            input type="hidden" name="user" value=(user);
            @if let Some(views) = views { input type="hidden" name="views" value=(views) data-number; }
            button aria-label=(spoken(answer, &asks)) { (answer) }
        }
    }
}

fn called(titles: &BTreeMap<ImageId, String>, image: ImageId) -> String {
    title(titles.get(&image).map_or("", String::as_str))
}

/// A notice as text.
pub fn sentence(notice: &Notice, titles: &BTreeMap<ImageId, String>) -> String {
    let image = notice.image().map(|image| called(titles, image)).unwrap_or_default();
    match notice {
        Notice::Requested { user, views: count, .. } => {
            filled("inbox.asks", &[("user", user), ("views", &views(*count)), ("image", &image)])
        }
        Notice::Granted { owner, views_left: 0, .. } => {
            filled("inbox.taken_back", &[("owner", owner), ("image", &image)])
        }
        Notice::Granted { owner, views_left, .. } => {
            filled("inbox.granted", &[("owner", owner), ("views", &views(*views_left)), ("image", &image)])
        }
        Notice::GrantedToGroup { owner, group, views_left: 0, .. } => {
            filled("inbox.group_taken_back", &[("owner", owner), ("group", group), ("image", &image)])
        }
        Notice::GrantedToGroup { owner, group, views_left, .. } => filled(
            "inbox.group_granted",
            &[("owner", owner), ("group", group), ("views", &views(*views_left)), ("image", &image)],
        ),
        Notice::Refused { owner, .. } => filled("inbox.refused", &[("owner", owner), ("image", &image)]),
        Notice::Withdrawn { owner, .. } => filled("inbox.withdrawn", &[("owner", owner)]),
        Notice::JoinRequested { group, user } => {
            filled("inbox.asks_to_join", &[("user", user), ("group", group)])
        }
        Notice::Joined { group } => filled("inbox.joined", &[("group", group)]),
        Notice::JoinRefused { group } => filled("inbox.join_refused", &[("group", group)]),
        Notice::Removed { group } => filled("inbox.removed", &[("group", group)]),
        Notice::NowAdmin { group } => filled("inbox.now_admin", &[("group", group)]),
    }
}

/// An answer to a request for views.
#[derive(Deserialize)]
pub struct AnswerForm {
    image: ImageId,
    user: UserName,
    /// Without a number, the request is refused.
    views: Option<u32>,
}

pub async fn answer(
    State(app): State<Arc<App>>,
    Json(answer): Json<AnswerForm>,
) -> Result<Json<Value>, Problem> {
    let AnswerForm { image, user, views: count } = answer;
    let done = match count {
        Some(count) => filled("inbox.answered", &[("user", &user), ("views", &views(count))]),
        None => filled("inbox.denied", &[("user", &user)]),
    };
    let answer = AnswerRequest { owner: app.user().clone(), image, user, views: count };
    app.submit(QueuedChange::Answer(answer), done).await
}

/// Notices that the user has read.
#[derive(Deserialize)]
pub struct Read {
    upto: u64,
}

pub async fn acknowledge(
    State(app): State<Arc<App>>,
    Json(read): Json<Read>,
) -> Result<Json<Value>, Problem> {
    app.change(move |me| acknowledge_upto(me, read.upto)).await
}

async fn acknowledge_upto(me: LoggedIn, upto: u64) -> Result<String, Problem> {
    me.client.acknowledge(Acknowledge { user: me.user.clone(), upto }).timeout(me.timeout).await?;
    Ok(text("inbox.acknowledged").to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_names_who_what_and_how_many() {
        let (image, owner) = (ImageId(1), "anna".parse().unwrap());
        let titles = BTreeMap::from([(image, "Lake\u{202e}".to_owned())]);
        let granted = Notice::Granted { image, owner, views_left: 2 };
        assert_eq!(sentence(&granted, &titles), "anna gave you 2 views of \"Lake\\u{202e}\".");
    }
}
